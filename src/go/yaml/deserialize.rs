//! Deserializes YAML into types that derive serde's `Deserialize`. It stops at the first error, which is enough for
//! small files.

use std::{cell::Cell, collections::HashSet, fmt};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::de::{
    self, DeserializeOwned, Deserializer, IntoDeserializer, Visitor,
    value::{MapDeserializer, SeqDeserializer},
};

use super::{
    Kind, NodeId, SyntaxError, Tree, WrongKey,
    scalar::{self, Scalar},
};

/// The maximum number of nodes that are visited. This limit and `DEPTH_MAX` are needed because aliases can make a short
/// text stand for any number of nodes, at any depth.
const STEPS_MAX: usize = 2_000_000;
const DEPTH_MAX: usize = 100;

/// Deserializes the first document of `text`. An empty document counts as an empty map.
///
/// # Errors
/// The text is not YAML or does not fit `T`. The error has the line and the reason. It quotes no text value, because
/// that may be a secret.
pub fn from_str<T: DeserializeOwned>(text: &str) -> Result<T, SyntaxError> {
    let tree = Tree::parse(text)?;
    let Some(id) = tree.root() else { return from_str("{}") };
    T::deserialize(Node { tree: &tree, id, depth: 0, steps: &Cell::new(0) })
}

impl de::Error for SyntaxError {
    fn custom<T: fmt::Display>(reason: T) -> Self {
        SyntaxError { line: 0, reason: reason.to_string() }
    }

    fn unknown_field(field: &str, expected: &'static [&'static str]) -> Self {
        let shown = WrongKey::new(field);
        let error = de::value::Error::unknown_field(&shown.to_string(), expected);
        Self::custom(format!("{error}{}", shown.advice()))
    }

    fn invalid_type(_: de::Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        let expected = expected.to_string();
        let plain = match expected.as_str() {
            "i8" | "i16" | "i32" | "i64" | "u8" | "u16" | "u32" | "u64" | "usize" => "a whole number",
            "f32" | "f64" => "a number",
            name if name.starts_with("struct") => "a map",
            other => other,
        };
        Self::custom(format!("expected {plain}"))
    }
}

#[derive(Clone, Copy)]
struct Node<'t> {
    tree: &'t Tree,
    id: NodeId,
    depth: usize,
    steps: &'t Cell<usize>,
}

impl<'t> Node<'t> {
    fn kind(self) -> &'t Kind {
        match self.tree.kind(self.id) {
            Kind::Alias(target) => self.tree.kind(*target),
            kind => kind,
        }
    }

    fn scalar(self) -> Option<(&'t str, Scalar)> {
        let Kind::Scalar { text, plain, tag } = self.kind() else { return None };
        Some((text, scalar::resolve(text, *plain, *tag).unwrap_or(Scalar::Text)))
    }

    fn is_null(self) -> bool {
        matches!(self.scalar(), Some((_, Scalar::Null)))
    }

    fn error(self, reason: impl Into<String>) -> SyntaxError {
        SyntaxError { line: self.tree.line(self.id), reason: reason.into() }
    }

    /// Gives the error in `result` this node's line, unless it already has the line of a nested node.
    fn here<T>(self, result: Result<T, SyntaxError>) -> Result<T, SyntaxError> {
        result.map_err(|error| if error.line == 0 { self.error(error.reason) } else { error })
    }

    fn child(self, id: NodeId) -> Result<Self, SyntaxError> {
        self.steps.set(self.steps.get() + 1);
        if self.steps.get() > STEPS_MAX || self.depth > DEPTH_MAX {
            return Err(self.error("the document is too large or too deep"));
        }

        Ok(Node { id, depth: self.depth + 1, ..self })
    }

    fn items(self) -> Result<Vec<Self>, SyntaxError> {
        match self.kind() {
            Kind::List(items) => items.iter().map(|id| self.child(*id)).collect(),
            _ if self.is_null() => Ok(Vec::new()),
            _ => Err(self.error("expected a list")),
        }
    }

    /// Returns the map's own entries, followed by those that merge keys (`<<`) add.
    fn entries(self) -> Result<Vec<(Self, Self)>, SyntaxError> {
        let written = match self.kind() {
            Kind::Map(entries) => entries.as_slice(),
            _ if self.is_null() => &[],
            _ => return Err(self.error("expected a map")),
        };

        let mut entries = Vec::new();
        let mut merged = Vec::new();
        let mut seen = HashSet::new();
        for (key, value) in written {
            let key = self.child(*key)?;
            let value = self.child(*value)?;
            match (key.scalar(), value.kind()) {
                (Some((_, Scalar::Merge)), Kind::List(_)) => merged.extend(value.items()?),
                (Some((_, Scalar::Merge)), _) => merged.push(value),
                (Some((name, _)), _) if !seen.insert(name) => return Err(key.error(format!("duplicate key {name:?}"))),
                _ => entries.push((key, value)),
            }
        }

        for map in merged {
            for (key, value) in map.entries()? {
                let is_new = key.scalar().is_none_or(|(name, _)| seen.insert(name));
                if is_new {
                    entries.push((key, value));
                }
            }
        }

        Ok(entries)
    }

    fn text(self) -> Result<String, SyntaxError> {
        match self.scalar().ok_or_else(|| self.error("expected a text"))? {
            (_, Scalar::Null) => Ok(String::new()),
            (text, Scalar::Binary) => {
                let bytes = STANDARD.decode(text.split_whitespace().collect::<String>()).ok();
                bytes
                    .and_then(|bytes| String::from_utf8(bytes).ok())
                    .ok_or_else(|| self.error("invalid !!binary value"))
            }
            (text, _) => Ok(text.to_owned()),
        }
    }

    fn visit<'de, V: Visitor<'de>>(self, scalar: Option<Scalar>, visitor: V) -> Result<V::Value, SyntaxError> {
        self.here(match scalar {
            Some(Scalar::Null) => visitor.visit_unit(),
            Some(Scalar::Bool(value)) => visitor.visit_bool(value),
            Some(Scalar::Int(value)) => visitor.visit_i64(value),
            Some(Scalar::UInt(value)) => visitor.visit_u64(value),
            Some(Scalar::Float(value)) => visitor.visit_f64(value),
            Some(_) => self.deserialize_string(visitor),
            None if matches!(self.kind(), Kind::List(_)) => self.deserialize_seq(visitor),
            None => self.deserialize_map(visitor),
        })
    }

    /// Passes this node to `visitor` where a number or a boolean is expected. Quotes and case are ignored, so `"True"`
    /// counts as `true`.
    fn visit_unquoted<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        let scalar = self.scalar().map(|(text, _)| scalar::untagged(&text.trim().to_lowercase()));
        self.visit(scalar, visitor)
    }
}

impl IntoDeserializer<'_, SyntaxError> for Node<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! forward {
    ($($method:ident)* => $to:ident) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
            self.$to(visitor)
        }
    )*};
}

impl<'de> Deserializer<'de> for Node<'_> {
    type Error = SyntaxError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        self.visit(self.scalar().map(|(_, scalar)| scalar), visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        self.here(visitor.visit_string(self.text()?))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        if self.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        self.here(visitor.visit_seq(SeqDeserializer::new(self.items()?.into_iter())))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        self.here(visitor.visit_map(MapDeserializer::new(self.entries()?.into_iter())))
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, SyntaxError> {
        self.deserialize_map(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, SyntaxError> {
        self.here(visitor.visit_enum(self.text()?.into_deserializer()))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        visitor.visit_unit()
    }

    /// Reads an integer. As in Go, it may be written as a float such as `1e+06`, whose fraction is dropped.
    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, SyntaxError> {
        match self.scalar() {
            Some((_, Scalar::Float(value))) if value.is_finite() => self.here(visitor.visit_i64(value as i64)),
            _ => self.visit_unquoted(visitor),
        }
    }

    forward!(deserialize_str deserialize_identifier => deserialize_string);
    forward!(deserialize_bool deserialize_u32 deserialize_u64 => visit_unquoted);
    serde::forward_to_deserialize_any!(i8 i16 i32 u8 u16 f32 f64 char bytes byte_buf unit unit_struct newtype_struct tuple tuple_struct);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Default, PartialEq, serde::Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct File {
        on: bool,
        count: u32,
        names: Vec<String>,
    }

    #[test]
    fn a_file_is_read_however_it_is_written() {
        for text in [
            "on: yes\ncount: 3\nnames: [010, no]",
            "---\r\non: 'True'\r\ncount: \"3\"\r\nnames: ['010', !!binary bm8=]\r\n---\r\n",
            "count: 3\n<<: [{on: true, count: 1}, {on: false, names: [010, no]}]",
        ] {
            assert_eq!(
                from_str(text),
                Ok(File { on: true, count: 3, names: vec!["010".into(), "no".into()] }),
                "{text}"
            );
        }

        assert!(["", "# nothing", "---", "names:"].iter().all(|text| from_str(text) == Ok(File::default())));
    }

    #[test]
    fn an_error_has_its_line_and_no_value() {
        for (text, reason) in [
            ("count: secret", "expected a whole number"),
            ("of: 1", "unknown field `of`"),
            ("<<: {count:secret}", "unknown field `count:...`"),
            ("on: no", "duplicate key"),
            ("names: secret", "expected a list"),
        ] {
            let error = from_str::<File>(&format!("on: yes\n{text}")).unwrap_err();
            assert!(error.line == 2 && error.reason.starts_with(reason) && !error.reason.contains("secret"), "{error}");
        }
    }

    #[test]
    #[ignore = "long tier"]
    fn aliases_that_multiply_are_refused() {
        let level = |n: usize| format!("- &a{} {{<<: [*a{n}, *a{n}, *a{n}]}}\n", n + 1);
        let text = "<<:\n- &a0 {}\n".to_owned() + &(0..40).map(level).collect::<String>();
        assert!(from_str::<File>(&text).unwrap_err().reason.contains("too large"));
    }
}

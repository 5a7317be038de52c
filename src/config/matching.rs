//! Decodes which alerts a single route or inhibition rule is about, as the server does, but without the rest of a
//! configuration and before its variables are replaced. `carillonctl config join` needs that.

use super::{convert, environment::has_variable, schema::route as schema};
use crate::{
    alert::matcher::{Matcher, ParseMode, parse_matchers},
    go::yaml::{
        NodeId, Tree,
        decode::{Context, Decode, Decoder, Stop, Structure as _},
    },
};

/// A matcher of a configuration file.
#[derive(Clone, Debug)]
pub struct Condition {
    /// How to write it as an item of `matchers`.
    pub text: String,
    /// `None` if `text` is a matcher only once its variables are replaced.
    pub matcher: Option<Matcher>,
    /// Whether it comes from `matchers`, and not from `match` or `match_re`.
    pub is_listed: bool,
}

/// An inhibition rule.
pub struct Rule {
    pub source: Vec<Condition>,
    pub target: Vec<Condition>,
    pub equal: Vec<String>,
}

impl Condition {
    #[must_use]
    pub fn listed(matcher: Matcher) -> Self {
        Condition { text: matcher.to_string(), matcher: Some(matcher), is_listed: true }
    }

    /// Returns the matcher, unless a variable may still change it.
    #[must_use]
    pub fn fixed(&self) -> Option<&Matcher> {
        self.matcher.as_ref().filter(|matcher| !has_variable(matcher.value()) && !has_variable(&self.text))
    }

    /// Whether each alert that meets this condition meets `other`. Returns `false` if that cannot be proved.
    #[must_use]
    pub fn implies(&self, other: &Condition) -> bool {
        self == other || self.fixed().zip(other.fixed()).is_some_and(|(own, other)| own.implies(other))
    }
}

/// Two conditions are equal however they are spelled, and under whichever key.
impl PartialEq for Condition {
    fn eq(&self, other: &Self) -> bool {
        match (&self.matcher, &other.matcher) {
            (Some(own), Some(other)) => {
                own.name() == other.name() && (own == other || own.as_written() == other.as_written())
            }
            _ => self.text == other.text,
        }
    }
}

/// Returns the matchers of the route `id`. Its other keys are not looked at.
///
/// # Errors
/// A matcher is invalid, and has no variable.
pub fn route(tree: &Tree, id: NodeId, mode: ParseMode) -> Result<Vec<Condition>, Stop> {
    conditions(tree, id, "", mode)
}

/// Returns the inhibition rule `id`.
///
/// # Errors
/// The rule has an unknown key or an invalid value.
pub fn inhibit_rule(tree: &Tree, id: NodeId, mode: ParseMode) -> Result<Rule, Stop> {
    let mut decoder = Decoder::new(tree, Context::default());
    let mut equal = Vec::new();
    for (key, value) in decoder.merged_entries(id)? {
        let name: String = decode(tree, key)?;
        if name == "equal" {
            equal = decode(tree, value)?;
        } else if !schema::InhibitRule::keys().contains(&&*name) {
            return Err(decoder.at(Stop::because(format!("field {name} not found in type inhibit_rules")), key));
        }
    }

    Ok(Rule { source: conditions(tree, id, "source_", mode)?, target: conditions(tree, id, "target_", mode)?, equal })
}

/// Decodes the single value `id`.
///
/// # Errors
/// The value has another type.
pub fn decode<T: Decode + Default>(tree: &Tree, id: NodeId) -> Result<T, Stop> {
    let mut decoder = Decoder::new(tree, Context::default());
    let mut value = T::default();
    value.decode(&mut decoder, id)?;
    first_fault(&decoder).map(|()| value)
}

/// Returns the matchers that the map `id` has under `match`, `match_re` and `matchers`, each with this `prefix`.
fn conditions(tree: &Tree, id: NodeId, prefix: &str, mode: ParseMode) -> Result<Vec<Condition>, Stop> {
    let mut decoder = Decoder::new(tree, Context::default());
    let mut deprecated = schema::Route::initial();
    let mut all = Vec::new();
    for (key, value) in decoder.merged_entries(id)? {
        match decode::<String>(tree, key)?.strip_prefix(prefix) {
            Some("matchers") => all = list(tree, value, mode).map_err(|stop| decoder.at(stop, value))?,
            Some(name @ ("match" | "match_re")) => drop(deprecated.decode_field(name, &mut decoder, value)?),
            _ => {}
        }
        first_fault(&decoder).map_err(|stop| decoder.at(stop, key))?;
    }

    let others = convert::matchers(&deprecated.match_equal, &deprecated.match_re.0, &deprecated.matchers)?;
    all.extend(others.iter().map(|matcher| Condition { is_listed: false, ..Condition::listed(matcher.as_written()) }));
    Ok(all)
}

fn list(tree: &Tree, id: NodeId, mode: ParseMode) -> Result<Vec<Condition>, Stop> {
    let mut all = Vec::new();
    for text in decode::<Vec<String>>(tree, id)? {
        match parse_matchers(mode, &text) {
            Ok(mut one) if one.len() == 1 => all.push(Condition { text, matcher: one.pop(), is_listed: true }),
            Ok(several) => all.extend(several.into_iter().map(Condition::listed)),
            Err(_) if has_variable(&text) => all.push(Condition { text, matcher: None, is_listed: true }),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(all)
}

fn first_fault(decoder: &Decoder<'_>) -> Result<(), Stop> {
    decoder.faults.first().map_or(Ok(()), |fault| Err(Stop { line: fault.line, ..Stop::because(&fault.reason) }))
}

//! Decodes typed structures from YAML nodes. Decoding is strict: an unknown or duplicate key is an error.
//!
//! There are two kinds of errors. An *issue* is one of Go's unmarshal errors, such as a wrong type or an unknown key. A
//! [`Stop`] is a failed validation check. Both are collected over the whole document as [`Fault`]s, each with its path.
//! No message quotes a value, except for a short scalar where a number or a boolean was expected.

use std::{any::Any, path::Path};

use base64::Engine as _;

use super::{
    emit::Doc,
    fault::{FAULTS_MAX, Fault, FaultKind, push_step},
    scalar::{self, Scalar},
    tree::{Kind, NodeId, Tag, Tree},
    wrong_key::{MISSING_SPACE, WrongKey},
};

/// The maximum share of nodes that may come from alias expansion in a small document, as a guard against alias bombs.
/// Between `STEPS_SMALL` and `STEPS_LARGE` decoded nodes, the limit falls to `ALIAS_RATIO_LARGE`.
const ALIAS_RATIO_SMALL: f64 = 0.99;
const ALIAS_RATIO_LARGE: f64 = 0.10;
const STEPS_SMALL: f64 = 400_000.0;
const STEPS_LARGE: f64 = 4_000_000.0;
/// The maximum nesting depth while decoding YAML. The parser's own limit is not enough, because aliases can nest deeper
/// than the text does.
const DEPTH_MAX: u32 = 600;

/// The error of a failed validation check. It stops the decoding of one value. The rest of the document is still
/// decoded, unless `is_fatal` is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The line of the value or block that was checked. `None` until the decoder fills it in.
    pub line: Option<u32>,
    pub reason: String,
    pub kind: FaultKind,
    /// The key or `[index]` that the error is about, within the YAML block that failed validation. `None` if it is
    /// about the whole block. See [`Stop::at_key`].
    pub key: Option<String>,
    /// Whether the error stops the decoding of the whole document.
    pub is_fatal: bool,
}

impl Stop {
    pub fn because(reason: impl Into<String>) -> Self {
        Stop::new(FaultKind::Other, reason)
    }

    pub fn new(kind: FaultKind, reason: impl Into<String>) -> Self {
        Stop { line: None, reason: reason.into(), kind, key: None, is_fatal: false }
    }

    pub(super) fn fatal(line: u32, reason: impl Into<String>) -> Self {
        Stop { line: Some(line), is_fatal: true, ..Stop::because(reason) }
    }

    /// Marks this validation error as caused by `key` alone, a map key or an `[index]`. It is then reported at that
    /// key, and is not suppressed when other keys of the same block fail to decode.
    #[must_use]
    pub fn at_key(self, key: impl Into<String>) -> Self {
        Stop { key: Some(key.into()), ..self }
    }

    /// Converts the error into a [`Fault`]. `path` is the path of the value or block that was checked.
    #[must_use]
    pub fn into_fault(self, path: &str) -> Fault {
        let mut fault = Fault {
            line: self.line,
            path: path.to_owned(),
            reason: self.reason,
            kind: self.kind,
            allowed_keys: Vec::new(),
        };
        if let Some(key) = &self.key {
            push_step(&mut fault.path, key);
            fault.line = None;
        }
        fault
    }
}

/// What the validation of a YAML document needs besides the document: the folder for relative paths, and a setting from
/// the caller.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The folder that relative paths are resolved against.
    pub dir: &'a Path,
    /// A setting of any type that the caller passes to the validation code, such as the matcher parsing mode. Read it
    /// with [`Context::option`].
    pub option: &'a (dyn Any + Sync),
}

impl Context<'_> {
    /// Returns the setting that the caller passed for validation if it has the type `T`, and otherwise the default of
    /// `T`.
    #[must_use]
    pub fn option<T: Any + Copy + Default>(&self) -> T {
        (self.option as &dyn Any).downcast_ref().copied().unwrap_or_default()
    }
}

impl Default for Context<'_> {
    fn default() -> Self {
        Context { dir: Path::new(""), option: &() }
    }
}

/// A type that can be decoded from a YAML node. It is decoded in place, so `self` holds the default beforehand.
pub trait Decode {
    /// Decodes the node `id` into `self`. Returns `Ok(false)` if it could not, and `decoder` has recorded why.
    ///
    /// # Errors
    /// A validation check failed.
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop>;
}

/// A type that can be written back as YAML, for the configuration dump. It is the counterpart of [`Decode`].
pub trait Dump {
    fn dump(&self) -> Doc;
    /// Returns this value as YAML with its secrets in plain text, for comparing settings. The result must never be
    /// shown. A type that masks secrets in its dump, or that contains other types, must override this method.
    fn unmasked(&self) -> Doc {
        self.dump()
    }
    /// Returns whether this is the type's zero value, such as 0 or an empty string. The configuration dump omits such a
    /// value, unless its key is declared with `always` in the macro `structure!`.
    fn is_zero(&self) -> bool;
    /// Adds the keys of the structures in this type to `blocks`, for the test that compares them with the manual.
    #[cfg(test)]
    fn describe(_blocks: &mut Blocks)
    where
        Self: Sized,
    {
    }
}

/// The keys of each structure, by its label. Each key has its name, its Rust type and its default.
#[cfg(test)]
pub type Blocks = std::collections::BTreeMap<&'static str, Vec<(&'static str, &'static str, Doc)>>;

/// A struct that is decoded from a YAML map with fixed keys. [`structure!`](super::structure) implements this trait.
pub trait Structure: Default {
    /// The name of this configuration block in error messages, which is the YAML key that it appears under.
    const LABEL: &'static str;
    /// Returns the YAML keys that this block accepts, in the order in which the configuration dump prints them.
    fn keys() -> Vec<&'static str>;
    /// Returns the value that decoding starts from, in which each key has its default.
    fn initial() -> Self;
    /// Decodes the node `id` into the field for `key`. Returns `Ok(false)` if it could not.
    ///
    /// # Errors
    /// A validation check failed.
    fn decode_field(&mut self, key: &str, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop>;
}

/// The content of a YAML node, with aliases followed and a scalar's type resolved.
#[derive(Clone, Copy, Debug)]
pub enum View<'t> {
    Scalar { text: &'t str, scalar: Scalar },
    List(&'t [NodeId]),
    Map(&'t [(NodeId, NodeId)]),
}

impl View<'_> {
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, View::Scalar { scalar: Scalar::Null, .. })
    }
}

pub struct Decoder<'t> {
    tree: &'t Tree,
    pub context: Context<'t>,
    /// Warnings about values in the YAML document that were nevertheless accepted.
    pub warnings: Vec<String>,
    /// The decoding and validation errors found in the document so far, at most [`FAULTS_MAX`].
    pub faults: Vec<Fault>,
    fault_count: usize,
    first_stop: Option<Stop>,
    key_checks: Vec<Stop>,
    /// The path of the value that is being decoded, such as `route.routes[0]`.
    path: String,
    issues: Vec<String>,
    steps: u64,
    alias_steps: u64,
    alias_depth: u32,
    depth: u32,
}

impl<'t> Decoder<'t> {
    #[must_use]
    pub fn new(tree: &'t Tree, context: Context<'t>) -> Self {
        Decoder {
            tree,
            context,
            warnings: Vec::new(),
            faults: Vec::new(),
            fault_count: 0,
            first_stop: None,
            key_checks: Vec::new(),
            path: String::new(),
            issues: Vec::new(),
            steps: 0,
            alias_steps: 0,
            alias_depth: 0,
            depth: 0,
        }
    }

    /// Returns the unmarshal errors so far, such as wrong types and unknown keys, each with its line.
    #[must_use]
    pub fn issues(&self) -> &[String] {
        &self.issues
    }

    /// Records that the map that is being decoded has a key twice. `shown` is that key as the message quotes it.
    pub(super) fn repeated_key(&mut self, line: u32, shown: &str) {
        self.key_issue(line, "", FaultKind::RepeatedKey, format!("key {shown} already set in map"), &[]);
    }

    fn key_issue(&mut self, line: u32, key: &str, kind: FaultKind, reason: String, allowed: &[&'static str]) {
        self.issues.push(format!("line {line}: {reason}"));

        let mut path = self.path.clone();
        if !key.is_empty() {
            push_step(&mut path, key);
        }
        self.record(Fault { line: Some(line), path, reason, kind, allowed_keys: allowed.to_vec() });
    }

    /// Records the validation error `stop` at the path of the value that is being decoded.
    pub fn fail(&mut self, stop: Stop) {
        self.first_stop.get_or_insert_with(|| stop.clone());
        self.record(stop.into_fault(&self.path));
    }

    /// Records a validation error for `key` of the current block if `result` is an error. A block's `check` method can
    /// return only one error, and calls this to report several.
    pub fn check_key(&mut self, key: &str, result: Result<(), Stop>) {
        if let Err(stop) = result {
            self.key_checks.push(stop.at_key(key));
        }
    }

    fn record(&mut self, fault: Fault) {
        self.fault_count += 1;
        if self.faults.len() < FAULTS_MAX {
            self.faults.push(fault);
        }
    }

    /// Returns Alertmanager's error message for the document: the first validation error, or else all unmarshal errors,
    /// such as wrong types and unknown keys. `None` if the document has no errors.
    #[must_use]
    pub fn message(&self) -> Option<String> {
        match &self.first_stop {
            Some(Stop { line: Some(line), reason, .. }) => Some(format!("{reason} (line {line})")),
            Some(stop) => Some(stop.reason.clone()),
            None if self.issues.is_empty() => None,
            None => Some(format!("yaml: unmarshal errors:\n  {}", self.issues.join("\n  "))),
        }
    }

    /// Runs `read` to decode the child `step`, a key or an `[index]`, so that its errors get the child's path. A
    /// validation error that is not fatal is recorded and becomes `Ok(false)`.
    pub(super) fn within(
        &mut self,
        step: &str,
        read: impl FnOnce(&mut Self) -> Result<bool, Stop>,
    ) -> Result<bool, Stop> {
        let length = self.path.len();
        push_step(&mut self.path, step);

        let result = match read(self) {
            Err(stop) if !stop.is_fatal => {
                self.fail(stop);
                Ok(false)
            }
            result => result,
        };

        self.path.truncate(length);
        result
    }

    /// Decodes the node `id` into `into`, and validates it with `check`. Returns whether it has no faults.
    ///
    /// # Errors
    /// A fatal error has stopped the decoding of the document.
    pub fn checked_structure<T: Structure>(
        &mut self,
        id: NodeId,
        into: &mut T,
        check: fn(&mut T, &mut Decoder<'_>) -> Result<(), Stop>,
    ) -> Result<bool, Stop> {
        self.enter(id, |decoder, view, line| {
            if view.is_null() {
                *into = T::default();
                return Ok(true);
            }

            *into = T::initial();
            let before = decoder.fault_count;
            decoder.structure(&view, line, into)?;
            let is_complete = decoder.fault_count == before;

            let failed = check(into, decoder).err();
            for mut stop in std::mem::take(&mut decoder.key_checks).into_iter().chain(failed) {
                stop.line.get_or_insert(line);
                if is_complete {
                    decoder.fail(stop);
                } else if stop.key.is_some() {
                    // Some keys could not be decoded. Only failures that are tied to one key count, because any other
                    // may be a mere consequence.
                    let fault = stop.into_fault(&decoder.path);
                    if !decoder.faults.iter().any(|known| known.is_within(&fault.path)) {
                        decoder.record(fault);
                    }
                }
            }

            Ok(decoder.fault_count == before)
        })
    }

    #[must_use]
    pub fn line(&self, id: NodeId) -> u32 {
        self.tree.line(id)
    }

    /// Returns `stop` with the line of the node `id`, unless it already has a line.
    #[must_use]
    pub fn at(&self, mut stop: Stop, id: NodeId) -> Stop {
        stop.line.get_or_insert(self.tree.line(id));
        stop
    }

    /// Returns whether the node `id` is null, following aliases.
    #[must_use]
    pub fn is_null(&self, mut id: NodeId) -> bool {
        while let Kind::Alias(target) = self.tree.kind(id) {
            id = *target;
        }

        match self.tree.kind(id) {
            Kind::Scalar { text, plain, tag } => scalar::resolve(text, *plain, *tag) == Ok(Scalar::Null),
            _ => false,
        }
    }

    /// Calls `read` with the content and the line of the node `id`, following an alias. It enforces the limits on depth
    /// and alias expansion.
    ///
    /// # Errors
    /// A limit is exceeded, a tag does not fit its value, or `read` fails.
    pub fn enter<R>(
        &mut self,
        id: NodeId,
        read: impl FnOnce(&mut Self, View<'t>, u32) -> Result<R, Stop>,
    ) -> Result<R, Stop> {
        let tree = self.tree;
        let line = tree.line(id);
        self.spend(line)?;

        let view = match tree.kind(id) {
            Kind::Alias(target) => {
                self.alias_depth += 1;
                // The target of an alias is never an alias, so one step is enough.
                let result = self.enter_target(*target, read);
                self.alias_depth -= 1;
                return result;
            }
            other => Self::view(other, line)?,
        };

        self.depth += 1;
        let result = read(self, view, line);
        self.depth -= 1;
        result
    }

    fn enter_target<R>(
        &mut self,
        id: NodeId,
        read: impl FnOnce(&mut Self, View<'t>, u32) -> Result<R, Stop>,
    ) -> Result<R, Stop> {
        let line = self.tree.line(id);
        self.spend(line)?;
        let view = Self::view(self.tree.kind(id), line)?;

        self.depth += 1;
        let result = read(self, view, line);
        self.depth -= 1;
        result
    }

    fn view(kind: &'t Kind, line: u32) -> Result<View<'t>, Stop> {
        Ok(match kind {
            Kind::Scalar { text, plain, tag } => {
                let scalar = scalar::resolve(text, *plain, *tag).map_err(|is| {
                    Stop::fatal(line, format!("yaml: cannot decode {} as a {}", is.tag(), tag_name(*tag)))
                })?;
                View::Scalar { text, scalar }
            }
            Kind::List(items) => View::List(items),
            Kind::Map(entries) => View::Map(entries),
            Kind::Alias(_) => View::Scalar { text: "", scalar: Scalar::Null },
        })
    }

    fn spend(&mut self, line: u32) -> Result<(), Stop> {
        self.steps += 1;
        self.alias_steps += u64::from(self.alias_depth > 0);

        if self.depth > DEPTH_MAX {
            return Err(Stop::fatal(line, "yaml: exceeded max depth"));
        }

        let is_large = self.alias_steps > 100 && self.steps > 1000;
        if is_large && self.alias_ratio() > allowed_alias_ratio(self.steps) {
            return Err(Stop::fatal(line, "yaml: document contains excessive aliasing"));
        }
        Ok(())
    }

    #[allow(clippy::cast_precision_loss, reason = "a ratio")]
    fn alias_ratio(&self) -> f64 {
        self.alias_steps as f64 / self.steps as f64
    }

    /// Records that the node `view` is not of the type `wanted`, without quoting its value. Always returns `false`, the
    /// result of a failed decode.
    pub fn mismatch(&mut self, view: &View<'_>, line: u32, wanted: &str) -> bool {
        let is_text = matches!(view, View::Scalar { scalar, .. } if scalar.tag() == "!!str");
        let kind = if is_text { FaultKind::TextForMap } else { FaultKind::WrongType };
        self.mismatch_as(kind, view, line, wanted)
    }

    pub(super) fn mismatch_as(&mut self, kind: FaultKind, view: &View<'_>, line: u32, wanted: &str) -> bool {
        let tag = match view {
            View::Scalar { scalar, .. } => scalar.tag(),
            View::List(_) => "!!seq",
            View::Map(_) => "!!map",
        };
        self.key_issue(line, "", kind, format!("cannot unmarshal {tag} into {wanted}"), &[]);
        false
    }

    /// Records that the node `view` is not of the type `wanted`, and quotes the start of its value. Use it only where a
    /// number or a boolean is expected, since those are not secrets. Always returns `false`.
    pub fn mismatch_shown(&mut self, view: &View<'_>, line: u32, wanted: &str) -> bool {
        self.mismatch_shown_as(FaultKind::WrongType, view, line, wanted)
    }

    pub(super) fn mismatch_shown_as(&mut self, kind: FaultKind, view: &View<'_>, line: u32, wanted: &str) -> bool {
        let View::Scalar { text, scalar } = view else { return self.mismatch_as(kind, view, line, wanted) };

        let short = if text.chars().count() > 10 {
            text.chars().take(7).chain("...".chars()).collect()
        } else {
            (*text).to_owned()
        };
        self.key_issue(line, "", kind, format!("cannot unmarshal {} `{short}` into {wanted}", scalar.tag()), &[]);
        false
    }

    /// Decodes the keys of the map `view` into `into`, and records unknown and duplicate keys. Returns `Ok(false)` if
    /// `view` is not a map.
    ///
    /// # Errors
    /// A fatal error has stopped the decoding of the document.
    pub fn structure<T: Structure>(&mut self, view: &View<'t>, line: u32, into: &mut T) -> Result<bool, Stop> {
        let keys = T::keys();
        let entries = match view {
            View::Map(entries) => *entries,
            View::Scalar { text, .. } if text.split_once(':').is_some_and(|(key, _)| keys.contains(&key)) => {
                return Ok(self.mismatch(view, line, &format!("{}: {MISSING_SPACE}", T::LABEL)));
            }
            _ => return Ok(self.mismatch(view, line, T::LABEL)),
        };

        let mut seen = vec![false; keys.len()];
        for (position, (key, value)) in entries.iter().enumerate() {
            let key_line = self.tree.line(*key);
            if self.is_merge(*key) {
                self.merge(*value, |decoder, view, line| decoder.structure(&view, line, into))?;
                continue;
            }

            let mut name = String::new();
            if !name.decode(self, *key)? {
                continue;
            }
            let Some(index) = keys.iter().position(|known| *known == name) else {
                let follows_comma =
                    entries[..position].last().is_some_and(|(before, _)| self.line(*before) == key_line);
                self.unknown_key::<T>(&name, key_line, *value, follows_comma);
                continue;
            };

            match seen.get_mut(index) {
                Some(seen) if !*seen => *seen = true,
                _ => {
                    self.key_issue(
                        key_line,
                        &name,
                        FaultKind::RepeatedKey,
                        format!("field {name} already set in type {}", T::LABEL),
                        &[],
                    );
                    continue;
                }
            }

            self.within(&name, |decoder| into.decode_field(&name, decoder, *value))?;
        }

        Ok(true)
    }

    /// Records that `T` has no `key`. The error leaves out what may belong to a secret: a value that has become a part
    /// of the key, and a word without a value after a comma, as in `{password: ONE,TWO}`.
    fn unknown_key<T: Structure>(&mut self, key: &str, line: u32, value: NodeId, follows_comma: bool) {
        let keys = T::keys();
        // The parser reports an absent value as `~`.
        let has_value = !matches!(self.tree.kind(value), Kind::Scalar { text, plain: true, .. } if &**text == "~");
        let shown = if has_value { WrongKey::with_value(key) } else { WrongKey::new(key) };

        let is_mistyped_entry =
            shown.is_cut() && (keys.contains(&shown.name) || key[shown.name.len()..].starts_with(':'));
        if follows_comma && !has_value && !is_mistyped_entry {
            let reason = format!("field without a value in type {}: put a value that has a comma in quotes", T::LABEL);
            return self.key_issue(line, "", FaultKind::UnknownKey, reason, &[]);
        }

        let reason = format!("field {shown} not found in type {}{}", T::LABEL, shown.advice());
        let allowed: &[&str] = if keys.contains(&shown.name) { &[] } else { &keys };
        self.key_issue(line, shown.name, FaultKind::UnknownKey, reason, allowed);
    }

    /// Returns the entries of the map `id` in the order in which [`Self::structure`] reads them, with each merge key
    /// replaced by the entries that it brings. Any other node has no entries.
    ///
    /// # Errors
    /// A merge key has no map, or a limit is exceeded.
    pub fn merged_entries(&mut self, id: NodeId) -> Result<Vec<(NodeId, NodeId)>, Stop> {
        let mut entries = Vec::new();
        self.enter(id, |decoder, view, _| decoder.add_entries(view, &mut entries))?;
        Ok(entries)
    }

    fn add_entries(&mut self, view: View<'t>, entries: &mut Vec<(NodeId, NodeId)>) -> Result<bool, Stop> {
        let View::Map(own) = view else { return Ok(false) };

        for &(key, value) in own {
            self.spend(self.tree.line(key))?;
            if self.is_merge(key) {
                self.merge(value, |decoder, view, _| decoder.add_entries(view, entries))?;
            } else {
                entries.push((key, value));
            }
        }
        Ok(true)
    }

    pub(super) fn is_merge(&self, key: NodeId) -> bool {
        match self.tree.kind(key) {
            Kind::Scalar { text, plain, tag } => {
                &**text == "<<" && (*tag == Tag::Merge || (*plain && *tag == Tag::None))
            }
            _ => false,
        }
    }

    /// Handles a YAML merge key (`<<`) whose value is the node `id`. Calls `read` for that map, or, if it is a list of
    /// maps, for each of them from last to first.
    pub(super) fn merge(
        &mut self,
        id: NodeId,
        mut read: impl FnMut(&mut Self, View<'t>, u32) -> Result<bool, Stop>,
    ) -> Result<(), Stop> {
        let not_a_map = |line| Stop::fatal(line, "yaml: map merge requires map or sequence of maps as the value");
        self.enter(id, |decoder, view, line| match view {
            View::Map(_) => read(decoder, view, line).map(drop),
            View::List(items) => {
                for item in items.iter().rev() {
                    decoder.enter(*item, |decoder, view, line| match view {
                        View::Map(_) => read(decoder, view, line).map(drop),
                        _ => Err(not_a_map(line)),
                    })?;
                }
                Ok(())
            }
            View::Scalar { .. } => Err(not_a_map(line)),
        })
    }

    /// Returns the text of the scalar `view`, with `!!binary` decoded from base64. For a list or a map it records an
    /// error and returns `None`.
    pub(super) fn text(&mut self, view: &View<'t>, line: u32) -> Result<Option<String>, Stop> {
        match view {
            View::Scalar { scalar: Scalar::Null, .. } => Ok(Some(String::new())),
            View::Scalar { text, scalar: Scalar::Binary } => {
                let bytes =
                    base64::engine::general_purpose::STANDARD.decode(text.split_whitespace().collect::<String>());
                match bytes.ok().and_then(|bytes| String::from_utf8(bytes).ok()) {
                    Some(text) => Ok(Some(text)),
                    None => Err(Stop::fatal(line, "yaml: !!binary value contains invalid base64 data")),
                }
            }
            View::Scalar { text, .. } => Ok(Some((*text).to_owned())),
            _ => {
                self.mismatch(view, line, "string");
                Ok(None)
            }
        }
    }
}

pub(super) fn tag_name(tag: Tag) -> &'static str {
    match tag {
        Tag::Null => "!!null",
        Tag::Bool => "!!bool",
        Tag::Int => "!!int",
        Tag::Float => "!!float",
        Tag::Timestamp => "!!timestamp",
        Tag::Merge => "!!merge",
        Tag::Binary => "!!binary",
        Tag::None | Tag::Str | Tag::Unknown => "!!str",
    }
}

#[allow(clippy::cast_precision_loss, reason = "a ratio")]
fn allowed_alias_ratio(steps: u64) -> f64 {
    let fraction = ((steps as f64 - STEPS_SMALL) / (STEPS_LARGE - STEPS_SMALL)).clamp(0.0, 1.0);
    ALIAS_RATIO_SMALL - (ALIAS_RATIO_SMALL - ALIAS_RATIO_LARGE) * fraction
}

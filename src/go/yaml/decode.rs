//! Typed structures from YAML nodes, strictly: what is unknown or doubled is an issue with its line.
//!
//! Issues of type (a word for a number, an unknown key) and failed checks ([`Stop`]) are collected over the whole
//! document as [`Fault`]s, each with its path.
//! No message repeats more of a value than a short scalar given for a number or a boolean.

use std::{any::Any, path::Path};

use base64::Engine as _;

use super::{
    emit::Doc,
    fault::{FAULTS_MAX, Fault, FaultKind, push_step},
    scalar::{self, Scalar},
    tree::{Kind, NodeId, Tag, Tree},
};

/// Nodes seen through aliases may be most of a small document, but little of a large one.
const ALIAS_RATIO_SMALL: f64 = 0.99;
const ALIAS_RATIO_LARGE: f64 = 0.10;
const STEPS_SMALL: f64 = 400_000.0;
const STEPS_LARGE: f64 = 4_000_000.0;
/// Aliases can nest deeper than the text does.
const DEPTH_MAX: u32 = 600;

/// A failed check. It ends the reading of one value; the rest of the document is still read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    /// Of the value or block that was checked.
    pub line: Option<u32>,
    pub reason: String,
    pub kind: FaultKind,
    /// See [`Stop::at_key`].
    pub key: Option<String>,
    /// Ends the reading of the whole document.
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

    /// The check depends only on this key or `[index]`. It is reported there, even if other keys have faults.
    #[must_use]
    pub fn at_key(self, key: impl Into<String>) -> Self {
        Stop { key: Some(key.into()), ..self }
    }

    /// `path` is that of the value or block that was checked.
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

/// What checks need to know beside the document.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// Where relative paths start.
    pub dir: &'a Path,
    /// What the document's own checks need. See [`Context::option`].
    pub option: &'a (dyn Any + Sync),
}

impl Context<'_> {
    /// The option if it has this type, or else the default.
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

/// Something that is read from a node. `self` holds what was there before: a default.
pub trait Decode {
    /// Returns `Ok(false)` if the node could not be read and an issue was noted.
    ///
    /// # Errors
    /// A check failed.
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop>;
}

/// What can be written back; the counterpart of [`Decode`].
pub trait Dump {
    fn dump(&self) -> Doc;
    /// The dump with its secrets, to compare settings; never to be shown. A type that masks something, or that holds
    /// other types, overrides it.
    fn unmasked(&self) -> Doc {
        self.dump()
    }
    /// Left out of a dump unless its key is always printed.
    fn is_zero(&self) -> bool;
    /// Adds the structures in this type to `blocks`, for the test of the manual.
    #[cfg(test)]
    fn describe(_blocks: &mut Blocks)
    where
        Self: Sized,
    {
    }
}

/// For the label of each structure, its keys with their types in Rust and their defaults.
#[cfg(test)]
pub type Blocks = std::collections::BTreeMap<&'static str, Vec<(&'static str, &'static str, Doc)>>;

/// A map of known keys. [`structure!`](super::structure) writes this.
pub trait Structure: Default {
    /// In messages: the key it stands under.
    const LABEL: &'static str;
    /// In the order of a dump.
    fn keys() -> Vec<&'static str>;
    /// With the defaults that hold when the structure is given, but not this key.
    fn initial() -> Self;
    /// # Errors
    /// A check failed.
    fn decode_field(&mut self, key: &str, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop>;
}

/// A node as the decoder sees it, aliases resolved.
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
    /// Warnings about values that were accepted.
    pub warnings: Vec<String>,
    /// Issues and failed checks, at most [`FAULTS_MAX`].
    pub faults: Vec<Fault>,
    fault_count: usize,
    first_stop: Option<Stop>,
    key_checks: Vec<Stop>,
    /// Of the value that is being read.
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

    /// What was noted so far.
    #[must_use]
    pub fn issues(&self) -> &[String] {
        &self.issues
    }

    /// Records an issue of the value that is being read.
    pub fn issue(&mut self, line: u32, text: impl std::fmt::Display) {
        self.key_issue(line, "", FaultKind::Other, text.to_string(), &[]);
    }

    fn key_issue(&mut self, line: u32, key: &str, kind: FaultKind, reason: String, allowed: &[&'static str]) {
        self.issues.push(format!("line {line}: {reason}"));

        let mut path = self.path.clone();
        if !key.is_empty() {
            push_step(&mut path, key);
        }
        self.record(Fault { line: Some(line), path, reason, kind, allowed_keys: allowed.to_vec() });
    }

    /// Records a failed check of the value that is being read.
    pub fn fail(&mut self, stop: Stop) {
        self.first_stop.get_or_insert_with(|| stop.clone());
        self.record(stop.into_fault(&self.path));
    }

    /// For a structure's `check` that can find several faults: each result counts as if `check` had returned it.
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

    /// Alertmanager's message for the document: the first failed check, else all issues. `None`: it has no faults.
    #[must_use]
    pub fn message(&self) -> Option<String> {
        match &self.first_stop {
            Some(Stop { line: Some(line), reason, .. }) => Some(format!("{reason} (line {line})")),
            Some(stop) => Some(stop.reason.clone()),
            None if self.issues.is_empty() => None,
            None => Some(format!("yaml: unmarshal errors:\n  {}", self.issues.join("\n  "))),
        }
    }

    /// Reads the value at a key or `[index]`, and records its failed check.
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

    /// Reads a structure and checks it. Returns whether it has no faults.
    ///
    /// # Errors
    /// The document cannot be read further.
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
                    // Any other failure may only be a consequence of a key that could not be read.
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

    /// The stop, with the node's line unless it has one.
    #[must_use]
    pub fn at(&self, mut stop: Stop, id: NodeId) -> Stop {
        stop.line.get_or_insert(self.tree.line(id));
        stop
    }

    /// Whether the node, through aliases, is null.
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

    /// Goes into a node: resolves aliases, keeps depth and budget.
    ///
    /// # Errors
    /// The budget is used up, a tag is wrong, or `read` fails.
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
                // An alias' target is never an alias: this goes one step deeper and no more.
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

    /// Notes that the node is of the wrong kind. `wanted` ends the message.
    pub fn mismatch(&mut self, view: &View<'_>, line: u32, wanted: &str) -> bool {
        let is_text = matches!(view, View::Scalar { scalar, .. } if scalar.tag() == "!!str");
        let kind = if is_text { FaultKind::TextForMap } else { FaultKind::Other };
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

    /// As [`mismatch`](Self::mismatch) for numbers and booleans, which are no secrets: shows what was written.
    pub fn mismatch_shown(&mut self, view: &View<'_>, line: u32, wanted: &str) -> bool {
        self.mismatch_shown_as(FaultKind::Other, view, line, wanted)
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

    /// Reads a structure's keys into `into`.
    ///
    /// # Errors
    /// A check failed.
    pub fn structure<T: Structure>(&mut self, view: &View<'t>, line: u32, into: &mut T) -> Result<bool, Stop> {
        let View::Map(entries) = view else { return Ok(self.mismatch(view, line, T::LABEL)) };

        let keys = T::keys();
        let mut seen = vec![false; keys.len()];
        for (key, value) in *entries {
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
                self.key_issue(
                    key_line,
                    &name,
                    FaultKind::Other,
                    format!("field {name} not found in type {}", T::LABEL),
                    &keys,
                );
                continue;
            };

            match seen.get_mut(index) {
                Some(seen) if !*seen => *seen = true,
                _ => {
                    self.key_issue(
                        key_line,
                        &name,
                        FaultKind::Other,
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

    pub(super) fn is_merge(&self, key: NodeId) -> bool {
        match self.tree.kind(key) {
            Kind::Scalar { text, plain, tag } => {
                &**text == "<<" && (*tag == Tag::Merge || (*plain && *tag == Tag::None))
            }
            _ => false,
        }
    }

    /// Reads the map, or the maps from last to first, that a `<<` names.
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

    /// The text of a scalar, base64 undone.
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

fn tag_name(tag: Tag) -> &'static str {
    match tag {
        Tag::Null => "!!null",
        Tag::Bool => "!!bool",
        Tag::Int => "!!int",
        Tag::Float => "!!float",
        Tag::Timestamp => "!!timestamp",
        Tag::Merge => "!!merge",
        Tag::Binary => "!!binary",
        Tag::None | Tag::Str | Tag::Foreign => "!!str",
    }
}

#[allow(clippy::cast_precision_loss, reason = "a ratio")]
fn allowed_alias_ratio(steps: u64) -> f64 {
    let place = ((steps as f64 - STEPS_SMALL) / (STEPS_LARGE - STEPS_SMALL)).clamp(0.0, 1.0);
    ALIAS_RATIO_SMALL - (ALIAS_RATIO_SMALL - ALIAS_RATIO_LARGE) * place
}

//! What is wrong in a document, and where.

/// Faults that are kept of one document.
pub const FAULTS_MAX: usize = 1000;

/// One thing that is wrong. `reason` never holds a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fault {
    /// From 1. `None`: the line of `path`.
    pub line: Option<u32>,
    /// `route.routes[0].receiver`; empty for the document as a whole.
    pub path: String,
    pub reason: String,
    pub kind: FaultKind,
    /// For an unknown key: the keys that its block has.
    pub allowed_keys: Vec<&'static str>,
}

impl Fault {
    /// Whether it is at `path` or inside it.
    #[must_use]
    pub fn is_within(&self, path: &str) -> bool {
        self.path.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }
}

/// What is wrong, as far as callers tell faults apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FaultKind {
    NotBool,
    NotList,
    /// A text stands where keys with values belong.
    TextForMap,
    Duration,
    Matcher,
    Regex,
    MissingPort,
    UrlScheme,
    TlsVersion,
    Weekday,
    Month,
    /// A range of hours does not end after its start.
    TimesReversed,
    UnnamedReceiver,
    UndefinedReceiver,
    UndefinedInterval,
    /// Keys that exclude each other are given together.
    Conflict,
    /// A setting is neither in the receiver nor in `global`.
    NoGlobal,
    #[default]
    Other,
}

/// Appends a key, or an index such as `[0]`.
pub(super) fn push_step(path: &mut String, step: &str) {
    if !path.is_empty() && !step.starts_with('[') {
        path.push('.');
    }
    path.push_str(step);
}

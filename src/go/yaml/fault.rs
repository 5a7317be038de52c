//! The errors that are found in a YAML document, with their locations.

/// The maximum number of faults that are kept for one document.
pub const FAULTS_MAX: usize = 1000;

/// One error in a YAML document, with its location. `reason` never contains a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fault {
    /// The line of the error, from 1. `None` if it has to be looked up by `path`.
    pub line: Option<u32>,
    /// The path of the faulty value, such as `route.routes[0].receiver`. Empty for the document as a whole.
    pub path: String,
    pub reason: String,
    pub kind: FaultKind,
    /// The keys that the block allows, if the fault is an unknown key. Otherwise empty.
    pub allowed_keys: Vec<&'static str>,
}

impl Fault {
    /// Returns whether the fault is at `path` or below it.
    #[must_use]
    pub fn is_within(&self, path: &str) -> bool {
        self.path.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }
}

/// The category of a [`Fault`]. Only the categories that callers treat specially have a variant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FaultKind {
    NotBool,
    NotList,
    /// A string was given where a map was expected.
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
    /// A required setting is set neither in the receiver nor in `global`.
    NoGlobal,
    #[default]
    Other,
}

/// Appends `step`, a key or an index such as `[0]`, to `path`.
pub(super) fn push_step(path: &mut String, step: &str) {
    if !path.is_empty() && !step.starts_with('[') {
        path.push('.');
    }
    path.push_str(step);
}

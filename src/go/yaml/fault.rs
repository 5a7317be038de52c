//! The errors that are found in a YAML document, with their locations.

/// The maximum number of errors that are kept for one YAML document. Later ones are dropped.
pub const FAULTS_MAX: usize = 1000;

/// One error in a YAML document, with its location. `path` and `reason` quote keys and some values, so they can show a
/// secret that stands in the wrong place.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fault {
    /// The line of the error, counted from 1. `None` if only the error's key path is known, from which the caller can
    /// look up the line.
    pub line: Option<u32>,
    /// The path of the faulty value, such as `route.routes[0].receiver`. Empty for the document as a whole.
    pub path: String,
    pub reason: String,
    pub kind: FaultKind,
    /// For an error about an unknown key, the keys that are valid in its place, unless only punctuation is wrong.
    pub allowed_keys: Vec<&'static str>,
}

impl Fault {
    /// Returns whether this error is about the value at `path`, such as `route.routes[0]`, or about one nested in it.
    #[must_use]
    pub fn is_within(&self, path: &str) -> bool {
        self.path.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }
}

/// The category of a [`Fault`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FaultKind {
    Syntax,
    UnknownKey,
    RepeatedKey,
    UnsetVariable,
    /// A value has the wrong type, and no other variant says more.
    WrongType,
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
    /// A range of hours in a time interval does not end after its start.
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

impl FaultKind {
    /// Describes the category in fixed words, which reveal nothing of the document.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            FaultKind::Syntax => "invalid YAML",
            FaultKind::UnknownKey => "unknown key",
            FaultKind::RepeatedKey => "repeated key",
            FaultKind::UnsetVariable => "environment variable that is not set",
            FaultKind::WrongType | FaultKind::TextForMap => "value of the wrong type",
            FaultKind::NotBool => "value that is neither true nor false",
            FaultKind::NotList => "value that is not a list",
            FaultKind::Duration => "invalid duration",
            FaultKind::Matcher => "invalid matcher",
            FaultKind::Regex => "invalid regular expression",
            FaultKind::MissingPort => "address without a port",
            FaultKind::UrlScheme => "URL with an unsupported scheme",
            FaultKind::TlsVersion => "unknown TLS version",
            FaultKind::Weekday => "invalid weekday",
            FaultKind::Month => "invalid month",
            FaultKind::TimesReversed => "time range that does not end after its start",
            FaultKind::UnnamedReceiver => "receiver without a name",
            FaultKind::UndefinedReceiver => "undefined receiver",
            FaultKind::UndefinedInterval => "undefined time interval",
            FaultKind::Conflict => "keys that exclude each other",
            FaultKind::NoGlobal => "setting that neither the receiver nor global has",
            FaultKind::Other => "invalid or missing setting",
        }
    }
}

/// Appends `step`, a key or an index such as `[0]`, to `path`.
pub(super) fn push_step(path: &mut String, step: &str) {
    if !path.is_empty() && !step.starts_with('[') {
        path.push('.');
    }
    path.push_str(step);
}

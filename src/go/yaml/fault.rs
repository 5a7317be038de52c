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

/// Appends a key, or an index such as `[0]`.
pub(super) fn push_step(path: &mut String, step: &str) {
    if !path.is_empty() && !step.starts_with('[') {
        path.push('.');
    }
    path.push_str(step);
}

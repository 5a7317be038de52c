//! Collects what `join` has to say about the teams' files.

use std::path::Path;

use crate::{
    carillonctl::{configuration::note::Note, error::CtlError},
    go::yaml::decode::Stop,
};

#[derive(Default)]
pub struct Findings {
    /// Why the files are refused.
    pub errors: Vec<String>,
    /// What could not be checked, and what joining has changed.
    pub notes: Vec<String>,
}

/// The key of a file that a finding is about.
#[derive(Clone, Copy)]
pub struct At<'a> {
    pub file: &'a Path,
    pub line: u32,
    pub key: &'static str,
}

impl Findings {
    pub fn refuse(&mut self, at: At<'_>, what: String, advice: String) {
        self.errors.push(at.text(what, advice));
    }

    /// Returns what was `decoded` at `at`, or refuses it.
    pub fn accept<T>(&mut self, at: At<'_>, decoded: Result<T, Stop>) -> Option<T> {
        let refuse =
            |stop: Stop| self.refuse(At { line: stop.line.unwrap_or(at.line), ..at }, stop.reason, String::new());
        decoded.map_err(refuse).ok()
    }

    /// # Errors
    /// Something has been refused.
    pub fn result(&self) -> Result<(), CtlError> {
        if self.errors.is_empty() { Ok(()) } else { Err(CtlError::Text(self.errors.join("\n"))) }
    }

    pub fn note(&mut self, at: At<'_>, what: String, advice: &str) {
        self.notes.push(at.text(what, advice.to_owned()));
    }
}

impl At<'_> {
    fn text(self, what: String, allowed: String) -> String {
        let note = Note { kind: None, line: Some(self.line), path: self.key.to_owned(), what, allowed };
        note.text(&self.file.display().to_string())
    }
}

/// Writes `FILE:LINE`.
impl std::fmt::Display for At<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.file.display(), self.line)
    }
}

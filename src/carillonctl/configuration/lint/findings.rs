//! Collects the lint warnings for one configuration file, each with its line.

use std::collections::HashMap;

use crate::{
    carillonctl::configuration::note::{Kind, Note},
    config::Config,
};

pub struct Lint<'a> {
    pub config: &'a Config,
    pub lines: HashMap<&'a str, u32>,
    pub notes: Vec<Note>,
}

impl Lint<'_> {
    pub fn add(&mut self, kind: Kind, path: &str, what: String, advice: &str) {
        let line = self.lines.get(path).copied();
        self.notes.push(Note { kind: Some(kind), line, path: path.to_owned(), what, allowed: advice.to_owned() });
    }

    /// Returns the YAML path at which to report a warning: `path.key` if the configuration file has that key, else
    /// `path`.
    pub fn at(&self, path: &str, key: &str) -> String {
        let with_key = format!("{path}.{key}");
        if self.lines.contains_key(&*with_key) { with_key } else { path.to_owned() }
    }
}

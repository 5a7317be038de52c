//! Go's `text/template` and `html/template` over the notification data.
//!
//! Renders template files and configured strings with the [`Data`] of a notification. Errors have Go's wording and the
//! position in the template. Nesting, steps and sizes are bounded, so that a configured string can neither hang the
//! process nor exhaust its memory. This module knows nothing of receivers or of sending.
//!
//! `engine` implements the language, `functions` has Alertmanager's functions, `sprig` has those that are borrowed from
//! the Sprig library, and `set` stores the named templates.

mod additions;
mod casing;
mod chat;
mod data;
mod definitions;
mod engine;
mod functions;
#[cfg(test)]
mod goldens;
pub(crate) mod gotime;
mod json;
pub(crate) mod layout;
mod set;
mod sprig;
#[cfg(test)]
mod tests;

use std::{collections::HashMap, path::PathBuf, sync::Arc};

use parking_lot::Mutex;

pub use additions::{own_functions, uses_new_alerts};
pub use chat::{Markup, url_length};
pub use data::{Data, DataSource, Rank};
pub use definitions::Definition;
pub(crate) use engine::builtins::html_escaped;

use self::engine::{builtins, exec, html, limits, parse};
use crate::{alert::Labels, base::clock::Clock};
use set::{Program, Set};

/// A parse or execution error in Go's wording, such as `template: x.tmpl:3: function "nope" not defined`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct TemplateError {
    message: String,
    /// The file's name and the line, for a syntax error.
    place: Option<Box<(Arc<str>, usize)>>,
}

impl TemplateError {
    fn new(message: impl Into<String>) -> Self {
        TemplateError { message: message.into(), place: None }
    }

    fn of_syntax(name: &Arc<str>, line: usize, reason: &str) -> Self {
        let message = format!("template: {name}:{line}: {reason}");
        TemplateError { message, place: Some(Box::new((Arc::clone(name), line))) }
    }

    /// Returns the name of the file and the line of a syntax error. `None` for other errors.
    #[must_use]
    pub fn place(&self) -> Option<(&str, usize)> {
        self.place.as_deref().map(|(name, line)| (&**name, *line))
    }

    /// Hides the template text that a parse error quotes, by replacing it with `<secret>`. It relies on the parser to
    /// show such text only in quotes, in angle brackets or as a code point.
    fn without_source(self) -> Self {
        let starts = [self.message.find(['"', '\'', '`', '<']), self.message.find("U+")];
        let Some(head) = starts.into_iter().flatten().min().and_then(|at| self.message.get(..at)) else { return self };
        let tail = if head.ends_with("function ") { " not defined" } else { "" };
        TemplateError::new(format!("{head}<secret>{tail}"))
    }

    #[must_use]
    pub fn message(&self) -> &str {
        &self.message
    }
}

/// The output of a template. If `is_whole` is false, rendering stopped at a size limit, and `text` is only the
/// beginning.
#[derive(Clone, Debug)]
pub struct Rendered {
    pub text: String,
    pub is_whole: bool,
}

impl Rendered {
    #[must_use]
    pub fn whole(text: String) -> Self {
        Rendered { text, is_whole: true }
    }
}

/// The loaded templates: the built-in definitions, and those from the user's files. Later definitions win.
///
/// Template strings from the configuration are rendered against this set. Their parsed form is cached, because the same
/// few strings are rendered for every notification.
pub struct Templates {
    set: Arc<Set>,
    clock: Clock,
    parsed: Mutex<Parsed>,
}

/// An LRU cache of parsed template strings from the configuration.
#[derive(Default)]
struct Parsed {
    /// The parsed template for each source text, with a sequence number of its last use for LRU eviction.
    by_source: HashMap<Box<str>, (Arc<Program>, u64)>,
    uses: u64,
}

impl Parsed {
    fn get(&mut self, source: &str) -> Option<Arc<Program>> {
        let (program, used) = self.by_source.get_mut(source)?;
        self.uses += 1;
        *used = self.uses;
        Some(Arc::clone(program))
    }

    fn insert(&mut self, source: &str, program: Arc<Program>) {
        self.uses += 1;
        self.by_source.insert(source.into(), (program, self.uses));

        if self.by_source.len() > limits::PARSED_MAX {
            let oldest = self.by_source.values().map(|(_, used)| *used).min();
            self.by_source.retain(|_, (_, used)| Some(*used) != oldest);
        }
    }
}

impl std::fmt::Debug for Templates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Templates").field("names", &self.set.len()).finish_non_exhaustive()
    }
}

impl Clone for Templates {
    fn clone(&self) -> Self {
        Templates { set: Arc::clone(&self.set), clock: self.clock.clone(), parsed: Mutex::default() }
    }
}

impl Templates {
    /// Loads the built-in templates and every file that `globs` match. The globs are read in order, and the matches of
    /// each are sorted. A glob without a match is no error.
    pub fn load(globs: &[PathBuf]) -> Result<Self, TemplateError> {
        let mut set = Set::shipped()?;
        set.add_globs(globs)?;
        Ok(Self::from_set(set))
    }

    /// The files that [`Templates::load`] reads.
    #[must_use]
    pub fn files(globs: &[PathBuf]) -> Vec<PathBuf> {
        globs.iter().flat_map(|pattern| set::matches(pattern).unwrap_or_default()).collect()
    }

    /// Loads the built-in templates and `files`, which are pairs of name and content.
    pub fn from_texts<'a>(files: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, TemplateError> {
        let mut set = Set::shipped()?;
        for (name, text) in files {
            set.add(name, text)?;
        }
        Ok(Self::from_set(set))
    }

    fn from_set(set: Set) -> Self {
        Templates { set: Arc::new(set), clock: Clock::system(), parsed: Mutex::default() }
    }

    /// Sets the clock that the template functions `now` and `since` read.
    #[must_use]
    pub fn with_clock(mut self, clock: Clock) -> Self {
        self.clock = clock;
        self
    }

    /// Whether the template string `source` is just a call of a built-in template that the user has not redefined. The
    /// default values of receiver settings have this form.
    #[must_use]
    pub fn is_default(&self, source: &str) -> bool {
        only_call(source).is_some_and(|name| self.set.is_shipped(name))
    }

    /// Like [`Templates::is_default`], but the user has not redefined any template that the built-in one calls, either.
    #[must_use]
    pub fn is_wholly_default(&self, source: &str) -> bool {
        only_call(source).is_some_and(|name| self.set.is_wholly_shipped(name))
    }

    /// Whether the template string `source` can call a user-defined template that reads the alerts. Its output may then
    /// be a list of alerts in the user's own format.
    #[must_use]
    pub fn has_custom_list(&self, source: &str) -> bool {
        let has_call = source.contains("{{") && (source.contains("template") || source.contains("block"));
        has_call && self.program(source).is_ok_and(|program| program.has_custom_list(&self.set))
    }

    /// Renders `source` as plain text. An empty source gives the empty string.
    pub fn text(&self, source: &str, data: &Data) -> Result<String, TemplateError> {
        Ok(self.text_within(source, data, usize::MAX)?.text)
    }

    /// Like [`Templates::text`], but stops once the output exceeds `bytes`, which bounds the cost of a large group.
    pub fn text_within(&self, source: &str, data: &Data, bytes: usize) -> Result<Rendered, TemplateError> {
        // Most configured strings have no action at all.
        if !source.contains("{{") {
            return Ok(Rendered::whole(source.to_owned()));
        }

        let program = self.program(source)?;
        exec::render_text(&self.set, &program, data, &self.clock, &exec::FinishedLabels(&data.route_labels), bytes)
    }

    /// Renders `source` as HTML: every printed value is escaped for its context.
    pub fn html(&self, source: &str, data: &Data) -> Result<String, TemplateError> {
        Ok(self.html_within(source, data, usize::MAX)?.text)
    }

    /// Like [`Templates::text_within`], for HTML.
    pub fn html_within(&self, source: &str, data: &Data, bytes: usize) -> Result<Rendered, TemplateError> {
        if source.is_empty() {
            return Ok(Rendered::whole(String::new()));
        }

        let program = self.program(source)?;
        html::render(&self.set, &program, data, &self.clock, bytes)
    }

    /// Renders a route's `configured` labels with the group's `data`. A label may refer to another through
    /// `routeLabels`. Labels that fail are left out, and are returned with their errors.
    #[must_use]
    pub fn route_labels(&self, configured: &[(&str, &str)], data: &Data) -> (Labels, Vec<(String, TemplateError)>) {
        set::render_route_labels(self, configured, data)
    }

    fn program(&self, source: &str) -> Result<Arc<Program>, TemplateError> {
        if let Some(program) = self.lock().get(source) {
            return Ok(program);
        }

        let program = Arc::new(Program::parse(source)?);
        self.lock().insert(source, Arc::clone(&program));
        Ok(program)
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, Parsed> {
        self.parsed.lock()
    }
}

/// Returns the name of the template that `source` calls, if it consists of nothing but that call.
fn only_call(source: &str) -> Option<&str> {
    source.strip_circumfix("{{ template \"", "\" . }}")
}

/// Checks that the template `source` parses and calls only Go's built-in functions. A webhook's URL must pass this
/// check when the configuration is loaded (tests/alertmanager/receivers.md).
///
/// # Errors
/// Returns the syntax error. `source` may be a secret, so the error quotes nothing of it but names of known functions.
pub fn check_builtin_syntax(source: &str) -> Result<(), TemplateError> {
    parse::parse("", source, &functions::is_known).map_err(TemplateError::without_source)?;
    parse::parse("", source, &builtins::is_builtin).map(drop)
}

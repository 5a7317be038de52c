//! Reads the main file, and once each the teams' files that an argument or a place names.

use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
};

use super::{
    findings::Findings,
    part::{File, Part, Role},
    places::{self, Child},
};
use crate::{
    alert::matcher::ParseMode,
    carillonctl::{configuration::note::Note, error::CtlError},
    config::{self, documents},
    go::{text::quote, yaml::Tree},
};

pub struct Files {
    pub main: File,
    /// The routes and places below the main file's root route.
    pub children: Vec<Child>,
    /// The files of the arguments in their order, and then those that only a place names.
    pub teams: Vec<File>,
}

/// The file and line where each name is first defined, by its kind and text.
type Definitions = HashMap<(&'static str, String), (PathBuf, u32)>;

/// The paths of the teams' files.
struct Paths {
    all: Vec<PathBuf>,
    /// The index in `all` of each file by its [`location`]. The main file has none.
    indexes: HashMap<PathBuf, Option<usize>>,
}

impl Files {
    /// # Errors
    /// A file cannot be read, or has a fault of its own.
    pub fn read(main: &Path, arguments: &[PathBuf], mode: ParseMode) -> Result<Self, CtlError> {
        let mut paths = Paths { all: Vec::new(), indexes: HashMap::from([(location(main), None)]) };
        for path in arguments {
            paths.add(path);
        }

        let mut findings = Findings::default();
        let mut definitions = Definitions::new();
        let main = read(main, &config::read(main)?, Role::Main, &mut definitions, &mut findings);
        let children = main.as_ref().map(|main| places::read(main, mode, |path| paths.add(path), &mut findings));

        let mut teams = Vec::new();
        for path in &paths.all {
            teams.extend(read(path, &config::read(path)?, Role::Team, &mut definitions, &mut findings));
        }

        match main.zip(children) {
            Some((main, children)) if findings.errors.is_empty() => Ok(Files { main, children, teams }),
            _ => Err(CtlError::Text(findings.errors.join("\n"))),
        }
    }

    pub fn all(&self) -> impl Iterator<Item = &File> {
        [&self.main].into_iter().chain(&self.teams)
    }
}

impl Paths {
    /// Returns the index of the team's file at `path`, or `None` if that is the main file.
    fn add(&mut self, path: &Path) -> Option<usize> {
        *self.indexes.entry(location(path)).or_insert_with(|| {
            self.all.push(path.to_owned());
            Some(self.all.len() - 1)
        })
    }
}

/// Returns `path` in a form that is the same from any directory. A link to a file stays a file of its own, or a team
/// could draw another team's route into its place.
pub fn location(path: &Path) -> PathBuf {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    match (fs::canonicalize(dir), path.file_name()) {
        (Ok(dir), Some(name)) => dir.join(name),
        _ => path.to_owned(),
    }
}

/// Parses the `text` of the file at `path`. Returns `None` if it has errors, which are added to `findings`.
fn read(path: &Path, text: &str, role: Role, definitions: &mut Definitions, findings: &mut Findings) -> Option<File> {
    let note = |line: u32, what: String| Note { line: Some(line), what, ..Note::default() };
    let name = path.display().to_string();
    let tree =
        Tree::parse(text).map_err(|error| findings.errors.push(note(error.line, error.reason).text(&name))).ok()?;

    let mut errors = Vec::new();
    let part = Part::read(&tree, role, &mut errors);
    if let Some(line) = documents::first_unread(text) {
        errors.push(note(line.try_into().unwrap_or(u32::MAX), "a second document begins here".to_owned()));
    }

    for name in &part.names {
        let key = (name.kind, name.text.clone());
        if let Some((first, line)) = definitions.get(&key) {
            let what =
                format!("the {} {} is already defined in {}:{line}", name.kind, quote(&name.text), first.display());
            errors.push(note(name.line, what));
        } else {
            definitions.insert(key, (path.to_owned(), name.line));
        }
    }

    errors.sort_by_key(|note| note.line);
    findings.errors.extend(errors.iter().map(|note| note.text(&name)));
    errors.is_empty().then(|| File { path: path.to_owned(), tree, part })
}

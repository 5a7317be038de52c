//! `config join`: prints one configuration from a main file and a file for each team.
//!
//! Each file is parsed by itself, so its anchors are its own. `part` finds what it adds, and the nodes are copied as
//! they were written, without being decoded.
//!
//! Before that, `routing` and `templates` refuse files by which one team could take, mute or rewrite another team's
//! notifications. The main file is not restricted.

mod candidates;
mod findings;
mod overlap;
mod part;
mod routing;
mod team;
mod templates;
#[cfg(test)]
mod tests;

use std::{collections::HashMap, fmt::Write as _, io::Write, path::Path};

use self::{
    findings::Findings,
    part::{File, Part, ROUTE, ROUTES, Role, TEAM_KEYS},
};
use super::{note::Note, origins::HEADING};
use crate::{
    carillonctl::{args::JoinArgs, context::Context, error::CtlError, terminal},
    config::{self, documents},
    go::{
        text::quote,
        yaml::{
            NodeId, Tree,
            copy::{Copier, CopyError},
        },
    },
};

/// The number of notes that are printed. One cause, such as a missing `--template.dir`, gives a note for each team.
const NOTES_MAX: usize = 50;

/// The place where each name is first defined, by its kind and text.
type Definitions<'p> = HashMap<(&'static str, String), (&'p Path, u32)>;

/// Prints the joined configuration, or nothing if a file has an error.
///
/// # Errors
/// A file cannot be read or joined. The error has a line for each fault in any file.
pub fn run(args: &JoinArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let main = args.main.iter().map(|path| (path, Role::Main));
    let teams = args.teams.iter().map(|path| (path, Role::Team));

    let mut files = Vec::new();
    let mut errors = Vec::new();
    let mut definitions = Definitions::new();
    for (path, role) in main.chain(teams) {
        match read(path, &config::read(path)?, role, &mut definitions) {
            Ok(file) => files.push(file),
            Err(notes) => errors.extend(notes.iter().map(|note| note.text(&path.display().to_string()))),
        }
    }
    if !errors.is_empty() {
        return Err(CtlError::Text(errors.join("\n")));
    }

    let text = Joined::new(&files).text()?;
    let findings = keep_apart(&files, context);
    for note in findings.notes.iter().take(NOTES_MAX) {
        terminal::print_to_stderr(&format!("Note: {note}"));
    }
    if findings.notes.len() > NOTES_MAX {
        terminal::print_to_stderr(&format!("Note: {} more are not shown", findings.notes.len() - NOTES_MAX));
    }
    if !findings.errors.is_empty() {
        return Err(CtlError::Text(findings.errors.join("\n")));
    }

    Ok(out.write_all(text.as_bytes())?)
}

/// Finds how the teams could disturb each other. The first of `files` is the main file.
fn keep_apart(files: &[File<'_>], context: &Context) -> Findings {
    let mut findings = Findings::default();
    if let Some((main, teams)) = files.split_first() {
        routing::check(main, teams, context.mode, &mut findings);
        templates::check(main, teams, context, &mut findings);
    }
    findings
}

fn read<'p>(path: &'p Path, text: &str, role: Role, definitions: &mut Definitions<'p>) -> Result<File<'p>, Vec<Note>> {
    let note = |line: u32, what: String| Note { line: Some(line), what, ..Note::default() };
    let tree = Tree::parse(text).map_err(|error| vec![note(error.line, error.reason)])?;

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
            definitions.insert(key, (path, name.line));
        }
    }

    errors.sort_by_key(|note| note.line);
    if errors.is_empty() { Ok(File { path, tree, part }) } else { Err(errors) }
}

/// The joined configuration while it is written. The first of `files` is the main file.
struct Joined<'f> {
    files: Vec<(&'f File<'f>, Copier<'f>)>,
    text: String,
}

impl<'f> Joined<'f> {
    fn new(files: &'f [File<'f>]) -> Self {
        // Anchors are named after their file, so that one team's change renames no other team's anchors.
        let mut uses: HashMap<String, usize> = HashMap::new();
        let with_copier = |file: &'f File<'f>| {
            let stem = file.path.file_stem().unwrap_or_default().to_string_lossy();
            let stem = stem.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            let count = uses.entry(stem.clone()).or_default();
            *count += 1;

            let prefix = if *count == 1 { stem } else { format!("{stem}_{count}") };
            (file, Copier::new(&file.tree, prefix))
        };

        let text = format!("{HEADING}\n");
        Joined { files: files.iter().map(with_copier).collect(), text }
    }

    fn text(mut self) -> Result<String, CtlError> {
        let Some(main) = self.files.first().map(|(file, _)| &file.part) else { return Ok(self.text) };

        for entry in &main.entries {
            if entry.name == ROUTE {
                self.text += "route:\n";
                self.add_entries_of_main(&main.root, 2)?;
                self.add_list(ROUTES, 2)?;
            } else if TEAM_KEYS.contains(&entry.name.as_str()) {
                self.add_list(&entry.name, 0)?;
            } else {
                self.add_entries_of_main(&[(entry.key, entry.value)], 0)?;
            }
        }

        for key in TEAM_KEYS.into_iter().filter(|key| main.entries.iter().all(|entry| entry.name != *key)) {
            self.add_list(key, 0)?;
        }
        Ok(self.text)
    }

    fn add_entries_of_main(&mut self, entries: &[(NodeId, NodeId)], indent: usize) -> Result<(), CtlError> {
        let Some((main, copier)) = self.files.first_mut() else { return Ok(()) };
        entries
            .iter()
            .try_for_each(|entry| copier.entry(&mut self.text, *entry, indent))
            .map_err(|error| main.refusal(&error))
    }

    /// Adds the list `key` with the items of all files, unless no file has that list. A comment names each file, so
    /// that `origins` can trace a line to its team.
    fn add_list(&mut self, key: &str, indent: usize) -> Result<(), CtlError> {
        if self.files.iter().all(|(file, _)| !file.part.lists.contains_key(key)) {
            return Ok(());
        }

        let _ = writeln!(self.text, "{:indent$}{key}:", "");
        for (file, copier) in &mut self.files {
            let Some(items) = file.part.lists.get(key).filter(|items| !items.is_empty()) else { continue };

            let _ = writeln!(self.text, "{:indent$}# {}", "", file.path.to_string_lossy().escape_debug());
            for item in items {
                copier.item(&mut self.text, *item, indent).map_err(|error| file.refusal(&error))?;
            }
        }
        Ok(())
    }
}

impl File<'_> {
    fn refusal(&self, error: &CopyError) -> CtlError {
        CtlError::Text(format!("{}:{}: {}", self.path.display(), error.line, error.reason))
    }
}

//! Makes the text of the joined configuration. Nodes are copied as they were written, without being decoded.

use std::{collections::HashMap, fmt::Write as _};

use super::{
    files::Files,
    part::{CONTINUE, File, ROUTE, ROUTES, RULES, TEAM_KEYS, key_text},
};
use crate::{
    carillonctl::{configuration::origins::HEADING, error::CtlError},
    config::matching::Condition,
    go::yaml::{
        Kind, NodeId,
        copy::{Copier, CopyError, quoted},
    },
};

/// An item of a list in the joined configuration.
pub struct Item {
    pub source: Source,
    pub node: NodeId,
    /// A key of the item, and the matchers that replace its value.
    pub matchers: Option<(&'static str, Vec<String>)>,
    /// Whether the item gets `continue: true`.
    pub continues: bool,
}

/// The main file, or a team's file by its index.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Source {
    Main,
    Team(usize),
}

/// The joined configuration while it is written.
pub struct Joined<'f> {
    files: &'f Files,
    main: Copier<'f>,
    teams: Vec<Copier<'f>>,
    text: String,
}

impl Item {
    pub fn unchanged(source: Source, node: NodeId) -> Self {
        Item { source, node, matchers: None, continues: false }
    }

    /// Returns the map `node`, which has the matchers `own`, with `added` in its list `key`.
    pub fn with_matchers(
        source: Source,
        node: NodeId,
        key: &'static str,
        own: &[Condition],
        added: &[Condition],
    ) -> Self {
        let listed = own.iter().filter(|condition| condition.is_listed).chain(added);
        let matchers = (!added.is_empty()).then(|| (key, listed.map(|condition| condition.text.clone()).collect()));
        Item { matchers, ..Item::unchanged(source, node) }
    }

    fn replaces(&self, key: &str) -> bool {
        (self.continues && key == CONTINUE) || self.matchers.as_ref().is_some_and(|(own, _)| *own == key)
    }
}

impl<'f> Joined<'f> {
    pub fn new(files: &'f Files) -> Self {
        // Anchors are named after their file, so that one team's change renames no other team's anchors.
        let mut uses: HashMap<String, usize> = HashMap::new();
        let mut copier = |file: &'f File| {
            let stem = file.path.file_stem().unwrap_or_default().to_string_lossy();
            let stem = stem.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            let count = uses.entry(stem.clone()).or_default();
            *count += 1;

            let prefix = if *count == 1 { stem } else { format!("{stem}_{count}") };
            Copier::new(&file.tree, prefix)
        };

        let main = copier(&files.main);
        Joined { files, main, teams: files.teams.iter().map(copier).collect(), text: format!("{HEADING}\n") }
    }

    /// Returns the configuration with these `routes` below its root route, and with these inhibition `rules`.
    pub fn text(mut self, routes: &[Item], rules: &[Item]) -> Result<String, CtlError> {
        let main = &self.files.main.part;
        for entry in &main.entries {
            if entry.name == ROUTE {
                let is_empty = main.root.is_empty() && !self.has_list(ROUTES);
                self.text += if is_empty { "route: {}\n" } else { "route:\n" };
                self.add_entries_of_main(&main.root, 2)?;
                self.add_list(ROUTES, routes, 2)?;
            } else if TEAM_KEYS.contains(&entry.name.as_str()) {
                self.add_top_list(&entry.name, rules)?;
            } else {
                self.add_entries_of_main(&[(entry.key, entry.value)], 0)?;
            }
        }

        for key in TEAM_KEYS.into_iter().filter(|key| main.entries.iter().all(|entry| entry.name != *key)) {
            self.add_top_list(key, rules)?;
        }
        Ok(self.text)
    }

    fn has_list(&self, key: &str) -> bool {
        self.files.all().any(|file| file.part.lists.contains_key(key))
    }

    fn add_entries_of_main(&mut self, entries: &[(NodeId, NodeId)], indent: usize) -> Result<(), CtlError> {
        entries
            .iter()
            .try_for_each(|entry| self.main.entry(&mut self.text, *entry, indent))
            .map_err(|error| refusal(&self.files.main, &error))
    }

    fn add_top_list(&mut self, key: &str, rules: &[Item]) -> Result<(), CtlError> {
        if key == RULES {
            return self.add_list(key, rules, 0);
        }

        let sources = [Source::Main].into_iter().chain((0..).map(Source::Team));
        let mut items = Vec::new();
        for (file, source) in self.files.all().zip(sources) {
            items.extend(file.items(key).iter().map(|id| Item::unchanged(source, *id)));
        }
        self.add_list(key, &items, 0)
    }

    /// Adds the list `key` with these `items`, unless no file has that list. A comment names the file of the items that
    /// follow it, so that `origins` can trace a line to its team.
    fn add_list(&mut self, key: &str, items: &[Item], indent: usize) -> Result<(), CtlError> {
        if !self.has_list(key) {
            return Ok(());
        }

        let _ = writeln!(self.text, "{:indent$}{key}:", "");
        let mut last_source = None;
        for item in items {
            let (file, copier) = match item.source {
                Source::Main => (&self.files.main, &mut self.main),
                Source::Team(index) => (&self.files.teams[index], &mut self.teams[index]),
            };
            if last_source.replace(item.source) != Some(item.source) {
                let _ = writeln!(self.text, "{:indent$}# {}", "", file.path.to_string_lossy().escape_debug());
            }
            add_item(&mut self.text, item, file, copier, indent).map_err(|error| refusal(file, &error))?;
        }
        Ok(())
    }
}

fn add_item(
    out: &mut String,
    item: &Item,
    file: &File,
    copier: &mut Copier<'_>,
    indent: usize,
) -> Result<(), CopyError> {
    if item.matchers.is_none() && !item.continues {
        return copier.item(out, item.node, indent);
    }

    let dash = out.len() + indent;
    let inner = indent + 2;
    let tree = &file.tree;
    if let Kind::Map(entries) = tree.kind(tree.behind_alias(item.node)) {
        for entry in entries.iter().filter(|(key, _)| !key_text(tree, *key).is_some_and(|key| item.replaces(key))) {
            copier.entry(out, *entry, inner)?;
        }
    }

    // The new keys come last, and so replace any that a merge key brings.
    if let Some((key, matchers)) = &item.matchers {
        let _ = writeln!(out, "{:inner$}{key}:", "");
        for matcher in matchers {
            let _ = writeln!(out, "{:inner$}- {}", "", quoted(matcher));
        }
    }
    if item.continues {
        let _ = writeln!(out, "{:inner$}{CONTINUE}: true", "");
    }

    out.replace_range(dash..=dash, "-");
    Ok(())
}

fn refusal(file: &File, error: &CopyError) -> CtlError {
    CtlError::Text(format!("{}:{}: {}", file.path.display(), error.line, error.reason))
}

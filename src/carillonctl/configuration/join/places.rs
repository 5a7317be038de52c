//! Reads the main file's places: the routes with `include` directly below its root route.

use std::{fs, path::Path};

use super::{
    findings::Findings,
    part::{CONTINUE, Entry, File, INCLUDE, MATCHERS, ROUTE, ROUTES},
};
use crate::{
    alert::matcher::ParseMode,
    carillonctl::configuration::{explain::of_keys, loading::has_wildcard},
    config::matching::{self, Condition},
    go::yaml::NodeId,
};

const KEYS: [&str; 3] = [INCLUDE, MATCHERS, CONTINUE];
/// The value of `include` that stands for all files without a place.
const OTHERS: &str = "*";

/// An item of the root route's `routes`.
pub enum Child {
    Route(NodeId),
    Place(Place),
    /// `include: "*"`, with its line.
    Others(u32),
}

pub struct Place {
    pub line: u32,
    /// The index of the included file among the teams' files.
    pub team: usize,
    pub matchers: Vec<Condition>,
    pub continues: bool,
}

/// Returns the children of the root route of `main`. `index_of` numbers the included files, and returns `None` for the
/// main file itself.
pub fn read(
    main: &File,
    mode: ParseMode,
    mut index_of: impl FnMut(&Path) -> Option<usize>,
    findings: &mut Findings,
) -> Vec<Child> {
    refuse_team_as_main(main, mode, findings);

    let mut children = Vec::new();
    let mut others = None;
    for id in main.items(ROUTES) {
        let entries = main.entries(*id);
        let Some(include) = entries.iter().find(|entry| entry.name == INCLUDE) else {
            children.push(Child::Route(*id));
            continue;
        };

        let at = main.at(INCLUDE, include.key);
        let Some(path) = findings.accept(at, matching::decode::<String>(&main.tree, include.value)) else { continue };
        if path != OTHERS {
            let team = included(main, include, &path, &mut index_of, findings);
            children.extend(team.and_then(|team| place(main, *id, at.line, team, mode, findings)).map(Child::Place));
        } else if entries.len() > 1 {
            let advice = "give a place of its own to each file that needs matchers or continue".to_owned();
            findings.refuse(at, "the place of all other files cannot have another key".to_owned(), advice);
        } else if let Some(first) = others.replace(at.line) {
            findings.refuse(at, format!("all other files already have their place in line {first}"), String::new());
        } else {
            children.push(Child::Others(at.line));
        }
    }
    children
}

/// `join --write main.yml teams/*.yml` takes the first team's file for the main file.
fn refuse_team_as_main(main: &File, mode: ParseMode, findings: &mut Findings) {
    let Some(root) = main.route() else { return };
    if matching::route(&main.tree, root.value, mode).is_ok_and(|matchers| !matchers.is_empty()) {
        let advice = "name the main file first, and then the teams' files".to_owned();
        findings.refuse(main.at(ROUTE, root.key), "the root route cannot have matchers".to_owned(), advice);
    }
}

/// Returns the index of the team's file at `path`, which is the value of `include`.
fn included(
    main: &File,
    include: &Entry,
    path: &str,
    index_of: impl FnOnce(&Path) -> Option<usize>,
    findings: &mut Findings,
) -> Option<usize> {
    let file = main.path.with_file_name("").join(path);
    let what = match fs::metadata(&file) {
        Err(error) => format!("{}: {error}", file.display()),
        Ok(found) if found.is_dir() || path.is_empty() => format!("{path:?} is no file"),
        Ok(_) => match index_of(&file) {
            Some(index) => return Some(index),
            None => "the main file cannot include itself".to_owned(),
        },
    };

    let advice = if has_wildcard(Path::new(path)) {
        "a place names one file. Write include: \"*\" for all files of the arguments that have no place".to_owned()
    } else {
        format!("name one team's file, relative to {}", main.path.display())
    };
    findings.refuse(main.at(INCLUDE, include.key), what, advice);
    None
}

fn place(main: &File, id: NodeId, line: u32, team: usize, mode: ParseMode, findings: &mut Findings) -> Option<Place> {
    let mut continues = false;
    for entry in main.entries(id) {
        if entry.name == CONTINUE {
            continues = findings.accept(main.at(CONTINUE, entry.key), matching::decode(&main.tree, entry.value))?;
        } else if !KEYS.contains(&&*entry.name) {
            let what = format!("a route with include cannot have the key {}", entry.name);
            findings.refuse(main.at(INCLUDE, entry.key), what, of_keys(&entry.name, &KEYS));
        }
    }

    let matchers = findings.accept(main.at(MATCHERS, id), matching::route(&main.tree, id, mode))?;
    Some(Place { line, team, matchers, continues })
}

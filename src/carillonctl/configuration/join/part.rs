//! Reads one of the files that are joined, as far as joining needs it: its routes, its lists, and the names that it
//! defines. No other value is checked, because it may be a variable that is expanded later.

use std::{
    collections::{HashMap, HashSet},
    path::PathBuf,
};

use super::findings::At;
use crate::{
    carillonctl::configuration::{explain::of_keys, note::Note},
    config::{environment::has_variable, matching},
    go::yaml::{
        Kind, NodeId, Tree,
        decode::{Context, Decode as _, Decoder, Stop},
    },
};

pub const ROUTE: &str = "route";
pub const ROUTES: &str = "routes";
pub const RULES: &str = "inhibit_rules";
pub const MATCHERS: &str = "matchers";
pub const CONTINUE: &str = "continue";
pub const INCLUDE: &str = "include";
/// The keys that a team's file may have. All but the first are lists.
pub const TEAM_KEYS: [&str; 6] = [ROUTE, "receivers", RULES, "time_intervals", "mute_time_intervals", "templates"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Main,
    Team,
}

/// A file that has been read without errors.
pub struct File {
    pub path: PathBuf,
    pub tree: Tree,
    pub part: Part,
}

#[derive(Default)]
pub struct Part {
    /// The entries at the top of the file, in its order.
    pub entries: Vec<Entry>,
    /// The entries of the root route, without `routes`. Only the main file has a root route.
    pub root: Vec<(NodeId, NodeId)>,
    /// What the file adds to the lists of the joined file, by their key. The root route's children are under `routes`.
    pub lists: HashMap<&'static str, Vec<NodeId>>,
    pub names: Vec<Name>,
}

pub struct Entry {
    pub name: String,
    pub key: NodeId,
    pub value: NodeId,
}

/// The name of a receiver or of a time interval, where it is defined.
pub struct Name {
    pub kind: &'static str,
    pub text: String,
    pub line: u32,
}

struct Reader<'t, 'e> {
    tree: &'t Tree,
    decoder: Decoder<'t>,
    part: Part,
    errors: &'e mut Vec<Note>,
}

impl File {
    /// Returns the items that the file adds to the list `key`.
    pub fn items(&self, key: &str) -> &[NodeId] {
        self.part.lists.get(key).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn route(&self) -> Option<&Entry> {
        self.part.entries.iter().find(|entry| entry.name == ROUTE)
    }

    pub fn at(&self, key: &'static str, id: NodeId) -> At<'_> {
        At { file: &self.path, line: self.tree.line(id), key }
    }

    /// Returns the entries of the route `id`. Reading the file has refused a route for which that fails.
    pub fn entries(&self, id: NodeId) -> Vec<Entry> {
        entries(&self.tree, &mut Decoder::new(&self.tree, Context::default()), id).unwrap_or_default()
    }

    /// Returns the routes directly below the route `id`.
    pub fn children(&self, id: NodeId) -> &[NodeId] {
        children(&self.tree, &self.entries(id))
    }

    /// Whether the route `id` sets `key` to true. A variable counts as false.
    pub fn flag(&self, id: NodeId, key: &str) -> Result<bool, Stop> {
        match self.entries(id).iter().find(|entry| entry.name == key) {
            Some(entry) if !key_text(&self.tree, entry.value).is_some_and(has_variable) => {
                matching::decode(&self.tree, entry.value)
            }
            _ => Ok(false),
        }
    }

    pub fn is_map_or_null(&self, id: NodeId) -> bool {
        let is_map = matches!(self.tree.kind(self.tree.behind_alias(id)), Kind::Map(_));
        is_map || Decoder::new(&self.tree, Context::default()).is_null(id)
    }
}

impl Part {
    /// Reads `tree`, and adds its errors to `errors`. If there are any, the result may be incomplete.
    pub fn read(tree: &Tree, role: Role, errors: &mut Vec<Note>) -> Self {
        errors.extend(repeated_keys(tree));

        let decoder = Decoder::new(tree, Context::default());
        let mut reader = Reader { tree, decoder, part: Part::default(), errors };
        if let Err(stop) = reader.file(role) {
            reader.errors.push(Note { line: stop.line, what: stop.reason, ..Note::default() });
        }
        reader.part
    }
}

impl Reader<'_, '_> {
    fn file(&mut self, role: Role) -> Result<(), Stop> {
        let entries = self.tree.root().map(|root| self.entries(root)).transpose()?.unwrap_or_default();
        let lacks_route = role == Role::Main && entries.iter().all(|entry| entry.name != ROUTE);
        if lacks_route || entries.is_empty() {
            let what = if lacks_route { "the file has no route" } else { "the file has no keys" };
            self.errors.push(Note { line: Some(1), what: what.to_owned(), ..Note::default() });
        }

        for entry in &entries {
            match TEAM_KEYS.into_iter().find(|key| *key == entry.name) {
                Some(ROUTE) => self.route(entry, role)?,
                Some(key) => self.list(key, entry)?,
                None if role == Role::Main => {}
                None => self.refuse(entry, "a team's file cannot have this key", of_keys(&entry.name, &TEAM_KEYS)),
            }
        }

        self.part.entries = entries;
        Ok(())
    }

    fn route(&mut self, route: &Entry, role: Role) -> Result<(), Stop> {
        let tree = self.tree;
        let Kind::Map(own) = tree.kind(tree.behind_alias(route.value)) else {
            self.refuse(route, "this must be one route", "several routes go into its routes".to_owned());
            return Ok(());
        };
        self.refuse_misplaced_includes(route.value, role)?;
        if role == Role::Team {
            self.part.lists.insert(ROUTES, vec![route.value]);
            return Ok(());
        }

        // Merge keys stay as they are. The joined `routes` come after them, and so replace any that they bring.
        self.part.root = own.iter().copied().filter(|(key, _)| key_text(tree, *key) != Some(ROUTES)).collect();
        let entries = self.entries(route.value)?;
        let Some(routes) = entries.iter().find(|entry| entry.name == ROUTES) else { return Ok(()) };

        // But the server would refuse a place that one of them brings.
        let is_merged = own.iter().all(|(key, _)| *key != routes.key);
        let is_place = |id: &NodeId| self.entries(*id).is_ok_and(|all| all.iter().any(|entry| entry.name == INCLUDE));
        if is_merged && children(tree, &entries).iter().any(is_place) {
            let others = entries.iter().filter(|entry| entry.name != ROUTES);
            self.part.root = others.map(|entry| (entry.key, entry.value)).collect();
        }
        self.list(ROUTES, routes)
    }

    fn refuse_misplaced_includes(&mut self, top: NodeId, role: Role) -> Result<(), Stop> {
        // Aliases can repeat a route beyond counting.
        let mut seen = HashSet::new();
        let mut open = vec![(top, false)];
        while let Some((id, may_include)) = open.pop() {
            let entries = self.entries(id)?;
            if !may_include && let Some(include) = entries.iter().find(|entry| entry.name == INCLUDE) {
                self.refuse(
                    include,
                    "only a route directly below the main file's root can have this key",
                    String::new(),
                );
            }

            let below = children(self.tree, &entries).iter().map(|child| self.tree.behind_alias(*child));
            let below = below.map(|child| (child, role == Role::Main && id == top));
            open.extend(below.filter(|child| seen.insert(*child)));
        }
        Ok(())
    }

    fn list(&mut self, key: &'static str, list: &Entry) -> Result<(), Stop> {
        let tree = self.tree;
        let Kind::List(items) = tree.kind(tree.behind_alias(list.value)) else {
            if self.decoder.is_null(list.value) {
                self.part.lists.insert(key, Vec::new());
            } else {
                self.refuse(list, "this must be a list", "each item begins with a dash".to_owned());
            }
            return Ok(());
        };
        self.part.lists.insert(key, items.clone());

        let kind = match key {
            "receivers" => "receiver",
            "time_intervals" | "mute_time_intervals" => "time interval",
            _ => return Ok(()),
        };
        for item in items {
            let Some(name) = self.entries(*item)?.into_iter().find(|entry| entry.name == "name") else { continue };

            let mut text = String::new();
            if text.decode(&mut self.decoder, name.value)? {
                // A name that an alias brings stands before its item, and the item is the place to fix.
                self.part.names.push(Name { kind, text, line: tree.line(name.key).max(tree.line(*item)) });
            }
        }
        Ok(())
    }

    fn entries(&mut self, id: NodeId) -> Result<Vec<Entry>, Stop> {
        entries(self.tree, &mut self.decoder, id)
    }

    fn refuse(&mut self, entry: &Entry, what: &str, allowed: String) {
        let line = Some(self.tree.line(entry.key));
        self.errors.push(Note { kind: None, line, path: entry.name.clone(), what: what.to_owned(), allowed });
    }
}

/// Returns the entries of the map `id` with those of its merge keys. As in the server, the last of a name wins.
fn entries(tree: &Tree, decoder: &mut Decoder<'_>, id: NodeId) -> Result<Vec<Entry>, Stop> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut positions = HashMap::new();
    for (key, value) in decoder.merged_entries(id)? {
        let Some(name) = key_text(tree, key) else { continue };
        let entry = Entry { name: name.to_owned(), key, value };

        let position = *positions.entry(name).or_insert(entries.len());
        match entries.get_mut(position) {
            Some(earlier) => *earlier = entry,
            None => entries.push(entry),
        }
    }
    Ok(entries)
}

/// Returns the routes directly below the route with these `entries`.
fn children<'t>(tree: &'t Tree, entries: &[Entry]) -> &'t [NodeId] {
    let routes = entries.iter().find(|entry| entry.name == ROUTES);
    match routes.map(|routes| tree.kind(tree.behind_alias(routes.value))) {
        Some(Kind::List(items)) => items,
        _ => &[],
    }
}

/// Returns an error for each key that its map already has, at any depth. A map may have several merge keys.
fn repeated_keys(tree: &Tree) -> Vec<Note> {
    let mut errors = Vec::new();
    for id in tree.ids() {
        let Kind::Map(entries) = tree.kind(id) else { continue };

        let mut lines = HashMap::new();
        for (key, _) in entries {
            let Some(name) = key_text(tree, *key).filter(|name| *name != "<<") else { continue };
            if let Some(before) = lines.insert(name, tree.line(*key)) {
                let what = format!("this key is already set in line {before}");
                errors.push(Note { line: Some(tree.line(*key)), path: name.to_owned(), what, ..Note::default() });
            }
        }
    }
    errors
}

pub fn key_text(tree: &Tree, key: NodeId) -> Option<&str> {
    match tree.kind(tree.behind_alias(key)) {
        Kind::Scalar { text, .. } => Some(text),
        _ => None,
    }
}

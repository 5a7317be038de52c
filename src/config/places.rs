//! Lists the *places* of a YAML file: its keys and list elements, each with path, line and value. Errors and warnings
//! use them to point to a line.

use std::{collections::HashMap, fmt::Write as _};

use crate::go::yaml::{Kind, NodeId, Tree};

/// Limits how many keys and list elements are collected by following YAML aliases, because aliases can expand a small
/// file enormously.
const ALIASED_PLACES_MAX: usize = 200_000;
const DEPTH_MAX: usize = 128;

/// One map key or list element in a YAML file, with its path, value and line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The path from the root, such as `route.routes[0].receiver`.
    pub path: String,
    /// The map key, or the empty string for a list element.
    pub key: String,
    /// The scalar value, or the empty string if the value is a map, a list or an alias.
    pub value: String,
    pub line: u32,
}

/// Returns all keys and list elements of `text`, in the order of the file. Empty if `text` is not valid YAML.
pub fn places(text: &str) -> Vec<Place> {
    Tree::parse(text).map(|tree| of_tree(&tree, ALL)).unwrap_or_default()
}

/// Like [`places`], but an alias of a scalar has the value of that scalar.
pub(super) fn places_with_aliased_values(text: &str) -> Vec<Place> {
    Tree::parse(text).map(|tree| collect(&tree, ALL, aliased_scalar)).unwrap_or_default()
}

/// A predicate that selects the entries of a YAML file by their key and value.
pub type Choice = fn(&str, &str) -> bool;

pub const ALL: Choice = |_, _| true;

pub(super) fn of_tree(tree: &Tree, is_chosen: Choice) -> Vec<Place> {
    collect(tree, is_chosen, scalar)
}

fn collect(tree: &Tree, is_chosen: Choice, value_of: fn(&Tree, NodeId) -> &str) -> Vec<Place> {
    let (path, found) = (String::new(), Vec::new());
    let mut collector = PlaceCollector { tree, is_chosen, value_of, path, open_aliases: 0, aliased_places: 0, found };
    if let Some(root) = tree.root() {
        collector.below(root, 0);
    }
    collector.found
}

/// Builds a map from each key path in `places`, such as `route.receiver`, to its line in the YAML file. If a path
/// occurs twice, the first line counts.
pub fn lines_by_path(places: &[Place]) -> HashMap<&str, u32> {
    places.iter().rev().map(|place| (&*place.path, place.line)).collect()
}

/// Returns the line of the YAML key at `path`, looked up in `places`, the keys of the file. If the key is missing, it
/// returns the line of the nearest enclosing block.
pub fn line_of(places: &[Place], path: &str) -> Option<u32> {
    nearest_line(path, |path| places.iter().find(|place| place.path == path).map(|place| place.line))
}

/// Like [`line_of`], for a caller that looks up many keys. `line_at` returns the line of exactly the given path.
pub fn nearest_line(mut path: &str, line_at: impl Fn(&str) -> Option<u32>) -> Option<u32> {
    loop {
        if let Some(line) = line_at(path) {
            return Some(line);
        }
        path = path.rsplit_once(['.', '[']).map(|(above, _)| above)?;
    }
}

struct PlaceCollector<'t> {
    tree: &'t Tree,
    is_chosen: Choice,
    value_of: fn(&Tree, NodeId) -> &str,
    path: String,
    open_aliases: usize,
    aliased_places: usize,
    found: Vec<Place>,
}

impl PlaceCollector<'_> {
    fn is_exhausted(&self) -> bool {
        self.open_aliases > 0 && self.aliased_places >= ALIASED_PLACES_MAX
    }

    fn below(&mut self, id: NodeId, depth: usize) {
        if depth > DEPTH_MAX || self.is_exhausted() {
            return;
        }

        let tree = self.tree;
        let above = self.path.len();
        match tree.kind(id) {
            Kind::Map(entries) => {
                for (key, value) in entries {
                    let name = scalar(tree, *key);
                    self.path.extend([if above == 0 { "" } else { "." }, name]);
                    self.visit(*value, name, tree.line(*key), depth);
                    self.path.truncate(above);
                }
            }
            Kind::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    let _ = write!(self.path, "[{index}]");
                    self.visit(*item, "", tree.line(*item), depth);
                    self.path.truncate(above);
                }
            }
            Kind::Alias(target) => {
                self.open_aliases += 1;
                self.below(*target, depth + 1);
                self.open_aliases -= 1;
            }
            Kind::Scalar { .. } => {}
        }
    }

    fn visit(&mut self, id: NodeId, key: &str, line: u32, depth: usize) {
        if self.is_exhausted() {
            return;
        }
        self.aliased_places += usize::from(self.open_aliases > 0);

        let value = (self.value_of)(self.tree, id);
        if (self.is_chosen)(key, value) {
            self.found.push(Place { path: self.path.clone(), key: key.to_owned(), value: value.to_owned(), line });
        }
        self.below(id, depth + 1);
    }
}

fn scalar(tree: &Tree, id: NodeId) -> &str {
    match tree.kind(id) {
        Kind::Scalar { text, .. } => text,
        _ => "",
    }
}

fn aliased_scalar(tree: &Tree, id: NodeId) -> &str {
    scalar(tree, tree.behind_alias(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_elements_have_paths_and_lines() {
        let found = places("route:\n  receiver: r\n  routes:\n  - {receiver: x}\n");
        let shown: Vec<_> = found.iter().map(|p| (p.path.as_str(), p.value.as_str(), p.line)).collect();
        assert_eq!(
            shown,
            [
                ("route", "", 1),
                ("route.receiver", "r", 2),
                ("route.routes", "", 3),
                ("route.routes[0]", "", 4),
                ("route.routes[0].receiver", "x", 4),
            ]
        );
        assert_eq!(places("a: ["), []);
    }

    #[test]
    fn a_recursive_alias_stops_at_the_depth_limit() {
        assert!(places("a: &a\n  b: *a\n").len() < 2 * DEPTH_MAX);
    }

    #[test]
    fn only_what_aliases_add_is_limited() {
        let lines: Vec<String> = (0..30).map(|level| format!("- &a{} [*a{level}, *a{level}]\n", level + 1)).collect();
        let found = places(&format!("- &a0 x\n{}- last\n", lines.concat()));

        assert!(found.len() < ALIASED_PLACES_MAX + 100);
        assert_eq!(found.last().unwrap().value, "last");
    }
}

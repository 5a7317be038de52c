//! Reads which alerts the route and the inhibition rules of a team's file are about.

use super::{
    findings::{At, Findings},
    part::{File, ROUTE, ROUTES, key_text},
};
use crate::{
    alert::matcher::{Matcher, Matchers, ParseMode},
    config::{
        InhibitRule,
        environment::{escape_variables, has_variable},
        matching,
    },
    go::yaml::{
        Kind, NodeId, Tree,
        decode::{Context, Decoder, Stop},
    },
};

const RULES: &str = "inhibit_rules";

pub struct Team<'f> {
    pub route: At<'f>,
    /// The route's matchers for comparing, in which a variable is a plain text.
    pub matchers: Matchers,
    /// The route's matchers for advice, with their variables as in the file.
    pub original: Matchers,
    pub continues: bool,
    pub rules: Vec<(At<'f>, InhibitRule)>,
}

impl<'f> Team<'f> {
    /// Returns `None` if the file has no route, or one that cannot be read.
    pub fn read(file: &File<'f>, mode: ParseMode, findings: &mut Findings) -> Option<Self> {
        let tree = &file.tree;
        let at = |key, id| At { file: file.path, line: tree.line(id), key };

        let Some(entry) = file.part.entries.iter().find(|entry| entry.name == ROUTE) else {
            if let Some(first) = file.items(RULES).first() {
                let what = "a file without a route has no alerts of its own to mute".to_owned();
                findings.refuse(
                    at(RULES, *first),
                    what,
                    "move the rules to the team's route, or into the main file".to_owned(),
                );
            }
            return None;
        };

        let route = at(ROUTE, entry.key);
        let has_variables = has_variables_in(tree, entry.value, |key| matching::ROUTE_KEYS.contains(&key));
        let (matchers, continues) = report(route, matching::route(tree, entry.value, mode), has_variables, findings)?;

        let mut rules = Vec::new();
        for id in file.items(RULES) {
            let at = at(RULES, *id);
            let has_variables = has_variables_in(tree, *id, |key| key != "name");
            if let Some(rule) = report(at, matching::inhibit_rule(tree, *id, mode), has_variables, findings) {
                rules
                    .push((at, InhibitRule { source: as_texts(&rule.source), target: as_texts(&rule.target), ..rule }));
            }
        }

        Some(Team { route, matchers: as_texts(&matchers), original: matchers, continues, rules })
    }

    /// Returns the routes below the root of the `main` file that keep their alerts from the teams. `check-config`
    /// reports those that cannot be read.
    pub fn stopping_in(main: &File<'f>, mode: ParseMode) -> Vec<Self> {
        let stopping = |id: &NodeId| {
            let Ok((original, false)) = matching::route(&main.tree, *id, mode) else { return None };
            let route = At { file: main.path, line: main.tree.line(*id), key: ROUTE };
            Some(Team { route, matchers: as_texts(&original), original, continues: false, rules: Vec::new() })
        };
        main.items(ROUTES).iter().filter_map(stopping).collect()
    }

    /// Returns the labels that an alert must have to match the route.
    pub fn needed_labels(&self) -> impl Iterator<Item = &str> {
        self.matchers.iter().filter(|matcher| !matcher.matches_empty()).map(Matcher::name)
    }

    pub fn tests(&self, label: &str) -> bool {
        self.matchers.iter().any(|matcher| matcher.name() == label)
    }
}

/// Returns what was `decoded` at `at`. What is invalid is refused, unless a variable may be the reason.
fn report<T>(at: At<'_>, decoded: Result<T, Stop>, has_variables: bool, findings: &mut Findings) -> Option<T> {
    if has_variables {
        let what = "cannot tell whether this keeps to the team's alerts, because it depends on a variable";
        findings.note(at, what.to_owned(), "");
    } else if let Err(stop) = &decoded {
        findings.refuse(At { line: stop.line.unwrap_or(at.line), ..at }, stop.reason.clone(), String::new());
    }
    decoded.ok()
}

/// Whether a chosen key of the map `id` has a variable in its value, or in an item of it.
fn has_variables_in(tree: &Tree, id: NodeId, is_chosen: fn(&str) -> bool) -> bool {
    let is_variable = |id: NodeId| key_text(tree, id).is_some_and(has_variable);

    let entries = Decoder::new(tree, Context::default()).merged_entries(id).unwrap_or_default();
    let mut chosen = entries.into_iter().filter(|(key, _)| key_text(tree, *key).is_some_and(is_chosen));
    chosen.any(|(_, value)| match tree.kind(tree.behind_alias(value)) {
        Kind::List(items) => items.iter().any(|item| is_variable(*item)),
        Kind::Map(entries) => entries.iter().any(|(_, item)| is_variable(*item)),
        _ => is_variable(value),
    })
}

fn as_texts(matchers: &Matchers) -> Matchers {
    matchers.iter().map(as_text).collect()
}

/// Takes each variable in an expression as a plain text. Otherwise its `$` would let the expression match nothing, and
/// so hide that the other matchers overlap.
pub fn as_text(matcher: &Matcher) -> Matcher {
    if !matcher.op().is_regex() || !has_variable(matcher.value()) {
        return matcher.clone();
    }
    Matcher::new(matcher.op(), matcher.name(), escape_variables(matcher.value())).unwrap_or_else(|_| matcher.clone())
}

//! Reads which alerts the route and the inhibition rules of a team's file are about.

use super::{
    findings::{At, Findings},
    part::{File, ROUTE, key_text},
};
use crate::{
    alert::matcher::{MatchOp, Matcher, Matchers, ParseMode},
    config::{InhibitRule, environment::has_variable, matching},
    go::yaml::{
        Kind, NodeId, Tree,
        decode::{Context, Decoder, Stop},
    },
};

const RULES: &str = "inhibit_rules";

pub struct Team<'f> {
    pub route: At<'f>,
    pub matchers: Matchers,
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

        Some(Team { route, matchers: as_texts(&matchers), continues, rules })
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

/// Takes each expression with a variable as a plain text. As an expression it would match nothing, and so hide that the
/// other matchers overlap.
fn as_texts(matchers: &Matchers) -> Matchers {
    let as_text = |matcher: &Matcher| {
        if !has_variable(matcher.value()) {
            return matcher.clone();
        }
        let op = MatchOp::from_flags(false, matcher.op().is_equal());
        Matcher::new(op, matcher.name(), matcher.value()).unwrap_or_else(|_| matcher.clone())
    };
    matchers.iter().map(as_text).collect()
}

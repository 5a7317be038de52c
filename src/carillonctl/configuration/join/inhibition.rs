//! Confines each team's inhibition rules to the alerts of its route, by adding the route's matchers to their targets.
//! The source stays as it is, so that anybody's alert about a network or a host can mute a team's alerts.

use super::{
    findings::{At, Findings},
    joined::{Item, Source},
    layout::{Layout, TeamRoute, list},
    part::{File, RULES},
};
use crate::{
    alert::{
        matcher::{MatchOp, Matcher, ParseMode},
        own::{UNDELIVERED_ALERT, name_undelivered_alarm},
    },
    carillonctl::configuration::lint::contradiction::Contradiction,
    config::matching::{self, Condition, Rule},
};

const TARGET: &str = "target_matchers";

/// Returns the rules of the joined configuration.
pub fn confine(layout: &Layout<'_>, mode: ParseMode, findings: &mut Findings) -> Vec<Item> {
    let files = layout.files;
    let mut routes_by_team = vec![Vec::new(); files.teams.len()];
    for route in layout.team_routes() {
        routes_by_team[route.team].push(route);
    }

    let mut items = Vec::from_iter(files.main.items(RULES).iter().map(|id| Item::unchanged(Source::Main, *id)));
    for (team, (file, routes)) in files.teams.iter().zip(routes_by_team).enumerate() {
        let Some(first) = file.items(RULES).first() else { continue };
        if let Some((what, advice)) = refusal(file, &routes, layout) {
            findings.refuse(file.at(RULES, *first), what, advice);
            continue;
        }

        for id in file.items(RULES) {
            let at = file.at(RULES, *id);
            if !file.is_map_or_null(*id) {
                findings.refuse(at, "a rule must have keys, such as source_matchers".to_owned(), String::new());
            } else if let Some(rule) = findings.accept(at, matching::inhibit_rule(&file.tree, *id, mode)) {
                note_narrowing(&rule, at, &routes, findings);
                let copy = |added: &Vec<_>| Item::with_matchers(Source::Team(team), *id, TARGET, &rule.target, added);
                items.extend(additions(&rule, &routes).iter().map(copy));
            }
        }
    }
    items
}

/// Says why `file`, which has these `routes` in the layout, may have no rules, and what to do.
fn refusal(file: &File, routes: &[&TeamRoute<'_>], layout: &Layout<'_>) -> Option<(String, String)> {
    let moving =
        format!("move the rules into {}, where they can mute any team's alerts", layout.files.main.path.display());
    if file.route().is_none() {
        let what = "a file without a route has no alerts of its own to mute".to_owned();
        return Some((what, format!("put each rule into the file of the team whose alerts it mutes, or {moving}")));
    }

    let place = routes.iter().filter_map(|route| route.place).find(|place| place.continues)?;
    let what =
        format!("the place in {} continues, so the rules would mute alerts for other routes too", layout.at(place));
    let advice = format!(
        "if the team owns these alerts, move continue: true from its place to its route. \
         Otherwise remove the rules, or {moving}"
    );
    Some((what, advice))
}

/// Returns what to add to the target of `rule`, for each of its copies.
fn additions(rule: &Rule, routes: &[&TeamRoute<'_>]) -> Vec<Vec<Condition>> {
    let mut all = Vec::new();
    for route in routes {
        let mut added = Vec::from_iter(route.matchers.iter().filter(|it| !rule.target.contains(it)).cloned());
        // Only a target that names the fallback's alert mutes it, and the team's own target does not.
        if names_alarm(&added) && !names_alarm(&rule.target) {
            added.extend(Matcher::new(MatchOp::NotEqual, "alertname", UNDELIVERED_ALERT).ok().map(Condition::listed));
        }

        match exclusions(rule, &added) {
            Some(exclusions) => all.extend(exclusions.into_iter().map(|one| [&added[..], &[one]].concat())),
            None => all.push(added),
        }
    }

    // A rule may be meant for only one of a file's places. If it can mute in none, `check-config` shall say so.
    let (live, dead): (Vec<_>, Vec<_>) = all.into_iter().partition(|added| can_hold(of_targets(rule).chain(added)));
    if live.is_empty() { vec![dead.into_iter().next().unwrap_or_default()] } else { live }
}

fn names_alarm(conditions: &[Condition]) -> bool {
    name_undelivered_alarm(&Vec::from_iter(conditions.iter().filter_map(Condition::fixed).cloned()))
}

/// An alert that matches both sides of a rule is not muted by another such alert. So a rule like "`HostDown` mutes all
/// alerts of its host" spares `HostDown`. With a team's matchers `added` to the target, another team's `HostDown` no
/// longer matches both sides, and two of them could mute each other.
///
/// If all sources of `rule` are targets, this returns the negations of the source's matchers, each of which belongs in
/// a copy of the rule. Together these copies mute exactly what the rule did within `added`.
fn exclusions(rule: &Rule, added: &[Condition]) -> Option<Vec<Condition>> {
    let are_sources_targets = rule.target.iter().all(|wanted| rule.source.iter().any(|given| given.implies(wanted)));
    if !are_sources_targets || !has_foreign_sources(rule, added) {
        return None;
    }

    let negation = |condition: &Condition| {
        let matcher = condition.matcher.as_ref()?;
        let op = MatchOp::from_flags(matcher.op().is_regex(), !matcher.op().is_equal());
        Matcher::new(op, matcher.name(), matcher.value()).ok().map(Condition::listed)
    };
    rule.source.iter().map(negation).collect()
}

/// Whether an alert outside `matchers` may mute one inside them.
fn has_foreign_sources(rule: &Rule, matchers: &[Condition]) -> bool {
    !matchers.iter().all(|wanted| is_compared(rule, wanted) || rule.source.iter().any(|given| given.implies(wanted)))
}

fn note_narrowing(rule: &Rule, at: At<'_>, routes: &[&TeamRoute<'_>], findings: &mut Findings) {
    let lacking = |route: &&TeamRoute<'_>| {
        let is_given = |wanted: &Condition| of_targets(rule).any(|given| given.implies(wanted));
        Vec::from_iter(route.matchers.iter().filter(|wanted| !is_given(wanted)).cloned())
    };
    let lacking = Vec::from_iter(routes.iter().map(lacking));
    if lacking.is_empty() || lacking.iter().any(Vec::is_empty) {
        return;
    }

    let places = Vec::from_iter(lacking.iter().map(|matchers| list(matchers))).join(", or ");
    let may_mute_sources = can_hold(rule.source.iter().chain(&rule.target))
        && lacking.iter().any(|added| has_foreign_sources(rule, added) && exclusions(rule, added).is_none());
    let advice = if may_mute_sources {
        "if an alert can match both sides, exclude it in target_matchers, or a like alert of another team mutes it"
    } else {
        ""
    };
    findings.note(at, format!("the rule is narrowed to the team's alerts, which match {places}"), advice);
}

/// Returns what each alert that `rule` mutes meets: the target's matchers, and the source's on labels in `equal`.
fn of_targets(rule: &Rule) -> impl Iterator<Item = &Condition> {
    rule.target.iter().chain(rule.source.iter().filter(|condition| is_compared(rule, condition)))
}

fn is_compared(rule: &Rule, condition: &Condition) -> bool {
    condition.matcher.as_ref().is_some_and(|matcher| rule.equal.iter().any(|name| name == matcher.name()))
}

/// Returns `false` if it can be proved that no alert meets all `conditions`.
fn can_hold<'c>(conditions: impl Iterator<Item = &'c Condition>) -> bool {
    Contradiction::among(conditions.filter_map(Condition::fixed)).is_none()
}

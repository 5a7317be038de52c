//! Refuses a team's route that takes another team's alerts, and a team's inhibition rule that mutes them.
//!
//! Only the matchers at the top of a team's route count. An alert that matches them stays with that team, whichever
//! of the routes below takes it.

use std::collections::{HashMap, HashSet};

use super::{
    candidates::Candidates,
    findings::{At, Findings},
    overlap::{Example, Search, targets},
    part::File,
    team::{Team, as_text},
};
use crate::{
    alert::{
        label_set,
        matcher::{MatchOp, Matcher, ParseMode},
    },
    carillonctl::configuration::search::inhibitions::GaveUp,
    config::InhibitRule,
};

const SIMPLER: &str = "the search is too large. A matcher with a plain value, such as team=\"web\", would decide it";
/// The label that usually says whose an alert is, and one that never does.
const TEAM: &str = "team";
const SEVERITY: &str = "severity";

struct Check<'c> {
    /// The main file's path, for advice.
    main: String,
    teams: &'c [Team<'c>],
    search: Search,
    findings: &'c mut Findings,
}

pub fn check(main: &File<'_>, files: &[File<'_>], mode: ParseMode, findings: &mut Findings) {
    let teams = Vec::from_iter(files.iter().filter_map(|file| Team::read(file, mode, findings)));
    let of_main = Team::stopping_in(main, mode);
    let mut check = Check { main: main.path.display().to_string(), teams: &teams, search: Search::new(), findings };
    check.routes();
    check.rules(&of_main);
}

impl<'c> Check<'c> {
    fn routes(&mut self) {
        let teams = self.teams;
        let mut uses = HashMap::new();
        for matcher in teams.iter().flat_map(|team| team.matchers.iter()) {
            *uses.entry(matcher.name()).or_default() += 1;
        }

        let mut stopping = Candidates::default();
        // A route that takes the alerts of all later teams is named once.
        let mut named = HashSet::new();
        for (number, later) in teams.iter().enumerate() {
            self.search.begin_check();
            let found = self.first_with_alert(
                (later.route, "shares alerts with"),
                stopping.sharing(&later.matchers).filter_map(|number| teams.get(number)),
                |search, earlier| search.shared(earlier, &later.matchers),
            );

            if let Some((earlier, alert)) = found
                && named.insert(earlier.route.file)
            {
                let what = format!("takes alerts from the route in {}, such as {alert}", later.route);
                let advice = format!(
                    "{}. Or write continue: true in {}, or move one of the routes into {}",
                    separation(earlier, later, &uses),
                    earlier.route.file.display(),
                    self.main
                );
                self.findings.refuse(earlier.route, what, advice);
            }
            if !later.continues {
                stopping.add(number, &later.matchers);
            }
        }
    }

    fn rules(&mut self, of_main: &'c [Team<'c>]) {
        let teams = self.teams;
        if teams.iter().all(|team| team.rules.is_empty()) {
            return;
        }

        let team_routes = index(teams);
        let main_routes = index(of_main);
        for (number, team) in teams.iter().enumerate() {
            for (at, rule) in &team.rules {
                let targets = targets(rule);
                let others = team_routes.sharing(&targets).filter(|other| *other != number);
                if let Some((what, advice)) = self.fault_of(team, *at, rule, others.filter_map(|it| teams.get(it))) {
                    self.findings.refuse(*at, what, advice);
                    continue;
                }

                let routes = main_routes.sharing(&targets).filter_map(|it| of_main.get(it));
                self.note_muting_in_main(*at, rule, routes.filter(|route| !takes_only_alerts_of(team, route)));
            }
        }
    }

    /// Notes if `rule` can mute an alert that one of the main file's `routes` takes.
    fn note_muting_in_main(&mut self, at: At<'_>, rule: &InhibitRule, routes: impl Iterator<Item = &'c Team<'c>>) {
        let found =
            self.first_with_alert((at, "mutes alerts of"), routes, |search, route| search.muted_inside(rule, route));
        if let Some((taker, alert)) = found {
            let what = format!("the rule can mute alerts that the route in {} takes, such as {alert}", taker.route);
            let advice =
                format!("exclude them in target_matchers, or if that is meant, move the rule into {}", self.main);
            self.findings.note(at, what, &advice);
        }
    }

    /// Returns why a `rule` of `team` is refused, and what to write. `others` are the teams whose alerts it may mute.
    fn fault_of(
        &mut self,
        team: &Team<'_>,
        at: At<'_>,
        rule: &InhibitRule,
        others: impl Iterator<Item = &'c Team<'c>>,
    ) -> Option<(String, String)> {
        self.search.begin_check();
        let outside = self.search.muted_outside(rule, &team.matchers).unwrap_or_else(|GaveUp| {
            let what = format!("cannot tell whether the rule mutes alerts outside the route in {}", team.route);
            self.findings.note(at, what, SIMPLER);
            None
        });
        let victim =
            self.first_with_alert((at, "mutes alerts of"), others, |search, other| search.muted_inside(rule, other));

        let what = match (&victim, &outside) {
            (Some((other, alert)), _) => {
                format!("the rule can mute alerts of the route in {}, such as {alert}", other.route)
            }
            (None, Some(alert)) => {
                format!("the rule can mute alerts outside the route in {}, such as {}", team.route, label_set(alert))
            }
            (None, None) => return None,
        };

        let advice = if outside.is_none() {
            "both routes get that alert. Exclude it in target_matchers".to_owned()
        } else {
            let is_given = |own: &Matcher| rule.target.iter().any(|given| given.implies(own));
            let lacking = team.original.iter().filter(|own| !is_given(&as_text(own)));
            let lacking = Vec::from_iter(lacking.map(|matcher| matcher.as_written().to_string()));
            format!("add {} to target_matchers", lacking.join(" and "))
        };
        Some((what, format!("{advice}, or move the rule into {}", self.main)))
    }

    /// Returns the first of `teams` for whose route `find` has an alert, and its labels. If it finds none, and cannot
    /// rule out a route, it notes that the key `at` may have that `relation` to it.
    fn first_with_alert(
        &mut self,
        (at, relation): (At<'_>, &str),
        teams: impl Iterator<Item = &'c Team<'c>>,
        find: impl Fn(&mut Search, &[Matcher]) -> Example,
    ) -> Option<(&'c Team<'c>, String)> {
        let mut undecided = None;
        for team in teams {
            if self.search.is_exhausted() {
                undecided = Some(format!("the route in {}, or a later one", team.route));
                break;
            }

            match find(&mut self.search, &team.matchers) {
                Ok(Some(alert)) => return Some((team, label_set(&alert))),
                Ok(None) => {}
                Err(GaveUp) => undecided = Some(format!("the route in {}", team.route)),
            }
        }

        if let Some(others) = undecided {
            self.findings.note(at, format!("cannot tell whether this {relation} {others}"), SIMPLER);
        }
        None
    }
}

fn index<'t>(teams: &'t [Team<'_>]) -> Candidates<'t> {
    let mut routes = Candidates::default();
    for (number, team) in teams.iter().enumerate() {
        routes.add(number, &team.matchers);
    }
    routes
}

/// Whether the alerts that a `route` of the main file takes from `team` are probably still that team's, as when it
/// pages for all critical alerts. Matchers alone cannot tell that from another team's route, so labels' names decide.
fn takes_only_alerts_of(team: &Team<'_>, route: &Team<'_>) -> bool {
    let names_a_team = route.needed_labels().any(|label| label == TEAM);
    !names_a_team && team.needed_labels().any(|label| label != SEVERITY && !route.tests(label))
}

/// Says which matcher would keep two routes apart. Of the labels that only one of them needs, `team` or else the one
/// with the most `uses` is probably the one that names the teams.
fn separation(earlier: &Team<'_>, later: &Team<'_>, uses: &HashMap<&str, usize>) -> String {
    let pairs = [(earlier, later), (later, earlier)];
    if let Some((team, _)) = pairs.iter().find(|(team, _)| team.matchers.iter().next().is_none()) {
        return format!(
            "the route in {} has no matchers of its own, and so matches all alerts. Give it the key matchers",
            team.route
        );
    }
    if let Some(advice) = pairs.iter().find_map(|(wide, narrow)| negation(wide, narrow)) {
        return advice;
    }

    let rank = |label: &str| (label == TEAM, uses.get(label).copied());
    let choices = Vec::from_iter(pairs.iter().filter_map(|(team, other)| {
        let label = other.needed_labels().filter(|label| !team.tests(label)).max_by_key(|label| rank(label))?;
        Some((rank(label), format!("{label}=\"\" to the matchers in {}", team.route.file.display())))
    }));
    let Some(highest) = choices.iter().map(|(rank, _)| *rank).max() else {
        return "change the matchers so that no alert matches both".to_owned();
    };

    let best = Vec::from_iter(choices.into_iter().filter(|(rank, _)| *rank == highest).map(|(_, text)| text));
    format!("add {}, or the team's own value of that label", best.join(", or "))
}

/// If `narrow` has all matchers of `wide` and more, says how `wide` leaves it its alerts and keeps most of its own.
fn negation(wide: &Team<'_>, narrow: &Team<'_>) -> Option<String> {
    let has = |team: &Team<'_>, matcher: &Matcher| team.original.iter().any(|own| own == matcher);
    if !wide.original.iter().all(|matcher| has(narrow, matcher)) {
        return None;
    }

    let further = narrow.original.iter().filter(|matcher| !has(wide, matcher));
    let further = further.max_by_key(|matcher| matcher.name() == TEAM)?.as_written();
    let op = MatchOp::from_flags(further.op().is_regex(), !further.op().is_equal());
    let negated = Matcher::new(op, further.name(), further.value()).ok()?;
    Some(format!(
        "add {negated} to the matchers in {}, unless those in {} are a mistake",
        wide.route.file.display(),
        narrow.route.file.display()
    ))
}

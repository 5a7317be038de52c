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
    team::Team,
};
use crate::{
    alert::{
        label_set,
        matcher::{Matcher, ParseMode},
    },
    carillonctl::configuration::search::inhibitions::GaveUp,
    config::InhibitRule,
};

const SIMPLER: &str = "the search is too large. A matcher with a plain value, such as team=\"web\", would decide it";

struct Check<'c> {
    /// The main file's path, for advice.
    main: String,
    teams: &'c [Team<'c>],
    search: Search,
    findings: &'c mut Findings,
}

pub fn check(main: &File<'_>, files: &[File<'_>], mode: ParseMode, findings: &mut Findings) {
    let teams = Vec::from_iter(files.iter().filter_map(|file| Team::read(file, mode, findings)));
    let mut check = Check { main: main.path.display().to_string(), teams: &teams, search: Search::new(), findings };
    check.routes();
    check.rules();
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
                stopping.sharing(&later.matchers),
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

    fn rules(&mut self) {
        let teams = self.teams;
        if teams.iter().all(|team| team.rules.is_empty()) {
            return;
        }

        let mut routes = Candidates::default();
        for (number, team) in teams.iter().enumerate() {
            routes.add(number, &team.matchers);
        }
        for (number, team) in teams.iter().enumerate() {
            for (at, rule) in &team.rules {
                let others = routes.sharing(&targets(rule)).filter(|other| *other != number);
                self.rule(team, *at, rule, others);
            }
        }
    }

    /// Checks a `rule` of `team`. `others` are the numbers of the other teams whose alerts it may mute.
    fn rule(&mut self, team: &Team<'_>, at: At<'_>, rule: &InhibitRule, others: impl Iterator<Item = usize>) {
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
            (None, None) => return,
        };

        let advice = if let (Some((other, _)), None) = (victim, outside) {
            let other = other.route.file.display();
            format!(
                "both routes get that alert. Exclude it in target_matchers, or move the rule or the route of {other}"
            )
        } else {
            let lacking = team.matchers.iter().filter(|own| !rule.target.iter().any(|given| given.implies(own)));
            let lacking = Vec::from_iter(lacking.map(|matcher| matcher.as_written().to_string()));
            format!("add {} to target_matchers, or move the rule", lacking.join(" and "))
        };
        self.findings.refuse(at, what, format!("{advice} into {}", self.main));
    }

    /// Returns the first of the teams with these `numbers` for whose route `find` has an alert, and its labels. If it
    /// finds none, and cannot rule out a route, it notes that the key `at` may have that `relation` to it.
    fn first_with_alert(
        &mut self,
        (at, relation): (At<'_>, &str),
        numbers: impl Iterator<Item = usize>,
        find: impl Fn(&mut Search, &[Matcher]) -> Example,
    ) -> Option<(&'c Team<'c>, String)> {
        let teams = self.teams;
        let mut undecided = None;
        for team in numbers.filter_map(|number| teams.get(number)) {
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

/// Says which matcher would keep two routes apart. Of the labels that only one of them needs, the one with the most
/// `uses` is probably the one that names the teams.
fn separation(earlier: &Team<'_>, later: &Team<'_>, uses: &HashMap<&str, usize>) -> String {
    let mut lacking = Vec::new();
    for (team, other) in [(later, earlier), (earlier, later)] {
        let needed = other.matchers.iter().filter(|matcher| !matcher.matches_empty()).map(Matcher::name);
        lacking
            .extend(needed.filter(|name| team.matchers.iter().all(|own| own.name() != *name)).map(|name| (team, name)));
    }

    match lacking.into_iter().max_by_key(|(_, name)| uses.get(*name).copied()) {
        Some((team, name)) => {
            format!(
                "add {name}=\"\" to the matchers in {}, or the team's own value of that label",
                team.route.file.display()
            )
        }
        None => "change the matchers so that no alert matches both".to_owned(),
    }
}

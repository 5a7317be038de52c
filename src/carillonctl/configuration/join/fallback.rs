//! Refuses a team's route for `NotificationUndelivered` that this alert can never get to. The team would believe that
//! its pager is watched.

use std::collections::HashSet;

use super::{
    findings::Findings,
    layout::{Layout, TeamRoute},
    part::{File, ROUTE, key_text},
};
use crate::{
    alert::{
        alarm_text::ALERT_LABEL,
        matcher::{Matcher, ParseMode},
        own::{UNDELIVERED_ALERT, UNDELIVERED_ID, name_undelivered_alarm},
    },
    config::matching::{self, Condition},
    go::yaml::NodeId,
};

/// The alert's labels besides `alertname`.
const LABELS: [&str; 4] = ["receiver", "integration", ALERT_LABEL, UNDELIVERED_ID];

/// A file's routes for the alert.
#[derive(Default)]
struct Fallbacks {
    /// Those that the alert gets to from one of the file's places.
    reached: HashSet<NodeId>,
    /// Those that it misses from one of them, each with a matcher in its way.
    missed: Vec<(NodeId, Matcher)>,
}

pub fn check(layout: &Layout<'_>, mode: ParseMode, findings: &mut Findings) {
    let mut of_teams = Vec::from_iter(layout.files.teams.iter().map(|_| Fallbacks::default()));
    for route in layout.team_routes().filter(|route| may_have_fallback(route)) {
        of_teams[route.team].add(route, mode);
    }

    for (file, Fallbacks { reached: mut settled, missed }) in layout.files.teams.iter().zip(of_teams) {
        for (id, obstacle) in missed.into_iter().filter(|(id, _)| settled.insert(*id)) {
            let what = format!("{UNDELIVERED_ALERT} never gets to this route, because it does not match {obstacle}");
            let advice = format!(
                "make it the first route in {}, with its receiver and continue: true. Give it only the matchers \
                 alertname=\"{UNDELIVERED_ALERT}\" and receiver=\"NAME\", for the receiver that it watches. \
                 If it takes other alerts too, keep it here for those",
                layout.files.main.path.display()
            );
            findings.refuse(file.at(ROUTE, id), what, advice);
        }
    }
}

/// Rules out most routes without parsing and compiling the expressions of all routes below them.
fn may_have_fallback(route: &TeamRoute<'_>) -> bool {
    let File { tree, .. } = route.file;
    let in_place = route.matchers.iter().map(|matcher| &*matcher.text);
    in_place.chain(tree.ids().filter_map(|id| key_text(tree, id))).any(|text| text.contains(UNDELIVERED_ALERT))
}

impl Fallbacks {
    fn add(&mut self, top: &TeamRoute<'_>, mode: ParseMode) {
        let file = top.file;
        // Aliases can repeat a route beyond counting.
        let mut seen = HashSet::new();
        let mut open = vec![(top.node, top.matchers.clone(), None)];
        while let Some((id, conditions, above)) = open.pop() {
            let matchers = Vec::from_iter(conditions.iter().filter_map(Condition::fixed).cloned());
            let obstacle = above.or_else(|| matchers.iter().find(|matcher| !can_meet(matcher)).cloned());
            if name_undelivered_alarm(&matchers) {
                match &obstacle {
                    Some(obstacle) => self.missed.push((id, obstacle.clone())),
                    None => drop(self.reached.insert(id)),
                }
            }

            for child in file.children(id).iter().rev() {
                if seen.insert((file.tree.behind_alias(*child), obstacle.is_some())) {
                    // `check-config` reports matchers that cannot be read.
                    let conditions = matching::route(&file.tree, *child, mode).unwrap_or_default();
                    open.push((*child, conditions, obstacle.clone()));
                }
            }
        }
    }
}

fn can_meet(matcher: &Matcher) -> bool {
    match matcher.name() {
        "alertname" => matcher.matches_value(UNDELIVERED_ALERT),
        name => LABELS.contains(&name) || matcher.matches_empty(),
    }
}

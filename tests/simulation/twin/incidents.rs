//! A destination as a pager sees it: one incident for each group, which a "firing" message opens and a "resolved" one
//! closes.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    account::Group,
    destinations::{AlertId, Delivery},
    judge::{Finding, Harm, Judge, SLACK},
    life::NEVER,
    truth::{Span, without},
};
use crate::scenario::Ms;

#[derive(Default)]
pub struct Incidents(BTreeMap<Group, Incident>);

#[derive(Default)]
struct Incident {
    open: Vec<Span>,
    /// The alerts that it has had as firing.
    alerts: BTreeSet<AlertId>,
}

impl Incident {
    fn is_open(&self, at: Ms) -> bool {
        self.open.iter().any(|(from, to)| (*from..*to).contains(&at))
    }
}

impl Incidents {
    /// Takes messages in the order of their arrival. Returns whether this one opens or closes its incident.
    pub fn add(&mut self, delivery: &Delivery) -> bool {
        let incident = self.0.entry(Group::of(delivery)).or_default();
        incident.alerts.extend(delivery.alerts.iter().filter(|said| said.fires).map(|said| said.alert));

        let fires = delivery.alerts.iter().any(|said| said.fires);
        match incident.open.last_mut().filter(|(_, to)| *to == NEVER) {
            Some((_, to)) if !fires => *to = delivery.at,
            None if fires => incident.open.push((delivery.at, NEVER)),
            _ => return false,
        }
        true
    }
}

impl Judge<'_> {
    /// The incidents whose state is wrong here, and right with the other program.
    pub fn incidents(&self, other: &Incidents) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (group, ours) in &self.account.incidents.0 {
            let Some(theirs) = other.0.get(group) else { continue };
            let Some(first) = ours.alerts.first() else { continue };
            let finding = |harm, alert, at| Finding {
                harm,
                url: group.url.clone(),
                alert,
                about: group.key.clone(),
                at,
                trade: None,
            };

            for alert in &ours.alerts {
                let at = self.overdue_openings(group, ours, *alert).into_iter().find(|at| theirs.is_open(*at));
                findings.extend(at.map(|at| finding(Harm::LeftClosed, *alert, at)));
            }

            let is_over = |alert: &AlertId| self.truth.is_over(*alert, self.end);
            let was_closed = !theirs.open.is_empty() && !theirs.is_open(self.end);
            if ours.is_open(self.end) && was_closed && ours.alerts.iter().all(is_over) {
                findings.push(finding(Harm::LeftOpen, *first, self.end));
            }
        }
        findings
    }

    /// When the incident was still closed, although an undisturbed flush must have seen the alert firing.
    fn overdue_openings(&self, group: &Group, incident: &Incident, alert: AlertId) -> Vec<Ms> {
        let ways = self.truth.ways_to(alert, &group.url);
        let Some(way) = ways.iter().find(|way| *way.group_key == *group.key) else { return Vec::new() };
        let phase = way.longest_wait() + SLACK;

        // The first opening is judged as a page.
        let (first_opened, _) = incident.open[0];
        let mut holes = self.disturbances(alert, way);
        holes.extend(&incident.open);
        holes.push((0, first_opened));

        let firings = self.truth.firings(alert).iter();
        let closed = firings.flat_map(|firing| without((firing.from, firing.to.min(self.end)), &holes));
        closed.filter(|(from, to)| from + phase < *to).map(|(from, _)| from + phase).collect()
    }
}

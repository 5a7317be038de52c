//! Decides which copies are accepted trades. A fault allows a group two copies, and the end of a silence one. Nodes
//! that cannot ask each other may each send theirs.

use super::Trade;
use crate::{
    scenario::Ms,
    twin::{
        account::Duplicate,
        destinations::AlertId,
        judge::{RETRY_PHASE, SLACK},
        life::{Event, HOUR, What},
        play::Heard,
        truth::{Truth, Way},
    },
};

/// Pays for one copy within its time.
#[derive(Clone, Copy)]
struct Allowance {
    from: Ms,
    to: Ms,
    trade: Trade,
}

impl Allowance {
    fn covers(&self, copy: &Duplicate) -> bool {
        (self.from.saturating_sub(SLACK)..self.to).contains(&copy.sent)
    }
}

/// What has happened to one group at one destination.
struct Circumstances<'a> {
    truth: &'a Truth<'a>,
    heard: &'a Heard,
    url: &'a str,
    ways: &'a [Way<'a>],
    faults: Vec<&'a Event>,
}

impl Trade {
    /// For each copy of one group, the trade that pays for it.
    pub fn for_copies(truth: &Truth<'_>, heard: &Heard, url: &str, copies: &[Duplicate]) -> Vec<Option<Trade>> {
        let ways = truth.ways_to(copies[0].alert, url);
        let faults = truth.faults_on(copies[0].alert, ways).collect();
        let circumstances = Circumstances { truth, heard, url, ways, faults };

        let mut allowances = circumstances.allowances();
        copies.iter().map(|copy| circumstances.pay(copy, &mut allowances)).collect()
    }
}

impl Circumstances<'_> {
    fn pay(&self, copy: &Duplicate, allowances: &mut Vec<Allowance>) -> Option<Trade> {
        if self.are_nodes_apart(copy.sent) && self.has_several_senders(copy) {
            return Some(Trade::CopyFromEachSide);
        }

        let index = allowances.iter().position(|allowance| allowance.covers(copy))?;
        Some(allowances.remove(index).trade)
    }

    /// How long after its cause a message may leave.
    fn phase(&self) -> Ms {
        self.ways.iter().map(|way| way.route.group_interval).max().unwrap_or(0) + SLACK + RETRY_PHASE
    }

    /// In the order in which they are used up.
    fn allowances(&self) -> Vec<Allowance> {
        let mut allowances = Vec::new();
        for event in &self.faults {
            if !matches!(event.what, What::PrometheusDown { .. } | What::Reload { .. }) {
                let allowance = Allowance { from: event.at, to: event.end() + self.phase(), trade: Trade::CopyAtFault };
                allowances.extend([allowance; 2]);
            }
        }

        for &(event, _, end) in &self.heard.silences {
            if self.silences_group(&self.truth.life.events[event]) {
                let to = end + HOUR + self.phase();
                allowances.push(Allowance { from: end, to, trade: Trade::ReminderAfterSilence });
            }
        }
        allowances
    }

    fn silences_group(&self, event: &Event) -> bool {
        let What::Silence { matcher, .. } = &event.what else { return false };

        let mut members = self.truth.ways.keys().filter(|alert| self.is_in_group(**alert));
        members.any(|&(problem, instance)| matcher.matches(&self.truth.life.problems[problem].labels(instance)))
    }

    fn is_in_group(&self, alert: AlertId) -> bool {
        let its_ways = self.truth.ways_to(alert, self.url);
        its_ways.iter().any(|one| self.ways.iter().any(|way| way.group_key == one.group_key))
    }

    fn are_nodes_apart(&self, at: Ms) -> bool {
        let mut cuts = self.faults.iter().filter(|event| matches!(event.what, What::Cut { .. }));
        self.truth.has_wrong_address() || cuts.any(|cut| (cut.at..cut.end() + SLACK).contains(&at))
    }

    /// Whether more than one host has lately sent the copy's alert.
    fn has_several_senders(&self, copy: &Duplicate) -> bool {
        let lately = copy.sent.saturating_sub(self.phase())..=copy.sent;
        let hosts: Vec<usize> = self
            .heard
            .deliveries
            .iter()
            .filter(|delivery| delivery.url == self.url && lately.contains(&delivery.sent))
            .filter(|delivery| delivery.alerts.iter().any(|said| said.alert == copy.alert))
            .map(|delivery| delivery.host)
            .collect();

        hosts.iter().any(|host| *host != hosts[0])
    }
}

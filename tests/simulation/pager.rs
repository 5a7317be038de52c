//! Judges what a pager sees. It has one incident for each group, which a message without a firing alert closes, and any
//! other message opens. Once all faults have healed and a flush has passed, the incident of a group that fires unmuted
//! has to be open.

use std::ops::Range;

use crate::{
    judge::{self, Verdict},
    knowledge::Knowledge,
    paths::Process,
    receiver::{End, Request},
    scenario::{Ms, SECOND},
};

/// How long nodes may need after a fault to find each other, and to take their turns.
const RECOVERY: Ms = 15 * SECOND;
/// The longest wait after a request has failed.
const BACK_OFF: Ms = 30 * SECOND;

pub fn check(knowledge: Knowledge<'_>, verdict: &mut Verdict) {
    let taken = judge::taken(knowledge.requests);

    for (index, id) in taken.iter().enumerate() {
        let message = &knowledge.requests[*id];
        let Some(closed_at) = message.taken else { continue };
        if !message.closes_incident() {
            continue;
        }

        let mut later = taken[index + 1..].iter().map(|id| &knowledge.requests[*id]);
        let next = later.find(|other| knowledge.share_entry(message, other));
        let until = next.and_then(|next| next.taken).unwrap_or(knowledge.scenario.end);

        let incident = ClosedIncident { knowledge, message, span: closed_at..until };
        let Some((deadline, alert)) = incident.missed_page() else { continue };

        if knowledge.is_alertmanager(message) {
            verdict.by_alertmanager += 1;
        } else if incident.could_be_known(deadline) {
            verdict.lost += 1;
            verdict.violation(deadline, format!("CLOSED message {id} has left the incident of a{alert} closed"));
        } else {
            verdict.unknown += 1;
        }
    }
}

struct ClosedIncident<'a> {
    knowledge: Knowledge<'a>,
    /// The message that has closed it.
    message: &'a Request,
    /// From the arrival of that message to the arrival of the next one.
    span: Range<Ms>,
}

impl ClosedIncident<'_> {
    /// The first moment by which an alert should have opened the incident, and that alert.
    fn missed_page(&self) -> Option<(Ms, usize)> {
        let alerts = &self.knowledge.facts.alerts;
        let group = alerts[self.message.statuses.first()?.alert].group;

        let members = (0..alerts.len()).filter(|alert| alerts[*alert].group == group);
        members.filter_map(|alert| Some((self.deadline_of(alert)?, alert))).min()
    }

    /// The end of the first wait for a page, counted from a post, in which the alert fires and nothing is in the way.
    fn deadline_of(&self, alert: usize) -> Option<Ms> {
        self.knowledge.facts.alerts[alert].firings.iter().find_map(|firing| {
            let waits = firing.accepted.iter().map(|post| post.at..post.at + self.time_to_page());
            waits
                .filter(|wait| self.span.start <= wait.start && wait.end <= self.span.end.min(firing.ends))
                .find(|wait| !self.is_muted(alert, wait) && !self.has_fault(wait) && !self.awaits_request(wait))
                .map(|wait| wait.end)
        })
    }

    fn time_to_page(&self) -> Ms {
        let scenario = self.knowledge.scenario;
        let alertmanagers = if scenario.class.migration { scenario.nodes as u64 * scenario.peer_timeout() } else { 0 };
        RECOVERY + scenario.group_wait.max(scenario.group_interval) + alertmanagers
    }

    fn is_muted(&self, alert: usize, wait: &Range<Ms>) -> bool {
        self.knowledge.facts.quiet.iter().any(|(muted, from, to)| *muted == alert && overlap(wait, &(*from..*to)))
    }

    fn has_fault(&self, wait: &Range<Ms>) -> bool {
        self.knowledge.facts.faulty.iter().any(|span| overlap(wait, span))
    }

    /// A slow request of the group, or the back-off after a failed one, can outlast the fault that has caused it.
    fn awaits_request(&self, wait: &Range<Ms>) -> bool {
        let mut of_group =
            self.knowledge.requests.iter().filter(|other| self.knowledge.share_entry(self.message, other));
        of_group.any(|request| {
            let back_off = if request.end() == Some(End::Ok) { 0 } else { BACK_OFF };
            (request.sent..request.until().saturating_add(back_off)).contains(&wait.start)
        })
    }

    /// Whether the sender got the receiver's answer, and that knowledge has not died with it. Without an answer,
    /// nobody can tell whether or when the message has arrived.
    fn could_be_known(&self, deadline: Ms) -> bool {
        let paths = &self.knowledge.facts.paths;
        let answered_at = self.knowledge.learned(self.message);
        let knows = |process: Process| {
            let runs = paths.runs(process).iter().any(|(from, to)| (*from..*to).contains(&deadline));
            runs && paths.reaches(self.message.process(), answered_at, process, deadline)
        };

        self.message.end() == Some(End::Ok) && paths.processes().into_iter().any(knows)
    }
}

fn overlap(one: &Range<Ms>, other: &Range<Ms>) -> bool {
    one.start < other.end && other.start < one.end
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        paths::{MARGIN, Network},
        process::wall,
        receiver::Status,
        scenario::{CLASSES, Scenario, Together},
        senders::{Accepted, AlertLife, Facts, Firing},
    };

    /// One node runs. Alert 0 is over, and alert 1 of the same group is posted every 10 s.
    fn facts() -> Facts {
        let post = |turn: u64| Accepted { at: turn * 10 * SECOND, node: 0, life: 1, ends_at: Ms::MAX };
        let accepted = (0..60).map(post).collect();
        let firing = Firing { starts: 0, ends: Ms::MAX, is_explicit: true, accepted, ended: vec![] };
        let alerts = [vec![], vec![firing]].map(|firings| AlertLife { group: 0, firings }).into();

        let mut facts = Facts { alerts, ..Facts::default() };
        let lives = vec![Some(1)];
        facts
            .paths
            .change(0, Network { lives, stopped: 0, open: vec![1], travel: 0, finding: MARGIN, is_lossy: false });
        facts
    }

    fn message(alert: usize, second: u64, end: End) -> Request {
        let at = second * SECOND;
        Request {
            node: 0,
            life: 1,
            integration: 0,
            reason: "",
            statuses: vec![Status { alert, period: 0, firing: alert == 1 }],
            sent: at,
            decided: wall(at),
            taken: Some(at),
            ended: Some((at, end)),
        }
    }

    /// The lost and the unavoidable pages, if the incident is closed at second 30 and opened at `opened`.
    fn judged(facts: &Facts, closing: End, opened: u64) -> (u64, u64) {
        let scenario = &Scenario::drawn(1, CLASSES[0], Together::Cluster, 10);
        let requests = &[message(1, 20, End::Ok), message(0, 30, closing), message(1, opened, End::Ok)];

        let mut verdict = Verdict::default();
        check(Knowledge { facts, requests, scenario }, &mut verdict);
        (verdict.lost, verdict.unknown)
    }

    #[test]
    fn an_incident_that_stays_closed_beyond_a_flush_is_found() {
        assert_eq!(judged(&facts(), End::Ok, 50), (0, 0));
        assert_eq!(judged(&facts(), End::Ok, 200), (1, 0));
        assert_eq!(judged(&facts(), End::Cut, 200), (0, 1));
    }

    #[test]
    fn a_fault_or_a_silence_excuses_a_closed_incident_only_while_it_lasts() {
        let silenced = Facts { quiet: vec![(1, 0, 190 * SECOND)], ..facts() };
        let mut broken = facts();
        broken.note_fault(0..190 * SECOND);

        for facts in [silenced, broken] {
            assert_eq!([200, 300].map(|opened| judged(&facts, End::Ok, opened)), [(0, 0), (1, 0)]);
        }
    }
}

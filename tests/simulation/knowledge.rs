//! The rule by which nodes are judged: a node is blamed only for what could have reached it before it decided, and it
//! decides when its request begins.
//!
//! What came of a request is known to its sender alone, from the moment of the answer, and travels from there. Without
//! an answer nobody knows it. While a request is under way others can ask its sender, if it runs and is in reach.

use std::ops::Range;

use crate::{
    paths::{MARGIN, Process},
    process::{AHEAD_MAX, wall},
    receiver::{End, Request, Status},
    scenario::{Ms, Scenario},
    senders::{Accepted, Facts, Silenced},
};

/// For this long after a pause, a node cannot distinguish new posts from its backlog.
const BACKLOG: Ms = 5_000;
const QUESTION_MAX: Ms = 1_100;

#[derive(Clone, Copy)]
pub struct Knowledge<'a> {
    pub facts: &'a Facts,
    pub requests: &'a [Request],
    pub scenario: &'a Scenario,
}

impl Knowledge<'_> {
    /// Whether the node that sent the later of two requests could know of the earlier one.
    pub fn of_each_other(&self, one: usize, other: usize) -> bool {
        let (one, other) = (&self.requests[one], &self.requests[other]);
        if one.sent <= other.sent { self.of_request(other, one) } else { self.of_request(one, other) }
    }

    /// When the sender saw the result of a request. A pause delays that.
    pub fn learned(&self, request: &Request) -> Ms {
        let runs = self.facts.paths.runs(request.process());
        let next = runs.into_iter().find(|(_, until)| request.until() < *until);
        next.map_or(request.until(), |(from, _)| from.max(request.until()))
    }

    pub fn of_request(&self, decider: &Request, earlier: &Request) -> bool {
        if self.is_alertmanager(earlier) {
            return self.of_alertmanager_entry(decider, earlier);
        }
        let could_ask = || {
            let is_replaced = self.facts.paths.is_replaced(earlier.process(), decider.sent);
            let in_reach = self.facts.paths.in_reach(decider.node, decider.sent);
            decider.process() == earlier.process()
                || !self.is_alertmanager(decider) && !is_replaced && in_reach & (1 << earlier.node) != 0
        };
        match earlier.ended.filter(|(at, _)| *at <= decider.sent) {
            // What has just ended was under way when the later sender had to ask.
            Some((at, End::Ok)) => self.reaches(decider, earlier.process(), at) || could_ask(),
            Some(_) => false,
            None => could_ask() && !self.is_unusually_slow(earlier, decider.sent),
        }
    }

    /// Whether a request with a new firing has been unanswered for the peer timeout, and for four times as long as its
    /// sender's last three. It may hang, and an Alertmanager would send by now.
    fn is_unusually_slow(&self, request: &Request, now: Ms) -> bool {
        // Its age counts from the question before it.
        let age = now - request.sent + QUESTION_MAX;
        let is_alike =
            |other: &&Request| (other.process(), other.integration) == (request.process(), request.integration);
        let answers = self.requests.iter().filter(is_alike).filter_map(|other| {
            other
                .ended
                .filter(|(at, end)| *end == End::Ok && *at + QUESTION_MAX <= request.sent)
                .map(|(at, _)| at - other.sent)
        });
        let lately: Vec<Ms> = answers.rev().take(3).collect();
        matches!(request.reason, "first notification" | "new alerts added")
            && age >= self.scenario.peer_timeout()
            && lately.len() == 3
            && lately.iter().all(|took| 4 * took <= age)
    }

    /// Whether the sender's copy of the alert has run out since `since` for lack of posts, and was then posted again. It
    /// cannot tell that from a new firing.
    pub fn has_run_out(&self, decider: &Request, status: &Status, since: Ms) -> bool {
        let posts = &self.facts.alerts[status.alert].periods[status.period as usize].accepted;
        posts.iter().filter(|post| (since..decider.sent).contains(&post.at)).any(|again| {
            let then = Request { sent: again.at, ..decider.clone() };
            let valid = posts.iter().filter(|post| post.at < again.at && again.at < post.ends_at);
            status.firing && !self.of_posts(&then, valid)
        })
    }

    pub fn is_alertmanager(&self, request: &Request) -> bool {
        self.facts.paths.is_alertmanager(request.process())
    }

    /// Whether two requests are about the same group and integration.
    pub fn share_entry(&self, one: &Request, other: &Request) -> bool {
        let group = |request: &Request| request.statuses.first().map(|status| self.facts.alerts[status.alert].group);
        one.integration == other.integration && group(one) == group(other)
    }

    /// An Alertmanager has no claims, and the next notification replaces its entry. Until then the entry can be read.
    fn of_alertmanager_entry(&self, decider: &Request, earlier: &Request) -> bool {
        let logged = self.learned(earlier);
        let replaces = |other: &&Request| {
            !std::ptr::eq(*other, earlier) && self.share_entry(other, earlier) && self.learned(other) >= logged
        };
        let replaced = self.requests.iter().filter(replaces).map(|other| self.learned(other)).min().unwrap_or(Ms::MAX);
        earlier.end() == Some(End::Ok) && self.of_alertmanager_record(decider, earlier.process(), logged..replaced)
    }

    /// Whether the record could be read before the decision, or was gossiped to a Carillon node for certain.
    fn of_alertmanager_record(&self, decider: &Request, from: Process, held: Range<Ms>) -> bool {
        let paths = &self.facts.paths;
        let mut gossiped = paths.gossiped(from, held.start).into_iter();
        held.contains(&decider.sent) && paths.can_read(from, held.start, decider.process(), decider.sent)
            || gossiped.any(|process| self.reaches(decider, process, held.start + MARGIN))
    }

    /// Whether it could know that this alert fires.
    pub fn of_firing(&self, decider: &Request, alert: usize) -> bool {
        let firing_at = self.facts.firing_at(alert, decider.sent);
        let posts = firing_at.into_iter().flat_map(|(_, period)| &period.accepted);
        self.of_posts(decider, posts.filter(|post| decider.sent < post.ends_at))
    }

    /// Whether the node could know that this status is outdated, from a newer notification or a post. A node with a
    /// slow clock takes an end in its future for a firing.
    pub fn of_newer_status(&self, decider: &Request, status: &Status) -> bool {
        let is_newer = |other: &Status| other.alert == status.alert && other.rank() > status.rank();
        let notified = |other: &&Request| {
            let is_over = other.taken.is_some() && other.until() <= decider.sent;
            other.integration == decider.integration && is_over && other.statuses.iter().any(is_newer)
        };
        if self.requests.iter().filter(notified).any(|other| self.of_request(decider, other)) {
            return true;
        }
        let periods = &self.facts.alerts[status.alert].periods;
        let own_end = periods.get(status.period as usize).filter(|_| status.firing).into_iter().flat_map(|p| &p.ended);
        let own_end = own_end.filter(|post| post.ends_at + self.behind(post) <= post.at && !self.is_blurred(post));
        let later = periods.iter().skip(status.period as usize + 1).flat_map(|period| &period.accepted);
        self.of_posts(decider, own_end.chain(later))
    }

    /// Whether an Alertmanager's newer notification cannot show that this status is outdated, because its entry does not
    /// say which firing it is about.
    pub fn is_undecidable(&self, decider: &Request, status: &Status, newer: &Request) -> bool {
        let periods = &self.facts.alerts[status.alert].periods[status.period as usize..];
        let later = periods[1..].iter().flat_map(|period| period.accepted.iter().chain(&period.ended));
        // The decider has the alert from a peer that took its end, in the backlog of a pause, for a firing post.
        let is_in_peers_backlog = |end: &Accepted| {
            let runs = self.facts.paths.runs(end.process());
            end.process() != decider.process()
                && runs[1..].iter().any(|(from, _)| (*from..from + BACKLOG).contains(&end.at))
        };
        let (backlog, plain): (Vec<_>, Vec<_>) = periods[0].ended.iter().partition(|end| is_in_peers_backlog(end));
        let is_misled = self.of_posts(decider, backlog.into_iter()) && !self.of_posts(decider, plain.into_iter());
        self.is_alertmanager(newer) && !self.of_posts(decider, later) && (!status.firing || is_misled)
    }

    /// Whether this end was in the backlog of a pause and looks like a firing post that expired there. Senders post
    /// four times per lifetime.
    fn is_blurred(&self, end: &Accepted) -> bool {
        let runs = self.facts.paths.runs(end.process());
        let woke = runs.iter().position(|(from, _)| (*from..*from + BACKLOG).contains(&end.at));
        let stopped = woke.and_then(|run| run.checked_sub(1)).map(|before| runs[before].1);
        stopped.is_some_and(|stopped| end.ends_at + self.behind(end) >= stopped + self.scenario.life() * 3 / 4)
    }

    /// How far the clock may be behind by which a node judged this post. Two nodes that see nobody else go by the slower one.
    fn behind(&self, post: &Accepted) -> Ms {
        let near = self.facts.paths.in_reach(post.node, post.at);
        let is_of_two = (0..self.scenario.skew.len()).filter(|node| near & (1 << node) != 0).count() == 2;
        let counts = |node: &usize| *node == post.node || is_of_two && near & (1 << node) != 0;
        let slowest = (0..self.scenario.skew.len()).filter(counts).map(|node| self.scenario.skew[node]).min();
        slowest.unwrap_or_default().min(0).unsigned_abs()
    }

    /// The difference between the clocks that timed two requests. Closer requests have no known order.
    pub fn disagreement(&self, one: &Request, two: &Request) -> Ms {
        self.error(one).abs_diff(self.error(two))
    }

    /// Error of the clock by which the sender of a request went: of three nodes or more the median's.
    fn error(&self, request: &Request) -> i64 {
        let near = self.facts.paths.in_reach(request.node, request.sent) | 1 << request.node;
        let seen = (0..self.scenario.nodes).filter(|node| near & (1 << node) != 0);
        let mut errors: Vec<i64> = seen.map(|node| self.scenario.skew[node]).collect();
        errors.sort_unstable();
        errors[(errors.len() - 1) / 2]
    }

    pub fn of_posts<'b>(&self, decider: &Request, mut posts: impl Iterator<Item = &'b Accepted>) -> bool {
        // Alertmanager does not share alerts.
        posts.any(|post| {
            !self.facts.paths.is_alertmanager(post.process()) && self.reaches(decider, post.process(), post.at)
        })
    }

    /// Silences of this alert when a request began: whether its sender could know of each. Acknowledgements count
    /// unless they are `excused`.
    pub fn of_silences(&self, id: usize, alert: usize, excused: bool) -> Vec<bool> {
        let decider = &self.requests[id];
        let at = decider.sent;
        let has_begun = |s: &Silenced| s.acknowledged <= at && s.requests_before <= id;
        // A silence ends by the node's clock, which the simulation lets run a little ahead.
        let clock = decider.decided.clamp(wall(at), wall(at + AHEAD_MAX));
        let stand = |s: &&Silenced| s.alert == alert && has_begun(s) && clock < wall(s.until) && !(s.is_ack && excused);
        let silences = self.facts.silences.iter().filter(stand);
        silences.map(|silence| self.reaches(decider, silence.process, silence.acknowledged)).collect()
    }

    fn reaches(&self, decider: &Request, from: Process, since: Ms) -> bool {
        if self.facts.paths.is_alertmanager(from) {
            return self.of_alertmanager_record(decider, from, since..Ms::MAX);
        }
        self.facts.paths.reaches(from, since, decider.process(), decider.sent)
    }
}

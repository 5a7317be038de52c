//! The rule by which nodes are judged: a node is blamed only for what could have reached it before it decided, and it
//! decides when its request begins.
//!
//! What came of a request is known to its sender alone, from the moment of the answer, and travels from there. Without
//! an answer nobody knows it. While a request is under way others can ask its sender, if it runs and is in reach.
//!
//! A method `of_…` says whether the sender of the request `decider` could know of something.
//!
//! Less can reach a Carillon node in a migration. An Alertmanager shares no alerts and no claims, its gossip may be
//! lost, its next log entry replaces the last, and an entry does not say which firing it is about.

use std::ops::Range;

use crate::{
    flushes::TURNS,
    paths::{MARGIN, Process},
    process::{AHEAD_MAX, wall},
    receiver::{End, Request, Status},
    scenario::{Ms, Scenario},
    senders::{Accepted, Facts},
};

/// For this long after a pause, a node cannot distinguish new posts from its backlog.
const BACKLOG: Ms = 5_000;
/// The longest time for which a node asks its peers before it sends.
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
        let one = &self.requests[one];
        let other = &self.requests[other];
        if one.sent <= other.sent { self.of_request(other, one) } else { self.of_request(one, other) }
    }

    /// When the sender saw the result of a request. A pause delays that.
    pub fn learned(&self, request: &Request) -> Ms {
        let runs = self.facts.paths.runs(request.process());
        let next = runs.into_iter().find(|(_, until)| request.until() < *until);
        next.map_or(request.until(), |(from, _)| from.max(request.until()))
    }

    /// Whether the node could know that the earlier request has succeeded, or is worth waiting for.
    pub fn of_request(&self, decider: &Request, earlier: &Request) -> bool {
        if self.is_alertmanager(earlier) {
            return self.of_alertmanager_entry(decider, earlier);
        }

        match earlier.ended.filter(|(at, _)| *at <= decider.sent) {
            // What has just ended was under way when the later sender had to ask.
            Some((at, End::Ok)) => self.reaches(decider, earlier.process(), at) || self.could_ask(decider, earlier),
            Some(_) => false,
            None => self.could_ask(decider, earlier) && !self.is_unusually_slow(earlier, decider.sent),
        }
    }

    /// Whether the node could ask the sender of the earlier request. An Alertmanager neither asks nor answers.
    fn could_ask(&self, decider: &Request, earlier: &Request) -> bool {
        if decider.process() == earlier.process() {
            return true;
        }

        let is_replaced = self.facts.paths.is_replaced(earlier.process(), decider.sent);
        let in_reach = self.facts.paths.in_reach(decider.node, decider.sent);
        !self.is_alertmanager(decider) && !is_replaced && in_reach & (1 << earlier.node) != 0
    }

    /// Whether a request with a new firing has been unanswered for the peer timeout, and for four times as long as its
    /// sender's last three. It may hang, and an Alertmanager would send by now.
    fn is_unusually_slow(&self, request: &Request, now: Ms) -> bool {
        // Its age counts from the question before it.
        let age = now - request.sent + QUESTION_MAX;
        let has_new_firing = matches!(request.reason, "first notification" | "new alerts added");
        if !has_new_firing || age < self.scenario.peer_timeout() {
            return false;
        }

        let durations = self.durations_before(request);
        durations.last_chunk::<3>().is_some_and(|lately| lately.iter().all(|took| 4 * took <= age))
    }

    /// How long the sender's earlier successes at this integration took, oldest first.
    fn durations_before(&self, request: &Request) -> Vec<Ms> {
        let mut durations = Vec::new();
        for other in self.requests {
            let Some((at, End::Ok)) = other.ended else { continue };

            let is_alike = other.process() == request.process() && other.integration == request.integration;
            if is_alike && at + QUESTION_MAX <= request.sent {
                durations.push(at - other.sent);
            }
        }
        durations
    }

    /// Whether the sender's copy of the alert has run out since `since` for lack of posts, and was then posted again.
    /// It cannot tell that from a new firing.
    pub fn has_run_out(&self, decider: &Request, status: &Status, since: Ms) -> bool {
        let posts = &self.facts.alerts[status.alert].firings[status.period as usize].accepted;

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
        if earlier.end() != Some(End::Ok) {
            return false;
        }

        let logged = self.learned(earlier);
        let replaced = self
            .requests
            .iter()
            .filter(|other| !std::ptr::eq(*other, earlier) && self.share_entry(other, earlier))
            .map(|other| self.learned(other))
            .filter(|learned| *learned >= logged)
            .min()
            .unwrap_or(Ms::MAX);

        self.of_alertmanager_record(decider, earlier.process(), logged..replaced)
    }

    /// Whether the record could be read before the decision, or was gossiped to a Carillon node for certain.
    fn of_alertmanager_record(&self, decider: &Request, from: Process, held: Range<Ms>) -> bool {
        let paths = &self.facts.paths;
        if held.contains(&decider.sent) && paths.can_read(from, held.start, decider.process(), decider.sent) {
            return true;
        }

        let gossiped = paths.gossiped(from, held.start);
        gossiped.into_iter().any(|process| self.reaches(decider, process, held.start + MARGIN))
    }

    /// Whether it could know that this alert fires.
    pub fn of_firing(&self, decider: &Request, alert: usize) -> bool {
        let firing_at = self.facts.firing_at(alert, decider.sent);
        let posts = firing_at.into_iter().flat_map(|(_, firing)| &firing.accepted);
        self.of_posts(decider, posts.filter(|post| decider.sent < post.ends_at))
    }

    /// Whether the node could know that this status is outdated.
    pub fn of_newer_status(&self, decider: &Request, status: &Status) -> bool {
        self.of_newer_notification(decider, status)
            || self.of_own_end(decider, status)
            || self.of_later_firing(decider, status)
    }

    fn of_newer_notification(&self, decider: &Request, status: &Status) -> bool {
        let is_newer = |other: &Status| other.alert == status.alert && other.rank() > status.rank();

        self.requests
            .iter()
            .filter(|other| other.taken.is_some() && other.until() <= decider.sent)
            .filter(|other| other.integration == decider.integration && other.statuses.iter().any(is_newer))
            .any(|other| self.of_request(decider, other))
    }

    /// Whether the node could know from a post that what it calls firing is over.
    fn of_own_end(&self, decider: &Request, status: &Status) -> bool {
        let firings = &self.facts.alerts[status.alert].firings;
        let Some(firing) = firings.get(status.period as usize) else { return false };

        // A node with a slow clock takes an end in its future for a firing.
        let is_plain = |end: &&Accepted| end.ends_at + self.behind(end) <= end.at && !self.is_blurred(end);
        status.firing && self.of_posts(decider, firing.ended.iter().filter(is_plain))
    }

    fn of_later_firing(&self, decider: &Request, status: &Status) -> bool {
        let firings = &self.facts.alerts[status.alert].firings;
        let later = firings.iter().skip(status.period as usize + 1).flat_map(|firing| &firing.accepted);
        self.of_posts(decider, later)
    }

    /// Whether an Alertmanager's newer notification cannot show that this status is outdated, because its entry does
    /// not say which firing it is about.
    pub fn is_undecidable(&self, decider: &Request, status: &Status, newer: &Request) -> bool {
        let firings = &self.facts.alerts[status.alert].firings[status.period as usize..];
        let later = firings[1..].iter().flat_map(|firing| firing.accepted.iter().chain(&firing.ended));
        if !self.is_alertmanager(newer) || self.of_posts(decider, later) {
            return false;
        }

        !status.firing || self.is_misled(decider, &firings[0].ended)
    }

    /// Whether the node has these ends only from peers that took them, in the backlog of a pause, for firing posts.
    fn is_misled(&self, decider: &Request, ends: &[Accepted]) -> bool {
        let is_in_peers_backlog = |end: &Accepted| {
            let runs = self.facts.paths.runs(end.process());
            end.process() != decider.process()
                && runs[1..].iter().any(|(from, _)| (*from..from + BACKLOG).contains(&end.at))
        };

        let (backlog, plain): (Vec<_>, Vec<_>) = ends.iter().partition(|end| is_in_peers_backlog(end));
        self.of_posts(decider, backlog.into_iter()) && !self.of_posts(decider, plain.into_iter())
    }

    /// Whether this end was in the backlog of a pause and looks like a firing post that expired there. Senders post
    /// four times per lifetime.
    fn is_blurred(&self, end: &Accepted) -> bool {
        let runs = self.facts.paths.runs(end.process());
        let woke = runs.iter().position(|(from, _)| (*from..*from + BACKLOG).contains(&end.at));
        let Some(before_pause) = woke.and_then(|run| run.checked_sub(1)) else { return false };

        let (_, stopped) = runs[before_pause];
        end.ends_at + self.behind(end) >= stopped + self.scenario.life() * 3 / 4
    }

    /// How far the clock may be behind by which a node judged this post. Two nodes that see nobody else go by the
    /// slower one.
    fn behind(&self, post: &Accepted) -> Ms {
        let near = self.facts.paths.in_reach(post.node, post.at);
        let is_near = |node: &usize| near & (1 << node) != 0;
        let is_of_two = (0..self.scenario.skew.len()).filter(is_near).count() == 2;

        let counts = |node: &usize| *node == post.node || (is_of_two && is_near(node));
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

    /// Whether the node could know of any of these posts.
    pub fn of_posts<'b>(&self, decider: &Request, mut posts: impl Iterator<Item = &'b Accepted>) -> bool {
        // Alertmanager does not share alerts.
        posts.any(|post| {
            !self.facts.paths.is_alertmanager(post.process()) && self.reaches(decider, post.process(), post.at)
        })
    }

    /// Silences of this alert when a request began: whether its sender could know of each. Acknowledgements count
    /// unless they are `excused`. A silence does not count for the retries of the flush before it.
    pub fn of_silences(&self, id: usize, alert: usize, excused: bool) -> Vec<bool> {
        let decider = &self.requests[id];
        let at = decider.sent;
        // A silence ends by the node's clock, which the simulation lets run a little ahead.
        let clock = decider.decided.clamp(wall(at), wall(at + AHEAD_MAX));

        self.facts
            .silences
            .iter()
            .filter(|silence| silence.alert == alert)
            .filter(|silence| silence.acknowledged <= at && silence.requests_before <= id)
            .filter(|silence| clock < wall(silence.until))
            .filter(|silence| !(silence.is_ack && excused))
            .filter(|silence| !self.retries_earlier_flush(id, alert, silence.acknowledged))
            .map(|silence| self.reaches(decider, silence.process, silence.acknowledged))
            .collect()
    }

    /// Whether the request can be a retry for `alert` of a flush before `since`. For that, the next flush must not be
    /// over yet, and a request with this firing alert must have failed since the group's last success.
    fn retries_earlier_flush(&self, id: usize, alert: usize, since: Ms) -> bool {
        let retry = &self.requests[id];
        let group = self.facts.alerts[alert].group;
        let is_for_group = |status: &Status| self.facts.alerts[status.alert].group == group;

        let earlier = self.requests[..id].iter().rev();
        let earlier =
            earlier.filter(|one| one.integration == retry.integration && one.statuses.iter().any(is_for_group));
        let mut since_success = earlier.take_while(|one| one.end() != Some(End::Ok) || one.until() > retry.sent);
        let has_failed = |one: &Request| one.until() <= retry.sent && !matches!(one.end(), Some(End::Ok | End::Died));
        let has_alert = |one: &Request| one.statuses.iter().any(|status| status.alert == alert && status.firing);
        retry.sent <= since + self.scenario.group_interval + TURNS
            && since_success.any(|one| has_failed(one) && has_alert(one))
    }

    /// Whether the node could know what `from` has known since `since`.
    fn reaches(&self, decider: &Request, from: Process, since: Ms) -> bool {
        if self.facts.paths.is_alertmanager(from) {
            return self.of_alertmanager_record(decider, from, since..Ms::MAX);
        }

        self.facts.paths.reaches(from, since, decider.process(), decider.sent)
    }
}

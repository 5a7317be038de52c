//! What had really happened when one answer was given, and how much of it belongs into that answer.

use super::{
    alerts::{Alert, CHAT, FALLBACK, Filter, NOBODY, RECEIVERS},
    firings::{Firing, firings},
    life::{QUIET_HOURS, Question},
    play::{Answer, Course, Fault, Post},
    receivers::{HANGS, Request},
    senders::JOB_INTERVAL,
    span::{MINUTE, Ms, SECOND, Span},
};

/// An answer's times may be off by so much.
pub const TOLERANCE: Ms = SECOND;
/// A node may act on a flush so much later, since it waits for its turn.
pub const TURNS: Ms = 5 * SECOND;
/// A node that has started knows its peers after this time.
const REJOINED: Ms = 30 * SECOND;
/// After a start, alerts from disk wait so long for their senders.
const GRACE: Ms = 2 * MINUTE;
/// After a fault, an alert that has expired may be held for so long.
const HOLD: Ms = 17 * MINUTE;

/// A request that hangs is given up after so long at the latest.
pub const HANG_MAX: Ms = 10 * MINUTE;

/// Whether something belongs into an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Belongs {
    No,
    Maybe,
    Yes,
}

impl Belongs {
    fn of(is_possible: bool, is_sure: bool) -> Belongs {
        match (is_possible, is_sure) {
            (false, _) => Belongs::No,
            (true, false) => Belongs::Maybe,
            (true, true) => Belongs::Yes,
        }
    }
}

/// A time in which something would have muted an alert for a receiver.
pub struct Cover {
    /// As in `mutedBy`.
    pub kind: &'static str,
    pub name: String,
    pub possible: Span,
    pub sure: Span,
}

/// A message that has told a receiver of a firing, or may count as that.
#[derive(Debug)]
pub struct Telling {
    pub at: Ms,
    pub receiver: &'static str,
    pub is_sure: bool,
}

pub struct Truth<'c> {
    pub course: &'c Course,
    pub answer: &'c Answer,
    pub question: Question,
    pub now: Ms,
    pub period: Span,
    /// Of all alerts, whatever the filter.
    pub firings: Vec<Firing>,
    pub requests: &'c [Request],
    pub fault: Option<Fault>,
    /// A node was killed or is down, or the only node was stopped, and the answer says that it is incomplete.
    pub may_lack: bool,
}

impl<'c> Truth<'c> {
    pub fn at(course: &'c Course, answer: &'c Answer) -> Self {
        let Answer { question, asked, .. } = *answer;
        let fault = course.fault.filter(|fault| fault.down.from <= asked.until);
        let has_gaps = answer.body["gaps"].as_array().is_some_and(|gaps| !gaps.is_empty());
        let is_down = |fault: Fault| course.life.nodes == 1 || asked.from < fault.down.until + REJOINED;

        Truth {
            course,
            answer,
            question,
            now: asked.from,
            period: Span::new(question.since, question.until.unwrap_or(asked.until)),
            firings: firings(&course.posts[..answer.posts]),
            requests: &course.requests[..course.requests.partition_point(|it| it.at <= asked.until + TOLERANCE)],
            fault,
            may_lack: has_gaps && fault.is_some_and(|fault| fault.is_kill || is_down(fault)),
        }
    }

    /// Whether decisions list all alerts of their groups. If not, events may lack, but firings and outcomes may not.
    pub fn lists_all(&self) -> bool {
        self.course.life.crowded.is_none()
    }

    /// A group with a firing alert is flushed in any time of this length.
    pub fn flush_within(&self) -> Ms {
        self.course.life.group_interval + 3 * TURNS
    }

    // The period and the filter.

    /// The part of the period whose events cannot be taken for outside of it.
    pub fn sure_period(&self) -> Span {
        Span::new(self.period.from, self.period.until.min(self.now)).widened(-TOLERANCE)
    }

    /// What a post has said belongs at once into a period that lasts until now.
    fn is_before_the_end(&self, at: Ms, is_posted: bool) -> bool {
        at <= self.sure_period().until || (is_posted && self.question.until.is_none())
    }

    pub fn asks_for(&self, receiver: &str) -> bool {
        self.question.receiver.is_none_or(|wanted| wanted == receiver)
    }

    /// The receivers of the question that `alert` has at any time.
    pub fn receivers(&self, alert: Alert) -> Vec<&'static str> {
        let is_routed = |receiver: &&str| self.course.life.routed(alert, receiver).length() >= 0;
        RECEIVERS.into_iter().filter(is_routed).filter(|receiver| self.asks_for(receiver)).collect()
    }

    /// Whether the question's receiver had the firing. A reload may have moved it.
    fn is_chosen(&self, firing: &Firing) -> Belongs {
        let Some(receiver) = self.question.receiver else { return Belongs::Yes };
        let routed = self.course.life.routed(firing.alert, receiver);
        let is_sure = routed.widened(-TOLERANCE).has(firing.held.from) && self.fault.is_none_or(|_| routed.has(0));
        Belongs::of(routed.length() >= 0, is_sure)
    }

    pub fn has_start(&self, firing: &Firing) -> Belongs {
        let lasts = Span::new(firing.start, firing.end.until);
        Belongs::of(
            self.question.filter.matches(firing.alert) && self.period.widened(TOLERANCE).meets(lasts),
            self.is_before_the_end(firing.start, true) && firing.end.from >= self.sure_period().from,
        )
        .min(self.is_chosen(firing))
    }

    pub fn has_end(&self, firing: &Firing) -> Belongs {
        Belongs::of(
            self.question.filter.matches(firing.alert) && self.period.widened(TOLERANCE).meets(firing.end),
            self.is_before_the_end(firing.end.until, firing.is_resolved) && firing.end.from >= self.sure_period().from,
        )
        .min(self.is_chosen(firing))
    }

    pub fn has_request(&self, request: &Request) -> Belongs {
        let matching = || request.mentions.iter().filter(|mention| self.question.filter.matches(mention.alert));
        let is_unfiltered = matches!(self.question.filter, Filter::All);
        if !self.asks_for(request.receiver) {
            return Belongs::No;
        }
        // A request that hangs is recorded when it is given up, unless its node stops first.
        if request.hangs() {
            let may_end = Span::new(request.at, request.at + HANG_MAX);
            return Belongs::of(self.period.meets(may_end) && (is_unfiltered || matching().next().is_some()), false);
        }

        Belongs::of(
            self.period.widened(TOLERANCE).has(request.at) && (is_unfiltered || matching().next().is_some()),
            self.sure_period().has(request.at) && (is_unfiltered || matching().any(|mention| !mention.is_cut)),
        )
    }

    /// The alerts of the message that match the filter, sorted.
    pub fn shown_in(&self, request: &Request) -> Vec<Alert> {
        let sent = request.mentions.iter().filter(|mention| !mention.is_cut).map(|mention| mention.alert);
        let mut alerts = Vec::from_iter(sent.filter(|alert| self.question.filter.matches(*alert)));
        alerts.sort_unstable();
        alerts
    }

    // Firings.

    pub fn firings_of(&self, alert: Alert) -> impl DoubleEndedIterator<Item = &Firing> {
        self.firings.iter().filter(move |firing| firing.alert == alert)
    }

    pub fn has_ended(&self, firing: &Firing) -> Belongs {
        Belongs::of(
            firing.is_resolved || firing.end.from <= self.answer.asked.until + TOLERANCE,
            firing.is_resolved || firing.end.until <= self.now - TOLERANCE,
        )
    }

    pub fn so_far(&self, span: Span) -> Span {
        Span::new(span.from, span.until.min(self.now))
    }

    /// Whether no node can know the firings of `alert`: a post that began or ended one may have died with its node, or
    /// the last post before an expiry, which is not written to disk.
    pub fn is_unknowable(&self, alert: Alert) -> bool {
        let is_lost = |firing: &Firing, fault: Fault| {
            let last_moments = Span::new(fault.down.from - 2 * SECOND, fault.down.from);
            let changes = [firing.held.from, firing.held_without_break().until, firing.held.until];
            let (posted_at, node) = firing.last_post;
            let expires_unseen = !firing.is_resolved
                && node == Some(fault.node)
                && Span::new(posted_at, firing.end.until + TOLERANCE).has(fault.down.from);
            expires_unseen || (fault.is_kill && changes.into_iter().any(|at| last_moments.has(at)))
        };
        // If such a post is lost, the next one has no start to show that the alert has fired all along.
        let is_last_without_times = |post: &Post, fault: Fault| {
            (post.alert, post.starts_at, post.ends_at, post.node) == (alert, None, None, Some(fault.node))
                && Span::new(post.at, post.at + JOB_INTERVAL).has(fault.down.from)
        };

        let is_harmed_by = |fault: Fault| {
            self.firings_of(alert).any(|firing| is_lost(firing, fault))
                || self.course.posts.iter().any(|post| is_last_without_times(post, fault))
        };
        // The only node cannot tell a sender that was silent from one whose posts it has missed.
        let goes_on_after_absence = |firing: &Firing| {
            let away = self.standstill().unwrap_or(Span::EMPTY);
            let is_posted = self
                .course
                .posts
                .iter()
                .any(|post| post.alert == alert && post.at >= firing.end.from && away.has(post.at));
            !firing.is_resolved && away.has(firing.end.from) && is_posted
        };
        // The posts lack an end that the sender gave while the only node was down.
        let has_begun_anew_while_down = |firing: &Firing| {
            let down = self.fault.filter(|_| self.course.life.nodes == 1).map_or(Span::EMPTY, |fault| fault.down);
            let is_anew = |post: &Post| post.alert == alert && post.starts_at.is_some_and(|start| down.has(start));
            firing.held.has(down.from) && firing.held.has(down.until) && self.course.posts.iter().any(is_anew)
        };
        self.firings_of(alert).any(|it| it.is_tied || goes_on_after_absence(it) || has_begun_anew_while_down(it))
            || (self.may_lack && self.fault.is_some_and(is_harmed_by))
    }

    /// Whether the fault came while the alert fired, or before the retries of its last flush were over.
    pub fn is_touched_by_fault(&self, firing: &Firing) -> bool {
        let matters = Span::new(firing.held.from - GRACE, firing.held.until + self.flush_within() + MINUTE);
        self.fault.is_some_and(|fault| fault.down.meets(matters))
    }

    // Flushes and mutes.

    /// The time in which no node may have flushed.
    pub fn standstill(&self) -> Option<Span> {
        let fault = self.fault.filter(|_| self.course.life.nodes == 1)?;
        Some(Span::new(fault.down.from, fault.down.until + GRACE))
    }

    /// The times in which a request to `receiver` may hang. No decision is recorded meanwhile.
    pub fn hangs(&self, receiver: &str) -> Vec<Span> {
        let outages = self.course.life.outages.iter().filter(|it| it.receiver == receiver && it.status == HANGS);
        outages.map(|outage| Span::new(outage.during.from, outage.during.until + HANG_MAX)).collect()
    }

    /// Some of the flushes that saw the firing: the first of a new group, those that a first attempt gives away, and
    /// the ones that follow them at `group_interval`.
    pub fn known_flushes(&self, firing: &Firing, receiver: &str) -> Vec<Ms> {
        let life = &self.course.life;
        let hangs = self.hangs(receiver).into_iter().map(|span| span.from);
        // A reload flushes each group that has news, outside its schedule.
        let moved = life.moved.map(|moved| moved.at);
        let upsets = hangs.chain(self.fault.map(|fault| fault.down.from)).chain(moved);
        let undisturbed = Span::new(0, upsets.fold(self.now, Ms::min)).within(life.routed(firing.alert, receiver));
        let held = firing.held_without_break().within(undisturbed).widened(-TURNS);

        let first_post = self.course.posts.iter().find(|post| post.alert.name == firing.alert.name);
        let is_first = first_post.is_some_and(|post| (post.alert, post.at) == (firing.alert, firing.held.from));
        let is_first = is_first && life.crowded != Some(firing.alert.name);
        let mut seen = Vec::from_iter(is_first.then_some(firing.held.from + life.group_wait));

        let mut is_retry = false;
        for request in self.requests.iter().filter(|request| request.is_for(receiver, firing.alert)) {
            seen.extend((!is_retry).then_some(request.at));
            is_retry = !request.is_accepted();
        }

        let following = |first: Ms| (first..=held.until).step_by(life.group_interval as usize);
        seen.into_iter().filter(|at| held.has(*at)).flat_map(following).collect()
    }

    pub fn covers(&self, alert: Alert, receiver: &str) -> Vec<Cover> {
        let mut all = Vec::new();
        for silence in self.course.silences.iter().filter(|silence| silence.filter.matches(alert)) {
            // An acknowledged alert is still listed to those who know of it.
            let sure = if silence.is_acknowledgement { Span::EMPTY } else { silence.during };
            all.push(Cover { kind: "silence", name: silence.id.clone(), possible: silence.during, sure });
        }

        for source in self.firings.iter().filter(|source| source.alert.inhibits(alert) && !source.was_never_held()) {
            let (mut possible, mut sure) = (source.held, source.held_without_break());
            if let Some(fault) = self.fault.filter(|fault| fault.down.widened(2 * SECOND).meets(source.held)) {
                // A source from disk spares new targets, and may outlive its end.
                sure.until = sure.until.min(fault.down.from);
                possible.until += HOLD;
            }
            all.push(Cover { kind: "inhibition", name: source.alert.fingerprint(), possible, sure });

            // A node that starts does not know whether it has missed the posts of a source that has expired.
            if let Some(fault) = self.fault.filter(|fault| !source.is_resolved && source.held.until < fault.down.from) {
                let possible = Span::new(fault.down.until, fault.down.until + GRACE);
                all.push(Cover { kind: "inhibition", name: source.alert.fingerprint(), possible, sure: Span::EMPTY });
            }
        }

        if let Some(quiet) = self.course.life.quiet.filter(|_| receiver == CHAT) {
            all.push(Cover { kind: "time interval", name: QUIET_HOURS.to_owned(), possible: quiet, sure: quiet });
        }

        let routed = self.course.life.routed(alert, receiver);
        all.into_iter()
            .map(|cover| Cover { possible: cover.possible.within(routed), sure: cover.sure.within(routed), ..cover })
            .collect()
    }

    // Who was told.

    /// Whether the request had this very firing, even if it was cut. Retries keep a firing that has ended.
    pub fn was_in(&self, firing: &Firing, request: &Request) -> bool {
        let Some(mention) = request.mention(firing.alert).filter(|mention| mention.fires) else { return false };
        let may_be_meant = |one: &&Firing| {
            // A retry has the times of the last post, even if that firing was over when it was posted.
            (!one.was_never_held() || one.posted_start == mention.starts_at)
                && one.held.from <= request.at
                && one.posted_start <= mention.starts_at + TOLERANCE
        };
        self.firings_of(firing.alert).rfind(may_be_meant).is_some_and(|meant| std::ptr::eq(meant, firing))
    }

    pub fn tellings(&self, firing: &Firing) -> Vec<Telling> {
        let mut all = Vec::new();
        for request in self.requests.iter().filter(|request| request.is_accepted() && self.asks_for(request.receiver)) {
            let Some(mention) = request.mention(firing.alert) else { continue };
            // Only the node that sent a message knows what was cut.
            let has_it = request.receiver != FALLBACK && self.was_in(firing, request);
            let belongs = Belongs::of(has_it && (!mention.is_cut || self.may_lack), !mention.is_cut);

            let is_sure = belongs == Belongs::Yes && request.at < self.now - TOLERANCE;
            all.extend((belongs > Belongs::No).then_some(Telling {
                at: request.at,
                receiver: request.receiver,
                is_sure,
            }));
        }

        // A receiver that still has the firing before as open needs no message, and no cause would be true.
        for receiver in self.receivers(firing.alert).into_iter().filter(|receiver| *receiver != NOBODY) {
            // A firing that was over when it was posted can itself cause the "resolved" of the one before.
            let until = firing.held.from + if firing.was_never_held() { 0 } else { TURNS };
            let earlier = self.requests.iter().filter(|it| it.receiver == receiver && it.at <= until);
            let mentions =
                earlier.filter(|it| it.is_accepted()).filter_map(|it| Some((it.at, it.mention(firing.alert)?)));
            let mut sent = mentions.filter(|(_, mention)| !mention.is_cut || self.may_lack);
            if let Some((at, _)) = sent.next_back().filter(|(_, mention)| mention.fires) {
                all.push(Telling { at, receiver, is_sure: false });
            }
        }
        all
    }
}

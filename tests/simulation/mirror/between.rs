//! Judges the lives (generated test cases) in which no single model says what is right: all nodes were down, or an end
//! may be held.
//!
//! The steady model never goes down, and the restarted one goes down with the nodes. Carillon has to lie between them
//! (docs/developing/testing.md). It says in time what both say, says nothing that neither would say, and leaves each
//! receiver with what the steady one said last.
//!
//! These switches are the exceptions:
//!
//! | switch | what it allows |
//! |---|---|
//! | `GraceInhibits` | during its grace period, a stored source inhibits what fired before |
//! | `NoSecondPage` | no second page if the receiver has the alert as firing, and its end fell into the downtime |
//! | `HeldEnds` | the "resolved" of an expired alert is held |
//! | `OwnTimes` | a message may be one `group_interval` later, and a shorter firing or end may be missed |
//! | `LostLog` | a firing that was notified before all disks were lost need not be resolved |
//!
//! `OwnTimes` applies only if, since the start, a receiver has failed, a script has resolved an unknown alert, or
//! several new alerts have waited in a pause. A life of the class `mirror` comes to this judge too, from the moment at
//! which an alert has expired whose posts may have gone to a silent node.

use std::ops::{Range, RangeInclusive};

use super::{
    life::{ALERTS, Fault, GROUP_INTERVAL, Life, QUIET_FROM, Setting, Step},
    play::{Course, HOLD, RETRIES, TAKEOVER, TURNS, Timeline, View},
    silenced_ends::is_kept_open,
    stage::BEAT,
};
use crate::{
    alertmanager::{Difference, Differences},
    scenario::{Ms, SECOND},
    twin::destinations::{Delivery, Said},
};

pub struct Judge<'a> {
    pub life: &'a Life,
    pub switches: Differences,
    pub timeline: &'a Timeline,
    /// The steady model comes first.
    pub models: &'a [Course],
    /// Carillon's messages.
    pub ours: &'a [Delivery],
}

/// What one message says of one alert.
#[derive(Clone, Copy)]
pub struct Statement<'a> {
    pub at: Ms,
    url: &'a str,
    pub said: Said,
}

pub fn statements(deliveries: &[Delivery]) -> impl DoubleEndedIterator<Item = Statement<'_>> {
    deliveries
        .iter()
        .flat_map(|one| one.alerts.iter().map(|said| Statement { at: one.sent, url: &one.url, said: *said }))
}

impl Statement<'_> {
    /// The index into [`ALERTS`].
    pub fn alert(self) -> usize {
        self.said.alert.0
    }

    pub fn integration(self) -> usize {
        usize::from(self.url.ends_with('1'))
    }

    /// What these messages say to the same destination of the same alert.
    pub fn beside(self, deliveries: &[Delivery]) -> impl DoubleEndedIterator<Item = Statement<'_>> {
        statements(deliveries).filter(move |other| (other.url, other.said.alert) == (self.url, self.said.alert))
    }

    /// When these messages first say the same.
    fn first_in(self, deliveries: &[Delivery]) -> Option<Ms> {
        self.beside(deliveries).find(|other| other.said == self.said).map(|other| other.at)
    }
}

impl Judge<'_> {
    /// The kind of the first fault, and a sentence about it.
    pub fn fault(&self) -> Option<(&'static str, String)> {
        let omissions = statements(&self.steady().deliveries).filter_map(|theirs| {
            let kind = self.missing(theirs).or_else(|| self.wrong_at_end(theirs))?;
            Some((theirs, kind))
        });
        let falsehoods = statements(self.ours).filter_map(|ours| Some((ours, self.untrue(ours)?)));
        let (first, kind) = omissions.chain(falsehoods).min_by_key(|(statement, _)| statement.at)?;

        let alert = ALERTS[first.alert()];
        let about = format!("It is about {alert} in the message to {} at {} s.", first.url, first.at / SECOND);
        Some((kind, about))
    }

    pub fn steady(&self) -> &Course {
        &self.models[0]
    }

    pub fn steps_until(&self, until: Ms) -> impl DoubleEndedIterator<Item = (Ms, Step)> {
        self.timeline.steps.iter().copied().filter(move |(at, _)| *at <= until)
    }

    pub fn has_step(&self, span: Range<Ms>, wanted: impl Fn(Step) -> bool) -> bool {
        self.timeline.steps.iter().any(|(at, step)| span.contains(at) && wanted(*step))
    }

    fn has_return(&self, span: Range<Ms>) -> bool {
        self.has_step(span, Step::brings_node_back)
    }

    fn loses_all_disks(&self, span: Range<Ms>) -> bool {
        self.has_step(span, |step| step == Step::Node(Fault::StartEmpty, None))
    }

    /// What both models say, Carillon says no later than the later of them.
    fn missing(&self, theirs: Statement<'_>) -> Option<&'static str> {
        let times: Option<Vec<Ms>> = self.models.iter().map(|model| theirs.first_in(&model.deliveries)).collect();
        let later = times?.into_iter().max()?;
        let deadline = self.deadline(theirs, later)?;

        let ours = theirs.first_in(self.ours);
        if deadline > self.timeline.end || ours.is_some_and(|at| at <= deadline) {
            return None;
        }

        let last = theirs.beside(self.ours).rfind(|last| last.at <= deadline);
        let open = last.filter(|last| last.said.fires);
        if !theirs.said.fires {
            let is_owed = open.is_some_and(|page| self.owes_end(page, theirs, deadline));
            return is_owed.then_some("a \"resolved\" is later than in both models");
        }

        let has_known_cause = open.is_some_and(|page| self.has_lost_refused_end(page, deadline))
            || ours.is_some_and(|at| self.waits_for_expired_inhibitor(theirs, at));
        if has_known_cause || open.is_some_and(|page| self.is_one_firing(page, deadline)) {
            None
        } else if ours.is_some() {
            Some("a page is later than in both models")
        } else {
            Some("a page of both models is missing")
        }
    }

    /// Whether the models' `end` has to follow Carillon's `page` by the deadline.
    fn owes_end(&self, page: Statement<'_>, end: Statement<'_>, deadline: Ms) -> bool {
        let is_of_later_firing = page.said.firing > end.said.firing;
        // Without its log, a node cannot tell that a receiver still waits for an end.
        let is_forgotten = self.switches.has(Difference::LostLog) && self.loses_all_disks(page.at..deadline);

        !is_of_later_firing && !is_forgotten && !self.may_be_held(end, deadline)
    }

    /// By when Carillon has to say what the later model said at `later`; `None` if it need not.
    fn deadline(&self, theirs: Statement<'_>, later: Ms) -> Option<Ms> {
        if !self.may_have_own_times(later) {
            let returns = self.timeline.returns.iter().filter(|back| **back <= later);
            let ends_of_retries = returns.map(|back| back + RETRIES);
            return Some(ends_of_retries.fold(later + TAKEOVER, Ms::max));
        }

        // With flush times of its own, it has to say only what stays true and deliverable for a whole `group_interval`.
        let end = later + GROUP_INTERVAL + TAKEOVER;
        if self.fails(theirs.integration(), later..end) || self.has_step(later..end, Step::stops_all) {
            return None;
        }

        let stays_true =
            |model: &Course| model.views.range(later + BEAT..end).all(|view| self.agrees(theirs.said, view));
        self.models.iter().all(stays_true).then_some(end)
    }

    /// Whether something since the last downtime, or since a hold, may have begun or ended a group at another moment
    /// than in the restarted model.
    fn may_have_own_times(&self, until: Ms) -> bool {
        if !self.switches.has(Difference::OwnTimes) {
            return false;
        }

        let last_start = self.steps_until(until).rfind(|(_, step)| *step == Step::Node(Fault::Start, None));
        let started_at = last_start.map(|(at, _)| at);
        let held_since = self.timeline.doubt.filter(|at| *at < until);
        if let Some(since) = started_at.or(held_since)
            && (0..2).any(|index| self.fails(index, since..until))
        {
            return true;
        }

        let mut since_start = self.steps_until(until).filter(|(at, _)| Some(*at) > started_at);
        since_start.any(|(at, step)| match step {
            Step::Resolve(alert) | Step::Flap(alert) => self.is_unknown_end(alert, at),
            Step::Node(Fault::Pause, None) => self.has_backlog(at, until),
            _ => false,
        })
    }

    /// Whether it is a script that resolves the alert at this moment, and the steady model does not have it as firing.
    fn is_unknown_end(&self, alert: usize, at: Ms) -> bool {
        let views = self.steady().views.get(&at);
        !self.life.has(Setting::Prometheus) && views.is_some_and(|views| !views[alert].is_firing())
    }

    /// Whether several firings wait in the sockets of the paused nodes.
    fn has_backlog(&self, paused_at: Ms, until: Ms) -> bool {
        let later = self.steps_until(until).filter(|(at, _)| *at > paused_at).map(|(_, step)| step);
        let during_pause = later.take_while(|step| !matches!(step, Step::Node(..)));
        let firings = during_pause.filter(|step| matches!(step, Step::Fire(_) | Step::FireOld(_) | Step::Flap(_)));
        firings.count() > 1
    }

    /// Whether the integration answers with errors at some time in the span.
    pub fn fails(&self, index: usize, span: Range<Ms>) -> bool {
        let answers = |step: Step| matches!(step, Step::Answer(other, _) if other == index);
        let is_error = |step: Step| answers(step) && step != Step::Answer(index, 200);

        let before = self.timeline.steps.iter().rfind(|(at, step)| *at < span.start && answers(*step));
        before.is_some_and(|(_, step)| is_error(*step)) || self.has_step(span, is_error)
    }

    /// Whether a flush at this moment would say so.
    fn agrees(&self, said: Said, (at, views): (&Ms, &[View; ALERTS.len()])) -> bool {
        let is_quiet = self.life.has(Setting::QuietHours) && (QUIET_FROM..2 * QUIET_FROM).contains(at);
        let view = views[said.alert.0];
        !is_quiet && !view.is_muted && view.fires == Some(said.fires)
    }

    /// Whether the firing of the `page` goes on until `until`, for all that the nodes could see.
    fn is_one_firing(&self, page: Statement<'_>, until: Ms) -> bool {
        let alert = page.alert();

        // A post with the old start says that an expired alert has fired all along.
        let is_end = |step| step == Step::Resolve(alert) || step == Step::Flap(alert);
        if self.life.has(Setting::FixedStart) && !self.has_step(page.at..until, is_end) {
            return true;
        }

        if self.must_see_end(alert, page.at..until) {
            return false;
        }

        let first_paged_at = page.first_in(self.ours).unwrap_or(0);
        self.switches.has(Difference::NoSecondPage) || !self.has_return(first_paged_at..until)
    }

    /// Whether one of Carillon's flushes in the span has to find the alert resolved.
    pub fn must_see_end(&self, alert: usize, span: Range<Ms>) -> bool {
        // With flush times of its own, it sees only an end that lasts for a whole `group_interval`.
        let beats_over = self.steady().views_of(alert, span.clone()).filter(|view| !view.is_firing()).count();
        if self.may_have_own_times(span.end) && beats_over as Ms * BEAT <= GROUP_INTERVAL {
            return false;
        }

        let is_flushed_end = |view: View| view.is_flushed && view.fires == Some(false);
        self.models.iter().all(|model| model.views_of(alert, span.clone()).any(is_flushed_end))
    }

    /// Whether Carillon may still hold this end back at `at`.
    fn may_be_held(&self, end: Statement<'_>, at: Ms) -> bool {
        if !self.switches.has(Difference::HeldEnds) {
            return false;
        }

        // A sender's own end waits only for another alert's grace period.
        let ends = [Step::Resolve(end.alert()), Step::Expire(end.alert())];
        let last_end = self.timeline.steps.iter().rfind(|(when, step)| *when < at && ends.contains(step));
        if matches!(last_end, Some((_, Step::Resolve(_)))) {
            return self.has_return(at.saturating_sub(GROUP_INTERVAL)..at);
        }

        // An expiry is held while a node is silent, and after a return.
        let has_doubt = self.timeline.doubt.is_some_and(|since| since < at);
        has_doubt || self.has_return(at.saturating_sub(HOLD + GROUP_INTERVAL)..at)
    }

    /// When all holds are over, the receiver has what the steady model said last, unless the disks were lost.
    fn wrong_at_end(&self, theirs: Statement<'_>) -> Option<&'static str> {
        let end = self.timeline.end;
        let are_holds_over = !self.has_step(end.saturating_sub(HOLD + GROUP_INTERVAL)..end, |_| true);
        if !are_holds_over || self.loses_all_disks(0..end) {
            return None;
        }

        let view = self.steady().last_view_of(theirs.alert())?;
        let their_last = theirs.beside(&self.steady().deliveries).next_back()?;
        let is_final = their_last.at == theirs.at && !view.is_muted && view.is_firing() == theirs.said.fires;
        if !is_final {
            return None;
        }

        let is_open = theirs.beside(self.ours).next_back().is_some_and(|last| last.said.fires);
        if is_open == theirs.said.fires {
            None
        } else if is_open {
            let has_alert = |one: &&Delivery| one.alerts.iter().any(|said| said.alert == theirs.said.alert);
            let page = self.ours.iter().filter(|one| one.url == theirs.url).rfind(has_alert)?;
            let is_kept_open = is_kept_open(self.life, self.timeline, self.steady(), self.ours, page, theirs.alert());
            (!is_kept_open).then_some("an incident is left open")
        } else {
            Some("a lasting firing is never notified")
        }
    }

    /// Carillon says only what a model says about then, or would say if it flushed.
    fn untrue(&self, ours: Statement<'_>) -> Option<&'static str> {
        // A retry still has the firings of its flush.
        let is_retry = self.timeline.returns.iter().any(|at| (*at..at + RETRIES).contains(&ours.at));
        let age_max = if is_retry { GROUP_INTERVAL + TURNS } else { TAKEOVER };
        let span = ours.at.saturating_sub(age_max)..=ours.at + BEAT;

        if self.models.iter().any(|model| self.confirms(model, ours, &span)) || self.old_post_behind(ours).is_some() {
            None
        } else if ours.said.fires {
            Some("\"firing\" is said of what fires in neither model")
        } else {
            Some("\"resolved\" is said of what is resolved in neither model")
        }
    }

    fn confirms(&self, model: &Course, ours: Statement<'_>, span: &RangeInclusive<Ms>) -> bool {
        let says_so = ours.beside(&model.deliveries).any(|other| other.said == ours.said && span.contains(&other.at));
        let would_say_so = model.views.range(span.clone()).any(|view| self.agrees(ours.said, view));
        let is_forgotten_end = !ours.said.fires && self.has_forgotten_end(model, ours.alert(), span);

        says_so || would_say_so || is_forgotten_end
    }

    /// The restarted model has forgotten the alerts that have ended, and the steady one collects them.
    fn has_forgotten_end(&self, model: &Course, alert: usize, span: &RangeInclusive<Ms>) -> bool {
        let is_over = self.steady().views_of(alert, span.clone()).any(|view| !view.is_firing());
        is_over && model.views_of(alert, span.clone()).any(|view| view.fires.is_none() && !view.is_muted)
    }
}

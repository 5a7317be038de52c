//! After all nodes were down, Carillon lies between the steady model and the restarted one (docs/developing/testing.md).

use std::ops::Range;

use super::{
    life::{ALERTS, Fault, GROUP_INTERVAL, Life, NodeState, QUIET_FROM, Setting, Step},
    play::{Course, HOLD, RETRIES, TAKEOVER, TURNS, Timeline, View},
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
    pub ours: &'a [Delivery],
}

/// What one message says of one alert.
#[derive(Clone, Copy)]
struct Statement<'a> {
    at: Ms,
    url: &'a str,
    said: Said,
}

fn statements(deliveries: &[Delivery]) -> impl DoubleEndedIterator<Item = Statement<'_>> {
    deliveries
        .iter()
        .flat_map(|one| one.alerts.iter().map(|said| Statement { at: one.sent, url: &one.url, said: *said }))
}

impl Statement<'_> {
    /// What these messages say to the same destination of the same alert.
    fn beside(self, deliveries: &[Delivery]) -> impl DoubleEndedIterator<Item = Statement<'_>> {
        statements(deliveries).filter(move |other| (other.url, other.said.alert) == (self.url, self.said.alert))
    }

    fn first_in(self, deliveries: &[Delivery]) -> Option<Ms> {
        self.beside(deliveries).find(|other| other.said == self.said).map(|other| other.at)
    }
}

impl Judge<'_> {
    /// The kind of the first fault, and a sentence about it.
    pub fn fault(&self) -> Option<(&'static str, String)> {
        let theirs =
            statements(&self.models[0].deliveries).map(|one| (one, self.missing(one).or_else(|| self.left(one))));
        let ours = statements(self.ours).map(|one| (one, self.untrue(one)));
        let (one, kind) = theirs.chain(ours).filter(|(_, kind)| kind.is_some()).min_by_key(|(one, _)| one.at)?;
        Some((
            kind?,
            format!("It is about {} in the message to {} at {} s.", ALERTS[one.said.alert.0], one.url, one.at / SECOND),
        ))
    }

    fn has_step(&self, span: Range<Ms>, wanted: impl Fn(Step) -> bool) -> bool {
        self.timeline.steps.iter().any(|(at, step)| span.contains(at) && wanted(*step))
    }

    fn has_return(&self, span: Range<Ms>) -> bool {
        self.has_step(span, |step| matches!(step, Step::Node(fault, _) if fault.states().0 != NodeState::Up))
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
        let open = theirs.beside(self.ours).rfind(|last| last.at <= deadline).filter(|last| last.said.fires);
        if !theirs.said.fires {
            // Without its log, a node cannot tell that a receiver still waits for an end.
            let is_forgotten = |at: Ms| {
                self.switches.has(Difference::LostLog)
                    && self.has_step(at..deadline, |step| step == Step::Node(Fault::StartEmpty, None))
            };
            let is_open = open.is_some_and(|last| last.said.firing <= theirs.said.firing && !is_forgotten(last.at));
            return (is_open && !self.may_be_held(theirs, deadline))
                .then_some("a \"resolved\" is later than in both models");
        }
        let is_same = open.is_some_and(|last| self.is_one_firing(last, deadline));
        (!is_same).then_some(if ours.is_some() {
            "a page is later than in both models"
        } else {
            "a page of both models is missing"
        })
    }

    /// By when Carillon has to say what the later model said at `later`; `None` if it need not.
    fn deadline(&self, theirs: Statement<'_>, later: Ms) -> Option<Ms> {
        let with_retry = |at: Ms| {
            self.timeline
                .returns
                .iter()
                .filter(|back| **back <= at)
                .map(|back| back + RETRIES)
                .fold(at + TAKEOVER, Ms::max)
        };
        if !(self.switches.has(Difference::OwnTimes) && self.may_have_own_times(later)) {
            return Some(with_retry(later));
        }
        // With flush times of its own, it has to say only what stays true and deliverable for a whole `group_interval`.
        let (span, index) = (later..later + GROUP_INTERVAL + TAKEOVER, usize::from(theirs.url.ends_with('1')));
        let stays =
            |model: &Course| model.views.range(span.start + BEAT..span.end).all(|view| self.agrees(theirs.said, view));
        let is_calm = !self.fails(index, span.clone()) && !self.has_step(span.clone(), Step::stops_all);
        (is_calm && self.models.iter().all(stays)).then_some(span.end)
    }

    /// Whether something since the last downtime, or since a hold, may have begun or ended a group at another moment than in the restarted model.
    fn may_have_own_times(&self, until: Ms) -> bool {
        let steps = || self.timeline.steps.iter().filter(|(at, _)| *at <= until);
        let start = steps().rfind(|(_, step)| *step == Step::Node(Fault::Start, None)).map(|(at, _)| *at);
        let since_start = || steps().filter(|(at, _)| Some(*at) > start);
        let has_failed = start
            .or(self.timeline.doubt.filter(|at| *at < until))
            .is_some_and(|start| (0..2).any(|index| self.fails(index, start..until)));
        let is_unknown_end = |(at, step): &(Ms, Step)| {
            let (Step::Resolve(alert) | Step::Flap(alert)) = step else { return false };
            self.models[0].views.get(at).is_some_and(|views| views[*alert].fires != Some(true))
        };
        let has_backlog = |(pause, _): &(Ms, Step)| {
            let during = steps().filter(|(at, _)| at > pause).take_while(|(_, step)| !matches!(step, Step::Node(..)));
            during.filter(|(_, step)| matches!(step, Step::Fire(_) | Step::FireOld(_) | Step::Flap(_))).count() > 1
        };
        has_failed
            || (!self.life.has(Setting::Prometheus) && since_start().any(is_unknown_end))
            || since_start().filter(|(_, step)| *step == Step::Node(Fault::Pause, None)).any(has_backlog)
    }

    fn fails(&self, index: usize, span: Range<Ms>) -> bool {
        let answers = |step: Step| matches!(step, Step::Answer(other, _) if other == index);
        let is_error = |step: Step| answers(step) && step != Step::Answer(index, 200);
        let before = self.timeline.steps.iter().rfind(|(at, step)| *at < span.start && answers(*step));
        before.is_some_and(|(_, step)| is_error(*step)) || self.has_step(span, is_error)
    }

    /// Whether a flush at this moment would say so.
    fn agrees(&self, said: Said, (at, views): (&Ms, &[View; ALERTS.len()])) -> bool {
        let is_quiet = self.life.has(Setting::QuietHours) && (QUIET_FROM..2 * QUIET_FROM).contains(at);
        !is_quiet && !views[said.alert.0].is_muted && views[said.alert.0].fires == Some(said.fires)
    }

    /// Whether what the receiver got as firing in `last` is one firing until `until`, for all that the nodes could see.
    fn is_one_firing(&self, last: Statement<'_>, until: Ms) -> bool {
        let saw_end = |model: &Course| {
            let mut views = model.views.range(last.at..until).map(|(_, views)| views[last.said.alert.0]);
            views.any(|view| view.is_flushed && view.fires == Some(false))
        };
        // A post with the old start says that an expired alert has fired all along.
        let is_end = |step| [Step::Resolve, Step::Flap].iter().any(|kind| kind(last.said.alert.0) == step);
        let goes_on = self.life.has(Setting::FixedStart) && !self.has_step(last.at..until, is_end);
        // With flush times of its own, it sees only an end that lasts for a whole `group_interval`.
        let over = self.models[0]
            .views
            .range(last.at..until)
            .filter(|(_, views)| views[last.said.alert.0].fires != Some(true));
        let is_between_flushes = self.switches.has(Difference::OwnTimes)
            && self.may_have_own_times(until)
            && over.count() as Ms * BEAT <= GROUP_INTERVAL;
        let is_unseen = is_between_flushes || !self.models.iter().all(saw_end);
        (is_unseen
            && (self.switches.has(Difference::NoSecondPage)
                || !self.has_return(last.first_in(self.ours).unwrap_or(0)..until)))
            || goes_on
    }

    /// An expiry is held after a return, or while a node is silent. A sender's own end waits only for another alert's grace period.
    fn may_be_held(&self, end: Statement<'_>, at: Ms) -> bool {
        let is_end = |(when, step): &&(Ms, Step)| {
            *when < at && [Step::Resolve, Step::Expire].iter().any(|kind| kind(end.said.alert.0) == *step)
        };
        let is_explicit = matches!(self.timeline.steps.iter().rfind(is_end), Some((_, Step::Resolve(_))));
        let longest = if is_explicit { GROUP_INTERVAL } else { HOLD + GROUP_INTERVAL };
        let has_doubt = !is_explicit && self.timeline.doubt.is_some_and(|since| since < at);
        self.switches.has(Difference::HeldEnds) && (has_doubt || self.has_return(at.saturating_sub(longest)..at))
    }

    /// When all holds are over, the receiver has what the steady model said last, unless the disks were lost.
    fn left(&self, theirs: Statement<'_>) -> Option<&'static str> {
        let (steady, end) = (&self.models[0], self.timeline.end);
        let view = steady.views.last_key_value()?.1[theirs.said.alert.0];
        let is_final = theirs.beside(&steady.deliveries).next_back()?.at == theirs.at
            && !view.is_muted
            && view.fires.unwrap_or(false) == theirs.said.fires
            && !self.has_step(end.saturating_sub(HOLD + GROUP_INTERVAL)..end, |_| true)
            && !self.has_step(0..end, |step| step == Step::Node(Fault::StartEmpty, None));
        let fires = theirs.beside(self.ours).next_back().is_some_and(|last| last.said.fires);
        (is_final && fires != theirs.said.fires).then_some(if fires {
            "an incident is left open"
        } else {
            "a lasting firing is never notified"
        })
    }

    /// Carillon says only what a model says about then, or would say if it flushed.
    fn untrue(&self, ours: Statement<'_>) -> Option<&'static str> {
        // A retry still has the firings of its flush.
        let is_retry = self.timeline.returns.iter().any(|at| (*at..at + RETRIES).contains(&ours.at));
        let span = ours.at.saturating_sub(if is_retry { GROUP_INTERVAL + TURNS } else { TAKEOVER })..=ours.at + BEAT;
        // The restarted model has forgotten the alerts that have ended, and the steady one collects them.
        let is_ever = |model: &Course, test: fn(View) -> bool| {
            model.views.range(span.clone()).any(|(_, views)| test(views[ours.said.alert.0]))
        };
        let has_ended = |model: &Course| {
            !ours.said.fires
                && is_ever(&self.models[0], |view| view.fires != Some(true))
                && is_ever(model, |view| view.fires.is_none() && !view.is_muted)
        };
        let calls_so = |model: &Course| {
            model.views.range(span.clone()).any(|view| self.agrees(ours.said, view))
                || has_ended(model)
                || ours.beside(&model.deliveries).any(|other| other.said == ours.said && span.contains(&other.at))
        };
        let kind = if ours.said.fires {
            "\"firing\" is said of what fires in neither model"
        } else {
            "\"resolved\" is said of what is resolved in neither model"
        };
        (!self.models.iter().any(calls_so)).then_some(kind)
    }
}

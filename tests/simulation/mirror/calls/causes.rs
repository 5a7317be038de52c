//! Recognises why Carillon has missed a call on purpose, or why Alertmanager has called by accident
//! (tests/simulation/known/README.md). Each cause needs its evidence in the life (generated test case), and has a
//! bounded effect.

use std::ops::RangeInclusive;

use super::demand::{MissedCall, Pager, Played};
use crate::{
    mirror::{
        life::{GROUP_INTERVAL, QUIET_FROM, Setting, Step},
        play::{Course, HOLD, TAKEOVER},
        stage::BEAT,
    },
    scenario::Ms,
    twin::destinations::Delivery,
};

const STALE_END: &str = "Alertmanager's retry said \"resolved\" while an alert fired";
const OLD_END: &str = "Alertmanager took the repeated end of an earlier firing for a resolution";
const REPEATED_END: &str = "Alertmanager closed the incident of muted alerts with an end that an earlier flush had";
pub const HELD_END: &str = "Carillon held the end of an expired alert";
pub const RELOAD: &str = "Carillon's flushes kept their times through a reload";
const STARTS_OVER: &str = "Carillon's group started over while an integration failed";

impl Played<'_> {
    /// `None` if no known cause explains why the call is missing.
    pub fn cause_of(&self, call: &MissedCall) -> Option<&'static str> {
        match call.open_since.and(call.model_closed_at) {
            Some(closed_at) => self.cause_of_open_incident(call, closed_at),
            None => self.cause_of_delay(call),
        }
    }

    /// Why Carillon's incident has stayed open, while the model closed its own at `closed_at`.
    fn cause_of_open_incident(&self, call: &MissedCall, closed_at: Ms) -> Option<&'static str> {
        let pager = call.pager;
        let flushed_at = self.last_flush(self.model, pager, closed_at)?;
        let ends: Vec<usize> = self.model_message(pager, closed_at).alerts.iter().map(|said| said.alert.0).collect();

        let is_retry = self.fails(pager, flushed_at);
        if is_retry && self.needs_incident(pager, closed_at) {
            return Some(STALE_END);
        }
        if ends.iter().any(|alert| self.has_old_end(*alert, flushed_at)) {
            return Some(OLD_END);
        }

        let may_be_held = self.timeline.doubt.is_some_and(|since| since <= call.at)
            && call.alert_began_at <= closed_at + HOLD + GROUP_INTERVAL;
        if may_be_held && ends.iter().any(|alert| self.has_expired(*alert, closed_at)) {
            return Some(HELD_END);
        }

        let new_ends: Vec<usize> = ends.into_iter().filter(|end| !self.is_past_end(pager, *end, flushed_at)).collect();
        if new_ends.is_empty() {
            return Some(REPEATED_END);
        }

        let calm = self.calm_around(pager, flushed_at);
        let has_end = |at: Ms| new_ends.iter().any(|end| !self.view(*end, at).is_muted);
        let mut flushes = self.flushes(self.specified, pager);
        let could_close = flushes.any(|at| calm.contains(&at) && has_end(at) && self.can_send(pager, at));
        if could_close { None } else { self.cause_of_own_flush_times(pager, flushed_at) }
    }

    /// Why Carillon has not called, although it had no open incident. Its next flush has to make up for that.
    fn cause_of_delay(&self, call: &MissedCall) -> Option<&'static str> {
        if !self.is_made_up_for(call) {
            return None;
        }

        let flushed_at = self.last_flush(self.model, call.pager, call.at)?;
        self.cause_of_own_flush_times(call.pager, flushed_at)
    }

    /// Whether Carillon calls at its next flush, or has nothing to call for by then.
    fn is_made_up_for(&self, call: &MissedCall) -> bool {
        let mut flushes = self.flushes(self.specified, call.pager);
        let Some(next) = flushes.find(|at| (call.at..call.at + GROUP_INTERVAL + BEAT).contains(at)) else {
            return call.at + GROUP_INTERVAL > self.timeline.end;
        };

        let is_due = self.view(call.alert, next).fires_unmuted() && self.can_send(call.pager, next);
        let ours = self.incidents(self.ours).remove(&call.pager).unwrap_or_default();
        !is_due || ours.iter().any(|incident| (call.at..next + TAKEOVER).contains(&incident.opened_at))
    }

    /// Why the model's flush at `flushed_at` is none of Carillon's. `None` if Carillon has that flush too.
    fn cause_of_own_flush_times(&self, pager: Pager, flushed_at: Ms) -> Option<&'static str> {
        if self.flushes(self.specified, pager).any(|at| at == flushed_at) {
            return None;
        }

        let is_reload = |step| matches!(step, Step::Reload | Step::ReloadRule);
        let is_outage = |step| matches!(step, Step::Answer(_, status) if status != 200);
        if self.last_step(flushed_at, is_reload).is_some() {
            Some(RELOAD)
        } else {
            self.last_step(flushed_at, is_outage).map(|_| STARTS_OVER)
        }
    }

    /// The beats in which the group was flushed in this course, by their starts.
    fn flushes(&self, course: &Course, pager: Pager) -> impl DoubleEndedIterator<Item = Ms> {
        let flushed =
            course.views.iter().filter(move |(_, views)| self.alerts_of(pager).any(|alert| views[alert].is_flushed));
        flushed.map(|(end, _)| end - BEAT)
    }

    fn last_flush(&self, course: &Course, pager: Pager, until: Ms) -> Option<Ms> {
        self.flushes(course, pager).rfind(|at| *at <= until)
    }

    fn model_message(&self, pager: Pager, at: Ms) -> &Delivery {
        let mut messages = self.model.deliveries.iter();
        messages.find(|message| message.sent == at && self.pager_of(message) == pager).expect("the model has sent it")
    }

    /// Whether one of Carillon's flushes before `until` has found the alert's last end, and its pager does not have
    /// the alert as firing.
    fn is_past_end(&self, pager: Pager, alert: usize, until: Ms) -> bool {
        let messages = self.ours.iter().filter(|message| message.sent < until && self.pager_of(message) == pager);
        let last_word = messages.flat_map(|message| &message.alerts).rfind(|said| said.alert.0 == alert);
        if last_word.is_some_and(|said| said.fires) {
            return false;
        }

        // An alert that returns with its old start after an expiry is the same firing.
        if last_word.is_some() && self.life.has(Setting::FixedStart) {
            return true;
        }

        let mut since_end =
            self.specified.views.range(..=until).rev().take_while(|(_, views)| !views[alert].is_firing());
        since_end.any(|(_, views)| views[alert].is_flushed)
    }

    /// Whether an unmuted alert of the group fires.
    fn needs_incident(&self, pager: Pager, at: Ms) -> bool {
        self.alerts_of(pager).any(|alert| self.view(alert, at).fires_unmuted())
    }

    /// The beats around `at` in which no unmuted alert of the group fires.
    fn calm_around(&self, pager: Pager, at: Ms) -> RangeInclusive<Ms> {
        let is_calm = |beat: &Ms| !self.needs_incident(pager, *beat);
        let first = (0..at / BEAT).map(|beats| at - beats * BEAT).take_while(is_calm).last();
        let last = (at..self.timeline.end).step_by(BEAT as usize).take_while(is_calm).last();
        first.unwrap_or(at)..=last.unwrap_or(at)
    }

    /// Whether the integration works, and no time interval mutes the route.
    fn can_send(&self, pager: Pager, at: Ms) -> bool {
        let is_quiet = self.life.has(Setting::QuietHours) && (QUIET_FROM..2 * QUIET_FROM).contains(&at);
        !is_quiet && !self.fails(pager, at)
    }

    fn fails(&self, pager: Pager, at: Ms) -> bool {
        let last = self.last_step(at, |step| matches!(step, Step::Answer(index, _) if index == pager.integration));
        last.is_some_and(|step| step != Step::Answer(pager.integration, 200))
    }

    /// Whether the alert fires by its sender's word, and the end of an earlier firing was posted again since it began.
    fn has_old_end(&self, alert: usize, at: Ms) -> bool {
        let starts = [Step::Fire(alert), Step::FireOld(alert), Step::Flap(alert)];
        let is_change = |step| starts.contains(&step) || [Step::Resolve(alert), Step::Expire(alert)].contains(&step);
        let fires = self.last_step(at, is_change).is_some_and(|step| starts.contains(&step));

        fires
            && self.last_step(at, |step| is_change(step) || step == Step::RepeatEnd(alert))
                == Some(Step::RepeatEnd(alert))
    }

    fn has_expired(&self, alert: usize, at: Ms) -> bool {
        let last = self.last_step(at, |step| [Step::Resolve(alert), Step::Expire(alert)].contains(&step));
        last == Some(Step::Expire(alert))
    }

    fn last_step(&self, until: Ms, is_wanted: impl Fn(Step) -> bool) -> Option<Step> {
        self.timeline.steps.iter().rfind(|(at, step)| *at <= until && is_wanted(*step)).map(|(_, step)| *step)
    }
}

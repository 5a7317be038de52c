//! Finds the calls that the model of Alertmanager makes and Carillon does not. A pager calls somebody when a "firing"
//! message opens an incident. A further "firing" in an open incident calls nobody.
//!
//! If the model's pager calls for a group while an unmuted alert of it fires, Carillon must call too, at most
//! [`LATENESS_MAX`] later. It need not if it has called since that alert began, or if its open incident began after the
//! model's last one closed. The demand holds for each such alert, and for each integration that takes resolutions.

use std::collections::BTreeMap;

use crate::{
    mirror::{
        life::{ALERTS, Life, Setting, Step},
        play::{Course, RETRIES, Timeline, View},
        stage::BEAT,
    },
    scenario::Ms,
    twin::destinations::Delivery,
};

/// Carillon's call may follow the model's by this much.
pub const LATENESS_MAX: Ms = RETRIES;

/// A life that Carillon and the model have both played.
pub struct Played<'a> {
    pub life: &'a Life,
    pub timeline: &'a Timeline,
    /// The course of Alertmanager's model, with all switches off.
    pub model: &'a Course,
    /// The course of the model with all switches on. Only Carillon's flush times are read from it.
    pub specified: &'a Course,
    /// Carillon's messages.
    pub ours: &'a [Delivery],
}

/// One integration of one group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pager {
    pub integration: usize,
    pub team: &'static str,
}

/// It begins with a call, and a "resolved" message closes it.
#[derive(Clone, Copy)]
pub struct Incident {
    pub opened_at: Ms,
    pub closed_at: Option<Ms>,
}

/// A call of the model that Carillon owes, and has not made in time.
#[derive(Clone, Copy)]
pub struct MissedCall {
    pub pager: Pager,
    /// When the model called.
    pub at: Ms,
    /// When the model's last incident was closed.
    pub model_closed_at: Option<Ms>,
    /// An alert of the group that fired unmuted at the call, as an index into [`ALERTS`].
    pub alert: usize,
    pub alert_began_at: Ms,
    /// When Carillon opened the incident that it had open at the call.
    pub open_since: Option<Ms>,
}

impl Incident {
    fn is_open(self, at: Ms) -> bool {
        self.opened_at <= at && self.closed_at.is_none_or(|closed_at| at < closed_at)
    }
}

impl Played<'_> {
    /// The number of the model's calls.
    pub fn calls(&self) -> usize {
        self.incidents(&self.model.deliveries).values().map(Vec::len).sum()
    }

    /// One entry for each missed call and each alert that it was owed for.
    pub fn missed_calls(&self) -> Vec<MissedCall> {
        let all_ours = self.incidents(self.ours);

        let mut missed = Vec::new();
        for (pager, theirs) in self.incidents(&self.model.deliveries) {
            let ours = all_ours.get(&pager).map_or(&[][..], Vec::as_slice);
            let mut model_closed_at = None;
            for incident in theirs {
                missed.extend(self.missed_for(pager, incident.opened_at, model_closed_at, ours));
                model_closed_at = incident.closed_at;
            }
        }
        missed
    }

    /// Holds Carillon's incidents `ours` against the model's call at `at`.
    fn missed_for(&self, pager: Pager, at: Ms, model_closed_at: Option<Ms>, ours: &[Incident]) -> Vec<MissedCall> {
        let deadline = at + LATENESS_MAX;
        if deadline > self.timeline.end {
            return Vec::new();
        }

        let open_since = ours.iter().find(|incident| incident.is_open(at)).map(|incident| incident.opened_at);
        if open_since > model_closed_at {
            return Vec::new();
        }

        let mut missed = Vec::new();
        for alert in self.alerts_of(pager) {
            let Some(alert_began_at) = self.unmuted_firing_began_at(alert, at) else { continue };
            let has_called = ours.iter().any(|incident| (alert_began_at..=deadline).contains(&incident.opened_at));
            if !has_called {
                missed.push(MissedCall { pager, at, model_closed_at, alert, alert_began_at, open_since });
            }
        }
        missed
    }

    /// When the alert began, if it fires at `at` and nothing mutes it.
    fn unmuted_firing_began_at(&self, alert: usize, at: Ms) -> Option<Ms> {
        if !self.view(alert, at).fires_unmuted() {
            return None;
        }

        let before = self.model.views.range(..=at).rev();
        let (first_seen, _) = before.take_while(|(_, views)| views[alert].is_firing()).last().unzip();
        let began_at = first_seen.map_or(at, |seen| *seen).saturating_sub(BEAT);

        let flap = self.timeline.steps.iter().rfind(|(when, step)| *when <= at && *step == Step::Flap(alert));
        Some(flap.map_or(began_at, |(flapped_at, _)| began_at.max(*flapped_at)))
    }

    /// The model's alert at the end of the beat that contains `at`. Steps are taken at a beat's start.
    pub fn view(&self, alert: usize, at: Ms) -> View {
        self.model.views.range(at + 1..).next().map(|(_, views)| views[alert]).unwrap_or_default()
    }

    pub fn alerts_of(&self, pager: Pager) -> impl Iterator<Item = usize> {
        (0..ALERTS.len()).filter(move |alert| self.life.team_of(ALERTS[*alert]) == pager.team)
    }

    pub fn pager_of(&self, message: &Delivery) -> Pager {
        Pager { integration: message.integration(), team: self.life.team_of(ALERTS[message.alerts[0].alert.0]) }
    }

    /// The incidents of each pager, in the order of time. A chat that takes no ends is no pager.
    pub fn incidents(&self, messages: &[Delivery]) -> BTreeMap<Pager, Vec<Incident>> {
        let mut all = BTreeMap::<Pager, Vec<Incident>>::new();
        for message in messages {
            if message.integration() != 0 && !self.life.has(Setting::ChatTakesEnds) {
                continue;
            }

            let incidents = all.entry(self.pager_of(message)).or_default();
            let fires = message.alerts.iter().any(|said| said.fires);
            match incidents.last_mut().filter(|last| last.closed_at.is_none()) {
                Some(open) if !fires => open.closed_at = Some(message.sent),
                None if fires => incidents.push(Incident { opened_at: message.sent, closed_at: None }),
                _ => {}
            }
        }
        all
    }
}

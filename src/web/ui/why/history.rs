//! The last 24 hours of one alert as a strip, from the decision log. Pure.

use std::collections::HashMap;

use chrono::TimeDelta;

use crate::{
    alert::Fingerprint,
    base::clock::Time,
    history::decision_log::{Decision, Outcome, Page, Status},
    web::ui::{html::count, times::LocalTime},
};

pub const PERIOD: TimeDelta = TimeDelta::hours(24);
/// Half hours in [`PERIOD`].
pub const SLOTS: usize = 48;

/// One half hour. A slot shows the greatest state that applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Slot {
    /// Before the decisions that were read.
    Unknown,
    NotFiring,
    Firing,
    Suppressed,
    Notified,
    Failed,
}

/// For `history.html`.
pub struct History {
    pub summary: String,
    /// Oldest first, each with the time at which it begins.
    pub slots: Vec<(Slot, String)>,
    /// The states that occur.
    pub legend: Vec<Slot>,
}

impl Slot {
    pub fn class(&self) -> &'static str {
        match self {
            Slot::Unknown => "h-unknown",
            Slot::NotFiring => "h-none",
            Slot::Firing => "h-firing",
            Slot::Suppressed => "h-suppressed",
            Slot::Notified => "h-notified",
            Slot::Failed => "h-failed",
        }
    }

    pub fn text(&self) -> &'static str {
        match self {
            Slot::Unknown => "no record",
            Slot::NotFiring => "not seen firing",
            Slot::Firing => "firing",
            Slot::Suppressed => "suppressed",
            Slot::Notified => "notified",
            Slot::Failed => "not delivered",
        }
    }
}

/// The half hour that contains `at`. Times outside of the period get the first or the last one.
pub fn slot_of(now: Time, at: Time) -> usize {
    (SLOTS - 1).saturating_sub(usize::try_from((now - at).num_minutes() / 30).unwrap_or(0))
}

impl History {
    /// `firing_since` is the start of the alert if it fires now.
    pub fn of(time: &LocalTime, alert: Fingerprint, firing_since: Option<Time>, found: &Page) -> Self {
        let (now, start) = (time.now, time.now - PERIOD);
        let mut slots = [Slot::Unknown; SLOTS];
        let mut mark = |from: Time, to: Time, state: Slot| {
            let covered = slots.get_mut(slot_of(now, from)..=slot_of(now, to)).unwrap_or_default();
            covered.iter_mut().for_each(|slot| *slot = state.max(*slot));
        };
        let recorded_from = match found.next {
            Some(_) => found.decisions.last().map(|oldest| oldest.at),
            None => found.nodes.iter().filter_map(|node| node.oldest).min(),
        };
        let since = recorded_from.unwrap_or(now).max(start);
        mark(since, now, Slot::NotFiring);
        if let Some(from) = firing_since {
            mark(from, now, Slot::Firing);
        }
        // Each node and group sees the same firings at its own times, so they are counted apart.
        let mut firings: HashMap<_, (bool, usize)> = HashMap::new();
        let mut notifications = 0;
        for decision in found.decisions.iter().rev().filter(|decision| decision.last >= start) {
            let Some(state) = state_in(decision, alert) else { continue };
            mark(decision.at, decision.last, state);
            notifications += usize::from(state == Slot::Notified);
            let (was_firing, n) = firings.entry((&decision.node, &decision.group.key)).or_default();
            let is_firing = state != Slot::NotFiring;
            *n += usize::from((is_firing && !*was_firing) || *n == 0);
            *was_firing = is_firing;
        }
        let fires_now = firing_since.is_some();
        let fired = firings.values().map(|(was_firing, n)| n + usize::from(fires_now && !was_firing)).max();
        let fired = match fired.unwrap_or(usize::from(fires_now)) {
            0 => "Not seen firing".to_owned(),
            1 => "Fired once".to_owned(),
            n => format!("Fired {n} times"),
        };
        let notifications = count(notifications, "notification", "notifications");
        let since = firing_since.map_or(since, |from| since.min(from.max(start)));
        let mut legend = slots.to_vec();
        legend.sort_unstable();
        legend.dedup();
        let begins = (0..).map(|index| time.local(start + TimeDelta::minutes(30 * index)).format("%H:%M").to_string());
        History {
            summary: format!("{fired} since {}; {notifications} recorded.", time.short(since).text()),
            slots: slots.into_iter().zip(begins).collect(),
            legend,
        }
    }
}

/// `None` if the decision does not list the alert.
fn state_in(decision: &Decision, alert: Fingerprint) -> Option<Slot> {
    let listed = decision.alerts.iter().find(|listed| listed.fingerprint == alert)?;
    Some(match decision.outcome {
        _ if listed.status == Status::Resolved => Slot::NotFiring,
        Outcome::Notified if listed.notified => Slot::Notified,
        Outcome::Failed if listed.notified => Slot::Failed,
        _ if listed.muted.is_some() => Slot::Suppressed,
        _ => Slot::Firing,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::decision_log::{Answered, NodeAnswer},
        web::ui::testing::{decision, noon},
    };

    #[test]
    fn the_strip_shows_each_firing_and_what_became_of_it() {
        let mut decisions = vec![
            decision(Outcome::Failed, 50, 0),
            decision(Outcome::Notified, 130, 130),
            decision(Outcome::Muted, 200, 160),
            decision(Outcome::NotDue, 260, 215),
            decision(Outcome::Notified, 265, 265),
        ];
        decisions[1].alerts[0].status = Status::Resolved;
        let alert = decisions[0].alerts[0].fingerprint;
        let oldest = Some(noon() - TimeDelta::minutes(290));
        let nodes = vec![NodeAnswer { node: "".into(), state: Answered::Yes, oldest, newest: None }];
        let history = History::of(&LocalTime::new(noon(), None), alert, None, &Page { decisions, next: None, nodes });
        assert_eq!(history.summary, "Fired 2 times since 07:10; 1 notification recorded.");
        let strip: String = history.slots.iter().map(|(slot, _)| char::from(b"?.fsNX"[*slot as usize])).collect();
        assert_eq!(strip, "?".repeat(38) + ".Nfss...XX");
    }
}

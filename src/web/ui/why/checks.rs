//! What the recorded flushes and attempts have found of one alert. These are the only evidence of why it was not sent.

use std::{collections::BTreeMap, mem::discriminant, sync::Arc};

use crate::{
    base::clock::Time,
    history::{
        account::{Firing, Past},
        decision_log::{Alert, Decision, Muted, Outcome, Slot, Status, Why},
    },
};

/// The newest starts of the alert whose checks are kept. The senders of a pair give one firing several.
const STARTS_MAX: usize = 2_000;

pub struct Check {
    pub at: Time,
    pub receiver: Arc<str>,
    /// `None` for all of the receiver.
    pub integration: Option<Slot>,
    pub group_key: Arc<str>,
    pub found: Found,
}

pub enum Found {
    Failed(String),
    GivenUp,
    Muted(Arc<Muted>),
    Interrupted,
    BackOff,
    LeftToPeer,
    NothingDue,
    /// It fired, and nothing was decided against it.
    Firing,
    Ended {
        /// Since when a message of the group had been due.
        due_since: Option<Time>,
    },
    /// Its end was only written to the log, because `send_resolved` was off.
    EndNoted,
}

/// By the start of the firing. Of checks that found the same for the same integration, one is kept.
#[derive(Default)]
pub struct Checks(BTreeMap<Time, Vec<Check>>);

impl Checks {
    /// Takes decisions in any order. `alert` is one of the decision's.
    pub fn add(&mut self, decision: &Decision, alert: &Alert) {
        let check = Check {
            at: decision.at,
            receiver: Arc::clone(&decision.receiver),
            integration: decision.integration.clone(),
            group_key: Arc::clone(&decision.group.key),
            found: Found::of(decision, alert),
        };

        let known = self.0.entry(alert.starts_at.unwrap_or(decision.at)).or_default();
        match known.iter_mut().find(|known| known.is_like(&check)) {
            Some(known) if check.says_more_than(known) => *known = check,
            Some(_) => {}
            None => known.push(check),
        }

        if self.0.len() > STARTS_MAX {
            self.0.pop_first();
        }
    }

    /// Oldest first.
    pub fn of(&self, past: &Past, firing: &Firing) -> Vec<&Check> {
        let starts = self.0.range(firing.start..).take_while(|(start, _)| past.firing_at(**start) == Some(firing));
        let mut checks: Vec<&Check> = starts.flat_map(|(_, checks)| checks).collect();
        checks.sort_by_key(|check| check.at);
        checks
    }
}

impl Check {
    pub fn concerns(&self, receiver: &str, integration: Option<&Slot>) -> bool {
        *self.receiver == *receiver && (self.integration.is_none() || self.integration.as_ref() == integration)
    }

    pub fn saw_end(&self) -> bool {
        matches!(self.found, Found::Ended { .. } | Found::EndNoted)
    }

    fn is_like(&self, other: &Check) -> bool {
        discriminant(&self.found) == discriminant(&other.found)
            && self.receiver == other.receiver
            && self.integration == other.integration
            && self.group_key == other.group_key
    }

    /// The checks on both sides of the end say most.
    fn says_more_than(&self, other: &Check) -> bool {
        if self.saw_end() { self.at < other.at } else { self.at > other.at }
    }
}

impl Found {
    fn of(decision: &Decision, alert: &Alert) -> Self {
        if decision.why == Why::NeverDelivered {
            return Found::GivenUp;
        }

        // The record has the alert as it was when the request ended.
        let fires = alert.status == Status::Firing;
        if let Some(attempt) = &decision.attempt
            && decision.outcome == Outcome::Failed
            && alert.notified
            && (fires || alert.ends_at > Some(attempt.sent))
        {
            return Found::Failed(attempt.error.as_deref().unwrap_or("no answer").to_owned());
        }

        if !fires {
            return match decision.outcome {
                Outcome::LoggedOnly => Found::EndNoted,
                Outcome::NotDue | Outcome::Muted if decision.why != Why::NoLongerDue => {
                    Found::Ended { due_since: None }
                }
                _ if decision.is_witnessed() => Found::Ended { due_since: None },
                _ => Found::Ended { due_since: decision.tick },
            };
        }

        if let Some(by) = &alert.muted {
            return Found::Muted(Arc::clone(by));
        }
        match decision.why {
            Why::ProgramEnds => Found::Interrupted,
            Why::BackOff => Found::BackOff,
            Why::EarlierPosition | Why::Claimed => Found::LeftToPeer,
            Why::NothingNew if decision.outcome == Outcome::NotDue => Found::NothingDue,
            _ => Found::Firing,
        }
    }
}

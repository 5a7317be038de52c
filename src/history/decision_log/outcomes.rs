//! Writes the outcomes of firings to the decision log.

use super::{Decisions, Fact, SharedOutcome, files::Share};
use crate::alert::Entry;

/// A callback that returns the outcomes so far of an alert's current firing, which its groups have not recorded.
pub type OutcomesOf = Box<dyn Fn(&Entry) -> Vec<SharedOutcome> + Send + Sync>;

impl Decisions {
    /// Sets the function that gives a question the outcomes of running firings. Only the first call has an effect.
    pub fn set_present_outcomes(&self, present: OutcomesOf) {
        if let Some(inner) = &self.0 {
            let _ = inner.present_outcomes.set(present);
        }
    }

    /// Whether outcomes are written. They are not if the log is off or diverted.
    #[must_use]
    pub fn takes_outcomes(&self) -> bool {
        self.0.as_ref().is_some_and(|inner| inner.sink.get().is_none())
    }

    pub fn record_outcomes(&self, outcomes: Vec<SharedOutcome>) {
        if let Some(inner) = self.0.as_ref().filter(|_| !outcomes.is_empty()) {
            inner.push_fact(Share::Outcomes, inner.clock.now(), &Fact::Outcomes(outcomes));
        }
    }
}

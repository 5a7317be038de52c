//! The outcome of each firing of an alert for each integration: when it was delivered, or why it was not.
//! It only words the outcomes of the history.

use std::sync::Arc;

use super::{
    checks::Checks,
    decision_text::{CUT_BY, addressed, muted_by},
};
use crate::{
    alert::Alert,
    base::clock::{Time, delta},
    config::Config,
    history::{
        decision_log::{Answered, Slot, Standing},
        merged::{AlertTimeline, Firing, Gap, JoinedOutcome, MergedHistory, Notified, Target},
    },
    web::ui::{
        context::Context,
        html::{Html, Shown, cut, html},
        snapshot::failing::plain_error,
        times::length,
    },
};

/// The maximum number of firings that are explained. The newest ones are chosen.
const FIRINGS_MAX: usize = 200;

/// A receiver and one of its integrations. The integration is `None` if the receiver has none.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Addressee {
    pub receiver: Arc<str>,
    pub integration: Option<Slot>,
}

pub struct WordedOutcome {
    pub firing: Firing,
    pub to: Addressee,
    pub standing: Standing,
    /// The time of the first delivery, or the reason why there was none.
    pub result: Result<Time, Html>,
}

impl Addressee {
    pub fn new(receiver: &Arc<str>, kind: &str, index: usize) -> Self {
        let slot = Slot { kind: kind.into(), index: u32::try_from(index).unwrap_or(u32::MAX) };
        Addressee { receiver: Arc::clone(receiver), integration: Some(slot) }
    }

    pub fn got(&self, sent: &Notified) -> bool {
        self.is(&sent.target)
    }

    pub fn is(&self, target: &Target) -> bool {
        target.receiver == self.receiver && Some(&target.integration) == self.integration.as_ref()
    }

    /// Returns the integration as `webhook[0]`, for the JSON output. Empty if there is no integration.
    pub fn slot(&self) -> String {
        self.integration.as_ref().map(ToString::to_string).unwrap_or_default()
    }

    pub fn name(&self, config: &Config) -> Html {
        addressed(config, &self.receiver, self.integration.as_ref())
    }
}

/// Adds `alert` to `history` if no log has a firing of it, as when they are switched off. `is_over` says whether the alert
/// has stopped firing.
pub fn add_present(history: &mut MergedHistory, alert: &Alert, is_over: bool) {
    // A log tells an end with its own start from two ends without one, which a merge makes look alike.
    let is_log_off = history.gaps.iter().any(|gap| matches!(gap, Gap::Node(_, Answered::Off)));
    let has_fired = alert.has_fired() || (is_log_off && Some(alert.starts_at) < alert.ends_at);
    let timeline = history.alerts.entry(alert.fingerprint()).or_insert_with(|| AlertTimeline::of(alert.labels.clone()));
    if timeline.firings.is_empty() && has_fired {
        timeline.firings.push(Firing {
            start: alert.shown_start().min(alert.accepted_at),
            end: alert.ends_at.filter(|_| is_over),
            learned: alert.accepted_at,
            last_seen: alert.updated_at,
            is_running: !is_over,
            is_exact: true,
            is_recorded: false,
            is_chosen: true,
            has_expired: is_over && !alert.explicit,
        });
    }
}

/// The recorded history of one alert, with what is needed to explain it.
pub struct Record<'a> {
    pub cx: &'a Context<'a>,
    pub history: &'a MergedHistory,
    pub timeline: &'a AlertTimeline,
    pub checks: &'a Checks,
}

impl Record<'_> {
    pub fn newest_firings(&self) -> &[Firing] {
        let firings = &self.timeline.firings;
        &firings[firings.len().saturating_sub(FIRINGS_MAX)..]
    }

    /// Returns the known outcome of each firing for each integration, oldest first.
    pub fn outcomes(&self) -> Vec<WordedOutcome> {
        self.newest_firings().iter().flat_map(|firing| self.outcomes_of(firing)).collect()
    }

    pub fn outcomes_of(&self, firing: &Firing) -> Vec<WordedOutcome> {
        let worded = |outcome: &JoinedOutcome| {
            let record = &outcome.record;
            Some(WordedOutcome {
                firing: *firing,
                to: Addressee { receiver: Arc::clone(&record.receiver), integration: record.integration.clone() },
                standing: record.standing.clone(),
                result: match outcome.message() {
                    Some(message) => Ok(message.at),
                    None => Err(self.reason(firing, outcome)?),
                },
            })
        };
        self.history.outcomes_of(self.timeline, firing).filter_map(worded).collect()
    }

    /// Whether this node's current configuration was in force during all of `firing`.
    pub fn had_this_config(&self, firing: &Firing) -> bool {
        self.cx.loaded_at() <= firing.learned
    }

    /// Returns the notifications that included `firing` as firing, oldest first.
    pub fn notifications(&self, firing: &Firing) -> impl Iterator<Item = &Notified> {
        let all = &self.history.notifications;
        let start_of = |sent: &Notified| self.timeline.firing_at(sent.at).map(|its| its.start);
        let from = all.partition_point(|sent| start_of(sent) < Some(firing.start));
        let until = all.partition_point(|sent| start_of(sent) <= Some(firing.start));

        all.iter().take(until).skip(from).filter(|sent| !sent.firing.is_empty())
    }

    /// Says why no message had `firing`. Returns `None` if one had it, but its time is not recorded.
    fn reason(&self, firing: &Firing, outcome: &JoinedOutcome) -> Option<Html> {
        let lost_from = || self.cx.request.time.clock(outcome.lost_from.unwrap_or(outcome.record.at));
        Some(match outcome.standing() {
            Standing::Unflushed(_) if self.history.was_posted_as_over(firing) => {
                html!("it was already over when it was first posted")
            }
            Standing::Unflushed(timer) => {
                let (key, value) = timer.setting();
                html!("it ended within {} ({}), before its group was flushed", key, length(delta(value)))
            }
            Standing::NoIntegration => html!("the receiver has no integration, and so notifies nobody"),
            Standing::Muted(by) => {
                let (_, by) = muted_by(self.cx, self.history, &self.timeline.labels, by, outcome.record.at);
                html!("it was suppressed{}", by)
            }
            Standing::Due => html!("a message was due at {}, and did not get through", lost_from()),
            Standing::Open => html!("the receiver still had it as firing, from an earlier message"),
            Standing::Failed(error) => html!("the delivery failed: {}", Shown(&cut(&plain_error(error), 200))),
            Standing::Cut => html!("it was cut from the message at {}, by {}", lost_from(), CUT_BY),
            Standing::Unknown | Standing::Logged | Standing::Sent => return None,
        })
    }
}

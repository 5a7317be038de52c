//! The outcome of each firing of an alert for each integration: when it was delivered, or why it was not.
//!
//! Receivers and reasons come from the decision logs. The current configuration is used only for a firing that began
//! after it was loaded. A *check* is what one recorded flush or attempt found (see `checks`).

use std::{collections::BTreeSet, sync::Arc};

use chrono::TimeDelta;

use super::{
    checks::{Check, Checks, Found},
    decision_text::{CUT_BY, addressed, muted_by},
};
use crate::{
    alert::Alert,
    base::clock::{Time, delta},
    config::{Config, Route},
    history::{
        decision_log::{Answered, Slot},
        merged::{AlertTimeline, Firing, Gap, MergedHistory, Notified, Target},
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

/// A receiver and one of its integrations. The integration is `None` if the decision was for the whole receiver, as
/// when an entire group is muted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Addressee {
    pub receiver: Arc<str>,
    pub integration: Option<Slot>,
}

pub struct FiringOutcome {
    pub firing: Firing,
    pub to: Addressee,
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
            reaches_nobody: false,
        });
    }
}

/// The recorded history of one alert, with what is needed to explain it.
pub struct Record<'a> {
    pub cx: &'a Context<'a>,
    pub history: &'a MergedHistory,
    pub timeline: &'a AlertTimeline,
    pub checks: &'a Checks,
    /// The routes that the alert matches under the current configuration.
    pub routes: &'a [Arc<Route>],
    /// The unfinished deliveries of the alert's groups, each with the time since which it has been outstanding. They
    /// are needed because the decision log records a delivery only once an attempt has ended.
    pub under_way: Vec<(Addressee, Time)>,
}

impl Record<'_> {
    /// Returns the outcome of each firing for each integration, oldest first. A firing that has not ended has outcomes
    /// only for the integrations that were sent a notification for it.
    pub fn outcomes(&self) -> Vec<FiringOutcome> {
        let firings = &self.timeline.firings;
        let mut outcomes = Vec::new();
        for (index, firing) in firings.iter().enumerate().skip(firings.len().saturating_sub(FIRINGS_MAX)) {
            let end = firing.end.or(firings.get(index + 1).map(|next| next.start));
            let checks = self.checks.of(self.timeline, firing);

            for to in self.addressees(firing, &checks) {
                let mut its_checks = checks.clone();
                its_checks.retain(|check| check.concerns(&to.receiver, to.integration.as_ref()));

                let unsent = || end.map(|end| Err(self.reason(firing, end, &to, &its_checks)));
                if let Some(result) = self.delivery(firing, &to).or_else(unsent) {
                    outcomes.push(FiringOutcome { firing: *firing, to, result });
                }
            }
        }
        outcomes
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

    fn addressees(&self, firing: &Firing, checks: &[&Check]) -> BTreeSet<Addressee> {
        let checked = checks.iter().map(|check| (&check.receiver, check.integration.clone()));
        let notified =
            self.notifications(firing).map(|sent| (&sent.target.receiver, Some(sent.target.integration.clone())));
        let mut all: BTreeSet<Addressee> = checked
            .chain(notified)
            .map(|(receiver, integration)| Addressee { receiver: Arc::clone(receiver), integration })
            .collect();

        if self.had_this_config(firing) {
            for receiver in self.routes.iter().filter_map(|route| self.cx.config.receiver(&route.receiver)) {
                all.remove(&Addressee { receiver: Arc::clone(&receiver.name), integration: None });
                all.extend(receiver.integrations.iter().map(|one| Addressee::new(&receiver.name, one.kind, one.index)));
            }
        } else {
            all.retain(|to| self.needs_own_outcome(firing, to, checks));
        }
        all
    }

    /// Whether the Why page lists a separate outcome of `firing` for `to`, which is a receiver or one of its
    /// integrations.
    ///
    /// Sometimes only the receiver can be listed. The log names no integrations while a receiver is muted as a whole.
    /// And an integration that is first logged after the alert resolved may not have existed during the firing.
    fn needs_own_outcome(&self, firing: &Firing, to: &Addressee, checks: &[&Check]) -> bool {
        let its_checks = || checks.iter().filter(|check| check.receiver == to.receiver);
        let was_all_muted = its_checks().any(|check| check.integration.is_none() && !check.saw_end());

        if to.integration.is_none() {
            let is_notified = self.notifications(firing).any(|sent| sent.target.receiver == to.receiver);
            return !is_notified && (was_all_muted || its_checks().all(|check| check.integration.is_none()));
        }

        let saw_firing = its_checks().any(|check| check.integration == to.integration && !check.saw_end());
        !was_all_muted || saw_firing || self.notifications(firing).any(|sent| to.got(sent))
    }

    /// Returns when `firing` was first delivered to `to`, or an error text if it was cut from every notification.
    /// Returns `None` if no notification was sent for it.
    fn delivery(&self, firing: &Firing, to: &Addressee) -> Option<Result<Time, Html>> {
        let notifications = || self.notifications(firing).filter(|sent| to.got(sent));
        if let Some(whole) = notifications().find(|sent| sent.cut.is_empty()) {
            return Some(Ok(whole.at));
        }

        let at = self.cx.request.time.clock(notifications().last()?.at);
        Some(Err(html!("it was cut from the message at {}, by {}", at, CUT_BY)))
    }

    fn reason(&self, firing: &Firing, end: Time, to: &Addressee, checks: &[&Check]) -> Html {
        // The last check that found a cause decides. Failures rank highest, because the waits after a failure are not a
        // cause of their own.
        let mut ranked = checks.to_vec();
        ranked.sort_by_key(|check| match check.found {
            Found::Failed(_) => 2,
            Found::GivenUp => 1,
            _ => 0,
        });
        if let Some(cause) = ranked.iter().rev().find_map(|check| self.cause(firing, to, check)) {
            return cause;
        }

        if let Some(since) = self.busy_since(to, checks).filter(|since| *since < end) {
            let since = self.cx.request.time.clock(since);
            return html!("it ended while a message of its group, due since {}, had not got through", since);
        }
        self.unchecked(firing, end, to, checks)
    }

    fn cause(&self, firing: &Firing, to: &Addressee, check: &Check) -> Option<Html> {
        let time = &self.cx.request.time;
        Some(match &check.found {
            Found::Failed(error) => html!("the delivery failed: {}", Shown(&cut(&plain_error(error), 200))),
            Found::GivenUp => html!("it ended before the receiver accepted it"),
            Found::Muted(by) => {
                html!("it was suppressed{}", muted_by(self.cx, self.history, &self.timeline.labels, by, check.at).1)
            }
            Found::Interrupted => html!("the node was stopped at {}, before it had an answer", time.clock(check.at)),
            Found::BackOff => html!("it waited for the receiver’s back-off or rate limit"),
            Found::LeftToPeer => html!("it was left to another node"),
            Found::NothingDue => match self.still_open(firing, to, check) {
                Some(at) => html!("the receiver still had it as firing, from the message at {}", time.clock(at)),
                None => html!("no message was due at {}, and the reason is not recorded", time.clock(check.at)),
            },
            Found::Firing | Found::Ended { .. } | Found::EndNoted => return None,
        })
    }

    /// Checks whether the integration `to` still believed that the alert was firing from an earlier time when `firing`
    /// began. If so, returns when it was notified of that earlier firing. It believed so if the group's last
    /// notification about the alert reported it as firing, and no resolution has been logged since.
    fn still_open(&self, firing: &Firing, to: &Addressee, check: &Check) -> Option<Time> {
        let is_earlier =
            |sent: &&Notified| sent.at < firing.start && to.got(sent) && sent.target.group_key == check.group_key;
        let last = self.history.notifications.iter().rfind(is_earlier)?;

        let checks = self.checks.of(self.timeline, self.timeline.firing_at(last.at)?);
        let is_noted = checks.iter().any(|check| {
            matches!(check.found, Found::EndNoted) && check.concerns(&to.receiver, to.integration.as_ref())
        });
        (!last.firing.is_empty() && last.cut.is_empty() && !is_noted).then_some(last.at)
    }

    /// If a notification to the integration `to` was still undelivered when the alert resolved, returns since when. The
    /// time comes from the first logged flush or attempt in `checks` that saw the alert resolved. Failing that, it
    /// comes from the delivery that is still running.
    fn busy_since(&self, to: &Addressee, checks: &[&Check]) -> Option<Time> {
        match checks.iter().find(|check| check.saw_end()).map(|check| &check.found) {
            Some(Found::Ended { due_since }) => *due_since,
            Some(_) => None,
            None => self.under_way.iter().find(|(other, _)| other == to).map(|(_, since)| *since),
        }
    }

    /// Returns the best available reason why `to` was not notified of `firing`, which ended at `end`. It is the
    /// fallback for when no recorded flush or attempt shows a cause.
    fn unchecked(&self, firing: &Firing, end: Time, to: &Addressee, checks: &[&Check]) -> Html {
        if !self.cx.decisions().is_on() {
            return html!("this node keeps no record");
        }
        if self.history.gaps.iter().any(|gap| matches!(gap, Gap::Unlisted | Gap::TooLarge)) {
            return html!("the record is incomplete");
        }
        if !checks.iter().all(|check| check.saw_end()) {
            return html!("the reason is not recorded");
        }

        let all = self.checks.of(self.timeline, firing);
        let was_checked_for_others = all.iter().any(|check| check.receiver == to.receiver && !check.saw_end());
        if !was_checked_for_others && let Some((wait, interval)) = self.timers(firing, end, to) {
            return html!(
                "it ended before its group was flushed, which takes group_wait ({}) in a new group, and up to \
                 group_interval ({}) in a running one",
                length(wait),
                length(interval)
            );
        }
        match checks.first() {
            Some(first) => {
                html!("it had ended by the first flush on record, at {}", self.cx.request.time.clock(first.at))
            }
            None => html!("the reason is not recorded"),
        }
    }

    /// Returns the route's `group_wait` and `group_interval` if they explain why `firing` was not notified: it ended
    /// before any flush. Both are returned because the log does not say which timer ran. Returns `None` if the route
    /// may have had other values then, or if the history is incomplete.
    fn timers(&self, firing: &Firing, end: Time, to: &Addressee) -> Option<(TimeDelta, TimeDelta)> {
        let routes = self.routes.iter().filter(|route| route.receiver == to.receiver);
        let mut timers = routes.map(|route| (delta(route.group_wait), delta(route.group_interval)));
        let (wait, interval) = timers.next()?;
        let were_in_force = self.had_this_config(firing) && timers.all(|other| other == (wait, interval));

        let is_whole = self.history.from <= firing.learned && self.history.has_all_of(firing);
        // A timer may be a little late.
        let is_short = end - firing.learned <= wait.max(interval) + TimeDelta::seconds(1);

        (were_in_force && is_whole && is_short).then_some((wait, interval))
    }
}

//! Joins the outcomes that nodes and groups have recorded, to one for each firing and integration. Pure.
//!
//! Why, Timeline, Report and the shift all word these, and none of them concludes anything from a record's absence.

use std::sync::Arc;

use super::{AlertTimeline, Firing, MergedHistory, Notified};
use crate::{
    alert::Fingerprint,
    base::{
        clock::{Time, delta},
        durations::{CLOCK_ERROR, EPISODE_MIN, NETWORK_DELAY},
    },
    history::decision_log::{FiringOutcome, Scope, Slot, Standing},
};

/// What became of one firing at one integration.
#[derive(Debug)]
pub struct JoinedOutcome {
    /// The start of the firing.
    pub(super) firing: Time,
    /// The record with the greatest weight.
    pub record: Arc<FiringOutcome>,
    /// When the firing was first due, failed or cut.
    pub lost_from: Option<Time>,
    sent: Option<Message>,
    logged: Option<Message>,
    was_cut: bool,
    /// A lack counts only if some record shows that it lasted to the end.
    is_final: bool,
}

/// The earliest recorded message with a firing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Message {
    pub at: Time,
    pub may_be_repeat: bool,
}

impl JoinedOutcome {
    fn of(firing: Time, record: &Arc<FiringOutcome>) -> Self {
        let record = Arc::clone(record);
        JoinedOutcome { firing, record, lost_from: None, sent: None, logged: None, was_cut: false, is_final: false }
    }

    fn key(&self) -> (Time, &str, Option<&Slot>) {
        (self.firing, &self.record.receiver, self.record.integration.as_ref())
    }

    #[must_use]
    pub fn standing(&self) -> &Standing {
        &self.record.standing
    }

    /// Returns the earliest recorded message that had the firing. The notification log does not know what was cut.
    #[must_use]
    pub fn message(&self) -> Option<Message> {
        if self.was_cut {
            return self.sent.map(|sent| Message { may_be_repeat: false, ..sent });
        }

        match self.sent.zip(self.logged) {
            Some((sent, logged)) if (sent.at - logged.at).abs() <= CLOCK_ERROR => {
                Some(Message { may_be_repeat: sent.may_be_repeat && logged.may_be_repeat, ..sent })
            }
            _ => self.sent.into_iter().chain(self.logged).min(),
        }
    }

    /// Whether the firing was sent, but it is not known when first.
    pub(super) fn is_undated(&self) -> bool {
        matches!(self.standing(), Standing::Logged | Standing::Sent) && self.message().is_none_or(|it| it.may_be_repeat)
    }

    fn add(&mut self, record: &Arc<FiringOutcome>, firing: &Firing, has_start: bool) {
        let FiringOutcome { standing, at, scope, .. } = &**record;
        self.is_final |= standing.has_it()
            || *standing == Standing::Cut
            || match *scope {
                Scope::Message { .. } => false,
                Scope::Until(until) => firing.end.is_some_and(|end| end - until <= NETWORK_DELAY),
                Scope::SoFar | Scope::Skipped(_) => true,
            };
        self.was_cut |= *standing == Standing::Cut;
        if standing.is_loss() {
            self.lost_from = Some(self.lost_from.map_or(*at, |from| from.min(*at)));
        }

        let earliest = match standing {
            Standing::Sent => Some(&mut self.sent),
            Standing::Logged => Some(&mut self.logged),
            _ => None,
        };
        if let (Some(earliest), Scope::Message { is_first }) = (earliest, *scope) {
            let message = Message { at: *at, may_be_repeat: !(is_first && has_start) };
            *earliest = Some(earliest.map_or(message, |known| known.min(message)));
        }

        if record.weight() > self.record.weight() {
            self.record = Arc::clone(record);
        }
    }
}

impl AlertTimeline {
    /// Adds `record`, which names its firing by the moment `named`. The outcomes are complete from `recorded_from` on.
    pub(super) fn add_outcome(&mut self, named: Time, record: &Arc<FiringOutcome>, recorded_from: Option<Time>) {
        // A stored time has whole microseconds.
        let later = self.firings.partition_point(|it| it.learned.timestamp_micros() <= named.timestamp_micros());
        let indices = if let Scope::Skipped(until) = record.scope {
            later..later + self.firings[later..].iter().take_while(|it| it.end.is_some_and(|end| end <= until)).count()
        } else {
            // The named firing may be one that was not asked for.
            let has_it = |it: &Firing| it.end.is_none() || named - it.last_seen <= NETWORK_DELAY;
            // Or it was sent by a node that is gone, just before the others learned of it.
            let is_next = |it: &Firing| it.learned - named <= NETWORK_DELAY;
            if self.firings[..later].last().is_some_and(has_it) {
                later - 1..later
            } else {
                later..later + usize::from(self.firings.get(later).is_some_and(is_next))
            }
        };

        for index in indices {
            let has_start = recorded_from.is_some_and(|from| from <= self.firings[index].start);
            self.join(index, record, has_start);
        }
    }

    fn join(&mut self, firing: usize, record: &Arc<FiringOutcome>, has_start: bool) {
        let firing = &self.firings[firing];
        let key = (firing.start, &*record.receiver, record.integration.as_ref());
        let index = self.outcomes.binary_search_by(|it| it.key().cmp(&key)).unwrap_or_else(|index| {
            self.outcomes.reserve_exact(usize::from(self.outcomes.is_empty()));
            self.outcomes.insert(index, JoinedOutcome::of(firing.start, record));
            index
        });
        self.outcomes[index].add(record, firing, has_start);
    }

    fn lacks_record_of(&self, firing: usize, sent: &Notified) -> bool {
        let key = (self.firings[firing].start, &*sent.target.receiver, Some(&sent.target.integration));
        let known = self.all_outcomes_of(&self.firings[firing]).iter().find(|it| it.key() == key);
        known.is_none_or(|it| match it.standing() {
            Standing::Unknown => true,
            Standing::Logged => !sent.is_recorded_by_peer,
            _ => !it.is_final,
        })
    }

    fn all_outcomes_of(&self, firing: &Firing) -> &[JoinedOutcome] {
        let later = &self.outcomes[self.outcomes.partition_point(|it| it.firing < firing.start)..];
        &later[..later.partition_point(|it| it.firing == firing.start)]
    }
}

impl MergedHistory {
    /// Returns the outcomes of `firing` that are known. A firing that waits for a flush or for its first attempt has
    /// none yet.
    pub fn outcomes_of<'h>(
        &self,
        timeline: &'h AlertTimeline,
        firing: &Firing,
    ) -> impl Iterator<Item = &'h JoinedOutcome> + Clone + use<'h> {
        let (now, is_running, has_start) = (self.now, firing.is_running, self.has_start_of(firing));
        timeline.all_outcomes_of(firing).iter().filter(move |it| {
            it.is_final
                && match it.standing() {
                    Standing::Unknown => false,
                    Standing::Unflushed(_) => has_start && !is_running,
                    // A message from before the record may have had it.
                    Standing::NoIntegration | Standing::Muted(_) => has_start,
                    Standing::Due => it.lost_from.is_none_or(|from| now - from >= delta(EPISODE_MIN)),
                    _ => true,
                }
        })
    }

    /// Whether `firing` has no outcome only because its first message is on its way.
    #[must_use]
    pub fn is_under_way(&self, timeline: &AlertTimeline, firing: &Firing) -> bool {
        let is_young = |it: &JoinedOutcome| it.lost_from.is_some_and(|from| self.now - from < delta(EPISODE_MIN));
        timeline.all_outcomes_of(firing).iter().any(|it| *it.standing() == Standing::Due && is_young(it))
    }

    /// Whether the record of `firing` says that it was over when it arrived, and some node was there to get it earlier.
    #[must_use]
    pub fn was_posted_as_over(&self, firing: &Firing) -> bool {
        firing.is_recorded && firing.end.is_some_and(|end| end <= firing.learned) && self.has_start_of(firing)
    }

    /// Lets the recorded messages speak where no record of their sender is left, as for those from before an upgrade.
    pub(super) fn add_outcomes_of_messages(&mut self) {
        let mut found: Vec<(Fingerprint, usize, Arc<FiringOutcome>)> = Vec::new();
        for (sent, &alert) in self.notifications.iter().flat_map(|it| it.firing.iter().map(move |alert| (it, alert))) {
            let Some(timeline) = self.alerts.get(&alert) else { continue };
            let index = timeline.firings.partition_point(|it| it.start <= sent.at).checked_sub(1);
            let Some(index) = index.filter(|it| timeline.lacks_record_of(*it, sent)) else { continue };

            let record = FiringOutcome {
                receiver: Arc::clone(&sent.target.receiver),
                integration: Some(sent.target.integration.clone()),
                standing: match (sent.has_cut(alert), sent.is_recorded_by_peer) {
                    (true, _) => Standing::Cut,
                    (false, true) => Standing::Logged,
                    (false, false) => Standing::Sent,
                },
                at: sent.at,
                scope: Scope::Message { is_first: self.from <= timeline.firings[index].start },
            };
            found.push((alert, index, Arc::new(record)));
        }

        for (alert, firing, record) in found {
            if let Some(timeline) = self.alerts.get_mut(&alert) {
                timeline.join(firing, &record, true);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::{
        alert::Labels,
        history::decision_log::{Muted, Timer},
    };

    fn at(second: i64) -> Time {
        Time::UNIX_EPOCH + TimeDelta::seconds(second)
    }

    fn muted() -> Standing {
        Standing::Muted(Arc::new(Muted::Silences(vec!["s".into()])))
    }

    fn unflushed() -> Standing {
        Standing::Unflushed(Timer::GroupWait(std::time::Duration::ZERO))
    }

    const FIRST: Scope = Scope::Message { is_first: true };
    const LATER: Scope = Scope::Message { is_first: false };
    type Told = Option<(Standing, Option<(i64, bool)>)>;

    /// Joins `records`, each with the moment that names its firing, for firings from 10 to 20, 30 to 40 and 50 to 60.
    /// Returns each firing's standing and first message, which have to be the same in either order of the records.
    fn joined(records: &[(i64, Standing, i64, Scope)]) -> [Told; 3] {
        let firing = |start| Firing {
            start: at(start),
            end: Some(at(start + 10)),
            learned: at(start),
            last_seen: at(start + 10),
            is_running: false,
            is_exact: true,
            is_recorded: true,
            is_chosen: true,
            has_expired: false,
        };
        let mut history = MergedHistory { now: at(100), ..MergedHistory::default() };
        history.coverage.outcomes_from = Some(at(0));

        let results = [records.to_vec(), records.iter().rev().cloned().collect()].map(|records| {
            let mut timeline = AlertTimeline::of(Labels::default());
            timeline.firings = [10, 30, 50].map(firing).into();
            for (named, standing, time, scope) in records {
                let record = FiringOutcome { receiver: "r".into(), integration: None, standing, at: at(time), scope };
                timeline.add_outcome(at(named), &Arc::new(record), Some(at(0)));
            }

            [10, 30, 50].map(|start| {
                let outcome = history.outcomes_of(&timeline, &firing(start)).next()?;
                Some((outcome.standing().clone(), outcome.message().map(|it| (it.at.timestamp(), it.may_be_repeat))))
            })
        });
        assert_eq!(results[0], results[1]);
        results[0].clone()
    }

    #[test]
    fn a_lack_counts_only_if_a_record_reaches_the_end_of_the_firing() {
        let failed = (10, Standing::Failed("401".into()), 12, FIRST);
        assert_eq!(joined(&[failed.clone(), (10, muted(), 13, Scope::Until(at(15)))])[0], None);

        let after_a_restart = (17, Standing::Unknown, 25, Scope::Until(at(25)));
        assert_eq!(joined(std::slice::from_ref(&after_a_restart))[0], None);
        assert_eq!(joined(&[failed.clone(), after_a_restart])[0], Some((failed.1, None)));
    }

    #[test]
    fn one_node_that_sent_overrules_those_that_waited_and_the_later_of_a_wait_and_a_mute_wins() {
        let due = |time| (10, Standing::Due, time, Scope::Until(at(25)));
        let mute = (10, muted(), 14, Scope::Until(at(25)));
        assert_eq!(joined(&[due(12), (11, Standing::Sent, 13, FIRST)])[0], Some((Standing::Sent, Some((13, false)))));
        assert_eq!(joined(&[due(12), mute.clone()])[0], Some((muted(), None)));
        assert_eq!(joined(&[due(16), mute])[0], Some((Standing::Due, None)));
    }

    #[test]
    fn a_message_in_the_log_does_not_count_for_an_alert_that_its_sender_has_cut() {
        let cut = [(10, Standing::Cut, 12, FIRST), (12, Standing::Logged, 12, FIRST)];
        assert_eq!(joined(&cut)[0], Some((Standing::Cut, None)));

        let later = [&cut[..], &[(10, Standing::Sent, 18, LATER)]].concat();
        assert_eq!(joined(&later)[0], Some((Standing::Sent, Some((18, false)))));
    }

    #[test]
    fn a_message_that_a_restarted_node_finds_in_the_log_may_be_a_repeat() {
        let found = (16, Standing::Logged, 16, LATER);
        assert_eq!(joined(std::slice::from_ref(&found))[0], Some((Standing::Logged, Some((16, true)))));
        assert_eq!(joined(&[found, (10, Standing::Sent, 12, FIRST)])[0], Some((Standing::Sent, Some((12, false)))));
    }

    #[test]
    fn a_record_is_only_about_the_firings_that_it_names() {
        let skipped = (10, unflushed(), 55, Scope::Skipped(at(50) + TimeDelta::milliseconds(5)));
        assert_eq!(joined(&[skipped]), [None, Some((unflushed(), None)), None]);

        let of_others = [5, 25, 70].map(|named| (named, Standing::Sent, named, FIRST));
        assert_eq!(joined(&of_others), [None, None, None]);
    }
}

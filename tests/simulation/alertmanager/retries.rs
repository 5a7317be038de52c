//! The requests of one flush to one integration. Alertmanager repeats the same message with a growing back-off, until
//! the flush's time is over. With [`CurrentContent`], each retry looks at the group anew.

use std::{collections::BTreeSet, sync::Arc};

use tokio::time::sleep;

use super::{
    Alert, Alertmanager,
    Difference::{CurrentContent, Retry429, ShortBackOff},
    Message, Refusal,
    dedup::{Attempt, Due, REPEAT},
    flush::{Batch, Flush},
};
use crate::{
    receiver::duration,
    scenario::{Ms, SECOND},
};

const BACK_OFF_FIRST: Ms = 500;
const BACK_OFF_MAX: Ms = 60 * SECOND;
/// For [`CurrentContent`]: how soon suspended retries notice that the mute has ended.
const MUTE_CHECK: Ms = 500;

impl Alertmanager {
    /// Sends until the receiver has accepted all that the flush found due, or refuses for good.
    pub(super) async fn notify(&self, flush: &Flush<'_>, index: usize, batch: Batch, muted: &BTreeSet<u64>) -> bool {
        let mut due = self.dedup(flush, index, batch, Attempt::First);
        let Some(Due { reason, batch: found }) = due.clone() else { return true };

        let mut has_undelivered_repeat = reason == REPEAT;
        let mut has_sent_firing = false;
        let mut back_off = BACK_OFF_FIRST;
        let mut was_suspended = false;
        let mut is_early = false;
        let mut has_refused_early = false;
        let mut suspended = BTreeSet::new();

        loop {
            if let Some(Due { reason, batch }) = &due {
                match self.attempt(flush, index, reason, batch, back_off).await {
                    Ok(()) => {
                        self.log(flush, index, batch);
                        has_undelivered_repeat = false;
                        has_sent_firing = batch.iter().any(|(_, fires)| *fires);
                        due = None;
                    }
                    Err(refusal) if !refusal.retry && is_early => {
                        has_refused_early = true;
                        due = None;
                    }
                    Err(refusal) if !refusal.retry => return false,
                    Err(_) => back_off = (back_off * 3 / 2).min(BACK_OFF_MAX),
                }
            }

            if due.is_none() {
                if !self.differences.has(CurrentContent)
                    || !self.is_suspended(flush, index, &found, has_undelivered_repeat)
                {
                    return true;
                }
                sleep(duration(MUTE_CHECK)).await;
            }

            if self.differences.has(CurrentContent) {
                self.forget_muted_ends(flush, index, &mut suspended);
                let current = self.current_batch(flush, index, muted);
                due = self.dedup(flush, index, current, Attempt::Retry);
                // Once the flush has its message, later changes wait for the next one.
                due.take_if(|due| has_sent_firing && !self.has_change_before(flush, index, &due.batch));

                let is_suspended = self.is_suspended(flush, index, &found, has_undelivered_repeat);
                is_early = (is_suspended || was_suspended)
                    && due.as_ref().is_some_and(|due| self.has_only_later_changes(flush, index, &found, &due.batch));
                if is_early {
                    due.take_if(|due| {
                        has_refused_early || !self.has_new_alert_beside_inhibited(flush, index, &due.batch)
                    });
                }
                was_suspended = is_suspended;
            }
        }
    }

    /// Makes one request. If it may be repeated, the back-off is waited too, which counts from the request's start.
    async fn attempt(
        &self,
        flush: &Flush<'_>,
        index: usize,
        reason: &'static str,
        batch: &Batch,
        back_off: Ms,
    ) -> Result<(), Refusal> {
        let message = Message {
            config: Arc::clone(flush.config),
            receiver: flush.route.receiver.clone(),
            index,
            group_key: Arc::clone(&flush.id.key),
            reason,
            alerts: batch.iter().filter(|(_, fires)| *fires || flush.sends_resolved(index)).cloned().collect(),
            flushed_at: flush.at,
            retries_429: self.differences.has(Retry429),
        };
        if message.alerts.is_empty() {
            return Ok(());
        }

        let longest = if self.differences.has(ShortBackOff) { BACK_OFF_MAX / 2 } else { Ms::MAX };
        let wait = self.state.lock().rng.between(back_off / 2, back_off * 3 / 2).min(longest);
        let next = sleep(duration(wait));

        let answer = (self.setup.send)(message).await;
        if answer.as_ref().is_err_and(|refusal| refusal.retry) {
            next.await;
        }
        answer
    }

    /// The alerts of a retry. Those that the flush found muted, or with which the group has started over, wait for
    /// the next flush.
    fn current_batch(&self, flush: &Flush<'_>, index: usize, muted: &BTreeSet<u64>) -> Batch {
        let has_started_over = self.has_started_over(flush);
        if has_started_over && flush.route.is_muted(self.now()) {
            return Batch::new();
        }

        let mut current = self.unmuted(flush, self.batch(flush.id));
        current.retain(|(alert, fires)| {
            let is_in_group_wait = has_started_over && (*fires || alert.came_at > flush.at);
            let waits = is_in_group_wait || muted.contains(&alert.hash);
            !waits || self.is_in_last_message(flush, index, alert)
        });
        current
    }

    /// Whether a firing, an end or a repeat that the flush has `found` is undelivered, and was muted since.
    fn is_suspended(&self, flush: &Flush<'_>, index: usize, found: &Batch, has_undelivered_repeat: bool) -> bool {
        let state = self.state.lock();
        let now = self.now();
        let notified = &state.notified[&flush.destination(index)];

        found.iter().any(|(alert, fired)| {
            let fires = state.groups[flush.id].alerts[&alert.hash].ends_at > now;
            let is_undelivered_firing = notified.undelivered.contains(&(flush.tick, alert.hash));
            let is_undelivered_end = !fired && !fires && flush.sends_resolved(index) && notified.is_open(alert);
            state.mutes(flush, alert, now)
                && (is_undelivered_firing || is_undelivered_end || (has_undelivered_repeat && fires))
        })
    }

    /// A firing that is over when its mute ends is no longer due. `suspended` has the alerts that were last seen muted.
    fn forget_muted_ends(&self, flush: &Flush<'_>, index: usize, suspended: &mut BTreeSet<u64>) {
        for (alert, fires) in self.batch(flush.id) {
            let mut state = self.state.lock();
            if state.mutes(flush, &alert, self.now()) {
                suspended.insert(alert.hash);
            } else if suspended.remove(&alert.hash) && !fires {
                state.notified_mut(flush, index).undelivered.remove(&(flush.tick, alert.hash));
            }
        }
    }

    /// Whether the batch makes a message with no firing, end or repeat that the flush has `found`.
    fn has_only_later_changes(&self, flush: &Flush<'_>, index: usize, found: &Batch, batch: &Batch) -> bool {
        let is_repeat_due = self.is_repeat_due(flush, index);
        let is_of_flush = |alert: &Alert, fires: bool| {
            let is_repeated = is_repeat_due && self.is_in_last_message(flush, index, alert);
            let notified = &self.state.lock().notified[&flush.destination(index)];
            if fires {
                is_repeated || notified.undelivered.contains(&(flush.tick, alert.hash))
            } else {
                notified.is_open(alert) && found.iter().any(|(end, fired)| end.hash == alert.hash && !fired)
            }
        };

        let mut listed = batch.iter().filter(|(_, fires)| *fires || flush.sends_resolved(index)).peekable();
        listed.peek().is_some() && !listed.any(|(alert, fires)| is_of_flush(alert, *fires))
    }

    /// Whether the batch has a firing that the receiver lacks, while an alert of the group is inhibited.
    fn has_new_alert_beside_inhibited(&self, flush: &Flush<'_>, index: usize, batch: &Batch) -> bool {
        let has_new = batch.iter().any(|(alert, fires)| *fires && !self.is_in_last_message(flush, index, alert));

        let state = self.state.lock();
        let mut members = state.groups[flush.id].alerts.values();
        has_new && members.any(|alert| state.alerts.inhibit(&alert.labels, &flush.config.inhibit, self.now()))
    }

    /// Whether the receiver lacks a firing or an end of the batch that is older than the flush.
    fn has_change_before(&self, flush: &Flush<'_>, index: usize, batch: &Batch) -> bool {
        batch.iter().any(|(alert, fires)| {
            if *fires {
                let key = (flush.tick, alert.hash);
                let is_undelivered = self.state.lock().notified[&flush.destination(index)].undelivered.contains(&key);
                (alert.came_at <= flush.at || is_undelivered) && !self.is_in_last_message(flush, index, alert)
            } else {
                alert.ends_at <= flush.at && flush.sends_resolved(index)
            }
        })
    }
}

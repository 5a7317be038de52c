//! The requests of one flush to one integration. Alertmanager repeats the same message with a growing back-off, until
//! the flush's time is over. With [`CurrentContent`], each retry looks at the group anew.

use std::{collections::BTreeSet, sync::Arc};

use tokio::time::sleep;

use super::{
    Alertmanager,
    Difference::{CurrentContent, Retry429, ShortBackOff},
    Message, Refusal,
    dedup::{Attempt, Due},
    flush::{Batch, Flush},
};
use crate::{
    receiver::duration,
    scenario::{Ms, SECOND},
};

const BACK_OFF_FIRST: Ms = 500;
const BACK_OFF_MAX: Ms = 60 * SECOND;

impl Alertmanager {
    /// Sends until the receiver has accepted all that the flush found due, or refuses for good.
    pub(super) async fn notify(&self, flush: &Flush<'_>, index: usize, found: &Batch, muted: &BTreeSet<u64>) -> bool {
        let mut due = self.dedup(flush, index, found.clone(), Attempt::First);
        let unsilenced = self.unsilenced(found);
        let mut back_off = BACK_OFF_FIRST;

        while let Some(Due { reason, batch }) = &due {
            match self.attempt(flush, index, reason, batch, back_off).await {
                Ok(()) => {
                    self.log(flush, index, batch);
                    return true;
                }
                Err(refusal) if !refusal.retry => return false,
                Err(_) => back_off = (back_off * 3 / 2).min(BACK_OFF_MAX),
            }

            if self.differences.has(CurrentContent) {
                let of_flush = self.still_of_flush(flush, found);
                let current = self.current_batch(flush, index, &of_flush, muted);
                due = self.dedup(flush, index, current, Attempt::Retry { unsilenced: &(&of_flush & &unsilenced) });
            }
        }
        true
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

    fn unsilenced(&self, batch: &Batch) -> BTreeSet<u64> {
        let state = self.state.lock();
        let unsilenced = batch.iter().filter(|(alert, _)| !state.records.is_silenced(&alert.labels, self.now()));
        unsilenced.map(|(alert, _)| alert.hash).collect()
    }

    /// The alerts that the flush has `found`, and for which no later mute counts. That leaves out an end whose alert
    /// fires again.
    fn still_of_flush(&self, flush: &Flush<'_>, found: &Batch) -> BTreeSet<u64> {
        let mut current = self.batch(flush.id);
        current.retain(|(alert, fires)| found.iter().any(|(one, fired)| one.hash == alert.hash && (*fired || !fires)));
        current.iter().map(|(alert, _)| alert.hash).collect()
    }

    /// The alerts of a retry. Those that the flush found muted, or with which the group has started over, wait for
    /// the next flush.
    fn current_batch(&self, flush: &Flush<'_>, index: usize, of_flush: &BTreeSet<u64>, muted: &BTreeSet<u64>) -> Batch {
        let has_started_over = self.has_started_over(flush);
        let is_quiet = has_started_over && flush.route.is_muted(self.now());
        let unmuted = if is_quiet { Batch::new() } else { self.unmuted(flush, self.batch(flush.id)) };

        let mut current = self.batch(flush.id);
        current.retain(|(alert, fires)| {
            let passes = of_flush.contains(&alert.hash) || unmuted.iter().any(|(one, _)| one.hash == alert.hash);
            let is_in_group_wait = has_started_over && (*fires || alert.came_at > flush.at);
            let waits = is_in_group_wait || muted.contains(&alert.hash);
            passes && (!waits || self.is_in_last_message(flush, index, alert))
        });
        current
    }
}

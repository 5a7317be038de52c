//! The send stage: one request to one integration, within its limits of time and memory.

use std::sync::Arc;

use tokio::{
    sync::{Notify, Semaphore, SemaphorePermit, watch},
    time::Instant,
};

use super::{
    attempt::{Attempt, CutOff, Failure, Outcome, Request, Response},
    permit::Permit,
    queue::Deliveries,
};
use crate::{
    base::{
        allocator,
        clock::{Clock, Time},
        durations::{LOGIN_PAUSE, LONGEST_WAIT, SLOW_REQUEST},
    },
    pipeline::{
        grouping::target::Target,
        notify::{FailureReason, NotifyError, Peer, Progress, Receipt, retry},
        parts::DispatcherParts,
        stages::content::Content,
    },
    state::{alert_store::Alerts, nflog::Nflog},
};

/// Groups with more bytes of alerts share the room for messages.
const LARGE_BYTES: usize = 1 << 20;

/// The room for messages has so many parts, whatever the budget is at the moment.
const ROOM_PARTS: u32 = 1024;

/// A refused mail login gets so many attempts in one flush. Each node makes one, and the first node the rest. A claim
/// does not name the error, so each node of a larger cluster tries once.
const LOGINS_PER_FLUSH: u32 = 3;

/// A large message's share of the room. The next message gets it only after the system has this one's memory back.
pub(crate) struct RoomPermit<'a> {
    _parts: SemaphorePermit<'a>,
}

impl Drop for RoomPermit<'_> {
    fn drop(&mut self) {
        allocator::purge();
    }
}

pub(crate) struct Sender {
    clock: Clock,
    alerts: Arc<Alerts>,
    /// Together, large messages in flight have no more alerts than the memory budget holds.
    room: Semaphore,
    nflog: Arc<Nflog>,
    peer: Peer,
    deliveries: Arc<Deliveries>,
    abandon: watch::Sender<bool>,
}

impl Sender {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>) -> Self {
        Sender {
            clock: parts.clock.clone(),
            alerts: parts.alerts.clone(),
            room: Semaphore::new(ROOM_PARTS as usize),
            nflog: parts.nflog.clone(),
            peer: parts.peer.clone(),
            deliveries,
            abandon: watch::channel(false).0,
        }
    }

    /// Ends all running attempts with [`Outcome::Abandoned`].
    pub fn abandon_all(&self) {
        let _ = self.abandon.send(true);
    }

    pub async fn abandoned(&self) {
        let _ = self.abandon.subscribe().wait_for(|abandon| *abandon).await;
    }

    /// Waits only if a group that fills much of the budget goes to several integrations.
    pub async fn room_for(&self, attempt: &mut Attempt) -> Option<RoomPermit<'_>> {
        if self.alerts.memory_used() < self.alerts.memory_max() / 8 {
            return None;
        }

        let bytes: usize = attempt.target.group.lock().members.iter().map(|member| member.entry.weight()).sum();
        let part_bytes = (self.alerts.memory_max() / ROOM_PARTS as usize).max(1);
        let parts = u32::try_from(bytes / part_bytes).unwrap_or(u32::MAX).min(ROOM_PARTS);

        let waits_since = self.clock.monotonic();
        let room = if bytes < LARGE_BYTES { None } else { self.room.acquire_many(parts).await.ok() };
        if attempt.prepared.is_some() && self.clock.monotonic() > waits_since + SLOW_REQUEST {
            attempt.prepared = None;
        }

        room.map(|parts| RoomPermit { _parts: parts })
    }

    /// Whether a mail has waited for a deferred address long enough, or this may be the last attempt of a firing.
    pub fn cannot_wait(&self, attempt: &Attempt, content: &Content) -> bool {
        let now = self.clock.monotonic();
        let Target { group, key, .. } = &attempt.target;
        let retried_until = || group.lock().pending(key)?.owed.first_deadline(content.seen.as_deref());

        // No request follows the deadline if quiet hours begin there, or if this node then waits for a peer.
        let may_be_last =
            content.has_past_firing && retried_until().is_none_or(|until| until <= now + LONGEST_WAIT.end);
        may_be_last || attempt.deferred_until.is_some_and(|until| now >= until)
    }

    /// Registers the request. The returned signal asks to cancel it. `None` means that its delivery has ended
    /// meanwhile.
    pub fn begin(&self, target: &Target, content: &Content) -> Option<(Request, Arc<Notify>)> {
        let (cancel, episode) = self.deliveries.begin_request(target)?;
        let request = Request::new(content, self.clock.now(), self.clock.monotonic(), episode);
        Some((request, cancel))
    }

    /// Calls the integration and waits for its answer, the permit's limit, `cancel` or the shutdown.
    pub async fn call(
        &self,
        target: &Target,
        content: &Content,
        permit: Permit,
        cancel: &Notify,
        began: Instant,
    ) -> Response {
        let connecting = permit.connecting(target);
        let request = connecting.watch(target.integration.notifier.notify(&content.notification));

        tokio::select! {
            biased;
            answer = request => match answer {
                Ok(receipt) => Response::Accepted(receipt),
                Err(error) => Response::Failed(Failure::new(error, None)),
            },
            () = self.abandoned() => Response::Abandoned,
            failure = permit.supervise(target, content, &connecting, began) => Response::Failed(failure),
            () = cancel.notified() => {
                let waited = self.clock.monotonic().saturating_duration_since(began);
                Response::Failed(Failure::new(retry::cut_off(waited), Some(CutOff::Outdated)))
            }
        }
    }

    /// Returns when the receiver accepted the request, or else how the attempt ends.
    pub fn end(
        &self,
        target: &Target,
        content: &Content,
        began: Instant,
        response: Response,
    ) -> Result<(Time, Receipt), Outcome> {
        let failure = match response {
            Response::Accepted(receipt) => {
                target.integration.pace.lock().add(self.clock.monotonic() - began);
                return Ok((self.clock.now(), receipt));
            }
            Response::Failed(failure) => Some(failure),
            Response::Abandoned => None,
        };

        if failure.as_ref().is_none_or(|failure| failure.error.progress == Progress::Ambiguous) {
            // The receiver may have got these ends, so a later firing has to count as a new one.
            self.nflog.note_ends(&target.key, &content.ends);
        }
        let Some(mut failure) = failure else { return Err(Outcome::Abandoned) };

        // Resolved and stored alerts must not make a page too large for its receiver, so it is tried once more without
        // them.
        let has_ends = target.integration.send_resolved && !content.ends.is_empty();
        let can_be_shorter = content.is_page() && (content.has_stored || has_ends);
        if can_be_shorter && failure.error.may_be_content && !failure.error.retry {
            failure.is_shortened = true;
            target.group.lock().pending_mut(&target.key).is_shortened = true;
        }

        if failure.error.progress == Progress::LoginRefused {
            failure.repeats_login = self.count_refused_login(target);
        }
        Err(Outcome::Failed(failure))
    }

    /// Returns whether this node has another attempt before the next flush.
    fn count_refused_login(&self, target: &Target) -> bool {
        let position = self.peer.position();
        let state = &mut *target.group.lock();
        let is_before_flush = self.clock.monotonic() + LOGIN_PAUSE * (position.others + 1) < state.wake;

        let pending = state.pending_mut(&target.key);
        pending.refused_logins += 1;
        is_before_flush && position.wait.is_zero() && pending.refused_logins + position.others < LOGINS_PER_FLUSH
    }
}

pub(crate) fn panicked() -> Outcome {
    let error = NotifyError {
        message: "the integration panicked (this is a bug)".to_owned(),
        retry: false,
        reason: FailureReason::Other,
        progress: Progress::Ambiguous,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_of_template: false,
    };
    Outcome::Failed(Failure::new(error, None))
}

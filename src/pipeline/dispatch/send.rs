//! Runs one attempt: gets a permit, calls the integration, and writes the notification log.

use std::{panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use tokio::{
    sync::{Notify, Semaphore, SemaphorePermit, watch},
    time::{Instant, timeout_at},
};

use super::{
    DispatcherParts,
    arbiter::{Arbiter, Permit, Verdict},
    attempt::{Attempt, CutOff, Failure, NotDue, Outcome, Request, Response, Target},
    content::Content,
    delivery::Deliveries,
    log_notes,
    report::{self, Reporter},
};
use crate::{
    base::clock::{Clock, Time},
    pipeline::notify::{FailureReason, NotifyError, Progress, Receipt, retry},
    state::{alert_store::Alerts, nflog::Nflog},
};

/// A request without an answer for this long is logged as missed, in case the process is killed. Faster ones are spared
/// the write.
const SLOW_REQUEST: Duration = Duration::from_secs(1);

/// Groups with more bytes of alerts share the room for messages.
const LARGE_BYTES: usize = 1 << 20;

pub(super) struct Sender {
    clock: Clock,
    alerts: Arc<Alerts>,
    /// In units of [`LARGE_BYTES`]: together, large messages in flight have no more alerts than the memory budget holds.
    room: Semaphore,
    nflog: Arc<Nflog>,
    arbiter: Arbiter,
    deliveries: Arc<Deliveries>,
    reporter: Arc<Reporter>,
    abandon: watch::Sender<bool>,
}

impl Sender {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>, reporter: Arc<Reporter>) -> Self {
        Sender {
            clock: parts.clock.clone(),
            alerts: parts.alerts.clone(),
            room: Semaphore::new(room_units(&parts.alerts) as usize),
            nflog: parts.nflog.clone(),
            arbiter: Arbiter::new(parts, deliveries.clone()),
            deliveries,
            reporter,
            abandon: watch::channel(false).0,
        }
    }

    /// A panic of the integration is returned as a failure.
    pub async fn run(&self, attempt: &mut Attempt) -> Outcome {
        tokio::select! {
            // A response that has arrived wins over the shutdown.
            biased;
            outcome = AssertUnwindSafe(self.notify(attempt)).catch_unwind() => {
                outcome.unwrap_or_else(|_| panicked())
            }
            () = self.abandoned() => Outcome::Abandoned,
        }
    }

    /// Ends all running attempts with [`Outcome::Abandoned`].
    pub fn abandon_all(&self) {
        let _ = self.abandon.send(true);
    }

    async fn abandoned(&self) {
        let _ = self.abandon.subscribe().wait_for(|abandon| *abandon).await;
    }

    /// Waits only if a group that fills much of the budget goes to several integrations.
    async fn room_for(&self, target: &Target) -> Option<SemaphorePermit<'_>> {
        if self.alerts.memory_used() < self.alerts.memory_max() / 8 {
            return None;
        }
        let bytes: usize = target.group.lock().members.iter().map(|member| member.entry.weight()).sum();
        let units = u32::try_from(bytes / LARGE_BYTES).unwrap_or(u32::MAX).min(room_units(&self.alerts));
        if units == 0 { None } else { self.room.acquire_many(units).await.ok() }
    }

    async fn notify(&self, attempt: &mut Attempt) -> Outcome {
        let waits_since = self.clock.monotonic();
        let room = self.room_for(&attempt.target).await;
        if room.is_some() && self.clock.monotonic() > waits_since + SLOW_REQUEST {
            attempt.prepared = None;
        }
        let (content, permit) = match self.arbiter.may_notify(attempt).await {
            Verdict::Go(content, permit) => (content, permit),
            Verdict::NotDue(not_due) => return Outcome::NotDue(not_due),
            Verdict::Wait(wait) => return Outcome::Wait(wait),
        };
        let (target, notification) = (&attempt.target, &content.notification);
        if attempt.is_forced && !content.log_only {
            self.reporter.forced(target);
        }
        let Some((cancel, episode)) = self.deliveries.begin_request(target, notification.now) else {
            return Outcome::NotDue(NotDue::default());
        };
        if !notification.route_labels.is_empty() {
            target.group.lock().route_labels = notification.route_labels.clone();
        }
        let (sent, began) = (self.clock.now(), self.clock.monotonic());
        let request = attempt.request.insert(Request::new(&content, sent, began, episode));
        if content.log_only {
            Reporter::request_skipped(target, request);
            return self.delivered(target, content, (sent, sent), Receipt::default());
        }
        let call = || self.call(target, &content, permit, &cancel, (sent, began));
        match self.reporter.request(target, request, &content, call).await {
            Response::Accepted(receipt) => {
                target.integration.pace.lock().add(self.clock.monotonic() - began);
                self.delivered(target, content, (sent, self.clock.now()), receipt)
            }
            Response::Failed(failure) => {
                self.not_delivered(target, &content, failure.error.progress);
                Outcome::Failed(failure)
            }
            Response::Abandoned => {
                self.not_delivered(target, &content, Progress::Ambiguous);
                Outcome::Abandoned
            }
        }
    }

    /// Calls the integration and waits for its answer, the permit's limit, `cancel` or the shutdown.
    async fn call(
        &self,
        target: &Target,
        content: &Content,
        mut permit: Permit,
        cancel: &Notify,
        (sent, began): (Time, Instant),
    ) -> Response {
        let notification = &content.notification;
        let mut answer = pin!(async {
            tokio::select! {
                biased;
                answer = target.integration.notifier.notify(notification) => Some(answer),
                () = cancel.notified() => None,
                () = self.abandoned() => None,
            }
        });
        let mut in_time = timeout_at(began + SLOW_REQUEST.min(permit.limit()), &mut answer).await;
        if in_time.is_err() {
            log_notes::missed(&self.nflog, &target.key, content.firing(), sent);
        }
        // The peers may believe the request for less than its limit, so it is looked at every second.
        while in_time.is_err() {
            if notification.handed_over.is_set() {
                permit.extend(target, retry::ATTEMPT_LIMIT_MAX);
            }
            let now = self.clock.monotonic();
            if now >= began + permit.limit() {
                break;
            }
            in_time = timeout_at((began + permit.limit()).min(now + SLOW_REQUEST), &mut answer).await;
        }
        match in_time.ok().flatten() {
            Some(Ok(receipt)) => Response::Accepted(receipt),
            Some(Err(error)) => Response::Failed(Failure { error, cut_off: None }),
            None if *self.abandon.borrow() => Response::Abandoned,
            None => {
                let waited = self.clock.monotonic().saturating_duration_since(began).min(permit.limit());
                let cut_off = if waited < permit.limit() { CutOff::ForNewAlerts } else { CutOff::AtLimit };
                Response::Failed(Failure { error: retry::cut_off(waited), cut_off: Some(cut_off) })
            }
        }
    }

    fn delivered(&self, target: &Target, content: Content, (sent, done): (Time, Time), receipt: Receipt) -> Outcome {
        let faults = content.notification.faults.text();
        let record = content.into_log_record(sent, done, receipt.memory, &target.route);
        let _span = report::log_write_span();
        // Not waiting for the disk: a crash before the write causes a duplicate whether we wait or not.
        let (entry, _durable) = self.nflog.record(&target.key, &record);
        Outcome::Notified { entry, faults }
    }

    /// Keeps the firing alerts due even if they resolve before the next attempt.
    fn not_delivered(&self, target: &Target, content: &Content, progress: Progress) {
        self.deliveries.postpone(&target.key, content);
        log_notes::missed(&self.nflog, &target.key, content.firing(), self.clock.now());
        if progress == Progress::Ambiguous || !target.integration.send_resolved {
            // The receiver may have got these ends, or never will, so a later firing has to count as a new one.
            log_notes::write(&self.nflog, &target.key, &content.ends());
        }
    }
}

fn room_units(alerts: &Alerts) -> u32 {
    u32::try_from(alerts.memory_max() / LARGE_BYTES).unwrap_or(u32::MAX).clamp(1, 1 << 20)
}

fn panicked() -> Outcome {
    let error = NotifyError {
        message: "the integration panicked (this is a bug)".to_owned(),
        retry: false,
        reason: FailureReason::Other,
        progress: Progress::Ambiguous,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
    };
    Outcome::Failed(Failure { error, cut_off: None })
}

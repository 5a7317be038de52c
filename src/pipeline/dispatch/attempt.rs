//! Takes one attempt through the stages wait and send, and writes its notification to the log.

use std::{panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt as _;

use crate::{
    base::clock::Time,
    pipeline::{
        delivery::{
            attempt::{Attempt, NotDue, Outcome},
            permit::Permit,
            queue::Deliveries,
            send::{self, Sender},
            wait::{Arbiter, Verdict},
        },
        notify::Receipt,
        parts::DispatcherParts,
        report::{self, Reporter},
        stages::content::Content,
    },
    state::nflog::Nflog,
};

pub(super) struct Courier {
    arbiter: Arbiter,
    pub sender: Sender,
    nflog: Arc<Nflog>,
    reporter: Arc<Reporter>,
}

impl Courier {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>, reporter: Arc<Reporter>) -> Self {
        Courier {
            arbiter: Arbiter::new(parts),
            sender: Sender::new(parts, deliveries),
            reporter,
            nflog: parts.nflog.clone(),
        }
    }

    /// A panic of the integration is returned as a failure.
    pub async fn run(&self, attempt: &mut Attempt) -> Outcome {
        tokio::select! {
            // A response that has arrived wins over the shutdown.
            biased;
            outcome = AssertUnwindSafe(self.notify(attempt)).catch_unwind() => {
                outcome.unwrap_or_else(|_| send::panicked())
            }
            () = self.sender.abandoned() => Outcome::Abandoned,
        }
    }

    async fn notify(&self, attempt: &mut Attempt) -> Outcome {
        let _room = self.sender.room_for(attempt).await;

        // Wait, and dedup with what the peers knew.
        let (mut content, permit) = match self.arbiter.may_notify(attempt).await {
            Verdict::Go(content, permit) => (content, permit),
            Verdict::NotDue(not_due) => return Outcome::NotDue(not_due),
            Verdict::Wait(wait) => return Outcome::Wait(wait),
        };

        // Send.
        content.notification.was_deferred = attempt.deferred_until.is_some();
        content.notification.cannot_wait = self.sender.cannot_wait(attempt, &content);
        let (times, receipt) = match self.send(attempt, &content, permit).await {
            Ok(accepted) => accepted,
            Err(outcome) => return outcome,
        };

        // Gossip. It does not wait for the disk: a crash before the write causes a duplicate either way.
        let faults = content.notification.faults.text();
        let cut = content.notification.faults.take_cut();
        let _span = report::log_write_span();
        let record = content.into_log_record(times, receipt.receiver_data, &attempt.target.route);
        let (entry, _) = self.nflog.record(&attempt.target.key, &record);
        Outcome::Notified { entry, faults, cut }
    }

    /// Returns when the request began and when it was accepted, or else how the attempt ends.
    async fn send(
        &self,
        attempt: &mut Attempt,
        content: &Content,
        permit: Permit,
    ) -> Result<((Time, Time), Receipt), Outcome> {
        let target = &attempt.target;
        if attempt.is_forced && !content.log_only {
            self.reporter.forced(target);
        }

        let (request, cancel) = self.sender.begin(target, content).ok_or(Outcome::NotDue(NotDue::default()))?;
        let request = &*attempt.request.insert(request);
        if content.log_only {
            Reporter::request_skipped(target, request);
            return Ok(((request.sent, request.sent), Receipt::default()));
        }

        let call = || self.sender.call(target, content, permit, &cancel, request.began);
        let response = self.reporter.request(target, request, content, call).await;
        let (done, receipt) = self.sender.end(target, content, request.began, response)?;
        Ok(((request.sent, done), receipt))
    }
}

//! Writes the log lines about flushes and attempts. Where Alertmanager logs the same event, the text is the same,
//! because people alert on it.

use parking_lot::Mutex;

use super::throttle::Throttle;
use crate::{
    alert::Alert,
    base::clock::Clock,
    pipeline::{
        delivery::attempt::{Failure, HeldEnds, NotDue, Outcome, Record},
        grouping::{group::Group, target::Target},
        routing::plan::IntegrationInfo,
        stages::mute::Evaluation,
    },
};

pub(super) struct LogWriter {
    clock: Clock,
    failures: Mutex<Throttle>,
    forced: Mutex<Throttle>,
    undelivered: Mutex<Throttle>,
    held_ends: Mutex<Option<HeldEnds>>,
}

/// Logs a line with the fields that identify the group and the integration of a notification ([`Target`]).
macro_rules! log {
    ($level:ident, $target:expr, $($rest:tt)+) => {
        tracing::$level!(
            component = "dispatcher",
            receiver = &*$target.key.receiver,
            integration = $target.integration.name(),
            aggrGroup = &*$target.key.group_key,
            $($rest)+
        )
    };
}

pub(super) fn flush(group: &Group, found: &Evaluation) {
    tracing::debug!(component = "dispatcher", aggrGroup = &*group.key, numAlerts = found.snapshots.len(), "flushing");
}

impl LogWriter {
    pub fn new(clock: Clock) -> Self {
        LogWriter {
            clock,
            failures: Mutex::default(),
            forced: Mutex::default(),
            undelivered: Mutex::default(),
            held_ends: Mutex::default(),
        }
    }

    pub fn attempt(&self, record: &Record<'_>) {
        let target = &record.attempt.target;
        let attempts = record.follow_up.requests;

        match &record.outcome {
            Outcome::Notified { .. } => {
                if record.attempt.request.as_ref().is_some_and(|request| !request.log_only) {
                    success(target, attempts);
                }
                self.recovery(target);
            }
            Outcome::Failed(failure) => self.failure(target, failure, attempts),
            Outcome::NotDue(NotDue { held_ends: Some(held), .. }) => self.ends_held(held),
            Outcome::NotDue(_) | Outcome::Wait(_) => {}
            Outcome::Abandoned => {
                let route = &*target.route.route.id;
                log!(warn, target, route, "notification abandoned at shutdown; it will be sent again");
            }
        }
    }

    pub fn held_ends(&self) -> Option<HeldEnds> {
        self.held_ends.lock().clone()
    }

    pub fn sweep(&self) {
        self.failures.lock().sweep(self.clock.monotonic());
        self.undelivered.lock().sweep(self.clock.monotonic());
        self.forced.lock().sweep(self.clock.monotonic());
    }

    pub fn forced(&self, target: &Target) {
        let Some(count) = self.forced.lock().add(&target.integration.integration_key, self.clock.monotonic()) else {
            return;
        };
        log!(
            warn,
            target,
            count,
            "notification is overdue and is sent without waiting any longer; it may be a duplicate"
        );
    }

    pub fn never_delivered(&self, group: &Group, integration: &IntegrationInfo, first: &Alert, alerts: usize) {
        let Some(groups) = self.undelivered.lock().add(&integration.integration_key, self.clock.monotonic()) else {
            return;
        };
        tracing::error!(
            component = "dispatcher",
            receiver = &*integration.integration_key.receiver,
            integration = integration.name(),
            aggrGroup = &*group.key,
            alertname = first.name(),
            alerts,
            groups,
            "firing was never delivered"
        );
    }

    fn failure(&self, target: &Target, failure: &Failure, attempts: u32) {
        let Some(failures) = self.failures.lock().add(&target.integration.integration_key, self.clock.monotonic())
        else {
            return;
        };

        let error = &failure.error;
        let reason = error.reason.as_str();
        if failure.is_retried() {
            log!(warn, target, attempts, failures, reason, err = %error, "Notify attempt failed, will retry later");
        } else {
            let next = "with the next flush";
            log!(error, target, attempts, failures, reason, next, err = %error, "Notify for alerts failed");
        }
    }

    fn recovery(&self, target: &Target) {
        let Some(outage) = self.failures.lock().end(&target.integration.integration_key, self.clock.monotonic()) else {
            return;
        };
        tracing::info!(
            component = "dispatcher",
            receiver = &*target.key.receiver,
            integration = target.integration.name(),
            after_seconds = outage.as_secs(),
            "receiver accepts notifications again"
        );
    }

    /// Warns that "resolved" notifications for expired alerts are postponed, because unreachable peers may still
    /// receive those alerts. It warns once for each set of peers, and again when the announced postponement has run
    /// out.
    fn ends_held(&self, held: &HeldEnds) {
        let previous = self.held_ends.lock().replace(held.clone());
        if previous.is_none_or(|previous| previous.peers != held.peers || previous.until < self.clock.now()) {
            tracing::warn!(component = "dispatcher", peers = %held.peers.join(", "), until = %held.until,
                "expired alerts are not notified as resolved yet, because these peers are unreachable and may still \
                 receive them; if they were removed permanently, restart this node without them in --cluster.peer");
        }
    }
}

fn success(target: &Target, attempts: u32) {
    if attempts > 1 {
        log!(info, target, attempts, "Notify success");
    } else {
        log!(debug, target, attempts, "Notify success");
    }
}

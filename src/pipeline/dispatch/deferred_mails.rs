//! Sends a mail to the addresses that the mail server deferred, after the other addresses have got it.
//!
//! The notification log already counts such a mail as sent. So only this node retries it, and only from memory. The
//! metrics do not count the retries, or one full mailbox would look like an outage.
//!
//! The retries count against a server's rate limit, and new notifications must come first. So the retries are spaced
//! out for each server, and pause for longer while another mail to that server is failing.

use std::{
    collections::{HashMap, HashSet, VecDeque, hash_map::Entry},
    panic::AssertUnwindSafe,
    sync::Arc,
    time::Duration,
};

use futures_util::FutureExt as _;
use parking_lot::{Mutex, RwLock};
use tokio::time::{Instant, sleep, sleep_until};

use crate::{
    base::{
        blocking,
        clock::Clock,
        durations::{DEFERRED_MAIL_GAP, DEFERRED_MAIL_LIFE, DEFERRED_MAIL_PAUSE, DEFERRED_MAIL_YIELD, SLOW_REQUEST},
    },
    pipeline::{
        delivery::queue::Deliveries,
        grouping::target::Target,
        notify::{BodySent, Notification, limiter::IntegrationKey},
        parts::DispatcherParts,
        report,
        routing::plan::{Epoch, IntegrationInfo},
    },
    state::{alert_store::Alerts, nflog::Nflog},
};

/// The maximum number of mails that wait for one integration. Beyond it, the mail at the head of the queue is
/// dropped.
const QUEUED_MAX: usize = 10_000;

const SHUTS_DOWN: &str = "this node shuts down";

/// The mails that some addresses have not got yet.
pub(super) struct DeferredMails {
    clock: Clock,
    epoch: Arc<RwLock<Epoch>>,
    alerts: Arc<Alerts>,
    nflog: Arc<Nflog>,
    deliveries: Arc<Deliveries>,
    /// Each queue has a task that retries its mails in turns.
    queues: Mutex<HashMap<QueueKey, VecDeque<Mail>>>,
    /// For each mail server, the earliest time at which the next retry may begin.
    free_at: Mutex<HashMap<Option<String>, Instant>>,
}

/// Identifies a queue. It includes the mail server, because a reload can give an integration another one.
#[derive(Clone, PartialEq, Eq, Hash)]
struct QueueKey {
    integration: IntegrationKey,
    server: Option<String>,
}

struct Mail {
    target: Target,
    /// The message that the other addresses have got. Its `only_to` lists the addresses that are left.
    notification: Notification,
    /// The number of notifications that the notification log had counted once this mail was recorded.
    log_count: u64,
    until: Instant,
}

/// What to do with a mail whose turn has come.
#[allow(clippy::large_enum_variant, reason = "never stored, and the large variant is the usual one")]
enum Turn {
    Send(Arc<IntegrationInfo>, Notification),
    Skip,
    /// The retries end. The text says why.
    Drop(&'static str),
}

/// Which of the addresses that a mail had left have got it in one retry.
enum Reached {
    All,
    Some,
    None,
}

impl DeferredMails {
    pub fn new(parts: &DispatcherParts, epoch: Arc<RwLock<Epoch>>, deliveries: Arc<Deliveries>) -> Self {
        DeferredMails {
            clock: parts.clock.clone(),
            epoch,
            alerts: parts.alerts.clone(),
            nflog: parts.nflog.clone(),
            deliveries,
            queues: Mutex::default(),
            free_at: Mutex::default(),
        }
    }

    /// Queues `notification` for the addresses in its `only_to`. `log_count` is that of the log entry which recorded
    /// it.
    pub fn add(self: &Arc<Self>, target: Target, notification: Notification, log_count: u64) {
        let mail = Mail { target, notification, log_count, until: self.clock.monotonic() + DEFERRED_MAIL_LIFE };
        let key = mail.queue_key();

        let mut queues = self.queues.lock();
        let queue = queues.entry(key.clone()).or_insert_with(|| {
            tokio::spawn(self.clone().run(key));
            VecDeque::new()
        });
        if queue.len() >= QUEUED_MAX
            && let Some(replaced) = queue.pop_front()
        {
            replaced.give_up("too many mails wait");
        }
        queue.push_back(mail);
    }

    /// Drops all mails, for the shutdown.
    pub fn stop(&self) {
        for mail in self.queues.lock().drain().flat_map(|(_, queue)| queue) {
            mail.give_up(SHUTS_DOWN);
        }
    }

    /// Retries the mails of one queue until none is left.
    async fn run(self: Arc<Self>, key: QueueKey) {
        let mut pause = DEFERRED_MAIL_PAUSE.start;
        loop {
            if !pause.is_zero() {
                self.back_off(&key, pause).await;
            }
            sleep_until(self.reserve_start(&key)).await;

            pause = match self.send_next(&key).await {
                Reached::All => Duration::ZERO,
                Reached::Some => DEFERRED_MAIL_PAUSE.start,
                Reached::None => (2 * pause).clamp(DEFERRED_MAIL_PAUSE.start, DEFERRED_MAIL_PAUSE.end),
            };

            let mut queues = self.queues.lock();
            let Entry::Occupied(queue) = queues.entry(key.clone()) else { return };
            if queue.get().is_empty() {
                queue.remove();
                return;
            }
        }
    }

    /// Waits for `pause`, and for longer while another mail to the queue's server is failing.
    async fn back_off(&self, key: &QueueKey, pause: Duration) {
        let yields_until = self.clock.monotonic() + DEFERRED_MAIL_YIELD;
        sleep(pause).await;

        while self.is_server_failing(key) && self.clock.monotonic() < yields_until {
            sleep(DEFERRED_MAIL_PAUSE.start).await;
        }
    }

    fn is_server_failing(&self, key: &QueueKey) -> bool {
        let epoch = blocking::read(&self.epoch);
        let mut sharing = epoch.integrations().filter(|one| one.mail_server == key.server);
        sharing.any(|one| self.deliveries.has_failing(&one.integration_key))
    }

    /// Returns when the queue's next retry may begin, and keeps the other queues of its server away from that time.
    fn reserve_start(&self, key: &QueueKey) -> Instant {
        let now = self.clock.monotonic();
        let mut free_at = self.free_at.lock();
        free_at.retain(|_, at| *at > now);

        let start = free_at.get(&key.server).copied().unwrap_or(now);
        free_at.insert(key.server.clone(), start + DEFERRED_MAIL_GAP);
        start
    }

    /// Retries the first mail of the queue that may be sent now, and drops the outdated ones before it.
    async fn send_next(&self, key: &QueueKey) -> Reached {
        let turns = self.queues.lock().get(key).map_or(0, VecDeque::len);
        for _ in 0..turns {
            let Some(mail) = self.queues.lock().get_mut(key).and_then(VecDeque::pop_front) else { break };
            match self.turn(&mail) {
                Turn::Drop(cause) => mail.give_up(cause),
                Turn::Skip => self.put_back(mail),
                Turn::Send(integration, notification) => return self.send(mail, &integration, &notification).await,
            }
        }
        Reached::None
    }

    fn put_back(&self, mail: Mail) {
        match self.queues.lock().get_mut(&mail.queue_key()) {
            Some(queue) => queue.push_back(mail),
            None => mail.give_up(SHUTS_DOWN),
        }
    }

    /// Decides whether `mail` is sent now, waits for a later turn, or is dropped.
    fn turn(&self, mail: &Mail) -> Turn {
        if self.is_superseded(mail) {
            return Turn::Drop("the group has a newer notification");
        }
        if self.clock.monotonic() >= mail.until {
            return Turn::Drop("the time for retries has run out");
        }
        let Some(integration) = self.current_integration(mail) else {
            return Turn::Drop("a reload has changed the route or the integration");
        };
        if mail.notification.is_firing() && mail.target.group.lock().removed {
            return Turn::Drop("the group's alerts have ended");
        }

        let current = self.current_content(mail);
        let has_nothing_left = current.alerts.is_empty() || current.is_firing() != mail.notification.is_firing();
        if has_nothing_left || self.is_newer_due(mail) {
            return Turn::Skip;
        }

        let notification = Notification {
            cannot_wait: true,
            has_tried_forms: true,
            body_sent: BodySent::default(),
            degradations: Default::default(),
            ..current
        };
        Turn::Send(integration, notification)
    }

    /// Returns the mail's integration in the current configuration, whose template files may be newer. `None` if a
    /// reload has changed the route or the integration's settings.
    fn current_integration(&self, mail: &Mail) -> Option<Arc<IntegrationInfo>> {
        let Target { route, integration: old, .. } = &mail.target;
        let epoch = blocking::read(&self.epoch);

        let mut integrations = epoch.successor(route)?.integrations.iter();
        integrations
            .find(|new| new.integration_key == old.integration_key && new.settings_hash == old.settings_hash)
            .cloned()
    }

    /// Returns the mail without what has become untrue. It leaves out the resolved alerts that fire again and, like
    /// Alertmanager's retries, the firing alerts that a later flush has found muted or ended.
    fn current_content(&self, mail: &Mail) -> Notification {
        let state = mail.target.group.lock();
        let members = state.members.iter().filter(|member| !member.muted && !member.may_leave());
        let active: HashSet<_> = members.map(|member| member.entry.fingerprint()).collect();
        drop(state);

        let now = self.clock.now();
        mail.notification.filtered(|fingerprint, alert| {
            if alert.resolved_at(mail.notification.now) {
                self.alerts.get(fingerprint).is_none_or(|entry| entry.resolved_at(now))
            } else {
                active.contains(&fingerprint)
            }
        })
    }

    fn is_superseded(&self, mail: &Mail) -> bool {
        self.nflog.peek(&mail.target.key).is_some_and(|entry| entry.log_count > mail.log_count)
    }

    fn is_newer_due(&self, mail: &Mail) -> bool {
        self.deliveries.status(&mail.target.key).is_some()
    }

    /// Sends `notification`, and queues `mail` again if it has addresses left.
    async fn send(&self, mut mail: Mail, integration: &IntegrationInfo, notification: &Notification) -> Reached {
        let request = AssertUnwindSafe(integration.notifier.notify(notification)).catch_unwind();
        let answer = tokio::select! {
            biased;
            answer = request => answer.ok(),
            () = self.outdated(&mail) => None,
        };

        match answer {
            Some(Ok(receipt)) => {
                report::deferred_mail_sent(&mail.target, &receipt.deferred);
                if receipt.deferred.is_empty() {
                    return Reached::All;
                }
                mail.notification.only_to = receipt.deferred;
                self.put_back(mail);
                return Reached::Some;
            }
            Some(Err(error)) if !error.retry => {
                mail.give_up(&error.message);
                return Reached::None;
            }
            Some(Err(error)) => report::deferred_mail_failed(&mail.target, &error),
            None => {}
        }

        // An attempt ends at its first deferral, so a full mailbox must not stay at the head of the list.
        mail.notification.only_to.rotate_left(1);
        self.put_back(mail);
        Reached::None
    }

    /// Returns when a request for `mail` has to be cancelled, so that the mail does not arrive after a newer one.
    async fn outdated(&self, mail: &Mail) {
        while !self.is_superseded(mail) && !self.is_newer_due(mail) && self.clock.monotonic() < mail.until {
            sleep(SLOW_REQUEST).await;
        }
    }
}

impl Mail {
    fn queue_key(&self) -> QueueKey {
        let integration = &self.target.integration;
        QueueKey { integration: integration.integration_key.clone(), server: integration.mail_server.clone() }
    }

    fn give_up(self, cause: &str) {
        report::deferred_mail_dropped(&self.target, &self.notification.only_to, cause);
    }
}

//! Sends a mail to the addresses that the mail server deferred, after the other addresses have got it.
//!
//! The notification log already counts such a mail as sent. So only this node retries it, and only from memory. The
//! retries of one integration run one at a time, and pause after each deferral, so that they leave a server's limits to
//! the mails that nobody has got yet. The metrics do not count them, or one full mailbox would look like an outage.

use std::{
    collections::{HashMap, HashSet, VecDeque, hash_map::Entry},
    panic::AssertUnwindSafe,
    sync::Arc,
};

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::{
    base::{
        clock::Clock,
        durations::{DEFERRED_MAIL_LIFE, DEFERRED_MAIL_PAUSE, SLOW_REQUEST},
    },
    pipeline::{
        delivery::queue::Deliveries,
        grouping::target::Target,
        notify::{BodySent, Notification, limiter::IntegrationKey},
        parts::DispatcherParts,
        report,
        routing::plan::{Epoch, IntegrationInfo},
    },
    state::nflog::Nflog,
};

/// The maximum number of mails that wait for one integration. A further one replaces the next in line.
const QUEUED_MAX: usize = 10_000;

/// Identifies an integration and its settings.
type QueueKey = (IntegrationKey, u64);

fn queue_key(integration: &IntegrationInfo) -> QueueKey {
    (integration.integration_key.clone(), integration.settings_hash)
}

/// The mails that some addresses have not got yet.
pub(super) struct DeferredMails {
    clock: Clock,
    nflog: Arc<Nflog>,
    deliveries: Arc<Deliveries>,
    /// Each queue has a task that retries its mails in turns.
    queues: Mutex<HashMap<QueueKey, VecDeque<Mail>>>,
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
    Send(Notification),
    Skip,
    /// The retries end. The text says why.
    Drop(&'static str),
}

impl DeferredMails {
    pub fn new(parts: &DispatcherParts, deliveries: Arc<Deliveries>) -> Self {
        DeferredMails { clock: parts.clock.clone(), nflog: parts.nflog.clone(), deliveries, queues: Mutex::default() }
    }

    /// Queues `notification` for the addresses in its `only_to`. `log_count` is that of the log entry which recorded it.
    pub fn add(self: &Arc<Self>, target: Target, notification: Notification, log_count: u64) {
        let key = queue_key(&target.integration);
        let mail = Mail { target, notification, log_count, until: self.clock.monotonic() + DEFERRED_MAIL_LIFE };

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

    /// Drops the mails of the integrations that a reload has changed or removed.
    pub fn reloaded(&self, epoch: &Epoch) {
        let kept: HashSet<QueueKey> = epoch.integrations().map(|integration| queue_key(integration)).collect();

        let mut queues = self.queues.lock();
        for mail in queues.extract_if(|key, _| !kept.contains(key)).flat_map(|(_, queue)| queue) {
            mail.give_up("the integration was changed");
        }
    }

    /// Drops all mails, for the shutdown.
    pub fn stop(&self) {
        for mail in self.queues.lock().drain().flat_map(|(_, queue)| queue) {
            mail.give_up("this node shuts down");
        }
    }

    /// Retries the mails of one queue until none is left.
    async fn run(self: Arc<Self>, key: QueueKey) {
        let mut pause = DEFERRED_MAIL_PAUSE.start;
        loop {
            sleep(pause).await;
            let has_delivered = self.round(&key).await;
            pause = if has_delivered { DEFERRED_MAIL_PAUSE.start } else { DEFERRED_MAIL_PAUSE.end.min(2 * pause) };

            let mut queues = self.queues.lock();
            let Entry::Occupied(queue) = queues.entry(key.clone()) else { return };
            if queue.get().is_empty() {
                queue.remove();
                return;
            }
        }
    }

    /// Gives each mail of the queue a turn, until an address is deferred again. While a notification to the same
    /// integration is failing, only one mail is sent. Returns whether any address has got a mail.
    async fn round(&self, key: &QueueKey) -> bool {
        let mut has_delivered = false;
        let turns = self.queues.lock().get(key).map_or(0, VecDeque::len);

        for _ in 0..turns {
            let Some(mut mail) = self.queues.lock().get_mut(key).and_then(VecDeque::pop_front) else { break };
            match self.turn(&mail) {
                Turn::Drop(cause) => mail.give_up(cause),
                Turn::Skip => self.put_back(key, mail),
                Turn::Send(notification) => {
                    has_delivered |= self.send(&mut mail, &notification).await;
                    if !mail.notification.only_to.is_empty() {
                        self.put_back(key, mail);
                        break;
                    }
                    if self.deliveries.has_failing(&key.0) {
                        break;
                    }
                }
            }
        }
        has_delivered
    }

    fn put_back(&self, key: &QueueKey, mail: Mail) {
        match self.queues.lock().get_mut(key) {
            Some(queue) => queue.push_back(mail),
            None => mail.give_up("the integration was changed, or this node shuts down"),
        }
    }

    /// Decides whether `mail` is sent now. Like Alertmanager's retries, it leaves out the firing alerts that a later
    /// flush has found muted or ended.
    fn turn(&self, mail: &Mail) -> Turn {
        if self.is_superseded(mail) {
            return Turn::Drop("the group has a newer notification");
        }
        if self.clock.monotonic() >= mail.until {
            return Turn::Drop("the time for retries has run out");
        }
        if self.is_newer_due(mail) {
            return Turn::Skip;
        }

        let state = mail.target.group.lock();
        let members = state.members.iter().filter(|member| !member.muted && !member.may_leave());
        let active: HashSet<_> = members.map(|member| member.entry.fingerprint()).collect();
        let is_removed = state.removed;
        drop(state);

        let sent = &mail.notification;
        let current = sent.filtered(|fingerprint, alert| alert.resolved_at(sent.now) || active.contains(&fingerprint));
        if sent.is_firing() && is_removed {
            Turn::Drop("the group no longer exists")
        } else if sent.is_firing() && !current.is_firing() {
            Turn::Skip
        } else {
            Turn::Send(Notification {
                cannot_wait: true,
                has_tried_forms: true,
                body_sent: BodySent::default(),
                degradations: Default::default(),
                ..current
            })
        }
    }

    fn is_superseded(&self, mail: &Mail) -> bool {
        self.nflog.peek(&mail.target.key).is_some_and(|entry| entry.log_count > mail.log_count)
    }

    fn is_newer_due(&self, mail: &Mail) -> bool {
        self.deliveries.status(&mail.target.key).is_some()
    }

    /// Sends `notification`, and updates the addresses that `mail` has left. Returns whether any address has got it.
    async fn send(&self, mail: &mut Mail, notification: &Notification) -> bool {
        let request = AssertUnwindSafe(mail.target.integration.notifier.notify(notification)).catch_unwind();
        let answer = tokio::select! {
            biased;
            answer = request => answer,
            () = self.outdated(mail) => return false,
        };

        if let Ok(Ok(receipt)) = answer {
            report::deferred_mail_sent(&mail.target, &receipt.deferred);
            mail.notification.only_to = receipt.deferred;
            return true;
        }
        if let Ok(Err(error)) = answer {
            report::deferred_mail_failed(&mail.target, &error);
        }

        // An attempt ends at its first deferral, so a full mailbox must not stay at the head of the list.
        mail.notification.only_to.rotate_left(1);
        false
    }

    /// Returns when a request for `mail` has to be cancelled, so that the mail does not arrive after a newer one.
    async fn outdated(&self, mail: &Mail) {
        while !self.is_superseded(mail) && !self.is_newer_due(mail) && self.clock.monotonic() < mail.until {
            sleep(SLOW_REQUEST).await;
        }
    }
}

impl Mail {
    fn give_up(self, cause: &str) {
        report::deferred_mail_dropped(&self.target, &self.notification.only_to, cause);
    }
}

//! What the pipeline hands to an integration, and what comes back.

use std::{
    future::Future,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::common::text::key_hash;
use crate::{
    alert::{Alert, Fingerprint, Labels},
    base::clock::Time,
    template::{Data, DataSource, Rank},
};

/// Receiver data of a log entry: text, integer or float by key (`receiver_data`).
pub type ReceiverData = std::collections::BTreeMap<String, ReceiverValue>;

#[derive(Clone, Debug, PartialEq)]
pub enum ReceiverValue {
    Text(String),
    Int(i64),
    Double(f64),
}

/// Why this notification is due: `notification_reason` in payloads (tests/alertmanager/receivers.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    FirstNotification,
    NewAlertsAdded,
    SomeAlertsResolved,
    AllAlertsResolved,
    RepeatIntervalElapsed,
    Unknown,
    None,
}

impl Reason {
    /// Whether the message has a firing that the receiver lacks.
    #[must_use]
    pub fn is_page(self) -> bool {
        matches!(self, Reason::FirstNotification | Reason::NewAlertsAdded)
    }

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Reason::FirstNotification => "first notification",
            Reason::NewAlertsAdded => "new alerts added",
            Reason::SomeAlertsResolved => "some alerts resolved",
            Reason::AllAlertsResolved => "all alerts resolved",
            Reason::RepeatIntervalElapsed => "repeat interval elapsed",
            Reason::Unknown => "unknown",
            Reason::None => "none",
        }
    }
}

/// One notification for one integration, complete: nothing is looked up while it is sent.
#[derive(Clone, Debug)]
pub struct Notification {
    /// The group key text, e.g. `{}/{team="a"}:{alertname="x"}`.
    pub group_key: Arc<str>,
    /// Receiver name as configured (templates show it regex-quoted).
    pub receiver: Arc<str>,
    pub group_labels: Labels,
    pub route_labels: Labels,
    /// Already without resolved ones where `send_resolved` is off; sorted by job, instance, label order.
    /// Firing alerts have `ends_at: None`.
    pub alerts: Vec<Alert>,
    /// The fingerprints of the first alerts, where already known: computing one costs half as much as writing the
    /// alert.
    pub fingerprints: Vec<Fingerprint>,
    /// For each of the first alerts, whether this integration's last notification had it as firing. All other firing
    /// alerts are new.
    pub known: Vec<bool>,
    /// `max_alerts` has taken a firing alert out of `alerts`.
    pub has_unlisted_firing: bool,
    pub reason: Reason,
    /// The moment against which "resolved" is judged.
    pub now: Time,
    /// `--web.external-url` without a trailing slash.
    pub external_url: Arc<str>,
    /// What this integration kept about the group after its last notification (Slack `threadTs` and the like).
    pub receiver_data: ReceiverData,
    /// How many notifications of the group this integration has delivered before.
    pub log_count: u64,
    /// When the last of them was.
    pub logged_at: Option<Time>,
    pub form: Form,
    /// An earlier attempt of this flush was refused in all forms.
    pub has_tried_forms: bool,
    /// The group is still open, but no alert of its last message fires any more. This one must not hide in that
    /// message or its thread.
    pub is_new_incident: bool,
    /// A mail server has deferred an address in an earlier attempt of this node.
    pub was_deferred: bool,
    /// An address has been deferred for long, or the retries of a firing end soon. Reaching some recipients is better
    /// than another retry then.
    pub cannot_wait: bool,
    /// `--alerts.max-memory`, which bounds the size of a mail.
    pub memory_budget: usize,
    pub handed_over: HandedOver,
    pub faults: Faults,
}

/// How much of the configured texts a message has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Form {
    #[default]
    Configured,
    /// Without markup or links: a line for each alert.
    Plain,
    /// One line that names the group.
    Subject,
}

/// How a delivery was worse than configured: label `reason` of `alertmanager_notifications_degraded_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Degradation {
    /// A mail server has rejected some of the recipients.
    Recipient,
    /// A fallback text has replaced a template that fails.
    Template,
    /// The service has taken only a plainer [`Form`].
    Plainer,
    /// A mail was too large, and names fewer alerts.
    Shortened,
    /// The service has the incident in the right state, but did not take a change of its text.
    Update,
}

impl Degradation {
    pub const ALL: [Self; 5] = [Self::Recipient, Self::Template, Self::Plainer, Self::Shortened, Self::Update];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Recipient => "recipient",
            Self::Template => "template",
            Self::Plainer => "plainer",
            Self::Shortened => "shortened",
            Self::Update => "update",
        }
    }
}

/// Why the message was not sent as configured, and which alerts it lacks. Clones share all of it.
#[derive(Clone, Debug, Default)]
pub struct Faults(Arc<Noted>);

#[derive(Debug, Default)]
struct Noted {
    faults: Mutex<Vec<(Degradation, String)>>,
    cut: Mutex<Cut>,
    /// The cut is that of one text, and not of the alerts that all templates see.
    is_cut_of_text: AtomicBool,
    /// A user's template may name any alert.
    has_own_list: AtomicBool,
}

/// What a limit has kept out of a message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cut {
    /// These are certain to be missing.
    pub alerts: Vec<Fingerprint>,
    /// A text was cut at a place that does not tell which alerts it still names.
    pub is_shortened: bool,
}

impl Faults {
    /// Records a fault; returns whether it is new.
    pub fn note(&self, kind: Degradation, text: String) -> bool {
        let fault = (kind, text);
        let mut faults = self.0.faults.lock();
        let is_new = !faults.contains(&fault);
        if is_new {
            faults.push(fault);
        }
        is_new
    }

    #[must_use]
    pub fn has(&self, kind: Degradation) -> bool {
        self.0.faults.lock().iter().any(|(known, _)| *known == kind)
    }

    /// Records the alerts that a limit keeps out of the message. The last call counts. That is no [`Degradation`].
    pub fn note_cut<'a>(&self, alerts: impl Iterator<Item = (Fingerprint, &'a Alert)>) {
        self.0.cut.lock().alerts = alerts.map(|(fingerprint, _)| fingerprint).collect();
    }

    /// Records that a user's template has had the alerts, so that it may name those which another text lacks.
    pub fn note_own_list(&self) {
        self.0.has_own_list.store(true, Ordering::Relaxed);
    }

    /// Returns what was cut, with the alerts sorted, and forgets it.
    #[must_use]
    pub fn take_cut(&self) -> Cut {
        let mut cut = std::mem::take(&mut *self.0.cut.lock());
        let is_of_text = self.0.is_cut_of_text.swap(false, Ordering::Relaxed);
        let has_own_list = self.0.has_own_list.swap(false, Ordering::Relaxed);
        if is_of_text && has_own_list && !cut.alerts.is_empty() {
            return Cut { alerts: Vec::new(), is_shortened: true };
        }

        cut.alerts.sort_unstable();
        cut
    }

    /// All faults in one text; `None`: there is none.
    #[must_use]
    pub fn text(&self) -> Option<String> {
        let faults = self.0.faults.lock();
        if faults.is_empty() {
            return None;
        }

        let texts: Vec<&str> = faults.iter().map(|(_, text)| text.as_str()).collect();
        Some(texts.join("; "))
    }
}

/// Set when the receiver has the whole message but has not confirmed it yet; abandoning the attempt then causes a
/// duplicate. Clones share the flag.
#[derive(Clone, Debug, Default)]
pub struct HandedOver(Arc<AtomicBool>);

impl HandedOver {
    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    #[must_use]
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl Notification {
    /// The alerts with their fingerprints.
    pub fn fingerprinted(&self) -> impl Iterator<Item = (Fingerprint, &Alert)> {
        self.alerts.iter().enumerate().map(|(place, alert)| {
            let known = self.fingerprints.get(place).copied();
            debug_assert!(known.is_none_or(|known| known == alert.fingerprint()), "each alert has its own");
            (known.unwrap_or_else(|| alert.fingerprint()), alert)
        })
    }

    fn is_known(&self, place: usize) -> bool {
        self.known.get(place) == Some(&true)
    }

    fn rank(&self, place: usize, alert: &Alert) -> Rank {
        Rank::of(!alert.resolved_at(self.now), self.is_known(place))
    }

    /// The alerts with their places, in the order of [`Rank`].
    pub fn ranked(&self) -> impl Iterator<Item = (usize, &Alert)> {
        Rank::ALL.into_iter().flat_map(move |rank| {
            self.alerts.iter().enumerate().filter(move |(place, alert)| self.rank(*place, alert) == rank)
        })
    }

    /// Whether the alerts are in the order of [`Rank`].
    #[must_use]
    pub fn has_new_first(&self) -> bool {
        self.alerts.iter().enumerate().is_sorted_by_key(|(place, alert)| self.rank(place, alert))
    }

    /// A copy in the order of [`Rank`], for a text that has to be cut.
    #[must_use]
    pub fn with_new_first(&self) -> Self {
        Notification {
            alerts: self.ranked().map(|(_, alert)| alert.clone()).collect(),
            fingerprints: self.ranked().map_while(|(place, _)| self.fingerprints.get(place).copied()).collect(),
            known: self.ranked().map(|(place, _)| self.is_known(place)).collect(),
            ..self.clone()
        }
    }

    /// Records that the message has only the first `count` alerts of [`Self::ranked`].
    pub fn note_listed(&self, count: usize) {
        self.faults.0.is_cut_of_text.store(true, Ordering::Relaxed);
        self.faults.note_cut(self.ranked().skip(count).map(|(place, alert)| {
            let fingerprint = self.fingerprints.get(place).copied().unwrap_or_else(|| alert.fingerprint());
            (fingerprint, alert)
        }));
    }

    /// Records [`Cut::is_shortened`]. A message about one alert is about that alert, however short it is.
    pub fn note_shortened(&self) {
        self.faults.0.cut.lock().is_shortened = self.alerts.len() > 1;
    }

    /// For services that drop a message whose id they know: the same for all attempts on all nodes, and for nothing
    /// else. `origin` tells the integration from others with the same destination.
    ///
    /// The count of the log tells a repeat from a retry, but begins again after a start with an empty directory. So the
    /// time of the last notification is added, or for the first one the second in which the alerts were accepted. Nodes
    /// may disagree about that second, which at worst costs a duplicate.
    #[must_use]
    pub fn id(&self, origin: &str) -> String {
        let accepted = || self.alerts.iter().map(|alert| alert.accepted_at.timestamp()).min();
        let since = self.logged_at.map(|at| at.timestamp_millis()).or_else(accepted).unwrap_or_default();

        let mut key = format!("{origin}\n{}\n{}\n{} {since}", self.receiver, self.group_key, self.log_count);
        for (fingerprint, alert) in self.fingerprinted() {
            key += &format!("\n{fingerprint} {} {}", alert.period, alert.resolved_at(self.now));
        }
        key_hash(&key)
    }

    /// Whether anything fires.
    #[must_use]
    pub fn is_firing(&self) -> bool {
        self.has_unlisted_firing || self.alerts.iter().any(|a| !a.resolved_at(self.now))
    }

    /// `firing` if anything fires, else `resolved`.
    #[must_use]
    pub fn status(&self) -> &'static str {
        if self.is_firing() { "firing" } else { "resolved" }
    }

    /// What its templates see.
    #[must_use]
    pub fn template_data(&self) -> Data {
        Data::new(&DataSource {
            receiver: &self.receiver,
            status: self.status(),
            reason: self.reason.as_str(),
            group_labels: &self.group_labels,
            route_labels: &self.route_labels,
            alerts: &self.alerts,
            known: &self.known,
            external_url: &self.external_url,
            now: self.now,
        })
    }
}

/// The result of a successful attempt.
#[derive(Clone, Debug, Default)]
pub struct Receipt {
    /// Replaces the group's receiver data for this integration when given.
    pub receiver_data: Option<ReceiverData>,
}

/// Label `reason` of `alertmanager_notifications_failed_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureReason {
    Other,
    ClientError,
    ServerError,
    AuthError,
    RateLimited,
    ContextCanceled,
    ContextDeadlineExceeded,
}

impl FailureReason {
    pub const ALL: [FailureReason; 7] = [
        FailureReason::Other,
        FailureReason::ClientError,
        FailureReason::ServerError,
        FailureReason::AuthError,
        FailureReason::RateLimited,
        FailureReason::ContextCanceled,
        FailureReason::ContextDeadlineExceeded,
    ];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            FailureReason::Other => "other",
            FailureReason::ClientError => "clientError",
            FailureReason::ServerError => "serverError",
            FailureReason::AuthError => "authError",
            FailureReason::RateLimited => "rateLimited",
            FailureReason::ContextCanceled => "contextCanceled",
            FailureReason::ContextDeadlineExceeded => "contextDeadlineExceeded",
        }
    }

    /// By HTTP status, as since 0.34.
    #[must_use]
    pub fn from_status(status: u16) -> Self {
        match status {
            401 | 403 => FailureReason::AuthError,
            429 => FailureReason::RateLimited,
            400..=499 => FailureReason::ClientError,
            500..=599 => FailureReason::ServerError,
            _ => FailureReason::Other,
        }
    }
}

/// How far a failed attempt got: decides who may try next (docs/developing/notifying.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Nothing of the message left this node: template error, connect, DNS or TLS failure.
    NotSent,
    /// A mail server rejected the password. Many further attempts could lock the account.
    LoginRefused,
    /// A mail server deferred one of several addresses.
    Deferred,
    /// The same, and the server says that this will pass: it greylists, limits the rate, or has a temporary fault.
    Throttled,
    /// The receiver rejected the message.
    Refused,
    /// The message may have been taken: time-out or broken connection after it was written.
    Ambiguous,
}

/// A failed attempt. `message` carries no secret and is what operators read.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct NotifyError {
    pub message: String,
    /// Whether a further attempt within this flush may help.
    pub retry: bool,
    pub reason: FailureReason,
    pub progress: Progress,
    /// `Retry-After` of the answer, where the vendor sends it.
    pub retry_after: Option<Duration>,
    /// Counts as a failed notification although it is retried. Alertmanager gives up here, and alerts on that metric
    /// have to fire as they do with Alertmanager.
    pub counts_at_once: bool,
    /// The receiver may have refused the text, so that a plainer [`Form`] could get through.
    pub may_be_content: bool,
    /// A template failed, and the message cannot do without its text.
    pub is_of_template: bool,
}

impl NotifyError {
    /// For a request that did not carry the message's text, or that followed one whose text was accepted. A plainer
    /// form would not help, and could overwrite that text.
    #[must_use]
    pub fn not_of_text(self) -> Self {
        NotifyError { may_be_content: false, ..self }
    }
}

pub type NotifyFuture<'a> = Pin<Box<dyn Future<Output = Result<Receipt, NotifyError>> + Send + 'a>>;

/// One configured integration: makes one attempt to deliver one notification.
///
/// The pipeline bounds each attempt in time, retries and logs; an implementation does neither. Its own
/// configured `timeout` it applies itself. Dropping the future abandons the attempt.
pub trait Notifier: Send + Sync {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a>;

    /// Whether its messages are for people, and follow [`Notification::form`].
    fn has_forms(&self) -> bool {
        true
    }

    /// Whether it limits its own rate. The pipeline then calls [`Notifier::admit`] before each attempt.
    fn is_paced(&self) -> bool {
        false
    }

    /// Reserves room for the notification in the next message. `nodes` nodes share the receiver's rate limit.
    /// First attempts go before retries.
    ///
    /// # Errors
    /// There is no room now. The instant is when to ask again.
    fn admit<'a>(
        &'a self,
        _notification: &'a Notification,
        _nodes: usize,
        _is_retry: bool,
    ) -> BoxFuture<'a, Result<(), Instant>> {
        Box::pin(async { Ok(()) })
    }
}

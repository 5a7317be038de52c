//! The receiver of a storm: a chat with a rate limit, or a mail server.

use std::time::Duration;

use carillon::pipeline::notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt};
use parking_lot::Mutex;

use super::mail::Relay;
use crate::stories::site::moment;

const ANSWER_TIME: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// It takes so many messages in so many seconds, and answers the others with 429.
    Chat { messages: usize, seconds: u32 },
    /// In an outage it reads each mail, and answers 550.
    Mail,
    /// A mail server that refuses the password in an outage.
    Login,
}

impl Kind {
    /// The chats have the limits of Slack, Discord and Teams.
    pub const ALL: [Kind; 5] = [
        Kind::Chat { messages: 1, seconds: 1 },
        Kind::Chat { messages: 5, seconds: 2 },
        Kind::Chat { messages: 4, seconds: 1 },
        Kind::Mail,
        Kind::Login,
    ];

    /// How long the limit needs for so many messages.
    pub fn seconds_for(self, count: usize) -> f64 {
        match self {
            Kind::Chat { messages, seconds } => count as f64 / messages as f64 * f64::from(seconds),
            Kind::Mail | Kind::Login => 0.0,
        }
    }
}

/// One HTTP request, one mail, or one refused login.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    pub at: f64,
    pub group: usize,
    pub is_firing: bool,
    pub is_accepted: bool,
}

pub struct Service {
    kind: Kind,
    back_at: f64,
    relay: Mutex<Option<Relay>>,
    requests: Mutex<Vec<Request>>,
}

type Answer = (Duration, Result<Receipt, NotifyError>);

impl Service {
    pub fn new(kind: Kind, back_at: u64) -> Service {
        Service { kind, back_at: back_at as f64, relay: Mutex::default(), requests: Mutex::default() }
    }

    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().clone()
    }

    fn chat(&self, request: Request, messages: usize, seconds: u32) -> Answer {
        let mut requests = self.requests.lock();
        let is_recent = |one: &&Request| one.is_accepted && request.at - one.at < f64::from(seconds);
        let result = if request.at < self.back_at {
            Err(refusal(503, None))
        } else if requests.iter().filter(is_recent).count() >= messages {
            Err(refusal(429, Some(Duration::from_secs(seconds.into()))))
        } else {
            Ok(Receipt::default())
        };

        requests.push(Request { is_accepted: result.is_ok(), ..request });
        (ANSWER_TIME, result)
    }

    fn mail(&self, request: Request, notification: &Notification) -> Answer {
        let refuses_for = Duration::from_secs_f64((self.back_at - request.at).max(0.0));
        let start = || Relay::start(self.kind == Kind::Login);
        let attempt = self.relay.lock().get_or_insert_with(start).attempt(notification, refuses_for);

        for after in attempt.mails {
            let at = request.at + after.as_secs_f64();
            self.requests.lock().push(Request { at, is_accepted: after >= refuses_for, ..request });
        }
        (attempt.took, attempt.result)
    }
}

impl Notifier for Service {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        let request = Request {
            at: (notification.now - moment(0)).as_seconds_f64(),
            group: notification.group_labels.get("instance").unwrap().parse().unwrap(),
            is_firing: notification.is_firing(),
            is_accepted: false,
        };
        let (took, result) = match self.kind {
            Kind::Chat { messages, seconds } => self.chat(request, messages, seconds),
            Kind::Mail | Kind::Login => self.mail(request, notification),
        };

        Box::pin(async move {
            tokio::time::sleep(took).await;
            result
        })
    }
}

fn refusal(status: u16, retry_after: Option<Duration>) -> NotifyError {
    NotifyError {
        message: format!("unexpected status code {status}"),
        retry: true,
        reason: FailureReason::from_status(status),
        progress: Progress::Refused,
        retry_after,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}

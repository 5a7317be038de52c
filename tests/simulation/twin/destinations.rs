//! The people's side: what happens to a request, and what each destination got.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use carillon::pipeline::notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use super::life::{Event, Life, MINUTE, NEVER, Trouble, What};
use crate::{
    alertmanager::{Message, Refusal},
    receiver::duration,
    routing::Config,
    scenario::{Ms, SECOND},
};

/// How long a healthy receiver takes.
const QUICK: Ms = 30;

/// The index of the problem, and the instance.
pub type AlertId = (usize, usize);

/// What a message says of one alert.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Said {
    pub alert: AlertId,
    pub firing: usize,
    pub fires: bool,
}

/// A message that a destination has accepted.
#[derive(Clone, Debug)]
pub struct Delivery {
    pub sent: Ms,
    pub at: Ms,
    pub host: usize,
    pub url: String,
    pub group_key: Arc<str>,
    pub alerts: Vec<Said>,
    /// Whether the request before it for its group and integration has failed or was cut off.
    pub is_retry: bool,
}

impl Delivery {
    /// The index of its integration, in a receiver that has two.
    pub fn integration(&self) -> usize {
        usize::from(self.url.ends_with('1'))
    }
}

pub struct Destinations {
    life: Arc<Life>,
    /// The true time.
    pub now: Mutex<Ms>,
    pub deliveries: Mutex<Vec<Delivery>>,
    /// What the integrations with an index answer, apart from the outages of the life.
    statuses: Mutex<BTreeMap<usize, u16>>,
    /// How long they take to accept a message.
    paces: Mutex<BTreeMap<usize, Pace>>,
    /// The group keys and integrations whose last request has not succeeded.
    unsuccessful: Mutex<BTreeSet<(Arc<str>, usize)>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Pace {
    #[default]
    Quick,
    /// The answer takes so many seconds.
    Slow(u64),
    /// The request is never read, and never answered.
    Hangs,
}

/// One host's way to one integration.
pub struct Client {
    pub destinations: Arc<Destinations>,
    pub host: usize,
    pub config: Arc<Config>,
    pub receiver: String,
    pub index: usize,
}

impl Destinations {
    pub fn new(life: &Arc<Life>) -> Arc<Self> {
        Arc::new(Destinations {
            life: Arc::clone(life),
            now: Mutex::default(),
            deliveries: Mutex::default(),
            statuses: Mutex::default(),
            paces: Mutex::default(),
            unsuccessful: Mutex::default(),
        })
    }

    pub fn status_of(&self, index: usize) -> u16 {
        self.statuses.lock().get(&index).copied().unwrap_or(200)
    }

    pub fn set_status(&self, index: usize, status: u16) {
        self.statuses.lock().insert(index, status);
    }

    pub fn pace_of(&self, index: usize) -> Pace {
        self.paces.lock().get(&index).copied().unwrap_or_default()
    }

    pub fn set_pace(&self, index: usize, pace: Pace) {
        self.paces.lock().insert(index, pace);
    }

    fn alert(&self, name: &str, instance: &str) -> AlertId {
        let problem = self.life.problems.iter().position(|problem| problem.name == name);
        (problem.expect("a posted alert"), instance.parse().expect("a number"))
    }

    /// A request of the model.
    pub async fn send(self: Arc<Self>, host: usize, message: Message) -> Result<(), Refusal> {
        let Message { config, receiver, index, group_key, mut alerts, retries_429, .. } = message;
        alerts.sort_by_key(|(alert, _)| (alert.labels["instance"].clone(), Arc::clone(&alert.labels)));
        let said = alerts.iter().map(|(alert, fires)| Said {
            alert: self.alert(&alert.labels["alertname"], &alert.labels["instance"]),
            firing: alert.note,
            fires: *fires,
        });
        let said = said.collect();
        let client = Client { destinations: self, host, config, receiver, index };
        // Alertmanager's webhook tries again after anything but a 4xx.
        let retry = |error: NotifyError| error.retry && (retries_429 || error.reason != FailureReason::RateLimited);
        client.request(group_key, said).await.map_err(|error| Refusal { retry: retry(error) })
    }
}

fn error(reason: FailureReason, progress: Progress) -> NotifyError {
    let retry = reason != FailureReason::ClientError;
    NotifyError {
        message: reason.as_str().to_owned(),
        retry,
        reason,
        progress,
        retry_after: None,
        counts_at_once: false,
        may_be_content: false,
        is_template_error: false,
    }
}

impl Client {
    async fn request(&self, group_key: Arc<str>, mut alerts: Vec<Said>) -> Result<(), NotifyError> {
        let webhook = self.config.receivers[&self.receiver][self.index];
        if webhook.max_alerts > 0 {
            alerts.truncate(webhook.max_alerts);
        }
        let limit = webhook.timeout.unwrap_or(NEVER);
        let answer = timeout(duration(limit), self.answer(group_key, alerts)).await;
        answer.unwrap_or_else(|_| Err(error(FailureReason::ContextDeadlineExceeded, Progress::Ambiguous)))
    }

    async fn answer(&self, group_key: Arc<str>, alerts: Vec<Said>) -> Result<(), NotifyError> {
        let (life, sent) = (&self.destinations.life, *self.destinations.now.lock());
        let team = &life.problems[alerts[0].alert.0].team;
        let trouble_of = |event: &Event| match &event.what {
            What::Outage { receiver, how, team: only, host } if *receiver == self.receiver => {
                let applies =
                    only.as_ref().is_none_or(|only| only == team) && host.is_none_or(|host| host == self.host);
                let minds = match how {
                    Trouble::TakesOnly(count) => alerts.len() > *count,
                    Trouble::ChokesOn(number) => {
                        alerts.iter().any(|said| life.problems[said.alert.0].name == format!("P{number}"))
                    }
                    _ => true,
                };
                (applies && minds && (event.at..event.end()).contains(&sent)).then(|| (*how, event.end() - sent))
            }
            _ => None,
        };
        let usual = match self.destinations.status_of(self.index) {
            200 => match self.destinations.pace_of(self.index) {
                Pace::Quick => Trouble::Slow(QUICK),
                Pace::Slow(seconds) => Trouble::Slow(seconds * SECOND),
                Pace::Hangs => Trouble::Swallows,
            },
            status => Trouble::Status(status),
        };
        let (trouble, left) = life.events.iter().find_map(trouble_of).unwrap_or((usual, 0));
        let refused = |status| NotifyError {
            may_be_content: status == 413,
            ..error(FailureReason::from_status(status), Progress::Refused)
        };
        let key = (Arc::clone(&group_key), self.index);
        let is_retry = !self.destinations.unsuccessful.lock().insert(key.clone());
        let deliver = |takes: Ms| {
            let url = self.config.url(&self.receiver, self.index, team);
            let delivery = Delivery { sent, at: sent + takes, host: self.host, url, group_key, alerts, is_retry };
            self.destinations.deliveries.lock().push(delivery);
            takes
        };
        let (takes, answer) = match trouble {
            Trouble::Slow(takes) => (deliver(takes), Ok(())),
            Trouble::DeliversAnd(status) => (deliver(QUICK), Err(refused(status))),
            Trouble::TakesOnly(_) => (QUICK, Err(refused(413))),
            Trouble::ChokesOn(_) => (QUICK, Err(refused(400))),
            Trouble::NoConnection => (QUICK, Err(error(FailureReason::Other, Progress::NotSent))),
            Trouble::Status(status) => (QUICK, Err(refused(status))),
            Trouble::Maintenance => {
                (QUICK, Err(NotifyError { retry_after: Some(duration(10 * MINUTE)), ..refused(503) }))
            }
            Trouble::Hangs => (left, Err(error(FailureReason::Other, Progress::Ambiguous))),
            Trouble::Swallows => return std::future::pending().await,
        };
        sleep(duration(takes)).await;
        if answer.is_ok() {
            self.destinations.unsuccessful.lock().remove(&key);
        }
        answer
    }
}

impl Notifier for Client {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        let said = notification.alerts.iter().map(|alert| Said {
            alert: self.destinations.alert(alert.name(), alert.labels.get("instance").expect("all have one")),
            firing: alert.annotations.get("firing").and_then(|text| text.parse().ok()).expect("all have one"),
            fires: !alert.resolved_at(notification.now),
        });
        if self.destinations.life.has_planted_fault && !said.clone().any(|said| said.fires) {
            return Box::pin(std::future::ready(Ok(Receipt::default())));
        }
        let request = self.request(Arc::clone(&notification.group_key), said.collect());
        Box::pin(async move { request.await.map(|()| Receipt::default()) })
    }
}

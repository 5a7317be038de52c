//! The chat integrations that Alertmanager does not have (docs/chats.md). They share one notifier, and each implements
//! `Service` for what differs.
//!
//! One chat message can carry several notifications, each as a *part*. `compose` renders a notification as a part that
//! fits into a message. `pacer` limits the rate of messages to one address, and merges the parts that are ready at the
//! same time. Each attempt then waits for the response to the message that carries its part.
//!
//! Messages are never edited. Only Matrix would allow that, and there an edit notifies nobody. Groups that were merged
//! into one first message share its thread.

mod compose;
pub mod dingtalk;
pub mod feishu;
pub mod googlechat;
pub mod matrix;
mod pacer;
mod robot;
mod service;
pub mod wecom;

use std::sync::Arc;

use futures_util::{FutureExt as _, future::BoxFuture};
use parking_lot::Mutex;
use tokio::time::Instant;

pub use self::pacer::Pacers;
use self::{
    compose::{Composer, Part},
    pacer::{Pacer, SendResult},
    service::{Destination, Refusal, Remedy, Service},
};
use super::{
    BuildContext, BuildError, FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Receipt, ReceiverData,
    ReceiverValue,
    common::{http_status, sender::Sender},
    footprint,
    registry::default_template,
};
use crate::{
    base::clock::Clock,
    go::yaml::{decode::Structure as _, structure::structure},
    net::settings::{HttpConfig, SecretSource, client::http_config, http::Http},
};

/// The key under which an alert group's notification log entry stores the id of its chat thread. The id of the thread's
/// room is stored under `ROOM`.
const THREAD: &str = "thread";
const ROOM: &str = "room";

structure! {
    /// The configuration keys that all chat integrations have.
    ChatKeys "chat" {
        http_config: Option<Arc<Http>>;
        title: String = default_template!("chat.default.title");
        mention_users: Vec<String>;
        max_alerts: u64;
    }
}

/// The settings of a chat integration, in a form that is the same for all services.
struct Options {
    keys: ChatKeys,
    url: SecretSource,
    /// The signing secret or access token, with the name of its `_file` configuration key for error messages.
    secret: Option<(&'static str, SecretSource)>,
    text: String,
    message_type: String,
    mention_mobiles: Vec<String>,
    room_id: String,
    thread: bool,
}

impl Options {
    fn new(keys: &ChatKeys, url: SecretSource, text: &str) -> Self {
        Options {
            keys: keys.clone(),
            url,
            secret: None,
            text: text.to_owned(),
            message_type: String::new(),
            mention_mobiles: Vec::new(),
            room_id: String::new(),
            thread: false,
        }
    }

    fn build(self, service: impl Service, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let http = http_config(self.keys.http_config.as_deref().unwrap_or(&Http::initial()));
        Ok(Box::new(Arc::new(Chat {
            sender: Sender::with_client(service.name(), &http, context)?.requiring(&["room_id"]),
            http: Arc::new(http),
            service: Box::new(service),
            options: self,
            clock: context.clock.clone(),
            pacers: context.pacers.clone(),
            last_pacer: Mutex::default(),
        })))
    }
}

/// The notifier for one configured chat integration, such as an entry of `dingtalk_configs` or `matrix_configs`.
struct Chat {
    service: Box<dyn Service>,
    options: Options,
    sender: Sender,
    http: Arc<HttpConfig>,
    clock: Clock,
    pacers: Pacers,
    /// The rate limiter that this integration used last. Finding the right limiter needs the webhook URL, which may
    /// have to be read from a file. If this one says to wait, that read is skipped.
    last_pacer: Mutex<Option<Arc<Pacer>>>,
}

impl Notifier for Arc<Chat> {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.deliver(notification))
    }

    fn is_paced(&self) -> bool {
        true
    }

    fn admit<'a>(
        &'a self,
        notification: &'a Notification,
        nodes: usize,
        is_retry: bool,
    ) -> BoxFuture<'a, Result<(), Instant>> {
        Box::pin(async move {
            let last_pacer = self.last_pacer.lock().clone();
            if let Some(pacer) = last_pacer {
                pacer.check_open(is_retry)?;
            }

            // The attempt will report the error.
            let Ok(destination) = self.destination(notification).await else { return Ok(()) };
            let Some(pacer) = self.pacer(&destination) else { return Ok(()) };

            let part = || self.compose(notification);
            pacer.admit(&*self.service, destination, compose::origin(&self.options, notification), nodes, part)
        })
    }
}

impl Chat {
    async fn deliver(self: &Arc<Self>, notification: &Notification) -> Result<Receipt, NotifyError> {
        // Templates come first, so that check-config finds failing ones even where the secret files are missing.
        let part = self.compose(notification);
        for warning in &part.warnings {
            tracing::warn!(receiver = &*notification.receiver, integration = self.service.name(), "{warning}");
        }

        // A part is short, and may leave with the request of another attempt.
        footprint::sends();
        let destination = self.destination(notification).await?;
        let thread = match self.pacer(&destination) {
            Some(pacer) => {
                let chat = Arc::clone(self);
                let own_pacer = Arc::clone(&pacer);
                let to = destination.clone();
                let send = move |parts: Vec<_>| async move { chat.send(&own_pacer, &to, &parts).await }.boxed();
                pacer.submit(&*self.service, destination.clone(), part, send).await?
            }
            None => self.request(&destination, &[part]).await.map_err(|refusal| refusal.error)?,
        };

        let mut remembered = ReceiverData::new();
        if self.options.thread
            && let Some(thread) = thread
        {
            remembered.insert(THREAD.to_owned(), ReceiverValue::Text(thread));
            remembered.insert(ROOM.to_owned(), ReceiverValue::Text(destination.room));
        }
        Ok(Receipt::with_data(remembered))
    }

    fn compose(&self, notification: &Notification) -> Arc<Part> {
        Composer::new(&*self.service, &self.options, self.sender.templates(), notification).part()
    }

    async fn destination(&self, notification: &Notification) -> Result<Destination, NotifyError> {
        let options = &self.options;
        let mut render = self.sender.render(notification);
        let room = render.text("room_id", &options.room_id)?.trim().to_owned();
        if room.is_empty() && !options.room_id.is_empty() {
            return Err(http_status::unsendable("room_id is empty after templating"));
        }

        let remembered = |key: &str| match notification.receiver_data.get(key) {
            Some(ReceiverValue::Text(text)) => Some(text),
            _ => None,
        };
        let continues_thread = options.thread && !notification.is_new_incident && remembered(ROOM) == Some(&room);

        Ok(Destination {
            url: render.url("webhook_url_file", &options.url).await?,
            secret: match &options.secret {
                Some((field, source)) => render.plain_secret(field, source).await?,
                None => String::new(),
            },
            http: Arc::clone(&self.http),
            message_type: options.message_type.clone(),
            uses_threads: options.thread,
            thread: if continues_thread { remembered(THREAD).cloned() } else { None },
            room,
        })
    }

    /// Returns the rate limiter for `destination`, or `None` in a dry run.
    fn pacer(&self, destination: &Destination) -> Option<Arc<Pacer>> {
        if self.sender.is_dry_run() {
            return None;
        }

        let pacer = self.pacers.get(&*self.service, destination, &self.clock);
        *self.last_pacer.lock() = Some(Arc::clone(&pacer));
        Some(pacer)
    }

    /// Sends the rendered notifications `parts` as one chat message. If the service refuses the message's thread or its
    /// mentions, sends the message once more without them.
    async fn send(&self, pacer: &Pacer, destination: &Destination, parts: &[Arc<Part>]) -> SendResult {
        let Refusal { error, remedy } = match self.request(destination, parts).await {
            Ok(thread) => return Ok(thread),
            Err(refusal) => refusal,
        };

        let (parts, without) = match (remedy, parts) {
            (Some(Remedy::NewThread), _) => (parts.to_vec(), "thread"),
            (Some(Remedy::NoMentions), [part]) if !part.mentions.is_empty() => {
                (vec![part.without_mentions()], "mentions")
            }
            // One part may be the cause, and must not keep the others from being delivered.
            (_, [_, _, ..]) if error.reason == FailureReason::ClientError => {
                pacer.split(parts);
                return Err(NotifyError { retry: true, may_be_content: false, ..error });
            }
            _ => return Err(error),
        };

        tracing::warn!(integration = self.service.name(), err = %error, "Message refused, sending it without its {without}");
        pacer.next_request().await?;
        let without_thread = Destination { thread: None, ..destination.clone() };
        self.request(&without_thread, &parts).await.map_err(|refusal| refusal.error)
    }

    async fn request(&self, destination: &Destination, parts: &[Arc<Part>]) -> Result<Option<String>, Refusal> {
        let sent = self.service.send(&self.sender, destination, parts).await;
        sent.map_err(|refusal| refusal.hiding(&self.sender, &destination.secrets()))
    }
}

//! The `Service` trait, which holds what differs between DingTalk, Feishu, WeCom, Matrix and Google Chat, and helpers
//! for its implementations.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use serde_json::Value;

use super::compose::Part;
use crate::{
    go::url::Parts,
    integrations::{
        NotifyError,
        common::{address, http_status, sender::Sender},
    },
    net::{
        http_client::{Request, Response},
        settings::HttpConfig,
    },
    template::Markup,
};

/// Describes one chat service, such as DingTalk or Matrix: its size and rate limits, its markup, and how to send a
/// message through its API.
pub(super) trait Service: Send + Sync + 'static {
    fn name(&self) -> &'static str;

    fn markup(&self) -> Markup;

    /// Returns the number of messages per minute that all nodes together may send to one webhook or account.
    fn messages_per_minute(&self) -> u32;

    /// Whether the rate limit differs from server to server. The sending rate then adapts to the waits that the server
    /// demands in its rate-limit errors.
    fn has_server_specific_limit(&self) -> bool {
        false
    }

    /// Returns a string that identifies what the service's rate limit applies to, by default the webhook URL.
    /// Destinations with the same string share one limit.
    fn address(&self, destination: &Destination) -> String {
        destination.url.clone()
    }

    /// Whether the rendered notifications `parts` together fit into one message of this service.
    fn fits(&self, parts: &[Arc<Part>]) -> bool;

    /// Whether the id is valid for mentioning a user. Services whose user ids have a fixed format override this.
    fn is_user_id(&self, _id: &str) -> bool {
        true
    }

    fn can_mention_all(&self) -> bool {
        true
    }

    /// Sends the rendered notifications `parts` as one message. Returns the id of the message's thread, if the service
    /// has threads.
    fn send<'a>(&'a self, sender: &'a Sender, to: &'a Destination, parts: &'a [Arc<Part>]) -> Sending<'a>;
}

pub(super) type Sending<'a> = BoxFuture<'a, Result<Option<String>, Refusal>>;

/// Where and how a chat message is sent. Notifications are merged into one message only if their destinations are
/// equal.
#[derive(Clone, PartialEq)]
pub(super) struct Destination {
    pub url: String,
    /// The signing secret or access token. It is empty if none is configured.
    pub secret: String,
    pub http: Arc<HttpConfig>,
    pub message_type: String,
    pub room: String,
    pub uses_threads: bool,
    /// The thread to reply in, or `None` to post a top-level message.
    pub thread: Option<String>,
}

/// The error for a message that was not delivered, and the change that might get it accepted.
pub(super) struct Refusal {
    pub error: NotifyError,
    pub remedy: Option<Remedy>,
}

/// A change to a refused chat message that may get it accepted: dropping its mentions, or starting a new thread.
#[derive(Clone, Copy)]
pub(super) enum Remedy {
    NoMentions,
    NewThread,
}

impl Destination {
    /// Returns the strings to redact from errors: the secret, and the tokens in the URL.
    pub fn secrets(&self) -> Vec<String> {
        let url = Parts::split(&self.url);

        let mut secrets = address::secrets(&self.url);
        secrets.extend(url.path.rsplit_once("/hook/").map(|(_, token)| token.to_owned()));
        secrets.push(self.secret.clone());
        secrets
    }
}

impl Refusal {
    pub fn hiding(self, sender: &Sender, secrets: &[String]) -> Self {
        Refusal { error: sender.hide(secrets, self.error), ..self }
    }
}

impl From<NotifyError> for Refusal {
    fn from(error: NotifyError) -> Self {
        Refusal { error, remedy: None }
    }
}

/// Returns a JSON `POST` request whose response body will be read.
pub(super) fn post(url: String, body: &Value) -> Request {
    Request { body_wanted: true, ..Request::post_json(url, body.to_string()) }
}

/// Parses the body of `response` as JSON. Returns null if it is not JSON.
pub(super) fn json_of(response: &Response) -> Value {
    serde_json::from_slice(&response.body).unwrap_or_default()
}

/// Returns the error for a 2xx response that lacks the `field` that confirms delivery. Such a response may be a proxy's
/// login page, for example.
pub(super) fn unconfirmed(response: &Response, field: &str) -> NotifyError {
    http_status::unreadable(&format!("the response has no {field}: {}", String::from_utf8_lossy(&response.body)))
}

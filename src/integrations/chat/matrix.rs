//! The Matrix integration: an unencrypted message to a room, through the client-server API.

use std::{sync::Arc, time::Duration};

use http::{Method, header::AUTHORIZATION};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::{
    ChatKeys, Options,
    compose::{Mentions, Part, join, message_id},
    service::{Destination, Refusal, Remedy, Sending, Service, json_of, post, unconfirmed},
};
use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, Notifier, NotifyError, Settings, Shared,
        common::{
            address, http_status,
            limit::plain_text,
            sender::{Sender, secret_header},
        },
        registry::default_template,
    },
    net::{
        http_client::{Request, Response},
        settings::{
            exactly_one, required,
            values::{HttpUrl, SecretText, SecretUrl},
        },
    },
    template::Markup,
};

/// The initial rate at which messages are sent. Each homeserver sets its own limit, and says in a 429 how long to wait.
const MESSAGES_PER_MINUTE: u32 = 30;
/// The maximum size of an event's content. A whole event may have 65,536 bytes, including what the homeserver adds.
const CONTENT_BYTES_MAX: usize = 40_000;

structure! {
    /// One entry of `matrix_configs`.
    MatrixConfig "matrix_configs" checked {
        send_resolved: bool = true, always;
        homeserver_url: Option<HttpUrl>;
        room_id: String;
        access_token: SecretText;
        access_token_file: String;
        message_type: String = "m.text".to_owned();
        text: String = default_template!("matrix.default.text");
        thread: bool;
        ..chat: ChatKeys;
    }
}

impl MatrixConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(self.homeserver_url.is_some(), "missing homeserver_url on matrix_config")?;

        // Without quotes, YAML reads a room id (`!…`) as a tag, and a room alias (`#…`) as a comment.
        required(
            self.room_id.starts_with(['!', '#']) || self.room_id.contains("{{"),
            "room_id on matrix_config must be '!id:server' or '#alias:server', in quotes",
        )
        .map_err(|stop| stop.at_key("room_id"))?;

        exactly_one([
            ("access_token", !self.access_token.is_empty()),
            ("access_token_file", !self.access_token_file.is_empty()),
        ])?;

        required(
            matches!(self.message_type.as_str(), "m.text" | "m.notice"),
            "unknown message_type on matrix_config, must be m.text or m.notice",
        )
        .map_err(|stop| stop.at_key("message_type"))
    }
}

impl Settings for MatrixConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.chat.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let url = self.homeserver_url.clone().map(|url| SecretUrl(url.0));
        let options = Options {
            secret: Some(("access_token_file", self.access_token.source(&self.access_token_file))),
            message_type: self.message_type.clone(),
            room_id: self.room_id.clone(),
            thread: self.thread,
            ..Options::new(&self.chat, SecretUrl::source(url.as_ref(), ""), &self.text)
        };
        options.build(Matrix, context)
    }
}

struct Matrix;

impl Service for Matrix {
    fn name(&self) -> &'static str {
        "matrix"
    }

    fn markup(&self) -> Markup {
        Markup::Matrix
    }

    fn messages_per_minute(&self) -> u32 {
        MESSAGES_PER_MINUTE
    }

    fn has_server_specific_limit(&self) -> bool {
        true
    }

    fn fits(&self, parts: &[Arc<Part>]) -> bool {
        content(parts).to_string().len() <= CONTENT_BYTES_MAX
    }

    /// Returns the key under which messages are rate-limited: the homeserver and the access token. Matrix limits an
    /// account across all its rooms.
    fn address(&self, destination: &Destination) -> String {
        format!("{} {}", destination.url, destination.secret)
    }

    fn is_user_id(&self, id: &str) -> bool {
        id.starts_with('@') && id.contains(':')
    }

    fn send<'a>(&'a self, sender: &'a Sender, to: &'a Destination, parts: &'a [Arc<Part>]) -> Sending<'a> {
        Box::pin(Account { sender, to }.send(parts))
    }
}

/// Makes the API requests that send one message as a Matrix account.
struct Account<'a> {
    sender: &'a Sender,
    to: &'a Destination,
}

impl Account<'_> {
    async fn send(self, parts: &[Arc<Part>]) -> Result<Option<String>, Refusal> {
        let mut content = content(parts);
        content["msgtype"] = self.to.message_type.as_str().into();
        if let Some(root) = &self.to.thread {
            // Clients without threads show it as a reply.
            content["m.relates_to"] = json!({
                "rel_type": "m.thread",
                "event_id": root,
                "is_falling_back": true,
                "m.in_reply_to": {"event_id": root},
            });
        }

        let room = self.room_id().await?;
        let url = self.url("rooms", &room, &format!("send/m.room.message/{}", message_id(parts)));
        let request = Request { method: Method::PUT, ..post(url, &content) };

        let mut response = self.exchange(request.clone()).await?;
        if response.status == 403 {
            let joined = self.exchange(post(self.url("join", &self.to.room, ""), &json!({}))).await?;
            self.field(&joined, "room_id").map_err(NotifyError::not_caused_by_text)?;
            response = self.exchange(request).await?;
        }

        // The thread's first event may have been purged.
        let remedy = (response.status == 400 && self.to.thread.is_some()).then_some(Remedy::NewThread);
        let event = self.field(&response, "event_id").map_err(|error| Refusal { error, remedy })?;
        Ok(Some(self.to.thread.clone().unwrap_or(event)))
    }

    /// Returns the id of the room to post in. A room alias is looked up anew for each message, because it points to
    /// another room after a room upgrade.
    async fn room_id(&self) -> Result<String, NotifyError> {
        if !self.to.room.starts_with('#') || self.sender.is_dry_run() {
            return Ok(self.to.room.clone());
        }

        let response = self.exchange(Request::get(self.url("directory/room", &self.to.room, ""))).await?;
        self.field(&response, "room_id").map_err(NotifyError::not_caused_by_text)
    }

    fn url(&self, before: &str, room: &str, after: &str) -> String {
        let room = utf8_percent_encode(room, NON_ALPHANUMERIC);
        address::join(&self.to.url, &format!("_matrix/client/v3/{before}/{room}/{after}"))
    }

    async fn exchange(&self, mut request: Request) -> Result<Response, NotifyError> {
        let bearer = secret_header("access_token", &format!("Bearer {}", self.to.secret));
        request.headers.insert(AUTHORIZATION, bearer.map_err(|error| http_status::unsendable(error.to_string()))?);
        self.sender.exchange(request).await
    }

    /// Checks the status of `response`, and returns the string field `name` of its JSON body.
    fn field(&self, response: &Response, name: &str) -> Result<String, NotifyError> {
        let body = json_of(response);
        if let Err(mut error) = http_status::check(response, &[429], self.sender.now()) {
            error.retry_after = error.retry_after.max(body["retry_after_ms"].as_u64().map(Duration::from_millis));
            error.message += match response.status {
                401 => " (check access_token)",
                403 => " (invite the account into the room, and allow it to post)",
                404 => " (check homeserver_url and room_id)",
                _ => "",
            };
            return Err(error);
        }

        body[name].as_str().map(str::to_owned).ok_or_else(|| unconfirmed(response, name))
    }
}

fn content(parts: &[Arc<Part>]) -> Value {
    let section = |part: &Arc<Part>| {
        let mentions = part.mentions.tags(Some("@room"), str::to_owned);
        join([part.heading(Markup::Matrix, "<b>", "</b>"), part.text.clone(), mentions], "<br>")
    };
    let html = join(parts.iter().map(section), "<br><br>");

    let Mentions { all, users, .. } = Mentions::of(parts);
    // Without `m.mentions`, any name in the text is a mention.
    let mut mentions = json!({"user_ids": users});
    if all {
        mentions["room"] = true.into();
    }

    json!({
        "body": plain_text(&html),
        "format": "org.matrix.custom.html",
        "formatted_body": html,
        "m.mentions": mentions,
    })
}

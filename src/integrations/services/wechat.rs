//! The WeChat Work integration: exchanges the corporation's secret for an access token, and sends the message with that
//! token (tests/alertmanager/receivers.md).
//!
//! The token is cached until it expires, together with its corporation id and secret. Both are templates, so they may
//! differ from one notification to the next.

use std::{sync::Arc, time::Duration};

use serde::Deserialize;
use tokio::{sync::Mutex, time::Instant};
use url::form_urlencoded::Serializer;

use crate::{
    base::clock::Clock,
    go::{
        text::quote,
        yaml::{
            FaultKind,
            decode::{Decoder, Stop},
            structure::structure,
        },
    },
    integrations::{
        BuildContext, BuildError, FailureReason, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture,
        Progress, Receipt, Settings, Shared,
        chat::wecom,
        common::{
            http_status,
            inherit::{inherit_base, inherit_secret, inherit_text},
            json,
            limit::Limit,
            sender::{Render, Sender},
        },
        registry::default_template,
    },
    net::{
        http_client::{Preparation, Request, Response},
        settings::{
            http::Http,
            inline_or_file, required_as,
            values::{HttpUrl, SecretText},
        },
    },
};

/// The maximum size of a message. The service refuses or truncates longer ones.
const MESSAGE_BYTES_MAX: usize = 2048;
const TOKEN_LIFETIME: Duration = Duration::from_hours(2);
/// Error codes for an invalid or expired token.
const TOKEN_INVALID: i64 = 40014;
const TOKEN_EXPIRED: i64 = 42001;
/// The error code for "busy, try again".
const BUSY: i64 = -1;
const WRONG_SECRET: i64 = 40001;
/// The error codes for illegal characters, an invalid parameter, an empty text, and a text that is too long.
const BAD_CONTENT: [i64; 4] = [40033, 40058, 44004, 45002];

structure! {
    /// One entry of `wechat_configs`.
    WeChatConfig "wechat_configs" checked {
        send_resolved: bool = false, always;
        http_config: Option<Arc<Http>>;
        api_secret: SecretText;
        api_secret_file: String;
        corp_id: String;
        message: String = default_template!("wechat.default.message");
        api_url: Option<HttpUrl>;
        to_user: String = default_template!("wechat.default.to_user");
        to_party: String = default_template!("wechat.default.to_party");
        to_tag: String = default_template!("wechat.default.to_tag");
        agent_id: String = default_template!("wechat.default.agent_id");
        message_type: String;
    }
}

impl WeChatConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        if self.message_type.is_empty() {
            "text".clone_into(&mut self.message_type);
        }
        if !matches!(self.message_type.as_str(), "text" | "markdown") {
            return Err(Stop::because(format!(
                "weChat message type {} does not match valid options ^(text|markdown)$",
                quote(&self.message_type)
            )));
        }

        inline_or_file("api_secret", &self.api_secret, &self.api_secret_file)
    }
}

structure! {
    /// The keys of `global` that `wechat_configs` inherit.
    WeChatGlobal "global" {
        wechat_api_url: Option<HttpUrl> = HttpUrl::known("https://qyapi.weixin.qq.com/cgi-bin/");
        wechat_api_secret: SecretText;
        wechat_api_secret_file: String;
        wechat_api_corp_id: String;
    }
}

impl GlobalKeys for WeChatGlobal {
    const POSITION: u8 = 5;

    fn check(&self) -> Result<(), Stop> {
        inline_or_file("wechat_api_secret", &self.wechat_api_secret, &self.wechat_api_secret_file)
    }
}

impl Settings for WeChatConfig {
    type Global = WeChatGlobal;

    fn inherit(&mut self, global: &mut WeChatGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        inherit_base(&mut self.api_url, &mut global.wechat_api_url, "no global Wechat URL set")?;

        let is_given = inherit_secret(
            (&mut self.api_secret, &mut self.api_secret_file),
            (&global.wechat_api_secret, &global.wechat_api_secret_file),
        );
        required_as(FaultKind::NoGlobal, is_given, "no global Wechat Api Secret set either inline or in a file")?;

        inherit_text(&mut self.corp_id, &global.wechat_api_corp_id);
        required_as(FaultKind::NoGlobal, !self.corp_id.is_empty(), "no global Wechat CorpID set")
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("wechat", self.http_config.as_deref(), context)?
            .escaping_markup()
            .requiring(&["to_user", "to_party", "to_tag", "agent_id", "corp_id"]);
        Ok(Box::new(WeChat {
            sender,
            config: self.clone(),
            api_url: HttpUrl::text(self.api_url.as_ref()),
            clock: context.clock.clone(),
            token: Mutex::default(),
        }))
    }
}

/// The notifier for one WeChat corporation.
struct WeChat {
    sender: Sender,
    clock: Clock,
    config: WeChatConfig,
    api_url: String,
    token: Mutex<Option<Token>>,
}

#[derive(Clone)]
struct Token {
    corporation: String,
    secret: String,
    text: String,
    good_until: Instant,
}

/// The response body of both `gettoken` and `message/send`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Reply {
    errcode: i64,
    errmsg: String,
    access_token: String,
}

impl WeChat {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        let outcome = self.send_with_token(&mut render).await;
        outcome.map(|()| Receipt::default()).map_err(|error| render.hide(error.with_template_reason()))
    }

    async fn send_with_token(&self, render: &mut Render<'_>) -> Result<(), NotifyError> {
        let message = self.message(render)?;

        let corporation = render.text("corp_id", &self.config.corp_id)?;
        let secret = render.secret("api_secret", &self.config.api_secret.source(&self.config.api_secret_file)).await?;
        let (token, is_new) = Preparation::of(self.token(corporation, secret)).await?;
        render.add_secrets([token.clone()]);

        let query = Serializer::new(String::new()).append_pair("access_token", &token).finish();
        let url = format!("{}message/send?{query}", self.api_url);
        let request = Request { body_wanted: true, ..Request::post_json(url, message) };
        let response = self.sender.exchange(request).await?;
        let reply = self.read(&response)?;
        let code = reply.errcode;
        if code == 0 {
            return Ok(());
        }

        let token_is_bad = code == TOKEN_EXPIRED || code == TOKEN_INVALID;
        if token_is_bad {
            self.forget(&token).await;
        }

        let error = refusal(&reply);
        // If a token that was just fetched is invalid, a retry would not get a valid one.
        let retry = error.retry || code == TOKEN_EXPIRED || (token_is_bad && !is_new);
        Err(NotifyError { retry, may_be_content: BAD_CONTENT.contains(&code), ..error })
    }

    /// Returns a valid access token, from the cache if possible, and whether it was just fetched.
    async fn token(&self, corporation: String, secret: String) -> Result<(String, bool), NotifyError> {
        let mut kept = self.token.lock().await;
        let now = self.clock.monotonic();
        if let Some(token) = &*kept
            && token.corporation == corporation
            && token.secret == secret
            && now < token.good_until
        {
            return Ok((token.text.clone(), false));
        }

        let text = self.fetch_token(&corporation, &secret).await?;
        let good_until = now + TOKEN_LIFETIME;
        *kept = Some(Token { corporation, secret, text: text.clone(), good_until });
        Ok((text, true))
    }

    /// Requests a new access token. The call succeeds if the response has a token, whatever its HTTP status is.
    async fn fetch_token(&self, corporation: &str, secret: &str) -> Result<String, NotifyError> {
        let query = Serializer::new(String::new())
            .append_pair("corpid", corporation)
            .append_pair("corpsecret", secret)
            .finish();
        let url = format!("{}gettoken?{query}", self.api_url);

        // The message itself has not been sent yet, however this call fails.
        let not_sent = |error: NotifyError| NotifyError { progress: Progress::NotSent, ..error };
        let response = self.sender.exchange(Request::get(url)).await.map_err(not_sent)?;
        let status = response.status;
        let failure = http_status::check(&response, &[429], self.sender.now()).err();
        let is_passing = failure.as_ref().is_none_or(|failure| failure.retry);
        let retry_after = failure.and_then(|failure| failure.retry_after);

        let reply: Reply = serde_json::from_slice(&response.body).map_err(|error| {
            // The body of a successful response may contain a token, which is not yet registered for redaction.
            let reason = if status < 300 { error.to_string() } else { http_status::reason_or_body(&response, "") };
            let message = format!("could not read the answer to gettoken (status {status}): {reason}");
            NotifyError { retry: is_passing, retry_after, ..http_status::unsendable(message) }
        })?;

        if reply.access_token.is_empty() {
            let mut error = not_sent(refusal(&reply));
            if status >= 300 {
                error.retry |= is_passing;
                error.retry_after = error.retry_after.max(retry_after);
                if reply.errcode == 0 {
                    error.message = http_status::unexpected_status(&response, "");
                }
            }

            let what = if reply.errcode == WRONG_SECRET { "invalid APISecret" } else { "no token" };
            return Err(NotifyError { message: format!("{what} for CorpID: {corporation}: {error}"), ..error });
        }
        Ok(reply.access_token)
    }

    async fn forget(&self, token: &str) {
        self.token.lock().await.take_if(|kept| kept.text == token);
    }

    fn message(&self, render: &Render<'_>) -> Result<String, NotifyError> {
        let config = &self.config;
        let content = render.fitted("message", &config.message, Limit::Bytes(MESSAGE_BYTES_MAX))?;
        let (text, markdown) = match config.message_type.as_str() {
            "markdown" => ("", content.as_str()),
            _ => (content.as_str(), ""),
        };

        json::try_body(content.len() + 256, |out| {
            let mut root = json::object(out);
            root.object("text").text("content", text);
            self.write_recipients(render, &mut root)?;
            root.text_unless_empty("agentid", &render.text("agent_id", &config.agent_id)?);
            root.text("safe", "0");
            root.text_unless_empty("msgtype", &config.message_type);
            root.object("markdown").text("content", markdown);
            Ok(())
        })
    }

    /// Renders and writes the recipient fields `touser`, `toparty` and `totag`. If the template of one fails, the
    /// message is still sent as long as another names a recipient.
    fn write_recipients(&self, render: &Render<'_>, root: &mut json::Object<'_>) -> Result<(), NotifyError> {
        let recipients = [
            ("touser", render.text("to_user", &self.config.to_user)),
            ("toparty", render.text("to_party", &self.config.to_party)),
            ("totag", render.text("to_tag", &self.config.to_tag)),
        ];
        let names_somebody = recipients.iter().any(|(_, ids)| ids.as_ref().is_ok_and(|ids| !ids.is_empty()));

        for (name, ids) in recipients {
            let ids = if names_somebody { render.optional(ids).unwrap_or_default() } else { ids? };
            root.text_unless_empty(name, &ids);
        }
        Ok(())
    }

    fn read(&self, response: &Response) -> Result<Reply, NotifyError> {
        if response.status != 200 {
            return Err(NotifyError {
                message: http_status::unexpected_status(response, ""),
                retry: true,
                reason: FailureReason::from_status(response.status),
                progress: Progress::Refused,
                retry_after: http_status::retry_after(response, self.sender.now()),
                counts_at_once: false,
                may_be_content: false,
                is_template_error: false,
            });
        }

        serde_json::from_slice(&response.body)
            .map_err(|error| http_status::unreadable(&format!("could not read the answer: {error}")))
    }
}

fn refusal(reply: &Reply) -> NotifyError {
    let code = reply.errcode;
    let wait = wecom::rate_limit(code);
    NotifyError {
        retry: code == BUSY || wait.is_some(),
        reason: if wait.is_some() { FailureReason::WeChatRateLimited } else { FailureReason::Other },
        retry_after: wait,
        ..http_status::refused(&format!("{} (error code {code})", reply.errmsg))
    }
}

impl Notifier for WeChat {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}

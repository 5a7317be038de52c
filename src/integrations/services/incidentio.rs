//! The incident.io integration: posts the generic webhook message to an alert source (tests/alertmanager/receivers.md).

use std::{collections::BTreeMap, sync::Arc};

use http::{HeaderValue, header::AUTHORIZATION};
use serde_json::Value;

use crate::{
    go::yaml::{
        decode::{Decoder, Stop},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, Notification, Notifier, NotifyError, NotifyFuture, Receipt, Settings, Shared,
        common::{
            http_status, message,
            sender::{Render, Sender, secret_at_build, secret_header},
        },
    },
    net::{
        http_client::{Request, Response},
        settings::{
            SecretSource, at_most_one, exactly_one,
            http::Http,
            values::{GoDuration, HttpUrl, SecretText, SecretUrl},
        },
    },
};

/// The value of the message's `version` field.
const MESSAGE_VERSION: &str = "1";
const MESSAGE_BYTES_MAX: usize = 512 * 1024;
const RETRY_CODES: &[u16] = &[429];

structure! {
    /// One entry of `incidentio_configs`.
    IncidentIoConfig "incidentio_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        url: Option<HttpUrl>;
        url_file: String, always;
        alert_source_token: SecretText;
        alert_source_token_file: String;
        max_alerts: u64, always;
        timeout: GoDuration, always;
        metadata: BTreeMap<String, String>;
    }
}

impl IncidentIoConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        exactly_one([("url", self.url.is_some()), ("url_file", !self.url_file.is_empty())])?;
        let token = !self.alert_source_token.is_empty();
        let file = !self.alert_source_token_file.is_empty();
        at_most_one(&[("alert_source_token", token), ("alert_source_token_file", file)])?;

        let Some(http) = &self.http_config else { return Ok(()) };
        match (http.authorization.is_some(), token || file) {
            (true, true) => Err(Stop::because(
                "cannot specify alert_source_token or alert_source_token_file when using http_config.authorization",
            )),
            (false, false) => Err(Stop::because(
                "at least one of alert_source_token, alert_source_token_file or http_config.authorization must be configured",
            )),
            _ => Ok(()),
        }
    }
}

impl Settings for IncidentIoConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        // Alertmanager does not resolve the file paths in this integration's own `http_config`.
        self.http_config.get_or_insert_with(|| Arc::clone(shared.http));
        Ok(())
    }

    /// An entry's own `http_config` must have an authorization exactly if the entry has no token. The global one need not.
    fn remove_derived(&mut self) {
        let has_token = self.alert_source_token.or_file(&self.alert_source_token_file).is_some();
        self.http_config.take_if(|http| http.authorization.is_some() == has_token);
    }

    fn timeout(&self) -> Option<std::time::Duration> {
        self.timeout.positive()
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let source = self.alert_source_token.or_file(&self.alert_source_token_file);
        let token = source.map(|source| secret_at_build("alert_source_token_file", &source, context)).transpose()?;
        let header = |token: &String| secret_header("alert_source_token", &format!("Bearer {token}"));

        let sender = Sender::new("incidentio", self.http_config.as_deref(), context)?
            .with_timeout(self.timeout())
            .requiring(&["metadata"]);
        Ok(Box::new(IncidentIo {
            sender,
            config: self.clone(),
            url: SecretUrl::source(self.url.clone().map(|url| SecretUrl(url.0)).as_ref(), &self.url_file),
            authorization: token.as_ref().map(header).transpose()?,
            token,
        }))
    }
}

/// The notifier for one alert source of incident.io.
struct IncidentIo {
    sender: Sender,
    config: IncidentIoConfig,
    url: SecretSource,
    /// The header value `Bearer <token>`, or `None` if `http_config` provides the authorization.
    authorization: Option<HeaderValue>,
    token: Option<String>,
}

impl IncidentIo {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let notification = &*message::ordered(notification, self.config.max_alerts);
        let truncated = message::truncated(notification, self.config.max_alerts);
        let mut render = self.sender.render(&truncated);
        render.add_secrets(self.token.clone());
        self.post(&mut render, notification).await.map_err(|error| render.hide(error))
    }

    async fn post(&self, render: &mut Render<'_>, notification: &Notification) -> Result<Receipt, NotifyError> {
        let url = render.url("url_file", &self.url).await?;
        let mut metadata = Vec::new();
        for (name, source) in &self.config.metadata {
            if let Some(value) = render.optional(render.text("metadata", source)) {
                metadata.push((name.as_str(), value));
            }
        }

        let mut request = Request::post_json(url, self.message(notification, &metadata));
        if let Some(authorization) = &self.authorization {
            request.headers.insert(AUTHORIZATION, authorization.clone());
        }

        let response = self.sender.exchange(request).await?;
        http_status::check_with(&response, RETRY_CODES, self.sender.now(), error_detail)?;
        Ok(Receipt::default())
    }

    /// Returns the request body. If it would be too large, it lists only the first alert.
    fn message(&self, notification: &Notification, metadata: &[(&str, String)]) -> String {
        let max_alerts = self.config.max_alerts;
        let listed = alerts_worth_writing(notification);
        let whole = message::generic_listing(notification, max_alerts, listed, MESSAGE_VERSION, metadata);
        if whole.len() <= MESSAGE_BYTES_MAX {
            return whole;
        }

        notification.degradations.note_cut(notification.fingerprinted().skip(1));
        let shortened = message::generic_listing(notification, max_alerts, 1, MESSAGE_VERSION, metadata);
        let bytes = shortened.len();
        let limit = MESSAGE_BYTES_MAX;
        let alerts = notification.alerts.len();
        if bytes > limit {
            tracing::error!(integration = "incidentio", bytes, limit, "the message is too long even with one alert");
        } else {
            tracing::warn!(
                integration = "incidentio",
                alerts,
                limit,
                "the message was too long: only one alert is sent"
            );
        }
        shortened
    }
}

/// Returns how many alerts to serialise into the request body. If the body is sure to exceed incident.io's size limit,
/// this is only as many alerts as are sure to exceed it, and otherwise all. That avoids building a huge body only to
/// discard it.
fn alerts_worth_writing(notification: &Notification) -> usize {
    let mut bytes = 0;
    for (index, alert) in notification.alerts.iter().enumerate() {
        bytes += 100 + alert.labels.joined_values().len() + alert.annotations.joined_values().len();
        if bytes > MESSAGE_BYTES_MAX {
            return index + 1;
        }
    }
    notification.alerts.len()
}

/// Returns the joined fields `message`, `error` and `errors` of an error response, or its body if that is no JSON
/// object.
fn error_detail(response: &Response) -> String {
    let Ok(Value::Object(fields)) = serde_json::from_slice::<Value>(&response.body) else {
        return String::from_utf8_lossy(&response.body).into_owned();
    };

    let texts = ["message", "error", "errors"].into_iter().filter_map(|name| match fields.get(name)? {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    });
    texts.filter(|text| !text.is_empty()).collect::<Vec<_>>().join(": ")
}

impl Notifier for IncidentIo {
    fn has_forms(&self) -> bool {
        false
    }

    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn error_details_are_joined_from_several_fields() {
        let said = |body: &'static str| {
            let body = Bytes::from_static(body.as_bytes());
            error_detail(&Response {
                status: 400,
                headers: Default::default(),
                body,
                body_complete: true,
                sent_secrets: Vec::new(),
                lost_at: None,
            })
        };

        assert_eq!(said(r#"{"message":"m","error":"e","errors":["a"]}"#), r#"m: e: ["a"]"#);
        assert_eq!(said(r#"{"message":"","error":null,"errors":"x"}"#), "x");
        assert_eq!(said("gone"), "gone");
    }
}

//! The PagerDuty integration: an event to trigger or resolve an incident (tests/alertmanager/receivers.md).
//!
//! A service key selects API v1, whose URL is fixed. Otherwise the routing key is sent to API v2 at the configured URL.
//! Both identify the incident by the hash of the group key.

use std::{collections::BTreeMap, sync::Arc};

use serde::Deserialize;

use crate::{
    base::clock::Clock,
    go::yaml::{
        Payload,
        decode::{Decoder, Stop},
        emit::Doc,
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, FailureReason, GlobalKeys, Notification, Notifier, NotifyError, NotifyFuture,
        Receipt, Settings, Shared,
        common::{
            http_status,
            inherit::inherit_url,
            json,
            sender::{Render, Sender},
            substitute,
            text::key_hash,
        },
        registry::default_template,
    },
    net::{
        http_client::{Request, Response},
        settings::{
            SecretSource, at_most_one,
            http::Http,
            required,
            values::{GoDuration, HttpUrl, SecretText},
        },
    },
};

const V1_URL: &str = "https://events.pagerduty.com/generic/2010-04-15/create_event.json";
/// The maximum size of an event that the API accepts.
const EVENT_BYTES_MAX: usize = 512_000;
const SUMMARY_RUNES_MAX: usize = 1024;
/// The severities that the API accepts, the most urgent first.
const SEVERITIES: [&str; 4] = ["critical", "error", "warning", "info"];
/// The value of an event's `source` field if its template renders empty. PagerDuty refuses an event without a source.
const NO_SOURCE: &str = "Alertmanager";
const DETAILS_DROPPED: &str =
    "Custom details have been removed because the original event exceeds the maximum size of 512KB";

/// The entries that are added to `details` unless the configuration sets them.
const DEFAULT_DETAILS: [(&str, &str); 4] = [
    ("firing", "{{ .Alerts.Firing | toJson }}"),
    ("resolved", "{{ .Alerts.Resolved | toJson }}"),
    ("num_firing", "{{ .Alerts.Firing | len }}"),
    ("num_resolved", "{{ .Alerts.Resolved | len }}"),
];

structure! {
    /// One entry of `pagerduty_configs`.
    PagerDutyConfig "pagerduty_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        service_key: SecretText;
        service_key_file: String;
        routing_key: SecretText;
        routing_key_file: String;
        url: Option<HttpUrl>;
        client: String = default_template!("pagerduty.default.client");
        client_url: String = default_template!("pagerduty.default.clientURL");
        description: String = "{{ template \"pagerduty.default.description\" .}}".to_owned();
        details: BTreeMap<String, Doc>;
        images: Vec<PagerDutyImage>;
        links: Vec<PagerDutyLink>;
        source: String;
        severity: String;
        class: String;
        component: String;
        group: String;
        timeout: GoDuration, always;
    }
}

structure! {
    PagerDutyImage "pagerduty image" {
        src: String;
        alt: String;
        href: String;
    }
}

structure! {
    PagerDutyLink "pagerduty link" {
        href: String;
        text: String;
    }
}

impl PagerDutyConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        let routing =
            [("routing_key", !self.routing_key.is_empty()), ("routing_key_file", !self.routing_key_file.is_empty())];
        let service =
            [("service_key", !self.service_key.is_empty()), ("service_key_file", !self.service_key_file.is_empty())];

        required(
            routing.iter().chain(&service).any(|(_, given)| *given),
            "missing service or routing key in PagerDuty config",
        )?;
        at_most_one(&routing)?;
        at_most_one(&service)?;

        if self.source.is_empty() {
            self.source.clone_from(&self.client);
        }
        for (name, template) in DEFAULT_DETAILS {
            self.details.entry(name.to_owned()).or_insert_with(|| Doc::from(template));
        }
        Ok(())
    }
}

structure! {
    /// The keys of `global` that `pagerduty_configs` inherit.
    PagerDutyGlobal "global" {
        pagerduty_url: Option<HttpUrl> = HttpUrl::known("https://events.pagerduty.com/v2/enqueue");
    }
}

impl GlobalKeys for PagerDutyGlobal {
    const POSITION: u8 = 3;
}

impl Settings for PagerDutyConfig {
    type Global = PagerDutyGlobal;

    fn inherit(&mut self, global: &mut PagerDutyGlobal, shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        inherit_url(&mut self.url, &global.pagerduty_url, "no global PagerDuty URL set")
    }

    fn timeout(&self) -> Option<std::time::Duration> {
        self.timeout.positive()
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        let sender = Sender::new("pagerduty", self.http_config.as_deref(), context)?
            .with_timeout(self.timeout())
            .with_subject("description");
        Ok(Box::new(PagerDuty { sender, clock: context.clock.clone(), config: self.clone() }))
    }
}

/// The notifier for one PagerDuty service.
struct PagerDuty {
    sender: Sender,
    clock: Clock,
    config: PagerDutyConfig,
}

/// The fields of an event that both API versions have.
struct Event {
    key: String,
    incident: String,
    action: &'static str,
    summary: String,
    client: String,
    client_url: String,
    details: Payload,
}

impl PagerDuty {
    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        let service_key = self.config.service_key.or_file(&self.config.service_key_file);
        let routing_key = self.config.routing_key.or_file(&self.config.routing_key_file);

        let outcome = match (&service_key, &routing_key) {
            (Some(key), _) => self.send_v1(&mut render, key, notification).await,
            (None, Some(key)) => self.send_v2(&mut render, key, notification).await,
            (None, None) => Err(misconfigured("neither a service key nor a routing key is configured")),
        };
        outcome.map(|()| Receipt::default()).map_err(|error| render.hide(error.with_template_reason()))
    }

    async fn send_v1(
        &self,
        render: &mut Render<'_>,
        key: &SecretSource,
        notification: &Notification,
    ) -> Result<(), NotifyError> {
        let key = key_of(render, "service_key", key).await?;
        let event = self.event(render, key, notification)?;
        let body = event.within_limit(render, |event| event.write_v1())?;

        let response = self.post(V1_URL.to_owned(), body).await?;
        let outcome = self.check(&response, &[403]);
        if response.status == 403 {
            return outcome.map_err(|error| error.with_reason(FailureReason::PagerDutyForbidden));
        }
        outcome
    }

    async fn send_v2(
        &self,
        render: &mut Render<'_>,
        key: &SecretSource,
        notification: &Notification,
    ) -> Result<(), NotifyError> {
        let key = key_of(render, "routing_key", key).await?;
        let event = self.event(render, key, notification)?;
        let body = event.within_limit(render, |event| self.write_v2(render, event))?;
        let response = self.post(HttpUrl::text(self.config.url.as_ref()), body).await?;
        self.check(&response, &[429])
    }

    fn event(&self, render: &Render<'_>, key: String, notification: &Notification) -> Result<Event, NotifyError> {
        let config = &self.config;
        let mut summary = render.runes("description", &config.description, SUMMARY_RUNES_MAX)?;
        // The API refuses an event without a summary.
        if summary.trim().is_empty() {
            summary = substitute::subject(notification);
        }

        Ok(Event {
            key,
            incident: key_hash(&notification.group_key),
            action: if notification.status() == "firing" { "trigger" } else { "resolve" },
            summary,
            client: render.text("client", &config.client)?,
            client_url: render.text("client_url", &config.client_url)?,
            details: self.details(render)?,
        })
    }

    /// Renders the event's custom `details`. If any value is too large, all details are replaced by a notice that they
    /// were removed.
    fn details(&self, render: &Render<'_>) -> Result<Payload, NotifyError> {
        let mut details = Vec::new();
        for (name, value) in &self.config.details {
            let Some(value) = render.bounded_payload("details", value)? else { return Ok(dropped_details(render)) };
            details.push((name.clone(), value));
        }
        Ok(Payload::Map(details))
    }

    fn write_v2(&self, render: &Render<'_>, event: &Event) -> Result<String, NotifyError> {
        let config = &self.config;
        json::try_body(2048, |out| {
            let mut root = json::object(out);
            root.text_unless_empty("routing_key", &event.key);
            root.text_unless_empty("dedup_key", &event.incident);
            root.text("event_action", event.action);

            let mut payload = root.object("payload");
            payload.text("summary", &event.summary);
            let source = render.text("source", &config.source)?;
            payload.text("source", if source.trim().is_empty() { NO_SOURCE } else { &source });
            payload.text("severity", self.severity(render)?);
            payload.text_unless_empty("class", &render.text("class", &config.class)?);
            payload.text_unless_empty("component", &render.text("component", &config.component)?);
            payload.text_unless_empty("group", &render.text("group", &config.group)?);
            event.write_details(payload.key("custom_details"))?;
            payload.end();

            root.text_unless_empty("client", &event.client);
            root.text_unless_empty("client_url", &event.client_url);
            self.write_images(render, &mut root)?;
            self.write_links(render, &mut root)
        })
    }

    /// Renders the event's severity, and falls back to `error` if it is empty or invalid. PagerDuty refuses an empty
    /// severity. A template that reads `.CommonLabels.severity` renders empty when the group's alerts differ in
    /// severity.
    fn severity(&self, render: &Render<'_>) -> Result<&'static str, NotifyError> {
        let source = &self.config.severity;
        if !source.is_empty() && render.text("severity", source)?.trim().is_empty() {
            render.note_invalid("severity", "");
        }
        Ok(render.choice("severity", source, &SEVERITIES)?.unwrap_or("error"))
    }

    /// Writes the configured images, except those whose `src` renders empty.
    fn write_images(&self, render: &Render<'_>, root: &mut json::Object<'_>) -> Result<(), NotifyError> {
        let mut images = Vec::new();
        for image in &self.config.images {
            let src = render.text("image src", &image.src)?;
            if !src.is_empty() {
                images.push((src, render.text("image alt", &image.alt)?, render.text("image href", &image.href)?));
            }
        }

        if !images.is_empty() {
            let mut list = root.array("images");
            for (src, alt, href) in &images {
                let mut image = list.object();
                image.text("src", src);
                image.text("alt", alt);
                image.text("href", href);
            }
        }
        Ok(())
    }

    /// Writes the configured links, except those whose `href` renders empty.
    fn write_links(&self, render: &Render<'_>, root: &mut json::Object<'_>) -> Result<(), NotifyError> {
        let mut links = Vec::new();
        for link in &self.config.links {
            let href = render.text("link href", &link.href)?;
            if !href.is_empty() {
                links.push((href, render.text("link text", &link.text)?));
            }
        }

        if !links.is_empty() {
            let mut list = root.array("links");
            for (href, text) in &links {
                let mut link = list.object();
                link.text("href", href);
                link.text("text", text);
            }
        }
        Ok(())
    }

    async fn post(&self, url: String, body: String) -> Result<Response, NotifyError> {
        let start = self.clock.monotonic();
        self.sender.exchange(Request::post_json(url, body)).await.map_err(|error| {
            let has_timed_out = self.config.timeout().is_some_and(|limit| self.clock.monotonic() - start >= limit);
            let reason =
                if has_timed_out { FailureReason::ContextDeadlineExceeded } else { FailureReason::RequestError };
            error.with_reason(reason)
        })
    }

    fn check(&self, response: &Response, retry_codes: &[u16]) -> Result<(), NotifyError> {
        http_status::check_with(response, retry_codes, self.sender.now(), error_detail)
    }
}

impl Notifier for PagerDuty {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}

fn dropped_details(render: &Render<'_>) -> Payload {
    render.note_shortened();
    tracing::warn!(
        integration = "pagerduty",
        limit = EVENT_BYTES_MAX,
        "Truncated Details because the event exceeds the size limit"
    );
    Payload::Map(vec![("error".to_owned(), Payload::Text(DETAILS_DROPPED.to_owned()))])
}

impl Event {
    /// Serialises the event with `write`. If the result is too large, serialises it again without its details.
    fn within_limit(
        mut self,
        render: &Render<'_>,
        write: impl Fn(&Event) -> Result<String, NotifyError>,
    ) -> Result<String, NotifyError> {
        let body = write(&self)?;
        if body.len() <= EVENT_BYTES_MAX {
            return Ok(body);
        }

        self.details = dropped_details(render);
        write(&self)
    }

    fn write_v1(&self) -> Result<String, NotifyError> {
        json::try_body(2048, |out| {
            let mut root = json::object(out);
            root.text_unless_empty("service_key", &self.key);
            root.text_unless_empty("incident_key", &self.incident);
            root.text("event_type", self.action);
            root.text_unless_empty("description", &self.summary);

            // Alertmanager serialises v1 and v2 from one struct, so its v1 events always have these two v2 fields.
            root.text("event_action", "");
            root.null("payload");
            if self.action == "trigger" {
                root.text_unless_empty("client", &self.client);
                root.text_unless_empty("client_url", &self.client_url);
            }
            self.write_details(root.key("details"))
        })
    }

    fn write_details(&self, out: &mut String) -> Result<(), NotifyError> {
        json::push_payload(out, &self.details)
            .map_err(|error| http_status::unsendable(error).with_reason(FailureReason::EncodingError))
    }
}

async fn key_of(render: &mut Render<'_>, what: &str, source: &SecretSource) -> Result<String, NotifyError> {
    let template = render.plain_secret(what, source).await;
    let template = template.map_err(|error| error.with_reason(FailureReason::FileReadError))?;

    let key = render.secret_text(what, template)?;
    if key.is_empty() {
        return Err(misconfigured(&format!("{what} is empty after templating")));
    }
    Ok(key)
}

fn misconfigured(message: &str) -> NotifyError {
    http_status::unsendable(message).with_reason(FailureReason::ConfigError)
}

/// Returns the reason from a JSON error response. It is empty for any other body, such as the plain text with which a
/// wrong key is refused.
fn error_detail(response: &Response) -> String {
    #[derive(Deserialize)]
    struct ErrorBody {
        #[serde(default)]
        message: String,
        #[serde(default)]
        errors: Vec<String>,
    }

    let Ok(body) = serde_json::from_slice::<ErrorBody>(&response.body) else { return String::new() };
    let parts = [body.message, body.errors.join(",")];
    Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(": ")
}

//! Tests the whole integration against an in-process mail server: the SMTP commands, the format of a mail, and the
//! classification of each kind of failure.

mod deferred;
mod dialogue;
mod difficult;
mod failures;
mod form;
mod given_up;
mod server;

use std::sync::Arc;

use chrono::{TimeZone, Utc};

use super::Email;
use crate::{
    alert::{Alert, Labels},
    base::{
        clock::{Clock, Time},
        random::Random,
    },
    integrations::{
        BodySent, Notification, Notifier as _, NotifyError, Reason, ReceiverData, services::email::EmailConfig,
    },
    net::{
        http_client::{Dialer, TokenSource, tests::support::options},
        settings::{client::oauth2_config, values::HostPort},
    },
    template::Templates,
};
use server::Server;

/// Returns the settings for a mail without TLS. Each test overrides the fields that it is about.
pub(super) fn settings() -> EmailConfig {
    EmailConfig {
        to: "ops@example.org".into(),
        from: "am@example.org".into(),
        smarthost: local("25".into()),
        hello: "mon.example.org".into(),
        headers: [("Subject".to_owned(), "High {{ .CommonLabels.job }}".to_owned())].into(),
        html: "<p>{{ .CommonLabels.job }}</p>".into(),
        text: String::new(),
        require_tls: Some(false),
        ..EmailConfig::default()
    }
}

/// Returns the loopback address with `port`.
pub(super) fn local(port: String) -> HostPort {
    HostPort { host: "127.0.0.1".into(), port }
}

fn moment() -> Time {
    Utc.with_ymd_and_hms(2024, 5, 6, 7, 8, 9).unwrap()
}

/// Returns a notification with one firing alert that has the given `job`.
fn notification(job: &str) -> Notification {
    let labels = Labels::from_sorted(&[("alertname", "High"), ("job", job)]);
    let alert = Alert {
        labels: labels.clone(),
        annotations: Labels::default(),
        generator_url: "".into(),
        starts_at: moment(),
        ends_at: None,
        updated_at: moment(),
        timeout: false,
        firing_number: 1,
        accepted_at: moment(),
        explicit: false,
        zones: Default::default(),
        bounds: None,
    };

    Notification {
        group_key: "{}:{alertname=\"High\"}".into(),
        receiver: "team".into(),
        group_labels: labels.restricted(|name| name == "alertname"),
        route_labels: Labels::default(),
        alerts: vec![alert],
        fingerprints: Vec::new(),
        known: Vec::new(),
        reason: Reason::FirstNotification,
        now: moment(),
        external_url: "http://am.example.org".into(),
        receiver_data: ReceiverData::new(),
        log_count: 0,
        logged_at: None,
        form: Default::default(),
        has_tried_forms: false,
        is_new_incident: false,
        body_sent: BodySent::default(),
        memory_budget: usize::MAX,
        degradations: Default::default(),
    }
}

fn templates() -> Templates {
    Templates::load(&[]).unwrap()
}

/// Makes one attempt to send a notification to `server`.
async fn send(server: &Server, config: EmailConfig) -> Result<(), NotifyError> {
    let port = if config.smarthost.port == "25" { server.port.to_string() } else { config.smarthost.port.clone() };
    deliver(EmailConfig { smarthost: local(port), ..config }).await
}

/// Makes one attempt to send a notification to the smarthost in `config`.
async fn deliver(config: EmailConfig) -> Result<(), NotifyError> {
    email(config).notify(&notification("api")).await.map(drop)
}

fn email(config: EmailConfig) -> Arc<Email> {
    Arc::new(plain_email(config))
}

fn plain_email(config: EmailConfig) -> Email {
    let tokens = |oauth2| TokenSource::new(&oauth2_config(oauth2), "email", &options()).unwrap();
    Email {
        tokens: config.auth_oauth2.as_deref().map(tokens),
        config,
        templates: Arc::new(templates()),
        clock: Clock::simulated(moment()),
        random: Random::seeded(7),
        dialer: Dialer::new(Clock::simulated(moment())),
        hostname: "node-1".to_owned(),
        dry_run: None,
        kept_mails: None,
    }
}

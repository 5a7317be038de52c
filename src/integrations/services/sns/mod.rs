//! The SNS integration: a signed `Publish` to a topic, a target or a phone (tests/alertmanager/receivers.md).
//!
//! This file writes the message and checks the response. [`sign`] signs it, with [`credentials`] from [`environment`],
//! [`profile`] (shared files), [`metadata`] (container, instance) or [`sts`] (roles). Like the AWS SDK, it retries
//! twice within an attempt when it is throttled.

mod credentials;
mod environment;
mod metadata;
mod profile;
mod response;
mod sign;
mod sts;

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use url::form_urlencoded::Serializer;

use crate::{
    base::random::Random,
    go::yaml::{
        decode::{Decoder, Stop, Structure as _},
        structure::structure,
    },
    integrations::{
        BuildContext, BuildError, FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt,
        Settings, Shared,
        common::{
            http_status,
            limit::Limit,
            sender::{Render, Sender},
            shorten::is_document,
            text::key_hash,
        },
        registry::default_template,
    },
    net::{
        http_client::{Preparation, Response},
        settings::{HttpConfig, TextSource, TlsConfig, client::http_config, http::Http, required, values::SecretText},
    },
};
use credentials::{Cache, Credentials, Provider, unavailable};
use environment::Environment;
use profile::Profiles;
use sign::{Endpoint, Scope};

const VERSION: &str = "2010-03-31";
const MESSAGE_BYTES_MAX: usize = 262_144;
const SMS_BYTES_MAX: usize = 1600;
const SUBJECT_RUNES_MAX: usize = 99;
/// The size of the data type name of an SNS message attribute. SNS counts it against the message size limit, along with
/// the attribute's name and value.
const TYPE_BYTES: usize = "String".len();
/// The size of the message attribute `truncated`, which marks a shortened message. SNS counts its name, its type
/// `String` and its value `true` against the message size limit.
const TRUNCATED_BYTES: usize = 19;
const FIFO: &str = ".fifo";
const TRIES_MAX: u32 = 3;
/// The maximum random backoff before an SNS request is repeated within one attempt, after throttling or a temporary
/// server error. It doubles for the next repeat.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// The error codes with which AWS says that it is throttling requests.
const BUSY: [&str; 7] = [
    "Throttling",
    "ThrottlingException",
    "ThrottledException",
    "Throttled",
    "RequestThrottled",
    "RequestLimitExceeded",
    "TooManyRequestsException",
];

structure! {
    /// One entry of `sns_configs`.
    SnsConfig "sns_configs" checked {
        send_resolved: bool = true, always;
        http_config: Option<Arc<Http>>;
        api_url: String;
        sigv4: SigV4, always;
        topic_arn: String;
        phone_number: String;
        target_arn: String;
        subject: String = default_template!("sns.default.subject");
        message: String = default_template!("sns.default.message");
        attributes: BTreeMap<String, String>;
        use_aws_http_client: bool;
    }
}

impl SnsConfig {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        // Alertmanager only checks that an odd number of them is set, so all three together pass too.
        let given = [&self.topic_arn, &self.phone_number, &self.target_arn].iter().filter(|to| !to.is_empty()).count();
        required(given % 2 == 1, "must provide either a Target ARN, Topic ARN, or Phone Number for SNS config")
    }
}

structure! {
    SigV4 "sigv4" checked {
        region: String;
        access_key: String;
        secret_key: SecretText;
        profile: String;
        role_arn: String;
        external_id: String;
        session_name: String;
        tags: BTreeMap<String, String>;
        use_fips_sts_endpoint: bool;
        service_name: String;
    }
}

impl SigV4 {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required(
            self.access_key.is_empty() == self.secret_key.is_empty(),
            "must provide a AWS SigV4 Access key and Secret Key if credentials are specified in the SigV4 config",
        )?;

        let of_role = [
            ("external_id", !self.external_id.is_empty()),
            ("session_name", !self.session_name.is_empty()),
            ("tags", !self.tags.is_empty()),
        ];
        for (key, is_given) in of_role {
            required(!is_given || !self.role_arn.is_empty(), &format!("{key} can only be used with role_arn"))?;
        }

        required(
            self.session_name.is_empty() || is_session_name(&self.session_name),
            "session_name must have 2 to 64 letters, digits or characters of _+=,.@-",
        )?;
        required(
            self.tags.iter().all(|(key, value)| (1..=128).contains(&key.len()) && value.len() <= 256),
            "in tags, a key must have 1 to 128 bytes, and a value at most 256",
        )
    }
}

/// Whether STS accepts `name` for the session of a role.
fn is_session_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-".contains(&byte);
    (2..=64).contains(&name.len()) && name.bytes().all(is_allowed)
}

impl Settings for SnsConfig {
    type Global = ();

    fn inherit(&mut self, (): &mut (), shared: &Shared<'_>) -> Result<(), Stop> {
        shared.inherit_http(&mut self.http_config);
        Ok(())
    }

    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError> {
        Ok(Box::new(Sns::with_environment(Environment::from_process(), self, context)?))
    }
}

/// The notifier for one SNS topic, target or phone number.
struct Sns {
    sender: Sender,
    local: Sender,
    config: SnsConfig,
    environment: Environment,
    random: Random,
    cache: Cache,
}

impl Sns {
    fn with_environment(
        environment: Environment,
        config: &SnsConfig,
        context: &BuildContext,
    ) -> Result<Self, BuildError> {
        let bundle = environment.get("AWS_CA_BUNDLE").map(PathBuf::from);
        let configured = config.http_config.as_deref().map_or_else(direct, http_config);
        let uses_aws_client = config.use_aws_http_client || bundle.is_some();
        let http = if uses_aws_client { aws_http(&configured, bundle) } else { configured };

        Ok(Sns {
            sender: Sender::with_client("sns", &http, context)?.requiring(&[
                "topic_arn",
                "phone_number",
                "target_arn",
                "api_url",
            ]),
            local: Sender::new("sns", None, context)?,
            config: config.clone(),
            environment,
            random: context.random.clone(),
            cache: Cache::default(),
        })
    }

    async fn send(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let mut render = self.sender.render(notification);
        let outcome = self.publish(&mut render, notification).await;
        outcome.map(|()| Receipt::default()).map_err(|error| render.hide(error))
    }

    async fn publish(&self, render: &mut Render<'_>, notification: &Notification) -> Result<(), NotifyError> {
        let subject = self.subject(render).map_err(template_error)?;
        let form = self.form(render, notification).map_err(template_error)?;
        let endpoint = render.text("api_url", &self.config.api_url).map_err(template_error)?;

        let profiles = Profiles::load(&self.environment).await;
        let is_offline = self.sender.is_offline();
        let region = match self.region(&profiles) {
            Some(region) => region,
            None if is_offline => "region".to_owned(),
            None => {
                let reason = "missing region: set sigv4.region, AWS_REGION, or a region in the shared config profile";
                return Err(unavailable(reason));
            }
        };
        let endpoint = match endpoint.as_str() {
            "" => self.environment.sns_endpoint(&region),
            own => own.to_owned(),
        };
        let endpoint = Endpoint::parse(&endpoint).ok_or_else(|| http_status::unsendable("api_url is no URL"))?;

        let provider = Provider {
            sender: &self.sender,
            local: &self.local,
            settings: &self.config.sigv4,
            environment: &self.environment,
            profiles: &profiles,
            region: &region,
        };
        let credentials = if is_offline {
            Credentials::stand_in()
        } else {
            Preparation::of(self.cache.get_or_fetch(&provider)).await?
        };
        render.add_secrets([credentials.secret_key.clone(), credentials.session_token.clone()]);

        let with = |subject: &str| {
            if subject.is_empty() { form.clone() } else { format!("{form}&{}", pair("Subject", subject)) }
        };
        let answer = self.post(&endpoint, &with(&subject), &region, &credentials).await?;
        let outcome = self.check_response(&answer);

        // The documentation of `Publish` requires ASCII, but it is not enforced everywhere.
        let needs_ascii =
            outcome.is_err() && !subject.is_ascii() && response::error_detail(&answer).contains("Subject");
        if !needs_ascii {
            return outcome;
        }

        let subject: String = subject.chars().map(|c| if c.is_ascii() { c } else { '?' }).collect();
        let answer = self.post(&endpoint, &with(&subject), &region, &credentials).await?;
        self.check_response(&answer)
    }

    /// Renders the subject as one line of fewer than 100 characters. SNS would refuse the whole message for a longer
    /// one.
    fn subject(&self, render: &Render<'_>) -> Result<String, NotifyError> {
        let subject = render.text("subject", &self.config.subject)?;
        let one_line: String = subject.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();

        // A valid subject is sent unchanged, trailing space included.
        let fits = one_line == subject && !subject.starts_with(' ') && subject.chars().count() <= SUBJECT_RUNES_MAX;
        Ok(if fits { subject } else { render.cut("subject", one_line.trim(), SUBJECT_RUNES_MAX) })
    }

    fn region(&self, profiles: &Profiles) -> Option<String> {
        let sigv4 = &self.config.sigv4;
        if !sigv4.region.is_empty() {
            return Some(sigv4.region.clone());
        }

        let get = |name| self.environment.get(name);
        if let Some(region) = get("AWS_REGION").or_else(|| get("AWS_DEFAULT_REGION")) {
            return Some(region.to_owned());
        }

        let profile = if sigv4.profile.is_empty() { get("AWS_PROFILE").unwrap_or("default") } else { &sigv4.profile };
        profiles.get(profile)?.get("region").map(str::to_owned)
    }

    async fn post(
        &self,
        endpoint: &Endpoint,
        form: &str,
        region: &str,
        credentials: &Credentials,
    ) -> Result<Response, NotifyError> {
        let scope = Scope { service: "sns", region };
        let mut tries = 1;
        loop {
            let request = endpoint.post_signed(form.to_owned(), scope, credentials, self.sender.now());
            let request = request.ok_or_else(|| {
                http_status::unsendable("the AWS credentials hold characters that no HTTP header may have")
            })?;
            let response = self.sender.exchange(request).await?;

            if tries < TRIES_MAX && is_busy(&response) {
                let pause = FIRST_PAUSE * 2u32.pow(tries - 1);
                tokio::time::sleep(pause.mul_f64(self.random.unit_f64())).await;
                tries += 1;
                continue;
            }

            if response.status == 403 {
                self.cache.forget().await;
            }
            return Ok(response);
        }
    }

    fn check_response(&self, response: &Response) -> Result<(), NotifyError> {
        // SNS also answers 400 when it throttles, or when an endpoint or a key is disabled.
        let may_be_content =
            response::code(response).is_none_or(|code| code.contains("Parameter") || code.contains("Validation"));
        let outcome = http_status::check_with(response, &[], self.sender.now(), response::error_detail);
        if may_be_content { outcome } else { outcome.map_err(NotifyError::not_caused_by_text) }
    }

    fn attributes(&self, render: &Render<'_>) -> Result<BTreeMap<String, String>, NotifyError> {
        let mut attributes = BTreeMap::new();
        for (name, value) in &self.config.attributes {
            let name = render.text("attributes", name)?;
            let value = render.text("attributes", value)?;
            // SNS refuses a message with an empty attribute name or value.
            if !name.is_empty() && !value.is_empty() {
                attributes.insert(name, value);
            }
        }
        Ok(attributes)
    }

    /// Renders the SNS message, and shortens it to the size limit, which it shares with the message `attributes` unless
    /// it is an SMS. If it was shortened, adds the attribute `truncated`.
    fn message(
        &self,
        render: &Render<'_>,
        notification: &Notification,
        attributes: &mut BTreeMap<String, String>,
    ) -> Result<String, NotifyError> {
        let config = &self.config;
        let is_sms = !config.phone_number.is_empty();
        let attributes_bytes: usize =
            attributes.iter().map(|(name, value)| name.len() + value.len() + TYPE_BYTES).sum();
        let limit = if is_sms { SMS_BYTES_MAX } else { MESSAGE_BYTES_MAX.saturating_sub(attributes_bytes) };

        let mut message = render.listing("message", &config.message, false)?.text;
        if message.len() <= limit {
            return Ok(message);
        }

        let budget = if is_sms { limit } else { limit.saturating_sub(TRUNCATED_BYTES) };
        if notification.alerts.len() == 1 && !is_document(&message) {
            message.truncate(message.floor_char_boundary(budget));
        } else {
            message = render.fitted("message", &config.message, Limit::Bytes(budget))?;
        }
        attributes.insert("truncated".to_owned(), "true".to_owned());
        Ok(message)
    }

    fn form(&self, render: &Render<'_>, notification: &Notification) -> Result<String, NotifyError> {
        let config = &self.config;
        let mut attributes = self.attributes(render)?;
        let message = self.message(render, notification, &mut attributes)?;

        let mut form = Serializer::new(String::new());
        form.append_pair("Action", "Publish").append_pair("Version", VERSION);
        for (index, (name, value)) in (1..).zip(&attributes) {
            let key = |part: &str| format!("MessageAttributes.entry.{index}.{part}");
            form.append_pair(&key("Name"), name);
            form.append_pair(&key("Value.DataType"), "String").append_pair(&key("Value.StringValue"), value);
        }

        if !config.topic_arn.is_empty() {
            let topic = render.text("topic_arn", &config.topic_arn)?;
            form.append_pair("TopicArn", &topic);
            if topic.ends_with(FIFO) {
                form.append_pair("MessageDeduplicationId", &notification.id(&config.message));
                form.append_pair("MessageGroupId", &key_hash(&notification.group_key));
            }
        }
        if !config.phone_number.is_empty() {
            form.append_pair("PhoneNumber", &render.text("phone_number", &config.phone_number)?);
        }
        if !config.target_arn.is_empty() {
            form.append_pair("TargetArn", &render.text("target_arn", &config.target_arn)?);
        }

        form.append_pair("Message", &message);
        Ok(form.finish())
    }
}

impl Notifier for Sns {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.send(notification))
    }
}

fn pair(name: &str, value: &str) -> String {
    Serializer::new(String::new()).append_pair(name, value).finish()
}

fn is_busy(response: &Response) -> bool {
    matches!(response.status, 500 | 502 | 503 | 504)
        || (response.status >= 400 && response::code(response).is_some_and(|code| BUSY.contains(&code.as_str())))
}

/// Classifies a template `error` as Alertmanager does for SNS: as a client error that is retried.
fn template_error(error: NotifyError) -> NotifyError {
    NotifyError { retry: true, reason: FailureReason::ClientError, progress: Progress::NotSent, ..error }
}

/// Returns the HTTP settings that apply if `use_aws_http_client` or `AWS_CA_BUNDLE` is set. Like AWS's own client, it
/// takes only the TLS and proxy settings from `config`. The CA file `bundle` is trusted in addition to a configured CA.
fn aws_http(config: &HttpConfig, bundle: Option<PathBuf>) -> HttpConfig {
    let ca = match (&config.tls.ca, bundle) {
        (None, Some(bundle)) => Some(TextSource::File(bundle)),
        (Some(TextSource::Inline(ca)), Some(bundle)) => Some(joined(ca, &bundle)),
        (Some(TextSource::File(ca)), Some(bundle)) => match crate::net::http_client::read_pem_file(ca) {
            Ok(ca) => Some(joined(&ca, &bundle)),
            Err(_) => config.tls.ca.clone(),
        },
        (ca, None) => ca.clone(),
    };
    HttpConfig { tls: TlsConfig { ca, ..config.tls.clone() }, proxy: config.proxy.clone(), ..direct() }
}

fn joined(ca: &str, bundle: &std::path::Path) -> TextSource {
    // An unreadable bundle is passed on as a file, so that building the client reports it.
    match crate::net::http_client::read_pem_file(bundle) {
        Ok(bundle) => TextSource::Inline(format!("{ca}\n{bundle}")),
        Err(_) => TextSource::File(bundle.to_owned()),
    }
}

/// Returns the default HTTP configuration, without authentication or a proxy.
fn direct() -> HttpConfig {
    http_config(&Http::initial())
}

//! Assumes IAM roles through STS, which exchanges other credentials or a web identity token for temporary credentials.

use std::collections::BTreeMap;

use url::form_urlencoded::Serializer;

use super::{
    BUSY,
    credentials::{Credentials, Provider, unavailable},
    response::{code, element, error_detail},
    sign::{Endpoint, Scope},
};
use crate::{
    base::clock::Time,
    integrations::{NotifyError, common::http_status},
    net::http_client::{Request, read_text_file},
};

const VERSION: &str = "2011-06-15";
/// The lifetime to request for a role's credentials. It is the same as the AWS SDK requests.
const LIFETIME_SECONDS: &str = "900";
/// The codes of errors that may pass by themselves, besides throttling. STS sends them with status 400, also if it
/// merely failed to fetch the identity provider's key.
const TRANSIENT: [&str; 2] = ["InvalidIdentityToken", "IDPCommunicationError"];

/// An IAM role to assume through STS, with the external id, session name and session tags for the request.
#[derive(Clone, Copy)]
pub(super) struct Role<'a> {
    pub arn: &'a str,
    pub external_id: &'a str,
    pub session_name: &'a str,
    pub tags: Option<&'a BTreeMap<String, String>>,
}

impl Provider<'_> {
    pub(super) async fn assume_role(&self, role: Role<'_>, base: &Credentials) -> Result<Credentials, NotifyError> {
        let scope = Scope { service: "sts", region: self.region };
        let form =
            self.form("AssumeRole", role, &[("DurationSeconds", LIFETIME_SECONDS), ("ExternalId", role.external_id)]);

        let request = self.sts()?.post_signed(form, scope, base, self.sender.now());
        let request = request.ok_or_else(|| unavailable("they hold characters that no HTTP header may have"))?;
        self.fetch_role("AssumeRole", request).await
    }

    pub(super) async fn assume_role_with_token(&self, role: Role<'_>, file: &str) -> Result<Credentials, NotifyError> {
        const ACTION: &str = "AssumeRoleWithWebIdentity";
        let token = read_text_file(file.as_ref()).await;
        let token = token.map_err(|error| unavailable(&format!("web identity token: {error}")))?;
        let token = token.trim();
        if token.is_empty() {
            return Err(unavailable(&format!("web identity token: the file {file} is empty")));
        }

        let request = self.sts()?.post(self.form(ACTION, role, &[("WebIdentityToken", token)]));
        let answered = self.fetch_role(ACTION, request).await;
        // The answer may repeat the token.
        answered.map_err(|error| NotifyError { message: error.message.replace(token, "<redacted>"), ..error })
    }

    /// Returns the form body for the STS `action`, including the parameters of `more` that are not empty.
    fn form(&self, action: &str, role: Role<'_>, more: &[(&str, &str)]) -> String {
        let mut form = Serializer::new(String::new());
        form.append_pair("Action", action).append_pair("Version", VERSION);
        form.append_pair("RoleArn", role.arn).append_pair("RoleSessionName", &self.session_name(role));
        form.extend_pairs(more.iter().filter(|(_, value)| !value.is_empty()));

        for (number, (key, value)) in (1..).zip(role.tags.into_iter().flatten()) {
            form.append_pair(&format!("Tags.member.{number}.Key"), key);
            form.append_pair(&format!("Tags.member.{number}.Value"), value);
        }
        form.finish()
    }

    fn sts(&self) -> Result<Endpoint, NotifyError> {
        let endpoint = self.environment.sts_endpoint(self.region, self.settings.use_fips_sts_endpoint);
        Endpoint::parse(&endpoint).ok_or_else(|| unavailable("the STS endpoint is no URL"))
    }

    fn session_name(&self, role: Role<'_>) -> String {
        match role.session_name {
            "" => format!("carillon-{}", self.sender.now().timestamp_nanos_opt().unwrap_or_default()),
            name => name.to_owned(),
        }
    }

    async fn fetch_role(&self, action: &str, request: Request) -> Result<Credentials, NotifyError> {
        let response = self.sender.exchange(request).await?;
        let may_pass = code(&response).is_some_and(|code| BUSY.iter().chain(&TRANSIENT).any(|known| *known == code));
        http_status::check_with(&response, &[], self.sender.now(), error_detail)
            .map_err(NotifyError::not_caused_by_text)
            .map_err(|error| NotifyError {
                message: format!("STS {action}: {}", error.message),
                retry: error.retry || may_pass,
                ..error
            })?;

        let body = String::from_utf8_lossy(&response.body);
        read(&body).ok_or_else(|| unavailable(&format!("STS {action}: the answer holds no credentials")))
    }
}

fn read(body: &str) -> Option<Credentials> {
    Some(Credentials {
        access_key: element(body, "AccessKeyId")?,
        secret_key: element(body, "SecretAccessKey")?,
        session_token: element(body, "SessionToken")?,
        expires: Some(element(body, "Expiration")?.parse::<Time>().ok()?),
    })
}

//! Credentials from the metadata service of the container (ECS, EKS) or instance (EC2).

use std::{net::IpAddr, time::Duration};

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, header::AUTHORIZATION};

use super::credentials::{Credentials, Provider, unavailable};
use crate::{
    integrations::NotifyError,
    net::http_client::{DoublingTimeout, Request, Response, read_text_file},
};

/// The initial timeout of a metadata request. It is short, because a metadata service responds at once if it exists.
const TIME_MAX: Duration = Duration::from_secs(5);
const CONTAINER: &str = "http://169.254.170.2";
const INSTANCE: &str = "http://169.254.169.254";
const TOKEN: HeaderName = HeaderName::from_static("x-aws-ec2-metadata-token");
const TOKEN_LIFETIME: HeaderName = HeaderName::from_static("x-aws-ec2-metadata-token-ttl-seconds");

impl Provider<'_> {
    /// Returns the URL of the container's credentials, or `None` if the environment names none. An unsafe URL is an
    /// error.
    pub(super) fn container(&self) -> Option<Result<String, NotifyError>> {
        if let Some(path) = self.environment.get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
            return Some(Ok(format!("{CONTAINER}{path}")));
        }

        let url = self.environment.get("AWS_CONTAINER_CREDENTIALS_FULL_URI")?;
        if !is_safe_endpoint(url) {
            let reason = "AWS_CONTAINER_CREDENTIALS_FULL_URI is neither https nor an address of this host";
            return Some(Err(unavailable(reason)));
        }
        Some(Ok(url.to_owned()))
    }

    pub(super) async fn of_container(&self, url: String) -> Result<Credentials, NotifyError> {
        let token = match self.environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
            Some(path) => {
                let token = read_text_file(path.as_ref()).await;
                Some(token.map_err(|error| unavailable(&format!("container authorization token: {error}")))?)
            }
            None => self.environment.get("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(str::to_owned),
        };

        let mut headers = HeaderMap::new();
        if let Some(token) = token {
            let mut value = HeaderValue::from_bytes(token.trim().as_bytes())
                .map_err(|_| unavailable("the container authorization token is no header value"))?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }

        let body = self.ask("container", Request { headers, ..Request::get(url) }).await?;
        Credentials::read(&body).ok_or_else(|| unavailable("the container's answer holds no credentials"))
    }

    pub(super) async fn of_instance(&self) -> Result<Credentials, NotifyError> {
        if self.environment.is_true("AWS_EC2_METADATA_DISABLED") {
            return Err(unavailable("none are configured, and AWS_EC2_METADATA_DISABLED is set"));
        }

        let base = self.environment.get("AWS_EC2_METADATA_SERVICE_ENDPOINT").unwrap_or(INSTANCE).trim_end_matches('/');
        let headers = self.session_headers(base).await?;

        let get = |path: &str| Request {
            headers: headers.clone(),
            ..Request::get(format!("{base}/latest/meta-data/iam/security-credentials/{path}"))
        };
        let roles = self.ask("EC2 role", get("")).await?;
        let roles = String::from_utf8_lossy(&roles);
        let role = roles.lines().next().map(str::trim).filter(|role| !role.is_empty());
        let role = role.ok_or_else(|| unavailable("none are configured, and the EC2 instance has no role"))?;

        let body = self.ask("EC2 role", get(role)).await?;
        Credentials::read(&body).ok_or_else(|| unavailable("the EC2 metadata hold no credentials"))
    }

    /// Returns the headers for requests to the instance's metadata service at `base`: a session token (`IMDSv2`), or
    /// none if the service issues no tokens, as some metadata proxies do.
    async fn session_headers(&self, base: &str) -> Result<HeaderMap, NotifyError> {
        const WHAT: &str = "EC2 metadata token";

        let lifetime = HeaderMap::from_iter([(TOKEN_LIFETIME, HeaderValue::from_static("21600"))]);
        let request =
            Request { method: Method::PUT, headers: lifetime, ..Request::get(format!("{base}/latest/api/token")) };
        let response = self.exchange(WHAT, request).await?;
        if matches!(response.status, 403..=405) && !self.environment.is_true("AWS_EC2_METADATA_V1_DISABLED") {
            return Ok(HeaderMap::new());
        }

        let token = body_of(WHAT, response)?;
        let token = HeaderValue::from_bytes(token.trim_ascii()).map_err(|_| unavailable("no EC2 metadata token"))?;
        Ok(HeaderMap::from_iter([(TOKEN, token)]))
    }

    async fn ask(&self, what: &str, request: Request) -> Result<Bytes, NotifyError> {
        body_of(what, self.exchange(what, request).await?)
    }

    async fn exchange(&self, what: &str, request: Request) -> Result<Response, NotifyError> {
        // The growing timeout is shared by the whole process, because a machine has only one metadata service.
        static GROWTH: std::sync::LazyLock<DoublingTimeout> = std::sync::LazyLock::new(DoublingTimeout::default);

        let limit = GROWTH.limit(TIME_MAX);
        let began = self.local.now();
        let answer = self.local.exchange(Request { timeout: Some(limit), ..request }).await;
        if answer.is_err() && self.local.now() - began >= crate::base::clock::delta(limit) {
            GROWTH.hit();
        }

        answer.map_err(|error| unavailable(&format!("{what}: {}", error.message)))
    }
}

fn body_of(what: &str, response: Response) -> Result<Bytes, NotifyError> {
    match response.status {
        200 => Ok(response.body),
        status => Err(unavailable(&format!("{what}: unexpected status code {status}"))),
    }
}

/// Whether AWS credentials may be fetched from `url`. Plain HTTP is allowed only to loopback and to the fixed addresses
/// at which ECS and EKS serve credentials to containers.
fn is_safe_endpoint(url: &str) -> bool {
    const NEAR: [&str; 3] = ["169.254.170.2", "169.254.170.23", "fd00:ec2::23"];

    let Ok(url) = url::Url::parse(url) else { return false };
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_near = host == "localhost"
        || NEAR.contains(&host)
        || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    url.scheme() == "https" || (url.scheme() == "http" && is_near)
}

#[cfg(test)]
mod tests {
    use super::is_safe_endpoint;

    #[test]
    fn plain_http_is_allowed_only_to_local_endpoints() {
        for near in
            ["http://127.0.0.1:9/x", "http://[::1]/", "http://169.254.170.23/v1/credentials", "https://far.example"]
        {
            assert!(is_safe_endpoint(near), "{near}");
        }
        for far in ["http://far.example/", "http://10.0.0.1/", "file:///x", ""] {
            assert!(!is_safe_endpoint(far), "{far}");
        }
    }
}

//! Converts the parsed `http_config` block into the settings that the HTTP client uses. In these, alternatives such as
//! `password` and `password_file` are merged into one value.

use std::{collections::BTreeMap, path::PathBuf};

use super::{
    Secret, SecretSource,
    http::{self, GRANT_JWT, Http, Tls},
    values::{ProxyUrl, SecretText},
};
use crate::go::yaml::{self, Payload, decode::Dump as _};

/// A validated `http_config`: how an HTTP client authenticates, connects and follows redirects.
#[derive(Clone, Debug, PartialEq)]
pub struct HttpConfig {
    pub basic_auth: Option<BasicAuth>,
    pub authorization: Option<Authorization>,
    pub oauth2: Option<Box<OAuth2>>,
    pub tls: TlsConfig,
    pub follow_redirects: bool,
    pub enable_http2: bool,
    pub proxy: ProxyConfig,
    /// The extra request headers from `http_headers`, by canonical name. A header's values are in the order of sending:
    /// first its `values`, then its `secrets`, then its `files`.
    pub headers: Vec<(String, Vec<HeaderValueSource>)>,
    /// Whether a key such as `password_ref` refers to a secret manager. That is not supported, so building a client
    /// fails with `cannot use secret ref without manager`.
    pub has_secret_ref: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum HeaderValueSource {
    Plain(String),
    Secret(Secret),
    File(PathBuf),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct BasicAuth {
    pub username: String,
    pub username_file: Option<PathBuf>,
    pub password: Option<SecretSource>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Authorization {
    /// The authorization scheme. The default is `Bearer`.
    pub scheme: String,
    pub credentials: Option<SecretSource>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct OAuth2 {
    pub client_id: String,
    pub client_secret: Option<SecretSource>,
    pub token_url: String,
    pub scopes: Vec<String>,
    pub endpoint_params: BTreeMap<String, String>,
    pub tls: TlsConfig,
    pub proxy: ProxyConfig,
    /// The settings of the JWT bearer grant, if `grant_type` is `urn:ietf:params:oauth:grant-type:jwt-bearer`. `None`
    /// for the client credentials grant.
    pub jwt: Option<OAuth2Jwt>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct OAuth2Jwt {
    pub key: Option<SecretSource>,
    pub key_id: String,
    /// The signature algorithm: RS256, RS384 or RS512.
    pub algorithm: String,
    pub iss: String,
    pub audience: String,
    pub claims: BTreeMap<String, Payload>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProxyConfig {
    pub url: Option<Secret>,
    pub no_proxy: String,
    pub from_environment: bool,
    pub connect_header: Vec<(String, Vec<Secret>)>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct TlsConfig {
    pub ca: Option<TextSource>,
    pub cert: Option<TextSource>,
    pub key: Option<SecretSource>,
    pub server_name: String,
    pub insecure_skip_verify: bool,
    /// The lowest TLS version that is allowed. `None` means TLS 1.2.
    pub min_version: Option<TlsVersion>,
    pub max_version: Option<TlsVersion>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum TextSource {
    Inline(String),
    File(PathBuf),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    Tls10,
    Tls11,
    Tls12,
    Tls13,
}

/// Returns `text` as a path, or `None` if it is empty.
fn path(text: &str) -> Option<PathBuf> {
    (!text.is_empty()).then(|| PathBuf::from(text))
}

fn text_source(inline: &str, file: &str) -> Option<TextSource> {
    if inline.is_empty() { path(file).map(TextSource::File) } else { Some(TextSource::Inline(inline.to_owned())) }
}

/// Converts a validated `http_config` block into the settings that an HTTP client uses.
#[must_use]
pub fn http_config(file: &Http) -> HttpConfig {
    HttpConfig {
        basic_auth: file.basic_auth.as_ref().map(|auth| BasicAuth {
            username: auth.username.clone(),
            username_file: path(&auth.username_file),
            password: auth.password.or_file(&auth.password_file),
        }),
        authorization: file.authorization.as_ref().map(|authorization| Authorization {
            scheme: authorization.kind.clone(),
            credentials: authorization.credentials.or_file(&authorization.credentials_file),
        }),
        oauth2: file.oauth2.as_deref().map(|oauth2| Box::new(oauth2_config(oauth2))),
        tls: tls_config(&file.tls_config),
        follow_redirects: file.follow_redirects,
        enable_http2: file.enable_http2,
        proxy: ProxyConfig {
            url: proxy_url(file.proxy_url.as_ref()),
            no_proxy: file.no_proxy.clone(),
            from_environment: file.proxy_from_environment,
            connect_header: connect_header(&file.proxy_connect_header),
        },
        headers: file.http_headers.as_ref().map(|block| headers(&block.0)).unwrap_or_default(),
        has_secret_ref: has_secret_ref(file),
    }
}

fn has_secret_ref(file: &Http) -> bool {
    let tls = |tls: &Tls| [&tls.ca_ref, &tls.cert_ref, &tls.key_ref].into_iter().any(|name| !name.is_empty());
    let basic = |auth: &http::BasicAuth| !auth.username_ref.is_empty() || !auth.password_ref.is_empty();
    let oauth2 = |auth: &http::OAuth2| {
        !auth.client_secret_ref.is_empty() || !auth.client_certificate_key_ref.is_empty() || tls(&auth.tls_config)
    };

    tls(&file.tls_config)
        || file.basic_auth.as_ref().is_some_and(basic)
        || file.authorization.as_ref().is_some_and(|authorization| !authorization.credentials_ref.is_empty())
        || file.oauth2.as_deref().is_some_and(oauth2)
}

/// Converts a validated `oauth2` block into the settings that an HTTP client uses, and fills in the defaults.
#[must_use]
pub fn oauth2_config(file: &http::OAuth2) -> OAuth2 {
    let jwt = || OAuth2Jwt {
        key: file.client_certificate_key.or_file(&file.client_certificate_key_file),
        key_id: file.client_certificate_key_id.clone(),
        algorithm: if file.signature_algorithm.is_empty() {
            "RS256".to_owned()
        } else {
            file.signature_algorithm.clone()
        },
        iss: if file.iss.is_empty() { file.client_id.clone() } else { file.iss.clone() },
        audience: file.audience.clone(),
        claims: file.claims.iter().map(|(name, value)| (name.clone(), yaml::payload(value))).collect(),
    };

    OAuth2 {
        client_id: file.client_id.clone(),
        client_secret: file.client_secret.or_file(&file.client_secret_file),
        token_url: file.token_url.0.clone(),
        scopes: file.scopes.clone(),
        endpoint_params: file.endpoint_params.0.clone(),
        tls: tls_config(&file.tls_config),
        proxy: ProxyConfig {
            url: proxy_url(file.proxy_url.as_ref()),
            no_proxy: file.no_proxy.clone(),
            from_environment: file.proxy_from_environment,
            connect_header: connect_header(&file.proxy_connect_header),
        },
        jwt: (file.grant_type == GRANT_JWT).then(jwt),
    }
}

/// Returns `url` as a secret, or `None` if it is missing or empty.
fn proxy_url(url: Option<&ProxyUrl>) -> Option<Secret> {
    url.filter(|url| !url.is_zero()).map(|url| Secret(url.0.to_string().into()))
}

fn connect_header(file: &BTreeMap<String, Vec<SecretText>>) -> Vec<(String, Vec<Secret>)> {
    file.iter().map(|(name, values)| (name.clone(), values.iter().map(|value| value.0.clone()).collect())).collect()
}

/// Converts a block of headers into a list of canonical header names, each with its values in sending order.
#[must_use]
pub fn headers(file: &BTreeMap<String, http::Header>) -> Vec<(String, Vec<HeaderValueSource>)> {
    let sources = |header: &http::Header| {
        let values = header.values.iter().map(|value| HeaderValueSource::Plain(value.clone()));
        let secrets = header.secrets.iter().map(|secret| HeaderValueSource::Secret(secret.0.clone()));
        let files = header.files.iter().map(|file| HeaderValueSource::File(PathBuf::from(file)));
        values.chain(secrets).chain(files).collect()
    };

    file.iter().map(|(name, header)| (http::canonical_header(name), sources(header))).collect()
}

/// Converts a validated `tls_config` block into the settings that a TLS client uses.
#[must_use]
pub fn tls_config(file: &Tls) -> TlsConfig {
    TlsConfig {
        ca: text_source(&file.ca, &file.ca_file),
        cert: text_source(&file.cert, &file.cert_file),
        key: file.key.or_file(&file.key_file),
        server_name: file.server_name.clone(),
        insecure_skip_verify: file.insecure_skip_verify,
        min_version: tls_version(&file.min_version),
        max_version: tls_version(&file.max_version),
    }
}

fn tls_version(file: &http::TlsVersion) -> Option<TlsVersion> {
    match file.0.as_str() {
        "TLS10" => Some(TlsVersion::Tls10),
        "TLS11" => Some(TlsVersion::Tls11),
        "TLS12" => Some(TlsVersion::Tls12),
        "TLS13" => Some(TlsVersion::Tls13),
        _ => None,
    }
}

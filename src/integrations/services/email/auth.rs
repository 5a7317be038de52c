//! SMTP authentication: chooses the mechanism, and builds its commands and responses.
//!
//! Of CRAM-MD5, PLAIN and LOGIN, the first in the server's order that has a configured secret or password is used.
//! Secret files are read for each notification, when a mechanism needs them. This module does not talk to the mail
//! server, and none of its errors contains a secret.

use base64::{
    Engine,
    prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD},
};
use hmac::{Hmac, KeyInit as _, Mac};
use lettre::transport::smtp::authentication::{Credentials, Mechanism as Sasl};
use md5::Md5;

use crate::{
    integrations::services::email::EmailConfig,
    net::{
        http_client::{TokenSource, read_secret, read_text_file},
        settings::{Secret, SecretSource, values::MASK},
    },
};

/// The minimum length of a word in a server's reply that is redacted for being a fragment of the credentials. Servers
/// may echo what they were sent.
const REPEATED_MIN: usize = 6;
/// The maximum length of an SMTP command without its line break (RFC 5321 4.5.3.1.4). Only the response to a challenge
/// may be longer (RFC 4954 4).
const COMMAND_BYTES_MAX: usize = 510;

/// A SASL mechanism, with the secret that it uses.
#[derive(Debug)]
pub(super) enum Mechanism {
    CramMd5(Secret),
    Plain(Secret),
    Login(Secret),
    /// Authentication with an `OAuth2` access token, which Microsoft and Google require.
    XOAuth2(Secret),
}

/// Why authentication is not possible.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum AuthError {
    /// None of the offered mechanisms is usable. The text gives the reason for each.
    #[error("{0}")]
    NoMechanism(String),
    #[error("unencrypted connection")]
    Unencrypted,
    #[error("unexpected server challenge")]
    Challenge,
}

impl Mechanism {
    /// Chooses the first of the server's `offered` authentication mechanisms for which a secret is configured. If
    /// `tokens`, a source of `OAuth2` tokens, is given, only XOAUTH2 is considered.
    pub(super) async fn choose(
        offered: &[String],
        config: &EmailConfig,
        tokens: Option<&TokenSource>,
    ) -> Result<Self, AuthError> {
        if let Some(tokens) = tokens {
            if !offered.iter().any(|mechanism| mechanism.eq_ignore_ascii_case("XOAUTH2")) {
                let offered = offered.join(" ");
                return Err(AuthError::NoMechanism(format!("auth_oauth2 needs XOAUTH2, the server has: {offered}")));
            }

            let token = tokens.token().await.map_err(AuthError::NoMechanism)?;
            return Ok(Mechanism::XOAuth2(Secret(token.into())));
        }

        let mut reasons = Vec::new();
        for mechanism in offered {
            let usable = match mechanism.to_ascii_uppercase().as_str() {
                "CRAM-MD5" => shared_secret(config).await.map(Mechanism::CramMd5),
                "PLAIN" => password(config, "PLAIN").await.map(Mechanism::Plain),
                "LOGIN" => password(config, "LOGIN").await.map(Mechanism::Login),
                _ => continue,
            };
            match usable {
                Ok(mechanism) => return Ok(mechanism),
                Err(reason) => reasons.push(reason),
            }
        }

        if reasons.is_empty() {
            reasons.push(format!("unknown auth mechanism: {}", offered.join(" ")));
        }
        Err(AuthError::NoMechanism(reasons.join("; ")))
    }

    pub(super) fn name(&self) -> &'static str {
        match self {
            Mechanism::CramMd5(_) => "CRAM-MD5",
            Mechanism::Plain(_) => "PLAIN",
            Mechanism::Login(_) => "LOGIN",
            Mechanism::XOAuth2(_) => "XOAUTH2",
        }
    }

    /// Returns the AUTH command without its line break. For PLAIN and XOAUTH2, the command includes the credentials
    /// (the SASL initial response) if they fit. Otherwise they are returned separately, to be sent at the first
    /// challenge. With these two mechanisms, it fails if the credentials would go unencrypted to a host other than
    /// localhost.
    pub(super) fn command(&self, config: &EmailConfig, encrypted: bool) -> Result<(String, Option<String>), AuthError> {
        let command = format!("AUTH {}", self.name());
        match self.initial_response(config) {
            None => Ok((command, None)),
            Some(_) if !encrypted && !is_this_machine(&config.smarthost.host) => Err(AuthError::Unencrypted),
            Some(response) if command.len() + response.len() < COMMAND_BYTES_MAX => {
                Ok((format!("{command} {response}"), None))
            }
            response => Ok((command, response)),
        }
    }

    /// Returns the SASL initial response in base64, or `None` for a mechanism that waits for a challenge.
    fn initial_response(&self, config: &EmailConfig) -> Option<String> {
        let (sasl, identity) = match self {
            Mechanism::Plain(_) => (Sasl::Plain, config.auth_identity.as_str()),
            Mechanism::XOAuth2(_) => (Sasl::Xoauth2, ""),
            Mechanism::CramMd5(_) | Mechanism::Login(_) => return None,
        };

        let response = sasl.response(&self.credentials(&config.auth_username), None).ok()?;
        Some(BASE64_STANDARD.encode(format!("{identity}{response}")))
    }

    fn secret(&self) -> &str {
        let (Mechanism::CramMd5(secret)
        | Mechanism::Plain(secret)
        | Mechanism::Login(secret)
        | Mechanism::XOAuth2(secret)) = self;
        &secret.0
    }

    fn credentials(&self, username: &str) -> Credentials {
        Credentials::new(username.to_owned(), self.secret().to_owned())
    }

    /// Returns the server's reply `text` with the secret redacted, in both its plain and its base64 form.
    pub(super) fn hidden_in(&self, config: &EmailConfig, text: &str) -> String {
        let mut said = Vec::from_iter(self.initial_response(config));
        said.push(BASE64_STANDARD.encode(self.secret()));
        // Parts of a token are redacted too, because it is too long to be echoed whole. Parts of a password are not,
        // because they may be ordinary words.
        if matches!(self, Mechanism::XOAuth2(_)) {
            said.push(self.secret().to_owned());
        }

        let is_part = |word: &str| word.len() >= REPEATED_MIN && said.iter().any(|said| said.contains(word));
        let is_separator = |c: char| !(c.is_ascii_alphanumeric() || "+/=".contains(c));
        let shown = |part: &str| {
            let word = part.trim_end_matches(is_separator);
            if is_part(word) { format!("{MASK}{}", &part[word.len()..]) } else { part.to_owned() }
        };

        let text = text.replace(self.secret(), MASK);
        text.split_inclusive(is_separator).map(shown).collect()
    }

    /// Returns the response to the server's `challenge`, without a line break. Both are in base64.
    pub(super) fn answer(&self, username: &str, challenge: &str) -> Result<String, AuthError> {
        // The challenge is the error for a rejected token; the server expects an empty line before its final reply.
        if matches!(self, Mechanism::XOAuth2(_)) {
            return Ok(String::new());
        }

        let challenge =
            BASE64_STANDARD_NO_PAD.decode(challenge.trim().trim_end_matches('=')).map_err(|_| AuthError::Challenge)?;
        let answer = match self {
            Mechanism::CramMd5(secret) => format!("{username} {}", keyed_digest(&secret.0, &challenge)),
            Mechanism::Login(_) => Sasl::Login
                .response(&self.credentials(username), Some(&String::from_utf8_lossy(&challenge)))
                .map_err(|_| AuthError::Challenge)?,
            Mechanism::Plain(_) | Mechanism::XOAuth2(_) => return Err(AuthError::Challenge),
        };
        Ok(BASE64_STANDARD.encode(answer))
    }
}

fn is_this_machine(host: &str) -> bool {
    matches!(host, "localhost" | "127.0.0.1" | "::1")
}

/// Returns the HMAC-MD5 of `challenge` in lower-case hex, as RFC 2195 requires.
fn keyed_digest(secret: &str, challenge: &[u8]) -> String {
    // An HMAC takes keys of any length.
    let Ok(mut mac) = Hmac::<Md5>::new_from_slice(secret.as_bytes()) else { return String::new() };
    mac.update(challenge);
    hex::encode(mac.finalize().into_bytes())
}

/// Reads the configured password. Fails with a reason if it is missing, empty or unreadable.
async fn password(config: &EmailConfig, mechanism: &str) -> Result<Secret, String> {
    let Some(source) = &config.auth_password.or_file(&config.auth_password_file) else {
        return Err(missing("password", mechanism));
    };
    let password = read_secret(source).await.map_err(|error| error.to_string())?;
    if password.is_empty() { Err(missing("password", mechanism)) } else { Ok(Secret(password.into())) }
}

/// Reads the CRAM-MD5 secret. Unlike in [`password`], the content of a file is not trimmed.
async fn shared_secret(config: &EmailConfig) -> Result<Secret, String> {
    let secret = match &config.auth_secret.or_file(&config.auth_secret_file) {
        None => return Err(missing("secret", "CRAM-MD5")),
        Some(SecretSource::Inline(secret)) => secret.clone(),
        Some(SecretSource::File(path)) => Secret(read_text_file(path).await.map_err(|error| error.to_string())?.into()),
    };
    if secret.0.is_empty() { Err(missing("secret", "CRAM-MD5")) } else { Ok(secret) }
}

fn missing(what: &str, mechanism: &str) -> String {
    format!("missing {what} for {mechanism} auth mechanism")
}

#[cfg(test)]
mod tests {
    use super::{super::tests::settings, *};
    use crate::net::settings::values::HostPort;

    fn offered(list: &str) -> Vec<String> {
        list.split(' ').map(str::to_owned).collect()
    }

    #[tokio::test]
    async fn the_first_usable_mechanism_in_the_servers_order_wins() {
        let cases = [
            ("PLAIN LOGIN CRAM-MD5", Some("pw"), Some("s"), Ok("PLAIN")),
            ("CRAM-MD5 LOGIN PLAIN", Some("pw"), Some("s"), Ok("CRAM-MD5")),
            ("CRAM-MD5 LOGIN PLAIN", Some("pw"), None, Ok("LOGIN")),
            ("XOAUTH2 LOGIN", Some("pw"), None, Ok("LOGIN")),
            ("plain", Some("pw"), None, Ok("PLAIN")),
            (
                "CRAM-MD5 PLAIN",
                Some(""),
                None,
                Err("missing secret for CRAM-MD5 auth mechanism; missing password for PLAIN auth mechanism"),
            ),
            ("XOAUTH2 NTLM", Some("pw"), None, Err("unknown auth mechanism: XOAUTH2 NTLM")),
        ];

        for (list, password, shared, expected) in cases {
            let config = EmailConfig {
                auth_password: password.unwrap_or_default().into(),
                auth_secret: shared.unwrap_or_default().into(),
                ..settings()
            };
            let chosen = Mechanism::choose(&offered(list), &config, None).await;
            let chosen = chosen.as_ref().map(Mechanism::name).map_err(ToString::to_string);
            assert_eq!(chosen, expected.map_err(str::to_owned), "{list}");
        }
    }

    #[tokio::test]
    async fn a_password_file_is_trimmed_and_a_secret_file_is_not() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("secret");
        std::fs::write(&path, " pw \n").unwrap();
        let config = EmailConfig {
            auth_password_file: path.display().to_string(),
            auth_secret_file: path.display().to_string(),
            ..settings()
        };

        assert_eq!(&*password(&config, "PLAIN").await.unwrap().0, "pw");
        assert_eq!(&*shared_secret(&config).await.unwrap().0, " pw \n");
    }

    #[tokio::test]
    async fn the_error_for_a_missing_password_file_names_the_file() {
        let config = EmailConfig { auth_password_file: "/no/such".into(), ..settings() };
        assert!(
            Mechanism::choose(&offered("PLAIN"), &config, None).await.unwrap_err().to_string().contains("/no/such")
        );
    }

    #[test]
    fn plain_is_refused_in_the_clear_except_to_this_machine() {
        let plain = Mechanism::Plain(Secret("pw".into()));
        let remote =
            EmailConfig { smarthost: HostPort { host: "mail.example.org".into(), port: "25".into() }, ..settings() };
        assert_eq!(plain.command(&remote, false), Err(AuthError::Unencrypted));
        assert!(plain.command(&remote, true).is_ok());

        for host in ["localhost", "127.0.0.1", "::1"] {
            let local = EmailConfig { smarthost: HostPort { host: host.into(), port: "25".into() }, ..settings() };
            assert!(plain.command(&local, false).is_ok(), "{host}");
        }
    }

    #[test]
    fn plain_sends_identity_name_and_password() {
        let config = EmailConfig { auth_identity: "id".into(), auth_username: "us".into(), ..settings() };
        let (command, _) = Mechanism::Plain(Secret("pä ss".into())).command(&config, true).unwrap();
        let response = BASE64_STANDARD.decode(command.strip_prefix("AUTH PLAIN ").unwrap()).unwrap();
        assert_eq!(response, "id\0us\0pä ss".as_bytes());
    }

    #[test]
    fn a_response_that_would_make_the_command_too_long_follows_it() {
        for length in 300..400 {
            for mechanism in [Mechanism::Plain, Mechanism::XOAuth2].map(|new| new(Secret("t".repeat(length).into()))) {
                let whole = format!("AUTH {} {}", mechanism.name(), mechanism.initial_response(&settings()).unwrap());
                let (command, later) = mechanism.command(&settings(), true).unwrap();
                assert_eq!(later.is_some(), whole.len() + 2 > 512);
                assert_eq!(later.map_or(command.clone(), |later| format!("{command} {later}")), whole);
            }
        }
    }

    #[test]
    fn no_part_of_a_token_is_shown() {
        let mechanism = Mechanism::XOAuth2(Secret("ya29.a0AfH6SMBxQ7-k3JdLmN0pQrStUvWx".into()));
        let encoded = mechanism.initial_response(&settings()).unwrap();
        let shown = |text: &str| mechanism.hidden_in(&settings(), text);
        assert_eq!(shown(&format!("unknown command \"{}\"", &encoded[..41])), "unknown command \"<secret>\"");
        assert_eq!(shown("invalid token ya29.a0AfH6SMBxQ7-k3JdLmN"), "invalid token ya29.<secret>-<secret>");
    }

    #[test]
    fn cram_md5_answers_as_in_the_example_of_rfc_2195() {
        let mechanism = Mechanism::CramMd5(Secret("tanstaaftanstaaf".into()));
        let challenge = "PDE4OTYuNjk3MTcwOTUyQHBvc3RvZmZpY2UucmVzdG9uLm1jaS5uZXQ+";
        assert_eq!(mechanism.answer("tim", challenge).unwrap(), "dGltIGI5MTNhNjAyYzdlZGE3YTQ5NWI0ZTZlNzMzNGQzODkw");
    }

    #[test]
    fn login_answers_its_two_prompts_in_any_case_and_no_other() {
        let mechanism = Mechanism::Login(Secret("pw".into()));
        let prompt = |text: &str| mechanism.answer("us", &BASE64_STANDARD.encode(text));
        assert_eq!(prompt("Username:").unwrap(), BASE64_STANDARD.encode("us"));
        assert_eq!(prompt("PASSWORD:").unwrap(), BASE64_STANDARD.encode("pw"));
        assert_eq!(prompt("Token:"), Err(AuthError::Challenge));
        assert_eq!(mechanism.answer("us", "!"), Err(AuthError::Challenge));
    }

    #[test]
    fn a_mechanism_does_not_print_its_secret() {
        assert_eq!(format!("{:?}", Mechanism::Plain(Secret("pw".into()))), "Plain(<secret>)");
    }
}

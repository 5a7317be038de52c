//! The signed assertion that identifies the client in the JWT bearer grant (RFC 7523).

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use openssl::{
    hash::MessageDigest,
    pkey::{Id, PKey, Private},
    sign::Signer,
};
use rustls_pki_types::{PrivateKeyDer, pem::PemObject};
use serde_json::{Map, Value, json};

use crate::{
    base::{
        clock::{Clock, Time},
        random::Random,
    },
    go::yaml::Payload,
    net::{
        settings::{OAuth2, OAuth2Jwt},
        tls::RSA_BITS_MIN,
    },
};

const LIFETIME_SECONDS: i64 = 600;

/// Builds and signs the JWT for one token request. The error text contains nothing of the key.
pub(super) fn assertion(
    config: &OAuth2,
    jwt: &OAuth2Jwt,
    key_pem: &str,
    clock: &Clock,
    random: &Random,
) -> Result<String, String> {
    let key = parse_key(key_pem)?;

    let encode = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let header = match jwt.key_id.as_str() {
        "" => json!({ "alg": jwt.algorithm, "typ": "JWT" }),
        id => json!({ "alg": jwt.algorithm, "kid": id, "typ": "JWT" }),
    };
    let signed = format!("{}.{}", encode(&header), encode(&claims(config, jwt, clock.now(), random.uuid_v4())));

    let signature = Signer::new(digest(&jwt.algorithm), &key)
        .and_then(|mut signer| signer.sign_oneshot_to_vec(signed.as_bytes()))
        .map_err(|_| "the key cannot sign".to_owned())?;
    Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

fn digest(algorithm: &str) -> MessageDigest {
    match algorithm {
        "RS384" => MessageDigest::sha384(),
        "RS512" => MessageDigest::sha512(),
        _ => MessageDigest::sha256(),
    }
}

fn parse_key(pem: &str) -> Result<PKey<Private>, &'static str> {
    let der = PrivateKeyDer::from_pem_slice(pem.as_bytes())
        .map_err(|_| "invalid key: Key must be a PEM encoded PKCS1 or PKCS8 key")?;
    let key = PKey::private_key_from_der(der.secret_der()).ok();
    key.filter(|key| key.id() == Id::RSA && key.bits() >= RSA_BITS_MIN).ok_or("key is not a valid RSA private key")
}

/// Returns the claims (the JSON payload) of the JWT that is exchanged for an `OAuth2` token. Configured claims override
/// the standard ones.
fn claims(config: &OAuth2, jwt: &OAuth2Jwt, now: Time, id: String) -> Value {
    let or = |text: &str, default: &str| if text.is_empty() { default.to_owned() } else { text.to_owned() };
    let mut claims = Map::new();
    claims.insert("iss".to_owned(), or(&jwt.iss, &config.client_id).into());
    claims.insert("sub".to_owned(), config.client_id.as_str().into());
    claims.insert("jti".to_owned(), id.into());
    claims.insert("aud".to_owned(), or(&jwt.audience, &config.token_url).into());
    claims.insert("iat".to_owned(), now.timestamp().into());
    claims.insert("exp".to_owned(), (now.timestamp() + LIFETIME_SECONDS).into());
    if !config.scopes.is_empty() {
        claims.insert("scope".to_owned(), config.scopes.join(" ").into());
    }

    claims.extend(jwt.claims.iter().map(|(name, value)| (name.clone(), to_json(value))));
    Value::Object(claims)
}

fn to_json(value: &Payload) -> Value {
    match value {
        Payload::Null => Value::Null,
        Payload::Bool(value) => (*value).into(),
        Payload::Int(value) => (*value).into(),
        Payload::UInt(value) => (*value).into(),
        Payload::Float(value) => (*value).into(),
        Payload::Text(text) => text.as_str().into(),
        Payload::List(items) => Value::Array(items.iter().map(to_json).collect()),
        Payload::Map(entries) => entries.iter().map(|(key, value)| (key.clone(), to_json(value))).collect(),
    }
}

//! Builds the URLs of a service's API from a configured base URL, keeping the base's own path and query.

use percent_encoding::percent_decode_str;
use url::form_urlencoded;

use crate::{
    go::url::{Parts, escape_path},
    net::http_client::escape_path_and_query,
};

pub use crate::go::url::escape_segment;

/// The minimum length at which a URL's path segment or query value is treated as a secret token, and redacted from
/// errors. Shorter ones are assumed to be ordinary words.
const TOKEN_BYTES_MIN: usize = 16;
/// The minimum length at which a segment of a secret URL's path is a secret, whether it is a token or a word.
const SECRET_SEGMENT_BYTES_MIN: usize = 8;

/// Inserts `path`, which must be escaped already, between the path and the query of the URL `base`. Repeated slashes
/// are collapsed.
#[must_use]
pub fn join(base: &str, path: &str) -> String {
    let base = Parts::split(base);
    let segments = base.path.split('/').chain(path.split('/')).filter(|segment| !segment.is_empty());
    let path: String = segments.flat_map(|segment| ["/", segment]).collect();
    Parts { path: &path, ..base }.to_string()
}

/// Escapes `path` and appends it to the path of the URL `base`, without adding a slash. The query is kept.
#[must_use]
pub fn append(base: &str, path: &str) -> String {
    let base = Parts::split(base);
    Parts { path: &format!("{}{}", base.path, escape_path(path)), ..base }.to_string()
}

/// Returns `url` with the query parameter `name` set to `value`. The parameters are sorted by name, as Go writes them.
#[must_use]
pub fn with_parameter(url: &str, name: &str, value: &str) -> String {
    let url = Parts::split(url);
    let query = url.query.unwrap_or_default();

    let mut parameters: Vec<_> = form_urlencoded::parse(query.as_bytes()).filter(|(own, _)| own != name).collect();
    parameters.push((name.into(), value.into()));
    parameters.sort_by(|(one, _), (other, _)| one.cmp(other));

    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(parameters).finish();
    Parts { query: Some(&query), fragment: None, ..url }.to_string()
}

/// Returns the host and port of `url`, as they are written.
#[must_use]
pub fn host(url: &str) -> &str {
    Parts::split(url).host.unwrap_or_default()
}

/// Returns the strings that must be redacted from errors to keep `url` secret: its [`tokens`], its whole path, each
/// long segment of that path, and each value of its query but `true` and `false`.
#[must_use]
pub fn secrets(url: &str) -> Vec<String> {
    let (_, rest) = authority_and_rest(url);
    let rest = rest.split_once('#').map_or(rest, |(before, _)| before);
    // A server quotes what the request line has, where a space or an accent is escaped.
    let sent = escape_path_and_query(rest, None);
    let (path, query) = sent.split_once('?').unwrap_or((&sent, ""));
    let values = query.split('&').map(|parameter| parameter.split_once('=').map_or(parameter, |(_, value)| value));
    let segments = path.split('/').filter(|segment| segment.len() >= SECRET_SEGMENT_BYTES_MIN);

    let mut secrets = tokens(url);
    for part in values.chain([path]).chain(segments) {
        secrets.push(part.to_owned());
        secrets.push(percent_decode_str(part).decode_utf8_lossy().into_owned());
    }

    // A server that reads the query as a form turns `+` into a space.
    secrets.extend(form_urlencoded::parse(query.as_bytes()).map(|(_, value)| value.into_owned()));

    // Nearly every answer in JSON has one of these words.
    secrets.retain(|secret| !["", "true", "false"].contains(&secret.as_str()));
    secrets
}

/// Returns the strings to redact from errors even if `url` is no secret: the whole URL, a long path with the query, its
/// password, and each part that looks like a token, both encoded and decoded.
#[must_use]
pub fn tokens(url: &str) -> Vec<String> {
    let (authority, path) = authority_and_rest(url);

    let mut secrets = vec![url.to_owned()];
    if path.len() > TOKEN_BYTES_MIN {
        secrets.push(path.to_owned());
    }
    if let Some((_, password)) = authority.rsplit_once('@').and_then(|(user_info, _)| user_info.split_once(':')) {
        secrets.push(password.to_owned());
    }

    for part in path.split(['/', '?', '#', '&', '=']).filter(|part| part.len() >= TOKEN_BYTES_MIN) {
        secrets.push(part.to_owned());
        secrets.push(percent_decode_str(part).decode_utf8_lossy().into_owned());
    }
    secrets
}

/// Splits `url` after its host. Unlike `Parts::split`, it also finds the parts of a URL with a missing or malformed
/// scheme.
fn authority_and_rest(url: &str) -> (&str, &str) {
    let after_scheme = url.split_once("://").map_or(url, |(_, rest)| rest);
    after_scheme.split_at(after_scheme.find(['/', '?', '#']).unwrap_or(after_scheme.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_goes_between_the_base_and_its_query() {
        for (base, joined) in [
            ("http://h", "http://h/api/x"),
            ("http://h/", "http://h/api/x"),
            ("http://h//rc//?q=1", "http://h/rc/api/x?q=1"),
            ("https://u:p@h:8/a/b", "https://u:p@h:8/a/b/api/x"),
            ("http://h?q=/1", "http://h/api/x?q=/1"),
        ] {
            assert_eq!(join(base, "/api/x"), joined, "{base}");
        }
    }

    #[test]
    fn the_host_of_a_url_excludes_its_user_info() {
        assert_eq!(host("https://u:p@x.atlassian.net:8/rest/api/2?y"), "x.atlassian.net:8");
        assert_eq!(host("http://h"), "h");
    }

    #[test]
    fn a_path_that_is_appended_is_escaped() {
        assert_eq!(append("http://h/a/", "r api/x?ü"), "http://h/a/r%20api/x%3F%C3%BC");
        assert_eq!(append("http://h/a/?q=1#f", "k"), "http://h/a/k?q=1#f");
    }

    #[test]
    fn a_new_parameter_is_sorted_into_the_existing_query() {
        assert_eq!(with_parameter("http://h/a", "k", "v w"), "http://h/a?k=v+w");
        assert_eq!(with_parameter("http://h/a?q=1&k=0&b=2#f", "k", "v"), "http://h/a?b=2&k=v&q=1");
    }

    #[test]
    fn a_short_path_and_short_query_values_are_secrets_only_in_a_secret_url() {
        let url = "https://h/hook/k7Qx?t=a%2Bbc&w9Zp&u=d+ef#top";
        for part in ["/hook/k7Qx", "a%2Bbc", "a+bc", "w9Zp", "d+ef", "d ef"] {
            assert!(secrets(url).iter().any(|text| text == part), "{part}");
            assert!(!tokens(url).iter().any(|text| text == part), "{part}");
        }
    }

    #[test]
    fn a_path_and_query_values_are_secrets_as_written_and_as_sent() {
        let found = secrets("https://h/Büro 1/k7Qx?t=w9|Zp/a");
        for part in ["/Büro 1/k7Qx", "/B%C3%BCro%201/k7Qx", "w9|Zp/a", "w9%7CZp/a"] {
            assert!(found.iter().any(|text| text == part), "{part}");
        }
    }

    #[test]
    fn tokens_in_a_url_are_secrets_and_words_are_not() {
        let found = secrets("https://u:pass@h/hooks/0123456789abcdefg?sig=a%2Bcdefghijklmnopq&v=1");
        for secret in ["0123456789abcdefg", "a%2Bcdefghijklmnopq", "a+cdefghijklmnopq", "pass"] {
            assert!(found.iter().any(|text| text == secret), "{secret}");
        }
        assert!(!found.iter().any(|text| text == "hooks" || text == "h"));
    }

    #[test]
    fn each_segment_of_eight_bytes_is_a_secret() {
        for (rest, part, is_secret) in [
            ("/team/k7QxmZpw", "k7QxmZpw", true),
            ("/team/k7QxmZpw/?a=b#c", "k7QxmZpw", true),
            ("/team/k7QxmZp", "k7QxmZp", false),
            ("/team/kQxmZpwR", "kQxmZpwR", true),
            ("/team/our alerts", "our alerts", true),
            ("/team/our alerts", "our%20alerts", true),
            ("/k7QxmZpw/team", "k7QxmZpw", true),
            ("/k7QxmZpw/team", "team", false),
        ] {
            assert_eq!(secrets(&format!("https://h{rest}")).contains(&part.to_owned()), is_secret, "{rest}");
        }
    }

    #[test]
    fn true_and_false_are_the_only_query_values_that_are_no_secrets() {
        let found = secrets("https://h/?a=true&b=false&c=word&d=truest");
        let is_secret = |value: &str| found.contains(&value.to_owned());
        assert_eq!(["true", "false", "word", "truest"].map(is_secret), [false, false, true, true]);
    }
}

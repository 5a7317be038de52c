//! Finds the settings that parse, but that the server refuses when it builds its clients from them, such as a header
//! with a line break or an inline certificate that is none. It builds the same clients, without reading any file.

use std::{cell::LazyCell, collections::HashSet, sync::Arc};

use super::note::{Kind, Note};
use crate::{
    base::{clock::Clock, random::Random},
    config::{
        Loaded,
        places::{self, Place, line_of, lines_by_path},
    },
    go::{url::Url, yaml::emit},
    integrations::{self, BuildContext, BuildError, IntegrationConfig, Pacers, trial},
    net::{
        http_client::{DryRun, HttpConfigError},
        otlp,
    },
    template::Templates,
};

/// The keys whose value is invalid while a variable, or a dummy value of it, stands in its place.
const PARSED_KEYS: [&str; 6] = ["ca", "cert", "key", "server_name", "proxy_url", "endpoint"];

/// Returns one error for each integration that the server would refuse, and one for such a `tracing` section. If only
/// variables are to blame, it is a note of the kind [`Kind::VariableValue`] instead. `places` lists the keys of the
/// main configuration file.
pub fn settings(loaded: &Loaded, templates: &Arc<Templates>, clock: &Clock, places: &[Place]) -> Vec<Note> {
    let mut notes =
        refusals(loaded, templates, clock, places).unwrap_or_else(|what| vec![Note { what, ..Note::default() }]);
    for note in &mut notes {
        note.what = loaded.expansion.hide(&note.what);
    }
    notes
}

fn refusals(loaded: &Loaded, templates: &Arc<Templates>, clock: &Clock, places: &[Place]) -> Result<Vec<Note>, String> {
    let random = Random::seeded(0);
    let context =
        |dry_run| trial::context(templates, (clock, &random), Pacers::default(), String::new(), Some(dry_run));
    let as_written = context(DryRun::offline())?;

    // The server builds no other receivers.
    let used = loaded.config.route.used_receivers();
    let receivers = loaded.config.receivers.iter().enumerate().filter(|(_, receiver)| used.contains(&*receiver.name));
    let refused: Vec<(usize, &IntegrationConfig, BuildError)> = receivers
        .flat_map(|(at, receiver)| receiver.integrations.iter().map(move |integration| (at, integration)))
        .filter_map(|(at, integration)| Some((at, integration, refusal(integration, &as_written)?)))
        .collect();

    // A client names only its first fault, so it is built again without the variables, which could hide another one.
    let dry_run =
        DryRun::offline_without(dummies(loaded, refused.iter().map(|(_, integration, _)| *integration), places));
    let without_variables = context(dry_run.clone())?;

    let lines = LazyCell::new(|| lines_by_path(places));
    let mut notes = Vec::new();
    for (at, integration, error) in &refused {
        let path = format!("receivers[{at}].{}_configs[{}]", integration.kind, integration.index);
        let line = lines.get(&*path).copied();
        notes.push(Note { line, path, ..blame(error, refusal(integration, &without_variables).as_ref()) });
    }

    if let Some(tracing) = &loaded.config.tracing
        && let Err(error) = otlp::check(tracing, &as_written.http)
    {
        let mut tracing = tracing.clone();
        if dry_run.is_dummy(&tracing.endpoint) {
            "host:4317".clone_into(&mut tracing.endpoint);
        }

        let remaining = otlp::check(&tracing, &without_variables.http).err();
        let path = "tracing".to_owned();
        notes.push(Note { line: line_of(places, &path), path, ..blame(&error, remaining.as_ref()) });
    }
    Ok(notes)
}

fn refusal(integration: &IntegrationConfig, context: &BuildContext) -> Option<BuildError> {
    match integrations::build(integration, context).err()? {
        // A deployment tool may replace a variable in a header's name.
        BuildError::Http(HttpConfigError::HeaderName(name)) if name.contains('$') => None,
        error => Some(error),
    }
}

/// Returns the error that is `remaining` without the variables, or else a note about the `first` one.
fn blame<E: ToString>(first: &E, remaining: Option<&E>) -> Note {
    let Some(error) = remaining else {
        let allowed = "this comes from a variable, and the server refuses it unless it gets a valid value".to_owned();
        return Note { kind: Some(Kind::VariableValue), what: first.to_string(), allowed, ..Note::default() };
    };
    Note { what: error.to_string(), ..Note::default() }
}

/// Returns the values that may be different on the server: those that variables were expanded in, and those of the
/// `refused` integrations and of `tracing` that still have a variable.
fn dummies<'c>(
    loaded: &Loaded,
    refused: impl Iterator<Item = &'c IntegrationConfig>,
    places: &[Place],
) -> HashSet<String> {
    let is_parsed = |place: &&Place| PARSED_KEYS.contains(&&*place.key);
    // The address of a proxy reaches the client as Go prints it.
    let spellings =
        |value: &str| [value.to_owned(), Url::parse(value).map_or_else(|_| value.to_owned(), |url| url.to_string())];

    let mut dummies: HashSet<String> = loaded.expansion.values().flat_map(spellings).collect();
    for written in places.iter().filter(is_parsed).flat_map(|place| spellings(&place.value)) {
        dummies.remove(&written);
    }

    // Unlike the file's places, these include the second file, and what aliases bring.
    let settings = refused.flat_map(|integration| places::places(&emit::to_text(&integration.settings.unmasked())));
    let settings: Vec<Place> = settings.collect();
    let unexpanded = settings.iter().chain(places).filter(is_parsed).filter(|place| place.value.contains('$'));
    dummies.extend(unexpanded.map(|place| place.value.clone()));
    dummies
}

#[cfg(test)]
mod tests {
    use crate::carillonctl::testing::ctl;

    const LINE_BREAK: &str = r#"http_headers: {Title: {values: ["a\nb"]}}"#;

    fn check(receivers: &str, rest: &str) -> (String, bool) {
        let file = format!("route: {{receiver: r}}\nreceivers: [{receivers}]\n{rest}");
        ctl("check-config -o json DIR/file", &[("file", &file)])
    }

    fn webhook(name: &str, http_config: &str) -> String {
        format!("{{name: {name}, webhook_configs: [{{url: 'http://x/', http_config: {{{http_config}}}}}]}}")
    }

    #[test]
    fn a_variable_passes_as_a_headers_name() {
        let (text, passes) = check(&webhook("r", "http_headers: {'${NAME}': {values: [a]}}"), "");
        assert!(passes, "{text}");
    }

    #[test]
    fn a_value_that_the_server_cannot_use_is_refused_with_its_place() {
        for (http_config, why) in [
            (LINE_BREAK, "has a line break"),
            (&format!("{LINE_BREAK}, tls_config: {{ca_file: /absent}}"), "has a line break"),
            (&format!("{LINE_BREAK}, tls_config: {{ca: $(CA)}}"), "has a line break"),
            ("http_headers: {'A B': {values: [c]}}", "invalid header name"),
            (r#"proxy_url: 'http://p', proxy_connect_header: {A: ["b\nc"]}"#, "has a line break"),
            ("proxy_url: 'ftp://p'", "unsupported scheme"),
            ("basic_auth: {username: u, password_ref: p}", "secret ref"),
            ("tls_config: {ca: nonsense}", "CA cert inline"),
            ("tls_config: {cert: nonsense, key_file: /absent}", "in certificate input"),
            ("tls_config: {cert_file: /absent, key: nonsense}", "in key input"),
            ("tls_config: {ca_file: /absent, max_version: TLS11}", "set min_version too"),
            ("oauth2: {client_id: i, client_secret: s, token_url: 'http://t', tls_config: {ca: x}}", "CA cert inline"),
        ] {
            let (text, passes) = check(&webhook("r", http_config), "");
            let has_place = text.contains(r#""line":2"#) && text.contains("receivers[0].webhook_configs[0]");
            assert!(!passes && text.contains(why) && has_place, "{http_config}: {text}");
        }
    }

    /// Cargo sets these two variables for tests. Neither is a certificate.
    const DUMMY: &str = "'$(CARGO_PKG_NAME)'";
    const OTHER_DUMMY: &str = "'$(CARGO_PKG_VERSION)'";

    fn check_expanded(http_config: &str, rest: &str) -> (String, bool) {
        let file = format!("route: {{receiver: r}}\nreceivers: [{}]\n{rest}", webhook("r", http_config));
        ctl("check-config -o json --strict --config.expand-env DIR/file", &[("file", &file)])
    }

    #[test]
    fn a_dummy_value_of_a_variable_is_only_a_note() {
        for (http_config, rest) in [
            (format!("tls_config: {{cert: {DUMMY}, key: {OTHER_DUMMY}}}"), String::new()),
            (format!("tls_config: {{ca: &a {DUMMY}, cert_file: /absent, key: *a}}"), String::new()),
            ("proxy_url: 'Ref+Vault://$(CARGO_PKG_NAME)'".to_owned(), String::new()),
            (r#"tls_config: {server_name: "$(CARGO_PKG_NAME)\t"}"#.to_owned(), String::new()),
            (
                format!(
                    "oauth2: {{client_id: i, client_secret: s, token_url: 'http://t', tls_config: {{ca: {DUMMY}}}}}"
                ),
                String::new(),
            ),
            (String::new(), format!("tracing: {{endpoint: 'http://$(CARGO_PKG_NAME)', tls_config: {{ca: {DUMMY}}}}}")),
        ] {
            let (text, passes) = check_expanded(&http_config, &rest);
            let is_hidden = !text.contains(env!("CARGO_PKG_NAME"));
            assert!(passes && text.contains("variable-value") && is_hidden, "{http_config} {rest}: {text}");
        }
    }

    #[test]
    fn a_value_in_the_file_is_refused_beside_a_dummy() {
        for (http_config, why) in [
            (format!("tls_config: {{ca: nonsense, cert: {DUMMY}, key: {OTHER_DUMMY}}}"), "CA cert inline"),
            (format!("tls_config: {{ca: {DUMMY}, cert: nonsense, key: {OTHER_DUMMY}}}"), "in certificate input"),
            (format!("tls_config: {{ca: {DUMMY}, max_version: TLS11}}"), "set min_version too"),
            (format!("tls_config: {{ca: {DUMMY}}}, proxy_url: 'ftp://p'"), "unsupported scheme"),
            (format!("tls_config: {{ca: carillon}}, basic_auth: {{username: {DUMMY}}}"), "CA cert inline"),
        ] {
            let (text, passes) = check_expanded(&http_config, "");
            assert!(!passes && text.contains(why), "{http_config}: {text}");
        }
    }

    #[test]
    fn inherited_settings_inline_tokens_and_tracing_are_checked_too() {
        for (receiver, rest, why) in [
            ("webhook_configs: [{url: 'http://x/'}]", &*format!("global: {{http_config: {{{LINE_BREAK}}}}}"), "break"),
            (r#"rocketchat_configs: [{token: "a\nb", token_id_file: /absent}]"#, "", "token holds characters"),
            ("labels: {}", "tracing: {endpoint: 'c:4317', tls_config: {ca: nonsense}}", "CA cert inline"),
        ] {
            let (text, passes) = check(&format!("{{name: r, {receiver}}}"), rest);
            assert!(!passes && text.contains(why), "{receiver} {rest}: {text}");
        }
    }

    #[test]
    fn accents_absent_files_variables_and_unused_receivers_pass() {
        for (receivers, rest) in [
            (webhook("r", "http_headers: {Title: {values: [Störung], secrets: [§1]}}"), ""),
            (webhook("r", "proxy_url: 'http://p', proxy_connect_header: {A: [ö]}"), ""),
            (webhook("r", "tls_config: {ca_file: /absent, cert_file: /absent, key_file: /absent}"), ""),
            (webhook("r", "tls_config: {ca: $(CA), cert: $(CERT), key: $(KEY)}"), ""),
            (webhook("r", "tls_config: {cert_file: /absent, key: '${KEY}'}"), ""),
            (format!("{{name: r}}, {}", webhook("unused", LINE_BREAK)), ""),
            ("{name: r}".to_owned(), "tracing: {endpoint: 'c:1', tls_config: {ca_file: /absent}}"),
            ("{name: r}".to_owned(), "tracing: {endpoint: $(HOST), headers: {A: {values: [ö]}}}"),
        ] {
            let (text, passes) = check(&receivers, rest);
            assert!(passes, "{receivers} {rest}: {text}");
        }
    }
}

//! Finds the settings that parse, but that the server refuses when it builds its clients from them, such as a header
//! with a line break or an inline certificate that is none. It builds the same clients, without reading any file.

use std::{cell::LazyCell, sync::Arc};

use super::note::Note;
use crate::{
    base::{clock::Clock, random::Random},
    config::{
        Loaded,
        places::{self, Place, line_of, lines_by_path},
    },
    go::yaml::emit,
    integrations::{self, BuildContext, BuildError, IntegrationConfig, Pacers, trial},
    net::{
        http_client::{DryRun, HttpConfigError},
        otlp::{self, SetupError},
    },
    template::Templates,
};

/// The keys whose value is invalid while a variable stands in its place.
const PARSED_KEYS: [&str; 6] = ["ca", "cert", "key", "server_name", "proxy_url", "endpoint"];

/// Returns one error for each integration that the server would refuse, and one for such a `tracing` section. `places`
/// lists the keys of the main configuration file.
pub fn settings(loaded: &Loaded, templates: &Arc<Templates>, clock: &Clock, places: &[Place]) -> Vec<Note> {
    let random = Random::seeded(0);
    let dry_run = Some(DryRun::offline());
    let context = match trial::context(templates, (clock, &random), Pacers::default(), String::new(), dry_run) {
        Ok(context) => context,
        Err(what) => return vec![Note { what, ..Note::default() }],
    };

    let mut notes = of_receivers(loaded, &context, places);
    notes.extend(of_tracing(loaded, &context, places));
    for note in &mut notes {
        note.what = loaded.expansion.hide(&note.what);
    }
    notes
}

fn of_receivers(loaded: &Loaded, context: &BuildContext, places: &[Place]) -> Vec<Note> {
    let lines = LazyCell::new(|| lines_by_path(places));
    // The server builds no other receivers.
    let used = loaded.config.route.used_receivers();
    let receivers = loaded.config.receivers.iter().enumerate().filter(|(_, receiver)| used.contains(&*receiver.name));

    let mut notes = Vec::new();
    for (at, receiver) in receivers {
        for integration in &receiver.integrations {
            let Some(error) = refusal(integration, context) else { continue };
            let path = format!("receivers[{at}].{}_configs[{}]", integration.kind, integration.index);
            notes.push(Note { line: lines.get(&*path).copied(), path, what: error.to_string(), ..Note::default() });
        }
    }
    notes
}

fn refusal(integration: &IntegrationConfig, context: &BuildContext) -> Option<BuildError> {
    let error = integrations::build(integration, context).err()?;

    // Unlike the file's places, these include what is inherited from `global`.
    let settings = places::places(&emit::to_text(&integration.settings.unmasked()));
    let is_unknown = matches!(&error, BuildError::Http(error) if may_be_variable(error, settings.iter()));
    (!is_unknown).then_some(error)
}

fn of_tracing(loaded: &Loaded, context: &BuildContext, places: &[Place]) -> Option<Note> {
    let error = otlp::check(loaded.config.tracing.as_ref()?, &context.http).err()?;

    let settings = places.iter().filter(|place| place.path.starts_with("tracing."));
    if matches!(&error, SetupError::Client(error) if may_be_variable(error, settings)) {
        return None;
    }

    let path = "tracing".to_owned();
    Some(Note { line: line_of(places, &path), path, what: error.to_string(), ..Note::default() })
}

/// Whether `error` may come from a variable in `settings` that only the server's side replaces by its value.
fn may_be_variable<'p>(error: &HttpConfigError, mut settings: impl Iterator<Item = &'p Place>) -> bool {
    if let HttpConfigError::HeaderName(name) = error {
        return name.contains('$');
    }

    matches!(error, HttpConfigError::Tls(_) | HttpConfigError::Proxy(_) | HttpConfigError::Address(_))
        && settings.any(|place| PARSED_KEYS.contains(&&*place.key) && place.value.contains('$'))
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

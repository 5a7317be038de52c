//! Finds a webhook's `payload` with JSON written by hand, which a quotation mark in an alert would break. Such a text
//! is then sent as one string, and a receiver that expects an object refuses it.

use std::{
    cell::LazyCell,
    collections::BTreeSet,
    sync::{Arc, LazyLock},
};

use regex::Regex;

use super::note::{Kind, Note};
use crate::{
    alert::Labels,
    base::{clock::Clock, encoding, files},
    config::{
        Config,
        places::{Place, lines_by_path},
    },
    go::yaml::{Payload, emit::Doc},
    integrations::{IntegrationConfig, Notification, common::payload, trial::Trial},
    template::{Data, TemplateError, Templates},
};

/// The labels and annotations that the sample alert has besides those that the templates name.
const USUAL_NAMES: [&str; 5] = ["alertname", "description", "instance", "message", "summary"];

/// Finds the name in `.Labels.pod` and in `index .CommonAnnotations "summary"`.
#[allow(clippy::expect_used, reason = "a constant")]
static NAMED: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"(?:Labels|Annotations)(?:\.(\w+)| +"([^"]+)")"#).expect("valid"));

/// Returns one note for each webhook with such a payload.
pub fn notes(config: &Config, templates: &Templates, clock: &Clock, places: &[Place]) -> Vec<Note> {
    let lines = LazyCell::new(|| lines_by_path(places));
    let shared_names = LazyCell::new(|| names_in_files(config));
    let breaks = |source: &str| {
        let own_names = names_in(source);
        let names: BTreeSet<&str> = shared_names.iter().map(String::as_str).chain(own_names).collect();
        let render = |value| rendered(source, templates, &sample(&names, value, clock));
        matches!((render("a b"), render("a \"b\" c")), (Ok(Payload::Map(_) | Payload::List(_)), Ok(Payload::Text(_))))
    };

    let mut notes = Vec::new();
    for (at, receiver) in config.receivers.iter().enumerate() {
        for integration in &receiver.integrations {
            if !payload_of(integration).is_some_and(|payload| has_text(&payload, &breaks)) {
                continue;
            }

            let path = format!("receivers[{at}].webhook_configs[{}].payload", integration.index);
            notes.push(Note {
                kind: Some(Kind::Payload),
                line: lines.get(&*path).copied(),
                path,
                what: "a quotation mark in an alert breaks this JSON, which is then sent as one string".to_owned(),
                allowed: "let toJson write each value with its quotes: {{ .CommonAnnotations.summary | toJson }}"
                    .to_owned(),
            });
        }
    }
    notes
}

fn payload_of(integration: &IntegrationConfig) -> Option<Doc> {
    if integration.kind != "webhook" {
        return None;
    }

    let mut settings = integration.settings.dump().into_entries().into_iter();
    settings.find(|(key, _)| *key == Doc::from("payload")).map(|(_, payload)| payload)
}

/// Whether `is_wanted` accepts any of the templates in `value`.
fn has_text(value: &Doc, is_wanted: &impl Fn(&str) -> bool) -> bool {
    match value {
        Doc::Text(source) => source.contains("{{") && is_wanted(source),
        Doc::List(items) | Doc::FlowList(items) => items.iter().any(|item| has_text(item, is_wanted)),
        Doc::Map(entries) => entries.iter().any(|(_, value)| has_text(value, is_wanted)),
        _ => false,
    }
}

/// Renders `source` and reads the result, as a webhook does. A result that does not begin like JSON stays a text.
fn rendered(source: &str, templates: &Templates, data: &Data) -> Result<Payload, TemplateError> {
    let text = templates.text(source, data)?;
    if !text.trim_start().starts_with(['{', '[']) {
        return Ok(Payload::Text(text));
    }
    payload::render_body(&Doc::Text(text), &mut |text: &str| Ok(text.to_owned()))
}

/// Returns the data of one alert that has each of `names` as a label and as an annotation, all with `value`.
fn sample(names: &BTreeSet<&str>, value: &str, clock: &Clock) -> Data {
    let labels = Labels::from_pairs(names.iter().map(|name| (*name, value)));
    let trial = Trial {
        receiver: "sample",
        labels: labels.clone(),
        annotations: labels.clone(),
        generator_url: Arc::default(),
        external_url: Arc::default(),
        is_resolved: false,
    };
    Notification { group_labels: labels, ..trial.notification(clock.now()) }.template_data()
}

fn names_in(source: &str) -> impl Iterator<Item = &str> {
    NAMED.captures_iter(source).filter_map(|found| Some(found.get(1).or(found.get(2))?.as_str()))
}

/// Returns the [`USUAL_NAMES`], and the names that the template files use, since a payload may call those files.
fn names_in_files(config: &Config) -> BTreeSet<String> {
    let mut names = BTreeSet::from(USUAL_NAMES.map(str::to_owned));
    for file in Templates::files(&config.templates) {
        let source = encoding::any_text(&files::read_config(file).unwrap_or_default());
        names.extend(names_in(&source).map(str::to_owned));
    }
    names
}

#[cfg(test)]
mod tests {
    use crate::carillonctl::testing::{ctl, example};

    const FILE: &str = r#"{{ define "body" }}{"text": "{{ .GroupLabels.site }}"}{{ end }}"#;

    fn is_noted(config: &str) -> bool {
        let (text, _) = ctl("check-config -o json DIR/file", &[("file", config), ("a.tmpl", FILE)]);
        let checked: serde_json::Value = serde_json::from_str(&text).unwrap();

        let note = checked[0]["notes"].as_array().unwrap().iter().find(|note| note["kind"] == "payload");
        note.is_some_and(|note| note["advice"].as_str().unwrap().contains("toJson") && note["line"].is_number())
    }

    #[test]
    fn json_with_a_value_between_quotes_is_noted() {
        for (payload, expected) in [
            (r#"'{"text": "{{ range .Alerts }}{{ .Annotations.summary }}{{ end }}"}'"#, true),
            (r#"'[{"text": "{{ .CommonAnnotations.impact }}"}]'"#, true),
            (r#"'{"text": "{{ index .CommonLabels "k8s.pod" }}"}'"#, true),
            (r#"'{{ template "body" . }}'"#, true),
            (r#"{blocks: ['{"text": "{{ .CommonLabels.pod }}"}']}"#, true),
            (r#"'{"text": {{ .CommonAnnotations.summary | toJson }}, "status": "{{ .Status }}"}'"#, false),
            (r#"'{"text": {{ printf "%q" .CommonAnnotations.summary }}}'"#, false),
            ("{text: '[{{ .Status }}] {{ .CommonAnnotations.summary }}'}", false),
            ("'{{ .CommonLabels | toJson }}'", false),
        ] {
            let config = format!(
                "templates: [a.tmpl]\nroute: {{receiver: r}}\n\
                 receivers: [{{name: r, webhook_configs: [{{url: 'http://x/', payload: {payload}}}]}}]"
            );
            assert_eq!(is_noted(&config), expected, "{payload}");
        }
    }

    #[test]
    fn the_shipped_recipes_are_not_noted() {
        for name in ["recipes.yml", "recipes-for-alertmanager.yml"] {
            assert!(!is_noted(&example(name)), "{name}");
        }
    }
}

//! Renders the notification of every integration for a sample alert, firing and resolved, so that `check-config` finds
//! failing templates. Nothing is sent. Also finds template files in a wrong encoding, and those that disagree.

use std::{
    collections::{HashMap, HashSet},
    slice,
    sync::{Arc, LazyLock},
    time::Duration,
};

use super::note::{Kind, Note};
use crate::{
    alert::Labels,
    base::{clock::Clock, encoding, files, random::Random},
    config::{
        Config, Loaded, Route,
        places::{Place, lines_by_path},
    },
    go::text::quote,
    integrations::{
        IntegrationConfig, Pacers,
        trial::{self, Trial},
    },
    net::http_client::DryRun,
    template::{Definition, Templates},
};

/// The time limit for the dry run of one integration, in case the integration blocks.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns one note for each integration with a template that fails for the sample alert.
pub async fn failing_templates(
    config: &Config,
    templates: &Arc<Templates>,
    clock: &Clock,
    places: &[Place],
) -> Vec<Note> {
    let lines = LazyLock::new(|| lines_by_path(places));
    let mut first_routes = HashMap::new();
    for route in config.route.all_routes() {
        first_routes.entry(&route.receiver).or_insert(route);
    }

    let mut notes = Vec::new();
    for (at, receiver) in config.receivers.iter().enumerate() {
        let route = first_routes.get(&receiver.name).copied();
        for integration in &receiver.integrations {
            let mut fault = self::fault(integration, &receiver.name, route, templates, clock, false).await;
            if fault.is_none() && integration.send_resolved {
                let resolved = self::fault(integration, &receiver.name, route, templates, clock, true).await;
                fault = resolved.map(|fault| format!("when all alerts are resolved: {fault}"));
            }
            let Some(fault) = fault else { continue };

            let path = format!("receivers[{at}].{}_configs[{}]", integration.kind, integration.index);
            notes.push(Note {
                kind: Some(Kind::Template),
                line: lines.get(&*path).copied(),
                path,
                what: fault,
                allowed: "tried with one alert, which has alertname, severity, instance, job and summary".to_owned(),
            });
        }
    }
    notes
}

/// Returns one note for each template file with bytes that are no UTF-8. Such a file is loaded, as in Alertmanager.
pub fn misread_files(config: &Config, places: &[Place]) -> Vec<Note> {
    let lines = LazyLock::new(|| lines_by_path(places));
    let mut notes = Vec::new();
    for (index, pattern) in config.templates.iter().enumerate() {
        for file in Templates::files(slice::from_ref(pattern)) {
            // Loading the templates reports a file that cannot be read.
            let Err(error) = encoding::text_of(&files::read_config(&file).unwrap_or_default()) else { continue };

            let path = format!("templates[{index}]");
            notes.push(Note {
                kind: Some(Kind::Encoding),
                line: lines.get(&*path).copied(),
                path,
                what: format!("{} is {error}", file.display()),
                allowed: "save it as UTF-8, or messages show \u{fffd} for such characters".to_owned(),
            });
        }
    }
    notes
}

/// Returns an error for each entry of `templates` with a file that cannot be loaded. The loader's own error has only
/// the file's base name.
pub fn unloadable_files(loaded: &Loaded, places: &[Place]) -> Vec<Note> {
    let lines = LazyLock::new(|| lines_by_path(places));
    let mut errors = Vec::new();
    for (index, pattern) in loaded.config.templates.iter().enumerate() {
        let files = Templates::files(slice::from_ref(pattern));
        let Some((file, error)) = files.iter().find_map(|file| Some((file, Definition::in_file(file).err()?))) else {
            continue;
        };

        let path = format!("templates[{index}]");
        let what = loaded.expansion.hide(&format!("{} cannot be loaded: {error}", file.display()));
        errors.push(Note { line: lines.get(&*path).copied(), path, what, ..Note::default() });
    }
    errors
}

/// Returns one note for each template of a file that differs from the one in force, however often the file is named.
pub fn redefinitions(config: &Config, places: &[Place]) -> Vec<Note> {
    let mut all = Vec::new();
    for (index, pattern) in config.templates.iter().enumerate() {
        for file in Templates::files(slice::from_ref(pattern)) {
            // Loading the templates reports a file that cannot be read.
            let definitions = Definition::in_file(&file).unwrap_or_default();
            all.extend(definitions.into_iter().map(|definition| (index, file.clone(), definition)));
        }
    }

    let mut in_force = HashMap::new();
    for (position, (_, _, definition)) in all.iter().enumerate() {
        if !definition.is_empty || !in_force.contains_key(&definition.name) {
            in_force.insert(&definition.name, position);
        }
    }

    let lines = LazyLock::new(|| lines_by_path(places));
    let place = |position: usize| format!("{}:{}", all[position].1.display(), all[position].2.line.unwrap_or(1));
    let mut noted = HashSet::new();
    let mut notes = Vec::new();
    for (position, (_, file, definition)) in all.iter().enumerate() {
        let Some(&winner) = in_force.get(&definition.name) else { continue };
        if all[winner].2.body == definition.body || !noted.insert((file, &definition.name)) {
            continue;
        }

        let first = position.min(winner);
        let second = position.max(winner);
        let path = format!("templates[{}]", all[second].0);
        let template = quote(&definition.name);
        notes.push(Note {
            kind: Some(Kind::RedefinedTemplate),
            line: lines.get(&*path).copied(),
            path,
            what: format!("{} and {} define the template {template} differently", place(first), place(second)),
            allowed: format!("all receivers get that of {}. If both are needed, rename one", place(winner)),
        });
    }
    notes
}

async fn fault(
    config: &IntegrationConfig,
    receiver: &str,
    route: Option<&Route>,
    templates: &Arc<Templates>,
    clock: &Clock,
    is_resolved: bool,
) -> Option<String> {
    let random = Random::seeded(0);
    let dry_run = Some(DryRun::offline());
    // An error here is no template error, and `unusable` reports it.
    let notifier =
        trial::integration(config, templates, (clock, &random), Pacers::default(), String::new(), dry_run).ok()?;

    let labels = [("alertname", "Sample"), ("instance", "host:9100"), ("job", "node"), ("severity", "warning")];
    let trial = Trial {
        receiver,
        labels: Labels::from_pairs(labels),
        annotations: Labels::from_pairs([("summary", "A sample")]),
        generator_url: "http://prometheus.example.org/graph".into(),
        external_url: "http://alertmanager.example.org".into(),
        is_resolved,
    };
    let mut notification = trial.notification(clock.now());
    if let Some(route) = route {
        (notification.route_labels, _) =
            templates.route_labels(&route.label_templates(), &notification.template_data());
    }

    let outcome = tokio::time::timeout(TIMEOUT, notifier.notify(&notification)).await.ok()?;

    let failure = outcome.err().filter(|error| error.is_template_error);
    notification.degradations.text().or_else(|| failure.map(|error| error.message))
}

#[cfg(test)]
mod tests {
    use crate::carillonctl::testing::ctl;

    #[test]
    fn two_files_that_define_one_name_differently_get_a_note() {
        let check = |second: &str| {
            let config = "route: {receiver: r}\nreceivers: [{name: r}]\ntemplates: ['*.tmpl']";
            let first = r#"{{ define "title" }}{{ .Status }}{{ end }}{{ define "__subject" }}own{{ end }}"#;
            ctl("check-config --strict -o json DIR/file", &[("file", config), ("a.tmpl", first), ("b.tmpl", second)])
        };

        let (text, passes) = check("\n{{ define `title` }}{{ .Receiver }}{{ end }}");
        assert!(
            passes && text.contains(r#"a.tmpl:1 and b.tmpl:2 define the template \"title\" differently"#),
            "{text}"
        );
        assert!(text.contains("get that of b.tmpl:2"), "{text}");
        assert!(check("{{ define `title` }}{{ end }}").0.contains("get that of a.tmpl:1"));

        let (text, _) = check("{{define `title` -}} {{/* copied */}}{{.Status}}{{end}}");
        assert!(text.contains(r#""notes":[]"#), "{text}");
    }

    #[test]
    fn files_that_are_named_twice_get_one_note_with_the_last_definition() {
        for (patterns, winner) in [("'*.tmpl', '*.tmpl'", "b.tmpl:1"), ("'*.tmpl', a.tmpl", "a.tmpl:1")] {
            let config = format!("route: {{receiver: r}}\nreceivers: [{{name: r}}]\ntemplates: [{patterns}]");
            let files =
                [("file", &*config), ("a.tmpl", "{{define `t`}}a{{end}}"), ("b.tmpl", "{{define `t`}}b{{end}}")];
            let (text, _) = ctl("check-config -o json DIR/file", &files);
            assert_eq!(text.matches("redefined-template").count(), 1, "{text}");
            assert!(text.contains(&format!("get that of {winner}")), "{text}");
        }
    }

    #[test]
    fn the_sample_has_the_labels_of_the_route() {
        let file = "route: {receiver: r, labels: {zone: ZONE}}\nreceivers: [{name: r, \
                    pagerduty_configs: [{routing_key: k, description: '{{ now | tz .RouteLabels.zone }}'}]}]";
        for (zone, is_valid) in [("UTC", true), ("Nowhere/Land", false)] {
            let (text, passes) = ctl("check-config --strict DIR/file", &[("file", &file.replace("ZONE", zone))]);
            assert_eq!(passes, is_valid, "{text}");
        }
    }
}

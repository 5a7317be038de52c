mod advice;
mod inhibition;
mod places;
mod random_teams;
mod templates;

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock},
};

use chrono::{DateTime, TimeDelta};
use proptest::{collection::vec, prelude::*, sample::select, test_runner::RngSeed};
use tempfile::TempDir;

use super::*;
use crate::{
    alert::{Alert, Entry, Labels},
    carillonctl::testing::{context, ctl},
    config::{self, Config, LoadOptions},
    pipeline::{Router, inhibit::Inhibitor},
};

const MAIN: &str = "route: {receiver: rest}\nreceivers:\n- name: rest\n";

/// A directory with `main.yml`, and the teams' files that are the arguments.
struct Folder {
    dir: TempDir,
    arguments: Vec<PathBuf>,
}

impl Folder {
    /// Names the teams' files `a.yml`, `b.yml` and so on.
    fn of(main: &str, teams: &[&str]) -> Self {
        let mut folder = Folder { dir: tempfile::tempdir().unwrap(), arguments: Vec::new() };
        folder.put("main.yml", main);
        folder.arguments = ('a'..).zip(teams).map(|(name, text)| folder.put(&format!("{name}.yml"), text)).collect();
        folder
    }

    fn put(&self, name: &str, text: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        path
    }

    /// Returns the joined text or the errors, and the notes.
    fn join(&self, context: &Context) -> (Result<String, String>, Vec<String>) {
        let short = |text: &str| text.replace(&format!("{}/", self.dir.path().display()), "");
        let mut notes = Vec::new();
        let files = Files::read(&self.dir.path().join("main.yml"), &self.arguments, context.mode);
        let text = files.and_then(|files| super::join(&files, context, &mut notes));
        (text.map_err(|error| short(&error.to_string())), notes.iter().map(|note| short(note)).collect())
    }

    fn config(&self) -> Arc<Config> {
        self.parse(&self.join(&context()).0.unwrap_or_else(|error| panic!("{error}")))
    }

    fn parse(&self, text: &str) -> Arc<Config> {
        let loaded = config::parse(text, self.dir.path(), &LoadOptions::default());
        loaded.unwrap_or_else(|error| panic!("{error}\n{text}")).config
    }

    fn error(&self) -> String {
        self.join(&context()).0.unwrap_err()
    }

    fn notes(&self) -> Vec<String> {
        self.join(&context()).1
    }
}

/// Returns a main file with these `routes` below its root, one in each line from line 4.
fn main_with(routes: &[&str]) -> String {
    let routes = String::from_iter(routes.iter().map(|route| format!("    - {route}\n")));
    format!("route:\n  receiver: rest\n  routes:\n{routes}receivers: [{{name: rest}}, {{name: pager}}]\n")
}

/// Returns the file of a team with one receiver, whose route has these further `keys`.
fn team(name: &str, keys: &str) -> String {
    format!("route: {{receiver: {name}, {keys}}}\nreceivers: [{{name: {name}}}]\n")
}

/// Parses `pairs` such as `team=db severity=high`.
fn labels(pairs: &str) -> Labels {
    pairs.split_whitespace().filter_map(|pair| pair.split_once('=')).filter(|(_, value)| !value.is_empty()).collect()
}

fn firing(labels: Labels) -> Arc<Entry> {
    Arc::new(Entry::new(Alert {
        labels,
        annotations: Labels::default(),
        generator_url: "".into(),
        starts_at: DateTime::UNIX_EPOCH,
        ends_at: Some(DateTime::UNIX_EPOCH + TimeDelta::hours(1)),
        updated_at: DateTime::UNIX_EPOCH,
        timeout: false,
        firing_number: 1,
        accepted_at: DateTime::UNIX_EPOCH,
        explicit: false,
        zones: Default::default(),
        bounds: None,
    }))
}

/// Names the receivers of the `alert`.
fn paged(config: &Config, alert: &str) -> String {
    let router = Router::new(&config.route);
    Vec::from_iter(router.routes_of(&labels(alert)).map(|route| &*route.receiver)).join(",")
}

fn mutes(config: &Config, source: &str, target: &str) -> bool {
    let inhibitor = Inhibitor::new(&config.inhibit_rules);
    inhibitor.observe(&firing(labels(source)));
    inhibitor.inhibited_by(&labels(target), DateTime::UNIX_EPOCH).is_some()
}

/// Returns the receiver and the key of each route, in their order.
fn keys(config: &Config) -> Vec<String> {
    config.route.all_routes().iter().map(|route| format!("{} {}", route.receiver, route.key)).collect()
}

/// Joins `main.yml` and the teams `a.yml`, `b.yml` and so on.
fn join(main: &str, teams: &[&str]) -> (String, bool) {
    let files: Vec<_> =
        ["main.yml", "a.yml", "b.yml"].into_iter().zip([main].into_iter().chain(teams.iter().copied())).collect();
    let paths: Vec<String> = files.iter().map(|(name, _)| format!("DIR/{name}")).collect();
    ctl(&format!("config join {}", paths.join(" ")), &files)
}

fn joined(main: &str, teams: &[&str]) -> String {
    let (text, is_joined) = join(main, teams);
    assert!(is_joined, "{text}");
    text
}

#[test]
fn each_list_has_the_items_of_the_main_file_and_then_those_of_the_teams() {
    let main = "global: {smtp_auth_password: 0123}\n\
                route: {routes: [{matchers: [a=1]}], receiver: rest}\n\
                receivers: [{name: rest}]\n";
    let team = "templates: [web/*.tmpl]\n\
                receivers: [{name: web, webhook_configs: [{url: $(URL), url_file: '${FILE}'}]}]\n\
                inhibit_rules: [{equal: [dc]}]\n\
                time_intervals: [{name: night}]\n\
                mute_time_intervals:\n\
                route: {receiver: web, match: {team: web}, continue: true}\n";

    let expected = "\
# Made by `carillonctl config join`. Change its parts, and not this file.
global:
  smtp_auth_password: 0123
route:
  receiver: rest
  routes:
  # main.yml
  - matchers:
    - a=1
  # a.yml
  - receiver: web
    match:
      team: web
    continue: true
  # b.yml
  - matchers:
    - team=b
receivers:
# main.yml
- name: rest
# a.yml
- name: web
  webhook_configs:
  - url: $(URL)
    url_file: '${FILE}'
inhibit_rules:
# a.yml
- equal:
  - dc
time_intervals:
# a.yml
- name: night
mute_time_intervals:
templates:
# a.yml
- web/*.tmpl
";
    assert_eq!(joined(main, &[team, "route: {matchers: [team=b]}"]), expected);
}

#[test]
fn an_anchor_belongs_to_its_file_and_may_be_defined_after_the_route() {
    let team = |name: &str| format!("receivers: [{{name: &x {name}}}]\nroute: {{receiver: *x, match: {{team: *x}}}}");
    let text = joined(MAIN, &[&team("db"), &team("web")]);

    let config = config::parse(&text, Path::new(""), &LoadOptions::default()).unwrap().config;
    assert_eq!(Vec::from_iter(config.route.routes.iter().map(|route| &*route.receiver)), ["db", "web"]);
    assert_eq!(join("route: &x {}", &["route: *x"]).0, "a.yml:1: unknown anchor 'x' referenced");
}

#[test]
fn merge_keys_may_bring_the_routes_and_the_lists() {
    let main = "<<: {receivers: [{name: rest}]}\nroute: {<<: {receiver: rest, routes: [{matchers: [a=1]}]}}";
    let text = joined(
        main,
        &["<<: {route: {receiver: web, match: {team: web}}, receivers: [{name: old}]}\nreceivers: [{name: web}]"],
    );

    let config = config::parse(&text, Path::new(""), &LoadOptions::default()).unwrap().config;
    assert_eq!(Vec::from_iter(config.route.routes.iter().map(|route| &*route.receiver)), ["rest", "web"]);
    assert_eq!(Vec::from_iter(config.receivers.iter().map(|receiver| &*receiver.name)), ["rest", "web"]);
}

#[test]
fn line_ends_and_a_byte_order_mark_change_nothing() {
    let team = "---\nroute:\n  matchers: [team=a]\n  labels:\n    text: |\n      one\n      two\n";
    assert_eq!(joined(MAIN, &[&format!("\u{feff}{}", team.replace('\n', "\r\n"))]), joined(MAIN, &[team]));
}

#[test]
fn an_error_names_its_file_and_line_and_nothing_is_printed() {
    for (team, expected) in [
        ("route: {}\nglobal: {}", "a.yml:2: global: a team's file cannot have this key\n    allowed: route, "),
        (
            "route: {}\nrecievers: []",
            "a.yml:2: recievers: a team's file cannot have this key\n    did you mean receivers?",
        ),
        ("route: {}\nroute: {}", "a.yml:2: route: this key is already set in line 1"),
        (
            "route: {}\nreceivers:\n- name: a\n  email_configs: []\n  'email_configs': []",
            "a.yml:5: email_configs: this key is already set in line 4",
        ),
        (
            "route: {}\nreceivers:\n- labels: {}\n  name: rest",
            "a.yml:4: the receiver \"rest\" is already defined in main.yml:3",
        ),
        (
            "route: {}\nreceivers:\n- &r {name: 1}\n- <<: *r",
            "a.yml:4: the receiver \"1\" is already defined in a.yml:3",
        ),
        (
            "route: {}\ntime_intervals: [{name: t}]\nmute_time_intervals: [{name: t}]",
            "a.yml:3: the time interval \"t\" is already defined in a.yml:2",
        ),
        ("route: {}\n---\nreceivers: []", "a.yml:2: a second document begins here"),
        ("route: {}\ntemplates: a.tmpl", "a.yml:2: templates: this must be a list"),
        ("\nroute: [{}, {}]", "a.yml:2: route: this must be one route"),
        ("", "a.yml:1: the file has no keys"),
        ("- route: {}", "a.yml:1: the file has no keys"),
        ("route:\n  matchers: ['a=~(']", "a.yml:2: route: "),
        ("route:\n  continue: perhaps", "a.yml:2: route: cannot unmarshal"),
        ("route: {}\ninhibit_rules:\n- target_matcher: []", "a.yml:3: inhibit_rules: field target_matcher not found"),
        ("inhibit_rules:\n- equal: [a]", "a.yml:2: inhibit_rules: a file without a route has no alerts"),
        ("route: {}\ninhibit_rules: [text]", "a.yml:2: inhibit_rules: a rule must have keys"),
        ("route:\n  routes:\n  - include: b.yml", "a.yml:3: include: only a route directly below the main file's root"),
        ("route: {}\n<<: text", "a.yml:2: yaml: map merge requires"),
        ("route:\n  receiver: {{ .Name }}\n  matchers: [team=a]", "a.yml:2: a key must not be a list or a map"),
        ("route: {}\nreceivers: 'a", "a.yml:2: "),
    ] {
        let (text, is_joined) = join(MAIN, &[team]);
        assert!(!is_joined && text.starts_with(expected), "{team}: {text}");
    }
}

#[test]
fn only_the_main_file_needs_a_route() {
    let text = joined("route: {receiver: rest}", &["receivers: [{name: rest}]\ntime_intervals: []\ninhibit_rules:"]);
    assert!(config::parse(&text, Path::new(""), &LoadOptions::default()).is_ok(), "{text}");
    assert_eq!(join("receivers: []", &["route: {}"]).0, "main.yml:1: the file has no route");
}

#[test]
fn the_errors_of_all_files_are_named_at_once() {
    let team = "route: {}\nreceivers: [{name: web}]";
    let (text, _) = join("route: {}\nglobal: {a: 1, a: 2}", &[team, team]);
    assert_eq!(
        text,
        "main.yml:2: a: this key is already set in line 2\nb.yml:2: the receiver \"web\" is already defined in a.yml:2"
    );
}

#[test]
fn merge_keys_that_multiply_are_refused() {
    let levels = (0..50).map(|level| format!("- &a{} {{<<: [*a{level}, *a{level}]}}\n", level + 1));
    let team = format!("route: {{}}\nreceivers:\n- &a0 {{}}\n{}", String::from_iter(levels));
    assert!(join(MAIN, &[&team]).0.contains("excessive aliasing"));
}

#[test]
fn routes_that_aliases_multiply_are_looked_at_once() {
    let levels = (0..50).map(|level| format!("  - &a{} {{routes: [*a{level}, *a{level}]}}\n", level + 1));
    let first = "route:\n  matchers: [team=a]\n  routes:\n  - &a0 {matchers: [alertname=NotificationUndelivered]}\n";
    let error = Folder::of(MAIN, &[&format!("{first}{}", String::from_iter(levels))]).error();
    assert_eq!(error.matches("never gets to this route").count(), 1, "{error}");
}

static CONTEXT: LazyLock<Context> = LazyLock::new(context);

const LINES: [&str; 26] = [
    "  routes: [{include: a.yml, matchers: [a=b], continue: true}, {include: a.yml, matchers: [a=c]}]",
    "  routes: [&x {include: '*'}, *x]",
    "  matchers: &x [team=a]",
    "  include: *x",
    "inhibit_rules: [~, *x, {source_match: {a: b}}]",
    "inhibit_rules: [&x {target_matchers: ['$(A)']}]",
    "route: {receiver: a}",
    "route: &x {routes: [{}]}",
    "route: *x",
    "route:",
    "  routes: *x",
    "  routes: &x []",
    "  <<: *x",
    "  a: &x |+\n     b\n",
    "receivers:",
    "receivers: *x",
    "templates: &x [a, ~]",
    "time_intervals: [&x {name: a}]",
    "global: &x {templates: [b]}",
    "<<: *x",
    "<<: [{route: {}}, {templates: []}]",
    "- &x {name: a}",
    "- *x",
    "- name: [a]",
    "? [a]",
    "---",
];

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn any_files_are_refused_with_a_line_or_give_a_file_that_joins_to_itself(
        main in vec(select(&LINES[..]), 0..3),
        team in vec(select(&LINES[..]), 0..3),
        routes in prop::array::uniform2(select(&["", "route: &x {match: {team: a}}\n", "route:\n  b: &x {}\n"][..])),
    ) {
        let main = routes[0].to_owned() + &main.join("\n");
        let team = routes[1].to_owned() + &team.join("\n");

        match Folder::of(&main, &[&team]).join(&CONTEXT).0 {
            Ok(text) => {
                let content = |text: &str| format!("{:?}", crate::go::yaml::document(text));
                prop_assert_eq!(content(&Folder::of(&text, &[]).join(&CONTEXT).0.unwrap()), content(&text));
            }
            Err(error) => {
                let line = error.split_once(".yml:").and_then(|(_, rest)| rest.split_once(": "));
                prop_assert!(line.is_some_and(|(line, _)| line.parse::<u32>().is_ok()), "{}", error);
            }
        }
    }
}

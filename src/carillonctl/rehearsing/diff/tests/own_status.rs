//! Tests that the configuration in a server's status can be loaded, and that `diff` finds no change from it to the
//! server's own file.

use std::{fs, path::Path};

use super::super::*;
use crate::{
    carillonctl::{configuration::loading, model::StatusConfig, testing},
    config::{self, LoadOptions},
    go::yaml::{
        self,
        decode::{Blocks, Dump as _, Structure as _},
    },
    integrations::{Globals, Lists},
};

fn load(text: &str, dir: &str) -> Option<Loaded> {
    config::parse(text, Path::new(dir), &LoadOptions::default()).ok()
}

/// Loads the status of a server that runs `file`, and checks that the result has the same status.
fn loaded_again(file: &Loaded, context: &Context) -> Result<Loaded, String> {
    let status = StatusConfig {
        original: file.original.to_string(),
        ungrouped_routes: file.config.route.ungrouped_ids().into_iter().map(str::to_owned).collect(),
        ignored_parts: Vec::new(),
        unusable_files: Vec::new(),
    };
    let again = loading::of_status(&status, context).map_err(|error| error.to_string())?;

    if again.original != file.original {
        let lines = file.original.lines().zip(again.original.lines());
        return Err(format!("the status changes: {:?}", lines.into_iter().find(|(one, other)| one != other)));
    }
    if again.config.time_intervals != file.config.time_intervals {
        return Err("the time intervals change".to_owned());
    }
    Ok(again)
}

/// Compares the status of a server that runs `text` with a copy of that file in another folder.
fn check(text: &str, context: &Context) -> Result<(), String> {
    let old = loaded_again(&load(text, "/etc/carillon").ok_or("refused")?, context)?;
    let new = load(text, "checkout").ok_or("refused")?;

    let destinations = Destinations::as_shown([&old, &new]);
    let pagers = Pagers::of(&destinations, None, &[]);
    let comparison = Comparison::new(&destinations, &pagers, Duration::ZERO, context.clock.now());
    let mut findings = Findings::default();
    findings.add_derived(&comparison, &Fallbacks::of(&destinations));

    let alerts = findings.alerts();
    comparison.add_routing(&mut findings.effects, &alerts);
    let settings = changed_settings(&destinations, &alerts);
    if findings.effects.0.is_empty() && settings.is_empty() {
        return Ok(());
    }
    Err(format!("{}{settings:?}", findings.effects.listed()))
}

/// Returns the text of each YAML file below `folder`, or the `config` in it if it is a recorded case.
fn texts_below(folder: &Path) -> Vec<String> {
    #[derive(Deserialize)]
    struct Case {
        config: String,
    }

    let mut texts = Vec::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.to_string_lossy();
        if path.is_dir() {
            texts.extend(texts_below(&path));
        } else if name.ends_with(".yml") && !name.ends_with(".golden.yml") {
            let text = fs::read_to_string(&path).unwrap();
            texts.push(yaml::from_str::<Case>(&text).map_or(text, |case| case.config));
        }
    }
    texts
}

fn recorded() -> BTreeSet<String> {
    let folders = ["tests/golden/config", "tests/golden/receivers", "tests/samples", "config"];
    let texts = folders.iter().flat_map(|folder| texts_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)));

    let addresses = regex::Regex::new("@(HTTPS?|MTLS|PROXY|SMTPS?)@").unwrap();
    let paths = regex::Regex::new("@([A-Z]+)@").unwrap();
    texts.map(|text| paths.replace_all(&addresses.replace_all(&text, "127.0.0.1:1"), "/$1").into_owned()).collect()
}

#[test]
#[ignore = "long tier"]
fn no_recorded_configuration_differs_from_its_status() {
    let context = testing::context();
    let accepted = Vec::from_iter(recorded().into_iter().filter(|text| load(text, "").is_some()));
    assert!(accepted.len() > 300, "{}", accepted.len());

    let wrong = accepted.iter().filter_map(|text| Some(format!("{text}{}", check(text, &context).err()?)));
    assert_eq!(wrong.collect::<Vec<_>>().join("\n\n"), "");
}

#[test]
fn derived_masked_and_empty_values_do_not_differ_from_their_status() {
    const BOT: &str = "'https://slack.com/api/chat.postMessage'";
    let context = testing::context();

    for (top, receiver) in [
        ("", "slack_configs: [{app_token: t, update_message: true}, {app_token_file: t}]"),
        ("", "slack_configs: [{api_url: BOT, post_updates_to_thread: true, http_config: {bearer_token: t}}]"),
        ("global: {slack_app_token: t, slack_api_url: BOT}", "slack_configs: [{text: ''}]"),
        ("global: {http_config: {bearer_token: t}}", "incidentio_configs: [{url: BOT, alert_source_token: t}]"),
        (
            "global: {http_config: {proxy_url: 'http://u:p@proxy/'}}",
            "msteamsv2_configs: [{webhook_url: BOT, http_config: {proxy_from_environment: true}}]",
        ),
        ("", "email_configs: [{to: a, from: b, smarthost: 'c:25', html: '', text: t}]"),
        ("", "jira_configs: [{api_url: BOT, project: p, issue_type: t, description: ''}]"),
        ("", "webhook_configs: [{url: BOT, http_config: {http_headers: {Key: {files: [key]}}}}]"),
        ("event_recorder: {webhook_outputs: [{url: BOT}]}", ""),
        ("time_intervals: [{name: never, time_intervals: [{weekdays: []}, {times: []}]}]", ""),
        ("inhibit_rules: [{source_match_re: {a: ''}, target_match: {b: ''}}]", ""),
    ] {
        let route = "route: {receiver: r, group_by: [a], routes: [{group_by: []}]}";
        let text = format!("{top}\n{route}\nreceivers: [{{name: r, {receiver}}}]").replace("BOT", BOT);
        assert_eq!(check(&text, &context), Ok(()), "{text}");
    }
}

/// What each kind of integration needs to be accepted. `URL` stands for a URL.
const REQUIRED: [(&str, &[&str]); 23] = [
    ("dingtalk", &["webhook_url: URL"]),
    ("discord", &["webhook_url: URL"]),
    ("email", &["to: a", "from: b", "smarthost: 'c:25'"]),
    ("feishu", &["webhook_url: URL"]),
    ("googlechat", &["webhook_url: URL"]),
    ("incidentio", &["url: URL", "alert_source_token: t"]),
    ("jira", &["api_url: URL", "project: p", "issue_type: t"]),
    ("matrix", &["homeserver_url: URL", "room_id: '!r:s'", "access_token: t"]),
    ("mattermost", &["webhook_url: URL"]),
    ("msteams", &["webhook_url: URL"]),
    ("msteamsv2", &["webhook_url: URL"]),
    ("opsgenie", &["api_key: k"]),
    ("pagerduty", &["routing_key: k"]),
    ("pushover", &["user_key: k", "token: t"]),
    ("rocketchat", &["token: t", "token_id: i"]),
    ("slack", &["app_token: t"]),
    ("sns", &["topic_arn: a"]),
    ("telegram", &["bot_token: t", "chat_id: 1"]),
    ("victorops", &["api_key: k", "routing_key: r"]),
    ("webex", &["room_id: r", "http_config: {bearer_token: t}"]),
    ("webhook", &["url: URL"]),
    ("wechat", &["api_secret: s", "corp_id: c"]),
    ("wecom", &["webhook_url: URL"]),
];

#[test]
#[ignore = "long tier"]
fn the_status_loads_whatever_one_key_of_an_integration_or_of_global_is_set_to() {
    const VALUES: [&str; 10] = ["null", "''", "{}", "[]", "true", "1", "1s", "URL", "[{}]", "{a: b}"];
    let context = testing::context();
    let mut blocks = Blocks::new();
    Lists::describe(&mut blocks);
    assert_eq!(Lists::keys().len(), REQUIRED.len());

    let mut files = Vec::new();
    for (kind, required) in REQUIRED {
        let list = format!("{kind}_configs");
        let file = |global: &str, entry: &str| {
            format!("global: {{{global}}}\nroute: {{receiver: r}}\nreceivers: [{{name: r, {list}: [{{{entry}}}]}}]")
                .replace("URL", "'https://user:hush@host/path?token=hush'")
        };
        assert!(load(&file("", &required.join(", ")), "").is_some(), "{kind}");

        for ((key, ..), value) in blocks[&*list].iter().flat_map(|key| VALUES.map(|value| (key, value))) {
            let others = required.iter().filter(|other| !other.starts_with(&format!("{key}:")));
            files.push(file("", &others.fold(format!("{key}: {value}"), |entry, other| format!("{entry}, {other}"))));
        }

        let prefix = if kind == "email" { "smtp" } else { kind };
        for key in Globals::keys().into_iter().filter(|key| key.starts_with(prefix)) {
            files.extend(VALUES.map(|value| file(&format!("{key}: {value}"), &required.join(", "))));
        }
    }

    let wrong = files.iter().filter_map(|text| Some((text, loaded_again(&load(text, "/etc")?, &context).err()?)));
    assert_eq!(Vec::from_iter(wrong.map(|(text, error)| format!("{text}\n{error}"))).join("\n\n"), "");
}

//! Formats the errors of an invalid configuration, each with its line, its key, and what is allowed there.

use super::note::Note;
use crate::{
    base::spelling::distance,
    config::{
        ConfigError,
        places::{Place, line_of},
    },
    go::yaml::{Fault, FaultKind},
};

const JOIN_FIRST: &str = "the server does not read include: join this file first with carillonctl config join";

/// Returns one note for each fault in `error`, sorted by line. `places` lists the file's keys with their lines.
pub fn explain(error: &ConfigError, places: &[Place]) -> Vec<Note> {
    let ConfigError::Invalid { faults, .. } = error else { return Vec::new() };
    let mut notes: Vec<Note> = faults.iter().map(|fault| note(fault, places)).collect();
    notes.sort_by_key(|note| note.line);
    notes
}

fn note(fault: &Fault, places: &[Place]) -> Note {
    let mut path = fault.path.clone();
    let what = fault.reason.clone();
    let mut line = fault.line.or_else(|| line_of(places, &path));

    if !fault.allowed_keys.is_empty() {
        let allowed = match path.rsplit('.').next().unwrap_or_default() {
            "include" if path.starts_with("route.routes[") => JOIN_FIRST.to_owned(),
            key => of_keys(key, &fault.allowed_keys),
        };
        return Note { kind: None, line, path, what, allowed };
    }

    if let Some(key) = named_key(fault, places) {
        line = Some(key.line);
        path.clone_from(&key.path);
    }

    let allowed = allowed(fault, places);
    Note { kind: None, line, path, allowed, what }
}

/// Returns advice for the time range at `path`, whose `end_time` is not after its `start_time`.
fn hours(path: &str, places: &[Place]) -> String {
    let value =
        |key: &str| places.iter().find(|place| place.path == format!("{path}.{key}")).map(|place| &*place.value);
    let range = |start: &str, end: &str| format!("{{start_time: '{start}', end_time: '{end}'}}");

    match value("start_time").zip(value("end_time")) {
        Some((start, "00:00")) => format!("the day ends at 24:00: {}", range(start, "24:00")),
        Some((start, end)) if start != end => {
            format!("over midnight it takes two ranges: [{}, {}]", range(start, "24:00"), range("00:00", end))
        }
        _ => "the day ends at 24:00, and over midnight it takes two ranges; for whole days leave out times".to_owned(),
    }
}

/// Finds the YAML key that the error message of `fault` names, so that the error can point to that key's line. For "at
/// most one of a & b", it is whichever of `a` and `b` comes first in the invalid block.
fn named_key<'p>(fault: &Fault, places: &'p [Place]) -> Option<&'p Place> {
    places.iter().find(|place| {
        let key = place.path.strip_prefix(&fault.path).and_then(|rest| rest.strip_prefix('.'));
        key.is_some_and(|key| key == place.key && key.len() > 1 && has_word(&fault.reason, key))
    })
}

/// Whether `text` contains `word` as a whole word.
fn has_word(text: &str, word: &str) -> bool {
    let part = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(word).any(|(at, _)| {
        let before = text.get(..at).and_then(|text| text.chars().next_back());
        let after = text.get(at + word.len()..).and_then(|text| text.chars().next());
        !before.is_some_and(part) && !after.is_some_and(part)
    })
}

pub fn of_keys(name: &str, keys: &[&str]) -> String {
    let near = keys.iter().map(|key| (distance(name, key), key)).min();
    let guess = match near {
        Some((distance, key)) if distance <= 1 + name.len() / 4 => format!("did you mean {key}? "),
        _ => String::new(),
    };
    format!("{guess}allowed: {}", keys.join(", "))
}

/// Returns advice that lists the names defined in the top-level `lists`, such as `receivers`, or says that there are
/// none.
fn defined_names(lists: &[&str], places: &[Place]) -> String {
    let mut names = Vec::new();
    for list in lists {
        let is_name = |place: &&Place| {
            place.key == "name" && place.path.starts_with(list) && place.path.matches('.').count() == 1
        };
        names.extend(places.iter().filter(is_name).map(|place| place.value.as_str()));
    }

    if names.is_empty() { format!("there are no {}", lists[0]) } else { format!("allowed: {}", names.join(", ")) }
}

/// Returns one line of advice for `fault`, usually the allowed values. Empty if there is no advice.
fn allowed(fault: &Fault, places: &[Place]) -> String {
    let text = match fault.kind {
        FaultKind::UndefinedReceiver => return defined_names(&["receivers"], places),
        FaultKind::UndefinedInterval => return defined_names(&["time_intervals", "mute_time_intervals"], places),
        FaultKind::TimesReversed => return hours(&fault.path, places),
        FaultKind::Duration => "allowed: numbers with the units y, w, d, h, m, s, ms, from large to small: 1h30m",
        FaultKind::NotBool => "allowed: true, false",
        FaultKind::NotList => "allowed: a list: [a, b], or a line with - for each element",
        FaultKind::TextForMap => "allowed: keys with their values, with a space behind each colon: key: value",
        FaultKind::Matcher => "allowed: name=\"value\" with one of the operators =, !=, =~, !~",
        FaultKind::Regex => "allowed: RE2 syntax; the whole value of the label must match",
        FaultKind::MissingPort => "allowed: host:port",
        FaultKind::UrlScheme => "allowed: URLs that start with http:// or https://",
        FaultKind::TlsVersion => "allowed: TLS10, TLS11, TLS12, TLS13",
        FaultKind::Weekday => "allowed: sunday to saturday in full, or ranges monday:friday",
        FaultKind::Month => "allowed: january to december in full, 1 to 12, or ranges",
        FaultKind::UnnamedReceiver => "a receiver called null needs quotes: \"null\"",
        FaultKind::Conflict => "keep one of them, remove the others",
        FaultKind::NoGlobal => "set it in the receiver, or for all in global",
        FaultKind::Syntax
        | FaultKind::UnknownKey
        | FaultKind::RepeatedKey
        | FaultKind::UnsetVariable
        | FaultKind::WrongType
        | FaultKind::Other => "",
    };
    text.to_owned()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::config::{self, LoadOptions, places::places};

    fn explained(text: &str) -> String {
        let error = config::parse(text, Path::new("/"), &LoadOptions::default()).unwrap_err();
        explain(&error, &places(text)).iter().map(|note| note.text("f.yml") + "\n").collect()
    }

    #[test]
    fn an_unknown_key_is_reported_with_the_known_ones() {
        let shown = explained("route:\n  receiver: r\n  group_intervall: 5m\nreceivers:\n- name: r\n  webhooks: []\n");
        let lines: Vec<&str> = shown.lines().collect();
        assert!(lines[0].starts_with("f.yml:3: route.group_intervall: field group_intervall not found"), "{shown}");
        assert!(lines[1].starts_with("    did you mean group_interval? allowed: receiver, "), "{shown}");
        assert!(lines[2].starts_with("f.yml:6: receivers[0].webhooks: field webhooks not found"), "{shown}");
    }

    #[test]
    fn the_place_is_found_by_line_by_key_or_by_value() {
        assert_eq!(
            explained("route:\n  receiver: nobody\nreceivers:\n- name: r\n- name: q\n"),
            "f.yml:2: route.receiver: undefined receiver \"nobody\" used in route\n    allowed: r, q\n"
        );

        let shown = explained("route:\n  receiver: r\n  repeat_interval: 5 m\nreceivers: [{name: r}]\n");
        assert!(shown.starts_with("f.yml:3: route.repeat_interval: "), "{shown}");
        assert!(shown.contains("allowed: numbers with the units"), "{shown}");

        let shown = explained("route: {receiver: r}\nreceivers:\n- name: r\n  discord_configs:\n  - title: x\n");
        assert!(shown.starts_with("f.yml:5: receivers[0].discord_configs[0]: one of webhook_url"), "{shown}");

        let shown = explained("route: {receiver: r}\nreceivers:\n- {name: r}\n- {name: r}\n");
        assert!(shown.starts_with("f.yml:4: receivers[1].name: "), "{shown}");
        assert!(explained("route: [").starts_with("f.yml:"), "no YAML");
    }

    #[test]
    fn a_missing_setting_is_reported_at_its_integration() {
        let shown = explained("route: {receiver: r}\nreceivers:\n- name: r\n  slack_configs:\n  - channel: x\n");
        assert!(shown.starts_with("f.yml:5: receivers[0].slack_configs[0]: no Slack API URL"), "{shown}");

        let shown = explained("route: {receiver: r}\nreceivers:\n- name: r\n  email_configs: [{to: a@b.c}]\n");
        assert!(shown.starts_with("f.yml:4: receivers[0].email_configs[0]: no global SMTP"), "{shown}");

        let mail = "to: a@b.c, from: a@b.c, smarthost: 'a:25'";
        let shown = explained(&format!(
            "route: {{receiver: r}}\nreceivers:\n- name: r\n  email_configs:\n  - {{{mail}, auth_oauth2: {{client_id: x}}}}\n"
        ));
        let wanted = "f.yml:5: receivers[0].email_configs[0].auth_oauth2: auth_oauth2 token_url must be configured";
        assert!(shown.starts_with(wanted), "{shown}");
    }

    #[test]
    fn a_url_in_a_list_item_and_a_missing_space_are_found() {
        let shown = explained("route: {receiver: r}\nreceivers:\n- name: r\n  webhook_configs:\n  - url: ftp://x\n");
        assert!(
            shown.starts_with("f.yml:5: receivers[0].webhook_configs[0].url: invalid URL: unsupported scheme"),
            "{shown}"
        );

        let shown = explained("route:\n  receiver:team\nreceivers: [{name: team}]\n");
        assert!(shown.contains("into route: put a space after the colon\n    allowed: keys with their"), "{shown}");
    }

    #[test]
    fn a_key_that_is_not_the_first_of_its_block_is_found() {
        let shown = explained("route:\n  group_by: [a]\n  receiver: r\n  group_interval: 0s\nreceivers: [{name: r}]\n");
        assert!(shown.starts_with("f.yml:4: route.group_interval: "), "{shown}");

        let shown = explained("route:\n  receiver: r\n");
        assert_eq!(shown.lines().last(), Some("    there are no receivers"), "{shown}");
    }

    #[test]
    fn unknown_keys_and_failed_checks_are_reported_together() {
        let shown = explained(
            "route:\n  receiver: r\n  group_intervall: 3s\n  routes:\n  - receiver: r\n    matchers: [a=b, c]\nreceivers: [{name: r}]\n",
        );
        let lines: Vec<&str> = shown.lines().collect();
        assert!(lines[0].starts_with("f.yml:3: route.group_intervall: field group_intervall not found"), "{shown}");
        assert_eq!(lines[2], "f.yml:6: route.routes[0].matchers[1]: bad matcher format: c", "{shown}");
    }

    #[test]
    fn every_fault_is_reported_once_at_its_place() {
        let text = "route:
  receiver: a
  group_wait: 5x
  group_interval: 0s
  repeat_interval: forever
  routes:
  - {receiver: nobody, matchers: [x, a=b, z]}
  - {mute_time_intervals: [never]}
receivers:
- name: a
  pagerduty_configs: [{service_key: ''}]
  slack_configs:
  - channel: ops
  - api_uri: http://x/
  webhook_configs: [{uri: 'http://x/'}, {url: 'ftp://x/'}]
- name: a
";

        let shown = explained(text);
        let notes = shown.lines().filter_map(|line| line.strip_prefix("f.yml:"));
        let found: Vec<String> = notes.map(|note| note.split(": ").take(2).collect::<Vec<_>>().join(" ")).collect();

        let expected = [
            "3 route.group_wait",
            "4 route.group_interval",
            "5 route.repeat_interval",
            "7 route.routes[0].matchers[0]",
            "7 route.routes[0].matchers[2]",
            "7 route.routes[0].receiver",
            "8 route.routes[1].mute_time_intervals[0]",
            "11 receivers[0].pagerduty_configs[0]",
            "13 receivers[0].slack_configs[0]",
            "14 receivers[0].slack_configs[1].api_uri",
            "15 receivers[0].webhook_configs[0].uri",
            "15 receivers[0].webhook_configs[1].url",
            "16 receivers[1].name",
        ];
        assert_eq!(found, expected, "{shown}");
    }

    #[test]
    fn a_check_of_a_nested_key_is_reported_at_that_key() {
        for (receiver, path) in [
            ("opsgenie_configs: [{responders: [{id: i, type: x}]}]", "responders[0].type"),
            ("victorops_configs: [{routing_key: k, custom_fields: {entity_id: x}}]", "custom_fields.entity_id"),
            ("slack_configs: [{app_token: t, http_config: {authorization: {}}}]", "http_config.authorization"),
            ("email_configs: [{to: a, headers: {To: a, to: b}}]", "headers.to"),
            ("labels: {name: q}", "labels.name"),
        ] {
            let shown = explained(&format!("route: {{receiver: r}}\nreceivers: [{{name: r, {receiver}}}]"));
            assert!(shown.contains(&format!("[0].{path}: ")), "{shown}");
        }
    }

    #[test]
    fn has_word_matches_only_whole_words() {
        assert!(has_word("at most one of token & token_file", "token"));
        assert!(!has_word("bearer_token_file is", "token"));
        assert_eq!(distance("intervall", "interval"), 1);
    }
}

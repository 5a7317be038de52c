//! Whatever lists a template has, its shortened text names a firing alert and keeps each alert under its heading.
//! In each list, the new alerts get room first.

use std::{collections::BTreeMap, sync::LazyLock};

use carillon::{alert::Labels, integrations::Notification};
use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use regex::Regex;

use super::sent;
use crate::{edge_cases::alert, fixture::firing};

/// Templates are written with `¶` for the end of a line.
const ITEMS: [&str; 7] = [
    "{{ .Labels.instance }} {{ .Annotations.text }}¶",
    "{{ .Annotations.text }}¶Host: {{ .Labels.instance }}¶Graph: {{ .GeneratorURL }}¶¶",
    "{{ .Labels.instance }}¶{{ .Annotations.text }}¶state-{{ .Status }}¶",
    "- {{ .Labels.instance | toUpper }}¶{{ .Annotations.text }}¶since {{ .StartsAt }}¶",
    r#"{{ .Annotations.text }}¶{{ reReplaceAll ":.*" "" .Labels.instance }} @{{ .Labels.owner }}¶"#,
    "{{ range .Labels.SortedPairs }}{{ .Name }}={{ .Value }}¶{{ end }}{{ .Annotations.text }}¶",
    "{{ .Labels.instance }} {{ .Annotations.text }}, ",
];
/// Each with what has to stay of it.
const ENDINGS: [(&str, &str); 4] = [
    ("", ""),
    ("cc @oncall", "cc @oncall"),
    ("{{ len .Alerts.Firing }} need a look¶wake them", "need a look"),
    ("{{ if .Alerts }}wake them{{ end }}¶", "wake them"),
];

#[derive(Clone, Debug)]
struct Template {
    statuses: [&'static str; 2],
    has_counts: bool,
    is_split_by_severity: bool,
    is_json: bool,
    item: &'static str,
    ending: (&'static str, &'static str),
}

impl Template {
    fn source(&self) -> String {
        let lines = self.statuses.map(|status| self.list(status)).concat() + self.ending.0;
        if self.is_json {
            return format!(r#"[{{"text": "{}"}}]"#, lines.replace('¶', r#""}, {"text": ""#));
        }
        lines.replace('¶', r#"{{ "\n" }}"#)
    }

    fn list(&self, status: &str) -> String {
        let count = if self.has_counts { format!(" ({{{{ len .Alerts.{status} }}}})") } else { String::new() };
        let heading = format!("{}{count}¶", status.to_uppercase());
        let items = |condition: &str| {
            format!("{{{{ range .Alerts.{status} }}}}{{{{ if {condition} }}}}{}{{{{ end }}}}{{{{ end }}}}¶", self.item)
        };
        if !self.is_split_by_severity {
            return heading + &items("true");
        }

        let minor = items(r#"eq .Labels.severity "minor""#);
        let major = items(r#"eq .Labels.severity "major""#);
        format!("{heading}MINOR¶{minor}MAJOR¶{major}")
    }
}

prop_compose! {
    fn templates()(
        statuses in select(vec![["Firing", "Resolved"], ["Resolved", "Firing"]]),
        has_counts in any::<bool>(),
        is_split_by_severity in any::<bool>(),
        is_json in prop::bool::weighted(0.2),
        item in select(ITEMS.to_vec()),
        ending in select(ENDINGS.to_vec()),
    ) -> Template {
        Template { statuses, has_counts, is_split_by_severity, is_json, item, ending }
    }
}

/// The status and severity of each alert. Lists of one alert are frequent.
fn groups() -> impl Strategy<Value = Vec<(&'static str, &'static str)>> {
    let kinds = [("resolved", "minor"), ("firing", "minor"), ("resolved", "major"), ("firing", "major")];
    let lists = kinds.map(|kind| select(vec![0, 0, 1, 1, 2, 12]).prop_map(move |count| vec![kind; count]));
    lists.prop_map(|lists| lists.concat()).prop_filter("several alerts", |group| group.len() > 1)
}

fn notification(group: &[(&str, &str)], words: usize) -> Notification {
    let mut notification = firing();
    notification.alerts.clear();
    for (number, (status, severity)) in group.iter().enumerate() {
        let owner = ["ann", "bob"][number % 2];
        let mut alert = alert(&[("instance", &format!("db-{number}:9100")), ("owner", owner), ("severity", severity)]);
        alert.annotations = Labels::from_pairs([("text", "full ".repeat(words))]);
        alert.ends_at = (*status == "resolved").then_some(notification.now);
        notification.alerts.push(alert);
    }
    notification
}

/// Reads the text from the top, as a person does.
fn judge(text: &str, group: &[(&str, &str)]) {
    static SIGNS: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(FIRING|RESOLVED)(?: \((\d+)\))?|MINOR|MAJOR|Firing:|See more|state-\w+|(?i:db)-(\d+)").unwrap()
    });
    let count = |status: &str| group.iter().filter(|alert| alert.0 == status).count();

    let mut headings = BTreeMap::new();
    let mut is_in_note = false;
    let mut names_firing = false;
    for found in SIGNS.captures_iter(text) {
        if let Some(status) = found.get(1) {
            let status = status.as_str().to_lowercase();
            assert!(found.get(2).is_none_or(|shown| shown.as_str() == count(&status).to_string()), "{text}");
            headings.insert("status", status);
        } else if let Some(number) = found.get(3) {
            let (status, severity) = group[number.as_str().parse::<usize>().unwrap()];
            let is_under_own = headings.values().all(|heading| heading == status || heading == severity);
            assert!(if is_in_note { status == "firing" } else { is_under_own }, "{} is misplaced: {text}", &found[0]);
            names_firing |= status == "firing";
        } else if let Some(status) = found[0].strip_prefix("state-") {
            assert_eq!(headings["status"], status, "{text}");
        } else if found[0].starts_with('M') {
            headings.insert("severity", found[0].to_lowercase());
        } else {
            is_in_note = &found[0] == "Firing:";
        }
    }

    assert_eq!(names_firing, count("firing") > 0, "{text}");
}

/// A list that names an old firing alert names all its new ones.
fn judge_order(text: &str, template: &Template, group: &[(&str, &str)], known: &[bool]) {
    static HOSTS: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(?i:db)-(\d+)").unwrap());
    let named: Vec<usize> = HOSTS.captures_iter(text).map(|found| found[1].parse().unwrap()).collect();
    let firing = || (0..group.len()).filter(|number| group[*number].0 == "firing");

    for old in firing().filter(|number| known[*number] && named.contains(number)) {
        for new in firing().filter(|number| !known[*number]) {
            let shares_list = !template.is_split_by_severity || group[old] == group[new];
            assert!(!shares_list || named.contains(&new), "db-{old} has displaced db-{new}: {text}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_mention_of_its_owner_does_not_name_an_alert() {
    let group = [("resolved", "major"), ("firing", "major")];
    let settings = "message: '{{ range .Alerts }}@{{ .Labels.owner }} {{ .Annotations.text }}{{ end }}'";
    judge(&sent("pushover", settings, &notification(&group, 250)).await, &group);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_firing_alert_is_named_and_none_stands_under_another_heading(
        template in templates(),
        group in groups(),
        words in select(vec![12, 30, 60, 250]),
        service in select(vec!["pushover", "pushover", "wechat", "discord", "telegram"]),
        known in prop::collection::vec(prop::bool::weighted(0.8), 48),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        let settings = format!("message: '{}'", template.source());
        let notification = Notification { known, ..notification(&group, words) };
        let text = runtime.block_on(sent(service, &settings, &notification));

        judge(&text, &group);
        judge_order(&text, &template, &group, &notification.known);
        prop_assert!(text.contains(template.ending.1), "{text}");
    }
}

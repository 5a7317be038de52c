//! A property test of alert names: every list shows each alert's host and affected object, and no two alerts look the
//! same.

use std::collections::BTreeMap;

use proptest::{collection::btree_set, option, prelude::*, sample::select};
use serde_json::json;

use super::{list::texts, *};
use crate::web::api::testing::api;

type Alert = BTreeMap<&'static str, &'static str>;

const SUMMARIES: [&str; 4] = ["It is broken", "HOST is broken", "THING is broken", "THING on HOST is broken"];
const DESCRIPTIONS: [&str; 4] = ["", "Call us.", "Look at HOST.", "Bad LABELS = map[instance:HOST]"];

fn alert() -> impl Strategy<Value = Alert> {
    let one =
        |name: &'static str, values: &[&'static str]| select(values.to_vec()).prop_map(move |value| (name, value));
    let thing = prop_oneof![one("mountpoint", &["/boot", "/var/lib/postgresql/16/main"]), one("service", &["nginx"])];
    let always = (one("alertname", &["Alpha", "Beta"]), one("instance", &["db-01:9100", "10.0.0.7:9100"]), thing);
    let others = ["device", "team", "job", "uid", "zone"].map(|name| option::weighted(0.2, one(name, &["x", "nginx"])));

    (always, others)
        .prop_map(|(always, others)| <[_; 3]>::from(always).into_iter().chain(others.into_iter().flatten()).collect())
}

fn thing(alert: &Alert) -> &'static str {
    alert.get("mountpoint").or(alert.get("service")).unwrap()
}

fn filled(text: &str, alert: &Alert) -> String {
    text.replace("HOST", alert["instance"]).replace("THING", thing(alert))
}

async fn check(alerts: &BTreeSet<Alert>, summary: &str, description: &str) {
    let config = "route: {receiver: r, group_by: ['...']}\nreceivers: [{name: r}]";
    let browser = Browser::of(api(config), &WebOptions::default(), "");
    for alert in alerts {
        let annotations = json!({"summary": filled(summary, alert), "description": filled(description, alert)});
        browser.post_alerts(&json!([{"labels": alert, "annotations": annotations}]).to_string()).await;
    }

    let count_of_more = regex::Regex::new(r"\+\d+").unwrap();
    for (path, from, start, end) in [
        ("/alerts?", "id=\"results\"", "<div class=\"x\">", "<span class=\"time\">"),
        ("/alerts?view=custom&group=&", "<li class=\"a\"", "<div class=\"x\">", "<span class=\"time\">"),
        ("/alerts?view=flat&", "<tbody>", "<td class=\"c-name\">", "<td class=\"c-by\">"),
        ("/silences/new?", "id=\"pl\"", "<li>", "</li>"),
        ("/why?", "<main", "class=\"lnk\">", "</li>"),
    ] {
        let page = browser.page(&format!("{path}filter=alertname%3D~Alpha%7CBeta")).await;
        let list = page.split_once(from).unwrap().1.replace(start, " class=\"entry\">");
        let rows = texts(&count_of_more.replace_all(&list, ""), "entry", end);
        let rows: BTreeSet<String> = rows.into_iter().take(alerts.len()).collect();
        assert_eq!(rows.len(), alerts.len(), "{path}: {rows:#?}");

        for alert in alerts {
            let summary = if path.starts_with("/alerts") { filled(summary, alert) } else { String::new() };
            let wanted = [alert["alertname"], alert["instance"], thing(alert), &summary];
            assert!(
                rows.iter().any(|row| wanted.iter().all(|word| row.contains(word))),
                "{path} {wanted:?}: {rows:#?}"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn no_list_hides_what_tells_its_alerts_apart(
        alerts in btree_set(alert(), 2..=8),
        summary in select(&SUMMARIES[..]),
        description in select(&DESCRIPTIONS[..]),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(check(&alerts, summary, description));
    }
}

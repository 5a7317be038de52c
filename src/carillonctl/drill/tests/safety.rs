use std::path::Path;

use super::{run, seconds};
use crate::{
    carillonctl::drill::{
        record::Timers,
        safety::{Refusal, check},
    },
    config::{self, LoadOptions},
};

const DRILL: &str = "{matchers: [alertname=CarillonDrill], receiver: drill, group_by: [drill, number]}";
const WEBHOOK: &str = "webhook_configs: [{url: 'http://localhost:9099/'}]";

fn checked(text: &str) -> Result<Timers, Refusal> {
    let loaded = config::parse(text, Path::new(""), &LoadOptions::default()).unwrap();
    check(&loaded.config, &run())
}

fn with(routes: &str, drill_receiver: &str, rest: &str) -> Result<Timers, Refusal> {
    checked(&format!(
        "route: {{receiver: pager, routes: [{routes}]}}\n\
         receivers: [{{name: pager, {WEBHOOK}}}, {{name: chat, {WEBHOOK}}}, {{name: nobody}}, {{name: drill, {drill_receiver}}}]\n{rest}"
    ))
}

fn reaches(text: &str) -> Result<Timers, Refusal> {
    Err(Refusal::Receivers(text.to_owned()))
}

#[test]
fn the_route_that_a_refusal_prints_is_accepted() {
    let advice = Refusal::SeveralRoutes.advice("http://localhost:9099/").unwrap();
    let (_, snippet) = advice.split_once("\n\n").unwrap();
    let text = snippet.replace("route:\n", "route:\n  receiver: pager\n") + "\n  - name: pager\n";

    assert_eq!(checked(&text), Ok(Timers { firing: seconds(5), end: seconds(60), repeat: seconds(4 * 3600) }));
}

#[test]
fn each_receiver_that_any_of_the_alerts_would_reach_is_named() {
    let continued = DRILL.replace('}', ", continue: true}");

    assert_eq!(with("", WEBHOOK, ""), reaches(r#"the receiver "pager""#));
    assert_eq!(
        with(&format!("{continued}, {{receiver: chat}}"), WEBHOOK, ""),
        reaches(r#"the receivers "chat", "drill""#)
    );
    assert_eq!(
        with(&format!("{{matchers: [severity!=info], receiver: chat}}, {DRILL}"), WEBHOOK, ""),
        reaches(r#"the receiver "chat""#)
    );
    assert_eq!(
        with(&format!("{{matchers: [number=300], receiver: chat}}, {DRILL}"), WEBHOOK, ""),
        reaches(r#"the receivers "chat", "drill""#)
    );
    assert_eq!(with(&format!("{continued}, {DRILL}"), WEBHOOK, ""), Err(Refusal::SeveralRoutes));
    assert!(with(&format!("{{matchers: [team=db], receiver: chat}}, {continued}"), WEBHOOK, "").is_ok());
}

#[test]
fn the_receiver_needs_exactly_one_webhook_with_send_resolved() {
    let has = |text: &str| Err(Refusal::Integrations(text.to_owned()));

    assert_eq!(with(DRILL, "", ""), has("no integration"));
    assert_eq!(with(DRILL, "pagerduty_configs: [{routing_key: x}]", ""), has("pagerduty[0]"));
    assert_eq!(
        with(DRILL, "webhook_configs: [{url: 'http://a/'}, {url: 'http://b/'}]", ""),
        has("webhook[0], webhook[1]")
    );
    assert_eq!(with(DRILL, "webhook_configs: [{url: 'http://a/', send_resolved: false}]", ""), Err(Refusal::NoEnds));
}

#[test]
fn a_route_that_can_be_muted_is_refused() {
    let muted = DRILL.replace('}', ", mute_time_intervals: [night]}");
    assert_eq!(with(&muted, WEBHOOK, "time_intervals: [{name: night}]"), Err(Refusal::TimeIntervals));
}

#[test]
fn a_rule_is_refused_if_the_alerts_could_inhibit_others_by_it() {
    let rule = |rule: &str| {
        let rules = format!("inhibit_rules: [{{source_matchers: [severity=critical]}}, {{{rule}}}]");
        with(DRILL, WEBHOOK, &rules).map(drop)
    };

    for harmful in [
        "target_matchers: [severity=info]",
        "target_matchers: [alertname!=InfoInhibitor]",
        "target_matchers: [alertname=~InfoInhibitor|Watchdog]",
        "source_matchers: [severity!=info], equal: [instance]",
        "source_matchers: ['alertname=~\"C.*\"']",
        "source_matchers: ['alertname=\"$(NAME)\"']",
    ] {
        assert_eq!(rule(harmful), Err(Refusal::Inhibits(1)), "{harmful}");
    }
    for harmless in [
        "target_matchers: [alertname=InfoInhibitor]",
        "target_match: {alertname: InfoInhibitor}",
        "source_matchers: [severity!=info], equal: [alertname]",
        "source_matchers: [severity!=info, alertname!=CarillonDrill]",
        "source_matchers: ['team=\"$(TEAM)\"']",
    ] {
        assert_eq!(rule(harmless), Ok(()), "{harmless}");
    }
}

#[test]
fn a_hidden_value_is_refused_only_where_it_could_change_the_routing() {
    let hidden = r#"{matchers: ['alertname=~"$(NAMES)"'], receiver: chat}"#;

    assert!(matches!(with(&format!("{hidden}, {DRILL}"), WEBHOOK, ""), Err(Refusal::HiddenMatcher(_))));
    assert!(with(&format!("{DRILL}, {hidden}"), WEBHOOK, "").is_ok());
}

#[test]
fn an_alert_in_a_shared_group_may_wait_for_the_next_flush() {
    let firing = |group_by: &str| with(&DRILL.replace("[drill, number]", group_by), WEBHOOK, "").unwrap().firing;

    assert_eq!(firing("['...']"), seconds(30));
    assert_eq!(firing("[alertname]"), seconds(300));
    assert_eq!(firing("[number]"), seconds(300));
}

#[test]
fn a_route_without_integrations_is_ignored_unless_it_is_final_or_has_notifying_children() {
    let before = |route: &str| with(&format!("{route}, {DRILL}"), WEBHOOK, "time_intervals: [{name: night}]");

    let slow = "{receiver: nobody, continue: true, group_wait: 1h, mute_time_intervals: [night]}";
    assert_eq!(before(slow).unwrap().firing, seconds(30));
    assert_eq!(before("{receiver: nobody}"), reaches(r#"the receiver "nobody""#));
    assert_eq!(
        before("{receiver: nobody, continue: true, routes: [{matchers: [number=7], receiver: chat}]}"),
        reaches(r#"the receivers "chat", "drill""#)
    );

    let hidden = r#"{receiver: nobody, continue: true, routes: [{matchers: ['team!="$(TEAM)"']}]}"#;
    assert!(matches!(before(hidden), Err(Refusal::HiddenMatcher(_))));
}

#[test]
fn the_receiver_may_have_the_name_that_the_operator_gives_it() {
    let named = |name: &str, integration: &str| {
        checked(&format!("route: {{receiver: {name}}}\nreceivers: [{{name: {name}, {integration}}}]")).is_ok()
    };

    assert!(named("monitoring/global/drill", WEBHOOK));
    assert!(!named("monitoring/global/drill", "pagerduty_configs: [{routing_key: x}]"));
    assert!(!named("monitoring/drill/pager", WEBHOOK) && !named("oil/rig/fire-drill", WEBHOOK));
}

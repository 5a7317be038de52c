mod own_status;

use serde_json::json;

use crate::carillonctl::testing::{ctl, example};

/// Runs `diff --exit-code` on `routing.yml` and a copy in which `from` is replaced by `to`.
fn edited(from: &str, to: &str) -> (String, bool) {
    let old = example("routing.yml");
    assert!(old.contains(from), "{from}");
    ctl("diff --exit-code DIR/old DIR/new", &[("old", &old), ("new", &old.replacen(from, to, 1))])
}

#[test]
#[ignore = "long tier"]
fn harmful_edits_fail_and_say_what_is_lost() {
    for (from, to, said) in [
        ("      continue: true\n", "", "no longer sent to database email[0]"),
        (
            "    webhook_configs: [{url: \"http://127.0.0.1:5001/on-call\"}]\n",
            "",
            "no longer sent to on-call webhook[0]",
        ),
        ("info|none", "info|none|warn.*", "no longer sent to database email[0]"),
        ("[team=\"database\"]", "[team=\"database\", env!=\"dev\"]", "no longer sent to database email[0]"),
        (
            "target_matchers: [severity=\"warning\"]",
            "target_matchers: [team=\"database\"]",
            "inhibited by inhibit_rules[0]",
        ),
        ("equal: [alertname, cluster, namespace]", "equal: [alertname]", "inhibited by inhibit_rules[0]"),
        ("[saturday, sunday]", "['sunday:saturday']", "operators is muted all the time"),
        ("[saturday, sunday]", "[friday, saturday, sunday]", "operators is muted for another 13h of the coming week"),
        (
            "group_wait: 10s",
            "group_wait: 10s\n      group_interval: 4h",
            "later alerts of a group reach on-call within 4h",
        ),
        (
            "      repeat_interval: 1m\n",
            "      repeat_interval: 4m\n",
            "the heartbeat to heartbeat is repeated every 4m, not 1m",
        ),
        ("/on-call\"}", "/on-call\", send_resolved: false}", "no longer resolved at on-call webhook[0]"),
        ("/on-call\"}", "/{{ template `gone` }}\"}", "the message to on-call webhook[0] cannot be built"),
        ("group_wait: 10s", "group_wait: 1h", "on-call is notified after 1h, not 10s"),
    ] {
        let (text, passes) = edited(from, to);
        assert!(!passes && text.contains(said), "{to}:\n{text}");
    }
}

#[test]
#[ignore = "long tier"]
fn harmless_edits_pass_and_are_shown() {
    for (from, to, said) in [
        ("# A realistic", "# Another", "0 to the same receivers"),
        ("group_wait: 10s", "group_wait: 20s", "on-call is notified after 20s, not 10s"),
        ("[team=\"database\"]", "[team=~\"database\"]", "the reload notifies database again"),
        ("[nights, weekends]", "[nights]", "operators is no longer muted for another 26h"),
        ("5001/on-call", "5001/hidden", "Other settings of on-call: webhook_configs[0].url\n"),
        ("to: database@", "to: db@", "Other settings of database: email_configs[0].headers.To, email_configs[0].to"),
    ] {
        let (text, passes) = edited(from, to);
        assert!(passes && text.contains(said), "{to}:\n{text}");
    }
}

#[test]
fn given_alerts_are_the_only_ones_and_inhibit_each_other() {
    let old = "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://x/'}]}]\n";
    let new = format!("{old}inhibit_rules: [{{source_matchers: [a=1], target_matchers: [b=2]}}]");
    let files = [
        ("old", old),
        ("new", &new),
        ("alerts", "\u{feff}[{\"labels\": {\"a\": \"1\"}, \"status\": {}}, {\"b\": \"2\"}]"),
    ];

    let (text, passes) = ctl("diff --alerts=DIR/alerts DIR/old DIR/new", &files);
    let expected = "! inhibited by inhibit_rules[0], for example while {a=\"1\"} fires\n    for {b=\"2\"}\n\
                    Compared the alerts of alerts:\n\
                    1 of 2 alert(s) go elsewhere, 0 to the same receivers in other groups or at other times.\n";
    assert_eq!((&*text, passes), (expected, true));
}

const MAIL: &str = "global: {smtp_from: a@example.org, smtp_smarthost: 'mail:25'}\n\
                    route: {receiver: r, group_by: [alertname, owner], group_interval: 5m}\n\
                    receivers: [{name: r, email_configs: [{to: '{{ .CommonLabels.owner }}'}]}]\n";

#[test]
fn wider_groups_may_lose_a_recipient_or_wait_longer() {
    for (old, said) in
        [(MAIL.to_owned(), "r email[0] cannot be built"), (MAIL.replace("5m", "1h"), "reaches r within 1h, not 30s")]
    {
        let (text, passes) =
            ctl("diff --exit-code DIR/old DIR/new", &[("old", &old), ("new", &old.replace(", owner]", "]"))]);
        assert!(!passes && text.contains(said), "{text}");
    }
}

#[test]
fn a_comparison_of_no_alerts_does_not_pass() {
    let (text, passes) = ctl("diff --exit-code --alerts=DIR/none DIR/old DIR/old", &[("old", MAIL), ("none", "[]")]);
    assert!(!passes && text.ends_with("no alert was compared"), "{text}");
}

#[test]
fn one_change_for_many_receivers_takes_few_and_short_lines() {
    let each = |line: &str| (0..60).map(|n| line.replace('#', &n.to_string())).collect::<Vec<_>>().join(", ");
    let routes = each("{matchers: [team=t#], receiver: r#}");
    let receivers = each("{name: r#, webhook_configs: [{url: 'http://x/'}]}");
    let old = format!("route: {{receiver: r0, group_interval: 5m, routes: [{routes}]}}\nreceivers: [{receivers}]");

    let (text, _) = ctl("diff DIR/old DIR/new", &[("old", &old), ("new", &old.replace("5m", "1h"))]);
    assert!(
        text.contains("and 56 more") && text.lines().count() == 4 && text.lines().all(|line| line.len() <= 100),
        "{text}"
    );
}

fn with_routes(routes: &str) -> String {
    let hooks = ["pager", "chat"]
        .map(|name| format!("{{name: {name}, webhook_configs: [{{url: 'http://x/{}'}}]}}", name.len()));
    format!("route: {{receiver: nobody, routes: [{routes}]}}\nreceivers: [{{name: nobody}}, {}]", hooks.join(", "))
}

#[test]
#[ignore = "long tier"]
fn a_changed_expression_fails_unless_it_matches_the_same() {
    for (old, new, said) in [
        ("db-[0-9]+", "db-[0-9]", Some("db-00")),
        ("prod-.+", "prod-[a-z0-9]+", Some("prod--")),
        ("(?i)critical", "critical", Some("criticaL")),
        ("[a-z]{1,40}", "[a-z]{1,39}", Some("aaaaaaaa")),
        ("[^ä]+", "[^äö]+", Some("ö")),
        ("[ab]*a[ab]{20}", "[ab]*a[ab]{19}[ba]", Some("cannot compare")),
        ("db-[0-9]+", "db-[0-9][0-9]*", None),
    ] {
        let [old, new] =
            [old, new].map(|pattern| with_routes(&format!("{{matchers: ['a=~\"{pattern}\"'], receiver: pager}}")));
        let (text, passes) = ctl("diff --exit-code DIR/old DIR/new", &[("old", &old), ("new", &new)]);
        assert!(passes == said.is_none() && text.contains(said.unwrap_or_default()), "{new}\n{text}");
    }
}

#[test]
fn new_names_and_rarer_reminders_pass_but_a_new_name_for_another_place_does_not() {
    let old = with_routes(
        "{matchers: [team=db], receiver: chat, repeat_interval: 5m}, {matchers: [alertname=Up], receiver: pager, repeat_interval: 1m, group_interval: 60s}",
    );

    for (new, wanted) in [
        (old.replace("chat", "talk"), true),
        (old.replace("nobody", "blackhole"), true),
        (old.replace("5m", "4h"), true),
        (old.replace("1m", "4h"), false),
        (old.replace("chat", "talk").replace("x/4", "y/4"), false),
    ] {
        let (text, passes) = ctl("diff --exit-code DIR/old DIR/new", &[("old", &old), ("new", &new)]);
        assert_eq!(passes, wanted, "{new}\n{text}");
    }
}

#[test]
fn fail_on_passes_a_new_team_unless_it_takes_a_page() {
    let page = "{matchers: [severity=page], receiver: pager}";
    let team = "{matchers: [team=new], receiver: chat}";
    let rest = "{matchers: [team=old], receiver: chat}";
    let never = "\ntime_intervals: [{name: always, time_intervals: [{weekdays: ['sunday:saturday']}]}]";
    let old = with_routes(&format!("{page}, {rest}"));

    for (new, first, wanted) in [
        (with_routes(&format!("{page}, {team}, {rest}")), "+ ", true),
        (with_routes(&format!("{team}, {page}, {rest}")), "! loses its pager: pager", false),
        (with_routes(page), "! reaches nobody; it went to chat", false),
        (
            old.replace("receiver: pager", "receiver: pager, mute_time_intervals: [always]") + never,
            "! reaches nobody",
            false,
        ),
    ] {
        let (text, passes) = ctl("diff --fail-on=nobody,pager DIR/old DIR/new", &[("old", &old), ("new", &new)]);
        assert!(passes == wanted && text.starts_with(first), "{new}\n{text}");
    }
}

#[test]
fn a_route_or_rule_for_alerts_that_lack_labels_is_compared() {
    for matchers in [r#"['alertname=""']"#, r#"['alertname!~".+"', 'example=""']"#] {
        let old = with_routes(&format!("{{matchers: {matchers}, receiver: pager}}"));
        let inhibited =
            format!("{old}\ninhibit_rules: [{{source_matchers: [alertname=Down], target_matchers: {matchers}}}]");

        for (new, said) in
            [(old.replace("receiver: pager", "receiver: chat"), "loses its pager"), (inhibited, "inhibited")]
        {
            let (text, passes) = ctl("diff --exit-code DIR/old DIR/new", &[("old", &old), ("new", &new)]);
            assert!(!passes && text.contains(said), "{new}\n{text}");
        }
    }
}

const RECIPE: &str = "--fail-on=nobody,pager";

fn diff(flags: &str, old: &str, new: &str) -> (String, bool) {
    assert_ne!(old, new);
    ctl(&format!("diff {flags} DIR/old DIR/new"), &[("old", old), ("new", new)])
}

/// Returns a configuration in which a chat gets all alerts. Each of `pages` is the receiver and further keys of a route
/// for critical alerts.
fn paging(pages: &[&str]) -> String {
    let routes =
        pages.iter().map(|keys| format!("{{matchers: [severity=critical], continue: true, receiver: {keys}}}, "));
    format!(
        "route: {{receiver: room, routes: [{}{{receiver: room}}]}}\nreceivers:\n\
         - {{name: room, slack_configs: [{{api_url: 'http://x/', channel: a}}]}}\n\
         - {{name: duty, pagerduty_configs: [{{routing_key: a}}]}}\n\
         - {{name: second, pagerduty_configs: [{{routing_key: b}}]}}\n\
         time_intervals: [{{name: sunday, time_intervals: [{{weekdays: [sunday]}}]}}]",
        String::from_iter(routes)
    )
}

#[test]
fn fail_on_pager_fails_if_the_quickest_pager_is_gone_or_late() {
    let weekdays = "duty, mute_time_intervals: [sunday]";
    let sundays = "second, active_time_intervals: [sunday]";
    let cases: [(&[&str], &[&str], &str); 8] = [
        (&["duty", "second, group_wait: 15m"], &["second, group_wait: 15m"], "loses its pager: duty"),
        (&["duty", "second, group_wait: 5m"], &["second, group_wait: 5m"], "loses its pager: duty"),
        (&["duty", "duty, group_wait: 15m"], &["duty, group_wait: 15m"], "quickest pager is notified after 15m"),
        (&["duty"], &["duty, group_wait: 631s"], "quickest pager is notified after 10m31s, not 30s"),
        (&["duty"], &["second, group_wait: 1h"], "quickest pager is notified after 1h"),
        (&["duty"], &["duty, group_interval: 1h"], "reach its quickest pager within 1h"),
        (&["duty"], &[weekdays], "quickest pager is muted for another 24h"),
        (&[weekdays, sundays], &[weekdays], "loses its pager: second"),
    ];

    for (old, new, said) in cases {
        let (text, passes) = diff(RECIPE, &paging(old), &paging(new));
        assert!(!passes && text.contains(said), "{old:?} to {new:?}:\n{text}");
    }
}

#[test]
fn fail_on_pager_passes_if_a_pager_gets_the_alert_in_time() {
    let cases: [(&[&str], &[&str]); 7] = [
        (&["duty"], &["duty, group_wait: 630s"]),
        (&["duty"], &["second, group_wait: 1m"]),
        (&["duty", "second"], &["second"]),
        (&["duty", "second, group_wait: 15m"], &["duty"]),
        (&["duty", "second, group_wait: 15m"], &["second"]),
        (&["duty"], &["duty, mute_time_intervals: [sunday]", "second, active_time_intervals: [sunday]"]),
        (&[], &["duty, group_wait: 1h"]),
    ];

    for (old, new) in cases {
        let (text, passes) = diff(RECIPE, &paging(old), &paging(new));
        assert!(passes && text.contains("Pagers: duty, second\n"), "{old:?} to {new:?}:\n{text}");
    }
}

#[test]
fn fail_on_pager_fails_for_the_manuals_typo_in_the_shipped_escalation() {
    let old = example("escalation.yml");
    let (text, passes) = diff(RECIPE, &old, &old.replacen("=\"critical", "=\"critcal", 1));
    assert!(!passes && text.starts_with("! loses its pager: on-call\n"), "{text}");
}

const SLACK: &str = "slack_configs: [{api_url: 'http://x/', channel: a}]";
const HOOK: &str = "webhook_configs: [{url: 'http://x/'}]";

fn only_receiver(name: &str, lists: &str) -> String {
    format!("route: {{receiver: {name}}}\nreceivers: [{{name: {name}, {lists}}}]")
}

#[test]
fn the_pagers_are_named_and_a_chat_is_one_only_if_it_is_chosen() {
    let asks = "Pagers: none is known; name yours with --add-pager";

    for (name, lists, flags, said, wanted) in [
        ("on-call", HOOK, RECIPE, "Pagers: on-call", true),
        ("on-call", SLACK, RECIPE, asks, true),
        ("oncall-slack", HOOK, RECIPE, asks, true),
        ("duty", HOOK, RECIPE, asks, true),
        ("duty", SLACK, "--pager=duty", "Pagers: duty", true),
        ("duty", HOOK, "--pager=dty", "--pager must match", false),
        ("duty", "", "--pager=duty", "--pager must match", false),
        ("duty", HOOK, "--add-pager=duty", "Pagers: duty", true),
        ("on-call", HOOK, "--add-pager=dty", "--add-pager=dty must match", false),
        ("duty", HOOK, "--add-pager=duty --add-pager=gone", "--add-pager=gone must match", false),
    ] {
        let old = only_receiver(name, lists);
        let (text, passes) = diff(flags, &old, &format!("{old}\n"));
        assert!(passes == wanted && text.starts_with(said), "{old}\n{text}");
    }
}

#[test]
fn a_pager_may_lose_its_chat_or_its_name_but_not_its_webhook() {
    let old = only_receiver("on-call", &format!("{HOOK}, {SLACK}"));

    for flags in [RECIPE, "--fail-on=pager --pager=on-call"] {
        for (name, lists, wanted) in [("on-call", HOOK, true), ("duty", HOOK, true), ("on-call", SLACK, false)] {
            let (text, passes) = diff(flags, &old, &only_receiver(name, lists));
            assert_eq!(passes, wanted, "{flags} {name} {lists}\n{text}");
        }
    }
}

#[test]
fn a_renamed_pager_stays_guarded_with_add_pager_and_is_named_as_left_out_with_pager() {
    let first = paging(&["duty"]);
    let renamed = first.replace("duty,", "sre,").replace("duty}", "sre}");
    let mistyped = renamed.replace("critical", "critcal");

    let adding = format!("{RECIPE} --add-pager=duty|second");
    let (text, passes) = diff(&adding, &first, &renamed);
    assert!(passes, "{text}");
    let (text, passes) = diff(&adding, &renamed, &mistyped);
    assert!(!passes && text.contains("loses its pager: sre") && !text.contains("Left out"), "{text}");

    let replacing = format!("{RECIPE} --pager=duty|second");
    let (text, passes) = diff(&replacing, &first, &renamed);
    assert!(passes && !text.contains("Left out"), "{text}");
    let (text, passes) = diff(&replacing, &renamed, &mistyped);
    assert!(passes && text.contains("Pagers: second\nLeft out by --pager: sre."), "{text}");
    let (text, _) = diff(&format!("{replacing} -o json"), &renamed, &mistyped);
    assert!(text.contains(r#""pagersLeftOut":["sre"]"#), "{text}");

    let (text, passes) = diff(&format!("{replacing} --add-pager=sre"), &renamed, &mistyped);
    assert!(!passes && text.contains("Pagers: second, sre\nCompared"), "{text}");
}

#[test]
fn a_receiver_may_replace_one_of_its_two_pagers_but_not_just_lose_it() {
    let old = with_hooks(&["on-call db ab"]);
    let with = |list: &str| {
        let mut config: serde_json::Value = with_hooks(&["on-call db b"]).parse().unwrap();
        config["receivers"][1][list] = match list {
            "slack_configs" => json!([{ "api_url": "http://x/", "channel": "a" }]),
            _ => json!([{ "routing_key": "a" }]),
        };
        config.to_string()
    };

    for (new, wanted) in [
        (with_hooks(&["on-call db b"]), false),
        (with_hooks(&["sre db b"]), false),
        (with_hooks(&["on-call db bb"]), false),
        (with_hooks(&["on-call db Bb"]), false),
        (with_hooks(&["sms db bb"]), false),
        (with_hooks(&["on-call db b", "sms web a"]), false),
        (with("slack_configs"), false),
        (with("pagerduty_configs"), true),
        (with_hooks(&["on-call db ba"]), true),
        (with_hooks(&["on-call db bc"]), true),
        (with_hooks(&["on-call db abc"]), true),
        (with_hooks(&["on-call db b", "sms db a"]), true),
    ] {
        let (text, passes) = diff(RECIPE, &old, &new);
        let is_named = text.contains("! loses its pager: on-call webhook[0]\n");
        assert_eq!((passes, is_named), (wanted, !wanted), "{new}\n{text}");
    }

    let (text, passes) = diff(RECIPE, &with_hooks(&["tickets db ab"]), &with_hooks(&["tickets db b"]));
    assert!(passes, "{text}");
}

#[test]
fn two_addresses_that_become_one_are_a_loss() {
    let hooks = |letters: &str| with_hooks(&[&format!("on-call db {letters}")]);

    for (old, new, wanted) in [
        ("ab", "aa", false),
        ("ab", "cc", false),
        ("abc", "abb", false),
        ("ab", "ac", true),
        ("ab", "aac", true),
        ("ab", "aab", true),
        ("aa", "cc", true),
        ("aa", "ab", true),
    ] {
        for flags in [RECIPE, "--exit-code"] {
            let (text, passes) = diff(flags, &hooks(old), &hooks(new));
            assert_eq!(passes, wanted, "{old} to {new} with {flags}:\n{text}");
        }
    }

    let with_timeout = hooks("aa").replacen(r#""url""#, r#""timeout":"5s","url""#, 1);
    let (text, passes) = diff(RECIPE, &hooks("ab"), &with_timeout);
    assert!(!passes && text.contains("webhook[0], at the same address as on-call webhook[1]"), "{text}");
}

/// Returns a configuration that routes the matchers `paged` to a pager. Each of `rules` is an inhibition rule, written
/// as `SOURCE > TARGET > EQUAL`.
fn inhibiting(paged: &str, rules: &[&str]) -> String {
    let rule = |text: &&str| {
        let [source, target, equal] = Vec::from_iter(text.split('>'))[..] else { panic!("{text}") };
        format!("{{source_matchers: [{source}], target_matchers: [{target}], equal: [{equal}]}}")
    };

    let routes = with_routes(&format!("{{matchers: [{paged}], receiver: pager}}, {{receiver: chat}}"));
    format!("{routes}\ninhibit_rules: [{}]", Vec::from_iter(rules.iter().map(rule)).join(", "))
}

const CRITICAL: &str = "severity=critical";
const USUAL_RULE: &str = "severity=critical > severity=warning > alertname";
const NODE_RULE: &str = "alertname=NodeDown > severity=critical > cluster, node";
const INFO_RULE: &str = "alertname=InfoInhibitor > severity=info > namespace";

#[test]
fn fail_on_pager_fails_if_an_alert_with_a_pager_is_newly_inhibited() {
    let in_production = "alertname=Down, cluster=~prod-.+ > job=web, cluster=~prod-.+ >";
    let cases: [(&str, &[&str], &[&str]); 12] = [
        (CRITICAL, &[INFO_RULE], &["alertname=InfoInhibitor > >", "> severity=info > namespace"]),
        (CRITICAL, &[INFO_RULE], &["alertname=InfoInhibitor > > namespace"]),
        (CRITICAL, &[NODE_RULE], &["alertname=NodeDown > severity=critical >"]),
        (CRITICAL, &[NODE_RULE], &["alertname=NodeDown > severity=critical > cluster, nod"]),
        (CRITICAL, &[NODE_RULE], &["alertname=~Node.* > severity=critical > cluster, node"]),
        (CRITICAL, &[NODE_RULE], &["> severity=critical > cluster, node"]),
        (CRITICAL, &[USUAL_RULE], &["severity=warning > severity=critical > alertname"]),
        (CRITICAL, &[USUAL_RULE], &[USUAL_RULE, "alertname=Watchdog > severity=critical >"]),
        ("severity=~critical|warning", &[], &[USUAL_RULE]),
        ("team=db", &[], &[USUAL_RULE]),
        // The two alerts differ only in values that no matcher tells apart.
        (CRITICAL, &[&format!("{in_production} cluster")], &[in_production]),
        // Two alerts that both match both sides spare each other, until one side is narrowed.
        (CRITICAL, &["team=db > team=db >"], &["team=db, env=prod > team=db >"]),
    ];

    for (paged, old, new) in cases {
        let (text, passes) = diff(RECIPE, &inhibiting(paged, old), &inhibiting(paged, new));
        assert!(!passes && text.starts_with("! loses its pager: pager (inhibited by"), "{old:?} to {new:?}:\n{text}");
    }
}

#[test]
fn a_surprising_inhibition_is_explained_and_passes_once_the_alert_is_excluded() {
    let run = |paged: &str, old: &[&str], new: &[&str]| {
        let (text, passes) = diff(RECIPE, &inhibiting(paged, old), &inhibiting(paged, new));
        (Vec::from_iter(text.split_whitespace()).join(" "), passes)
    };

    let narrower = "alertname=NodeDown, env=prod > severity=critical > cluster, node";
    let further = "alertname=NodeDown > severity=critical, team=db > cluster, node";
    let cases: [(&[&str], &str); 2] = [
        (&[narrower], r#"{alertname="NodeDown", env="prod", severity="critical"}"#),
        (&[NODE_RULE, further], r#"{alertname="NodeDown", severity="critical"}"#),
    ];
    for (new, source) in cases {
        let (text, passes) = run(CRITICAL, &[NODE_RULE], new);
        let said = format!("{source} now inhibits it. The old inhibit_rules[0] spared it, because both");
        assert!(!passes && text.contains(&said), "{text}");
    }
    let (text, passes) = run(CRITICAL, &[NODE_RULE], &[&narrower.replace("critical", "critical, alertname!=NodeDown")]);
    assert!(passes, "{text}");

    let watchdog = "alertname=Watchdog";
    let (text, passes) = run(watchdog, &[], &[USUAL_RULE]);
    let said = r#"It reached a pager by route.routes[0] {alertname="Watchdog"}. If no such alert exists, narrow"#;
    assert!(!passes && text.contains(said) && !text.contains("spared"), "{text}");
    assert!(text.contains(r#"severity="warning", or compare your real alerts with --alerts FILE"#), "{text}");
    let (text, passes) = run(watchdog, &[], &[&USUAL_RULE.replace("warning", "warning, alertname!=Watchdog")]);
    assert!(passes, "{text}");
}

#[test]
fn fail_on_pager_passes_an_inhibition_that_keeps_no_alert_from_a_pager() {
    let halves = ["alertname=NodeDown > env=prod >", "alertname=NodeDown > env!=prod >"];
    let cases: [(&[&str], &[&str]); 9] = [
        (&[NODE_RULE], &[NODE_RULE, USUAL_RULE]),
        (&[NODE_RULE, USUAL_RULE], &[USUAL_RULE, NODE_RULE]),
        (&[NODE_RULE], &["alertname=~NodeDown > severity=~(critical) > node, cluster"]),
        (&[NODE_RULE], &["alertname=NodeDown > severity=critical > cluster, node, zone"]),
        (&["severity=fatal > severity=critical >"], &["severity=fatal, team=db > severity=critical, env=dev >"]),
        (&[NODE_RULE], &[]),
        (&[INFO_RULE], &["alertname=InfoInhibitor > severity=~info|debug >"]),
        (&[USUAL_RULE], &["severity=critical > > alertname"]),
        (&halves, &["alertname=NodeDown > alertname!=NodeDown >"]),
    ];

    for (old, new) in cases {
        let (text, passes) = diff(RECIPE, &inhibiting(CRITICAL, old), &inhibiting(CRITICAL, new));
        assert!(passes, "{old:?} to {new:?}:\n{text}");
    }

    let old = inhibiting(CRITICAL, &[NODE_RULE]);
    let (text, passes) = diff(RECIPE, &old, &inhibiting("severity=~critical|page", &[NODE_RULE]));
    assert!(passes, "{text}");
}

#[test]
fn a_new_inhibition_is_worse_with_or_without_a_pager() {
    for rule in [USUAL_RULE, NODE_RULE] {
        let (text, passes) = diff("--fail-on=worse", &inhibiting(CRITICAL, &[]), &inhibiting(CRITICAL, &[rule]));
        assert!(!passes && text.contains("! inhibited by inhibit_rules[0]"), "{rule}:\n{text}");
    }
}

/// Returns a configuration with these `receivers`, each written as `NAME TEAM HOOKS`. Each letter of `HOOKS` is a
/// webhook, and a capital letter means `send_resolved: false`.
fn with_hooks(receivers: &[&str]) -> String {
    let hook = |letter: char| json!({ "url": format!("http://x/{}", letter.to_lowercase()), "send_resolved": letter.is_lowercase() });

    let mut routes = Vec::new();
    let mut all = vec![json!({ "name": "nobody" })];
    for receiver in receivers {
        let [name, team, hooks] = Vec::from_iter(receiver.split(' '))[..] else { panic!("{receiver}") };
        routes.push(json!({ "receiver": name, "match_re": { "team": team }, "continue": true }));
        all.push(json!({ "name": name, "webhook_configs": Vec::from_iter(hooks.chars().map(hook)) }));
    }
    json!({ "route": { "receiver": "nobody", "routes": routes }, "receivers": all }).to_string()
}

#[test]
fn moving_integrations_with_unchanged_addresses_passes() {
    let one = with_hooks(&["r db|web aB"]);
    let others: [&[&str]; 5] = [
        &["r db|web Ba"],
        &["s db|web Ba"],
        &["r db|web a", "s db|web B"],
        &["r db aB", "s web aB"],
        &["s db aB", "t web Ba"],
    ];

    for other in others.map(with_hooks) {
        for (old, new) in [(&one, &other), (&other, &one)] {
            let (text, passes) = diff("--exit-code", old, new);
            assert!(passes && !text.contains("Other settings"), "{old}\n{new}\n{text}");
        }
    }
}

#[test]
fn a_lost_notification_fails_even_if_integrations_were_moved() {
    let cases: [(&[&str], &[&str], &str); 7] = [
        (&["r db aB"], &["r db B"], "no longer sent to r webhook[0]"),
        (&["r db aB"], &["r db bA"], "no longer resolved at r webhook[1]"),
        (&["r db aB"], &["r db a", "s bd B"], "no longer sent to r webhook[1]"),
        (&["r db aB"], &["r db a", "s db C"], "no longer sent to r webhook[1]"),
        (&["r db|web a"], &["r db a", "s web A"], "no longer resolved at s webhook[0]"),
        (&["r db a", "s web b"], &["r db b", "s web a"], "no longer sent to r webhook[0]"),
        // An address that all receivers have is a dummy.
        (&["r db|web a", "s ops a"], &["r db a", "s ops a", "t web a"], "no longer sent to r webhook[0]"),
    ];

    for (old, new, said) in cases {
        let (text, passes) = diff("--exit-code", &with_hooks(old), &with_hooks(new));
        assert!(!passes && text.contains(said), "{old:?} to {new:?}:\n{text}");
    }
}

#[test]
fn an_address_with_the_receivers_name_or_a_variable_is_not_paired_across_receivers() {
    for path in ["{{ .Receiver }}", "$(PATH)"] {
        let files = [with_hooks(&["r db|web a"]), with_hooks(&["r db a", "s web a"])];
        let [old, new] = files.map(|text| text.replace("x/a", &format!("x/{path}")));

        let (text, passes) = diff("--exit-code --config.expand-env", &old, &new);
        assert!(!passes && text.contains("no longer sent to r webhook[0]"), "{path}:\n{text}");
    }
}

#[test]
fn a_longer_group_wait_counts_as_later_and_not_as_rerouted() {
    let old = paging(&["duty"]);
    let new = paging(&["duty, group_wait: 1h"]);

    let (text, passes) = diff("--exit-code", &old, &new);
    assert!(text.contains("0 of 2 alert(s) go elsewhere, 1 to the same"), "{text}");
    assert!(!passes && text.ends_with("1 alert(s) are notified later"), "{text}");

    let (text, _) = diff("-o json", &old, &new);
    assert!(text.contains(r#""elsewhere":false"#) && text.contains(r#""worse":true"#), "{text}");
}

#[test]
fn only_fail_on_passes_a_mended_file_and_says_that_nothing_was_compared() {
    let good = &*paging(&["duty"]);
    let broken = &*paging(&["dty"]);
    let with_variable = &*good.replace("key: a", "key: $(CARILLON_NEVER_SET)");

    for (flags, old, new, wanted) in [
        (RECIPE, broken, good, true),
        (RECIPE, "route: [", good, true),
        ("--fail-on=worse -o json", broken, good, true),
        (RECIPE, good, broken, false),
        (RECIPE, "route: [", broken, false),
        (RECIPE, "", good, false),
        ("--fail-on=pager --config.expand-env", with_variable, good, false),
        ("--fail-on=pager --pager=dty", broken, good, false),
        ("--fail-on=pager --exit-code", broken, good, false),
        ("-o simple", broken, good, false),
    ] {
        let (text, passes) = diff(flags, old, new);
        assert_eq!((passes, text.contains("Nothing was compared")), (wanted, wanted), "{flags}\n{old}\n{text}");
    }
}

#[test]
fn a_route_label_that_changes_for_an_alert_is_named_without_its_value() {
    let old = "route: {receiver: r, labels: {key: hush1, site: x}, routes: [{matchers: [a=db], labels: {key: hush2}}]}\n\
               receivers: [{name: r, pagerduty_configs: [{routing_key: '{{ .RouteLabels.key }}'}]}]\n";
    for (from, to, is_named) in [
        ("hush2", "hush3", true),
        ("a=db", "a=bd", true),
        ("key: hush1, ", "", true),
        ("hush2", "hush2, site: x", false),
    ] {
        let (text, passes) = ctl("diff --exit-code DIR/old DIR/new", &[("old", old), ("new", &old.replace(from, to))]);

        let line = text.lines().find(|line| line.starts_with("Other settings"));
        assert_eq!(line, is_named.then_some("Other settings of r: route.labels.key"), "{text}");
        assert!(!text.contains("hush"), "{text}");
        assert_eq!(passes, !to.is_empty(), "only a missing key fails the check: {text}");
    }
}

use crate::carillonctl::testing::{ctl, example};

/// `routing.yml` against itself with one edit, on derived alerts.
fn edited(from: &str, to: &str) -> (String, bool) {
    let old = example("routing.yml");
    assert!(old.contains(from), "{from}");
    ctl("diff --exit-code DIR/old DIR/new", &[("old", &old), ("new", &old.replacen(from, to, 1))])
}

#[test]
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
    let expected = "! inhibited by inhibit_rules[0], as while {a=\"1\"} fires\n    for {b=\"2\"}\n\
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

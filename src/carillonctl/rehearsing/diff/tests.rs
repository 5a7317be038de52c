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
    let expected = "Alerts  Old  New  Example  \n1       r    r    {b=\"2\"}  \n  \
                    ! inhibited by inhibit_rules[0], as while {a=\"1\"} fires\n\
                    1 of 2 alert(s) go elsewhere, 0 to the same receivers in other groups or at other times.\n";
    assert_eq!((&*text, passes), (expected, true));
}

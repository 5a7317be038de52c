//! What `join` refuses to keep teams apart, and what it says.

use super::*;
use crate::carillonctl::testing::context;

/// Returns the findings about teams that are named `0`, `1` and so on.
fn findings(teams: &[&str]) -> Findings {
    let names = Vec::from_iter((0..teams.len()).map(|number| number.to_string()));
    let mut definitions = Definitions::new();
    let mut files = vec![read(Path::new("main"), MAIN, Role::Main, &mut definitions).unwrap()];
    for (name, text) in names.iter().zip(teams) {
        files.push(read(Path::new(name), text, Role::Team, &mut definitions).unwrap());
    }
    keep_apart(&files, &context())
}

fn of_routes(routes: &[&str]) -> Findings {
    let teams = Vec::from_iter(routes.iter().map(|route| format!("route: {{{route}}}")));
    findings(&Vec::from_iter(teams.iter().map(String::as_str)))
}

#[test]
fn a_route_that_forgets_its_team_is_refused_with_an_alert_and_the_cures() {
    let (text, is_joined) = join(MAIN, &["route: {matchers: [severity=critical]}", "\nroute: {matchers: [team=db]}"]);
    let expected = "a.yml:1: route: takes alerts from the route in b.yml:2, \
                    such as {alertname=\"Example\", severity=\"critical\", team=\"db\"}\n    \
                    add team=\"\" to the matchers in a.yml, or the team's own value of that label. \
                    Or write continue: true in a.yml, or move one of the routes into main.yml";
    assert_eq!((&*text, is_joined), (expected, false));
}

#[test]
fn routes_that_share_an_alert_are_refused_however_they_are_written() {
    for routes in [
        ["", "matchers: [team=db]"],
        ["matchers: [team=db]", "continue: true"],
        ["routes: [{matchers: [team=web], continue: true}]", "matchers: [team=db]"],
        ["match: {team: db}", "match_re: {team: 'd.'}"],
        ["matchers: ['team=~\"db.*\"']", "matchers: ['team=~\".*web\"']"],
        ["matchers: ['team=~\"(?i)DB\"']", "matchers: [team=db]"],
        ["matchers: ['team!=db']", "matchers: ['team!=web']"],
        ["matchers: ['team!=other', 'team!=\"\"']", "matchers: ['team!=another']"],
        ["matchers: ['team=\"\"']", "matchers: ['team=~\"db|\"']"],
        ["<<: {matchers: [team=db]}, receiver: &r rest", "match: {team: &t db}, labels: {a: *t}"],
        ["continue: true, <<: {continue: false}", "matchers: [team=db]"],
        ["matchers: ['env=~\"$(ENV)\"']", "matchers: [team=db]"],
    ] {
        let errors = of_routes(&routes).errors;
        assert!(errors.len() == 1 && errors[0].starts_with("0:1: route: takes alerts from"), "{routes:?}: {errors:?}");
    }
}

#[test]
fn routes_that_exclude_each_other_or_continue_are_joined_without_a_note() {
    for routes in [
        ["matchers: [severity=critical, 'team=\"\"']", "matchers: [team=db]"],
        ["matchers: [severity=critical], continue: yes", "matchers: [team=db]"],
        ["matchers: ['team!~\"db|web\"']", "match_re: {team: db|web}"],
        ["matchers: ['team=~\"[a-z]+-db-.\"']", "matchers: ['team=~\"[a-z]+-web-.\"']"],
        ["matchers: [team=DB], group_wait: $(WAIT)", "matchers: [team=db]"],
    ] {
        let Findings { errors, notes } = of_routes(&routes);
        assert!(errors.is_empty() && notes.is_empty(), "{routes:?}: {errors:?} {notes:?}");
    }

    let main = "route: {receiver: rest, routes: [{}]}\ninhibit_rules: [{source_matchers: [a=1]}]";
    assert!(join(main, &["route: {matchers: [team=db]}"]).1);
}

#[test]
fn a_route_that_takes_the_alerts_of_many_teams_is_named_once() {
    assert_eq!(of_routes(&["", "match: {team: a}", "match: {team: b}", "match: {team: c}"]).errors.len(), 1);
}

#[test]
fn what_cannot_be_decided_is_a_note() {
    let large = "matchers: ['id=~\"[ab]*a[ab]{20}\"']";
    for (routes, why) in [
        ([large, "matchers: ['id=~\"[ab]*b[ab]{20}\"']"], "1:1: route: cannot tell whether this shares alerts with"),
        (["matchers: ['team=\"$(TEAM)\"']", "matchers: [team=db]"], "depends on a variable"),
        (["matchers: ['${MATCHER}']", "matchers: [team=db]"], "depends on a variable"),
    ] {
        let Findings { errors, notes } = of_routes(&routes);
        assert!(errors.is_empty() && notes.len() == 1 && notes[0].contains(why), "{routes:?}: {errors:?} {notes:?}");
    }
}

#[test]
fn a_rule_may_mute_only_alerts_that_no_other_team_gets() {
    let errors = |rule: &str, first: &str| {
        let team = format!("route: {{matchers: ['team=~\"db.*\"']}}\ninhibit_rules:\n- {{{rule}}}");
        findings(&[&format!("route: {{{first}}}"), &team]).errors.concat()
    };
    let web = "matchers: [team=web]";

    for rule in [
        "source_matchers: [alertname=Down], target_matchers: [team=db]",
        "source_matchers: [team=db, severity=critical], target_matchers: [severity=warning], equal: [team]",
        "source_match: {a: b}, target_match_re: {team: 'db-[0-9]+'}",
        "source_matchers: [a=1, a=2]",
    ] {
        assert_eq!(errors(rule, web), "", "{rule}");
    }

    for (rule, first, expected) in [
        ("source_matchers: [team=db], target_matchers: [severity=warning], equal: [dc]", web, "of the route in 0:1"),
        ("source_matchers: [a=1], equal: [team]", web, "add team=~\"db.*\" to target_matchers, or move the rule"),
        ("source_match: {a: b}, target_match_re: {team: 'db|ads'}", web, "outside the route in 1:1, such as {"),
        ("source_match: {a: b}, target_match: {team: db}", "continue: true", "both routes get that alert"),
    ] {
        let text = errors(rule, first);
        assert!(text.starts_with("1:3: inhibit_rules: the rule can mute") && text.contains(expected), "{rule}: {text}");
    }
}

/// Joins `main.yml`, `a.yml` and `b.yml`, of which each names one template file with one of `texts`.
fn with_templates(texts: [&str; 3], dir: &str, flags: &str) -> (String, bool) {
    let list = |name: &str| format!("templates: ['{dir}{name}*.tmpl']\n");
    let parts = [MAIN.to_owned() + &list("main"), list("a"), list("b")];
    let files = [
        ("main.yml", &*parts[0]),
        ("a.yml", &*parts[1]),
        ("b.yml", &*parts[2]),
        ("main.tmpl", texts[0]),
        ("a.tmpl", texts[1]),
        ("b.tmpl", texts[2]),
    ];
    ctl(&format!("config join DIR/main.yml DIR/a.yml DIR/b.yml{flags}"), &files)
}

const ONE: &str = "{{ define \"key\" }}one\n{{ end }}";
const TWO: &str = "\n{{ define \"key\" }}two\n{{ end }}";
const SHIPPED: &str = "{{ define \"slack.default.title\" }}ours{{ end }}";

#[test]
fn a_template_that_would_replace_another_is_refused() {
    for (texts, expected) in [
        (
            ["", ONE, TWO],
            "b.yml:1: templates: b.tmpl:2 defines the template \"key\" otherwise than a.tmpl:1, which a.yml:1",
        ),
        ([ONE, "", TWO], "otherwise than main.tmpl:1, which main.yml:4 names"),
        (["{{ block \"key\" . }}{{ end }}", ONE, ""], "otherwise than main.tmpl:1"),
        (["", ONE, "{{ define \"key\" }}{{ end }}"], "otherwise than a.tmpl:1"),
        (["", ONE, &*format!("\u{feff}{}", ONE.replace('\n', "\r\n"))], "differ only in their line ends"),
        (["", "{{ define \"b.tmpl\" }}one{{ end }}", "two"], "rename the file"),
        (["", SHIPPED, ""], "a.yml:1: templates: a.tmpl:1 redefines the shipped template \"slack.default.title\""),
    ] {
        let (text, is_joined) = with_templates(texts, "", "");
        assert!(!is_joined && text.contains(expected), "{texts:?}: {text}");
    }
}

#[test]
fn equal_templates_and_overrides_in_the_main_file_are_joined() {
    let respelled = "{{/* a copy */}}{{define `key` -}} one\n{{end}}\n";
    for texts in [[ONE, ONE, respelled], [SHIPPED, ONE, ""], [SHIPPED, SHIPPED, ""], ["", ONE, "{{ nonsense"]] {
        let (text, is_joined) = with_templates(texts, "", "");
        assert!(is_joined, "{texts:?}: {text}");
    }
}

#[test]
fn templates_with_the_servers_paths_are_checked_if_their_directory_is_given() {
    assert!(with_templates(["", ONE, TWO], "/absent/", "").1);
    assert!(!with_templates(["", ONE, TWO], "/absent/", " --template.dir=DIR").1);

    let notes = findings(&["templates: [/absent/a.tmpl]"]).notes;
    assert!(notes[0].starts_with("0:1: templates: /absent/a.tmpl matches no file"), "{notes:?}");
}

//! What `join` refuses to keep teams apart, and what it says.

use std::fs;

use super::*;
use crate::carillonctl::testing::context;

/// Returns the findings about teams that are named `0`, `1` and so on.
fn findings(teams: &[&str]) -> Findings {
    findings_with(MAIN, teams, &context())
}

fn findings_with(main: &str, teams: &[&str], context: &Context) -> Findings {
    let names = Vec::from_iter((0..teams.len()).map(|number| number.to_string()));
    let mut definitions = Definitions::new();
    let mut files = vec![read(Path::new("main"), main, Role::Main, &mut definitions).unwrap()];
    for (name, text) in names.iter().zip(teams) {
        files.push(read(Path::new(name), text, Role::Team, &mut definitions).unwrap());
    }
    keep_apart(&files, context)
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

#[test]
fn the_advice_for_two_routes_cuts_off_no_team_by_a_guess() {
    for (routes, advice) in [
        (["matchers: [team=db]", "matchers: [severity=critical]"], "add team=\"\" to the matchers in 1, or the team's"),
        (
            ["matchers: [app=db]", "matchers: [env=prod]"],
            "env=\"\" to the matchers in 0, or app=\"\" to the matchers in 1",
        ),
        (["matchers: [team=db]", "matchers: [team=db, env=prod]"], "add env!=\"prod\" to the matchers in 0, unless"),
        (["match: {a: b}, match_re: {env: p.*}", "matchers: [a=b]"], "add env!~\"p.*\" to the matchers in 1, unless"),
        (["matchers: [team=db]", "matchers: [team=db]"], "change the matchers"),
        (["matcher: [team=a]", "matchers: [team=b]"], "the route in 0:1 has no matchers of its own"),
        (["matchers: [team=a]", "routes: [{matchers: [team=b]}]"], "the route in 1:1 has no matchers of its own"),
    ] {
        let text = of_routes(&routes).errors.concat();
        assert!(text.contains(advice), "{routes:?}: {text}");
    }
}

/// Returns a team's file with a rule that mutes all alerts of its route, which has this `matcher`.
fn muting(matcher: &str) -> String {
    format!(
        "route: {{matchers: ['{matcher}']}}\ninhibit_rules: [{{source_matchers: [a=1], target_matchers: ['{matcher}']}}]"
    )
}

#[test]
fn a_rule_that_mutes_a_shared_alert_is_not_told_to_move_the_other_route() {
    let text =
        findings(&["route: {matchers: [team=web], continue: true}", &muting("severity=warning")]).errors.concat();
    assert!(text.ends_with("Exclude it in target_matchers, or move the rule into main"), "{text}");
}

#[test]
fn a_rule_that_mutes_what_the_main_file_routes_to_somebody_else_gets_a_note() {
    for (route, own, is_noted) in [
        ("matchers: [team=web]", "severity=warning", true),
        ("matchers: [team=web]", "env=prod", true),
        ("matchers: [app=web]", "severity=warning", true),
        ("matchers: [app=db-web]", "app=~db.*", true),
        ("matchers: [team=web], continue: true", "severity=warning", false),
        ("matchers: [team=web]", "team=db", false),
        ("matchers: [severity=critical]", "team=db", false),
        ("matchers: [alertname=Watchdog]", "app=~db.*", false),
        ("", "team=db", false),
    ] {
        let main = format!("route: {{routes: [{{{route}}}]}}");
        let Findings { errors, notes } = findings_with(&main, &[&muting(own)], &context());
        assert!(errors.is_empty() && notes.len() == usize::from(is_noted), "{route}, {own}: {errors:?} {notes:?}");
        assert!(notes.iter().all(|note| note.contains("alerts that the route in main:1 takes")), "{notes:?}");
    }
}

#[test]
fn an_expression_with_a_variable_stays_an_expression() {
    for variable in ["$(ENV)", "${ENV}"] {
        let errors = |teams: [&str; 2]| {
            let teams = teams.map(|team| team.replace('@', variable));
            findings(&[&teams[0], &teams[1]]).errors.concat()
        };
        let route = "route: {matchers: ['ns=~\"@-db-.*\"']}";
        let with_rule = |target: &str| format!("{route}\ninhibit_rules: [{{target_matchers: ['{target}']}}]");

        assert_eq!(errors([&with_rule("ns=\"@-db-1\""), "route: {matchers: ['ns!~\"@-.*\"']}"]), "");
        assert!(errors([route, "route: {match_re: {ns: '@-.*'}}"]).contains("takes alerts from"));

        let text = errors([&with_rule("a=1"), "receivers: []"]);
        assert!(text.contains(&format!("add ns=~\"{variable}-db-.*\" to target_matchers")), "{text}");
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

/// Returns the findings about a main file and two teams with these `lists` of patterns, which are relative to a
/// directory with `files`.
fn of_patterns(lists: [&str; 3], files: &[(&str, &str)]) -> Findings {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    let [main, a, b] = lists.map(|list| {
        let patterns = list.split_whitespace().map(|pattern| format!("'{}'", folder.path().join(pattern).display()));
        format!("templates: [{}]", Vec::from_iter(patterns).join(", "))
    });
    findings_with(&format!("{MAIN}{main}"), &[&a, &b], &context())
}

#[test]
fn a_wildcard_that_finds_a_teams_templates_does_not_hide_them() {
    for (lists, texts, expected) in [
        (["*", "web", ""], ["", SHIPPED], "redefines the shipped template"),
        (["*", "w*", ""], [ONE, TWO], "web:2 defines the template \"key\" otherwise than"),
        (["*", "*", ""], [ONE, TWO], "otherwise than"),
        (["", "*", "*"], [ONE, TWO], "otherwise than"),
        (["", "common web", "common web"], [ONE, TWO], "otherwise than"),
    ] {
        let errors = of_patterns(lists, &[("common", texts[0]), ("web", texts[1])]).errors;
        assert!(errors.len() == 1 && errors[0].contains(expected), "{lists:?}: {errors:?}");
    }
}

#[test]
fn a_part_may_override_its_own_templates_and_share_those_of_the_main_file() {
    for (lists, texts) in [
        (["* web", "web", ""], ["", SHIPPED]),
        (["common", "*", "*"], [SHIPPED, ONE]),
        (["*", "*", "*"], [SHIPPED, ONE]),
        (["", "common web", ""], [ONE, TWO]),
        (["common web", "web", ""], [ONE, TWO]),
    ] {
        let Findings { errors, notes } = of_patterns(lists, &[("common", texts[0]), ("web", texts[1])]);
        assert!(errors.is_empty() && notes.is_empty(), "{lists:?}: {errors:?} {notes:?}");
    }
}

#[test]
fn a_teams_empty_template_replaces_neither_a_shipped_one_nor_that_of_the_main_file() {
    for texts in
        [["", "{{ define \"slack.default.title\" }}{{ end }}", ""], [ONE, "{{ define \"key\" }} {{ end }}", ""]]
    {
        let (text, is_joined) = with_templates(texts, "", "");
        assert!(is_joined, "{texts:?}: {text}");
    }
}

#[test]
fn remarks_in_two_files_of_one_name_are_only_a_note() {
    let Findings { errors, notes } = of_patterns(["", "a/t", "b/t"], &[("a/t", "# Of a"), ("b/t", "# Of b")]);
    assert!(errors.is_empty() && notes.len() == 1 && notes[0].contains("outside of a define"), "{errors:?} {notes:?}");
}

#[test]
fn two_teams_whose_directories_are_led_to_the_same_files_get_a_note() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("t.tmpl"), ONE).unwrap();
    let mut context = context();
    context.globals.template_dirs = vec![folder.path().display().to_string()];

    let notes = findings_with(MAIN, &["templates: [/absent/a/*]", "templates: [/absent/b/*]"], &context).notes;
    assert!(notes.len() == 1 && notes[0].contains("--template.dir=FROM=DIR"), "{notes:?}");
}

//! Where a team's route goes, and which matchers it gets.

use super::*;

const ADS: &str = r#"{include: a.yml, matchers: ['namespace=~"ads(-.*)?"']}"#;
const OTHERS: &str = "include: '*'";
const ALARM: &str = "alertname=NotificationUndelivered";

#[test]
fn each_route_stands_in_its_place_with_the_matchers_of_that_place() {
    let main = main_with(&[ADS, OTHERS, "{matchers: [severity=critical], receiver: pager}"]);
    let folder = Folder::of(&main, &[&team("a", "routes: [{matchers: [env=dev]}]"), &team("b", "match: {team: b}")]);

    let expected = [
        "rest {}",
        r#"a {}/{namespace=~"ads(-.*)?"}"#,
        r#"a {}/{namespace=~"ads(-.*)?"}/{env="dev"}"#,
        r#"b {}/{team="b"}"#,
        r#"pager {}/{severity="critical"}"#,
    ];
    assert_eq!(keys(&folder.config()), expected);

    let notes = folder.notes();
    let note = r#"a.yml:1: route: main.yml:4 adds namespace=~"ads(-.*)?" to the route, and so to its group keys"#;
    assert!(notes.len() == 1 && notes[0].starts_with(note), "{notes:?}");
}

#[test]
fn a_matcher_that_the_route_has_in_any_spelling_changes_no_group_key() {
    for (place, own) in [
        ("'ns=\"a\"'", "matchers: [ns = a]"),
        ("ns=a", "match: {ns: a}"),
        ("'ns=~a.*'", "match_re: {ns: a.*}"),
        ("'ns=~\"^(?:a.*)$\"'", "match_re: {ns: a.*}"),
        ("'{ns=a, env=b}'", "<<: {matchers: [env=b, ns=a]}"),
        ("'ns=~\"$(ENV)-a\"'", "matchers: ['ns=~\"$(ENV)-a\"']"),
        ("'alertname=~\".*\"'", ""),
    ] {
        let placed = Folder::of(&main_with(&[&format!("{{include: a.yml, matchers: [{place}]}}")]), &[&team("a", own)]);
        let whole = placed.parse(&main_with(&[&format!("{{receiver: a, {own}}}")]).replace("name: pager", "name: a"));
        assert_eq!(keys(&placed.config()), keys(&whole), "{own}");
        assert_eq!(placed.notes(), [""; 0]);
    }
}

#[test]
fn no_spelling_of_a_route_gets_around_its_place() {
    let main = main_with(&["{include: a.yml, matchers: ['{ns=a, env=prod}'], continue: true}", "receiver: pager"]);
    for own in [
        "matchers: []",
        "matchers: ~, continue: false",
        "matchers: [], <<: {matchers: [], continue: false}",
        "<<: [{matchers: [ns=a]}, {matchers: [env=prod]}]",
        "<<: {matchers: [ns=a, env=prod]}, matchers: []",
        "matchers: [ns=a, env=prod], <<: {matchers: ~}",
        "<<: {!!binary bWF0Y2hlcnM=: [ns=a]}",
        "matchers: &m [ns=a], routes: [{matchers: *m}]",
        "match_re: {ns: 'a|b'}",
    ] {
        let config = Folder::of(&main, &[&team("a", own)]).config();
        let receivers = ["ns=a env=prod", "ns=b env=prod", "ns=a env=dev"].map(|alert| paged(&config, alert));
        assert_eq!(receivers, ["a,pager", "pager", "pager"], "{own}");
    }
}

#[test]
fn a_file_is_read_once_whoever_names_it_and_however() {
    let places = ["{include: ./t/../a.yml, matchers: [ns=a]}", "{include: a.yml, matchers: [app=a]}"];
    let mut folder = Folder::of(&main_with(&places), &["receivers: [{name: &x a}]\nroute: {receiver: *x}"]);
    folder.put("t/other", "");
    let expected = ["rest {}", "a {}/{ns=\"a\"}", "a {}/{app=\"a\"}"];

    assert_eq!(keys(&folder.config()), expected);
    folder.arguments.clear();
    assert_eq!(keys(&folder.config()), expected);
}

#[test]
fn a_link_does_not_draw_another_teams_route_into_a_place() {
    let folder = Folder::of(&main_with(&["{include: link.yml, matchers: [ns=a]}"]), &["route: {matchers: [team=a]}"]);
    std::os::unix::fs::symlink("a.yml", folder.dir.path().join("link.yml")).unwrap();
    assert!(folder.error().starts_with("a.yml:1: route: the route in link.yml:1 also matches"));
}

#[test]
fn a_merge_key_may_bring_the_places() {
    let main = "route: {<<: {receiver: rest, routes: [{include: a.yml, matchers: [ns=a]}]}}\nreceivers: [{name: rest}]";
    assert_eq!(paged(&Folder::of(main, &[&team("a", "")]).config(), "ns=a"), "a");
}

#[test]
fn variables_stay_as_they_are() {
    let main = main_with(&["{include: a.yml, matchers: ['$(OWNED)', 'env=\"${ENV}\"']}"]);
    let text = joined(&main, &[&team("a", "matchers: ['${OWN}'], continue: $(GO_ON)")]);
    let expected = "continue: $(GO_ON)\n    matchers:\n    - '${OWN}'\n    - '$(OWNED)'\n    - 'env=\"${ENV}\"'\n";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn a_wrong_place_is_refused_with_its_line() {
    for (places, expected) in [
        (&["{include: a.yml, receiver: pager}"][..], "main.yml:4: include: a route with include cannot have the key"),
        (&["{include: a.yml, match: {a: b}}"], "main.yml:4: include: a route with include cannot have the key match"),
        (&["{include: a.yml, matchers: ['a=~(']}"], "main.yml:4: matchers: "),
        (&["{include: a.yml, matchers: a=b}"], "main.yml:4: matchers: cannot unmarshal"),
        (&["{include: a.yml, continue: $(A)}"], "main.yml:4: continue: cannot unmarshal"),
        (&["include: [a.yml]"], "main.yml:4: include: cannot unmarshal"),
        (&["include:"], "main.yml:4: include: \"\" is no file"),
        (&["include: absent.yml"], "main.yml:4: include: absent.yml: No such file"),
        (
            &["include: '*.yml'"],
            "main.yml:4: include: *.yml: No such file or directory (os error 2)\n    a place names",
        ),
        (&["include: main.yml"], "main.yml:4: include: the main file cannot include itself"),
        (&["include: b.yml"], "main.yml:4: include: b.yml has no route"),
        (&["{include: '*', continue: true}"], "main.yml:4: include: the place of all other files cannot"),
        (&[OTHERS, OTHERS], "main.yml:5: include: all other files already have their place in line 4"),
        (&["routes: [{include: a.yml}]"], "main.yml:4: include: only a route directly below"),
    ] {
        let error = Folder::of(&main_with(places), &[&team("a", "match: {team: a}"), "receivers: []"]).error();
        assert!(error.starts_with(expected), "{places:?}: {error}");
    }
}

#[test]
fn a_route_without_matchers_from_the_main_file_needs_a_team_of_its_own() {
    let db = "matchers: [team=db]";
    for (places, own, expected) in [
        (&[][..], "", "does not require team"),
        (&[], "matchers: [severity=critical], continue: true", "does not require team"),
        (&[], "matchers: [team=~db]", "does not require team"),
        (&[], "matchers: [team!=db]", "does not require team"),
        (&[], "routes: [{matchers: [team=db]}]", "does not require team"),
        (&[], "matchers: [team=db], <<: {matchers: []}", "does not require team"),
        (&["include: a.yml"], "matchers: [ns=a]", "does not require team"),
        (&["{include: a.yml, matchers: []}"], "matchers: [ns=a]", "does not require team"),
        (&[], "matchers: [severity=critical, 'team=\"\"']", "names no team"),
        (&[], "match: {team: $(TEAM)}", "has a variable"),
        (&[], "matchers: ['team=\"db${X}\"']", "has a variable"),
        (&[], "matchers: [team=web, env=dev]", "the route in b.yml:1 also matches the team \"web\""),
        (&["{include: b.yml, matchers: [ns=b]}"], "match: {team: web}", "the route in b.yml:1 also"),
        (&["matchers: [team=db]"], db, "the route in main.yml:4 also"),
        (&[OTHERS, "matchers: ['team=~db|ops', env=prod]"], db, "the route in main.yml:5 also"),
    ] {
        let error = Folder::of(&main_with(places), &[&team("a", own), &team("b", "match: {team: web}")]).error();
        let first = error.lines().next().unwrap();
        assert!(first.starts_with("a.yml:1: route: ") && first.contains(expected), "{own}: {error}");
    }
}

#[test]
fn a_team_may_follow_routes_that_copy_its_alerts_or_take_some() {
    for first in [
        "{matchers: [team=db, severity=critical], receiver: pager}",
        "{matchers: [team=db], receiver: pager, continue: true}",
        "{include: b.yml, matchers: ['team=~db|web'], continue: true}",
    ] {
        let other = if first.contains("include") { team("b", "") } else { "receivers: []".to_owned() };
        let folder = Folder::of(&main_with(&[first]), &[&team("a", "matchers: [team=db]"), &other]);
        assert!(paged(&folder.config(), "team=db").ends_with('a'), "{first}");
    }
}

#[test]
fn a_fallback_that_its_alert_cannot_get_to_is_refused() {
    let nested = format!("routes: [{{routes: [{{matchers: [{ALARM}, receiver=a]}}]}}]");
    let own_place = format!("{{include: a.yml, matchers: [{ALARM}, receiver=a]}}");
    for (places, own, obstacle) in [
        (&[][..], &*format!("matchers: [team=a], {nested}"), Some("team=\"a\"")),
        (&[], &format!("matchers: [team=a, {ALARM}]"), Some("team=\"a\"")),
        (&[ADS], &nested, Some("namespace=~")),
        (&["{include: a.yml, matchers: [alertname=~Db.*]}"], &nested, Some("alertname=~")),
        (&[&own_place], "matchers: [team=a]", Some("team=\"a\"")),
        (&[&own_place], "", None),
        (&[ADS, &own_place], &nested, None),
        (&["{include: a.yml, matchers: [receiver=a, env!=dev]}"], &nested, None),
    ] {
        let folder = Folder::of(&main_with(places), &[&team("a", own)]);
        match obstacle {
            Some(obstacle) => assert!(folder.error().contains(&format!("does not match {obstacle}")), "{own}"),
            None => assert_eq!(paged(&folder.config(), &format!("{ALARM} receiver=a undelivered_id=1")), "a"),
        }
    }
}

#[test]
fn check_config_says_to_join_a_main_file_first() {
    let (text, passes) = ctl("check-config -o json DIR/main.yml", &[("main.yml", &main_with(&[ADS]))]);
    assert!(!passes && text.contains("join this file first with carillonctl config join"), "{text}");
}

//! What a team's inhibition rules mute once they are joined.

use super::*;

const PLACES: [&str; 2] = ["{include: a.yml, matchers: [ns=a]}", "{include: a.yml, matchers: [ns=b]}"];

fn with_rule(places: &[&str], route: &str, rule: &str) -> Folder {
    Folder::of(&main_with(places), &[&format!("{}inhibit_rules:\n- {rule}\n", team("a", route))])
}

fn notes_on_rules(folder: &Folder) -> Vec<String> {
    folder.notes().into_iter().filter(|note| note.contains("inhibit_rules")).collect()
}

#[test]
fn a_rule_mutes_only_what_the_route_matches_in_each_of_its_places() {
    for rule in [
        "{source_matchers: [alertname=Down], target_matchers: [severity=low]}",
        "{source_match: {alertname: Down}, target_match_re: {severity: low}, target_matchers: ~}",
        "{source_matchers: [alertname=Down], target_matchers: [], <<: {target_matchers: [severity=low]}}",
    ] {
        let folder = with_rule(&PLACES, "match_re: {env: 'prod|stage'}", rule);
        let config = folder.config();
        let targets =
            ["low ns=a env=prod", "low ns=b env=stage", "low ns=c env=prod", "low ns=a", "high ns=a env=prod"];
        let muted = targets.map(|target| mutes(&config, "alertname=Down", &format!("severity={target}")));
        assert_eq!(muted, [true, true, false, false, false], "{rule}");

        let notes = notes_on_rules(&folder);
        assert!(notes.len() == 1 && notes[0].starts_with("a.yml:4: inhibit_rules: the rule is narrowed"), "{notes:?}");
    }
}

#[test]
fn a_rule_that_keeps_to_its_team_gets_no_note() {
    for rule in [
        "{source_matchers: [alertname=Down], target_matchers: [team=db]}",
        "{source_match: {alertname: Down}, target_match: {team: db}}",
        "{source_matchers: [team=db, alertname=Down], target_matchers: [severity=low], equal: [team]}",
    ] {
        let folder = with_rule(&[], "matchers: [team=db], continue: true", rule);
        assert_eq!(folder.notes(), [""; 0], "{rule}");
        assert!(mutes(&folder.config(), "alertname=Down team=db", "team=db severity=low"), "{rule}");
    }
}

#[test]
fn alerts_that_match_both_sides_do_not_begin_to_mute_each_other() {
    for rule in [
        "{source_matchers: [alertname=Down], equal: [dc]}",
        "{source_matchers: [alertname=Down, severity=high], equal: [dc]}",
        "{source_matchers: [severity=high], target_matchers: [severity=~high|low]}",
    ] {
        let config = with_rule(&PLACES, "", rule).config();
        let source = "alertname=Down severity=high ns=b";
        assert!(!mutes(&config, source, "alertname=Down severity=high ns=a"), "{rule}");
        assert!(mutes(&config, source, "alertname=Slow severity=low ns=a"), "{rule}");
        assert!(!mutes(&config, source, "alertname=Slow severity=low ns=c"), "{rule}");
    }
}

#[test]
fn a_rule_that_muted_nothing_does_not_begin_to() {
    for rule in ["", "equal: [dc]", "{source_matchers: [a=1], target_matchers: [a=1]}"] {
        assert!(!mutes(&with_rule(&PLACES, "", rule).config(), "a=1 ns=c", "a=1 ns=a"), "{rule}");
    }
}

#[test]
fn a_rule_for_one_of_two_places_is_not_copied_for_the_other() {
    let folder = with_rule(&PLACES, "", "{source_matchers: [alertname=Down], target_matchers: [ns=b]}");
    assert_eq!(folder.config().inhibit_rules.len(), 1);
    assert_eq!(notes_on_rules(&folder), [""; 0]);
}

#[test]
fn a_place_that_continues_may_have_no_rules() {
    let places = [PLACES[0], "{include: a.yml, matchers: [severity=high], continue: true}"];
    let error = with_rule(&places, "", "source_matchers: [a=1]").error();
    assert!(error.starts_with("a.yml:4: inhibit_rules: the place in main.yml:5 continues"), "{error}");
}

#[test]
fn a_place_for_the_fallback_does_not_let_an_ordinary_rule_mute_it() {
    let fallback = "{include: a.yml, matchers: [alertname=NotificationUndelivered, receiver=a]}";
    let rule = "{source_matchers: [alertname=Down], target_matchers: ['severity!=critical']}";
    let config = with_rule(&[fallback, PLACES[0]], "", rule).config();

    assert!(mutes(&config, "alertname=Down", "alertname=Slow ns=a"));
    assert!(!mutes(&config, "alertname=Down", "alertname=NotificationUndelivered receiver=a undelivered_id=1"));
}

//! Single trials whose report was once wrong. Times are in seconds.

use std::{ops::Range, sync::Arc};

use carillon::history::shadow::{Comparison, Tally};

use super::{
    judge::judge,
    life::{Damage, Firing, Incident, Kind, Life, Silence, inhibition, labels, plain_config},
    trial,
};
use crate::{
    routing::Matcher,
    scenario::{Ms, SECOND},
};

fn seconds(span: Range<u64>) -> Range<Ms> {
    span.start * SECOND..span.end * SECOND
}

fn incident(kind: Kind, span: Range<u64>) -> Vec<Incident> {
    vec![Incident { kind, span: seconds(span) }]
}

/// Critical alerts, with a `group_wait` of 2 s and a `group_interval` of a minute.
fn life(firings: &[(&str, Range<u64>)]) -> Life {
    let mut life = Life::empty(plain_config(2 * SECOND, 60 * SECOND), 300 * SECOND);
    for (name, span) in firings {
        life.firings.push(Firing { labels: labels(name, "critical", 0), span: seconds(span.clone()) });
    }
    life
}

fn report(life: &Life) -> Comparison {
    trial::play(life, "").report
}

fn has_gap(report: &Comparison, text: &str) -> bool {
    report.gaps.iter().any(|gap| gap.contains(text))
}

#[test]
fn a_lost_page_is_missed_although_it_ends_or_is_silenced_within_group_interval() {
    for (damage, reason) in [
        (Damage::Typo, "does not route"),
        (Damage::LostIntegration, "no such integration"),
        (Damage::AlwaysMuted, "time interval"),
        (Damage::Inhibited, "inhibited"),
        (Damage::LongerWait(50 * SECOND), "group_wait"),
    ] {
        let mut life = Life { damage: Some(damage), ..life(&[("Brief", 21..45), ("Handled", 21..200)]) };
        life.firings.push(Firing { labels: labels("Watchdog", "none", 0), span: seconds(0..999) });
        let matcher = Matcher::equal("alertname", "Handled");
        life.silences.push(Silence { matcher, span: seconds(40..998), is_ended: false });

        let report = report(&life);
        assert_eq!(report.receivers[1].counts(), [0, 2, 0, 0, 0, 0], "{report:?}");
        assert!(report.differences.iter().all(|it| it.reason.as_ref().unwrap().contains(reason)), "{report:?}");
    }
}

#[test]
fn the_first_page_of_a_group_is_allowed_only_group_wait() {
    let life = Life { damage: Some(Damage::LongerWait(20 * SECOND)), ..life(&[("Down", 21..999)]) };
    assert_eq!(
        report(&life).headline(),
        "Pages: 1 the same, 1 different, 0 not compared. Of Alertmanager's compared pages, Carillon would have missed \
         0 of 2, and sent 1 late. The two configurations differ in their routes."
    );
}

#[test]
fn a_pause_that_only_one_programs_flush_sees_is_listed_but_not_missed() {
    let mut life = Life { shadow_from: 30 * SECOND, ..life(&[("Old", 0..999), ("Flap", 41..101), ("Flap", 131..999)]) };
    life.config.route.routes[0].group_interval = 4 * SECOND;
    life.config.route.routes[1].group_by = vec!["severity".to_owned()];

    let report = report(&life);
    assert!(report.differences.is_empty(), "{report:?}");
    assert!(report.uncompared[0].reason.as_ref().unwrap().contains("fired again"), "{report:?}");
}

#[test]
fn an_inhibition_that_may_be_stale_after_a_restart_is_a_gap() {
    let mut life =
        Life { alertmanager: incident(Kind::Stop, 27..28), ..life(&[("Errors", 61..121), ("Later", 201..999)]) };
    life.firings.push(Firing { labels: labels("SiteDown", "none", 0), span: seconds(5..33) });
    life.config.inhibit.push(inhibition("SiteDown", "critical"));

    let report = report(&life);
    assert_eq!(report.receivers[1].counts(), [1, 0, 0, 0, 0, 1], "{report:?}");
    assert!(has_gap(&report, "stale"), "{report:?}");
}

#[test]
fn a_reminder_is_no_page_after_both_have_restarted() {
    let restart = incident(Kind::Stop, 27..30);
    let mut life = Life { alertmanager: restart.clone(), shadow: restart, ..life(&[("Down", 5..999)]) };
    life.config.route.routes[0].repeat_interval = 100 * SECOND;

    assert_eq!(report(&life).receivers[1].counts(), [1, 0, 0, 0, 0, 0]);
}

#[test]
fn a_page_after_an_end_that_fell_into_an_outage_is_no_reminder() {
    let mut life = life(&[("Down", 5..41), ("Down", 161..201)]);
    life.alertmanager = incident(Kind::Stop, 27..130);
    life.config.route.routes[0].repeat_interval = 100 * SECOND;

    assert_eq!(report(&life).receivers[1].counts(), [1, 0, 0, 0, 0, 1]);
}

#[test]
fn a_stall_is_a_gap_whose_pages_are_listed() {
    let life = Life { shadow: incident(Kind::Stall, 11..150), ..life(&[("Lasting", 21..999), ("Over", 111..131)]) };

    let report = report(&life);
    assert!(report.differences.is_empty() && has_gap(&report, "stood still"), "{report:?}");
    assert_eq!(report.uncompared.len(), 4, "{report:?}");
    assert!(report.uncompared[0].unseen.as_ref().unwrap().contains("Over"), "{report:?}");
}

#[test]
fn a_reload_of_alertmanager_alone_is_in_the_headline_and_its_differences_count() {
    let mut life = life(&[("Lag", 21..51)]);
    let mut edited = life.config.clone();
    edited.route.routes[1].receiver = "team".to_owned();
    let reload = Kind::Reload(Some(Arc::new(edited)));

    life.alertmanager = incident(reload.clone(), 11..11);
    let headline = report(&life).headline();
    assert!(headline.ends_with("missed 1 of 2. The two configurations differ in their routes."), "{headline}");

    life.shadow = incident(reload, 201..201);
    let headline = report(&life).headline();
    assert!(headline.contains("missed 1 of 2. The two configurations differed in their routes until"), "{headline}");
}

#[test]
fn a_storm_is_a_gap_after_which_pages_are_compared_again() {
    let mut life = life(&[("After", 251..999)]);
    life.firings
        .extend((0..200).map(|host| Firing { labels: labels("Storm", "critical", host), span: seconds(11..21) }));

    let report = trial::play(&life, "--alerts.max-memory=1MB").report;
    assert!(report.differences.is_empty() && has_gap(&report, "more memory"), "{report:?}");
    assert!(report.trouble.is_none() && report.uncompared.iter().all(|it| it.unseen.is_some()), "{report:?}");
    assert_eq!(report.sum(|it| it.both) + report.sum(Tally::uncompared), 2 * 201);
}

#[test]
fn the_judge_finds_a_report_that_hides_evades_or_invents() {
    let life = Life { damage: Some(Damage::Typo), ..life(&[("Down", 21..45)]) };
    let mut outcome = trial::play(&life, "");
    assert_eq!(judge(&life, &outcome).faults, Vec::<String>::new());
    assert!(judge(&Life { damage: None, ..life.clone() }, &outcome).faults[0].starts_with("FALSE ALARM"));

    outcome.report.uncompared = std::mem::take(&mut outcome.report.differences);
    assert!(judge(&life, &outcome).faults[0].starts_with("NOT COUNTED"));

    outcome.report.uncompared.clear();
    assert!(judge(&life, &outcome).faults[0].starts_with("NOT LISTED"));
}

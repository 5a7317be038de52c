//! Single trials whose report was once wrong. Times are in seconds.

use std::{ops::Range, sync::Arc};

use carillon::history::shadow::{Comparison, Tally};

use super::{
    judge::judge,
    life::{Damage, Firing, Incident, Kind, Life, PAGER, Silence, inhibition, labels, plain_config},
    trial,
};
use crate::{
    process::wall,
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
        assert_eq!(report.receivers[1].counts(), [0, 2, 0, 0, 0], "{report:?}");
        assert!(report.differences.iter().all(|it| it.reason.as_ref().unwrap().contains(reason)), "{report:?}");
    }
}

#[test]
fn the_first_page_of_a_group_is_allowed_only_group_wait() {
    let life = Life { damage: Some(Damage::LongerWait(20 * SECOND)), ..life(&[("Down", 21..999)]) };
    assert_eq!(
        report(&life).headline(),
        "Carillon's notifications beside Alertmanager's: 1 the same, 0 missed, 1 late, 0 extra, 0 not compared. \
         The two configurations differ in their routes."
    );
}

#[test]
fn the_report_says_that_what_fired_while_the_shadow_was_stopped_is_in_no_column() {
    let firings = [("Lasting", 61..999), ("Over", 61..81), ("After", 201..999)];
    let report = report(&Life { shadow: incident(Kind::Stop, 41..150), ..life(&firings) });

    assert_eq!(report.receivers[1].counts(), [1, 0, 0, 0, 0], "{report:?}");
    assert!(has_gap(&report, "did not run. Firings that began or were first notified then are not"), "{report:?}");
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
    assert_eq!(report.receivers[1].counts(), [1, 0, 0, 0, 1], "{report:?}");
    assert!(has_gap(&report, "stale"), "{report:?}");
}

#[test]
fn a_reminder_is_no_page_after_both_have_restarted() {
    let restart = incident(Kind::Stop, 27..30);
    let mut life = Life { alertmanager: restart.clone(), shadow: restart, ..life(&[("Down", 5..999)]) };
    life.config.route.routes[0].repeat_interval = 100 * SECOND;

    assert_eq!(report(&life).receivers[1].counts(), [1, 0, 0, 0, 0]);
}

#[test]
fn a_page_after_an_end_that_fell_into_an_outage_is_no_reminder() {
    let mut life = life(&[("Down", 5..41), ("Down", 161..201)]);
    life.alertmanager = incident(Kind::Stop, 27..130);
    life.config.route.routes[0].repeat_interval = 100 * SECOND;

    assert_eq!(report(&life).receivers[1].counts(), [1, 0, 0, 0, 1]);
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
    assert!(headline.contains("1 the same, 1 missed") && headline.ends_with("differ in their routes."), "{headline}");

    life.shadow = incident(reload, 201..201);
    let headline = report(&life).headline();
    assert!(
        headline.contains("1 the same, 1 missed") && headline.contains("differed in their routes until"),
        "{headline}"
    );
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
fn in_a_gap_only_a_notification_at_the_same_time_is_the_same() {
    let mut life = Life { alertmanager: incident(Kind::Stop, 27..28), ..life(&[("Down", 37..999)]) };
    // The shadow keeps its copy of this one until it is posted again, at 45 s.
    life.firings.push(Firing { labels: labels("Lost", "warning", 0), span: seconds(5..999) });
    assert_eq!(report(&life).receivers[1].counts(), [1, 0, 0, 0, 0]);

    let late = report(&Life { damage: Some(Damage::LongerWait(18 * SECOND)), ..life });
    assert_eq!(late.receivers[1].counts(), [0, 0, 0, 0, 1], "{late:?}");
    assert_eq!(late.uncompared[0].reason.as_deref(), Some("it fell into a gap"));
}

/// The second member flushes at 37 s and sends at 52 s. The first has said "resolved" at 43 s.
fn cluster_with_stale_repeat() -> Life {
    let mut life = Life { peers: vec![14 * SECOND], ..life(&[("Down", 21..40)]) };
    life.config.route.routes.iter_mut().for_each(|route| route.group_interval = 20 * SECOND);
    life
}

#[test]
fn a_clusters_repeat_after_the_end_is_reported_as_a_stale_repeat() {
    let report = report(&cluster_with_stale_repeat());
    assert_eq!(report.receivers[1].counts(), [1, 0, 0, 0, 0], "{report:?}");
    assert_eq!(report.stale_repeats[0].labels["alertname"], "Down");
    assert!(report.headline().ends_with("repeated 2 of its own after the alert had ended."), "{report:?}");
}

#[test]
fn a_stale_repeat_hides_no_missed_notification() {
    let mut life = Life { damage: Some(Damage::Typo), ..cluster_with_stale_repeat() };
    life.firings.push(Firing { labels: labels("Down", "critical", 0), span: seconds(91..121) });

    let report = report(&life);
    assert_eq!(report.receivers[1].counts(), [0, 2, 0, 0, 0], "{report:?}");
    assert!(report.receivers[1].stale_repeats > 0, "{report:?}");
}

#[test]
fn a_firing_that_the_shadow_cannot_have_seen_is_no_repeat() {
    let mut in_stall = Life { peers: vec![0], ..life(&[("Down", 21..25), ("Down", 61..67)]) };
    in_stall.shadow = incident(Kind::Stall, 59..68);
    let mut between_readings = life(&[("Down", 21..25), ("Down", 61..62)]);
    between_readings.firings[1].span.end -= SECOND / 2;

    for mut life in [in_stall, between_readings] {
        for route in &mut life.config.route.routes {
            route.group_wait = 0;
            route.group_interval = 20 * SECOND;
        }

        let report = report(&life);
        assert_eq!(report.receivers[1].counts(), [1, 0, 0, 0, 1], "{report:?}");
        assert!(report.stale_repeats.is_empty(), "{report:?}");
    }
}

fn reasons(report: &Comparison) -> Vec<&str> {
    let of_pager = report.differences.iter().filter(|it| it.receiver == PAGER);
    of_pager.map(|it| it.reason.as_deref().unwrap_or_default()).collect()
}

fn acknowledged(firings: &[(&str, Range<u64>)], span: Range<u64>) -> Life {
    let mut life = Life { has_acknowledgements: true, ..life(firings) };
    let matcher = Matcher::equal("severity", "critical");
    life.silences.push(Silence { matcher, span: seconds(span), is_ended: false });
    life
}

#[test]
fn an_acknowledgement_is_a_deliberate_difference_that_its_flag_ends() {
    let runs_out = acknowledged(&[("Down", 5..999), ("New", 151..999)], 20..120);
    let fires_again = acknowledged(&[("Down", 5..41), ("Down", 161..999)], 20..998);

    for (life, counts) in [(runs_out, [1, 1, 0, 0, 0]), (fires_again, [1, 0, 0, 1, 0])] {
        let report = report(&life);
        assert_eq!(report.receivers[1].counts(), counts, "{report:?}");
        assert!(report.headline().contains("Deliberate differences: 2 of the 2"), "{report:?}");

        let flag = "--silences.disable-acknowledgements";
        assert!(reasons(&report)[0].starts_with("a deliberate difference") && reasons(&report)[0].contains(flag));
        assert!(trial::play(&life, flag).report.differences.is_empty());
    }
}

#[test]
fn an_inhibition_is_deliberate_only_if_alertmanager_has_the_rule() {
    let mut life = life(&[("Down", 21..999)]);
    life.firings.push(Firing { labels: labels("Watchdog", "none", 0), span: seconds(5..999) });

    let damaged = report(&Life { damage: Some(Damage::Inhibited), ..life.clone() });
    assert_eq!(reasons(&damaged), ["it was inhibited in Carillon"]);
    assert!(!damaged.headline().contains("Deliberate"), "{damaged:?}");

    life.config.inhibit.push(inhibition("Watchdog", "critical"));
    let same = report(&Life { forgets_sources: true, ..life });
    assert_eq!(same.receivers[1].counts(), [0, 1, 0, 0, 0], "{same:?}");
    assert!(reasons(&same)[0].starts_with("a deliberate difference: an alert that inhibits it"), "{same:?}");
}

#[test]
fn a_new_firing_that_alertmanager_has_still_logged_is_a_deliberate_extra() {
    let mut life = life(&[("Down", 5..41), ("Down", 161..999)]);
    life.firings.push(Firing { labels: labels("Down", "critical", 1), span: seconds(5..999) });
    life.config.receivers.get_mut(PAGER).unwrap()[0].send_resolved = false;

    let report = report(&life);
    assert_eq!(report.receivers[1].counts(), [2, 0, 0, 1, 0], "{report:?}");
    assert!(reasons(&report)[0].starts_with("a deliberate difference: Carillon notifies an alert that fires again,"));
}

#[test]
fn the_judge_finds_a_notification_that_is_called_a_repeat() {
    let life = cluster_with_stale_repeat();
    let mut outcome = trial::play(&life, "");
    assert_eq!(judge(&life, &outcome).faults, Vec::<String>::new());

    outcome.report.stale_repeats[0].alertmanager = Some(wall(outcome.theirs[0].at));
    assert!(judge(&life, &outcome).faults[0].starts_with("NO REPEAT"));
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

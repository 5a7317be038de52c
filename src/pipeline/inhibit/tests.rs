use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta};
use proptest::prelude::*;

use super::*;
use crate::alert::{
    Alert,
    matcher::{ParseMode, parse_matchers},
};

fn at(seconds: i64) -> Time {
    DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds)
}

fn matchers(text: &str) -> Matchers {
    Matchers::new(parse_matchers(ParseMode::Utf8, text).unwrap())
}

fn rule(source: &str, target: &str, equal: &[&str]) -> InhibitRule {
    InhibitRule {
        name: String::new(),
        source: matchers(source),
        target: matchers(target),
        equal: equal.iter().map(|name| (*name).to_owned()).collect(),
    }
}

/// Parses labels from a text such as `a=1 b=2`.
fn labels(text: &str) -> Labels {
    Labels::from_pairs(text.split(' ').filter_map(|pair| pair.split_once('=')))
}

fn alert(text: &str, ends: i64) -> Arc<Entry> {
    Arc::new(Entry::new(Alert {
        labels: labels(text),
        annotations: Labels::default(),
        generator_url: "".into(),
        starts_at: at(0),
        ends_at: Some(at(ends)),
        updated_at: at(0),
        timeout: false,
        firing_number: 1,
        accepted_at: at(0),
        explicit: false,
        zones: Default::default(),
        bounds: None,
    }))
}

fn inhibited(inhibitor: &Inhibitor, target: &str, now: i64) -> Option<(Fingerprint, usize)> {
    inhibitor.inhibited_by(&labels(target), at(now))
}

#[test]
fn an_active_source_inhibits_targets_with_equal_labels() {
    let inhibitor = Inhibitor::new(&[rule("sev=critical", "sev=~\"warning|info\"", &["cluster", "zone"])]);
    let source = alert("sev=critical cluster=a", 100);
    inhibitor.observe(&source);
    assert_eq!(inhibited(&inhibitor, "sev=warning cluster=a", 50), Some((source.fingerprint(), 0)));
    assert_eq!(inhibited(&inhibitor, "sev=info cluster=a", 50), Some((source.fingerprint(), 0)));

    for (target, now) in [
        ("sev=warning cluster=b", 50),
        ("sev=warning cluster=a zone=z", 50),
        ("sev=page cluster=a", 50),
        ("sev=warning cluster=a", 100),
    ] {
        assert_eq!(inhibited(&inhibitor, target, now), None, "{target}");
    }
}

#[test]
fn a_refreshed_source_inhibits_without_being_observed_again() {
    let inhibitor = Inhibitor::new(&[rule("s=1", "t=1", &[])]);
    let source = alert("s=1", 100);
    inhibitor.observe(&source);
    source.lock().ends_at = Some(at(500));
    assert!(inhibited(&inhibitor, "t=1", 400).is_some());
}

#[test]
fn an_alert_on_both_sides_is_inhibited_only_by_pure_sources() {
    let inhibitor = Inhibitor::new(&[rule("s=1", "t=1", &["c"])]);
    let both = alert("s=1 t=1 c=x", 100);
    inhibitor.observe(&both);
    assert_eq!(inhibited(&inhibitor, "s=1 t=1 c=x", 50), None);
    assert_eq!(inhibited(&inhibitor, "s=1 t=1 c=x o=1", 50), None);
    assert_eq!(inhibited(&inhibitor, "t=1 c=x", 50), Some((both.fingerprint(), 0)));

    // Another source of the same slot is tried.
    let pure = alert("s=1 c=x", 90);
    inhibitor.observe(&pure);
    assert_eq!(inhibited(&inhibitor, "s=1 t=1 c=x", 50), Some((pure.fingerprint(), 0)));
}

#[test]
fn the_choice_does_not_depend_on_the_order_of_arrival() {
    let sources = [alert("s=1 i=1", 100), alert("s=1 i=2", 200), alert("s=1 i=3", 150)];
    let least = sources.iter().map(|source| source.fingerprint()).min().unwrap();
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
        let inhibitor = Inhibitor::new(&[rule("s=1", "t=1", &[])]);
        for i in order {
            inhibitor.observe(&sources[i]);
        }
        assert_eq!(inhibited(&inhibitor, "t=1", 50), Some((least, 0)));
    }
}

#[test]
fn the_first_rule_that_inhibits_wins() {
    let rules = [
        rule("s=none", "t=1", &[]),
        rule("s=2", "x!=1", &[]),
        rule("s=1", "t=1", &[]),
        rule("s!=\"\"", "u=~\"a|b\"", &["u"]),
        rule("s=~\".+\"", "", &["missing"]),
    ];
    let inhibitor = Inhibitor::new(&rules);
    let one = alert("s=1 u=a", 100);
    let two = alert("s=2 u=b", 100);

    inhibitor.observe(&one);
    assert_eq!(inhibited(&inhibitor, "t=1", 50), Some((one.fingerprint(), 2)));

    inhibitor.observe(&two);
    assert_eq!(inhibited(&inhibitor, "t=1", 50), Some((two.fingerprint(), 1)));
    assert_eq!(inhibited(&inhibitor, "t=1 x=1", 50), Some((one.fingerprint(), 2)));
    assert_eq!(inhibited(&inhibitor, "x=1 u=b", 50), Some((two.fingerprint(), 3)));
    assert_eq!(inhibited(&inhibitor, "x=1", 50).map(|(_, rule)| rule), Some(4));
}

#[test]
fn a_removed_source_stops_inhibiting() {
    let inhibitor = Inhibitor::new(&[rule("s=1", "t=1", &[]), rule("s=1", "t=2", &["c"])]);
    let source = alert("s=1 c=x", 100);
    inhibitor.observe(&source);
    inhibitor.observe(&source);

    inhibitor.forget(source.fingerprint());
    assert_eq!((inhibited(&inhibitor, "t=1", 50), inhibited(&inhibitor, "t=2 c=x", 50)), (None, None));
    assert!(inhibitor.read().slots.is_empty() && inhibitor.read().is_empty());
}

#[test]
fn many_expired_sources_become_inactive_and_inhibit_again_when_revived() {
    let inhibitor = Inhibitor::new(&[rule("s=1", "t=1", &[])]);
    let sources: Vec<_> = (0..100).map(|number| alert(&format!("s=1 n={number}"), 100)).collect();
    for source in &sources {
        inhibitor.observe(source);
    }
    assert_eq!(inhibited(&inhibitor, "t=1", 200), None);
    assert_eq!(inhibitor.read().slots.values().map(Slot::len).sum::<usize>(), 0);

    // A new post is passed to `observe`, and reactivates the source at once.
    sources[7].lock().ends_at = Some(at(210));
    inhibitor.observe(&sources[7]);
    assert_eq!(inhibited(&inhibitor, "t=1", 200), Some((sources[7].fingerprint(), 0)));

    // A grace period is not passed to `observe`. The periodic recheck finds it.
    sources[8].set_grace(Some(at(300)));
    assert_eq!(inhibited(&inhibitor, "t=1", 220), Some((sources[8].fingerprint(), 0)));
}

#[test]
fn only_rules_indexed_under_an_alerts_values_are_candidates() {
    let rules: Vec<InhibitRule> = (0..500)
        .map(|k| {
            rule(&format!("alertname=down,svc=s{k}"), &format!("sev=~\"warning|info\",team=t{}", k % 20), &["svc"])
        })
        .collect();
    let index = Index::new(rules.iter().map(|rule| &*rule.target));

    let candidates = |text: &str| {
        let mut found = Vec::new();
        index.for_each(&labels(text), |rule| {
            found.push(rule);
            true
        });
        found
    };

    assert_eq!(candidates("sev=warning team=t3").len(), 25);
    assert!(candidates("sev=warning team=t3").is_sorted());
    assert!(candidates("sev=warning").is_empty());
}

// Compares the inhibitor with a naive model that tries every source with every rule.

fn a_side() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec!["a=x", "a=~\"x|y\"", "a!=x", "b=x", "b=~\".+\",c=y", "a=y,b=y", "c=x"])
}

fn a_rule() -> impl Strategy<Value = InhibitRule> {
    let equal = prop::sample::select(vec![&[][..], &["a"], &["c"], &["b", "c"], &["c", "b"]]);
    (a_side(), a_side(), equal).prop_map(|(source, target, equal)| rule(source, target, equal))
}

/// Returns label set `number` of the 27 in which each of the labels a, b and c is absent, `x` or `y`.
fn numbered(number: usize) -> String {
    let value = |digit: u32| ["", "x", "y"][number / 3usize.pow(digit) % 3];
    let pairs = ["a", "b", "c"].into_iter().zip(0..).filter(|(_, digit)| !value(*digit).is_empty());
    pairs.map(|(name, digit)| format!("{name}={}", value(digit))).collect::<Vec<_>>().join(" ")
}

proptest! {
    #[test]
    fn the_first_rule_and_the_lowest_fingerprint_win(
        rules in proptest::collection::vec(a_rule(), 1..20),
        sources in proptest::collection::vec((1..27usize, 0..100i64), 0..12),
        forgotten in proptest::collection::vec(1..27usize, 0..4),
    ) {
        let inhibitor = Inhibitor::new(&rules);
        let mut held = BTreeMap::new();
        for (number, ends) in sources {
            let source = alert(&numbered(number), ends);
            inhibitor.observe(&source);
            held.insert(source.fingerprint(), source);
        }
        for number in forgotten {
            let fingerprint = labels(&numbered(number)).fingerprint();
            inhibitor.forget(fingerprint);
            held.remove(&fingerprint);
        }

        for target in (1..27).map(|number| labels(&numbered(number))) {
            let inhibits = |rule: &InhibitRule, source: &Entry| {
                let is_active = !source.resolved_at(at(50));
                let source = source.labels();
                let both_sides = |labels| rule.source.matches(labels) && rule.target.matches(labels);
                let is_equal = rule.equal.iter().all(|name| source.get(name) == target.get(name));
                let fits = rule.source.matches(source) && rule.target.matches(&target);
                is_active && fits && is_equal && !(both_sides(source) && both_sides(&target))
            };

            let first_of = |rule| held.values().find(|source| inhibits(rule, source)).map(|source| source.fingerprint());
            let expected = rules.iter().zip(0..).find_map(|(rule, index)| Some((first_of(rule)?, index)));
            prop_assert_eq!(inhibitor.inhibited_by(&target, at(50)), expected);
        }
    }
}

#[test]
fn only_a_rule_that_names_the_alarm_for_an_undelivered_alert_applies_to_it() {
    let alarm = "alertname=NotificationUndelivered undelivered_id=1";
    let inhibits = |rule: InhibitRule, source: &str, target: &str| {
        let inhibitor = Inhibitor::new(&[rule]);
        inhibitor.observe(&alert(source, 10));
        inhibitor.inhibited_by(&labels(target), at(0)).is_some()
    };

    for (side, applies) in [("alertname!=Down", false), ("alertname=NotificationUndelivered", true)] {
        assert_eq!(inhibits(rule("alertname=Down", side, &["site"]), "alertname=Down", alarm), applies);
        assert_eq!(inhibits(rule(side, "alertname=Down", &[]), alarm, "alertname=Down"), applies);
    }
    assert!(inhibits(
        rule("alertname=Down", "alertname!=Down", &[]),
        "alertname=Down",
        "alertname=NotificationUndelivered"
    ));
}

#[test]
fn an_event_from_disk_inhibits_only_what_fired_before_the_restart() {
    let from_disk = |text| Arc::new(Entry::from_record(alert(text, 86_400).alert(), Source::Disk));
    let (event, old) = (from_disk("alertname=Maintenance"), from_disk("alertname=Down host=old"));
    assert!(event.lock().is_event());
    event.set_grace(Some(at(10)));

    let inhibitor = Inhibitor::new(&[rule("alertname=Maintenance", "alertname=Down", &[])]);
    inhibitor.observe(&event);
    inhibitor.observe(&old);
    let inhibited = |now| {
        ["old", "new"]
            .map(|host| inhibitor.inhibited_by(&labels(&format!("alertname=Down host={host}")), at(now)).is_some())
    };
    assert_eq!(inhibited(20), [true, false]);

    old.set_source(Source::Peer);
    assert_eq!((inhibited(5), inhibited(20)), ([true, false], [false, false]));

    event.set_source(Source::Peer);
    assert_eq!(inhibited(20), [true, true]);
}

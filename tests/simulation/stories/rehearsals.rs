//! `carillonctl test` runs one node, and posts each alert once. For random configurations and lives (timelines of
//! alerts), that must give the notifications of three nodes that a Prometheus posts to. `CARILLON_SEEDS` and
//! `CARILLON_SEED` choose the lives.

use std::{ops::ControlFlow, path::Path};

use carillon::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher, ParseMode},
    },
    app::rehearsal::{self, Event, Firing, Script, ScriptedSilence},
    config::{self, LoadOptions},
};
use serde_json::json;

use super::site::{MINUTE, Sent, Site, labels, moment, time};
use crate::{chance::Rng, number};

const END: u64 = 12 * MINUTE;
/// All intervals are multiples of it, and no two events are a multiple of it apart. So no event meets a flush, which
/// would be a race on real nodes.
const BEAT: u64 = 20;
const NAMES: [&str; 3] = ["Disk", "Load", "Outage"];
const ALERTS: [&str; 6] = ["Disk/a", "Disk/b", "Load/a", "Load/b", "Outage/a", "Outage/c"];
const RECEIVERS: [&str; 3] = ["r0", "r1", "r2"];

fn route(rng: &mut Rng, depth: u32) -> serde_json::Value {
    let seconds = |rng: &mut Rng, beats: &[u64]| format!("{}s", BEAT * rng.pick(beats));
    let mut route = json!({
        "receiver": rng.pick(&RECEIVERS),
        "group_by": rng.pick(&[&["alertname"][..], &["instance"], &["..."], &[]]),
        "group_wait": seconds(rng, &[0, 1, 2, 6]),
        "group_interval": seconds(rng, &[1, 3, 6]),
        "repeat_interval": seconds(rng, &[6, 10, 900]),
    });
    if depth > 0 {
        let matcher =
            rng.pick(&["alertname=Disk", "alertname!=Load", "instance=a", "instance=~b|c", "alertname=~Load|Outage"]);
        route["matchers"] = json!([matcher]);
        route["continue"] = rng.chance(40).into();
        if rng.chance(30) {
            route[rng.pick(&["mute_time_intervals", "active_time_intervals"])] = json!(["minutes"]);
        }
    }
    let mut children: Vec<_> =
        (0..rng.between(0, 3 - u64::from(depth).min(3))).map(|_| self::route(rng, depth + 2)).collect();
    // Routes with equal matchers can share a log entry, and which of them flushes first is a race.
    children.sort_by_key(|child| child["matchers"].to_string());
    children.dedup_by_key(|child| child["matchers"].to_string());
    route["routes"] = children.into();
    route
}

fn configuration(rng: &mut Rng) -> String {
    let receiver = |name| {
        let hooks: Vec<_> = (0..rng.between(1, 2))
            .map(|_| json!({"url": "http://127.0.0.1/", "send_resolved": rng.chance(70)}))
            .collect();
        json!({"name": name, "webhook_configs": hooks})
    };
    let receivers = RECEIVERS.map(receiver);
    let rule = json!({"source_matchers": ["alertname=Outage"], "target_matchers": ["alertname!=Outage"], "equal": ["instance"]});
    let times =
        json!({"start_time": format!("12:0{}", rng.between(1, 4)), "end_time": format!("12:0{}", rng.between(5, 9))});
    let intervals = json!([{"name": "minutes", "time_intervals": [{"times": [times]}]}]);
    let rules = Vec::from_iter(rng.chance(50).then_some(rule));
    json!({"route": route(rng, 0), "receivers": receivers, "inhibit_rules": rules, "time_intervals": intervals})
        .to_string()
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Fires the alert, or resolves it if it fires.
    Toggle(&'static str),
    /// Of an alert name, until this second.
    Silence(&'static str, u64),
}

fn life(rng: &mut Rng) -> Vec<(u64, Step)> {
    let mut free: Vec<u64> = (2..BEAT - 1).collect();
    let mut second =
        |rng: &mut Rng| free.swap_remove(rng.below(free.len())) + BEAT * rng.between(0, END / BEAT * 2 / 3);
    let mut steps: Vec<_> = (0..rng.between(3, 13)).map(|_| (second(rng), Step::Toggle(rng.pick(&ALERTS)))).collect();
    for _ in 0..rng.between(0, 2) {
        let (a, b) = (second(rng), second(rng));
        steps.push((a.min(b), Step::Silence(rng.pick(&NAMES), a.max(b))));
    }
    steps.sort_by_key(|(at, _)| *at);
    steps
}

/// Receiver, alerts, reason and second.
type Heard = (String, String, &'static str, u64);

fn heard(receiver: &str, sent: Sent) -> Heard {
    (receiver.to_owned(), sent.text, sent.reason, sent.at)
}

/// Plays the life on three nodes, and returns it as a script too.
fn on_three_nodes(config: &str, steps: &[(u64, Step)]) -> (Vec<Heard>, Script) {
    let mut site = Site::new(3, config);
    let mut script = Script { start: moment(0), end: moment(END), ..Script::default() };
    for &(at, step) in steps {
        site.until(at);
        match step {
            Step::Toggle(alert) => {
                let labels: Labels = labels(alert)
                    .as_object()
                    .unwrap()
                    .iter()
                    .map(|(name, value)| (name, value.as_str().unwrap()))
                    .collect();
                if let Some(firing) = script.firings.iter_mut().find(|it| it.labels == labels && it.until.is_none()) {
                    firing.until = Some(moment(at));
                    site.resolve(alert);
                } else {
                    script.firings.push(Firing {
                        labels,
                        annotations: Labels::default(),
                        from: moment(at),
                        until: None,
                    });
                    site.fire(alert);
                }
            }
            Step::Silence(name, until) => {
                let matchers = json!([{"name": "alertname", "value": name, "isRegex": false}]);
                site.post_silence(&json!({"matchers": matchers, "startsAt": time(at), "endsAt": time(until), "createdBy": "", "comment": ""}));
                let matchers = vec![Matcher::new(MatchOp::Equal, "alertname", name).unwrap()];
                script.silences.push(ScriptedSilence {
                    matchers,
                    comment: String::new(),
                    from: moment(at),
                    until: Some(moment(until)),
                });
            }
        }
    }
    site.until(END);
    (RECEIVERS.iter().flat_map(|name| site.sent(name).into_iter().map(|sent| heard(name, sent))).collect(), script)
}

#[test]
fn a_rehearsal_equals_three_nodes_without_faults() {
    let (first, mut count, mut different) = (number("CARILLON_SEED").unwrap_or(0), 0, Vec::new());
    // In 540, peers once took an ended alert back into its group, and the next firing skipped `group_wait`.
    for seed in (first..first + number("CARILLON_SEEDS").unwrap_or(3)).chain([540]) {
        let mut rng = Rng::new(seed, 52);
        let (config, steps) = (configuration(&mut rng), life(&mut rng));
        let (mut real, script) = on_three_nodes(&config, &steps);
        let (loaded, mut rehearsed) =
            (config::parse(&config, Path::new("/"), &LoadOptions::default()).unwrap(), Vec::new());
        let listen = |event| {
            if let Event::Sent(sent) = event {
                rehearsed.push(heard(&sent.notification.receiver, Sent::of(&sent.notification)));
            }
            ControlFlow::Continue(())
        };
        rehearsal::rehearse(&loaded, ParseMode::Fallback, &script, listen).unwrap();
        real.sort();
        rehearsed.sort();
        count += real.len();
        let is_same = |(a, b): (&Heard, &Heard)| (&a.0, &a.1, a.2) == (&b.0, &b.1, b.2) && a.3.abs_diff(b.3) <= 1;
        if real.len() != rehearsed.len() || !real.iter().zip(&rehearsed).all(is_same) {
            let only = |these: &[Heard], others: &[Heard]| {
                these.iter().filter(|it| !others.contains(it)).cloned().collect::<Vec<_>>()
            };
            println!(
                "seed {seed}: {config}\n{steps:?}\nonly on three nodes: {:?}\nonly rehearsed: {:?}",
                only(&real, &rehearsed),
                only(&rehearsed, &real)
            );
            different.push(seed);
        }
    }
    println!("{count} notifications");
    assert!(count > 0 && different.is_empty(), "{} seeds differ: {different:?}", different.len());
}

//! The fallback for a receiver that fails. A seed draws alerts, an outage of the pager, a mute and a fault of a node,
//! and the judge sees only what the receivers saw. `cases` has what random lives (test cases) hardly meet, `shipped`
//! the files that the manual gives, and `recorded` the alarms of an earlier release.

mod cases;
mod judge;
mod recorded;
mod services;
mod shipped;
mod storm_judge;

use std::{ops::Range, sync::Arc};

use serde_json::json;

use self::services::{Outage, Request, Services};
use super::site::{MINUTE, Site, labels, time};
use crate::chance::Rng;

/// By then the pager has long been back.
const END: u64 = 900;
/// An alarm lists so many alerts.
const LISTED: usize = 10;
/// The seeds of `.ci/simulations` in which a storm is known to be reported late (docs/developing/testing.md).
const KNOWN_LATE: [u64; 1] = [651];
/// The longest wait between two retries, in seconds.
const BACK_OFF_MAX: u64 = 60;

/// What a seed decides. Times are seconds.
#[derive(Debug)]
struct Life {
    nodes: usize,
    group_wait: u64,
    /// All alarms are in one group, with a `group_interval` of a minute.
    shares_group: bool,
    alerts: Vec<Firing>,
    outage: (Outage, Range<u64>),
    /// From this second on, the alerts named `Disk` are muted by a silence with this comment.
    mute: Option<(u64, &'static str)>,
    fault: Option<Fault>,
}

#[derive(Debug)]
struct Firing {
    name: &'static str,
    instance: String,
    during: Range<u64>,
}

#[derive(Debug)]
enum Fault {
    /// These nodes are killed, and start again at the end.
    Down(Range<usize>, Range<u64>),
    Reload(u64),
}

impl Life {
    fn drawn(seed: u64) -> Life {
        let rng = &mut Rng::new(seed, 1);
        let nodes = rng.pick(&[1, 3, 3]);
        let span = |rng: &mut Rng, latest_start, lengths: &[u64]| {
            let start = rng.between(1, latest_start);
            start..start + rng.pick(lengths) + rng.between(0, 9)
        };

        let count = rng.between(1, 4);
        let firing = |number| Firing {
            name: rng.pick(&["Disk", "NodeDown", "Load"]),
            instance: format!("host-{number}"),
            during: span(rng, 150, &[20, 90, 210, END]),
        };
        let alerts = (0..count).map(firing).collect();

        let node = rng.below(nodes);
        let fault = match rng.below(5) {
            0 => None,
            1 => Some(Fault::Reload(rng.between(10, 250))),
            2 => Some(Fault::Down(0..nodes, span(rng, 250, &[1]))),
            _ if nodes == 1 => Some(Fault::Down(0..1, span(rng, 250, &[1, 30]))),
            _ => Some(Fault::Down(node..node + 1, span(rng, 250, &[1, 30, END]))),
        };

        Life {
            nodes,
            group_wait: rng.pick(&[0, 30, 60, 60, 120]),
            shares_group: rng.chance(30),
            alerts,
            outage: (rng.pick(&Outage::ALL), span(rng, 40, &[30, 100, 200, 400])),
            mute: rng.chance(30).then(|| (rng.between(1, 250), rng.pick(&["known", "ACK! mine"]))),
            fault,
        }
    }

    /// A life with more alerts than an alarm lists. They begin in two waves. With the longer `group_wait`, garbage
    /// collection removes the short ones before their alarm is due.
    fn with_storm(seed: u64) -> Life {
        let life = Life::drawn(seed);
        let rng = &mut Rng::new(seed, 2);
        let waves = [rng.between(1, 60), rng.between(1, 150)];
        let names =
            &["Disk", "Disk", "Disk", "Load", "NodeDown", "Queue", "Replica", "Shop"][..rng.pick(&[3, 5, 8, 8])];

        let count = rng.between(LISTED as u64 + 1, 30);
        let firing = |number: u64| {
            let start = waves[usize::from(number > LISTED as u64 && rng.chance(40))];
            let during = start..start + rng.pick(&[20, 20, 90, END]);
            Firing { name: rng.pick(names), instance: format!("host-{number:02}"), during }
        };
        let alerts = (0..count).map(firing).collect();

        // What a storm loses when all nodes restart is a known limit.
        let keeps_a_node = |fault: &Fault| !matches!(fault, Fault::Down(nodes, _) if nodes.len() == life.nodes);
        Life {
            group_wait: rng.pick(&[45, 45, 300]),
            shares_group: false,
            alerts,
            mute: rng.chance(60).then(|| (rng.between(1, 350), rng.pick(&["known", "ACK! mine"]))),
            fault: life.fault.filter(keeps_a_node),
            ..life
        }
    }

    fn is_storm(&self) -> bool {
        self.alerts.len() > LISTED
    }

    /// Drops from two plays the pager's requests about those alerts whose delivery depends on the jitter of a last retry,
    /// which differs between the plays.
    ///
    /// Such an alert ends during the outage, and a play gives it up within one back-off of the pager's return. A storm has
    /// so many ended alerts that all of them are dropped.
    fn comparable(&self, mut plays: [Vec<Request>; 2]) -> [Vec<Request>; 2] {
        let outage_end = self.outage.1.end;
        let is_page = |request: &Request, alert: &Firing| {
            request.kind == services::PAGER && request.group.contains(&alert.instance)
        };
        let is_just_missed = |alert: &Firing, requests: &[Request]| {
            let last_failure = requests.iter().rfind(|request| is_page(request, alert)).and_then(|last| last.failed_at);
            last_failure.is_some_and(|at| at + BACK_OFF_MAX as f64 >= outage_end as f64)
        };

        for alert in self.alerts.iter().filter(|alert| alert.during.end < outage_end) {
            if self.is_storm() || plays.iter().any(|requests| is_just_missed(alert, requests)) {
                plays.iter_mut().for_each(|requests| requests.retain(|request| !is_page(request, alert)));
            }
        }
        plays
    }

    /// All alerts are critical, so the two last rules could apply only to an alarm.
    fn config(&self, has_fallback: bool) -> String {
        let fallback = json!({
            "matchers": ["alertname=NotificationUndelivered", "receiver=pager"],
            "receiver": "sms",
            "group_wait": format!("{}s", self.group_wait),
            "group_by": [if self.shares_group { "alertname" } else { "..." }],
        });
        let routes = if has_fallback { fallback.to_string() } else { String::new() };

        format!(
            "
route: {{receiver: pager, group_by: [instance], group_wait: 10s, group_interval: 1m, routes: [{routes}]}}
inhibit_rules:
- {{source_matchers: [alertname=NodeDown], target_matchers: [alertname!=NodeDown], equal: [instance]}}
- {{source_matchers: [alertname=Load], target_matchers: [severity!=critical], equal: [site]}}
- {{source_matchers: [severity!=critical], target_matchers: [alertname=Disk]}}
receivers:
- name: pager
  pagerduty_configs: [{{routing_key: k, url: 'http://127.0.0.1/'}}]
  slack_configs: [{{api_url: 'http://127.0.0.1/', send_resolved: true}}]
- {{name: sms, webhook_configs: [{{url: 'http://127.0.0.1/'}}]}}
"
        )
    }

    fn play(&self, seed: u64, has_fallback: bool) -> Vec<Request> {
        let config = self.config(has_fallback);
        let services = Arc::new(Services::new(self.outage.clone()));
        let mut site = Site::with_notifier(self.nodes, &config, seed, services.notifiers());

        for second in 0..END {
            site.until(second);
            match &self.fault {
                Some(Fault::Down(nodes, during)) if second == during.start => {
                    nodes.clone().for_each(|node| site.kill(node));
                }
                Some(Fault::Down(_, during)) if second == during.end => site.start(),
                Some(Fault::Reload(at)) if second == *at => site.reload(&config),
                _ => {}
            }

            if let Some((_, comment)) = self.mute
                && self.muted_at() == Some(second)
            {
                let node = (0..self.nodes).find(|node| !self.is_down(*node, second)).unwrap();
                site.ok(node, "POST", "/silences", &site.draft(comment, 2 * END));
            }
            // An end that is posted again keeps its alert from garbage collection.
            for alert in self.alerts.iter().filter(|alert| !self.is_storm() || second <= alert.during.end) {
                alert.post_if_due(&mut site, second);
            }
        }
        services.requests()
    }

    /// With a second on each side, in which a silence might not be shared or stored.
    fn is_down(&self, node: usize, second: u64) -> bool {
        let Some(Fault::Down(nodes, during)) = &self.fault else { return false };
        nodes.contains(&node) && (during.start - 1..=during.end + 1).contains(&second)
    }

    /// The silence waits for a node that is up.
    fn muted_at(&self) -> Option<u64> {
        (self.mute?.0..END).find(|second| (0..self.nodes).any(|node| !self.is_down(node, *second)))
    }
}

impl Firing {
    /// Prometheus posts each change at once, and then once a minute.
    fn post_if_due(&self, site: &mut Site, second: u64) {
        let Range { start, end } = self.during;
        let (changed_at, ends_at) = if second < end { (start, second + 4 * MINUTE) } else { (end, end) };
        if second >= start && (second - changed_at).is_multiple_of(MINUTE) {
            site.post_alerts(&json!([{
                "labels": labels(&format!("{}/{}", self.name, self.instance)),
                "annotations": {"summary": self.summary()},
                "startsAt": time(start),
                "endsAt": time(ends_at),
                "generatorURL": "http://prometheus/",
            }]));
        }
    }

    fn summary(&self) -> String {
        format!("{} is in trouble", self.instance)
    }
}

#[test]
fn the_fallback_keeps_its_promises() {
    super::check_seeds(4, |seed| {
        let life = if seed % 4 == 3 { Life::with_storm(seed) } else { Life::drawn(seed) };
        let requests = life.play(seed, true);
        let harms_of = if life.is_storm() { storm_judge::harms } else { judge::harms };
        let mut harms = harms_of(&life, &requests);
        if KNOWN_LATE.contains(&seed) {
            harms.retain(|harm| !harm.starts_with("LATE"));
        }

        let control = life.play(seed, false);
        let [with_route, without] = life.comparable([requests.clone(), control.clone()]);
        harms.extend(judge::changed_messages(&with_route, &without));

        if !harms.is_empty() {
            println!("seed {seed}: {life:?}");
            requests.iter().for_each(|request| println!("seed {seed}: {request}"));
            control.iter().for_each(|request| println!("seed {seed}, without the route: {request}"));
        }
        harms
    });
}

#[test]
fn the_judge_finds_a_fallback_that_is_missing_repeated_or_needless() {
    let life = Life { nodes: 1, outage: (Outage::Status(503), 0..400), mute: None, fault: None, ..Life::drawn(0) };
    let finds = |harm: &str, requests: &[Request]| judge::harms(&life, requests).iter().any(|one| one.contains(harm));
    assert!(finds("LATE", &life.play(0, false)));

    let mut requests = life.play(0, true);
    assert!(finds("TWICE", &requests.iter().flat_map(|one| [one.clone(), one.clone()]).collect::<Vec<_>>()));

    requests.retain(|request| request.failed_at.is_none());
    assert!(finds("NEEDLESS", &requests));
}

#[test]
fn the_judge_of_storms_finds_a_fallback_that_is_missing_or_left_open() {
    let outage = (Outage::Status(503), 0..400);
    let life = Life { nodes: 1, group_wait: 45, outage, mute: None, fault: None, ..Life::with_storm(3) };
    let finds =
        |harm: &str, requests: &[Request]| storm_judge::harms(&life, requests).iter().any(|one| one.contains(harm));

    let mut requests = life.play(3, true);
    assert_eq!(storm_judge::harms(&life, &requests), [""; 0]);

    requests.retain(|request| request.alerts.iter().all(judge::fires));
    assert!(finds("OPEN", &requests));

    requests.retain(|request| request.kind != services::FALLBACK);
    assert!(finds("LATE", &requests));
}

//! An alert storm meets an outage, a rate limit and a short mute. The judge sees only what the receiver saw, and its
//! bounds come from runs of Alertmanager 0.33.1. It does not use the model, which changes together with the product.

mod judge;
mod mail;
mod service;

use std::{ops::Range, sync::Arc};

use serde_json::{Value, json};

use self::service::{Kind, Request, Service};
use super::site::{MINUTE, Site, labels, time};
use crate::chance::Rng;

const GROUPS: usize = 50;
const FIRST_FLUSH: u64 = 30;
const SECOND_FLUSH: u64 = 330;
/// The second flush and its retries are over by then.
const END: u64 = 600;

const CONFIG: &str = "
route:
  receiver: on-call
  group_by: [instance]
  routes: [{matchers: [alertname=Outage], receiver: nobody}]
inhibit_rules: [{source_matchers: [alertname=Outage], target_matchers: [alertname=Disk]}]
receivers: [{name: nobody}, {name: on-call, webhook_configs: [{url: 'http://127.0.0.1/'}]}]
";

/// What a seed decides. Times are seconds.
#[derive(Debug)]
struct Storm {
    nodes: usize,
    kind: Kind,
    /// The service refuses everything before this second.
    back_at: u64,
    mute: Option<Mute>,
    /// One for each group.
    alerts: Vec<Range<u64>>,
}

/// It mutes all alerts, between their first two flushes.
#[derive(Debug)]
struct Mute {
    is_silence: bool,
    during: Range<u64>,
}

impl Storm {
    fn drawn(seed: u64) -> Storm {
        let rng = &mut Rng::new(seed, 1);
        let nodes = if seed.is_multiple_of(2) { 1 } else { 3 };
        let kind = Kind::ALL[(seed / 2) as usize % Kind::ALL.len()];
        let has_outage = matches!(kind, Kind::Mail | Kind::Login) || rng.chance(80);
        let back_at = FIRST_FLUSH + if has_outage { rng.between(30, 150) } else { 0 };

        let from = rng.between(45, 120);
        let during = from..from + rng.between(6, 100);
        let mute = rng.chance(60).then(|| Mute { is_silence: rng.chance(50), during: during.clone() });

        let spread = rng.pick(&[0, 10]);
        let percent_ending = rng.pick(&[0, 50, 100]);
        let alert = |_| {
            let start = rng.between(0, spread);
            // A mail that is on its way when the mute begins needs up to four seconds.
            let end = if rng.chance(percent_ending) { rng.between(during.start + 4, during.end - 1) } else { u64::MAX };
            start..end
        };
        Storm { nodes, kind, back_at, mute, alerts: (0..GROUPS).map(alert).collect() }
    }

    fn play(&self, seed: u64) -> Vec<Request> {
        let service = Arc::new(Service::new(self.kind, self.back_at));
        let shared = service.clone();
        let mut site = Site::with_notifier(self.nodes, CONFIG, seed, Box::new(move |_, _| shared.clone()));

        for second in 0..END {
            site.until(second);
            let posts = self.posts_at(second);
            if !posts.is_empty() {
                site.post_alerts(&posts.into());
            }

            match &self.mute {
                Some(Mute { is_silence: true, during }) if second == during.start => {
                    site.silence("known", during.end);
                }
                Some(Mute { is_silence: false, during }) if second == during.start => site.fire("Outage/all"),
                Some(Mute { is_silence: false, during }) if second == during.end => site.resolve("Outage/all"),
                _ => {}
            }
        }
        service.requests()
    }

    /// Prometheus posts each change at once, and what fires once a minute.
    fn posts_at(&self, second: u64) -> Vec<Value> {
        let mut posts = Vec::new();
        for (group, life) in self.alerts.iter().enumerate() {
            let is_repeated = life.contains(&second) && (second - life.start).is_multiple_of(MINUTE);
            if is_repeated || second == life.end {
                posts.push(json!({
                    "labels": labels(&format!("Disk/{group}")),
                    "startsAt": time(life.start),
                    "endsAt": time(if is_repeated { second + 4 * MINUTE } else { second }),
                    "generatorURL": "http://prometheus/",
                }));
            }
        }
        posts
    }
}

#[test]
fn retries_hold_in_a_storm() {
    super::check_seeds(10, |seed| {
        let storm = Storm::drawn(seed);
        let Storm { nodes, kind, back_at, mute, .. } = &storm;
        let described = |harm| format!("{harm} ({nodes} nodes, {kind:?}, back at {back_at}, {mute:?})");

        let requests = storm.play(seed);
        crate::record::write(&format!("storm-{seed}"), &requests);
        judge::harms(&storm, &requests).into_iter().map(described).collect()
    });
}

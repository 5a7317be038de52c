//! Writes a data directory with a made-up week of a small site, by running a node in virtual time.

use std::{net::Ipv4Addr, path::Path, sync::Arc};

use carillon::{
    alert::{Labels, Posted, Zones, matcher::MatchOp},
    app::{Machine, Node},
    base::{
        clock::{Clock, Time},
        storage::MemoryDisk,
    },
    cluster::sim::SimNet,
    config::server_flags::Options,
    integrations::{Notification, Notifier, NotifyFuture, Receipt},
    state::silence::{Draft, MatcherText, User},
};
use chrono::{DurationRound as _, TimeDelta, Utc};
use serde_json::{Value, json};

pub fn config(url: &str) -> String {
    format!(
        "
route:
  receiver: team-chat
  group_by: [alertname, cluster]
  routes:
    - {{matchers: [severity=critical], receiver: pager, repeat_interval: 1h}}
    - {{matchers: [team=data], receiver: data-chat}}
receivers:
  - {{name: team-chat, webhook_configs: [{{url: '{url}'}}]}}
  - {{name: data-chat, webhook_configs: [{{url: '{url}'}}]}}
  - {{name: pager, webhook_configs: [{{url: '{url}'}}]}}
"
    )
}

/// Name, severity, team, instances, summary; then, in minutes, how often it fires, for how long, and since when it does now.
type Rule = (&'static str, &'static str, &'static str, &'static [&'static str], &'static str, i64, i64, Option<i64>);

const RULES: [Rule; 8] = [
    ("ReplicaLag", "critical", "data", &["db-2"], "The replica is more than 30 s behind.", 310, 8, Some(6)),
    ("CheckoutErrors", "critical", "shop", &["web-1", "web-2"], "Over 2% of checkouts fail.", 1_900, 35, Some(21)),
    ("DiskFillingUp", "warning", "platform", &["log-1"], "/var is full in 20 hours.", 2_700, 600, Some(190)),
    ("QueueNotDraining", "warning", "shop", &["mq-1"], "No thumbnail was made for 5 minutes.", 420, 14, Some(12)),
    ("CertificateExpires", "warning", "platform", &["edge-1"], "It expires in 9 days.", 20_000, 1, Some(1_700)),
    ("HighLatency", "warning", "shop", &["api-1", "api-2", "api-3"], "The slowest 1% take over 800 ms.", 760, 25, None),
    ("HostDown", "critical", "platform", &["hv-7"], "The host does not answer.", 4_100, 130, None),
    ("SlowQueries", "warning", "data", &["db-1"], "Queries wait for locks.", 1_130, 45, None),
];

struct Firing {
    labels: Labels,
    summary: &'static str,
    from: Time,
    until: Option<Time>,
}

pub struct Week {
    firings: Vec<Firing>,
    end: Time,
    /// When `BackupFailed` pages: at 03:12 UTC, in the night before the last.
    pub night_page: Time,
}

impl Week {
    /// `noisy` further alerts notify 672 times each. It begins a day early, so that the record of the week is whole.
    pub fn until_now(noisy: i64) -> Week {
        let (end, minutes, mut firings) = (Utc::now(), TimeDelta::minutes, Vec::new());
        let start = end - TimeDelta::days(8);
        let mut fire = |[name, severity, team, instance]: [&str; 4], summary, from, until| {
            let labels = [("alertname", name), ("severity", severity), ("team", team), ("instance", instance)];
            let labels = Labels::from_pairs(labels.into_iter().chain([("cluster", "fra")]));
            firings.push(Firing { labels, summary, from, until });
        };
        for (name, severity, team, instances, summary, every, lasts, since) in RULES {
            for instance in instances {
                let last = end - minutes(since.unwrap_or(0) + lasts + 20);
                let starts = (0..).map(|n: i64| start + minutes(every / 3 + n * every + n * n * 37 % (every / 2)));
                for from in starts.take_while(|from| *from < last) {
                    fire([name, severity, team, instance], summary, from, Some(from + minutes(lasts)));
                }
                since.inspect(|since| fire([name, severity, team, instance], summary, end - minutes(*since), None));
            }
        }
        for (n, half_hour) in (0..noisy).flat_map(|n| (48..384).map(move |half_hour| (n, half_hour))) {
            let from = start + minutes(half_hour * 30 + n % 20);
            fire([&format!("Noisy{n}"), "warning", "shop", "api-1"], "It flaps.", from, Some(from + minutes(4)));
        }
        let night_page = end.duration_trunc(TimeDelta::days(1)).unwrap() + minutes(192) - TimeDelta::days(1);
        let failed = ["BackupFailed", "critical", "data", "db-1"];
        fire(failed, "The nightly backup ended with an error.", night_page, Some(night_page + minutes(50)));
        Week { firings, end, night_page }
    }

    /// What still fires, for the API.
    pub fn alerts(&self) -> Value {
        let alert = |firing: &Firing| {
            let labels: serde_json::Map<_, _> =
                firing.labels.iter().map(|(name, value)| (name.into(), value.into())).collect();
            json!({"labels": labels, "annotations": {"summary": firing.summary}, "startsAt": firing.from})
        };
        self.firings.iter().filter(|firing| firing.until.is_none()).map(alert).collect()
    }

    pub fn write(&self, directory: &Path) {
        self.play(directory, "--cluster.listen-address=");
    }

    /// A node without a cluster would record this machine's name as the sender.
    pub fn write_as_member(&self, directory: &Path, name: &str) {
        self.play(directory, &format!("--cluster.listen-address=127.0.0.1:9094 --cluster.peer-name={name}"));
    }

    #[tokio::main(flavor = "current_thread", start_paused = true)]
    async fn play(&self, directory: &Path, cluster_flags: &str) {
        let clock = Clock::simulated(self.end - TimeDelta::days(8));
        let machine = Machine {
            disk: None,
            network: SimNet::new(0).host(Ipv4Addr::LOCALHOST.into()),
            notifiers: Arc::new(|_, _, _| Ok(Arc::new(Accepting))),
            ..Machine::in_memory(clock.clone(), 0, MemoryDisk::new(), || config("http://127.0.0.1/"))
        };
        let options = Options::of_line(&format!("{cluster_flags} --data.maintenance-interval=12h")).unwrap();
        let options = Options { storage_path: directory.into(), ..options };
        let node = Node::open(options, machine, "http://localhost").unwrap().start().await.unwrap();
        let mut steps = Vec::new();
        for (index, Firing { labels, from, until, .. }) in self.firings.iter().enumerate() {
            let (far, taken) = (self.end + TimeDelta::hours(1), *from + TimeDelta::minutes(7));
            steps.push((*from, index, Some(far)));
            steps.extend(until.map(|until| (until, index, Some(until))));
            let is_long = until.is_some_and(|until| until - *from > TimeDelta::minutes(30));
            steps.extend((is_long && labels.get("severity") == Some("critical")).then_some((taken, index, None)));
        }
        steps.sort_unstable();
        for (at, index, ends_at) in steps {
            tokio::time::sleep_until(clock.instant_of(at)).await;
            match ends_at {
                Some(ends_at) => post(&node, &self.firings[index], ends_at),
                None => acknowledge(&node, &self.firings[index].labels, at).await,
            }
        }
        tokio::time::sleep_until(clock.instant_of(self.end)).await;
        node.stop().await;
    }
}

fn post(node: &Node, firing: &Firing, ends_at: Time) {
    let posted = Posted {
        fingerprint: firing.labels.fingerprint(),
        labels: firing.labels.iter().map(|(name, value)| (name.into(), value.into())).collect(),
        annotations: [("summary".into(), firing.summary.into())].into_iter().collect(),
        generator_url: "".into(),
        starts_at: firing.from,
        ends_at,
        timeout: false,
        start_given: true,
        zones: Zones::default(),
    };
    node.api.alerts.note_post();
    node.api.intake.accept(&[posted], node.api.clock.now());
}

async fn acknowledge(node: &Node, labels: &Labels, at: Time) {
    let matcher =
        |(name, value): (&str, &str)| MatcherText { op: MatchOp::Equal, name: name.into(), value: value.into() };
    let draft = Draft::acknowledgement(labels.iter().map(matcher).collect(), "on-call".to_owned(), "", at);
    // It takes effect at once. The wait for a real disk may run out, since virtual time does not stop for it.
    let _ = node.api.silences.set(draft, &User::default()).await;
}

struct Accepting;

impl Notifier for Accepting {
    fn notify<'a>(&'a self, _: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(std::future::ready(Ok(Receipt::default())))
    }
}

//! Tests of the decision log, on an in-memory disk that can fail or be damaged, and on a real disk.

use std::{collections::HashMap, io::ErrorKind, sync::Arc, time::Duration};

use super::*;
use crate::{
    alert::{
        Fingerprint, Labels,
        matcher::{ParseMode, parse_matcher},
    },
    base::{
        clock::Clock,
        storage::{Directory, MemoryDisk, SmallFiles as _, testing::metrics},
    },
    history::merged::{Depth, Gap, MergedHistory},
};

const CONFIG: DecisionsConfig = DecisionsConfig { bytes_max: 4 << 20, age_max: Duration::from_secs(120 * 3600) };

/// A node's decision log, in virtual time.
struct TestNode {
    disk: MemoryDisk,
    clock: Clock,
    metrics: Arc<Metrics>,
    decisions: Decisions,
    reader: Reader,
    runs: Mutex<HashMap<String, Run>>,
}

impl TestNode {
    fn new(config: DecisionsConfig) -> Self {
        let clock = Clock::simulated(Time::from_timestamp(1_800_000_000, 0).unwrap());
        Self::on(MemoryDisk::new(), clock, config)
    }

    fn on(disk: MemoryDisk, clock: Clock, config: DecisionsConfig) -> Self {
        let metrics = metrics();
        let seam: Arc<dyn Disk> = Arc::new(disk.clone());
        let decisions = Decisions::open(config, "n1", &seam, &clock, &metrics, WriterMode::Task);
        let reader = Reader::new(decisions.clone(), "n1", None);
        TestNode { disk, clock, metrics, decisions, reader, runs: Mutex::default() }
    }

    /// Returns the node as it starts again after a `kill -9`.
    fn restarted(self) -> Self {
        Self::on(self.disk, self.clock, CONFIG)
    }

    async fn pass(&self, seconds: u64) {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
    }

    /// Records a notification that was sent.
    fn notify(&self, name: &str) {
        self.decisions.record(self.runs.lock().entry(name.to_owned()).or_default(), || Box::new(sent(name)));
    }

    /// Records a flush after which nothing was due.
    fn idle(&self, name: &str) {
        let mut runs = self.runs.lock();
        let run = runs.entry(name.to_owned()).or_default();
        self.decisions.note(run, Signature::new().with_text(name), self.clock.now(), || {
            let decision = Decision { outcome: Outcome::NotDue, why: Why::NothingNew, ..sent(name) };
            Box::new(Decision { attempt: None, log: None, ..decision })
        });
    }

    async fn find(&self, query: Query) -> Vec<String> {
        names(&self.reader.local(&query).await)
    }

    async fn all(&self) -> Vec<String> {
        self.find(Query { limit: 500, ..Query::default() }).await
    }

    fn files(&self) -> Vec<(String, u64)> {
        self.disk.list("decisions").unwrap()
    }
}

fn labels(name: &str) -> Labels {
    [("alertname", name), ("job", "test")].into_iter().collect()
}

fn sent(name: &str) -> Decision {
    let group = Group {
        key: format!("{{}}:{{alertname={name:?}}}").into(),
        labels: [("alertname", name)].into_iter().collect(),
        route: "{}".into(),
    };
    let alert = Alert {
        fingerprint: labels(name).fingerprint(),
        labels: Some(labels(name)),
        status: Status::Firing,
        starts_at: None,
        ends_at: None,
        notified: true,
        muted: None,
    };
    let at = Time::from_timestamp(1_800_000_000, 0).unwrap();

    Decision {
        integration: Some(Slot { kind: "webhook".into(), index: 0 }),
        alerts: vec![alert],
        totals: Totals { firing: 1, ..Totals::default() },
        attempt: Some(Attempt {
            number: 1,
            requested_at: at,
            took: Duration::from_millis(20),
            error: None,
            kind: None,
            handed_over: false,
        }),
        log: Some(Logged { notifications: 1, at }),
        ..Decision::new(Outcome::Notified, Why::FirstNotification, "team".into(), Arc::new(group))
    }
}

#[test]
fn an_outcome_is_parsed_from_its_name() {
    for outcome in Outcome::ALL {
        assert_eq!(outcome.as_str().parse(), Ok(outcome));
    }
    assert_eq!("told".parse(), Ok(Outcome::Notified));
}

/// Returns a line for each decision of `page`: its outcome, its `alertname`, and its count if it was repeated.
fn names(page: &Page) -> Vec<String> {
    let line = |decision: &Decision| {
        let name = decision.group.labels.get("alertname").unwrap_or("?");
        let times = if decision.count == 1 { String::new() } else { format!(" x{}", decision.count) };
        format!("{} {name}{times}", decision.outcome.as_str())
    };
    page.decisions.iter().map(line).collect()
}

#[tokio::test(start_paused = true)]
async fn decisions_are_found_newest_first_also_after_a_restart() {
    let node = TestNode::new(CONFIG);
    node.notify("a");
    node.pass(5).await;
    node.notify("b");
    assert_eq!(node.all().await, ["notified b", "notified a"]);

    let node = node.restarted();
    node.notify("c");
    let page = node.reader.local(&Query::default()).await;
    assert_eq!(names(&page), ["notified c", "notified b", "notified a"]);
    let ids: Vec<u64> = page.decisions.iter().map(|decision| decision.id).collect();
    assert_eq!(ids, [3, 2, 1]);

    let b = &page.decisions[1];
    let at = Time::from_timestamp(1_800_000_005, 0).unwrap();
    assert_eq!(*b, Decision { node: "n1".into(), id: 2, at, last: at, ..sent("b") });
    assert_eq!(page.nodes.len(), 1);
    assert_eq!((page.nodes[0].state, page.nodes[0].newest), (Answered::Yes, Some(at)));
}

#[tokio::test(start_paused = true)]
async fn a_firing_within_one_second_is_told_from_an_end_without_an_earlier_start() {
    let mut node = TestNode::new(CONFIG);
    let start = node.clock.now() + chrono::TimeDelta::milliseconds(100);
    for (name, ms) in [("brief", 500), ("bare", 0)] {
        let mut decision = sent(name);
        decision.alerts[0].starts_at = Some(start);
        decision.alerts[0].ends_at = Some(start + chrono::TimeDelta::milliseconds(ms));
        node.decisions.record(&mut Run::default(), || Box::new(decision));
    }

    for _ in 0..2 {
        node.pass(60).await;
        let page = node.reader.local(&Query { limit: 10, ..Query::default() }).await;
        let has_fired = page.decisions.iter().map(|decision| decision.alerts[0].starts_at < decision.alerts[0].ends_at);
        assert_eq!(Vec::from_iter(has_fired), [false, true]);

        node = node.restarted();
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_decisions_do_not_fill_the_log() {
    let node = TestNode::new(CONFIG);
    for _ in 0..36 {
        for group in 0..200 {
            node.idle(&format!("g{group}"));
        }
        node.pass(300).await;
    }

    let page = node.reader.local(&Query { limit: 500, ..Query::default() }).await;
    assert_eq!(page.decisions.len(), 200);
    assert!(page.decisions.iter().all(|decision| decision.count == 36));
    let first = page.decisions[0].at;
    let last = page.decisions[0].last;
    assert_eq!((last - first).num_minutes(), 35 * 5);
    assert_eq!(node.metrics.decisions_recorded_total.get(), 200);
}

#[tokio::test(start_paused = true)]
async fn counts_survive_a_clean_stop_and_otherwise_up_to_the_last_hour() {
    let node = TestNode::new(CONFIG);
    for _ in 0..15 {
        node.idle("a");
        node.pass(300).await;
        // Counts are written together with other decisions, or every ten minutes.
        node.notify("z");
    }

    let node = node.restarted();
    let of_a = Query { fingerprint: Some(labels("a").fingerprint()), ..Query::default() };
    assert_eq!(
        node.find(of_a.clone()).await,
        ["not_due a x12"],
        "as of one hour after the first, when the count was written"
    );

    node.idle("b");
    node.idle("b");
    node.decisions.close().await;
    let node = node.restarted();
    assert_eq!(node.all().await[..1], ["not_due b x2"]);
    assert_eq!(node.find(of_a).await, ["not_due a x12"]);
}

#[tokio::test(start_paused = true)]
async fn an_ended_group_is_freed_on_request_and_its_count_is_written() {
    let node = TestNode::new(CONFIG);
    let decision = sent("ended");
    let group = Arc::downgrade(&decision.group);
    node.decisions.record(&mut Run::default(), || Box::new(decision.clone()));
    for name in ["ended", "ended", "running"] {
        node.idle(name);
    }
    node.runs.lock().remove("ended");
    drop(decision);

    node.decisions.forget_ended_groups();
    assert_eq!((group.strong_count(), node.decisions.0.as_ref().unwrap().runs.lock().count()), (0, 1));

    node.idle("running");
    assert_eq!(node.all().await, ["not_due running x2", "not_due ended x2", "notified ended"]);
    assert_eq!(node.restarted().all().await[1], "not_due ended x2");
}

#[tokio::test(start_paused = true)]
async fn another_decision_ends_the_count() {
    let node = TestNode::new(CONFIG);
    for act in [TestNode::idle, TestNode::idle, TestNode::notify, TestNode::idle, TestNode::idle, TestNode::idle] {
        act(&node, "a");
        node.pass(60).await;
    }
    assert_eq!(node.all().await, ["not_due a x3", "notified a", "not_due a x2"]);
}

#[tokio::test(start_paused = true)]
async fn filters_select_by_alert_receiver_outcome_and_time() {
    let node = TestNode::new(CONFIG);
    for name in ["a", "b", "c"] {
        node.notify(name);
        node.pass(60).await;
        node.idle(name);
        node.pass(60).await;
    }

    let matchers = |text: &str| vec![parse_matcher(ParseMode::Utf8, text).unwrap()];
    let with = |matcher: &str| Query { matchers: matchers(matcher), ..Query::default() };
    assert_eq!(node.find(with("alertname=\"a\"")).await, ["not_due a", "notified a"]);
    assert_eq!(node.find(with("alertname=~\"a|c\"")).await, ["not_due c", "notified c", "not_due a", "notified a"]);
    assert_eq!(node.find(with("none!=\"\"")).await, [""; 0]);

    let fingerprint = Some(labels("b").fingerprint());
    assert_eq!(node.find(Query { fingerprint, ..Query::default() }).await, ["not_due b", "notified b"]);

    let outcomes = vec![Outcome::Notified];
    assert_eq!(node.find(Query { outcomes, ..Query::default() }).await, ["notified c", "notified b", "notified a"]);

    let receiver = |text: &str| Query { receiver: Some(Pattern::new(text).unwrap()), ..Query::default() };
    assert_eq!((node.find(receiver("te.m")).await.len(), node.find(receiver("te")).await.len()), (6, 0));

    let at = |seconds: i64| Time::from_timestamp(1_800_000_000 + seconds, 0);
    let between = Query { since: at(100), until: at(190), ..Query::default() };
    assert_eq!(node.find(between).await, ["not_due b", "notified b"]);
}

#[tokio::test(start_paused = true)]
async fn a_repeated_decision_is_found_by_its_last_time() {
    let node = TestNode::new(CONFIG);
    for _ in 0..20 {
        node.idle("a");
        node.pass(600).await;
    }

    let since = Some(node.clock.now() - TimeDelta::minutes(15));
    assert_eq!(node.find(Query { since, ..Query::default() }).await, ["not_due a x20"]);
    let since = Some(node.clock.now() - TimeDelta::minutes(5));
    assert_eq!(node.find(Query { since, ..Query::default() }).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn pages_have_no_gaps_while_decisions_are_added() {
    let node = TestNode::new(CONFIG);
    for number in 0..25 {
        node.notify(&format!("g{number}"));
        node.pass(1).await;
    }

    let mut seen = Vec::new();
    let mut cursor = None;
    loop {
        let page = node.reader.local(&Query { limit: 10, cursor, ..Query::default() }).await;
        seen.extend(names(&page));
        node.notify("new");
        cursor = page.next.map(|next| next.to_string().parse().unwrap());
        if cursor.is_none() {
            break;
        }
    }

    let want: Vec<String> = (0..25).rev().map(|number| format!("notified g{number}")).collect();
    assert_eq!(seen, want);
}

#[tokio::test(start_paused = true)]
async fn alerts_that_are_only_counted_are_found_by_the_labels_of_the_group() {
    let node = TestNode::new(CONFIG);
    let decision = sent("a");
    let totals = Totals { firing: 1_000, ..Totals::default() };
    node.decisions.record(&mut Run::default(), || Box::new(Decision { totals, ..decision }));

    let hidden: Labels = [("alertname", "a"), ("job", "hidden")].into_iter().collect();
    let query = |labels: &Labels| Query {
        fingerprint: Some(labels.fingerprint()),
        labels: Some(labels.clone()),
        ..Query::default()
    };
    assert_eq!(node.find(query(&hidden)).await.len(), 1);

    let other: Labels = [("alertname", "b"), ("job", "hidden")].into_iter().collect();
    assert_eq!(node.find(query(&other)).await.len(), 0);
    let unknown = Query { fingerprint: Some(Fingerprint(1)), ..Query::default() };
    assert_eq!(node.find(unknown).await.len(), 0);
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn the_log_stays_within_its_size_and_the_oldest_is_removed_first() {
    let config = DecisionsConfig { bytes_max: 1 << 20, ..CONFIG };
    let node = TestNode::new(config);
    for number in 0..20_000 {
        node.notify(&format!("g{number}"));
        let size: u64 = node.files().iter().map(|(_, bytes)| bytes).sum();
        assert!(size <= 1 << 20, "{size} bytes after {number}");
    }

    let page = node.reader.local(&Query::default()).await;
    assert_eq!(names(&page)[0], "notified g19999");

    let outcomes = vec![Outcome::Notified];
    let oldest =
        Query { matchers: vec![parse_matcher(ParseMode::Utf8, "alertname=g0").unwrap()], outcomes, ..Query::default() };
    assert!(node.find(oldest).await.is_empty());
    assert!(node.metrics.decisions_size_bytes.get() > 900_000);
}

#[tokio::test(start_paused = true)]
async fn the_log_stays_within_its_age() {
    let node = TestNode::new(DecisionsConfig { age_max: Duration::from_secs(16 * 3600), ..CONFIG });
    for hour in 0..30 {
        node.notify(&format!("h{hour}"));
        node.pass(3600).await;
    }

    let all = node.all().await;
    assert_eq!((all.first().unwrap().as_str(), all.last().unwrap().as_str()), ("notified h29", "notified h14"));
    assert!(node.files().len() <= 18, "{:?}", node.files());
}

#[tokio::test(start_paused = true)]
async fn a_damaged_file_loses_only_its_damaged_part() {
    let node = TestNode::new(CONFIG);
    for name in ["a", "b", "c"] {
        node.notify(name);
    }

    let [(file, _)] = node.files().try_into().unwrap();
    let name = format!("decisions/{file}");
    let whole = node.disk.read(&name).unwrap().unwrap();
    let third = whole.len() / 3;
    let damaged = |index: usize| {
        let mut bytes = whole.clone();
        bytes[index] ^= 0xFF;
        bytes
    };

    for (index, want) in [
        (10, ["notified c", "notified b"]),
        (third + 10, ["notified c", "notified a"]),
        (2 * third + 30, ["notified b", "notified a"]),
    ] {
        node.disk.set_file(&name, damaged(index));
        assert_eq!(node.all().await, want, "{index}");
    }

    // The file is truncated in its last block, so the node begins another one after a restart.
    node.disk.set_file(&name, whole[..whole.len() - 5].to_vec());
    let node = node.restarted();
    node.notify("d");
    assert_eq!(node.all().await, ["notified d", "notified b", "notified a"]);

    node.disk.set_file(&name, vec![0xCA; 100_000]);
    assert_eq!(node.restarted().all().await, ["notified d"]);
}

#[tokio::test(start_paused = true)]
async fn a_failing_disk_only_loses_decisions() {
    let node = TestNode::new(CONFIG);
    node.notify("a");

    node.disk.fail(Some(ErrorKind::StorageFull), 0);
    node.notify("b");
    node.notify("c");
    assert_eq!(node.metrics.decisions_write_errors_total.get(), 2);

    node.disk.fail(None, 0);
    node.notify("d");
    assert_eq!(node.all().await, ["notified d", "notified a"]);
    assert_eq!(node.restarted().all().await, ["notified d", "notified a"]);
}

#[tokio::test(start_paused = true)]
async fn a_log_that_is_off_keeps_nothing() {
    let node = TestNode::new(DecisionsConfig { bytes_max: 0, ..CONFIG });
    node.notify("a");
    node.idle("a");

    let page = node.reader.local(&Query::default()).await;
    assert!(page.decisions.is_empty() && !node.reader.is_on() && node.files().is_empty());
    assert_eq!(page.nodes[0].state, Answered::Off);

    let never = DecisionsConfig { age_max: Duration::ZERO, ..CONFIG };
    assert!(!TestNode::new(never).reader.is_on());
}

/// Returns a reader for `own` that asks `peers`. A peer without a reader never answers.
fn reader_among(own: &TestNode, peers: Vec<(&'static str, Option<Reader>)>) -> Reader {
    let ask: AskPeers = Arc::new(move |subject, question, _| {
        let peers = peers.clone();
        Box::pin(async move {
            let mut answers = Vec::new();
            for (name, reader) in peers {
                let answer = match reader {
                    Some(reader) => reader.answer(subject, question(name)).await,
                    None => None,
                };
                answers.push((Arc::from(name), answer));
            }
            answers
        })
    });
    Reader::new(own.decisions.clone(), "n1", Some(ask))
}

#[tokio::test(start_paused = true)]
async fn answers_of_all_nodes_are_merged_and_missing_ones_reported() {
    let clock = Clock::simulated(Time::from_timestamp(1_800_000_000, 0).unwrap());
    let own = TestNode::on(MemoryDisk::new(), clock.clone(), CONFIG);
    let other = TestNode::on(MemoryDisk::new(), clock.clone(), CONFIG);
    let off = TestNode::on(MemoryDisk::new(), clock, DecisionsConfig { bytes_max: 0, ..CONFIG });

    for number in 0..20 {
        let node = if number % 3 == 0 { &own } else { &other };
        node.notify(&format!("g{number}"));
        own.pass(1).await;
    }

    let peers = vec![("n2", Some(other.reader.clone())), ("n3", None), ("n4", Some(off.reader.clone()))];
    let reader = reader_among(&own, peers);
    let mut seen = Vec::new();
    let mut cursor = None;
    loop {
        let page = reader.everywhere(&Query { limit: 7, cursor, ..Query::default() }).await;
        let states: Vec<(&str, Answered)> = page.nodes.iter().map(|node| (&*node.node, node.state)).collect();
        assert_eq!(states, [("n1", Answered::Yes), ("n2", Answered::Yes), ("n3", Answered::No), ("n4", Answered::Off)]);
        seen.extend(names(&page));
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }

    let want: Vec<String> = (0..20).rev().map(|number| format!("notified g{number}")).collect();
    assert_eq!(seen, want);
    assert_eq!(names(&reader.local(&Query::default()).await).len(), 7);
}

#[tokio::test(start_paused = true)]
async fn a_query_is_the_same_after_decoding() {
    let node = TestNode::new(CONFIG);
    node.notify("a");
    node.idle("a");
    node.notify("b");

    let matchers = ["alertname=~\"a|b\"", "job!=\"x\"", "nothing!~\".+\""];
    let query = Query {
        matchers: matchers.map(|text| parse_matcher(ParseMode::Utf8, text).unwrap()).to_vec(),
        fingerprint: Some(labels("a").fingerprint()),
        labels: Some(labels("a")),
        receiver: Some(Pattern::new("te.*").unwrap()),
        outcomes: vec![Outcome::Notified, Outcome::Deferred],
        since: Some(node.clock.now() - TimeDelta::seconds(1)),
        until: Some(node.clock.now()),
        limit: 5,
        cursor: None,
        words: vec!["alertn".to_owned()],
        ..Query::default()
    };

    let bytes = peer_query::write_query(&query, "n1");
    let (read, below) = peer_query::read_query(&bytes).unwrap();
    assert_eq!((&read.matchers, &read.labels, read.since, below), (&query.matchers, &query.labels, query.since, None));
    assert_eq!(peer_query::write_query(&read, "n1"), bytes);

    assert_eq!(names(&node.reader.local(&read).await), ["notified a"]);
    assert_eq!(read.words, query.words);
    assert_eq!(node.find(Query { words: vec!["absent".to_owned()], ..read }).await.len(), 0);
}

#[tokio::test]
async fn on_a_real_disk_decisions_are_written_in_the_background() {
    let directory = tempfile::tempdir().unwrap();
    let disk: Arc<dyn Disk> = Arc::new(Directory::create(directory.path()).unwrap());
    let open = || Decisions::open(CONFIG, "n1", &disk, &Clock::system(), &metrics(), WriterMode::Thread);

    let decisions = open();
    for number in 0..2_000 {
        decisions.record(&mut Run::default(), || Box::new(sent(&format!("g{number}"))));
    }

    let reader = Reader::new(decisions.clone(), "n1", None);
    let page = reader.local(&Query { limit: 500, ..Query::default() }).await;
    assert_eq!((page.decisions.len(), names(&page)[0].as_str()), (500, "notified g1999"));

    decisions.close().await;
    assert!(directory.path().join("decisions").is_dir());

    let reader = Reader::new(open(), "n1", None);
    let page = reader.local(&Query::default()).await;
    assert_eq!((page.decisions[0].id, names(&page)[0].as_str()), (2_000, "notified g1999"));
}

/// Returns a flush at which silences muted `alerts`. Each alert is given as its name, its silences, and whether it
/// fires.
fn muted(name: &str, alerts: &[(&str, &[&str], bool)]) -> Decision {
    let base = sent(name);
    let alert = |(alert, silences, fires): &(&str, &[&str], bool)| Alert {
        fingerprint: labels(alert).fingerprint(),
        labels: Some(labels(alert)),
        status: if *fires { Status::Firing } else { Status::Resolved },
        starts_at: None,
        ends_at: None,
        notified: false,
        muted: Some(Arc::new(Muted::Silences(silences.iter().map(|id| (*id).into()).collect()))),
    };

    Decision {
        outcome: Outcome::Muted,
        why: Why::Muted,
        integration: None,
        alerts: alerts.iter().map(alert).collect(),
        totals: Totals { muted: u32::try_from(alerts.len()).unwrap(), ..Totals::default() },
        attempt: None,
        log: None,
        ..base
    }
}

impl TestNode {
    fn mute(&self, name: &str, alerts: &[(&str, &[&str], bool)]) {
        self.decide(name, 1, || muted(name, alerts));
    }

    /// Records a decision for the group `name`. Decisions with the same `kind` count as equal.
    fn decide(&self, name: &str, kind: u64, make: impl FnOnce() -> Decision) {
        let mut runs = self.runs.lock();
        let run = runs.entry(name.to_owned()).or_default();
        self.decisions.note(run, Signature::new().with(kind), self.clock.now(), || Box::new(make()));
    }

    /// Returns how many seconds ago the silence `id` last muted alerts, how many, and whether that is a lower bound.
    async fn activity(&self, id: &str) -> Option<(i64, u32, bool)> {
        let found = self.reader.silence_activity(&[id.into()]).await;
        found.get(id).map(|last| ((self.clock.now() - last.at).num_seconds(), last.alerts, last.or_more))
    }

    async fn known_since(&self) -> i64 {
        (self.clock.now() - self.reader.silence_activity(&[]).await.since.unwrap()).num_seconds()
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_activity_of_a_silence_survives_repeats_and_restarts() {
    let node = TestNode::new(CONFIG);
    let alerts: [(&str, &[&str], bool); 4] =
        [("a", &["s1"], true), ("b", &["s1", "s2"], true), ("c", &["s1"], true), ("d", &["s1"], false)];
    node.mute("g", &alerts);
    assert_eq!([node.activity("s1").await, node.activity("s2").await], [Some((0, 3, false)), Some((0, 1, false))]);

    // A repetition is only counted, but updates the time.
    node.pass(30).await;
    node.mute("g", &alerts);
    node.pass(5).await;
    assert_eq!([node.activity("s1").await, node.activity("s3").await], [Some((5, 3, false)), None]);

    // A flush of another group, and one without silences.
    node.mute("h", &[("x", &["s1"], true)]);
    node.pass(5).await;
    node.notify("i");
    assert_eq!([node.activity("s1").await, node.activity("s2").await], [Some((5, 1, false)), Some((10, 1, false))]);

    // The run of `g` ends and is removed, but its silences are kept.
    node.decide("g", 2, || sent("g"));
    node.pass(601).await;
    node.notify("i");
    assert_eq!([node.activity("s1").await, node.activity("s2").await], [Some((606, 1, false)), Some((611, 1, false))]);

    node.decisions.close().await;
    let node = node.restarted();
    assert_eq!([node.activity("s1").await, node.activity("s2").await], [Some((606, 1, false)), Some((611, 1, false))]);
    assert_eq!(node.known_since().await, 641, "as far as the files reach");
}

#[tokio::test(start_paused = true)]
async fn in_a_large_group_the_number_of_silenced_alerts_is_a_minimum() {
    let node = TestNode::new(CONFIG);
    node.decide("g", 1, || Decision {
        totals: Totals { muted: 300, ..Totals::default() },
        ..muted("g", &[("a", &["s"], true), ("b", &["s"], true)])
    });
    assert_eq!(node.activity("s").await, Some((0, 2, true)));
    assert_eq!(node.restarted().activity("s").await, Some((0, 2, true)));
}

#[tokio::test(start_paused = true)]
async fn activity_older_than_the_log_is_removed() {
    let node = TestNode::new(CONFIG);
    node.mute("g", &[("a", &["s"], true)]);
    node.notify("b");
    node.runs.lock().clear();

    node.pass(119 * 3600).await;
    node.notify("b");
    assert_eq!(node.activity("s").await, Some((119 * 3600, 1, false)));

    node.pass(2 * 3600).await;
    node.notify("b");
    assert_eq!((node.activity("s").await, node.known_since().await), (None, 120 * 3600));
}

#[tokio::test(start_paused = true)]
async fn the_newest_activity_of_all_nodes_counts() {
    let clock = Clock::simulated(Time::from_timestamp(1_800_000_000, 0).unwrap());
    let own = TestNode::on(MemoryDisk::new(), clock.clone(), CONFIG);
    own.mute("g", &[("a", &["s1"], true)]);
    own.pass(10).await;

    let other = TestNode::on(MemoryDisk::new(), clock.clone(), CONFIG);
    other.mute("g", &[("a", &["s1", "s2"], true), ("b", &["s1"], true)]);
    let off = TestNode::on(MemoryDisk::new(), clock, DecisionsConfig { bytes_max: 0, ..CONFIG });
    own.pass(1).await;

    let peers = vec![("n2", Some(other.reader.clone())), ("n3", None), ("n4", Some(off.reader.clone()))];
    let reader = reader_among(&own, peers);

    // There are more ids than fit into one request.
    let mut ids: Vec<Arc<str>> = (0..2_500).map(|number| format!("none-{number}").into()).collect();
    ids.extend(["s1".into(), "s2".into()]);
    let found = reader.silence_activity(&ids).await;

    let s1 = found.get("s1").unwrap();
    let s2 = found.get("s2").unwrap();
    assert_eq!(((s1.at, s1.alerts), (s2.at, s2.alerts)), ((s2.at, 2), (own.clock.now() - TimeDelta::seconds(1), 1)));
    assert_eq!(found.get("none-1"), None);
    assert_eq!(found.unanswered.iter().map(|name| &**name).collect::<Vec<_>>(), ["n3"]);

    // n2 knows nothing from before its start.
    assert_eq!(found.since, Some(own.clock.now() - TimeDelta::seconds(1)));
    assert_eq!(off.reader.silence_activity(&ids).await, SilenceActivity::default());
}

#[test]
fn invalid_questions_and_answers_about_silences_are_ignored() {
    let ids: Vec<Arc<str>> = vec!["a".into(), "b".into()];
    assert_eq!(silence_activity::read_question(&silence_activity::write_question(&ids)), Some(ids.clone()));

    let many: Vec<Arc<str>> = vec!["a".into(); silence_activity::IDS_MAX + 1];
    assert_eq!(
        (
            silence_activity::read_question(&silence_activity::write_question(&many)),
            silence_activity::read_question(b"\xff")
        ),
        (None, None)
    );

    let at = Time::from_timestamp(1_800_000_000, 0).unwrap();
    let known = NodeActivity { last: vec![None, Some(Activity { at, alerts: 3, or_more: true })], since: at };
    let bytes = silence_activity::write_answer(Some(&known));
    assert_eq!(silence_activity::read_answer(&bytes, &ids), Some(Some(known)));

    // Indexes beyond the requested ids are ignored.
    assert_eq!(
        silence_activity::read_answer(&bytes, &ids[..1]),
        Some(Some(NodeActivity { last: vec![None], since: at }))
    );
    assert_eq!(silence_activity::read_answer(&silence_activity::write_answer(None), &ids), Some(None));
    assert_eq!(silence_activity::read_answer(b"\xff", &ids), None);
}

#[test]
fn a_block_of_the_first_release_is_read_and_written_unchanged() {
    let recorded = hex::decode(concat!(
        "0a026e311aa40109c74185bdcf9cc36e12036b65791a047465616d22027b7d2a8901046c6f6e6782017878787878787878787878",
        "78787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878",
        "78787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878787878",
        "7878787878787878787878787878783219099b636c1da5d7ba3e1209616c6572746e616d6512036a6f62121c09a894584ba6ce7c",
        "0c199b636c1da5d7ba3e22080101054174657374121c095d1910922d1703cf199b636c1da5d7ba3e220801010542746573742249",
        "0807108080c489e5c5b20639c74185bdcf9cc36e4207776562686f6f6b620d09a894584ba6ce7c0c100218016a0d0802195d1910",
        "922d1703cf20027001a20106080118a09c01a80101",
    ))
    .unwrap();

    let at = Time::from_timestamp(1_800_000_000, 0).unwrap();
    let mut decision = Decision { node: "n1".into(), id: 7, at, last: at, ..sent("A") };
    let source = labels("B");
    let inhibited = Muted::Inhibited { source: source.fingerprint(), labels: Some(source), rule: 2 };
    decision.alerts[0].muted = Some(Arc::new(inhibited));
    let group_labels = [("long", "x".repeat(130))].into_iter().collect();
    decision.group = Arc::new(Group { key: "key".into(), labels: group_labels, route: "{}".into() });

    let mut dictionary = wire::Dictionary::default();
    let mut written = Vec::new();
    dictionary.begin(&mut written, "n1");
    dictionary.write_decision(&mut written, &decision);
    assert_eq!(hex::encode(written), hex::encode(&recorded));

    let mut records = wire::Records::default();
    records.read(recorded.to_vec().into()).unwrap();
    let message = records.messages().next().unwrap();
    assert_eq!(records.decision(&records.batches[0].node, &message), Some(decision));
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_outcome_is_read_as_it_was_written() {
    let node = TestNode::new(CONFIG);
    let at = node.clock.now();
    let source = labels("B");
    let standings = [
        Standing::Unknown,
        Standing::Unflushed(Timer::GroupWait(Duration::ZERO)),
        Standing::Unflushed(Timer::GroupInterval(Duration::from_secs(300))),
        Standing::NoIntegration,
        Standing::Muted(Arc::new(Muted::Silences(vec!["s".into()]))),
        Standing::Muted(Arc::new(Muted::Inhibited { source: source.fingerprint(), labels: Some(source), rule: 0 })),
        Standing::Muted(Arc::new(Muted::OutsideActiveIntervals(vec!["day".into()]))),
        Standing::Due,
        Standing::Open,
        Standing::Failed("401".into()),
        Standing::Logged,
        Standing::Cut,
        Standing::Sent,
    ];
    let messages = [true, false].map(|is_first| Scope::Message { is_first });
    let scopes = messages.into_iter().chain([Scope::Until(at), Scope::SoFar, Scope::Skipped(at)]).cycle();

    let shared = |(standing, scope): (Standing, Scope)| {
        let integration = (standing != Standing::NoIntegration).then(|| Slot { kind: "email".into(), index: 1 });
        let outcome = Arc::new(FiringOutcome { receiver: "team".into(), integration, standing, at, scope });
        let name = |ago| FiringName { alert: labels("A").fingerprint(), at: at - TimeDelta::microseconds(ago) };
        SharedOutcome { outcome, firings: [-5, 0, 86_400_000_001].map(name).into() }
    };
    let written = Vec::from_iter(standings.into_iter().zip(scopes).map(shared));
    node.decisions.record_outcomes(written.clone());
    node.pass(5).await;

    let mut read = Vec::new();
    let keep = |record| {
        if let Record::Fact(_, Fact::Outcomes(some)) = record {
            read.extend(some);
        }
        Time::MIN_UTC
    };
    let beyond = Beyond::of([(labels("A").fingerprint(), at)].into_iter());
    node.restarted().reader.all(&Query { records: Selected::Outcomes, beyond, ..Query::default() }, keep).await;
    assert_eq!(read, written);
}

/// Returns a node that has logged `notifications` notifications, one a second, each about an alert of 4 kB.
async fn after_storm(notifications: usize) -> TestNode {
    let node = TestNode::new(DecisionsConfig { bytes_max: 64 << 20, ..CONFIG });
    for n in 0..notifications {
        node.decisions.record(&mut Run::default(), || Box::new(Decision { log: None, ..sent(&format!("{n:04000}")) }));
        node.pass(1).await;
    }
    node
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn the_history_of_a_storm_keeps_the_newest_events_that_fit_the_budget_from_any_node() {
    let node = after_storm(1200).await;
    let now = node.clock.now();
    let query = Query { since: Some(now - TimeDelta::seconds(1200)), ..Query::default() };
    let empty = TestNode::on(MemoryDisk::new(), node.clock.clone(), CONFIG);

    for reader in [node.reader.clone(), reader_among(&empty, vec![("n2", Some(node.reader.clone()))])] {
        let whole = MergedHistory::read(&reader, &query, Depth::Messages, now).await;
        assert_eq!((whole.alerts.len(), whole.gaps.len()), (1200, 0));

        let cut =
            MergedHistory::read(&reader.with_limiter(ReadLimiter::within(|| 16 << 20)), &query, Depth::Messages, now)
                .await;
        assert_eq!(cut.gaps, [Gap::TooLarge]);
        assert!((600..1000).contains(&cut.alerts.len()), "{}", cut.alerts.len());
        assert_eq!(i64::try_from(cut.notifications.len()), Ok((now - cut.from).num_seconds()));
    }
}

#[tokio::test(start_paused = true)]
async fn reading_a_history_waits_until_the_previous_one_is_dropped() {
    let node = after_storm(1).await;
    let query = Query::default();
    let read = || {
        tokio::time::timeout(
            Duration::from_secs(60),
            MergedHistory::read(&node.reader, &query, Depth::Messages, node.clock.now()),
        )
    };

    let first = read().await.unwrap();
    assert!(read().await.is_err());

    let second = first.replace(&node.reader, &query, Depth::Messages, node.clock.now()).await;
    assert!(read().await.is_err());

    drop(second);
    assert_eq!(read().await.unwrap().notifications.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn pages_of_many_nodes_are_shorter_and_lose_nothing() {
    let node = after_storm(120).await;
    let reader = reader_among(&node, ["a", "b", "c", "d", "e"].map(|name| (name, Some(node.reader.clone()))).into());

    let first = reader.everywhere(&Query { limit: LIMIT_MAX, ..Query::default() }).await;
    assert!(first.decisions.iter().map(Decision::size).sum::<usize>() < 5 << 20);

    let second = reader.everywhere(&Query { limit: LIMIT_MAX, cursor: first.next, ..Query::default() }).await;
    assert_eq!((first.decisions.len() + second.decisions.len(), second.next), (6 * 120, None));
}

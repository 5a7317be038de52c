//! Holds the model against the real program: it replays the lives (test cases) that `tests/differential/run --record`
//! has played on Alertmanager, and has to make the same requests.

use std::{io::Read as _, sync::Arc};

use carillon::base::{clock::Clock, storage::MemoryDisk};
use parking_lot::Mutex;
use serde::Deserialize;
use tokio::time::{sleep, sleep_until};

use super::{Alertmanager, Luck, Message, Post, Refusal, Setup, Timers};
use crate::{
    chance::Rng,
    process::{Wall, time_of, wall_of},
    receiver::duration,
    routing::{Config, Labels, Matcher},
    scenario::Ms,
};

/// The real program's timers and requests are late by up to this.
const JITTER: Ms = 250;
/// How often a life that depends on chance is replayed.
const TRIES: u64 = 200;

/// The lives with races that differ: the seed, and how many requests of either side have no counterpart.
/// The first difference of each has one of these causes:
/// * 7: of several sources that could inhibit, 0.33 looks at only one. 0.34.1 has mended that, and the model follows.
/// * 11, 16, 32, 51, 68: `repeat_interval` is a multiple of `group_interval`, so milliseconds decide which flush repeats.
/// * 23, 52, 86, 96: a new group is flushed at once, while the other alerts of the same post are still being routed.
/// * 87: a post arrives within milliseconds of a flush.
const KNOWN: [(u64, usize); 11] =
    [(7, 18), (11, 31), (16, 17), (23, 5), (32, 8), (51, 1), (52, 4), (68, 2), (86, 4), (87, 2), (96, 6)];

#[derive(Clone, Copy, PartialEq)]
enum Events {
    /// Only the back-offs are left to chance.
    Apart,
    /// Each try also delays steps and flushes by a few milliseconds.
    Racing,
}

#[derive(Deserialize)]
struct Life {
    seed: u64,
    length: Ms,
    #[serde(flatten)]
    timers: Timers,
    alerts: Vec<Labels>,
    steps: Vec<Step>,
    troubles: Vec<Trouble>,
    requests: Vec<Request>,
}

#[derive(Deserialize)]
struct Step {
    at: Ms,
    #[serde(flatten)]
    act: Act,
}

#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "lowercase")]
enum Act {
    Start { config: Config },
    Reload { config: Config },
    Stop,
    Kill,
    Post { alerts: Vec<Posted> },
    Silence { id: String, matchers: Vec<Matcher>, starts_at: Wall, ends_at: Wall },
}

#[derive(Deserialize)]
struct Posted {
    alert: usize,
    starts_at: Option<Wall>,
    ends_at: Option<Wall>,
}

#[derive(Deserialize)]
struct Trouble {
    receiver: String,
    index: usize,
    from: Ms,
    until: Ms,
    how: String,
    takes: Ms,
}

#[derive(Clone, Debug, Deserialize)]
struct Request {
    at: Ms,
    receiver: String,
    index: usize,
    accepted: bool,
    firing: Vec<usize>,
    resolved: Vec<usize>,
}

impl Request {
    fn content(&self) -> (&str, usize, Vec<usize>, Vec<usize>) {
        let sorted =
            |alerts: &[usize]| alerts.iter().copied().collect::<std::collections::BTreeSet<_>>().into_iter().collect();
        (&self.receiver, self.index, sorted(&self.firing), sorted(&self.resolved))
    }
}

fn is_retried(how: &str) -> bool {
    matches!(how, "500" | "hang up")
}

impl Life {
    fn trouble(&self, receiver: &str, index: usize, at: Ms) -> Option<&Trouble> {
        self.troubles.iter().rfind(|trouble| {
            trouble.receiver == receiver && trouble.index == index && (trouble.from..trouble.until).contains(&at)
        })
    }

    fn has_back_offs(&self) -> bool {
        let mut met = self.requests.iter().filter_map(|real| self.trouble(&real.receiver, real.index, real.at));
        met.any(|trouble| is_retried(&trouble.how))
    }
}

async fn receive(life: Arc<Life>, at: Ms, message: Message, requests: Arc<Mutex<Vec<Request>>>) -> Result<(), Refusal> {
    let trouble = life.trouble(&message.receiver, message.index, at);
    let (how, takes) = trouble.map_or(("slow", 1 + at % 3), |trouble| (&trouble.how, trouble.takes));
    let numbers = |firing: bool| -> Vec<usize> {
        message.alerts.iter().filter(|(_, fires)| *fires == firing).map(|(alert, _)| alert.note).collect()
    };
    let (receiver, accepted) = (message.receiver.clone(), how == "slow");
    requests.lock().push(Request {
        at,
        receiver,
        index: message.index,
        accepted,
        firing: numbers(true),
        resolved: numbers(false),
    });
    sleep(duration(takes)).await;
    if accepted { Ok(()) } else { Err(Refusal { retry: is_retried(how) }) }
}

/// The requests that the model's receivers accept.
async fn replay(life: &Arc<Life>, events: Events, mut rng: Rng) -> Vec<Request> {
    let (clock, requests) = (Clock::simulated(time_of(0)), Arc::<Mutex<Vec<Request>>>::default());
    let (began, mut disk) = (clock.monotonic(), MemoryDisk::new());
    let mut running: Option<Arc<Alertmanager>> = None;
    let (own_life, own_clock, own_requests) = (Arc::clone(life), clock.clone(), Arc::clone(&requests));
    let send = Arc::new(move |message| -> futures_util::future::BoxFuture<'static, _> {
        let at = wall_of(own_clock.now()).cast_unsigned();
        Box::pin(receive(Arc::clone(&own_life), at, message, Arc::clone(&own_requests)))
    });
    let (latest, luck) = match events {
        Events::Apart => (0, Luck::Usual),
        Events::Racing => (rng.pick(&[0, 2, 10]), Luck::Drifting(rng.pick(&[1, 2, 4]))),
    };
    // The alerts of one post reach their groups one after the other, and at times out of order.
    let (races, disorder) = (events == Events::Racing && rng.chance(50), rng.pick(&[0, 20, 100]));
    for Step { at, act } in &life.steps {
        sleep_until(began + duration(at + rng.between(0, latest))).await;
        match (act, &running) {
            (Act::Start { config }, _) => {
                let (config, rng) = (Arc::new(config.clone()), Rng::new(rng.next(), 0));
                let (clock, disk, send) = (clock.clone(), disk.clone(), Arc::clone(&send) as _);
                running = Some(Alertmanager::start(Setup {
                    config,
                    cluster: None,
                    timers: life.timers,
                    luck,
                    rng,
                    clock,
                    disk,
                    send,
                }));
            }
            (_, None) => {}
            (Act::Reload { config }, Some(model)) => model.reload(Arc::new(config.clone())),
            (Act::Stop | Act::Kill, Some(model)) => {
                let before = disk.copy();
                Arc::clone(model).finish().await;
                (disk, running) = (if matches!(act, Act::Kill) { before } else { disk.copy() }, None);
            }
            (Act::Post { alerts }, Some(model)) => {
                let mut alerts: Vec<&Posted> = alerts.iter().collect();
                while !alerts.is_empty() {
                    let &Posted { alert, starts_at, ends_at } =
                        alerts.remove(if rng.chance(disorder) { rng.below(alerts.len()) } else { 0 });
                    sleep(duration(u64::from(races && alerts.len() < 8) * rng.between(0, 2))).await;
                    model.post(&Post { labels: Arc::new(life.alerts[alert].clone()), note: alert, starts_at, ends_at });
                }
            }
            (Act::Silence { id, matchers, starts_at, ends_at }, Some(model)) => {
                model.silence(Some(id), matchers, (*starts_at, *ends_at));
            }
        }
    }
    sleep_until(began + duration(life.length)).await;
    requests.lock().iter().filter(|request| request.accepted).cloned().collect()
}

/// The accepted requests of either side that the other has not made, with the same alerts at the same time.
fn differences(life: &Life, model: &[Request]) -> Vec<String> {
    let mut unmatched: Vec<&Request> = model.iter().collect();
    let mut found = Vec::new();
    for real in life.requests.iter().filter(|request| request.accepted) {
        match unmatched.iter().position(|ours| ours.at.abs_diff(real.at) <= JITTER && ours.content() == real.content())
        {
            Some(position) => drop(unmatched.remove(position)),
            None => found.push(("only the real one", real)),
        }
    }
    found.extend(unmatched.into_iter().map(|ours| ("only the model", ours)));
    found.retain(|(_, request)| request.at + JITTER < life.length);
    found.sort_by_key(|(_, request)| request.at);
    found.iter().map(|(who, request)| format!("{who}: {request:?}")).collect()
}

/// The differences of the try that comes closest.
fn closest(life: &Arc<Life>, events: Events, tries: u64) -> Vec<String> {
    let mut best: Option<Vec<String>> = None;
    for attempt in 0..tries {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let found = differences(life, &runtime.block_on(replay(life, events, Rng::new(life.seed, attempt))));
        if found.is_empty() {
            return found;
        }
        best = best.filter(|best| best.len() <= found.len()).or(Some(found));
    }
    best.unwrap()
}

/// `known` has the seed of each life that differs, and its number of differences.
fn check(recording: &[u8], events: Events, known: &[(u64, usize)]) {
    let mut expected = Vec::new();
    let mut text = String::new();
    flate2::read::GzDecoder::new(recording).read_to_string(&mut text).unwrap();
    let (mut lives, mut requests, mut tried_once, mut differing) = (0, 0, 0, Vec::new());
    for life in text.lines().map(|line| Arc::new(serde_json::from_str::<Life>(line).unwrap())) {
        let is_certain = events == Events::Apart && !life.has_back_offs();
        let lines = closest(&life, events, if is_certain { 1 } else { TRIES });
        lives += 1;
        expected.extend(known.iter().copied().filter(|(seed, _)| *seed == life.seed));
        tried_once += usize::from(is_certain);
        requests += life.requests.iter().filter(|request| request.accepted).count();
        if !lines.is_empty() {
            println!(
                "life {}, {} differences:\n  {}",
                life.seed,
                lines.len(),
                lines[..lines.len().min(6)].join("\n  ")
            );
            differing.push((life.seed, lines.len()));
        }
    }
    println!("{lives} lives with {requests} requests; {tried_once} had only one try; {} differ", differing.len());
    assert_eq!(text.lines().count(), 100);
    assert_eq!(differing, expected);
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn without_races_the_model_makes_the_requests_of_the_real_alertmanager() {
    let recording = include_bytes!("../../differential/alertmanager-0.33.1-apart.jsonl.gz");
    check(recording, Events::Apart, &[]);
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn with_races_the_model_differs_from_the_real_alertmanager_only_in_known_lives() {
    let recording = include_bytes!("../../differential/alertmanager-0.33.1.jsonl.gz");
    check(recording, Events::Racing, &KNOWN);
}

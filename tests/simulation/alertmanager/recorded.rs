//! Holds the model against the real program: it replays the lives that `tests/differential/run --record` has played on
//! Alertmanager, and has to make the same requests.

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

const RECORDING: &[u8] = include_bytes!("../../differential/alertmanager-0.33.1.jsonl.gz");
/// The real program's timers and requests are late by up to this.
const JITTER: Ms = 250;
/// How often a life is replayed, with other back-offs and with steps a few milliseconds later.
const TRIES: u64 = 200;

/// What is left: races within a millisecond that no try hits, and sources that 0.33 overlooks when it inhibits (0.34.1 has
/// mended that, and the model follows).
const DIFFERING_LIVES_MAX: usize = 11;
const UNMATCHED_MAX: usize = 98;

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

async fn receive(life: Arc<Life>, at: Ms, message: Message, requests: Arc<Mutex<Vec<Request>>>) -> Result<(), Refusal> {
    let applies = |trouble: &&Trouble| {
        (&trouble.receiver, trouble.index) == (&message.receiver, message.index)
            && (trouble.from..trouble.until).contains(&at)
    };
    let (how, takes) =
        life.troubles.iter().rfind(applies).map_or(("slow", 1 + at % 3), |trouble| (&trouble.how, trouble.takes));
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
    if accepted { Ok(()) } else { Err(Refusal { retry: !how.starts_with('4') }) }
}

/// The requests that the model's receivers accept.
async fn replay(life: &Arc<Life>, mut rng: Rng) -> Vec<Request> {
    let (clock, requests) = (Clock::simulated(time_of(0)), Arc::<Mutex<Vec<Request>>>::default());
    let (began, mut disk) = (clock.monotonic(), MemoryDisk::new());
    let mut running: Option<Arc<Alertmanager>> = None;
    let (own_life, own_clock, own_requests) = (Arc::clone(life), clock.clone(), Arc::clone(&requests));
    let send = Arc::new(move |message| -> futures_util::future::BoxFuture<'static, _> {
        let at = wall_of(own_clock.now()).cast_unsigned();
        Box::pin(receive(Arc::clone(&own_life), at, message, Arc::clone(&own_requests)))
    });
    let (latest, luck) = (rng.pick(&[0, 2, 10]), Luck::Drifting(rng.pick(&[1, 2, 4])));
    // The alerts of one post reach their groups one after the other, and at times out of order.
    let (races, disorder) = (rng.chance(50), rng.pick(&[0, 20, 100]));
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
            Some(place) => drop(unmatched.remove(place)),
            None => found.push(("only the real one", real)),
        }
    }
    found.extend(unmatched.into_iter().map(|ours| ("only the model", ours)));
    found.retain(|(_, request)| request.at + JITTER < life.length);
    found.sort_by_key(|(_, request)| request.at);
    found.iter().map(|(who, request)| format!("{who}: {request:?}")).collect()
}

#[test]
fn the_model_makes_the_requests_of_the_real_alertmanager() {
    let mut text = String::new();
    flate2::read::GzDecoder::new(RECORDING).read_to_string(&mut text).unwrap();
    let (mut lives, mut requests, mut differing, mut at_once) = (0, 0, Vec::new(), 0);
    for life in text.lines().map(|line| Arc::new(serde_json::from_str::<Life>(line).unwrap())) {
        let mut best: Option<Vec<String>> = None;
        for attempt in 0..TRIES {
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
            let found = differences(&life, &runtime.block_on(replay(&life, Rng::new(life.seed, attempt))));
            at_once += usize::from(attempt == 0 && found.is_empty());
            best = best.filter(|best| best.len() <= found.len()).or(Some(found));
            if best.as_ref().is_some_and(Vec::is_empty) {
                break;
            }
        }
        lives += 1;
        requests += life.requests.iter().filter(|request| request.accepted).count();
        differing.extend(best.filter(|best| !best.is_empty()).map(|best| (life.seed, best)));
    }
    for (seed, lines) in &differing {
        println!("life {seed}, {} differences:\n  {}", lines.len(), lines[..lines.len().min(6)].join("\n  "));
    }
    let unmatched: usize = differing.iter().map(|(_, lines)| lines.len()).sum();
    println!("{lives} lives, {} the same ({at_once} at the first try)", lives - differing.len());
    println!("{requests} requests of the real one; {unmatched} of either side have no counterpart");
    assert_eq!(lives, 100);
    assert!(differing.len() <= DIFFERING_LIVES_MAX && unmatched <= UNMATCHED_MAX);
}

//! Runs random sequences of posts, faults, reloads and restarts, each from a seed. In the end, every receiver must have
//! the current state of every alert.

use std::collections::{HashMap, HashSet};

use super::{
    fixtures,
    world::{Answer, Hook, Setup, World},
};
use crate::base::random::Random;

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

struct Dice(Random);

impl Dice {
    fn below(&self, bound: u64) -> u64 {
        self.0.next_u64() % bound
    }

    fn name(&self) -> &'static str {
        NAMES[usize::try_from(self.below(5)).unwrap()]
    }

    fn answers(&self) -> Vec<Answer> {
        (0..self.below(12))
            .map(|_| match self.below(7) {
                0 => Answer::Status(400),
                1 => Answer::AcceptAfter(1.0 + f64::from(u32::try_from(self.below(40)).unwrap())),
                2 => Answer::RetryAfter(self.below(30)),
                3 => Answer::Hang,
                4 => Answer::Panic,
                _ => Answer::Status(503),
            })
            .collect()
    }
}

/// Maps each alert's name to whether the receiver was last notified of it as firing.
fn last_states(hook: &Hook) -> HashMap<String, bool> {
    let mut last_states = HashMap::new();
    for received in hook.requests().iter().filter(|received| received.accepted) {
        last_states.extend(received.resolved.iter().map(|name| (name.clone(), false)));
        last_states.extend(received.firing.iter().map(|name| (name.clone(), true)));
    }
    last_states
}

async fn history(seed: u64) {
    let dice = Dice(Random::seeded(seed));
    let setup = Setup { hooks: vec![true, false], ..Setup::new(2.0, 10.0, 1e6) };
    let mut w = World::new(setup.clone());

    let mut firing: HashSet<&str> = HashSet::new();
    let mut now = 0.0;
    for _ in 0..60 {
        now += 0.1 + f64::from(u32::try_from(dice.below(80)).unwrap()) / 10.0 + 0.013;
        w.at(now).await;
        let name = dice.name();
        match dice.below(12) {
            0..=3 => {
                w.fire(&[name]);
                firing.insert(name);
            }
            4..=6 => {
                w.resolve(&[name]);
                firing.remove(name);
            }
            7 => fixtures::silence(&w.silences, &format!("alertname={name}"), w.time(now + 15.0)).await,
            8 => w.hook(0).script(dice.answers()),
            9 => w.hook(1).script(dice.answers()),
            10 => w.reload(Setup { group_by: if dice.below(2) == 0 { vec![] } else { vec!["zone"] }, ..setup.clone() }),
            _ => w = w.restarted().await,
        }
    }

    w.hook(0).script([]);
    w.hook(1).script([]);
    // Leave time for hanging attempts: the first is cut off after a minute, and the limit then doubles.
    w.at(now + 3000.0).await;

    let all = last_states(&w.hook(0));
    let firing_only = last_states(&w.hook(1));
    for name in NAMES {
        if firing.contains(name) {
            assert_eq!(all.get(name), Some(&true), "seed {seed}: {name} fires and the receiver does not know");
            assert_eq!(firing_only.get(name), Some(&true), "seed {seed}: {name} fires and the second does not know");
        } else {
            assert_ne!(all.get(name), Some(&true), "seed {seed}: {name} is over and the receiver does not know");
        }
    }

    for (_, alert) in w.shown().iter().flat_map(|group| &group.alerts) {
        let name = alert.alert().name().to_owned();
        assert!(firing.contains(&*name), "seed {seed}: {name} is resolved and notified, and still held");
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn in_the_end_every_receiver_has_the_current_state() {
    for seed in 0..seeds() {
        history(seed).await;
    }
}

/// Returns the number of seeds to run, which `CARILLON_SEEDS` can override.
fn seeds() -> u64 {
    crate::base::random::count_from("CARILLON_SEEDS", 12)
}

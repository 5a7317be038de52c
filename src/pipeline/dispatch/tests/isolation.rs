//! Seeded storms to receivers that are slow, refuse or hang. Each is played twice, and the second time all receivers
//! are quick. A quick receiver has to get its messages as soon in both, as far as its share lets it.

use std::collections::BTreeMap;

use super::world::{Answer, Setup, World};
use crate::base::random::Random;

const SEEDS: u64 = 8;
const NAMES: [&str; 6] = ["r0", "r1", "r2", "r3", "r4", "r5"];
const BUDGET: usize = 16 << 20;
const QUICK_SECONDS: f64 = 0.5;
const LAST_POST: usize = 8;
const END: f64 = 20.0;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Behaviour {
    Quick,
    Slow,
    Refusing,
    Hanging,
}

/// A receiver, which gets `groups` groups of one alert at the second `posted_at`.
#[derive(Debug)]
struct Team {
    name: &'static str,
    behaviour: Behaviour,
    posted_at: usize,
    groups: usize,
    text_bytes: usize,
}

#[derive(Debug)]
struct Storm {
    teams: Vec<Team>,
    open_files_max: u64,
}

impl Storm {
    fn draw(seed: u64) -> Self {
        let random = Random::seeded(seed);
        let below = |count: usize| (random.next_u64() % count as u64) as usize;

        let mut teams = Vec::new();
        for (index, name) in NAMES.into_iter().enumerate().take(3 + below(4)) {
            let troubles = [Behaviour::Slow, Behaviour::Refusing, Behaviour::Hanging, Behaviour::Hanging];
            let behaviour = if index < 2 { Behaviour::Quick } else { troubles[below(4)] };
            let (posted_at, loads) = match behaviour {
                Behaviour::Quick => (LAST_POST - below(5), [(3, 100), (20, 100), (12, 60_000)]),
                _ => (below(4), [(350, 100), (40, 60_000), (3, 900_000)]),
            };
            let (groups, text_bytes) = loads[below(3)];
            teams.push(Team { name, behaviour, posted_at, groups, text_bytes });
        }
        Storm { teams, open_files_max: [1024, 4096][below(2)] }
    }

    /// Returns when the message of each group of a quick receiver began.
    async fn play(&self, are_all_quick: bool) -> BTreeMap<String, f64> {
        let world = World::new(Setup {
            group_by: vec!["alertname"],
            others: self.teams.iter().map(|team| team.name).collect(),
            open_files_max: Some(self.open_files_max),
            ..Setup::new(1.0, 300.0, 3600.0)
        });
        world.alerts.set_memory_max(BUDGET);

        for team in &self.teams {
            let answer = match if are_all_quick { Behaviour::Quick } else { team.behaviour } {
                Behaviour::Quick => Answer::AcceptAfter(QUICK_SECONDS),
                Behaviour::Slow => Answer::AcceptAfter(10.0),
                Behaviour::Refusing => Answer::FailAfter(3.0),
                Behaviour::Hanging => Answer::Hang,
            };
            world.hook_of(team.name, 0).script(vec![answer; 10 * team.groups]);
        }

        for second in 0..=LAST_POST {
            world.at(second as f64).await;
            self.teams.iter().filter(|team| team.posted_at == second).for_each(|team| team.post(&world));
        }
        world.at(END).await;
        world.dispatcher.shutdown(std::time::Duration::ZERO).await;

        let requests = self.quick_teams().flat_map(|team| world.hook_of(team.name, 0).requests());
        requests.filter(|request| request.accepted).map(|request| (request.firing.concat(), request.at)).collect()
    }

    fn quick_teams(&self) -> impl Iterator<Item = &Team> {
        self.teams.iter().filter(|team| team.behaviour == Behaviour::Quick)
    }

    /// Returns how many seconds a message of `team` may wait for the team's own messages, if all teams are busy.
    fn price(&self, team: &Team) -> f64 {
        let by_memory = BUDGET / 2 / self.teams.len() / (team.text_bytes + (90 << 10));
        let by_descriptors = self.open_files_max as usize / 16 / self.teams.len();
        let rounds = team.groups.div_ceil(by_memory.min(by_descriptors));
        (rounds - 1) as f64 * QUICK_SECONDS
    }
}

impl Team {
    fn alert_names(&self) -> impl Iterator<Item = String> {
        (0..self.groups).map(|group| format!("{}-{group}", self.name))
    }

    fn post(&self, world: &World) {
        for name in self.alert_names() {
            let mut posted = world.posted(&[("alertname", &name), ("to", self.name)], None, None);
            posted.annotations = vec![("text".into(), "x".repeat(self.text_bytes).into())];
            world.put(&[posted]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_quick_receiver_gets_its_messages_as_soon_as_if_the_others_were_quick() {
    let seeds = std::env::var("CARILLON_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        let storm = Storm::draw(seed);
        let began = storm.play(false).await;
        let began_among_quick = storm.play(true).await;

        for team in storm.quick_teams() {
            for name in team.alert_names() {
                let at = began.get(&name).copied().unwrap_or(f64::INFINITY);
                let latest = began_among_quick[&name] + storm.price(team) + 0.01;
                assert!(at <= latest, "seed {seed}: {name} began at {at} s, after {latest} s, in {storm:#?}");
            }
        }
    }
}

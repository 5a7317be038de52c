//! Draws a life (test case) from a seed. Each ingredient has its own dice; a few that seldom meet are also drawn
//! together.
//!
//! | ingredient | drawn from |
//! |---|---|
//! | configuration | routes, receivers, `send_resolved`, URLs by label, timeouts, inhibition, time intervals, timers |
//! | files that differ | briefly, or for good |
//! | Prometheus | alone, in pairs, with `for`, restarting; behind load balancers; alert storms |
//! | scripts | posts once or rarely, with far, missing, shortened or old ends |
//! | outages of receivers | down, slow or hanging, for all groups, one team or one node, for seconds or hours |
//! | their answers | refusals by size or for one alert, cuts at `max_alerts`, an error after the delivery |
//! | operators | adding and removing nodes, empty, copied and old disks, a return after days, silences |
//! | addresses | reused, wrong and shared |
//! | machines | kills, restart loops, pauses, starvation, partitions, loss, lag, wrong clocks that are put right |

use super::life::{
    Advertised, DAY, Disk, Ends, Event, HOUR, Host, Life, MINUTE, NEVER, Problem, Resolves, Sender, Starts, Target,
    Trouble, What,
};
use crate::{
    chance::Rng,
    routing::{Config, Inhibition, Matcher, Route, Webhook},
    scenario::{Ms, SECOND},
};

/// The hosts have formed their cluster by then.
const WARM_UP: Ms = 20 * SECOND;
const TEAMS: [&str; 2] = ["a", "b"];

struct Dice {
    rng: Rng,
    /// Alertmanager's and Prometheus's default timers, or short ones.
    has_defaults: bool,
    /// Things begin before this.
    busy: Ms,
    life: Life,
}

pub fn life(seed: u64) -> Life {
    let mut rng = Rng::new(seed, 20);
    let has_defaults = rng.chance(20);
    let busy = match (has_defaults, rng.chance(8)) {
        (true, true) => rng.between(2 * HOUR, 3 * HOUR),
        (true, false) => rng.between(10 * MINUTE, 25 * MINUTE),
        (false, _) => rng.between(2 * MINUTE, 6 * MINUTE),
    };
    let gc_interval = rng.pick(&[30 * SECOND, 30 * MINUTE]);
    let (files, hosts, problems, events, has_planted_fault) = Default::default();
    let mut dice = Dice {
        rng,
        has_defaults,
        busy,
        life: Life { seed, gc_interval, files, hosts, problems, events, has_planted_fault },
    };
    dice.file();
    dice.hosts();
    for _ in 0..dice.rng.pick(&[0, 1, 1, 2, 2, 3, 4]) {
        dice.fault();
    }
    for _ in 0..dice.rng.pick(&[0, 0, 1, 2]) {
        dice.silence();
    }
    dice.problems();
    if dice.rng.chance(6) {
        dice.holidays();
    } else if dice.busy < HOUR && dice.rng.chance(9) {
        dice.coincidence();
    }
    dice.real_receivers();
    dice.life.events.sort_by_key(|event| event.at);
    dice.life
}

impl Dice {
    fn moment(&mut self) -> Ms {
        self.rng.between(WARM_UP, self.busy)
    }

    /// Seconds as often as a good part of the life.
    fn length(&mut self) -> Ms {
        let longest = self.rng.pick(&[15 * SECOND, MINUTE, self.busy / 3, self.busy]);
        self.rng.between(longest / 4, longest)
    }

    fn seconds(&mut self, default: Ms, short: (Ms, Ms)) -> Ms {
        SECOND * if self.has_defaults { default } else { self.rng.between(short.0, short.1) }
    }

    fn route(&mut self, receiver: &str, matchers: Vec<Matcher>) -> Route {
        let (group_wait, group_interval) = (self.seconds(30, (1, 10)), self.seconds(300, (10, 30)));
        let group_by = self.rng.pick(&[&["team"][..], &["team", "alertname"], &["team", "alertname"], &["..."]]);
        Route {
            receiver: receiver.to_owned(),
            matchers,
            continues: false,
            group_by: group_by.iter().map(|name| (*name).to_owned()).collect(),
            group_wait,
            group_interval,
            repeat_interval: if self.has_defaults || self.rng.chance(70) { 4 * HOUR } else { 5 * group_interval },
            mute: Vec::new(),
            active: None,
            routes: Vec::new(),
        }
    }

    fn file(&mut self) {
        let mut route = self.route("pager", Vec::new());
        route.routes.push(self.route("nobody", vec![Matcher::equal("alertname", "Watchdog")]));
        for (name, value) in [("severity", "warning"), ("team", "b")] {
            if self.rng.chance(45) {
                let receiver = self.rng.pick(&["pager", "mail", "mail"]);
                let mut child =
                    Route { continues: self.rng.chance(30), ..self.route(receiver, vec![Matcher::equal(name, value)]) };
                let minutes = [self.moment(), self.length()].map(|at| (at / MINUTE * MINUTE).cast_signed());
                let span = vec![(minutes[0], minutes[0] + minutes[1] + MINUTE.cast_signed())];
                match self.rng.below(8) {
                    0 => child.mute = span,
                    1 => child.active = Some(span),
                    2 => child.active = Some(vec![(0, (8 * HOUR).cast_signed())]),
                    _ => {}
                }
                route.routes.push(child);
            }
        }
        let mut webhooks = |resolves: u64| {
            let count = self.rng.pick(&[1, 1, 1, 2]);
            let webhook = |_| Webhook {
                send_resolved: self.rng.chance(resolves),
                is_by_team: self.rng.chance(30),
                timeout: self.rng.pick(&[None, None, None, Some(10 * SECOND), Some(3 * MINUTE)]),
                max_alerts: 0,
            };
            (0..count).map(webhook).collect()
        };
        let receivers =
            [("pager".into(), webhooks(80)), ("mail".into(), webhooks(30)), ("nobody".into(), Vec::new())].into();
        let [source, target] = ["critical", "warning"].map(|severity| vec![Matcher::equal("severity", severity)]);
        let inhibit = self.rng.chance(40).then(|| Inhibition { source, target, equal: vec!["team".into()] });
        let resolve_timeout = if self.has_defaults { 5 * MINUTE } else { self.rng.pick(&[MINUTE, HOUR]) };
        self.life.files.push(Config {
            resolve_timeout,
            route,
            receivers,
            inhibit: inhibit.into_iter().collect(),
            site: 0,
        });
    }

    /// The first file, with the URLs of another site.
    fn file_of(&mut self, site: usize) -> usize {
        self.life.files.push(Config { site, ..self.life.files[0].clone() });
        self.life.files.len() - 1
    }

    fn hosts(&mut self) {
        let count = self.rng.pick(&[1, 1, 2, 2, 3, 3, 3, 3]);
        let is_named = self.rng.chance(50);
        let peers = (count > 1 || self.rng.chance(50)).then(|| (0..count).collect::<Vec<_>>());
        let advertises = if self.rng.chance(4) { Advertised::Loopback } else { Advertised::Own };
        let host = |address| Host {
            address,
            file: 0,
            serves: Some(0),
            peers: peers.clone(),
            is_named,
            advertises,
            starts_at_once: true,
        };
        self.life.hosts = (0..count).map(host).collect();
        if self.rng.chance(3) {
            self.life.hosts[self.rng.below(count)].advertises = Advertised::Nowhere;
        }
        if count > 1 && self.rng.chance(6) {
            let file = self.file_of(1);
            self.life.hosts[count - 1] = Host { file, serves: Some(1), ..self.life.hosts[count - 1].clone() };
        }
    }

    fn event(&mut self, at: Ms, lasts: Ms, what: What) {
        self.life.events.push(Event { at, lasts, what });
    }

    fn first_hosts(&self) -> usize {
        self.life.hosts.iter().filter(|host| host.starts_at_once).count()
    }

    fn fault(&mut self) {
        let (at, lasts, hosts) = (self.moment(), self.length(), self.first_hosts());
        let (host, is_kill) = (self.rng.below(hosts), self.rng.chance(60));
        let what = match self.rng.below(24) {
            0..=6 => self.outage(host),
            7..=9 => {
                let backup = Disk::Restored(self.rng.between(WARM_UP, at));
                What::Restart {
                    host,
                    is_kill,
                    disk: self.rng.pick(&[Disk::Kept, Disk::Kept, Disk::Kept, Disk::Empty, backup]),
                }
            }
            10 | 11 => What::Reboot { is_kill, with_senders: self.rng.chance(60) },
            12 => return self.rolling_change(at),
            13 | 14 => return self.scale(at, host, is_kill),
            15 => What::RestartLoop { host, up: self.rng.between(3 * SECOND, 40 * SECOND) },
            16 => What::Pause { host },
            17 => What::Starve { stands: self.rng.between(500, 3000), runs: self.rng.pick(&[100, 200, 400, 1000]) },
            18 | 19 if hosts > 1 => {
                let from = self.rng.chance(40).then_some((host + 1) % hosts);
                What::Cut { host, from, is_one_way: self.rng.chance(30) }
            }
            20 if hosts > 1 => [What::Loss, What::Lag, What::UdpBlocked][self.rng.below(3)].clone(),
            21 | 22 => {
                let by = self.rng.pick(&[3 * SECOND, 2 * MINUTE, 2 * HOUR, 6 * HOUR]).cast_signed()
                    * self.rng.pick(&[1, -1]);
                let what = What::Clock { host, by, with_senders: hosts == 1 && self.rng.chance(70) };
                if self.rng.chance(50) {
                    return self.event(0, at, what);
                }
                what
            }
            _ => What::PrometheusDown { replica: self.rng.pick(&[None, Some(0), Some(1)]) },
        };
        self.event(at, lasts, what);
    }

    fn outage(&mut self, host: usize) -> What {
        let slow = Trouble::Slow(self.rng.pick(&[3, 10, 40, 70]) * SECOND);
        let statuses = [503, 500, 429, 400].map(Trouble::Status);
        let others = [Trouble::NoConnection, Trouble::Maintenance, slow, slow, Trouble::Hangs, Trouble::Swallows];
        let how = self.rng.pick(&[&statuses[..], &others].concat());
        let (team, host) = match self.rng.below(4) {
            0 => (Some(self.rng.pick(&TEAMS).to_owned()), None),
            1 => (None, Some(host)),
            _ => (None, None),
        };
        What::Outage { receiver: self.rng.pick(&["pager", "pager", "mail"]).to_owned(), how, team, host }
    }

    /// Each host in turn is restarted, or gets a new file, or both.
    fn rolling_change(&mut self, at: Ms) {
        let mut changed = self.life.files[0].clone();
        match self.rng.below(3) {
            0 => changed.route.repeat_interval += MINUTE,
            1 => changed.route.group_by = vec!["team".into(), "severity".into()],
            _ => changed.route.receiver = "mail".into(),
        }
        self.life.files.push(changed);
        let (file, step, how) = (self.life.files.len() - 1, self.rng.between(2 * SECOND, MINUTE), self.rng.below(3));
        for host in (0..self.first_hosts()).filter(|host| self.life.hosts[*host].file == 0).collect::<Vec<_>>() {
            let at = at + host as u64 * step;
            if how > 0 {
                self.event(at, step / 4, What::Restart { host, is_kill: false, disk: Disk::Kept });
            }
            if how < 2 {
                self.event(at, 0, What::Reload { host, file });
            }
        }
    }

    /// A host comes or goes.
    fn scale(&mut self, at: Ms, host: usize, is_kill: bool) {
        let (next, model) = (self.life.hosts.len(), self.life.hosts[host].clone());
        let new = Host { address: next, starts_at_once: false, ..model.clone() };
        let is_removed = |event: &Event| matches!(event.what, What::Remove { .. });
        let has_others =
            self.life.hosts[..self.first_hosts()].iter().filter(|other| other.serves == model.serves).count() > 1;
        let may_remove = has_others && !self.life.events.iter().any(is_removed);
        let (new, copy_of) = match self.rng.below(6) {
            0 | 1 if may_remove => return self.event(at, 0, What::Remove { host, is_kill }),
            // Another installation gets the address.
            2 if may_remove => {
                self.event(at, 0, What::Remove { host, is_kill });
                let (file, peers) = (self.file_of(2), Some(Vec::new()));
                (Host { address: model.address, file, serves: Some(2), peers, ..new }, None)
            }
            3 if model.peers.is_some() => (new, Some(host)),
            4 if model.peers.is_some() => (new, None),
            // A drill: a backup is started beside the others, and nobody posts to it.
            _ => (Host { serves: None, peers: None, ..new }, Some(host)),
        };
        self.life.hosts.push(new);
        self.event(at + 5 * SECOND, 0, What::Add { host: next, copy_of });
    }

    fn silence(&mut self) {
        let (name, value) =
            self.rng.pick(&[("alertname", "P0"), ("alertname", "P1"), ("team", "b"), ("severity", "critical")]);
        let (at, lasts, host) = (self.moment(), self.length(), self.rng.below(self.first_hosts()));
        let what =
            What::Silence { host, matcher: Matcher::equal(name, value), is_expired_by_hand: self.rng.chance(40) };
        self.event(at, lasts, what);
    }

    fn prometheus(&mut self) -> Sender {
        let evaluates = if self.has_defaults { self.rng.pick(&[15, 60]) * SECOND } else { 5 * SECOND };
        let resends = if self.has_defaults { MINUTE } else { self.rng.pick(&[5, 15]) * SECOND };
        Sender::Prometheus {
            evaluates,
            resends,
            pending: self.rng.pick(&[0, resends, 5 * resends]),
            replicas: self.rng.pick(&[1, 1, 2]),
        }
    }

    fn script(&mut self) -> Sender {
        let short = self.seconds(300, (20, 60));
        let ends = self.rng.pick(&[
            Ends::Unsaid,
            Ends::After(short),
            Ends::After(short),
            Ends::After(7 * DAY),
            Ends::Extended(short),
        ]);
        let shortest = match ends {
            Ends::Unsaid => self.life.files[0].resolve_timeout,
            Ends::After(time) | Ends::Extended(time) => time,
        };
        let repeats = self.rng.chance(60).then(|| shortest.min(self.busy) * self.rng.between(25, 80) / 100);
        let starts =
            self.rng.pick(&[Starts::Unsaid, Starts::Truly, Starts::Truly, Starts::AtEachPost, Starts::LongAgo]);
        let ways = [Resolves::Now, Resolves::Now, Resolves::Soon, Resolves::LongAgo, Resolves::Backdated];
        let runs_out = shortest <= 5 * MINUTE && !matches!(ends, Ends::Extended(_)) && self.rng.chance(50);
        Sender::Script {
            repeats,
            starts,
            ends,
            resolves: if runs_out { Resolves::Never } else { self.rng.pick(&ways) },
        }
    }

    fn problems(&mut self) {
        let sites: Vec<usize> = self.life.hosts.iter().filter_map(|host| host.serves).collect();
        let target = self.rng.pick(&[Target::All, Target::All, Target::All, Target::Any, Target::First]);
        let prometheus = self.prometheus();
        let storm = (self.busy < HOUR && self.rng.chance(8)).then(|| self.rng.pick(&[30, 80, 300]));
        for number in 0..self.rng.pick(&[1, 2, 3, 4, 6]) + usize::from(storm.is_some()) {
            let sender = if self.rng.chance(60) { prometheus } else { self.script() };
            let mut problem = Problem {
                name: format!("P{number}"),
                team: self.rng.pick(&TEAMS).to_owned(),
                severity: self.rng.pick(&["critical", "warning"]).to_owned(),
                instances: storm.filter(|_| number == 0).unwrap_or_else(|| self.rng.pick(&[1, 1, 1, 3])),
                site: self.rng.pick(&sites),
                sender,
                target: if self.rng.chance(20) { Target::First } else { target },
                spans: Vec::new(),
            };
            let mut from = self.rng.between(WARM_UP, self.busy * 2 / 3);
            while from < self.busy && problem.spans.len() < 4 {
                let to = if self.rng.chance(15) { NEVER } else { from + self.length() };
                problem.spans.push((from, to));
                from = to + self.length();
            }
            self.life.problems.push(problem);
        }
        if self.rng.chance(50) {
            let (name, team, severity) = ("Watchdog".to_owned(), "a".to_owned(), "none".to_owned());
            let spans = vec![(WARM_UP, NEVER)];
            self.life.problems.push(Problem {
                name,
                team,
                severity,
                instances: 1,
                site: 0,
                sender: prometheus,
                target,
                spans,
            });
        }
    }

    fn real_receivers(&mut self) {
        let receiver = self.rng.pick(&["pager", "pager", "mail"]).to_owned();
        let limit = self.rng.pick(&[1, 3, 5, 20]);
        let (at, lasts, how) = match self.rng.below(25) {
            0 => (0, self.life.calm(), Trouble::TakesOnly(limit)),
            1 => (0, self.life.calm(), Trouble::ChokesOn(self.rng.below(2))),
            2 => (self.moment(), self.length(), Trouble::DeliversAnd(self.rng.pick(&[400, 500]))),
            3 => {
                let webhooks = self.life.files.iter_mut().filter_map(|file| file.receivers.get_mut(&receiver));
                return webhooks.flatten().for_each(|webhook| webhook.max_alerts = limit);
            }
            _ => return,
        };
        self.event(at, lasts, What::Outage { receiver, how, team: None, host: None });
    }

    fn coincidence(&mut self) {
        let (at, hosts) = (self.moment(), self.first_hosts());
        let outage = |how, team, host| What::Outage { receiver: "pager".to_owned(), how, team, host };
        match self.rng.below(3) {
            // Many groups of one team, whose endpoint is in trouble for long.
            0 => {
                for file in &mut self.life.files {
                    file.route.group_by = vec!["...".to_owned()];
                    file.receivers.values_mut().flatten().for_each(|webhook| webhook.is_by_team = true);
                }
                self.life.problems[0].instances = 80;
                let (how, team) =
                    (self.rng.pick(&[Trouble::Status(500), Trouble::Hangs]), self.life.problems[0].team.clone());
                self.event(WARM_UP, self.busy, outage(how, Some(team), None));
            }
            // A node is away for long, while alerts with far ends come and go and its peer restarts.
            1 if hosts > 1 => {
                let (host, lasts) = (self.rng.below(hosts), self.rng.between(20 * MINUTE, 40 * MINUTE));
                let restart = |host| What::Restart { host, is_kill: false, disk: Disk::Kept };
                self.event(at, lasts, restart(host));
                (1..hosts).for_each(|next| {
                    self.event(at + lasts - next as u64 * MINUTE, SECOND, restart((host + next) % hosts))
                });
                let (starts, ends, resolves) = (Starts::Truly, Ends::After(7 * DAY), Resolves::Now);
                self.life.problems[0].sender = Sender::Script { repeats: None, starts, ends, resolves };
            }
            // The first node's path hangs from some moment on.
            _ => self.event(at, self.busy, outage(Trouble::Hangs, None, Some(0))),
        }
    }

    /// Everything is switched off for an hour or for days. A host that was down then has been away for that long.
    fn holidays(&mut self) {
        let (at, lasts) = (self.moment(), self.rng.pick(&[HOUR, DAY, 7 * DAY]));
        let later = |time: Ms| if time > at && time < NEVER { time + lasts } else { time };
        for event in &mut self.life.events {
            (event.at, event.lasts) = (later(event.at), later(event.end()) - later(event.at));
            if let What::Restart { disk: Disk::Restored(made), .. } = &mut event.what {
                *made = later(*made);
            }
        }
        // These would need something to happen every few seconds.
        let goes_on = |event: &Event| {
            matches!(event.what, What::Starve { .. } | What::RestartLoop { .. }) && event.lasts >= lasts
        };
        self.life.events.retain(|event| !goes_on(event));
        for span in self.life.problems.iter_mut().flat_map(|problem| &mut problem.spans) {
            *span = (later(span.0), later(span.1));
        }
        self.event(at, lasts, What::Reboot { is_kill: false, with_senders: true });
    }
}

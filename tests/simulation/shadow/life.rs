//! What happens in a trial of a shadow, drawn from a seed.

use std::{ops::Range, sync::Arc};

use crate::{
    chance::Rng,
    routing::{Config, Inhibition, Labels, Matcher, Route, Webhook},
    scenario::{Ms, SECOND},
};

/// The shadow's pause. It starts, stops and wakes at multiples of it, so Alertmanager is recorded only then.
pub const TICK: Ms = 2 * SECOND;
pub const MINUTE: Ms = 60 * SECOND;
/// The receiver that a [`Damage`] is aimed at.
pub const PAGER: &str = "pager";
pub const PEER_TIMEOUT: Ms = 15 * SECOND;

#[derive(Clone, Debug)]
pub struct Life {
    pub seed: u64,
    pub length: Ms,
    pub config: Config,
    pub damage: Option<Damage>,
    pub firings: Vec<Firing>,
    pub silences: Vec<Silence>,
    /// In the order of time. Those of one program do not overlap.
    pub alertmanager: Vec<Incident>,
    pub shadow: Vec<Incident>,
    pub shadow_from: Ms,
    /// For each further member of Alertmanager's cluster, by how much its groups lag behind those of the first. The
    /// shadow reads the first, and an incident hits all.
    pub peers: Vec<Ms>,
    /// The comments of the silences begin with `ACK!`.
    pub has_acknowledgements: bool,
    /// Alertmanager has the inhibition rules but has forgotten their sources, as 0.33 does when one of two resolves.
    pub forgets_sources: bool,
}

#[derive(Clone, Debug)]
pub struct Firing {
    pub labels: Arc<Labels>,
    pub span: Range<Ms>,
}

#[derive(Clone, Debug)]
pub struct Silence {
    pub matcher: Matcher,
    pub span: Range<Ms>,
    /// Somebody ends it, long before it would run out.
    pub is_ended: bool,
}

#[derive(Clone, Debug)]
pub struct Incident {
    pub kind: Kind,
    pub span: Range<Ms>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    Stop,
    Kill,
    Stall,
    /// With the new file, if it has changed.
    Reload(Option<Arc<Config>>),
}

/// What is wrong with the shadow's file.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Damage {
    Typo,
    LostIntegration,
    AlwaysMuted,
    Inhibited,
    LongerWait(Ms),
    LongerInterval(Ms),
}

impl Damage {
    pub fn apply(self, config: &mut Config) {
        let pager = &mut config.route.routes[0];
        match self {
            Damage::Typo => pager.matchers = vec![Matcher::equal("severity", "critcal")],
            Damage::LostIntegration => _ = config.receivers.get_mut(PAGER).unwrap().pop(),
            Damage::AlwaysMuted => pager.mute = vec![(0, (600 * MINUTE).cast_signed())],
            Damage::Inhibited => config.inhibit.push(inhibition("Watchdog", "critical")),
            Damage::LongerWait(more) => pager.group_wait += more,
            Damage::LongerInterval(more) => pager.group_interval += more,
        }
    }
}

pub fn inhibition(source: &str, severity: &str) -> Inhibition {
    let source = vec![Matcher::equal("alertname", source)];
    Inhibition { source, target: vec![Matcher::equal("severity", severity)], equal: Vec::new() }
}

pub fn labels(name: &str, severity: &str, host: usize) -> Arc<Labels> {
    let pairs = [("alertname", name.to_owned()), ("severity", severity.to_owned()), ("host", host.to_string())];
    Arc::new(pairs.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}

/// Critical alerts go to the pager, and all to the chat.
pub fn plain_config(group_wait: Ms, group_interval: Ms) -> Config {
    let chat = Route {
        receiver: "chat".to_owned(),
        matchers: Vec::new(),
        continues: false,
        group_by: vec!["alertname".to_owned()],
        group_wait,
        group_interval,
        repeat_interval: 240 * MINUTE,
        mute: Vec::new(),
        active: None,
        routes: Vec::new(),
    };
    let matchers = vec![Matcher::equal("severity", "critical")];
    let pager = Route { receiver: PAGER.to_owned(), matchers, continues: true, ..chat.clone() };

    let webhook = Webhook { send_resolved: true, ..Webhook::default() };
    Config {
        resolve_timeout: 5 * MINUTE,
        route: Route { routes: vec![pager, chat.clone()], ..chat },
        receivers: [PAGER, "chat", "team"].into_iter().map(|name| (name.to_owned(), vec![webhook])).collect(),
        inhibit: Vec::new(),
        site: 0,
    }
}

fn ticks(rng: &mut Rng, low: Ms, high: Ms) -> Ms {
    rng.between(low / TICK, high / TICK) * TICK
}

impl Life {
    pub fn empty(config: Config, length: Ms) -> Self {
        Life {
            seed: 0,
            length,
            config,
            damage: None,
            firings: Vec::new(),
            silences: Vec::new(),
            alertmanager: Vec::new(),
            shadow: Vec::new(),
            shadow_from: 0,
            peers: Vec::new(),
            has_acknowledgements: false,
            forgets_sources: false,
        }
    }

    /// All times scale with a `group_interval`, which is the default in some lives. Every third is calm, and two of
    /// five have a cluster.
    pub fn drawn(seed: u64, is_damaged: bool) -> Self {
        let rng = &mut Rng::new(seed, 1 + u64::from(is_damaged));
        let interval = if rng.chance(4) { 5 * MINUTE } else { rng.pick(&[30, 40, 60]) * SECOND };
        let busy = 10 * interval;

        let mut life = Life { seed, ..Life::empty(draw_config(rng, interval), busy + 3 * interval) };
        if !life.is_calm() {
            life.shadow_from = ticks(rng, 0, interval);
        }
        life.draw_firings(rng, interval, busy);
        life.draw_silences(rng, interval, busy);
        life.draw_incidents(rng, interval, busy);

        if is_damaged {
            let more = rng.between(interval / 2, 3 * interval);
            life.damage = Some(rng.pick(&[
                Damage::Typo,
                Damage::LostIntegration,
                Damage::AlwaysMuted,
                Damage::Inhibited,
                Damage::LongerWait(more),
                Damage::LongerInterval(more),
            ]));
        }

        let peers = [0, 1, 0, 2, 0][(seed % 5) as usize];
        life.peers = (0..peers).map(|_| rng.between(0, interval / 3)).collect();
        life
    }

    fn draw_firings(&mut self, rng: &mut Rng, interval: Ms, busy: Ms) {
        self.firings.push(Firing { labels: labels("Watchdog", "none", 0), span: SECOND..2 * self.length });

        for host in 0..7 {
            let labels = match host {
                0 => labels("SiteDown", "none", host),
                _ => labels(rng.pick(&["Down", "Full", "Slow"]), rng.pick(&["critical", "critical", "warning"]), host),
            };

            let mut from = rng.between(SECOND, 5 * interval);
            while from < busy {
                let [length, pause] = [(); 2].map(|()| {
                    let longest = rng.pick(&[1, 3, 6]) * interval;
                    rng.between(3 * SECOND, longest)
                });
                self.firings.push(Firing { labels: Arc::clone(&labels), span: from..from + length });
                from += length + pause;
            }
        }
    }

    fn draw_silences(&mut self, rng: &mut Rng, interval: Ms, busy: Ms) {
        for _ in 0..rng.below(4) {
            let firing = &self.firings[rng.below(self.firings.len())];
            let name = rng.pick(&["host", "alertname"]);
            let from = ticks(rng, firing.span.start.saturating_sub(interval), firing.span.end.min(busy));

            self.silences.push(Silence {
                matcher: Matcher::equal(name, &firing.labels[name]),
                span: from..from + ticks(rng, 2 * TICK, 3 * interval),
                is_ended: rng.chance(50),
            });
        }
    }

    fn draw_incidents(&mut self, rng: &mut Rng, interval: Ms, busy: Ms) {
        let has_outages = !self.is_calm();
        let mut at = self.shadow_from + ticks(rng, 2 * TICK, 6 * interval);

        while at < busy {
            let (hits_alertmanager, hits_shadow) = rng.pick(&[(true, false), (false, true), (true, true)]);
            let is_outage = has_outages && rng.chance(70);
            let changes_file = !is_outage && hits_alertmanager && hits_shadow;
            let file = changes_file.then(|| Arc::new(edited(rng, &self.config, interval)));

            let mut end = at + TICK;
            for (is_hit, incidents) in [(hits_alertmanager, &mut self.alertmanager), (hits_shadow, &mut self.shadow)] {
                if is_hit && is_outage {
                    let kind = [Kind::Stop, Kind::Kill, Kind::Stall][rng.below(3)].clone();
                    let longest = rng.pick(&[5 * TICK, 2 * interval]);
                    let until = at + ticks(rng, TICK, longest);
                    incidents.push(Incident { kind, span: at + SECOND..until });
                    end = end.max(until);
                } else if is_hit {
                    incidents.push(Incident { kind: Kind::Reload(file.clone()), span: at + SECOND..at + SECOND });
                }
            }
            at = end + ticks(rng, 2 * TICK, 7 * interval);
        }
    }

    /// Whether it is drawn without restarts and stalls. A shadow's start among firing alerts is like a restart.
    pub fn is_calm(&self) -> bool {
        self.seed.is_multiple_of(3)
    }

    pub fn incidents(&self) -> impl Iterator<Item = &Incident> {
        self.alertmanager.iter().chain(&self.shadow)
    }

    /// The restarts and stalls of both programs.
    pub fn outages(&self) -> impl Iterator<Item = &Range<Ms>> {
        self.incidents().filter(|it| !matches!(it.kind, Kind::Reload(_))).map(|it| &it.span)
    }
}

fn draw_config(rng: &mut Rng, interval: Ms) -> Config {
    let mut config = plain_config(interval / 10, interval);
    for route in &mut config.route.routes {
        draw_grouping(rng, route, interval);
        if rng.chance(15) {
            let from = rng.between(1, 8 * interval / MINUTE) * MINUTE;
            route.mute.push((from.cast_signed(), (from + MINUTE).cast_signed()));
        }
    }

    if rng.chance(20) {
        // An escalation to the same receiver.
        let matchers = vec![Matcher::equal("alertname", "Down")];
        let later = Route { matchers, group_wait: 2 * interval, continues: true, ..config.route.routes[1].clone() };
        config.route.routes.insert(1, later);
    }
    for webhooks in config.receivers.values_mut() {
        let count = rng.pick(&[1, 1, 2]);
        *webhooks = (0..count).map(|_| Webhook { send_resolved: rng.chance(75), ..Webhook::default() }).collect();
    }
    if rng.chance(50) {
        config.inhibit.push(inhibition("SiteDown", rng.pick(&["critical", "warning"])));
    }
    config
}

fn draw_grouping(rng: &mut Rng, route: &mut Route, interval: Ms) {
    route.group_by = vec![rng.pick(&["alertname", "alertname", "severity", "..."]).to_owned()];
    route.group_wait = rng.pick(&[0, interval / 10, interval / 10, interval / 3]);
    route.group_interval = rng.pick(&[interval / 2, interval, interval, 2 * interval]);
    route.repeat_interval = rng.pick(&[3 * interval, 240 * MINUTE]);
}

/// An edit that both programs get.
fn edited(rng: &mut Rng, config: &Config, interval: Ms) -> Config {
    let mut config = config.clone();
    let route = config.route.routes.last_mut().unwrap();
    match rng.below(3) {
        0 => route.receiver = "team".to_owned(),
        1 => draw_grouping(rng, route, interval),
        _ => config.inhibit.clear(),
    }
    config
}

//! A life of the mirror: a setting, and steps without times. It is drawn from a seed, or is one of all short lives.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    chance::Rng,
    routing::{Config, Inhibition, Matcher, Route, Webhook},
    scenario::{Ms, SECOND},
    twin::life::{DAY, HOUR, MINUTE},
};

/// A, B and C share a group, and D has another. While I fires, it inhibits A.
pub const ALERTS: [&str; 5] = ["A", "B", "I", "C", "D"];
pub const GROUP_WAIT: Ms = 20 * SECOND;
pub const GROUP_INTERVAL: Ms = 2 * MINUTE;
pub const QUIET_FROM: Ms = 4 * MINUTE;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Life {
    pub settings: BTreeSet<Setting>,
    pub steps: Vec<Step>,
}

/// Without any, a script posts each change once to one node, whose receiver has a pager and a chat that takes no ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Setting {
    ThreeNodes,
    LoadBalancer,
    /// Alerts have a short life, and are posted again and again.
    Prometheus,
    ChatTakesEnds,
    /// `repeat_interval` is twice `group_interval`.
    Repeats,
    /// A time interval mutes the route from the fourth to the eighth minute.
    QuietHours,
    /// The inhibitor is notified too, in the group of A.
    InhibitorInGroup,
    /// The planted fault: see [`crate::twin::life::Life::has_planted_fault`].
    PlantedFault,
}

/// Alerts are indices into [`ALERTS`]. Integration 0 is the pager, and 1 the chat.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Step {
    Fire(usize),
    /// With a start that is longer ago than `group_wait`.
    FireOld(usize),
    Resolve(usize),
    Expire(usize),
    /// The last resolution is posted again, as by the other Prometheus of a pair.
    RepeatEnd(usize),
    Silence(usize),
    EndSilence(usize),
    Reload,
    /// A reload that removes the inhibition rule, or puts it back.
    ReloadRule,
    /// From now on the integration answers with this status.
    Answer(usize, u16),
    /// Time passes until a group has been flushed.
    Flush,
}

impl Life {
    pub fn has(&self, setting: Setting) -> bool {
        self.settings.contains(&setting)
    }

    /// Whether the step makes sense after those so far.
    fn allows(&self, step: Step) -> bool {
        use Step::{Answer, EndSilence, Expire, Fire, FireOld, Flush, Reload, ReloadRule, RepeatEnd, Resolve, Silence};
        let last = |steps: &[Step]| self.steps.iter().rposition(|step| steps.contains(step));
        let fires = |alert| last(&[Fire(alert), FireOld(alert)]) > last(&[Resolve(alert), Expire(alert)]);
        let is_silenced = |alert| last(&[Silence(alert)]) > last(&[EndSilence(alert)]);
        match step {
            Fire(alert) | FireOld(alert) => !fires(alert),
            Resolve(alert) | Expire(alert) => fires(alert),
            RepeatEnd(alert) => self.has(Setting::Prometheus) && last(&[Resolve(alert)]) > last(&[Expire(alert)]),
            Silence(alert) => !is_silenced(alert),
            EndSilence(alert) => is_silenced(alert),
            Answer(index, _) => {
                let before = self.steps.iter().rfind(|step| matches!(step, Answer(other, _) if *other == index));
                before.copied().unwrap_or(Answer(index, 200)) != step
            }
            Reload | ReloadRule | Flush => self.steps.iter().any(|step| matches!(step, Fire(_) | FireOld(_))),
        }
    }

    /// Adds those of the steps that make sense.
    fn then(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        for step in steps {
            if self.allows(step) {
                self.steps.push(step);
            }
        }
        self
    }

    pub fn drawn(seed: u64) -> Self {
        use Setting::{ChatTakesEnds, InhibitorInGroup, LoadBalancer, Prometheus, QuietHours, Repeats, ThreeNodes};
        let mut rng = Rng::new(seed, 40);
        let chances = [(Prometheus, 50), (ChatTakesEnds, 30), (Repeats, 25), (QuietHours, 15), (InhibitorInGroup, 30)];
        let nodes = rng.pick(&[&[][..], &[], &[ThreeNodes], &[ThreeNodes, LoadBalancer]]);
        let others = chances.into_iter().filter(|(_, percent)| rng.chance(*percent)).map(|(setting, _)| setting);
        let mut life = Life { settings: others.chain(nodes.iter().copied()).collect(), steps: Vec::new() };
        // One node is far cheaper than three.
        let length = 8 + rng.below(if nodes.is_empty() { 40 } else { 14 });
        let (alerts, has_outages) = (rng.pick(&[2, 3, 3, 4, 5]), rng.chance(50));
        while life.steps.len() < length {
            let alert = rng.below(alerts);
            life = life.then([match rng.below(34) {
                0..=8 => Step::Fire(alert),
                9 => Step::FireOld(alert),
                10..=15 => Step::Resolve(alert),
                16 | 17 => Step::Expire(alert),
                18 | 19 => Step::RepeatEnd(alert),
                20 => Step::Silence(alert),
                21..=24 => Step::EndSilence(alert),
                25 => rng.pick(&[Step::Reload, Step::Reload, Step::ReloadRule]),
                26..=29 if has_outages => Step::Answer(rng.below(2), rng.pick(&[200, 200, 200, 400, 400, 503, 429])),
                _ => Step::Flush,
            }]);
        }
        life
    }

    /// Every life of up to `depth` steps: from nothing, and after A and B were notified.
    pub fn all_short(settings: &[Setting], depth: u64) -> Vec<Life> {
        use Step::{Answer, EndSilence, Expire, Fire, Flush, Reload, Resolve, Silence};
        let posts = (0..3).flat_map(|alert| [Fire(alert), Resolve(alert), Expire(alert)]);
        let others = [Silence(0), EndSilence(0), Reload, Answer(0, 503), Answer(0, 400), Answer(0, 200), Flush];
        let steps: Vec<Step> = posts.chain(others).collect();
        let empty = Life { settings: settings.iter().copied().collect(), steps: Vec::new() };
        let (mut all, mut level) = (Vec::new(), vec![empty.clone(), empty.then([Fire(0), Fire(1), Flush])]);
        for _ in 0..depth {
            let longer = |life: &Life| -> Vec<Life> {
                steps.iter().filter(|step| life.allows(**step)).map(|step| life.clone().then([*step])).collect()
            };
            level = level.iter().flat_map(longer).collect();
            all.extend(level.iter().cloned());
        }
        all
    }

    /// The lives with one setting or one step less.
    pub fn cuts(&self) -> Vec<Life> {
        let settings = self.settings.iter().map(|setting| {
            let settings = self.settings.iter().copied().filter(|other| other != setting).collect();
            Life { settings, steps: Vec::new() }.then(self.steps.iter().copied())
        });
        let steps = (0..self.steps.len()).rev().map(|place| {
            let before = Life { settings: self.settings.clone(), steps: self.steps[..place].to_vec() };
            before.then(self.steps[place + 1..].iter().copied())
        });
        settings.chain(steps).collect()
    }

    pub fn file(&self, has_rule: bool) -> Config {
        let route = |receiver: &str, matchers| Route {
            receiver: receiver.to_owned(),
            matchers,
            continues: false,
            group_by: vec!["team".to_owned()],
            group_wait: GROUP_WAIT,
            group_interval: GROUP_INTERVAL,
            repeat_interval: if self.has(Setting::Repeats) { 2 * GROUP_INTERVAL } else { 4 * HOUR },
            mute: Vec::new(),
            active: None,
            routes: Vec::new(),
        };
        let quiet = self.has(Setting::QuietHours).then_some((QUIET_FROM.cast_signed(), 2 * QUIET_FROM.cast_signed()));
        let teams = vec![Matcher("team".to_owned(), "=~".to_owned(), "a|b".to_owned())];
        let routes = vec![Route { mute: quiet.into_iter().collect(), ..route("team", teams) }];
        let webhook = |send_resolved| Webhook { send_resolved, ..Webhook::default() };
        let webhooks = [true, self.has(Setting::ChatTakesEnds)].map(webhook).into();
        let [source, target] = ["I", "A"].map(|name| vec![Matcher::equal("alertname", name)]);
        Config {
            resolve_timeout: DAY,
            route: Route { routes, ..route("nobody", Vec::new()) },
            receivers: [("team".to_owned(), webhooks), ("nobody".to_owned(), Vec::new())].into(),
            inhibit: has_rule.then_some(Inhibition { source, target, equal: Vec::new() }).into_iter().collect(),
            site: 0,
        }
    }

    pub fn team_of(&self, alert: &str) -> &'static str {
        match alert {
            "I" if !self.has(Setting::InhibitorInGroup) => "nobody",
            "D" => "b",
            _ => "a",
        }
    }
}

impl Step {
    pub fn text(self) -> String {
        match self {
            Step::Fire(alert) => format!("{} fires", ALERTS[alert]),
            Step::FireOld(alert) => format!("{} fires, with an old start", ALERTS[alert]),
            Step::Resolve(alert) => format!("{} is resolved", ALERTS[alert]),
            Step::Expire(alert) => format!("{} is left to expire", ALERTS[alert]),
            Step::RepeatEnd(alert) => format!("the last end of {} is posted again", ALERTS[alert]),
            Step::Silence(alert) => format!("{} is silenced", ALERTS[alert]),
            Step::EndSilence(alert) => format!("the silence of {} is ended", ALERTS[alert]),
            Step::Reload => "the same file is reloaded".to_owned(),
            Step::ReloadRule => "a reload removes or restores the inhibition rule".to_owned(),
            Step::Answer(index, status) => format!("integration {index} answers {status} from now on"),
            Step::Flush => "a flush is awaited".to_owned(),
        }
    }
}

//! A life is one test case of the mirror (the differential test): the settings of a small site, and the steps that
//! happen to it. The steps have an order, but get their times only when the life is played.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    routing::{Config, Inhibition, Matcher, Route, Webhook},
    scenario::{Ms, SECOND},
    twin::{
        destinations::Pace,
        life::{DAY, HOUR, MINUTE},
    },
};

/// A, B and C share a group, and D has another. While I fires, it inhibits A.
pub const ALERTS: [&str; 5] = ["A", "B", "I", "C", "D"];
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
    /// The load balancer stays with one node for as long as that answers.
    Sticky,
    /// A post reaches the nodes 20 ms apart, the last node first. So each has flush times of its own.
    UnevenPosts,
    /// Alerts have a short life, and are posted again and again.
    Prometheus,
    /// It is a script that posts again and again: its alerts have no `generatorURL`.
    NoLink,
    /// Posts are repeated every 20 s instead of every 5 s.
    RarePosts,
    /// Each post gives an end that is a day ahead.
    FarEnds,
    /// A script gives all firings the same start.
    FixedStart,
    ChatTakesEnds,
    /// `repeat_interval` is twice `group_interval`.
    Repeats,
    /// A time interval mutes the route from the fourth to the eighth minute.
    QuietHours,
    /// The inhibitor is notified too, in the group of A.
    InhibitorInGroup,
    /// The planted fault: see [`crate::twin::life::Life::has_planted_fault`].
    PlantedFault,
    /// The nodes keep their decision logs.
    Decisions,
    /// The nodes run with `--no-silences.send-resolved`.
    SilencesHoldEnds,
    /// `group_wait` is long enough for a failing receiver to come back in it.
    LongWait,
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
    /// A reload that changes routes or receivers. Only the test of Why draws it.
    Edit(Edition),
    /// From now on the integration answers with this status.
    Answer(usize, u16),
    /// From now on the integration takes so long.
    Takes(usize, Pace),
    /// Time passes until a group has been flushed.
    Flush,
    /// Time passes until just before a flush.
    Approach,
    /// Half a minute passes.
    Wait,
    /// The alert is resolved, and fires again 2.5 s later.
    Flap(usize),
    /// Prometheus posts nothing for so many seconds, and then gives its alerts a new start.
    RestartSender(u64),
    /// This happens to one node, or to all for `None`.
    Node(Fault, Option<usize>),
}

/// How a file differs from the first one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Edition {
    First,
    /// It also has a shorter `group_wait`.
    OtherReceiver,
    OtherGroups,
    NullRoute,
    NoChat,
    /// B has a route of its own, which notifies nobody.
    WithoutB,
}

impl Edition {
    pub fn of(self, mut file: Config) -> Config {
        let route = &mut file.route.routes[0];
        match self {
            Edition::First => {}
            Edition::OtherReceiver => {
                "other".clone_into(&mut route.receiver);
                route.group_wait /= 2;
                file.receivers.insert("other".to_owned(), file.receivers["team"].clone());
            }
            Edition::OtherGroups => route.group_by.push("severity".to_owned()),
            Edition::NullRoute => "nobody".clone_into(&mut route.receiver),
            Edition::NoChat => file.receivers.get_mut("team").expect("it is in each file").truncate(1),
            Edition::WithoutB => {
                let matchers = vec![Matcher::equal("alertname", "B")];
                let own = Route { receiver: "nobody".to_owned(), matchers, ..route.clone() };
                file.route.routes.insert(0, own);
            }
        }
        file
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Fault {
    Stop,
    Kill,
    Start,
    StartEmpty,
    Pause,
    Resume,
    /// A pause of 2.5 s, in which nothing is posted.
    Stall,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum NodeState {
    Up,
    Paused,
    Down,
}

impl Fault {
    /// The node's state before and after it.
    pub fn states(self) -> (NodeState, NodeState) {
        use NodeState::{Down, Paused, Up};
        match self {
            Fault::Stop | Fault::Kill => (Up, Down),
            Fault::Start | Fault::StartEmpty => (Down, Up),
            Fault::Pause => (Up, Paused),
            Fault::Resume => (Paused, Up),
            Fault::Stall => (Up, Up),
        }
    }
}

impl Life {
    pub fn group_wait(&self) -> Ms {
        if self.has(Setting::LongWait) { 90 * SECOND } else { 20 * SECOND }
    }

    pub fn repeat_interval(&self) -> Ms {
        if self.has(Setting::Repeats) { 2 * GROUP_INTERVAL } else { 4 * HOUR }
    }

    pub fn has(&self, setting: Setting) -> bool {
        self.settings.contains(&setting)
    }

    pub fn nodes(&self) -> usize {
        if self.has(Setting::ThreeNodes) { 3 } else { 1 }
    }

    pub fn has_link(&self) -> bool {
        self.has(Setting::Prometheus) && !self.has(Setting::NoLink)
    }

    /// Whether all nodes are down or paused at some time.
    pub fn goes_down(&self) -> bool {
        self.steps.iter().any(|step| step.stops_all())
    }

    /// Whether the integration is slow or hangs at some time.
    pub fn is_slow(&self, index: usize) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Takes(other, _) if *other == index))
    }

    pub fn has_slow_receiver(&self) -> bool {
        self.is_slow(0) || self.is_slow(1)
    }

    /// The node's state after all steps.
    pub fn state_of(&self, node: usize) -> NodeState {
        let after = |step: &Step| match step {
            Step::Node(fault, which) if which.is_none_or(|which| which == node) => Some(fault.states().1),
            _ => None,
        };
        self.steps.iter().rev().find_map(after).unwrap_or(NodeState::Up)
    }

    /// Whether the step makes sense after those so far.
    fn allows(&self, step: Step) -> bool {
        let is_any_up = self.nodes_in(NodeState::Up) > 0;
        match step {
            Step::Fire(alert) | Step::FireOld(alert) => !self.fires(alert),
            Step::Resolve(alert) | Step::Expire(alert) | Step::Flap(alert) => self.fires(alert),
            Step::RepeatEnd(alert) => self.allows_repeated_end(alert),
            Step::RestartSender(_) => self.has_link(),
            Step::Silence(alert) => is_any_up && !self.is_silenced(alert),
            Step::EndSilence(alert) => is_any_up && self.is_silenced(alert),
            Step::Reload | Step::ReloadRule => is_any_up && self.nodes_in(NodeState::Paused) == 0 && self.has_fired(),
            Step::Edit(_) | Step::Flush | Step::Approach | Step::Wait => self.has_fired(),
            Step::Answer(index, _) => {
                let before = self.steps.iter().rfind(|step| matches!(step, Step::Answer(other, _) if *other == index));
                before.copied().unwrap_or(Step::Answer(index, 200)) != step
            }
            Step::Takes(index, _) => {
                let before = self.steps.iter().rfind(|step| matches!(step, Step::Takes(other, _) if *other == index));
                before.copied().unwrap_or(Step::Takes(index, Pace::Quick)) != step
            }
            // A request may be in flight at any moment, also long after the receiver is back.
            Step::Node(..) if self.has_slow_receiver() => false,
            Step::Node(fault, None) => self.nodes_in(fault.states().0) == self.nodes(),
            Step::Node(fault, Some(node)) => self.allows_fault_of(node, fault),
        }
    }

    fn allows_repeated_end(&self, alert: usize) -> bool {
        // As in Alertmanager, an old end resolves a firing with a far end.
        if self.fires(alert) && self.has(Setting::FarEnds) {
            return false;
        }

        self.has(Setting::Prometheus) && self.last_of(&[Step::Resolve(alert)]) > self.last_of(&[Step::Expire(alert)])
    }

    fn allows_fault_of(&self, node: usize, fault: Fault) -> bool {
        // A process that is paused again within seconds counts as starved, and waits for no peer.
        let last_stall = self.last_of(&[Step::Node(Fault::Stall, None)]);
        if fault == Fault::Pause && last_stall.is_some_and(|position| position + 3 >= self.steps.len()) {
            return false;
        }

        // While a receiver is retried, a request may be in flight at any moment.
        if (0..2).any(|index| self.is_retried(index)) {
            return false;
        }

        let (before, _) = fault.states();
        let another_is_up = (0..self.nodes()).any(|other| other != node && self.state_of(other) == NodeState::Up);
        node < self.nodes() && self.state_of(node) == before && another_is_up
    }

    /// The place of the last step that is one of these. `None` compares as earlier than any.
    fn last_of(&self, steps: &[Step]) -> Option<usize> {
        self.steps.iter().rposition(|step| steps.contains(step))
    }

    fn has_fired(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Fire(_) | Step::FireOld(_)))
    }

    fn fires(&self, alert: usize) -> bool {
        let last_start = self.last_of(&[Step::Fire(alert), Step::FireOld(alert)]);
        let last_end = self.last_of(&[Step::Resolve(alert), Step::Expire(alert)]);
        last_start > last_end
    }

    fn is_silenced(&self, alert: usize) -> bool {
        self.last_of(&[Step::Silence(alert)]) > self.last_of(&[Step::EndSilence(alert)])
    }

    fn is_retried(&self, index: usize) -> bool {
        let last_retried = self.last_of(&[Step::Answer(index, 429), Step::Answer(index, 503)]);
        let last_final = self.last_of(&[Step::Answer(index, 200), Step::Answer(index, 400)]);
        last_retried > last_final
    }

    fn nodes_in(&self, state: NodeState) -> usize {
        (0..self.nodes()).filter(|node| self.state_of(*node) == state).count()
    }

    /// Adds those of the steps that make sense.
    pub fn then(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        for step in steps {
            if self.allows(step) {
                self.steps.push(step);
            }
        }
        self
    }

    /// Every life of up to `depth` steps: from nothing, and after A and B were notified. Each further step makes the
    /// run about nine times as long.
    pub fn all_short(settings: &[Setting], depth: u64) -> Vec<Life> {
        use Step::{Answer, EndSilence, Expire, Fire, Flush, Reload, Resolve, Silence};
        let posts = (0..3).flat_map(|alert| [Fire(alert), Resolve(alert), Expire(alert)]);
        let others = [Silence(0), EndSilence(0), Reload, Answer(0, 503), Answer(0, 400), Answer(0, 200), Flush];
        let steps: Vec<Step> = posts.chain(others).collect();

        let empty = Life { settings: settings.iter().copied().collect(), steps: Vec::new() };
        let mut level = vec![empty.clone(), empty.then([Fire(0), Fire(1), Flush])];
        let mut all = Vec::new();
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
        let steps = (0..self.steps.len()).rev().map(|position| {
            let before = Life { settings: self.settings.clone(), steps: self.steps[..position].to_vec() };
            before.then(self.steps[position + 1..].iter().copied())
        });
        settings.chain(steps).collect()
    }

    /// The configuration, with or without the inhibition rule.
    pub fn file(&self, has_rule: bool) -> Config {
        let route = |receiver: &str, matchers| Route {
            receiver: receiver.to_owned(),
            matchers,
            continues: false,
            group_by: vec!["team".to_owned()],
            group_wait: self.group_wait(),
            group_interval: GROUP_INTERVAL,
            repeat_interval: self.repeat_interval(),
            mute: Vec::new(),
            active: None,
            routes: Vec::new(),
        };

        let quiet = self.has(Setting::QuietHours).then_some((QUIET_FROM.cast_signed(), 2 * QUIET_FROM.cast_signed()));
        let teams = vec![Matcher("team".to_owned(), "=~".to_owned(), "a|b".to_owned())];
        let routes = vec![Route { mute: quiet.into_iter().collect(), ..route("team", teams) }];

        let webhook = |send_resolved| Webhook { send_resolved, ..Webhook::default() };
        let webhooks = [true, self.has(Setting::ChatTakesEnds)].map(webhook).into();

        let rule = Inhibition {
            source: vec![Matcher::equal("alertname", "I")],
            target: vec![Matcher::equal("alertname", "A")],
            equal: Vec::new(),
        };

        Config {
            resolve_timeout: DAY,
            route: Route { routes, ..route("nobody", Vec::new()) },
            receivers: [("team".to_owned(), webhooks), ("nobody".to_owned(), Vec::new())].into(),
            inhibit: if has_rule { vec![rule] } else { Vec::new() },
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
    pub fn stops_all(self) -> bool {
        matches!(self, Step::Node(fault, None) if fault.states().1 != NodeState::Up)
    }

    pub fn brings_node_back(self) -> bool {
        matches!(self, Step::Node(fault, _) if fault.states().0 != NodeState::Up)
    }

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
            Step::Edit(edition) => format!("a reload changes the file: {edition:?}"),
            Step::Answer(index, status) => format!("integration {index} answers {status} from now on"),
            Step::Takes(index, pace) => format!("integration {index} from now on: {pace:?}"),
            Step::Flush => "a flush is awaited".to_owned(),
            Step::Approach | Step::Wait => "time passes".to_owned(),
            Step::Flap(alert) => format!("{} is resolved and fires again", ALERTS[alert]),
            Step::RestartSender(seconds) => format!("Prometheus restarts, and is silent for {seconds} s"),
            Step::Node(fault, None) => format!("all nodes: {fault:?}"),
            Step::Node(fault, Some(node)) => format!("node {node}: {fault:?}"),
        }
    }
}

//! What a run is made of: classes of faults, and the settings that a seed draws within one.

use crate::{
    chance::Rng,
    routing::{Config, Route, Webhook},
    without::Without,
};

/// Milliseconds since the start of a run, by the true clock.
pub type Ms = u64;

pub const SECOND: Ms = 1000;

/// What can go wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// `kill -9`, and a start a while later.
    Kill,
    /// The same, within 90 ms of the beginning of a send.
    KillSender,
    /// All nodes at once.
    KillAll,
    /// A node is stopped and goes on later.
    Pause,
    /// The nodes fall into two groups.
    Split,
    /// Two nodes do not see each other; the others see both.
    Bridge,
    /// Nothing passes from one node to another; the way back is open.
    OneWay,
    /// A node is cut off from its peers, the senders and the receiver. Its requests arrive when it is back.
    Offline,
    /// A fifth of all packets is lost.
    Loss,
    UdpBlocked,
    /// Clean stop and start of each node in turn.
    Rolling,
    Reload,
    /// Somebody makes a silence; perhaps it is ended early.
    Silence,
    /// The receiver needs 5 to 40 s.
    Slow,
    /// It answers 503.
    Refuse,
    /// It takes the request, or not, and never answers.
    Hang,
    /// A tenth of its answers is lost.
    Ambiguous,
    /// One node cannot connect to it.
    NoConnection,
    /// Requests of one node hang.
    NodeHang,
    /// The receiver denies one node's password.
    Denied,
    /// One node's proxy answers 502.
    BadGateway,
    /// One node's way to the receiver swallows packets.
    Swallowed,
    /// Round trips of up to 300 ms.
    Lag,
    /// Somebody acknowledges an alert; perhaps it is handed back.
    Acknowledge,
}

impl Fault {
    fn is_one_bad_way(self) -> bool {
        matches!(self, T::Denied | T::BadGateway | T::Swallowed)
    }
}

/// A kind of run.
#[derive(Clone, Copy, Debug)]
pub struct Class {
    pub name: &'static str,
    pub faults: &'static [Fault],
    /// A load balancer gives each post to one node; otherwise every node gets all.
    pub load_balanced: bool,
    /// A group interval below the peer timeout.
    pub quick: bool,
    /// A clock that is wrong from its node's start.
    pub skew: bool,
    /// Some nodes run Alertmanager, and programs are replaced one by one.
    pub migration: bool,
    /// An alert is expected, and silences are checked to their end.
    pub on_call: bool,
    /// There are many groups, and the alerts of each follow one another, like those of a pod that is replaced.
    pub successive: bool,
}

impl Class {
    /// Requests never fail, nor take long, for the receiver's sake.
    pub fn is_receiver_well(&self) -> bool {
        let ill = [T::Slow, T::Refuse, T::Hang, T::Ambiguous, T::NoConnection, T::NodeHang, T::Offline];
        !self.faults.iter().any(|fault| ill.contains(fault) || fault.is_one_bad_way())
    }

    /// Only one node's path to the receiver is broken, so another node has to notify in time.
    pub fn must_notify_in_time(&self) -> bool {
        matches!(self.faults, [fault] if fault.is_one_bad_way())
    }
}

use Fault as T;

const fn class(name: &'static str, faults: &'static [Fault]) -> Class {
    Class {
        name,
        faults,
        load_balanced: false,
        quick: false,
        skew: false,
        migration: false,
        on_call: false,
        successive: false,
    }
}

const fn balanced(class: Class) -> Class {
    Class { load_balanced: true, ..class }
}

const fn quick(class: Class) -> Class {
    Class { quick: true, ..class }
}

const fn skewed(class: Class) -> Class {
    Class { skew: true, ..class }
}

pub const CLASSES: &[Class] = &[
    class("steady", &[]),
    balanced(class("lb", &[])),
    class("kill", &[T::Kill]),
    class("kill-sender", &[T::KillSender]),
    class("kill-all", &[T::KillAll]),
    class("pause", &[T::Pause]),
    class("split", &[T::Split]),
    class("bridge", &[T::Bridge]),
    class("one-way", &[T::OneWay]),
    class("loss", &[T::Loss]),
    class("udp-blocked", &[T::UdpBlocked]),
    class("lag", &[T::Lag]),
    skewed(class("skew", &[])),
    class("silence", &[T::Silence, T::Loss]),
    class("reload", &[T::Reload]),
    class("rolling", &[T::Rolling]),
    class("slow", &[T::Slow]),
    class("refuse", &[T::Refuse]),
    class("hang", &[T::Hang]),
    class("ambiguous", &[T::Ambiguous]),
    class("no-connection", &[T::NoConnection]),
    class("node-hang", &[T::NodeHang]),
    class("denied", &[T::Denied]),
    class("denied+kill", &[T::Denied, T::Kill]),
    class("denied+slow", &[T::Denied, T::Slow]),
    class("bad-gateway", &[T::BadGateway]),
    class("bad-gateway+kill", &[T::BadGateway, T::Kill]),
    class("bad-gateway+slow", &[T::BadGateway, T::Slow]),
    class("swallowed", &[T::Swallowed]),
    class("swallowed+kill", &[T::Swallowed, T::Kill]),
    class("swallowed+slow", &[T::Swallowed, T::Slow]),
    quick(class("quick", &[])),
    quick(class("quick+kill", &[T::Kill])),
    quick(class("quick+slow", &[T::Slow])),
    balanced(class("lb+kill", &[T::Kill])),
    balanced(class("lb+split", &[T::Split])),
    balanced(class("lb+pause", &[T::Pause])),
    class("slow+kill", &[T::Slow, T::Kill]),
    class("slow+pause", &[T::Slow, T::Pause]),
    class("slow+loss", &[T::Slow, T::Loss]),
    class("bridge+slow", &[T::Bridge, T::Slow]),
    skewed(class("skew+split", &[T::Split])),
    class("silence+kill", &[T::Silence, T::Kill]),
    class("silence+split", &[T::Silence, T::Split]),
    class("rolling+slow", &[T::Rolling, T::Slow]),
    class(
        "mixed",
        &[
            T::Kill,
            T::Pause,
            T::Split,
            T::Bridge,
            T::OneWay,
            T::Loss,
            T::UdpBlocked,
            T::Silence,
            T::Slow,
            T::Refuse,
            T::Hang,
            T::Ambiguous,
            T::NoConnection,
            T::NodeHang,
            T::Rolling,
            T::Reload,
            T::Lag,
        ],
    ),
    balanced(skewed(class("mixed+lb+skew", &[T::Kill, T::Pause, T::Split, T::Loss, T::Slow, T::Silence, T::Reload]))),
];

/// Classes that run only by name.
pub const NAMED_CLASSES: &[Class] = &[
    Class { migration: true, ..class("migration-steady", &[]) },
    Class { migration: true, ..class("migration", &[T::Kill, T::Loss, T::Pause, T::Silence]) },
    Class { on_call: true, ..class("on-call", &[T::Silence, T::Acknowledge, T::Kill]) },
    Class { successive: true, ..class("offline", &[T::Offline]) },
];

/// How nodes coordinate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Together {
    /// Not at all: shows that the checkers see duplicates.
    Not,
    Cluster,
    /// In a migration, Alertmanager is replaced by itself: the figures to compare with.
    Alertmanagers,
    /// With a rule taken away: shows what it is needed for.
    Without(Without),
}

impl Together {
    pub fn name(self) -> String {
        match self {
            Together::Not => "not".to_owned(),
            Together::Alertmanagers => "alertmanagers".to_owned(),
            Together::Cluster => "cluster".to_owned(),
            Together::Without(rule) => rule.name(),
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        match name {
            "not" => Some(Together::Not),
            "alertmanagers" => Some(Together::Alertmanagers),
            "cluster" => Some(Together::Cluster),
            name => Without::named(name).map(Together::Without),
        }
    }
}

/// One run.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub seed: u64,
    pub class: Class,
    pub together: Together,
    pub nodes: usize,
    pub group_wait: Ms,
    pub group_interval: Ms,
    pub repeat_interval: Ms,
    /// Senders repeat what fires so often, and say that it lives four times as long.
    pub post_interval: Ms,
    /// Half of the runs collect resolved alerts; the others have the default, which is longer than a run.
    pub gc_interval: Ms,
    pub groups: usize,
    pub alerts_per_group: usize,
    pub integrations: usize,
    /// Error of each node's clock.
    pub skew: Vec<i64>,
    /// Troubles begin and end before this.
    pub calm_from: Ms,
    pub end: Ms,
}

impl Scenario {
    pub fn drawn(seed: u64, class: Class, together: Together, minutes: u64) -> Self {
        let rng = &mut Rng::new(seed, 1);
        let nodes = rng.pick(&[3, 3, 3, 3, 2, 4, 5]);
        let nodes = if class.faults.contains(&T::Bridge) { nodes.max(3) } else { nodes };
        let nodes = if class.migration || class.on_call { nodes.min(3 + usize::from(class.migration)) } else { nodes };
        let end = minutes * 60 * SECOND;
        // An acknowledgement runs out up to ten minutes after its alert.
        let extra = if class.on_call && seed.is_multiple_of(4) { 600 * SECOND } else { 0 };
        let (group_wait, group_interval) = if class.quick {
            (2 * SECOND, 5 * SECOND)
        } else {
            (rng.between(3, 10) * SECOND, rng.between(15, 30) * SECOND)
        };
        // Only a majority corrects a clock. The twin has pairs with wrong clocks.
        let nodes = if class.skew { nodes.max(3) } else { nodes };
        let mut skew = vec![0; nodes];
        if class.skew {
            let wrong = rng.below(nodes);
            let error = i64::try_from(rng.between(2, 120) * SECOND).unwrap_or(0);
            skew[wrong] = if rng.chance(50) { error } else { -error };
        }
        Scenario {
            seed,
            class,
            together,
            nodes,
            group_wait,
            group_interval,
            repeat_interval: if rng.chance(70) { 3600 * SECOND } else { 4 * group_interval },
            post_interval: rng.between(5, 15) * SECOND,
            groups: if class.successive { 8 } else { rng.pick(&[1, 2, 3]) },
            alerts_per_group: rng.pick(&[1, 2, 3, 4]),
            integrations: rng.pick(&[1, 1, 2]),
            gc_interval: rng.pick(&[30 * SECOND, 1800 * SECOND]),
            skew,
            calm_from: end * 11 / 20,
            end: end + extra,
        }
    }

    /// Alertmanager needs a peer timeout well below the group interval, as the defaults have it.
    pub fn peer_timeout(&self) -> Ms {
        if self.class.migration { 3 * SECOND } else { 15 * SECOND }
    }

    /// Whether a migration goes back from Carillon to Alertmanager.
    pub fn is_rollback(&self) -> bool {
        self.seed % 4 == 3
    }

    /// Whether nodes choose their own names.
    pub fn has_random_names(&self) -> bool {
        self.class.migration && Rng::new(self.seed, 8).chance(50)
    }

    pub fn life(&self) -> Ms {
        4 * self.post_interval
    }

    /// Time without faults in which everything due must be notified.
    pub fn patience(&self) -> Ms {
        2 * self.group_interval + self.group_wait + 100 * SECOND
    }

    /// [`Scenario::configuration`], for the model of Alertmanager.
    pub fn routing(&self) -> Config {
        let route = Route {
            receiver: "team".into(),
            matchers: Vec::new(),
            continues: false,
            group_by: vec!["group".into()],
            group_wait: self.group_wait,
            group_interval: self.group_interval,
            repeat_interval: self.repeat_interval,
            mute: Vec::new(),
            active: None,
            routes: Vec::new(),
        };
        let webhooks = vec![Webhook { send_resolved: true, ..Webhook::default() }; self.integrations];
        let receivers = [("team".into(), webhooks)].into();
        Config { resolve_timeout: 300 * SECOND, route, receivers, inhibit: Vec::new(), site: 0 }
    }

    pub fn configuration(&self) -> String {
        let hooks: String =
            (0..self.integrations).map(|i| format!("  - url: http://hook/{i}\n    send_resolved: true\n")).collect();
        let routes = if self.class.on_call { crate::on_call::ROUTES } else { "" };
        format!(
            "route:\n  receiver: team\n  group_by: [group]\n  group_wait: {}ms\n  group_interval: {}ms\n  \
             repeat_interval: {}ms\n{routes}receivers:\n- name: nobody\n- name: team\n  webhook_configs:\n{hooks}",
            self.group_wait, self.group_interval, self.repeat_interval
        )
    }
}

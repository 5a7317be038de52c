//! A long life (soak test case) as plain data. Its time is counted in rounds, each of one `group_interval`.

use std::{collections::BTreeMap, ops::Range};

use serde::{Deserialize, Serialize};

use crate::{
    routing::{Config, Inhibition, Matcher, Route, Webhook},
    scenario::{Ms, SECOND},
    twin::life::{DAY, HOUR, MINUTE, Problem},
};

pub type Round = u64;

pub const NODES: usize = 3;
pub const QUARTERS: u64 = 4;
pub const GROUP_WAIT: Ms = 30 * SECOND;
/// The nodes have started and settled by then.
const FIRST_ROUND_AT: Ms = 220 * SECOND;

/// The severities. Reminders of a ticket are turned off, by a `repeat_interval` far above the retention.
pub const PAGE: &str = "page";
pub const TICKET: &str = "ticket";
const YEAR: Ms = 365 * DAY;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Scale {
    /// So many retentions of 16 minutes. A retention has to outlast the 15 minutes for which Prometheus repeats an end.
    Shortened(u64),
    /// 30 days, with the default flags and timers.
    Defaults,
}

impl Scale {
    pub fn group_interval(self) -> Ms {
        match self {
            Scale::Shortened(_) => 2 * MINUTE,
            Scale::Defaults => 5 * MINUTE,
        }
    }

    fn repeat_interval(self) -> Ms {
        match self {
            Scale::Shortened(_) => 6 * MINUTE,
            Scale::Defaults => 4 * HOUR,
        }
    }

    pub fn retention(self) -> Round {
        match self {
            Scale::Shortened(_) => self.rounds(16 * MINUTE),
            Scale::Defaults => self.rounds(5 * DAY),
        }
    }

    pub fn quarter(self) -> Round {
        match self {
            Scale::Shortened(retentions) => retentions * self.retention() / QUARTERS,
            Scale::Defaults => self.rounds(30 * DAY) / QUARTERS,
        }
    }

    pub fn flags(self) -> &'static str {
        match self {
            Scale::Shortened(_) => {
                "--data.retention=16m --data.maintenance-interval=5m --alerts.gc-interval=10m --decisions.max-age=48m \
                 --cluster.reconnect-timeout=16m --cluster.probe-interval=10s"
            }
            Scale::Defaults => "",
        }
    }

    pub fn rounds(self, time: Ms) -> Round {
        time / self.group_interval()
    }

    pub fn start_of(self, round: Round) -> Ms {
        FIRST_ROUND_AT + round * self.group_interval()
    }
}

pub struct Life {
    pub seed: u64,
    pub scale: Scale,
    /// Each new node has a new address, and a host name leads to the nodes. Otherwise three addresses are configured.
    pub has_dns: bool,
    pub problems: Vec<Problem>,
    /// Those of one problem are in the order of time.
    pub firings: Vec<Span>,
    pub silences: Vec<Span>,
    /// Each removes the project's route and receiver, and adds those of the next project.
    pub reloads: Vec<Round>,
    pub restarts: BTreeMap<Round, Restart>,
    pub end: Round,
}

/// When a problem fires, or is silenced.
pub struct Span {
    pub problem: usize,
    pub rounds: Range<Round>,
}

#[derive(Clone, Copy, Debug)]
pub struct Restart {
    pub node: usize,
    pub is_kill: bool,
    /// A node with an empty disk and a new name takes its place.
    pub is_replaced: bool,
}

/// Which routes a file has.
#[derive(Clone, Copy, PartialEq)]
pub enum Routes {
    All,
    Lasting,
    OfProject,
}

impl Life {
    pub fn file(&self, which: Routes, project: usize) -> Config {
        let route = |receiver: &str, matcher: Option<Matcher>, repeat_interval| Route {
            receiver: receiver.to_owned(),
            continues: matcher.is_some(),
            matchers: Vec::from_iter(matcher),
            group_by: vec!["team".to_owned()],
            group_wait: GROUP_WAIT,
            group_interval: self.scale.group_interval(),
            repeat_interval,
            mute: Vec::new(),
            active: None,
            routes: Vec::new(),
        };
        let named = |prefix: &str| Matcher("alertname".to_owned(), "=~".to_owned(), format!("{prefix}.*"));

        let mut routes = Vec::new();
        if which != Routes::OfProject {
            routes.push(route(PAGE, Some(Matcher::equal("severity", PAGE)), self.scale.repeat_interval()));
            routes.push(route(TICKET, Some(Matcher::equal("severity", TICKET)), YEAR));
        }
        if which != Routes::Lasting {
            let name = format!("project-{project:02}");
            let mut own = route(&name, Some(named("Always")), YEAR);
            // It gives the route a key of its own, by which the model remembers what a receiver was notified of.
            own.matchers.push(Matcher("exempt".to_owned(), "!=".to_owned(), name));
            routes.push(own);
        }

        let pager_and_chat = [true, false].map(|send_resolved| Webhook { send_resolved, ..Webhook::default() });
        let mut receivers = BTreeMap::from([("nobody".to_owned(), Vec::new())]);
        receivers.extend(routes.iter().map(|route| (route.receiver.clone(), pager_and_chat.to_vec())));

        Config {
            resolve_timeout: 5 * MINUTE,
            route: Route { routes, ..route("nobody", None, self.scale.repeat_interval()) },
            receivers,
            inhibit: vec![Inhibition { source: vec![named("Outage")], target: vec![named("Long")], equal: Vec::new() }],
            site: 0,
        }
    }

    pub fn summary(&self) -> String {
        let replaced = self.restarts.values().filter(|restart| restart.is_replaced).count();
        format!(
            "{} rounds, {} firings, {} silences, {} reloads, {replaced} nodes replaced at {} addresses",
            self.end,
            self.firings.len(),
            self.silences.len(),
            self.reloads.len(),
            if self.has_dns { "new" } else { "the same" },
        )
    }
}

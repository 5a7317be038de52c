//! A life (generated test case) as plain data: it can be written down, cut, and played again on either program.

use serde::{Deserialize, Serialize};

use crate::{
    routing::{Config, Labels, Matcher},
    scenario::{Ms, SECOND},
};

pub const MINUTE: Ms = 60 * SECOND;
pub const HOUR: Ms = 60 * MINUTE;
pub const DAY: Ms = 24 * HOUR;
/// The end of what does not end.
pub const NEVER: Ms = 1000 * DAY;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Life {
    pub seed: u64,
    pub gc_interval: Ms,
    /// The versions of the configuration file.
    pub files: Vec<Config>,
    pub hosts: Vec<Host>,
    pub problems: Vec<Problem>,
    pub events: Vec<Event>,
    /// Carillon's client drops each message that has no firing alert. A suite has to notice that.
    #[serde(default)]
    pub has_planted_fault: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Host {
    /// Two hosts may have the same; the later one starts when it is free.
    pub address: usize,
    pub file: usize,
    /// The site whose senders post to it.
    pub serves: Option<usize>,
    /// The addresses in `--cluster.peer`; `None`: clustering is off.
    pub peers: Option<Vec<usize>>,
    /// It has `--cluster.peer-name`.
    pub is_named: bool,
    pub advertises: Advertised,
    /// Otherwise it waits for [`What::Add`].
    pub starts_at_once: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Advertised {
    Own,
    /// The same on all hosts.
    Loopback,
    /// An address that nobody has.
    Nowhere,
}

/// Something that goes wrong from time to time, and the sender that reports it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Problem {
    pub name: String,
    pub team: String,
    pub severity: String,
    /// As many alerts, which differ in `instance`.
    pub instances: usize,
    pub site: usize,
    pub sender: Sender,
    pub target: Target,
    pub spans: Vec<(Ms, Ms)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Sender {
    /// `pending` is the rule's `for`, which starts again after a restart.
    Prometheus { evaluates: Ms, resends: Ms, pending: Ms, replicas: usize },
    /// It tries again until some node accepts the post.
    Script { repeats: Option<Ms>, starts: Starts, ends: Ends, resolves: Resolves },
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Starts {
    Unsaid,
    Truly,
    AtEachPost,
    LongAgo,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Ends {
    Unsaid,
    After(Ms),
    /// After this time by the first post, and after a day by the later ones.
    Extended(Ms),
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Resolves {
    /// It lets the alert run out.
    Never,
    Now,
    /// With an end two seconds ahead.
    Soon,
    /// With a fixed date of years ago.
    LongAgo,
    /// With the true start, and an end just before its last post.
    Backdated,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Target {
    All,
    /// A load balancer gives each post to one host.
    Any,
    /// The first host that listens, as behind a sticky load balancer.
    First,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub at: Ms,
    pub lasts: Ms,
    pub what: What,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum What {
    /// The host is down for as long as the event lasts.
    Restart {
        host: usize,
        is_kill: bool,
        disk: Disk,
    },
    Remove {
        host: usize,
        is_kill: bool,
    },
    Add {
        host: usize,
        copy_of: Option<usize>,
    },
    /// All hosts are down.
    Reboot {
        is_kill: bool,
        with_senders: bool,
    },
    /// The host is killed whenever it has run for `up`.
    RestartLoop {
        host: usize,
        up: Ms,
    },
    Pause {
        host: usize,
    },
    /// All hosts stand for `stands` and run for `runs`, again and again.
    Starve {
        stands: Ms,
        runs: Ms,
    },
    /// The host is cut off from one other, or from all.
    Cut {
        host: usize,
        from: Option<usize>,
        is_one_way: bool,
    },
    Loss,
    Lag,
    UdpBlocked,
    /// The host's clock is wrong by this much, and is then put right.
    Clock {
        host: usize,
        by: i64,
        with_senders: bool,
    },
    Reload {
        host: usize,
        file: usize,
    },
    Silence {
        host: usize,
        matcher: Matcher,
        is_expired_by_hand: bool,
    },
    /// For all requests to the receiver, or only those about one team, or from one host.
    Outage {
        receiver: String,
        how: Trouble,
        team: Option<String>,
        host: Option<usize>,
    },
    /// One replica of Prometheus is down, or all are.
    PrometheusDown {
        replica: Option<usize>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Disk {
    Kept,
    Empty,
    /// A backup that was made at this moment.
    Restored(Ms),
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Trouble {
    NoConnection,
    Status(u16),
    /// 503 with a `Retry-After` of ten minutes.
    Maintenance,
    /// It does its work, also if the sender hangs up, and answers after this time.
    Slow(Ms),
    /// Requests break when the outage ends.
    Hangs,
    /// Requests never end.
    Swallows,
    /// 413 for a message with more alerts than this.
    TakesOnly(usize),
    /// 400 for a message with an alert of the problem `P` and this number.
    ChokesOn(usize),
    /// It does its work, and answers with this status.
    DeliversAnd(u16),
}

impl Event {
    pub fn end(&self) -> Ms {
        self.at + self.lasts
    }
}

impl Problem {
    pub fn labels(&self, instance: usize) -> Labels {
        let instance = instance.to_string();
        let pairs =
            [("alertname", &self.name), ("team", &self.team), ("severity", &self.severity), ("instance", &instance)];
        pairs.map(|(name, value)| (name.to_owned(), value.clone())).into()
    }
}

impl Life {
    /// The files that the hosts of a site run at some time.
    pub fn files_of(&self, site: usize) -> Vec<&Config> {
        let serves = |host: usize| self.hosts[host].serves == Some(site);
        let reloaded = self.events.iter().filter_map(|event| match event.what {
            What::Reload { host, file } if serves(host) => Some(file),
            _ => None,
        });
        let first = self.hosts.iter().filter(|host| host.serves == Some(site)).map(|host| host.file);
        let used: std::collections::BTreeSet<usize> = first.chain(reloaded).collect();
        used.into_iter().map(|file| &self.files[file]).collect()
    }

    /// From then on nothing changes.
    pub fn calm(&self) -> Ms {
        let spans = self.problems.iter().flat_map(|problem| &problem.spans).flat_map(|(from, to)| [*from, *to]);
        spans.chain(self.events.iter().map(Event::end)).filter(|at| *at < NEVER).max().unwrap_or(0)
    }

    /// The longest time from one flush to the next.
    pub fn longest_interval(&self) -> Ms {
        let routes = self.files.iter().flat_map(|file| file.route.routes.iter().chain([&file.route]));
        routes.map(|route| route.group_interval.max(route.group_wait)).max().unwrap_or(0)
    }
}

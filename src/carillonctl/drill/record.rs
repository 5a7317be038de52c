//! The record of a drill: what was posted, which notifications arrived, and when each node answered. The verdict and
//! the report are computed from it.
//!
//! Points in time are `Duration`s since the drill's start.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

/// The `number` label of the drill's first test alert, the probe. It tests that notifications reach the webhook before
/// any other alert is posted.
pub const PROBE: u32 = 0;
/// The `number` label of the test alert that keeps firing for the whole drill.
pub const STEADY: u32 = 1;
/// The `number` label of the test alert that keeps firing for the whole drill, but is muted by the drill's silence.
pub const SILENCED: u32 = 2;

/// The time between two posts of an unchanged alert.
pub const RESEND: Duration = Duration::from_secs(10);
/// How long a test alert or the drill's silence lasts unless the drill renews it. Prometheus gives its alerts the same
/// lifetime.
pub const VALIDITY: Duration = Duration::from_mins(4);

/// Returns the name that reports use for the alert with this `number`.
pub fn alert_name(number: u32) -> String {
    match number {
        PROBE => "the probe".to_owned(),
        STEADY => "the lasting alert".to_owned(),
        SILENCED => "the silenced alert".to_owned(),
        _ => format!("alert {number}"),
    }
}

/// The timing that the route of the test alerts is configured with: the longest wait for a firing notification, the
/// longest wait for a resolved one, and `repeat_interval`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timers {
    pub firing: Duration,
    pub end: Duration,
    pub repeat: Duration,
}

impl Timers {
    /// The initial value, before any node's route timers have been read. Combining it with other timers by
    /// [`Timers::widest`] returns those unchanged.
    pub const NONE: Timers = Timers { firing: Duration::ZERO, end: Duration::ZERO, repeat: Duration::MAX };

    /// Combines the notification timers of two routes so that a drill tolerates both. Takes the longer waits for firing
    /// and resolved notifications, and the shorter repeat interval.
    pub fn widest(self, other: Timers) -> Timers {
        Timers {
            firing: self.firing.max(other.firing),
            end: self.end.max(other.end),
            repeat: self.repeat.min(other.repeat),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Firing,
    Resolved,
}

/// The start or the end of a test alert: when it happened, when a node accepted its post, and when its notification
/// reached the drill's webhook.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    pub at: Duration,
    /// When a node first accepted the post that made the test alert fire or resolve. `None` if no node has.
    pub accepted: Option<Duration>,
    /// When the drill's webhook was first notified that the test alert fired or resolved. `None` if it has not been.
    pub arrived: Option<Duration>,
}

impl Change {
    pub fn new(at: Duration) -> Self {
        Change { at, accepted: None, arrived: None }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Alert {
    pub firing: Change,
    pub end: Option<Change>,
}

impl Alert {
    pub fn state(&self) -> State {
        if self.end.is_some() { State::Resolved } else { State::Firing }
    }

    fn change(&mut self, state: State) -> Option<&mut Change> {
        match state {
            State::Firing => Some(&mut self.firing),
            State::Resolved => self.end.as_mut(),
        }
    }
}

/// A notification that has reached the webhook.
#[derive(Clone, Debug)]
pub struct Message {
    pub at: Duration,
    pub sender: Sender,
    /// The drill's test alerts in the notification, each as its `number` label and whether it is firing or resolved.
    pub listed: Vec<(u32, State)>,
    /// Whether the notification also has alerts that are not from this drill.
    pub lists_others: bool,
}

/// The node that sent a notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sender {
    /// A known node, by its index in [`Record::nodes`].
    Node(usize),
    /// A node that could not be identified, described by its external URL and source address.
    Unknown(String),
}

#[derive(Clone, Debug)]
pub struct Silence {
    pub id: String,
    pub made: Duration,
    /// When the drill's silence ends, according to the last create, renew or expire request that a node accepted.
    pub until: Duration,
}

/// What the drill has observed of one cluster node: its identity, and when it answered. There is one for each URL, or
/// for each address of a `dns+` URL.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// The node's URL, with the password masked.
    pub url: String,
    pub name: String,
    pub program: &'static str,
    /// The node's known IP addresses, by which its notifications are recognised.
    pub addresses: Vec<IpAddr>,
    pub spans: Vec<Span>,
    pub is_answering: bool,
}

/// A time span in which a node answered every request, without a restart.
#[derive(Clone, Debug)]
pub struct Span {
    pub from: Duration,
    pub to: Duration,
    /// The start time that the node reports for its process. It distinguishes a restart from a pause.
    pub process: String,
    pub silence_gaps: Vec<Gap>,
}

/// A time span in which a node reported that it did not have the drill's silence.
#[derive(Clone, Copy, Debug)]
pub struct Gap {
    pub from: Duration,
    pub to: Duration,
    /// Whether the node, which lacked the drill's silence, has since reported that it has it.
    pub is_closed: bool,
}

impl Node {
    pub fn answered(&mut self, process: &str, at: Duration) {
        match self.spans.last_mut() {
            Some(span) if self.is_answering && span.process == process => span.to = at,
            _ => self.spans.push(Span { from: at, to: at, process: process.to_owned(), silence_gaps: Vec::new() }),
        }
        self.is_answering = true;
    }

    pub fn showed_silence(&mut self, has_it: bool, at: Duration) {
        let Some(span) = self.spans.last_mut() else { return };

        match span.silence_gaps.last_mut().filter(|gap| !gap.is_closed) {
            Some(gap) if has_it => gap.is_closed = true,
            Some(gap) => gap.to = at,
            None if has_it => {}
            None => span.silence_gaps.push(Gap { from: at, to: at, is_closed: false }),
        }
    }

    pub fn lacks_silence(&self) -> bool {
        self.spans.last().is_some_and(|span| span.silence_gaps.iter().any(|gap| !gap.is_closed))
    }

    pub fn went_away(&self) -> bool {
        self.spans.len() > 1 || (!self.spans.is_empty() && !self.is_answering)
    }

    /// Returns the node's name with its host and port, or only the host and port if the name is empty or generated.
    pub fn label(&self) -> String {
        if self.has_readable_name() {
            format!("{} ({})", self.name, self.host_port())
        } else {
            self.host_port().to_owned()
        }
    }

    pub fn short_label(&self) -> &str {
        if self.has_readable_name() { &self.name } else { self.host_port() }
    }

    fn host_port(&self) -> &str {
        let after_scheme = self.url.split_once("://").map_or(&*self.url, |(_, rest)| rest);
        after_scheme.rsplit_once('@').map_or(after_scheme, |(_, host_port)| host_port)
    }

    fn has_readable_name(&self) -> bool {
        let is_ulid = self.name.len() == 26 && self.name.bytes().all(|c| c.is_ascii_digit() || c.is_ascii_uppercase());
        !self.name.is_empty() && !is_ulid
    }
}

#[derive(Clone, Debug)]
pub struct Record {
    pub timers: Timers,
    pub max_delay: Duration,
    pub alerts: BTreeMap<u32, Alert>,
    /// The notifications that reached the webhook, in order of arrival.
    pub messages: Vec<Message>,
    pub silence: Option<Silence>,
    pub nodes: Vec<Node>,
}

impl Record {
    pub fn new(timers: Timers, max_delay: Duration) -> Self {
        Record { timers, max_delay, alerts: BTreeMap::new(), messages: Vec::new(), silence: None, nodes: Vec::new() }
    }

    /// Returns how long a firing or resolved notification may take after a node has accepted the post: the wait that
    /// the route configures, plus `--max-delay`.
    pub fn allowed(&self, state: State) -> Duration {
        match state {
            State::Firing => self.timers.firing + self.max_delay,
            State::Resolved => self.timers.end + self.max_delay,
        }
    }

    pub fn accept(&mut self, number: u32, state: State, at: Duration) {
        if let Some(change) = self.change(number, state) {
            change.accepted = Some(change.accepted.map_or(at, |earlier| earlier.min(at)));
        }
    }

    pub fn receive(&mut self, message: Message) {
        for &(number, state) in &message.listed {
            if let Some(change) = self.change(number, state) {
                change.arrived.get_or_insert(message.at);
            }
        }
        self.messages.push(message);
    }

    /// Whether a node may still have one of the test alerts as firing, because no node has accepted a post that
    /// resolves it.
    pub fn has_unended_alerts(&self) -> bool {
        let is_unended = |alert: &Alert| alert.end.is_none_or(|end| end.accepted.is_none());
        self.alerts.values().any(|alert| alert.firing.accepted.is_some() && is_unended(alert))
    }

    pub fn label_of(&self, sender: &Sender) -> String {
        match sender {
            Sender::Node(index) => self.nodes.get(*index).map(Node::label).unwrap_or_default(),
            Sender::Unknown(origin) => origin.clone(),
        }
    }

    fn change(&mut self, number: u32, state: State) -> Option<&mut Change> {
        self.alerts.get_mut(&number)?.change(state)
    }
}

//! What a drill has posted, received and seen. It is all that the verdict and the report know.
//!
//! A moment is the time since the drill's start.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

/// The number of the alert that tries the way to the webhook, before any other is posted.
pub const PROBE: u32 = 0;
/// The number of the alert that fires throughout.
pub const STEADY: u32 = 1;
/// The number of the alert that fires throughout under the drill's silence.
pub const SILENCED: u32 = 2;

/// The time between two posts of an unchanged alert.
pub const RESEND: Duration = Duration::from_secs(10);
/// How long an alert or the silence lasts unless the drill renews it. Prometheus gives its alerts as much.
pub const VALIDITY: Duration = Duration::from_mins(4);

/// How reports name an alert.
pub fn alert_name(number: u32) -> String {
    match number {
        PROBE => "the probe".to_owned(),
        STEADY => "the lasting alert".to_owned(),
        SILENCED => "the silenced alert".to_owned(),
        _ => format!("alert {number}"),
    }
}

/// How long the drill's route may keep a notification back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timers {
    pub firing: Duration,
    pub end: Duration,
    pub repeat: Duration,
}

impl Timers {
    /// What holds before any configuration was read. It allows nothing.
    pub const NONE: Timers = Timers { firing: Duration::ZERO, end: Duration::ZERO, repeat: Duration::MAX };

    /// The timers that allow whatever one of the two allows.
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

/// The start or the end of an alert.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    pub at: Duration,
    /// When a node first accepted a post of it.
    pub accepted: Option<Duration>,
    /// When a notification first told of it.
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
    /// The numbers of this drill's alerts in it.
    pub listed: Vec<(u32, State)>,
    /// Whether it also has alerts of another drill.
    pub lists_others: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sender {
    /// By its place in [`Record::nodes`].
    Node(usize),
    /// What the request said of its origin.
    Unknown(String),
}

#[derive(Clone, Debug)]
pub struct Silence {
    pub id: String,
    pub made: Duration,
    /// The end that a node has last accepted.
    pub until: Duration,
}

/// One URL, or one address of a name that is followed.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// Without a password.
    pub url: String,
    pub name: String,
    pub program: &'static str,
    /// The addresses that it is known to have.
    pub addresses: Vec<IpAddr>,
    pub spans: Vec<Span>,
    pub is_answering: bool,
}

/// A time in which one process answered each request.
#[derive(Clone, Debug)]
pub struct Span {
    pub from: Duration,
    pub to: Duration,
    /// The process's start as it reports it, which tells a restart from a pause.
    pub process: String,
    pub silence_gaps: Vec<Gap>,
}

/// A time in which a node said that it lacked the silence.
#[derive(Clone, Copy, Debug)]
pub struct Gap {
    pub from: Duration,
    pub to: Duration,
    /// Whether the node had the silence afterwards.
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

    /// Its host and port, after its name unless that is a random one.
    pub fn label(&self) -> String {
        if self.has_readable_name() { format!("{} ({})", self.name, self.place()) } else { self.place().to_owned() }
    }

    pub fn short_label(&self) -> &str {
        if self.has_readable_name() { &self.name } else { self.place() }
    }

    fn place(&self) -> &str {
        let after_scheme = self.url.split_once("://").map_or(&*self.url, |(_, rest)| rest);
        after_scheme.rsplit_once('@').map_or(after_scheme, |(_, place)| place)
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
    /// In the order of their arrival.
    pub messages: Vec<Message>,
    pub silence: Option<Silence>,
    pub nodes: Vec<Node>,
}

impl Record {
    pub fn new(timers: Timers, max_delay: Duration) -> Self {
        Record { timers, max_delay, alerts: BTreeMap::new(), messages: Vec::new(), silence: None, nodes: Vec::new() }
    }

    /// How long a notification may take, from the moment at which a node has accepted the change.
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

    /// Whether a node may still have an alert as firing, because none has accepted its end.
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

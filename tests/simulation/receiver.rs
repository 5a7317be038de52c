//! The simulated receiver, which records every request. It runs outside the nodes, so a paused node does not pause it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use carillon::{
    alert::Labels,
    base::clock::{Clock, Time},
    pipeline::notify::{FailureReason, Notification, Notifier, NotifyError, NotifyFuture, Progress, Receipt},
};
use tokio::{sync::oneshot, time::Instant};

use crate::{
    chance::Rng,
    paths::Process,
    scenario::{Ms, SECOND},
};

/// The status of one alert in a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    pub alert: usize,
    /// The sender's number of this firing.
    pub period: u32,
    pub firing: bool,
}

impl Status {
    /// Orders the statuses of one alert in time.
    pub fn rank(&self) -> u64 {
        2 * u64::from(self.period) + u64::from(!self.firing)
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a{}.{}{}", self.alert, self.period, if self.firing { "" } else { " resolved" })
    }
}

/// How a request ended for its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Ok,
    Refused,
    /// The sender's password is wrong.
    Denied,
    /// A proxy before the receiver is broken.
    BadGateway,
    /// The connection broke before an answer.
    Broken,
    NotSent,
    /// The sender gave up.
    Cut,
    /// The sender died.
    Died,
}

impl End {
    /// The receiver may have taken it, or will.
    pub fn may_be_taken(self) -> bool {
        matches!(self, End::Ok | End::Broken | End::Cut | End::Died)
    }
}

/// One request.
#[derive(Clone, Debug)]
pub struct Request {
    pub node: usize,
    pub life: u64,
    pub integration: usize,
    pub reason: &'static str,
    pub statuses: Vec<Status>,
    pub sent: Ms,
    /// The sender's own clock when it chose the content.
    pub decided: Time,
    pub taken: Option<Ms>,
    pub ended: Option<(Ms, End)>,
}

impl Request {
    /// The program that sent it.
    pub fn process(&self) -> Process {
        (self.node, self.life)
    }

    /// Whether its status as a whole is "resolved", so that a pager closes the group's incident.
    pub fn closes_incident(&self) -> bool {
        !self.statuses.is_empty() && self.statuses.iter().all(|status| !status.firing)
    }

    pub fn end(&self) -> Option<End> {
        self.ended.map(|(_, end)| end)
    }

    /// When it ended; for ever, if it did not.
    pub fn until(&self) -> Ms {
        self.ended.map_or(Ms::MAX, |(at, _)| at)
    }
}

/// State of the receiver, or of the way to it from one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    Slow,
    Refuse,
    Hang,
    Ambiguous,
    NoConnection(usize),
    NodeHang(usize),
    Denied(usize),
    BadGateway(usize),
    Swallowed(usize),
    /// Requests and answers wait in their connections.
    Offline(usize),
}

/// A node gives up connecting after this.
const CONNECT_LIMIT: Ms = 5 * SECOND;

enum Event {
    Take(usize),
    End(usize, End),
}

type Answer = Result<Receipt, NotifyError>;

pub struct ReceiverState {
    pub now: Ms,
    rng: Rng,
    pub conditions: BTreeSet<Condition>,
    pub requests: Vec<Request>,
    events: BTreeMap<(Ms, usize), Event>,
    events_made: usize,
    /// What waits until its node is on the network again.
    delayed: Vec<Event>,
    waiting: BTreeMap<usize, oneshot::Sender<Answer>>,
    /// Requests that the receiver finishes to read although their sender is gone.
    sturdy: BTreeSet<usize>,
    /// Nodes that are being killed at this moment.
    pub killing: bool,
    /// Requests that began since this was last taken.
    pub begun: Vec<usize>,
}

/// Clones are the same receiver.
#[derive(Clone)]
pub struct Receiver(Arc<Mutex<ReceiverState>>);

impl Receiver {
    pub fn new(seed: u64) -> Self {
        Receiver(Arc::new(Mutex::new(ReceiverState {
            now: 0,
            rng: Rng::new(seed, 2),
            conditions: BTreeSet::new(),
            requests: Vec::new(),
            events: BTreeMap::new(),
            events_made: 0,
            delayed: Vec::new(),
            waiting: BTreeMap::new(),
            sturdy: BTreeSet::new(),
            killing: false,
            begun: Vec::new(),
        })))
    }

    /// Makes a request. Dropping the future cuts it off.
    pub async fn send(&self, request: Request) -> Answer {
        let (id, answer) = self.state().begin(request);
        let _until_then = CutWhenDropped { receiver: self, id };
        answer.await.unwrap_or_else(|_| answer_of(End::Broken))
    }

    pub fn state(&self) -> MutexGuard<'_, ReceiverState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ReceiverState {
    fn schedule(&mut self, at: Ms, event: Event) {
        self.events_made += 1;
        self.events.insert((at, self.events_made), event);
    }

    /// Lets everything happen that happens before `now`.
    pub fn advance(&mut self, now: Ms) {
        while let Some(entry) = self.events.first_entry() {
            let at = entry.key().0;
            if at > now {
                break;
            }
            let event = entry.remove();
            self.happen(at, event);
        }
        self.now = now;
    }

    fn happen(&mut self, at: Ms, event: Event) {
        let (Event::Take(id) | Event::End(id, _)) = event;
        if self.conditions.contains(&Condition::Offline(self.requests[id].node)) {
            return self.delayed.push(event);
        }

        match event {
            Event::Take(_) => {
                let is_cut = self.requests[id].ended.is_some();
                if !is_cut || self.sturdy.contains(&id) {
                    self.requests[id].taken = Some(at);
                }
            }
            Event::End(_, end) => self.answer(id, at, end),
        }
    }

    fn answer(&mut self, id: usize, at: Ms, end: End) {
        if self.requests[id].ended.is_some() {
            return;
        }
        self.requests[id].ended = Some((at, end));
        if let Some(waiting) = self.waiting.remove(&id) {
            // The sender may have gone meanwhile.
            let _ = waiting.send(answer_of(end));
        }
    }

    /// The receiver is well again: what was delayed arrives, and what hangs breaks.
    pub fn recover(&mut self, condition: Condition) {
        self.conditions.remove(&condition);
        for event in std::mem::take(&mut self.delayed) {
            self.happen(self.now, event);
        }

        let hanging: Vec<usize> = self.waiting.keys().copied().collect();
        if matches!(condition, Condition::Hang | Condition::NodeHang(_)) {
            for id in hanging {
                let has_end = self.events.values().any(|event| matches!(event, Event::End(of, _) if *of == id));
                if !has_end && self.rng.chance(50) {
                    let at = self.now + self.rng.between(0, 5 * SECOND);
                    self.schedule(at, Event::End(id, End::Broken));
                }
            }
        }
    }

    fn begin(&mut self, request: Request) -> (usize, oneshot::Receiver<Answer>) {
        let id = self.requests.len();
        let (sent, node) = (request.sent, request.node);
        self.requests.push(request);
        self.begun.push(id);
        let (sender, receiver) = oneshot::channel();
        self.waiting.insert(id, sender);
        if self.rng.chance(50) {
            self.sturdy.insert(id);
        }
        self.decide(id, sent, node);
        (id, receiver)
    }

    fn decide(&mut self, id: usize, sent: Ms, node: usize) {
        let has = |condition: Condition| self.conditions.contains(&condition);
        if has(Condition::NoConnection(node)) {
            let at = sent + self.rng.between(1, 50);
            return self.schedule(at, Event::End(id, End::NotSent));
        }
        if has(Condition::Swallowed(node)) {
            return self.schedule(sent + CONNECT_LIMIT, Event::End(id, End::NotSent));
        }
        for (condition, end) in [(Condition::Denied(node), End::Denied), (Condition::BadGateway(node), End::BadGateway)]
        {
            if has(condition) {
                let at = sent + self.rng.between(2, 100);
                return self.schedule(at, Event::End(id, end));
            }
        }
        if has(Condition::Hang) || has(Condition::NodeHang(node)) {
            // A path that swallows everything gives the receiver nothing; a receiver that hangs may have taken it.
            if has(Condition::Hang) && self.rng.chance(50) {
                let at = sent + self.rng.between(5, 2000);
                self.schedule(at, Event::Take(id));
            }
            return;
        }
        if has(Condition::Refuse) {
            let at = sent + self.rng.between(5, 200);
            return self.schedule(at, Event::End(id, End::Refused));
        }
        let (taking, answering) = if has(Condition::Slow) {
            let whole = self.rng.between(5 * SECOND, 40 * SECOND);
            let taking = self.rng.between(5, whole);
            (taking, whole - taking)
        } else {
            (self.rng.between(2, 40), self.rng.between(2, 60))
        };
        let is_lost = self.conditions.contains(&Condition::Ambiguous) && self.rng.chance(10);
        self.schedule(sent + taking, Event::Take(id));
        let end = if is_lost { End::Broken } else { End::Ok };
        self.schedule(sent + taking + answering.max(1), Event::End(id, end));
    }

    fn cut(&mut self, id: usize) {
        if self.requests[id].ended.is_none() {
            let end = if self.killing { End::Died } else { End::Cut };
            self.requests[id].ended = Some((self.now, end));
            self.waiting.remove(&id);
        }
    }
}

fn answer_of(end: End) -> Answer {
    let error = |message: &str, reason, progress| {
        Err(NotifyError {
            message: message.to_owned(),
            retry: true,
            reason,
            progress,
            retry_after: None,
            counts_at_once: false,
            may_be_content: false,
            is_template_error: false,
        })
    };
    match end {
        End::Ok => Ok(Receipt::default()),
        End::Refused => error("unexpected status code 503", FailureReason::ServerError, Progress::Refused),
        End::Denied => Err(NotifyError {
            message: "unexpected status code 401".to_owned(),
            retry: false,
            reason: FailureReason::AuthError,
            progress: Progress::Refused,
            retry_after: None,
            counts_at_once: false,
            may_be_content: false,
            is_template_error: false,
        }),
        End::BadGateway => error("unexpected status code 502", FailureReason::ServerError, Progress::Refused),
        End::NotSent => error("connection refused", FailureReason::Other, Progress::NotSent),
        End::Broken | End::Cut | End::Died => {
            error("connection reset by peer", FailureReason::Other, Progress::Ambiguous)
        }
    }
}

/// One node's way to the receiver.
pub struct Hook {
    pub receiver: Receiver,
    pub node: usize,
    pub life: u64,
    pub integration: usize,
    pub clock: Clock,
    /// What monotonic time the node had at `born`.
    pub base: Instant,
    pub born: Ms,
}

impl Notifier for Hook {
    fn notify<'a>(&'a self, n: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(async move {
            let age = self.clock.monotonic().saturating_duration_since(self.base);
            let by_its_clock = self.born + u64::try_from(age.as_millis()).unwrap_or(0);
            // The node's clock may be ahead.
            let sent = by_its_clock.min(self.receiver.state().now);
            self.receiver.send(self.request(n, sent)).await
        })
    }
}

impl Hook {
    fn request(&self, n: &Notification, sent: Ms) -> Request {
        let status = |alert: &carillon::alert::Alert| {
            let number = |labels: &Labels, name| labels.get(name).and_then(|text| text.parse().ok());
            Status {
                alert: number(&alert.labels, "number").unwrap_or(0) as usize,
                period: number(&alert.annotations, "period").unwrap_or(0),
                firing: !alert.resolved_at(n.now),
            }
        };
        Request {
            node: self.node,
            life: self.life,
            integration: self.integration,
            reason: n.reason.as_str(),
            statuses: n.alerts.iter().map(status).collect(),
            sent,
            decided: n.now,
            taken: None,
            ended: None,
        }
    }
}

struct CutWhenDropped<'a> {
    receiver: &'a Receiver,
    id: usize,
}

impl Drop for CutWhenDropped<'_> {
    fn drop(&mut self) {
        self.receiver.state().cut(self.id);
    }
}

/// A time as a duration.
pub fn duration(ms: Ms) -> Duration {
    Duration::from_millis(ms)
}

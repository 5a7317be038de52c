//! Compares the notifications that a drill received with the alerts that it posted, and lists the faults. Does no I/O.

use std::{collections::HashMap, time::Duration};

use serde::Serialize;

use super::record::{Alert, Change, Message, RESEND, Record, SILENCED, Sender, State};

/// How much sooner than `repeat_interval` a repeated notification may arrive without counting as a duplicate. If the
/// previous notification was delayed on its way, a punctual repeat seems early.
const EARLY_REPEAT: Duration = Duration::from_secs(6);

/// The kind of a fault, ordered from the most to the least harmful.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Harm {
    Lost,
    Late,
    False,
    Duplicate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Subject {
    Firing,
    Resolved,
    Silence,
}

impl From<State> for Subject {
    fn from(state: State) -> Self {
        match state {
            State::Firing => Subject::Firing,
            State::Resolved => Subject::Resolved,
        }
    }
}

#[derive(Clone, Debug)]
pub struct Fault {
    pub harm: Harm,
    pub subject: Subject,
    /// When the fault occurred, counted from the drill's start. For a lost or late notification this is when it was
    /// due, and for a false or duplicate one when it arrived. For a node that lacked the drill's silence, it is when
    /// that began.
    pub at: Duration,
    /// The `number` label of the affected test alert. `None` if the fault is that a node lacked the drill's silence.
    pub number: Option<u32>,
    /// The node that sent the false or duplicate notification, or that lacked the drill's silence. `None` for a lost or
    /// late notification.
    pub node: Option<Sender>,
}

#[derive(Debug, Default)]
pub struct Verdict {
    /// All faults that the drill found, such as lost, late or duplicate notifications, sorted by time.
    pub faults: Vec<Fault>,
    /// For each firing notification that arrived, how long it took after a node had accepted the alert.
    pub firing_delays: Vec<Duration>,
    pub end_delays: Vec<Duration>,
    /// How often no node accepted the first post that made a test alert fire or resolve.
    pub not_accepted: usize,
}

impl Verdict {
    pub fn count(&self, harm: Harm) -> usize {
        self.faults.iter().filter(|fault| fault.harm == harm).count()
    }
}

/// Finds the lost, late, false and duplicate notifications in a drill's `record`, and the nodes that lacked its
/// silence. A missing notification counts as lost only if its deadline is before `now`.
pub fn judge(record: &Record, now: Duration) -> Verdict {
    let mut judge = Judge { record, now, notified_as: HashMap::new(), verdict: Verdict::default() };

    for message in &record.messages {
        judge.message(message);
    }
    for (&number, alert) in &record.alerts {
        judge.alert(number, alert);
    }
    judge.silence_on_each_node();

    let mut verdict = judge.verdict;
    verdict.faults.sort_by_key(|fault| fault.at);
    verdict
}

struct Judge<'a> {
    record: &'a Record,
    now: Duration,
    /// For each test alert by number, its state in the last notification that listed it, and the time of that
    /// notification.
    notified_as: HashMap<u32, (State, Duration)>,
    verdict: Verdict,
}

impl Judge<'_> {
    fn message(&mut self, message: &Message) {
        let fault = |harm: Harm, subject: Subject, number: u32| Fault {
            harm,
            subject,
            at: message.at,
            number: Some(number),
            node: Some(message.sender.clone()),
        };

        let mut is_true = true;
        for &(number, state) in &message.listed {
            if let Some(subject) = self.false_subject(number, state, message.at) {
                self.verdict.faults.push(fault(Harm::False, subject, number));
                is_true = false;
            }
        }

        if let Some(&(number, state)) = message.listed.first()
            && is_true
            && !self.is_needed(message)
        {
            self.verdict.faults.push(fault(Harm::Duplicate, state.into(), number));
        }

        self.notified_as.extend(message.listed.iter().map(|&(number, state)| (number, (state, message.at))));
    }

    /// Checks a notification that reported the test alert with this `number` as firing or resolved (`state`). `at` is
    /// its arrival time. Returns `None` if the report was right, or else what was wrong: a false "firing", a false
    /// "resolved", or an ignored silence.
    fn false_subject(&self, number: u32, state: State, at: Duration) -> Option<Subject> {
        let Some(alert) = self.record.alerts.get(&number) else { return Some(state.into()) };

        let is_silence_on = self.record.silence.as_ref().is_some_and(|silence| at < silence.until);
        if number == SILENCED && state == State::Firing && is_silence_on {
            return Some(Subject::Silence);
        }

        let is_false = match state {
            State::Resolved => alert.end.is_none_or(|end| at < end.at),
            // Until the "resolved" has arrived, a firing notification may just have been in flight.
            State::Firing => alert.end.and_then(|end| end.arrived).is_some_and(|heard| heard < at),
        };
        is_false.then_some(state.into())
    }

    /// Whether the notification `message` is justified, and so is no duplicate: it reports a new state of an alert, has
    /// alerts from outside this drill, or is a repeat after `repeat_interval`.
    fn is_needed(&self, message: &Message) -> bool {
        if message.lists_others {
            return true;
        }

        let mut last_notified_at = Duration::ZERO;
        for (number, state) in &message.listed {
            match self.notified_as.get(number) {
                Some((notified_as, at)) if notified_as == state => last_notified_at = last_notified_at.max(*at),
                _ => return true,
            }
        }

        let repeat = self.record.timers.repeat;
        let is_repeat_due = message.at + EARLY_REPEAT.min(repeat / 2) >= last_notified_at.saturating_add(repeat);
        is_repeat_due && message.listed.iter().any(|(_, state)| *state == State::Firing)
    }

    fn alert(&mut self, number: u32, alert: &Alert) {
        for change in std::iter::once(alert.firing).chain(alert.end) {
            if change.accepted.is_none_or(|accepted| accepted >= change.at + RESEND) {
                self.verdict.not_accepted += 1;
            }
        }
        if number == SILENCED {
            return;
        }

        // An alert that the drill has ended before its deadline need not be notified.
        let fired_until = alert.end.map_or(self.now, |end| end.at);
        self.change(number, State::Firing, alert.firing, Some(fired_until));

        // Only a receiver that has the alert as firing needs its end.
        let is_open = self.notified_as.get(&number).is_some_and(|(state, _)| *state == State::Firing);
        if let Some(end) = alert.end {
            self.change(number, State::Resolved, end, is_open.then_some(self.now));
        }
    }

    /// Checks that the notification of a test alert's start or end (`change`) arrived in time. Records its delay, and a
    /// fault if it is late or lost. A missing notification is not lost if it was no longer needed at its deadline.
    /// `expected_until` says until when it was needed.
    fn change(&mut self, number: u32, state: State, change: Change, expected_until: Option<Duration>) {
        let Some(accepted) = change.accepted else { return };
        let deadline = accepted + self.record.allowed(state);

        if let Some(arrived) = change.arrived {
            let delays = match state {
                State::Firing => &mut self.verdict.firing_delays,
                State::Resolved => &mut self.verdict.end_delays,
            };
            delays.push(arrived.saturating_sub(accepted));
        }

        let harm = match change.arrived {
            Some(arrived) if arrived > deadline => Harm::Late,
            None if expected_until.is_some_and(|until| until > deadline) => Harm::Lost,
            _ => return,
        };
        let due = deadline.saturating_sub(self.record.max_delay);
        self.verdict.faults.push(Fault { harm, subject: state.into(), at: due, number: Some(number), node: None });
    }

    fn silence_on_each_node(&mut self) {
        for (index, node) in self.record.nodes.iter().enumerate() {
            let gaps = node.spans.iter().flat_map(|span| &span.silence_gaps);

            for gap in gaps.filter(|gap| gap.to > gap.from + self.record.max_delay) {
                self.verdict.faults.push(Fault {
                    harm: if gap.is_closed { Harm::Late } else { Harm::Lost },
                    subject: Subject::Silence,
                    at: gap.from,
                    number: None,
                    node: Some(Sender::Node(index)),
                });
            }
        }
    }
}

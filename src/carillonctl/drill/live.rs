//! Prints a drill's progress on standard error. A terminal also gets a status line with current counts.

use std::{mem::discriminant, time::Duration};

use super::{
    record::{Node, Record, Sender, State},
    script::Phase,
    show::{clock, length},
    verdict::{self, Harm},
};
use crate::carillonctl::terminal::{self, StatusLine};

/// The drill prints a line when another node takes over sending notifications, but at most once in this time. If all
/// nodes send, such lines would otherwise drown the rest of the output.
const SENDER_LINES_APART: Duration = Duration::from_secs(5);

pub struct Live {
    status: StatusLine,
    phase: Phase,
    /// The node that the progress output last named as the sender of notifications, and when that line was printed.
    sender: Option<(Sender, Duration)>,
    /// Each node's availability at the last progress update: the number of separate periods in which it has answered,
    /// and whether it was answering then. Comparing this with the current values reveals an outage or a restart.
    nodes: Vec<(usize, bool)>,
}

impl Live {
    pub fn new() -> Self {
        Live { status: StatusLine::new(), phase: Phase::Probing, sender: None, nodes: Vec::new() }
    }

    pub fn say(&mut self, at: Duration, text: &str) {
        self.status.clear();
        terminal::print_to_stderr(&format!("{} {text}", clock(at)));
    }

    pub fn update(&mut self, record: &Record, phase: Phase, now: Duration) {
        self.tell_phase(record, phase, now);
        self.tell_nodes(record, now);
        if matches!(phase, Phase::Posting { .. }) {
            self.tell_sender(record, now);
        }

        if self.status.is_visible() {
            self.status.show(&counts(record, now));
        }
    }

    fn tell_phase(&mut self, record: &Record, phase: Phase, now: Duration) {
        if discriminant(&phase) == discriminant(&self.phase) {
            return;
        }
        self.phase = phase;

        let text = match phase {
            Phase::Probing => return,
            Phase::Posting { until } => format!(
                "The probe has arrived. Alerts are posted for {}: kill, restart or cut off nodes now.",
                length(until.saturating_sub(now))
            ),
            Phase::Ending => format!(
                "No new alerts are posted. Waiting about {} for resolved notifications and duplicates.",
                length(record.timers.firing + record.allowed(State::Resolved))
            ),
            Phase::Stopped => format!(
                "The alerts and the silence end now. The drill waits up to {} for the last notifications, or until \
                 the next Ctrl-C.",
                length(record.allowed(State::Resolved))
            ),
        };
        self.status.clear();
        terminal::print_to_stderr(&text);
    }

    fn tell_nodes(&mut self, record: &Record, now: Duration) {
        let is_first_time = self.nodes.is_empty();
        self.nodes.resize(record.nodes.len(), (0, false));

        for (index, node) in record.nodes.iter().enumerate() {
            let current = (node.spans.len(), node.is_answering);
            let reported = std::mem::replace(&mut self.nodes[index], current);
            if is_first_time || current == reported {
                continue;
            }

            let what = match node.spans.as_slice() {
                _ if !node.is_answering => "does not answer",
                [.., before, last] if before.process != last.process => "has restarted",
                [_, _, ..] => "answers again",
                _ => "has appeared",
            };
            self.say(now, &format!("{} {what}.", node.label()));
        }
    }

    fn tell_sender(&mut self, record: &Record, now: Duration) {
        let Some(message) = record.messages.last() else { return };
        let is_news =
            |(reported, at): &(Sender, Duration)| *reported != message.sender && now >= *at + SENDER_LINES_APART;

        if self.sender.as_ref().is_none_or(is_news) {
            let answering = record.nodes.iter().filter(|node| node.is_answering).count();
            let advice = match message.sender {
                Sender::Node(_) if answering < 2 => ", and no other node could take over",
                Sender::Node(_) => ", so it is the one to kill",
                Sender::Unknown(_) => ". To have the node named, give each its own --web.external-url",
            };
            self.say(now, &format!("{} is sending{advice}.", record.label_of(&message.sender)));
            self.sender = Some((message.sender.clone(), now));
        }
    }
}

/// Returns the drill's status line: the elapsed time, the sending node, and the numbers of arrived and faulty
/// notifications. It is meant to fit 80 columns, and a narrower terminal cuts off its end.
fn counts(record: &Record, now: Duration) -> String {
    let verdict = verdict::judge(record, now);
    let sender = match record.messages.last().map(|message| &message.sender) {
        Some(Sender::Node(index)) => record.nodes.get(*index).map(Node::short_label),
        Some(Sender::Unknown(origin)) => Some(origin.as_str()),
        None => None,
    };

    format!(
        "{} {} sends: {} arrived, {} missing, {} late, {} false, {} duplicate",
        clock(now),
        sender.unwrap_or("nobody"),
        verdict.firing_delays.len() + verdict.end_delays.len(),
        verdict.count(Harm::Lost),
        verdict.count(Harm::Late),
        verdict.count(Harm::False),
        verdict.count(Harm::Duplicate),
    )
}

//! Builds the result of a drill, which `-o json` prints and `show` formats as text. Does no I/O.
//!
//! All times are in seconds, and points in time count from the drill's start.

use std::time::Duration;

use serde::Serialize;

use super::{
    record::{self, Record, Sender, State},
    run::Run,
    verdict::{self, Harm, Subject, Verdict},
};
use crate::go::text::format_api_time;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    Passed,
    Failed,
    Unknown,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub run: String,
    pub started_at: String,
    pub seconds: f64,
    pub verdict: Outcome,
    /// Why the drill could not judge the cluster. `None` if the cluster has passed or failed.
    pub reason: Option<String>,
    pub total: Counts,
    pub firing: Notifications,
    pub resolved: Notifications,
    pub silence: Counts,
    pub not_accepted: usize,
    pub node_went_away: bool,
    pub nodes: Vec<Node>,
    pub faults: Vec<Fault>,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub struct Counts {
    pub lost: usize,
    pub late: usize,
    #[serde(rename = "false")]
    pub untrue: usize,
    pub duplicate: usize,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Notifications {
    pub arrived: usize,
    #[serde(flatten)]
    pub counts: Counts,
    pub median_delay: Option<f64>,
    pub worst_delay: Option<f64>,
    pub deadline: f64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    #[serde(skip)]
    pub label: String,
    pub url: String,
    pub name: String,
    pub program: &'static str,
    pub answered: Vec<Span>,
    /// Whether the node still answered at the end of the drill.
    pub is_answering: bool,
    pub sent_at: Vec<f64>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Span {
    pub from: f64,
    pub to: f64,
    /// Whether the node's process was restarted between its previous period of answering requests and this one.
    pub is_restart: bool,
}

#[derive(Debug, Serialize)]
pub struct Fault {
    pub at: f64,
    pub kind: Harm,
    pub of: Subject,
    pub number: Option<u32>,
    pub node: Option<String>,
}

impl Report {
    /// Builds the drill's report from the observations in `record`, as of `now`. `reason` says why the cluster cannot
    /// be judged, and if given makes the verdict `Unknown`.
    pub fn new(run: &Run, record: &Record, now: Duration, reason: Option<String>, fails_on_duplicate: bool) -> Self {
        let verdict = verdict::judge(record, now);
        let fails = |fault: &verdict::Fault| fault.harm != Harm::Duplicate || fails_on_duplicate;
        let has_failed = verdict.faults.iter().any(fails);

        // A cluster that stays down misses no deadline, since it accepts no posts, but it has not passed either.
        let is_unfinished = !has_failed && record.has_unended_alerts();
        let reason = reason.or_else(|| is_unfinished.then(|| "no node has accepted the last posts".to_owned()));
        let outcome = match reason {
            Some(_) => Outcome::Unknown,
            None if has_failed => Outcome::Failed,
            None => Outcome::Passed,
        };

        let fault = |fault: &verdict::Fault| Fault {
            at: seconds(fault.at),
            kind: fault.harm,
            of: fault.subject,
            number: fault.number,
            node: fault.node.as_ref().map(|node| record.label_of(node)),
        };
        let seen_nodes = record.nodes.iter().enumerate().filter(|(_, node)| !node.spans.is_empty());

        Report {
            run: run.id.clone(),
            started_at: format_api_time(run.began_at),
            seconds: seconds(now),
            verdict: outcome,
            reason,
            total: Counts::of(&verdict, None),
            firing: Notifications::of(State::Firing, &verdict.firing_delays, &verdict, record),
            resolved: Notifications::of(State::Resolved, &verdict.end_delays, &verdict, record),
            silence: Counts::of(&verdict, Some(Subject::Silence)),
            not_accepted: verdict.not_accepted,
            node_went_away: record.nodes.iter().any(record::Node::went_away),
            nodes: seen_nodes.map(|(index, node)| Node::of(index, node, record)).collect(),
            faults: verdict.faults.iter().map(fault).collect(),
        }
    }
}

impl Counts {
    fn of(verdict: &Verdict, subject: Option<Subject>) -> Self {
        let count = |harm: Harm| {
            let of_harm = verdict.faults.iter().filter(|fault| fault.harm == harm);
            of_harm.filter(|fault| subject.is_none_or(|subject| fault.subject == subject)).count()
        };

        Counts {
            lost: count(Harm::Lost),
            late: count(Harm::Late),
            untrue: count(Harm::False),
            duplicate: count(Harm::Duplicate),
        }
    }
}

impl Notifications {
    fn of(state: State, delays: &[Duration], verdict: &Verdict, record: &Record) -> Self {
        let mut delays = delays.to_vec();
        delays.sort_unstable();

        Notifications {
            arrived: delays.len(),
            counts: Counts::of(verdict, Some(state.into())),
            median_delay: delays.get(delays.len() / 2).copied().map(seconds),
            worst_delay: delays.last().copied().map(seconds),
            deadline: seconds(record.allowed(state)),
        }
    }
}

impl Node {
    fn of(index: usize, node: &record::Node, record: &Record) -> Self {
        let mut answered = Vec::new();
        let mut process = None;
        for span in &node.spans {
            let is_restart = process.replace(&span.process).is_some_and(|before| *before != span.process);
            answered.push(Span { from: seconds(span.from), to: seconds(span.to), is_restart });
        }

        let sent = record.messages.iter().filter(|message| message.sender == Sender::Node(index));
        Node {
            label: node.label(),
            url: node.url.clone(),
            name: node.name.clone(),
            program: node.program,
            answered,
            is_answering: node.is_answering,
            sent_at: sent.map(|message| seconds(message.at)).collect(),
        }
    }
}

/// Converts `duration` to seconds, rounded to milliseconds.
fn seconds(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 1000.0).round() / 1000.0
}

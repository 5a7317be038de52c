//! Holds the messages of a program against those of the specification. Any difference counts; its kind is only a name for it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    life::{ALERTS, Life},
    play::{self, RETRIES, TURNS},
};
use crate::{
    scenario::{Ms, SECOND},
    twin::{destinations::Delivery, hosts::Program},
};

/// The first difference of a life.
#[derive(Serialize, Deserialize)]
pub struct Mismatch {
    pub kind: String,
    pub story: String,
}

/// A message that an integration has accepted. Its status is "firing" if it has a firing alert.
#[derive(Clone)]
struct Message {
    at: Ms,
    /// The integration and the group.
    to: String,
    firing: BTreeSet<&'static str>,
    resolved: BTreeSet<&'static str>,
}

impl Message {
    fn of(delivery: &Delivery) -> Self {
        let names =
            |fires| delivery.alerts.iter().filter(move |said| said.fires == fires).map(|said| ALERTS[said.alert.0]);
        let to = format!("{} {}", delivery.url, delivery.group_key);
        Message { at: delivery.sent, to, firing: names(true).collect(), resolved: names(false).collect() }
    }

    fn says_the_same(&self, other: &Message) -> bool {
        (&self.to, &self.firing, &self.resolved) == (&other.to, &other.firing, &other.resolved)
    }
}

pub fn compare(life: &Life, program: Program) -> Option<Mismatch> {
    let (timeline, expected) = play::lead(life);
    let all =
        [expected, play::follow(life, &timeline, program)].map(|list| list.iter().map(Message::of).collect::<Vec<_>>());
    // A message follows its flush within the nodes' turns, and a retry follows the receiver's return within a back-off.
    let is_same_flush = |theirs: &Message, ours: &Message| {
        let has_both = |from: Ms| [theirs.at, ours.at].iter().all(|at| (from..from + RETRIES).contains(at));
        let is_in_turn = (theirs.at - SECOND..theirs.at + TURNS / 2).contains(&ours.at);
        theirs.to == ours.to && (is_in_turn || timeline.returns.iter().copied().any(has_both))
    };
    let [mut missing, mut extra] = all.clone();
    missing.retain(|theirs| {
        let equal = extra.iter().position(|ours| is_same_flush(theirs, ours) && theirs.says_the_same(ours));
        equal.map(|place| extra.remove(place)).is_none()
    });
    let kind = match (missing.first(), extra.first()) {
        (None, None) => return None,
        (Some(theirs), ours) if ours.is_none_or(|ours| theirs.at <= ours.at || is_same_flush(theirs, ours)) => {
            match extra.iter().find(|ours| ours.to == theirs.to) {
                Some(ours) if is_same_flush(theirs, ours) => other_content(theirs, ours),
                Some(ours) if ours.firing.is_superset(&theirs.firing) && ours.resolved.is_subset(&theirs.resolved) => {
                    "a message comes later"
                }
                _ if theirs.firing.is_empty() => "a \"resolved\" message is missing",
                _ if !theirs.resolved.is_empty() => "a message with firing and resolved alerts is missing",
                _ if all[1]
                    .iter()
                    .rfind(|ours| ours.to == theirs.to && ours.at < theirs.at)
                    .is_some_and(|last| last.firing.is_empty()) =>
                {
                    "a closed incident is not opened again"
                }
                _ => "a \"firing\" message is missing",
            }
        }
        _ if missing.iter().any(|theirs| theirs.says_the_same(&extra[0])) => "a message comes earlier",
        _ if extra[0].firing.is_empty() => "a \"resolved\" message is added",
        _ => "a \"firing\" message is added",
    };
    let mut course: Vec<(Ms, String)> = timeline.steps.iter().map(|(at, step)| (*at, step.text())).collect();
    let equal = all[0].iter().filter(|one| !missing.iter().any(|other| other.at == one.at && other.to == one.to));
    for (who, messages) in [("both", equal.cloned().collect()), ("ONLY THE MODEL", missing), ("ONLY CARILLON", extra)] {
        for Message { at, to, firing, resolved } in messages {
            course.push((at, format!("  {who}: firing {firing:?}, resolved {resolved:?} to {to}")));
        }
    }
    course.sort_by_key(|(at, _)| *at);
    let lines: Vec<String> = course.iter().map(|(at, text)| format!("{:6} s  {text}\n", at / SECOND)).collect();
    Some(Mismatch { kind: kind.to_owned(), story: format!("settings: {:?}\n{}", life.settings, lines.concat()) })
}

fn other_content(theirs: &Message, ours: &Message) -> &'static str {
    if !theirs.firing.is_subset(&ours.firing) {
        "a message lacks a firing alert"
    } else if theirs.firing != ours.firing {
        "a message has one more firing alert"
    } else if theirs.resolved.is_subset(&ours.resolved) {
        "a message has one more resolved alert"
    } else {
        "a message lacks a resolved alert"
    }
}

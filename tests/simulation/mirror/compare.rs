//! Holds the messages of a program against those of the specification. Any difference counts; its kind is only a name for it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    between::Judge,
    life::{ALERTS, Life, Step},
    play::{self, RETRIES, TAKEOVER, TURNS, Timeline},
    slow,
    stage::Player,
};
use crate::{
    alertmanager::{Difference, Differences},
    scenario::{Ms, SECOND},
    twin::destinations::Delivery,
};

/// The first difference of a life.
#[derive(Serialize, Deserialize)]
pub struct Mismatch {
    pub kind: String,
    pub story: String,
}

/// A message that an integration has accepted. Its status is "firing" if it has a firing alert.
#[derive(Clone)]
pub struct Message {
    pub at: Ms,
    /// The integration and the group.
    pub to: String,
    pub firing: BTreeSet<String>,
    pub resolved: BTreeSet<String>,
}

/// The messages that only the model has, those that only the program has, and the kind of the first.
pub struct Unequal {
    pub kind: &'static str,
    pub missing: Vec<Message>,
    pub extra: Vec<Message>,
}

impl Message {
    fn of(delivery: &Delivery) -> Self {
        Message::named(delivery, |problem| ALERTS[problem])
    }

    pub fn named<'a>(delivery: &Delivery, name_of: impl Fn(usize) -> &'a str) -> Self {
        let names = |fires: bool| {
            let alerts = delivery.alerts.iter().filter(|said| said.fires == fires);
            alerts.map(|said| name_of(said.alert.0).to_owned()).collect()
        };
        let to = format!("{} {}", delivery.url, delivery.group_key);
        Message { at: delivery.sent, to, firing: names(true), resolved: names(false) }
    }

    fn says_the_same(&self, other: &Message) -> bool {
        (&self.to, &self.firing, &self.resolved) == (&other.to, &other.firing, &other.resolved)
    }
}

/// The messages are equal until all nodes go down, or an end may be held. From then on they lie between the models'.
pub fn compare(life: &Life, player: Player, switches: Differences) -> Option<Mismatch> {
    let (timeline, mut models) = play::lead(life, switches);
    let mut ours = play::follow(life, &timeline, player);

    if player == Player::Carillon
        && let Some(kind) = slow::broken_promise(life, &timeline, &models[0], &ours)
    {
        let story = story(life, &timeline, [("CARILLON", ours.iter().map(Message::of).collect())]);
        return Some(Mismatch { kind: kind.to_owned(), story });
    }
    for list in models.iter_mut().map(|model| &mut model.deliveries).chain([&mut ours]) {
        list.retain(|message| !life.is_slow(message.integration()));
    }
    if life.has_slow_receiver() {
        ours = slow::without_leftover_ends(life, &models[0], &ours);
        models[0].deliveries = slow::without_leftover_ends(life, &models[0], &models[0].deliveries);
    }

    let down = timeline.steps.iter().find(|(_, step)| step.stops_all()).map(|(at, _)| *at);
    let equal_until = down.into_iter().chain(timeline.doubt.filter(|_| switches.has(Difference::HeldEnds))).min();
    // A retry is under way in both programs, or in neither.
    let before_retry =
        |at: Ms| timeline.returns.iter().copied().find(|from| (*from..from + RETRIES).contains(&at)).unwrap_or(at);
    let messages = |list: &[Delivery], until: Ms| list.iter().filter(|one| one.sent < until).map(Message::of).collect();
    let early = [&models[0].deliveries, &ours].map(|list| messages(list, equal_until.map_or(Ms::MAX, before_retry)));
    difference(life, &timeline, early).or_else(|| {
        equal_until?;
        let (kind, about) = Judge { life, switches, timeline: &timeline, models: &models, ours: &ours }.fault()?;
        let lists = ["steady", "restarted"]
            .into_iter()
            .zip(models.iter().map(|model| &model.deliveries))
            .chain([("CARILLON", &ours)]);
        let story = story(life, &timeline, lists.map(|(who, list)| (who, messages(list, Ms::MAX))));
        Some(Mismatch { kind: kind.to_owned(), story: format!("{about}\n{story}") })
    })
}

/// The first difference between the messages of the steady model and those of the program.
fn difference(life: &Life, timeline: &Timeline, all: [Vec<Message>; 2]) -> Option<Mismatch> {
    let has_takeover = life.steps.iter().any(|step| matches!(step, Step::Node(_, Some(_))));
    let Unequal { kind, missing, extra } = unequal(&all, has_takeover, &timeline.returns)?;

    let equal = all[0].iter().filter(|one| !missing.iter().any(|other| other.at == one.at && other.to == one.to));
    let lists = [("both", equal.cloned().collect()), ("ONLY THE MODEL", missing), ("ONLY CARILLON", extra)];
    Some(Mismatch { kind: kind.to_owned(), story: story(life, timeline, lists) })
}

/// Pairs the model's messages with the program's. `returns` are those of [`Timeline`].
pub fn unequal(all: &[Vec<Message>; 2], has_takeover: bool, returns: &[Ms]) -> Option<Unequal> {
    let lateness = if has_takeover { TAKEOVER } else { TURNS / 2 };
    // A message follows its flush within the nodes' turns, and a retry follows the receiver's return within a back-off.
    let is_same_flush = |theirs: &Message, ours: &Message| {
        let has_both = |from: Ms| [theirs.at, ours.at].iter().all(|at| (from..from + RETRIES).contains(at));
        let is_in_turn = (theirs.at - SECOND..theirs.at + lateness).contains(&ours.at);
        theirs.to == ours.to && (is_in_turn || returns.iter().copied().any(has_both))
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
    Some(Unequal { kind, missing, extra })
}

fn story(life: &Life, timeline: &Timeline, lists: impl IntoIterator<Item = (&'static str, Vec<Message>)>) -> String {
    let mut course: Vec<(Ms, String)> = timeline.steps.iter().map(|(at, step)| (*at, step.text())).collect();
    for (who, messages) in lists {
        for Message { at, to, firing, resolved } in messages {
            course.push((at, format!("  {who}: firing {firing:?}, resolved {resolved:?} to {to}")));
        }
    }
    course.sort_by_key(|(at, _)| *at);
    let lines: Vec<String> = course.iter().map(|(at, text)| format!("{:6} s  {text}\n", at / SECOND)).collect();
    format!("life: {}\n{}", serde_json::to_string(life).expect("plain data"), lines.concat())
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

//! Compares the messages of a program with those of the model. Each must have a partner that says the same at the same
//! flush. Any difference counts; its kind is only a name for it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    between::Judge,
    life::{ALERTS, Life, Step},
    play::{self, Course, RETRIES, TAKEOVER, TURNS, Timeline},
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
    pub fn of(delivery: &Delivery) -> Self {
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

    judge(life, switches, &timeline, &models, &ours)
}

/// The first difference in a life that has been played.
pub fn judge(
    life: &Life,
    switches: Differences,
    timeline: &Timeline,
    models: &[Course],
    ours: &[Delivery],
) -> Option<Mismatch> {
    let judge = Judge { life, switches, timeline, models, ours };
    let equal_until = end_of_equality(timeline, switches).into_iter().chain(judge.first_old_post()).min();
    let early = [&models[0].deliveries[..], ours].map(|list| messages_before(list, equal_until.unwrap_or(Ms::MAX)));
    let mismatch = difference(life, timeline, early);
    if mismatch.is_some() || equal_until.is_none() {
        return mismatch;
    }

    let (kind, about) = judge.fault()?;
    let story = story_of_all(life, timeline, models, ours);
    Some(Mismatch { kind: kind.to_owned(), story: format!("{about}\n{story}") })
}

/// `None` if the messages have to be equal throughout.
fn end_of_equality(timeline: &Timeline, switches: Differences) -> Option<Ms> {
    let down_at = timeline.steps.iter().find(|(_, step)| step.stops_all()).map(|(at, _)| *at);
    let held_since = if switches.has(Difference::HeldEnds) { timeline.doubt } else { None };
    let end = down_at.into_iter().chain(held_since).min()?;

    // A retry is under way in both programs, or in neither.
    let retried_since = timeline.returns.iter().copied().find(|from| (*from..from + RETRIES).contains(&end));
    Some(retried_since.unwrap_or(end))
}

fn messages_before(deliveries: &[Delivery], until: Ms) -> Vec<Message> {
    deliveries.iter().filter(|delivery| delivery.sent < until).map(Message::of).collect()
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
    let [all_theirs, all_ours] = all;
    let lateness = if has_takeover { TAKEOVER } else { TURNS / 2 };
    let pairing = Pairing { lateness, returns, all_ours };

    let mut missing = Vec::new();
    let mut extra = all_ours.clone();
    for theirs in all_theirs {
        let partner = extra.iter().position(|ours| pairing.is_same_flush(theirs, ours) && theirs.says_the_same(ours));
        if let Some(index) = partner {
            extra.remove(index);
        } else {
            missing.push(theirs.clone());
        }
    }

    let kind = pairing.kind_of_first(&missing, &extra)?;
    Some(Unequal { kind, missing, extra })
}

/// Tells which message of the program ("ours") belongs to one of the model ("theirs").
struct Pairing<'a> {
    /// By how much the program may be later.
    lateness: Ms,
    returns: &'a [Ms],
    all_ours: &'a [Message],
}

impl Pairing<'_> {
    /// A message follows its flush within the nodes' turns. A retry follows the receiver's return within a back-off.
    fn is_same_flush(&self, theirs: &Message, ours: &Message) -> bool {
        let is_in_turn = (theirs.at - SECOND..theirs.at + self.lateness).contains(&ours.at);
        let mut retries = self.returns.iter().map(|from| *from..from + RETRIES);
        let is_same_retry = retries.any(|span| span.contains(&theirs.at) && span.contains(&ours.at));

        theirs.to == ours.to && (is_in_turn || is_same_retry)
    }

    /// Names the earliest of the messages that have no partner.
    fn kind_of_first(&self, missing: &[Message], extra: &[Message]) -> Option<&'static str> {
        if let Some(theirs) = missing.first()
            && extra.first().is_none_or(|ours| theirs.at <= ours.at || self.is_same_flush(theirs, ours))
        {
            return Some(self.kind_of_missing(theirs, extra));
        }

        extra.first().map(|ours| kind_of_extra(ours, missing))
    }

    fn kind_of_missing(&self, theirs: &Message, extra: &[Message]) -> &'static str {
        if let Some(ours) = extra.iter().find(|ours| ours.to == theirs.to) {
            if self.is_same_flush(theirs, ours) {
                return other_content(theirs, ours);
            }
            if ours.firing.is_superset(&theirs.firing) && ours.resolved.is_subset(&theirs.resolved) {
                return "a message comes later";
            }
        }

        let our_last = self.all_ours.iter().rfind(|ours| ours.to == theirs.to && ours.at < theirs.at);
        if theirs.firing.is_empty() {
            "a \"resolved\" message is missing"
        } else if !theirs.resolved.is_empty() {
            "a message with firing and resolved alerts is missing"
        } else if our_last.is_some_and(|last| last.firing.is_empty()) {
            "a closed incident is not opened again"
        } else {
            "a \"firing\" message is missing"
        }
    }
}

fn kind_of_extra(ours: &Message, missing: &[Message]) -> &'static str {
    if missing.iter().any(|theirs| theirs.says_the_same(ours)) {
        "a message comes earlier"
    } else if ours.firing.is_empty() {
        "a \"resolved\" message is added"
    } else {
        "a \"firing\" message is added"
    }
}

fn story_of_all(life: &Life, timeline: &Timeline, models: &[Course], ours: &[Delivery]) -> String {
    let mut lists = Vec::new();
    for (who, model) in ["steady", "restarted"].into_iter().zip(models) {
        lists.push((who, messages_before(&model.deliveries, Ms::MAX)));
    }
    lists.push(("CARILLON", messages_before(ours, Ms::MAX)));

    story(life, timeline, lists)
}

/// The steps and the messages in the order of time. Each list comes with the name of its sender.
pub fn story(
    life: &Life,
    timeline: &Timeline,
    lists: impl IntoIterator<Item = (&'static str, Vec<Message>)>,
) -> String {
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

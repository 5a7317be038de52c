//! Reads the lines of a timeline, and pairs them with the events that they should stand for.

use std::fmt;

use serde_json::Value;

use crate::history::{
    alerts::{Alert, RECEIVERS},
    span::{self, MINUTE, Ms, Span},
    truth::{Belongs, TOLERANCE},
};

pub struct Line<'a> {
    pub kind: &'a str,
    pub at: Ms,
    pub count: usize,
    /// Sorted, and without the fallback's alarms.
    pub alerts: Vec<Alert>,
    pub receivers: Vec<&'static str>,
    pub text: &'a str,
    pub json: &'a Value,
}

pub fn list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

impl<'a> Line<'a> {
    pub fn all_of(timeline: &'a Value) -> Vec<Self> {
        list(&timeline["events"]).iter().map(Line::of).collect()
    }

    fn of(json: &'a Value) -> Self {
        let mut alerts =
            Vec::from_iter(list(&json["alerts"]).iter().filter_map(|it| Alert::with_labels(&it["labels"])));
        alerts.sort_unstable();
        let is_named = |name: &&str| json["receiver"] == *name || list(&json["receivers"]).iter().any(|it| it == name);

        Line {
            kind: text(&json["kind"]),
            at: span::read(&json["at"]).unwrap(),
            count: json["count"].as_u64().unwrap() as usize,
            alerts,
            receivers: RECEIVERS.into_iter().filter(is_named).collect(),
            text: text(&json["text"]),
            json,
        }
    }

    /// When its events began. Those of a folded line are in one minute, unless they are the mutes of one silence.
    pub fn begins(&self) -> Span {
        let is_of_silence = self.json["mutedBy"]["kind"] == "silence";
        let latest = self.last().filter(|_| is_of_silence).unwrap_or((self.at / MINUTE + 1) * MINUTE);
        Span::new(self.at, if self.count > 1 { latest } else { self.at })
    }

    pub fn is_at(&self, when: Span) -> bool {
        self.begins().widened(TOLERANCE).meets(when)
    }

    pub fn last(&self) -> Option<Ms> {
        span::read(&self.json["last"])
    }

    /// A folded line may name no receiver.
    pub fn may_be_for(&self, receiver: &str) -> bool {
        self.receivers.contains(&receiver) || (self.count > 1 && self.receivers.is_empty())
    }
}

impl fmt::Debug for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}, last {:?}: {}", self.kind, self.at, self.last(), self.text)
    }
}

pub struct Pairing<'a, E, L> {
    pub pairs: Vec<(&'a E, &'a L)>,
    /// The events that had to be listed, and are not.
    pub lost: Vec<&'a E>,
    pub invented: Vec<&'a L>,
}

/// Each of `lines` once for each event that it stands for.
pub fn unfolded<'a, 'j>(lines: impl Iterator<Item = &'a Line<'j>>) -> Vec<&'a Line<'j>> {
    lines.flat_map(|line| std::iter::repeat_n(line, line.count)).collect()
}

/// Gives as many `events` as possible one of `listed` that fits, first those that must have one.
pub fn pair<'a, E, L>(
    events: &'a [E],
    belongs: impl Fn(&E) -> Belongs,
    listed: &[&'a L],
    fits: impl Fn(&E, &L) -> bool,
) -> Pairing<'a, E, L> {
    let fits = |event: usize, place: usize| fits(&events[event], listed[place]);
    let mut owners = vec![None; listed.len()];
    let mut lost = Vec::new();

    for wanted in [Belongs::Yes, Belongs::Maybe] {
        for (index, event) in events.iter().enumerate().filter(|(_, event)| belongs(event) == wanted) {
            if !place(index, &fits, &mut owners, &mut vec![false; listed.len()]) && wanted == Belongs::Yes {
                lost.push(event);
            }
        }
    }

    let places = || owners.iter().zip(listed);
    Pairing {
        pairs: places().filter_map(|(owner, line)| Some((&events[(*owner)?], *line))).collect(),
        lost,
        invented: places().filter(|(owner, _)| owner.is_none()).map(|(_, line)| *line).collect(),
    }
}

/// Finds `event` a place, if need be by moving the owner of that place to another one.
fn place(event: usize, fits: &impl Fn(usize, usize) -> bool, owners: &mut [Option<usize>], tried: &mut [bool]) -> bool {
    (0..owners.len()).any(|index| {
        let is_found = fits(event, index)
            && !std::mem::replace(&mut tried[index], true)
            && owners[index].is_none_or(|owner| place(owner, fits, owners, tried));
        if is_found {
            owners[index] = Some(event);
        }
        is_found
    })
}

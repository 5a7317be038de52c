//! The wall screen: a large tile for each team, or for each value of the label that is most like one.

use std::collections::BTreeMap;

use crate::{
    base::clock::Time,
    pipeline::on_call::{EXPECTED_LABEL, MISSING_ALERT},
    web::ui::{
        html::{Html, cut, number, shown_text},
        list::grouping::Member,
        shared::filter::Filter,
        times::span,
    },
};

/// The first of these that at least half of the alerts have, with more than one value, decides.
const LABELS: [&str; 4] = ["team", "service", "cluster", "namespace"];
/// Tiles that are shown without the script.
const USUAL_TILES: usize = 12;
/// Tiles, and lines of a tile, that are sent. The script shows as many as fit.
const SENT_MAX: usize = 48;

/// Tiles or lines, of which some may find no room.
pub struct Limited<T> {
    /// Each with its number of alerts.
    pub items: Vec<(T, usize)>,
    /// How many of the first items are always shown.
    pub urgent: usize,
    /// How many are shown without the script.
    pub shown: usize,
    /// All alerts, also those whose item is not sent.
    pub total: usize,
}

impl<T> Default for Limited<T> {
    fn default() -> Self {
        Limited { items: Vec::new(), urgent: 0, shown: 0, total: 0 }
    }
}

impl<T> Limited<T> {
    /// `room` is the usual number of items.
    fn of(parts: &[(&str, Vec<&Member<'_>>)], room: usize, item: impl Fn(&str, &[&Member<'_>]) -> T) -> Self {
        let urgent = parts.iter().filter(|(_, members)| members[0].is_urgent()).count();
        Limited {
            items: parts.iter().take(SENT_MAX).map(|(key, members)| (item(key, members), members.len())).collect(),
            urgent,
            shown: urgent.max(room),
            total: parts.iter().map(|(_, members)| members.len()).sum(),
        }
    }

    /// The alerts beyond the items that are shown.
    pub fn more(&self) -> usize {
        self.total - self.items.iter().take(self.shown).map(|(_, alerts)| alerts).sum::<usize>()
    }
}

/// For `wall.html`.
pub struct Tile {
    pub class: String,
    pub title: String,
    pub count: String,
    pub lines: Limited<Line>,
}

/// The alerts of one name.
pub struct Line {
    pub mark: Html,
    pub name: String,
    pub count: usize,
    pub remark: String,
}

pub fn filter_text(filter: &Filter) -> String {
    let items = filter.items.iter().map(|(text, _)| text.clone());
    let receiver = filter.receiver.iter().map(|(text, _)| format!("receiver: {text}"));
    shown_text(&Vec::from_iter(items.chain(receiver)).join(" · "))
}

/// The tiles of the firing alerts, the worst first.
pub fn tiles(members: &[Member<'_>], now: Time) -> Limited<Tile> {
    let mut firing: Vec<&Member<'_>> = members.iter().filter(|member| member.is_firing()).collect();
    firing.sort_by_key(|member| {
        (!member.is_active(), member.alert.severity.rank(), std::cmp::Reverse(member.since()), member.id())
    });

    // Suppressed alerts count too, so that the end of a silence does not change the layout.
    let is_common = |name: &&str| {
        let values: Vec<&str> = members.iter().filter_map(|member| member.alert.labels().get(name)).collect();
        values.len() * 2 >= members.len() && values.windows(2).any(|pair| pair[0] != pair[1])
    };
    let label = LABELS.into_iter().find(is_common).unwrap_or("severity");

    let mut parts = in_parts(&firing, |member| member.alert.labels().get(label).unwrap_or_default());
    // Tiles keep their places for as long as they are equally bad.
    parts.sort_by_key(|(value, members)| (!members[0].is_active(), members[0].alert.severity.rank(), *value));

    // Wide tiles have several columns.
    let room = match parts.len() {
        0..=1 => 36,
        2..=3 => 12,
        4..=6 => 5,
        7..=USUAL_TILES => 3,
        _ => 1,
    };

    Limited::of(&parts, USUAL_TILES, |value, members| tile(label, value, members, room, now))
}

/// `room` is the usual number of lines.
fn tile(label: &str, value: &str, members: &[&Member<'_>], room: usize, now: Time) -> Tile {
    let names = in_parts(members, |member| missing(member).unwrap_or(member.alert.name()));
    let line = |name: &str, same: &[&Member<'_>]| Line {
        mark: same[0].alert.severity.mark(),
        name: cut(name, 60) + missing(same[0]).map_or("", |_| " is missing"),
        count: same.len(),
        remark: if same[0].is_active() { span(now - same[0].alert.starts_at) } else { "acknowledged".to_owned() },
    };

    Tile {
        class: if members[0].is_active() {
            format!("r{}", members[0].alert.severity.rank())
        } else {
            "taken".to_owned()
        },
        title: if value.is_empty() { format!("no {label}") } else { cut(value, 40) },
        count: number(members.len()),
        lines: Limited::of(&names, room, line),
    }
}

/// The expected alert whose absence this one reports.
fn missing<'s>(member: &Member<'s>) -> Option<&'s str> {
    if member.alert.name() == MISSING_ALERT { member.alert.labels().get(EXPECTED_LABEL) } else { None }
}

/// By `key`, in the order of their first members.
fn in_parts<'m, 's>(
    members: &[&'m Member<'s>],
    key: impl Fn(&Member<'s>) -> &'s str,
) -> Vec<(&'s str, Vec<&'m Member<'s>>)> {
    let mut parts = Vec::<(&str, Vec<_>)>::new();
    let mut places = BTreeMap::new();
    for member in members {
        let place = *places.entry(key(member)).or_insert(parts.len());
        if place == parts.len() {
            parts.push((key(member), Vec::new()));
        }
        parts[place].1.push(*member);
    }
    parts
}

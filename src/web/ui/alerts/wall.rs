//! The wall screen: a large tile for each group of the chosen grouping, or else of the root route's `group_by`.

use std::collections::BTreeMap;

use crate::{
    alert::{Labels, fingerprint_of},
    base::clock::Time,
    pipeline::on_call::{EXPECTED_LABEL, MISSING_ALERT},
    web::ui::{
        context::Context,
        html::{Html, cut, html, number, shown_text},
        list::{
            grouping::Member,
            list_query::{ListQuery, View},
        },
        shared::{distinct::Names, filter::Filter, naming::is_subject},
        times::span,
    },
};

/// Tiles that are shown without the script.
const USUAL_TILES: usize = 12;
/// Tiles, and lines of a tile, that are sent. The script shows as many as fit.
const SENT_MAX: usize = 48;
/// Characters of a label in a line. The name of a pod fits.
const LABEL_MAX: usize = 63;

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
    fn of(parts: &[Vec<&Member<'_>>], room: usize, item: impl Fn(&[&Member<'_>]) -> T) -> Self {
        let urgent = parts.iter().filter(|members| members[0].is_urgent()).count();
        Limited {
            items: parts.iter().take(SENT_MAX).map(|members| (item(members), members.len())).collect(),
            urgent,
            shown: urgent.max(room),
            total: parts.iter().map(Vec::len).sum(),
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
    /// The values of the grouping's labels.
    pub title: Vec<String>,
    pub count: String,
    pub lines: Limited<Line>,
}

/// The alerts of one name and severity, or one alert if the name is the tile's title.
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
pub fn tiles(cx: &Context<'_>, query: &ListQuery, members: &[Member<'_>]) -> Limited<Tile> {
    // With `group_by: ['...']` the list is empty too, and all alerts share one tile.
    let grouping = if query.view == View::Custom { &query.group_by } else { &cx.config.route.group_by };

    let mut firing: Vec<&Member<'_>> = members.iter().filter(|member| member.is_firing()).collect();
    firing.sort_by_key(|member| {
        (!member.is_active(), member.alert.severity.rank(), std::cmp::Reverse(member.since()), member.id())
    });

    let is_grouping = |name: &str| grouping.iter().any(|other| other == name);
    let mut parts =
        in_parts(&firing, |member| fingerprint_of(member.alert.labels().iter().filter(|(name, _)| is_grouping(name))));
    // Tiles keep their places for as long as they are equally bad.
    parts.sort_by_cached_key(|members| {
        let worst = *members[0];
        let values: Vec<&str> = values(grouping, worst.alert.labels()).collect();
        (!worst.is_active(), worst.alert.severity.rank(), values.is_empty(), values)
    });

    // Wide tiles have several columns.
    let room = match parts.len() {
        0..=1 => 36,
        2..=3 => 12,
        4..=6 => 5,
        7..=USUAL_TILES => 3,
        _ => 1,
    };

    Limited::of(&parts, USUAL_TILES, |members| tile(grouping, members, room, cx.snapshot.now))
}

/// `room` is the usual number of lines.
fn tile(grouping: &[String], members: &[&Member<'_>], room: usize, now: Time) -> Tile {
    let has_name_in_title = grouping.iter().any(|name| name == "alertname");
    let lines = if has_name_in_title && missing(members[0]).is_none() {
        lines_by_alert(grouping, members, room, now)
    } else {
        lines_by_name(members, room, now)
    };

    Tile {
        class: if members[0].is_active() {
            format!("r{}", members[0].alert.severity.rank())
        } else {
            "taken".to_owned()
        },
        title: title(grouping, members[0].alert.labels()),
        count: number(members.len()),
        lines,
    }
}

fn lines_by_name(members: &[&Member<'_>], room: usize, now: Time) -> Limited<Line> {
    let parts = in_parts(members, |member| (subject(member), &member.alert.severity));
    Limited::of(&parts, room, |same| {
        let name = cut(subject(same[0]), 60) + missing(same[0]).map_or("", |_| " is missing");
        line(same, name, now)
    })
}

/// Each line has what tells its alert from the others, or else its severity.
fn lines_by_alert(grouping: &[String], members: &[&Member<'_>], room: usize, now: Time) -> Limited<Line> {
    let sent = &members[..members.len().min(SENT_MAX)];
    let names = Names::among(&Vec::from_iter(sent.iter().map(|member| member.alert.labels())));

    let items = sent.iter().map(|&member| {
        let labels = member.alert.labels();
        let mut pairs = names.labels_of(labels);
        pairs.retain(|(name, _)| !grouping.iter().any(|other| other == name));
        if pairs.is_empty() {
            let severity = &member.alert.severity;
            return Line { mark: severity.mark(), ..line(&[member], cut(severity.word(), 60), now) };
        }

        let texts = pairs.into_iter().map(|(name, value)| {
            let text = if is_subject(labels, (name, value)) { value.to_owned() } else { format!("{name}={value}") };
            cut(&text, LABEL_MAX)
        });
        line(&[member], Vec::from_iter(texts).join(" · "), now)
    });

    // The title names all critical alerts of the tile, so a storm of them need not shrink the wall.
    let urgent = usize::from(members[0].is_urgent());
    Limited { items: items.map(|line| (line, 1)).collect(), urgent, shown: room, total: members.len() }
}

fn line(same: &[&Member<'_>], name: String, now: Time) -> Line {
    let alert = same[0].alert;
    Line {
        mark: html!("{}{}", alert.severity.mark(), alert.severity.tag()),
        name,
        count: same.len(),
        remark: if same[0].is_active() { span(now - alert.starts_at) } else { "acknowledged".to_owned() },
    }
}

fn title(grouping: &[String], labels: &Labels) -> Vec<String> {
    let values: Vec<String> = values(grouping, labels).map(|value| cut(value, 60)).collect();
    if grouping.is_empty() {
        vec!["all alerts".to_owned()]
    } else if values.is_empty() {
        vec![cut(&format!("no {}", grouping.join(" or ")), 60)]
    } else {
        values
    }
}

fn values<'l>(grouping: &[String], labels: &'l Labels) -> impl Iterator<Item = &'l str> {
    grouping.iter().filter_map(|name| labels.get(name))
}

/// What the alerts of one line have in common.
fn subject<'s>(member: &Member<'s>) -> &'s str {
    missing(member).unwrap_or(member.alert.name())
}

/// The expected alert whose absence this one reports.
fn missing<'s>(member: &Member<'s>) -> Option<&'s str> {
    if member.alert.name() == MISSING_ALERT { member.alert.labels().get(EXPECTED_LABEL) } else { None }
}

/// By `key`, in the order of their first members.
fn in_parts<'m, 's, K: Ord>(members: &[&'m Member<'s>], key: impl Fn(&Member<'s>) -> K) -> Vec<Vec<&'m Member<'s>>> {
    let mut parts = Vec::<Vec<_>>::new();
    let mut places = BTreeMap::new();
    for member in members {
        let place = *places.entry(key(member)).or_insert(parts.len());
        if place == parts.len() {
            parts.push(Vec::new());
        }
        parts[place].push(*member);
    }
    parts
}

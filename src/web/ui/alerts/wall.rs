//! The wall screen: a large tile for each team, or for each value of the label that is most like one.

use std::collections::BTreeMap;

use super::grouping::Member;
use crate::{
    base::clock::Time,
    web::ui::{
        html::{Html, cut, number},
        times::span,
    },
};

/// The first of these that at least half of the alerts have decides.
const LABELS: [&str; 4] = ["team", "service", "cluster", "namespace"];
const TILES_MAX: usize = 12;
const LINES_MAX: usize = 5;

/// For `wall.html`.
pub struct Tile {
    pub class: String,
    pub title: String,
    pub count: String,
    pub lines: Vec<Line>,
    /// Further alert names.
    pub more: usize,
}

/// The alerts of one name.
pub struct Line {
    pub mark: Html,
    pub name: String,
    pub count: usize,
    pub remark: String,
}

/// The tiles of the firing alerts, the worst first, and how many more there are.
pub fn tiles(members: &[Member<'_>], now: Time) -> (Vec<Tile>, usize) {
    let mut firing: Vec<&Member<'_>> = members.iter().filter(|member| member.is_firing()).collect();
    firing.sort_by_key(|member| {
        (!member.is_active(), member.alert.severity.rank(), std::cmp::Reverse(member.since()), member.id())
    });
    let is_common = |name: &&str| {
        firing.iter().filter(|member| member.alert.labels().get(name).is_some()).count() * 2 >= firing.len()
    };
    let label = LABELS.into_iter().find(is_common).unwrap_or("severity");
    let mut parts = in_parts(&firing, |member| member.alert.labels().get(label).unwrap_or_default());
    // Tiles keep their places for as long as they are equally bad.
    parts.sort_by_key(|(value, members)| (!members[0].is_active(), members[0].alert.severity.rank(), *value));
    let tile = |(value, members): &(&str, Vec<&Member<'_>>)| {
        let names = in_parts(members, |member| member.alert.name());
        let line = |(name, same): &(&str, Vec<&Member<'_>>)| Line {
            mark: same[0].alert.severity.mark(),
            name: cut(name, 60),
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
            lines: names.iter().take(LINES_MAX).map(line).collect(),
            more: names.len().saturating_sub(LINES_MAX),
        }
    };
    (parts.iter().take(TILES_MAX).map(tile).collect(), parts.len().saturating_sub(TILES_MAX))
}

/// By `key`, in the order of their first members.
fn in_parts<'m, 's>(
    members: &[&'m Member<'s>],
    key: impl Fn(&Member<'s>) -> &'s str,
) -> Vec<(&'s str, Vec<&'m Member<'s>>)> {
    let (mut parts, mut places) = (Vec::<(&str, Vec<_>)>::new(), BTreeMap::new());
    for member in members {
        let place = *places.entry(key(member)).or_insert(parts.len());
        parts.extend((place == parts.len()).then(|| (key(member), Vec::new())));
        parts[place].1.push(*member);
    }
    parts
}

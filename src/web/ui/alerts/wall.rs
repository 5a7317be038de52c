//! The wall screen: a large tile for each group of the chosen grouping, or else of the root route's `group_by`.
//!
//! Space is given to the lines of all tiles in one order, the most severe first, and a tile is shown if its first line
//! is. So no alert's name is hidden while a less severe alert is shown.

use std::collections::{BTreeMap, BTreeSet, HashMap};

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

/// The number of tiles that are shown without JavaScript.
const USUAL_TILES: usize = 12;
/// The maximum number of tiles, and of lines in a tile, that are rendered. The script shows as many as fit.
const SENT_MAX: usize = 48;
/// The maximum number of characters of a label in a line. The name of a pod fits.
const LABEL_MAX: usize = 63;

/// A sort key for alerts, lowest for the most severe. Acknowledged and suppressed alerts come after all others.
type Rank = u16;

/// The tiles of the wall screen, for `wall.html`.
#[derive(Default)]
pub struct Wall {
    pub tiles: Vec<Tile>,
    /// The number of text lines on the wall screen that show active critical alerts, not counting lines that only add
    /// detail. They are never hidden for lack of space.
    pub urgent: usize,
    /// The number of all alerts on the wall, including those whose tile is not rendered.
    pub total: usize,
}

impl Wall {
    /// Returns the number of alerts that are in no visible tile.
    pub fn more(&self) -> usize {
        self.total - self.tiles.iter().filter(|tile| tile.is_shown()).map(|tile| tile.total).sum::<usize>()
    }
}

pub struct Tile {
    pub class: String,
    /// The tile's title: the values of the labels by which the wall screen groups alerts.
    pub title: Vec<String>,
    pub lines: Vec<Line>,
    /// The number of the tile's alerts, including those whose line is not rendered.
    pub total: usize,
    /// The tile's position on the screen.
    position: usize,
    /// How severe the worst alert is whose name did not fit into this tile. `None` if all alert names fit.
    unnamed: Option<Rank>,
}

impl Tile {
    pub fn is_shown(&self) -> bool {
        self.lines.first().is_some_and(|line| line.is_shown)
    }

    pub fn count(&self) -> String {
        number(self.total)
    }

    /// Returns the number of the tile's alerts that are in no visible line.
    pub fn more(&self) -> usize {
        self.total - self.lines.iter().filter(|line| line.is_shown).map(|line| line.count).sum::<usize>()
    }
}

/// One line of text in a tile of the wall screen. It normally summarizes the alerts that share a name and severity. If
/// the tile's title already shows the alert name, each alert gets its own line.
pub struct Line {
    pub mark: Html,
    pub name: String,
    pub count: usize,
    pub remark: String,
    pub rank: Rank,
    /// The line's priority for screen space among the lines of all tiles. Lines with lower numbers are shown first.
    pub turn: usize,
    /// Whether the line is visible before the script adjusts the wall, or without JavaScript.
    pub is_shown: bool,
    /// Whether the line only adds detail: the tile's title already shows its alert name, and it is not the tile's first
    /// line. Such lines are the first to be hidden, so that many alerts of one name do not push other names off the
    /// screen.
    is_detail: bool,
    is_urgent: bool,
}

pub fn filter_text(filter: &Filter) -> String {
    let items = filter.items.iter().map(|(text, _)| text.clone());
    let receiver = filter.receiver.iter().map(|(text, _)| format!("receiver: {text}"));
    shown_text(&Vec::from_iter(items.chain(receiver)).join(" · "))
}

/// Builds the tiles of the `members` that the headline counts, the most severe first.
pub fn tiles(cx: &Context<'_>, query: &ListQuery, members: &[Member<'_>]) -> Wall {
    // With `group_by: ['...']` the list is empty too, and all alerts share one tile.
    let grouping = if query.view == View::Custom { &query.group_by } else { &cx.config.route.group_by };

    let mut counted: Vec<&Member<'_>> = members.iter().filter(|member| member.is_counted(&query.filter)).collect();
    counted.sort_by_key(|member| (rank(member), std::cmp::Reverse(member.since()), member.id()));

    let is_grouping = |name: &str| grouping.iter().any(|other| other == name);
    let mut parts =
        in_parts(&counted, |member| fingerprint_of(member.alert.labels().iter().filter(|(name, _)| is_grouping(name))));
    // Sort by label values within a rank, so that a tile keeps its position while its rank is unchanged.
    parts.sort_by_cached_key(|members| {
        let worst = *members[0];
        let values: Vec<&str> = values(grouping, worst.alert.labels()).collect();
        (rank(&worst), values.is_empty(), values)
    });

    // The fewer the tiles, the wider they are, and a wide tile has several columns of lines.
    let lines_per_tile = match parts.len() {
        0..=1 => 36,
        2..=3 => 12,
        4..=6 => 5,
        7..=USUAL_TILES => 3,
        _ => 1,
    };

    let positions = by_need(&parts);
    let sent = positions.iter().take(SENT_MAX);
    let mut tiles: Vec<Tile> =
        sent.map(|&position| tile(grouping, &parts[position], position, cx.snapshot.now)).collect();

    let unsent = positions.get(SENT_MAX).map(|&position| rank(parts[position][0]));
    if let Some(worst) = tiles.iter().filter_map(|tile| tile.unnamed).chain(unsent).min() {
        tiles.retain_mut(|tile| {
            tile.lines.retain(|line| line.rank <= worst);
            !tile.lines.is_empty()
        });
    }

    let urgent = give_turns(&mut tiles, lines_per_tile);
    tiles.sort_by_key(|tile| tile.position);
    Wall { tiles, urgent, total: counted.len() }
}

fn rank(member: &Member<'_>) -> Rank {
    Rank::from_be_bytes([u8::from(!member.is_active()), member.alert.severity.rank()])
}

/// Orders the tiles by their priority for screen space, and returns their indices. Each of `parts` holds the alerts of
/// one tile. The most severe come first; among equals, a tile with a new alert name precedes one that repeats a name.
fn by_need(parts: &[Vec<&Member<'_>>]) -> Vec<usize> {
    let mut tiles_by_name: HashMap<&str, usize> = HashMap::new();
    let mut keys = Vec::new();
    for (position, members) in parts.iter().enumerate() {
        let worst = rank(members[0]);
        let names: BTreeSet<&str> = members.iter().copied().take_while(|it| rank(it) == worst).map(subject).collect();

        let counts = names.into_iter().map(|name| *tiles_by_name.entry(name).and_modify(|n| *n += 1).or_default());
        keys.push((worst, counts.min(), position));
    }

    keys.sort_unstable();
    keys.into_iter().map(|(.., position)| position).collect()
}

/// Gives each text line of the wall screen's `tiles` a priority for screen space, and marks the lines that start
/// visible. `tiles` must be ordered by [`by_need`]. Returns the number of urgent lines, which show active critical
/// alerts and do not only add detail. They are exempt from the limit `lines_per_tile`.
fn give_turns(tiles: &mut [Tile], lines_per_tile: usize) -> usize {
    let mut lines: Vec<(usize, usize, &mut Line)> = Vec::new();
    for (tile_index, tile) in tiles.iter_mut().enumerate() {
        lines.extend(tile.lines.iter_mut().enumerate().map(|(index, line)| (tile_index, index, line)));
    }
    lines.sort_by_key(|(_, index, line)| (line.is_detail, line.rank, *index));

    let mut has_room = true;
    for (turn, (tile_index, index, line)) in lines.iter_mut().enumerate() {
        has_room &= line.is_urgent || (*tile_index < USUAL_TILES && *index < lines_per_tile);
        line.is_shown = has_room;
        line.turn = turn;
    }
    lines.iter().filter(|(.., line)| line.is_urgent).count()
}

fn tile(grouping: &[String], members: &[&Member<'_>], position: usize, now: Time) -> Tile {
    let has_name_in_title = grouping.iter().any(|name| name == "alertname");
    let (lines, unnamed) = if has_name_in_title && missing(members[0]).is_none() {
        (lines_by_alert(grouping, members, now), None)
    } else {
        lines_by_name(members, now)
    };

    Tile {
        class: if members[0].is_active() {
            format!("r{}", members[0].alert.severity.rank())
        } else {
            "taken".to_owned()
        },
        title: title(grouping, members[0].alert.labels()),
        lines,
        total: members.len(),
        position,
        unnamed,
    }
}

/// Builds the text lines of one wall-screen tile, one for each combination of alert name and severity. If not all lines
/// fit, also returns the severity rank of the first omitted one.
fn lines_by_name(members: &[&Member<'_>], now: Time) -> (Vec<Line>, Option<Rank>) {
    let parts = in_parts(members, |member| (subject(member), &member.alert.severity));
    let lines = parts.iter().take(SENT_MAX).map(|same| {
        let name = cut(subject(same[0]), 60) + missing(same[0]).map_or("", |_| " is missing");
        line(same, name, now)
    });
    (lines.collect(), parts.get(SENT_MAX).map(|same| rank(same[0])))
}

/// Builds a line for each alert, with the labels that distinguish it, or else with its severity.
fn lines_by_alert(grouping: &[String], members: &[&Member<'_>], now: Time) -> Vec<Line> {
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

    let as_detail = |line: Line| Line { is_detail: true, is_urgent: false, ..line };
    items.enumerate().map(|(index, line)| if index == 0 { line } else { as_detail(line) }).collect()
}

fn line(same: &[&Member<'_>], name: String, now: Time) -> Line {
    let alert = same[0].alert;
    let state = same[0].state();
    let starts = same.iter().filter(|member| member.state() == state).map(|member| member.alert.starts_at);
    let since = starts.fold(alert.starts_at, Time::min);

    Line {
        mark: html!("{}{}", alert.severity.mark(), alert.severity.tag()),
        name,
        count: same.len(),
        remark: if same[0].is_active() { span(now - since) } else { state.word().to_owned() },
        rank: rank(same[0]),
        turn: 0,
        is_shown: false,
        is_detail: false,
        is_urgent: same[0].is_urgent(),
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

/// Returns the name under which the wall screen shows an alert. That is its `alertname`, except that an
/// `ExpectedAlertMissing` alert takes the name of the alert that has stopped arriving.
fn subject<'s>(member: &Member<'s>) -> &'s str {
    missing(member).unwrap_or(member.alert.name())
}

/// If `member` is an `ExpectedAlertMissing` alert, returns the name of the alert that has stopped arriving.
fn missing<'s>(member: &Member<'s>) -> Option<&'s str> {
    if member.alert.name() == MISSING_ALERT { member.alert.labels().get(EXPECTED_LABEL) } else { None }
}

/// Groups `members` by `key`. The groups are in the order of their first members.
fn in_parts<'m, 's, K: Ord>(members: &[&'m Member<'s>], key: impl Fn(&Member<'s>) -> K) -> Vec<Vec<&'m Member<'s>>> {
    let mut parts = Vec::<Vec<_>>::new();
    let mut positions = BTreeMap::new();
    for member in members {
        let position = *positions.entry(key(member)).or_insert(parts.len());
        if position == parts.len() {
            parts.push(Vec::new());
        }
        parts[position].push(*member);
    }
    parts
}

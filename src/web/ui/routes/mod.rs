//! The Routes page: the routing tree with the path of given labels, the inhibition rules with their counts, and the
//! time intervals of this week.

mod typed_labels;

use std::{collections::BTreeSet, sync::Arc};

use askama::Template;
use chrono::{Days, NaiveTime, TimeDelta};
use http::StatusCode;

use super::{
    context::Context,
    html::{self, Html, Icon, Shown, bdi, count, html, join, label, matcher},
    layout::{Layout, Tab},
    request::PageRequest,
    response::render,
    shared::{
        forecast::is_muted,
        paging::{Find, ITEMS_MAX, Paging},
        receivers::integration_name,
        waits::next_change,
    },
    times::{LocalTime, length},
};
use crate::{
    alert::{Labels, matcher::Matcher, timeinterval::TimeInterval},
    base::clock::{Time, delta},
    config::{Config, Route},
    pipeline::dispatch::Dispatcher,
    web::api::Answer,
};

/// The maximum number of routes that the Routes page describes as matching the labels that the user has entered.
const ENDS_MAX: usize = 20;

#[derive(Template)]
#[template(path = "routes.html")]
struct RoutesPage {
    layout: Layout,
    failed_reload: Option<Html>,
    labels: String,
    /// The labels that were read from the text `labels`.
    understood: Html,
    error: Option<String>,
    tree: Html,
    listed: Listed,
    ends: Vec<End>,
    rules: Vec<(String, Html, Html, String, usize)>,
    weeks: Vec<Week>,
    zone: String,
    now: String,
}

/// The routes that remain to be shown after the user's search and paging. The page draws their ancestors too.
struct Listed {
    /// The depth-first indices of the routes, ascending.
    indices: Vec<usize>,
    is_only_path: bool,
    find: Html,
    paging: Html,
}

impl Listed {
    /// Chooses which of `all` routes to draw, normally by the search text and the page number. `ends` has the indices
    /// of the routes that match the labels entered by the user. If the tree is large and some match, only those are
    /// drawn.
    fn of(all: &[&Route], ends: &BTreeSet<usize>, request: &PageRequest) -> Self {
        let find = Find::of(request);
        let is_found = |route: &Route| {
            find.matches(&route.receiver) || route.matchers.iter().any(|matcher| find.matches(matcher.value()))
        };

        let is_only_path = all.len() > ITEMS_MAX && !ends.is_empty();
        let mut indices: Vec<usize> = if is_only_path {
            ends.iter().copied().collect()
        } else {
            all.iter().enumerate().filter(|(_, route)| is_found(route)).map(|(index, _)| index).collect()
        };

        let paging = Paging { request, path: "routes", id: "tree", items: "routes" };
        let links = paging.cut(&mut indices);
        Listed {
            indices,
            is_only_path,
            find: find.form(&paging, "Receiver, or value of a matcher", all.len()),
            paging: links,
        }
    }
}

/// A route that the entered labels match, with its receiver and its settings.
struct End {
    receiver: Html,
    has_integrations: bool,
    /// Whether a time interval mutes the route now.
    is_muted: bool,
    facts: Vec<(&'static str, Html)>,
}

struct Week {
    name: Html,
    words: Html,
    days: Vec<Day>,
}

struct Day {
    name: &'static str,
    is_today: bool,
    /// The parts of this day that lie within the time interval, each as start (minutes after midnight) and length in
    /// minutes.
    spans: Vec<(i64, i64)>,
    words: String,
    class: &'static str,
    now: Option<i64>,
}

/// The template data for drawing one route of the routing tree, including its already rendered children.
#[derive(Template)]
#[template(path = "route.html")]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
struct Branch<'r> {
    route: &'r Route,
    is_root: bool,
    is_end: bool,
    has_integrations: bool,
    is_on_path: bool,
    matchers: Html,
    facts: Vec<Html>,
    below: Html,
}

/// The state of the recursion that draws the routing tree.
struct Tree<'t> {
    /// The depth-first indices of the routes that match the labels entered by the user.
    ends: BTreeSet<usize>,
    listed: &'t [usize],
    counts: &'t [usize],
    time: &'t LocalTime,
    config: &'t Config,
    next: usize,
}

pub fn page(cx: &Context<'_>, dispatcher: &Dispatcher) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let config = cx.config;
    let text = request.query.text("labels").unwrap_or_default().trim().to_owned();
    let (labels, error) = match typed_labels::read(&text, cx.mode) {
        Ok(_) if text.is_empty() => (None, None),
        Ok(labels) => (Some(labels), None),
        Err(error) => (None, Some(error)),
    };
    let ends: BTreeSet<usize> =
        labels.as_ref().map(|labels| dispatcher.routes_of(labels)).unwrap_or_default().into_iter().collect();

    let mut counts: Vec<usize> = Vec::new();
    for group in &snapshot.groups {
        if counts.len() <= group.info.route_index {
            counts.resize(group.info.route_index + 1, 0);
        }
        if let Some(slot) = counts.get_mut(group.info.route_index) {
            *slot += group.members.len();
        }
    }

    let all = config.route.all_routes();
    let listed = Listed::of(&all, &ends, request);
    let mut tree =
        Tree { ends: ends.clone(), listed: &listed.indices, counts: &counts, time: &request.time, config, next: 0 };
    let mut out = Html::default();
    tree.draw(&mut out, &config.route, None);

    let matched = ends.iter().filter_map(|index| all.get(*index)).take(ENDS_MAX);

    let inhibited = |rule: usize| {
        snapshot.alerts.iter().filter(|alert| alert.inhibited_by.is_some_and(|(_, by)| by == rule)).count()
    };
    let rules = config.inhibit_rules.iter().enumerate().map(|(index, rule)| {
        let equal = if rule.equal.is_empty() { String::new() } else { format!(", equal: {}", rule.equal.join(", ")) };
        (
            html::shown_text(&rule.name),
            side(&rule.source),
            side(&rule.target),
            html::shown_text(&equal),
            inhibited(index),
        )
    });

    let page = RoutesPage {
        layout: cx.layout(Tab::Routes, "Routes"),
        failed_reload: cx.failed_reload_note(),
        labels: text,
        understood: join(labels.iter().flat_map(Labels::iter).map(quoted_label), " "),
        error,
        tree: out,
        listed,
        ends: matched.map(|route| end(route, labels.as_ref(), cx)).collect(),
        rules: rules.collect(),
        weeks: config.time_intervals.iter().map(|(name, interval)| week(name, interval, &all, &request.time)).collect(),
        zone: request.time.zone_text(),
        now: request.time.local(request.time.now).format("%a %H:%M").to_string(),
    };
    render(StatusCode::OK, &page)
}

/// Shows a label with its value in quotes, which tell what was read as the value: `team==db` gives `team="=db"`.
fn quoted_label((name, value): (&str, &str)) -> Html {
    let escaped = value.replace('\\', "\\\\").replace('"', "\\\"");
    Html::of(label(name, &format!("\"{escaped}\"")))
}

fn has_integrations(config: &Config, route: &Route) -> bool {
    config.receiver(&route.receiver).is_some_and(|receiver| !receiver.integrations.is_empty())
}

fn side(matchers: &[Matcher]) -> Html {
    if matchers.is_empty() {
        return html!("any alert");
    }
    join(matchers.iter().map(matcher), " ")
}

impl Tree<'_> {
    /// Draws `route` and its children into `out`. Returns whether `route` is on the path to a matching route.
    fn draw(&mut self, out: &mut Html, route: &Arc<Route>, parent: Option<&Route>) -> bool {
        let index = self.next;
        self.next += 1;

        let mut below = Html::default();
        let is_end = self.ends.contains(&index);
        let mut is_on_path = is_end;
        for child in &route.routes {
            is_on_path |= self.draw(&mut below, child, Some(route));
        }

        if below.is_empty() && self.listed.binary_search(&index).is_err() {
            return is_on_path;
        }

        out.push(Html::render(&Branch {
            route,
            is_root: parent.is_none(),
            is_end,
            has_integrations: is_end && has_integrations(self.config, route),
            is_on_path,
            matchers: join(route.matchers.iter().map(matcher), " "),
            facts: self.facts(route, parent, index),
            below,
        }));
        is_on_path
    }

    /// Returns the details shown for `route`: its receiver, the settings that differ from `parent`, and its number of
    /// alerts.
    fn facts(&self, route: &Route, parent: Option<&Route>, index: usize) -> Vec<Html> {
        let mut facts = vec![html!("→ <b>{}</b>", bdi(&route.receiver))];
        let by = (route.group_by_all, &route.group_by);
        if parent.is_none_or(|parent| (parent.group_by_all, &parent.group_by) != by) {
            facts.push(grouped_by(route));
        }

        let timers = [
            ("wait", route.group_wait, parent.map(|parent| parent.group_wait)),
            ("every", route.group_interval, parent.map(|parent| parent.group_interval)),
            ("repeat", route.repeat_interval, parent.map(|parent| parent.repeat_interval)),
        ];
        for (name, own, inherited) in timers {
            if inherited != Some(own) {
                facts.push(html!("{} {}", name, length(delta(own))));
            }
        }

        let holds =
            |name: &str| self.config.time_intervals.get(name).is_some_and(|interval| interval.contains(self.time.now));
        for name in &route.mute_time_intervals {
            facts.push(html!("muted: <b>{}</b>{}", Shown(name), if holds(name) { ", now" } else { "" }));
        }
        for name in &route.active_time_intervals {
            facts.push(html!("active only: <b>{}</b>, {}", Shown(name), if holds(name) { "now" } else { "not now" }));
        }

        if route.continue_ {
            facts.push(html!("<code>continue: true</code>"));
        }
        let alerts = self.counts.get(index).copied().unwrap_or_default();
        if alerts > 0 {
            facts.push(Html::of(count(alerts, "alert", "alerts")));
        }
        facts
    }
}

fn grouped_by(route: &Route) -> Html {
    if route.group_by_all {
        html!("each alert alone")
    } else if route.group_by.is_empty() {
        html!("one group")
    } else {
        html!("by {}", Shown(&route.group_by.join(", ")))
    }
}

fn end(route: &Route, labels: Option<&Labels>, cx: &Context<'_>) -> End {
    let integrations = cx.config.receiver(&route.receiver).map(|receiver| {
        let names =
            receiver.integrations.iter().map(|integration| format!("{}[{}]", integration.kind, integration.index));
        names.map(|name| integration_name(cx.config, &receiver.name, &name)).collect::<Vec<_>>().join(", ")
    });
    let integrations = integrations
        .filter(|names| !names.is_empty())
        .unwrap_or_else(|| "nothing: this receiver has no integration".to_owned());

    let mut facts = vec![
        ("by", Html::of(integrations)),
        ("grouped", grouped_by(route)),
        ("first message", html!("{} after the first alert", length(delta(route.group_wait)))),
        (
            "then",
            html!(
                "changes at most every {}, repeats after {}",
                length(delta(route.group_interval)),
                length(delta(route.repeat_interval))
            ),
        ),
    ];

    if let Some(failing) = cx.snapshot.failing.iter().find(|failing| *failing.name == *route.receiver) {
        let since = cx.request.time.short(failing.since);
        facts.insert(1, ("now", html!("<b class=\"crit\">not delivered since {}</b>", since)));
    }

    let intervals: Vec<Html> = route
        .mute_time_intervals
        .iter()
        .map(|name| html!("in {}", Shown(name)))
        .chain(route.active_time_intervals.iter().map(|name| html!("outside {}", Shown(name))))
        .collect();
    facts.push(("muted", if intervals.is_empty() { html!("never by time") } else { join(intervals, ", ") }));

    let missing: Vec<Html> = route
        .group_by
        .iter()
        .filter(|name| labels.is_some_and(|labels| labels.get(name).is_none()))
        .map(|name| Html::of(Shown(name)))
        .collect();
    if !missing.is_empty() {
        facts.push((
            "missing labels",
            html!(
                "<span class=\"warn\">{} {}</span>: not among your labels; such alerts share one group",
                Icon("warn", "f"),
                join(missing, ", ")
            ),
        ));
    }

    End {
        receiver: bdi(&route.receiver),
        has_integrations: has_integrations(cx.config, route),
        is_muted: is_muted(cx.config, route, cx.request.time.now),
        facts,
    }
}

/// Builds the calendar of `interval` for this week, from Monday on and in the user's time zone.
fn week(name: &str, interval: &Arc<TimeInterval>, routes: &[&Route], time: &LocalTime) -> Week {
    let mutes = routes.iter().filter(|route| route.mute_time_intervals.iter().any(|n| n == name)).count();
    let active = routes.iter().filter(|route| route.active_time_intervals.iter().any(|n| n == name)).count();

    let holds = interval.contains(time.now);
    let change = next_change(&[interval], time.now, !holds).map(|at| time.short(at));
    let change = change.map(|at| html!(", {} {}", if holds { "until" } else { "next" }, at)).unwrap_or_default();
    let now = if holds { html!("<b class=\"suppressed\">now</b>") } else { html!("not now") };

    let mut words = Vec::new();
    if mutes > 0 {
        words.push(format!("mutes {}", count(mutes, "route", "routes")));
    }
    if active > 0 {
        words.push(format!("{} active only then", count(active, "route is", "routes are")));
    }
    if words.is_empty() {
        words.push("used by no route".to_owned());
    }

    let class = if active > 0 && mutes == 0 { "act" } else { "on" };
    Week {
        name: Html::of(Shown(name)),
        words: html!("{}, {}{}", join(words, ", "), now, change),
        days: days(interval, time, class),
    }
}

fn days(interval: &TimeInterval, time: &LocalTime, class: &'static str) -> Vec<Day> {
    let here = time.local(time.now);
    let today = here.date();
    let weekday = u64::from(chrono::Datelike::weekday(&today).num_days_from_monday());
    let Some(monday) = today.checked_sub_days(Days::new(weekday)) else { return Vec::new() };

    let names = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
    let mut days = Vec::new();
    for (number, name) in names.into_iter().enumerate() {
        let Some(date) = monday.checked_add_days(Days::new(number as u64)) else { continue };
        let at = |minute: i64| -> Time { time.moment_of(date.and_time(NaiveTime::MIN) + TimeDelta::minutes(minute)) };
        let spans = spans(&|minute| interval.contains(at(minute)));

        let clock = |minute: i64| format!("{:02}:{:02}", minute / 60, minute % 60);
        let words: Vec<String> =
            spans.iter().map(|(from, long)| format!("{} to {}", clock(*from), clock(from + long))).collect();
        let is_today = date == today;
        let minute = i64::from(chrono::Timelike::hour(&here)) * 60 + i64::from(chrono::Timelike::minute(&here));

        days.push(Day {
            name,
            is_today,
            words: if words.is_empty() { "none".to_owned() } else { words.join(", ") },
            spans,
            class,
            now: is_today.then_some(minute),
        });
    }
    days
}

/// Returns the periods of a day for which the predicate `holds` is true, each as start and length in minutes. It tests
/// every fifth minute, and then finds the exact minute of each change.
fn spans(holds: &dyn Fn(i64) -> bool) -> Vec<(i64, i64)> {
    const STEP: i64 = 5;
    let mut spans: Vec<(i64, i64)> = Vec::new();
    let mut open: Option<i64> = None;
    let mut before = 0;

    for minute in (0..1_440).step_by(STEP as usize) {
        let now = holds(minute);
        if now != open.is_some() {
            let change = (before + 1..=minute).find(|minute| holds(*minute) == now).unwrap_or(minute);
            let change = if minute == 0 { 0 } else { change };
            match open.take() {
                Some(from) => spans.push((from, change - from)),
                None => open = Some(change),
            }
        }
        before = minute;
    }

    if let Some(from) = open {
        let end = (before + 1..1_440).find(|minute| !holds(*minute)).unwrap_or(1_440);
        spans.push((from, end - from));
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_of_a_day_are_found_to_the_minute() {
        let within = |minute: i64| (3..=417).contains(&minute) || minute >= 1_321;
        assert_eq!(spans(&within), [(3, 415), (1_321, 119)]);
        assert_eq!(spans(&|_| false), []);
        assert_eq!(spans(&|_| true), [(0, 1_440)]);
        assert_eq!(spans(&|minute| minute < 1_439), [(0, 1_439)]);
    }
}

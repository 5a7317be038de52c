//! The picture of the Timeline page: a row for each alert name over the period. It only places the timeline's events.

use askama::Template;
use chrono::TimeDelta;

use crate::{
    alert::{Labels, matcher::MatchOp},
    base::clock::Time,
    history::merged::{
        summary::NameSummary,
        timeline::{NameRow, Timeline},
    },
    web::ui::{
        context::Context,
        html::{self, Html, count, cut, matcher_text},
        severities::Severity,
        shared::search::Search,
    },
};

/// The number of positions on the time axis.
const STEPS: i64 = 1000;
/// The least width of a bar, and the least distance between two marks, in steps. Both show on a phone.
const BAR_MIN: i64 = 6;
const MARKS_APART: i64 = 12;
/// The number of labelled parts of the time axis.
const PARTS: i32 = 4;

#[derive(Template)]
#[template(path = "picture.html")]
struct Picture {
    rows: Vec<Row>,
    /// The start of each part of the axis, and the URL of its timeline.
    parts: Vec<(String, String)>,
    note: Option<String>,
    sent: &'static str,
}

/// Positions and widths are in percent of the axis.
struct Row {
    mark: Html,
    name: Html,
    href: String,
    /// What the row shows, for those who cannot see it.
    text: String,
    fired: Vec<(String, String)>,
    muted: Vec<(String, String)>,
    failing: Vec<(String, String)>,
    sent: Vec<String>,
    failed: Vec<String>,
}

#[derive(Clone, Copy)]
struct Axis {
    from: Time,
    until: Time,
}

/// Renders the picture of `timeline`, or nothing if no alert has fired.
pub fn of(cx: &Context<'_>, search: &Search<'_>, timeline: &Timeline) -> Html {
    if timeline.rows.is_empty() {
        return Html::default();
    }

    let axis = Axis { from: timeline.from, until: timeline.until };
    let rows = timeline.summary.iter().zip(&timeline.rows).map(|(name, events)| row(search, axis, name, events));

    let length = (axis.until - axis.from) / PARTS;
    let format = match length {
        _ if length < TimeDelta::minutes(5) => "%H:%M:%S",
        _ if length <= TimeDelta::hours(6) => "%H:%M",
        _ => "%a %-d, %H:%M",
    };
    let part = |index: i32| {
        let from = axis.from + length * index;
        // The fields of a search have whole minutes, and the part must not lose its last one.
        let href = search.between("timeline", from, from + length + TimeDelta::minutes(1)).build();
        (cx.request.time.local(from).format(format).to_string(), href)
    };

    let shown = timeline.rows.len();
    Html::render(&Picture {
        rows: rows.collect(),
        parts: (0..PARTS).map(part).collect(),
        note: (shown < timeline.summary_count)
            .then(|| format!("the {shown} most severe of {} alert names", html::number(timeline.summary_count))),
        sent: cx.or_shadow("message", "would be sent"),
    })
}

fn row(search: &Search<'_>, axis: Axis, name: &NameSummary, events: &NameRow) -> Row {
    let filter = matcher_text(MatchOp::Equal, "alertname", &name.alertname);
    let to = search.without("timeline", &[]);
    let is_filtered = search.query.matchers.iter().any(|it| it.name() == "alertname" && it.op() == MatchOp::Equal);
    let severity = Labels::from_pairs(name.severity.as_deref().map(|value| ("severity", value)));

    let counts = [
        count(events.fired.len(), "firing", "firings"),
        count(events.muted.len(), "mute", "mutes"),
        count(events.sent.len(), "message", "messages"),
        count(events.failed.len(), "failure", "failures"),
    ];
    Row {
        mark: Severity::of(&severity).mark(),
        name: Html::of(html::Breakable(&cut(if name.alertname.is_empty() { "no name" } else { &name.alertname }, 60))),
        href: if is_filtered { to } else { to.with("filter", &filter) }.build(),
        text: counts.join(", "),
        fired: axis.bars(&events.fired),
        muted: axis.bars(&events.muted),
        failing: axis.bars(&events.failed),
        sent: axis.marks(events.sent.iter().copied()),
        failed: axis.marks(events.failed.iter().flat_map(|(from, last)| [*from, *last])),
    }
}

impl Axis {
    fn step(self, at: Time) -> i64 {
        let length = (self.until - self.from).num_milliseconds().max(1);
        (at - self.from).num_milliseconds().clamp(0, length).saturating_mul(STEPS) / length
    }

    /// Returns the position and the width of a bar for each of `spans`. Bars that touch are joined.
    fn bars(self, spans: &[(Time, Time)]) -> Vec<(String, String)> {
        let bar = |(from, until): &(Time, Time)| {
            let left = self.step(*from).min(STEPS - BAR_MIN);
            (left, self.step(*until).max(left + BAR_MIN))
        };
        let mut bars = Vec::from_iter(spans.iter().map(bar));

        bars.sort_unstable();
        bars.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1;
            if touches {
                kept.1 = kept.1.max(next.1);
            }
            touches
        });
        bars.into_iter().map(|(left, right)| (percent(left), percent(right - left))).collect()
    }

    /// Returns the positions of marks at `times`. One mark stands for those that it would cover.
    fn marks(self, times: impl Iterator<Item = Time>) -> Vec<String> {
        let mut steps = Vec::from_iter(times.map(|at| self.step(at)));
        steps.sort_unstable();
        steps.dedup_by(|next, kept| *next - *kept < MARKS_APART);
        steps.into_iter().map(percent).collect()
    }
}

fn percent(steps: i64) -> String {
    format!("{}.{}%", steps / 10, steps % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Time {
        Time::UNIX_EPOCH + TimeDelta::seconds(second)
    }

    #[test]
    fn bars_stay_on_the_axis_are_never_invisible_and_join_when_they_touch() {
        let axis = Axis { from: at(0), until: at(1000) };
        let spans = [(-50, 100), (90, 205), (500, 500), (1000, 2000)].map(|(from, until)| (at(from), at(until)));
        let bars = Vec::from_iter(axis.bars(&spans).into_iter().map(|(left, width)| format!("{left}+{width}")));
        assert_eq!(bars, ["0.0%+20.5%", "50.0%+0.6%", "99.4%+0.6%"]);
    }

    #[test]
    fn a_storm_has_a_bounded_number_of_marks_and_an_empty_period_has_one() {
        assert_eq!(Axis { from: at(0), until: at(10_000) }.marks((0..10_000).map(at)).len(), 84);
        assert_eq!(Axis { from: at(5), until: at(5) }.marks([at(5)].into_iter()), ["0.0%"]);
    }
}

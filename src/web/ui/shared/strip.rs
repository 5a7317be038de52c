//! Draws the strip: an SVG timeline of when alerts fired in the last 24 hours. Recent time gets more space, so the last
//! hour takes a fifth of the width.

use std::fmt::Write as _;

use askama::Template;
use chrono::TimeDelta;

use crate::{
    base::clock::Time,
    history::{
        decision_log::{FIRINGS_MAX, RECENT},
        merged::FLAPPING_FROM,
    },
    web::ui::html::Html,
};

/// Returns the x coordinate of the time `at` on a timeline of the last 24 hours that is `width` units wide.
pub fn x(now: Time, at: Time, width: i64) -> i64 {
    let age = (now - at).clamp(TimeDelta::zero(), RECENT).num_seconds();
    width - (width * width * age / RECENT.num_seconds()).isqrt()
}

/// Returns the SVG path data that draws each period in `spans` as a bar on the 24-hour timeline. `top` and `bottom` are
/// the bars' y coordinates, and `least` is their minimum width. Overlapping bars are merged.
pub fn bars(
    now: Time,
    spans: impl IntoIterator<Item = (Time, Time)>,
    width: i64,
    least: i64,
    (top, bottom): (i64, i64),
) -> String {
    let recent = spans.into_iter().filter(|(_, end)| now - *end < RECENT);
    let bar = |(start, end)| {
        let left = x(now, start, width).min(width - least);
        (left, x(now, end, width).max(left + least))
    };
    let mut bars: Vec<(i64, i64)> = recent.map(bar).collect();

    bars.sort_unstable();
    bars.dedup_by(|next, kept| {
        let overlaps = next.0 <= kept.1;
        if overlaps {
            kept.1 = kept.1.max(next.1);
        }
        overlaps
    });

    let mut path = String::new();
    for (left, right) in bars {
        let _ = write!(path, "M{left} {top}H{right}V{bottom}H{left}z");
    }
    path
}

#[derive(Template)]
#[template(path = "strip.html")]
struct Strip {
    width: i64,
    path: String,
    /// How often the alert fired in the last 24 hours. If the timeline shows several alerts, this is the highest count.
    most: usize,
}

/// Renders the small 24-hour timeline in a row of the alert list. Each of `alerts` is given as the periods in which it
/// fired before, and the start of its current firing. Empty if each fired only once, because the row's age says enough.
pub fn of_row(now: Time, alerts: impl Iterator<Item = (Vec<(Time, Time)>, Time)>) -> Html {
    const WIDTH: i64 = 192;
    let mut spans = Vec::new();
    let mut most = 0;
    for (mut firings, since) in alerts {
        firings.retain(|(start, end)| start.timestamp() < since.timestamp() && now - *end < RECENT);
        most = most.max(firings.len() + 1);
        spans.extend(firings.into_iter().chain([(since, now)]));
    }

    if most <= 1 {
        return Html::default();
    }
    Html::render(&Strip { width: WIDTH, path: bars(now, spans, WIDTH, 2, (0, 1)), most })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::ui::testing::noon;

    #[test]
    fn flaps_within_an_hour_are_drawn_apart_and_counted() {
        let ago = |minutes| noon() - TimeDelta::minutes(minutes);
        let firings = vec![(ago(3000), ago(2000)), (ago(40), ago(35)), (ago(20), ago(15))];
        assert_eq!(bars(noon(), firings.clone(), 192, 2, (0, 1)), "M160 0H163V1H160zM170 0H173V1H170z");

        let row = |firings: &[_]| of_row(noon(), [(firings.to_vec(), ago(5))].into_iter()).to_string();
        assert!(row(&firings[1..]).ends_with("flapping, 3×</b>") && !row(&firings[2..]).contains("flapping"));
        assert!(row(&firings[2..]).contains("<svg"));
        assert_eq!([row(&[]), row(&firings[..1])], ["", ""], "it fired once in the strip's time");
    }
}

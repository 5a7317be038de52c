//! Draws the last 24 hours of alerts as SVG. Recent time gets more room: the last hour is a fifth of the width.

use std::fmt::Write as _;

use chrono::TimeDelta;

use super::html::Html;
use crate::{
    base::clock::Time,
    history::{
        account::FLAPPING_FROM,
        decision_log::{FIRINGS_MAX, RECENT},
    },
};

/// The distance of a moment from the left edge, in units of which the strip has `width`.
pub fn x(now: Time, at: Time, width: i64) -> i64 {
    let age = (now - at).clamp(TimeDelta::zero(), RECENT).num_seconds();
    width - (width * width * age / RECENT.num_seconds()).isqrt()
}

/// Path data for bars from `top` to `bottom`, each at least `least` wide.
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
        kept.1 = if overlaps { kept.1.max(next.1) } else { kept.1 };
        overlaps
    });
    bars.iter().fold(String::new(), |mut path, (left, right)| {
        let _ = write!(path, "M{left} {top}H{right}V{bottom}H{left}z");
        path
    })
}

/// For a row of a list. Each alert is given by its ended firings and the start of its current one.
pub fn of_row(now: Time, alerts: impl Iterator<Item = (Vec<(Time, Time)>, Time)>) -> Html {
    const WIDTH: i64 = 192;
    let mut spans = Vec::new();
    let mut most = 0;
    for (mut firings, since) in alerts {
        firings.retain(|(start, _)| start.timestamp() < since.timestamp());
        most = most.max(firings.len() + 1);
        spans.extend(firings.into_iter().chain([(since, now)]));
    }
    let more = if most > FIRINGS_MAX { "+" } else { "" };
    let flapping = if most >= FLAPPING_FROM { format!("<b>flapping, {most}{more}×</b>") } else { String::new() };
    Html(format!(
        "<svg viewBox=\"0 0 {WIDTH} 1\" preserveAspectRatio=\"none\" aria-hidden=\"true\"><title>When it fired in the last 24 hours</title>\
         <path d=\"{}\"/></svg>{flapping}",
        bars(now, spans, WIDTH, 2, (0, 1))
    ))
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
        let row = |firings: &[_]| of_row(noon(), [(firings.to_vec(), ago(5))].into_iter()).text();
        assert!(row(&firings[1..]).ends_with("flapping, 3×") && !row(&firings[2..]).contains("flapping"));
    }
}

//! The chart of the Report page: notifications with firing alerts over time, by day and at night.

use chrono::{DurationRound as _, NaiveDateTime, TimeDelta};

use crate::{
    base::clock::Time,
    history::merged::{MergedHistory, report::ReportOptions},
    web::ui::{
        html::count,
        shared::search::Search,
        times::{LocalTime, length},
    },
};

/// The scales of the chart, each as the longest period in hours, the length of one part in minutes, and the number of
/// bars in a part. A part is a labelled section of the time axis.
const SCALES: [(i64, i64, i32); 5] = [(2, 10, 5), (13, 120, 8), (36, 240, 8), (8 * 24, 1440, 12), (i64::MAX, 2880, 8)];
const PARTS_MAX: usize = 16;

/// The bar chart, for `report.html`. In SVG units, a bar is 10 wide and the chart is 100 high.
pub struct Chart {
    pub bars: Vec<Bar>,
    /// The label and URL of each part of the time axis. All parts have the same width.
    pub parts: Vec<(String, String)>,
    /// The number of notifications at the top of the chart's vertical axis.
    pub most: usize,
    pub step: String,
    /// The number of bars at the left for which there is no history.
    pub unknown: usize,
}

pub struct Bar {
    pub title: String,
    pub height: usize,
    pub is_night: bool,
    /// The part of the bar's height that stands for notifications at night.
    pub night: usize,
}

impl Chart {
    pub fn of(history: &MergedHistory, search: &Search<'_>, time: &LocalTime, options: &ReportOptions) -> Self {
        // If the history is shorter than the period, the chart covers only the history, but at least an hour.
        let from = history.from.min(history.until - TimeDelta::hours(1)).max(search.since);
        let hours = (history.until - from).num_hours();
        let (_, minutes, bars_each) = SCALES.into_iter().find(|(most, ..)| hours <= *most).unwrap_or(SCALES[4]);
        let part = TimeDelta::minutes(minutes) * i32::try_from(hours / (48 * PARTS_MAX as i64) + 1).unwrap_or(1);
        let step = part / bars_each;

        let local = time.local(from);
        let start = local.duration_trunc(part.min(TimeDelta::days(1))).unwrap_or(local);
        let index =
            |at: Time| usize::try_from((time.local(at) - start).num_seconds() / step.num_seconds()).unwrap_or(0);
        let begins = |length: TimeDelta| (0..).map(move |n| start + length * n);
        let parts: Vec<NaiveDateTime> = begins(part).take_while(|at| *at <= time.local(history.until)).collect();

        let mut counts = vec![(0, 0); parts.len() * bars_each.unsigned_abs() as usize];
        for sent in history.notifications.iter().filter(|sent| sent.is_firing) {
            if let Some((all, night)) = counts.get_mut(index(sent.at)) {
                *all += 1;
                *night += usize::from(options.is_night(sent.at));
            }
        }

        let most: usize = counts.iter().map(|(all, _)| *all).max().unwrap_or(0).max(1);
        // Round up, so that the top and the middle of the scale are round numbers.
        let most = most.next_multiple_of(10usize.pow(most.ilog10()).max(2));
        let height = |n: usize| (n * 100).div_ceil(most);

        let bar = |((all, night), at): ((usize, usize), NaiveDateTime)| Bar {
            title: format!(
                "{}: {}, {night} at night",
                at.format("%a %H:%M"),
                count(all, "notification", "notifications")
            ),
            height: height(all),
            is_night: options.is_night(time.moment_of(at + step / 2)),
            night: height(night),
        };
        let link = |at: &NaiveDateTime| {
            let text = at.format(if minutes < 1440 { "%H:%M" } else { "%a %-d" }).to_string();
            (text, search.between("report", time.moment_of(*at), time.moment_of(*at + part)).build())
        };

        Chart {
            bars: counts.into_iter().zip(begins(step)).map(bar).collect(),
            parts: parts.iter().map(link).collect(),
            most,
            step: length(step),
            unknown: index(history.from),
        }
    }
}

//! The list of alerts for a terminal: the most severe first, with the labels that distinguish them.
//!
//! Labels wrap onto further lines and are never cut. If they do not fit beside the summary, they go below it.

use std::time::Duration;

use crate::{
    alert::{
        Labels,
        distinct::Distinguisher,
        naming::{affected, identifying, is_technical},
        severity::Level,
    },
    base::clock::Time,
    carillonctl::{
        model::{Alert, AlertStatus},
        parse,
        terminal::{Paint, cut, escaped, width},
    },
    go::text::{format_prometheus_duration, quote},
};

const GAP: &str = "  ";
/// The indent, in columns, of labels that are printed below their row.
const INDENT: usize = 4;
/// The minimum width of a labels column that has to wrap. A narrower column would need a line for each label.
const LABELS_WIDTH_MIN: usize = 45;
const SUMMARY_WIDTH_MIN: usize = 24;
/// The maximum number of alerts with the same `alertname` that a row is compared with. The time grows with this number.
const NAMESAKES_MAX: usize = 1000;

/// A label's name and value.
type Label<'a> = (&'a str, &'a str);

/// What the list of alerts needs for its layout: the terminal's width, the colours, and how to show start times.
pub struct View<'v> {
    pub columns: usize,
    pub now: Time,
    /// The Go layout for start times. `None` shows each alert's age instead.
    pub date_format: Option<&'v str>,
    pub paint: Paint,
}

/// The escaped texts of one alert's row, or of the header row.
struct Row {
    /// The cells for severity, alertname, age or start time, and state.
    cells: [String; 4],
    labels: Vec<String>,
    summary: String,
    level: Option<Level>,
}

/// The widths of the table's columns. A column that is empty for all alerts has width 0, and is left out.
struct Widths {
    cells: [usize; 4],
    /// The width of the labels column. `None` if the labels go below their row.
    labels: Option<usize>,
    summary: usize,
}

pub fn text(mut alerts: Vec<&Alert>, view: &View<'_>) -> String {
    if alerts.is_empty() {
        return "No alerts to list.\n".to_owned();
    }
    alerts.sort_by_cached_key(|&alert| (Level::of(alert.label("severity")), alert.label("alertname")));

    let labels: Vec<Labels> = alerts.iter().map(|alert| parse::labels(&alert.labels)).collect();
    let shared = shared(&labels);
    let chosen = of_rows(&labels, &shared);
    let rows: Vec<Row> = alerts.iter().zip(&chosen).map(|(alert, chosen)| Row::of(alert, chosen, view)).collect();
    let mut head = Row::head(view);
    let widths = Widths::of(&head, &rows, view.columns);
    if widths.labels.is_none() {
        head.labels.clear();
    }

    let mut lines: Vec<String> = head.lines(&widths, view).iter().map(|line| view.paint.strong(line)).collect();
    lines.extend(rows.iter().flat_map(|row| row.lines(&widths, view)));

    let shows_all =
        labels.iter().zip(&chosen).all(|(all, chosen)| identifying(all).len() == chosen.len() + shared.len());
    lines.extend(foot(&shared, shows_all, view.columns));

    lines.join("\n") + "\n"
}

/// Returns the labels that all of several `alerts` have, except those with a column of their own.
fn shared(alerts: &[Labels]) -> Vec<Label<'_>> {
    let [first, _, ..] = alerts else { return Vec::new() };
    let mut pairs = identifying(first);
    pairs.retain(|(name, value)| alerts.iter().all(|alert| alert.get(name) == Some(*value)));
    pairs
}

/// Returns the labels for the row of each of `alerts`, without the `shared` ones. An alert alone gets all its labels.
fn of_rows<'l>(alerts: &'l [Labels], shared: &[Label<'l>]) -> Vec<Vec<Label<'l>>> {
    if let [only] = alerts {
        return vec![identifying(only)];
    }

    let names = Distinguisher::comparing(&Vec::from_iter(alerts), NAMESAKES_MAX);
    let of_row = |alert: &'l Labels| {
        let mut row = names.labels_of(alert);
        // Without a known object, such as a pod or a host, any label may say what the alert is about.
        if affected(alert).is_empty() {
            row = identifying(alert)
                .into_iter()
                .filter(|label| row.contains(label) || !is_technical(alert, *label))
                .collect();
        }
        row.retain(|label| !shared.contains(label));
        row
    };
    alerts.iter().map(of_row).collect()
}

/// Returns the footer of the list of alerts. It lists `shared`, the labels that all alerts have. If `shows_all` is
/// false, it also says that `-o extended` shows all labels.
fn foot(shared: &[Label<'_>], shows_all: bool, columns: usize) -> Vec<String> {
    let mut lines = Vec::new();
    if !shared.is_empty() {
        let words: Vec<String> = ["All have:".to_owned()].into_iter().chain(shared.iter().map(label_text)).collect();
        let filled = fill(&words, columns.saturating_sub(INDENT));
        lines.push(filled.join(&format!("\n{}", " ".repeat(INDENT))));
    }
    if !shows_all {
        lines.push("`-o extended` shows all labels.".to_owned());
    }

    if !lines.is_empty() {
        lines.insert(0, String::new());
    }
    lines
}

impl Row {
    fn head(view: &View<'_>) -> Self {
        let start = if view.date_format.is_some() { "Starts At" } else { "Age" };
        let cells = ["Severity", "Alertname", start, "State"].map(str::to_owned);
        Row { cells, labels: vec!["Labels".to_owned()], summary: "Summary".to_owned(), level: None }
    }

    fn of(alert: &Alert, labels: &[Label<'_>], view: &View<'_>) -> Self {
        let start = match view.date_format {
            Some(layout) => alert.starts_at.format(layout),
            None => age((view.now - alert.starts_at.0.to_utc()).to_std().unwrap_or_default()),
        };
        let severity = alert.label("severity");

        Row {
            cells: [severity, alert.label("alertname"), &start, state(&alert.status)].map(escaped),
            labels: labels.iter().map(label_text).collect(),
            summary: escaped(alert.annotations.get("summary").map_or("", |summary| summary.trim())),
            level: Some(Level::of(severity)),
        }
    }

    fn lines(&self, widths: &Widths, view: &View<'_>) -> Vec<String> {
        let mut first = String::new();
        for (index, (cell, available)) in self.cells.iter().zip(widths.cells).enumerate() {
            let is_severity = index == 0;
            let shown = if is_severity { self.painted(cell, view.paint) } else { cell.clone() };
            first += &padded(&shown, width(cell), available);
        }

        let (indent, available) = match widths.labels {
            Some(available) => (widths.of_cells(), available),
            None => (INDENT, view.columns.saturating_sub(INDENT)),
        };
        let mut labels = fill(&self.labels, available).into_iter();
        if widths.labels.is_some() {
            let beside = labels.next().unwrap_or_default();
            first += &padded(&beside, width(&beside), available);
        }

        // A very long name has shifted the rest of its row.
        let filled = self.cells.iter().zip(widths.cells).filter(|(_, available)| *available > 0);
        let shift: usize = filled.map(|(cell, available)| width(cell).saturating_sub(available)).sum();
        first += &cut(&self.summary, widths.summary.saturating_sub(shift));

        let below = labels.map(|line| " ".repeat(indent) + &line);
        [first.trim_end().to_owned()].into_iter().chain(below).collect()
    }

    fn painted(&self, severity: &str, paint: Paint) -> String {
        match self.level {
            Some(level) if level.is_serious() => paint.bad(severity),
            Some(Level::Warning) => paint.warning(severity),
            _ => severity.to_owned(),
        }
    }
}

impl Widths {
    fn of(head: &Row, rows: &[Row], columns: usize) -> Self {
        let widest = |of: &dyn Fn(&Row) -> usize| match rows.iter().map(of).max() {
            None | Some(0) => 0,
            Some(widest) => widest.max(of(head)),
        };

        // One very long name shifts only its own row.
        let mut cells = [0, 1, 2, 3].map(|index| widest(&|row| width(&row.cells[index])).min(columns / 2));
        if rows.iter().all(|row| row.cells[3] == "active") {
            cells[3] = 0;
        }

        let labels = widest(&|row| width(&row.labels.join(" ")));
        let longest_label = widest(&|row| row.labels.iter().map(|label| width(label)).max().unwrap_or(0));
        let summary = widest(&|row| width(&row.summary));

        let mut widths = Widths { cells, labels: None, summary: 0 };
        let available = columns.saturating_sub(widths.of_cells());
        let available_for_both = available.saturating_sub(GAP.len());

        // If both do not fit, the summary gets two fifths.
        let summary_beside = summary.min(available_for_both.saturating_sub(labels).max(available_for_both * 2 / 5));
        let labels_beside = labels.min(available_for_both - summary_beside);
        let labels_fit = labels_beside >= labels.min(LABELS_WIDTH_MIN).max(longest_label);

        if labels_fit && summary_beside >= summary.min(SUMMARY_WIDTH_MIN) {
            widths.labels = Some(labels_beside);
            widths.summary = summary_beside;
        } else {
            widths.summary = summary.min(available);
        }
        widths
    }

    fn of_cells(&self) -> usize {
        self.cells.iter().filter(|available| **available > 0).map(|available| available + GAP.len()).sum()
    }
}

/// Pads `text`, which is `used` terminal columns wide, to the `available` width of its table column, and appends the
/// space between columns. Returns an empty string if `available` is 0.
fn padded(text: &str, used: usize, available: usize) -> String {
    if available == 0 {
        return String::new();
    }
    format!("{text}{}{GAP}", " ".repeat(available.saturating_sub(used)))
}

/// Joins `words` into lines of at most `available` columns. A longer word gets a line of its own.
fn fill(words: &[String], available: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if width(line) + 1 + width(word) <= available => line.extend([" ", word]),
            _ => lines.push(word.clone()),
        }
    }
    lines
}

/// Formats a label as `name=value`. A name or value with spaces, quotes or control characters is quoted, so that it
/// cannot be mistaken for several labels.
fn label_text((name, value): &Label<'_>) -> String {
    let shown = |text: &str| {
        let is_plain = !text.contains(|c: char| c.is_whitespace() || c.is_control() || c == '"');
        if is_plain { text.to_owned() } else { quote(text) }
    };
    format!("{}={}", shown(name), shown(value))
}

fn state(status: &AlertStatus) -> &str {
    match (status.is_silenced(), status.is_inhibited()) {
        (true, true) => "silenced, inhibited",
        (true, false) => "silenced",
        (false, true) => "inhibited",
        (false, false) => &status.state,
    }
}

/// Formats `age` with at most two units: `45s`, `12m`, `3h12m`, `2d4h`.
fn age(age: Duration) -> String {
    let seconds = age.as_secs();
    let step = match seconds {
        0..60 => 1,
        60..86_400 => 60,
        _ => 3600,
    };
    format_prometheus_duration(Duration::from_secs(seconds - seconds % step))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::{Value, json};

    use super::*;

    const START: &str = "2026-01-02T03:00:00Z";

    fn posted(mut alert: Value) -> Alert {
        alert["startsAt"] = json!(START);
        alert["endsAt"] = json!(START);
        alert["status"] = json!({"state": "active"});
        serde_json::from_value(alert).unwrap()
    }

    fn alert(labels: &str, summary: &str) -> Alert {
        let labels = labels.split(',').filter_map(|label| label.split_once('='));
        let labels: serde_json::Map<_, _> = labels.map(|(name, value)| (name.to_owned(), json!(value))).collect();
        posted(json!({"labels": labels, "annotations": {"summary": summary}}))
    }

    fn shown(alerts: &[Alert], columns: usize) -> String {
        let now = "2026-01-02T06:12:30Z".parse().unwrap();
        text(alerts.iter().collect(), &View { columns, now, date_format: None, paint: Paint::PLAIN })
    }

    #[test]
    fn labels_stand_beside_the_summary_or_below_it() {
        let alerts = [
            alert("alertname=Crash,severity=warning,env=prod,pod=checkout-1", "A pod keeps crashing."),
            alert("alertname=Crash,severity=warning,env=prod,pod=checkout-2", "A pod keeps crashing."),
            alert("alertname=Disk,severity=P0,env=prod,path=/my files", "Full."),
        ];

        let wide = "\
Severity  Alertname  Age    Labels            Summary
P0        Disk       3h12m  path=\"/my files\"  Full.
warning   Crash      3h12m  pod=checkout-1    A pod keeps crashing.
warning   Crash      3h12m  pod=checkout-2    A pod keeps crashing.

All have: env=prod
";
        assert_eq!(shown(&alerts, 80), wide);

        let narrow = "\
Severity  Alertname  Age    Summary
P0        Disk       3h12m  Full.
    path=\"/my files\"
warning   Crash      3h12m  A pod keeps…
    pod=checkout-1
warning   Crash      3h12m  A pod keeps…
    pod=checkout-2

All have: env=prod
";
        assert_eq!(shown(&alerts, 40), narrow);
    }

    #[test]
    fn at_any_width_the_sample_fits_and_names_the_affected_objects() {
        let sample = include_str!("../../../tests/samples/kube-prometheus-stack.json");
        let alerts: Vec<Alert> = serde_json::from_str::<Vec<Value>>(sample).unwrap().into_iter().map(posted).collect();

        for columns in [0, 1, 20, 60, 80, 100, 120, 160, 300] {
            let text = shown(&alerts, columns);
            assert!(columns < 60 || text.lines().all(|line| width(line) <= columns), "{columns}\n{text}");

            // Each of these alerts is the only one with its alertname.
            for label in ["statefulset=postgres", "node=worker-4", "pod=postgres-2", "team=payments"] {
                assert!(text.contains(label), "{label}\n{text}");
            }
            assert!(text.ends_with("shows all labels.\n"), "{text}");
        }
    }

    #[test]
    fn no_two_rows_look_alike() {
        let pods = (0..100).flat_map(|pod| ["a", "b"].map(|name| format!("alertname=A,pod=p{pod},container={name}")));
        let sample = include_str!("../../../tests/samples/kube-prometheus-stack.json");
        let mut alerts: Vec<Alert> =
            serde_json::from_str::<Vec<Value>>(sample).unwrap().into_iter().map(posted).collect();
        alerts.extend(pods.map(|labels| alert(&labels, "")));
        for alert in &mut alerts {
            alert.annotations.clear();
        }

        let text = shown(&alerts, 1000);
        let rows: BTreeSet<&str> = text.lines().skip(1).take_while(|line| !line.is_empty()).collect();
        assert_eq!(rows.len(), alerts.len(), "{text}");
    }

    #[test]
    fn an_alert_alone_has_all_labels_and_only_the_columns_that_it_fills() {
        let mut alone = alert("alertname=A,a=1,b=2,c=3,d=4", "");
        assert_eq!(shown(&[alone.clone()], 80), "Alertname  Age    Labels\nA          3h12m  a=1 b=2 c=3 d=4\n");

        alone.status.inhibited_by = Some(vec!["f".to_owned()]);
        assert!(shown(&[alone], 80).ends_with("State      Labels\nA          3h12m  inhibited  a=1 b=2 c=3 d=4\n"));
    }

    #[test]
    fn texts_cannot_fake_a_row_or_a_colour_and_wide_letters_fit() {
        let evil = "x\n\x1b[31m\t";
        let text = shown(&[alert(&format!("alertname={evil},severity={evil},{evil}={evil}"), evil)], 200);
        assert_eq!(text.matches(char::is_control).collect::<String>(), "\n\n", "{text}");

        let text = shown(&[alert("alertname=A", &"語".repeat(50))], 41);
        assert!(text.ends_with(&format!("A          3h12m  {}…\n", "語".repeat(11))), "{text}");
    }

    #[test]
    fn an_age_has_at_most_two_units() {
        let ages = [0, 59, 119, 3725, 2 * 86_400 + 4 * 3600 + 61].map(|seconds| age(Duration::from_secs(seconds)));
        assert_eq!(ages, ["0s", "59s", "1m", "1h2m", "2d4h"]);
    }
}

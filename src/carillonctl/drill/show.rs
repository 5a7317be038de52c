//! Prints a drill's report as text: a timeline, the nodes' outages, the worst faults, a table and the verdict.

use std::{collections::BTreeSet, io, io::Write, time::Duration};

use super::{
    record::alert_name,
    report::{Counts, Fault, Node, Notifications, Outcome, Report},
    verdict::{Harm, Subject},
};
use crate::{
    carillonctl::{
        table::Table,
        terminal::{Paint, cell},
    },
    go::text::format_prometheus_duration,
};

/// The width, in characters, of the timeline in a drill's report.
const COLUMNS: usize = 50;
/// The maximum number of faults, such as lost or late notifications, that a drill's report lists without `-o extended`.
const FAULTS_MAX: usize = 10;

/// Formats a time since the drill's start as minutes and seconds, such as `2:05`.
pub fn clock(at: Duration) -> String {
    format!("{}:{:02}", at.as_secs() / 60, at.as_secs() % 60)
}

/// Formats `duration` rounded to whole seconds, such as `1m30s`.
pub fn length(duration: Duration) -> String {
    format_prometheus_duration(Duration::from_secs((duration + Duration::from_millis(500)).as_secs()))
}

fn moment(seconds: f64) -> String {
    clock(Duration::from_secs_f64(seconds))
}

pub fn text(report: &Report, lists_all: bool, paint: Paint, out: &mut dyn Write) -> io::Result<()> {
    let programs: BTreeSet<&str> = report.nodes.iter().map(|node| node.program).collect();
    let programs = Vec::from_iter(programs).join(" and ");
    writeln!(out, "\nDrill {} of {programs}, from {}\n", report.run, report.started_at)?;

    timeline(report, out)?;
    outages(report, out)?;
    faults(&report.faults, lists_all, out)?;
    table(report, out)?;

    if report.not_accepted > 0 {
        writeln!(
            out,
            "Posts that no node accepted: {}. They are no fault, and their deadlines count from a later post.",
            report.not_accepted
        )?;
    }
    writeln!(out, "{}", conclusion(report, paint))
}

fn timeline(report: &Report, out: &mut dyn Write) -> io::Result<()> {
    let column = |at: f64| ((at * COLUMNS as f64 / report.seconds.max(1.0)) as usize).min(COLUMNS - 1);

    writeln!(out, "0:00{:>1$}", moment(report.seconds), COLUMNS - 4)?;
    for node in &report.nodes {
        writeln!(out, "{}  {}", node_row(node, column), cell(&node.label))?;
    }

    // Where faults share a column, the most harmful one shows.
    let mut worst: [Option<Harm>; COLUMNS] = [None; COLUMNS];
    for fault in &report.faults {
        let shown = &mut worst[column(fault.at)];
        *shown = Some(shown.map_or(fault.kind, |other| other.min(fault.kind)));
    }
    let symbols: String = worst.iter().map(|harm| harm.map_or(' ', symbol)).collect();

    writeln!(out, "{symbols}  faults")?;
    writeln!(out, "# sends  - answers  x away  |  L lost  T late  F false  D duplicate\n")
}

fn node_row(node: &Node, column: impl Fn(f64) -> usize) -> String {
    let mut row = [' '; COLUMNS];
    let first = node.answered.first().map_or(0, |span| column(span.from));
    row[first..].fill('-');

    for at in &node.sent_at {
        row[column(*at)] = '#';
    }
    for (index, span) in node.answered.iter().enumerate() {
        match node.answered.get(index + 1) {
            Some(next) => row[column(span.to)..=column(next.from)].fill('x'),
            None if node.is_answering => {}
            None => row[column(span.to)..].fill('x'),
        }
    }

    row.iter().collect()
}

fn symbol(harm: Harm) -> char {
    match harm {
        Harm::Lost => 'L',
        Harm::Late => 'T',
        Harm::False => 'F',
        Harm::Duplicate => 'D',
    }
}

fn outages(report: &Report, out: &mut dyn Write) -> io::Result<()> {
    if !report.node_went_away {
        return writeln!(out, "No node went away, so this run does not show a failover.\n");
    }

    let mut lines = Vec::new();
    for node in &report.nodes {
        for (index, span) in node.answered.iter().enumerate() {
            let what = match node.answered.get(index + 1) {
                Some(next) if next.is_restart => format!("was away until {}, and has restarted", moment(next.from)),
                Some(next) => format!("did not answer until {}", moment(next.from)),
                None if node.is_answering => continue,
                None => "went away".to_owned(),
            };
            lines.push((span.to, format!("{} {what}", cell(&node.label))));
        }
    }

    lines.sort_by(|a, b| a.0.total_cmp(&b.0));
    for (at, line) in lines {
        writeln!(out, "{} {line}", moment(at))?;
    }
    writeln!(out)
}

fn faults(faults: &[Fault], lists_all: bool, out: &mut dyn Write) -> io::Result<()> {
    if faults.is_empty() {
        return Ok(());
    }

    // A truncated list must not hide a lost notification behind duplicates.
    let mut listed: Vec<&Fault> = faults.iter().collect();
    if !lists_all {
        listed.sort_by_key(|fault| fault.kind);
        listed.truncate(FAULTS_MAX);
        listed.sort_by(|a, b| a.at.total_cmp(&b.at));
    }

    for fault in &listed {
        writeln!(out, "{} {}", moment(fault.at), cell(&describe(fault)))?;
    }
    if listed.len() < faults.len() {
        writeln!(out, "… and {} more; -o extended and -o json list all", faults.len() - listed.len())?;
    }
    writeln!(out)
}

fn describe(fault: &Fault) -> String {
    let node = fault.node.as_deref().unwrap_or_default();
    let alert = alert_name(fault.number.unwrap_or_default());
    let state = if fault.of == Subject::Resolved { "resolved" } else { "firing" };

    match (fault.kind, fault.of) {
        (Harm::Lost, Subject::Silence) => format!("lost: {node} lacked the silence, and did not get it later"),
        (Harm::Late, Subject::Silence) => format!("late: {node} lacked the silence for longer than --max-delay"),
        (_, Subject::Silence) => format!("false: {node} sent the silenced alert"),
        (Harm::Lost, _) => format!("lost: \"{state}\" for {alert} never came"),
        (Harm::Late, _) => format!("late: \"{state}\" for {alert} came after its deadline"),
        (Harm::False, Subject::Resolved) => format!("false: {node} sent \"resolved\" for {alert} while it fired"),
        (Harm::False, _) => format!("false: {node} sent \"firing\" for {alert} after its \"resolved\""),
        (Harm::Duplicate, _) => format!("duplicate: {node} sent \"{state}\" for {alert} again"),
    }
}

fn table(report: &Report, out: &mut dyn Write) -> io::Result<()> {
    let faults = |counts: Counts| [counts.lost, counts.late, counts.untrue, counts.duplicate].map(|it| it.to_string());
    let delay = |seconds: Option<f64>| seconds.map_or_else(|| "-".to_owned(), |seconds| format!("{seconds:.1}s"));
    let row = |name: &str, it: &Notifications| {
        let [lost, late, untrue, duplicate] = faults(it.counts);
        let delays = [it.median_delay, it.worst_delay].map(delay);
        [name.to_owned(), it.arrived.to_string(), lost, late, untrue, duplicate].into_iter().chain(delays).collect()
    };

    let mut table = Table::default();
    table.open_row(&["", "arrived", "lost", "late", "false", "duplicate", "median delay", "worst delay"]);
    for (name, notifications) in [("firing", &report.firing), ("resolved", &report.resolved)] {
        let cells: Vec<String> = row(name, notifications);
        table.open_row(&cells.iter().map(String::as_str).collect::<Vec<_>>());
    }
    let [lost, late, untrue, _] = faults(report.silence);
    table.open_row(&["silence", "-", &lost, &late, &untrue]);

    let [firing, end] = [report.firing.deadline, report.resolved.deadline];
    writeln!(out, "{}\nThe deadlines were {firing}s for \"firing\" and {end}s for \"resolved\".", table.text())
}

fn conclusion(report: &Report, paint: Paint) -> String {
    let Counts { lost, late, untrue, duplicate } = report.total;
    let duplicates = match duplicate {
        0 => "no duplicate".to_owned(),
        1 => "1 duplicate".to_owned(),
        _ => format!("{duplicate} duplicates"),
    };

    match report.verdict {
        Outcome::Passed => paint.good(&format!("Passed: nothing was lost, late or false, with {duplicates}.")),
        Outcome::Failed => paint.bad(&format!("Failed: {lost} lost, {late} late, {untrue} false, and {duplicates}.")),
        Outcome::Unknown => {
            paint.warning("No verdict: the drill could not judge, so a fault above may not be the cluster's.")
        }
    }
}

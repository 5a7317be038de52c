//! `report`: asks the server who was notified of what, and prints it. `replay` prints the same tables.

use std::{io::Write, time::Duration};

use super::period::{PeriodArgs, bounds, moment};
use crate::{
    alert::label_set,
    carillonctl::{
        args::Output, context::Context, error::CtlError, parse, rehearsing::wording::length, server::QueryParam,
        table::Table, terminal::wrapped,
    },
    history::{
        merged::report::{Report, ReportOptions},
        shadow::{Comparison, Difference, Tally},
    },
};

/// The maximum number of rows in the report's table of counts by the `--by` labels, and in each of its lists, unless
/// `-o extended` is given.
const SUBJECTS_MAX: usize = 20;

#[derive(Debug, clap::Args)]
pub struct ReportArgs {
    #[command(flatten)]
    period: PeriodArgs,
    /// Count only receivers whose names match.
    #[arg(short, long, value_name = "REGEX")]
    receiver: Option<String>,
    /// Print the shift as text to hand over: the last 12 hours, or those of --since.
    #[arg(long, conflicts_with_all = ["csv", "until"])]
    shift: bool,
    /// Count heartbeats such as Watchdog, and drills, too. JSON and CSV do, unless --no-heartbeats is given.
    #[arg(long)]
    heartbeats: bool,
    /// Count only alerts that match, as in `alert query`.
    #[arg(value_name = "MATCHER")]
    matchers: Vec<String>,
}

/// Fetches the report from the server and prints it.
///
/// # Errors
/// A flag is invalid, or the server does not return a report.
pub async fn run(args: &ReportArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let period = &args.period;
    let options = args.period.options()?;
    let now = context.clock.now();
    let mut query = selection(args, &options, context)?;
    let server = context.server().await?;

    if args.shift {
        if let Some(text) = &period.since {
            let from = options.zone.wall_clock(moment("since", text, now, options.zone)?);
            query.push(("from", from.format("%Y-%m-%dT%H:%M:%S").to_string()));
        }
        query.push(("format", "shift".to_owned()));
        return Ok(write!(out, "{}", server.fetch_text("/report", &query).await?)?);
    }

    query.extend(bounds(period.since.as_ref(), period.until.as_ref(), now, options.zone)?);
    let text = server.fetch_text("/api/v2/carillon/report", &query).await?;
    let report = serde_json::from_str(&text)
        .map_err(|error| CtlError::Text(format!("the server's report cannot be read: {error}")))?;
    print(&report, period, context.globals.output, out)
}

/// Returns the query parameters that select the alerts and receivers of the report, and say how they are counted.
fn selection(args: &ReportArgs, options: &ReportOptions, context: &Context) -> Result<Vec<QueryParam>, CtlError> {
    let period = &args.period;
    let matchers = parse::selector(context.mode, &args.matchers)?;

    let mut query: Vec<QueryParam> = matchers.iter().map(|matcher| ("filter", matcher.to_string())).collect();
    query.extend(args.receiver.clone().map(|receiver| ("receiver", receiver)));
    query.extend([("by", options.by.clone()), ("night", period.night.clone()), ("tz", options.zone.name().to_owned())]);

    let is_for_programs = !args.shift && (period.csv || context.globals.output == Output::Json);
    let counts_heartbeats = args.heartbeats || (is_for_programs && !context.is_given("heartbeats"));
    query.push(("heartbeats", counts_heartbeats.to_string()));
    Ok(query)
}

pub(super) fn print_period(report: &Report, options: &ReportOptions, out: &mut dyn Write) -> Result<(), CtlError> {
    writeln!(
        out,
        "{} to {} ({}). Night is {}.",
        options.time(report.from),
        options.time(report.until),
        report.time_zone,
        report.night
    )?;

    for gap in &report.gaps {
        write!(out, "{}", wrapped(&format!("Incomplete: {gap}"), "    "))?;
    }
    Ok(())
}

fn print_shadow(
    shadow: &Comparison,
    options: &ReportOptions,
    form: Output,
    out: &mut dyn Write,
) -> Result<(), CtlError> {
    writeln!(out, "\nThis is a shadow of {}. It has sent nothing.\n{}", shadow.of, shadow.headline())?;
    let trouble = shadow.trouble.as_ref().map(|why| format!("Notifications are not being compared now: {why}."));
    for text in trouble.iter().chain(&shadow.remarks(options)).chain(&shadow.gaps) {
        write!(out, "{}", wrapped(text, "    "))?;
    }

    if shadow.compared && !shadow.receivers.is_empty() {
        let mut table = Table::default();
        table.open_row(&[&["Receiver"][..], &Tally::HEADS].concat());
        for tally in &shadow.receivers {
            let counts = tally.counts().map(|count| count.to_string());
            table.open_row(&Vec::from_iter([&tally.receiver].into_iter().chain(&counts).map(String::as_str)));
        }
        writeln!(out, "\n{}", table.text())?;
    }

    let shown = if form == Output::Extended { usize::MAX } else { SUBJECTS_MAX };
    for (title, list) in shadow.lists() {
        writeln!(out, "{title}:")?;
        for one in list.iter().take(shown) {
            print_difference(one, options, out)?;
        }
        if list.len() > shown {
            writeln!(out, "and {} more: -o extended has them", list.len() - shown)?;
        }
    }

    Ok(writeln!(out, "\nWhat Carillon would have sent:")?)
}

fn print_difference(one: &Difference, options: &ReportOptions, out: &mut dyn Write) -> Result<(), CtlError> {
    if let Some(unseen) = &one.unseen {
        return Ok(writeln!(out, "{unseen}\n    {}", one.text(options))?);
    }

    let labels = label_set(&parse::labels(&one.labels));
    Ok(writeln!(out, "{labels}\n    {}\n    carillonctl why {}", one.text(options), one.fingerprint)?)
}

pub(super) fn print(report: &Report, period: &PeriodArgs, form: Output, out: &mut dyn Write) -> Result<(), CtlError> {
    if period.csv {
        return Ok(write!(out, "{}", report.csv())?);
    }
    if form == Output::Json {
        return Ok(writeln!(out, "{}", serde_json::json!(report))?);
    }

    let options = period.options()?;
    print_period(report, &options, out)?;
    if let Some(shadow) = &report.shadow {
        print_shadow(shadow, &options, form, out)?;
    }
    if report.heartbeats_left_out > 0 {
        writeln!(out, "Heartbeats and drills are left out: {}. --heartbeats counts them.", report.heartbeats_left_out)?;
    }

    let shown = if form == Output::Extended { usize::MAX } else { SUBJECTS_MAX };
    for section in &report.untold.untold_sections {
        writeln!(out, "\n{}:\n- {}", section.heading(), section.texts(shown).join("\n- "))?;
    }
    if report.untold.untold_sections.is_empty() && !report.untold.untold_lines.is_empty() {
        writeln!(out, "\nNot delivered, held back or not known:\n- {}", report.untold.untold_lines.join("\n- "))?;
    }
    if report.receivers.is_empty() {
        writeln!(out, "\nNobody was notified.")?;
    } else {
        print_tables(report, &options, shown, out)?;
    }

    if !report.idle_receivers.is_empty() {
        let mut names = Vec::from_iter(report.idle_receivers.iter().take(shown).cloned());
        let more = report.idle_receivers.len() - names.len();
        names.extend((more > 0).then(|| format!("and {more} more: -o extended has all")));
        write!(out, "\n{}", wrapped(&format!("Receivers that got nothing: {}", names.join(", ")), "    "))?;
    }
    Ok(())
}

fn print_tables(report: &Report, options: &ReportOptions, shown: usize, out: &mut dyn Write) -> Result<(), CtlError> {
    let mut table = Table::default();
    add_receivers(&mut table, report);
    table.open_row(&[]);
    add_subjects(&mut table, report, shown);
    write!(out, "\n{}", table.text())?;
    if report.subjects.len() > shown {
        writeln!(out, "and {} more: -o extended has all", report.subjects.len() - shown)?;
    }

    print_never_delivered(report, shown, out)?;
    if let Some(from) = report.acknowledgements_from {
        writeln!(out, "Acknowledgements are kept since {}.", options.time(from))?;
    }
    Ok(())
}

fn add_receivers(table: &mut Table, report: &Report) {
    table.open_row(&[
        "Receiver",
        "Integration",
        "Firing",
        "At night",
        "Repeats",
        "Resolved",
        "Failed attempts",
        "Undelivered",
    ]);

    for row in &report.receivers {
        table.open_row(&[
            &row.receiver,
            &row.integration,
            &row.firing.to_string(),
            &row.at_night.to_string(),
            &row.repeats.to_string(),
            &row.resolved.to_string(),
            &row.failed_attempts.to_string(),
            &row.undelivered.to_string(),
        ]);
    }
}

fn add_subjects(table: &mut Table, report: &Report, shown: usize) {
    table.open_row(&[
        &report.by,
        "Receiver",
        "Firing",
        "At night",
        "Repeats",
        "Firings",
        "Under 10m",
        "Flapping",
        "To ack",
    ]);

    for row in report.subjects.iter().take(shown) {
        let flapping = if row.flapping > 0 { format!("{}x", row.most_firings) } else { "-".to_owned() };
        let wait = row
            .seconds_to_acknowledge
            .map_or_else(|| "-".to_owned(), |seconds| length(Duration::from_secs(seconds.unsigned_abs())));
        let value = row.value.as_deref().filter(|value| !value.is_empty()).unwrap_or("(none)");

        table.open_row(&[
            value,
            &row.receiver,
            &row.firing.to_string(),
            &row.at_night.to_string(),
            &row.repeats.to_string(),
            &row.firings.to_string(),
            &row.short_firings.to_string(),
            &flapping,
            &wait,
        ]);
    }
}

fn print_never_delivered(report: &Report, shown: usize, out: &mut dyn Write) -> Result<(), CtlError> {
    for row in report.subjects.iter().filter(|row| row.never_delivered > 0).take(shown) {
        let value = row.value.as_deref().unwrap_or_default();
        writeln!(
            out,
            "Firings of {}={value:?} never delivered to {}: {}",
            report.by, row.receiver, row.never_delivered
        )?;
    }

    if report.total.never_delivered > 0 {
        writeln!(out, "Firings never delivered in all: {}", report.total.never_delivered)?;
    }
    Ok(())
}

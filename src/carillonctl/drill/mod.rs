//! `cluster drill`: a failover test of a running cluster. It posts numbered alerts as Prometheus does, acts as their
//! webhook, and checks the notifications while the user kills nodes. It uses only API v2, so it works on Alertmanager
//! too.
//!
//! `safety` checks that a node's configuration routes the alerts only to the drill, and `script` decides what to post
//! when. `conduct` runs the main loop: it sends requests through `nodes`, and stores the responses and what the
//! `webhook` receives in the `record`. The `verdict` and the `report` are pure functions of that record. At the end,
//! `leftovers` silences the alerts whose notifications have not arrived.
//!
//! The *probe* is the first alert, which tests that notifications reach the webhook. A *visit* is the requests of one
//! step to one node.

mod conduct;
mod leftovers;
mod live;
mod nodes;
mod record;
mod report;
mod run;
mod safety;
mod script;
mod show;
mod signals;
#[cfg(test)]
mod tests;
mod verdict;
mod visit;
mod webhook;

use std::{
    io::Write,
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use tokio::net::TcpListener;

use self::{
    conduct::{Drill, Troubles},
    live::Live,
    nodes::DrillNodes,
    record::{Record, State, Timers},
    report::{Outcome, Report},
    run::Run,
    script::Script,
    show::length,
    visit::ALERTMANAGER,
};
use super::{
    args::{DrillArgs, DrillFailOn, Output},
    context::Context,
    error::CtlError,
    terminal::{self, Paint},
};
use crate::base::{
    host_port::{HostPort, hostname},
    random::Random,
    sockets::{self, Wildcard},
};

/// The exit status of a drill that could not judge the cluster, for whatever reason. Status 1 means that the cluster
/// failed the drill.
pub const NO_VERDICT: u8 = 2;

const DURATION_MIN: Duration = Duration::from_secs(5);
/// The maximum `--duration`. It is limited because each second of a drill leaves an entry in the nodes' notification
/// logs.
const DURATION_MAX: Duration = Duration::from_hours(12);
const MAX_DELAY_MIN: Duration = Duration::from_secs(1);
const MAX_DELAY_MAX: Duration = Duration::from_hours(1);
/// The shortest `group_interval` with which a cluster of Alertmanagers can be expected to pass a failover drill. It is
/// twice the 30 seconds that the third Alertmanager of a cluster waits by default before it sends.
const FAIR_GROUP_INTERVAL: Duration = Duration::from_mins(1);

/// Runs a drill and prints its report.
///
/// # Errors
/// The cluster failed the drill, which the report has said already, or the drill reached no verdict.
pub async fn run(args: &DrillArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    check_range("--duration", args.duration, DURATION_MIN, DURATION_MAX)?;
    check_range("--max-delay", args.max_delay, MAX_DELAY_MIN, MAX_DELAY_MAX)?;
    let urls = context.node_urls(&args.urls)?;
    let (listener, webhook) = listen(&args.listen).await?;

    let run = Run::new(script::last_number(args.duration), &context.clock, &Random::system());
    let mut record = Record::new(Timers::NONE, args.max_delay);
    let nodes = DrillNodes::new(urls, &mut record, &run, context).await?;
    let script = Script::new(args.duration);
    let mut drill =
        Drill { run: &run, record, nodes, script, webhook, live: Live::new(), troubles: Troubles::default() };

    drill.check_nodes().await?;
    announce(&run, &drill.record);
    let reason = drill.play(webhook::serve(listener)).await?;

    let servers = drill.nodes.answering(&drill.record);
    // Dropping the rest of the drill erases the status line.
    let record = { drill }.record;
    let now = run.now();
    leftovers::clean_up(&run, &record, servers).await;

    let report = Report::new(&run, &record, now, reason, args.fail_on == Some(DrillFailOn::Duplicate));
    print(&report, context.globals.output, out)?;

    match (report.verdict, report.reason) {
        (_, Some(reason)) => Err(CtlError::Text(format!("the drill could not judge: {reason}"))),
        (Outcome::Passed, None) => Ok(()),
        (_, None) => Err(CtlError::AlreadyPrinted),
    }
}

fn check_range(flag: &str, value: Duration, min: Duration, max: Duration) -> Result<(), CtlError> {
    if (min..=max).contains(&value) {
        return Ok(());
    }
    Err(CtlError::Text(format!("{flag} must be between {} and {}", length(min), length(max))))
}

/// Binds the webhook's listener to `text`, the value of `--listen`. Also returns the URL at which other machines can
/// probably reach it.
async fn listen(text: &str) -> Result<(TcpListener, String), CtlError> {
    let wrong = |why: &dyn std::fmt::Display| CtlError::Text(format!("--listen={text}: {why}"));
    let wanted: HostPort = text.parse().map_err(|error| wrong(&format!("{error}; write it as :9099 or HOST:9099")))?;
    if wanted.port == 0 {
        return Err(wrong(&"the port must be that of the nodes' webhook, and cannot be 0"));
    }

    let address = if wanted.host.is_empty() {
        SocketAddr::from((Ipv4Addr::UNSPECIFIED, wanted.port))
    } else {
        let mut found = tokio::net::lookup_host((&*wanted.host, wanted.port)).await.map_err(|error| wrong(&error))?;
        found.next().ok_or_else(|| wrong(&"the host has no address"))?
    };
    let listener = sockets::tcp(address, Wildcard::BothFamilies).map_err(|error| wrong(&error))?;

    let this_machine = || hostname().unwrap_or_else(|| "THIS-MACHINE".to_owned());
    let host = if address.ip().is_unspecified() { this_machine() } else { wanted.host };
    Ok((listener, format!("http://{}/", HostPort { host, port: wanted.port })))
}

fn announce(run: &Run, record: &Record) {
    let checked = record.nodes.iter().filter(|node| node.is_answering).count();
    let nodes = if checked == 1 { "the node".to_owned() } else { format!("all {checked} nodes") };

    terminal::print_to_stderr(&format!(
        "Drill {}: on {nodes}, its alerts reach only the receiver \"drill\". Waiting up to {} for a probe.",
        run.id,
        length(record.allowed(State::Firing))
    ));

    let alertmanagers = record.nodes.iter().filter(|node| node.program == ALERTMANAGER).count();
    if alertmanagers > 1 && record.timers.end < FAIR_GROUP_INTERVAL {
        terminal::warn(
            "a group_interval below 1m is unfair to Alertmanagers, which wait for each other, and may fail the drill \
             without any kill.",
        );
    }
}

fn print(report: &Report, form: Output, out: &mut dyn Write) -> Result<(), CtlError> {
    if form == Output::Json {
        serde_json::to_writer(&mut *out, report).map_err(std::io::Error::from)?;
        return Ok(writeln!(out)?);
    }

    // Without a single notification there is nothing to show but the reason.
    if report.firing.arrived > 0 {
        show::text(report, form == Output::Extended, Paint::of_output(), out)?;
    }
    Ok(())
}

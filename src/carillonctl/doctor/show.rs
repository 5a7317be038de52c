//! Prints what `cluster doctor` found: tables and advice, or JSON.

use std::{collections::BTreeSet, io::Write};

use serde_json::json;

use super::{ALERTMANAGER, Asked, CARILLON, Member, Node, examine::Problem};
use crate::carillonctl::{error::CtlError, table::Table, terminal::Paint};

pub(super) fn json(asked: &[Asked], problems: &[Problem], out: &mut dyn Write) -> Result<(), CtlError> {
    let nodes: Vec<_> = asked
        .iter()
        .map(|asked| match &asked.answer {
            Ok(node) => json!({ "url": asked.url, "node": node }),
            Err(error) => json!({ "url": asked.url, "error": error }),
        })
        .collect();
    Ok(writeln!(out, "{}", json!({ "nodes": nodes, "problems": problems }))?)
}

pub(super) fn text(
    asked: &[Asked],
    problems: &[Problem],
    details: bool,
    paint: Paint,
    out: &mut dyn Write,
) -> Result<(), CtlError> {
    write!(out, "{}", nodes(asked))?;
    let answers: Vec<&Node> = asked.iter().filter_map(|asked| asked.answer.as_ref().ok()).collect();
    if answers.iter().any(|node| node.members.len() > 1) {
        writeln!(out, "\nWhat each node (row) gets from the others:\n{}", reach(&answers).trim_end_matches('\n'))?;
        if details {
            write!(out, "\n{}", pairs(&answers))?;
        }
    }
    let (ours, theirs) = (running(CARILLON, &answers), running(ALERTMANAGER, &answers));
    if !ours.is_empty() && !theirs.is_empty() {
        writeln!(out, "\nCarillon: {}. Alertmanager: {}.", ours.join(", "), theirs.join(", "))?;
    }
    let unasked = unasked(&answers);
    if !unasked.is_empty() {
        writeln!(out, "\nNot asked: {}. Give their addresses to see their side.", unasked.join(", "))?;
    }
    if problems.is_empty() {
        return Ok(writeln!(out, "\n{}", paint.good("No problem found."))?);
    }
    writeln!(out, "\n{}", paint.bad(&format!("{} problem(s):", problems.len())))?;
    for Problem { what, advice } in problems {
        writeln!(out, "- {}.\n  {advice}", paint.strong(what))?;
    }
    Ok(())
}

fn nodes(asked: &[Asked]) -> String {
    let mut table = Table::default();
    table.row(["Node", "URL", "State", "Position", "Members", "Version", "Config"]);
    for Asked { url, answer } in asked {
        let Ok(node) = answer else {
            table.row(["?", url, "no answer", "", "", "", ""]);
            continue;
        };
        let position = node.members.iter().find(|member| member.is_self).and_then(|own| own.position);
        let version = match node.revision.strip_prefix("carillon-") {
            Some(own) => format!("{} (Carillon {own})", node.version),
            None => format!("{} (Alertmanager)", node.version),
        };
        let hash = node.config_hash.as_deref().unwrap_or("?");
        let (position, members) = (shown(position), node.members.len().to_string());
        table.row([&*node.name, url, &node.status, &position, &members, &version, hash]);
    }
    table.text()
}

fn shown(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// A row for each node that was asked, a column for each node that any of them knows.
fn reach(nodes: &[&Node]) -> String {
    let known: BTreeSet<&str> =
        nodes.iter().flat_map(|node| node.members.iter().map(|member| member.name.as_str())).collect();
    let mut table = Table::default();
    table.row(std::iter::once("").chain(known.iter().copied()));
    for node in nodes.iter().filter(|node| !node.name.is_empty()) {
        let cells = known.iter().map(|name| {
            let member = node.members.iter().find(|member| member.name == **name);
            member.map_or_else(|| "unknown".to_owned(), cell)
        });
        let cells: Vec<String> = std::iter::once(node.name.clone()).chain(cells).collect();
        table.row(cells.iter().map(String::as_str));
    }
    table.text()
}

fn cell(member: &Member) -> String {
    if member.is_self {
        return "itself".to_owned();
    }
    match (member.state.as_str(), member.udp, member.tcp) {
        ("down" | "suspect", ..) => member.state.clone(),
        (_, None, None) => "known".to_owned(),
        (_, udp, tcp) => {
            let way = |works: Option<bool>, name: &str| match works {
                Some(true) => name.to_owned(),
                Some(false) => format!("no-{name}"),
                None => format!("{name}-untried"),
            };
            format!("{} {}", way(udp, "udp"), way(tcp, "tcp"))
        }
    }
}

/// A row for each pair of nodes, with all that the first reports of the second.
fn pairs(nodes: &[&Node]) -> String {
    let mut table = Table::default();
    table.row([
        "From",
        "To",
        "Address",
        "State",
        "Clock offset",
        "Round trip",
        "Last exchange",
        "Unacknowledged",
        "Version",
    ]);
    for node in nodes {
        for member in node.members.iter().filter(|member| !member.is_self) {
            table.row([
                &*node.name,
                &member.name,
                &member.address,
                if member.state.is_empty() { "-" } else { &member.state },
                &shown(member.clock_offset_milliseconds.map(|ms| format!("{ms:+} ms"))),
                &shown(member.round_trip_seconds.map(|seconds| format!("{:.1} ms", seconds * 1000.0))),
                &shown(member.last_exchange_seconds.map(|seconds| format!("{seconds:.1} s"))),
                &shown(member.unacknowledged_deltas),
                if member.version.is_empty() { "-" } else { &member.version },
            ]);
        }
    }
    table.text()
}

/// The members that run this program, by their own answer or by that of a Carillon node.
fn running<'a>(program: &str, nodes: &[&'a Node]) -> Vec<&'a str> {
    let mut names = BTreeSet::new();
    for node in nodes {
        let runs = |member: &&Member| member.program == program || (member.is_self && node.program == program);
        names.extend(node.members.iter().filter(runs).map(|member| member.name.as_str()));
    }
    names.into_iter().collect()
}

fn unasked<'a>(nodes: &[&'a Node]) -> Vec<&'a str> {
    let all: BTreeSet<&str> =
        nodes.iter().flat_map(|node| node.members.iter().map(|member| member.name.as_str())).collect();
    all.into_iter().filter(|name| !nodes.iter().any(|node| node.name == *name)).collect()
}

//! Prints what `cluster doctor` found: tables and advice, or JSON.

use std::{collections::BTreeSet, io::Write};

use serde_json::json;

use super::{
    answers::{ALERTMANAGER, CARILLON, Member, Node, NodeResponse},
    coverage,
    examine::Problem,
    next_steps,
};
use crate::carillonctl::{
    error::CtlError,
    table::Table,
    terminal::{Paint, wrapped},
};

const SCOPE: &str = "This covers the nodes, their connections and their files. Only --receiver tries a delivery.";

pub(super) fn json(
    asked: &[NodeResponse],
    problems: &[Problem],
    safeguards: &[Problem],
    out: &mut dyn Write,
) -> Result<(), CtlError> {
    let nodes: Vec<_> = asked
        .iter()
        .map(|asked| match &asked.answer {
            Ok(node) => json!({ "url": asked.url, "node": node }),
            Err(error) => json!({ "url": asked.url, "error": error.to_string() }),
        })
        .collect();
    let found = json!({
        "nodes": nodes,
        "problems": problems,
        "warnings": coverage::warnings(asked),
        "remarks": coverage::remarks(asked),
        "missingSafeguards": safeguards,
        "replaceNext": next_steps::replace_next(asked),
    });
    Ok(writeln!(out, "{found}")?)
}

pub(super) fn text(
    asked: &[NodeResponse],
    problems: &[Problem],
    safeguards: &[Problem],
    details: bool,
    paint: Paint,
    out: &mut dyn Write,
) -> Result<(), CtlError> {
    let names = Names::of(asked);
    let replace_next = next_steps::replace_next(asked);
    let asked = &asked.iter().map(|asked| names.shortened(asked)).collect::<Vec<_>>();
    write!(out, "{}", nodes(asked))?;

    let answers: Vec<&Node> = asked.iter().filter_map(|asked| asked.answer.as_ref().ok()).collect();
    if answers.iter().any(|node| node.members.len() > 1) {
        writeln!(out, "\nWhat each node (row) gets from the others:\n{}", reach(&answers).trim_end_matches('\n'))?;
        if details {
            write!(out, "\n{}", pairs(&answers))?;
        }
    }

    let ours = running(CARILLON, &answers);
    let theirs = running(ALERTMANAGER, &answers);
    if !ours.is_empty() && !theirs.is_empty() {
        writeln!(out, "\nCarillon: {}. Alertmanager: {}.", ours.join(", "), theirs.join(", "))?;
    }

    if let Some(next) = replace_next {
        write!(out, "\n{}", wrapped(&names.shorten(&next.text(!problems.is_empty())), ""))?;
    }

    print_deliveries(&answers, out)?;

    // A URL that does not answer may belong to any of the members that were not asked.
    let unasked = unasked(&answers);
    if unasked.len() > asked.len() - answers.len() {
        let text = format!("Not asked: {}. Give their addresses to see their side.", unasked.join(", "));
        write!(out, "\n{}", wrapped(&text, ""))?;
    }

    if !safeguards.is_empty() {
        writeln!(out, "\nMissing safeguards:")?;
        print_list(safeguards, &names, paint, out)?;
    }

    let remarks = coverage::remarks(asked);
    for remark in &remarks {
        write!(out, "\n{}", wrapped(&format!("Remark: {remark}."), "  "))?;
    }

    let warnings = coverage::warnings(asked);
    for warning in &warnings {
        writeln!(out, "\n{}", paint.warning(wrapped(&format!("Warning: {warning}."), "  ").trim_end()))?;
    }

    if !problems.is_empty() {
        writeln!(out, "\n{}", paint.bad(&format!("{} problem(s):", problems.len())))?;
        return print_list(problems, &names, paint, out);
    }

    let verdict = if !warnings.is_empty() {
        "Apart from these warnings, nothing was found.".to_owned()
    } else if !remarks.is_empty() {
        "Apart from these remarks, nothing was found.".to_owned()
    } else if !unasked.is_empty() {
        "No problem found on the nodes that were asked.".to_owned()
    } else {
        paint.good("No problem found.")
    };
    Ok(writeln!(out, "\n{SCOPE}\n{verdict}")?)
}

/// Prints a line for each node whose test notifications were all delivered as configured.
fn print_deliveries(nodes: &[&Node], out: &mut dyn Write) -> Result<(), CtlError> {
    for node in nodes {
        let delivers = !node.deliveries.is_empty()
            && node.deliveries.iter().all(|each| each.error.is_none() && each.fault.is_none());
        if !delivers {
            continue;
        }

        let integrations: Vec<&str> = node.deliveries.iter().map(|each| each.integration.as_str()).collect();
        let name = if node.name.is_empty() { "The node" } else { &node.name };
        write!(out, "\n{}", wrapped(&format!("{name} delivers to {}.", integrations.join(", ")), ""))?;
    }
    Ok(())
}

fn print_list(problems: &[Problem], names: &Names<'_>, paint: Paint, out: &mut dyn Write) -> Result<(), CtlError> {
    for Problem { what, advice } in problems {
        let what = wrapped(&format!("- {}.", names.shorten(what)), "  ");
        write!(out, "{}\n  {}", paint.strong(what.trim_end()), wrapped(&names.shorten(advice), "  "))?;
    }
    Ok(())
}

/// Abbreviations for generated node names (ULIDs and UUIDs), as pairs of the full and the short name. The short name
/// keeps the end, because ULIDs begin with a timestamp and so begin alike.
struct Names<'a>(Vec<(&'a str, String)>);

impl<'a> Names<'a> {
    fn of(asked: &'a [NodeResponse]) -> Self {
        let nodes = asked.iter().filter_map(|asked| asked.answer.as_ref().ok());
        let names: BTreeSet<&str> = nodes.flat_map(|node| &node.members).map(|member| member.name.as_str()).collect();

        let is_ulid =
            |name: &str| name.len() == 26 && name.bytes().all(|c| c.is_ascii_digit() || c.is_ascii_uppercase());
        let generated = names.into_iter().filter(|name| is_ulid(name) || uuid::Uuid::try_parse(name).is_ok());
        Names(generated.map(|name| (name, format!("…{}", &name[name.len() - 8..]))).collect())
    }

    fn shorten(&self, text: &str) -> String {
        self.0.iter().fold(text.to_owned(), |text, (name, short)| text.replace(name, short))
    }

    fn shortened(&self, asked: &NodeResponse) -> NodeResponse {
        let mut answer = asked.answer.clone();
        if let Ok(node) = &mut answer {
            node.name = self.shorten(&node.name);
            for member in &mut node.members {
                member.name = self.shorten(&member.name);
            }
            for report in &mut node.reports {
                report.name = self.shorten(&report.name);
            }
        }
        NodeResponse { url: asked.url.clone(), answer }
    }
}

fn nodes(asked: &[NodeResponse]) -> String {
    let mut table = Table::default();
    table.row(["Node", "URL", "State", "Position", "Members", "Version", "Config"]);

    for NodeResponse { url, answer } in asked {
        let Ok(node) = answer else {
            table.row(["?", url, "no answer", "", "", "", ""]);
            continue;
        };

        let position = node.members.iter().find(|member| member.is_self).and_then(|own| own.position);
        let version = match node.revision.strip_prefix("carillon-") {
            Some(own) => format!("Carillon {}", own.split(['+', ' ']).next().unwrap_or(own)),
            None => format!("Alertmanager {}", node.version),
        };
        let hash =
            node.config_hash.as_deref().map_or("?", |hash| hash.get(hash.len().saturating_sub(6)..).unwrap_or(hash));

        let all = node.members.len();
        let up = node.members.iter().filter(|member| member.state != "down").count();
        let members = if up == all { all.to_string() } else { format!("{up} of {all}") };
        table.row([&*node.name, url, &node.status, &shown(position), &members, &version, hash]);
    }

    table.text()
}

fn shown(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Returns the connectivity table: a row for each queried node, and a column for each member that any of them knows.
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

/// Returns the table of `-o extended`: a row for each node and peer, with all that the node reports about the peer.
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

/// Returns the names of the cluster members that run `program` (`carillon` or `alertmanager`), as reported by the
/// member itself or by a Carillon node among `nodes`.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::carillonctl::doctor::answers::Delivery;

    fn printed(node: Node) -> String {
        let mut out = Vec::new();
        text(
            &[NodeResponse { url: "http://a".to_owned(), answer: Ok(node) }],
            &[],
            &[],
            false,
            Paint::of_output(),
            &mut out,
        )
        .unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn no_problem_is_found_only_if_all_was_checked_and_deliveries_work() {
        let good = || Node { name: "a".to_owned(), config_hash: Some("1".to_owned()), ..Node::default() };
        assert!(printed(good()).contains("No problem found."));

        let peer = Member { name: "b".to_owned(), ..Member::default() };
        let partly = Delivery { integration: "email[0]".to_owned(), error: None, fault: Some("refused".to_owned()) };
        for (node, said) in [
            (Node { config_hash: None, ..good() }, "The metrics of a cannot be read"),
            (Node { program: ALERTMANAGER, ..good() }, "a is an Alertmanager"),
            (Node { failing: vec!["email".to_owned()], ..good() }, "Notifications fail on a: email"),
            (Node { degraded: vec!["email".to_owned()], ..good() }, "as configured: email"),
            (Node { deliveries: vec![partly], ..good() }, "email[0] was not as configured: refused"),
            (Node { members: vec![peer], ..good() }, "on the nodes that were asked"),
        ] {
            let text = printed(node);
            assert!(
                text.contains(said) && !text.contains("No problem found.") && !text.contains("delivers to"),
                "{text}"
            );
        }
    }
}

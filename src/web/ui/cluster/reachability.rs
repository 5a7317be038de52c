//! Builds the reachability matrix, with a row for each node's report and a column for each peer. It has no side
//! effects.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use crate::{
    cluster::Program,
    web::{
        api::{ClusterStatus, ReachabilityReport, SeenPeer},
        ui::{
            html::{Html, Shown, count, html, tag},
            node_names::node_name,
        },
    },
};

/// The maximum number of troubleshooting hints for nodes that cannot reach each other. A broken network would otherwise
/// give one for every pair of nodes.
const ADVICE_MAX: usize = 6;

/// The table of which node reaches which, for `cluster.html`.
#[derive(Debug, Default)]
pub struct Matrix {
    /// The summary above the table.
    pub words: String,
    /// The names of the nodes in the columns. Empty if there is no table.
    pub columns: Vec<Html>,
    pub rows: Vec<Row>,
    pub advice: Vec<Html>,
    /// Whether some node does not know or does not fully reach another.
    pub has_faults: bool,
}

#[derive(Debug)]
pub struct Row {
    pub name: Html,
    /// Why it is not known which peers this row's node reaches. The text is shown instead of the row's cells.
    pub no_report: Option<String>,
    pub cells: Vec<Cell>,
}

#[derive(Debug)]
pub struct Cell {
    pub class: &'static str,
    pub content: Html,
}

/// One cell of the reachability matrix: what the row's node reports about the column's node.
#[derive(Clone, Copy)]
enum Pair<'o> {
    Itself,
    Known(&'o SeenPeer),
    /// The row's node does not have the column's node in its list of peers.
    Unknown,
}

impl Pair<'_> {
    fn is_faulty(self) -> bool {
        match self {
            Pair::Itself => false,
            Pair::Known(peer) => peer.state != "alive" || peer.udp == Some(false) || peer.tcp == Some(false),
            Pair::Unknown => true,
        }
    }

    fn cell(self, has_tls: bool) -> Cell {
        let dim = |class, words: &str| Cell { class, content: html!("<span class=\"dim\">{}</span>", words) };
        let peer = match self {
            Pair::Itself => return dim("self", "itself"),
            Pair::Unknown => return dim("meh", "does not know it"),
            Pair::Known(peer) => peer,
        };

        // The last measurement is stale for a node that is down.
        let is_up = peer.state != "down";
        let way = |works: Option<bool>, took: Option<Duration>, kind: &str| {
            let (class, icon, words) = match (works, took) {
                (Some(true), Some(took)) if is_up => ("good", "ok", round_trip(took)),
                (Some(true), None) if is_up => ("good", "ok", "answers".to_owned()),
                (None, _) if is_up => ("", "wait", "not tried yet".to_owned()),
                _ => ("crit", "fail", "no answer".to_owned()),
            };
            tag(class, icon, format!("{kind} {words}"))
        };

        let class = match (is_up, peer.udp, peer.tcp) {
            (false, ..) | (_, Some(false), Some(false)) => "bad",
            (_, Some(false), _) | (_, _, Some(false)) => "meh",
            _ => "",
        };
        let udp = if has_tls { Html::default() } else { way(peer.udp, peer.udp_took, "UDP") };
        Cell { class, content: html!("{}{}", udp, way(peer.tcp, peer.tcp_took, "TCP")) }
    }
}

/// Formats a round-trip time. Below 10 ms it has a decimal, because round trips in a data centre take less than 1 ms.
pub fn round_trip(took: Duration) -> String {
    let ms = took.as_secs_f64() * 1e3;
    if ms < 10.0 { format!("{ms:.1} ms") } else { format!("{ms:.0} ms") }
}

/// The peers that each node sees, by node name. The value is `None` if the node has not reported.
struct Reports<'o>(BTreeMap<&'o str, Option<&'o [SeenPeer]>>);

impl<'o> Reports<'o> {
    /// Indexes `all` reports by node. Nodes that are known only from other nodes' reports are included.
    fn of(all: &'o [ReachabilityReport]) -> Self {
        let mut reports: BTreeMap<&str, Option<&[SeenPeer]>> = BTreeMap::new();
        for peer in all.iter().flat_map(|report| report.sees.iter().flatten()) {
            reports.insert(&peer.name, None);
        }
        reports.extend(all.iter().map(|report| (report.node.as_str(), report.sees.as_deref())));
        Reports(reports)
    }

    fn pairs(&self) -> impl Iterator<Item = (&'o str, &'o str, Pair<'o>)> {
        let answered = self.0.iter().filter_map(|(from, sees)| Some((*from, (*sees)?)));
        answered.flat_map(|(from, sees)| self.0.keys().map(move |to| (from, *to, pair(from, sees, to))))
    }
}

fn pair<'o>(from: &str, sees: &'o [SeenPeer], to: &str) -> Pair<'o> {
    match sees.iter().find(|peer| peer.name == to) {
        _ if from == to => Pair::Itself,
        Some(peer) => Pair::Known(peer),
        None => Pair::Unknown,
    }
}

impl Matrix {
    /// Builds the table of which node reaches which. `all` has each node's report on its peers. With `only_faults`,
    /// healthy rows and columns are left out and only counted.
    pub fn of(all: &[ReachabilityReport], cluster: &ClusterStatus, only_faults: bool) -> Self {
        let reports = Reports::of(all);
        let mut rows = BTreeSet::new();
        let mut columns = BTreeSet::new();
        for (from, to, _) in reports.pairs().filter(|(_, _, pair)| !only_faults || pair.is_faulty()) {
            rows.insert(from);
            columns.insert(to);
        }

        let no_report = reports.0.iter().filter(|(_, sees)| sees.is_none()).map(|(name, _)| *name);
        rows.extend(no_report);
        if reports.0.len() < 2 {
            return Matrix::default();
        }

        let row = |name: &&str| {
            let sees = reports.0.get(name).copied().flatten();
            Row {
                name: row_name(name, cluster),
                no_report: sees.is_none().then(|| no_report_reason(name, cluster)),
                cells: sees.map_or_else(Vec::new, |sees| {
                    columns.iter().map(|to| pair(name, sees, to).cell(cluster.setup.has_tls)).collect()
                }),
            }
        };
        let mut rows: Vec<Row> = rows.iter().map(row).collect();
        if columns.is_empty() && rows.iter().all(|row| row.no_report.is_none()) {
            rows.clear();
        }

        Matrix {
            words: words(&reports, cluster, only_faults, columns.len()),
            columns: columns.iter().map(|name| node_name(cluster, name)).collect(),
            rows,
            advice: advice(&reports, cluster),
            has_faults: reports.pairs().any(|(_, _, pair)| pair.is_faulty()),
        }
    }
}

fn row_name(name: &str, cluster: &ClusterStatus) -> Html {
    if cluster.name.as_deref() == Some(name) {
        html!("{} <span class=\"dim\">this node</span>", node_name(cluster, name))
    } else {
        node_name(cluster, name)
    }
}

fn is_alertmanager(name: &str, cluster: &ClusterStatus) -> bool {
    cluster.members.iter().any(|member| member.name == name && member.program == Program::Alertmanager)
}

fn no_report_reason(name: &str, cluster: &ClusterStatus) -> String {
    match cluster.members.iter().find(|member| member.name == name).map(|member| member.state) {
        None => "not asked: this node does not know it".to_owned(),
        Some("down") => "no answer: it is unreachable".to_owned(),
        Some(_) if is_alertmanager(name, cluster) => "not asked: Alertmanager does not report this".to_owned(),
        Some(_) => "no answer: it is slow, or its version does not know the question".to_owned(),
    }
}

fn words(reports: &Reports<'_>, cluster: &ClusterStatus, only_faults: bool, shown: usize) -> String {
    let no_report = reports.0.iter().filter(|(name, sees)| sees.is_none() && !is_alertmanager(name, cluster)).count();
    let is_healthy = reports.0.values().all(Option::is_some)
        && reports.pairs().all(|(_, _, pair)| match pair {
            Pair::Itself => true,
            Pair::Known(peer) => peer.state == "alive" && peer.udp == Some(true) && peer.tcp == Some(true),
            Pair::Unknown => false,
        });

    let mut words = match (no_report, is_healthy) {
        (0, true) if !cluster.memberless.is_empty() => "The live nodes reach each other, by UDP and by TCP.".to_owned(),
        (0, true) => "Every node reaches every other, by UDP and by TCP.".to_owned(),
        (0, false) => "Each row is that node's own report.".to_owned(),
        (n, _) => format!("Each row is that node's own report; {} not answer.", count(n, "node did", "nodes did")),
    };

    if only_faults && shown < reports.0.len() {
        let healthy = reports.0.len() - shown;
        words +=
            &format!(" {} reached by everybody who answered, and left out.", count(healthy, "node is", "nodes are"));
    }
    words
}

fn advice(reports: &Reports<'_>, cluster: &ClusterStatus) -> Vec<Html> {
    let address = |name: &str| {
        let member = cluster.members.iter().find(|member| member.name == name);
        member.map_or_else(|| Html::of(Shown(name)), |member| Html::of(Shown(&member.address)))
    };
    let is_seen_here = |name: &str| {
        cluster.members.iter().any(|member| member.name == name && (member.is_self || member.state == "alive"))
    };

    let mut all = Vec::new();
    for (from, to, pair) in reports.pairs() {
        let Pair::Known(peer) = pair else { continue };
        let a = node_name(cluster, from);
        let b = node_name(cluster, to);

        if peer.state == "down" {
            // A node that is down for all is already in the page's headline.
            if is_seen_here(to) && is_seen_here(from) && cluster.name.as_deref() != Some(from) {
                all.push(html!(
                    "<b>{} cannot reach {}</b>, which is alive as seen from here. Check the network from {} to {}.",
                    a,
                    b,
                    address(from),
                    address(to)
                ));
            }
        } else if peer.tcp == Some(false) {
            all.push(html!(
                "<b>TCP from {} to {} is not answered.</b> Alerts and large changes cannot travel this way. Check the \
                 firewall for TCP from {} to {}.",
                a,
                b,
                address(from),
                address(to)
            ));
        } else if peer.udp == Some(false) {
            all.push(html!(
                "<b>UDP from {} to {} is not answered.</b> While TCP works, only speed suffers. Check the \
                 firewall for UDP from {} to {}.",
                a,
                b,
                address(from),
                address(to)
            ));
        }
    }

    if all.len() > ADVICE_MAX {
        let rest = all.len() - ADVICE_MAX;
        all.truncate(ADVICE_MAX);
        all.push(html!("The same or worse holds for {}.", count(rest, "more pair", "more pairs")));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::api::MemberStatus;

    fn member(name: &str, state: &'static str) -> MemberStatus {
        MemberStatus {
            program: Program::Carillon,
            name: name.into(),
            address: format!("10.0.0.{}:9094", name.len()),
            version: String::new(),
            state,
            is_self: name == "a",
            position: None,
            last_exchange: None,
            round_trip: None,
            clock_offset: None,
            unacknowledged: 0,
            udp: Some(true),
            tcp: Some(true),
        }
    }

    fn cluster(members: &[(&str, &'static str)]) -> ClusterStatus {
        let members = members.iter().map(|(name, state)| member(name, state)).collect();
        ClusterStatus { name: Some("a".into()), settled: true, members, ..ClusterStatus::default() }
    }

    fn peer(name: &str, state: &'static str, udp: Option<bool>, tcp: Option<bool>) -> SeenPeer {
        SeenPeer { name: name.into(), state, udp, tcp, udp_took: None, tcp_took: None, is_unlisted: false }
    }

    fn healthy(name: &str) -> SeenPeer {
        peer(name, "alive", Some(true), Some(true))
    }

    fn report(node: &str, sees: Option<Vec<SeenPeer>>) -> ReachabilityReport {
        ReachabilityReport { node: node.into(), sees, ..ReachabilityReport::default() }
    }

    /// The rows as text, without tags.
    fn text(matrix: &Matrix) -> Vec<String> {
        let plain = |html: &Html| {
            let markup = html.to_string();
            let parts = markup.split('<').map(|part| part.rsplit('>').next().unwrap_or_default());
            parts.filter(|part| !part.trim().is_empty()).collect::<Vec<_>>().join(", ")
        };

        let head = format!("| {}", matrix.columns.iter().map(plain).collect::<Vec<_>>().join(" | "));
        let row = |row: &Row| {
            let cells = row.cells.iter().map(|cell| format!("{}:{}", cell.class, plain(&cell.content)));
            let cells: Vec<String> = row.no_report.clone().into_iter().chain(cells).collect();
            format!("{} | {}", plain(&row.name), cells.join(" | "))
        };
        std::iter::once(head).chain(matrix.rows.iter().map(row)).collect()
    }

    #[test]
    fn three_healthy_nodes_give_nine_cells_and_no_advice() {
        let nodes = ["a", "b", "c"];
        let all: Vec<ReachabilityReport> = nodes
            .map(|node| report(node, Some(nodes.iter().filter(|to| **to != node).map(|to| healthy(to)).collect())))
            .into();

        let matrix = Matrix::of(&all, &cluster(&nodes.map(|node| (node, "alive"))), false);
        assert_eq!(
            text(&matrix),
            [
                "| a | b | c",
                "a, this node | self:itself | :UDP answers, TCP answers | :UDP answers, TCP answers",
                "b | :UDP answers, TCP answers | self:itself | :UDP answers, TCP answers",
                "c | :UDP answers, TCP answers | :UDP answers, TCP answers | self:itself"
            ]
        );
        assert_eq!(matrix.words, "Every node reaches every other, by UDP and by TCP.");
        assert!(matrix.advice.is_empty() && !matrix.has_faults);
    }

    #[test]
    fn round_trips_are_shown_only_for_live_nodes() {
        let ms = |ms| Some(Duration::from_micros(ms));
        let near = SeenPeer { udp_took: ms(417), tcp_took: ms(12_600), ..healthy("b") };
        let gone = SeenPeer { udp_took: ms(417), tcp_took: ms(417), ..peer("c", "down", Some(true), Some(true)) };
        let all = [report("a", Some(vec![near, gone])), report("b", None), report("c", None)];

        let matrix = Matrix::of(&all, &cluster(&[("a", "alive"), ("b", "alive"), ("c", "down")]), false);
        assert_eq!(
            text(&matrix)[1],
            "a, this node | self:itself | :UDP 0.4 ms, TCP 13 ms | bad:UDP no answer, TCP no answer"
        );
    }

    #[test]
    fn a_node_without_a_report_has_a_row_with_the_reason() {
        let all = [
            report("a", Some(vec![peer("b", "alive", Some(true), None), peer("c", "down", Some(true), Some(true))])),
            report("b", None),
            report("c", None),
        ];

        let matrix = Matrix::of(&all, &cluster(&[("a", "alive"), ("b", "alive"), ("c", "down")]), false);
        assert_eq!(
            text(&matrix),
            [
                "| a | b | c",
                "a, this node | self:itself | :UDP answers, TCP not tried yet | bad:UDP no answer, TCP no answer",
                "b | no answer: it is slow, or its version does not know the question",
                "c | no answer: it is unreachable"
            ]
        );
        assert_eq!(matrix.words, "Each row is that node's own report; 2 nodes did not answer.");
    }

    #[test]
    fn a_fault_between_two_others_is_seen_and_named_with_its_direction() {
        let all = [
            report("a", Some(vec![healthy("bb"), healthy("ccc")])),
            report("bb", Some(vec![healthy("a"), peer("ccc", "alive", Some(false), Some(true))])),
            report("ccc", Some(vec![healthy("a"), peer("bb", "down", None, None), healthy("<d>")])),
        ];

        let matrix = Matrix::of(&all, &cluster(&[("a", "alive"), ("bb", "alive"), ("ccc", "alive")]), false);
        assert_eq!(
            text(&matrix),
            [
                "| &lt;d&gt; | a | bb | ccc",
                "&lt;d&gt; | not asked: this node does not know it",
                "a, this node | meh:does not know it | self:itself | :UDP answers, TCP answers | :UDP answers, TCP answers",
                "bb | meh:does not know it | :UDP answers, TCP answers | self:itself | meh:UDP no answer, TCP answers",
                "ccc | :UDP answers, TCP answers | :UDP answers, TCP answers | bad:UDP no answer, TCP no answer | self:itself"
            ]
        );

        let texts: Vec<String> = matrix.advice.iter().map(Html::to_string).collect();
        let advice: Vec<&str> = texts.iter().map(|text| text.split("</b>").next().unwrap()).collect();
        assert_eq!(
            advice,
            [
                "<b>UDP from <bdi>bb</bdi> to <bdi>ccc</bdi> is not answered.",
                "<b><bdi>ccc</bdi> cannot reach <bdi>bb</bdi>"
            ]
        );
        assert!(matrix.has_faults);
        assert!(texts[0].ends_with("from 10.0.0.2:9094 to 10.0.0.3:9094."));
    }

    #[test]
    fn of_many_nodes_only_faults_are_shown_and_the_others_counted() {
        let names: Vec<String> = (0..9).map(|n| format!("n{n}")).collect();
        let report_of = |from: usize, broken: bool| {
            let peer = |to: usize| match (from, to) {
                (3, 5) if broken => peer(&names[to], "alive", Some(false), Some(true)),
                _ => healthy(&names[to]),
            };
            report(&names[from], Some((0..9).filter(|to| *to != from).map(peer).collect()))
        };

        let all: Vec<ReachabilityReport> = (0..9).map(|from| report_of(from, true)).collect();
        let matrix = Matrix::of(&all, &ClusterStatus::default(), true);
        assert_eq!(text(&matrix), ["| n5", "n3 | meh:UDP no answer, TCP answers"]);
        assert!(matrix.words.ends_with("8 nodes are reached by everybody who answered, and left out."));

        let all: Vec<ReachabilityReport> = (0..9).map(|from| report_of(from, false)).collect();
        let matrix = Matrix::of(&all, &ClusterStatus::default(), true);
        assert_eq!((matrix.rows.len(), matrix.columns.len(), matrix.advice.len()), (0, 0, 0));
    }

    #[test]
    fn advice_is_limited_when_all_pairs_fail() {
        let all: Vec<ReachabilityReport> = ["a", "b", "c", "d"]
            .map(|from| {
                let others = ["a", "b", "c", "d"].into_iter().filter(|to| *to != from);
                report(from, Some(others.map(|to| peer(to, "alive", Some(false), Some(true))).collect()))
            })
            .into();

        let matrix = Matrix::of(&all, &ClusterStatus::default(), false);
        assert_eq!(matrix.advice.len(), ADVICE_MAX + 1);
        assert_eq!(matrix.advice[ADVICE_MAX].to_string(), "The same or worse holds for 6 more pairs.");
    }
}

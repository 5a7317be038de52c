//! Finds the problems of a cluster in the answers of its nodes, each with advice. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::answers::{ALERTMANAGER, Delivery, Failure, Member, Node, NodeResponse};
use crate::config::secret_files;

/// The largest tolerated clock offset between two nodes, in milliseconds. A larger one makes times in logs and
/// notifications misleading.
const CLOCK_OFFSET_MS_MAX: i64 = 1000;
/// The longest tolerated time since two nodes last exchanged state, in seconds. They normally do so every few seconds.
const EXCHANGE_S_MAX: f64 = 60.0;
/// How many replicated changes, such as new silences, a peer may leave unacknowledged before `cluster doctor` reports
/// it as too slow. A few are always in flight.
const UNACKNOWLEDGED_MAX: u64 = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(in crate::carillonctl) struct Problem {
    pub what: String,
    pub advice: String,
}

/// Returns the problems of a cluster, in the order in which they should be solved. `asked` has each node's response to
/// `cluster doctor`.
pub(in crate::carillonctl) fn problems(asked: &[NodeResponse]) -> Vec<Problem> {
    let mut found = Problems::default();
    found.unreachable(asked);

    let nodes: Vec<(&str, &Node)> =
        asked.iter().filter_map(|asked| Some((asked.url.as_str(), asked.answer.as_ref().ok()?))).collect();
    found.states(&nodes, asked.len() > 1);
    found.lone_nodes(&nodes);
    found.unknown_members(&nodes);
    found.addresses(&nodes);

    for (_, node) in &nodes {
        for member in node.members.iter().filter(|member| !member.is_self) {
            found.connection(node, member, &nodes);
        }
    }
    found.unlisted_peers(&nodes);
    found.clocks(&nodes);
    found.order(&nodes);

    // Alertmanagers and Carillon nodes are compared separately, since a mixed cluster is normal during a migration.
    let (alertmanagers, others): (Vec<_>, Vec<_>) =
        nodes.iter().copied().partition(|(_, node)| node.program == ALERTMANAGER);
    found.versions(&alertmanagers);
    found.versions(&others);
    found.configurations(&nodes);

    found.0
}

#[derive(Default)]
struct Problems(Vec<Problem>);

impl Problems {
    fn add(&mut self, what: impl Into<String>, advice: impl Into<String>) {
        let problem = Problem { what: what.into(), advice: advice.into() };
        if !self.0.contains(&problem) {
            self.0.push(problem);
        }
    }

    fn unreachable(&mut self, asked: &[NodeResponse]) {
        for NodeResponse { url, answer } in asked {
            match answer {
                Ok(_) => {}
                Err(Failure::NeedsLogin(_)) => self.add(
                    format!("{url} refuses the request: it needs a login"),
                    "Give one in the URL, or with --http.config.file.",
                ),
                Err(Failure::Other(why)) => self.add(
                    format!("{url} does not answer: {}", why.lines().next().unwrap_or_default()),
                    "Check whether the process runs, and whether this is its --web.listen-address and prefix.",
                ),
            }
        }
    }

    fn states(&mut self, nodes: &[(&str, &Node)], needs_cluster: bool) {
        let mut by_name: BTreeMap<&str, &str> = BTreeMap::new();
        for (url, node) in nodes {
            self.status(url, node, needs_cluster);
            self.health(url, node);
            self.deliveries(url, node);

            if node.name.is_empty() {
                continue;
            }
            if let Some(first) = by_name.insert(&node.name, url)
                && first != *url
            {
                self.add(
                    format!("{first} and {url} are one node, {}", node.name),
                    "Give each node's own URL, not that of a load balancer.",
                );
            }
        }
    }

    fn status(&mut self, url: &str, node: &Node, needs_cluster: bool) {
        match node.status.as_str() {
            "ready" => {}
            "disabled" if !needs_cluster => {}
            "disabled" => self.add(
                format!("{url} runs without a cluster"),
                "Start it with --cluster.listen-address and a --cluster.peer for each other node.",
            ),
            other => self.add(
                format!("{} is {other}: it does not notify yet", node.name),
                "Wait a minute. If it stays so, it cannot reach its peers: see the connections below.",
            ),
        }
    }

    fn health(&mut self, url: &str, node: &Node) {
        if node.store_degraded {
            self.add(
                format!("{} cannot write to its disk: what it holds would not survive a restart", named(url, node)),
                "Check whether the disk of --storage.path is full or read-only; the log has the reason.",
            );
        }

        if node.turns_alerts_away {
            self.add(
                format!("alerts are being turned away by {}: their sender may not post", named(url, node)),
                "Let the sender post to the node directly, or give it a login from send_only_users.",
            );
        }

        for warning in secret_files::warnings(&node.unusable_files) {
            self.add(
                format!("on {}, {warning}", named(url, node)),
                "What needs the file fails on this node. Check its path, its mount and its permissions.",
            );
        }

        for part in &node.ignored_parts {
            self.add(
                format!("{} ignores a part of its configuration: {part}", named(url, node)),
                "Notifications may be missing. Fix the files until carillonctl check-config --strict passes, and reload.",
            );
        }

        if node.reload_failed {
            self.add(
                format!(
                    "the last reload failed on {}: it runs an older file, and may not start again",
                    named(url, node)
                ),
                "Its log has the reason, as has carillonctl check-config. Fix the file, and reload.",
            );
        }
    }

    fn deliveries(&mut self, url: &str, node: &Node) {
        for Delivery { integration, error, .. } in &node.deliveries {
            let Some(error) = error else { continue };
            if integration.is_empty() {
                self.add(
                    format!("{} could not test the receiver: {error}", named(url, node)),
                    "A test needs a login, or the server's flag --web.enable-receiver-test.",
                );
            } else {
                self.add(
                    format!("{} cannot deliver to {integration}: {error}", named(url, node)),
                    "Check the secret files and the network of this node. It sends when the nodes before it fail.",
                );
            }
        }
    }

    /// Reports each node that has no live peer, although its `--cluster.peer` names some that it does not know as down.
    fn lone_nodes(&mut self, nodes: &[(&str, &Node)]) {
        for (_, node) in nodes {
            let is_alone = node.members.iter().all(|member| member.is_self || member.state == "down");
            if is_alone && !node.unreached_peers.is_empty() {
                self.add(
                    format!("{} reaches none of its peers: {}", node.name, node.unreached_peers.join(", ")),
                    "Check that they run, that their names resolve, and that no firewall or network policy closes \
                     their cluster port for TCP or UDP. All nodes need the same --cluster.secret-file, --cluster.label \
                     and --cluster.tls-config. Take a node that was removed for good out of --cluster.peer.",
                );
            }
        }
    }

    /// Reports each member that some node knows and another does not.
    fn unknown_members(&mut self, nodes: &[(&str, &Node)]) {
        let clustered = || nodes.iter().filter(|(_, node)| !node.name.is_empty());
        let members = clustered().flat_map(|(_, node)| &node.members);
        let all: BTreeMap<&str, &str> = members.map(|member| (&*member.name, &*member.address)).collect();
        let has_alertmanager = clustered().any(|(_, node)| node.program == ALERTMANAGER);
        let secret_advice =
            if has_alertmanager { " Alertmanager cannot join nodes that have a --cluster.secret-file." } else { "" };

        for (_, node) in clustered() {
            for (name, address) in
                all.iter().filter(|(name, _)| !node.members.iter().any(|member| member.name == **name))
            {
                self.add(
                    format!("{} does not know {name}", node.name),
                    format!(
                        "Check that no firewall closes the port at {address} for TCP or UDP, that a --cluster.peer of \
                         {} leads there, and that both have the same --cluster.secret-file, --cluster.label and \
                         --cluster.tls-config.{secret_advice}",
                        node.name
                    ),
                );
            }
        }
    }

    fn addresses(&mut self, nodes: &[(&str, &Node)]) {
        let mut names: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for member in nodes.iter().flat_map(|(_, node)| &node.members).filter(|member| member.state == "alive") {
            names.entry(&member.address).or_default().insert(&member.name);
        }

        for (address, names) in names.iter().filter(|(_, names)| names.len() > 1) {
            self.add(
                format!("several nodes advertise {address}: {}", list(names)),
                "Give each a --cluster.advertise-address at which the others reach it.",
            );
        }
    }

    /// Reports problems of the connection from `node` to `member`, as `node` sees it.
    fn connection(&mut self, node: &Node, member: &Member, nodes: &[(&str, &Node)]) {
        let from = &node.name;
        let to = &member.name;
        let at = &member.address;
        let answers = nodes.iter().any(|(_, other)| other.name == *to);

        if member.state == "down" || member.state == "suspect" {
            let advice = if answers {
                format!(
                    "{to} is up, since it answers here. The network between {from} and {at} is broken, or {to} is stuck."
                )
            } else {
                format!(
                    "Start {to} again. If it was removed for good, take it out of DNS, or out of --cluster.peer with a \
                     restart of each node. It is then forgotten after a minute."
                )
            };
            return self.add(format!("{from} sees {to} as {}", member.state), advice);
        }

        match (member.udp, member.tcp) {
            (Some(false), Some(false)) => self.add(
                format!("{from} and {to} cannot reach each other, neither by UDP nor by TCP"),
                format!("Allow UDP and TCP between {from} and {at}. Until then both may send the same notifications."),
            ),
            (Some(false), _) => self.add(
                format!("{from} gets no UDP packets from {to}"),
                format!(
                    "Allow UDP from {to} to the cluster port of {from}. Until then changes take a second longer, by TCP."
                ),
            ),
            (_, Some(false)) => self.add(
                format!("{from} cannot connect to {to} by TCP"),
                format!("Allow TCP from {from} to {at}. Until then the two share no alerts, and notifications may come twice."),
            ),
            _ => {}
        }

        // With Alertmanagers, state is exchanged with only one of them each minute.
        if let Some(seconds) = member.last_exchange_seconds
            && seconds > EXCHANGE_S_MAX
            && member.program != ALERTMANAGER
        {
            self.add(
                format!("{from} and {to} have not compared states for {seconds:.0} s"),
                "Their TCP connections do not finish: check the logs and the load of both.",
            );
        }

        if let Some(lag) = member.unacknowledged_deltas
            && lag > UNACKNOWLEDGED_MAX
        {
            self.add(
                format!("{to} lags behind {from} by {lag} changes"),
                format!("Check whether {to} has enough CPU, and whether its disk and network are fast enough."),
            );
        }
    }

    /// Reports each peer from which some member withholds its alerts. That member need not be among `nodes`.
    fn unlisted_peers(&mut self, nodes: &[(&str, &Node)]) {
        let mut withholding: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for report in nodes.iter().flat_map(|(_, node)| &node.reports) {
            for peer in report.sees.iter().flatten().filter(|peer| peer.unlisted) {
                withholding.entry(&peer.name).or_default().insert(&report.name);
            }
        }

        for (peer, members) in withholding {
            let members = list(&members);
            self.add(
                format!("{peer} gets no alerts from {members}, whose --cluster.peer does not lead to it"),
                format!(
                    "A node with logins and without a cluster secret shares alerts only with the peers that it names. \
                     Add {peer} to the --cluster.peer of {members} and restart, or wait until DNS lists it, or give \
                     all nodes a --cluster.secret-file."
                ),
            );
        }
    }

    /// Reports clocks that differ, once for each pair of nodes.
    fn clocks(&mut self, nodes: &[(&str, &Node)]) {
        let mut reported = BTreeSet::new();
        for (_, node) in nodes {
            for member in &node.members {
                let Some(offset) = member.clock_offset_milliseconds.filter(|ms| ms.abs() > CLOCK_OFFSET_MS_MAX) else {
                    continue;
                };

                let low = node.name.as_str().min(&member.name);
                let high = node.name.as_str().max(&member.name);
                if reported.insert((low.to_owned(), high.to_owned())) {
                    let seconds = offset.unsigned_abs() / 1000;
                    let ahead = if offset > 0 { &member.name } else { &node.name };
                    let behind = if offset > 0 { &node.name } else { &member.name };
                    self.add(
                        format!("the clock of {ahead} is {seconds} s ahead of that of {behind}"),
                        "Set both by NTP. With three nodes or more, the log of the one with the wrong clock says so.",
                    );
                }
            }
        }
    }

    /// Reports if the nodes disagree about their positions, which are the order in which they notify.
    fn order(&mut self, nodes: &[(&str, &Node)]) {
        let mut views: BTreeMap<Vec<&str>, Vec<&str>> = BTreeMap::new();
        for (_, node) in nodes.iter().filter(|(_, node)| node.members.iter().any(|member| member.position.is_some())) {
            let mut order: Vec<(u64, &str)> =
                node.members.iter().filter_map(|member| Some((member.position?, member.name.as_str()))).collect();
            order.sort_unstable();
            views.entry(order.into_iter().map(|(_, name)| name).collect()).or_default().push(&node.name);
        }

        if views.len() > 1 {
            let views: Vec<String> =
                views.iter().map(|(order, who)| format!("{}: {}", who.join(" and "), order.join(", "))).collect();
            self.add(
                format!("the nodes do not agree who notifies first ({})", views.join("; ")),
                "The order follows from the members that each node sees: solve the problems above first.",
            );
        }
    }

    fn versions(&mut self, nodes: &[(&str, &Node)]) {
        let mut versions: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
        for (url, node) in nodes {
            let own = format!("{} {}", node.version, node.revision);
            versions.entry(own.trim().to_owned()).or_default().insert(named(url, node));
        }

        if versions.len() > 1 {
            let versions: Vec<String> =
                versions.iter().map(|(version, who)| format!("{version}: {}", list(who))).collect();
            self.add(
                format!("the nodes run different versions ({})", versions.join("; ")),
                "This works during an upgrade. Bring all nodes to one version afterwards.",
            );
        }
    }

    fn configurations(&mut self, nodes: &[(&str, &Node)]) {
        let mut hashes: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (url, node) in nodes {
            if let Some(hash) = &node.config_hash {
                hashes.entry(hash).or_default().insert(named(url, node));
            }
        }

        if hashes.len() > 1 {
            let has_alertmanager = nodes.iter().any(|(_, node)| node.program == ALERTMANAGER);
            let has_carillon = nodes.iter().any(|(_, node)| node.program != ALERTMANAGER);
            if has_alertmanager && has_carillon {
                self.add(
                    "Carillon and Alertmanager share a cluster but not their file, which can swallow real notifications",
                    "Each node skips what another has notified, even if that went to a test URL. For a trial, stop \
                     the Carillon node and start it with --shadow.of instead.",
                );
            }

            let groups: Vec<String> = hashes.values().map(list).collect();
            self.add(
                format!("the nodes have different configurations ({})", groups.join(" / ")),
                "Give all nodes the same file and reload. If more than comments, spacing or values from the environment differ (Cluster in the web UI tells), each node notifies only the alerts that are posted to it.",
            );
        }
    }
}

pub(super) fn named<'a>(url: &'a str, node: &'a Node) -> &'a str {
    if node.name.is_empty() { url } else { &node.name }
}

pub(super) fn list(names: &BTreeSet<&str>) -> String {
    names.iter().copied().collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::carillonctl::error::ServerError;

    fn member(name: &str, is_self: bool, position: u64) -> Member {
        Member {
            name: name.to_owned(),
            address: format!("{name}:9094"),
            state: "alive".to_owned(),
            is_self,
            position: Some(position),
            udp: (!is_self).then_some(true),
            tcp: (!is_self).then_some(true),
            ..Member::default()
        }
    }

    /// Returns the responses of three healthy nodes.
    fn cluster() -> Vec<NodeResponse> {
        let names = ["a", "b", "c"];
        names
            .iter()
            .map(|own| {
                let members =
                    names.iter().zip(0..).map(|(name, position)| member(name, name == own, position)).collect();
                let node = Node {
                    name: (*own).to_owned(),
                    status: "ready".to_owned(),
                    version: "1".to_owned(),
                    config_hash: Some("17".to_owned()),
                    members,
                    ..Node::default()
                };
                NodeResponse { url: format!("http://{own}"), answer: Ok(node) }
            })
            .collect()
    }

    fn problems_after(change: impl FnOnce(&mut Vec<NodeResponse>)) -> Vec<String> {
        let mut asked = cluster();
        change(&mut asked);
        problems(&asked).into_iter().map(|problem| problem.what).collect()
    }

    fn node(asked: &mut [NodeResponse], index: usize) -> &mut Node {
        asked[index].answer.as_mut().unwrap()
    }

    #[test]
    fn a_healthy_cluster_has_no_problems() {
        assert_eq!(problems_after(|_| {}), Vec::<String>::new());
    }

    #[test]
    fn a_node_without_a_cluster_is_a_problem_only_beside_others() {
        let alone = |url: &str| {
            let node = Node { status: "disabled".to_owned(), ..Node::default() };
            NodeResponse { url: url.to_owned(), answer: Ok(node) }
        };

        assert_eq!(problems(&[alone("a")]), []);
        assert_eq!(problems(&[alone("a"), alone("b")])[0].what, "a runs without a cluster");
    }

    #[test]
    fn an_alertmanager_among_the_nodes_is_no_problem() {
        let found = problems_after(|asked| {
            let alertmanager = node(asked, 2);
            alertmanager.program = ALERTMANAGER;
            alertmanager.version = "0.33.1".to_owned();

            let member = &mut node(asked, 0).members[2];
            member.program = ALERTMANAGER.to_owned();
            member.last_exchange_seconds = Some(110.0);
        });
        assert_eq!(found, Vec::<String>::new());
    }

    #[test]
    fn each_fault_is_named() {
        assert_eq!(
            problems_after(|asked| node(asked, 0).members[1].address = "a:9094".to_owned()),
            ["several nodes advertise a:9094: a, b"]
        );
        assert_eq!(
            problems_after(|asked| asked[1].answer = Err(Failure::Other("refused\nmore".to_owned()))),
            ["http://b does not answer: refused"]
        );
        assert_eq!(
            problems_after(|asked| node(asked, 0).members[1].udp = Some(false)),
            ["a gets no UDP packets from b"]
        );
        assert_eq!(
            problems_after(|asked| node(asked, 0).members[1].tcp = Some(false)),
            ["a cannot connect to b by TCP"]
        );

        assert_eq!(
            problems_after(|asked| {
                node(asked, 0).members[1].clock_offset_milliseconds = Some(5000);
                node(asked, 1).members[0].clock_offset_milliseconds = Some(-5000);
            }),
            ["the clock of b is 5 s ahead of that of a"]
        );

        assert_eq!(
            problems_after(|asked| node(asked, 2).config_hash = Some("18".to_owned())),
            ["the nodes have different configurations (a, b / c)"]
        );
        assert_eq!(
            problems_after(|asked| node(asked, 2).version = "2".to_owned()),
            ["the nodes run different versions (1: a, b; 2: c)"]
        );

        assert_eq!(
            problems_after(|asked| node(asked, 0).members[2].unacknowledged_deltas = Some(5000)),
            ["c lags behind a by 5000 changes"]
        );
        assert_eq!(
            problems_after(|asked| node(asked, 0).store_degraded = true),
            ["a cannot write to its disk: what it holds would not survive a restart"]
        );
        assert_eq!(
            problems_after(|asked| node(asked, 0).status = "settling".to_owned()),
            ["a is settling: it does not notify yet"]
        );

        assert_eq!(
            problems_after(|asked| {
                let again = node(asked, 0).clone();
                asked.push(NodeResponse { url: "http://lb".to_owned(), answer: Ok(again) });
            }),
            ["http://a and http://lb are one node, a"]
        );
    }

    #[test]
    fn only_the_http_statuses_401_and_403_are_reported_as_needing_a_login() {
        let after_status = |status| {
            let body = ": the upstream answered 401".to_owned();
            let error = ServerError::Refused { what: "no".to_owned(), asked: String::new(), status, body };
            problems_after(|asked| asked[1].answer = Err(error.into()))
        };

        for status in [401, 403] {
            assert_eq!(after_status(status), ["http://b refuses the request: it needs a login"]);
        }
        assert_eq!(after_status(502), ["http://b does not answer: no"]);
    }

    #[test]
    fn an_unknown_member_changes_the_order_too() {
        let found = problems_after(|asked| {
            let members = &mut node(asked, 0).members;
            members.remove(1);
            members[1].position = Some(1);
        });
        assert_eq!(
            found,
            ["a does not know b", "the nodes do not agree who notifies first (b and c: a, b, c; a: a, c)"]
        );
    }

    #[test]
    fn unreached_peers_are_a_problem_only_for_a_node_that_has_no_other() {
        let mut asked = cluster();
        node(&mut asked, 0).unreached_peers = vec!["10.0.0.4:9094".to_owned(), "e".to_owned()];
        assert_eq!(problems(&asked), []);

        node(&mut asked, 0).members.truncate(1);
        let found = problems(&asked[..1]);
        assert_eq!(Vec::from_iter(found.iter().map(|it| &*it.what)), ["a reaches none of its peers: 10.0.0.4:9094, e"]);
        assert!(found[0].advice.contains("firewall"), "{found:?}");

        node(&mut asked, 0).unreached_peers.clear();
        assert_eq!(problems(&asked[..1]), []);
        assert!(problems(&asked)[0].advice.contains("no firewall closes the port at b:9094"));
    }

    #[test]
    fn a_restart_is_advised_only_for_a_down_node_that_does_not_answer() {
        let mut asked = cluster();
        node(&mut asked, 0).members[1].state = "down".to_owned();

        let advice = |asked: &[NodeResponse]| problems(asked)[0].advice.clone();
        assert!(advice(&asked).starts_with("b is up"), "{}", advice(&asked));

        asked.remove(1);
        assert!(advice(&asked).starts_with("Start b again"), "{}", advice(&asked));
    }
}

//! What is left to do on the way to a guarded cluster: the Alertmanager to replace next, and the missing safeguards.
//! Neither changes the exit status of `cluster doctor`.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::{
    answers::{ALERTMANAGER, CARILLON, Node, NodeResponse},
    examine::{Problem, list, named},
};
use crate::{
    carillonctl::{
        configuration::{heartbeats::is_heartbeat_route, loading},
        context::Context,
    },
    config::Config,
    pipeline::on_call::has_fallback,
};

/// The member that a migration should replace next.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NextNode {
    name: String,
    /// The member's cluster address.
    address: String,
    /// The member's URL, if it was asked.
    url: Option<String>,
    /// Whether the member is known to run Alertmanager. Another Alertmanager does not tell.
    is_certain: bool,
}

impl NextNode {
    pub fn text(&self, has_problems: bool) -> String {
        let NextNode { name, address, url, is_certain } = self;
        let place = url.as_ref().unwrap_or(address);
        let doubt = if *is_certain { "" } else { ", if it still runs Alertmanager" };
        let first = if has_problems { " Solve the problems below first." } else { "" };
        format!("Replace next: {name} ({place}){doubt}.{first}")
    }
}

/// Returns the Alertmanager that is last in the order of notifying, which is that of the names. The first one sends
/// most, and a request that its stop cuts off is sent again.
pub(super) fn replace_next(asked: &[NodeResponse]) -> Option<NextNode> {
    let nodes: Vec<(&str, &Node)> = answers(asked).collect();
    let members = nodes.iter().flat_map(|(_, node)| &node.members).filter(|member| member.state != "down");

    let mut programs: BTreeMap<&str, &str> = BTreeMap::new();
    programs.extend(members.clone().filter(|it| !it.program.is_empty()).map(|it| (&*it.name, &*it.program)));
    programs.extend(nodes.iter().map(|(_, node)| (&*node.name, node.program)));

    let next = members.filter(|it| programs.get(&*it.name) != Some(&CARILLON)).max_by_key(|it| &it.name)?;
    Some(NextNode {
        name: next.name.clone(),
        address: next.address.clone(),
        url: nodes.iter().find(|(_, node)| node.name == next.name).map(|(url, _)| (*url).to_owned()),
        is_certain: programs.get(&*next.name) == Some(&ALERTMANAGER),
    })
}

/// Returns the safeguards that the Carillon nodes among `asked` are seen to lack.
pub(super) fn missing_safeguards(asked: &[NodeResponse], context: &Context) -> Vec<Problem> {
    let ours = || answers(asked).filter(|(_, node)| node.program == CARILLON);
    let those = |lack: fn(&Node) -> bool| -> BTreeSet<&str> {
        ours().filter(|(_, node)| lack(node)).map(|(url, node)| named(url, node)).collect()
    };

    // One configuration is enough, because a difference between them is reported as a problem.
    let loaded = ours().find_map(|(_, node)| loading::of_status(node.config.as_ref()?, context).ok());
    let mut missing = loaded.map(|loaded| missing_routes(&loaded.config)).unwrap_or_default();

    let unencrypted = those(|node| node.is_encrypted == Some(false));
    if !unencrypted.is_empty() {
        let when = if replace_next(asked).is_some() { "When no Alertmanager is left, set" } else { "Set" };
        missing.push(Problem {
            what: format!("no cluster secret is demanded by {}", list(&unencrypted)),
            advice: format!(
                "{when} --cluster.secret-file, in the end without none: \"Encryption\" in docs/cluster.md."
            ),
        });
    }

    let open = those(|node| node.needs_no_login);
    if !open.is_empty() {
        missing.push(Problem {
            what: format!("no login was demanded by {}", list(&open)),
            advice: "Unless a proxy or the network guards the port, add logins: docs/access.md.".to_owned(),
        });
    }
    missing
}

fn missing_routes(config: &Config) -> Vec<Problem> {
    let lack = |what: &str, effect: &str| Problem {
        what: what.to_owned(),
        advice: format!("Without one, nobody is told when {effect}: docs/operate.md."),
    };

    let mut missing = Vec::new();
    if !has_fallback(config) {
        missing.push(lack("no receiver has a fallback", "a receiver cannot deliver an alert"));
    }

    let has_integration = |name: &str| config.receiver(name).is_some_and(|it| !it.integrations.is_empty());
    let routes = config.route.all_routes();
    if !routes.iter().any(|route| has_integration(&route.receiver) && is_heartbeat_route(config, route)) {
        missing.push(lack("no route is seen to send a heartbeat", "Prometheus or all nodes fail"));
    }
    missing
}

fn answers(asked: &[NodeResponse]) -> impl Iterator<Item = (&str, &Node)> {
    asked.iter().filter_map(|asked| Some((asked.url.as_str(), asked.answer.as_ref().ok()?)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::carillonctl::{doctor::answers::Member, testing};

    /// Returns the response of the node `name`, which gives each of `members` a name and a program.
    fn asked(name: &str, program: &'static str, members: &[(&str, &str)]) -> NodeResponse {
        let member = |(name, program): &(&str, &str)| Member {
            name: (*name).to_owned(),
            address: format!("{name}:9094"),
            program: (*program).to_owned(),
            ..Member::default()
        };
        let members = members.iter().map(member).collect();
        let node = Node { name: name.to_owned(), program, members, ..Node::default() };
        NodeResponse { url: format!("http://{name}"), answer: Ok(node) }
    }

    #[test]
    fn the_last_alertmanager_in_the_order_is_replaced_next() {
        let next = |asked: &[NodeResponse]| replace_next(asked).map(|next| next.text(false)).unwrap_or_default();
        let theirs = |name| asked(name, ALERTMANAGER, &[("b", ""), ("c", ""), ("a", "")]);
        let ours = |others| asked("c", CARILLON, &[("a", others), ("b", others), ("c", CARILLON)]);

        assert_eq!(next(&["a", "c", "b"].map(theirs)), "Replace next: c (http://c).");
        assert_eq!(next(&[theirs("a")]), "Replace next: c (c:9094), if it still runs Alertmanager.");
        assert_eq!(next(&[theirs("a"), ours(ALERTMANAGER)]), "Replace next: b (b:9094).");
        assert_eq!(next(&[ours(CARILLON)]), "");
    }

    fn missing(config: &str, node: Node) -> Vec<String> {
        let config = serde_json::from_value(json!({ "original": config })).unwrap();
        let node = Node { name: "a".to_owned(), program: CARILLON, config: Some(config), ..node };
        let asked = [NodeResponse { url: String::new(), answer: Ok(node) }];
        missing_safeguards(&asked, &testing::context()).into_iter().map(|missing| missing.what).collect()
    }

    #[test]
    fn only_safeguards_that_are_seen_to_be_missing_are_listed() {
        let open = Node { is_encrypted: Some(false), needs_no_login: true, ..Node::default() };
        let without_integrations = "
route:
  receiver: pager
  routes: [{matchers: [alertname=NotificationUndelivered], receiver: empty}, {matchers: [alertname=Watchdog], receiver: empty}]
receivers: [{name: pager, webhook_configs: [{url: 'http://127.0.0.1/'}]}, {name: empty}]";
        assert_eq!(
            missing(without_integrations, open),
            [
                "no receiver has a fallback",
                "no route is seen to send a heartbeat",
                "no cluster secret is demanded by a",
                "no login was demanded by a"
            ]
        );

        let guarded = Node { is_encrypted: Some(true), ..Node::default() };
        assert_eq!(missing(&testing::example("fallback.yml"), guarded), [""; 0]);
        assert_eq!(missing("a file that only a later release can read", Node::default()), [""; 0]);
    }
}

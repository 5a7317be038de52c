//! `cluster doctor`: shows how the nodes of a cluster see each other, and the problems that follow from it.
//!
//! This file requests the status, the metrics and the reachability of each node, and with `--receiver` a test
//! notification. `examine` finds the problems without any I/O, and `show` prints them. An Alertmanager can be asked
//! too, but reports only names and addresses of its peers.

mod answers;
mod coverage;
mod examine;
mod next_steps;
mod show;

use std::{collections::BTreeMap, io::Write, time::Duration};

use futures_util::future::join_all;
use serde::Deserialize;
use serde_json::json;

use self::answers::{ALERTMANAGER, CARILLON, Delivery, Failure, Member, Node, NodeResponse, Report};
use super::{
    args::{DoctorArgs, Output},
    context::Context,
    error::CtlError,
    model::{Status, TestAttempt},
    nodes,
    server::Server,
    terminal::Paint,
};
use crate::{base::clock::Clock, web::access};

/// How long one of several nodes may take for a request after that for its status. It may have to ask its peers.
const LATER_ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// Queries all nodes, and prints their view of the cluster and the problems found.
///
/// # Errors
/// No URL is given, or problems were found (and printed).
pub async fn run(args: &DoctorArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let urls = context.node_urls(&args.urls)?;
    let servers = urls.iter().map(|url| Server::at(url, &context.globals)).collect::<Result<Vec<_>, _>>()?;
    let asked = ask_all(&servers, args.receiver.as_deref(), context).await;
    let problems = examine::problems(&asked);
    let safeguards = next_steps::missing_safeguards(&asked, context);

    match context.globals.output {
        Output::Json => show::json(&asked, &problems, &safeguards, out)?,
        form => show::text(&asked, &problems, &safeguards, form == Output::Extended, Paint::of_output(), out)?,
    }
    if problems.is_empty() { Ok(()) } else { Err(CtlError::AlreadyPrinted) }
}

/// Asks all nodes at once. Of several nodes, one that hangs is given up after a few seconds.
async fn ask_all(servers: &[Server], receiver: Option<&str>, context: &Context) -> Vec<NodeResponse> {
    if let [server] = servers {
        return vec![ask(server, status(server).await, receiver, context.globals.timeout).await];
    }

    let patience = nodes::patience(&context.globals);
    let asks = servers.iter().map(|server| async move {
        let status = tokio::time::timeout(patience, status(server)).await.unwrap_or_else(|_| {
            Err(Failure::Other(format!("it was given up after {patience:?}. Name it alone to wait longer")))
        });
        ask(server, status, receiver, LATER_ANSWER_LIMIT).await
    });
    join_all(asks).await
}

async fn status(server: &Server) -> Result<Status, Failure> {
    Ok(server.status().await?.value)
}

/// Asks a node that has told its `status` for the rest. `limit` applies to each request but the test notifications.
async fn ask(
    server: &Server,
    status: Result<Status, Failure>,
    receiver: Option<&str>,
    limit: Duration,
) -> NodeResponse {
    let url = server.shown().to_owned();
    let mut answer = match status {
        Ok(status) => Ok(node(&status, server.within(limit).metrics().await.unwrap_or_default())),
        Err(failure) => Err(failure),
    };

    if let (Ok(node), Some(receiver)) = (&mut answer, receiver) {
        node.deliveries = deliver(server, receiver, &node.name).await;
    }
    // This comes last, because a frozen peer lets it use up a short --timeout.
    if let Ok(node) = &mut answer
        && node.program == CARILLON
    {
        node.needs_no_login = !server.may_have_login();
        node.reports = reports(&server.within(limit)).await.unwrap_or_default();
    }
    NodeResponse { url, answer }
}

async fn reports(server: &Server) -> Option<Vec<Report>> {
    #[derive(Deserialize)]
    struct Reachability {
        nodes: Vec<Report>,
    }

    let text = server.fetch_text("/api/v2/carillon/reachability", &[]).await.ok()?;
    serde_json::from_str::<Reachability>(&text).ok().map(|answer| answer.nodes)
}

/// Has the node behind `server` send a test notification to `receiver`, and then resolve it. Returns the result for
/// each integration.
async fn deliver(server: &Server, receiver: &str, node: &str) -> Vec<Delivery> {
    let node = if node.is_empty() { server.shown() } else { node };
    let test = async |resolved: bool| {
        let summary = format!("Test of the receiver {receiver:?} from the node {node}: nothing is wrong");
        let body = json!({ "labels": { "node": node }, "annotations": { "summary": summary }, "resolved": resolved });
        server.test_receiver(receiver, &body).await.map(|report| report.value.attempts)
    };
    let not_run = |why: &str| vec![Delivery { integration: String::new(), error: Some(why.to_owned()), fault: None }];

    let attempts = match test(false).await {
        Ok(attempts) if attempts.is_empty() => return not_run("the receiver has no integration"),
        Ok(attempts) => attempts,
        Err(error) => return not_run(error.to_string().lines().next().unwrap_or_default()),
    };
    let was_sent = attempts.iter().any(|attempt| attempt.outcome == "sent");
    let mut deliveries = BTreeMap::new();
    note_errors(attempts, &mut deliveries);

    if was_sent {
        match test(true).await {
            Ok(attempts) => note_errors(attempts, &mut deliveries),
            Err(error) => return not_run(&format!("the test was sent, but not resolved: {error}")),
        }
    }

    deliveries.into_values().collect()
}

/// Copies the outcome of each integration's last attempt at a test notification into `deliveries`: its error, or how
/// the message was degraded. An error that is already in `deliveries` is kept.
fn note_errors(attempts: Vec<TestAttempt>, deliveries: &mut BTreeMap<String, Delivery>) {
    let last: BTreeMap<_, _> =
        attempts.into_iter().map(|each| (format!("{}[{}]", each.integration, each.index), each)).collect();

    for (integration, attempt) in last {
        let known = deliveries.entry(integration.clone()).or_insert(Delivery { integration, error: None, fault: None });
        if attempt.outcome == "failed" {
            known.error.get_or_insert(attempt.message);
        } else if attempt.outcome == "sent" && !attempt.message.is_empty() {
            known.fault.get_or_insert(attempt.message);
        }
    }
}

fn node(status: &Status, metrics: BTreeMap<String, String>) -> Node {
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Cluster {
        name: String,
        status: String,
        peers: Vec<Member>,
        members: Vec<Member>,
        encrypted: Option<bool>,
        unreached_peers: Vec<String>,
    }

    let cluster: Cluster = serde_json::from_str(status.cluster.get()).unwrap_or_default();
    let mut members = if cluster.members.is_empty() { cluster.peers } else { cluster.members };
    for member in &mut members {
        member.is_self |= member.name == cluster.name;
    }

    Node {
        name: cluster.name,
        program: if status.version.is_carillon() { CARILLON } else { ALERTMANAGER },
        status: cluster.status,
        version: status.version.version.clone(),
        revision: status.version.revision.clone(),
        config_hash: metrics.get("alertmanager_config_hash").map(String::as_str).map(whole),
        config: Some(status.config.clone()),
        is_encrypted: cluster.encrypted,
        needs_no_login: false,
        store_degraded: metrics.get("alertmanager_store_degraded").is_some_and(|value| value == "1"),
        turns_alerts_away: metrics
            .get("alertmanager_alert_posts_forbidden_timestamp_seconds")
            .is_some_and(|at| is_recent(at)),
        has_unauthorized_post: metrics
            .get("alertmanager_alert_posts_unauthorized_timestamp_seconds")
            .is_some_and(|at| is_recent(at)),
        reload_failed: metrics.get("alertmanager_config_last_reload_successful").is_some_and(|value| value == "0"),
        ignored_parts: status.config.ignored_parts.clone(),
        unusable_files: status.config.unusable_files.clone(),
        failing: above_zero(&metrics, "alertmanager_notification_failing_seconds"),
        degraded: above_zero(&metrics, "alertmanager_notifications_degraded_total"),
        deliveries: Vec::new(),
        members,
        unreached_peers: cluster.unreached_peers,
        reports: Vec::new(),
    }
}

/// Whether a post of alerts that was refused at the Unix time `at` is still worth reporting.
fn is_recent(at: &str) -> bool {
    at.parse().is_ok_and(|at| access::turns_alerts_away(at, Clock::system().now().timestamp()))
}

/// Returns the label sets, in braces, of the series of the metric `name` whose value is above 0.
fn above_zero(metrics: &BTreeMap<String, String>, name: &str) -> Vec<String> {
    let series = metrics.iter().filter(|(_, value)| value.parse().is_ok_and(|value: f64| value > 0.0));
    series.filter_map(|(series, _)| series.strip_prefix(name)).map(str::to_owned).collect()
}

/// Formats `number`, which Go may have written with an exponent, as a plain integer.
fn whole(number: &str) -> String {
    number.parse::<f64>().map_or_else(|_| number.to_owned(), |number| format!("{number:.0}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_post_is_reported_only_while_it_is_recent() {
        let ago = |seconds: i64| (Clock::system().now().timestamp() - seconds).to_string();

        assert!(is_recent(&ago(10)));
        assert!(!is_recent(&ago(700)));
        assert!(!is_recent("0"), "no post was refused");
    }
}

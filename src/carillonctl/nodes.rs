//! Uses several addresses in `--alertmanager.url`, so that a command outlives a node.
//!
//! Alerts go to all nodes, since posting one twice does no harm. Any other command gets one node, which is chosen
//! before the command sends anything. A change that was not answered may have been made, so it goes to no other node.

use std::{pin::pin, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};

use super::{args::Globals, error::CtlError, server::Server, terminal::print_to_stderr};

/// How long a node may keep a command waiting that another node can serve.
const PATIENCE: Duration = Duration::from_secs(3);

/// The result of a request to one node. It is `None` while the node has not answered.
type Outcome<T> = Option<Result<T, CtlError>>;

/// Returns a client for the first node that is ready. If none is, it takes one that is still catching up with its
/// peers, and warns.
///
/// # Errors
/// An address is invalid, or no node answers.
pub async fn first_ready(globals: &Globals) -> Result<Server, CtlError> {
    let servers = globals.urls.iter().map(|url| Server::at(url, globals)).collect::<Result<Vec<_>, _>>()?;
    let asks = servers.iter().map(|server| async move {
        let cluster = server.status().await?.value.cluster().unwrap_or_default();
        Ok::<_, CtlError>((server, cluster.status != "settling"))
    });

    let is_decided = |outcomes: &[Outcome<(&Server, bool)>]| {
        let is_passed_over = |outcome: &&Outcome<_>| matches!(outcome, Some(Err(_) | Ok((_, false))));
        outcomes.iter().find(|outcome| !is_passed_over(outcome)).is_some_and(Option::is_some)
    };
    let outcomes = collect(asks, patience(globals), is_decided).await;

    let answers = outcomes.iter().flatten().flatten();
    let Some(&(server, is_ready)) = answers.min_by_key(|(_, is_ready)| !is_ready) else {
        return Err(all_failed(&outcomes));
    };
    if !is_ready {
        print_to_stderr(&format!("Warning: no node is ready. {} may lack alerts and silences.", server.shown()));
    }
    Ok(server.clone())
}

/// Posts `alerts` to all nodes at once, and names on standard error those that have not accepted them.
///
/// # Errors
/// No node accepts the alerts.
pub async fn post_alerts(globals: &Globals, alerts: &serde_json::Value) -> Result<(), CtlError> {
    let posts = globals.urls.iter().map(|url| async move {
        let server = Server::at(url, globals)?;
        server.post_alerts(alerts).await?;
        Ok::<_, CtlError>(server)
    });
    let outcomes = collect(posts, patience(globals), |_| false).await;
    let Some(accepting) = outcomes.iter().flatten().flatten().next() else { return Err(all_failed(&outcomes)) };

    for (url, outcome) in globals.urls.iter().zip(&outcomes) {
        match outcome {
            Some(Ok(_)) => {}
            Some(Err(error)) => print_to_stderr(&format!("Warning: a node has not taken the alert: {error}")),
            None => {
                print_to_stderr(&format!("Warning: {} has not answered in time.", Server::at(url, globals)?.shown()))
            }
        }
    }

    if globals.version_check {
        accepting.clone().for_hints().compare_versions().await;
    }
    Ok(())
}

/// Leaves at least half of a short `--timeout` for the command itself.
pub fn patience(globals: &Globals) -> Duration {
    PATIENCE.min(globals.timeout / 2)
}

/// Runs `requests` at once, and returns their outcomes in the same order. It returns before all have ended if
/// `is_decided` says so, or if `patience` is over and one has succeeded.
async fn collect<T>(
    requests: impl Iterator<Item = impl Future<Output = Result<T, CtlError>>>,
    patience: Duration,
    is_decided: impl Fn(&[Outcome<T>]) -> bool,
) -> Vec<Outcome<T>> {
    let mut running: FuturesUnordered<_> =
        requests.enumerate().map(|(index, request)| async move { (index, request.await) }).collect();
    let mut outcomes: Vec<Outcome<T>> = std::iter::repeat_with(|| None).take(running.len()).collect();
    let mut patience_over = pin!(tokio::time::sleep(patience));

    while !is_decided(&outcomes) {
        let has_success = outcomes.iter().flatten().any(Result::is_ok);
        tokio::select! {
            biased;
            ended = running.next() => {
                let Some((index, result)) = ended else { break };
                outcomes[index] = Some(result);
            }
            () = &mut patience_over, if has_success => break,
        }
    }
    outcomes
}

fn all_failed<T>(outcomes: &[Outcome<T>]) -> CtlError {
    let errors = outcomes.iter().flatten().filter_map(|result| result.as_ref().err());
    CtlError::AllNodes(errors.map(ToString::to_string).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::clock::Clock;

    /// Collects requests that each take some seconds, and then succeed or fail. Returns the results, and the seconds
    /// that it took.
    async fn collected(requests: &[(u64, bool)]) -> (Vec<Option<bool>>, u64) {
        let clock = Clock::system();
        let began = clock.monotonic();
        let requests = requests.iter().map(|&(seconds, succeeds)| async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            if succeeds { Ok(()) } else { Err(CtlError::NoUrl) }
        });

        let outcomes = collect(requests, PATIENCE, |_| false).await;
        let results = outcomes.iter().map(|outcome| outcome.as_ref().map(Result::is_ok));
        (results.collect(), (clock.monotonic() - began).as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_node_is_given_up_only_if_another_has_succeeded() {
        assert_eq!(collected(&[(1, true), (0, false)]).await, (vec![Some(true), Some(false)], 1));
        assert_eq!(collected(&[(30, false), (0, true)]).await, (vec![None, Some(true)], 3));
        assert_eq!(collected(&[(0, false), (9, true), (30, true)]).await, (vec![Some(false), Some(true), None], 9));
        assert_eq!(collected(&[(30, false), (0, false)]).await, (vec![Some(false); 2], 30));
    }
}

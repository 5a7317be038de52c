//! The readiness and discovery settings on the Cluster page, for diagnosing a node that finds no peers. It has no side
//! effects.

use crate::{
    base::clock::Time,
    web::{
        api::{ClusterSetup, ClusterStatus},
        ui::{
            html::{Html, Shown, bdi, count, html, join, tag},
            shared::waits::settles_by,
            times::LocalTime,
        },
    },
};

/// The maximum number of peer host names that are listed.
const NAMES_MAX: usize = 20;

/// Returns the rows of the section "Ready?", each as name and text.
pub fn readiness(
    cluster: &ClusterStatus,
    time: &LocalTime,
    started_at: Time,
    store_is_degraded: bool,
) -> Vec<(&'static str, Html)> {
    let mut facts = vec![("this node", state(cluster, time, started_at))];
    if let Some(name) = &cluster.name {
        let setup = &cluster.setup;
        facts.extend([
            ("name", bdi(name)),
            ("cluster id", identity(setup)),
            ("discovery", discovery(setup)),
            ("rejected packets", rejected_packets(setup)),
        ]);
    }

    facts.push(("up since", html!("{}, {}", time.clock(started_at), time.ago(started_at))));
    let disk = if store_is_degraded {
        html!("{} silences are in effect, but would not survive a restart", tag("crit", "fail", "refuses writes"))
    } else {
        tag("good", "ok", "no write is failing")
    };
    facts.push(("disk", disk));
    facts
}

fn state(cluster: &ClusterStatus, time: &LocalTime, started_at: Time) -> Html {
    let ready = tag("good", "ok", "ready");
    match (&cluster.name, cluster.settled) {
        (None, _) => ready,
        (Some(_), true) => html!("{} it no longer waits for the state of other nodes", ready),
        (Some(_), false) => html!(
            "{} state has not been exchanged with every node in reach; nothing is sent until then{}",
            tag("warn", "wait", "not ready"),
            settles_by(cluster, time, started_at)
        ),
    }
}

/// Describes the settings that two nodes must share to form one cluster: the label and the encryption.
fn identity(setup: &ClusterSetup) -> Html {
    let label = if setup.label.is_empty() {
        html!("no label")
    } else {
        html!("label <span class=\"m\"><bdi>{}</bdi></span>", Shown(&setup.label))
    };

    let protection = match (setup.has_secret, setup.has_tls) {
        (true, true) => html!("packets are encrypted with a secret, and go by TLS"),
        (true, false) => html!("packets are encrypted with a secret"),
        (false, true) => html!("packets go by TLS"),
        (false, false) => {
            html!(
                "packets are not encrypted: keep the port away from others, or use <code>--cluster.secret-file</code>"
            )
        }
    };
    html!("{}; {}", label, protection)
}

fn discovery(setup: &ClusterSetup) -> Html {
    if setup.peers == 0 {
        return html!("no peer is configured: others have to name this node");
    }

    let mut parts: Vec<Html> = Vec::new();
    for name in setup.names.iter().take(NAMES_MAX) {
        let host = html!("<span class=\"m\"><bdi>{}</bdi></span>", Shown(&name.host));
        let addresses = count(name.addresses, "address", "addresses");
        parts.push(match (name.is_failing, name.addresses) {
            (false, 0) => html!("{}: {}", host, tag("warn", "warn", "has no address")),
            (false, _) => html!("{}: {}", host, addresses),
            (true, 0) => html!("{}: {}", host, tag("crit", "fail", "does not resolve")),
            (true, _) => html!("{}: {}; {} of before", host, tag("warn", "warn", "does not resolve now"), addresses),
        });
    }

    if setup.names.len() > NAMES_MAX {
        parts.push(Html::of(count(setup.names.len() - NAMES_MAX, "more name", "more names")));
    }

    let fixed = setup.peers.saturating_sub(setup.names.len());
    if fixed > 0 {
        parts.push(Html::of(count(fixed, "peer by its address", "peers by their addresses")));
    }
    join(parts, "; ")
}

/// Rejected packets by reason, each with the flag to check.
fn rejected_packets(setup: &ClusterSetup) -> Html {
    let refused = setup.rejected_traffic.iter().filter(|(_, n)| *n > 0);
    let words = refused.map(|(reason, n)| {
        let n = count(usize::try_from(*n).unwrap_or(usize::MAX), "packet", "packets");
        match *reason {
            "seal" => html!("{} under another secret (<code>--cluster.secret-file</code>)", n),
            "label" => html!("{} of another cluster (<code>--cluster.label</code>)", n),
            "tls" => html!("{} with another <code>--cluster.tls-config</code>", n),
            "version" => html!("{} of a release that is too old or too new", n),
            _ => html!("{} of no node: an Alertmanager, or a port scan", n),
        }
    });

    let words: Vec<Html> = words.collect();
    if words.is_empty() {
        return html!("none was refused since the start");
    }
    html!("{} {}", tag("warn", "warn", "refused since the start:"), join(words, "; "))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::web::api::PeerName;

    const START: i64 = 1_800_000_000;

    fn facts(settled: bool, setup: ClusterSetup, seconds_up: i64) -> Vec<(&'static str, String)> {
        let at = |seconds| Time::from_timestamp(START + seconds, 0).unwrap();
        let cluster = ClusterStatus { name: Some("<a>".into()), settled, setup, ..ClusterStatus::default() };
        let facts = readiness(&cluster, &LocalTime::new(at(seconds_up), None), at(0), false);

        let plain = |html: &Html| -> String {
            html.to_string().split('<').map(|part| part.rsplit('>').next().unwrap_or_default()).collect()
        };
        facts.iter().map(|(name, html)| (*name, plain(html))).collect()
    }

    fn fact(facts: &[(&'static str, String)], name: &str) -> String {
        facts.iter().find(|(known, _)| *known == name).unwrap().1.clone()
    }

    #[test]
    fn discovery_settings_and_rejected_packets_are_shown() {
        let name = |host: &str, addresses, is_failing| PeerName { host: host.into(), addresses, is_failing };
        let setup = ClusterSetup {
            label: "pay-eu".into(),
            has_secret: true,
            peers: 5,
            names: vec![name("am.svc", 3, false), name("old.svc", 2, true), name("typo.svc", 0, true)],
            rejected_traffic: vec![("foreign", 1), ("label", 0), ("seal", 12_000)],
            ..ClusterSetup::default()
        };

        let facts = facts(true, setup, 60);
        assert_eq!(fact(&facts, "name"), "&lt;a&gt;");
        assert_eq!(fact(&facts, "cluster id"), "label pay-eu; packets are encrypted with a secret");
        assert_eq!(
            fact(&facts, "discovery"),
            "am.svc: 3 addresses; old.svc: does not resolve now; 2 addresses of before; typo.svc: does not resolve; 2 peers by their addresses"
        );
        assert_eq!(
            fact(&facts, "rejected packets"),
            "refused since the start: 1 packet of no node: an Alertmanager, or a port scan; 12,000 packets under another secret (--cluster.secret-file)"
        );
    }

    #[test]
    fn a_starting_node_shows_its_settle_deadline() {
        let setup = ClusterSetup { settle_timeout: Duration::from_secs(60), ..ClusterSetup::default() };
        let state = |seconds| fact(&facts(false, setup.clone(), seconds), "this node");
        assert!(state(10).ends_with("nothing is sent until then, or until 08:01:00 at the latest"), "{}", state(10));
        assert!(state(61).ends_with("nothing is sent until then"), "it stood still, and starts anew");
        assert_eq!(fact(&facts(true, setup, 1), "rejected packets"), "none was refused since the start");
    }
}

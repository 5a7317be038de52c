//! The frame of every page: tabs, cluster health, login and time.

use super::{
    html::{Html, count},
    node_names::node_text,
    snapshot::failing::FailingReceiver,
    times::Moment,
};
use crate::{alert::Answered, cluster::MemberlessAddress, history::shadow::ShadowStatus, web::api::ClusterStatus};

/// The tabs in the header. [`Tab::None`] is for a page that belongs to no tab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tab {
    Alerts,
    Silences,
    Why,
    Report,
    Cluster,
    Routes,
    Status,
    None,
}

/// The data of `layout.html`, the frame around every page.
pub struct Layout {
    pub title: String,
    pub root: &'static str,
    pub tab: Tab,
    /// The confirmation of the change that led to this page, if any.
    pub done: Option<Done>,
    pub assets: &'static str,
    pub firing: String,
    pub silences: String,
    /// The header's badge, such as `2 receivers fail`. Empty if all receivers work.
    pub failing: String,
    pub reload_failed: bool,
    pub health: Health,
    /// Whether this node reaches at most half of its cluster.
    pub is_cut_off: bool,
    /// Set in shadow mode, in which this node sends nothing and compares its decisions with an Alertmanager's. Holds
    /// the URL of that Alertmanager and the state of the comparison.
    pub shadow: Option<(String, ShadowStatus)>,
    pub login: Option<String>,
    pub read_only: bool,
    pub token: String,
    /// The host names, separated by spaces, that count as this server's own in the CSRF check of a form posted over
    /// plain HTTP. `proxied.js` reads them.
    pub hosts: String,
    /// Whether the page includes `add_slash.js`, which adds a missing trailing slash to the URL. A proxy that strips
    /// the prefix `/am` also serves the start page at `/am`, where relative links would miss the prefix. Only the
    /// browser can detect that, and it cannot load a script file then, so the script is inline.
    pub adds_slash: bool,
    /// This node's name; `None` without a cluster.
    pub node: Option<String>,
    pub made: Moment,
    pub zone: String,
    /// The time zone's IANA name, as cookies and forms have it.
    pub zone_name: &'static str,
    pub version: &'static str,
}

impl Layout {
    /// Whether `tab` is the current tab, which gets `aria-current`.
    pub fn is(&self, tab: Tab) -> bool {
        self.tab == tab
    }
}

/// The confirmation of a change and its Undo button, for `done.html`.
pub struct Done {
    pub text: Html,
    pub undo_path: &'static str,
    /// The hidden fields of the Undo form. Empty if nothing can be undone.
    pub undo_fields: Vec<(&'static str, String)>,
}

/// The health of the node and its cluster, as the header shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    pub is_bad: bool,
    pub icon: &'static str,
    pub tint: &'static str,
    pub short: String,
    pub long: String,
}

impl Health {
    pub fn turning_alerts_away() -> Self {
        let short = "alerts are turned away".to_owned();
        let long = "their sender lacks the right; see the log".to_owned();
        Health { is_bad: true, icon: "fail", tint: "warn", short, long }
    }

    pub fn of(cluster: &ClusterStatus, store_is_degraded: bool) -> Self {
        let bad = |icon, short: String, long: String| Health { is_bad: true, icon, tint: "warn", short, long };
        if store_is_degraded {
            return bad("fail", "disk refuses writes".into(), "silences made now may be lost; see Status".into());
        }
        if cluster.name.is_none() {
            return good("1 node", "clustering is off");
        }
        if !cluster.settled {
            return bad("wait", "catching up".into(), "nothing is sent until state was exchanged".into());
        }

        let total = cluster.members.len() + cluster.memberless.len();
        let down = cluster
            .members
            .iter()
            .filter(|member| member.state == "down")
            .map(|member| node_text(cluster, &member.name));
        let name = |peer: &MemberlessAddress| {
            peer.left.as_ref().map_or_else(|| peer.address.to_string(), |(name, _)| name.clone())
        };
        let gone: Vec<String> = down.chain(cluster.memberless.iter().map(name)).collect();

        match &*gone {
            [] if total <= 1 => good("1 node", "no peers"),
            [] => good(&format!("{total} nodes"), "all alive"),
            [name] => bad("half", format!("{} of {total} nodes", total - 1), format!("{name} is unreachable")),
            _ => bad("half", format!("{} of {total} nodes", total - gone.len()), "the others are unreachable".into()),
        }
    }
}

/// Returns the header's badge for failing receivers, or an empty string if all receivers work.
pub fn failing_badge(failing: &[FailingReceiver]) -> String {
    if failing.is_empty() { String::new() } else { count(failing.len(), "receiver fails", "receivers fail") }
}

/// Returns whether this node reaches all, more than half, or at most half of its cluster.
pub fn reached(cluster: &ClusterStatus) -> Answered {
    let up = cluster.members.iter().filter(|member| member.state != "down").count();
    match cluster.members.len() + cluster.memberless.len() {
        total if up == total => Answered::All,
        total if 2 * up > total => Answered::Most,
        _ => Answered::Few,
    }
}

fn good(short: &str, long: &str) -> Health {
    Health { is_bad: false, icon: "up", tint: "good", short: short.to_owned(), long: long.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::api::MemberStatus;

    fn member(name: &str, state: &'static str) -> MemberStatus {
        MemberStatus {
            program: crate::cluster::Program::Carillon,
            name: name.into(),
            address: String::new(),
            version: String::new(),
            state,
            is_self: false,
            position: None,
            last_exchange: None,
            round_trip: None,
            clock_offset: None,
            unacknowledged: 0,
            udp: Some(true),
            tcp: Some(true),
        }
    }

    #[test]
    fn health_summarizes_the_cluster() {
        let of = |settled, members: Vec<MemberStatus>| {
            let name = Some("a".to_owned());
            Health::of(&ClusterStatus { name, settled, members, ..ClusterStatus::default() }, false)
        };

        assert_eq!(Health::of(&ClusterStatus::default(), false).short, "1 node");
        assert!(Health::of(&ClusterStatus::default(), true).is_bad);
        assert_eq!(of(false, vec![]).short, "catching up");
        assert_eq!(of(true, vec![member("a", "alive"), member("b", "suspect")]).short, "2 nodes");

        let one_gone = of(true, vec![member("a", "alive"), member("b", "down"), member("c", "alive")]);
        assert_eq!((one_gone.short.as_str(), one_gone.is_bad), ("2 of 3 nodes", true));
        assert!(one_gone.long.starts_with("b is unreachable"));

        let left =
            MemberlessAddress { address: ([10, 0, 0, 3], 9094).into(), left: Some(("c".into(), Default::default())) };
        let name = Some("a".to_owned());
        let status = ClusterStatus { name, settled: true, memberless: vec![left], ..ClusterStatus::default() };
        assert_eq!(Health::of(&status, false).long, "c is unreachable");
    }
}

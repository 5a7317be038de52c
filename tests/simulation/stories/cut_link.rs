//! Two of three nodes cannot reach each other. The third node does not relay alerts as it relays gossip, so a node may
//! know less than its peers until they next compare their digests.

use super::site::{PLAIN, Site};

/// How many seconds a notification may wait for a peer that does not answer.
const UNANSWERED: u64 = 2;

/// Plays `story` for each cut, with each set of nodes that Prometheus may reach.
fn for_each_cut(story: impl Fn(&mut Site)) {
    for (one, other) in [(0, 1), (0, 2), (1, 2)] {
        for targets in 1..8 {
            let mut site = Site::new(3, PLAIN);
            site.targets.retain(|node| targets & (1 << node) != 0);
            println!("cut between {one} and {other}, posts to {:?}", site.targets);
            site.cut(one, other);
            story(&mut site);
        }
    }
}

#[test]
fn each_firing_and_each_end_is_notified_once_and_on_time() {
    for_each_cut(|site| {
        site.fire("Disk/a");
        site.until(88);
        site.fire("Disk/b");
        site.until(148);
        site.resolve("Disk/a");
        site.until(240);
        let expected = [(30, "Disk/a"), (90, "Disk/a, Disk/b"), (150, "Disk/a resolved, Disk/b")];
        site.assert_sent_to("on-call", UNANSWERED, &expected);
    });
}

#[test]
fn an_alert_is_notified_although_a_node_that_got_it_dies() {
    for_each_cut(|site| {
        site.post_alert("Disk/a", 0, 600);
        site.until(1);
        site.kill(site.targets[0]);
        site.until(80);

        // If the dead node was the only link between the others, each of them sends.
        let times: Vec<_> = site.sent("on-call").iter().map(|sent| sent.at).collect();
        assert!(matches!(times[..], [30..=32] | [30..=32, _]), "{times:?}");
    });
}

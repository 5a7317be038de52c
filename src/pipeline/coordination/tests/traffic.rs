//! How often a change of an alert is sent to the peers.

use super::*;

fn changes_sent(world: &World) -> u32 {
    let sent_by = |node: &Node| {
        let text = String::from_utf8(node.whole.api.metrics.scrape().unwrap()).unwrap();
        let series = r#"alertmanager_cluster_messages_sent_total{msg_type="update"} "#;
        text.lines().find_map(|line| line.strip_prefix(series)).unwrap().parse::<u32>().unwrap()
    };
    world.alive().map(sent_by).sum()
}

#[tokio::test(start_paused = true)]
async fn only_one_node_passes_on_a_post_of_a_prometheus_pair_in_whatever_order_the_nodes_get_it() {
    let world = World::new([0; 3]).await;
    world.net.set_latency(secs(0.01), secs(0.01));
    let start = world.clock.now();
    world.post_with_link(&[0, 1, 2], "a", start, start + delta(secs(240.0)), "http://two/");
    world.pass(30.0).await;

    let links = ["http://one/", "http://two/"].into_iter().cycle();
    for (order, link) in [[0, 1, 2], [2, 1, 0], [1, 0, 2], [2, 0, 1]].into_iter().zip(links) {
        let (before, end) = (changes_sent(&world), world.clock.now() + delta(secs(240.0)));
        for node in order {
            world.post_with_link(&[node], "a", start, end, link);
            world.pass(0.002).await;
        }
        world.pass(30.0).await;

        assert_eq!(changes_sent(&world) - before, 1, "{order:?}");
        assert!(world.alive().all(|node| &*node.alerts.snapshot()[0].lock().generator_url == link));
    }
}

//! The requests of karma (`AlertAck` and `DeleteSilence` at 17e3d7e55) and of kthxbye (`extendACKs` at 36639b3).

use serde_json::{Value, json};

use super::site::{MINUTE, PLAIN, Site, second, time};

on_one_node_and_three!(
    karmas_acknowledgement_is_extended_by_kthxbye_and_the_sweep_until_karma_ends_it,
    kthxbye_with_its_defaults_can_keep_running,
);

const BOTH: &str = "Disk/a, Disk/b";

/// karma's poll: the ids under which it shows each alert of the group as silenced.
fn karma_poll(site: &mut Site, node: usize) -> Vec<Value> {
    let silences = site.get(node, "/silences");
    let groups = site.get(node, "/alerts/groups");
    let alerts = groups[0]["alerts"].as_array().unwrap().iter();
    let ids: Vec<Value> = alerts.flat_map(|alert| alert["status"]["silencedBy"].as_array().unwrap().clone()).collect();
    assert!(ids.iter().all(|id| silences.iter().any(|silence| silence["id"] == *id)));
    ids
}

/// Two alerts are notified at 30. At 60 karma acknowledges their group, for its default of 15 minutes.
fn acknowledged_by_karma(nodes: usize) -> (Site, Value) {
    let mut site = Site::calm(nodes, PLAIN);
    site.fire("Disk/a");
    site.fire("Disk/b");
    site.until(MINUTE);
    assert!(karma_poll(&mut site, 0).is_empty());
    let id = site.post_silence(&json!({
        "matchers": [
            {"name": "alertname", "value": "Disk", "isRegex": false, "isEqual": true},
            {"name": "severity", "value": "critical", "isRegex": false, "isEqual": true},
            {"name": "instance", "value": "(a|b)", "isRegex": true, "isEqual": true},
        ],
        "startsAt": time(MINUTE),
        "endsAt": time(16 * MINUTE),
        "createdBy": "karma",
        "comment": "ACK! This alert was acknowledged using karma on Sat, 20 Mar 2027 12:01:00 GMT",
    }));
    (site, id)
}

/// One cycle of kthxbye, with `-extend-if-expiring-in` set to `margin`. Returns how many silences it extended.
fn kthxbye_cycle(site: &mut Site, node: usize, margin: u64) -> usize {
    let mut silences = site.get(node, "/silences");
    let alerts = site.get(node, "/alerts?silenced=true&inhibited=false&active=false&unprocessed=false");
    silences.retain(|silence| {
        silence["status"]["state"] == "active"
            && silence["comment"].as_str().unwrap().starts_with("ACK!")
            && second(&silence["endsAt"]) < site.now() + margin
            && alerts.iter().any(|alert| alert["status"]["silencedBy"].as_array().unwrap().contains(&silence["id"]))
    });
    for silence in &silences {
        let fields = ["id", "status", "matchers", "createdBy", "comment", "startsAt", "updatedAt"];
        let mut body: Value = fields.into_iter().map(|field| (field, silence[field].clone())).collect();
        // Go writes nanoseconds.
        body["endsAt"] = time(site.now() + 15 * MINUTE).replace(".000Z", ".123456789Z").into();
        assert_eq!(site.ok(node, "POST", "/silences", &body)["silenceID"], silence["id"]);
    }
    silences.len()
}

fn karmas_acknowledgement_is_extended_by_kthxbye_and_the_sweep_until_karma_ends_it(nodes: usize) {
    let (mut site, id) = acknowledged_by_karma(nodes);
    site.until(2 * MINUTE);
    assert_eq!(kthxbye_cycle(&mut site, nodes - 1, 10 * MINUTE), 0);
    site.until(7 * MINUTE);
    assert_eq!(kthxbye_cycle(&mut site, nodes - 1, 10 * MINUTE), 1);
    assert_eq!(second(&site.silences(["active"])[0]["endsAt"]), 22 * MINUTE);

    site.until(18 * MINUTE);
    assert_eq!(second(&site.silences(["active"])[0]["endsAt"]), 27 * MINUTE);
    assert_eq!(kthxbye_cycle(&mut site, nodes - 1, 10 * MINUTE), 1);
    for node in 0..nodes {
        assert_eq!(karma_poll(&mut site, node), [id.clone(), id.clone()]);
    }

    site.until(19 * MINUTE);
    site.expire(&id);
    site.until(21 * MINUTE);
    assert_eq!(kthxbye_cycle(&mut site, nodes - 1, 10 * MINUTE), 0);
    assert!(karma_poll(&mut site, nodes - 1).is_empty());
    site.assert_sent(&[(30, BOTH), (19 * MINUTE + 30, BOTH)]);
}

fn kthxbye_with_its_defaults_can_keep_running(nodes: usize) {
    let (mut site, id) = acknowledged_by_karma(nodes);
    for cycle in 0..45 {
        site.until(site.now() + 45);
        kthxbye_cycle(&mut site, nodes - 1, 5 * MINUTE);
        if cycle == 22 {
            site.silences(["active"]);
            site.resolve("Disk/a");
            site.resolve("Disk/b");
        }
    }
    let [ack] = site.silences(["expired"]);
    assert_eq!(ack["id"], id);
    let resolved = (18 * MINUTE + 30, "Disk/a resolved, Disk/b resolved");
    site.assert_sent(&[(30, BOTH), resolved]);
}

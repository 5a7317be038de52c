use super::seconds;
use crate::carillonctl::drill::{
    record::{Node, Sender, State},
    webhook::{Notification, sender},
};

fn nodes(list: &[(&str, &str, &str)]) -> Vec<Node> {
    let node = |(url, name, address): &(&str, &str, &str)| Node {
        url: (*url).to_owned(),
        name: (*name).to_owned(),
        addresses: vec![address.parse().unwrap()],
        ..Node::default()
    };
    list.iter().map(node).collect()
}

#[test]
fn a_sender_is_known_by_its_address_or_else_by_its_external_url() {
    let nodes = nodes(&[("http://am-1:9093", "one", "192.0.2.1"), ("http://am-2:9093", "two", "192.0.2.2")]);
    let of = |from: &str, external_url: &str| sender(&nodes, from.parse().unwrap(), external_url);

    assert_eq!(of("192.0.2.2", "http://am-1:9093"), Sender::Node(1));
    assert_eq!(of("192.0.2.9", "http://am-1:9093"), Sender::Node(0));
    assert_eq!(of("192.0.2.9", "http://two.pods:9093"), Sender::Node(1));
    assert_eq!(of("192.0.2.9", "https://alerts"), Sender::Unknown("https://alerts at 192.0.2.9".to_owned()));
}

#[test]
fn nodes_on_one_machine_are_told_apart_by_their_ports() {
    let nodes = nodes(&[("http://127.0.0.1:1", "a", "127.0.0.1"), ("http://127.0.0.2:2", "b", "127.0.0.2")]);
    assert_eq!(sender(&nodes, "127.0.0.1".parse().unwrap(), "http://laptop:2"), Sender::Node(1));
}

#[test]
fn only_the_alerts_of_this_run_are_read() {
    let body = r#"{"alerts": [
        {"status": "resolved", "labels": {"drill": "ours", "number": "7"}},
        {"status": "firing", "labels": {"drill": "older", "number": "8"}}
    ]}"#;
    let notification: Notification = serde_json::from_str(body).unwrap();
    let read = |id: &str| notification.message(id, "127.0.0.1".parse().unwrap(), &[], seconds(1));

    let message = read("ours").unwrap();
    assert_eq!((message.listed, message.lists_others), (vec![(7, State::Resolved)], true));
    assert!(read("another").is_none());
}

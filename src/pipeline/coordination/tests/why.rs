//! What the page Why says about the requests of other nodes, such as one that went down while it was sending.

use std::time::Duration;

use bytes::Bytes;
use chrono::TimeDelta;
use http_body_util::{BodyExt as _, Full};
use serde_json::Value;

use super::{Behaviour, World};
use crate::{
    alert::Labels,
    base::random::Random,
    web::{
        access::Visitor,
        ui::{Endpoint, Ui, UiParts},
    },
};

const ALL: [usize; 3] = [0, 1, 2];

impl World {
    /// Returns a cluster in which n0 has been sending the notification of `a` for 3 s, to a receiver that needs 8 s.
    async fn during_request() -> Self {
        let world = World::new([0; 3]).await;
        world.set(Behaviour::TakeAfter(8.0));
        world.fire(&ALL, "a");
        world.pass(13.0).await;
        world
    }

    /// Returns a cluster in which n0 has just begun to notify `a`, to a receiver that needs 8 s. Its peers got the post
    /// a moment after n0.
    async fn with_late_peers() -> Self {
        let world = World::new([0; 3]).await;
        world.set(Behaviour::TakeAfter(8.0));

        let start = world.clock.now() - TimeDelta::minutes(1);
        let end = start + TimeDelta::minutes(5);
        world.post(&[0], "a", start, end);
        world.pass(0.02).await;
        world.post(&[1, 2], "a", start, end);
        world.pass(0.05).await;
        world
    }

    /// Returns the sentences in which the page Why of the node at `index` warns of a possible duplicate of `a`.
    async fn duplicate_warnings(&self, index: usize) -> Vec<String> {
        self.why_says(index, "a", "may have come twice").await
    }

    /// Returns the page Why for `alert`, on the node at `index`.
    async fn why(&self, index: usize, alert: &str) -> Value {
        let api = self.node(index).whole.api.clone();
        let ui = Ui::new(UiParts { api, random: Random::seeded(1), external_url: String::new(), flags: Vec::new() });
        let path = format!("/why/{}", Labels::from_pairs([("alertname", alert)]).fingerprint());
        let request = http::Request::get(format!("{path}?format=json")).body(Full::<Bytes>::default()).unwrap();

        let response = ui.handle(Endpoint::of(&path).unwrap(), request, Visitor::default()).await;
        let body = response.into_body().collect().await.unwrap().to_bytes();
        serde_json::from_slice(&body).unwrap()
    }

    /// Returns the sentences that contain `words` from the page Why for `alert`, on the node at `index`.
    pub(super) async fn why_says(&self, index: usize, alert: &str, words: &str) -> Vec<String> {
        let answer = self.why(index, alert).await;
        let texts = answer["texts"].as_array().unwrap_or_else(|| panic!("{answer}"));
        let texts = texts.iter().map(|text| text.as_str().unwrap().to_owned());
        texts.filter(|text| text.contains(words)).collect()
    }

    async fn assert_duplicate_warning(&self, index: usize, first: &str, second: &str) {
        let duplicate_warnings = self.duplicate_warnings(index).await;
        let [warning] = &duplicate_warnings[..] else { panic!("{duplicate_warnings:?}") };
        assert!(warning.starts_with(first) && warning.contains(" to team webhook at "), "{warning}");
        assert!(warning.contains(&format!("{second} sent the message")), "{warning}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_killed_during_its_request_is_named_while_it_is_down_and_when_it_is_back() {
    let mut world = World::during_request().await;
    world.kill(0).await;
    world.pass(20.0).await;
    world.assert_duplicate_warning(2, "n0 was sending", "n1").await;

    world.restart(0).await;
    world.resolve(&ALL, "a");
    world.pass(120.0).await;
    assert_eq!(world.messages().last().unwrap(), "/a");
    for index in ALL {
        world.assert_duplicate_warning(index, "n0 was sending", "n1").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_is_named_whether_it_is_killed_early_or_late_in_its_request() {
    for killed_after in [0.3, 2.0, 7.0] {
        let mut world = World::with_late_peers().await;
        world.pass(killed_after).await;
        world.kill(0).await;
        world.pass(30.0).await;
        world.assert_duplicate_warning(2, "n0", "n1").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_followed_by_its_notification_gives_no_duplicate_warning() {
    let mut world = World::with_late_peers().await;
    world.pass(20.0).await;
    assert_eq!(world.duplicate_warnings(2).await, [""; 0]);

    world.kill(0).await;
    world.pass(10.0).await;
    assert_eq!(world.duplicate_warnings(2).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_stopped_during_its_request_is_named_once() {
    let mut world = World::during_request().await;
    world.end(0, Duration::ZERO).await;
    world.pass(20.0).await;

    world.restart(0).await;
    world.pass(5.0).await;
    world.assert_duplicate_warning(0, "n0 was sending", "n1").await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_killed_during_a_resolution_is_named_too() {
    let mut world = World::during_request().await;
    world.resolve(&ALL, "a");
    world.pass(30.0).await;

    world.kill(0).await;
    world.pass(90.0).await;
    assert_eq!(world.messages(), ["a/", "/a"]);
    world.assert_duplicate_warning(2, "n0 was sending", "n1").await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_request_gives_no_duplicate_warning_even_if_its_node_dies_afterwards() {
    let mut world = World::during_request().await;
    world.pass(10.0).await;
    assert_eq!(world.duplicate_warnings(2).await, [""; 0]);

    world.kill(0).await;
    world.resolve(&ALL, "a");
    world.pass(60.0).await;
    assert_eq!(world.messages(), ["a/", "/a"]);
    assert_eq!(world.duplicate_warnings(2).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_request_that_has_failed_gives_no_duplicate_warning() {
    let world = World::new([0; 3]).await;
    world.set(Behaviour::RefuseAfter(8.0));
    world.fire(&ALL, "a");
    world.pass(13.0).await;

    world.set(Behaviour::Take);
    world.pass(20.0).await;
    assert_eq!(world.messages(), ["a/"]);
    assert_eq!(world.duplicate_warnings(2).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_peers_slow_connection_is_no_failure_but_its_refused_request_is() {
    for (behaviour, is_failure) in [(Behaviour::ConnectAfter([9.0; 3]), false), (Behaviour::Refuse, true)] {
        let world = World::new([0; 3]).await;
        world.set(behaviour);
        world.fire(&ALL, "a");
        world.pass(12.0).await;

        let page = world.why(2, "a").await.to_string();
        assert_eq!(page.contains("Not delivered"), is_failure, "{page}");
    }
}

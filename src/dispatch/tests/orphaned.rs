//! Another node died with a request in flight, which the receiver may still accept.

use std::{sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt as _, ready};
use tokio::time::Instant;

use super::world::{Setup, World};
use crate::{
    nflog::{LogKey, Writer},
    notify::{
        Peer,
        peer::{Answers, End, Neighbours, Others, Question, claims},
    },
};

/// A node that left such a request behind, and is gone; after so long from the start the receiver has surely dropped it.
#[derive(Debug)]
struct Dead(Instant);

impl Neighbours for Dead {
    fn settle(&self) -> BoxFuture<'_, bool> {
        ready(false).boxed()
    }

    fn is_settled(&self) -> bool {
        true
    }

    fn others(&self, _: &LogKey, _: u64, base: Instant) -> Others {
        Others { claim_until: None, turn: base }
    }

    fn ask(&self, _: Question) -> BoxFuture<'_, Answers> {
        ready(Answers { hold: Duration::ZERO }).boxed()
    }

    fn begin(&self, _: &LogKey, _: u64) -> bool {
        true
    }

    fn limit(&self, _: &LogKey) -> Option<Duration> {
        None
    }

    fn extend(&self, _: &LogKey, _: Duration) {}

    fn failures(&self, _: &LogKey, _: u64) -> u32 {
        0
    }

    fn unreachable_peers(&self) -> Vec<claims::Name> {
        Vec::new()
    }

    fn delay_to_go_last(&self) -> Duration {
        Duration::ZERO
    }

    fn follows_alertmanagers(&self, _: &LogKey) -> bool {
        false
    }

    fn end(&self, _: &LogKey, _: End) {}

    fn holder(&self, _: &LogKey, _: u64) -> Option<(claims::Name, claims::Phase)> {
        None
    }

    fn order(&self, _: &LogKey, _: u64) -> Vec<claims::Name> {
        Vec::new()
    }

    fn name_of(&self, _: Writer) -> Option<claims::Name> {
        None
    }

    #[allow(clippy::disallowed_methods, reason = "virtual time")]
    fn ends_wait_until(&self, _: &LogKey) -> Option<Instant> {
        Some(self.0).filter(|until| Instant::now() < *until)
    }
}

#[tokio::test(start_paused = true)]
#[allow(clippy::disallowed_methods, reason = "virtual time")]
async fn ends_wait_for_it_and_what_fires_does_not() {
    let peer = Peer::among(Arc::new(Dead(Instant::now() + Duration::from_secs(45))));
    let w = World::new(Setup { peer, ..Setup::new(1.0, 10.0, 3600.0) });
    w.fire(&["a", "b"]);
    w.at(5.0).await;
    // One is ended, the other runs out.
    w.resolve(&["a"]);
    w.put(&[w.posted(&[("alertname", "b")], Some(w.time(0.0)), Some(w.time(9.0)))]);
    w.at(12.0).await;
    w.fire(&["c"]);
    w.at(22.0).await;
    w.fire(&["a", "b"]);
    w.at(35.0).await;
    w.resolve(&["c"]);
    w.at(60.0).await;
    let expected = [
        "1.0 first notification: a b",
        "13.0 new alerts added: c",
        "23.0 new alerts added: a b c",
        "45.0 some alerts resolved: a b / c",
    ];
    assert_eq!(w.hook(0).accepted(), expected);
}

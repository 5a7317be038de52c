//! Which peers get the private records of a node with logins.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use chrono::TimeDelta;
use tokio::time::sleep;

use super::{
    super::{ClusterConfig, SecretKey, Sharing},
    lab::{KIND, Lab, PRIVATE, TestNode, all_see, config, ip, until, with_seeds},
};

const SECOND: Duration = Duration::from_secs(1);
const A: &str = "10.0.0.1:9094";
const B: &str = "10.0.0.2:9094";

fn with_logins(name: &str, host: u8, peers: &[&str]) -> ClusterConfig {
    ClusterConfig { has_logins: Arc::new(|| true), ..config(name, ip(host), peers) }
}

async fn start(lab: &mut Lab, config: ClusterConfig) -> TestNode {
    lab.kinds = vec![KIND, PRIVATE];
    lab.try_start(config, TimeDelta::zero(), None).await.unwrap()
}

fn has(node: &TestNode, key: &str) -> bool {
    node.state.version_of(PRIVATE, key).is_some()
}

/// Lets `asker` send `asked` a question, and returns what the answer may contain.
async fn sharing(asked: &TestNode, asker: &TestNode) -> Sharing {
    asker.cluster.call([asked.name.clone()], Bytes::new(), SECOND).next().await.unwrap();
    asked.echo.sharing.lock().unwrap()[&asker.name]
}

#[test]
fn an_unlisted_peer_gets_no_private_record_from_before_or_after_its_joining() {
    with_seeds(0..3, |mut lab| async move {
        let a = start(&mut lab, with_logins("a", 1, &[A, B])).await;
        let b = start(&mut lab, with_logins("b", 2, &[A, B])).await;
        a.put_of(PRIVATE, "before");
        let other = start(&mut lab, config("other", ip(3), &[A])).await;
        until("joined", 10 * SECOND, || all_see(&[&a, &b, &other]) && other.cluster.is_settled()).await;

        a.put_of(PRIVATE, "after");
        a.put("public", 1, 10);
        until("shared", SECOND / 2, || has(&b, "after") && other.state.version("public").is_some()).await;

        sleep(10 * SECOND).await;
        let exchanges = || [&a, &b, &other].map(|node| node.metrics.exchanges_total.get());
        let before = exchanges();
        sleep(60 * SECOND).await;

        assert!(has(&b, "before") && !has(&other, "before") && !has(&other, "after"));
        assert_eq!(exchanges(), before, "the withheld records are no difference to repair");
        assert_eq!(a.member("other").unwrap().lag, 0);
        assert_eq!(a.cluster.view().unlisted, ["other"]);
        assert_eq!((sharing(&a, &b).await, sharing(&a, &other).await), (Sharing::All, Sharing::Public));
    });
}

#[test]
fn a_listed_peers_name_and_advertised_address_do_not_make_a_node_listed() {
    with_seeds(0..3, |mut lab| async move {
        let a = start(&mut lab, with_logins("a", 1, &[A, B])).await;
        let b = start(&mut lab, with_logins("b", 2, &[A, B])).await;
        a.put_of(PRIVATE, "before");
        until("shared", 2 * SECOND, || has(&b, "before")).await;
        lab.kill(b);
        sleep(30 * SECOND).await;

        let namesake = start(&mut lab, config("b", ip(3), &[A])).await;
        let claimant = ClusterConfig { advertise: B.parse().ok(), ..config("c", ip(4), &[A]) };
        let claimant = start(&mut lab, claimant).await;
        a.put("public", 1, 10);
        a.put_of(PRIVATE, "after");
        sleep(30 * SECOND).await;

        for node in [&namesake, &claimant] {
            assert!(node.state.version("public").is_some() && !has(node, "before") && !has(node, "after"));
        }
    });
}

#[test]
fn a_listed_peer_that_starts_empty_has_the_private_records_when_it_settles() {
    // By a list of addresses, by an old record of a headless service, and by a new one.
    for (peers, new_host) in [(&[A, B][..], 2), (&["am:9094"], 2), (&["am:9094"], 3)] {
        with_seeds(0..3, |mut lab| async move {
            lab.net.set_name("am", &[ip(1), ip(2)]);
            let a = start(&mut lab, with_logins("a", 1, peers)).await;
            let b = start(&mut lab, with_logins("b", 2, peers)).await;
            a.put_of(PRIVATE, "alert");
            until("shared", 2 * SECOND, || has(&b, "alert")).await;
            lab.kill(b);
            sleep(100 * SECOND).await;

            lab.net.set_name("am", &[ip(1), ip(new_host)]);
            let new = start(&mut lab, with_logins("new", new_host, peers)).await;
            until("settled", 3 * SECOND, || new.cluster.is_settled()).await;
            assert!(has(&new, "alert"), "{peers:?} {new_host}");
        });
    }
}

#[test]
fn a_peer_gets_the_private_records_as_soon_as_a_dns_cache_lists_it() {
    with_seeds(0..3, |mut lab| async move {
        lab.net.set_name("am", &[ip(1)]);
        let a = start(&mut lab, with_logins("a", 1, &["am:9094"])).await;
        a.put_of(PRIVATE, "alert");
        sleep(100 * SECOND).await;

        let b = start(&mut lab, with_logins("b", 2, &["am:9094"])).await;
        sleep(30 * SECOND).await;
        assert!(all_see(&[&a, &b]) && !has(&b, "alert"));

        lab.net.set_name("am", &[ip(1), ip(2)]);
        until("shared", 3 * SECOND, || has(&b, "alert")).await;
    });
}

#[test]
fn with_a_secret_every_peer_gets_the_private_records() {
    with_seeds(0..1, |mut lab| async move {
        let sealed = |config| ClusterConfig { keys: vec![SecretKey::new(b"0123456789abcdef").unwrap()], ..config };
        let seed = start(&mut lab, sealed(with_logins("a", 1, &[]))).await;
        seed.put_of(PRIVATE, "alert");

        let b = start(&mut lab, sealed(with_logins("b", 2, &[A]))).await;
        until("shared", SECOND, || has(&b, "alert")).await;
    });
}

#[test]
fn the_guard_follows_the_logins_without_a_restart() {
    with_seeds(0..1, |mut lab| async move {
        let has_logins = Arc::new(AtomicBool::new(false));
        let file = Arc::clone(&has_logins);
        let seed =
            ClusterConfig { has_logins: Arc::new(move || file.load(Ordering::Relaxed)), ..config("a", ip(1), &[]) };
        let seed = start(&mut lab, seed).await;
        let b = start(&mut lab, config("b", ip(2), &[A])).await;

        for (is_on, key) in [(false, "1"), (true, "2"), (false, "3")] {
            has_logins.store(is_on, Ordering::Relaxed);
            sleep(5 * SECOND).await;
            seed.put_of(PRIVATE, key);
            sleep(30 * SECOND).await;
            assert_eq!(has(&b, key), !is_on, "{key}");
        }
        assert!(has(&b, "2"));
    });
}

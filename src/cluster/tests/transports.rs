//! Measures why questions and notices use UDP in addition to the stream. Both variants run on streams that stall as TCP
//! does. To force a message onto the stream, its payload is made too large for a datagram, but still fits one segment.
//!
//! `cargo test --lib figures_with -- --ignored --nocapture` prints the figures for docs/developing/cluster-protocol.md.

use std::{cell::RefCell, time::Duration};

use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, sleep_until},
};

use super::{
    super::{Notice, wire::UDP_MESSAGE_BYTES_MAX},
    lab::{Lab, PORT, ip, with_seeds},
};

const SECOND: Duration = Duration::from_secs(1);
/// The time after which a claim, a node's statement that it is sending a notification, expires unless it is renewed.
const CLAIM_AGE_MAX: Duration = Duration::from_secs(4);
const SECONDS_PER_SEED: u32 = 600;

#[derive(Clone, Copy, Debug)]
struct Case {
    loss: f64,
    /// Whether 300 kB of changed records are sent once a minute, as a thousand new alerts would cause.
    bursts: bool,
    udp: bool,
}

/// Counts the messages that missed their deadline, when one message of each sort is sent every second.
#[derive(Debug, Default)]
struct Missed {
    /// The number of questions that were not answered within a second.
    questions: usize,
    /// The number of gaps between periodic notices in which a claim would have expired.
    renewals: usize,
    /// The number of one-time notices that were not delivered within a second. `Settling` and `Leaving` travel the same
    /// way.
    notices: usize,
}

fn measure(case: Case, seeds: u64) -> Missed {
    let missed = RefCell::default();
    with_seeds(0..seeds, |lab| run(lab, case, &missed));
    missed.into_inner()
}

async fn run(mut lab: Lab, case: Case, missed: &RefCell<Missed>) {
    let nodes = lab.cluster(3).await;
    let a = &nodes[0];
    let b = &nodes[1];
    sleep(10 * SECOND).await;

    lab.net.set_back_off(true);
    lab.net.set_loss(case.loss);
    let payload = |text: &str| {
        let mut bytes = text.as_bytes().to_vec();
        bytes.resize(if case.udp { 200 } else { UDP_MESSAGE_BYTES_MAX }, 0);
        Bytes::from(bytes)
    };

    let began = Instant::now();
    for second in 0..SECONDS_PER_SEED {
        if case.bursts && second % 60 == 30 {
            for key in 0..100 {
                a.put(&key.to_string(), second.into(), 3000);
            }
        }

        let once = payload(&second.to_string());
        a.cluster.announce(once.clone(), Notice::Once);
        a.cluster.announce(payload("renewal"), Notice::Periodic);
        let answer = a.cluster.call([b.name.clone()], payload("?"), SECOND).next().await;
        sleep_until(began + (second + 1) * SECOND).await;

        let arrived = b.echo.notices.lock().unwrap().iter().rev().any(|(_, notice, _)| *notice == once);
        missed.borrow_mut().questions += usize::from(answer.is_none());
        missed.borrow_mut().notices += usize::from(!arrived);
    }

    let notices = b.echo.notices.lock().unwrap();
    let renewals: Vec<_> =
        notices.iter().filter(|(_, notice, _)| notice.starts_with(b"renewal")).map(|(.., at)| *at).collect();
    missed.borrow_mut().renewals += renewals.windows(2).filter(|pair| pair[1] - pair[0] > CLAIM_AGE_MAX).count();
}

#[test]
#[ignore = "long tier"]
fn under_loss_a_stream_alone_misses_far_more_deadlines() {
    let with = measure(Case { loss: 0.2, bursts: true, udp: true }, 1);
    let without = measure(Case { loss: 0.2, bursts: true, udp: false }, 1);

    assert!(2 * with.questions < without.questions, "{with:?} {without:?}");
    assert!(2 * with.renewals < without.renewals, "{with:?} {without:?}");
    assert!(2 * with.notices < without.notices, "{with:?} {without:?}");
}

#[test]
fn a_simulated_stream_doubles_its_timeout_and_keeps_later_bytes_waiting() {
    with_seeds(0..1, |lab| async move {
        lab.net.set_back_off(true);
        let address = (ip(2), PORT).into();
        let mut listener = lab.net.host(ip(2)).listen(address).await.unwrap();
        let mut client = lab.net.host(ip(1)).connect(address).await.unwrap();
        let (mut server, _) = listener.accept().await.unwrap();

        let began = Instant::now();
        lab.net.set_loss(1.0);
        client.write_u8(1).await.unwrap();
        sleep(4 * SECOND).await;
        lab.net.set_loss(0.0);
        client.write_u8(2).await.unwrap();

        assert_eq!(server.read_u16().await.unwrap(), 0x0102);
        // Retransmissions at 0.2, 0.6, 1.4, 3.0 and 6.2 s.
        assert_eq!(began.elapsed().as_millis() / 100, 62);
    });
}

#[test]
#[ignore = "prints figures"]
fn figures_with_and_without_udp() {
    const SEEDS: u64 = 12;
    println!("of {} each:", SEEDS * u64::from(SECONDS_PER_SEED));
    for (loss, bursts) in [(0.05, false), (0.05, true), (0.2, false), (0.2, true)] {
        for udp in [true, false] {
            let case = Case { loss, bursts, udp };
            println!("{case:?}: {:?}", measure(case, SEEDS));
        }
    }
}

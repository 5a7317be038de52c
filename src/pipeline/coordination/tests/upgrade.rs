//! A node of the previous release, replayed from recorded traffic, among current nodes.

use serde::{Serialize, de::DeserializeOwned};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{
    super::message::{self, ClaimUpdates, PeerRequest, PeerResponse},
    *,
};
use crate::cluster::{
    codec::{Blob, decode},
    tests::recorded::{self, RELEASE_0_10_0},
};

// Message kinds, as in docs/developing/cluster-protocol.md.
const CALL: u8 = 3;
const ANSWER: u8 = 4;
const NOTICE: u8 = 5;
const COMPARED: u8 = 9;

/// Decodes the field of `message` that follows the sender's name and the nonce.
fn payload<T: DeserializeOwned>(message: &[u8]) -> T {
    decode::<(String, u64, T)>(&message[1..]).unwrap().2
}

#[test]
fn released_questions_answers_and_claims_are_read_and_written_unchanged() {
    fn round_trip<T: Serialize + DeserializeOwned + std::fmt::Debug>(Blob(bytes): Blob) -> String {
        let decoded: T = message::decode(&bytes).unwrap();
        assert_eq!(message::encode(&decoded), bytes, "{decoded:?}");
        format!("{decoded:?}")
    }

    let mut seen = Vec::new();
    for message in RELEASE_0_10_0.traffic().iter().filter_map(recorded::Sent::message) {
        match message[0] {
            CALL => seen.push(round_trip::<PeerRequest>(payload(&message))),
            ANSWER => seen.extend(payload::<Option<Blob>>(&message).map(round_trip::<PeerResponse>)),
            NOTICE => seen.push(round_trip::<ClaimUpdates>(payload(&message))),
            _ => {}
        }
    }

    for name in ["Asks", "Answers", "ClaimUpdates", "Expiring", "Reachability", "Decisions"] {
        assert!(seen.iter().any(|text| text.starts_with(name)), "no {name} in the recording");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_of_the_previous_release_joins_shares_its_state_and_is_not_repeated() {
    let recording = RELEASE_0_10_0;
    // The recorded node addresses its peer by name. Its alerts carry the hash of its configuration, and only a node
    // with the same one takes them.
    let world = World::named(["b", "c", "d"], recording.config, [recording.time() - START; 3]).await;
    let old = world.net.host(ip(9));
    let to = SocketAddr::new(ip(0), PORT);
    let udp = old.bind(SocketAddr::new(ip(9), PORT)).await.unwrap();

    let mut streams = BTreeMap::new();
    for sent in recording.traffic().iter().filter(|sent| sent.section == "notify") {
        match sent.sender {
            "a" => udp.send(to, &sent.bytes).unwrap(),
            "client-a" if sent.is_preface => {
                let mut stream = old.connect(to).await.unwrap();
                stream.write_all(&sent.bytes).await.unwrap();
                stream.read_exact(&mut vec![0; sent.bytes.len()]).await.unwrap();
                streams.insert(sent.channel, stream);
            }
            "client-a" => {
                let stream = streams.get_mut(sent.channel).unwrap();
                stream.write_u32_le(sent.bytes.len().try_into().unwrap()).await.unwrap();
                stream.write_all(&sent.bytes).await.unwrap();
            }
            _ => continue,
        }
        world.pass(0.005).await;
    }
    assert!(world.node(0).coordinator.view().unwrap().live().any(|member| member.name == "a" && member.settled));

    let mut packet = [0; 1400];
    tokio::time::timeout(secs(1.0), udp.receive(&mut packet)).await.expect("an answer").unwrap();
    let Blob(answer) = payload::<Option<Blob>>(&packet[28..]).unwrap();
    assert!(matches!(message::decode(&answer), Some(PeerResponse::Answers(answers)) if answers.answers[0].yes));

    let mut same_digests = None;
    for stream in streams.values_mut() {
        while let Ok(Ok(length)) = tokio::time::timeout(secs(0.1), stream.read_u32_le()).await {
            let mut frame = vec![0; length.try_into().unwrap()];
            stream.read_exact(&mut frame).await.unwrap();
            if frame[0] == COMPARED {
                same_digests = Some(payload::<(i64, bool)>(&frame).1);
            }
        }
    }
    assert_eq!(same_digests, Some(true), "both releases must compute the same digests of the same state");

    world.pass(60.0).await;
    let now = world.node(0).clock.now();
    for name in ["Silenced", "New"] {
        world.post(&[0, 1, 2], name, now, now + delta(secs(600.0)));
    }
    world.pass(60.0).await;
    assert!(world.alive().all(|node| node.alerts.snapshot().len() == 3));
    assert_eq!(world.messages(), ["New/"], "the old node's silence and log entry apply");
}

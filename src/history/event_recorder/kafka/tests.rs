//! Tests of the producer against scripted brokers, and of its encoding against that of another Kafka client.

use std::io::Read;

use bytes::{Buf as _, BufMut as _};
use proptest::prelude::*;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use super::*;
use crate::{
    history::event_recorder::EventMetrics,
    net::{
        http_client::tests::support::{Authority, server_config},
        settings::TlsConfig,
    },
};

/// The size of a record batch's header in bytes.
const HEADER_BYTES: usize = 61;

struct Broker(TcpListener);

/// The broker's side of a connection.
struct Client<S> {
    stream: S,
    correlation_id: i32,
}

impl Broker {
    async fn start() -> Self {
        Broker(TcpListener::bind("127.0.0.1:0").await.unwrap())
    }

    fn port(&self) -> u16 {
        self.0.local_addr().unwrap().port()
    }

    async fn accept(&self) -> Client<TcpStream> {
        let accepted = tokio::time::timeout(Duration::from_secs(30), self.0.accept()).await;
        Client { stream: accepted.unwrap().unwrap().0, correlation_id: 0 }
    }

    async fn accept_as_leader(&self) -> Client<TcpStream> {
        let mut client = self.accept().await;
        client.answer_metadata(self).await;
        client
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Client<S> {
    async fn request(&mut self, api_key: i16, version: i16) -> Vec<u8> {
        let length = tokio::time::timeout(Duration::from_secs(30), self.stream.read_u32()).await;
        let mut frame = vec![0; length.unwrap().unwrap() as usize];
        self.stream.read_exact(&mut frame).await.unwrap();

        let mut frame = &frame[..];
        assert_eq!((frame.get_i16(), frame.get_i16()), (api_key, version));
        self.correlation_id = frame.get_i32();
        assert_eq!(wire::string(&mut frame).unwrap(), "client");
        frame.to_vec()
    }

    async fn respond(&mut self, body: &[u8]) {
        let frame = [&(body.len() as i32 + 4).to_be_bytes(), &self.correlation_id.to_be_bytes(), body].concat();
        self.stream.write_all(&frame).await.unwrap();
        self.stream.flush().await.unwrap();
    }

    async fn answer_metadata(&mut self, leader: &Broker) {
        assert_eq!(self.request(3, 4).await, b"\0\0\0\x01\0\x01t\x01");
        self.respond(&metadata(leader.port())).await;
    }

    /// Reads a Produce request, and asserts that it has one event for each character of `events`.
    async fn expect_batch(&mut self, acks: i16, events: &str) {
        let request = self.request(0, 7).await;
        let mut body = &request[..];
        assert_eq!((body.get_i16(), body.get_i16(), body.get_i32(), body.get_i32()), (-1, acks, 10_000, 1));
        assert_eq!(wire::string(&mut body).unwrap(), "t");
        assert_eq!((body.get_i32(), body.get_i32()), (1, wire::key_hash(b"host") % 5));
        assert_eq!(body.get_i32() as usize, body.len());

        let expected = wire::record_batch(b"host", &values(events), 0, Compression::None).unwrap();
        assert_eq!(body[HEADER_BYTES..], expected[HEADER_BYTES..], "{events}");
    }

    async fn answer_batch(&mut self, acks: i16, events: &str, error: i16) {
        self.expect_batch(acks, events).await;
        self.respond(&produced(error, 0)).await;
    }
}

fn produced(error: i16, throttle_ms: i32) -> Vec<u8> {
    let mut body = b"\0\0\0\x01\0\x01t\0\0\0\x01".to_vec();
    body.put_i32(wire::key_hash(b"host") % 5);
    body.put_i16(error);
    body.put_bytes(0, 24);
    body.put_i32(throttle_ms);
    body
}

/// Returns a Metadata response with five partitions in reverse order, all led by broker 7 at `port`.
fn metadata(port: u16) -> Vec<u8> {
    let numbers = |numbers: &[i32]| numbers.iter().flat_map(|number| number.to_be_bytes()).collect::<Vec<_>>();
    let mut body = numbers(&[0, 1, 7]);
    wire::put_string(&mut body, "127.0.0.1");
    body.extend(numbers(&[port.into(), -1, 7, 1]));
    body.extend(b"\0\0\0\x01t\0\0\0\0\x05");

    for partition in (0..5).rev() {
        body.put_i16(0);
        body.extend(numbers(&[partition, 7, 1, 7, 1, 7]));
    }
    body
}

fn values(events: &str) -> Vec<Bytes> {
    events.bytes().map(|event| Bytes::from(vec![event])).collect()
}

fn producer(brokers: &[&Broker], acks: &str, tls: Option<TlsConfig>, events: &str) -> (Workers, IntCounterVec) {
    let config = EventKafkaOutput {
        name: String::new(),
        brokers: brokers.iter().map(|broker| format!("127.0.0.1:{}", broker.port())).collect(),
        topic: "t".into(),
        client_id: "client".into(),
        format: "json".into(),
        acks: acks.into(),
        compression: "none".into(),
        buffer_size: usize::MAX,
        tls,
    };

    let errors = EventMetrics::new(&prometheus::Registry::new()).kafka_errors;
    let workers = start(&config, "k", "host", &Clock::system(), &errors).unwrap();
    for event in values(events) {
        workers.queue.try_send(event).unwrap();
    }
    (workers, errors)
}

async fn finish(Workers { queue, tasks }: Workers) {
    drop(queue);
    tokio::time::timeout(Duration::from_secs(30), tasks.join_all()).await.unwrap();
}

#[tokio::test]
async fn a_batch_passes_a_broken_broker_and_follows_the_leader() {
    let broken = Broker::start().await;
    let old = Broker::start().await;
    let new = Broker::start().await;
    let (workers, errors) = producer(&[&broken, &old], "all", None, "ab");

    let mut client = broken.accept().await;
    client.stream.write_all(b"HTTP/1.1 400 Bad Request\r\n").await.unwrap();
    old.accept_as_leader().await.answer_batch(-1, "ab", 6).await;
    workers.queue.try_send("c".into()).unwrap();

    // The metadata from `old` was stale, so the producer asks another broker.
    broken.accept().await.answer_metadata(&new).await;
    let mut client = new.accept().await;
    client.answer_batch(-1, "ab", 0).await;
    client.answer_batch(-1, "c", 0).await;

    finish(workers).await;
    assert_eq!(["unknown", "broker"].map(|kind| errors.with_label_values(&["k", kind]).get()), [1, 1]);
}

#[tokio::test]
async fn a_broker_that_the_metadata_named_is_asked_when_the_configured_one_is_gone() {
    let seed = Broker::start().await;
    let leader = Broker::start().await;
    let (workers, _) = producer(&[&seed], "leader", None, "a");
    seed.accept().await.answer_metadata(&leader).await;
    leader.accept().await.answer_batch(1, "a", 0).await;

    drop(seed);
    workers.queue.try_send("b".into()).unwrap();
    leader.accept_as_leader().await.answer_batch(1, "b", 0).await;
    finish(workers).await;
}

#[tokio::test]
async fn nothing_is_sent_while_the_broker_throttles() {
    let broker = Broker::start().await;
    let (workers, _) = producer(&[&broker], "leader", None, "a");
    let mut client = broker.accept_as_leader().await;
    client.expect_batch(1, "a").await;

    let began = Clock::system().monotonic();
    client.respond(&produced(0, 300)).await;
    workers.queue.try_send("b".into()).unwrap();
    client.answer_batch(1, "b", 0).await;
    assert!(Clock::system().monotonic() - began >= Duration::from_millis(300));
    finish(workers).await;
}

#[tokio::test]
async fn only_the_event_that_is_too_large_is_dropped() {
    let broker = Broker::start().await;
    let (workers, errors) = producer(&[&broker], "leader", None, "Xab");
    for (events, error) in [("Xab", 10), ("X", 10), ("ab", 0)] {
        broker.accept_as_leader().await.answer_batch(1, events, error).await;
    }

    finish(workers).await;
    assert_eq!(errors.with_label_values(&["k", "broker"]).get(), 1);
}

#[tokio::test]
async fn without_acks_no_response_is_awaited() {
    let broker = Broker::start().await;
    let (workers, _) = producer(&[&broker], "none", None, "a");
    let mut client = broker.accept_as_leader().await;
    client.expect_batch(0, "a").await;

    workers.queue.try_send("b".into()).unwrap();
    client.expect_batch(0, "b").await;
    finish(workers).await;
}

#[tokio::test]
async fn the_brokers_certificate_must_have_the_server_name() {
    let broker = Broker::start().await;
    let authority = Authority::new();
    let tls = TlsConfig { server_name: "kafka.example".into(), ..authority.tls() };
    let (workers, _) = producer(&[&broker], "leader", Some(tls), "a");
    let accept_as = async |name| {
        let acceptor = tokio_rustls::TlsAcceptor::from(server_config(&authority.identity(name), None));
        acceptor.accept(broker.accept().await.stream).await
    };

    assert!(accept_as("other.example").await.is_err());
    let mut client = Client { stream: accept_as("kafka.example").await.unwrap(), correlation_id: 0 };
    client.answer_metadata(&broker).await;
    client.answer_batch(1, "a", 0).await;
    finish(workers).await;
}

/// The expected values were computed with kafka-python.
#[test]
fn batches_and_hashes_are_those_of_another_client() {
    let batch = wire::record_batch(b"host", &values("ab"), 1_700_000_000_000, Compression::None).unwrap();
    assert_eq!(
        format!("{:x}", Bytes::from(batch).slice(16..)),
        "02b5f2bf820000000000010000018bcfe568000000018bcfe56800ffffffffffffffffffffffffffff000000021600000008686f73740261001600000208686f7374026200"
    );

    let hashes = ["", "a", "vm", "am0", "host", "alertmanager-ü"].map(|key| wire::key_hash(key.as_bytes()));
    assert_eq!(hashes, [275_646_681, 584_102_524, 1_035_517_433, 1_237_955_319, 1_822_929_102, 251_066_045]);
}

#[test]
fn compressed_batches_hold_the_same_records() {
    let records = |compression, codec| {
        let batch = wire::record_batch(b"host", &values(&"ab".repeat(100)), 0, compression).unwrap();
        assert_eq!(((&batch[8..]).get_i32() as usize, batch[22]), (batch.len() - 12, codec));
        io::Cursor::new(batch[HEADER_BYTES..].to_vec())
    };
    let plain = records(Compression::None, 0).into_inner();

    let decoders: [Box<dyn Read>; 3] = [
        Box::new(flate2::read::GzDecoder::new(records(Compression::Gzip, 1))),
        Box::new(lz4_flex::frame::FrameDecoder::new(records(Compression::Lz4, 3))),
        Box::new(ruzstd::decoding::StreamingDecoder::new(records(Compression::Zstd, 4)).unwrap()),
    ];

    for mut decoder in decoders {
        let mut decoded = Vec::new();
        decoder.read_to_end(&mut decoded).unwrap();
        assert_eq!(decoded, plain);
    }
    assert_eq!(snap::raw::Decoder::new().decompress_vec(records(Compression::Snappy, 2).get_ref()).unwrap(), plain);
}

#[test]
fn a_broker_without_a_port_has_the_default_one() {
    assert_eq!(["kafka", "[::1]", "kafka:1"].map(|text| address(text).unwrap().port), [9092, 9092, 1]);
    assert!(address("PLAINTEXT://kafka:9092").is_err());
}

proptest! {
    #[test]
    fn damaged_metadata_is_an_error_or_names_a_partition(at in 0..metadata(1).len(), byte: u8) {
        let mut body = metadata(1);
        prop_assert!(wire::read_leader(&body[..at], b"host").is_err());
        body[at] = byte;
        if let Ok((partition, _)) = wire::read_leader(&body, b"host") {
            prop_assert!((0..5).contains(&partition));
        }
    }
}

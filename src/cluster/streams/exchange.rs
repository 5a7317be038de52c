//! A state exchange, on a stream of its own: both sides send digests, then the records that the other lacks.
//!
//! ```text
//! caller  Digests                     Records* Done
//! called          Digests Records* Done            Done
//! ```

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{task::AbortHandle, time::timeout};

use super::{
    frames::{Frames, StreamError},
    handshake::{self, Expect},
};
use crate::cluster::{
    Kind, Merge, RECORD_BYTES_MAX,
    codec::Blob,
    digest::{Digest, Scope},
    env::{Env, Event},
    memberlist::streams::{self, StreamEvent},
    metrics::FULL_STATE,
    wire::{Addressee, Digests, Hello, Message, Purpose, Records},
};

/// The size at which a frame of records counts as full and is sent.
const FRAME_BYTES: usize = 256 << 10;
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(120);
/// The number of records that are merged before the task yields to other tasks.
const MERGE_STEP: usize = 64;

/// Whether Carillon or Alertmanager answered a successful state exchange, with the details if it was Carillon.
enum Answered {
    Carillon { peer: Box<Hello>, newest: u64, changed: usize },
    Alertmanager,
}

/// Spawns a task that dials `to` and exchanges state. The task reports its result to the node's task, unless it is
/// aborted.
pub fn start(env: &Arc<Env>, to: SocketAddr, addressee: Addressee) -> AbortHandle {
    let env = Arc::clone(env);
    let task = tokio::spawn(async move {
        let started = env.clock.monotonic();
        let answered = timeout(EXCHANGE_TIMEOUT, exchange_with_either_program(&env, to, &addressee));
        match answered.await.unwrap_or(Err(StreamError::Timeout)) {
            Ok(Answered::Carillon { peer, newest, changed }) => {
                env.metrics.exchanges_total.inc();
                let took = env.clock.monotonic().saturating_duration_since(started);
                env.metrics.exchange_seconds.observe(took.as_secs_f64());
                env.report(Event::Exchanged { to: Some(to), peer, newest, changed, started }).await;
            }
            Ok(Answered::Alertmanager) => env.report(Event::Memberlist(StreamEvent::Joined { to, started })).await,
            Err(error) => env.report(Event::ExchangeFailed { to, error }).await,
        }
    });

    task.abort_handle()
}

/// Exchanges state with `to`, and falls back to memberlist's push-pull if the peer does not speak Carillon's protocol.
/// An Alertmanager refuses a connection by just closing it, so the error messages suggest the likely cause.
async fn exchange_with_either_program(
    env: &Arc<Env>,
    to: SocketAddr,
    addressee: &Addressee,
) -> Result<Answered, StreamError> {
    if matches!(addressee, Addressee::Named(_)) {
        return exchange_with_carillon(env, to, addressee, Expect::Carillon).await;
    }

    let expect = if env.keyring.encrypts() { Expect::Carillon } else { Expect::EitherProgram };
    match exchange_with_carillon(env, to, addressee, expect).await {
        Err(StreamError::NoPreface) if env.keyring.encrypts() => {
            let why =
                "connection closed; if the peer is an Alertmanager, it cannot join a node with --cluster.secret-file";
            return Err(io::Error::other(why).into());
        }
        Err(StreamError::NoPreface) => {}
        other => return other,
    }

    match streams::push_pull(env, to).await {
        Ok(()) => Ok(Answered::Alertmanager),
        // The peer is a Carillon node that was only slow to answer.
        Err(StreamError::NoPreface | StreamError::NotFromCluster(_)) => {
            exchange_with_carillon(env, to, addressee, Expect::Carillon).await
        }
        Err(error) if error.is_closed() => {
            let why = "connection closed; does the peer have the same --cluster.label and --cluster.tls-config?";
            Err(io::Error::other(why).into())
        }
        Err(error) => Err(error),
    }
}

async fn exchange_with_carillon(
    env: &Arc<Env>,
    to: SocketAddr,
    addressee: &Addressee,
    expect: Expect,
) -> Result<Answered, StreamError> {
    let (mut frames, peer) = handshake::dial(env, to, addressee, Purpose::Exchange, expect).await?;

    let kinds = kinds_for(env, &peer).await;
    // This number is read before the digests are computed, so that they cover every delta up to it.
    let newest = env.shared().newest;
    let digests = own_digests(env, &peer, &kinds);
    frames.writer.write(&Message::Digests(Digests { digests })).await?;
    let theirs = read_digests(&mut frames).await?;

    let changed = receive(env, &mut frames, &peer).await?;
    send(env, &mut frames, &kinds, &theirs).await?;

    match frames.reader.read().await? {
        Message::Done => Ok(Answered::Carillon { peer: Box::new(peer), newest, changed }),
        _ => Err(StreamError::Malformed),
    }
}

/// Runs the accepting side of a state exchange with `peer`, and reports a success to the node's task.
pub async fn answer(env: &Arc<Env>, mut frames: Frames, peer: Hello) {
    let started = env.clock.monotonic();
    let exchange = async {
        let kinds = kinds_for(env, &peer).await;
        let newest = env.shared().newest;
        let theirs = read_digests(&mut frames).await?;
        let digests = own_digests(env, &peer, &kinds);
        frames.writer.write(&Message::Digests(Digests { digests })).await?;

        send(env, &mut frames, &kinds, &theirs).await?;
        let changed = receive(env, &mut frames, &peer).await?;
        frames.writer.write(&Message::Done).await?;
        Ok::<_, StreamError>((newest, changed))
    };

    // The dialing side retries after a failure.
    if let Ok(Ok((newest, changed))) = timeout(EXCHANGE_TIMEOUT, exchange).await {
        env.report(Event::Exchanged { to: None, peer: Box::new(peer), newest, changed, started }).await;
    }
}

/// Returns the kinds of records that `peer` may get. Without any `--cluster.peer`, it cannot become listed.
async fn kinds_for(env: &Env, peer: &Hello) -> Vec<Kind> {
    if !env.config.peers.is_empty() {
        env.guard.await_listing(peer.instance).await;
    }
    env.shared_kinds(env.guard.sharing(Some(peer.instance)))
}

fn own_digests(env: &Env, peer: &Hello, kinds: &[Kind]) -> Vec<(Kind, Digest)> {
    let common = kinds.iter().copied().filter(|kind| peer.kinds.contains(kind));
    common.map(|kind| (kind, env.state.digest(kind, Scope::Kept))).collect()
}

async fn read_digests(frames: &mut Frames) -> Result<Vec<(Kind, Digest)>, StreamError> {
    match frames.reader.read().await? {
        Message::Digests(digests) if digests.digests.iter().all(|(_, digest)| digest.is_valid()) => Ok(digests.digests),
        _ => Err(StreamError::Malformed),
    }
}

/// Sends the records of `kinds` that the peer lacks according to its digests `theirs`, followed by `Done`.
async fn send(env: &Env, frames: &mut Frames, kinds: &[Kind], theirs: &[(Kind, Digest)]) -> Result<(), StreamError> {
    for (kind, digest) in theirs.iter().filter(|(kind, _)| kinds.contains(kind)) {
        let mut records = Vec::new();
        let mut bytes = 0;
        for record in env.state.missing(*kind, Scope::Kept, digest) {
            if record.len() > RECORD_BYTES_MAX {
                env.limit_reached("record");
                continue;
            }

            bytes += record.len();
            records.push(Blob(record));
            if bytes >= FRAME_BYTES {
                send_records(env, frames, *kind, std::mem::take(&mut records), bytes).await?;
                bytes = 0;
            }
        }

        if !records.is_empty() {
            send_records(env, frames, *kind, records, bytes).await?;
        }
    }

    frames.writer.write(&Message::Done).await
}

async fn send_records(
    env: &Env,
    frames: &mut Frames,
    kind: Kind,
    records: Vec<Blob>,
    bytes: usize,
) -> Result<(), StreamError> {
    env.metrics.messages_sent_total.with_label_values(&[FULL_STATE]).inc();
    env.metrics.messages_sent_size_total.with_label_values(&[FULL_STATE]).inc_by(bytes as u64);
    frames.writer.write(&Message::Records(Records { kind, records })).await
}

/// Receives and merges records until the peer sends `Done`. Returns how many of them changed the state.
async fn receive(env: &Env, frames: &mut Frames, peer: &Hello) -> Result<usize, StreamError> {
    let mut changed = 0;
    loop {
        let records = match frames.reader.read().await? {
            Message::Records(records) => records,
            Message::Done => return Ok(changed),
            _ => return Err(StreamError::Malformed),
        };

        env.metrics.messages_received_total.with_label_values(&[FULL_STATE]).inc();
        for (count, Blob(record)) in records.records.iter().enumerate() {
            changed += usize::from(merge(env, records.kind, record, &peer.identity.name));
            if count % MERGE_STEP == MERGE_STEP - 1 {
                tokio::task::yield_now().await;
            }
        }
    }
}

fn merge(env: &Env, kind: Kind, record: &Bytes, from: &str) -> bool {
    env.metrics.messages_received_size_total.with_label_values(&[FULL_STATE]).inc_by(record.len() as u64);
    match env.state.merge(kind, record, from) {
        Merge::Changed => {
            env.metrics.exchanged_records_total.inc();
            true
        }
        Merge::Known => false,
        Merge::Unreadable => {
            env.metrics.malformed_total.inc();
            false
        }
    }
}

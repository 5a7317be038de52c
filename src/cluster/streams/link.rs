//! Long-lived message streams, called *links*: one outgoing stream per peer, opened on demand. This module also has the
//! listener for all incoming streams.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use super::{
    exchange,
    frames::{Frames, StreamError},
    handshake::{self, Accepted, Expect},
    queue::{self, Link, Queue},
};
use crate::cluster::{
    env::{Env, Event, Process},
    memberlist,
    network::{Listener, Stream},
    wire::{Addressee, Hello, Message, Purpose},
};

/// The time without a message after which an outgoing stream is closed.
const IDLE: Duration = Duration::from_secs(60);
/// The maximum number of concurrent streams that other nodes have opened to this one.
const INCOMING_MAX: usize = 512;
/// The pause after `accept` has failed, for example for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Limits the bytes that were read from one stream, and that the node's task has not handled yet. A peer that sends
/// faster than this node merges then has to wait.
struct ReadAhead {
    kibibytes: Arc<Semaphore>,
    kibibytes_max: u32,
}

impl ReadAhead {
    fn new(bytes_max: usize) -> Self {
        let kibibytes_max = u32::try_from(bytes_max >> 10).unwrap_or(u32::MAX).min(1 << 24);
        ReadAhead { kibibytes: Arc::new(Semaphore::new(kibibytes_max as usize)), kibibytes_max }
    }

    /// Waits until there is room for a message of `bytes`. One that exceeds the limit waits until it is alone.
    async fn share(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let kibibytes = u32::try_from(bytes >> 10).unwrap_or(u32::MAX).min(self.kibibytes_max);
        match Arc::clone(&self.kibibytes).try_acquire_many_owned(kibibytes) {
            Ok(share) => Some(share),
            Err(_) => Arc::clone(&self.kibibytes).acquire_many_owned(kibibytes).await.ok(),
        }
    }
}

/// Opens a message stream to the peer `name` at `to`, and returns its send queue. Reports [`Event::LinkClosed`] when
/// the stream ends.
pub fn open(env: &Arc<Env>, name: &Arc<str>, to: SocketAddr) -> Link {
    let (sender, receiver) = queue::bounded(env.config.memory.peer_unwritten());
    let env = Arc::clone(env);
    let name = Arc::clone(name);
    let own_sender = sender.clone();

    tokio::spawn(async move {
        let addressee = Addressee::Named(Arc::clone(&name));
        let error = match handshake::dial(&env, to, &addressee, Purpose::Messages, Expect::Carillon).await {
            Ok((frames, hello)) => run_outgoing(&env, frames, &hello, receiver, own_sender).await.err(),
            Err(error) => Some(error),
        };
        env.report(Event::LinkClosed { name, to, error }).await;
    });

    sender
}

/// Writes queued messages and reports received ones until either direction ends.
async fn run_outgoing(
    env: &Arc<Env>,
    frames: Frames,
    hello: &Hello,
    mut queue: Queue,
    reply: Link,
) -> Result<(), StreamError> {
    let Frames { mut reader, mut writer } = frames.for_link();
    let from = Process::of(hello);

    let write = async {
        while let Ok(Some(message)) = timeout(IDLE, queue.recv()).await {
            writer.write_encoded(message.to_vec()).await?;
        }
        // Without `Done` the peer would suspect a crash.
        writer.write(&Message::Done).await
    };

    let read_ahead = ReadAhead::new(env.config.memory.peer_unhandled());
    let read = async {
        loop {
            let message = reader.read().await?;
            let share = read_ahead.share(reader.last_bytes).await;
            env.report(Event::Message { from: from.clone(), message, reply: reply.clone(), _share: share }).await;
        }
    };

    tokio::select! { biased; result = write => result, result = read => result }
}

/// Accepts incoming streams, and serves each in a task of its own. Runs until its task is aborted.
pub async fn serve(env: Arc<Env>, mut listener: Box<dyn Listener>) {
    let permits = Arc::new(Semaphore::new(INCOMING_MAX));
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else {
            env.limit_reached("streams");
            continue;
        };

        let env = Arc::clone(&env);
        tokio::spawn(async move {
            let _permit = permit;
            // The dialing side logs other failures.
            if let Err(StreamError::NotFromCluster(reason)) = serve_stream(&env, stream, from).await {
                env.rejected_traffic.log(reason, from, env.clock.monotonic());
            }
        });
    }
}

async fn serve_stream(env: &Arc<Env>, stream: Box<dyn Stream>, from: SocketAddr) -> Result<(), StreamError> {
    let (frames, hello) = match handshake::accept(env, stream, from).await? {
        Accepted::Carillon(accepted) => *accepted,
        Accepted::Memberlist(stream, head) => return memberlist::streams::serve(env, stream, head, from).await,
    };

    match hello.purpose {
        Purpose::Messages => {
            let (reply, queue) = queue::bounded(env.config.memory.peer_unwritten());
            if let Err(StreamError::Io(_)) = run_incoming(env, frames, &hello, queue, reply).await {
                env.report(Event::IncomingBroken(Process::of(&hello))).await;
            }
        }
        Purpose::Exchange => exchange::answer(env, frames, hello).await,
        Purpose::Probe | Purpose::Unknown => {}
    }

    Ok(())
}

/// Runs a message stream that a peer opened. It works like [`run_outgoing`], but leaves it to the peer to close an idle
/// stream.
async fn run_incoming(
    env: &Arc<Env>,
    frames: Frames,
    hello: &Hello,
    mut queue: Queue,
    reply: Link,
) -> Result<(), StreamError> {
    let Frames { mut reader, mut writer } = frames.for_link();
    let from = Process::of(hello);

    let write = async {
        while let Some(message) = queue.recv().await {
            writer.write_encoded(message.to_vec()).await?;
        }
        Ok(())
    };

    let read_ahead = ReadAhead::new(env.config.memory.peer_unhandled());
    let read = async {
        // The timeout is reached only if the peer vanished without closing the stream.
        while let Ok(message) = timeout(2 * IDLE, reader.read()).await {
            let message = message?;
            if matches!(message, Message::Done) {
                return Ok(());
            }
            let share = read_ahead.share(reader.last_bytes).await;
            env.report(Event::Message { from: from.clone(), message, reply: reply.clone(), _share: share }).await;
        }
        Err(StreamError::Timeout)
    };

    tokio::select! { biased; result = write => result, result = read => result }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_stream_is_not_read_further_until_its_earlier_messages_are_handled() {
        let read_ahead = ReadAhead::new(1 << 20);
        let first = read_ahead.share(600 << 10).await;
        assert!(read_ahead.share(600 << 10).now_or_never().is_none());

        drop(first);
        assert!(read_ahead.share(8 << 20).now_or_never().is_some());
    }
}

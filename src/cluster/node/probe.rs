//! TCP probes, which distinguish a dead peer from lost datagrams. The result arrives as [`Event::Probed`].

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tokio::time::sleep;

use crate::cluster::{
    env::{Env, Event},
    identity::Identity,
    peers::Peer,
    streams::handshake,
};

/// Delay and timeout of the probe after a stream broke. A process that restarts in time is not reported as down.
const AFTER_BREAK: Duration = Duration::from_millis(700);

/// Probes a suspected member, finishing before foca would declare it down.
pub(super) fn suspect(env: &Arc<Env>, identity: Identity, at: SocketAddr, suspect_for: Duration) {
    let env = Arc::clone(env);
    tokio::spawn(async move {
        let verdict = handshake::probe(&env, &identity.name, at, suspect_for.mul_f64(0.9)).await;
        env.report(Event::Probed { identity, at, verdict, was_suspect: true }).await;
    });
}

/// A broken stream is the earliest sign that a process has died.
pub(super) fn after_broken_stream(env: &Arc<Env>, peer: &mut Peer) {
    let Some(at) = peer.route.address() else { return };
    let needs_probe = peer.on_stream_broken();
    if !needs_probe {
        return;
    }

    let env = Arc::clone(env);
    let identity = peer.identity.clone();
    tokio::spawn(async move {
        sleep(AFTER_BREAK).await;
        let verdict = handshake::probe(&env, &identity.name, at, AFTER_BREAK).await;
        env.report(Event::Probed { identity, at, verdict, was_suspect: false }).await;
    });
}

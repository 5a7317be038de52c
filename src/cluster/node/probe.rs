//! TCP probes, which distinguish a dead peer from lost datagrams. The result arrives as [`Event::Probed`].

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tokio::time::sleep;

use crate::cluster::{
    env::{Env, Event},
    identity::Identity,
    peers::Peer,
    streams::handshake,
};

/// The delay before the TCP probe that follows a broken stream, and also that probe's timeout. The delay lets a process
/// restart without being reported as down.
const AFTER_BREAK: Duration = Duration::from_millis(700);

/// Starts a TCP probe of a suspected member. The probe times out before `suspect_for` has passed, when SWIM would
/// declare the member down.
pub(super) fn suspect(env: &Arc<Env>, identity: Identity, at: SocketAddr, suspect_for: Duration) {
    let env = Arc::clone(env);
    tokio::spawn(async move {
        let verdict = handshake::probe(&env, &identity.name, at, suspect_for.mul_f64(0.9)).await;
        env.report(Event::Probed { identity, at, verdict, was_suspect: true }).await;
    });
}

/// Schedules a TCP probe of `peer` after a stream to or from it broke. A broken stream is the earliest sign that a
/// process has died.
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

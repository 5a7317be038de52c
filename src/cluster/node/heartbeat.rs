//! Compresses the SWIM pings and acks that carry no piggybacked updates. They are most of an idle cluster's traffic.

use foca::Header;

use crate::cluster::{
    codec::SwimCodec,
    identity::Identity,
    wire::{Heartbeat, identity_hash},
};

/// Compresses a SWIM packet into the shorter `Heartbeat` message. Returns `None` unless the packet is a ping or ack
/// without piggybacked updates.
pub(super) fn compress(packet: &[u8]) -> Option<Heartbeat> {
    let header = SwimCodec::bare_header(packet)?;
    let (number, is_answer) = match header.message {
        foca::Message::Ping(number) => (number, false),
        foca::Message::Ack(number) => (number, true),
        _ => return None,
    };

    Some(Heartbeat {
        from: identity_hash(&header.src),
        to: identity_hash(&header.dst),
        incarnation: header.src_incarnation,
        number,
        is_answer,
    })
}

/// Restores the SWIM ping or ack that was compressed into `heartbeat`. Returns `None` if its hashes do not match the
/// identities `sender` and `own`. The probe then fails, and the sending node falls back to uncompressed packets.
pub(super) fn expand(heartbeat: &Heartbeat, sender: &Identity, own: &Identity) -> Option<Vec<u8>> {
    if identity_hash(sender) != heartbeat.from || identity_hash(own) != heartbeat.to {
        return None;
    }

    let number = heartbeat.number;
    SwimCodec::bare(&Header {
        src: sender.clone(),
        src_incarnation: heartbeat.incarnation,
        dst: own.clone(),
        message: if heartbeat.is_answer { foca::Message::Ack(number) } else { foca::Message::Ping(number) },
    })
}

//! Reads Alertmanager's notification log from its cluster port. The shadow sends a memberlist push/pull request without
//! members and without state, so that it does not join the cluster.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use serde::Deserialize;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::{Instant, timeout},
};

use super::{
    error::LogError,
    source::{Log, log_of},
};
use crate::{
    base::clock::{Clock, Time},
    cluster::memberlist::wire::{FullState, STREAM_BYTES_MAX, StreamMessage},
    config::server_flags::ShadowOptions,
    go::url::{Parts, split_port},
};

const CONNECT_LIMIT: Duration = Duration::from_secs(1);
const PULL_LIMIT: Duration = Duration::from_secs(10);
/// The time before cluster ports are tried again after a failure. It is long, because Alertmanager logs each stream
/// that it refuses.
const RETRY: Duration = Duration::from_secs(30);
const PEERS_TRIED_MAX: usize = 3;

/// A cluster member as Alertmanager's `/api/v2/status` lists it.
#[derive(Deserialize)]
pub struct Peer {
    #[serde(default)]
    name: String,
    address: String,
}

struct Failure {
    error: LogError,
    /// The start time of the Alertmanager process whose cluster port could not be read. After a restart of
    /// Alertmanager, the port is tried again at once.
    started_at: Time,
    retry_at: Instant,
}

pub struct ClusterPort {
    label: String,
    /// The host name in `--shadow.of`, at which Alertmanager's cluster port is tried too. If Alertmanager runs behind
    /// `docker run -p`, its advertised address is unreachable and only this host works.
    host: String,
    clock: Clock,
    /// The address of the Alertmanager cluster port that last answered, which is tried first.
    good: Option<String>,
    failure: Option<Failure>,
}

impl ClusterPort {
    pub fn new(flags: &ShadowOptions, clock: Clock) -> Self {
        let authority = Parts::split(&flags.url).host.unwrap_or_default();
        let name = split_port(authority).map_or(authority, |(name, _)| name);
        let host = if name.contains(':') { format!("[{name}]") } else { name.to_owned() };
        ClusterPort { label: flags.label.clone(), host, clock, good: None, failure: None }
    }

    /// Reads the notification log from the first of `peers` that answers, since each member has the whole log. Adds the
    /// duration of a successful read to `took`.
    pub async fn read(
        &mut self,
        peers: &[Peer],
        started_at: Time,
        bytes_max: usize,
        took: &mut Duration,
    ) -> Result<Log, LogError> {
        if let Some(failure) = &self.failure
            && started_at <= failure.started_at
            && self.clock.monotonic() < failure.retry_at
        {
            return Err(failure.error.clone());
        }

        let addresses = self.addresses(peers);
        let mut error = LogError::NoClusterPort;
        for address in &addresses {
            let began = self.clock.monotonic();
            let pulled = timeout(PULL_LIMIT, self.pull(address, bytes_max)).await;

            match pulled.unwrap_or_else(|late| Err(late.into())).map(|it| decode(&it, address, peers, bytes_max)) {
                Ok(Ok(log)) => {
                    *took += self.clock.monotonic() - began;
                    self.good = Some(address.clone());
                    self.failure = None;
                    return Ok(log);
                }
                Ok(Err(refusal)) => error = refusal,
                Err(source) if matches!(error, LogError::NoClusterPort) => {
                    error = LogError::Closed { tried: addresses.join(" or "), source: Arc::new(source) };
                }
                Err(_) => {}
            }
        }

        self.failure = Some(Failure { error: error.clone(), started_at, retry_at: self.clock.monotonic() + RETRY });
        Err(error)
    }

    /// Returns the addresses to try: those that `peers` advertise, and their ports at the host of `--shadow.of`.
    fn addresses(&self, peers: &[Peer]) -> Vec<String> {
        let mut advertised: Vec<SocketAddr> = peers.iter().filter_map(|peer| peer.address.parse().ok()).collect();
        advertised.sort_unstable();
        advertised.truncate(PEERS_TRIED_MAX);

        let mut all: Vec<String> = advertised.iter().map(SocketAddr::to_string).collect();
        for peer in advertised {
            let at_host = format!("{}:{}", self.host, peer.port());
            if !all.contains(&at_host) {
                all.push(at_host);
            }
        }

        all.sort_by_key(|address| self.good.as_ref() != Some(address));
        all
    }

    async fn pull(&self, address: &str, bytes_max: usize) -> io::Result<Vec<u8>> {
        let mut stream = timeout(CONNECT_LIMIT, TcpStream::connect(address)).await??;
        let request = StreamMessage::PushPull { join: false, nodes: Vec::new(), state: FullState::default() };
        stream.write_all(&request.encode(&self.label)).await?;

        let mut answer = Vec::new();
        // A read error is ignored, since a refusal may come as a reset. The bytes that have arrived decide.
        let _ = stream.take(stream_bytes_max(bytes_max) as u64).read_to_end(&mut answer).await;
        Ok(answer)
    }
}

/// Returns the size limit for the compressed state that Alertmanager's cluster port sends. `bytes_max` is the limit for
/// an uncompressed response.
fn stream_bytes_max(bytes_max: usize) -> usize {
    STREAM_BYTES_MAX.min(bytes_max / 3)
}

fn decode(answer: &[u8], address: &str, peers: &[Peer], bytes_max: usize) -> Result<Log, LogError> {
    if answer.len() >= stream_bytes_max(bytes_max) {
        return Err(LogError::TooLong);
    }
    let Ok(StreamMessage::PushPull { nodes, state, .. }) = StreamMessage::decode(answer, "") else {
        return Err(LogError::Refused { address: address.to_owned() });
    };

    let is_its_cluster = nodes.iter().any(|(node, _)| peers.iter().any(|peer| peer.name == node.name));
    if !is_its_cluster {
        return Err(LogError::OtherCluster { address: address.to_owned() });
    }
    if state.parts.iter().any(|part| part.data.len() > bytes_max / 2) {
        return Err(LogError::TooLong);
    }
    Ok(log_of(&state))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_of_the_url_is_tried_after_the_advertised_addresses() {
        let peers = ["10.0.0.2:9094", "10.0.0.1:9094"].map(|it| Peer { name: String::new(), address: it.to_owned() });

        for (url, wanted) in [
            ("http://me:secret@am:9093/x", "10.0.0.1:9094 10.0.0.2:9094 am:9094"),
            ("https://[::1]", "10.0.0.1:9094 10.0.0.2:9094 [::1]:9094"),
            ("http://10.0.0.2:9093", "10.0.0.1:9094 10.0.0.2:9094"),
        ] {
            let flags = ShadowOptions {
                url: url.to_owned(),
                shown_url: String::new(),
                http_config_file: None,
                label: String::new(),
            };
            let port = ClusterPort::new(&flags, Clock::system());
            assert_eq!(port.addresses(&peers).join(" "), wanted);
            assert!(port.addresses(&[]).is_empty());
        }
    }

    #[test]
    fn the_log_of_another_cluster_is_not_taken() {
        let peers = [Peer { name: "ours".to_owned(), address: String::new() }];
        let answer = StreamMessage::PushPull { join: false, nodes: Vec::new(), state: FullState::default() }.encode("");
        assert!(matches!(decode(&answer, "am:9094", &peers, 1 << 20), Err(LogError::OtherCluster { .. })));
    }
}

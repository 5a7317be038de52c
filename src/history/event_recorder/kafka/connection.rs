//! A connection to one Kafka broker, with one request in flight at a time. It must be dropped after any error.

use std::{io, time::Duration};

use futures_util::FutureExt as _;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    time::timeout,
};

use super::{error::Error, wire::Request};
use crate::{
    base::host_port::HostPort,
    net::{
        http_client::{Dialer, client_config},
        settings::TlsConfig,
        tls::ServerName,
    },
};

/// The timeout for a TLS handshake, a write or a read. It is longer than a leader may wait for its replicas.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The maximum size of a response in bytes. It is enough for the metadata of a topic with 100,000 partitions.
const RESPONSE_BYTES_MAX: usize = 8 << 20;

trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for T {}

/// The settings for opening connections to brokers.
pub struct Connector {
    pub dialer: Dialer,
    pub tls: Option<TlsConfig>,
    pub client_id: String,
}

pub struct Connection {
    stream: Box<dyn Stream>,
    client_id: String,
    /// The correlation id of the last request.
    correlation_id: i32,
}

impl Connector {
    pub async fn connect(&self, broker: &HostPort) -> Result<Connection, Error> {
        let dialer = self.dialer.clone();
        let host = broker.host.clone();
        let port = broker.port;
        let dial = |progress| async move { dialer.dial(&host, port, &progress).await };

        let tcp = self.dialer.limits.run(&format!("{}:{port}", broker.host), dial).await;
        let tcp = tcp.map_err(|late| io::Error::other(late.text))?;
        let tcp = tcp.map_err(|(_, reason)| io::Error::other(reason))?;

        let stream: Box<dyn Stream> = match self.tls.clone() {
            None => Box::new(tcp),
            Some(tls) => {
                let name = if tls.server_name.is_empty() { &broker.host } else { &tls.server_name };
                let name = ServerName::new(name)
                    .ok_or_else(|| io::Error::other(format!("{name:?} is no valid server name")))?;

                // The files are read for each connection, so that renewed certificates need no reload.
                let config = tokio::task::spawn_blocking(move || client_config(&tls)).await;
                let config = config.map_err(io::Error::other)?.map_err(io::Error::other)?;
                Box::new(in_time(config.connect(&name, tcp)).await?)
            }
        };

        Ok(Connection { stream, client_id: self.client_id.clone(), correlation_id: 0 })
    }
}

impl Connection {
    /// Whether the connection to the broker is still open and can take a request. It checks by trying to read, which
    /// between requests completes only if the broker has closed the connection. With `acks: none`, closing is also how
    /// a broker reports errors.
    pub fn is_idle(&mut self) -> bool {
        self.stream.read_u8().now_or_never().is_none()
    }

    pub async fn send(&mut self, request: &Request) -> Result<(), Error> {
        self.correlation_id = self.correlation_id.wrapping_add(1);
        in_time(self.stream.write_all(&request.frame(self.correlation_id, &self.client_id))).await?;
        in_time(self.stream.flush()).await
    }

    /// Reads the response to the last request, and returns its body.
    pub async fn receive(&mut self) -> Result<Vec<u8>, Error> {
        let length = in_time(self.stream.read_u32()).await? as usize;
        if !(4..=RESPONSE_BYTES_MAX).contains(&length) {
            return Err(Error::Malformed);
        }

        let correlation_id = in_time(self.stream.read_i32()).await?;
        if correlation_id != self.correlation_id {
            return Err(Error::Malformed);
        }

        let mut body = vec![0; length - 4];
        in_time(self.stream.read_exact(&mut body)).await?;
        Ok(body)
    }
}

async fn in_time<T>(operation: impl Future<Output = io::Result<T>>) -> Result<T, Error> {
    let result = timeout(TIMEOUT, operation).await.map_err(|_| Error::Timeout)?;
    result.map_err(|error| if error.kind() == io::ErrorKind::UnexpectedEof { Error::Closed } else { error.into() })
}

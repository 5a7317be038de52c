//! The HTTP server: listeners, TLS, authentication, limits, and the pages outside the API and the web interface.
//!
//! Requests go on to [`Api`] and [`Ui`]. This module knows nothing else of the program, apart from its metrics and a
//! channel on which it asks for a reload. See tests/alertmanager/server.md.
//!
//! Start-up has two steps, so that a port in use or an invalid web configuration file is reported before anything else
//! starts: [`Web::bind`] opens the sockets, [`Web::serve`] answers requests.

mod auth;
mod client_stream;
mod cors;
mod failed_posts;
mod framing;
mod headers;
mod limits;
mod listen;
mod pages;
mod repoll;
mod routes;
mod serve;
mod service;

#[cfg(test)]
mod access_tests;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

use std::{net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

use tokio::{
    net::TcpListener,
    sync::{Semaphore, mpsc, oneshot, watch},
    task::JoinSet,
};

pub use self::{listen::ListenError, serve::CONNECTIONS_MAX};
use self::{
    serve::Server,
    service::{OpenFile, Service},
};
use crate::{
    config::server_flags::AccessOptions,
    go::re2::Anchored,
    net::web_file::{Acceptor, WebFileError},
    web::{api::Api, ui::Ui},
};

/// The server's settings, from the command-line flags.
#[derive(Clone, Debug, Default)]
pub struct WebOptions {
    /// The addresses to listen on, as `host:port`. The host may be empty or in brackets.
    pub listen_addresses: Vec<String>,
    /// Whether to use the sockets that systemd passes, instead of `listen_addresses`.
    pub systemd_socket: bool,
    pub config_file: Option<PathBuf>,
    /// The path prefix of all routes: `--web.route-prefix`, or else the path of the external URL.
    pub route_prefix: String,
    /// The origins whose pages may use the API (CORS). `None` allows no other origin.
    pub cors_origin: Option<Anchored>,
    pub access: AccessOptions,
    /// The maximum number of concurrent GET requests. 0 means the number of CPUs, but at least 8.
    pub get_concurrency: usize,
    /// The time limit for one request. `None` or zero means no limit.
    pub timeout: Option<Duration>,
    /// The process's limit of open file descriptors, or `None` if it is unlimited.
    pub open_files_max: Option<u64>,
    /// Whether to only check the listen addresses, without opening a socket.
    pub is_rehearsal: bool,
}

/// A request to reload the configuration; the result is sent back on the channel.
pub type ReloadRequest = oneshot::Sender<Result<(), ReloadFailed>>;

/// Why the configuration could not be reloaded.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct ReloadFailed(pub String);

/// Why the server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum WebError {
    #[error(transparent)]
    Listen(#[from] ListenError),
    #[error(transparent)]
    File(#[from] WebFileError),
}

/// A server whose sockets are bound, but which does not answer requests yet.
pub struct Web {
    options: WebOptions,
    listeners: Vec<TcpListener>,
    file: Option<OpenFile>,
    tls: Option<Acceptor>,
}

impl Web {
    /// Reads the web configuration file and the files that it names, and opens the sockets.
    ///
    /// # Errors
    /// A file is unreadable or invalid, or an address cannot be bound; the text names it.
    pub async fn bind(options: WebOptions) -> Result<Self, WebError> {
        let file = service::open_file(options.config_file.as_ref())?;
        let tls = match &file {
            Some((file, settings)) if settings.tls.is_some() => Some(Acceptor::new(Arc::clone(file), settings.http2)),
            _ => None,
        };
        if let Some(tls) = &tls {
            tls.current()?;
        }

        let listeners = match (options.systemd_socket, options.is_rehearsal) {
            (true, false) => listen::from_systemd()?,
            (false, false) => listen::open(&options.listen_addresses).await?,
            (true, true) => Vec::new(),
            (false, true) => listen::rehearse(&options.listen_addresses).await.map(|()| Vec::new())?,
        };
        Ok(Web { options, listeners, file, tls })
    }

    /// Returns the addresses that the server listens on, in the order of the flags.
    #[must_use]
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.listeners.iter().filter_map(|listener| listener.local_addr().ok()).collect()
    }

    /// Answers requests until `stop` becomes true or its sender is dropped. Requests in flight then get the grace
    /// period `drain` to finish, and idle connections are closed at once.
    pub async fn serve(
        self,
        api: Arc<Api>,
        ui: Arc<Ui>,
        reload: mpsc::Sender<ReloadRequest>,
        stop: watch::Receiver<bool>,
        drain: Duration,
    ) {
        let http2 = self.tls.is_some() && self.file.as_ref().is_some_and(|(_, settings)| settings.http2);
        let encryption = if self.tls.is_some() { "TLS is enabled." } else { "TLS is disabled." };
        for address in self.addresses() {
            tracing::info!(%address, "Listening on");
            tracing::info!(http2, %address, "{encryption}");
        }

        let metrics = Arc::clone(&api.metrics);
        let failed_posts = Arc::new(failed_posts::FailedPosts::new(&metrics, api.clock.clone()));
        let service = Arc::new(Service::new(&self.options, self.file, api, Arc::clone(&ui), reload));
        let permits = Arc::new(Semaphore::new(serve::connections_max(self.options.open_files_max)));
        let server = Arc::new(Server { service, failed_posts, tls: self.tls, metrics, permits });

        let mut loops = JoinSet::new();
        for listener in self.listeners {
            loops.spawn(Arc::clone(&server).run(listener, stop.clone(), drain));
        }
        let mut stopping = stop;
        loops.spawn(async move {
            serve::stopped(&mut stopping).await;
            ui.close_streams();
        });
        loops.join_all().await;
    }
}

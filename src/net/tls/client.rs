//! Makes outgoing TLS connections: does the handshake, and checks the server's certificate.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use openssl::{
    error::ErrorStack,
    ssl::{Ssl, SslContext, SslMethod, SslOptions, SslVerifyMode},
};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{
    Identity, Roots, ServerName, Stream, Versions, context,
    error::library_text,
    verify::{self, Verifier},
};

/// Which server certificates a TLS client accepts.
#[derive(Clone, Debug)]
pub enum Trust {
    Roots(Arc<Roots>),
    /// Accepts any server certificate, as `insecure_skip_verify` asks. The server must still prove that it has the
    /// certificate's private key.
    Anyone,
}

/// The settings with which a client makes TLS connections. All clients share one OpenSSL context, so thousands of
/// receivers cost little memory.
#[derive(Clone, Debug)]
pub struct Client {
    pub trust: Trust,
    pub identity: Option<Identity>,
    pub versions: Versions,
    /// The application protocols to offer, one of the lists in [`super::alpn`].
    pub alpn: &'static [u8],
}

impl Client {
    /// Does the TLS handshake with the server `name` over `io`.
    ///
    /// # Errors
    /// `InvalidData` if either side refused, else the error of `io`.
    pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(&self, name: &ServerName, io: S) -> io::Result<Stream<S>> {
        let mut ssl = self.ssl(name).map_err(|error| io::Error::other(library_text(&error)))?;
        let verifier = match &self.trust {
            Trust::Anyone => None,
            Trust::Roots(roots) => {
                let roots = Arc::clone(roots);
                let name = name.clone();
                Some(Verifier::install(&mut ssl, SslVerifyMode::PEER, move |chain| {
                    verify::server(chain, &roots, &name)
                }))
            }
        };

        ssl.set_connect_state();
        Stream::handshake(ssl, io, verifier).await
    }

    fn ssl(&self, name: &ServerName) -> Result<Ssl, ErrorStack> {
        let mut ssl = Ssl::new(shared_context()?)?;
        ssl.set_min_proto_version(context::protocol(self.versions.min))?;
        ssl.set_max_proto_version(context::protocol(self.versions.max))?;

        if !self.alpn.is_empty() {
            ssl.set_alpn_protos(self.alpn)?;
        }
        if let Some(host) = name.host() {
            ssl.set_hostname(host)?;
        }
        if let Some(identity) = &self.identity {
            identity.present(&mut ssl)?;
        }

        Ok(ssl)
    }
}

fn shared_context() -> Result<&'static SslContext, ErrorStack> {
    static CONTEXT: OnceLock<SslContext> = OnceLock::new();
    if let Some(context) = CONTEXT.get() {
        return Ok(context);
    }

    let mut builder = context::builder(SslMethod::tls_client())?;
    builder.set_options(SslOptions::NO_TICKET);
    Ok(CONTEXT.get_or_init(|| builder.build()))
}

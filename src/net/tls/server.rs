//! Accepts incoming TLS connections: does the handshake, and checks client certificates.

use std::{io, sync::Arc};

use openssl::{
    error::ErrorStack,
    ssl::{AlpnError, Ssl, SslContext, SslContextBuilder, SslMethod, SslOptions, SslVerifyMode, select_next_proto},
};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{
    Identity, Roots, Stream, Versions,
    context::{self, SUITES, SUITES_OF_TLS13},
    error::library_text,
    verify::{self, Verifier},
};
use crate::net::settings::TlsVersion;

/// A server's settings, apart from its certificate.
#[derive(Debug)]
pub struct ServerOptions<'a> {
    pub versions: Versions,
    /// The allowed cipher suites, by Go's names. Empty selects Go's defaults. As in Go, the list does not apply to TLS
    /// 1.3.
    pub cipher_suites: &'a [String],
    /// The allowed curves, by Go's names. Empty selects Go's defaults.
    pub curves: &'a [String],
    pub prefer_server_order: bool,
    /// The application protocols to accept, one of the lists in [`super::alpn`].
    pub alpn: &'static [u8],
    /// The requirements for client certificates. With `None`, clients are not asked for one.
    pub clients: Option<ClientCheck>,
}

/// What a server demands of clients' certificates.
#[derive(Debug)]
pub struct ClientCheck {
    pub is_required: bool,
    /// The roots that a client's certificate must lead to. `None` accepts any certificate, as long as the client has
    /// its key.
    pub roots: Option<Arc<Roots>>,
    /// If set, a client needs a certificate with one of these subject alternative names.
    pub allowed_names: Option<Vec<String>>,
}

/// A configured TLS server, with its certificate and its rules for client certificates. It does the handshake on
/// incoming connections.
#[derive(Debug)]
pub struct Server {
    context: SslContext,
    identity: Identity,
    clients: Option<Arc<ClientCheck>>,
}

impl Server {
    /// Creates a server that presents `identity`.
    ///
    /// # Errors
    /// A cipher suite or curve in `options` is unknown, or none of them is usable.
    pub fn new(identity: Identity, options: ServerOptions<'_>) -> Result<Self, String> {
        let mut builder = builder(&options).map_err(|error| library_text(&error))?;
        restrict_suites(&mut builder, options.cipher_suites, options.versions)?;
        restrict_curves(&mut builder, options.curves)?;
        Ok(Server { context: builder.build(), identity, clients: options.clients.map(Arc::new) })
    }

    /// Does the TLS handshake with a client over `io`.
    ///
    /// # Errors
    /// `InvalidData` if either side refused, else the error of `io`.
    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(&self, io: S) -> io::Result<Stream<S>> {
        let failed = |error| io::Error::other(library_text(&error));
        let mut ssl = Ssl::new(&self.context).map_err(failed)?;
        self.identity.present(&mut ssl).map_err(failed)?;

        let verifier = self.clients.clone().map(|check| {
            let mut mode = SslVerifyMode::PEER;
            mode.set(SslVerifyMode::FAIL_IF_NO_PEER_CERT, check.is_required || check.allowed_names.is_some());
            Verifier::install(&mut ssl, mode, move |chain| verify::client(chain, &check))
        });

        ssl.set_accept_state();
        Stream::handshake(ssl, io, verifier).await
    }
}

fn builder(options: &ServerOptions<'_>) -> Result<SslContextBuilder, ErrorStack> {
    let mut builder = context::builder(SslMethod::tls_server())?;
    builder.set_min_proto_version(context::protocol(options.versions.min))?;
    builder.set_max_proto_version(context::protocol(options.versions.max))?;
    if options.prefer_server_order {
        builder.set_options(SslOptions::CIPHER_SERVER_PREFERENCE);
    }

    let own = options.alpn;
    if !own.is_empty() {
        builder.set_alpn_select_callback(move |_, offered| select_next_proto(own, offered).ok_or(AlpnError::NOACK));
    }

    if let Some(check) = &options.clients {
        // A resumed session would skip the check, also after the certificate has expired.
        builder.set_options(SslOptions::NO_TICKET);
        builder.set_num_tickets(0)?;
        for root in check.roots.iter().flat_map(|roots| roots.to_announce()) {
            builder.add_client_ca(&root)?;
        }
    }

    Ok(builder)
}

fn restrict_suites(builder: &mut SslContextBuilder, names: &[String], versions: Versions) -> Result<(), String> {
    if names.is_empty() {
        return Ok(());
    }

    let mut suites = Vec::new();
    for name in names.iter().filter(|name| !SUITES_OF_TLS13.contains(&name.as_str())) {
        let suite = SUITES.iter().find(|(known, _)| known == name);
        suites.push(suite.ok_or_else(|| format!("unknown cipher: {name}"))?.1);
    }

    let restricted = if !suites.is_empty() {
        builder.set_cipher_list(&suites.join(":"))
    } else if versions.max == TlsVersion::Tls13 {
        builder.set_min_proto_version(context::protocol(TlsVersion::Tls13))
    } else {
        return Err("cipher_suites has only suites of TLS13, which max_version excludes".to_owned());
    };
    restricted.map_err(|error| library_text(&error))
}

fn restrict_curves(builder: &mut SslContextBuilder, names: &[String]) -> Result<(), String> {
    if names.is_empty() {
        return Ok(());
    }

    let mut curves = Vec::new();
    for name in names {
        let curve = match name.as_str() {
            "CurveP256" => "P-256",
            "CurveP384" => "P-384",
            "CurveP521" => "P-521",
            "X25519" | "X25519MLKEM768" => name,
            _ => return Err(format!("unknown curve: {name}")),
        };
        // OpenSSL refuses a list with a curve that it lacks, or with one twice.
        if !curves.contains(&curve) && builder.set_groups_list(curve).is_ok() {
            curves.push(curve);
        }
    }

    if curves.is_empty() {
        return Err(format!("curve_preferences: {} has none of these; add CurveP256", openssl::version::version()));
    }
    builder.set_groups_list(&curves.join(":")).map_err(|error| library_text(&error))
}

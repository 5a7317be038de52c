//! A scripted mail server on loopback.

use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::{ServerConfig, pki_types::PrivateKeyDer};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;

/// An action that the server takes instead of sending its usual reply.
#[derive(Clone, Debug)]
pub(super) enum Act {
    /// Sends these bytes.
    Say(Vec<u8>),
    /// Closes the connection.
    Close,
    /// Keeps the connection open without replying, and pauses tokio's clock so that timeouts elapse at once.
    Hang,
}

pub(super) fn say(text: &str) -> Act {
    Act::Say(format!("{text}\r\n").into_bytes())
}

#[derive(Clone, Default)]
pub(super) struct Script {
    /// The extensions to advertise in the reply to EHLO.
    pub extensions: Vec<&'static str>,
    /// The actions that replace the usual replies, by stage. A stage is `CONNECT`, a command or its beginning, or `EOM`
    /// for the end of the mail.
    pub acts: Vec<(&'static str, Act)>,
    pub tls: Option<Arc<ServerConfig>>,
    pub implicit: bool,
    /// Bytes that are sent in plaintext together with the reply to STARTTLS.
    pub injected: &'static str,
}

/// A running mail server that records each received command, and each mail as one entry.
pub(super) struct Server {
    pub port: u16,
    received: Arc<Mutex<Vec<String>>>,
    script: Arc<Mutex<Script>>,
}

impl Server {
    pub(super) async fn start(script: Script) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let received = Arc::new(Mutex::new(Vec::new()));

        let script = Arc::new(Mutex::new(script));

        let log = Arc::clone(&received);
        let current = Arc::clone(&script);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let session = Session { script: current.lock().unwrap().clone(), received: Arc::clone(&log) };
                tokio::spawn(async move {
                    // Errors are ignored, because in some tests the client disconnects.
                    let _ = session.serve(stream).await;
                });
            }
        });

        Server { port, received, script }
    }

    /// Replaces the script's actions for later connections.
    pub(super) fn set_acts(&self, acts: Vec<(&'static str, Act)>) {
        self.script.lock().unwrap().acts = acts;
    }

    /// The commands received so far.
    pub(super) fn received(&self) -> Vec<String> {
        self.received.lock().unwrap().clone()
    }

    /// Waits for QUIT, and returns the commands received until then.
    pub(super) async fn received_until_quit(&self) -> Vec<String> {
        let has_quit = async {
            while !self.received().iter().any(|line| line == "QUIT") {
                sleep(Duration::from_millis(2)).await;
            }
        };
        timeout(Duration::from_secs(10), has_quit).await.expect("the client should say goodbye");
        self.received()
    }

    /// The mail as it was received, dots unstuffed.
    pub(super) fn mail(&self) -> String {
        let received = self.received();
        let mail = received.iter().find_map(|line| line.strip_prefix("mail: "));
        mail.expect("a mail should have been received").to_owned()
    }
}

struct Session {
    script: Script,
    received: Arc<Mutex<Vec<String>>>,
}

impl Session {
    async fn serve(&self, stream: TcpStream) -> io::Result<()> {
        let acceptor = self.script.tls.clone().map(TlsAcceptor::from);
        if self.script.implicit
            && let Some(acceptor) = &acceptor
        {
            return self.talk(acceptor.accept(stream).await?, true).await.map(drop);
        }

        let Some(stream) = self.talk(stream, false).await? else { return Ok(()) };
        match acceptor {
            Some(acceptor) => self.talk(acceptor.accept(stream).await?, true).await.map(drop),
            None => Ok(()),
        }
    }

    /// Serves commands until QUIT or STARTTLS. After STARTTLS, returns the stream for the handshake.
    async fn talk<S: AsyncRead + AsyncWrite + Unpin>(&self, stream: S, encrypted: bool) -> io::Result<Option<S>> {
        let mut stream = BufReader::new(stream);
        if !encrypted || self.script.implicit {
            self.answer(&mut stream, "CONNECT", "220 test ESMTP").await?;
        }

        loop {
            let line = read(&mut stream).await?;
            self.record(&line);

            let verb = line.split(' ').next().unwrap_or_default().to_ascii_uppercase();
            match verb.as_str() {
                "EHLO" => self.answer(&mut stream, "EHLO", &self.extensions()).await?,
                "AUTH" => self.authenticate(&mut stream, &line).await?,
                "DATA" => {
                    self.answer(&mut stream, "DATA", "354 go on").await?;
                    self.mail(&mut stream).await?;
                    self.answer(&mut stream, "EOM", "250 queued").await?;
                }
                "STARTTLS" => {
                    let yes = format!("220 go ahead\r\n{}", self.script.injected);
                    self.answer(&mut stream, "STARTTLS", yes.trim_end()).await?;
                    return Ok(Some(stream.into_inner()));
                }
                "QUIT" => {
                    self.answer(&mut stream, "QUIT", "221 bye").await?;
                    return Ok(None);
                }
                _ => self.answer(&mut stream, &line, "250 ok").await?,
            }
        }
    }

    fn record(&self, line: &str) {
        self.received.lock().unwrap().push(line.to_owned());
    }

    fn extensions(&self) -> String {
        let lines: Vec<&str> = std::iter::once("test").chain(self.script.extensions.iter().copied()).collect();
        let (last, first) = lines.split_last().unwrap();
        first.iter().flat_map(|line| ["250-", line, "\r\n"]).collect::<String>() + "250 " + last
    }

    async fn answer<S: AsyncWrite + Unpin>(&self, stream: &mut S, stage: &str, usual: &str) -> io::Result<()> {
        match self.script.acts.iter().find(|(at, _)| stage.starts_with(at)) {
            None => stream.write_all(format!("{usual}\r\n").as_bytes()).await?,
            Some((_, Act::Say(bytes))) => stream.write_all(bytes).await?,
            Some((_, Act::Close)) => return Err(io::ErrorKind::ConnectionAborted.into()),
            Some((_, Act::Hang)) => {
                tokio::time::pause();
                std::future::pending::<()>().await;
            }
        }
        stream.flush().await
    }

    async fn authenticate<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: &mut BufReader<S>,
        line: &str,
    ) -> io::Result<()> {
        let prompts: &[&str] = match line {
            "AUTH LOGIN" => &["Username:", "Password:"],
            "AUTH CRAM-MD5" => &["<1896.697170952@postoffice.reston.mci.net>"],
            _ => &[],
        };

        for prompt in prompts {
            let prompt = format!("334 {}", BASE64_STANDARD.encode(prompt));
            self.answer(stream, "PROMPT", &prompt).await?;
            let answer = read(stream).await?;
            self.record(&answer);
            if answer == "*" {
                return self.answer(stream, "*", "501 cancelled").await;
            }
        }

        self.answer(stream, "AUTH", "235 welcome").await
    }

    async fn mail<S: AsyncRead + Unpin>(&self, stream: &mut BufReader<S>) -> io::Result<()> {
        let mut mail = String::from("mail: ");
        loop {
            let mut line = String::new();
            if stream.read_line(&mut line).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }

            assert!(line.ends_with("\r\n"), "a line break must be CRLF: {line:?}");
            if line == ".\r\n" {
                self.record(&mail);
                return Ok(());
            }
            mail.push_str(line.trim_prefix('.'));
        }
    }
}

async fn read<S: AsyncRead + Unpin>(stream: &mut BufReader<S>) -> io::Result<String> {
    let mut line = String::new();
    if stream.read_line(&mut line).await? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line.trim_end_matches("\r\n").to_owned())
}

/// A certificate authority, and a server configuration with a certificate that it has signed.
pub(super) struct Certificates {
    /// The authority's certificate in PEM.
    pub ca: String,
    pub server: Arc<ServerConfig>,
}

/// Creates an authority and a certificate for the server `name`, which supports the TLS `versions`.
pub(super) fn certificates(name: &str, versions: &[&'static rustls::SupportedProtocolVersion]) -> Certificates {
    let mut ca = CertificateParams::new(Vec::new()).unwrap();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap();

    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new(vec![name.to_owned()]).unwrap().signed_by(&key, &ca).unwrap();

    #[expect(deprecated, reason = "the other end of a test needs no post-quantum algorithms")]
    let server = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_protocol_versions(versions)
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![leaf.der().clone()], PrivateKeyDer::Pkcs8(key.serialize_der().into()))
        .unwrap();
    Certificates { ca: ca.pem(), server: Arc::new(server) }
}

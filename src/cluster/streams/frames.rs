//! The framing of a stream: a fixed-size preface in each direction, then length-prefixed frames, which are encrypted if
//! there is a secret. The preface has the protocol versions, the cluster's id and a random number.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf, split},
    time::timeout,
};

use crate::cluster::{
    codec::MESSAGE_BYTES_MAX,
    env::Env,
    network::Stream,
    wire::{FLAG_SEALED, MAGIC, Message, Refused, VERSION_MAX, VERSION_MIN},
};

const PREFACE_BYTES: usize = 29;
const READ_STEP_BYTES: usize = 64 << 10;
/// The minimum time allowed for reading a frame's body, even if `--cluster.tcp-timeout` is shorter.
const READ_TIMEOUT_MIN: Duration = Duration::from_secs(5);

/// Why a stream could not be opened, or ended.
#[derive(Debug, thiserror::Error)]
pub enum StreamError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("timed out")]
    Timeout,
    #[error("not a node of this cluster ({0})")]
    NotFromCluster(&'static str),
    /// The other side closed the stream or stayed silent, instead of sending the opening bytes (preface) of Carillon's
    /// protocol. An Alertmanager does that.
    #[error("the peer does not answer in Carillon's protocol")]
    NoPreface,
    #[error("malformed message")]
    Malformed,
    #[error("{}", explained(.0))]
    Refused(Refused),
}

fn explained(refused: &Refused) -> &'static str {
    match refused {
        Refused::Yourself => "the address leads to this node",
        Refused::NameTaken { .. } => "another node has this node's name",
        Refused::NotAMember => "the peer is shutting down, or another node has its name",
        Refused::SomeoneElse => "another node has the address now",
    }
}

impl StreamError {
    /// Whether the other side closed the stream.
    pub fn is_closed(&self) -> bool {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        matches!(self, StreamError::Io(error) if matches!(error.kind(), UnexpectedEof | ConnectionReset | BrokenPipe))
    }

    pub fn is_refused_connection(&self) -> bool {
        matches!(self, StreamError::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused)
    }
}

/// The reading and the writing half of a framed stream between two nodes, whose opening bytes (prefaces) have shown
/// them to be compatible.
pub struct Frames {
    pub reader: FrameReader,
    pub writer: FrameWriter,
}

pub struct FrameReader {
    io: ReadHalf<Box<dyn Stream>>,
    /// Whether the peer encrypts the frames that it sends, as it announced at the start of the stream. The two
    /// directions of a stream may differ.
    is_sealed: bool,
    associated_data: AssociatedData,
    env: Arc<Env>,
    is_link: bool,
    /// The size of the last frame that was read, in bytes.
    pub last_bytes: usize,
}

pub struct FrameWriter {
    io: WriteHalf<Box<dyn Stream>>,
    associated_data: AssociatedData,
    env: Arc<Env>,
    is_link: bool,
}

impl Frames {
    /// Marks the stream as a long-lived message stream. The TLS metrics count the frames of such a stream as packets.
    pub fn for_link(mut self) -> Self {
        self.reader.is_link = true;
        self.writer.is_link = true;
        self
    }
}

/// The associated data that is authenticated with an encrypted frame: both sides' opening bytes (prefaces), the
/// direction and the frame's index. It prevents a frame from being replayed elsewhere.
pub struct AssociatedData {
    bytes: [u8; 2 * PREFACE_BYTES + 9],
    count: u64,
}

impl AssociatedData {
    pub fn new(client: &[u8; PREFACE_BYTES], server: &[u8; PREFACE_BYTES], from_client: bool) -> Self {
        let mut bytes = [0; 2 * PREFACE_BYTES + 9];
        bytes[..PREFACE_BYTES].copy_from_slice(client);
        bytes[PREFACE_BYTES..2 * PREFACE_BYTES].copy_from_slice(server);
        bytes[2 * PREFACE_BYTES] = u8::from(from_client);
        AssociatedData { bytes, count: 0 }
    }

    pub fn next(&mut self) -> &[u8] {
        self.bytes[2 * PREFACE_BYTES + 1..].copy_from_slice(&self.count.to_le_bytes());
        self.count += 1;
        &self.bytes
    }
}

impl FrameReader {
    /// Reads the next message, and skips messages of unknown kinds. The wait for a frame has no timeout, but reading
    /// its body has.
    pub async fn read(&mut self) -> Result<Message, StreamError> {
        let mut read = self.read_message().await;
        while matches!(read, Ok(Message::Unknown(_))) {
            read = self.read_message().await;
        }

        let is_end = |error: &StreamError| matches!(error, StreamError::Io(error) if error.kind() == io::ErrorKind::UnexpectedEof);
        if read.as_ref().is_err_and(|error| !is_end(error)) {
            self.env.metrics.tls.read_errors_total.inc();
        }
        read
    }

    async fn read_message(&mut self) -> Result<Message, StreamError> {
        let mut length = [0u8; 4];
        self.io.read_exact(&mut length).await?;
        let length = u32::from_le_bytes(length) as usize;
        if length > MESSAGE_BYTES_MAX {
            return Err(StreamError::Malformed);
        }

        let body = timeout(self.env.config.tcp_timeout.max(READ_TIMEOUT_MIN), self.read_body(length));
        let body = body.await.map_err(|_| StreamError::Timeout)??;
        self.last_bytes = length;
        self.env.metrics.stream_received_bytes_total.inc_by(length as u64 + 4);
        if self.is_link {
            self.env.metrics.tls.packet_bytes_received_total.inc_by(length as u64);
        }

        let body = if self.is_sealed {
            self.env.keyring.open(self.associated_data.next(), &body).ok_or_else(|| self.env.count_rejected("seal"))?
        } else {
            body
        };

        let message = Message::decode(&Bytes::from(body));
        message.map_err(|_| {
            self.env.metrics.malformed_total.inc();
            StreamError::Malformed
        })
    }

    /// Reads a frame's body of `length` bytes. Memory is allocated only as the bytes arrive, since the length is
    /// untrusted.
    async fn read_body(&mut self, length: usize) -> Result<Vec<u8>, StreamError> {
        let mut body = Vec::new();
        while body.len() < length {
            let start = body.len();
            body.resize((start + READ_STEP_BYTES).min(length), 0);
            self.io.read_exact(body.get_mut(start..).unwrap_or_default()).await?;
        }
        Ok(body)
    }
}

impl FrameWriter {
    pub async fn write(&mut self, message: &Message) -> Result<(), StreamError> {
        self.write_encoded(message.encode()).await
    }

    pub async fn write_encoded(&mut self, body: Vec<u8>) -> Result<(), StreamError> {
        let body =
            if self.env.keyring.encrypts() { self.env.keyring.seal(self.associated_data.next(), body) } else { body };
        let length = u32::try_from(body.len()).map_err(|_| StreamError::Malformed)?;
        let mut frame = Vec::with_capacity(body.len() + 4);
        frame.extend_from_slice(&length.to_le_bytes());
        frame.extend_from_slice(&body);

        self.env.metrics.stream_sent_bytes_total.inc_by(frame.len() as u64);
        if self.is_link {
            self.env.metrics.tls.packet_bytes_sent_total.inc_by(body.len() as u64);
        }

        let written = timeout(self.env.config.tcp_timeout, async {
            self.io.write_all(&frame).await?;
            self.io.flush().await
        });
        let written = written.await.map_err(|_| StreamError::Timeout).and_then(|written| Ok(written?));

        if written.is_err() {
            let connection = if self.is_link { "packet" } else { "stream" };
            self.env.metrics.tls.write_errors_total.with_label_values(&[connection]).inc();
        }
        written
    }
}

fn preface(env: &Env) -> [u8; PREFACE_BYTES] {
    let mut preface = [0; PREFACE_BYTES];
    preface[..2].copy_from_slice(&MAGIC);
    preface[2] = VERSION_MIN;
    preface[3] = VERSION_MAX;
    preface[4] = if env.keyring.encrypts() { FLAG_SEALED } else { 0 };
    preface[5..13].copy_from_slice(&env.cluster);
    preface[13..21].copy_from_slice(&env.random.next_u64().to_le_bytes());
    preface[21..].copy_from_slice(&env.random.next_u64().to_le_bytes());
    preface
}

fn check_preface(env: &Env, theirs: &[u8; PREFACE_BYTES]) -> Result<(), StreamError> {
    if theirs[..2] != MAGIC {
        return Err(env.count_rejected("foreign"));
    }
    if theirs[2] > VERSION_MAX || theirs[3] < VERSION_MIN {
        return Err(env.count_rejected("version"));
    }
    let has_unknown_flags = theirs[4] & !FLAG_SEALED != 0;
    if has_unknown_flags || !env.keyring.accepts(theirs[4] == FLAG_SEALED) {
        return Err(env.count_rejected("seal"));
    }
    if theirs[5..13] != env.cluster {
        return Err(env.count_rejected("label"));
    }

    Ok(())
}

/// Opens Carillon's protocol on `stream` as the dialing side. Each side sends a *preface* with its protocol versions, a
/// random number and a hash of the cluster's label, which is not revealed itself.
///
/// Without TLS, an Alertmanager closes the stream when it gets a preface. Under TLS, it would take the preface for the
/// length of a 16 MB frame and wait for that frame. So under TLS only the magic bytes are sent at first, and an
/// Alertmanager is recognized by not answering within `silence`.
pub async fn dial(env: &Arc<Env>, mut stream: Box<dyn Stream>, silence: Duration) -> Result<Frames, StreamError> {
    let own = preface(env);
    let mut theirs = [0; PREFACE_BYTES];

    let (first, rest) = own.split_at(if env.config.tls.is_some() { MAGIC.len() } else { PREFACE_BYTES });
    stream.write_all(first).await?;
    stream.flush().await?;

    let answer = timeout(silence, stream.read_u8()).await.map_err(|_| StreamError::NoPreface)?;
    theirs[0] = answer
        .map_err(StreamError::Io)
        .map_err(|error| if error.is_closed() { StreamError::NoPreface } else { error })?;

    stream.write_all(rest).await?;
    stream.flush().await?;
    stream.read_exact(&mut theirs[1..]).await?;
    open(env, stream, own, theirs, true)
}

/// Opens Carillon's protocol on `stream` as the accepting side, by exchanging protocol versions and cluster ids (the
/// prefaces). `head` holds the stream's first two bytes, which were already read.
pub async fn accept(env: &Arc<Env>, mut stream: Box<dyn Stream>, head: [u8; 2]) -> Result<Frames, StreamError> {
    let own = preface(env);
    let mut theirs = [0; PREFACE_BYTES];
    stream.write_all(&own).await?;
    stream.flush().await?;

    head.as_slice().chain(&mut stream).read_exact(&mut theirs).await?;
    open(env, stream, own, theirs, false)
}

fn open(
    env: &Arc<Env>,
    stream: Box<dyn Stream>,
    own: [u8; PREFACE_BYTES],
    theirs: [u8; PREFACE_BYTES],
    is_client: bool,
) -> Result<Frames, StreamError> {
    check_preface(env, &theirs)?;

    let (client, server) = if is_client { (&own, &theirs) } else { (&theirs, &own) };
    let (read, write) = split(stream);
    Ok(Frames {
        reader: FrameReader {
            io: read,
            last_bytes: 0,
            is_sealed: theirs[4] == FLAG_SEALED,
            associated_data: AssociatedData::new(client, server, !is_client),
            env: Arc::clone(env),
            is_link: false,
        },
        writer: FrameWriter {
            io: write,
            associated_data: AssociatedData::new(client, server, is_client),
            env: Arc::clone(env),
            is_link: false,
        },
    })
}

//! An SMTP front end for the mock vendor: a mail becomes a request, and the response's status becomes the final reply.

use std::io;

use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
};

/// Speaks with one client; `judge` gives the HTTP status that the vendor has for a mail.
pub async fn serve(stream: TcpStream, judge: impl AsyncFn(String) -> io::Result<u16>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    stream.write_all(b"220 test ESMTP\r\n").await?;
    loop {
        let line = read(&mut stream).await?;
        let verb = line.split([' ', '\r']).next().unwrap_or_default();
        let reply = match verb {
            "DATA" => {
                stream.write_all(b"354 go on\r\n").await?;
                let mut mail = String::new();
                loop {
                    match read(&mut stream).await?.as_str() {
                        ".\r\n" => break,
                        line => mail += line.trim_prefix('.'),
                    }
                }
                match judge(mail).await? {
                    200..300 => "250 queued\r\n",
                    429 | 500.. => "451 come back later\r\n",
                    _ => "554 refused\r\n",
                }
            }
            "QUIT" => return stream.write_all(b"221 bye\r\n").await,
            _ => "250 ok\r\n",
        };
        stream.write_all(reply.as_bytes()).await?;
    }
}

async fn read(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    match stream.read_line(&mut line).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(line),
    }
}

/// What people read of a part that is quoted-printable.
pub fn readable(part: &str) -> String {
    let mut bytes = Vec::new();
    let part = part.replace("=\r\n", "");
    let mut pieces = part.split('=');
    bytes.extend(pieces.next().unwrap_or_default().bytes());
    for piece in pieces {
        let code = piece.get(..2).and_then(|code| u8::from_str_radix(code, 16).ok());
        bytes.push(code.unwrap_or(b'='));
        bytes.extend(piece.bytes().skip(if code.is_some() { 2 } else { 0 }));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

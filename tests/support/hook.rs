//! A webhook receiver that records notifications.

use std::{
    io::{self, BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU16, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

/// One request.
#[derive(Clone, Debug)]
pub struct Notification {
    pub path: String,
    pub json: Value,
    /// When it had been read whole.
    pub arrived: Instant,
}

impl Notification {
    /// Label values of the alerts, sorted.
    pub fn alerts(&self, label: &str) -> Vec<String> {
        let mut names: Vec<String> = self.json["alerts"]
            .as_array()
            .map(|alerts| alerts.iter().map(|a| a["labels"][label].as_str().unwrap_or_default().to_owned()).collect())
            .unwrap_or_default();
        names.sort();
        names
    }

    pub fn status(&self) -> &str {
        self.json["status"].as_str().unwrap_or_default()
    }
}

pub struct Hook {
    pub address: String,
    notifications: Arc<Mutex<Vec<Notification>>>,
    /// What requests are answered with.
    status: Arc<AtomicU16>,
}

impl Hook {
    pub fn start() -> Hook {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let notifications: Arc<Mutex<Vec<Notification>>> = Arc::default();
        let status = Arc::new(AtomicU16::new(200));
        let (record, answers) = (Arc::clone(&notifications), Arc::clone(&status));
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (record, status) = (Arc::clone(&record), Arc::clone(&answers));
                thread::spawn(move || serve(&stream, &record, &status));
            }
        });
        Hook { address, notifications, status }
    }

    pub fn url(&self) -> String {
        format!("http://{}/hook", self.address)
    }

    /// Sets the status of further responses. Only requests answered with 200 are recorded.
    pub fn answer(&self, status: u16) {
        self.status.store(status, Ordering::SeqCst);
    }

    pub fn notifications(&self) -> Vec<Notification> {
        self.notifications.lock().unwrap().clone()
    }

    /// Waits until `accept` returns a value for the recorded notifications.
    pub fn wait<T>(&self, text: &str, mut accept: impl FnMut(&[Notification]) -> Option<T>) -> T {
        super::wait_for(text, Duration::from_secs(40), || accept(&self.notifications.lock().unwrap()))
    }
}

fn serve(stream: &TcpStream, record: &Mutex<Vec<Notification>>, status: &AtomicU16) -> Option<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let (path, body) = read_request(&mut reader).ok()??;
        let status = status.load(Ordering::SeqCst);
        // Slack's webhooks confirm a message in the body.
        let reply = if path == "/slack" { "ok" } else { "" };
        if status == 200 {
            // Recorded before responding, so that everything the sender counts as delivered is visible to the test.
            let json = serde_json::from_slice(&body).unwrap_or(Value::Null);
            record.lock().unwrap().push(Notification { path, json, arrived: Instant::now() });
        }
        let mut writer = stream;
        // One write, because the kernel would delay a second one by 40 ms.
        let response = format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{reply}", reply.len());
        writer.write_all(response.as_bytes()).ok()?;
    }
}

/// The path and the body of the next request, or `None` at the end of the connection.
pub fn read_request(reader: &mut impl BufRead) -> io::Result<Option<(String, Vec<u8>)>> {
    let mut line = String::new();
    if reader.read_line(&mut line)? == 0 {
        return Ok(None);
    }
    let path = line.split(' ').nth(1).unwrap_or_default().to_owned();
    let mut size = 0;
    loop {
        line.clear();
        reader.read_line(&mut line)?;
        let header = line.trim().to_ascii_lowercase();
        if header.is_empty() {
            break;
        }
        if let Some(value) = header.strip_prefix("content-length:") {
            size = value.trim().parse().map_err(|_| io::ErrorKind::InvalidData)?;
        }
    }
    let mut body = vec![0; size];
    reader.read_exact(&mut body)?;
    Ok(Some((path, body)))
}

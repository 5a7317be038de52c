//! `carillon demo`: three local nodes and a receiver that prints its notifications. One node is killed and restarted,
//! so the nodes are child processes.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use rustix::process::{Signal, getpid, kill_process};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    runtime::Runtime,
    sync::mpsc,
    time::{sleep, timeout},
};

use crate::base::clock::Clock;

/// First argument of a node, before the process id of the demonstration and its flags.
pub const NODE: &str = "demo-node";
const NODES: usize = 3;
const CONFIGURATION: &str = "route:
  receiver: printer
  group_by: [alertname]
  group_wait: 3s
  group_interval: 5s
receivers:
  - name: printer
    webhook_configs:
      - url: http://127.0.0.1:PORT/
        send_resolved: true
";
/// The timeout of each step.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the nodes get to stop, in tenths of a second.
const STOP_TENTHS: u32 = 80;
const BODY_BYTES_MAX: u64 = 1 << 20;

/// Why the demonstration cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    #[error("{what}: {source}")]
    Io { what: String, source: io::Error },
    #[error("the nodes have not become one cluster; their logs are in {0}")]
    NotFormed(String),
    #[error("no notification came; the logs of the nodes are in {0}")]
    NoNotification(String),
}

fn failed(what: impl Into<String>) -> impl FnOnce(io::Error) -> DemoError {
    let what = what.into();
    move |source| DemoError::Io { what, source }
}

/// A notification that the receiver got.
struct Received {
    node: String,
    status: String,
    alert: String,
}

/// The nodes, their ports and their directory.
struct Demo {
    directory: PathBuf,
    web: Vec<u16>,
    cluster: Vec<u16>,
    nodes: Vec<Option<Child>>,
}

/// Where the demonstration of this process id keeps everything.
fn folder_of(process: u32) -> PathBuf {
    std::env::temp_dir().join(format!("carillon-demo-{process}"))
}

/// Removes what the demonstration of this process id has written.
pub fn remove(process: u32) {
    // What is left is in the directory for temporary files.
    let _ = std::fs::remove_dir_all(folder_of(process));
}

/// Ends this node when the demonstration that started it is gone, however that came about. The flag is set then, and
/// nobody else removes the folder.
///
/// # Errors
/// The system gives no thread.
pub fn end_with_parent() -> io::Result<Arc<AtomicBool>> {
    let is_orphan = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&is_orphan);
    thread::Builder::new().name("demo".to_owned()).spawn(move || {
        // Stdin is a pipe that closes when the parent exits.
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        flag.store(true, Ordering::Relaxed);
        let _ = kill_process(getpid(), Signal::TERM);
    })?;
    Ok(is_orphan)
}

/// Runs on `runtime` until Ctrl-C. It is not `async` for the same reason as [`super::run`].
///
/// # Errors
/// When this machine cannot do it.
pub fn run(runtime: &Runtime) -> Result<(), DemoError> {
    runtime.block_on(demonstrate())
}

async fn demonstrate() -> Result<(), DemoError> {
    let (mut received, port) = receiver().await?;
    let mut demo = Demo::prepare(port).await?;

    let shown = async {
        demo.show(&mut received).await?;
        println!("\nThe three nodes go on until Ctrl-C. Try it yourself, on any of them:");
        println!("  curl -H 'Content-Type: application/json' http://127.0.0.1:{}/api/v2/alerts \\", demo.web[0]);
        println!("    -d '[{{\"labels\":{{\"alertname\":\"Mine\"}}}}]'\n");
        while let Some(received) = received.recv().await {
            print(&received);
        }
        Ok(())
    };
    let outcome = tokio::select! {
        outcome = shown => outcome,
        _ = tokio::signal::ctrl_c() => Ok(()),
    };

    println!("\nThe nodes end …");
    demo.stop(outcome.is_ok()).await;
    outcome
}

impl Demo {
    async fn prepare(receiver: u16) -> Result<Self, DemoError> {
        let directory = folder_of(std::process::id());
        let at = directory.display().to_string();
        std::fs::create_dir_all(&directory).map_err(failed(at.clone()))?;
        let text = CONFIGURATION.replace("PORT", &receiver.to_string());
        std::fs::write(directory.join("demo.yml"), text).map_err(failed(at))?;

        let ports = free_ports(2 * NODES).await?;
        let (web, cluster) = ports.split_at(NODES);
        let nodes = (0..NODES).map(|_| None).collect();
        Ok(Demo { directory, web: web.to_vec(), cluster: cluster.to_vec(), nodes })
    }

    fn start(&mut self, index: usize) -> Result<(), DemoError> {
        let home = self.directory.join(format!("node-{index}"));
        std::fs::create_dir_all(&home).map_err(failed(home.display().to_string()))?;
        let program = std::env::current_exe().map_err(failed("this program"))?;
        let log =
            std::fs::File::options().create(true).append(true).open(home.join("log")).map_err(failed("the log"))?;
        let errors = log.try_clone().map_err(failed("the log"))?;

        let mut command = Command::new(program);
        command
            .arg(NODE)
            .arg(std::process::id().to_string())
            .arg(format!("--config.file={}", self.directory.join("demo.yml").display()))
            .arg(format!("--storage.path={}", home.join("data").display()))
            .arg(format!("--web.listen-address=127.0.0.1:{}", self.web[index]))
            .arg(format!("--web.external-url=http://127.0.0.1:{}", self.web[index]))
            .arg(format!("--cluster.listen-address=127.0.0.1:{}", self.cluster[index]))
            .arg(format!("--cluster.advertise-address=127.0.0.1:{}", self.cluster[index]))
            .arg(format!("--cluster.peer-name=node-{index}"))
            .stdin(Stdio::piped())
            .stdout(log)
            .stderr(errors);
        for other in (0..NODES).filter(|other| *other != index) {
            command.arg(format!("--cluster.peer=127.0.0.1:{}", self.cluster[other]));
        }

        self.nodes[index] = Some(command.spawn().map_err(failed("a node"))?);
        Ok(())
    }

    /// `kill -9`.
    fn kill(&mut self, index: usize) {
        if let Some(mut node) = self.nodes[index].take() {
            // It may have ended by itself.
            let _ = node.kill();
            let _ = node.wait();
        }
    }

    async fn show(&mut self, received: &mut mpsc::Receiver<Received>) -> Result<(), DemoError> {
        for index in 0..NODES {
            self.start(index)?;
        }
        self.formed().await?;

        println!("Three nodes are one cluster:");
        for (index, port) in self.web.iter().enumerate() {
            println!("  node-{index}  http://127.0.0.1:{port}");
        }

        println!("\n1. An alert is posted to all three. It is notified once:");
        self.post("Hello", false).await;
        self.listen(received).await?;

        println!("\n2. Another one, and before it is due node-0, whose turn it would be, is killed (kill -9):");
        self.post("NodeZeroIsGone", false).await;
        sleep(Duration::from_secs(2)).await;
        self.kill(0);
        self.listen(received).await?;

        println!("\n3. node-0 comes back. Nothing is repeated; both alerts are notified as resolved once:");
        self.start(0)?;
        self.formed().await?;
        self.post("Hello", false).await;
        sleep(Duration::from_secs(2)).await;
        self.post("Hello", true).await;
        self.post("NodeZeroIsGone", true).await;
        self.listen(received).await?;
        self.listen(received).await
    }

    /// Waits until all see each other.
    async fn formed(&self) -> Result<(), DemoError> {
        let all = async {
            for port in &self.web {
                while self.members(*port).await != Some(NODES) {
                    sleep(Duration::from_millis(100)).await;
                }
            }
        };
        timeout(STEP_TIMEOUT, all).await.map_err(|_| DemoError::NotFormed(self.directory.display().to_string()))
    }

    async fn members(&self, port: u16) -> Option<usize> {
        let answer = request(port, "GET", "/api/v2/status", "").await.ok()?;
        let body: Value = serde_json::from_str(answer.split_once("\r\n\r\n")?.1).ok()?;
        let cluster = body.get("cluster")?;
        if cluster.get("status")?.as_str()? != "ready" {
            return None;
        }

        Some(cluster.get("peers").and_then(Value::as_array).map_or(0, Vec::len))
    }

    /// Posts to every node that runs, as Prometheus does.
    async fn post(&self, name: &str, resolved: bool) {
        let now = Clock::system().now().to_rfc3339();
        let end = if resolved { format!(r#","endsAt":"{now}""#) } else { String::new() };
        let body = format!(r#"[{{"labels":{{"alertname":"{name}"}}{end}}}]"#);

        for (port, _) in self.web.iter().zip(&self.nodes).filter(|(_, node)| node.is_some()) {
            if let Err(error) = request(*port, "POST", "/api/v2/alerts", &body).await {
                println!("   (a node did not take the alert: {error})");
            }
        }
    }

    async fn listen(&self, received: &mut mpsc::Receiver<Received>) -> Result<(), DemoError> {
        match timeout(STEP_TIMEOUT, received.recv()).await {
            Ok(Some(received)) => {
                print(&received);
                Ok(())
            }
            _ => Err(DemoError::NoNotification(self.directory.display().to_string())),
        }
    }

    /// Ends the nodes as a service manager would, and removes what they wrote.
    async fn stop(&mut self, succeeded: bool) {
        let running = self.nodes.iter().flatten();
        let _ = Command::new("kill").args(running.map(|node| node.id().to_string())).stderr(Stdio::null()).status();
        for _ in 0..STOP_TENTHS {
            if self.nodes.iter_mut().flatten().all(|node| matches!(node.try_wait(), Ok(Some(_)))) {
                break;
            }
            sleep(Duration::from_millis(100)).await;
        }

        for index in 0..NODES {
            self.kill(index);
        }
        if succeeded {
            remove(std::process::id());
        }
    }
}

fn print(received: &Received) {
    println!("   {} says: {} is {}", received.node, received.alert, received.status);
}

/// Ports that nobody listens on at the moment.
async fn free_ports(count: usize) -> Result<Vec<u16>, DemoError> {
    let mut held = Vec::new();
    for _ in 0..count {
        held.push(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(failed("a free port"))?);
    }

    let ports = held.iter().filter_map(|listener| listener.local_addr().ok());
    Ok(ports.map(|address| address.port()).collect())
}

/// Starts a webhook receiver. Returns its notifications and its port.
async fn receiver() -> Result<(mpsc::Receiver<Received>, u16), DemoError> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(failed("the receiver"))?;
    let port = listener.local_addr().map_err(failed("the receiver"))?.port();

    let (sender, received) = mpsc::channel(64);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let sender = sender.clone();
            tokio::spawn(async move {
                // A node that was killed meanwhile leaves half a request.
                let _ = serve(stream, sender).await;
            });
        }
    });
    Ok((received, port))
}

async fn serve(stream: TcpStream, received: mpsc::Sender<Received>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(length) = read_head(&mut stream).await? {
        let mut body = Vec::new();
        (&mut stream).take(length).read_to_end(&mut body).await?;
        if let Some(message) = read(&body) {
            let _ = received.send(message).await;
        }
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").await?;
    }
    Ok(())
}

/// Reads the head of a request, and returns the length of its body. `None` if the connection has ended.
async fn read_head(stream: &mut BufReader<TcpStream>) -> io::Result<Option<u64>> {
    let mut length = 0;
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await? == 0 {
            return Ok(None);
        }

        let line = line.trim().to_ascii_lowercase();
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().unwrap_or(0).min(BODY_BYTES_MAX);
        }
        if line.is_empty() {
            return Ok(Some(length));
        }
    }
}

fn read(body: &[u8]) -> Option<Received> {
    let message: Value = serde_json::from_slice(body).ok()?;
    let text = |value: Option<&Value>| value.and_then(Value::as_str).map(str::to_owned);
    Some(Received {
        node: text(message.get("externalURL"))?,
        status: text(message.get("status"))?,
        alert: text(message.pointer("/groupLabels/alertname"))?,
    })
}

/// Sends one request on a connection of its own, and returns the whole answer.
async fn request(port: u16, method: &str, path: &str, body: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(SocketAddr::from((Ipv4Addr::LOCALHOST, port))).await?;
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\
         Connection: close\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes()).await?;
    stream.write_all(body.as_bytes()).await?;

    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_node_sends_is_read() {
        let body = br#"{"externalURL":"http://x","status":"firing","groupLabels":{"alertname":"a"}}"#;
        let received = read(body).unwrap();
        assert_eq!((received.node, received.status, received.alert), ("http://x".into(), "firing".into(), "a".into()));
        assert!(read(b"{}").is_none());
    }
}

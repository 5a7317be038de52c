//! Starts and stops the nodes of the demo. They are child processes, so that one can be killed and restarted.

use std::{
    io,
    net::Ipv4Addr,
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
    net::TcpListener,
    time::{sleep, timeout},
};

use super::{
    client,
    error::{DemoError, failed},
    samples,
};

/// The first argument that makes the program run as a node of the demo. The demo's process id and the node's flags
/// follow.
pub const NODE: &str = "demo-node";
pub(super) const NODES: usize = 3;
const FORM_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the nodes get to stop before they are killed, in tenths of a second.
const STOP_TENTHS: u32 = 80;

/// The demo's child processes, with their ports and their temporary directory.
pub(super) struct Nodes {
    pub directory: PathBuf,
    /// The port that the receiver `drill` posts to, and on which `carillonctl cluster drill` has to listen.
    pub drill_port: u16,
    web: Vec<u16>,
    cluster: Vec<u16>,
    children: Vec<Option<Child>>,
}

/// Returns the temporary directory of the demo whose process id is `process`.
fn folder_of(process: u32) -> PathBuf {
    std::env::temp_dir().join(format!("carillon-demo-{process}"))
}

/// Removes the temporary directory of the demo whose process id is `process`.
pub fn remove(process: u32) {
    // An error is ignored, since it only leaves files in the system's temporary directory.
    let _ = std::fs::remove_dir_all(folder_of(process));
}

/// Starts a thread that terminates this node when its parent, the demo, exits for any reason. The returned flag is set
/// then, which tells the caller that it has to remove the demo's directory itself.
///
/// # Errors
/// Fails if the thread cannot be started.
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

impl Nodes {
    pub async fn prepare(receiver_port: u16) -> Result<Self, DemoError> {
        let ports = free_ports(2 * NODES + 1).await?;
        let web = ports[..NODES].to_vec();
        let cluster = ports[NODES..2 * NODES].to_vec();
        let drill_port = ports[2 * NODES];

        let configuration = samples::configuration(receiver_port, drill_port);
        let directory = folder_of(std::process::id());
        let at = directory.display().to_string();
        std::fs::create_dir_all(&directory).map_err(failed(at.clone()))?;
        std::fs::write(directory.join("demo.yml"), configuration).map_err(failed(at))?;

        let children = (0..NODES).map(|_| None).collect();
        Ok(Nodes { directory, drill_port, web, cluster, children })
    }

    pub fn start(&mut self, index: usize) -> Result<(), DemoError> {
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

        self.children[index] = Some(command.spawn().map_err(failed("a node"))?);
        Ok(())
    }

    /// Kills the node number `index` with SIGKILL, and waits for its end.
    pub fn kill(&mut self, index: usize) {
        if let Some(mut node) = self.children[index].take() {
            // The process may have exited already.
            let _ = node.kill();
            let _ = node.wait();
        }
    }

    /// Waits until every node is ready and sees all the others.
    pub async fn formed(&self) -> Result<(), DemoError> {
        let all = async {
            for port in &self.web {
                while client::members(*port).await != Some(NODES) {
                    sleep(Duration::from_millis(100)).await;
                }
            }
        };
        timeout(FORM_TIMEOUT, all).await.map_err(|_| DemoError::NotFormed(self.directory.display().to_string()))
    }

    /// Returns the index and the process id of each running node.
    pub fn process_ids(&self) -> impl Iterator<Item = (usize, u32)> {
        self.children.iter().enumerate().filter_map(|(index, child)| Some((index, child.as_ref()?.id())))
    }

    pub fn urls(&self) -> Vec<String> {
        self.web.iter().map(|port| format!("http://127.0.0.1:{port}")).collect()
    }

    /// Posts `alerts` to every running node, as Prometheus does. Returns an error for each node that did not accept
    /// them.
    pub async fn post_alerts(&self, alerts: &Value) -> Vec<io::Error> {
        let mut errors = Vec::new();
        for (port, _) in self.web.iter().zip(&self.children).filter(|(_, child)| child.is_some()) {
            errors.extend(client::post(*port, "/api/v2/alerts", alerts).await.err());
        }
        errors
    }

    /// Posts `silence` to the first node, which gossips it to the others.
    pub async fn post_silence(&self, silence: &Value) -> Result<(), DemoError> {
        client::post(self.web[0], "/api/v2/silences", silence).await.map_err(failed("the silence"))
    }

    /// Stops the nodes as a service manager would, with SIGTERM and then SIGKILL. Removes their files if the demo
    /// `succeeded`, and otherwise leaves the logs for the user.
    pub async fn stop(&mut self, succeeded: bool) {
        let running = self.children.iter().flatten();
        let _ = Command::new("kill").args(running.map(|node| node.id().to_string())).stderr(Stdio::null()).status();
        for _ in 0..STOP_TENTHS {
            if self.children.iter_mut().flatten().all(|node| matches!(node.try_wait(), Ok(Some(_)))) {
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

/// Returns `count` different loopback ports that are free at the moment.
async fn free_ports(count: usize) -> Result<Vec<u16>, DemoError> {
    let mut held = Vec::new();
    for _ in 0..count {
        held.push(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(failed("a free port"))?);
    }

    let ports = held.iter().map(|listener| listener.local_addr().map(|address| address.port()));
    ports.collect::<io::Result<_>>().map_err(failed("a free port"))
}

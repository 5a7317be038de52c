//! `carillon demo`: runs three local nodes and a receiver that prints their notifications. After three scripted steps,
//! in which a node is killed and restarted, sample alerts keep firing until Ctrl-C.

mod client;
mod error;
mod nodes;
mod receiver;
mod samples;

use std::{
    io::{self, Write as _},
    time::Duration,
};

pub use error::DemoError;
pub use nodes::{NODE, end_with_parent, remove};
use nodes::{NODES, Nodes};
use receiver::Received;
use samples::{INHIBITED, NOTIFIED, SILENCED};
use serde_json::{Value, json};
use tokio::{
    runtime::Runtime,
    sync::mpsc,
    time::{MissedTickBehavior, interval, sleep, timeout},
};

use crate::base::clock::Clock;

const NOTIFICATION_TIMEOUT: Duration = Duration::from_secs(30);
/// How often the sample alerts are posted again. They would expire otherwise.
const RESEND_INTERVAL: Duration = Duration::from_secs(5);

/// Prints a line, and returns an error where `println!` would panic.
macro_rules! say {
    ($($text:tt)*) => {
        writeln!(io::stdout(), $($text)*).map_err(DemoError::Output)
    };
}

/// Runs the demo on `runtime` until Ctrl-C. Like [`super::run`], it is not `async`, so that its future is compiled only
/// once.
///
/// # Errors
/// Fails if files, ports or processes cannot be created, if the output cannot be written, or if the nodes do not form a
/// cluster or do not notify in time.
pub fn run(runtime: &Runtime) -> Result<(), DemoError> {
    runtime.block_on(demonstrate())
}

async fn demonstrate() -> Result<(), DemoError> {
    let (received, port) = receiver::start().await?;
    let nodes = Nodes::prepare(port).await?;
    let mut demo = Demo { nodes, received };

    let outcome = tokio::select! {
        outcome = demo.show() => outcome,
        _ = tokio::signal::ctrl_c() => Ok(()),
    };

    // A reader that has seen enough, as in `carillon demo | head`, ends the demo as Ctrl-C does.
    let outcome = match outcome {
        Err(DemoError::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        outcome => outcome,
    };

    let _ = say!("\nThe nodes end …");
    demo.nodes.stop(outcome.is_ok()).await;
    outcome
}

struct Demo {
    nodes: Nodes,
    received: mpsc::Receiver<Received>,
}

impl Demo {
    async fn show(&mut self) -> Result<(), DemoError> {
        self.form_cluster().await?;
        self.show_steps().await?;
        self.show_samples().await?;

        print_drill(&self.nodes)?;
        print_invitation(&self.nodes.urls()[0])?;
        self.keep_firing().await
    }

    async fn form_cluster(&mut self) -> Result<(), DemoError> {
        for index in 0..NODES {
            self.nodes.start(index)?;
        }
        self.nodes.formed().await?;

        say!("Three nodes are one cluster:")?;
        for (index, url) in self.nodes.urls().iter().enumerate() {
            say!("  node-{index}  {url}")?;
        }
        Ok(())
    }

    async fn show_steps(&mut self) -> Result<(), DemoError> {
        say!("\n1. An alert is posted to all three. It is notified once:")?;
        self.post(&firing("Hello")).await?;
        self.listen().await?;

        say!("\n2. Another one, and before it is due node-0, whose turn it would be, is killed (kill -9):")?;
        self.post(&firing("NodeZeroIsGone")).await?;
        sleep(Duration::from_secs(2)).await;
        self.nodes.kill(0);
        self.listen().await?;

        say!("\n3. node-0 comes back. Nothing is repeated; both alerts are notified as resolved once:")?;
        self.nodes.start(0)?;
        self.nodes.formed().await?;
        self.post(&firing("Hello")).await?;
        sleep(Duration::from_secs(2)).await;
        self.post(&resolved("Hello")).await?;
        self.post(&resolved("NodeZeroIsGone")).await?;
        self.listen().await?;
        self.listen().await
    }

    async fn show_samples(&mut self) -> Result<(), DemoError> {
        say!(
            "\nNow sample alerts fire. {} is silenced and {} is inhibited; the others are notified:",
            SILENCED.name,
            INHIBITED.name
        )?;
        self.nodes.post_silence(&samples::silence(Clock::system().now())).await?;
        self.post(&samples::alerts()).await?;

        for _ in &NOTIFIED {
            self.listen().await?;
        }
        Ok(())
    }

    async fn keep_firing(&mut self) -> Result<(), DemoError> {
        let alerts = samples::alerts();
        let mut resend = interval(RESEND_INTERVAL);
        resend.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            tokio::select! {
                Some(received) = self.received.recv() => say!("   {received}")?,
                _ = resend.tick() => {
                    // Errors are ignored, since a node that the user has killed would cause one each time.
                    self.nodes.post_alerts(&alerts).await;
                }
            }
        }
    }

    async fn post(&self, alerts: &Value) -> Result<(), DemoError> {
        for error in self.nodes.post_alerts(alerts).await {
            say!("   (a node did not take the alert: {error})")?;
        }
        Ok(())
    }

    /// Waits for the next notification, and prints it.
    async fn listen(&mut self) -> Result<(), DemoError> {
        let Ok(Some(received)) = timeout(NOTIFICATION_TIMEOUT, self.received.recv()).await else {
            return Err(DemoError::NoNotification(self.nodes.directory.display().to_string()));
        };

        say!("   {received}")
    }
}

fn firing(name: &str) -> Value {
    json!([{"labels": {"alertname": name}}])
}

fn resolved(name: &str) -> Value {
    json!([{"labels": {"alertname": name}, "endsAt": Clock::system().now().to_rfc3339()}])
}

fn print_drill(nodes: &Nodes) -> Result<(), DemoError> {
    say!("\nTo break this cluster yourself, run a drill in a second terminal:")?;
    say!("  {} cluster drill --listen=127.0.0.1:{} --duration=1m --max-delay=15s \\", tool(), nodes.drill_port)?;
    say!("    {}", nodes.urls().join(" "))?;

    say!("It names the node that is sending. Kill that one in a third terminal:")?;
    for (index, process) in nodes.process_ids() {
        say!("  kill -9 {process:<8}# node-{index}")?;
    }
    Ok(())
}

/// Returns the shell command with which the user can run `carillonctl`.
fn tool() -> String {
    // `cargo run` sets this variable, and has built only the server.
    if std::env::var_os("CARGO_MANIFEST_DIR").is_some() {
        return "cargo run --bin carillonctl --".to_owned();
    }

    let beside = std::env::current_exe().map(|server| server.with_file_name("carillonctl"));
    beside.ok().filter(|tool| tool.exists()).map_or_else(|| "carillonctl".to_owned(), |tool| tool.display().to_string())
}

fn print_invitation(url: &str) -> Result<(), DemoError> {
    let pages = [
        ("what fires, and who was notified".to_owned(), "/alerts".to_owned()),
        (format!("why {} was not notified", INHIBITED.name), INHIBITED.why_path()),
        (format!("the silence of {}", SILENCED.name), "/silences".to_owned()),
        ("the three nodes".to_owned(), "/cluster".to_owned()),
    ];

    say!("\nOpen the web UI:")?;
    for (what, path) in pages {
        say!("  {what:34}{url}{path}")?;
    }

    say!("\nThe nodes and the alerts go on until Ctrl-C. Post an alert of your own, to any node:")?;
    say!("  curl -H 'Content-Type: application/json' {url}/api/v2/alerts \\")?;
    say!("    -d '{}'\n", firing("Mine"))
}

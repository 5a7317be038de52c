//! Notices the end of a task or thread that the server cannot do without. The process then exits, so that it is
//! restarted: it would otherwise accept alerts that it never notifies.

use std::sync::{
    LazyLock,
    atomic::{AtomicBool, Ordering},
};

use tokio::sync::watch;

static FIRST_DEATH: LazyLock<watch::Sender<Option<Death>>> = LazyLock::new(|| watch::Sender::new(None));
/// Before the server serves, a node may be closed and opened again under another name.
static IS_SERVING: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the task {name:?} has {how}, which is a bug; exiting, because this node might not notify without it")]
pub struct Death {
    name: &'static str,
    how: &'static str,
}

/// Reports a panic of the task or thread that holds it.
pub struct Vital(pub &'static str);

impl Drop for Vital {
    fn drop(&mut self) {
        if std::thread::panicking() {
            report(Death { name: self.0, how: "panicked" });
        }
    }
}

/// For a task that ends with its owner, and must not panic.
pub async fn vital<T>(name: &'static str, task: impl Future<Output = T>) -> T {
    let _vital = Vital(name);
    task.await
}

/// For a task that must neither end nor panic while the server serves.
pub async fn lasting(name: &'static str, task: impl Future<Output = ()>) {
    vital(name, task).await;
    if IS_SERVING.load(Ordering::Relaxed) {
        report(Death { name, how: "ended" });
    }
}

fn report(death: Death) {
    FIRST_DEATH.send_modify(|first| *first = first.or(Some(death)));
}

/// Returns when a task has died. The server waits for this until it is asked to stop.
pub async fn death() -> Death {
    IS_SERVING.store(true, Ordering::Relaxed);
    let mut deaths = FIRST_DEATH.subscribe();
    loop {
        if let Some(death) = *deaths.borrow_and_update() {
            return death;
        }
        // The sender is never dropped.
        let _ = deaths.changed().await;
    }
}

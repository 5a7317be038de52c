//! Detects the end of a task or thread that the server cannot do without. The process then exits, so that it is
//! restarted. Otherwise it would accept alerts that it never notifies.

use std::sync::{
    LazyLock,
    atomic::{AtomicBool, Ordering},
};

use tokio::sync::watch;

static FIRST_DEATH: LazyLock<watch::Sender<Option<Death>>> = LazyLock::new(|| watch::Sender::new(None));
/// Whether the server has begun to serve. Only from then on does the end of an essential task make the process exit.
/// During startup such a task may end normally, because the cluster node may be restarted under another name.
static IS_SERVING: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the task {name:?} has {how}, which is a bug; exiting, because this node might not notify without it")]
pub struct Death {
    name: &'static str,
    how: &'static str,
}

/// A guard that reports a panic of the task or thread that holds it, which makes the server exit. The string is the
/// task's name.
pub struct Vital(pub &'static str);

impl Drop for Vital {
    fn drop(&mut self) {
        if std::thread::panicking() {
            report(Death { name: self.0, how: "panicked" });
        }
    }
}

/// Runs `task`, and makes the server exit if it panics. The task may end normally, for example when its owner is
/// dropped. `name` identifies it in the error.
pub async fn vital<T>(name: &'static str, task: impl Future<Output = T>) -> T {
    let _vital = Vital(name);
    task.await
}

/// Runs `task`, and makes the server exit if it panics, or if it ends while the server is serving.
pub async fn lasting(name: &'static str, task: impl Future<Output = ()>) {
    vital(name, task).await;
    if IS_SERVING.load(Ordering::Relaxed) {
        report(Death { name, how: "ended" });
    }
}

fn report(death: Death) {
    FIRST_DEATH.send_modify(|first| *first = first.or(Some(death)));
}

/// Marks the server as serving, and waits until an essential task has died. The server awaits this until it is asked to
/// stop.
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

//! Runs a *shadow* (`--shadow.of`): a node that copies an Alertmanager's alerts and silences, sends nothing, and
//! records whether it would have sent the same notifications (docs/shadow.md).
//!
//! A shadow is an ordinary [`Node`] without a cluster, on a [`Machine`] whose integrations cannot send (`notifier`).
//! The `reader` polls a [`Source`], and each poll is called a *reading*. Outside the simulation, the source is
//! `remote`, which gets the notification log through `cluster_port`. `copy` feeds the alerts and silences to the node.
//! The `tracker` records which program has notified each `firing`, when that was due by the `routing`, and the `cause`
//! if Carillon has not. If the notification log cannot be read, `rough` only counts notifications.

mod cause;
mod cluster_port;
mod copy;
mod error;
mod firing;
mod notifier;
mod reader;
mod remote;
mod rough;
mod routing;
pub mod source;
mod tracker;

use std::{net::SocketAddr, path::Path, sync::Arc};

use parking_lot::Mutex;
use tokio::task::JoinSet;

pub use self::error::{LogError, RequestError, ShadowError};
use self::{notifier::Notes, reader::Reader, remote::Remote, source::Source};
use super::{
    Machine, Node, Opened,
    memory::{self, Memory},
    rehearsal,
};
use crate::{
    base::{storage::DryRunDisk, tasks::lasting},
    config::{Loaded, server_flags::Options},
    history::{decision_log::DecisionsConfig, shadow::ShadowLog},
    net::web_file::WebFile,
};

/// The subfolder of `--storage.path` for all data of a shadow node (`--shadow.of`), which sends nothing. A real node
/// never reads it, and so cannot mistake the shadow's notification log for sent notifications.
const DIRECTORY: &str = "shadow";

pub struct Shadow {
    source: Box<dyn Source>,
    notes: Arc<Notes>,
    lacks_login: bool,
}

/// Returns the log in which a shadow node (`--shadow.of`) saves how its notifications compare with Alertmanager's.
/// Returns `None` if this node is not a shadow.
pub(super) fn log(opened: &Opened) -> Option<Arc<ShadowLog>> {
    let options = &opened.env.options;
    Some(Arc::new(ShadowLog {
        of: options.shadow.as_ref()?.shown_url.clone(),
        status: Mutex::default(),
        disk: Arc::clone(opened.store.disk()),
        limits: DecisionsConfig { bytes_max: options.decisions_bytes_max, age_max: options.decisions_age_max },
    }))
}

impl Shadow {
    /// Creates a shadow, which compares this node's notifications with those of the Alertmanager `source`. Also changes
    /// the node's dependencies (`machine`), so that it cannot send notifications, traces or events.
    pub fn new(source: Box<dyn Source>, machine: &mut Machine) -> Self {
        let load = Arc::clone(&machine.config);
        machine.config = Arc::new(move |path, options| {
            Ok(Loaded { absent_files: Vec::new(), ..rehearsal::isolated(&load(path, options)?) })
        });

        let notes = Arc::<Notes>::default();
        machine.notifiers = notifier::dropping(Arc::clone(&notes));
        Shadow { source, notes, lacks_login: false }
    }

    /// Sets the node up as a shadow of an Alertmanager if `--shadow.of` is set, and points the storage path in
    /// `options` to a subfolder. Fails if Alertmanager does not answer. That is tolerated if it answered in an earlier
    /// run, since it may only be down.
    pub(super) async fn prepare(options: &mut Options, machine: &mut Machine) -> Result<Option<Self>, ShadowError> {
        let path = options.storage_path.join(DIRECTORY);
        let Some(flags) = &options.shadow else {
            if path.is_dir() {
                tracing::warn!(path = %path.display(), "a shadow has run here; its notification log and its other data are not used, and can be deleted");
            }
            return Ok(None);
        };

        let memory = Memory::of(options, memory::available("/".as_ref()));
        let bytes_max = memory.plan.shadow_answer().min(memory.body);
        let remote = Remote::new(flags, machine, bytes_max)?;
        if let Err(error) = remote.check().await
            && !may_be_outage(&error, &path, &flags.shown_url)
        {
            return Err(error);
        }
        tracing::info!(of = flags.shown_url, "this is a shadow: it only reads, and sends no notification");

        let lacks_login = remote.has_credentials && !asks_for_login(options);
        options.storage_path = path;
        Ok(Some(Shadow { lacks_login, ..Shadow::new(Box::new(remote), machine) }))
    }

    /// Checks the `addresses` on which the web server listens. A shadow that shows a protected Alertmanager's alerts
    /// without a login may listen only on loopback.
    pub(super) fn check_addresses(&self, addresses: &[SocketAddr]) -> Result<(), ShadowError> {
        match addresses.iter().find(|address| !address.ip().to_canonical().is_loopback()) {
            Some(&address) if self.lacks_login => Err(ShadowError::NoLogin { address }),
            _ => Ok(()),
        }
    }

    /// Starts the task that polls Alertmanager for `node`. Dropping the result stops the task.
    #[must_use]
    pub fn start(self, node: &Node) -> JoinSet<()> {
        let mut task = JoinSet::new();
        let Some(log) = node.api.shadow.clone() else { return task };

        log.status.lock().lacks_login = self.lacks_login;
        if let Err(error) = log.note_source() {
            tracing::error!(component = "shadow", err = %error, "Alertmanager's URL cannot be written");
        }

        let watches_max = node.opened.env.memory.plan.shadow_watches();
        let reader = Reader::new(node, log, self.notes, watches_max);
        task.spawn(lasting("shadow", reader.run(self.source)));
        task
    }
}

/// Whether `error` may only mean that the Alertmanager at `url` is down, so that this node can start anyway. The data
/// saved in `path` must show that it has answered before. A rejected password does not count as an outage, while any
/// other response may come from a proxy in front of a stopped server.
fn may_be_outage(error: &ShadowError, path: &Path, url: &str) -> bool {
    let is_denied = matches!(error.of_request(), Some(RequestError::Denied { .. }));
    !is_denied && DryRunDisk::new(path).is_ok_and(|disk| ShadowLog::has_read(&disk, url))
}

fn asks_for_login(options: &Options) -> bool {
    let Some(path) = &options.web.config_file else { return false };
    WebFile::new(path.clone()).current().is_ok_and(|settings| settings.asks_for_login())
}

//! Applies a configuration, at the start and on each reload. After any error the old configuration stays in effect.

use std::{
    collections::HashMap,
    hash::Hash as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use arc_swap::{ArcSwap, ArcSwapOption};
use tokio::sync::{Mutex, Semaphore};
use xxhash_rust::xxh64::Xxh64;

use super::{BUILD, Env, Machine, Notifiers, State, Telemetry, auto_reload::Watch, reload_summary};
use crate::{
    base::{
        clock::{Clock, delta},
        metrics::Metrics,
    },
    config::{self, ConfigError, LoadOptions, Loaded, Receiver, Route, environment::Expansion},
    go::{text::format_go_duration, yaml::emit::Doc},
    history::event_recorder::Events,
    integrations::{self, BuildContext, BuildError, KeptMails, Pacers},
    net::{
        http_client::{ClientOptions, read_secret_now},
        otlp::{self, TraceExport},
        settings::SecretSource,
    },
    pipeline::{
        Router,
        dispatch::{Dispatcher, Plan},
        inhibit::Inhibitor,
        notify::Integration,
        on_call::{RouteFault, WatchFault},
    },
    state::{
        alert_store::Alerts,
        replication::{ConfigHashes, DestinationHash},
    },
    template::{TemplateError, Templates},
};

/// Why a configuration that was parsed successfully cannot be applied.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    #[error("failed to parse templates: {0}")]
    Templates(#[from] TemplateError),
    /// An integration cannot be built. `position` is the index of its receiver in the file.
    #[error("receiver {receiver:?}, {integration}[{index}]: {source}")]
    Receiver { receiver: String, position: usize, integration: &'static str, index: usize, source: BuildError },
    #[error(transparent)]
    Tracing(#[from] otlp::ApplyError),
}

/// Why a reload failed.
#[derive(Debug, thiserror::Error)]
pub enum ReloadError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Apply(#[from] ApplyError),
}

/// The integrations of each receiver, by the receiver's name.
type Integrations = HashMap<Arc<str>, Vec<Integration>>;

/// Builds the dispatcher's [`Plan`] from a configuration.
pub(super) struct Planner {
    path: PathBuf,
    options: LoadOptions,
    watch: Option<Watch>,
    events: Events,
    traces: Arc<TraceExport>,
    clock: Clock,
    machine: Machine,
    pacers: Pacers,
    kept_mails: KeptMails,
    idle_places: Arc<Semaphore>,
    metrics: Arc<Metrics>,
}

/// Returns how many connections to receivers may stay open while they are idle. They get an eighth of the descriptors.
fn idle_connections_max(env: &Env) -> usize {
    let eighth = env.machine.open_files_max.and_then(|max| usize::try_from(max / 8).ok());
    env.memory.plan.idle_connections().min(eighth.unwrap_or(usize::MAX))
}

impl Planner {
    pub fn new(env: &Env, telemetry: &Telemetry) -> Self {
        let Env { options, clock, machine, metrics, .. } = env;
        let Telemetry { events, traces, .. } = telemetry;
        Planner {
            path: options.config_file.clone(),
            options: LoadOptions {
                mode: options.features.parse_mode(),
                extra_file: options.config_extra_file.clone(),
                environment: options.config_expand_env.then_some(config::environment::PROCESS),
            },
            watch: options
                .config_auto_reload
                .map(|interval| Watch::new(options.config_file.clone(), options.config_extra_file.clone(), interval)),
            events: events.clone(),
            traces: Arc::clone(traces),
            clock: clock.clone(),
            machine: machine.clone(),
            pacers: env.pacers.clone(),
            kept_mails: env.kept_mails.clone(),
            idle_places: Arc::new(Semaphore::new(idle_connections_max(env))),
            metrics: Arc::clone(metrics),
        }
    }

    pub fn load(&self) -> Result<Loaded, ConfigError> {
        self.watch.as_ref().map_or_else(|| self.read(), |watch| watch.around(|| self.read()))
    }

    fn read(&self) -> Result<Loaded, ConfigError> {
        (self.machine.config)(&self.path, &self.options)
    }

    /// Replaces the event recorder's outputs. An error is logged and does not fail the reload.
    async fn apply_events(&self, loaded: &Loaded) {
        let applied = self.events.apply(loaded.config.event_recorder.as_ref(), &self.client_options()).await;
        if let Err(error) = applied {
            tracing::error!(component = "eventrecorder", err = %error, "the outputs of events stay as they were");
        }
    }

    fn client_options(&self) -> ClientOptions {
        integrations::client_options(BUILD.version, &self.clock, &self.machine.random, &self.metrics)
    }

    /// Loads the templates, and builds the integrations of each receiver that some route uses.
    fn receivers(&self, loaded: &Loaded) -> Result<(Arc<Templates>, Integrations), ApplyError> {
        let config = &loaded.config;
        let templates = Arc::new(Templates::load(&config.templates)?.with_clock(self.clock.clone()));
        let context = BuildContext::new(
            Arc::clone(&templates),
            BUILD.version,
            self.clock.clone(),
            self.machine.random.clone(),
            &self.metrics,
        );
        let http = ClientOptions { idle_places: Some(Arc::clone(&self.idle_places)), ..context.http };
        let context =
            BuildContext { http, pacers: self.pacers.clone(), kept_mails: Some(self.kept_mails.clone()), ..context };

        let used = config.route.used_receivers();
        let mut integrations = HashMap::with_capacity(used.len());
        for (position, receiver) in config.receivers.iter().enumerate() {
            if !used.contains(&*receiver.name) {
                continue;
            }

            let built = build(receiver, position, &context, &self.machine.notifiers, &loaded.expansion)?;
            integrations.insert(Arc::clone(&receiver.name), built);
        }
        Ok((templates, integrations))
    }

    /// Whether a reload would succeed with the configuration file and the files that it names as they are now. Nothing
    /// is applied.
    fn would_succeed(&self) -> bool {
        let Ok(loaded) = self.read() else { return false };
        if self.receivers(&loaded).is_err() {
            return false;
        }

        loaded.config.tracing.as_ref().is_none_or(|config| otlp::check(config, &self.client_options()).is_ok())
    }

    /// Turns the configuration `loaded` into the dispatcher's input: builds its templates, integrations and inhibitor,
    /// and logs its warnings. Also applies the section `tracing`, as the last step that can fail.
    pub fn plan(&self, loaded: &Loaded) -> Result<Plan, ApplyError> {
        let config = &loaded.config;
        let (templates, integrations) = self.receivers(loaded)?;
        for receiver in config.receivers.iter().filter(|receiver| !integrations.contains_key(&receiver.name)) {
            tracing::info!(component = "configuration", receiver = %receiver.name, "skipping creation of receiver not referenced by any route");
        }

        self.traces.apply(config.tracing.as_ref(), &self.client_options())?;
        let inhibitor = Arc::new(Inhibitor::new(&config.inhibit_rules));
        self.metrics.inhibition_rules.set(i64::try_from(config.inhibit_rules.len()).unwrap_or(i64::MAX));

        for warning in loaded.warnings.iter().chain(&loaded.absent_files) {
            tracing::warn!(component = "configuration", "{warning}");
        }
        for (location, advice) in config::ending_services(config) {
            tracing::warn!(component = "configuration", "{location}: {advice}");
        }
        warn_of_routes(&config.route);
        for (route, fault) in WatchFault::all(config) {
            tracing::warn!(component = "configuration", %route, "{fault}; {}", fault.advice());
        }

        self.note_success(loaded);
        Ok(Plan::new(config, inhibitor, templates, integrations))
    }

    #[allow(clippy::cast_precision_loss, reason = "48 bits and milliseconds fit")]
    fn note_success(&self, loaded: &Loaded) {
        self.metrics.config_hash.set(loaded.hash as f64);
        self.metrics.config_ignored_parts.set(i64::try_from(loaded.ignored_parts.len()).unwrap_or(i64::MAX));
        self.metrics.config_last_reload_successful.set(1);
        let now = self.clock.now().timestamp_millis() as f64 / 1e3;
        self.metrics.config_last_reload_success_timestamp_seconds.set(now);
    }
}

/// Logs a warning for each likely mistake in `route` and its descendants.
fn warn_of_routes(route: &Route) {
    let repeat = route.repeat_interval;
    let text = |time| format_go_duration(delta(time));

    if repeat < route.group_interval {
        tracing::warn!(component = "configuration", route = %route.id, repeat_interval = text(repeat), group_interval = text(route.group_interval),
            "repeat_interval is less than group_interval. Notifications will not repeat until the next group_interval.");
    }

    if let Some(fault) = RouteFault::of(route) {
        tracing::warn!(component = "configuration", route = %route.id, "{fault}; {}", fault.advice());
    }

    for child in &route.routes {
        warn_of_routes(child);
    }
}

fn build(
    receiver: &Receiver,
    position: usize,
    context: &BuildContext,
    notifiers: &Notifiers,
    expansion: &Arc<Expansion>,
) -> Result<Vec<Integration>, ApplyError> {
    let one = |config: &integrations::IntegrationConfig| {
        let notifier = notifiers(&receiver.name, config, context).map_err(|source| ApplyError::Receiver {
            receiver: receiver.name.to_string(),
            position,
            integration: config.kind,
            index: config.index,
            source: BuildError::Settings(expansion.hide(&source.to_string())),
        })?;

        Ok(Integration {
            kind: config.kind,
            index: config.index,
            send_resolved: config.send_resolved,
            timeout: config.settings.timeout(),
            settings_hash: settings_hash(config),
            notifier: expansion.around(notifier),
        })
    };

    receiver.integrations.iter().map(one).collect()
}

/// Hashes an integration's effective settings, so that a reload can tell whether they changed. The hash covers secrets,
/// the settings inherited from `global`, and the current content of each `*url_file`.
fn settings_hash(config: &integrations::IntegrationConfig) -> u64 {
    let settings = config.settings.unmasked();
    let mut hasher = Xxh64::new(0);
    hash_doc(&settings, &mut hasher);

    for entry in settings.into_entries() {
        if let (Doc::Text(key), Doc::Text(path)) = entry
            && key.ends_with("url_file")
            && !config::secret_files::is_hanging(Path::new(&path))
            && Path::new(&path).is_file()
        {
            read_secret_now(&SecretSource::File(path.into())).unwrap_or_default().hash(&mut hasher);
        }
    }
    hasher.digest()
}

fn hash_doc(doc: &Doc, hasher: &mut Xxh64) {
    std::mem::discriminant(doc).hash(hasher);
    match doc {
        Doc::Null => {}
        Doc::Bool(value) => value.hash(hasher),
        Doc::Int(value) => value.hash(hasher),
        Doc::UInt(value) => value.hash(hasher),
        Doc::Float(value) => value.to_bits().hash(hasher),
        Doc::Text(text) => text.hash(hasher),
        Doc::List(items) | Doc::FlowList(items) => {
            items.len().hash(hasher);
            for item in items {
                hash_doc(item, hasher);
            }
        }
        Doc::Map(entries) => {
            entries.len().hash(hasher);
            for (key, value) in entries {
                hash_doc(key, hasher);
                hash_doc(value, hasher);
            }
        }
    }
}

/// Replaces the running configuration.
pub(super) struct Reloader {
    planner: Planner,
    current: Arc<ArcSwap<Loaded>>,
    alerts: Arc<Alerts>,
    config_hash: Arc<ConfigHashes>,
    dispatcher: Dispatcher,
    /// A lock that lets only one reload run at a time.
    reloading: Mutex<()>,
    /// A summary of why the last reload failed, if it did. Auto-reload then retries even without a change, because the
    /// cause may be a file that is not watched, such as a Kubernetes Secret that is mounted late.
    last_error: Arc<ArcSwapOption<String>>,
}

impl Reloader {
    pub fn new(planner: Planner, loaded: Loaded, state: &State, dispatcher: &Dispatcher) -> Self {
        set_hashes(&state.config_hash, &loaded);
        Reloader {
            planner,
            current: Arc::new(ArcSwap::from_pointee(loaded)),
            alerts: Arc::clone(&state.alerts),
            config_hash: Arc::clone(&state.config_hash),
            dispatcher: dispatcher.clone(),
            reloading: Mutex::default(),
            last_error: Arc::default(),
        }
    }

    /// Opens the event recorder's outputs at the start.
    pub async fn begin_events(&self) {
        let planner = &self.planner;
        let loaded = self.current.load_full();
        planner.events.begin(loaded.config.event_recorder.as_ref(), &planner.client_options()).await;
    }

    pub fn current(&self) -> Arc<ArcSwap<Loaded>> {
        Arc::clone(&self.current)
    }

    pub fn last_error(&self) -> Arc<ArcSwapOption<String>> {
        Arc::clone(&self.last_error)
    }

    /// Waits until `--config.auto-reload` calls for a reload. Without that flag, it never returns.
    pub async fn files_changed(&self) {
        let planner = &self.planner;
        let Some(watch) = &planner.watch else { return std::future::pending().await };
        let is_mended = || self.last_error.load().is_some() && planner.would_succeed();

        watch.changed(is_mended).await;
        tracing::info!(component = "configuration", "Configuration file change detected, reloading the configuration.");
    }

    /// Reads the configuration file again, and applies it if it is valid.
    pub async fn reload(&self) -> Result<(), ReloadError> {
        let _reloading = self.reloading.lock().await;
        let file = self.planner.path.display().to_string();
        tracing::info!(component = "configuration", file, "Loading configuration file");

        let outcome = self.replace();
        let extra_file = self.planner.options.extra_file.as_deref();
        let summary = outcome.as_ref().err().map(|error| reload_summary::of(error, &self.planner.path, extra_file));
        self.last_error.store(summary.map(Arc::new));
        if outcome.is_ok() {
            self.planner.apply_events(&self.current.load_full()).await;
        }

        match &outcome {
            Ok(()) => tracing::info!(component = "configuration", file, "Completed loading of configuration file"),
            Err(error) => {
                self.planner.metrics.config_last_reload_successful.set(0);
                tracing::error!(component = "configuration", file, err = %error, "Loading configuration file failed");
            }
        }
        outcome
    }

    fn replace(&self) -> Result<(), ReloadError> {
        let loaded = self.planner.load()?;
        let plan = self.planner.plan(&loaded)?;

        set_hashes(&self.config_hash, &loaded);
        self.current.store(Arc::new(loaded));
        self.dispatcher.reload(&plan, &|| self.alerts.snapshot());
        Ok(())
    }
}

/// Sets the `hashes` by which peers tell whether they would notify the same people as this node.
fn set_hashes(hashes: &ConfigHashes, loaded: &Loaded) {
    hashes.set(loaded.hash, loaded.content_hash);
    hashes.set_destinations(destination_hash(loaded));
    hashes.secret_files.store(Arc::clone(&loaded.secret_files));
}

fn destination_hash(loaded: &Loaded) -> Option<DestinationHash> {
    let files = Arc::clone(&loaded.secret_files);
    if !files.has_destinations() {
        return None;
    }

    let router = Router::new(&loaded.config.route);
    Some(Box::new(move |labels| files.destination_hash(router.routes_of(labels).map(|route| &*route.receiver))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(global: &str, lists: &str) -> u64 {
        let text = format!("global: {{{global}}}\nroute: {{receiver: r}}\nreceivers: [{{name: r, {lists}}}]");
        let loaded = config::parse(&text, Path::new(""), &LoadOptions::default()).unwrap();
        settings_hash(&loaded.config.receivers[0].integrations[0])
    }

    #[test]
    fn the_hash_follows_the_effective_settings_with_their_secrets() {
        let hook = "webhook_configs: [{url: 'http://a/'}]";
        for (global, lists, changes) in [
            ("", "webhook_configs: [{url: 'http://a/X'}]", true),
            ("", "webhook_configs: [{url: 'http://a/', max_alerts: X}]", true),
            ("slack_api_url: 'http://a/X'", "slack_configs: [{channel: c}]", true),
            ("http_config: {basic_auth: {username: u, password: pX}}", hook, true),
            ("http_config: {http_headers: {Key: {secrets: [sX]}}}", hook, true),
            ("http_config: {proxy_url: 'http://u:X@proxy'}", hook, true),
            ("slack_api_url: 'http://a/X'", hook, false),
            ("", "webhook_configs: [{url: 'http://a/'}, {url: 'http://a/X'}]", false),
        ] {
            let with = |value: &str| hash(&global.replace('X', value), &lists.replace('X', value));
            assert_eq!(with("1") != with("2"), changes, "{global} {lists}");
        }
    }

    #[test]
    fn the_hash_changes_with_the_address_in_a_url_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let with = |url: &str| {
            std::fs::write(file.path(), url).unwrap();
            hash("", &format!("webhook_configs: [{{url_file: '{}'}}]", file.path().display()))
        };
        assert_eq!(with("http://a/"), with("http://a/\n"));
        assert_ne!(with("http://a/"), with("http://b/"));
    }
}

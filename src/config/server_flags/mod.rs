//! The server's command line: Alertmanager's flags with its values, defaults and error texts, and some of Carillon's
//! own (tests/alertmanager/server.md, tests/alertmanager/deployers.md).
//!
//! [`parse`] turns arguments into a [`Command`]: run with checked [`Options`], or print a text and exit. The table of
//! flags is in `flags`, and `help` prints it. `clap` splits the arguments, `error` gives its errors the texts that
//! operators and scripts know from Alertmanager, and `suggest` adds a hint.

mod access;
mod error;
mod flags;
mod help;
mod shadow;
mod suggest;
mod switches;
mod values;

use std::{net::IpAddr, path::PathBuf, time::Duration};

pub use access::{AccessOptions, SilenceRule, TrustedProxy};
use clap::{Arg, ArgAction};
pub use error::CliError;
pub(crate) use error::alertmanager_error;
use flags::{FLAGS, Kind};
pub use shadow::ShadowOptions;
pub(crate) use suggest::duration as duration_hint;
use values::Values;

use crate::{
    alert::matcher::ParseMode,
    base::{
        files,
        host_port::HostPort,
        logging::{LogFormat, LogLevel},
        spelling::nearest,
    },
    go::re2::Anchored,
};

const CONNECT_PREFIX: &str = "api.connect.";

/// What the command line asks the program to do.
#[derive(Debug)]
pub enum Command {
    Run(Box<Options>),
    /// Print this text to standard output, and exit with status 0.
    Print(String),
}

/// The server's settings from the command line, parsed and validated.
#[derive(Clone, Debug)]
pub struct Options {
    pub config_file: PathBuf,
    pub config_extra_file: Option<PathBuf>,
    /// The time between checks for a changed configuration. `None` if automatic reloading is off.
    pub config_auto_reload: Option<Duration>,
    pub config_expand_env: bool,
    pub storage_path: PathBuf,
    pub retention: Duration,
    /// The time between garbage collections and snapshots of the silences and the notification log. Never zero.
    pub maintenance_interval: Duration,
    /// The maximum number of silences. 0 means no limit.
    pub max_silences: usize,
    /// The maximum size of one silence. 0 means no limit.
    pub max_silence_size_bytes: usize,
    pub acknowledgements: bool,
    pub silences_send_resolved: bool,
    pub log_silences: bool,
    pub alerts_gc_interval: Duration,
    /// The maximum number of alerts with the same name. 0 means no limit.
    pub per_alertname_limit: usize,
    /// The memory budget for alerts in bytes. 0 means no limit, and `None` a share of the available memory.
    pub alerts_memory_max: Option<u64>,
    pub dispatch_maintenance_interval: Duration,
    pub dispatch_start_delay: Duration,
    pub decisions_bytes_max: u64,
    pub decisions_age_max: Duration,
    pub web: WebOptions,
    /// The cluster settings. `None` if `--cluster.listen-address` is empty or `--shadow.of` is given, and the node then
    /// joins no cluster.
    pub cluster: Option<ClusterOptions>,
    /// Whether `--cluster.peer` is given but ignored, because `--cluster.listen-address` is empty.
    pub ignores_peers: bool,
    pub shadow: Option<ShadowOptions>,
    pub features: Features,
    /// Every command-line flag with its effective value, for display.
    pub flags: Vec<ShownFlag>,
    pub log_level: LogLevel,
    pub log_format: LogFormat,
}

#[derive(Clone, Debug)]
pub struct WebOptions {
    pub listen_addresses: Vec<String>,
    pub systemd_socket: bool,
    /// Whether test notifications can be sent without a login.
    pub enable_receiver_test: bool,
    pub config_file: Option<PathBuf>,
    pub external_url: Option<String>,
    pub route_prefix: Option<String>,
    /// The pattern for the origins that may use the API from a browser (CORS). `None` allows no other origin.
    pub cors_origin: Option<Anchored>,
    pub access: AccessOptions,
    /// The maximum number of concurrent GET requests. 0 means the number of CPUs, but at least 8.
    pub get_concurrency: usize,
    /// The maximum size of a request body in bytes, or 0 for no limit. With `None`, the limit is derived from
    /// `--alerts.max-memory`.
    pub body_bytes_max: Option<u64>,
    /// The time limit for one request. Zero means no limit.
    pub timeout: Duration,
}

#[derive(Clone, Debug)]
pub struct ClusterOptions {
    pub listen_address: HostPort,
    pub advertise_address: Option<(IpAddr, u16)>,
    pub peer_name: Option<String>,
    pub peers: Vec<String>,
    pub peer_timeout: Duration,
    pub peers_resolve_timeout: Duration,
    pub gossip_interval: Duration,
    pub push_pull_interval: Duration,
    pub tcp_timeout: Duration,
    pub probe_timeout: Duration,
    pub probe_interval: Duration,
    pub settle_timeout: Duration,
    pub reconnect_interval: Duration,
    pub reconnect_timeout: Duration,
    pub tls_config: Option<PathBuf>,
    pub secret_file: Option<PathBuf>,
    pub allow_public_address_discovery: bool,
    pub label: String,
}

/// The valid names that an error may suggest when `--enable-feature` is given an unknown one.
const FEATURES: [&str; 7] = [
    "alert-names-in-metrics",
    "receiver-name-in-metrics",
    "group-key-in-metrics",
    "classic-mode",
    "utf8-strict-mode",
    "auto-gomemlimit",
    "event-recorder",
];

/// The features that `--enable-feature` turns on.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Features {
    pub alert_names_in_metrics: bool,
    pub receiver_name_in_metrics: bool,
    pub group_key_in_metrics: bool,
    pub classic_mode: bool,
    pub utf8_strict_mode: bool,
    pub auto_gomemlimit: bool,
    pub event_recorder: bool,
    /// The names of the enabled features as they were given, for the log.
    pub enabled: Vec<String>,
}

impl Features {
    /// Returns the matcher grammar that these features select.
    #[must_use]
    pub fn parse_mode(&self) -> ParseMode {
        if self.classic_mode {
            ParseMode::Classic
        } else if self.utf8_strict_mode {
            ParseMode::Utf8
        } else {
            ParseMode::Fallback
        }
    }

    /// Returns the reason why the `--enable-feature` value `name` has no effect in Carillon. Such values are accepted
    /// only so that Alertmanager's command lines keep working. `None` for all other names.
    #[must_use]
    pub fn why_without_effect(name: &str) -> Option<&'static str> {
        match name {
            "auto-gomemlimit" => Some("there is no garbage collector"),
            "auto-gomaxprocs" => Some("the number of threads always follows the CPU limit"),
            "muted-alerts-in-nflog" => Some("the notification log has no list of muted alerts"),
            _ => None,
        }
    }

    /// Parses the comma-separated `list` of `--enable-feature`.
    ///
    /// # Errors
    /// A name is unknown, or both `classic-mode` and `utf8-strict-mode` are given.
    pub fn parse(list: &str) -> Result<Self, CliError> {
        let mut features = Features::default();
        for name in list.split(',').filter(|name| !name.is_empty()) {
            features.enabled.push(name.to_owned());
            let flag = match name {
                "alert-names-in-metrics" => &mut features.alert_names_in_metrics,
                "receiver-name-in-metrics" => &mut features.receiver_name_in_metrics,
                "group-key-in-metrics" => &mut features.group_key_in_metrics,
                "classic-mode" => &mut features.classic_mode,
                "utf8-strict-mode" => &mut features.utf8_strict_mode,
                "auto-gomemlimit" => &mut features.auto_gomemlimit,
                "event-recorder" => &mut features.event_recorder,
                _ if Features::why_without_effect(name).is_some() => continue,
                _ => return Err(Features::unknown(name)),
            };
            *flag = true;
        }

        if features.classic_mode && features.utf8_strict_mode {
            return Err(CliError::new("cannot have both classic and UTF-8 modes enabled".to_owned()));
        }
        Ok(features)
    }

    fn unknown(name: &str) -> CliError {
        let hint = nearest(name, FEATURES).map(|meant| format!("did you mean `{meant}`?"));
        CliError::new(format!("unknown option '{name}' for --enable-feature")).with_hint(hint)
    }
}

/// Parses the command-line arguments `args`, without the program's name. `version` is printed for `--version`.
///
/// # Errors
/// The arguments are invalid. Where Alertmanager rejects them too, the text is Alertmanager's.
pub fn parse(args: impl IntoIterator<Item = String>, version: &str) -> Result<Command, CliError> {
    parse_as("carillon", args, version)
}

/// Like [`parse`], but the help uses `program`, the name by which the program was called.
///
/// # Errors
/// The arguments are invalid, as for [`parse`].
pub fn parse_as(program: &str, args: impl IntoIterator<Item = String>, version: &str) -> Result<Command, CliError> {
    let args = expand_files(args)?;
    let is_demo = args.first().is_some_and(|first| first == "demo");

    for arg in &args {
        match arg.as_str() {
            "--" => break,
            "-h" | "--help" | "--help-long" if is_demo => return Ok(Command::Print(help::of_demo(program))),
            "-h" | "--help" | "--help-long" => return Ok(Command::Print(help::of_server(program))),
            "--help-man" => return Ok(Command::Print(help::man_page())),
            "--completion-bash" => return Ok(Command::Print(help::names_for_completion())),
            "--completion-script-bash" => return Ok(Command::Print(help::COMPLETION_BASH.to_owned())),
            "--completion-script-zsh" => return Ok(Command::Print(help::COMPLETION_ZSH.to_owned())),
            "--completion-script-fish" => return Ok(Command::Print(help::COMPLETION_FISH.to_owned())),
            "--version" => return Ok(Command::Print(version.to_owned())),
            _ => {}
        }
    }

    if is_demo && let Some(extra) = args.get(1) {
        return Err(CliError::new(error::unknown(extra)).with_hint(suggest::in_demo(program)));
    }

    let args = switches::without_values(args)?;
    let refusal = |error: clap::Error| alertmanager_error(&error).with_hint(suggest::after(&error, &args));
    let matches = command().try_get_matches_from(&args).map_err(refusal)?;
    Ok(Command::Run(Box::new(Options::from_matches(&Values(&matches))?)))
}

impl Options {
    /// Parses `line`, a command line whose arguments are separated by whitespace.
    ///
    /// # Errors
    /// The arguments are invalid, or ask to print a text instead of running the server.
    pub fn of_line(line: &str) -> Result<Self, CliError> {
        match parse(line.split_whitespace().map(str::to_owned), "")? {
            Command::Run(options) => Ok(*options),
            Command::Print(_) => Err(CliError::new(format!("{line} does not run the server"))),
        }
    }
}

/// Replaces each argument `@path` by the lines of that file.
pub(crate) fn expand_files(args: impl IntoIterator<Item = String>) -> Result<Vec<String>, CliError> {
    let mut expanded = Vec::new();
    let mut literal = false;

    for arg in args {
        literal |= arg == "--";
        match arg.strip_prefix('@') {
            Some(path) if !literal => {
                let text =
                    files::read_config_text(path).map_err(|error| CliError::new(format!("open {path}: {error}")))?;
                let lines = text.split(['\r', '\n']).filter(|line| !line.trim().is_empty() && !line.starts_with('#'));
                expanded.extend(lines.map(str::to_owned));
            }
            _ => expanded.push(arg),
        }
    }

    Ok(expanded)
}

fn command() -> clap::Command {
    let mut command = clap::Command::new("alertmanager")
        .no_binary_name(true)
        .disable_help_flag(true)
        .disable_version_flag(true)
        .disable_help_subcommand(true)
        .color(clap::ColorChoice::Never);

    for flag in FLAGS {
        let arg = Arg::new(flag.name).long(flag.name);
        command = match flag.kind {
            Kind::Bool(negative) => command
                .arg(arg.action(ArgAction::SetTrue).overrides_with(negative))
                .arg(Arg::new(negative).long(negative).hide(true).action(ArgAction::SetTrue).overrides_with(flag.name)),
            Kind::Repeated => command.arg(arg.action(ArgAction::Append)),
            _ => command.arg(arg.action(ArgAction::Set)),
        };
    }

    command
}

/// A flag with its effective value, for display. A password in a URL is masked.
#[derive(Clone, Debug)]
pub struct ShownFlag {
    pub name: &'static str,
    pub value: String,
    pub is_default: bool,
}

impl ShownFlag {
    /// Whether this flag limits Alertmanager's Connect API, which Carillon lacks.
    #[must_use]
    pub fn is_of_connect_api(&self) -> bool {
        self.name.starts_with(CONNECT_PREFIX)
    }
}

/// Validates the flags of the Connect API. They have no effect, but a wrong value would stop a rollback.
fn check_connect_limits(values: &Values<'_>) -> Result<(), CliError> {
    for flag in FLAGS.iter().filter(|flag| flag.name.starts_with(CONNECT_PREFIX)) {
        if flag.kind == Kind::Duration {
            values.duration(flag.name)?;
        } else {
            values.number(flag.name)?;
        }
    }
    Ok(())
}

/// Validates the flags for Go's memory limit. They have no effect, but values that Alertmanager rejects are rejected
/// here too.
fn check_memory_limit(values: &Values<'_>, features: &Features) -> Result<(), CliError> {
    let ratio = values.number("auto-gomemlimit.ratio")?;
    let is_enabled = features.auto_gomemlimit || values.bool("auto-gomemlimit");
    let is_in_range = ratio > 0.0 && ratio <= 1.0;
    if is_enabled && !is_in_range {
        return Err(CliError::new(
            "--auto-gomemlimit.ratio must be greater than 0 and less than or equal to 1.".to_owned(),
        ));
    }

    let interval = values.signed_duration("auto-gomemlimit.refresh-interval")?;
    if interval < chrono::TimeDelta::zero() {
        return Err(CliError::new("--auto-gomemlimit.refresh-interval must not be negative".to_owned()));
    }
    Ok(())
}

impl Options {
    fn from_matches(values: &Values<'_>) -> Result<Self, CliError> {
        let features = Features::parse(&values.text("enable-feature"))?;
        check_memory_limit(values, &features)?;
        check_connect_limits(values)?;
        let shadow = ShadowOptions::from_matches(values)?;
        let reload_interval = values.positive("config.auto-reload-interval")?;

        Ok(Options {
            config_file: values.text("config.file").into(),
            config_extra_file: values.optional("config.extra-file").map(PathBuf::from),
            config_auto_reload: values.bool("config.auto-reload").then_some(reload_interval),
            config_expand_env: values.bool("config.expand-env"),
            storage_path: values.text("storage.path").into(),
            retention: values.positive("data.retention")?,
            maintenance_interval: values.positive("data.maintenance-interval")?,
            max_silences: values.limit("silences.max-silences")?,
            max_silence_size_bytes: values.limit("silences.max-silence-size-bytes")?,
            acknowledgements: !values.bool("silences.disable-acknowledgements"),
            silences_send_resolved: values.bool("silences.send-resolved"),
            log_silences: values.bool("log.silences"),
            alerts_gc_interval: values.positive("alerts.gc-interval")?,
            per_alertname_limit: values.limit("alerts.per-alertname-limit")?,
            alerts_memory_max: values.optional_bytes("alerts.max-memory")?,
            dispatch_maintenance_interval: values.positive("dispatch.maintenance-interval")?,
            dispatch_start_delay: values.duration("dispatch.start-delay")?,
            decisions_bytes_max: values.bytes("decisions.max-size")?,
            decisions_age_max: values.duration("decisions.max-age")?,
            web: WebOptions::from_matches(values)?,
            ignores_peers: values.optional("cluster.listen-address").is_none()
                && !values.list("cluster.peer").is_empty(),
            cluster: match ClusterOptions::from_matches(values)? {
                Some(cluster) if shadow.is_none() => Some(cluster),
                _ => None,
            },
            shadow,
            features,
            flags: values.shown(),
            log_level: log_level(values)?,
            log_format: log_format(values)?,
        })
    }
}

fn log_level(values: &Values<'_>) -> Result<LogLevel, CliError> {
    match values.text("log.level").to_ascii_lowercase().as_str() {
        "debug" => Ok(LogLevel::Debug),
        "info" => Ok(LogLevel::Info),
        "warn" => Ok(LogLevel::Warn),
        "error" => Ok(LogLevel::Error),
        other => {
            let hint = "`--log.level` takes debug, info, warn or error.".to_owned();
            Err(CliError::new(format!("unrecognized log level {other}")).with_hint(hint))
        }
    }
}

fn log_format(values: &Values<'_>) -> Result<LogFormat, CliError> {
    match values.text("log.format").as_str() {
        "logfmt" => Ok(LogFormat::Logfmt),
        "json" => Ok(LogFormat::Json),
        other => {
            let hint = "`--log.format` takes logfmt or json.".to_owned();
            Err(CliError::new(format!("unrecognized log format {other}")).with_hint(hint))
        }
    }
}

impl WebOptions {
    fn from_matches(values: &Values<'_>) -> Result<Self, CliError> {
        Ok(WebOptions {
            listen_addresses: values.list("web.listen-address"),
            systemd_socket: values.bool("web.systemd-socket"),
            enable_receiver_test: values.bool("web.enable-receiver-test"),
            config_file: values.optional("web.config.file").map(PathBuf::from),
            external_url: values.optional("web.external-url"),
            route_prefix: values.optional("web.route-prefix"),
            cors_origin: values.regex("web.cors.origin")?,
            access: AccessOptions::from_matches(values)?,
            get_concurrency: values.limit("web.get-concurrency")?,
            body_bytes_max: values.optional_bytes("web.max-request-size")?,
            timeout: values.duration("web.timeout")?,
        })
    }
}

impl ClusterOptions {
    fn from_matches(values: &Values<'_>) -> Result<Option<Self>, CliError> {
        // As in Alertmanager, values must be well-formed even without a cluster, but are not checked further.
        let peer_timeout = values.duration("cluster.peer-timeout")?;
        let intervals = [
            "cluster.peers-resolve-timeout",
            "cluster.gossip-interval",
            "cluster.pushpull-interval",
            "cluster.tcp-timeout",
            "cluster.probe-timeout",
            "cluster.probe-interval",
            "cluster.reconnect-interval",
            "cluster.reconnect-timeout",
            "cluster.settle-timeout",
        ];
        for name in intervals {
            values.duration(name)?;
        }

        let Some(listen) = values.optional("cluster.listen-address") else { return Ok(None) };
        for name in &intervals[..8] {
            values.positive(name)?;
        }

        let label = values.cluster_label()?;
        let advertise_address = advertise_address(values)?;

        let peers = values.list("cluster.peer");
        for peer in &peers {
            address("cluster.peer", peer)?;
        }

        Ok(Some(ClusterOptions {
            listen_address: address("cluster.listen-address", &listen)?,
            advertise_address,
            peer_name: values.optional("cluster.peer-name"),
            peers,
            peer_timeout,
            peers_resolve_timeout: values.duration("cluster.peers-resolve-timeout")?,
            gossip_interval: values.duration("cluster.gossip-interval")?,
            push_pull_interval: values.duration("cluster.pushpull-interval")?,
            tcp_timeout: values.duration("cluster.tcp-timeout")?,
            probe_timeout: values.duration("cluster.probe-timeout")?,
            probe_interval: values.duration("cluster.probe-interval")?,
            settle_timeout: values.duration("cluster.settle-timeout")?,
            reconnect_interval: values.duration("cluster.reconnect-interval")?,
            reconnect_timeout: values.duration("cluster.reconnect-timeout")?,
            tls_config: values.optional("cluster.tls-config").map(PathBuf::from),
            secret_file: values.optional("cluster.secret-file").map(PathBuf::from),
            allow_public_address_discovery: values.bool("cluster.allow-insecure-public-advertise-address-discovery"),
            label,
        }))
    }
}

fn address(name: &str, text: &str) -> Result<HostPort, CliError> {
    text.parse::<HostPort>().map_err(|error| CliError::new(format!("invalid value for --{name}: {error}")))
}

fn advertise_address(values: &Values<'_>) -> Result<Option<(IpAddr, u16)>, CliError> {
    let Some(text) = values.optional("cluster.advertise-address") else { return Ok(None) };
    let parsed = address("cluster.advertise-address", &text)?;

    // As in Alertmanager, an address without a host is ignored: both host and port are detected.
    if parsed.host.is_empty() {
        return Ok(None);
    }

    let no_ip = || CliError::new(format!("invalid value for --cluster.advertise-address: {text:?} is not <ip>:<port>"));
    let ip = parsed.ip().ok_or_else(no_ip)?;
    Ok(Some((ip, parsed.port)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(args: &[&str]) -> Result<Options, String> {
        match parse(args.iter().map(|a| (*a).to_owned()), "v") {
            Ok(Command::Run(options)) => Ok(*options),
            Ok(Command::Print(text)) => Err(text),
            Err(error) => Err(error.to_string()),
        }
    }

    #[test]
    fn without_arguments_all_flags_have_their_defaults() {
        let o = run(&[]).unwrap();
        assert_eq!(o.retention, Duration::from_secs(120 * 3600));
        assert_eq!(o.web.listen_addresses, [":9093"]);
        assert_eq!(o.storage_path, PathBuf::from("data/"));

        let cluster = o.cluster.unwrap();
        assert_eq!((cluster.settle_timeout, cluster.peers.len()), (Duration::from_secs(60), 0));
    }

    #[test]
    fn values_come_with_or_without_an_equals_sign_and_may_be_empty() {
        let o = run(&["--config.file", "a.yml", "--web.external-url=", "--enable-feature=", "--cluster.peer-name="])
            .unwrap();
        assert_eq!((o.config_file, o.web.external_url, o.features.enabled.len()), ("a.yml".into(), None, 0));
    }

    #[test]
    fn an_empty_listen_address_switches_the_cluster_off_whatever_else_is_given() {
        let o =
            run(&["--cluster.listen-address=", "--cluster.peer=x:1", "--cluster.peer=y", "--cluster.label=l"]).unwrap();
        assert!(o.cluster.is_none());
    }

    #[test]
    fn brackets_around_an_ipv4_address_are_accepted() {
        let o =
            run(&["--cluster.listen-address=[10.1.2.3]:9094", "--cluster.advertise-address=[10.1.2.3]:9094"]).unwrap();
        assert_eq!(o.cluster.unwrap().advertise_address, Some(("10.1.2.3".parse().unwrap(), 9094)));
    }

    #[test]
    fn errors_have_the_text_of_alertmanager() {
        for (args, text) in [
            (&["--nope"][..], "unknown long flag '--nope'"),
            (&["--nope=1"], "unknown long flag '--nope'"),
            (&["extra"], "unexpected extra"),
            (&["--log.silences=true"], "unexpected true"),
            (&["--config.file"], "expected argument for flag '--config.file'"),
            (&["--log.level=info", "--log.level=info"], "flag 'log.level' cannot be repeated"),
            (&["--log.level=bad"], "unrecognized log level bad"),
            (&["--data.retention=5"], "time: missing unit in duration \"5\""),
            (&["--silences.max-silences=x"], "strconv.ParseFloat: parsing \"x\": invalid syntax"),
            (&["--enable-feature=nope"], "unknown option 'nope' for --enable-feature"),
            (&["--enable-feature=classic-mode,utf8-strict-mode"], "cannot have both classic and UTF-8 modes enabled"),
            (&["--data.maintenance-interval=0s"], "--data.maintenance-interval must be greater than 0"),
        ] {
            assert_eq!(run(args).unwrap_err(), text, "{args:?}");
        }
    }

    #[test]
    fn automatic_reloads_need_their_flag_and_an_interval() {
        let interval = |args: &[&str]| run(args).map(|options| options.config_auto_reload.map(|time| time.as_secs()));
        assert_eq!(interval(&["--config.auto-reload"]), Ok(Some(30)));
        assert_eq!(interval(&["--config.auto-reload", "--config.auto-reload-interval=2m"]), Ok(Some(120)));
        assert_eq!(interval(&["--config.auto-reload-interval=2m"]), Ok(None));

        let error = interval(&["--config.auto-reload", "--config.auto-reload-interval=0s"]).unwrap_err();
        assert_eq!(error, "--config.auto-reload-interval must be greater than 0");
    }

    #[test]
    fn the_flags_of_the_connect_api_take_alertmanagers_values() {
        for name in
            ["unary-concurrency", "stream-concurrency", "read-max-bytes", "send-max-bytes", "max-request-body-bytes"]
        {
            let with = |value: &str| run(&[&format!("--api.connect.{name}={value}")]).is_ok();
            assert!(with("4") && with("-1") && !with("1m"), "{name}");
        }
        for name in ["unary-timeout", "stream-idle-timeout", "stream-lifetime"] {
            let with = |value: &str| run(&[&format!("--api.connect.{name}={value}")]).is_ok();
            assert!(with("1m") && with("-1s") && !with("4"), "{name}");
        }
    }

    #[test]
    fn memory_limit_flags_are_checked() {
        assert!(run(&["--auto-gomemlimit", "--auto-gomemlimit.refresh-interval=1m"]).is_ok());
        assert!(run(&["--enable-feature=auto-gomemlimit,auto-gomaxprocs,muted-alerts-in-nflog"]).is_ok());
        assert!(run(&["--no-auto-gomemlimit", "--auto-gomemlimit.ratio=2"]).is_ok());

        for switch in ["--auto-gomemlimit", "--enable-feature=auto-gomemlimit"] {
            assert!(run(&[switch, "--auto-gomemlimit.ratio=2"]).unwrap_err().contains("less than or equal to 1"));
        }
        assert!(run(&["--auto-gomemlimit.refresh-interval=-1s"]).unwrap_err().contains("must not be negative"));
    }

    #[test]
    fn the_features_that_are_suggested_are_valid_and_those_of_the_help() {
        assert!(FEATURES.iter().all(|name| Features::parse(name).is_ok()));

        let flag = FLAGS.iter().find(|flag| flag.name == "enable-feature").unwrap();
        assert!(flag.help.ends_with(&format!(": {}.", FEATURES.join(", "))));
    }

    #[test]
    fn the_cors_origin_is_empty_or_a_regular_expression() {
        assert!(run(&["--web.cors.origin="]).unwrap().web.cors_origin.is_none());
        assert!(run(&["--web.cors.origin=*"]).unwrap_err().starts_with("invalid value for --web.cors.origin: "));
    }

    #[test]
    fn of_a_boolean_flag_and_its_negation_the_last_one_counts() {
        assert!(run(&["--log.silences"]).unwrap().log_silences);
        assert!(!run(&["--log.silences", "--no-log.silences"]).unwrap().log_silences);
    }

    #[test]
    fn every_flag_that_is_read_is_in_the_table() {
        let source = include_str!("mod.rs");
        let calls = source.split("values.").skip(1).filter(|part| part.contains("(\""));

        for name in calls.filter_map(|call| call.split('"').nth(1)) {
            if name.contains('.') && !name.contains(' ') && !name.contains('/') {
                assert!(FLAGS.iter().any(|flag| flag.name == name), "{name}");
            }
        }
    }

    #[test]
    fn a_password_in_the_external_url_is_used_but_not_shown() {
        let o = run(&["--web.external-url=http://u:hunter2@am/x"]).unwrap();
        assert_eq!(o.web.external_url.unwrap(), "http://u:hunter2@am/x");

        let shown = o.flags.iter().find(|flag| flag.name == "web.external-url").unwrap();
        assert_eq!((&*shown.value, shown.is_default), ("http://u:xxxxx@am/x", false));
    }

    #[test]
    fn a_file_of_arguments_is_read_without_blank_lines_and_comments() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for end in ["\n", "\r\n", "\r"] {
            let text = "--config.file=b.yml\n\n  \n\t\r\n# Why.\n--log.silences\n ".replace('\n', end);
            std::fs::write(file.path(), text).unwrap();
            let o = run(&[&format!("@{}", file.path().display())]).unwrap();
            assert_eq!((o.config_file, o.log_silences), ("b.yml".into(), true), "{end:?}");
        }
    }
}

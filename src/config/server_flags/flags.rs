//! Lists all of the server's command-line flags, each with its name, kind of value, default and help text.

/// The kind of value that a command-line flag takes: a text, a duration, a number, none, or one text per repetition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Duration,
    Number,
    /// A switch without a value. The field is the name of the flag that negates it. A switch is off unless its
    /// default is `true`.
    Bool(&'static str),
    Repeated,
}

pub(super) struct Flag {
    pub name: &'static str,
    pub kind: Kind,
    pub default: &'static str,
    pub help: &'static str,
}

const fn flag(name: &'static str, kind: Kind, default: &'static str, help: &'static str) -> Flag {
    Flag { name, kind, default, help }
}

use Kind::{Bool, Duration, Number, Repeated, Text};

const NO_COLLECTOR: &str = "Accepted for compatibility; without effect, since there is no garbage collector.";
const NO_CONNECT: &str = "Accepted for compatibility; without effect, since there is no Connect API.";

/// All flags of the server. Each section of `--help` lists its flags in this order.
pub(super) const FLAGS: &[Flag] = &[
    flag("config.file", Text, "alertmanager.yml", "Configuration file."),
    flag(
        "config.extra-file",
        Text,
        "",
        "A second file for the keys that only Carillon has. Its integrations are added to the receivers of the same name.",
    ),
    flag(
        "config.auto-reload",
        Bool("no-config.auto-reload"),
        "",
        "Reload the configuration when its file or one of its templates has changed.",
    ),
    flag("config.auto-reload-interval", Duration, "30s", "Time between the checks of --config.auto-reload."),
    flag(
        "config.expand-env",
        Bool("no-config.expand-env"),
        "",
        "Replace $(NAME) in the configuration's values by that environment variable.",
    ),
    flag("storage.path", Text, "data/", "Directory for everything that outlives the process."),
    flag("data.retention", Duration, "120h", "How long expired silences and log entries are kept."),
    flag(
        "data.maintenance-interval",
        Duration,
        "15m",
        "Time between clean-ups, each with a snapshot of silences and notification log.",
    ),
    flag("silences.max-silences", Number, "0", "Limit of silences, expired ones included; 0 or less: none."),
    flag("silences.max-silence-size-bytes", Number, "0", "Limit of one silence's size in bytes; 0 or less: none."),
    flag(
        "silences.disable-acknowledgements",
        Bool("no-silences.disable-acknowledgements"),
        "",
        "Treat a silence whose comment begins with ACK! as an ordinary silence.",
    ),
    flag(
        "silences.send-resolved",
        Bool("no-silences.send-resolved"),
        "true",
        "Send the resolution of a silenced alert to the receivers that were notified of it. On by default.",
    ),
    flag("log.silences", Bool("no-log.silences"), "", "Log each change of a silence."),
    flag("alerts.gc-interval", Duration, "30m", "Time between removals of resolved alerts."),
    flag("alerts.per-alertname-limit", Number, "0", "Limit of alerts of one alertname; 0 or less: none."),
    flag(
        "alerts.max-memory",
        Text,
        "",
        "Memory for alerts and their groups, such as 512MB; above it, alerts of the alertname that uses the most memory are dropped. By default a sixth of the cgroup's limit or of the machine; 0: no limit.",
    ),
    flag("dispatch.maintenance-interval", Duration, "30s", "Time between releases of unused dispatcher memory."),
    flag(
        "dispatch.start-delay",
        Duration,
        "0s",
        "Time after the start during which nothing is notified. By default, Prometheus resends its alerts within 2m.",
    ),
    flag(
        "decisions.max-size",
        Text,
        "64MB",
        "Size of the decision log on disk: which notifications were sent or not, and why. 0: none.",
    ),
    flag("decisions.max-age", Duration, "360h", "How long decisions are kept. 0: none."),
    flag("web.systemd-socket", Bool("no-web.systemd-socket"), "", "Take listening sockets from systemd (Linux only)."),
    flag("web.listen-address", Repeated, ":9093", "Address of the web UI and the API, host:port. May be repeated."),
    flag("web.config.file", Text, "", "File that enables TLS, authentication, headers."),
    flag(
        "web.external-url",
        Text,
        "",
        "URL under which people reach this server: links in notifications start with it, and its path is the default route prefix.",
    ),
    flag("web.route-prefix", Text, "", "Prefix of all paths served; by default the path of --web.external-url."),
    flag(
        "web.cors.origin",
        Text,
        "",
        "Regular expression, fully anchored, for the origins that may use /api/v2 from a browser; empty: none. Cookies and stored logins are allowed only if it has no wildcards (escape the dots).",
    ),
    flag(
        "web.get-concurrency",
        Number,
        "0",
        "Limit of GET requests under way; 0 or less: the number of CPUs, at least 8.",
    ),
    flag(
        "web.max-request-size",
        Text,
        "",
        "Limit of the body of one API request. By default half of --alerts.max-memory, from 32MB to 256MB; 0: no limit.",
    ),
    flag("web.timeout", Duration, "0", "Limit of the time for one request; 0 or less: none."),
    flag(
        "web.enable-receiver-test",
        Bool("no-web.enable-receiver-test"),
        "",
        "Let everybody who reaches the API send test notifications; without it only users of basic_auth_users may.",
    ),
    flag(
        "web.trusted-proxy",
        Repeated,
        "",
        "Address or network of a proxy whose --web.user-header is believed. May be repeated.",
    ),
    flag("web.user-header", Text, "", "Header in which a trusted proxy names the user."),
    flag(
        "web.groups-header",
        Text,
        "",
        "Header in which a trusted proxy lists the user's groups, separated by commas.",
    ),
    flag(
        "web.may-silence",
        Repeated,
        "",
        "A user or group and the alerts that it may silence, as in db-oncall{team=\"db\"} or sre{}. May be repeated. Without it, everybody may silence everything.",
    ),
    flag(
        "web.ui-path",
        Text,
        "",
        "Accepted for distributions that pass it; without effect, since the web UI is built in.",
    ),
    flag("auto-gomemlimit", Bool("no-auto-gomemlimit"), "", NO_COLLECTOR),
    flag("auto-gomemlimit.refresh-interval", Duration, "0s", NO_COLLECTOR),
    flag("auto-gomemlimit.ratio", Text, "0.9", NO_COLLECTOR),
    flag("api.connect.unary-concurrency", Number, "0", NO_CONNECT),
    flag("api.connect.stream-concurrency", Number, "0", NO_CONNECT),
    flag("api.connect.unary-timeout", Duration, "0", NO_CONNECT),
    flag("api.connect.stream-idle-timeout", Duration, "0", NO_CONNECT),
    flag("api.connect.stream-lifetime", Duration, "0", NO_CONNECT),
    flag("api.connect.read-max-bytes", Number, "0", NO_CONNECT),
    flag("api.connect.send-max-bytes", Number, "0", NO_CONNECT),
    flag("api.connect.max-request-body-bytes", Number, "0", NO_CONNECT),
    flag("cluster.listen-address", Text, "0.0.0.0:9094", "Address of the cluster protocol; empty: no cluster."),
    flag("cluster.advertise-address", Text, "", "Address that peers shall use, <ip>:<port>."),
    flag("cluster.peer-name", Text, "", "Name of this node."),
    flag("cluster.peer", Repeated, "", "Peer to join, host:port. May be repeated."),
    flag(
        "cluster.peer-timeout",
        Duration,
        "15s",
        "Time to wait before notifying, for each peer ahead of this one (at most 2s for a Carillon peer), and for a peer that cannot deliver.",
    ),
    flag("cluster.peers-resolve-timeout", Duration, "15s", "Limit of the time to look up peers."),
    flag("cluster.gossip-interval", Duration, "200ms", "Time between gossip messages."),
    flag("cluster.pushpull-interval", Duration, "1m0s", "Time between exchanges of state."),
    flag("cluster.tcp-timeout", Duration, "10s", "Limit of the time for a stream to a peer."),
    flag("cluster.probe-timeout", Duration, "500ms", "How long an answer to a probe is waited for."),
    flag("cluster.probe-interval", Duration, "1s", "Time between probes."),
    flag("cluster.settle-timeout", Duration, "1m0s", "Limit of the time to settle before notifications."),
    flag(
        "cluster.reconnect-interval",
        Duration,
        "10s",
        "Lost peers are tried every second, or twice a second if this is at most 500ms.",
    ),
    flag("cluster.reconnect-timeout", Duration, "6h0m0s", "How long lost peers are tried."),
    flag("cluster.tls-config", Text, "", "File that enables mutual TLS between nodes."),
    flag(
        "cluster.secret-file",
        Text,
        "",
        "File with the secret that nodes share; it is needed to join and to read their traffic. One secret a line, at least 16 bytes; with two the first encrypts and both are accepted, so that it can be changed node by node.",
    ),
    flag(
        "cluster.allow-insecure-public-advertise-address-discovery",
        Bool("no-cluster.allow-insecure-public-advertise-address-discovery"),
        "",
        "Allow a public address to be found and advertised.",
    ),
    flag("cluster.label", Text, "", "Label of this cluster on each packet and stream; others are dropped."),
    flag(
        "shadow.of",
        Text,
        "",
        "URL of an Alertmanager. Read its alerts and silences, send nothing, and compare the notifications in the web UI's Report.",
    ),
    flag("shadow.http.config.file", Text, "", "How to connect to --shadow.of: a file in the form of http_config."),
    flag(
        "enable-feature",
        Text,
        "",
        "Features, separated by commas: alert-names-in-metrics, receiver-name-in-metrics, group-key-in-metrics, classic-mode, utf8-strict-mode, auto-gomemlimit, event-recorder.",
    ),
    flag("log.level", Text, "info", "Lowest level that is logged: debug, info, warn, error."),
    flag("log.format", Text, "logfmt", "Form of log lines: logfmt, json."),
];

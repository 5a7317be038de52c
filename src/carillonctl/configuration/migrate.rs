//! `migrate`: shows what Carillon will do with the flags, the configuration and the data of an Alertmanager.
//!
//! To find out whether Carillon would start, it does a dry run of the server's own startup code, [`app::rehearse`].

use std::{
    fs,
    io::Write,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use super::{own_functions, template_check};
use crate::{
    app::{self, Rehearsal, StartError, State},
    base::{
        clock::Clock,
        storage::{DATABASE, JOURNAL},
    },
    carillonctl::{args::MigrateArgs, context::Context, error::CtlError, terminal::Paint},
    config::{
        self, Loaded, Route,
        places::places,
        server_flags::{self, ClusterOptions, Features, Options, ShownFlag},
    },
    go::text::format_prometheus_duration,
    history::decision_log,
    net::web_file::WebFile,
    template::Templates,
};

const ROLLBACK: &str = "rollback";
const TEMPLATE: &str = "a template will fail";
const SAME: &str = "as in Alertmanager";

/// The `--dispatch.start-delay` that is advised. With its defaults, Prometheus evaluates once a minute and resends a
/// firing alert at every second evaluation, so all alerts arrive within this time.
const START_DELAY: Duration = Duration::from_secs(120);

/// What `migrate` says about certain flags of Alertmanager: the flag's name, and how Carillon treats it. A text that
/// begins with [`SAME`] is shown as "ok".
const FLAG_NOTES: [(&str, &str); 18] = [
    ("web.ui-path", "without effect: the web UI is part of the program"),
    ("auto-gomemlimit", "without effect: there is no garbage collector"),
    ("auto-gomemlimit.refresh-interval", "without effect: there is no garbage collector"),
    ("auto-gomemlimit.ratio", "without effect: there is no garbage collector"),
    ("dispatch.maintenance-interval", "only frees memory: empty groups are removed at once"),
    (
        "data.maintenance-interval",
        "as in Alertmanager; besides, silences and notification log are saved at once in carillon.redb",
    ),
    ("cluster.listen-address", "as in Alertmanager; Carillon nodes and Alertmanagers use the same port"),
    ("cluster.peer", "as in Alertmanager; host names are resolved repeatedly, and all their addresses are peers"),
    ("cluster.peer-name", "as in Alertmanager; by default a random name, which is kept in --storage.path"),
    (
        "cluster.peer-timeout",
        "as in Alertmanager: the time between positions; nodes ask each other first, so that they rarely wait for it",
    ),
    ("cluster.settle-timeout", "a maximum: a node is settled as soon as it has compared states with its peers"),
    ("cluster.gossip-interval", "as in Alertmanager for repetitions; changes are sent at once"),
    ("cluster.pushpull-interval", "a maximum: states are compared every few seconds"),
    ("cluster.tls-config", "as in Alertmanager: the same file"),
    ("web.systemd-socket", "needs a socket unit for Carillon's service, which is not checked here"),
    ("web.config.file", "as in Alertmanager: the same file"),
    ("storage.path", "read at the start, and written in Alertmanager's format too, for a rollback; see below"),
    ("config.file", "read as in Alertmanager; see below"),
];

/// The flags that only Carillon has. Alertmanager refuses to start with them.
const OWN_FLAGS: [&str; 18] = [
    "config.auto-reload",
    "config.auto-reload-interval",
    "config.expand-env",
    "config.extra-file",
    "silences.disable-acknowledgements",
    "silences.send-resolved",
    "alerts.max-memory",
    "decisions.max-size",
    "decisions.max-age",
    "web.max-request-size",
    "web.enable-receiver-test",
    "web.trusted-proxy",
    "web.user-header",
    "web.groups-header",
    "web.may-silence",
    "cluster.secret-file",
    "shadow.of",
    "shadow.http.config.file",
];

const TLS_PEERS: &str = "servers and clients are not contacted. A few that Alertmanager accepts are refused, such as those with RSA \
                         keys below 1,024 bits or SHA-1 in the handshake (docs/differences.md). Send a test notification after the switch";

const SILENCED_ENDS: &str = "unlike Alertmanager, Carillon sends the \"resolved\" of a notified alert during its silence, so that \
                             the incident closes (docs/on-call.md). With --no-silences.send-resolved it waits for the silence's end";

const LOGINS_WITHOUT_SECRET: &str = "without --cluster.secret-file, this node shares its alerts and history only with the peers that \
                                     its own --cluster.peer leads to. Any other node cannot take over an alert that only this one \
                                     has, and its history is incomplete. So name all nodes on each node, not only a first one, or \
                                     set the secret after the last Alertmanager is replaced";

/// The default configuration file of Debian's and Ubuntu's Alertmanager package, whose default paths differ from
/// upstream's.
const DEBIAN_CONFIG: &str = "/etc/prometheus/alertmanager.yml";
const DEBIAN_FLAGS: &str = "works without flags. Here they have to be given: --config.file=/etc/prometheus/alertmanager.yml \
                            --storage.path=/var/lib/prometheus/alertmanager";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Severity {
    Good,
    Note,
    /// Carillon would not start, or could not save its data.
    Bad,
}

struct Finding {
    severity: Severity,
    /// The subject of the finding, such as a flag or a file. It is printed before `text`.
    about: String,
    text: String,
}

/// Checks the flags, the configuration, the data and the cluster settings, and prints the findings.
///
/// # Errors
/// Carillon would not start with these flags and files.
pub async fn run(args: &MigrateArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let flags: Vec<String> = args.flags.iter().filter(|flag| *flag != "--").cloned().collect();
    let mut report =
        Report { findings: Vec::new(), printed: 0, start_delay_advice: None, clock: context.clock.clone() };

    writeln!(out, "Flags")?;
    let options = report.flags(&flags);
    report.print(out)?;

    if let Some(options) = &options {
        match app::rehearse(Options::clone(options)).await {
            Ok(rehearsal) => report.started(&rehearsal, options, out).await?,
            Err(error) => {
                writeln!(out, "\nStart")?;
                report.add(Severity::Bad, part_of(&error), error.to_string());
                report.print(out)?;
            }
        }
    }

    print_conclusion(&report, out)
}

fn print_conclusion(report: &Report, out: &mut dyn Write) -> Result<(), CtlError> {
    if report.is_bad() {
        writeln!(out, "\n{}", Paint::of_output().bad("Carillon would not start with these flags and files."))?;
        return Err(CtlError::AlreadyPrinted);
    }

    if report.mentions(TEMPLATE) {
        writeln!(out, "\nFirst fix the templates named above. Their receivers would get a fallback text, or nothing.")?;
    }

    let delay = report.start_delay_advice.as_ref().map(|advice| format!(", but with {advice}")).unwrap_or_default();
    let first = if report.mentions(ROLLBACK) { "first remove what is named above, then " } else { "" };
    writeln!(out, "\nStop Alertmanager, then start carillon with the same flags{delay}.")?;
    writeln!(out, "For a rollback, {first}follow \"Going back\" in docs/migrate.md.")?;
    Ok(())
}

fn start_delay_flag() -> String {
    format!("--dispatch.start-delay={}", format_prometheus_duration(START_DELAY))
}

fn has_logins(options: &Options) -> bool {
    let file = options.web.config_file.clone().map(WebFile::new);
    file.is_some_and(|file| file.current().is_ok_and(|settings| settings.asks_for_login()))
}

fn part_of(error: &StartError) -> &'static str {
    match error {
        StartError::Store(_) => "data",
        StartError::Silences(_) => "silences",
        StartError::Nflog(_) => "nflog",
        StartError::Config(_) | StartError::Apply(_) => "configuration",
        StartError::ExternalUrl(_) | StartError::Web(_) => "web",
        _ => "server",
    }
}

struct Report {
    findings: Vec<Finding>,
    /// The number of `findings` that have been printed.
    printed: usize,
    start_delay_advice: Option<String>,
    clock: Clock,
}

impl Report {
    fn add(&mut self, severity: Severity, about: impl Into<String>, text: impl Into<String>) {
        self.findings.push(Finding { severity, about: about.into(), text: text.into() });
    }

    fn mentions(&self, about: &str) -> bool {
        self.findings.iter().any(|finding| finding.about == about)
    }

    fn is_bad(&self) -> bool {
        self.findings.iter().any(|finding| finding.severity == Severity::Bad)
    }

    fn print(&mut self, out: &mut dyn Write) -> Result<(), CtlError> {
        let paint = Paint::of_output();
        for Finding { severity, about, text } in &self.findings[self.printed..] {
            let status_word = match severity {
                Severity::Good => paint.good("ok  "),
                Severity::Note => paint.warning("note"),
                Severity::Bad => paint.bad("BAD "),
            };
            writeln!(out, "  {status_word}  {about}: {text}")?;
        }

        self.printed = self.findings.len();
        Ok(())
    }

    fn flags(&mut self, flags: &[String]) -> Option<Box<Options>> {
        match server_flags::parse(flags.iter().cloned(), "") {
            Ok(server_flags::Command::Run(options)) => {
                let given: Vec<ShownFlag> = options.flags.iter().filter(|flag| !flag.is_default).cloned().collect();
                if given.is_empty() {
                    self.add(Severity::Good, "none", "every flag has its default, as in Alertmanager");
                }
                for flag in &given {
                    self.flag(flag);
                }

                if !options.config_file.exists() && Path::new(DEBIAN_CONFIG).exists() {
                    self.add(Severity::Note, "Debian's package", DEBIAN_FLAGS);
                }
                Some(options)
            }
            Ok(server_flags::Command::Print(_)) => {
                self.add(Severity::Good, "help", "only prints a text, as in Alertmanager");
                None
            }
            Err(error) => {
                let hint = error.hint().map(|hint| format!("; {hint}")).unwrap_or_default();
                self.add(Severity::Bad, "refused", format!("{error}{hint}"));
                None
            }
        }
    }

    fn flag(&mut self, flag: &ShownFlag) {
        let about = format!("--{}={}", flag.name, flag.value);
        if OWN_FLAGS.contains(&flag.name) {
            return self.add(Severity::Note, ROLLBACK, format!("Alertmanager does not know --{}", flag.name));
        }

        if flag.value.is_empty() {
            return self.add(Severity::Good, about, SAME);
        }
        if flag.is_of_connect_api() {
            return self.add(Severity::Note, about, "without effect: there is no Connect API");
        }
        if flag.name == "enable-feature" {
            return self.features(&flag.value);
        }

        match FLAG_NOTES.iter().find(|(name, _)| *name == flag.name) {
            Some((_, text)) => {
                let severity = if text.starts_with(SAME) { Severity::Good } else { Severity::Note };
                self.add(severity, about, *text);
            }
            None => self.add(Severity::Good, about, SAME),
        }
    }

    fn features(&mut self, list: &str) {
        for name in list.split(',').filter(|name| !name.is_empty()) {
            let about = format!("--enable-feature={name}");
            match Features::why_without_effect(name) {
                Some(reason) => self.add(Severity::Note, about, format!("without effect: {reason}")),
                None => self.add(Severity::Good, about, SAME),
            }
        }
    }

    async fn started(&mut self, rehearsal: &Rehearsal, options: &Options, out: &mut dyn Write) -> Result<(), CtlError> {
        let Rehearsal { node, advertised } = rehearsal;

        writeln!(out, "\nConfiguration {}", options.config_file.display())?;
        let loaded = node.api.config.load_full();
        self.configuration(&loaded, options);
        if let Ok(templates) = Templates::load(&loaded.config.templates) {
            for note in template_check::failing_templates(&loaded.config, &templates.into(), &self.clock, &[]).await {
                self.add(Severity::Note, TEMPLATE, format!("{}: {} ({})", note.path, note.what, note.allowed));
            }
        }
        self.print(out)?;

        writeln!(out, "\nData in {}", options.storage_path.display())?;
        for (file, loss) in node.opened.store.damage() {
            self.add(Severity::Note, "damaged", format!("the server starts, but {file} loses {loss}"));
        }
        self.data(&options.storage_path, &node.opened.state);
        self.print(out)?;

        if let (Some(cluster), Some(advertised)) = (&options.cluster, advertised) {
            writeln!(out, "\nCluster")?;
            self.cluster(cluster, *advertised, has_logins(options));
            self.print(out)?;
        }
        Ok(())
    }

    fn configuration(&mut self, loaded: &Loaded, options: &Options) {
        let config = &loaded.config;
        let integrations: usize = config.receivers.iter().map(|receiver| receiver.integrations.len()).sum();
        let text = format!("loads: {} receivers with {integrations} integrations", config.receivers.len());
        self.add(Severity::Good, "file", text);
        for warning in loaded.warnings.iter().chain(&loaded.absent_files) {
            self.add(Severity::Note, "warning", warning.clone());
        }

        self.long_repeats(&config.route, options.retention);
        if !config.inhibit_rules.is_empty() && options.dispatch_start_delay < START_DELAY {
            self.start_delay(options);
        }
        let mut all = config.receivers.iter().flat_map(|receiver| &receiver.integrations);
        if options.silences_send_resolved && all.any(|integration| integration.send_resolved) {
            self.add(Severity::Note, "send_resolved", SILENCED_ENDS);
        }
        self.sections(loaded, options);
        let has_cluster_tls = options.cluster.as_ref().is_some_and(|cluster| cluster.tls_config.is_some());
        if loaded.original.contains("tls_config") || options.web.config_file.is_some() || has_cluster_tls {
            self.add(Severity::Note, "TLS", TLS_PEERS);
        }
        self.add(Severity::Note, "more", "carillonctl check-config looks for likely mistakes in this file");
    }

    /// Recommends `--dispatch.start-delay` for Carillon's first start. The node starts without alerts, so it could
    /// notify of an alert before the inhibiting alert arrives. The report's closing advice repeats the flag only if the
    /// node has peers, since on a single node it delays all notifications.
    fn start_delay(&mut self, options: &Options) {
        let given = options.flags.iter().find(|flag| flag.name == "dispatch.start-delay" && !flag.is_default);
        let instead = given.map(|flag| format!(" instead of {}", flag.value)).unwrap_or_default();
        let advice = start_delay_flag() + &instead;

        let has_peers = options.cluster.as_ref().is_some_and(|cluster| !cluster.peers.is_empty());
        let meanwhile = if has_peers {
            "The other nodes notify meanwhile, so replace the next one only after that time"
        } else {
            "But without other nodes, every notification waits that long"
        };

        let text = format!(
            "the node starts without alerts, and notifies an inhibited alert that is posted before its source. {advice} \
             prevents that. {meanwhile}. Later starts do not need the flag"
        );
        self.add(Severity::Note, "inhibit_rules", text);
        self.start_delay_advice = has_peers.then_some(advice);
    }

    /// Adds a note for each `repeat_interval` above `retention`. Alertmanager forgets a notification after `retention`
    /// and so repeats it early, while Carillon waits for the whole interval.
    fn long_repeats(&mut self, root: &Route, retention: Duration) {
        let mut routes = root.all_routes();
        routes.retain(|route| route.repeat_interval > retention);
        routes.sort_by_key(|route| route.repeat_interval);

        for alike in routes.chunk_by(|one, other| one.repeat_interval == other.repeat_interval) {
            let [first, others @ ..] = alike else { continue };
            let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
            let repeat = format_prometheus_duration(first.repeat_interval);
            let retention = format_prometheus_duration(retention);

            let text = format!(
                "{repeat} in the route {} to {:?}{more} is above --data.retention. Alertmanager reminds after about \
                 {retention}, Carillon only after {repeat}. To keep those reminders, set it to {retention}",
                first.key, first.receiver
            );
            self.add(Severity::Note, "repeat_interval", text);
        }
    }

    fn sections(&mut self, loaded: &Loaded, options: &Options) {
        let config = &loaded.config;
        if let Some(text) = loaded.refused_by_alertmanager.clone() {
            self.add(Severity::Note, ROLLBACK, text);
        }
        let source = config::read(&options.config_file).unwrap_or_default();
        for note in own_functions::notes(loaded, &places(&source)) {
            self.add(Severity::Note, ROLLBACK, format!("{}: {}", note.path, note.what));
        }

        if config.tracing.is_some() {
            self.add(Severity::Good, "tracing", "spans are exported; some have other names than Alertmanager's");
        }
        if config.event_recorder.is_some() && !options.features.event_recorder {
            self.add(Severity::Note, "event_recorder", "needs --enable-feature=event-recorder, as in Alertmanager");
        }
    }

    fn cluster(&mut self, cluster: &ClusterOptions, advertised: SocketAddr, has_logins: bool) {
        let is_local = advertised.ip().is_unspecified() || advertised.ip().is_loopback();
        if is_local && !cluster.peers.is_empty() {
            let text = format!("other machines cannot reach {advertised}; for them, set --cluster.advertise-address");
            self.add(Severity::Note, "address", text);
        } else {
            self.add(Severity::Good, "address", format!("advertises {advertised}"));
        }

        if cluster.secret_file.is_some() {
            let text = "Alertmanagers cannot join a node that has it, so both would notify. Set it after the last one is replaced";
            return self.add(Severity::Note, "--cluster.secret-file", text);
        }
        if has_logins && cluster.tls_config.is_none() {
            self.add(Severity::Note, "logins", LOGINS_WITHOUT_SECRET);
        }
        if cluster.peers.is_empty() {
            let text =
                "if this node is part of a cluster, add a --cluster.peer, or it is alone until another node dials it";
            return self.add(Severity::Note, "no peers", text);
        }

        let text = "this node joins the running Alertmanagers, and shares silences and the notification log with them";
        self.add(Severity::Good, "members", text);

        let text = "replace one node at a time. Go on when alertmanager_cluster_members is complete on every node and the \
                    new one has all alerts; alertmanager_cluster_alertmanagers counts those that are left";
        self.add(Severity::Note, "watch", text);

        let text = format!(
            "while an Alertmanager is left, a receiver that takes longer than --cluster.peer-timeout ({:?}) is notified \
             twice, as it is now",
            cluster.peer_timeout
        );
        self.add(Severity::Note, "duplicates", text);
    }

    fn data(&mut self, dir: &Path, state: &State) {
        if !dir.exists() {
            return self.add(
                Severity::Note,
                "missing",
                "the directory will be created, without silences and without a notification log",
            );
        }

        for name in [DATABASE, JOURNAL] {
            if dir.join(name).exists() {
                self.add(
                    Severity::Note,
                    name,
                    "Carillon has run here before: its data is merged with the snapshots, and newer records win",
                );
            }
        }
        if dir.metadata().is_ok_and(|data| data.permissions().readonly()) {
            self.add(Severity::Bad, "directory", "cannot be written");
        }

        self.silences(dir, state);
        if self.has_snapshot(dir, "nflog") {
            let text = format!("{} entries: notifications that were sent are not repeated early", state.nflog.len());
            self.add(Severity::Good, "nflog", text);
        }
        self.other_files(dir);
    }

    fn silences(&mut self, dir: &Path, state: &State) {
        if self.has_snapshot(dir, "silences") {
            let counts = state.silences.counts(self.clock.now());
            let text = format!(
                "{} active, {} pending, {} expired: all are kept, with their ids",
                counts.active, counts.pending, counts.expired
            );
            self.add(Severity::Good, "silences", text);
        }

        let acknowledgements = state.silences.all().iter().filter(|each| each.acknowledgement().is_some()).count();
        if acknowledgements > 0 {
            let text = format!(
                "{acknowledgements} found. Such a silence is extended while its alerts fire, and notifications still list \
                 them (docs/on-call.md). With --silences.disable-acknowledgements it stays an ordinary silence"
            );
            self.add(Severity::Note, "silences with ACK!", text);
        }

        for silence in state.silences.all().iter().filter(|silence| !silence.is_usable()) {
            let text = "its matchers are invalid: it is kept, but silences nothing";
            self.add(Severity::Note, format!("silence {}", silence.id), text);
        }
    }

    fn has_snapshot(&mut self, dir: &Path, name: &str) -> bool {
        let exists = dir.join(name).exists();
        if !exists {
            self.add(Severity::Note, name, "not there: Alertmanager writes it every 15 minutes and at a clean stop");
        }
        exists
    }

    fn other_files(&mut self, dir: &Path) {
        let known = ["silences", "nflog", DATABASE, JOURNAL, decision_log::DIRECTORY];
        let entries = fs::read_dir(dir).map(|entries| entries.filter_map(Result::ok).collect::<Vec<_>>());
        let mut others: Vec<PathBuf> = entries
            .unwrap_or_default()
            .into_iter()
            .map(|entry| PathBuf::from(entry.file_name()))
            .filter(|name| !name.to_string_lossy().starts_with("carillon."))
            .filter(|name| !known.iter().any(|known| name.as_os_str() == *known))
            .collect();
        others.sort();

        for name in others {
            self.add(Severity::Note, name.display().to_string(), "not used");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::carillonctl::commands::{Cli, Command};

    fn migrate(flags: &[String]) -> (String, bool) {
        let line = [vec!["migrate".to_owned()], flags.to_vec()].concat();
        let action = crate::carillonctl::command_line::read(line, || Ok(Default::default())).unwrap();
        let crate::carillonctl::command_line::Action::Run(cli) = action else { panic!("no command") };
        let Cli { globals, command: Command::Migrate(args) } = *cli else { panic!("another command") };

        let mut out = Vec::new();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let result = runtime.block_on(async { run(&args, &Context::new(globals).unwrap(), &mut out).await });
        (String::from_utf8(out).unwrap(), result.is_ok())
    }

    #[test]
    fn logins_without_a_secret_get_a_note_on_every_node_of_a_star() {
        let dir = tempfile::tempdir().unwrap();
        let flag = |name: &str, text: &str| {
            fs::write(dir.path().join(name), text).unwrap();
            format!("--{name}={}", dir.path().join(name).display())
        };
        let first = [
            flag("config.file", "route: {receiver: r}\nreceivers: [{name: r}]\n"),
            format!("--storage.path={}", dir.path().join("data").display()),
            "--cluster.listen-address=127.0.0.1:9094".to_owned(),
        ];
        let has_note = |more: &[&str]| {
            let (text, good) = migrate(&[first.to_vec(), more.iter().map(ToString::to_string).collect()].concat());
            assert!(good, "{text}");
            text.contains("note  logins: without --cluster.secret-file")
        };

        let logins = flag("web.config.file", &format!("basic_auth_users: {{a: '{}'}}", bcrypt::hash("b", 4).unwrap()));
        assert!(has_note(&[&logins]) && has_note(&[&logins, "--cluster.peer=127.0.0.2:9094"]));
        assert!(!has_note(&[&logins, &flag("cluster.secret-file", &"0123456789abcdef".repeat(4))]));
        assert!(!has_note(&[&flag("web.config.file", "{}")]));
    }

    #[test]
    fn flags_files_and_data_are_reported_one_by_one() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        fs::write(path("am.yml"), "route: {receiver: r}\nreceivers: [{name: r}]\n").unwrap();
        fs::create_dir(path("data")).unwrap();
        fs::write(path("data/silences"), "").unwrap();
        fs::write(path("data/other"), "").unwrap();
        fs::create_dir(path("data/decisions")).unwrap();

        let flags = [
            "--cluster.listen-address=127.0.0.1:9094".to_owned(),
            "--cluster.peer=127.0.0.1:9094".to_owned(),
            format!("--config.file={}", path("am.yml")),
            format!("--storage.path={}", path("data")),
            "--web.ui-path=x".to_owned(),
        ];

        let (text, good) = migrate(&flags);
        assert!(good && !text.contains("decisions") && !text.contains("0 entries"), "{text}");
        for part in [
            "note  --web.ui-path=x: without effect",
            "ok    file: loads: 1 receivers with 0 integrations",
            "ok    silences: 0 active, 0 pending, 0 expired",
            "note  nflog: not there",
            "note  other: not used",
            "ok    members: this node joins the running Alertmanagers",
            "--cluster.peer-timeout (15s)",
        ] {
            assert!(text.contains(part), "{part}\n{text}");
        }
        assert_eq!(fs::read_dir(path("data")).unwrap().count(), 3, "nothing is written");

        fs::write(path("secret"), "0123456789abcdef".repeat(4)).unwrap();
        let (text, _) = migrate(&[&flags[..], &[format!("--cluster.secret-file={}", path("secret"))]].concat());
        assert!(text.contains("Alertmanagers cannot join") && !text.contains("this node joins"), "{text}");

        fs::write(path("data/silences"), "damaged").unwrap();
        let (text, good) = migrate(&flags);
        assert!(good && text.contains("damaged: ") && text.contains("silences loses"), "{text}");
    }

    #[test]
    fn startup_errors_are_reported_as_bad_except_for_a_port_in_use() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name).display().to_string();
        fs::write(path("am.yml"), "route: {receiver: r}\nreceivers: [{name: r}]\n").unwrap();
        fs::write(path("junk"), "junk: [").unwrap();

        let with = |flag: &str| {
            let mut flags = vec![format!("--config.file={}", path("am.yml")), flag.to_owned()];
            if !flag.starts_with("--storage") {
                flags.push(format!("--storage.path={}", path("data")));
            }
            migrate(&flags)
        };

        for (flag, reason) in [
            (format!("--web.config.file={}", path("junk")), "junk"),
            (format!("--cluster.tls-config={}", path("missing")), "missing"),
            (format!("--cluster.secret-file={}", path("missing")), "missing"),
            (format!("--storage.path={}", path("junk/data")), "cannot create the storage directory"),
            (format!("--cluster.peer-name={}", "n".repeat(300)), "cannot be used"),
            ("--web.external-url=ftp://am".to_owned(), "only http and https"),
            ("--web.listen-address=9093".to_owned(), "missing port"),
        ] {
            let (text, good) = with(&flag);
            assert!(!good && text.split_once("  BAD   ").unwrap().1.contains(reason), "{flag}\n{text}");
        }

        let running = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        for flag in ["web", "cluster"] {
            let (text, good) = with(&format!("--{flag}.listen-address={}", running.local_addr().unwrap()));
            assert!(good, "{text}");
        }
        assert!(!dir.path().join("data").exists());
    }

    #[test]
    fn acknowledgements_are_mentioned_with_the_flag_that_turns_them_off() {
        use crate::{
            alert::matcher::{MatchOp, Matcher},
            state::silence::{Silence, Silences},
        };

        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("am.yml");
        fs::write(&config, "route: {receiver: r}\nreceivers: [{name: r}]\n").unwrap();

        let now = Clock::system().now();
        let off = "--silences.disable-acknowledgements";
        let matchers = vec![Matcher::new(MatchOp::Equal, "a", "b").unwrap()];
        let mut silence = Silence::with_matchers("id", matchers, now, now + chrono::TimeDelta::hours(1), now);

        for (comment, flag, is_mentioned) in
            [("ACK! mine", None, true), ("see ACK!", None, false), ("ACK!", Some(off), false)]
        {
            silence.comment = comment.into();
            let record = Silences::encode(&silence);
            let mut snapshot = Vec::<u8>::new();
            prost::encode_length_delimiter(record.len(), &mut snapshot).unwrap();
            snapshot.extend(record);
            fs::write(dir.path().join("silences"), snapshot).unwrap();

            let mut flags = vec![
                "--cluster.listen-address=".to_owned(),
                format!("--config.file={}", config.display()),
                format!("--storage.path={}", dir.path().display()),
            ];
            flags.extend(flag.map(str::to_owned));

            let (text, good) = migrate(&flags);
            assert_eq!((good, text.contains(&format!("With {off}"))), (true, is_mentioned), "{text}");
        }
    }

    #[test]
    fn a_node_with_peers_and_inhibition_rules_is_advised_the_manuals_start_delay() {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("am.yml");
        let with = |rules: &str, more: &[&str]| {
            fs::write(&config, format!("route: {{receiver: r}}\nreceivers: [{{name: r}}]\ninhibit_rules: [{rules}]"))
                .unwrap();
            let mut flags = vec![
                "--cluster.listen-address=127.0.0.1:9094".to_owned(),
                format!("--config.file={}", config.display()),
                format!("--storage.path={}", dir.path().display()),
            ];
            flags.extend(more.iter().map(ToString::to_string));
            migrate(&flags).0
        };

        let rule = "{source_matchers: [a=1], target_matchers: [a=2]}";
        let peer = "--cluster.peer=127.0.0.1:9094";
        let delay = start_delay_flag();
        let advised = format!("with the same flags, but with {delay}.\n");
        let plain = "with the same flags.\nFor a rollback, follow \"Going back\" in docs/migrate.md.\n";
        assert!(include_str!("../../../docs/migrate.md").contains(&format!("inhibition rules, add `{delay}`")));

        let text = with(rule, &[peer]);
        assert!(text.contains(&advised), "{text}");
        let text = with(rule, &[peer, "--dispatch.start-delay=10s"]);
        assert!(text.contains(&format!("but with {delay} instead of 10s.\n")), "{text}");
        assert!(text.contains(&format!("{delay} instead of 10s prevents that")), "{text}");

        for text in [with("", &[peer]), with(rule, &[peer, &delay])] {
            assert!(text.ends_with(plain) && !text.contains("inhibit_rules"), "{text}");
        }

        let alone = with(rule, &[]);
        assert!(alone.ends_with(plain) && alone.contains(&format!("{delay} prevents that. But without")), "{alone}");
    }

    #[test]
    fn the_default_for_silenced_ends_is_named_where_it_applies() {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("am.yml");

        for (send_resolved, flag, is_named) in
            [(true, None, true), (false, None, false), (true, Some("--no-silences.send-resolved"), false)]
        {
            let hook = format!("webhook_configs: [{{url: 'http://127.0.0.1/', send_resolved: {send_resolved}}}]");
            fs::write(&config, format!("route: {{receiver: r}}\nreceivers: [{{name: r, {hook}}}]")).unwrap();
            let mut flags = vec![
                format!("--storage.path={}", dir.path().display()),
                format!("--config.file={}", config.display()),
                "--cluster.listen-address=".to_owned(),
            ];
            flags.extend(flag.map(str::to_owned));

            let (text, good) = migrate(&flags);
            assert_eq!((good, text.contains(SILENCED_ENDS)), (true, is_named), "{text}");
        }
    }

    #[test]
    fn an_unknown_flag_is_an_error() {
        let (text, good) = migrate(&["--nothing".to_owned()]);
        assert!(!good && text.contains("BAD   refused: unknown long flag '--nothing'"), "{text}");
    }

    #[test]
    fn the_flags_that_block_a_rollback_are_those_that_the_manual_marks() {
        let rows =
            include_str!("../../../docs/reference/server.md").lines().filter_map(|row| row.strip_prefix("| `--"));
        let marked: Vec<&str> = rows.filter_map(|row| Some(row.split_once("` **+**")?.0)).collect();
        assert_eq!(marked, OWN_FLAGS);
    }

    #[test]
    fn a_repeat_interval_is_named_only_if_it_is_above_the_retention() {
        let dir = tempfile::tempdir().unwrap();
        let config = dir.path().join("am.yml");
        let child = "{matchers: [a=b], repeat_interval: 6d, routes: [{}]}";
        fs::write(&config, format!("route: {{receiver: r, routes: [{child}]}}\nreceivers: [{{name: r}}]")).unwrap();

        let with_retention = |retention: &str| {
            let (text, good) = migrate(&[
                "--cluster.listen-address=".to_owned(),
                format!("--config.file={}", config.display()),
                format!("--storage.path={}", dir.path().display()),
                format!("--data.retention={retention}"),
            ]);
            assert!(good, "{text}");
            text
        };

        let text = with_retention("120h");
        assert!(text.contains(r#"repeat_interval: 6d in the route {}/{a="b"} to "r" and 1 more is above"#), "{text}");
        assert!(!with_retention("144h").contains("repeat_interval"));
    }
}

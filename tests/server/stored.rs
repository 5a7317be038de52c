//! What earlier releases stored opens whole. tests/stored/README.md describes the recorded directories.

use std::{fs, path::Path, sync::Arc};

use carillon::{
    alert::{Labels, Zone, Zones},
    app::{self, Machine},
    base::clock::{Clock, Time},
    config::server_flags::Options,
    pipeline::coordination::load_addresses,
    state::{
        nflog::{AlertHash, History, LastStatus, Nflog},
        silence::Silences,
    },
};
use tempfile::TempDir;

/// The directories of `record-directory`, and when each was left.
const SCRIPTED: [(&str, i64); 11] = [
    ("format-6-36bad68", 1_798_728_554),
    ("format-7", 1_798_728_554),
    ("format-7-b6f6bc94", 1_798_807_708),
    ("format-7-733f1b0f", 1_798_870_872),
    ("format-7-0c946763", 1_798_997_382),
    ("format-7-271f3b4b", 1_799_124_574),
    ("format-7-3479bf7f", 1_799_140_100),
    ("format-7-4f811220", 1_799_212_178),
    ("format-7-0.10.0", 1_799_404_121),
    ("format-7-0.11.0", 1_799_441_344),
    ("format-7-b11fc490", 1_799_574_300),
];

/// The recorded directory, opened at a moment shortly after it was left.
struct Opened {
    _home: TempDir,
    silences: Arc<Silences>,
    nflog: Arc<Nflog>,
    alerts: Vec<String>,
    zones: Vec<Zones>,
    peers: Vec<String>,
}

fn copy(recorded: &str, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for file in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored").join(recorded)).unwrap() {
        let file = file.unwrap();
        if file.path().is_dir() {
            copy(&format!("{recorded}/{}", file.file_name().display()), &to.join(file.file_name()));
        } else {
            fs::copy(file.path(), to.join(file.file_name())).unwrap();
        }
    }
}

fn open(recorded: &str, at: i64) -> Opened {
    let home = TempDir::new().unwrap();
    copy(recorded, home.path());
    open_copy(home, at)
}

fn open_copy(home: TempDir, at: i64) -> Opened {
    let clock = Clock::simulated(Time::from_timestamp(at, 0).unwrap());
    let options = Options { storage_path: home.path().into(), ..Options::of_line("").unwrap() };
    let opened = app::Opened::new(options, Machine { clock, ..Machine::system() }).unwrap();
    let found = load_addresses(&**opened.store.disk());
    let peers = found.iter().map(|found| format!("{} {} {}", found.name, found.host, found.address)).collect();
    let app::State { silences, nflog, alerts, .. } = opened.state;
    let zones = alerts.snapshot().iter().map(|entry| entry.alert().zones).collect();
    let mut alerts: Vec<String> = alerts.snapshot().iter().map(|entry| entry.alert().name().to_owned()).collect();
    alerts.sort_unstable();
    Opened { _home: home, silences, nflog, alerts, zones, peers }
}

impl Opened {
    /// What the log has of this alert.
    fn history(&self, name: &str) -> Option<History> {
        let hash = AlertHash::of(&Labels::from_pairs([("alertname", name)]));
        self.nflog.all().iter().find_map(|(_, entry)| entry.history(hash).cloned())
    }
}

#[tokio::test(start_paused = true)]
async fn what_earlier_releases_stored_opens_whole() {
    let earlier = [
        ("format-1", 1_797_790_000, 0),
        ("missed", 1_797_790_000, 0),
        ("format-2", 1_798_272_300, 330),
        ("format-3", 1_798_290_800, 330),
        ("format-4", 1_798_297_276, 330),
        ("format-1-88cf9f5", 1_798_305_232, 0),
        ("format-5", 1_798_305_240, 330),
        ("format-5-f27c0ab", 1_798_424_200, 330),
        ("format-6", 1_798_424_200, 330),
    ];
    let scripted = SCRIPTED.map(|(recorded, at)| (recorded, at, 330));

    for (recorded, at, zone) in earlier.into_iter().chain(scripted) {
        let is_scripted = SCRIPTED.contains(&(recorded, at));
        let mut alerts = vec!["Firing", "Over", "Refused"];
        if is_scripted {
            alerts.push("Surplus");
        }

        let opened = open(recorded, at);
        assert_eq!(opened.zones, vec![Zones { start: Zone(zone), end: Zone(zone) }; alerts.len()], "{recorded}");
        let peer = (recorded == "format-3").then_some("peer localhost 127.0.0.1:29094");
        assert_eq!(opened.peers, Vec::from_iter(peer), "{recorded}");
        let silences = opened.silences.query(&carillon::state::silence::Query::default());
        let (silence, _) = silences.first().unwrap_or_else(|| panic!("{recorded}: the silence is lost"));
        assert_eq!((&*silence.comment, &*silence.created_by), ("planned work: Überprüfung", "ops"), "{recorded}");
        let user = silence.last_update().map(|update| (update.act.as_str(), &*update.by));
        assert_eq!(user, matches!(recorded, "format-4" | "format-5").then_some(("extended", "on-call")), "{recorded}");
        assert_eq!(opened.alerts, alerts, "{recorded}");
        let status = |name| opened.history(name).unwrap_or_default();
        assert!(matches!(status("Firing").last_status(), LastStatus::Fired(_)), "{recorded}");
        assert!(matches!(status("Over").last_status(), LastStatus::Resolved(_)), "{recorded}");
        let missed = opened.history("Refused").and_then(|history| history.missed);
        assert_eq!(missed.is_some(), !is_scripted && !matches!(recorded, "format-1" | "format-6"), "{recorded}");
    }
}

#[tokio::test(start_paused = true)]
async fn recorded_snapshot_files_are_read_without_the_store() {
    for (recorded, at) in SCRIPTED {
        let home = TempDir::new().unwrap();
        copy(recorded, home.path());
        for file in ["carillon.redb", "carillon.journal"] {
            fs::remove_file(home.path().join(file)).unwrap();
        }

        let opened = open_copy(home, at);
        assert_eq!(opened.silences.query(&carillon::state::silence::Query::default()).len(), 1, "{recorded}");
        assert!(matches!(opened.history("Firing").unwrap().last_status(), LastStatus::Fired(_)), "{recorded}");
        assert!(
            opened.nflog.all().iter().all(|(key, _)| &*key.receiver == "team"),
            "{recorded}: the marker is no entry"
        );
    }
}

#[test]
fn an_alert_is_shown_as_cut_only_where_that_was_recorded() {
    for (recorded, cut) in [
        ("format-6-36bad68", None),
        ("format-7", Some("Surplus")),
        ("format-7-b6f6bc94", Some("Surplus")),
        ("format-7-733f1b0f", Some("Surplus")),
        ("format-7-0c946763", Some("Surplus")),
        ("format-7-271f3b4b", Some("Surplus")),
        ("format-7-3479bf7f", Some("Surplus")),
        ("format-7-4f811220", Some("Surplus")),
        ("format-7-0.10.0", Some("Surplus")),
        ("format-7-0.11.0", Some("Surplus")),
        ("format-7-b11fc490", Some("Surplus")),
    ] {
        let dir = crate::support::dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
        copy(&format!("{recorded}/decisions"), &dir.path().join("data/decisions"));
        let server = crate::support::Server::start(dir.path(), &["--decisions.max-age=876000h"]);

        for name in ["Firing", "Surplus"] {
            let page = server.text(&format!("/why/{}", Labels::from_pairs([("alertname", name)]).fingerprint()));
            let is_cut = cut == Some(name);
            assert_eq!(page.contains("Cut from the message to"), is_cut, "{recorded}: {page}");
            assert_eq!(page.contains("Delivered to"), !is_cut, "{recorded}: {page}");
        }
    }
}

#[test]
fn recorded_decisions_are_counted() {
    let earlier = ["format-1-88cf9f5", "format-5", "format-5-f27c0ab", "format-6"];
    for recorded in earlier.into_iter().chain(SCRIPTED.map(|(recorded, _)| recorded)) {
        let dir = crate::support::dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
        copy(recorded, &dir.path().join("data"));
        let server = crate::support::Server::start(dir.path(), &["--decisions.max-age=876000h"]);
        let period = "since=2026-12-26T00:00:00Z&until=2027-01-11T00:00:00Z";
        let total = &server.get(&format!("/api/v2/carillon/report?{period}"))["total"];
        assert_eq!([&total["firing"], &total["resolved"], &total["undelivered"]], [2, 1, 1], "{recorded}: {total}");
        let decisions = server.get(&format!("/api/v2/carillon/decisions?{period}&outcome=notified"));
        assert_eq!(decisions.to_string().contains("endsAt"), recorded != "format-1-88cf9f5", "{decisions}");
    }
}

#[test]
fn a_log_without_records_of_firings_gives_them_as_inferred() {
    let dir = crate::support::dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    copy("format-7-0.10.0/decisions", &dir.path().join("data/decisions"));
    let server = crate::support::Server::start(dir.path(), &["--decisions.max-age=876000h"]);

    let text = server.text("/api/v2/carillon/timeline?since=2027-01-08T00:00:00Z&format=text");
    for words in ["firings are only inferred", "fired     Firing", "resolved  Over", "notified  team", "failed    team"]
    {
        assert!(text.contains(words), "no {words:?} in {text}");
    }
}

#[test]
fn recorded_firings_are_told_and_not_inferred() {
    let dir = crate::support::dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    copy("format-7-0.11.0/decisions", &dir.path().join("data/decisions"));
    let server = crate::support::Server::start(dir.path(), &["--decisions.max-age=876000h"]);

    let text = server.text("/api/v2/carillon/timeline?since=2027-01-08T00:00:00Z&format=text");
    for alert in ["Firing", "Over", "Refused", "Surplus"] {
        assert!(text.lines().any(|line| line.contains("  fired  ") && line.ends_with(alert)), "{text}");
    }
    assert!(text.contains("  resolved  Over") && !text.contains("inferred"), "{text}");
}

#[test]
fn recorded_outcomes_are_read_without_the_decisions() {
    let dir = crate::support::dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    let decisions = dir.path().join("data/decisions");
    copy("format-7-b11fc490/decisions", &decisions);
    fs::write(decisions.join("0000000001-1799574289913"), "").unwrap();
    let server = crate::support::Server::start(dir.path(), &["--decisions.max-age=876000h"]);

    let timeline = server.get("/api/v2/carillon/timeline?since=2027-01-10T00:00:00Z");
    let cut = timeline["untold"].as_array().unwrap().iter().find(|entry| entry["cause"] == "max_alerts");
    assert_eq!(cut.map(|entry| &entry["labels"]["alertname"]), Some(&"Surplus".into()), "{timeline}");
    let sent = timeline["summary"].as_array().unwrap().iter().filter(|row| row["receiver"] == "team");
    assert_eq!(sent.count(), 2, "{timeline}");
}

#[test]
fn recorded_changes_of_silences_are_told_without_the_silences() {
    let dir = crate::support::dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    copy("silence-changes/decisions", &dir.path().join("data/decisions"));
    let server = crate::support::Server::start(dir.path(), &["--decisions.max-age=876000h"]);

    let text =
        server.text("/api/v2/carillon/timeline?since=2027-01-05T00:00:00Z&until=2027-01-06T00:00:00Z&format=text");
    let lines = Vec::from_iter(text.lines().filter(|line| line.contains("  silence  ")));
    let changes = [
        r#"made by ana: {alertname="Disk"} until"#,
        "edited by ana: ",
        "extended by ana 3 times up to",
        r#"ended by ana: {alertname="Disk"}; author ops, "OPS-2""#,
        "acknowledged by ana: ",
        "handed back by ana: ",
        r#"made by ana: {alertname=~"Disk|Other0|"#,
        "ran out: ",
    ];
    assert!(lines.len() == changes.len() && lines.iter().zip(changes).all(|(line, it)| line.contains(it)), "{text}");
}

/// The report of a shadow on a recorded directory, while its Alertmanager is down, and the sums of its columns.
fn shadows_report(recorded: &str, period: &str) -> (serde_json::Value, [u64; 5]) {
    let dir = crate::support::dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    copy(recorded, &dir.path().join("data"));

    // The port is held, but nothing listens.
    let down = tokio::net::TcpSocket::new_v4().unwrap();
    down.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let url = format!("http://{}", down.local_addr().unwrap());
    let source = dir.path().join("data/shadow/source");
    if source.exists() {
        fs::write(source, &url).unwrap();
    }

    let flag = format!("--shadow.of={url}");
    let shadow = crate::support::Server::start(dir.path(), &[&flag, "--decisions.max-age=876000h"]);
    let report = shadow.get(&format!("/api/v2/carillon/report?{period}"))["shadow"].clone();
    assert!(!report["gaps"].to_string().contains("record cannot be read"), "{report}");

    let sum = |column: &str| -> u64 {
        report["receivers"].as_array().unwrap().iter().map(|row| row[column].as_u64().unwrap()).sum()
    };
    let sums = ["both", "short", "undecided", "onlyAlertmanager", "onlyCarillon"].map(sum);
    (report, sums)
}

#[test]
fn a_shadows_recorded_firings_are_compared() {
    let (report, sums) = shadows_report("shadow-1", "since=2026-12-29T19:00:00Z&until=2026-12-29T21:00:00Z");
    assert_eq!(sums, [56, 1, 3, 0, 0], "{report}");
}

#[test]
fn a_shadows_recorded_reasons_and_counts_are_reported() {
    let (report, sums) = shadows_report("shadow-2", "since=2026-12-31T11:00:00Z&until=2026-12-31T13:00:00Z");
    assert_eq!(sums, [1, 0, 2, 1, 0], "{report}");

    assert_eq!(report["differences"][0]["reason"], "Carillon does not route it to this receiver");
    assert_eq!(report["configurations"], "The two configurations differ in their routes.");
    assert!(report["uncompared"][0]["unseen"].is_string(), "{report}");
    assert_eq!(report["fallbacks"][0]["integration"], "slack[0]");
    assert_eq!(report["rough"]["slack"]["alertmanager"], 1);
}

#[test]
fn only_a_start_that_joins_the_cluster_marks_the_data_directory() {
    let dir = crate::support::dir_with("route: {receiver: undefined}");
    let marker = dir.path().join("data/carillon.node");
    let start = || crate::support::Server::try_start(dir.path(), &["--cluster.listen-address=127.0.0.1:0"]);
    let write_config = |text| fs::write(dir.path().join("alertmanager.yml"), text).unwrap();

    assert!(start().is_err() && !marker.exists());

    write_config("{route: {receiver: r}, receivers: [{name: r}]}");
    assert_eq!(start().unwrap().stop(), Some(0));
    let saved = fs::read(&marker).unwrap();

    write_config("route: {receiver: undefined}");
    assert!(start().is_err());
    assert_eq!(fs::read(&marker).unwrap(), saved);
}

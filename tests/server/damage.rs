//! Each file of the data directory is damaged at random places. The node starts, and its log explains what is missing.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use carillon::base::random::Random;
use serde_json::json;

use crate::support::{Server, dir_with, hook::Hook, number_from, pass, wait_for};

const FLAGS: &[&str] = &["--cluster.listen-address=127.0.0.1:0"];
/// Silences, and as many alerts, in each of two runs.
const EACH: usize = 4;

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> = entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    found.sort();
    found
}

fn filled(dir: &Path, hook: &Hook, run: &str) -> Server {
    let server = Server::start(dir, FLAGS);
    for name in (0..EACH).map(|number| format!("{run}{number}")) {
        server.post_alerts(&json!([{"labels": {"alertname": name}, "endsAt": "2090-01-01T00:00:00Z"}]));
        let silence = json!({"matchers": [{"name": "job", "value": name, "isRegex": false}], "createdBy": "test",
            "comment": "work", "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2090-01-01T00:00:00Z"});
        assert_eq!(server.post("/api/v2/silences", &silence).unwrap().0, 200);
    }
    hook.wait("a notification", |received| (!received.is_empty()).then_some(()));
    pass(Duration::from_secs(1));
    server
}

fn damage(bytes: &mut Vec<u8>, seed: u64) {
    let random = Random::seeded(seed);
    let used: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
    let Some(&at) = used.get(random.next_u64() as usize % used.len().max(1)) else { return };
    match seed % 3 {
        0 => bytes[at] ^= 1 << (random.next_u64() % 8),
        1 => bytes.truncate(at),
        _ => bytes[at] = !bytes[at],
    }
}

fn config(hook: &Hook) -> String {
    format!(
        "route: {{receiver: r, group_wait: 0s}}\nreceivers: [{{name: r, webhook_configs: [{{url: '{}'}}]}}]",
        hook.url()
    )
}

#[test]
fn snapshots_that_are_empty_or_cut_between_records_delete_nothing() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    filled(dir.path(), &hook, "stopped").stop();

    for records_left in [0, 1] {
        for names in [&["nflog"][..], &["silences"], &["nflog", "silences"]] {
            for name in names {
                let path = dir.path().join("data").join(name);
                let bytes = fs::read(&path).unwrap();
                let record = prost::decode_length_delimiter(&bytes[..]).unwrap();
                let first = prost::length_delimiter_len(record) + record;
                fs::write(path, &bytes[..records_left * first]).unwrap();
            }

            let server = Server::start(dir.path(), FLAGS);
            for path in ["/api/v2/silences", "/api/v2/alerts"] {
                assert_eq!(
                    server.get(path).as_array().unwrap().len(),
                    EACH,
                    "{path}, {records_left} left in {names:?}"
                );
            }
            server.stop();
        }
    }
}

#[test]
fn an_idle_node_notices_its_deleted_directory_and_writes_everything_again() {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    filled(dir.path(), &hook, "stopped").stop();

    let server = Server::start(dir.path(), &["--data.maintenance-interval=1s"]);
    // A rename takes all files at once, whatever the node is writing.
    fs::rename(dir.path().join("data"), dir.path().join("gone")).unwrap();
    wait_for("the node recovers", Duration::from_secs(30), || {
        server.log().contains("can be written again").then_some(())
    });
    assert!(server.log().contains("was deleted or replaced"), "{}", server.log());
    server.kill();

    let server = Server::start(dir.path(), &[]);
    for path in ["/api/v2/silences", "/api/v2/alerts"] {
        assert_eq!(server.get(path).as_array().unwrap().len(), EACH, "{path}");
    }
    assert!(!server.log().contains("damaged"), "{}", server.log());
}

#[test]
#[ignore = "long tier"]
fn a_node_starts_on_any_damaged_file_and_names_what_is_missing() {
    let hook = Hook::start();
    let config = config(&hook);
    // The first run's records are in the database and the snapshots, and the second's only in the journal.
    let whole = dir_with(&config);
    filled(whole.path(), &hook, "stopped").stop();
    filled(whole.path(), &hook, "killed").kill();
    let files = files(&whole.path().join("data"));
    assert!(files.len() >= 6, "{files:?}");
    for (victim, seed) in
        files.iter().flat_map(|file| (0..number_from("CARILLON_SEEDS").unwrap_or(6)).map(move |seed| (file, seed)))
    {
        let dir = dir_with(&config);
        for file in &files {
            let (mut bytes, copy) = (fs::read(file).unwrap(), dir.path().join(file.strip_prefix(&whole).unwrap()));
            if file == victim {
                damage(&mut bytes, seed);
            }
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            fs::write(copy, bytes).unwrap();
        }
        let name = victim.file_name().unwrap().to_str().unwrap();
        let server = Server::try_start(dir.path(), FLAGS).unwrap_or_else(|log| panic!("{name}, seed {seed}: {log}"));
        let missing = |path| (2 * EACH).saturating_sub(server.get(path).as_array().unwrap().len());
        let (silences, alerts, log) = (missing("/api/v2/silences"), missing("/api/v2/alerts"), server.log());
        let story = format!("{name}, seed {seed}: {silences} silences and {alerts} alerts are missing\n{log}");
        let may_lose = log.contains("damaged") && !["nflog", "silences"].contains(&name);
        assert!(silences + alerts == 0 || may_lose, "{story}");
        let at_risk = match name {
            "carillon.journal" if seed % 3 == 1 => EACH,
            "carillon.journal" => 1,
            _ => 0,
        };
        assert!(silences <= at_risk, "{story}");
    }
}

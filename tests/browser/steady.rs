//! On a phone, the list stands still while alerts resolve.

use chrono::Utc;
use serde_json::{Value, json};

use crate::{
    PHONE, alert,
    changing::config,
    driver::Driver,
    engines::in_each_engine,
    support::{Server, dir_with, hook::Hook},
};

const PLACES: &str =
    "return [...document.querySelectorAll('.g, li.a')].map(row => Math.round(row.getBoundingClientRect().top))";

/// Returns the texts that a note of a resolved alert lies over.
const COVERED: &str = "
    const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top + 2 < b.bottom && b.top + 2 < a.bottom;
    return [...document.querySelectorAll('.gone-word')].flatMap(note => [...note.parentElement.querySelectorAll('bdi')]
        .filter(text => overlap(note.getBoundingClientRect(), text.getBoundingClientRect())).map(text => text.textContent))";

in_each_engine!(rows_keep_their_places_while_alerts_resolve);

fn host(namespace: &str, severity: &str, n: u32) -> Value {
    let (instance, device) = (format!("storage-{n}.fra2.example.net:9100"), format!("/dev/mapper/volume-{n}"));
    let labels = [
        ("alertname", "DiskFull"),
        ("namespace", namespace),
        ("severity", severity),
        ("instance", &instance),
        ("device", &device),
        ("owner", &format!("the-team-of-volume-{n}")),
    ];
    alert(&labels, &[("summary", "The disk is full.")], 30)
}

fn rows_keep_their_places_while_alerts_resolve(driver: &Driver) {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    // Each severity has a count above the list, which goes with its last alert.
    let going =
        [host("shop", "high", 1), host("db", "info", 2), host("mail", "unusual", 3), host("web", "critical", 4)];
    let staying =
        [host("shop", "warning", 5), host("db", "warning", 6), host("web", "warning", 7), host("z", "warning", 8)];
    server.post_alerts(&going.iter().chain(&staying).cloned().collect());

    let w = driver.open(PHONE);
    w.go(&format!("http://{}/alerts", server.address));
    w.wait_until("document.querySelectorAll('.delivery.ok').length === 7");
    w.reload();
    let places = w.run(PLACES, &[]);

    for (index, mut alert) in going.into_iter().enumerate() {
        alert["endsAt"] = Utc::now().to_rfc3339().into();
        server.post_alerts(&json!([alert]));
        w.see_text(".pill", &format!("{} gone", index + 1));
        assert_eq!(w.run(PLACES, &[]), places, "{}", alert["labels"]);
    }
    w.screenshot("steady");
    assert_eq!(w.run(COVERED, &[]), json!([]));
}

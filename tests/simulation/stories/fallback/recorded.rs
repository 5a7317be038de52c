//! The open alarms that release 0.7.0 left in `tests/stored/alarms-0c946763` mean the same today. Their labels and their
//! description are a stored format.

use std::{collections::BTreeSet, fs, path::Path};

use carillon::{
    alert::{Alert, own::is_undelivered_alarm},
    app::{Machine, Opened},
    base::clock::{Clock, Time},
    config::server_flags::Options,
};
use serde_json::{Value, json};

use crate::stories::site::{Failure, MINUTE, Site, time};

const KILLED_AT: i64 = 1_798_983_129;

/// As in `tests/stored/record-alarms`.
const CONFIG: &str = "
route:
  receiver: pager
  group_wait: 1s
  routes:
  - {matchers: [alertname=NotificationUndelivered], receiver: sms, group_wait: 1m, group_by: ['...']}
  - {matchers: [alertname=~Kind.+], receiver: team}
receivers:
- {name: pager, webhook_configs: [{url: 'http://127.0.0.1/'}]}
- {name: team, webhook_configs: [{url: 'http://127.0.0.1/'}]}
- {name: sms, webhook_configs: [{url: 'http://127.0.0.1/'}]}
";

/// The recorded alarms, and the alerts that they are about.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn recorded() -> (Vec<Alert>, Vec<Alert>) {
    let home = tempfile::tempdir().unwrap();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored/alarms-0c946763");
    for file in ["carillon.journal", "carillon.redb"] {
        fs::copy(directory.join(file), home.path().join(file)).unwrap();
    }

    let clock = Clock::simulated(Time::from_timestamp(KILLED_AT, 0).unwrap());
    let options = Options { storage_path: home.path().into(), ..Options::of_line("").unwrap() };
    let opened = Opened::new(options, Machine { clock, ..Machine::system() }).unwrap();
    let alerts = opened.state.alerts.snapshot().into_iter().map(|entry| entry.alert());
    alerts.partition(|alert| is_undelivered_alarm(&alert.labels))
}

fn post(site: &mut Site, alerts: &[Alert]) {
    let posted = |alert: &Alert| json!({"labels": alert.labels, "annotations": alert.annotations, "startsAt": time(0), "endsAt": time(600)});
    site.post_alerts(&alerts.iter().map(posted).collect());
}

fn failing_with(alerts: &[Alert]) -> Site {
    let mut site = Site::new(1, CONFIG);
    site.fail("pager", Failure::Status500);
    site.fail("team", Failure::Status500);
    post(&mut site, alerts);
    site
}

fn open_alarms(site: &mut Site) -> Vec<Value> {
    site.get(0, "/alerts?filter=alertname%3DNotificationUndelivered")
}

#[test]
fn recorded_alarms_cover_their_alerts_and_end_with_them() {
    let (alarms, alerts) = recorded();
    assert_eq!((alarms.len(), alerts.len()), (3, 16));

    let mut site = failing_with(&alerts);
    site.until(1);
    post(&mut site, &alarms);
    site.until(90);
    assert_eq!(open_alarms(&mut site).len(), 3, "no alert gets a second alarm");

    let mut silence = site.draft("known", 600);
    silence["matchers"] = json!([{"name": "instance", "value": "a", "isRegex": false}]);
    site.post_silence(&silence);
    site.until(100);
    let of_pager = open_alarms(&mut site).into_iter().filter(|alarm| alarm["labels"]["receiver"] == "pager");
    let lines = of_pager.map(|alarm| alarm["annotations"]["description"].as_str().unwrap().lines().count());
    assert_eq!(Vec::from_iter(lines), [1, 1], "the silenced alerts leave their alarms");

    site.recover("pager");
    site.recover("team");
    site.until(3 * MINUTE);
    assert_eq!(open_alarms(&mut site).len(), 0);
}

#[test]
fn alarms_are_worded_as_recorded() {
    let (alarms, alerts) = recorded();
    let mut site = failing_with(&alerts);
    site.until(90);

    // The id and the cause differ from run to run, and a storm's alarm may list other alerts.
    let wording = |alarm: &Alert| {
        let lines = Vec::from_iter(alarm.annotations.get("description").unwrap().lines());
        let names = Vec::from_iter(alarm.labels.iter().chain(alarm.annotations.iter()).map(|(name, _)| name));
        let labels = alarm.labels.restricted(|name| name != "undelivered_id");
        format!("{names:?} {labels:?} {:?} {:?} {:?}", alarm.annotations.get("summary"), lines.first(), lines.last())
    };
    let today: BTreeSet<String> = site.sent("sms").iter().map(|sent| wording(&sent.alerts[0])).collect();
    assert_eq!(today, alarms.iter().map(wording).collect());
}

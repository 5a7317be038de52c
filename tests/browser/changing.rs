//! The list of alerts while they change, and how much of it fits on a screen.

use std::{collections::BTreeSet, time::Duration};

use carillon::base::random::Random;
use serde_json::{Value, json};

use crate::{
    DESKTOP, PHONE, alert,
    driver::{Driver, Window},
    engines::in_each_engine,
    support::{Server, dir_with, hook::Hook, wait_for},
};

const LIMIT: Duration = Duration::from_secs(20);

in_each_engine!(
    a_click_covers_the_visible_rows_whatever_has_changed,
    an_open_list_drops_its_all_clear_when_an_alert_fires
);

pub fn config(hook: &Hook) -> String {
    let receivers = ["pager", "second-on-call", "team-chat"]
        .map(|name| format!("{{name: {name}, webhook_configs: [{{url: '{}'}}]}}", hook.url()));
    format!(
        "
route:
  receiver: team-chat
  group_by: [namespace]
  group_wait: 0s
  group_interval: 1s
  routes:
  - {{matchers: [severity=critical], receiver: pager, continue: true}}
  - {{matchers: [severity=critical], receiver: second-on-call, group_wait: 10m, continue: true}}
  - {{receiver: team-chat}}
inhibit_rules: [{{source_matchers: [severity=critical], target_matchers: [alertname=KubeHpaMaxedOut]}}]
receivers: [{}]",
        receivers.join(", ")
    )
}

pub fn strings(list: &Value) -> BTreeSet<String> {
    list.as_array().unwrap().iter().map(|text| text.as_str().unwrap().to_owned()).collect()
}

fn a_click_covers_the_visible_rows_whatever_has_changed(driver: &Driver) {
    let (hook, window) = (Hook::start(), driver.open(DESKTOP));
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    (0..12).for_each(|seed| change_and_click(&server, &window, seed));
}

#[test]
fn an_update_during_a_press_does_not_swallow_the_click() {
    let Some(driver) = Driver::shared() else { return };
    let (hook, window) = (Hook::start(), driver.open(DESKTOP));
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    let post = |summary| server.post_alerts(&json!([alert(&[("alertname", "A")], &[("summary", summary)], 5)]));
    post("old text");
    // A busy machine must not outlast the limit of the wait.
    window.run_first("const later = setTimeout; window.setTimeout = (work, ms, ...rest) => later(work, ms === 2000 ? 60000 : ms, ...rest)");
    window.go(&format!("http://{}/alerts", server.address));

    window.click_slowly(".g summary", || {
        post("new text");
        let script = "return performance.getEntriesByType('resource').some(one => one.name.includes('ui/live') && one.decodedBodySize)";
        wait_for("an update", LIMIT, || (window.run(script, &[]) == true).then_some(()));
        std::thread::sleep(Duration::from_millis(700));
        window.see_text(".g summary", "old text");
    });
    window.see_text(".g details[open] summary", "new text");
}

fn change_and_click(server: &Server, window: &Window<'_>, seed: u64) {
    println!("seed {seed}");
    let (random, namespace) = (Random::seeded(seed), format!("n{seed}"));
    let draw = || -> BTreeSet<u64> { (0..=random.next_u64() % 5).map(|_| random.next_u64() % 5).collect() };
    let made = |n: &u64, summary: &str, fires: bool| {
        let (name, severity) = (format!("Alert{n}"), if *n < 2 { "critical" } else { "warning" });
        let mut one = alert(
            &[("alertname", &name), ("namespace", &namespace), ("team", "a"), ("severity", severity)],
            &[("summary", summary)],
            5,
        );
        if !fires {
            one["endsAt"] = chrono::Utc::now().to_rfc3339().into();
        }
        one
    };
    let (before, after) = (draw(), draw());
    server.post_alerts(&before.iter().map(|n| made(n, "old text", true)).collect());
    window.go(&format!("http://{}/alerts?filter=namespace%3D{namespace}", server.address));
    window.run("document.cookie = 'carillon_author=on-call'", &[]);
    server.post_alerts(&before.union(&after).map(|n| made(n, "new text", after.contains(n))).collect());
    if before.is_disjoint(&after) {
        window.see(".g[data-gone]");
        return assert!(window.all(".actions .btn").iter().all(|button| !window.is_shown(button)));
    }
    window.see_text(".gx", "new text");
    window.see_text("h1", &format!("{} firing", after.len()));
    let rows = wait_for("the ended alerts are struck out", LIMIT, || {
        let script = "return [...document.querySelectorAll('.a:not([data-gone])')].map(row => row.dataset.a)";
        Some(strings(&window.run(script, &[]))).filter(|rows| rows.len() == before.intersection(&after).count())
    });
    if before.len() == 1 {
        window.see_text(".g h2", &format!("Alert{}", before.first().unwrap()));
    } else {
        window.see_text(".g h2", &format!("namespace={namespace}"));
        window.see_text(".g .size", &format!("{} alert", rows.len()));
    }
    if seed.is_multiple_of(2) {
        window.click_on(".g-acts button");
    } else {
        window.click_on(".g-acts .actions a");
        window.type_into("#cm", "repair");
        window.run("for (const box of document.querySelectorAll('[type=checkbox][required]')) box.checked = true", &[]);
        window.click_on(".sendbar .btn.go");
    }
    window.see("#done");
    let covered: Vec<Value> =
        serde_json::from_str(&server.text(&format!("/api/v2/alerts?active=false&filter=namespace%3D{namespace}")))
            .unwrap();
    assert_eq!(strings(&covered.iter().map(|one| one["fingerprint"].clone()).collect()), rows);
}

/// Thirty alerts like those of kube-prometheus. The first of four namespaces is critical, and the second is inhibited.
fn shift() -> Value {
    let critical = [
        "CheckoutErrorBudgetBurn",
        "NodeFilesystemAlmostOutOfSpace",
        "PostgresReplicationLag",
        "KafkaUnderReplicatedPartitions",
    ];
    let sizes = [
        ("shop", 6),
        ("monitoring", 4),
        ("postgres", 3),
        ("kafka", 5),
        ("batch", 6),
        ("kube-system", 5),
        ("ingress", 1),
    ];
    let mut all = Vec::new();
    for (index, (namespace, size)) in sizes.into_iter().enumerate() {
        for n in 0..size {
            let (name, severity, minutes) = match (n, critical.get(index)) {
                (0, Some(name)) => (*name, "critical", 2 + index as i64),
                (1, _) => ("KubeHpaMaxedOut", "warning", 49),
                (2, _) => ("KubeDeploymentReplicasMismatch", "warning", 11),
                _ => ("KubePodCrashLooping", "warning", 1500),
            };
            let pod = format!("{namespace}-api-7d9f8b6c54-x7k{n}p");
            let labels = [
                ("alertname", name),
                ("severity", severity),
                ("namespace", namespace),
                ("pod", &pod),
                ("container", "api"),
                ("cluster", "prod-eu1"),
                ("job", "kube-state-metrics"),
                ("instance", "10.42.3.17:8443"),
            ];
            let notes = [
                ("summary", "The value has been above its limit for 15 minutes."),
                ("runbook_url", "https://runbooks.example.org/a"),
            ];
            all.push(alert(&labels, &notes, minutes));
        }
    }
    all.into()
}

/// How many of the elements are wholly on the first screen, and covered by nothing.
fn in_sight(window: &Window<'_>, css: &str) -> Value {
    let script = "return [...document.querySelectorAll(arguments[0])].filter(el => {
        const box = el.getBoundingClientRect();
        return el.contains(document.elementFromPoint(box.x + box.width / 2, box.bottom - 2));
    }).length";
    window.run(script, &[json!(css)])
}

#[test]
fn critical_alerts_are_visible_without_scrolling_on_desktop_wall_and_phone() {
    let Some(driver) = Driver::shared() else { return };
    let (hook, desk) = (Hook::start(), driver.open(DESKTOP));
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&shift());
    wait_for("all are notified", LIMIT, || (server.text("/alerts").matches("delivery ok").count() == 11).then_some(()));
    let url = |path: &str| format!("http://{}{path}", server.address);
    desk.go(&url("/alerts"));
    desk.screenshot("shift");
    assert_eq!(in_sight(&desk, ".a[data-crit]"), 4);
    let head = desk.text(&desk.see(".g summary"));
    assert!(head.contains("namespace=shop 5 firing, 1 inhibited") && head.contains("2 min"), "{head}");
    assert_eq!(
        desk.run(
            "return [...document.querySelectorAll('.g > [open] > summary')].every(head => head.offsetHeight < 40)",
            &[]
        ),
        true
    );
    desk.go(&url("/alerts?wall=1"));
    desk.screenshot("shift-wall");
    assert_eq!(in_sight(&desk, ".tile li:has(.crit)"), 4);

    let phone = driver.open(PHONE);
    for (author, button) in [("first", "Acknowledge"), ("second", "Take over")] {
        phone.clear_cookies();
        phone.go(&url("/help"));
        phone.run(&format!("document.cookie = 'carillon_author={author}'"), &[]);
        phone.go(&url("/silences/acknowledge?receiver=team-chat&by=namespace&filter=namespace%3Dshop"));
        phone.screenshot(&format!("link-{author}"));
        assert_eq!(in_sight(&phone, ".btn.go"), 1);
        phone.click(&phone.see_text(".btn.go", button));
        phone.see_text(".verdict", &format!("{author} is on it"));
        phone.screenshot(&format!("linked-{author}"));
        assert_eq!(in_sight(&phone, ".btn[href*=runbooks]"), 1);
    }
    let silences: Vec<Value> = serde_json::from_str(&server.text("/api/v2/silences")).unwrap();
    assert!(silences.iter().all(|one| (one["status"]["state"] == "active") == (one["createdBy"] == "second")));
}

/// So many alerts of one name.
pub fn many(name: &str, namespace: &str, severity: &str, count: usize) -> Value {
    let one = |n: usize| {
        let pod = n.to_string();
        alert(
            &[
                ("alertname", name),
                ("namespace", namespace),
                ("team", namespace),
                ("severity", severity),
                ("pod", &pod),
            ],
            &[],
            5,
        )
    };
    (0..count).map(one).collect()
}

#[test]
fn warnings_push_no_critical_alert_off_the_list_or_off_a_small_wall() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    let window = driver.open(DESKTOP);
    let go = |path: &str| window.go(&format!("http://{}{path}", server.address));

    for (index, warnings) in [24, 0, 5, 5, 5, 5].into_iter().enumerate() {
        let namespace = format!("n{index}");
        server.post_alerts(&many("Down", &namespace, "critical", 1));
        for n in 0..warnings {
            server.post_alerts(&many(&format!("Slow{n}"), &namespace, "warning", 1));
        }

        go("/alerts");
        assert_eq!(in_sight(&window, ":is(.a, .one)[data-crit]"), index + 1);
    }

    server.post_alerts(&many("Note", "n1", "info", 1));
    let folds_the_lesser = "const ranks = isShown => [...document.querySelectorAll('[data-rank]')]
            .filter(line => line.checkVisibility() === isShown).map(line => line.dataset.rank);
        return Math.max(...ranks(true)) <= Math.min(...ranks(false))";
    let counted =
        "const shown = [...document.querySelectorAll('.tile li, .tiles > p')].filter(el => el.checkVisibility());
        return shown.reduce((sum, el) => sum + Number(el.dataset.alerts ?? el.textContent.split(' ')[1]), 0)";
    for (teams, width, height) in [(6, 960, 540), (6, 800, 480), (25, 960, 540), (25, 1920, 1080)] {
        for team in 6..teams {
            server.post_alerts(&many("Down", &format!("n{team}"), "critical", 1));
        }

        window.set_size(width, height);
        go("/alerts?wall=1");
        assert_eq!(in_sight(&window, ".tile li:has(.crit)"), teams, "{width}");
        assert_eq!(window.run(counted, &[]), teams + 45, "each alert is named or counted");
        assert_eq!(window.run(folds_the_lesser, &[]), true, "{width}");
        assert_eq!(window.run("return document.documentElement.scrollHeight", &[]), height);
    }
}

fn an_open_list_drops_its_all_clear_when_an_alert_fires(driver: &Driver) {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    let window = driver.open(DESKTOP);
    let open = || window.go(&format!("http://{}/alerts", server.address));
    let end = |name: &str, namespace: &str, severity: &str| {
        let mut alerts = many(name, namespace, severity, 1);
        alerts[0]["endsAt"] = chrono::Utc::now().to_rfc3339().into();
        server.post_alerts(&alerts);
    };

    end("Earlier", "db", "info");
    open();
    window.see_text(".verdict", "Nothing is firing");
    server.post_alerts(&many("DiskFull", "db", "critical", 1));
    window.see_text(".g", "DiskFull");
    assert!(window.all(".verdict, .pill:not([hidden])").is_empty());

    crate::sight::silence(&server, "db", "DiskFull", "colleague", "swap");
    open();
    window.see_text(".verdict", "Nothing else");
    server.post_alerts(&many("Lag", "db", "warning", 1));
    window.see_text(".active", "Lag");
    assert!(window.all(".verdict").is_empty());

    // The critical alert inhibits these.
    server.post_alerts(&many("KubeHpaMaxedOut", "db", "warning", 1));
    server.post_alerts(&many("KubeHpaMaxedOut", "shop", "warning", 2));
    open();
    window.see_text(".folded", "2 suppressed");
    end("DiskFull", "db", "critical");
    window.see_text("#suppressed", "1 no longer suppressed");
    window.see_text(".folded[open]", "0 suppressed, 1 no longer");
    window.click(&window.see_text(".pill", "2 no longer suppressed"));
    window.wait_until(
        "document.activeElement.closest('.active :is(li.a, .one)')?.textContent.includes('KubeHpaMaxedOut')",
    );
}

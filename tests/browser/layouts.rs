//! The lists of the samples on screens of each size, and under a pointer while it changes.

use serde_json::{Value, json};

use crate::{
    DESKTOP,
    changing::many,
    driver::{Driver, Window, checker},
    support::{
        Server, dir_with,
        hook::Hook,
        sample::{self, KUBERNETES, Sample},
    },
};

fn eval(window: &Window<'_>, expression: &str) -> Value {
    window.run(&format!("const all = css => [...document.querySelectorAll(css)]; return {expression}"), &[])
}

fn ended(mut alerts: Value) -> Value {
    for alert in alerts.as_array_mut().unwrap() {
        alert["endsAt"] = chrono::Utc::now().to_rfc3339().into();
    }
    alerts
}

#[test]
fn the_samples_are_readable_at_every_width() {
    sample::ALL.iter().for_each(check_readable);
}

fn check_readable(sample: &Sample) {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&sample.config(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&sample.alerts());

    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts", server.address));

    for (width, rows_min) in [(390, 3), (800, 6), (1024, 8), (1440, 12)] {
        window.set_size(width, 768);
        window.screenshot(&format!("{}-{width}", sample.name));
        assert_eq!(window.overflow(), 0, "{width}");

        let in_sight = "all('li.a, .one').filter(row => row.checkVisibility() && row.getBoundingClientRect().bottom <= innerHeight)";
        let rows = eval(&window, &format!("{in_sight}.length"));
        assert!(rows.as_u64() >= Some(rows_min), "{}: {rows} rows at {width}", sample.name);

        let cut = "all('li.a .x').filter(text => text.checkVisibility() && text.scrollHeight > text.clientHeight + 2).map(text => text.textContent)";
        assert_eq!(eval(&window, cut), json!([]), "{width}");

        let outside_their_head = "all('.g:not(.one)').filter(group => {
            const [head, buttons] = ['summary', '.g-acts'].map(css => group.querySelector(css).getBoundingClientRect());
            return buttons.top < head.top || buttons.bottom > head.bottom + 1;
        }).length";
        assert_eq!(eval(&window, outside_their_head), 0, "{width}");
    }

    window.set_size(900, 768);
    assert_eq!(checker().map(|checker| window.violations(checker)).unwrap_or_default(), [""; 0]);

    // The reason of a silenced row takes space from its labels.
    crate::sight::silence(&server, ".*", "[A-K].*", "a colleague", "the disks are being replaced until the evening");
    for view in ["groups", "routes", "flat", "custom&group="] {
        window.go(&format!("http://{}/alerts?view={view}", server.address));
        eval(&window, "all('.folded').forEach(fold => fold.open = true)");
        for width in [390, 1280] {
            window.set_size(width, 768);
            assert_eq!((window.broken_words(), window.overflow()), (vec![], 0), "{} {view} {width}", sample.name);
        }
    }
}

#[test]
fn a_row_keeps_what_tells_it_apart_at_every_width() {
    sample::ALL.iter().for_each(check_ungrouped);
}

fn check_ungrouped(sample: &Sample) {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let grouping = regex::Regex::new("group_by: .*").unwrap();
    let dir = dir_with(&grouping.replace(&sample.config(&hook), "group_by: ['...']"));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&sample.alerts());
    server.post_alerts(&json!(["a", "b"].map(|node| json!({"labels": {"alertname": "Bare", "node": node}}))));

    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts", server.address));
    window.see_text(".one .deliveries", "db");

    for width in [390, 800, 820, 1024, 1100, 1440] {
        window.set_size(width, 768);
        window.screenshot(&format!("{}-ungrouped-{width}", sample.name));

        let cut = "all('.one .gx b').filter(value => value.getBoundingClientRect().bottom > value.closest('.x').getBoundingClientRect().bottom + 2).map(value => value.textContent)";
        assert_eq!(eval(&window, cut), json!([]), "{width}");
    }

    window.set_size(820, 768);
    let narrowest = eval(&window, "Math.min(...all('.active .one .x').map(text => text.offsetWidth))");
    assert!(narrowest.as_u64() >= Some(280), "{narrowest}");

    window.go(&format!("http://{}/alerts?view=custom&filter=alertname%3DBare", server.address));
    for width in [390, 900, 1440] {
        window.set_size(width, 768);
        window.screenshot(&format!("bare-{width}"));

        let is_on_first_line = "all('li.a').map(row => row.querySelector('.t').getBoundingClientRect().top < row.querySelector('.mark').getBoundingClientRect().bottom)";
        assert_eq!(eval(&window, is_on_first_line), json!([true, true]), "{width}");
    }
}

#[test]
fn long_labels_leave_room_for_the_summary() {
    let Some(driver) = Driver::shared() else { return };
    let dir = dir_with("{route: {receiver: r, group_by: [alertname, cluster]}, receivers: [{name: r}]}");
    let server = Server::start(dir.path(), &[]);
    let labels = [
        ("alertname", "StorageHostDown"),
        ("cluster", "7c3f1a52-9b0e-11ee-8d41-3cecef4a91d2"),
        ("instance", "storage-manager-01.dc1.example.org:9283"),
        ("check", "STORAGE_HOST_DOWN"),
        ("oid", "1.3.6.1.4.1.50495.1.2.1.4.8"),
        ("type", "storage_default"),
    ];
    let texts = [
        ("summary", "A storage host is offline on cluster 7c3f1a52-9b0e-11ee-8d41-3cecef4a91d2"),
        ("description", "Down: storage-03, with disk 12"),
    ];
    let other = crate::alert(&[("alertname", "SlowProbe"), ("instance", "web-1")], &[], 5);
    server.post_alerts(&json!([crate::alert(&labels, &texts, 5), other]));

    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts", server.address));
    window.see_text(".one .x", "A storage host is offline");
    let cut = "all('.one .x').filter(text => text.scrollHeight > text.clientHeight + 2).map(text => text.textContent)";
    assert_eq!(eval(&window, cut), json!([]));
}

#[test]
fn an_old_date_and_a_button_of_two_lines_stay_in_their_places() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&KUBERNETES.config(&hook));
    let server = Server::start(dir.path(), &[]);
    let mut alerts = many("Down", "shop", "critical", 3);
    alerts[0]["startsAt"] = "2020-12-23T05:15:00Z".into();
    server.post_alerts(&alerts);
    crate::sight::silence(&server, "shop", "Down", "on-call", "ACK! looking");

    let window = driver.open(DESKTOP);
    for width in [800, 1024, 1440] {
        window.set_size(width, 768);
        window.go(&format!("http://{}/alerts", server.address));
        window.see_text(".g-acts .btn", "3 alerts");
        assert_eq!(
            eval(&window, "all('.g-acts')[0].offsetHeight <= all('.g summary')[0].offsetHeight"),
            true,
            "{width}"
        );

        window.go(&format!("http://{}/alerts?view=flat", server.address));
        let overflows = "all('td.c-since').map(cell => cell.scrollWidth - cell.clientWidth)";
        assert_eq!(eval(&window, overflows), json!([0, 0, 0]), "{width}");
    }
}

#[test]
fn a_resolved_neighbour_moves_no_row_and_a_moved_button_asks_for_confirmation() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&KUBERNETES.config(&hook).replace("group_wait: 1s", "group_wait: 0s"));
    let server = Server::start(dir.path(), &[]);
    let alerts = KUBERNETES.alerts();
    server.post_alerts(&alerts);
    hook.wait("all groups are notified", |received| (received.len() >= 9).then_some(()));

    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts?filter=namespace%3Ddb", server.address));
    window.run("document.cookie = 'carillon_author=on-call'", &[]);

    let rows = "all('li.a').map(row => [row.getBoundingClientRect().top, row.querySelector('.x').textContent])";
    let before = eval(&window, rows);
    let is_first = |alert: &&Value| alert["labels"]["persistentvolumeclaim"] == "data-postgres-0";
    server.post_alerts(&ended(alerts.as_array().unwrap().iter().filter(is_first).cloned().collect()));
    window.see_text(".a[data-gone]", "not here any more");
    assert_eq!(eval(&window, rows), before);

    // The banner of a failing receiver pushes the list down. The clock stands still, so the click follows at once.
    window.run("const now = performance.now(); performance.now = () => now", &[]);
    hook.answer(500);
    server.post_alerts(&many("Elsewhere", "other", "warning", 1));
    window.see_text("#failing", "Not delivered");
    window.click_on(".a:not([data-gone]) .a-acts button");
    window.see(".lead h1");
    assert_eq!(server.get("/api/v2/silences"), json!([]));
}

#[test]
fn the_counts_of_a_live_list_stay_current() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&KUBERNETES.config(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&many("CrashLoop", "shop", "warning", 12));
    server.post_alerts(&many("Slow", "db", "warning", 4));

    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts", server.address));
    window.see_text(".rest summary", "8 more CrashLoop ×8");
    window.see("#facets a");

    server.post_alerts(&ended(many("CrashLoop", "shop", "warning", 10)));
    server.post_alerts(&ended(many("Slow", "db", "warning", 4)));
    crate::sight::silence(&server, "elsewhere", ".+", "colleague", "known");

    window.see_text("h1", "2 firing");
    window.see_text("[data-silences]", "1");
    window.see_text("#size", "1 group");
    window.see_text(".g:not([data-gone]) .size", "2 alerts");
    assert_eq!(eval(&window, "all('#facets a').length"), 0);

    let folded = eval(&window, "all('.rest .a[data-gone]').length").as_u64().unwrap();
    window.see_text(".rest summary", &format!("{folded} gone"));
    assert!(window.find(".rest summary", "×8").is_none());

    server.post_alerts(&many("Backlog", "search", "high", 2));
    server.post_alerts(&many("Down", "search", "P0", 1));
    window.see_text(".pill.critical", "1 new P0, 2 new high: Down, Backlog");
}

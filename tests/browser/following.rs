//! An open list shows what a reload would show, and keeps what the user has opened, ticked and focused.

use std::time::{Duration, Instant};

use carillon::base::random::Random;
use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{
    DESKTOP, alert,
    changing::strings,
    driver::{Driver, Window},
    engines::in_each_engine,
    sight::silence,
    support::{Server, dir_with, number_from, pass, wait_for},
    tasks::ENTER,
};

const LIMIT: Duration = Duration::from_secs(90);
const CONFIG: &str = "
route:
  receiver: chat
  group_by: [namespace]
  routes: [{matchers: [severity=critical], receiver: pager, continue: true}, {receiver: chat}]
inhibit_rules: [{source_matchers: [alertname=A0], target_matchers: [alertname=A1], equal: [namespace]}]
receivers: [{name: chat}, {name: pager}]";
/// The number of alerts in each namespace. Their ids need more than one request.
const SIZES: [u64; 12] = [45, 45, 45, 45, 45, 45, 45, 45, 3, 2, 1, 1];

/// Returns how the rows of the open list differ from those of all its pages after a reload.
const DIFFERENCES: &str = "
    const all = (css, el) => [...el.querySelectorAll(css)];
    const load = async url => new DOMParser().parseFromString(await (await fetch(url)).text(), 'text/html');
    const keyOf = row => [row.closest('.g')?.dataset.g, row.dataset.a].join();
    const lineOf = row => row.closest('.one') ?? row;
    const describe = row => JSON.stringify([
        ['crit', 'fires'].map(name => name in lineOf(row).dataset),
        lineOf(row).querySelector('.since time, .c-since time').dateTime,
        all('.gx, .reason, .c-by, .kv', lineOf(row)).map(el => el.textContent),
        all('[rel], .actions > *', lineOf(row))
            .map(el => el.textContent + ' ' + (el.getAttribute('href') ?? el.getAttribute('formaction'))).sort(),
    ]);

    return (async () => {
        const fresh = new Map();
        for (let url = location.href; url;) {
            const page = await load(url), parts = [page];
            for (const group of all('[data-fragment]', page)) parts.push(await load(group.dataset.fragment));
            for (const row of parts.flatMap(part => all('[data-a]', part))) fresh.set(keyOf(row), describe(row));
            url = page.querySelector('[rel=next]')?.getAttribute('href');
        }

        const isGone = row => lineOf(row).hasAttribute('data-gone');
        const rows = all('[data-a]', document).map(row => [keyOf(row), isGone(row) ? undefined : describe(row)]);
        const heads = all('.g:not([data-gone]) > .g-acts [data-rows]', document).filter(button =>
            button.dataset.rows.split('.').some(id => !button.closest('.g').querySelector(`[data-a='${id}']:not([data-gone])`)));
        return [
            ...rows.filter(([key, shown]) => shown !== fresh.get(key)).map(([key, shown]) => `${key}: ${shown} for ${fresh.get(key)}`),
            ...heads.map(button => `a head acts on an alert without a row: ${button.outerHTML}`),
        ];
    })()";

in_each_engine!(
    a_replaced_row_keeps_what_is_opened_ticked_and_focused,
    show_leads_to_the_new_alert_on_a_later_page_or_in_a_closed_group
);

fn pod(namespace: u64, n: u64, annotations: &[(&str, &str)], minutes: i64) -> Value {
    let (name, namespace) = (format!("A{n}"), format!("n{namespace}"));
    let severity = if n.is_multiple_of(9) { "critical" } else { "warning" };
    let labels = [("alertname", &*name), ("namespace", &namespace), ("team", &namespace), ("severity", severity)];
    alert(&labels, annotations, minutes)
}

fn ended(mut alert: Value) -> Value {
    alert["endsAt"] = (Utc::now() - TimeDelta::seconds(1)).to_rfc3339().into();
    alert
}

fn eval(window: &Window<'_>, expression: &str) -> Value {
    window.run(&format!("return {expression}"), &[])
}

/// `CARILLON_SEED` plays other changes.
#[test]
fn after_random_changes_each_row_equals_that_of_a_reload_or_is_marked_as_gone() {
    let Some(driver) = Driver::shared() else { return };
    let seed = number_from("CARILLON_SEED").unwrap_or(1);
    println!("seed {seed}");
    let random = Random::seeded(seed);
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let pods = (0..).zip(SIZES).flat_map(|(namespace, size)| (0..size).map(move |n| pod(namespace, n, &[], 30)));
    server.post_alerts(&pods.collect());
    let mark = |text: &str| {
        server.post_alerts(&json!([alert(
            &[("alertname", "Mark"), ("severity", "critical")],
            &[("summary", text)],
            0
        )]));
    };
    mark("start");

    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/help", server.address));
    window.run("document.cookie = 'carillon_author=on-call'; localStorage.carillonFold = 'open'", &[]);
    for view in ["groups", "routes", "flat", "custom&group=team", "groups&state=active"] {
        window.go(&format!("http://{}/alerts?view={view}", server.address));
        wait_for("all groups are open", LIMIT, || window.all("[data-fragment]").is_empty().then_some(()));
        let rows = strings(&eval(&window, "[...document.querySelectorAll('[data-a]')].map(row => row.dataset.a)"));
        assert!(rows.len() > 200 || view == "flat", "{} rows", rows.len());
        let mut shown = server.get("/api/v2/alerts").as_array().unwrap().clone();
        shown.retain(|alert| {
            rows.contains(alert["fingerprint"].as_str().unwrap()) && alert["labels"]["team"].is_string()
        });

        for round in 0..2 {
            for _ in 0..15 {
                change(&server, &random, &shown);
            }
            let text = format!("{view} {round}");
            mark(&text);
            wait_for("the last change shows", LIMIT, || window.find(".gx", &text));
            assert_follows(&window, &text);
        }
    }
    assert_eq!(window.console_errors(), Vec::<String>::new());
}

fn assert_follows(window: &Window<'_>, case: &str) {
    let end = Instant::now() + LIMIT;
    loop {
        let differences = strings(&window.run(DIFFERENCES, &[]));
        if differences.is_empty() {
            return;
        }
        assert!(Instant::now() < end, "{case}: {differences:#?}");
        pass(Duration::from_secs(1));
    }
}

/// Makes one random change, mostly to one of the alerts `shown`. Those of small groups are drawn more often.
fn change(server: &Server, random: &Random, shown: &[Value]) {
    let draw = |bound: usize| random.next_u64() as usize % bound;
    let number = |alert: &Value, label: &str| alert["labels"][label].as_str().unwrap()[1..].parse::<u64>().unwrap();
    let target = (0..4).map(|_| &shown[draw(shown.len())]).max_by_key(|alert| number(alert, "namespace") > 7).unwrap();
    let (namespace, n) = (number(target, "namespace"), number(target, "alertname"));
    let suppress = |author, comment| silence(server, &format!("n{namespace}"), &format!("A{n}"), author, comment);
    let post = |alert: Value| server.post_alerts(&json!([alert]));
    let url = format!("https://example.org/{}", draw(1000));

    match draw(9) {
        0 => post(pod(namespace, n, &[("summary", &url), ("impact", "some")], 30)),
        1 => {
            let mut alert = pod(namespace, n, &[("runbook_url", &url)], 30);
            alert["generatorURL"] = url.into();
            post(alert);
        }
        2 => post(ended(pod(namespace, n, &[], 30))),
        3 => {
            post(ended(pod(namespace, n, &[], 30)));
            post(pod(namespace, n, &[], 0));
        }
        4 => post(pod(draw(SIZES.len() + 1) as u64, 45 + draw(5) as u64, &[], 0)),
        5 => suppress("colleague", "swap"),
        6 => suppress("colleague", "ACK!"),
        7 => suppress("on-call", "ACK!"),
        _ => end_a_silence(server, draw(100)),
    }
}

/// Lets one of the active silences end in a second.
fn end_a_silence(server: &Server, index: usize) {
    let mut active = server.get("/api/v2/silences").as_array().unwrap().clone();
    active.retain(|silence| silence["comment"] == "swap" && silence["status"]["state"] == "active");
    if let Some(mut silence) = active.iter().cycle().nth(index).cloned() {
        silence["endsAt"] = (Utc::now() + TimeDelta::seconds(1)).to_rfc3339().into();
        server.post("/api/v2/silences", &silence).unwrap();
    }
}

fn a_replaced_row_keeps_what_is_opened_ticked_and_focused(driver: &Driver) {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let post = |alert: Value| server.post_alerts(&json!([alert]));
    let with_runbook =
        |n, text| pod(0, n, &[("summary", text), ("runbook_url", &format!("https://example.org/{text}"))], 1);
    server.post_alerts(&(2..7).map(|n| with_runbook(n, "old")).collect());
    let w = driver.open(DESKTOP);
    w.go(&format!("http://{}/alerts", server.address));

    let focus = |css: &str| w.run("document.querySelector(arguments[0]).focus()", &[json!(css)]);
    let assert_focus = |css: &str| {
        let has_focus = w.run("return document.activeElement.matches(arguments[0] + ':focus-visible')", &[json!(css)]);
        assert_eq!(has_focus, true, "{css}, not {}", eval(&w, "document.activeElement.outerHTML.slice(0, 200)"));
    };

    focus("[data-name=A2] summary");
    w.press(&format!("x{ENTER}"));
    focus("[data-name=A2] .a-body [rel]");
    w.run("document.querySelector('[data-name=A3] .x').isOld = true", &[]);
    pass(Duration::from_millis(1_100));
    post(with_runbook(2, "new"));
    w.see_text("[data-name=A2]:has(:checked) [open] .gx", "new");
    assert_focus(".a-body [href$='/new']");
    assert_eq!(eval(&w, "document.querySelector('[data-name=A3] .x').isOld"), true, "only its age has changed");

    focus(".g-acts .actions a");
    post(ended(with_runbook(3, "old")));
    w.see_text(".size", "4 alerts");
    assert_focus(".g-acts .actions a");

    focus("[data-name=A4] .a-acts .actions a");
    silence(&server, "n0", "A4", "colleague", "ACK!");
    w.see_text("[data-name=A4]", "colleague is on it");
    assert_focus("[data-name=A4] summary");

    focus("[data-name=A2] .a-acts .actions a");
    post(ended(with_runbook(2, "new")));
    w.see("[data-name=A2][data-gone]");
    assert_focus("[data-name=A2] summary");

    // The tick has gone with its alert.
    w.press(".");
    wait_for("the new list", LIMIT, || w.all("[data-gone]").is_empty().then_some(()));
    w.see("summary:focus-visible");
    focus("[data-name=A5] summary");
    w.press("s");
    w.see_text(".lead", "From A5");
}

fn show_leads_to_the_new_alert_on_a_later_page_or_in_a_closed_group(driver: &Driver) {
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&(10..70).flat_map(|n| [pod(0, n, &[], 30), pod(1, n, &[], 30)]).collect());
    let w = driver.open(DESKTOP);
    let show = |news: &str, name: &str| {
        w.click(&w.see_text(".pill", news));
        let row = w.see_text(":is(li.a, tr):focus-within", name);
        let script = "const box = arguments[0].getBoundingClientRect(); return box.top > 0 && box.bottom < innerHeight";
        assert_eq!(w.run(script, &[row.argument()]), true);
        assert!(!w.url().contains("show="));
    };

    w.go(&format!("http://{}/alerts?view=flat&sort=name", server.address));
    server.post_alerts(&json!([pod(0, 99, &[], 0)]));
    show("1 new critical: A99", "A99");
    assert!(w.url().contains("after="));

    w.go(&format!("http://{}/alerts", server.address));
    server.post_alerts(&json!([ended(pod(1, 10, &[], 30)), pod(1, 98, &[], 0)]));
    show("1 new alert, 1 gone", "A98");
}

#[test]
fn a_warning_that_belongs_on_the_next_page_is_announced() {
    let Some(driver) = Driver::shared() else { return };
    let w = driver.open(DESKTOP);

    for view in ["flat", "custom"] {
        let dir = dir_with(CONFIG);
        let server = Server::start(dir.path(), &[]);
        server.post_alerts(&(10..70).map(|n| pod(0, n, &[], 30)).collect());
        w.go(&format!("http://{}/alerts?view={view}&sort=name", server.address));

        server.post_alerts(&json!([pod(0, 98, &[], 0)]));
        w.click(&w.see_text(".pill", "1 new alert"));
        w.see_text(":is(.one, tr):focus-within", "A98");
    }
}

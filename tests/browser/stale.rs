//! A page that stays open is kept up to date, or says that it is not.

use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{
    DESKTOP, PHONE,
    driver::{Driver, Window},
    engines::in_each_engine,
    support::{Server, cluster::LocalCluster, dir_with, wait_for},
};

const CONFIG: &str = "{route: {receiver: r, group_by: [alertname]}, receivers: [{name: r}]}";
const LIMIT: std::time::Duration = std::time::Duration::from_secs(30);

in_each_engine!(an_alert_that_fires_again_is_announced_with_its_new_start_and_runbook);

/// Returns an alert that began `minutes` ago. Its runbook is named after that number.
fn firing(name: &str, pod: &str, severity: &str, minutes: i64) -> Value {
    let runbook = format!("https://runbooks.example.net/{minutes}");
    crate::alert(&[("alertname", name), ("pod", pod), ("severity", severity)], &[("runbook", &runbook)], minutes)
}

fn resolved(mut alert: Value) -> Value {
    alert["endsAt"] = (Utc::now() - TimeDelta::minutes(10)).to_rfc3339().into();
    alert
}

/// Moves the page's clock forward.
fn skip(window: &Window<'_>, seconds: u32) {
    window.run(&format!("const now = Date.now; Date.now = () => now() + {seconds}000"), &[]);
}

/// Returns the text of an element, even if a phone hides it.
fn text_of(window: &Window<'_>, css: &str) -> String {
    window.run("return document.querySelector(arguments[0]).textContent", &[css.into()]).as_str().unwrap().to_owned()
}

#[test]
fn the_cluster_page_follows_the_nodes_and_says_when_its_own_is_gone() {
    let Some(driver) = Driver::shared() else { return };
    let cluster = LocalCluster::new(3, CONFIG, &[]);
    cluster.start();
    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/cluster", cluster.nodes[0].web));
    window.see_text("h1", "3 of 3 nodes are alive");

    assert!(cluster.nodes[0].post_alerts(&json!([firing("A", "1", "warning", 30)])));
    window.reload();
    // A new tab of a reused browser has the focus only after a click.
    window.click_on("h1");
    window.run("arguments[0].focus()", &[window.see("#gk").argument()]);
    window.see_text("section:has(#gk)", "no integration");
    window.run("document.querySelector('section:has(#gk) > :last-child').replaceChildren('outdated')", &[]);

    cluster.nodes[1].stop();
    cluster.nodes[2].stop();
    skip(&window, 8);
    wait_for("the new state", LIMIT, || window.find("h1", "n0 is alone"));
    window.see_text("#health", "1 of 3 nodes");
    window.see_text("#standing", "cut off");
    window.see_text("section:has(#gk:focus)", "no integration");
    window.screenshot("cluster-alone");

    cluster.nodes[0].kill();
    skip(&window, 11);
    window.see_text("#lost", "The server does not answer");
}

#[test]
fn the_other_pages_update_their_header_and_say_how_old_they_are() {
    let Some(driver) = Driver::shared() else { return };
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let window = driver.open(PHONE);
    let open = |path: &str| window.go(&format!("http://{}{path}", server.address));

    for path in ["/silences", "/why", "/report", "/routes", "/status"] {
        open(path);
        assert!(window.find("#old button", "old").is_none(), "{path}");
        skip(&window, 120);
        window.see_text("#old button", "This page is 2 min old");
    }
    window.screenshot("old");

    open("/silences");
    server.post_alerts(&json!([firing("A", "1", "warning", 30)]));
    skip(&window, 8);
    window.click(&window.see_text("#old button", "s old. Reload"));
    wait_for("the reload", LIMIT, || window.find("#old button", "old").is_none().then_some(()));

    // The editor offers no reload, which would lose the input. Its header links from another depth.
    open("/silences/new?filter=pod%3D1");
    wait_for("the preview", LIMIT, || text_of(&window, "#preview").contains("1 alert").then_some(()));
    server.post_alerts(&json!([firing("B", "1", "warning", 30)]));
    skip(&window, 120);
    wait_for("the header", LIMIT, || (text_of(&window, "[data-firing]") == "2").then_some(()));
    wait_for("the new preview", LIMIT, || text_of(&window, "#preview").contains("2 alerts").then_some(()));
    assert_eq!(window.run("return document.querySelector('.health').pathname", &[]), "/cluster");
    assert!(window.find("#old button", "old").is_none());

    // One alert takes the place of another, which leaves the header as it is.
    server.post_alerts(&json!([resolved(firing("B", "1", "warning", 30)), firing("Other", "1", "warning", 30)]));
    wait_for("the preview of a later minute", LIMIT, || {
        skip(&window, 60);
        text_of(&window, "#preview").contains("Other").then_some(())
    });

    server.kill();
    skip(&window, 11);
    window.see_text("#lost", "The server does not answer");
}

fn an_alert_that_fires_again_is_announced_with_its_new_start_and_runbook(driver: &Driver) {
    let window = driver.open(DESKTOP);

    for (view, runbooks) in [("groups", 4), ("flat", 2)] {
        let dir = dir_with(CONFIG);
        let server = Server::start(dir.path(), &[]);
        let first = [firing("Single", "1", "warning", 30), firing("Pair", "1", "warning", 30)];
        server.post_alerts(&json!([first[0], first[1], firing("Pair", "2", "warning", 40)]));
        window.go(&format!("http://{}/alerts?view={view}", server.address));
        window.see_text("h1", "3 firing");

        server.post_alerts(&json!(first.map(resolved)));
        server.post_alerts(&json!([firing("Single", "1", "warning", 5), firing("Pair", "1", "warning", 5)]));
        window.see_text(".pill", "2 fired again");

        let shown = "const all = css => [...document.querySelectorAll(css)];
            const isNew = time => Date.now() - new Date(time.dateTime) < 600000;
            return [all('.since time, .c-since time').filter(isNew).length, all('[href$=\"/5\"]').length,
                all('[href$=\"/30\"]').length]";
        assert_eq!(window.run(shown, &[]), json!([2, runbooks, 0]), "{view}");

        window.click_on(".pill");
        window
            .wait_until("!document.querySelector('[data-again]') && document.activeElement.closest('li.a, .one, tr')");
    }
}

#[test]
fn the_wall_names_a_new_critical_alert_only_while_it_fires() {
    let Some(driver) = Driver::shared() else { return };
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts?wall=1", server.address));

    let alerts = [firing("A", "1", "critical", 30), firing("B", "1", "critical", 30)];
    server.post_alerts(&json!([alerts[0]]));
    window.see_text(".pill", "1 new critical: A");
    server.post_alerts(&json!([alerts[1]]));
    window.see_text(".pill", "2 new critical");

    let [first, second] = alerts.map(resolved);
    server.post_alerts(&json!([first]));
    window.see_text(".pill", "1 new critical: B");
    server.post_alerts(&json!([second]));
    window.see_text("h1", "0 firing");
    assert!(window.find(".pill", "critical").is_none());
}

#[test]
fn a_list_says_that_its_node_has_returned_without_alerts() {
    let Some(driver) = Driver::shared() else { return };
    let cluster = LocalCluster::new(1, CONFIG, &[]);
    cluster.start();
    let node = &cluster.nodes[0];
    assert!(node.post_alerts(&json!([firing("A", "1", "warning", 30)])));
    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts", node.web));
    window.see_text("h1", "1 firing");

    node.kill();
    std::fs::remove_dir_all(node.dir.join("data")).unwrap();
    node.start();
    wait_for("the note", LIMIT, || window.find(".verdict", "No alert has reached this node yet"));
    assert!(window.all(".g").is_empty());
}

#[test]
fn a_group_that_was_opened_while_its_node_was_down_gets_its_rows() {
    let Some(driver) = Driver::shared() else { return };
    let cluster = LocalCluster::new(1, CONFIG, &[]);
    cluster.start();
    let node = &cluster.nodes[0];
    assert!(node.post_alerts(&(0..60).map(|n| firing(["A", "B"][n % 2], &n.to_string(), "warning", 30)).collect()));
    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/alerts", node.web));

    node.stop();
    window.click_on(".g h2");
    window.see_text(".more", "not answered");
    node.start();
    wait_for("the rows", LIMIT, || window.find("li.a", ""));
}

#[test]
fn a_link_of_alertmanager_needs_no_slash_after_the_hash() {
    let Some(driver) = Driver::shared() else { return };
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    let window = driver.open(DESKTOP);

    window.go(&format!("http://{}#silences/new?filter={{alertname%3D\"QueueFull\"}}", server.address));
    window.see_text("#rows", "QueueFull");
    window.go(&format!("http://{}/status#receivers", server.address));
    assert!(window.url().ends_with("/status#receivers"));
}

#[test]
fn blocked_site_data_stops_no_script() {
    let Some(driver) = Driver::shared() else { return };
    let dir = dir_with(CONFIG);
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([firing("A", "1", "warning", 30)]));
    let window = driver.open(DESKTOP);
    window.run_first(
        "for (const name of ['localStorage', 'sessionStorage'])
            Object.defineProperty(window, name, {get() { throw new DOMException('denied', 'SecurityError') }})",
    );

    window.go(&format!("http://{}/alerts", server.address));
    window.click_on(".pick input");
    server.post_alerts(&json!([firing("B", "1", "warning", 0)]));
    window.see_text(".pill", "1 new group");
    window.click(&window.see_text(".selbar .btn", "Silence them"));
    window.see_text(".lead", "From A");
    window.type_into("#for", "3d");
    window.see_text("#es", "3 d");
    assert_eq!(window.console_errors(), Vec::<String>::new());
}

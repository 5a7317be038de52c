//! The headline and the tools of the Alerts page.

use std::time::Duration;

use serde_json::{Value, json};

use crate::{
    DESKTOP, alert,
    driver::{Driver, Window},
    night::{pod_alert, run_cases},
    support::{Server, dir_with, hook::Hook, wait_for},
};

const LIMIT: Duration = Duration::from_secs(20);

/// Records what a headless browser cannot show.
const SPIES: &str = "
    window.spied = {tones: 0, notifications: []};
    window.Notification = class {
        static permission = 'granted';
        static async requestPermission() {}
        constructor(title) { spied.notifications.push(title) }
    };
    const start = OscillatorNode.prototype.start;
    OscillatorNode.prototype.start = function (at) { spied.tones++; start.call(this, at) };
    if (navigator.clipboard) navigator.clipboard.writeText = async text => { spied.copied = text };";

fn config(hook: &Hook) -> String {
    format!(
        "route: {{receiver: pager, group_by: [alertname], group_wait: 0s, group_interval: 1s}}\n\
         receivers: [{{name: pager, webhook_configs: [{{url: '{}'}}]}}]",
        hook.url()
    )
}

fn fire(server: &Server, name: &str, severity: &str, count: usize) {
    let one = |n: usize| alert(&[("alertname", name), ("severity", severity), ("pod", &n.to_string())], &[], 0);
    server.post_alerts(&(0..count).map(one).collect::<Value>());
}

/// Further states of the list of sample alerts, for the accessibility check.
pub fn pages(server: &Server) -> Vec<(&'static str, String)> {
    let acknowledgement = json!({"matchers": [{"name": "alertname", "value": "Alert29", "isRegex": false}],
        "createdBy": "minh", "comment": "ACK! new disk ordered",
        "startsAt": "2024-01-01T00:00:00Z", "endsAt": "2090-01-01T00:00:00Z"});
    assert_eq!(server.post("/api/v2/silences", &acknowledgement).unwrap().0, 200);
    vec![
        ("alerts-folded", "/alerts?view=custom&group=dc&filter=dc%3Dams1".to_owned()),
        ("alerts-wall", "/alerts?view=routes&wall=1&filter=warning&filter=alertname%3D~Queue.*|Alert29".to_owned()),
    ]
}

#[test]
fn a_failing_receiver_is_the_headline_until_it_recovers() {
    // 500 is retried; 401 is not, until the next flush.
    for status in [500, 401] {
        let hook = Hook::start();
        hook.answer(status);
        let dir = dir_with(&config(&hook));
        let server = Server::start(dir.path(), &[]);
        fire(&server, "A", "critical", 2);
        fire(&server, "B", "warning", 1);
        let page = wait_for("the headline", LIMIT, || {
            Some(server.text("/alerts")).filter(|page| page.contains("pager</bdi></a> (3 alerts)"))
        });
        let headline = page.split("<h1>").next().unwrap();
        assert!(headline.contains("Not delivered to 1 receiver since"), "{headline}");
        assert!(headline.contains(&format!("answered {status}")), "{headline}");
        assert_eq!(page.matches("delivery fail").count(), 2);
        assert!(server.text("/silences").contains("1 receiver fails"));
        hook.answer(200);
        wait_for("the headline goes", LIMIT, || (!server.text("/alerts").contains("Not delivered")).then_some(()));
        assert!(!server.text("/silences").contains("receiver fails"));
    }
}

#[test]
fn the_tools_of_the_list_work() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &["--web.external-url=https://alerts.example.org"]);
    fire(&server, "Few", "warning", 2);
    fire(&server, "Many", "info", 51);
    let window = driver.open(DESKTOP);
    window.run_first(SPIES);
    let page = ListPage { window: &window, server: &server };
    page.names_a_critical_alert_in_a_closed_group_and_keeps_the_focus();
    page.opens_and_closes_all_groups();
    page.remembers_my_view_and_the_last_filters();
    page.keeps_up_on_a_wall_screen(&hook);
    assert_eq!(window.console_errors(), Vec::<String>::new());

    // A sign-on proxy refuses new requests, and leaves the stream open.
    window.run("window.signedIn = fetch; window.fetch = async () => new Response('', { status: 403 })", &[]);
    fire(&server, "Unseen", "critical", 1);
    window.see_text("#lost", "signed out");
    assert_eq!(window.run("return document.querySelector('#lost').offsetHeight === innerHeight", &[]), true);
    window.run("window.fetch = signedIn", &[]);

    server.kill();
    window.run("const now = Date.now; Date.now = () => now() + 11000", &[]);
    window.see_text("#lost", "The server does not answer");
    assert_eq!(window.run("return getComputedStyle(document.querySelector('.health')).filter", &[]), "grayscale(1)");
}

/// By route, a critical alert is in an open group of the pager and in a closed group of the team.
#[test]
fn a_live_list_counts_only_newly_arrived_alerts_as_new() {
    run_cases(&[|night| {
        let warnings = (0..50).map(|n| {
            let mut alert = pod_alert("CrashLooping", "cart", &format!("web-{n}"));
            alert["labels"]["severity"] = "warning".into();
            alert["labels"]["namespace"] = ["cart", "shop"][n % 2].into();
            alert
        });
        night.server.post_alerts(&warnings.collect());
        night.go("/alerts?view=routes");
        night.window.see("details[data-fragment]");
        // The pager's group goes, and the only row of the team's group is replaced.
        let mut resolved = pod_alert("HighErrorRate", "payments", "gateway-1");
        resolved["endsAt"] = "2020-01-01T00:00:00Z".into();
        let mut new = pod_alert("HighErrorRate", "payments", "gateway-2");
        new["labels"]["severity"] = "warning".into();
        night.server.post_alerts(&json!([new, resolved]));
        night.window.see_text(".pill", "1 new alert, 2 gone");
    }]);
}

struct ListPage<'a> {
    window: &'a Window<'a>,
    server: &'a Server,
}

impl ListPage<'_> {
    fn go(&self, path: &str) {
        self.window.go(&format!("http://{}{path}", self.server.address));
    }

    fn eval(&self, expression: &str) -> Value {
        self.window.run(&format!("return {expression}"), &[])
    }

    fn names_a_critical_alert_in_a_closed_group_and_keeps_the_focus(&self) {
        self.go("/alerts");
        self.window.see_text("details[data-fragment]", "Many");
        let top = "document.querySelector('.g').offsetTop";
        let top_before = self.eval(top);
        self.eval("document.querySelector('#sum a').focus()");
        fire(self.server, "Many", "critical", 1);
        self.window.see_text(".pill.critical", "1 new critical: Many");
        self.window.see_text("#sum", "1 critical");
        assert_eq!(self.eval("document.activeElement.textContent"), "2 warning");
        assert_eq!(self.eval(top), top_before, "the list does not move");
    }

    fn opens_and_closes_all_groups(&self) {
        let w = self.window;
        w.click_on("[data-fold=open]");
        w.see_text(".more", "and 2 more");
        assert_eq!(w.all(".g > [open] .a").len(), 52);
        w.click_on("[data-fold=closed]");
        assert_eq!(w.all(".g > [open]").len(), 0);
        self.go("/alerts?filter=Few");
        assert_eq!(w.all(".g > [open]").len(), 0, "the choice is remembered");
        w.click_on("[data-fold=closed][aria-pressed=true]");
    }

    fn remembers_my_view_and_the_last_filters(&self) {
        let w = self.window;
        w.click_on("[data-copy-link]");
        w.see_text("[data-copy-link]", "Copied");
        assert_eq!(self.eval("spied.copied"), "https://alerts.example.org/alerts?filter=Few");
        w.click_on("#save-view");
        self.go("/");
        w.see_text(".chip", "Few");
        w.see(".a");
        w.click(&w.see_text("#save-view", "Forget start page"));
        self.go("/");
        w.see_text("h1", "54 firing");
        w.click_on("#q");
        w.click(&w.see_text("#sugg li", "Few"));
        w.see_text("h1", "2 firing");
    }

    fn keeps_up_on_a_wall_screen(&self, hook: &Hook) {
        let w = self.window;
        w.click_on("#wall");
        w.click_on("#alarm");
        wait_for("the test sound", LIMIT, || (self.eval("spied.tones") == 3).then_some(()));
        hook.answer(500);
        fire(self.server, "FewMore", "warning", 1);
        fire(self.server, "FilteredOut", "critical", 1);
        fire(self.server, "FewReplicas", "critical", 1);
        w.see_text(".tile:first-child", "FewReplicas");
        w.see_text(".pill.critical", "1 new critical: FewReplicas");
        w.see_text("#failing", "Not delivered to 1 receiver");
        w.see_text(".top", "1 receiver fails");
        assert_eq!(self.eval("spied"), json!({"tones": 6, "notifications": ["1 new critical: FewReplicas"]}));
        assert_eq!(self.eval("document.querySelectorAll('#results :is(a, button, input)').length"), 0);
        w.screenshot("wall");
    }
}

#[test]
fn past_decisions_name_the_compared_label_and_announce_no_past_retry() {
    let hook = Hook::start();
    hook.answer(500);
    let rule = "inhibit_rules: [{source_matchers: [alertname=A], target_matchers: [alertname=B], equal: [node]}]";
    let dir = dir_with(&format!("{}\n{rule}", config(&hook)));
    let server = Server::start(dir.path(), &[]);
    for name in ["A", "B"] {
        server.post_alerts(&json!([alert(&[("alertname", name), ("service", "s"), ("node", "n3")], &[], 0)]));
    }
    let see = |text: &str| wait_for(text, LIMIT, || Some(server.text("/why")).filter(|page| page.contains(text)));
    see("<bdi>A node=n3</bdi></a>, rule 1");
    see("answered 500");
    hook.answer(200);
    let page = see("Delivered to");
    assert!(page.contains("answered 500") && page.contains(">When<") && !page.contains("next try at"), "{page}");
}

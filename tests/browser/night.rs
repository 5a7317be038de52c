//! A server with Kubernetes-like alerts and three receivers, and a browser that counts clicks.

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{
    driver::{Driver, Window},
    support::{Server, dir_with, hook::Hook, wait_for},
};

/// Critical alerts go to `pager` and `mail`. The team `data` has `legacy` instead of `mail`, which answers 500.
pub struct Night<'w> {
    pub window: &'w Window<'w>,
    pub server: Server,
    pub pager: Hook,
    pub mail: Hook,
    _legacy: Hook,
    _dir: tempfile::TempDir,
}

/// A critical alert. The pod's name begins with that of its deployment.
pub fn pod_alert(name: &str, team: &str, pod: &str) -> Value {
    let deployment = pod.split('-').next().unwrap();
    json!({"labels": {"alertname": name, "team": team, "namespace": team, "deployment": deployment, "pod": pod,
        "cluster": "prod", "job": "kube-state-metrics", "severity": "critical"}})
}

pub fn time(value: &Value) -> DateTime<Utc> {
    value.as_str().unwrap().parse().unwrap()
}

impl<'w> Night<'w> {
    /// Returns when the pager was notified of all alerts.
    pub fn start(window: &'w Window<'w>) -> Self {
        let (pager, mail, legacy) = (Hook::start(), Hook::start(), Hook::start());
        legacy.answer(500);
        let dir = dir_with(&format!(
            "
route:
  receiver: mail
  group_by: [alertname, namespace]
  group_wait: 0s
  group_interval: 1s
  routes:
    - {{matchers: [alertname=ExpectedAlertMissing, expected=Watchdog], receiver: pager}}
    - {{matchers: [severity=critical], receiver: pager, continue: true}}
    - {{matchers: [team=data], receiver: legacy}}
    - {{receiver: mail}}
receivers:
  - {{name: pager, webhook_configs: [{{url: '{}'}}]}}
  - {{name: mail, webhook_configs: [{{url: '{}'}}]}}
  - {{name: legacy, webhook_configs: [{{url: '{}'}}]}}
",
            pager.url(),
            mail.url(),
            legacy.url()
        ));
        let server = Server::start(dir.path(), &["--web.enable-receiver-test"]);
        let alerts = [
            pod_alert("CrashLooping", "payments", "ledger-1"),
            pod_alert("CrashLooping", "payments", "ledger-2"),
            pod_alert("CrashLooping", "cart", "cart-1"),
            pod_alert("HighErrorRate", "payments", "gateway-1"),
            pod_alert("ReplicationLag", "data", "postgres-1"),
        ];
        server.post_alerts(&json!(alerts));
        wait_for("a delivery fails", std::time::Duration::from_secs(20), || {
            server.text("/api/v2/carillon/decisions").contains("\"failed\"").then_some(())
        });
        let night = Night { window, server, pager, mail, _legacy: legacy, _dir: dir };
        for alert in &alerts {
            night.wait_for_page(alert["labels"]["pod"].as_str().unwrap(), 0);
        }
        if window.is_chromium() {
            window
                .run_first("onpointerdown = () => { sessionStorage.clicks = Number(sessionStorage.clicks || 0) + 1 }");
        }
        night
    }

    pub fn go(&self, path: &str) {
        self.window.go(&format!("http://{}{path}", self.server.address));
    }

    /// Makes the browser remember the name `minh`.
    pub fn sign_in(&self) {
        self.go("/help");
        self.window.run("document.cookie = 'carillon_author=minh'", &[]);
    }

    pub fn click(&self, css: &str, text: &str) {
        self.window.click_found(css, || self.window.see_text(css, text));
    }

    /// Clicks an action in the row of a pod's alert.
    pub fn click_in_row(&self, pod: &str, action: &str) {
        let row = format!(":is(li[data-a='{id}'], .one:has([data-a='{id}']))", id = self.fingerprint(pod));
        let actions = format!("{row} > :is(.a-acts, .g-acts)");
        self.window.point_at(&actions);
        self.click(&format!("{actions} .btn"), action);
    }

    /// The clicks that Chromium has seen since the last call.
    pub fn clicks(&self) -> u64 {
        let script = "const n = Number(sessionStorage.clicks || 0); sessionStorage.clicks = 0; return n";
        self.window.run(script, &[]).as_u64().unwrap()
    }

    /// Fills in the editor by keyboard, and saves it with one click.
    pub fn create_silence(&self) {
        self.window.type_into("#cm", "deploy");
        if self.window.value(&self.window.see("#au")).is_empty() {
            self.window.type_into("#au", "minh");
        }
        self.window.click_on(".sendbar .btn.go");
        self.window.see(".note.d");
    }

    /// Silences a pod for an hour through the API. Returns the id.
    pub fn silence(&self, pod: &str) -> String {
        self.post_silence(json!({"matchers": [{"name": "pod", "value": pod, "isRegex": false}],
            "createdBy": "jonas", "comment": "migration"}))
    }

    pub fn post_silence(&self, mut silence: Value) -> String {
        silence["startsAt"] = Utc::now().to_rfc3339().into();
        silence["endsAt"] = (Utc::now() + TimeDelta::hours(1)).to_rfc3339().into();
        let (status, body) = self.server.post("/api/v2/silences", &silence).unwrap();
        assert_eq!(status, 200, "{body}");
        serde_json::from_str::<Value>(&body).unwrap()["silenceID"].as_str().unwrap().to_owned()
    }

    pub fn fingerprint(&self, pod: &str) -> String {
        self.server.get(&format!("/api/v2/alerts?filter=pod%3D{pod}"))[0]["fingerprint"].as_str().unwrap().to_owned()
    }

    /// Sorted.
    pub fn silenced_pods(&self) -> Vec<String> {
        let alerts = self.server.get("/api/v2/alerts");
        let silenced = alerts.as_array().unwrap().iter().filter(|alert| alert["status"]["silencedBy"] != json!([]));
        let mut pods: Vec<_> = silenced.map(|alert| alert["labels"]["pod"].as_str().unwrap().to_owned()).collect();
        pods.sort();
        pods
    }

    pub fn silences(&self, state: &str) -> Vec<Value> {
        let all = self.server.get("/api/v2/silences");
        all.as_array().unwrap().iter().filter(|silence| silence["status"]["state"] == state).cloned().collect()
    }

    /// Waits until the pager was notified of the pod more than `before` times.
    pub fn wait_for_page(&self, pod: &str, before: usize) {
        self.pager.wait(&format!("notification {} of {pod}", before + 1), |received| {
            let of_pod = received.iter().filter(|each| each.alerts("pod").contains(&pod.to_owned()));
            (of_pod.count() > before).then_some(())
        });
    }
}

/// Runs the cases in Chromium.
pub fn run_cases(cases: &[fn(&Night<'_>)]) {
    if let Some(driver) = Driver::shared() {
        run_cases_in(driver, cases);
    }
}

/// Runs each case on a server of its own. They share a tab. All cases run even if one fails.
pub fn run_cases_in(driver: &Driver, cases: &[fn(&Night<'_>)]) {
    let window = driver.open(crate::DESKTOP);
    let fails = |case: fn(&Night<'_>)| {
        window.clear_cookies();
        let night = Night::start(&window);
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| case(&night))).is_err()
    };
    let failed: Vec<usize> = (1..=cases.len()).filter(|number| fails(cases[number - 1])).collect();
    assert!(failed.is_empty(), "failed cases, counted from 1: {failed:?}");
}

//! A test browser without JavaScript, which follows links, fills in forms and keeps cookies.

use std::sync::Arc;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use http::{Request, header};
use http_body_util::Full;

use super::{address::escaped, paths::form_action};
use crate::{
    alert::Labels,
    base::clock::Time,
    history::decision_log::{Alert, Decision, Group, Muted, Outcome, Status, Why},
    state::silence::State,
    web::{
        api::{
            Api,
            testing::{api, text},
        },
        server::{WebOptions, testing::TestServer},
    },
};

pub(super) const CONFIG: &str = r#"
route:
  receiver: default
  group_by: [alertname, dc]
  routes:
    - matchers: [team="web"]
      receiver: team-web
      group_by: [alertname]
    - matchers: [team="night"]
      receiver: default
      mute_time_intervals: [always]
inhibit_rules:
  - source_matchers: [alertname="HostDown"]
    target_matchers: [alertname="VmDown"]
    equal: [dc]
time_intervals:
  - name: always
    time_intervals: [{times: [{start_time: "00:00", end_time: "24:00"}]}]
receivers: [{name: default}, {name: team-web}]
"#;

/// A simulated browser with its cookies and login, and the test server that it talks to.
pub(super) struct Browser {
    pub(super) server: TestServer,
    pub(super) api: Arc<Api>,
    pub(super) cookies: std::cell::RefCell<Vec<(String, String)>>,
    pub(super) login: Option<String>,
    pub(super) prefix: &'static str,
}

pub(super) struct Reply {
    pub(super) status: u16,
    pub(super) location: Option<String>,
    pub(super) policy: Option<String>,
    pub(super) text: String,
}

impl Browser {
    pub(super) fn new() -> Self {
        Self::with(&WebOptions::default(), "")
    }

    pub(super) fn with(options: &WebOptions, prefix: &'static str) -> Self {
        Self::of(api(CONFIG), options, prefix)
    }

    pub(super) fn of(api: Arc<Api>, options: &WebOptions, prefix: &'static str) -> Self {
        let server = TestServer::new(&api, options);
        Browser { server, api, cookies: std::cell::RefCell::default(), login: None, prefix }
    }

    pub(super) async fn send(&self, request: Request<Full<Bytes>>) -> Reply {
        let asked = format!("{} {}", request.method(), request.uri());
        let answer = self.server.answer(request).await;

        for cookie in answer.headers().get_all(header::SET_COOKIE) {
            let pair = cookie.to_str().unwrap().split(';').next().unwrap().split_once('=').unwrap();
            self.cookies.borrow_mut().retain(|(name, _)| name != pair.0);
            self.cookies.borrow_mut().push((pair.0.to_owned(), pair.1.to_owned()));
        }

        let of = |name: header::HeaderName| answer.headers().get(name).map(|value| value.to_str().unwrap().to_owned());
        let location = of(header::LOCATION);
        let policy = of(header::CONTENT_SECURITY_POLICY);
        let (status, text) = text(answer).await;
        record(&format!("\n==== {asked} {status}\n{text}"));
        Reply { status, location, policy, text }
    }

    pub(super) fn request(&self, method: &str, path: &str) -> http::request::Builder {
        let cookies: Vec<String> =
            self.cookies.borrow().iter().map(|(name, value)| format!("{name}={value}")).collect();
        let mut builder =
            Request::builder().method(method).uri(format!("{}{path}", self.prefix)).header("host", "am.example");

        if !cookies.is_empty() {
            builder = builder.header("cookie", cookies.join("; "));
        }
        if let Some(login) = &self.login {
            builder =
                builder.header("authorization", format!("Basic {}", BASE64_STANDARD.encode(format!("{login}:secret"))));
        }
        builder
    }

    pub(super) async fn get(&self, path: &str) -> Reply {
        self.send(self.request("GET", path).body(Full::default()).unwrap()).await
    }

    pub(super) async fn page(&self, path: &str) -> String {
        let reply = self.get(path).await;
        assert_eq!(reply.status, 200, "{path}: {}", reply.text);
        reply.text
    }

    pub(super) async fn post(&self, path: &str, fields: &[(String, String)]) -> Reply {
        self.post_from(path, fields, "https://am.example").await
    }

    /// Posts a form. `path` is its action, or the path of the page that has the form.
    pub(super) async fn post_from(&self, path: &str, fields: &[(String, String)], origin: &str) -> Reply {
        let body: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", escaped(value))).collect();
        let request = self.request("POST", &form_action(path)).header("origin", origin);
        self.send(request.body(Full::from(body.join("&"))).unwrap()).await
    }

    pub(super) async fn post_alerts(&self, json: &str) {
        let request = self.request("POST", "/api/v2/alerts").header("content-type", "application/json");
        let reply = self.send(request.body(Full::from(json.to_owned())).unwrap()).await;
        assert_eq!(reply.status, 200, "{}", reply.text);
    }

    pub(super) async fn post_labels(&self, all: &[&[(&str, &str)]]) {
        let alerts: Vec<serde_json::Value> = all
            .iter()
            .map(|labels| {
                let labels: serde_json::Map<String, serde_json::Value> =
                    labels.iter().map(|(n, v)| ((*n).to_owned(), (*v).into())).collect();
                serde_json::json!({"labels": labels, "annotations": {"summary": "something is wrong"}})
            })
            .collect();
        self.post_alerts(&serde_json::to_string(&alerts).unwrap()).await;
    }

    pub(super) fn silences(&self, state: State) -> Vec<String> {
        let all = self.api.silences.query(&crate::state::silence::Query::default());
        let of = all.iter().filter(|(_, known)| *known == state);
        of.map(|(silence, _)| silence.matchers().unwrap().iter().map(ToString::to_string).collect::<Vec<_>>().join(","))
            .collect()
    }
}

/// Appends `answer` to the test's file in the directory `CARILLON_RECORD`, if that is set, so that the pages of two
/// builds can be compared.
fn record(answer: &str) {
    let Some(directory) = std::env::var_os("CARILLON_RECORD") else { return };
    std::fs::create_dir_all(&directory).unwrap();

    let test = std::thread::current().name().unwrap_or_default().replace("::", "-");
    let path = std::path::Path::new(&directory).join(test);
    let mut file = std::fs::File::options().create(true).append(true).open(path).unwrap();
    std::io::Write::write_all(&mut file, answer.as_bytes()).unwrap();
}

/// Posts `count` alerts with the `alertname` `name`.
pub(super) async fn post_many(api: &Arc<Api>, name: &str, count: usize) {
    let alerts: Vec<serde_json::Value> =
        (0..count).map(|n| serde_json::json!({"labels": {"alertname": name, "n": n.to_string()}})).collect();
    let request = crate::web::api::testing::request("POST", "/alerts", &serde_json::to_string(&alerts).unwrap());
    let (status, body) = text(api.handle("/alerts", "/alerts", request).await).await;
    assert_eq!(status, 200, "{body}");
}

pub(super) fn noon() -> Time {
    "2026-11-22T12:00:00Z".parse().unwrap()
}

/// Returns a decision about one firing alert. It was first made `first` minutes before [`noon`], and last made `last`
/// minutes before it.
pub(super) fn decision(outcome: Outcome, first: i64, last: i64) -> Decision {
    let labels = Labels::from_pairs([("alertname", "A")]);
    let alert = Alert {
        fingerprint: labels.fingerprint(),
        labels: Some(labels.clone()),
        status: Status::Firing,
        starts_at: None,
        ends_at: None,
        notified: matches!(outcome, Outcome::Notified | Outcome::Failed),
        muted: (outcome == Outcome::Muted).then(|| Arc::new(Muted::Silences(Vec::new()))),
    };

    let group = Arc::new(Group { key: "{}".into(), labels, route: "{}".into() });
    let at = noon() - chrono::TimeDelta::minutes(first);
    let last = noon() - chrono::TimeDelta::minutes(last);
    Decision { at, last, alerts: vec![alert], ..Decision::new(outcome, Why::FirstNotification, "pager".into(), group) }
}

pub(super) fn unescaped(text: &str) -> String {
    text.replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&quot;", "\"")
        .replace("&#34;", "\"")
        .replace("&#39;", "'")
        .replace("&#38;", "&")
        .replace("&#60;", "<")
        .replace("&#62;", ">")
        .replace("&amp;", "&")
}

pub(super) fn attribute(tag: &str, name: &str) -> Option<String> {
    let from = tag.find(&format!(" {name}=\""))? + name.len() + 3;
    Some(unescaped(tag[from..].split('"').next().unwrap()))
}

/// Returns the `href` of every link in `page`.
pub(super) fn links(page: &str) -> Vec<String> {
    page.split("<a ")
        .skip(1)
        .filter_map(|rest| attribute(&format!(" {}", rest.split('>').next().unwrap()), "href"))
        .collect()
}

/// Returns the action and the fields of the form whose opening tag contains `mark`, as a browser would submit them.
pub(super) fn fields(page: &str, mark: &str) -> (String, Vec<(String, String)>) {
    let form = page
        .split("<form")
        .skip(1)
        .find(|form| form.split('>').next().unwrap().contains(mark))
        .unwrap_or_else(|| panic!("no form with {mark} in {page}"));
    let form = form.split("</form>").next().unwrap();
    let form = form
        .split("<noscript>")
        .enumerate()
        .map(|(n, part)| if n == 0 { part } else { part.split("</noscript>").nth(1).unwrap_or("") })
        .collect::<String>();
    let action = attribute(form.split('>').next().unwrap(), "action").unwrap();

    let mut fields = Vec::new();
    for (at, _) in form.match_indices('<') {
        let part = &form[at + 1..];
        let tag = format!(" {}", part.split('>').next().unwrap());
        let Some(name) = attribute(&tag, "name") else { continue };
        let is = |what: &str| tag.starts_with(&format!(" {what} "));
        let value = || attribute(&tag, "value").unwrap_or_default();

        if is("input") && matches!(attribute(&tag, "type").as_deref(), Some("checkbox" | "radio")) {
            if tag.contains(" checked") {
                fields.push((name, value()));
            }
        } else if is("input") || is("button") {
            fields.push((name, value()));
        } else if is("textarea") {
            fields.push((name, unescaped(part.split_once('>').unwrap().1.split('<').next().unwrap())));
        } else if is("select") {
            let options = part.split("</select>").next().unwrap();
            let chosen =
                options.split("<option").skip(1).find(|option| option.split('>').next().unwrap().contains(" selected"));
            let chosen = chosen.or_else(|| options.split("<option").nth(1)).unwrap();
            fields.push((name, unescaped(chosen.split_once('>').unwrap().1.split('<').next().unwrap())));
        }
    }
    (action, fields)
}

pub(super) fn set(fields: &mut Vec<(String, String)>, name: &str, value: &str) {
    fields.retain(|(known, _)| known != name);
    fields.push((name.to_owned(), value.to_owned()));
}

/// Returns `page` without the values of its form fields, which legitimately contain the user's original text.
pub(super) fn without_values(page: &str) -> String {
    let without = |text: &str, attribute: &str| -> String {
        let rest = |(n, part): (usize, &'_ str)| {
            if n == 0 { part.to_owned() } else { part.split_once('"').unwrap().1.to_owned() }
        };
        text.split(attribute).enumerate().map(rest).collect()
    };
    let out = without(&without(page, " value=\""), " data-filter=\"");
    out.split("<textarea")
        .enumerate()
        .map(|(n, part)| if n == 0 { part } else { part.split_once("</textarea>").unwrap().1 })
        .collect()
}

/// Resolves the URL `relative` against the path `page`, and returns its path and query.
pub(super) fn resolved(page: &str, relative: &str) -> String {
    let base = url::Url::parse(&format!("http://x{page}")).unwrap();
    let url = base.join(relative).unwrap();
    url[url::Position::BeforePath..url::Position::AfterQuery].to_owned()
}

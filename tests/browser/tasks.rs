//! The tasks of a user, step by step.

use std::time::Duration;

use serde_json::{Value, json};

use crate::{
    driver::{Window, checker},
    support::{Server, wait_for},
};

/// A value with HTML injection and a direction override.
pub const EVIL: &str = "\"><script>alert(document.domain)</script><img src=x onerror=alert(2)>\u{202e}txt.exe";

pub const ENTER: &str = "\u{e007}";
pub const DOWN: &str = "\u{e015}";
pub const BACKSPACE: &str = "\u{e003}";

/// A user with a browser window.
pub struct User<'w> {
    pub window: &'w Window<'w>,
    pub base: String,
}

/// Every page, with something on it.
pub fn pages(server: &Server) -> Vec<(&'static str, String)> {
    let alerts = server.get("/api/v2/alerts");
    let of = |name: &str| {
        let found = alerts.as_array().unwrap().iter().find(|alert| alert["labels"]["alertname"] == name).unwrap();
        found["fingerprint"].as_str().unwrap().to_owned()
    };
    let make = |name: &str, comment: &str| {
        let silence = json!({"matchers": [{"name": "alertname", "value": name, "isRegex": false}], "createdBy": "jonas", "comment": comment,
            "startsAt": "2024-01-01T00:00:00Z", "endsAt": "2090-01-01T00:00:00Z"});
        let (status, body) = server.post("/api/v2/silences", &silence).unwrap();
        assert_eq!(status, 200, "{body}");
        serde_json::from_str::<Value>(&body).unwrap()["silenceID"].as_str().unwrap().to_owned()
    };
    let silence = make("Alert03", "swap PSU, https://tracker.example.net/INFRA-4471");
    make("NoSuch", EVIL);
    make("Alert04", "ACK! disk ordered");
    make("Backup", "EVERY! tuesday 02:00-04:00 Europe/Berlin patch night");
    vec![
        ("alerts", "/alerts".to_owned()),
        ("alerts-flat", "/alerts?view=flat".to_owned()),
        ("alerts-custom", "/alerts?view=custom&group=team".to_owned()),
        ("alerts-nothing", "/alerts?filter=team%3D%22wbe%22".to_owned()),
        ("alerts-mistake", "/alerts?filter=team%3D~%22(%22".to_owned()),
        ("alerts-silenced", "/alerts?state=silenced&state=inhibited".to_owned()),
        ("report", "/report".to_owned()),
        ("timeline", "/timeline".to_owned()),
        ("silences", "/silences".to_owned()),
        ("silences-none", "/silences?state=pending".to_owned()),
        ("silence", format!("/silences/{silence}?done=created&id={silence}")),
        ("silence-new", format!("/silences/new?from={}", of("HostDown"))),
        ("silence-each", format!("/silences/new?pick={}&pick={}", of("HostDown"), of(EVIL))),
        ("silence-name", format!("/silences/new?from={}&scope=name", of("HostDown"))),
        ("silence-evil", format!("/silences/new?from={}", of(EVIL))),
        ("silence-edit", format!("/silences/{silence}/edit")),
        ("silence-expire", format!("/silences/{silence}/expire")),
        ("why", "/why?from=2024-01-01T00:00".to_owned()),
        ("why-notified", format!("/why/{}", of("PostgresDown"))),
        ("why-suppressed", format!("/why/{}", of("InstanceUnreachable"))),
        ("why-failing", format!("/why/{}", of("QueueNotDraining"))),
        ("why-evil", format!("/why/{}", of(EVIL))),
        ("cluster", "/cluster".to_owned()),
        ("routes", "/routes?labels=team%3Dpayments+severity%3Dcritical".to_owned()),
        ("status", "/status".to_owned()),
        ("help", "/help".to_owned()),
        ("missing", "/silences/none".to_owned()),
    ]
}

impl User<'_> {
    pub fn go(&self, path: &str) {
        self.window.go(&format!("{}{path}", self.base));
    }

    pub fn number(&self, css: &str) -> usize {
        self.window.all(css).len()
    }

    pub fn wait_for_url(&self, part: &str) {
        wait_for(&format!("the address has {part}"), std::time::Duration::from_secs(15), || {
            self.window.url().contains(part).then_some(())
        });
    }

    pub fn is_phone(&self) -> bool {
        self.window.device.is_phone()
    }

    pub fn reads_and_filters(&self) {
        let w = self.window;
        self.go("/");
        w.see_text("h1", "firing");
        // Worst first, in the user's zone.
        let first = w.see(".g h2");
        assert!(["PostgresDown", "HostDown"].iter().any(|name| w.text(&first).contains(name)), "{}", w.text(&first));
        wait_for("the page knows the user's zone", std::time::Duration::from_secs(15), || {
            w.source().contains("Europe/Berlin").then_some(())
        });
        w.screenshot("alerts");
        // A row is opened in place: annotations, labels, source.
        let row = w.see_text(".a summary", "hv-1407");
        w.click(&row);
        w.see_text(".a-body", "not a web link, shown as text");
        assert!(w.all(".a-body a[href^='javascript']").is_empty() && w.all(".a-body a[href^='data']").is_empty());
        w.screenshot("alerts-open");
        // A closed group brings its rows when it is opened.
        let closed = w.all("details[data-fragment] > summary");
        w.click(&closed[0]);
        w.see("#suppressed ~ .gs .a, .g details[open]:not([data-fragment]) .a");
        // Suppressed groups name their state.
        w.see_text("#suppressed + .gs .meta", "inhibited");
        w.see_text("#suppressed + .gs .meta", "muted by time");
        // Typing suggests labels, and Backspace turns a chip back into text.
        w.type_into("#q", "team=\"w");
        w.see_text("#sugg li", "team=\"web\"");
        w.screenshot("suggestions");
        w.type_into("#q", DOWN);
        w.type_into("#q", ENTER);
        self.wait_for_url("filter=team");
        w.see_text("h1", "20 firing");
        let label = w.see_text(".g h2 ", "Alert");
        assert!(w.text(&label).contains("Alert"));
        w.type_into("#q", "host-3.");
        w.type_into("#q", ENTER);
        w.see_text("h1", "1 firing");
        w.type_into("#q", BACKSPACE);
        wait_for("the chip is text again", std::time::Duration::from_secs(15), || {
            let field = w.all("#q");
            field.first().filter(|field| w.value(field) == "host-3.").map(|_| ())
        });
        w.back();
        w.see_text("h1", "1 firing");
        // An invalid matcher is reported before it is submitted.
        self.go("/alerts");
        w.type_into("#q", "instance=~\"db-[3\"");
        w.see_text("#qerr", "Pattern not finished: a ] is missing");
        w.type_into("#q", ENTER);
        assert!(!w.url().contains("filter"), "{}", w.url());
        w.screenshot("matcher-mistake");
        // The table.
        self.go("/alerts");
        w.open_options();
        let flat = w.see_text(".seg a", "Flat");
        w.click(&flat);
        w.see(".flat tbody tr");
        assert_eq!(self.number(".flat tbody tr"), 50);
        w.screenshot("flat");
        w.click_on("a[rel=next]");
        self.wait_for_url("after=");
        w.see(".flat tbody tr");
    }

    pub fn follows_old_bookmarks(&self) {
        let w = self.window;
        for (old, new, seen) in [
            (
                "/#/alerts?silenced=false&inhibited=false&muted=false&active=true&filter=%7Bteam%3D%22web%22%2C%20severity%3D~%22w.*%22%7D",
                "/alerts?filter=team",
                "20 firing",
            ),
            ("/#/alerts?receiver=oncall-db", "receiver=oncall-db", "1 firing"),
            ("/#/silences", "/silences", "Silences"),
            (
                "/#/silences/new?filter=%7Balertname%3D%22HostDown%22%7D&comment=maintenance",
                "/silences/new?filter=alertname",
                "New silence",
            ),
            ("/#/silences/new?filter=%7B%22k8s.pod%22%3D%22a%22%7D", "filter=%22k8s.pod%22", "New silence"),
            ("/#/status", "/status", "Status"),
            ("/#/settings", "/status", "Status"),
        ] {
            w.go("about:blank");
            self.go(old);
            self.wait_for_url(new);
            w.see_text("h1", seen);
        }
    }

    pub fn sees_the_comment_and_widens_a_silence(&self) {
        let w = self.window;
        self.go("/alerts?filter=alertname%3D%22HostDown%22");
        w.click_on(".a summary");
        w.click(&w.see_text(".a-body .btn", "Silence"));
        w.see_text("#pn", "Silences 1 alert now");
        let comment_is_focused_and_uncovered = || {
            let script = "const el = document.activeElement, r = el.getBoundingClientRect();
                return el.id === 'cm' && [r.top + 4, r.bottom - 4].every(y => document.elementFromPoint(r.left + 20, y) === el)";
            (w.run(script, &[]) == true).then_some(())
        };
        wait_for("the cursor starts in the comment", Duration::from_secs(10), comment_is_focused_and_uncovered);
        w.click_on(".sendbar .btn.go");
        wait_for("the missing comment is shown", Duration::from_secs(10), comment_is_focused_and_uncovered);
        w.type_into("#cm", "kept");
        w.click(&w.see_text(".scopes a", "Everything named HostDown (2 alerts)"));
        w.see_text("#pn", "Silences 2 alerts now");
        assert_eq!(w.value(&w.see("#cm")), "kept");
    }

    pub fn silences_what_is_chosen(&self) {
        let w = self.window;
        self.go("/alerts?filter=alertname%3D%22HostDown%22");
        w.see_text("h1", "2 firing");
        if self.is_phone() {
            // There are no ticks on a phone: one alert at a time.
            let row = w.see_text(".a summary", "hv-1407");
            w.click(&row);
            let silence = w.see_text(".a-body .btn", "Silence");
            w.click(&silence);
            w.see_text("#pn", "Silences 1 alert now");
        } else {
            for tick in w.all(".a .pick input") {
                w.click(&tick);
            }
            w.see_text("#nsel", "2 selected");
            w.screenshot("selected");
            let silence = w.see_text(".selbar .btn", "Silence them");
            w.click(&silence);
            w.see_text("#pn", "Silences 2 alerts now");
        }
        w.see_text("h1", "New silence");
        // The preview follows each key.
        let lines = w.all("#rows .mrow").len();
        assert!(lines >= 3, "{lines}");
        for tick in w.all(".mrow input[name=on]").into_iter().skip(1) {
            let checked = w.run("return arguments[0].checked", &[tick.argument()]);
            if checked == true {
                w.click(&tick);
            }
        }
        w.see_text("#pn", "Silences 2 alerts now");
        w.click_on(".mrow summary");
        w.clear(".mrow [name=v]");
        w.type_into(".mrow [name=v]", "NoSuchAlert");
        w.see_text("#pn", "Silences nothing now");
        w.clear(".mrow [name=v]");
        w.type_into(".mrow [name=v]", "HostDown");
        w.see_text("#pn", "Silences 2 alerts now");
        w.clear("#cm");
        w.type_into("#cm", "swap PSU, https://tracker.example.net/INFRA-4471");
        w.clear("#au");
        w.type_into("#au", "mira");
        w.screenshot("editor");
        w.click_on(".sendbar .btn.go");
        w.see_text(".note.d", "Silence created; silences 2 alerts");
        w.screenshot("silence-made");
        self.go("/alerts");
        w.see_text("#suppressed + .gs .meta", "2 silenced");
        w.see_text("#suppressed + .gs .delivery", "swap PSU");
    }

    pub fn silences_a_group_in_two_clicks(&self) {
        let w = self.window;
        self.go("/alerts?filter=alertname%3D%22PostgresDown%22");
        if self.is_phone() {
            w.click_on(".one summary");
        } else {
            w.point_at(".one > .g-acts");
        }
        w.click(&w.see_text(".one .btn", "Silence"));
        w.see_text("#pn", "Silences 1 alert now");
        // The last author is filled in. The last comment is only offered.
        let author = w.see("#au");
        assert_eq!(w.value(&author), "mira");
        assert_eq!(w.value(&w.see("#cm")), "");
        w.click(&w.see_text("#last-comment", "swap PSU"));
        w.click_on(".sendbar .btn.go");
        w.see_text(".note.d", "Silence created; silences 1 alert");
        let undo = w.see_text(".note.d button", "Undo");
        w.click(&undo);
        w.see_text(".note.d", "Silence ended");
    }

    pub fn silences_by_filter(&self, filter: &str, comment: &str) {
        let w = self.window;
        self.go("/alerts");
        w.type_into("#q", filter);
        w.type_into("#q", ENTER);
        w.click_on("a.these");
        w.see_text("h1", "New silence");
        w.clear("#cm");
        w.type_into("#cm", comment);
        w.clear("#au");
        w.type_into("#au", "mira");
        let hour = w.see_text(".durs label", "8 h");
        w.click(&hour);
        w.click_on(".sendbar .btn.go");
        w.see_text(".note.d", "Silence created");
    }

    pub fn edits_extends_and_expires(&self) {
        let w = self.window;
        self.go("/silences");
        w.see_text(".sil", "swap PSU");
        w.see_text(".cm a", "tracker.example.net");
        w.screenshot("silences");
        let extend = w.see_text(".sil .btn", "Extend");
        w.click(&extend);
        w.see_text(".note.d", "Silence extended");
        w.click(&w.see_text(".sil .btn", "Edit"));
        w.see_text("h1", "Edit silence");
        w.see_text("#endsay", "in 4 h");
        w.click_on(".sendbar .btn.go");
        w.see_text(".note.d", "Silence changed");
        // Silencing everything needs a confirmation.
        self.go("/silences/new?filter=alertname%3D~%22.%2B%22&comment=x");
        w.see_text("#preview", "This matches every alert");
        w.clear("#au");
        w.type_into("#au", "mira");
        w.click_on(".sendbar .btn.go");
        w.see_text("#errors", "This silences everything");
        w.screenshot("editor-everything");
        // One that ends in the past is refused.
        self.go("/silences/new?filter=alertname%3DHostDown&comment=x");
        w.run("const e = document.querySelector('#ea'); e.value = '2020-01-01T00:00'; e.dispatchEvent(new Event('input', {bubbles: true}))", &[]);
        w.see_text("#endsay", "Ends in the past");
        // The confirmation names the alerts that become active.
        self.go("/silences");
        let expire = w.see_text(".sil .btn", "End silence");
        w.click(&expire);
        w.see_text("main", "2 alerts become active, 2 of them critical. If nothing else changes, ops");
        w.screenshot("expire");
        let sure = w.see_text("button.stop", "End silence");
        w.click(&sure);
        w.see_text(".note.d", "Silence ended");
        let undo = w.see_text(".note.d button", "Undo");
        w.click(&undo);
        w.see_text(".note.d", "Silence created; silences 2 alerts");
        // Recreate from the list of expired ones.
        self.go("/silences?state=expired");
        let again = w.see_text(".sil .btn", "Recreate");
        w.click(&again);
        w.see_text("h1", "Silence again");
    }

    pub fn expires_several(&self) {
        let w = self.window;
        for name in ["Alert01", "Alert02"] {
            self.silences_by_filter(&format!("alertname=\"{name}\""), "many");
        }
        self.go("/silences?filter=many");
        w.see_text(".sil", "many");
        if self.is_phone() {
            return;
        }
        let ticks = w.all(".sil .pick input");
        assert_eq!(ticks.len(), 2);
        ticks.iter().for_each(|tick| w.click(tick));
        let button = w.see_text(".selbar .btn", "End them");
        w.click(&button);
        w.see_text("h1", "End 2 silences?");
        let sure = w.see_text("button.stop", "End silence");
        w.click(&sure);
        w.see_text(".note.d", "2 silences ended.");
        let undo = w.see_text(".note.d button", "Undo");
        w.click(&undo);
        w.see_text(".note.d", "2 silences made again");
        self.go("/silences?filter=many");
        assert_eq!(self.number(".sil"), 2);
    }

    pub fn asks_why(&self) {
        let w = self.window;
        self.go("/alerts?filter=alertname%3D%22PostgresDown%22");
        w.click_on(".one summary");
        let why = w.see_text(".a-body .btn", "Why");
        w.click(&why);
        w.see_text(".verdict h2", "Notified at");
        w.see_text(".steps", "oncall-db");
        w.see_text(".ev", "Delivered to");
        w.screenshot("why-notified");
        let copy = w.see_text("[data-copy]", "Copy as text");
        w.click(&copy);
        w.see_text("[data-copy]", "Copied");
        self.go("/alerts?filter=alertname%3D%22QueueNotDraining%22");
        w.click_on(".a summary, .g summary");
        let why = self.window.all("a[href*='why/']");
        let href = w.run("return arguments[0].href", &[why[0].argument()]);
        w.go(href.as_str().unwrap());
        w.see_text(".verdict h2", "Not delivered to broken");
        w.screenshot("why-failing");
        w.see_text(".verdict .btn.go", "Show the receiver");
        self.go("/why");
        w.see_text(".finding", "notified");
        w.type_into("#q", "InstanceUnreachable");
        w.type_into("#q", ENTER);
        w.see_text(".chip", "InstanceUnreachable");
        w.click(&w.see_text(".finding summary", "InstanceUnreachable"));
        w.click_on(".finding[open] .btn");
        w.see_text(".verdict h2", "inhibited by");
        w.see_text(".steps .stop", "HostDown");
        w.screenshot("why-suppressed");
    }

    pub fn looks_at_routes(&self) {
        let w = self.window;
        self.go("/routes");
        w.type_into("#labels", "team=payments severity=critical");
        w.type_into("#labels", ENTER);
        w.see_text(".rt.on .hit", "notifies oncall-db");
        w.see_text(".rt", "active only");
        w.see_text(".week", "mutes 1 route");
        w.screenshot("routes");
        w.run("document.querySelector('#intervals').scrollIntoView()", &[]);
        w.screenshot("routes-intervals");
    }

    pub fn looks_at_cluster_and_status(&self) {
        let w = self.window;
        self.go("/cluster");
        w.see_text("h1", "One node, clustering is off.");
        w.screenshot("cluster-alone");
        self.go("/status");
        w.see_text(".tbl-cards", "failing");
        w.see_text("dl", "Carillon");
        w.see_text(".cfg", "group_wait: 1s");
        assert!(w.source().contains("&lt;secret&gt;"));
        w.screenshot("status");
    }

    pub fn works_with_keys_alone(&self) {
        let w = self.window;
        self.go("/alerts?filter=alertname%3D%22Alert05%22");
        w.see_text("h1", "firing");
        w.press("jj");
        w.press("x");
        w.see_text("#nsel", "1 selected");
        w.press("s");
        w.see_text("#pn", "Silences 1 alert now");
        self.go("/alerts");
        w.press("gs");
        w.see_text("h1", "Silences");
        w.press("gt");
        w.see_text("h1", "Status");
        w.press("?");
        w.see_text("h1", "Keyboard");
        self.go("/alerts");
        w.press("/");
        w.press("disk");
        wait_for("the field has the text", std::time::Duration::from_secs(5), || {
            (w.value(&w.see("#q")) == "disk").then_some(())
        });
    }

    pub fn reads_silences_and_expires_without_script(&self) {
        let w = self.window;
        self.go("/alerts");
        w.see_text("h1", "firing");
        w.screenshot("alerts");
        w.type_into("#q", "alertname=\"HostDown\"");
        w.click_on(".opts button");
        w.see_text("h1", "2 firing");
        // Rows open without a script.
        let row = w.see_text(".a summary", "hv-1407");
        w.click(&row);
        w.see_text(".a-body", "Labels, click to filter");
        // What is ticked is silenced.
        w.click_on(".a .pick input");
        w.click_on("#alert-list .page .btn");
        w.see_text("h1", "New silence");
        w.see_text("#pn", "Silences 1 alert now");
        let instance = w.see("input[name=on][value='2']");
        w.click(&instance);
        w.type_into("#cm", "by hand");
        w.type_into("#au", "kofi");
        let preview = w.see_text(".sendbar .btn", "Preview");
        w.click(&preview);
        w.see_text("#pn", "alert");
        let comment = w.see("#cm");
        assert_eq!(w.value(&comment), "by hand");
        w.screenshot("editor");
        w.click_on(".sendbar .btn.go");
        w.see_text(".note.d", "Silence created");
        self.go("/silences");
        w.click(&w.see_text(".sil .btn", "Extend 2 h"));
        w.see_text(".note.d", "Silence extended");
        let expire = w.see_text(".sil .btn", "End silence");
        w.click(&expire);
        let sure = w.see_text("button.stop", "End silence");
        w.click(&sure);
        w.see_text(".note.d", "Silence ended");
        self.go("/routes?labels=team%3Dpayments");
        w.see_text(".rt.on .hit", "notifies oncall-db");
        self.go("/why");
        w.see_text("h1", "Why");
    }

    pub fn sees_all_nodes(&self, count: usize) {
        let w = self.window;
        self.go("/cluster");
        w.see_text("h1", &format!("{count} of {count} nodes are alive."));
        assert_eq!(self.number(".node"), count);
        w.see_text(".node", "first in the order");
        // The page does not update itself, and just after the start nothing is measured yet.
        wait_for("the nodes answer each other", Duration::from_secs(20), || {
            self.go("/cluster");
            let texts = |css: &str| w.all(css).iter().map(|cell| w.text(cell)).collect::<Vec<_>>();
            // Each node reports UDP and TCP for each peer.
            let reach = texts(".matrix td .tag");
            let is_square = self.number(".matrix tbody tr") == count && self.number(".matrix td") == count * count;
            (is_square
                && texts(".matrix td.self").len() == count
                && reach.len() == 2 * count * (count - 1)
                && reach.iter().all(|text| text.ends_with(" ms")))
            .then_some(())
        });
        w.see_text(".card", "Every node reaches every other, by UDP and by TCP.");
        w.see_text(".order", "n0");
        w.screenshot("cluster-three");
    }

    pub fn asks_why_on_three_nodes(&self) {
        let w = self.window;
        self.go("/why?filter=alertname%3D%22PostgresDown%22");
        w.see_text(".chip", "PostgresDown");
        w.click(&w.see_text(".finding summary", "PostgresDown"));
        w.click_on(".finding[open] .btn");
        w.see_text(".verdict h2", "Notified at");
        w.see_text(".ev", "Delivered to");
        w.see_text(".steps", "The order is");
        w.screenshot("why-three");
    }

    pub fn sees_one_missing(&self) {
        let w = self.window;
        self.go("/cluster");
        w.see_text("h1", "2 of 3 nodes are alive.");
        w.see_text(".node.bad", "unreachable");
        // Two rows with a report, and one without.
        assert_eq!(self.number(".matrix tbody tr"), 3);
        w.see_text(".matrix .mute", "no answer: it is unreachable");
        w.screenshot("cluster-one-missing");
        assert_eq!(checker().map_or(Vec::new(), |checker| w.violations(checker)), Vec::<String>::new());
        if self.is_phone() {
            w.set_width(320);
        }
        assert_eq!(w.overflow(), 0);
        self.go("/alerts");
        w.see_text(".health.bad", "2 of 3 nodes");
    }
}

//! Seeded clicks on groups that are closed, folded or filtered, while alerts join and a second person works.

use std::collections::{BTreeMap, BTreeSet};

use carillon::base::random::Random;
use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{
    DESKTOP,
    changing::{config, many, strings},
    driver::{Driver, Window},
    support::{Server, dir_with, hook::Hook},
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Shape {
    Open,
    Folded,
    ClosedByReader,
    StartsClosed,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Other {
    Nothing,
    OwnAcknowledgement,
    /// While the page is open.
    ColleagueAcknowledges,
    ColleagueSilences,
}

const SHAPES: [Shape; 4] = [Shape::Open, Shape::Folded, Shape::ClosedByReader, Shape::StartsClosed];
const OTHERS: [Other; 4] =
    [Other::Nothing, Other::OwnAcknowledgement, Other::ColleagueAcknowledges, Other::ColleagueSilences];
const FILTERS: [&str; 4] = ["", "&filter=pod!%3D1", "&receiver=team-chat&view=routes", "&receiver=pager"];

#[derive(Debug)]
struct Case {
    namespace: String,
    shape: Shape,
    other: Other,
    filter: &'static str,
    is_joined: bool,
    /// The click is on the second button of the group.
    is_second: bool,
}

pub fn silence(server: &Server, namespace: &str, names: &str, author: &str, comment: &str) {
    let matchers = [("namespace", namespace), ("alertname", names)]
        .map(|(name, value)| json!({"name": name, "value": value, "isRegex": true}));
    let silence = json!({"matchers": matchers, "createdBy": author, "comment": comment,
        "startsAt": Utc::now().to_rfc3339(), "endsAt": (Utc::now() + TimeDelta::hours(1)).to_rfc3339()});
    assert_eq!(server.post("/api/v2/silences", &silence).unwrap().0, 200);
}

#[test]
fn one_click_changes_only_rows_in_sight_and_nothing_of_a_colleague() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/help", server.address));
    window.run("document.cookie = 'carillon_author=on-call'", &[]);
    server.post_alerts(&many("Noise", "noise", "info", 50));

    // Each 16 seeds have every pair of a shape and of what else happens.
    for seed in 0..64 {
        let case = Case::of(seed);
        println!("{case:?}");
        case.prepare(&server, &window);
        case.click(&server, &window);
    }
}

impl Case {
    fn of(seed: u64) -> Self {
        let random = Random::seeded(seed);
        let shape = SHAPES[seed as usize % 4];
        let other = OTHERS[seed as usize / 4 % 4];
        // The pager has too few alerts for a fold or a long list.
        let filters = if matches!(shape, Shape::Folded | Shape::StartsClosed) { 3 } else { 4 };

        Case {
            namespace: format!("n{seed}"),
            shape,
            other,
            filter: FILTERS[(random.next_u64() % filters) as usize],
            is_joined: random.next_u64().is_multiple_of(2) || shape == Shape::StartsClosed,
            is_second: random.next_u64().is_multiple_of(2) && is_colleague(other),
        }
    }

    fn prepare(&self, server: &Server, window: &Window<'_>) {
        let namespace = &self.namespace;
        server.post_alerts(&many("Disk", namespace, "critical", 3));
        server.post_alerts(&many("Lag", namespace, "warning", if self.shape == Shape::Folded { 7 } else { 2 }));
        if self.other == Other::OwnAcknowledgement {
            silence(server, namespace, ".+", "on-call", "ACK!");
        }

        let noise = if self.shape == Shape::StartsClosed { "|noise" } else { "" };
        window.go(&format!("http://{}/alerts?filter=namespace%3D~{namespace}{noise}{}", server.address, self.filter));
        if self.shape == Shape::ClosedByReader {
            window.click_on(".g h2");
        }
        window.see(match self.shape {
            Shape::Open => ".g > [open]",
            Shape::Folded => ".rest:not([open])",
            Shape::ClosedByReader | Shape::StartsClosed => ".g:first-child > details:not([open])",
        });

        if self.is_joined {
            let count = window.run("return parseInt(document.querySelector('h1').textContent)", &[]);
            server.post_alerts(&many("Joined", namespace, "critical", 1));
            window.see_text("h1", &format!("{} firing", count.as_u64().unwrap() + 1));
        }
        if is_colleague(self.other) {
            let comment = if self.other == Other::ColleagueSilences { "swap" } else { "ACK!" };
            silence(server, namespace, ".+", "colleague", comment);
            window.see_text(".g .meta", "colleague");
        }
    }

    fn click(&self, server: &Server, window: &Window<'_>) {
        let script = "return [...document.querySelectorAll('.a')].filter(row => row.checkVisibility()).map(row => row.dataset.a)";
        let in_sight = strings(&window.run(script, &[]));
        let before = self.ends(server);
        let changed = || -> BTreeSet<String> {
            self.ends(server).into_iter().filter(|(id, ends)| before[id] != *ends).map(|(id, _)| id).collect()
        };

        let place = if self.is_second { "last" } else { "first" };
        window.click_on(&format!(".g-acts .actions .btn:{place}-child"));
        window.see("#done, .lead h1");

        let sees_all_that_changes = match self.other {
            Other::Nothing => self.shape == Shape::Open,
            Other::OwnAcknowledgement => in_sight.len() == before.len(),
            Other::ColleagueAcknowledges | Other::ColleagueSilences => false,
        };
        if sees_all_that_changes {
            assert_eq!(changed(), in_sight);
            return;
        }
        assert_eq!(changed(), BTreeSet::new());

        // The page that asks leads to the change, and back to the list.
        let listed =
            strings(&window.run("return [...document.querySelectorAll('.ticks input')].map(box => box.value)", &[]));
        window.run("for (const box of document.querySelectorAll('[name=sure]')) box.checked = true", &[]);
        window.click_on("main :is(.btn.go, .btn.stop)");
        window.see("#done ~ #alert-list");
        assert_eq!(changed(), if listed.is_empty() { before.keys().cloned().collect() } else { listed });
    }

    /// For each alert, the ends of its silences.
    fn ends(&self, server: &Server) -> BTreeMap<String, BTreeSet<String>> {
        let end = |id: String| server.get(&format!("/api/v2/silence/{id}"))["endsAt"].to_string();
        let of = |alert: &Value| {
            let ends: BTreeSet<String> = strings(&alert["status"]["silencedBy"]).into_iter().map(end).collect();
            (alert["fingerprint"].as_str().unwrap().to_owned(), ends)
        };

        let alerts = server.get(&format!("/api/v2/alerts?filter=namespace%3D{}", self.namespace));
        alerts.as_array().unwrap().iter().map(of).collect()
    }
}

fn is_colleague(other: Other) -> bool {
    matches!(other, Other::ColleagueAcknowledges | Other::ColleagueSilences)
}

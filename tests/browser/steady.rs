//! The list stands still: one row keeps its place on the screen, whatever an update changes.

use carillon::base::random::Random;
use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{
    DESKTOP, PHONE, alert,
    changing::{config, many},
    driver::{Driver, Window},
    engines::in_each_engine,
    sight::silence,
    support::{
        Server, dir_with,
        hook::Hook,
        number_from,
        sample::{self, Sample},
    },
};

in_each_engine!(the_anchored_row_keeps_its_place_through_random_changes, a_fold_that_was_closed_stays_closed);

/// A further rule, because those of the samples inhibit few of their alerts.
const INHIBIT_RULES: &str = "inhibit_rules:
  - {source_matchers: [inhibits=all], target_matchers: ['inhibits!=all', 'alertname!~Mark|Elsewhere'], equal: [instance]}
";

/// Scrolls to a share of the page, and returns a place on one of the rows that are well within the screen.
const CHOOSE_ROW: &str = "
    const [scrolled, chosen] = arguments;
    document.activeElement.blur();
    document.querySelector('#alert-list').reset();
    scrollTo(0, scrolled * (document.documentElement.scrollHeight - innerHeight));

    const top = row => row.getBoundingClientRect().top;
    const rows = [...document.querySelectorAll('li.a, .one, tr[data-a]')]
        .filter(row => row.checkVisibility() && !row.matches('[data-gone]') && top(row) > 160 && top(row) < innerHeight - 220);
    window.row = rows[Math.floor(chosen * rows.length)];
    return row && [row.getBoundingClientRect().left + 60, top(row) + 6]";

/// Makes the chosen row the anchor in the given way, and from then on notes each update that moves it without an excuse.
const WATCH: &str = "
    const [way] = arguments, box = el => el.getBoundingClientRect(), all = css => [...document.querySelectorAll(css)];
    const barEnd = Math.max(0, ...all('.bar, .fb').map(bar => box(bar).bottom));
    const row = way === 'first' ? all('li.a, .g, tr[data-a]').find(row => row.checkVisibility() && box(row).top >= barEnd) : window.row;
    const line = () => row.querySelector('summary, .c-name a'), tick = () => row.querySelector('[type=checkbox]');
    if (way === 'focus') line().focus({preventScroll: true});
    if (way === 'tick') tick().click();

    const measure = () => ({top: box(row).top, scroll: scrollY, banners: box(document.querySelector('#failing')).height});
    let before = measure();
    window.watched = {faults: [], scrolls: 0};
    window.watcher = new MutationObserver(() => {
        const now = measure(), moved = now.top - before.top;
        const isAtEnd = moved < 0 ? scrollY < 1 : scrollY > document.documentElement.scrollHeight - innerHeight - 2;
        const isPushed = now.banners > before.banners && before.scroll <= box(document.querySelector('.top')).height;
        if (Math.abs(moved) > 2 && !isAtEnd && !isPushed) watched.faults.push(`${way}: ${JSON.stringify([before, now])}`);
        if (now.scroll !== before.scroll) watched.scrolls++;

        const seen = document.elementFromPoint(box(line()).x + box(line()).width / 2, box(line()).top + 4);
        if (way === 'focus' && !document.activeElement.contains(seen)) watched.faults.push(`the focus is under ${seen?.className}`);

        // From here on, another row may be the anchor.
        if ((Math.abs(moved) > 2 && way !== 'focus') || (way === 'tick' && !tick()?.checked)) watcher.disconnect();
        before = now;
    });
    watcher.observe(document.body, {subtree: true, childList: true, attributes: true})";

#[derive(Clone, Copy, Debug)]
enum Change {
    Post,
    Resolve,
    Inhibit,
    Silence,
    Release,
    /// A banner appears.
    FailReceivers,
}

/// `CARILLON_SEED` plays other changes. WebKit's narrowest window is wider than 390 px, but has a phone's layout.
fn the_anchored_row_keeps_its_place_through_random_changes(driver: &Driver) {
    let seed = number_from("CARILLON_SEED").unwrap_or(1);
    println!("seed {seed}");
    let random = Random::seeded(seed);
    let windows = [(DESKTOP, 1280), (PHONE, 390)].map(|(device, width)| {
        let window = driver.open(device);
        window.set_size(width, 640);
        window
    });

    let mut views = ["groups", "routes", "flat"];
    views.sort_by_cached_key(|_| random.next_u64());
    let mut scrolls = [0; 2];
    for (sample, view) in sample::ALL.iter().zip(views) {
        let site = Site::start(sample, &random);
        for window in &windows {
            window.go(&format!("http://{}/help", site.server.address));
            window.run("localStorage.carillonFold = 'open'", &[]);
            window.go(&format!("http://{}/alerts?view={view}", site.server.address));
            window.wait_until("!document.querySelector('[data-fragment]')");
        }

        let mut changes = [Change::Post, Change::Resolve, Change::Inhibit, Change::Silence, Change::FailReceivers];
        changes.sort_by_cached_key(|_| random.next_u64());
        for (step, change) in changes.into_iter().chain([Change::Release, Change::Post]).enumerate() {
            println!("{}, {view}: {change:?}", sample.name);
            windows.iter().for_each(|window| watch_a_row(window, &random));
            site.apply(change);
            site.mark(step + 1);

            for (window, scrolls) in windows.iter().zip(&mut scrolls) {
                window.wait_until(&format!(
                    "document.querySelector('#results').textContent.includes('step {}')",
                    step + 1
                ));
                let watched = window.run("watcher.disconnect(); return watched", &[]);
                assert_eq!(watched["faults"], json!([]), "{:?}", window.device);
                *scrolls += watched["scrolls"].as_u64().unwrap();
            }
        }
    }
    println!("updates that scrolled: {scrolls:?}");
    assert!(!scrolls.contains(&0), "no change would have moved an anchor");
}

fn watch_a_row(window: &Window<'_>, random: &Random) {
    let share = || (random.next_u64() % 100) as f64 / 100.0;
    let scrolled = if random.next_u64().is_multiple_of(5) { 0.0 } else { share() };
    let place: Option<[f64; 2]> =
        serde_json::from_value(window.run(CHOOSE_ROW, &[json!(scrolled), json!(share())])).unwrap();

    let ways: &[&str] = match place {
        None => &["first"],
        Some(_) if window.device.is_phone() => &["first", "focus", "tick"],
        Some(_) => &["first", "focus", "tick", "pointer"],
    };
    let way = ways[random.next_u64() as usize % ways.len()];
    window.move_mouse(place.filter(|_| way == "pointer").unwrap_or([1.0, 1.0]));
    window.run(WATCH, &[json!(way)]);
}

/// A server with the alerts of a sample.
struct Site<'r> {
    server: Server,
    hook: Hook,
    alerts: Vec<Value>,
    random: &'r Random,
    _dir: tempfile::TempDir,
}

impl<'r> Site<'r> {
    fn start(sample: &Sample, random: &'r Random) -> Self {
        let hook = Hook::start();
        let config = sample.config(&hook).replace("group_wait: 1s", "group_wait: 0s");
        let has_rules = config.contains("inhibit_rules:");
        let dir = dir_with(&if has_rules {
            config.replace("inhibit_rules:\n", INHIBIT_RULES)
        } else {
            config + INHIBIT_RULES
        });

        let server = Server::start(dir.path(), &[]);
        let site = Site { server, hook, alerts: sample.alerts().as_array().unwrap().clone(), random, _dir: dir };
        site.server.post_alerts(&json!(site.alerts));
        site.mark(0);
        site.apply(Change::Inhibit);
        site
    }

    /// Changes the text of one row, so that a page shows when it has all earlier changes.
    fn mark(&self, step: usize) {
        let labels = [("alertname", "Mark"), ("severity", "critical")];
        self.server.post_alerts(&json!([alert(&labels, &[("summary", &format!("step {step}"))], 0)]));
    }

    /// Returns about a third of the sample's alerts.
    fn some(&self) -> impl Iterator<Item = Value> {
        self.alerts.iter().filter(|_| self.random.next_u64().is_multiple_of(3)).cloned()
    }

    fn apply(&self, change: Change) {
        let label = |alert: &Value, name: &str| alert["labels"][name].as_str().unwrap_or_default().to_owned();
        let inhibitor = |target: &Value| {
            alert(&[("alertname", "PowerIsOff"), ("inhibits", "all"), ("instance", &label(target, "instance"))], &[], 0)
        };

        match change {
            Change::Post => {
                let with_other_text = |mut alert: Value| {
                    let words = 1 + self.random.next_u64() as usize % 12;
                    alert["annotations"] = json!({"summary": "It is worse now. ".repeat(words)});
                    alert
                };
                self.server.post_alerts(&self.some().map(with_other_text).collect());
            }
            Change::Resolve => self.server.post_alerts(&self.some().map(ended).collect()),
            Change::Inhibit => self.server.post_alerts(&self.some().take(3).map(|it| inhibitor(&it)).collect()),
            Change::Silence => {
                let names = Vec::from_iter(self.some().map(|alert| label(&alert, "alertname"))).join("|");
                silence(
                    &self.server,
                    ".*",
                    &format!("None|{names}"),
                    "colleague",
                    "the racks are moved until the evening",
                );
            }
            Change::Release => {
                self.server.post_alerts(&self.alerts.iter().map(inhibitor).map(ended).collect());
                for mut silence in self.server.get("/api/v2/silences").as_array().unwrap().clone() {
                    silence["matchers"] = json!([{"name": "alertname", "value": "None", "isRegex": false}]);
                    assert_eq!(self.server.post("/api/v2/silences", &silence).unwrap().0, 200);
                }
            }
            Change::FailReceivers => {
                self.hook.answer(500);
                self.server.post_alerts(&many("Elsewhere", "elsewhere", "critical", 1));
                crate::support::wait_for("the failure", std::time::Duration::from_secs(20), || {
                    self.server.text("/ui/live?header=1").contains("class=\"failing\"").then_some(())
                });
            }
        }
    }
}

fn ended(mut alert: Value) -> Value {
    alert["startsAt"] = (Utc::now() - TimeDelta::seconds(1)).to_rfc3339().into();
    alert["endsAt"] = Utc::now().to_rfc3339().into();
    alert
}

fn a_fold_that_was_closed_stays_closed(driver: &Driver) {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    let source = many("Down", "db", "critical", 1);
    for alerts in [&source, &many("KubeHpaMaxedOut", "shop", "warning", 2), &many("Lag", "shop", "warning", 1)] {
        server.post_alerts(alerts);
    }

    let w = driver.open(DESKTOP);
    w.go(&format!("http://{}/alerts", server.address));
    server.post_alerts(&json!([ended(source[0].clone())]));
    w.click(&w.see_text(".folded[open] > summary", "2 no longer"));

    server.post_alerts(&many("Other", "mail", "warning", 1));
    w.see_text(".pill", "1 new group");
    w.see(".folded:not([open])");
}

#[test]
fn at_the_top_of_a_phone_resolved_alerts_move_no_list_and_their_note_covers_nothing() {
    const COVERED: &str = "
        const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top + 2 < b.bottom && b.top + 2 < a.bottom;
        return [...document.querySelectorAll('.gone-word')].flatMap(note => [...note.parentElement.querySelectorAll('bdi')]
            .filter(text => overlap(note.getBoundingClientRect(), text.getBoundingClientRect())).map(text => text.textContent))";

    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    // Each severity has a count above the list, which goes with its last alert.
    let going = [("shop", "high"), ("db", "info"), ("mail", "unusual"), ("web", "critical")]
        .map(|(namespace, severity)| many("DiskFull", namespace, severity, 1)[0].clone());
    server.post_alerts(&json!(going));
    server.post_alerts(&many("DiskFull", "shop", "warning", 2));

    let w = driver.open(PHONE);
    w.go(&format!("http://{}/alerts", server.address));
    let top = || w.run("return document.querySelector('.g').getBoundingClientRect().top", &[]);
    let before = top();
    for (index, alert) in going.into_iter().enumerate() {
        server.post_alerts(&json!([ended(alert)]));
        w.see_text(".pill", &format!("{} gone", index + 1));
        assert_eq!(top(), before);
    }
    w.screenshot("steady");
    assert_eq!(w.run(COVERED, &[]), json!([]));
}

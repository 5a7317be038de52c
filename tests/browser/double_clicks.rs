//! The second half of a double click arrives after the next page has loaded, and lands on one of its buttons.

use serde_json::{Value, json};

use crate::{
    driver::Driver,
    engines::in_each_engine,
    night::{Night, run_cases_in},
    support::wait_for,
    tasks::ENTER,
};

const LIMIT: std::time::Duration = std::time::Duration::from_secs(120);
const EARLY_MS: f64 = 400.0;

in_each_engine!(a_click_that_comes_with_the_page_changes_nothing);

fn a_click_that_comes_with_the_page_changes_nothing(driver: &Driver) {
    run_cases_in(
        driver,
        &[
            the_buttons_of_a_list_ignore_it,
            other_buttons_ignore_it,
            a_scope_ignores_it,
            time_the_mouse_or_a_key_end_the_guard,
        ],
    );
}

fn acknowledge(night: &Night<'_>, pod: &str) -> String {
    let matchers = json!([{"name": "pod", "value": pod, "isRegex": false}]);
    night.post_silence(json!({"matchers": matchers, "createdBy": "minh", "comment": "ACK! mine"}))
}

fn silences(night: &Night<'_>) -> Value {
    night.server.get("/api/v2/silences")
}

/// Loads `path` while the mouse rests where the button will be. Returns that place.
fn load_under_mouse(night: &Night<'_>, path: &str, css: &str, text: &str) -> [f64; 2] {
    let script = "const [css, text] = arguments;
        const button = [...document.querySelectorAll(css)].find(el => el.checkVisibility() && el.textContent.includes(text));
        button.scrollIntoView({block: 'center'});
        addEventListener('click', event => { window.hit = button.textContent === event.target.closest('.btn')?.textContent }, true);
        addEventListener('submit', () => { window.sent = true });
        const box = button.getBoundingClientRect();
        return [box.x + box.width / 2, box.y + box.height / 2]";

    let mut mouse = None;
    wait_for("the button is under the mouse", LIMIT, || {
        night.go(path);
        let place: [f64; 2] = serde_json::from_value(night.window.run(script, &[json!(css), json!(text)])).unwrap();
        night.window.move_mouse(place);
        mouse.replace(place).filter(|before| *before == place)
    })
}

#[track_caller]
fn assert_ignored(night: &Night<'_>, place: [f64; 2], case: &str) {
    // The notice would go by itself.
    night.window.run("window.setTimeout = () => {}", &[]);
    night.window.click_after_load(place, EARLY_MS);
    night.window.see_text("#early", "changed nothing");
    assert_eq!(night.window.run("return [window.hit, !!window.sent]", &[]), json!([true, false]), "{case}");
}

fn a_scope_ignores_it(night: &Night<'_>) {
    let path = format!("/silences/new?from={}", night.fingerprint("ledger-1"));
    let place = load_under_mouse(night, &path, ".scopes a", "Everything named");
    assert_ignored(night, place, "a scope");
    night.window.see_text(".scopes [aria-current=true]", "Only this alert");

    night.create_silence();
    assert_eq!(night.silenced_pods(), ["ledger-1"]);
}

fn the_buttons_of_a_list_ignore_it(night: &Night<'_>) {
    night.sign_in();
    night.silence("cart-1");
    acknowledge(night, "gateway-1");
    let before = silences(night);

    let [ledger, cart, gateway] =
        ["ledger-1", "cart-1", "gateway-1"].map(|pod| format!("/why/{}", night.fingerprint(pod)));
    for (path, css, text) in [
        ("/alerts", ".a-acts button", "Acknowledge"),
        ("/alerts", ".g:not(.one) > .g-acts button", "Acknowledge"),
        ("/alerts?view=flat", ".c-act button", "Acknowledge"),
        ("/alerts", ".g-acts button", "Extend 2 h"),
        ("/alerts", ".g-acts button", "End silence"),
        ("/alerts", ".g-acts button", "Hand back"),
        ("/silences", ".sil button", "Extend 2 h"),
        ("/silences", ".sil button", "Hand back"),
        (&*ledger, ".verdict button", "Acknowledge"),
        (&*cart, ".verdict button", "Extend 2 h"),
        (&*cart, ".verdict button", "End silence"),
        (&*gateway, ".verdict button", "Hand back"),
    ] {
        assert_ignored(night, load_under_mouse(night, path, css, text), &format!("{text} on {path}"));
    }
    assert_eq!(silences(night), before);
}

fn other_buttons_ignore_it(night: &Night<'_>) {
    night.sign_in();
    let id = night.silence("cart-1");
    let matchers = json!([{"name": "pod", "value": "gateway-1", "isRegex": false}]);
    night.post_silence(json!({"matchers": matchers, "createdBy": "jonas", "comment": "ACK! his"}));
    night.post_silence(
        json!({"matchers": matchers, "createdBy": "jonas", "comment": "EVERY! day 02:00-04:00 UTC backup"}),
    );
    let before = silences(night);

    for (path, css, text) in [
        ("/silences/new?filter=pod%3Dledger-1&comment=deploy", ".sendbar button", "Create silence"),
        (&*format!("/silences/{id}/edit?extend=2h"), ".sendbar button", "Change silence"),
        (&*format!("/silences/{id}/expire"), "button.stop", "End silence"),
        (&*format!("/silences?done=created&id={id}"), "#done button", "Undo"),
        ("/silences/acknowledge?filter=pod%3Dledger-1", ".sendbar button", "Acknowledge"),
        ("/silences/acknowledge?filter=pod%3Dgateway-1", ".sendbar button", "Take over"),
        ("/silences", ".sil button", "Skip next"),
        ("/status", "#r-mail button", "Send a test"),
        ("/status/test?receiver=mail", "main button", "Resolve the test"),
    ] {
        assert_ignored(night, load_under_mouse(night, path, css, text), &format!("{text} on {path}"));
    }
    assert_eq!(silences(night), before);
}

fn time_the_mouse_or_a_key_end_the_guard(night: &Night<'_>) {
    let w = night.window;
    night.sign_in();
    let load =
        |pod: &str| load_under_mouse(night, &format!("/alerts?filter=pod%3D{pod}"), ".g-acts button", "Acknowledge");

    w.click_after_load(load("ledger-1"), 1_500.0);
    w.see("#done");

    let [x, y] = load("ledger-2");
    // WebKit tells a page where the mouse is only when it moves.
    w.move_mouse([x - 1.0, y]);
    w.move_mouse([x - 12.0, y]);
    w.click_after_load([x - 12.0, y], EARLY_MS);
    w.see("#done");

    let [x, y] = load("cart-1");
    w.move_mouse([x - 5.0, y]);
    assert_ignored(night, [x - 5.0, y], "the mouse has hardly moved");

    // A clock that is far ahead when the page loads makes every later event an early one.
    load("gateway-1");
    w.run("performance.now = () => 1e9; dispatchEvent(new Event('pageshow'))", &[]);
    w.type_into(".g-acts button", ENTER);
    w.see("#done");
    assert_eq!(night.silenced_pods(), ["gateway-1", "ledger-1", "ledger-2"]);
}

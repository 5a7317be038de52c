//! Every form is sent twice, and is returned to with Back. The cases check the server, not the wording.

use chrono::TimeDelta;
use serde_json::{Value, json};

use crate::{
    DESKTOP, PHONE,
    driver::{Device, Driver, Window},
    engines::in_each_engine,
    night::{Night, run_cases_in, time},
    support::{
        Server, dir_with,
        hook::Hook,
        smtp::{Offer, Smtp},
    },
};

const SAVE: &str = ".sendbar .btn.go";
const LEDGER_1: &str = "/silences/new?filter=alertname%3DCrashLooping&filter=pod%3Dledger-1";

in_each_engine!(forms_act_once_and_survive_back);

fn forms_act_once_and_survive_back(driver: &Driver) {
    run_cases_in(
        driver,
        &[
            the_editor_saves_what_it_shows_after_back,
            the_editor_keeps_added_lines_through_an_error_and_a_reload,
            back_to_an_editor_does_not_take_back_a_later_change,
            back_from_a_conflict_has_the_input,
            added_annotations_survive_an_error_and_a_reload,
            back_from_a_saved_edit_can_correct_it,
            back_from_an_edit_of_the_matchers_can_correct_it,
            back_and_save_neither_extend_again_nor_move_a_time,
            extend_end_and_undo_act_once,
            skip_acts_once,
            acknowledge_and_hand_back_act_once,
            why_warns_before_a_test,
            a_scope_keeps_a_planned_series,
        ],
    );
}

/// Sends the form of a button twice, as a double click on a slow link does: the browser shows the second answer.
fn send_twice(w: &Window<'_>, css: &str, text: &str) {
    let script = "const button = arguments[0], form = button.form;
        const action = button.hasAttribute('formaction') ? button.formAction : form.action;
        return fetch(action, {method: 'POST', body: new URLSearchParams(new FormData(form, button))}).then(r => r.status)";
    let button = w.see_text(css, text);
    assert_eq!(w.run(script, &[button.argument()]), 200);
    w.click(&button);
}

fn value(w: &Window<'_>, css: &str) -> String {
    w.value(&w.see(css))
}

#[track_caller]
fn only(night: &Night<'_>, state: &str) -> Value {
    let [silence] = <[_; 1]>::try_from(night.silences(state)).unwrap();
    silence
}

fn the_editor_saves_what_it_shows_after_back(night: &Night<'_>) {
    let w = night.window;
    night.go(LEDGER_1);
    w.type_into("#cm", "deploy");
    w.type_into("#au", "minh");
    w.click_on("#m-1");
    w.type_into("#for", "4 hrz");
    w.click_on(SAVE);
    w.see("#errors");

    w.back();
    w.see_text("#endsay", "is no duration");
    w.see_text("#pn", "Silences 3 alerts");
    assert_eq!([value(w, "#cm"), value(w, "#for")], ["deploy", "4 hrz"]);

    w.clear("#for");
    send_twice(w, SAVE, "");
    w.see_text("#done", "silences 3 alerts");
    only(night, "active");
    send_twice(w, "#done .btn", "Undo");
    w.see_text("#done", "Silence ended");
    assert!(night.silenced_pods().is_empty());
}

fn the_editor_keeps_added_lines_through_an_error_and_a_reload(night: &Night<'_>) {
    let w = night.window;
    let leave_and_return = || {
        w.click_on(".brand");
        w.see("#alert-list");
        w.back();
    };
    night.go("/silences/new?filter=alertname%3DCrashLooping&comment=deploy");
    w.type_into("#au", "minh");
    w.click_on("[data-addrow]");
    w.type_into(".mrow:last-child [name=n]", "team");
    w.type_into(".mrow:last-child [name=v]", "cart");
    w.type_into("#for", "soon");
    leave_and_return();
    w.see_text("#pn", "Silences 1 alert");

    w.click_on(SAVE);
    w.see("#errors");
    leave_and_return();
    w.reload();
    w.see_text("#pn", "Silences 1 alert");
    assert_eq!(value(w, "#for"), "soon");

    night.click(".durs label", "8 h");
    w.click_on(SAVE);
    w.see("#done");
    assert_eq!(night.silenced_pods(), ["cart-1"]);
}

fn back_to_an_editor_does_not_take_back_a_later_change(night: &Night<'_>) {
    let w = night.window;
    let id = night.silence("cart-1");
    night.go(&format!("/silences/{id}/edit"));
    w.type_into("#cm", ", part 2");
    night.click(".tabs a", "Silences");
    night.click(".sil .btn", "Extend 2 h");
    w.see("#done");
    let extended = only(night, "active");

    w.back();
    w.back();
    w.click_on(SAVE);
    w.see_text("#errors", "changed meanwhile");
    send_twice(w, SAVE, "");
    w.see_text("#done", "Silence changed");
    let saved = only(night, "active");
    assert_eq!((&saved["endsAt"], &saved["comment"]), (&extended["endsAt"], &json!("migration, part 2")));
}

fn back_from_a_conflict_has_the_input(night: &Night<'_>) {
    let w = night.window;
    night.go(&format!("/silences/{}/edit", night.silence("cart-1")));
    w.type_into("#cm", ", part 2");
    let mut extended = only(night, "active");
    extended["endsAt"] = (time(&extended["endsAt"]) + TimeDelta::hours(2)).to_rfc3339().into();
    assert_eq!(night.server.post("/api/v2/silences", &extended).unwrap().0, 200);

    w.click_on(SAVE);
    w.see_text("#errors", "changed meanwhile");
    w.back();
    w.wait_until("!document.querySelector('#errors') && cm.value === 'migration, part 2'");
}

fn added_annotations_survive_an_error_and_a_reload(night: &Night<'_>) {
    let w = night.window;
    night.go(&format!("{LEDGER_1}&comment=deploy"));
    w.type_into("#au", "minh");
    night.click("summary", "Annotations");
    w.type_into("#av", "T-1");
    w.click_on("[data-add-annotation]");
    w.type_into("#an-1", "owner");
    w.type_into("#av-1", "db");
    w.click_on(SAVE);
    w.see_text("#errors", "“T-1” has no name");

    w.back();
    w.reload();
    w.type_into("#an", "ticket");
    w.click_on(SAVE);
    w.see("#done");
    assert_eq!(only(night, "active")["annotations"], json!({"ticket": "T-1", "owner": "db"}));
}

fn back_from_a_saved_edit_can_correct_it(night: &Night<'_>) {
    let w = night.window;
    night.go(&format!("/silences/{}/edit", night.silence("cart-1")));
    for comment in ["wrong", "migration"] {
        w.clear("#cm");
        w.type_into("#cm", comment);
        w.click_on(SAVE);
        w.see_text("#done", "Silence changed");
        assert_eq!(only(night, "active")["comment"], comment);
        w.back();
    }
}

fn back_from_an_edit_of_the_matchers_can_correct_it(night: &Night<'_>) {
    let w = night.window;
    night.go(&format!("/silences/{}/edit", night.silence("db-2")));
    for (shown, pod) in [("db-2", "db-33"), ("db-33", "db-3")] {
        w.see_text("h1", "Edit silence");
        w.see_text(".lb", shown);
        w.click_on(".mrow summary");
        w.clear("[name=v]");
        w.type_into("[name=v]", pod);
        w.click_on(SAVE);
        w.see_text("#done", "Silence changed");
        assert_eq!(only(night, "active")["matchers"][0]["value"], pod);
        w.back();
    }
}

fn back_and_save_neither_extend_again_nor_move_a_time(night: &Night<'_>) {
    let w = night.window;
    let id = night.silence("cart-1");
    let planned = time(&only(night, "active")["endsAt"]);
    night.go(&format!("/silences/{id}/edit?extend=2h"));
    for _ in 0..2 {
        w.click_on(SAVE);
        w.see("#done");
        assert_eq!((time(&only(night, "active")["endsAt"]) - planned + TimeDelta::minutes(1)).num_hours(), 2);
        w.back();
    }

    night.go("/help?zone=Europe/Berlin");
    night.go(&format!("{LEDGER_1}&comment=deploy"));
    w.type_into("#au", "minh");
    w.run("Object.assign(sa, {value: '2090-01-02T22:00'}).dispatchEvent(new Event('input', {bubbles: true}))", &[]);
    w.click_on(SAVE);
    w.see_text("#done", "Silence created");
    w.run("document.cookie = 'carillon_zone=UTC; Path=/'", &[]);
    w.back();
    w.see_text("#long legend", "Europe/Berlin");
    w.click_on(SAVE);
    w.see_text("#done", "exists already");
    assert_eq!(only(night, "pending")["startsAt"], "2090-01-02T21:00:00.000Z");
}

fn extend_end_and_undo_act_once(night: &Night<'_>) {
    let w = night.window;
    night.silence("cart-1");
    let end = || time(&only(night, "active")["endsAt"]).timestamp();
    let planned = end();

    night.go("/silences");
    send_twice(w, ".sil .btn", "Extend 2 h");
    w.see_text("#done", "extended");
    assert_eq!(end(), planned + 7_200);
    send_twice(w, "#done .btn", "Undo");
    w.see_text("#done", "changed");
    w.back();
    w.back();
    assert_eq!(end(), planned);

    night.click(".sil .btn", "End silence");
    send_twice(w, "button.stop", "End silence");
    send_twice(w, "#done .btn", "Undo");
    w.see_text("#done", "created");
    w.back();
    w.back();
    w.see("h1");
    assert_eq!(end(), planned);
}

fn skip_acts_once(night: &Night<'_>) {
    let w = night.window;
    night.post_silence(json!({"matchers": [{"name": "pod", "value": "cart-1", "isRegex": false}],
        "createdBy": "jonas", "comment": "EVERY! day 02:00-04:00 UTC backup"}));
    let start = || time(&only(night, "pending")["startsAt"]);
    let planned = start();

    night.go("/silences");
    send_twice(w, ".sil .btn", "Skip next");
    w.see_text("#done", "skipped");
    w.back();
    assert_eq!((start() - planned).num_hours(), 24);
}

fn acknowledge_and_hand_back_act_once(night: &Night<'_>) {
    let w = night.window;
    night.go("/silences/acknowledge?filter=pod%3Dcart-1");
    w.type_into("#au", "minh");
    w.click_on("[name=later]");
    send_twice(w, SAVE, "");
    w.see_text("#done", "acknowledged");
    w.back();
    w.see_text(".short-form .btn.go", "Acknowledge");
    only(night, "active");

    night.go("/silences");
    send_twice(w, ".sil .btn", "Hand back");
    w.see_text("#done", "Handed back");
    w.see_text("#done .btn", "Undo");
    w.back();
    assert!(night.silenced_pods().is_empty());
}

fn a_scope_keeps_a_planned_series(night: &Night<'_>) {
    let w = night.window;
    night.go("/alerts?filter=ledger");
    night.click(".g-acts a", "Silence");
    night.click(".durs label", "every week");
    let script = "for (const [id, value] of [['sa', '2090-01-02T22:00'], ['ea', '2090-01-03T02:00']]) {
        Object.assign(document.getElementById(id), {value}).dispatchEvent(new Event('input', {bubbles: true})) }";
    w.run(script, &[]);

    night.click(".scopes a", "later ones");
    night.create_silence();
    assert_eq!(only(night, "pending")["comment"], "EVERY! monday 22:00-02:00 UTC deploy");
    assert!(night.silenced_pods().is_empty());
}

fn why_warns_before_a_test(night: &Night<'_>) {
    night.go(&format!("/why/{}", night.fingerprint("postgres-1")));
    night.click(".btn", "Send a test");
    night.window.see_text("main", "It may wake somebody");
    assert!(!night.server.log().contains("Receiver test requested"));
}

#[test]
fn on_a_phone_a_wrong_time_is_named_beside_the_button() {
    let Some(driver) = Driver::shared() else { return };
    let window = driver.open(PHONE);
    let night = Night::start(&window);

    night.go(LEDGER_1);
    let script = "for (const [id, value] of [['sa', '2090-01-02T00:00'], ['ea', '2090-01-01T00:00']]) {
        Object.assign(document.getElementById(id), {value}).dispatchEvent(new Event('input', {bubbles: true})) }";
    window.run(script, &[]);
    let error = window.see_text("#es", "end before it begins");
    assert_eq!(
        window.run("return arguments[0].getBoundingClientRect().bottom < innerHeight", &[error.argument()]),
        true
    );
}

#[test]
fn without_script_back_does_not_save_a_scope_that_was_not_previewed() {
    let Some(driver) = Driver::shared() else { return };
    let w = driver.open(Device { script: false, ..DESKTOP });
    let night = Night::start(&w);

    night.go(&format!("{LEDGER_1}&comment=deploy"));
    w.type_into("#au", "minh");
    w.type_into("#for", "4h");
    w.click_on("#m-1");
    w.click_on(".brand");
    w.see("#alert-list");
    w.back();
    assert_eq!([value(&w, "#au"), value(&w, "#for")], ["minh", "4h"]);

    w.click_on(SAVE);
    w.see_text("#errors", "Silences 3 alerts");
    assert!(night.silenced_pods().is_empty());
    w.click_on(SAVE);
    w.see_text("#done", "silences 3 alerts");
}

#[test]
fn a_test_pages_once_and_can_always_be_resolved() {
    let Some(driver) = Driver::shared() else { return };
    let [pagerduty, opsgenie, slack] = [(); 3].map(|()| Hook::start());
    let smtp = Smtp::start(Offer::default());
    let dir = dir_with(&format!(
        "
route: {{receiver: all}}
receivers:
  - name: all
    pagerduty_configs: [{{url: '{}', routing_key: key}}]
    opsgenie_configs: [{{api_url: 'http://{}/', api_key: key}}]
    slack_configs: [{{api_url: 'http://{}/slack', send_resolved: true}}]
    email_configs: [{{smarthost: '{}', from: a@example.org, to: b@example.org, require_tls: false, send_resolved: true}}]
",
        pagerduty.url(),
        opsgenie.address,
        slack.address,
        smtp.address
    ));
    let server = Server::start(dir.path(), &["--web.enable-receiver-test"]);
    let hooks = [&pagerduty, &opsgenie, &slack];
    let counts = || (hooks.map(|hook| hook.notifications().len()), smtp.mails().len());

    let w = driver.open(DESKTOP);
    w.go(&format!("http://{}/status", server.address));
    send_twice(&w, "#r-all .btn", "Send a test");
    w.see_text("h1", "Test delivered to all");
    w.reload();
    w.see_text("h1", "Test delivered to all");
    w.back();
    assert_eq!(counts(), ([1; 3], 1));

    pagerduty.answer(400);
    w.click(&w.see_text("#r-all a", "Resolve a test"));
    send_twice(&w, ".btn", "Resolve the test");
    w.see_text("h1", "Resolved test partly delivered");
    assert_eq!(counts(), ([1, 2, 2], 2));

    pagerduty.answer(200);
    w.click(&w.see_text(".btn.go", "Resolve the test"));
    w.see_text("h1", "Resolved test delivered");

    let [events, alerts, messages] = hooks.map(Hook::notifications);
    assert_eq!([&events[0].json["event_action"], &events[1].json["event_action"]], ["trigger", "resolve"]);
    assert_eq!(events[0].json["dedup_key"], events[1].json["dedup_key"]);
    assert!(alerts[1].path.starts_with(&format!("/v2/alerts/{}/close", alerts[0].json["alias"].as_str().unwrap())));
    assert!(messages[0].json.to_string().contains("FIRING") && messages[1].json.to_string().contains("RESOLVED"));
    assert!(smtp.mails()[0].text.contains("FIRING") && smtp.mails()[1].text.contains("RESOLVED"));
}

#[test]
fn without_script_back_leads_to_the_page_of_errors() {
    let Some(driver) = Driver::shared() else { return };
    let dir = dir_with("{route: {receiver: r}, receivers: [{name: r}]}");
    let server = Server::start(dir.path(), &[]);
    let w = driver.open(Device { script: false, ..DESKTOP });
    w.go(&format!("http://{}{LEDGER_1}&comment=deploy", server.address));
    w.type_into("#au", "minh");
    w.type_into("#for", "soon");
    w.click_on(SAVE);
    w.see("#errors");

    w.clear("#for");
    w.click_on(SAVE);
    w.see("#done");
    w.back();
    w.see_text("#errors", "is no duration");
}

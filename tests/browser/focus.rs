//! The keyboard in the list: the focus is in sight, and a key acts on what is shown.

use serde_json::json;

use crate::{
    DESKTOP, PHONE,
    changing::{config, many},
    driver::{Driver, Window},
    engines::in_each_engine,
    night::{Night, pod_alert, run_cases_in},
    support::{Server, dir_with, hook::Hook},
    tasks::ENTER,
};

const TAB: &str = "\u{e004}";

in_each_engine!(
    nothing_covers_the_focused_element,
    the_button_for_news_leaves_the_focus_in_sight,
    keys_and_buttons_act_on_what_the_list_shows
);

fn wait_until_uncovered(w: &Window<'_>) {
    w.wait_until(
        "(el => [...el.getClientRects()].every(box => [box.top + 3, box.bottom - 3]
            .every(y => el.contains(document.elementFromPoint(box.x + box.width / 2, y)))))(document.activeElement)",
    );
}

fn nothing_covers_the_focused_element(driver: &Driver) {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    for n in 0..24 {
        server.post_alerts(&many("Down", &format!("n{n}"), "warning", 1));
    }
    let w = driver.open(PHONE);
    let walk = |key: &str, steps: usize| {
        for step in 0..steps {
            println!("{key:?} {step}");
            w.press(key);
            wait_until_uncovered(&w);
        }
    };

    w.go(&format!("http://{}/alerts", server.address));
    walk("j", 12);
    walk(TAB, 12);
    walk("k", 12);

    w.press("x");
    w.see_text("#nsel", "1 selected");
    walk("j", 12);
    w.click_on(".selbar [type=reset]");

    w.set_size(1280, 500);
    w.wait_until("innerWidth > 1000");
    w.reload();
    w.press("jx");
    w.see("#nsel");
    walk("j", 16);
    walk(TAB, 8);
}

fn the_button_for_news_leaves_the_focus_in_sight(driver: &Driver) {
    let hook = Hook::start();
    let dir = dir_with(&config(&hook));
    let server = Server::start(dir.path(), &[]);
    for n in 0..45 {
        server.post_alerts(&many(["Down", "Slow"][n % 2], &format!("n{n}"), "warning", 1));
    }
    let w = driver.open(DESKTOP);
    w.go(&format!("http://{}/alerts", server.address));
    server.post_alerts(&many("SomethingWithQuiteALongName", "other", "critical", 1));
    w.see(".pill.critical");

    w.run("document.querySelector('#facets a').focus()", &[]);
    for _ in 0..6 {
        w.press(TAB);
        wait_until_uncovered(&w);
    }

    // The user scrolls the focused row to where the button is.
    let script = "const line = document.querySelectorAll('.g summary')[5], top = el => el.getBoundingClientRect().top;
        line.focus();
        for (const _ of [1, 2]) scrollBy(0, top(line) - top(document.querySelector('.pill')))";
    w.run(script, &[]);
    w.see(".news.away .pill");
    wait_until_uncovered(&w);
}

fn keys_and_buttons_act_on_what_the_list_shows(driver: &Driver) {
    run_cases_in(
        driver,
        &[
            a_hidden_tick_is_counted_and_is_not_the_focus,
            both_copies_of_an_alert_have_one_tick,
            an_ended_silence_loses_its_tick,
            a_tick_ends_with_its_alert_wherever_the_user_is,
        ],
    );
}

fn tick_box(night: &Night<'_>, pod: &str) -> String {
    format!(".pick [value='{}']", night.fingerprint(pod))
}

fn a_hidden_tick_is_counted_and_is_not_the_focus(night: &Night<'_>) {
    let w = night.window;
    let wait_for_focus = |pod: &str| {
        let row = "document.activeElement.closest('summary')?.parentElement.closest('li.a, .one')";
        w.wait_until(&format!("{row}?.querySelector('.pick input').value === '{}'", night.fingerprint(pod)));
    };
    night.go("/alerts");
    w.click_on(&tick_box(night, "cart-1"));
    w.type_into("#q", &format!("ledger{ENTER}"));
    w.see_text("#nsel", "1 selected, 1 not shown here");
    w.wait_until("document.activeElement.matches('.g summary')");

    let pods =
        w.run("return [...document.querySelectorAll('li.a')].map(row => /ledger-\\d/.exec(row.textContent)[0])", &[]);
    let [first, second]: [String; 2] = serde_json::from_value(pods).unwrap();
    w.run("document.querySelector(arguments[0]).focus()", &[json!(tick_box(night, &first))]);
    w.press("j");
    wait_for_focus(&second);

    w.press("s");
    w.see_text("#matchers", &format!("pod={second}"));
    w.back();
    wait_for_focus(&second);

    w.press("x");
    w.see_text("#nsel", "2 selected, 1 not shown here");
    w.press("s");
    w.see_text("#pn", "Silences 2 alerts");
}

fn both_copies_of_an_alert_have_one_tick(night: &Night<'_>) {
    let w = night.window;
    night.go("/alerts?view=routes");
    for ticked in [2, 0] {
        w.click_on(&tick_box(night, "cart-1"));
        assert_eq!(w.all(".pick :checked").len(), ticked);
    }
}

fn a_tick_ends_with_its_alert_wherever_the_user_is(night: &Night<'_>) {
    let w = night.window;
    let end = |pod: &str| {
        let mut alert = pod_alert("CrashLooping", "payments", pod);
        alert["endsAt"] = chrono::Utc::now().to_rfc3339().into();
        night.server.post_alerts(&json!([alert]));
    };
    night.go("/alerts");
    for pod in ["ledger-1", "ledger-2", "cart-1"] {
        w.click_on(&tick_box(night, pod));
    }

    night.go("/alerts?filter=cart");
    w.see_text("#nsel", "3 selected, 2 not shown here");
    end("ledger-1");
    w.see_text("#nsel", "2 selected, 1 not shown here");

    // Starts are shown in whole seconds.
    night.go("/help");
    end("ledger-2");
    crate::support::pass(std::time::Duration::from_secs(1));
    night.server.post_alerts(&json!([pod_alert("CrashLooping", "payments", "ledger-2")]));
    night.go("/alerts");
    w.wait_until("document.querySelector('#nsel').textContent === '1 selected'");
    w.click_on(".selbar [type=reset]");
}

fn an_ended_silence_loses_its_tick(night: &Night<'_>) {
    let w = night.window;
    let ids = ["cart-1", "ledger-1"].map(|pod| night.silence(pod));
    night.go("/silences");
    for id in &ids {
        w.click_on(&format!(".pick [value='{id}']"));
    }

    night.click(".sil .btn", "End silence");
    night.click("button.stop", "End silence");
    w.see("#done");
    w.wait_until("document.querySelector('#nsel').textContent === '1 selected'");
}

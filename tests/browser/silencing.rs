//! The editor silences what was meant, and what the pages promise happens. The cases check the server, not the wording.

use std::time::Duration;

use serde_json::json;

use crate::{
    driver::Driver,
    engines::in_each_engine,
    night::{Night, pod_alert, run_cases, run_cases_in, time},
    support::pass,
    tasks::{BACKSPACE, ENTER},
};

in_each_engine!(silences_do_what_the_pages_say);

fn silences_do_what_the_pages_say(driver: &Driver) {
    run_cases_in(
        driver,
        &[
            two_selected_alerts_silence_no_third,
            one_alert_does_not_silence_a_later_neighbour,
            without_its_name_a_silence_covers_alerts_with_further_labels,
            the_promised_notification_follows_an_expiry,
            the_preview_names_every_receiver,
            untouched_values_stay_as_they_are,
            the_end_follows_the_start_unless_somebody_set_it,
            the_matchers_are_on_the_first_screen,
            the_last_choice_of_a_length_counts,
            an_edited_chip_narrows_what_is_silenced,
        ],
    );
}

/// Only Chromium's zone can be changed.
#[test]
fn a_new_browser_gets_the_editor_in_its_own_zone() {
    run_cases(&[the_first_page_of_a_browser_uses_its_zone]);
}

fn two_selected_alerts_silence_no_third(night: &Night<'_>) {
    night.go(&format!("/silences/new?pick={}&pick={}", night.fingerprint("cart-1"), night.fingerprint("postgres-1")));
    night.create_silence();
    night.server.post_alerts(&json!([
        pod_alert("DataCorruption", "data", "postgres-2"),
        pod_alert("CrashLooping", "data", "postgres-3"),
    ]));
    assert_eq!(night.silenced_pods(), ["cart-1", "postgres-1"]);
}

fn without_its_name_a_silence_covers_alerts_with_further_labels(night: &Night<'_>) {
    night.go(&format!("/silences/new?from={}", night.fingerprint("cart-1")));
    let toggle_name = "document.querySelector('#m-0').click(); return document.querySelector('[data-exact]').checked";
    for is_exact in [false, true, false] {
        assert_eq!(night.window.run(toggle_name, &[]), is_exact);
    }
    night.create_silence();

    let mut later = pod_alert("DiskFull", "cart", "cart-1");
    later["labels"]["device"] = json!("md0");
    night.server.post_alerts(&json!([later]));
    assert_eq!(night.silenced_pods(), ["cart-1", "cart-1"]);
}

fn one_alert_does_not_silence_a_later_neighbour(night: &Night<'_>) {
    night.go(&format!("/silences/new?from={}", night.fingerprint("cart-1")));
    night.create_silence();
    let mut sidecar = pod_alert("CrashLooping", "cart", "cart-1");
    sidecar["labels"]["container"] = json!("proxy");
    night.server.post_alerts(&json!([pod_alert("CrashLooping", "cart", "database-1"), sidecar]));
    assert_eq!(night.silenced_pods(), ["cart-1"]);
}

fn the_promised_notification_follows_an_expiry(night: &Night<'_>) {
    let id = night.silence("cart-1");
    // Longer than `group_interval`.
    pass(Duration::from_millis(1500));
    night.go(&format!("/silences/{id}/expire"));
    let promise = night.window.text(&night.window.see(".lead p"));
    night.window.click_on("button.stop");
    night.window.see(".note.d");
    night.wait_for_page("cart-1", 1);
    assert!(promise.contains("pager is notified at"), "{promise}");
}

fn the_preview_names_every_receiver(night: &Night<'_>) {
    night.go(&format!("/silences/new?from={}", night.fingerprint("postgres-1")));
    let preview = night.window.text(&night.window.see("#preview"));
    assert!(preview.contains("pager") && preview.contains("legacy"), "{preview}");
}

fn untouched_values_stay_as_they_are(night: &Night<'_>) {
    let values = ["\n a\nb\r\nc\r\\n\0 ", "\"quoted\" 'too' &amp; <b>", r"C:\new\dir\", " spaces\t "];
    let mut matchers = Vec::from(values.map(|value| json!({"name": "v", "value": value, "isRegex": false})));
    matchers.extend(values.map(|name| json!({"name": name, "value": r"\d+ ", "isRegex": true})));
    let annotations: serde_json::Map<_, _> = values.iter().map(|value| ((*value).to_owned(), json!(value))).collect();
    let id = night.post_silence(json!({"matchers": matchers, "annotations": annotations,
        "comment": values.concat(), "createdBy": values.concat()}));
    let stored = || {
        let mut silence = night.server.get(&format!("/api/v2/silence/{id}"));
        silence["updatedAt"].take();
        silence
    };
    let before = stored();
    night.go(&format!("/silences/{id}/edit"));
    night.window.click_on(".sendbar .btn.go");
    night.window.see_text(".note.d", "Silence changed");
    assert_eq!(stored(), before);
}

fn the_first_page_of_a_browser_uses_its_zone(night: &Night<'_>) {
    night.window.set_zone("Asia/Bangkok");
    night.go("/silences/new?filter=pod%3Dcart-1");
    night.window.see_text(".foot", "Asia/Bangkok");
    night.click(".durs label", "08:00");
    night.create_silence();
    assert_eq!(time(&night.silences("active")[0]["endsAt"]).format("%H:%M").to_string(), "01:00");
}

fn the_end_follows_the_start_unless_somebody_set_it(night: &Night<'_>) {
    let w = night.window;
    let end = || w.value(&w.see("#ea"));
    let enter = |css: &str, value: &str| {
        let script = "const field = document.querySelector(arguments[0]); field.value = arguments[1];
            field.dispatchEvent(new Event('input', {bubbles: true}))";
        w.run(script, &[json!(css), json!(value)]);
    };
    night.go("/silences/new?filter=pod%3Dcart-1");
    enter("#sa", "2090-01-01T23:00");
    assert_eq!(end(), "2090-01-02T01:00");
    night.click(".durs label", "8 h");
    night.click(".durs label", "exact");
    enter("#sa", "2090-01-02T01:00");
    assert_eq!(end(), "2090-01-02T09:00");
    enter("#ea", "2090-01-05T00:00");
    enter("#sa", "2090-01-03T00:00");
    assert_eq!(end(), "2090-01-05T00:00", "typed");
    night.create_silence();
    w.see_text(".lead", "pager is notified at");
    night.go(&format!("/silences/{}/edit", night.silences("pending")[0]["id"].as_str().unwrap()));
    enter("#sa", "2090-01-04T00:00");
    assert_eq!(end(), "2090-01-05T00:00", "stored");
}

fn the_last_choice_of_a_length_counts(night: &Night<'_>) {
    let w = night.window;
    let end = || w.value(&w.see("#ea"));
    night.go("/silences/new?filter=pod%3Dcart-1");
    w.type_into("#for", "2w");
    w.see_text("#es", "14 d");
    night.click(".durs label", "8 h");
    w.see_text("#es", "8 h");

    w.type_into("#for", "3");
    w.see_text("#endsay", "is no duration");
    w.press("d");
    w.see_text("#es", "3 d");
    assert!(w.all("[name=d]:checked").is_empty());
    night.create_silence();
    let silence = night.silences("active").remove(0);
    assert_eq!(((time(&silence["endsAt"]) - time(&silence["startsAt"])).num_seconds() + 30) / 60, 72 * 60);

    night.go(&format!("/silences/{}/edit", silence["id"].as_str().unwrap()));
    let stored = end();
    w.type_into("#for", "4h");
    w.see_text("#es", "4 h");
    assert!(end() < stored);
    w.press(&BACKSPACE.repeat(2));
    w.see_text("#es", "3 d");
    assert_eq!(end(), stored);
}

fn an_edited_chip_narrows_what_is_silenced(night: &Night<'_>) {
    let w = night.window;
    night.go("/alerts?filter=pod%3Dcart+team!%3Ddata");
    night.click(".chip .term", "pod=cart");
    w.see("#q[value][role=combobox]:focus");
    w.press(&format!("-1{ENTER}"));
    w.see_text(".chip", "pod=cart-1");

    w.click_on("a.these");
    night.create_silence();
    assert_eq!(night.silenced_pods(), ["cart-1"]);
}

fn the_matchers_are_on_the_first_screen(night: &Night<'_>) {
    let w = night.window;
    night.go("/alerts?filter=ledger");
    night.click(".g-acts a", "Silence");
    w.type_into("#cm", "kept");
    night.click(".scopes a", "later ones");
    w.see_text(".scopes [aria-current=true]", "later ones");
    assert_eq!(w.value(&w.see("#cm")), "kept");
    let script = "return [...document.querySelectorAll('#cm, .durs, #rows')]
        .every(part => part.getBoundingClientRect().bottom + scrollY <= innerHeight)";
    assert_eq!(w.run(script, &[]), true);
}

//! What the scripts show or copy is true of the page, and long texts fit on a phone.

use chrono::Utc;
use serde_json::{Value, json};

use crate::night::{Night, pod_alert, run_cases};

#[test]
fn pages_say_what_is_true() {
    run_cases(&[
        an_old_bookmark_in_a_new_browser_has_its_zone,
        a_duration_in_an_edit_shows_its_end,
        a_copied_link_leads_to_the_same_page,
        a_closed_group_that_has_resolved_is_gone,
        long_texts_fit_on_a_phone,
    ]);
}

fn an_old_bookmark_in_a_new_browser_has_its_zone(night: &Night<'_>) {
    let w = night.window;
    w.set_zone("America/New_York");
    w.clear_cookies();
    night.go("/#/alerts?receiver=pager");

    w.see_text("[data-zone-name]", "America/New_York");
    assert!(w.url().ends_with("/alerts?receiver=pager"), "{}", w.url());
}

fn a_duration_in_an_edit_shows_its_end(night: &Night<'_>) {
    let w = night.window;
    let end = || w.value(&w.see("#ea"));
    night.go(&format!("/silences/{}/edit", night.silence("cart-1")));
    w.see("#es");
    let stored = end();

    night.click(".durs label", "8 h");
    w.see_text("#es", "8 h");
    assert!(end() > stored);

    night.click(".durs label", "exact");
    assert_eq!(end(), stored);
}

fn a_copied_link_leads_to_the_same_page(night: &Night<'_>) {
    let w = night.window;
    night.server.post_alerts(&(0..60).map(|n| pod_alert("Many", "cart", &format!("web-{n}"))).collect());
    night.go("/alerts?view=flat");
    w.click_on("a[href*='after=']");
    w.see_text("main", "15 of 65");

    w.run("navigator.clipboard.writeText = async text => { window.copied = text }", &[]);
    night.click("button", "Copy link");
    w.see_text("button", "Copied");
    w.go(w.run("return window.copied", &[]).as_str().unwrap());
    w.see_text("main", "15 of 65");
}

fn a_closed_group_that_has_resolved_is_gone(night: &Night<'_>) {
    let w = night.window;
    let mut alerts: Value = (0..60).map(|n| pod_alert("Many", "cart", &format!("web-{n}"))).collect();
    night.server.post_alerts(&alerts);
    night.go("/alerts");
    w.see("details[data-fragment]:not([open])");

    for alert in alerts.as_array_mut().unwrap() {
        alert["endsAt"] = json!(Utc::now());
    }
    night.server.post_alerts(&alerts);
    w.see_text("#sum h1", "5 firing");
    w.run("for (const group of document.querySelectorAll('.g > details')) group.open = true", &[]);
    w.see_text(".g", "This group is gone.");
}

fn long_texts_fit_on_a_phone(night: &Night<'_>) {
    let w = night.window;
    let author = "firstname.verylongfamilyname.external@subsidiary.example.org";
    let matchers = json!([{"name": "pod", "value": "cart-1", "isRegex": false}]);
    night.post_silence(json!({"matchers": matchers, "createdBy": author, "comment": "migration"}));

    // The longest badge that these pages have takes hours to arise.
    let lengthen = "for (const tag of document.querySelectorAll('main .tag')) tag.append(' as resolved Wed 23:59');
        for (const cell of document.querySelectorAll('.tally td:first-child'))
            cell.append(Object.assign(document.createElement('span'), {className: 'tag', textContent: '1,000 never delivered'}))";
    let why = format!("/why/{}", night.fingerprint("postgres-1"));

    w.set_width(320);
    for path in ["/report", "/why", &why, "/silences"] {
        night.go(path);
        w.see("main");
        if path != "/silences" {
            w.run(lengthen, &[]);
        }
        assert_eq!(w.overflow(), 0, "{path}");
    }
    w.set_width(w.device.width);
}

//! What somebody on call does most: how many clicks it takes, and what it leaves on the server.

use chrono::{TimeDelta, Utc};
use serde_json::json;

use crate::{
    night::{Night, pod_alert, run_cases, time},
    support::wait_for,
    tasks::{DOWN, ENTER},
};

#[test]
fn the_ten_common_tasks_take_few_clicks() {
    run_cases(&[
        see_what_is_broken,
        filter_to_a_team,
        silence_one_alert,
        silence_a_deployment,
        extend_a_silence,
        end_a_silence,
        find_why_nobody_was_paged,
        find_the_receivers_of_an_alert,
        check_the_cluster,
        share_a_filtered_view,
    ]);
}

#[test]
fn acknowledging_repeating_and_testing_take_few_clicks() {
    run_cases(&[acknowledge_and_hand_back, repeat_and_skip, test_a_receiver_and_see_expected_alerts]);
}

#[track_caller]
fn assert_only_read(night: &Night<'_>, clicks: u64) {
    assert_eq!((night.clicks(), night.server.get("/api/v2/silences")), (clicks, json!([])));
}

fn see_what_is_broken(night: &Night<'_>) {
    night.go("/");
    night.window.see_text("h1", "5 firing");
    night.window.see_text("#failing", "legacy");
    assert_eq!(night.window.all(".a").len(), 5, "one row for each alert, though each has two receivers");
    assert_only_read(night, 0);
}

fn filter_to_a_team(night: &Night<'_>) {
    let w = night.window;
    night.go("/");
    w.click_on("#q");
    w.type_into("#q", "team=p");
    w.see_text("#sugg li:only-child", "team=\"payments\"");
    w.type_into("#q", &format!("{DOWN}{ENTER}"));
    w.see_text("h1", "3 firing");
    assert_only_read(night, 1);
}

fn silence_one_alert(night: &Night<'_>) {
    night.go("/alerts?filter=team%3Dpayments");
    night.click_in_row("ledger-1", "Silence");
    night.create_silence();
    night.window.see_text(".chip", "team=payments");
    assert!(night.window.url().ends_with("/alerts?filter=team%3Dpayments"));
    assert_eq!(night.clicks(), 2);
    assert_eq!(night.silenced_pods(), ["ledger-1"]);
    assert_eq!((time(&night.silences("active")[0]["endsAt"]) - Utc::now()).num_minutes(), 119);
}

fn silence_a_deployment(night: &Night<'_>) {
    night.go("/");
    night.window.click_on("#q");
    night.window.type_into("#q", &format!("pod=~\"ledger-.*\"{ENTER}"));
    night.window.click_on("a.these");
    night.create_silence();
    assert_eq!(night.clicks(), 3, "by pattern");
    assert_eq!(night.silenced_pods(), ["ledger-1", "ledger-2"]);

    night.go("/");
    night.click_in_row("cart-1", "Silence");
    night.click(".scopes a", "This alert on any pod");
    night.create_silence();
    assert_eq!(night.clicks(), 3, "from a row");
    night.server.post_alerts(&json!(["cart-2", "redis-1"].map(|pod| pod_alert("CrashLooping", "cart", pod))));
    assert_eq!(night.silenced_pods(), ["cart-1", "cart-2", "ledger-1", "ledger-2"]);
}

fn extend_a_silence(night: &Night<'_>) {
    let path = format!("/api/v2/silence/{}", night.silence("ledger-1"));
    let end = || time(&night.server.get(&path)["endsAt"]);
    let before = end();
    night.go("/silences");
    night.click(".sil .btn", "Extend 2 h");
    night.window.see_text("#done", "Silence extended");
    assert_eq!((night.clicks(), end() - before), (1, TimeDelta::hours(2)));
}

fn end_a_silence(night: &Night<'_>) {
    night.silence("ledger-1");
    night.go("/");
    night.click_in_row("ledger-1", "End silence");
    night.window.see_text("#done", "Silence ended");
    assert_eq!((night.clicks(), night.silenced_pods().len(), night.silences("expired").len()), (1, 0, 1));
}

/// The alert came and went under a silence, in a group whose other alert was notified.
fn find_why_nobody_was_paged(night: &Night<'_>) {
    let w = night.window;
    night.silence("redis-1");
    let mut alert = pod_alert("CrashLooping", "cart", "redis-1");
    night.server.post_alerts(&json!([alert]));
    wait_for("its group is flushed", std::time::Duration::from_secs(20), || {
        night.server.text("/api/v2/carillon/decisions").contains("redis-1").then_some(())
    });
    alert["endsAt"] = Utc::now().to_rfc3339().into();
    night.server.post_alerts(&json!([alert]));

    night.go("/why");
    w.see_text("#totals", "5 alerts notified, 1 alert suppressed, 1 alert not delivered");
    w.click_on("#q");
    w.type_into("#q", &format!("Redis crash{ENTER}"));
    w.see_text("#totals", "0 alerts notified, 1 alert suppressed");
    night.click(".finding summary", "silenced");
    w.see_text(".ev", "Silenced by “migration” (jonas)");
    assert_eq!((night.clicks(), night.silences("active").len()), (2, 1));
    night.click(".finding .btn", "Full history");
    w.see_text(".history", "Fired once");
    w.see(".strip .h-suppressed");

    let hours_ago = |hours| (Utc::now() - TimeDelta::hours(hours)).format("%Y-%m-%dT%H:%M");
    for (from, to, text) in [(1, 0, "1 alert suppressed"), (2, 1, "nothing recorded"), (1, 2, "is later than")] {
        let page = night.server.text(&format!("/why?filter=redis&from={}&to={}", hours_ago(from), hours_ago(to)));
        assert!(page.contains(text), "{text}");
    }
}

fn find_the_receivers_of_an_alert(night: &Night<'_>) {
    night.go("/routes");
    night.window.click_on("#labels");
    night.window.type_into("#labels", &format!("team=data severity=critical{ENTER}"));
    night.window.see_text("h2", "Notifies pager");
    night.window.see_text("h2", "Notifies legacy");
    night.window.see_text("dd", "not delivered since");
    assert_only_read(night, 1);
}

/// `pages_show_a_cluster_of_three_nodes` has the same with a node that is down.
fn check_the_cluster(night: &Night<'_>) {
    night.go("/");
    night.click(".health", "1 node");
    night.window.see_text("h1", "One node, clustering is off.");
    assert_only_read(night, 1);
}

fn share_a_filtered_view(night: &Night<'_>) {
    let w = night.window;
    night.go("/alerts?filter=team%3Dpayments");
    w.click_on("[data-copy-link]");
    w.see_text("[data-copy-link]", "Copied");
    // Ctrl+V
    w.type_into("#q", "\u{e009}v");
    let link = w.value(&w.see("#q"));
    assert!(link.starts_with("http://") && link.ends_with("/alerts?filter=team%3Dpayments"), "{link}");
    assert_only_read(night, 1);
}

fn acknowledge_and_hand_back(night: &Night<'_>) {
    let w = night.window;
    night.go("/");
    night.click_in_row("ledger-1", "Acknowledge");
    w.type_into("#au", &format!("minh{ENTER}"));
    w.see_text(".a", "minh is on it");
    assert_eq!(night.clicks(), 1, "and the name, the first time");
    assert_eq!(night.silenced_pods(), ["ledger-1"]);
    night.click_in_row("ledger-1", "Hand back");
    w.see_text("#done", "Handed back");
    assert_eq!((night.clicks(), night.silenced_pods().len()), (1, 0));

    let groups = || w.run("return [...document.querySelectorAll('.active .g')].map(group => group.id)", &[]);
    let count = groups().as_array().unwrap().len();
    night.click_in_row("gateway-1", "Acknowledge");
    w.see_text("#done", "HighErrorRate pod=gateway-1");
    assert_eq!(groups().as_array().unwrap().len(), count, "the group stays among those that fire");
    let last = w.run("return [...document.querySelectorAll('.active .g')].pop().textContent", &[]);
    assert!(last.as_str().unwrap().contains("gateway-1"), "critical alerts that nobody is on come first: {last}");
    night.click_in_row("gateway-1", "Hand back");
    w.see_text("#done", "Handed back");
    assert_eq!(night.clicks(), 2);

    night.go(&format!("/why/{}", night.fingerprint("cart-1")));
    night.click(".verdict .btn", "Acknowledge");
    w.see_text(".verdict h2", "minh is on it");
    w.see_text(".verdict .btn", "Hand back");
    let silence = &night.silences("active")[0];
    assert_eq!(night.clicks(), 1);
    assert_eq!([&silence["comment"], &silence["createdBy"]], ["ACK! acknowledged", "minh"]);
    night.go("/silences");
    night.click(".sil .btn", "Hand back");
    w.see_text("#done", "Handed back");
    assert_eq!((night.clicks(), night.silences("active").len()), (1, 0));
}

fn repeat_and_skip(night: &Night<'_>) {
    night.go("/silences/new?filter=deployment%3Dledger");
    night.click(".durs label", "every week");
    night.window.see_text("#endsay", "Repeats every");
    night.create_silence();
    assert_eq!(night.clicks(), 2);
    assert_eq!(night.silenced_pods(), ["ledger-1", "ledger-2"]);
    let end = |state| time(&night.silences(state)[0]["endsAt"]);
    assert_eq!(end("pending") - end("active"), TimeDelta::weeks(1));

    night.go("/silences");
    night.window.see_text("#repeated", "next in 7 d");
    night.click("#repeated .btn", "Skip next");
    night.window.see_text("#done", "skipped once");
    assert_eq!((night.clicks(), end("pending") - end("active")), (1, TimeDelta::weeks(2)));
}

fn test_a_receiver_and_see_expected_alerts(night: &Night<'_>) {
    let w = night.window;
    night.go("/status");
    w.see_text("#expected", "never received");
    w.click_on("#r-mail .btn");
    w.see_text("h1", "Test delivered to mail");
    assert_only_read(night, 1);
    night.click(".btn", "Resolve the test");
    w.see_text("h1", "Resolved test delivered");
    let received = night.mail.notifications();
    let tests = received.iter().filter(|each| each.json["commonLabels"]["alertname"] == "CarillonReceiverTest");
    assert_eq!(tests.map(|test| test.status()).collect::<Vec<_>>(), ["firing", "resolved"]);

    night.server.post_alerts(&json!([{"labels": {"alertname": "Watchdog"}}]));
    night.go("/status");
    w.see_text("#expected .good", "received");
    w.click_on("#r-legacy .btn");
    w.see_text("h1", "Test not delivered to legacy");
    w.see_text(".note.c", "500");
}

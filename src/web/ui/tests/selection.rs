//! Tests that a silence for selected alerts matches no other alerts, now or later.

use super::*;
use crate::alert::Labels;

type Pairs<'a> = &'a [(&'a str, &'a str)];

fn editor_path(parameter: &str, alerts: &[Pairs<'_>]) -> String {
    let pair = |pairs: &Pairs<'_>| format!("{parameter}={}", Labels::from_pairs(pairs.iter().copied()).fingerprint());
    format!("/silences/new?{}", alerts.iter().map(pair).collect::<Vec<_>>().join("&"))
}

async fn submit(browser: &Browser, page: &str) -> crate::web::ui::testing::Reply {
    let (_, mut form) = fields(page, "id=\"ed\"");
    set(&mut form, "author", "mira");
    set(&mut form, "comment", "x");
    browser.post("/silences/new", &form).await
}

fn is_silenced(browser: &Browser, pairs: Pairs<'_>) -> bool {
    let labels = Labels::from_pairs(pairs.iter().copied());
    browser.api.silences.all().iter().any(|silence| silence.matches(&labels))
}

#[tokio::test]
async fn one_alert_is_silenced_alone_unless_the_user_widens_it() {
    let pod =
        |deployment, pod| [("alertname", "CrashLoop"), ("namespace", "cart"), ("deployment", deployment), ("pod", pod)];
    let selected = pod("api", "api-1");
    let replica = pod("api", "api-2");
    let database = pod("db", "db-1");

    for (scope, silenced) in [("", [true, false, false]), ("anywhere", [true, true, false]), ("name", [true; 3])] {
        let browser = Browser::new();
        browser.post_labels(&[&selected, &[("alertname", "Other")]]).await;
        let path = format!("{}&scope={scope}", editor_path("from", &[&selected]));
        assert_eq!(submit(&browser, &browser.page(&path).await).await.status, 303);
        assert_eq!([selected, replica, database].map(|pairs| is_silenced(&browser, &pairs)), silenced, "{scope}");

        browser.post_labels(&[&replica, &database]).await;
        let page = browser.page(&path).await;
        for text in ["Only this alert: CrashLoop", "on any pod (2 alerts)", "named CrashLoop in cart (3 alerts)"] {
            assert!(page.contains(text), "{text}");
        }
    }
}

#[tokio::test]
async fn several_alerts_have_the_same_scopes() {
    let pod = |deployment, pod| [("alertname", "CrashLoop"), ("deployment", deployment), ("pod", pod), ("node", pod)];
    let all = [pod("api", "1"), pod("api", "2"), pod("api", "3"), pod("db", "4")];
    for (text, silenced) in
        [("Only these alerts", 2), ("These alerts on any node or pod", 3), ("Everything named CrashLoop", 4)]
    {
        let browser = Browser::new();
        browser.post_labels(&[&all[0], &all[1], &all[2], &all[3], &[("alertname", "Other")]]).await;

        let page = browser.page(&editor_path("pick", &[&all[0], &all[1]])).await;
        let link = links(page.split_once(&format!("{text} ({silenced} alerts)")).unwrap().0).pop().unwrap();
        assert_eq!(submit(&browser, &browser.page(&resolved("/silences/new", &link)).await).await.status, 303);
        assert_eq!(all.iter().filter(|pairs| is_silenced(&browser, *pairs)).count(), silenced);
    }
}

#[tokio::test]
async fn an_alert_with_further_labels_is_not_silenced() {
    let browser = Browser::new();
    let selected = [("alertname", "A")];
    let other = [("alertname", "A"), ("disk", "b")];

    browser.post_labels(&[&selected, &other]).await;
    assert_eq!(submit(&browser, &browser.page(&editor_path("from", &[&selected])).await).await.status, 303);
    assert!(is_silenced(&browser, &selected) && !is_silenced(&browser, &other));
}

#[tokio::test]
async fn a_later_alert_with_further_labels_is_silenced_only_by_a_wider_scope() {
    let selected = [("alertname", "A")];
    let later = [("alertname", "A"), ("severity", "critical")];
    for (scope, silenced) in [("", 1), ("name", 2)] {
        let browser = Browser::new();
        browser.post_labels(&[&selected]).await;
        let page = browser.page(&format!("{}&scope={scope}", editor_path("from", &[&selected]))).await;
        assert_eq!(submit(&browser, &page).await.status, 303);

        browser.post_labels(&[&later]).await;
        let list = browser.page("/silences").await;
        assert!(list.contains(&format!("silences <b>{silenced}</b> now")), "{list}");
        assert_eq!(list.contains("no further labels"), silenced == 1);
        let editor = browser.page(&format!("/silences/{}/edit", browser.api.silences.all()[0].id)).await;
        assert_eq!(editor.contains("would be 2 without it"), silenced == 1);
    }
}

#[tokio::test]
async fn a_silence_that_is_widened_to_a_host_covers_its_alerts_with_further_labels() {
    let browser = Browser::new();
    let alert = [("alertname", "A"), ("instance", "web-05")];
    browser.post_labels(&[&alert, &[alert[0], ("device", "sda"), alert[1]], &[("alertname", "Other")]]).await;

    let page = browser.page(&editor_path("from", &[&alert])).await;
    submit(&browser, &page.replace("value=\"0\" checked", "value=\"0\"")).await;
    assert!(is_silenced(&browser, &[("alertname", "Raid"), ("device", "md0"), ("instance", "web-05")]));
    assert!(!is_silenced(&browser, &[("alertname", "A"), ("instance", "web-06")]));
}

#[tokio::test]
async fn the_list_folds_the_technical_matchers_of_a_selected_alert() {
    let browser = Browser::new();
    let alert = [("alertname", "A"), ("endpoint", "http"), ("pod", "cart-1"), ("uid", "e4e5")];
    browser.post_labels(&[&alert]).await;
    submit(&browser, &browser.page(&editor_path("from", &[&alert])).await).await;

    let list = browser.page("/silences").await;
    let (shown, folded) = list.split_once("<summary>3 more</summary>").unwrap();
    assert!(shown.contains("cart-1") && folded.contains("e4e5"));
}

#[tokio::test]
async fn an_unticked_label_is_named_as_allowed() {
    let browser = Browser::new();
    let alert = [("alertname", "A"), ("pod", "1")];
    browser.post_labels(&[&alert]).await;
    let page = browser.page(&editor_path("from", &[&alert])).await;
    submit(&browser, &page.replace("value=\"1\" checked", "value=\"1\"")).await;
    assert!(is_silenced(&browser, &[("alertname", "A"), ("pod", "2")]));
    assert!(browser.page("/silences").await.contains("no further labels except pod<"));
}

#[tokio::test]
async fn alerts_that_differ_in_several_labels_get_a_silence_each() {
    let browser = Browser::new();
    let alert = |name, team| [("alertname", name), ("severity", "critical"), ("service", team)];
    let errors = alert("Errors", "checkout");
    let lag = alert("Lag", "data");
    browser.post_labels(&[&errors, &lag]).await;

    let page = browser.page(&editor_path("pick", &[&errors, &lag, &lag])).await;
    assert!(page.contains("Silences 2 alerts now") && !page.contains("for all of"), "{page}");
    let next = resolved("/silences/new", &submit(&browser, &page).await.location.unwrap());
    assert!(browser.page(&next).await.contains("2 silences created"));
    let all = [errors, lag, alert("Errors", "data"), alert("Corruption", "data")];
    assert_eq!(all.map(|pairs| is_silenced(&browser, &pairs)), [true, true, false, false]);

    let (action, undo) = fields(&browser.page(&next).await, "method=\"post\"");
    browser.post(&resolved(&next, &action), &undo).await;
    assert_eq!(browser.silences(State::Expired).len(), 2);
}

#[tokio::test]
async fn a_selected_alert_that_resolves_is_reported_before_saving() {
    let browser = Browser::new();
    let a = [("alertname", "A"), ("x", "1")];
    let b = [("alertname", "B"), ("x", "2")];
    browser.post_labels(&[&a, &b]).await;
    let page = browser.page(&editor_path("pick", &[&a, &b])).await;

    let resolved = serde_json::json!([{"labels": {"alertname": "A", "x": "1"},
        "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2020-01-01T01:00:00Z"}]);
    browser.post_alerts(&resolved.to_string()).await;

    let refused = submit(&browser, &page).await;
    assert!(refused.status == 422 && refused.text.contains("1 selected alert has resolved"));
    assert_eq!(submit(&browser, &refused.text).await.status, 303);
    assert_eq!(browser.silences(State::Active), [r#"alertname="B",x="2",__label_names__=~"|alertname|x""#]);
}

/// Returns the URL of the editor behind the Silence button of the list's first group.
async fn group_editor(browser: &Browser, list: &str) -> String {
    let page = browser.page(list).await;
    resolved(list, links(page.split("class=\"g-acts\"").nth(1).unwrap()).iter().find(|to| to.contains("/new")).unwrap())
}

#[tokio::test]
async fn a_group_silences_what_the_list_showed_unless_the_user_widens_it() {
    fn alert<'a>(service: &'a str, pod: &'a str) -> [(&'a str, &'a str); 4] {
        [("alertname", "A"), ("service", service), ("pod", pod), ("instance", pod)]
    }

    // `later`: whether a later pod of the service is silenced. `hidden`: whether an alert that the filter hid is.
    for (size, scope, later, hidden) in [
        (1, "", false, false),
        (2, "", false, false),
        (2, "similar", true, false),
        (2, "group", true, true),
        (200, "", false, false),
        (201, "similar", true, false),
    ] {
        let browser = Browser::new();
        browser.post_labels(&[&alert("db", "db"), &[("alertname", "Other")]]).await;
        for n in 0..size {
            browser.post_labels(&[&alert("ledger", &n.to_string())]).await;
        }

        let path = group_editor(&browser, "/alerts?filter=ledger").await;
        let page = browser.page(&format!("{path}&scope={scope}")).await;
        let warning = page.split_once("id=\"wider\"").unwrap().1.split("</p>").next().unwrap();
        assert_eq!(warning.contains("also silences 1 alert that the group did not show"), hidden);
        assert_eq!(browser.page(&path).await.contains("id=\"ed\""), size <= 200, "a form without a choice");

        let next = resolved("/silences/new", &submit(&browser, &page).await.location.unwrap());
        let all = [alert("ledger", "0"), alert("ledger", "new"), alert("db", "db")];
        assert_eq!(all.map(|pairs| is_silenced(&browser, &pairs)), [true, later, hidden], "{size} {scope}");

        let (action, undo) = fields(&browser.page(&next).await, "silence/selected/expire");
        browser.post(&resolved(&next, &action), &undo).await;
        assert_eq!(browser.silences(State::Active), [""; 0], "{size} {scope}");
    }
}

#[tokio::test]
async fn a_selection_past_the_limit_is_reported() {
    let browser = Browser::new();
    crate::web::ui::testing::post_many(&browser.api, "A", 201).await;
    let picks: Vec<_> =
        browser.api.alerts.snapshot().iter().map(|entry| format!("pick={}", entry.fingerprint())).collect();
    let page = browser.page(&format!("/silences/new?{}", picks.join("&"))).await;
    assert!(page.contains("Only the first 200") && page.contains("Silences 200 alerts now"), "{page}");
}

#[tokio::test]
async fn a_group_that_is_gone_does_not_fall_back_to_the_lists_filter() {
    let page = Browser::new().page("/silences/new?filter=team%3Dweb&from=g-1").await;
    assert!(page.contains("No labels yet"), "{page}");
}

#[tokio::test]
async fn the_preview_counts_the_fallbacks_alert_only_if_the_silence_names_it() {
    let browser = Browser::new();
    let alarm = [("alertname", "NotificationUndelivered"), ("receiver", "pager"), ("undelivered_id", "1")];
    browser.post_labels(&[&alarm]).await;

    for (matcher, counts_it) in [
        ("n=env&o=!%3D&v=prod", false),
        ("n=receiver&o=%3D&v=pager", false),
        ("n=alertname&o=%3D&v=NotificationUndelivered", true),
    ] {
        let preview = browser.page(&format!("/ui/preview?on=0&{matcher}")).await;
        assert_eq!(preview.contains("Silences 1 alert now"), counts_it, "{preview}");
    }
}

#[tokio::test]
async fn the_preview_says_what_is_wrong_with_a_pattern() {
    let preview = Browser::new().page("/ui/preview?on=0&n=pod&o=%3D~&v=(a").await;
    assert!(preview.contains("pod: Pattern not finished: a ) is missing"), "{preview}");
}

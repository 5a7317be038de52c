//! Tests of the live updates of an open page.

use http::header;
use http_body_util::{BodyExt as _, Full};

use super::*;

/// Returns all values of the attribute `mark` in `text`.
fn ids(text: &str, mark: &str) -> Vec<String> {
    text.split(&format!(" {mark}=\"")).skip(1).map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
}

/// Returns the URL of the live update of `page`, for a browser that shows the groups and alerts in the HTML `shown`.
fn live(page: &str, shown: &str) -> String {
    let form = page.split("<form id=\"alert-list\"").nth(1).unwrap().split('>').next().unwrap();
    let url = resolved("/alerts", &attribute(form, "data-live").unwrap());
    format!(
        "{url}{}groups={}&alerts={}",
        if url.contains('?') { '&' } else { '?' },
        ids(shown, "data-g").join("."),
        ids(shown, "data-a").join(".")
    )
}

fn item<'p>(fragment: &'p str, mark: &str, id: &str) -> Option<&'p str> {
    let (_, rest) = fragment.split_once(&format!("<li {mark}=\"{id}\""))?;
    Some(rest.split("<li ").next().unwrap())
}

#[tokio::test]
async fn an_update_has_the_current_state_of_each_shown_alert() {
    let browser = Browser::new();
    let disk = |instance| [("alertname", "DiskFull"), ("dc", "a"), ("instance", instance)];
    browser.post_labels(&[&disk("i1"), &disk("i2"), &disk("i3")]).await;
    let page = browser.page("/alerts").await;

    let of = |instance: &str| {
        let all = browser.api.alerts.snapshot();
        all.iter().find(|entry| entry.labels().get("instance") == Some(instance)).unwrap().fingerprint().to_string()
    };
    let gone = of("i1");
    let silenced = of("i2");
    let stays = of("i3");

    let over = serde_json::json!([{"labels": {"alertname": "DiskFull", "dc": "a", "instance": "i1"},
        "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2020-01-01T01:00:00Z"}]);
    browser.post_alerts(&over.to_string()).await;
    browser.post_labels(&[&disk("i4")]).await;
    let (action, mut form) = fields(&browser.page(&format!("/silences/new?from={silenced}")).await, "id=\"ed\"");
    set(&mut form, "author", "mira");
    set(&mut form, "comment", "swap");
    assert_eq!(browser.post(&resolved("/silences/new", &action), &form).await.status, 303);

    for (view, page) in [("", page), ("?view=flat", browser.page("/alerts?view=flat").await)] {
        let fragment = browser.page(&live(&browser.page(&format!("/alerts{view}")).await, &page)).await;
        assert!(item(&fragment, "data-a", &gone).is_none(), "{fragment}");
        assert!(item(&fragment, "data-a", &silenced).unwrap().contains("“swap” (mira)"), "{fragment}");
        assert!(item(&fragment, "data-a", &silenced).unwrap().contains("End silence"), "{fragment}");
        assert!(!item(&fragment, "data-a", &stays).unwrap().contains("silenced"), "{fragment}");
        assert!(!view.is_empty() || fragment.contains(" data-size=\"3\""), "i4 came: {fragment}");
    }
}

#[tokio::test]
async fn alerts_that_moved_to_another_page_are_not_reported_as_gone() {
    let browser = Browser::new();
    let post = async |names: std::ops::Range<usize>, severity: &str| {
        let names: Vec<String> = names.map(|n| format!("Alert{n:03}")).collect();
        let labels: Vec<_> = names.iter().map(|name| [("alertname", name.as_str()), ("severity", severity)]).collect();
        browser.post_labels(&labels.iter().map(|labels| &labels[..]).collect::<Vec<_>>()).await;
    };
    post(0..50, "warning").await;

    for (view, new) in [("", 100..103), ("?view=flat", 103..106)] {
        let before = browser.page(&format!("/alerts{view}")).await;
        post(new, "critical").await;
        let fragment = browser.page(&live(&before, &before)).await;
        let mark = if view.is_empty() { "data-g" } else { "data-a" };
        let shown = ids(&before, mark);
        assert!(shown.len() >= 50 && shown.iter().all(|id| item(&fragment, mark, id).is_some()), "{fragment}");
        assert_eq!(fragment.matches(" data-off").count(), 3, "{fragment}");
    }
}

#[tokio::test]
async fn the_second_page_gets_its_own_updates() {
    let browser = Browser::new();
    let names: Vec<String> = (0..70).map(|n| format!("Alert{n:03}")).collect();
    let labels: Vec<_> = names.iter().map(|name| [("alertname", name.as_str())]).collect();
    browser.post_labels(&labels.iter().map(|labels| &labels[..]).collect::<Vec<_>>()).await;

    for (first, mark) in [("/alerts", "data-g"), ("/alerts?view=flat", "data-a")] {
        let next = links(&browser.page(first).await).into_iter().find(|link| link.contains("after=")).unwrap();
        let second = browser.page(&resolved("/alerts", &next)).await;
        assert_eq!(ids(&second, mark).len(), 20);
        assert_eq!(ids(&browser.page(&live(&second, &second)).await, mark), ids(&second, mark));
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_announces_changes_and_does_not_count_against_the_concurrency_limit() {
    let browser = Browser::with(&WebOptions { get_concurrency: 1, ..WebOptions::default() }, "");
    let request = browser.request("GET", "/ui/stream").header("accept-encoding", "gzip").body(Full::default()).unwrap();
    let answer = browser.server.answer(request).await;
    assert_eq!(
        (answer.status().as_u16(), &answer.headers()[header::CONTENT_TYPE]),
        (200, &"text/event-stream".parse().unwrap())
    );
    assert!(answer.headers().get(header::CONTENT_ENCODING).is_none());

    let mut body = answer.into_body();
    let mut event =
        async || String::from_utf8(body.frame().await.unwrap().unwrap().into_data().unwrap().to_vec()).unwrap();
    assert!(event().await.ends_with("data: news\n\n"), "it asks at once");
    browser.post_labels(&[&[("alertname", "A")]]).await;
    assert_eq!(event().await, "data: news\n\n");
    assert_eq!(event().await, "data: still\n\n");
    assert!(browser.page("/alerts").await.contains("<h1>1 firing</h1>"), "the one place is free");
}

#[tokio::test]
async fn alerts_that_move_up_from_the_next_page_are_not_reported_as_new() {
    for (view, mark) in [("", "data-g"), ("&view=flat", "data-a")] {
        let browser = Browser::new();
        let alert = |name: &str| serde_json::json!({"labels": {"alertname": name}, "startsAt": "2020-01-01T00:00:00Z"});
        let mut alerts: Vec<_> = (0..60).map(|n| alert(&format!("B{n:02}"))).collect();
        browser.post_alerts(&serde_json::json!(alerts).to_string()).await;
        let before = browser.page(&format!("/alerts?sort=name{view}")).await;

        alerts.truncate(3);
        for alert in &mut alerts {
            alert["endsAt"] = "2020-01-01T01:00:00Z".into();
        }
        alerts.push(alert("A"));
        browser.post_alerts(&serde_json::json!(alerts).to_string()).await;

        let fragment = browser.page(&live(&before, &before)).await;
        let shown = ids(&before, mark);
        let added = ids(&fragment, mark).into_iter().filter(|id| !shown.contains(id));
        let are_new = added.map(|id| !item(&fragment, mark, &id).unwrap().starts_with(" data-off"));
        assert_eq!(Vec::from_iter(are_new), [true, false, false], "{fragment}");
    }
}

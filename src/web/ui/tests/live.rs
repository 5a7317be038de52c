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

    let describe = |group| ["data-g", "data-content", "data-a"].map(|mark| ids(group, mark)).concat().join(".");
    let groups: Vec<_> = shown.split("<section class=\"g").skip(1).map(describe).collect();
    let items = if groups.is_empty() { ids(shown, "data-a") } else { groups };
    format!("{url}{}shown={}", if url.contains('?') { '&' } else { '?' }, items.join("&shown="))
}

/// Returns the markup of the row or group `id`, without ages.
fn item(html: &str, mark: &str, id: &str) -> Option<String> {
    let (before, rest) = html.split_once(&format!(" {mark}=\"{id}\""))?;
    let tag = before.rsplit('<').next()?.split(' ').next()?;
    let markup = rest.split(&format!("</{tag}>")).next()?;
    Some(regex::Regex::new("</time> <span>[^<]*").unwrap().replace_all(markup, "").into_owned())
}

/// Returns the ids of the groups or rows that an update counts as belonging on the page.
fn listed(update: &str) -> Vec<String> {
    ids(update.split("id=\"listed\"").nth(1).unwrap(), "value")
}

fn pod(n: usize, start: &str, is_firing: bool) -> serde_json::Value {
    let end = if is_firing { "2096-01-01T00:00:00Z" } else { "2021-01-01T00:00:00Z" };
    serde_json::json!({"labels": {"alertname": "A", "pod": format!("p{n}")}, "startsAt": start, "endsAt": end})
}

#[tokio::test]
async fn an_update_renders_unchanged_rows_and_heads_as_the_page_did() {
    let browser = Browser::new();
    let disk = |instance| [("alertname", "DiskFull"), ("dc", "a"), ("instance", instance)];
    browser.post_labels(&[&disk("i1"), &disk("i2"), &[("alertname", "Single"), ("pod", "p")]]).await;

    for view in ["groups", "routes", "flat", "custom"] {
        let page = browser.page(&format!("/alerts?view={view}")).await;
        let update = browser.page(&live(&page, &page)).await;
        assert_eq!(ids(&page, "data-a").len(), 3);
        for mark in ["data-g", "data-a"] {
            for id in ids(&page, mark) {
                assert_eq!(item(&update, mark, &id), item(&page, mark, &id), "{view}");
            }
        }
    }
}

#[tokio::test]
async fn alerts_that_come_and_go_are_counted_also_in_a_closed_or_long_group() {
    const OLD: &str = "2020-01-01T00:00:00Z";
    const NEW: &str = "2020-06-01T00:00:00Z";

    for (size, is_closed) in [(3, false), (60, false), (60, true)] {
        for (added, start, left) in [(1, NEW, 1), (1, OLD, 1), (2, NEW, 3), (2, OLD, 0), (0, NEW, 2), (0, NEW, 0)] {
            let browser = Browser::new();
            browser.post_alerts(&(0..size).map(|n| pod(n, OLD, true)).collect::<serde_json::Value>().to_string()).await;
            if is_closed {
                browser.post_labels(&[&[("alertname", "Other")]]).await;
            }
            let page = browser.page("/alerts?sort=name").await;
            assert_eq!(page.contains("data-fragment"), is_closed);

            let changes = (0..left).map(|n| pod(n, OLD, false)).chain((0..added).map(|n| pod(100 + n, start, true)));
            browser.post_alerts(&changes.collect::<serde_json::Value>().to_string()).await;
            let update = browser.page(&live(&page, &page)).await;
            let counted = ["data-added", "data-left"].map(|mark| ids(&update, mark)[0].parse::<usize>().unwrap());
            assert_eq!(counted, [added, left], "{size} alerts, closed: {is_closed}, start: {start}");
            assert!(ids(&update, "data-a").iter().all(|id| page.contains(id)), "a new alert gets no row");
        }
    }
}

#[tokio::test]
async fn a_long_group_fires_again_if_only_an_alert_without_a_row_does() {
    let browser = Browser::new();
    let made = |n: usize| serde_json::json!({"labels": {"alertname": "A", "n": n.to_string(), "severity": "critical"}});
    browser.post_alerts(&(0..55).map(made).collect::<serde_json::Value>().to_string()).await;
    let page = browser.page("/alerts").await;

    let alerts = browser.api.alerts.snapshot();
    let rows = ids(&page, "data-a");
    let with_row = alerts.iter().filter(|alert| rows.contains(&alert.fingerprint().to_string()));
    let values = Vec::from_iter(with_row.filter_map(|alert| alert.labels().get("n"))).join("%7C");
    let (_, mut form) = fields(&browser.page(&format!("/silences/new?filter=n%3D~%22{values}%22")).await, "id=\"ed\"");
    set(&mut form, "author", "mira");
    set(&mut form, "comment", "swap");
    set(&mut form, "sure", "1");
    assert_eq!(browser.post("/silences/new", &form).await.status, 303);

    let update = browser.page(&live(&page, &page)).await;
    let tag = update.split("<section class=\"g").nth(1).unwrap().split('>').next().unwrap();
    assert!(tag.contains("data-fires") && tag.contains("data-crit"), "{tag}");
}

#[tokio::test]
async fn a_group_of_one_keeps_its_labels_when_its_neighbour_resolves() {
    let browser = Browser::new();
    let made = |name: &str, topic: &str| serde_json::json!({"labels": {"alertname": name, "instance": "kafka:9308", "topic": topic, "partition": topic}});
    let mut neighbour = made("Other", "orders");
    browser.post_alerts(&serde_json::json!([made("Lag", "payments"), neighbour]).to_string()).await;
    let page = browser.page("/alerts?sort=name").await;

    neighbour["endsAt"] = "2021-01-01T00:00:00Z".into();
    browser.post_alerts(&serde_json::json!([neighbour]).to_string()).await;
    let (update, id) = (browser.page(&live(&page, &page)).await, &ids(&page, "data-g")[0]);
    assert!(item(&update, "data-g", &ids(&page, "data-g")[1]).is_none());
    assert_eq!(item(&update, "data-g", id), item(&page, "data-g", id));
}

#[tokio::test]
async fn the_list_turns_to_the_page_of_an_alert_and_gives_it_a_row() {
    let browser = Browser::new();
    for n in 0..110 {
        crate::web::ui::testing::post_many(&browser.api, &format!("A{n:03}"), if n == 105 { 70 } else { 2 }).await;
    }

    for alert in browser.api.alerts.snapshot().iter().step_by(23) {
        for view in ["groups", "routes", "flat", "custom"] {
            let id = alert.fingerprint().to_string();
            let page = browser.page(&format!("/alerts?view={view}&sort=name&show={id}")).await;
            assert!(ids(&page, "data-a").contains(&id), "{view}: {:?}", alert.labels());
        }
    }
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
        assert!(!view.is_empty() || fragment.contains(" data-added=\"1\""), "i4 came: {fragment}");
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
        assert_eq!(shown.iter().filter(|id| !listed(&fragment).contains(id)).count(), 3, "{fragment}");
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
        let update = browser.page(&live(&second, &second)).await;
        assert_eq!([ids(&update, mark), listed(&update)], [ids(&second, mark), ids(&second, mark)]);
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
        assert_eq!(listed(&fragment).iter().filter(|id| !shown.contains(id)).count(), 1, "{fragment}");
    }
}

#[tokio::test]
async fn only_a_group_that_has_begun_to_fire_is_new() {
    let browser = Browser::new();
    let names: Vec<String> = (0..70).map(|n| format!("B{n:02}")).collect();
    let labels: Vec<_> = names.iter().map(|name| [("alertname", name.as_str())]).collect();
    browser.post_labels(&labels.iter().map(|labels| &labels[..]).collect::<Vec<_>>()).await;
    tokio::time::sleep(std::time::Duration::from_millis(2)).await;
    let all = browser.page("/alerts?sort=name").await;
    let silenced = browser.page("/alerts?sort=name&state=silenced").await;

    let editor = browser.page("/silences/new?comment=c&filter=alertname%3D~%22B6%5B0-2%5D%22").await;
    let (_, mut form) = fields(&editor, "id=\"ed\"");
    set(&mut form, "author", "mira");
    assert_eq!(browser.post("/silences/new", &form).await.status, 303);
    browser.post_labels(&[&[("alertname", "A")]]).await;

    for (page, unseen, new) in [(all, 1, 1), (silenced, 3, 0)] {
        let update = browser.page(&live(&page, &page)).await;
        assert_eq!(listed(&update).iter().filter(|id| !page.contains(*id)).count(), unseen);
        assert_eq!(update.matches(" data-new>").count(), new);
    }
}

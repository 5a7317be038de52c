//! Tests of Undo, time zones, and pages with many nodes or receivers.

use super::*;
use crate::web::{
    api::{
        ClusterStatus, MemberStatus,
        testing::{api, clustered_api},
    },
    ui::testing::CONFIG,
};

#[tokio::test]
async fn several_expired_silences_come_back_as_they_were() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A")], &[("alertname", "B")], &[("alertname", "C")]]).await;
    for name in ["A", "B"] {
        let (_, mut form) =
            fields(&browser.page(&format!("/silences/new?filter=alertname%3D{name}")).await, "id=\"ed\"");
        for (field, value) in [("author", "mira"), ("comment", "both"), ("an", "ticket"), ("av", "T-1")] {
            set(&mut form, field, value);
        }
        assert_eq!(browser.post("/silences/new", &form).await.status, 303);
    }

    let ends: BTreeSet<i64> = browser.api.silences.all().iter().map(|silence| silence.ends_at.timestamp()).collect();
    let ids: Vec<String> = browser.api.silences.all().iter().map(|silence| format!("id={}", silence.id)).collect();
    let path = format!("/silences/expire?{}", ids.join("&"));
    let (action, form) = fields(&browser.page(&path).await, "method=\"post\"");
    let done = resolved(&path, &browser.post(&resolved(&path, &action), &form).await.location.unwrap());
    let page = browser.page(&done).await;
    assert!(page.contains("2 silences ended."), "{page}");
    assert_eq!(browser.silences(State::Active).len(), 0);

    let (action, form) = fields(&page, "silences/restore");
    assert_eq!(browser.post_from("/silences/restore", &form, "https://evil.example").await.status, 403);
    let back = browser.post(&resolved(&done, &action), &form).await;
    assert!(
        browser.page(&resolved("/silences/restore", &back.location.unwrap())).await.contains("2 silences made again")
    );

    let mut active = browser.silences(State::Active);
    active.sort();
    assert_eq!(active, ["alertname=\"A\"", "alertname=\"B\""]);
    let now = browser.api.clock.now();
    let all = browser.api.silences.all();
    let active: Vec<_> = all.iter().filter(|silence| silence.state(now) == State::Active).collect();
    assert!(active.iter().all(|silence| silence.annotations["ticket"] == "T-1" && &*silence.created_by == "mira"));
    assert!(active.iter().all(|silence| ends.contains(&silence.ends_at.timestamp())));
}

#[tokio::test]
async fn a_chosen_zone_applies_to_all_pages_but_not_to_a_form_that_was_already_open() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A")], &[("alertname", "B")]]).await;
    browser.cookies.borrow_mut().push(("carillon_tz".into(), "Asia%2FKolkata".into()));
    let (_, mut form) = fields(&browser.page("/silences/new?filter=alertname%3DA").await, "id=\"ed\"");

    assert!(browser.page("/help?zone=Berlin").await.contains("There is no zone Berlin."));
    assert_eq!(browser.get("/help?zone=America%2FNew_York").await.status, 303);
    assert!(browser.page("/alerts").await.contains("Times in <span data-zone-name>America/New_York"));

    // The form's time is in the zone in which the form was opened.
    for (name, value) in [("author", "mira"), ("comment", "x"), ("d", "x"), ("ea", "2096-01-01T12:00")] {
        set(&mut form, name, value);
    }
    assert_eq!(browser.post("/silences/new", &form).await.status, 303);
    assert_eq!(browser.api.silences.all()[0].ends_at.to_rfc3339(), "2096-01-01T06:30:00+00:00");

    assert_eq!(browser.get("/help?zone=").await.status, 303);
    assert!(browser.page("/alerts").await.contains("Times in <span data-zone-name>Asia/Kolkata"));
}

#[tokio::test]
async fn the_preview_shows_a_future_start() {
    let browser = Browser::new();
    let page = browser.page("/silences/new?n=a&o=%3D&v=b&on=0&sa=2096-01-02T08:00&d=2h").await;
    assert!(
        page.contains("Begins <b><time datetime=\"2096-01-02T08:00:00Z\">2 Jan 2096 08:00</time></b>, in "),
        "{page}"
    );
    assert!(page.contains("2 h, until <time datetime=\"2096-01-02T10:00:00Z\">"), "{page}");
}

#[tokio::test]
async fn very_many_receivers_are_suggested_and_not_listed() {
    let names: Vec<String> = (0..300).map(|n| format!("{{name: 'team.{n:03}'}}")).collect();
    let config = format!("{{route: {{receiver: team.007, group_by: [alertname]}}, receivers: [{}]}}", names.join(", "));
    let browser = Browser::of(api(&config), &WebOptions::default(), "");
    browser.post_labels(&[&[("alertname", "A")]]).await;

    for path in ["/alerts", "/why"] {
        let page = browser.page(path).await;
        assert!(page.contains("<input id=\"rcv\" name=\"receiver\"") && !page.contains("team.1"), "{path}");
    }

    let offered = browser.page("/ui/suggest?what=receiver&q=TEAM").await;
    let first = offered.split("<li ").nth(1).unwrap();
    assert!(first.contains("data-filter=\"team\\.007\"") && first.contains("1 alert"), "{offered}");
    assert_eq!(offered.matches("<li ").count(), 8);
    assert!(browser.page("/alerts?receiver=team%5C.007").await.contains("<h1>1 firing</h1>"));
}

pub(super) fn member(n: usize) -> MemberStatus {
    let is_self = n == 0;
    MemberStatus {
        program: crate::cluster::Program::Carillon,
        name: format!("n{n}"),
        address: format!("10.0.0.{n}:9094"),
        version: "1.0.0".into(),
        state: if n == 5 { "down" } else { "alive" },
        is_self,
        position: (n != 5).then_some(n as u64),
        last_exchange: (!is_self).then(|| std::time::Duration::from_secs(2)),
        round_trip: (n > 1).then(|| std::time::Duration::from_micros(417)),
        clock_offset: (!is_self).then(|| chrono::TimeDelta::milliseconds(3)),
        unacknowledged: 0,
        udp: Some(true),
        tcp: Some(true),
    }
}

#[tokio::test]
async fn nine_nodes_are_a_table_in_which_each_fact_has_its_column() {
    let members = (0..9).map(member).collect();
    let cluster = ClusterStatus { name: Some("n0".into()), settled: true, members, ..ClusterStatus::default() };
    let browser = Browser::of(clustered_api(CONFIG, cluster), &WebOptions::default(), "");

    let page = browser.page("/cluster").await;
    let table = page.split("<table class=\"tbl-cards nodes-t\">").nth(1).unwrap().split("</table>").next().unwrap();
    let columns = table.matches("<th>").count();
    for row in table.split("<tr>").skip(2) {
        assert_eq!(row.matches("<td").count(), columns, "{row}");
    }
    assert!(page.contains("8 of 9 nodes are alive"));

    // The node that is down does not receive a new silence.
    browser.post_labels(&[&[("alertname", "A")], &[("alertname", "B")]]).await;
    let (_, mut form) = fields(&browser.page("/silences/new?filter=alertname%3DA").await, "id=\"ed\"");
    set(&mut form, "author", "mira");
    set(&mut form, "comment", "x");
    let made = browser.post("/silences/new", &form).await.location.unwrap();
    assert!(
        browser.page(&resolved("/silences/new", &made)).await.contains("Not known yet on <bdi>n5</bdi>: unreachable.")
    );
}

async fn cluster_page_with(peer: MemberStatus) -> String {
    let members = vec![member(0), peer];
    let cluster = ClusterStatus { name: Some("n0".into()), settled: true, members, ..ClusterStatus::default() };
    Browser::of(clustered_api(CONFIG, cluster), &WebOptions::default(), "").page("/cluster").await
}

#[tokio::test]
async fn the_cluster_page_is_green_only_while_all_answer_and_says_what_it_covers() {
    let page = cluster_page_with(member(1)).await;
    assert!(page.contains("class=\"verdict\""), "{page}");
    assert!(page.contains("Not every node says which configuration it has. No delivery is failing on this node."));

    let page = cluster_page_with(MemberStatus { state: "suspect", ..member(1) }).await;
    assert!(page.contains("class=\"verdict w\"") && page.contains("<bdi>n1</bdi></b> does not answer"), "{page}");
}

#[tokio::test]
async fn a_node_without_a_name_is_shown_with_its_address() {
    let name = "01MB57FECQNWMBSDRPMM7J64Z4".to_owned();
    let page = cluster_page_with(MemberStatus { name, state: "suspect", ..member(1) }).await;
    assert!(page.contains("<bdi>10.0.0.1:9094 (…MM7J64Z4)</bdi></b> does not answer"), "{page}");
}

#[tokio::test]
async fn the_cluster_page_shows_alertmanagers_and_a_configured_node_that_has_left() {
    use crate::cluster::{MemberlessAddress, Program};
    let members = vec![member(0), MemberStatus { program: Program::Alertmanager, ..member(1) }];
    let left = Some(("<n2>".to_owned(), std::time::Duration::from_secs(60)));
    let absent = vec![MemberlessAddress { address: "127.0.0.1:9413".parse().unwrap(), left }];
    let cluster = ClusterStatus {
        name: Some("n0".into()),
        settled: true,
        members,
        memberless: absent,
        ..ClusterStatus::default()
    };

    let page = Browser::of(clustered_api(CONFIG, cluster), &WebOptions::default(), "").page("/cluster").await;
    for part in [
        "2 of 3 nodes are alive",
        "&lt;n2&gt;</bdi></b> left at",
        "and 127.0.0.1:9413 does not answer",
        "&#60;n2&#62; is unreachable",
        "1 node runs Alertmanager",
        "<dt>program</dt><dd>Alertmanager</dd>",
    ] {
        assert!(page.contains(part), "{part}");
    }
}

#[tokio::test]
async fn the_alerts_page_warns_until_the_node_has_settled() {
    let cluster = |settled| ClusterStatus { name: Some("n0".into()), settled, ..ClusterStatus::default() };
    for settled in [true, false] {
        let browser = Browser::of(clustered_api(CONFIG, cluster(settled)), &WebOptions::default(), "");
        browser.post_labels(&[&[("alertname", "A")]]).await;
        assert_eq!(
            browser.page("/alerts").await.contains("is catching up.</b> It shows alerts and sends no notifications"),
            !settled
        );
    }
}

#[tokio::test]
async fn an_empty_list_shows_when_alerts_were_last_received() {
    let browser = Browser::new();
    let over = serde_json::json!([{"labels": {"alertname": "A"}, "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2020-01-01T01:00:00Z"}]);
    browser.post_alerts(&over.to_string()).await;
    let page = browser.page("/alerts").await;
    assert!(
        page.contains("Nothing is firing.") && page.contains("Alerts were received last 0 s ago, at <time"),
        "{page}"
    );
}

#[tokio::test]
async fn alert_names_are_shown_when_grouping_by_other_labels() {
    let config = "{route: {receiver: x, group_by: [cluster]}, receivers: [{name: x}]}";
    let browser = Browser::of(api(config), &WebOptions::default(), "");
    browser
        .post_labels(&[
            &[("alertname", "DiskFull"), ("cluster", "a"), ("instance", "i1"), ("severity", "critical")],
            &[("alertname", "HostDown"), ("cluster", "a"), ("instance", "i2")],
            &[("alertname", "JobLate"), ("cluster", "b"), ("job", "j1")],
            &[("alertname", "JobLate"), ("cluster", "b"), ("job", "j2")],
        ])
        .await;

    let page = browser.page("/alerts").await;
    assert_eq!(super::list::texts(&page, "x", "</div>")[0], "cluster=a 2 alerts DiskFull, HostDown");

    let lines = page.split("<div class=\"x\">").skip(1).map(|rest| rest.split("<span class=\"time").next().unwrap());
    let rows: Vec<&str> = lines.filter(|line| !line.starts_with("<h2>")).collect();
    assert!(rows[0].starts_with("<b><bdi>DiskFull</bdi></b>") && rows[1].starts_with("<b><bdi>HostDown</bdi></b>"));
    assert!(rows[2].contains("JobLate"), "also where its neighbours have the same name: {rows:?}");
    assert!(page.contains("notifies nobody: it has no integration"));
    assert!(browser.page("/cluster").await.contains("Nobody: its receiver has no integration."));
}

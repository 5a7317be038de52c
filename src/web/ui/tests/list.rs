//! Tests of the groups, rows, counts and buttons of the Alerts page.

use chrono::TimeDelta;
use serde_json::json;

use super::*;
use crate::web::api::testing::api;

const CONFIG: &str = "
route:
  receiver: team
  group_by: [alertname, dc]
  routes:
    - {matchers: [severity=critical], receiver: pager, continue: true}
    - {matchers: [severity=critical], receiver: second, group_by: ['...'], continue: true}
    - {receiver: team}
inhibit_rules:
  - {name: node-hides-pods, source_matchers: [alertname=NodeDown], target_matchers: [alertname=PodDown], equal: [dc, node]}
receivers: [{name: team}, {name: pager}, {name: second}]
";

/// Returns a browser whose server has `alerts`, each written as `Name label=value ...`.
pub(super) async fn with_alerts(alerts: &[&str]) -> Browser {
    let browser = Browser::of(api(CONFIG), &WebOptions::default(), "");
    for alert in alerts {
        let labels: Vec<_> = alert.split(' ').map(|pair| pair.split_once('=').unwrap_or(("alertname", pair))).collect();
        browser.post_labels(&[&labels]).await;
    }
    browser
}

pub(super) async fn silence(browser: &Browser, name: &str, value: &str, comment: &str) {
    let now = browser.api.clock.now();
    let body = json!({"matchers": [{"name": name, "value": value, "isRegex": false}], "createdBy": "minh",
        "comment": comment, "startsAt": now.to_rfc3339(), "endsAt": (now + TimeDelta::hours(1)).to_rfc3339()});
    let request = browser.request("POST", "/api/v2/silences").header("content-type", "application/json");
    assert_eq!(browser.send(request.body(Full::from(body.to_string())).unwrap()).await.status, 200);
}

/// Returns the HTML from the start of each element of `class` up to the text `end`.
pub(super) fn parts<'p>(page: &'p str, class: &str, end: &str) -> Vec<&'p str> {
    let start = format!(" class=\"{class}\"");
    page.split(&start).skip(1).map(|rest| rest.split_once('>').unwrap().1.split(end).next().unwrap()).collect()
}

/// Like [`parts`], but without tags.
pub(super) fn texts(page: &str, class: &str, end: &str) -> Vec<String> {
    let plain = |html: &str| html.split('<').filter_map(|part| part.rsplit('>').next()).collect::<String>();
    parts(page, class, end)
        .into_iter()
        .map(|html| plain(html).split_whitespace().collect::<Vec<_>>().join(" "))
        .collect()
}

#[tokio::test]
async fn an_alert_with_several_receivers_is_one_row() {
    let browser = with_alerts(&["A pod=1 severity=critical", "A pod=2 severity=warning"]).await;
    for (query, groups, rows) in
        [("", 1, 2), ("view=custom", 1, 2), ("view=routes", 3, 4), ("receiver=second", 1, 1), ("view=flat", 0, 2)]
    {
        let page = browser.page(&format!("/alerts?{query}")).await;
        assert_eq!((page.matches(" data-g=").count(), page.matches(" data-a=").count()), (groups, rows), "{query}");
    }

    for path in ["/alerts", "/alerts?view=custom"] {
        assert_eq!(texts(&browser.page(path).await, "rcv", "<svg"), ["pager (1)", "second (1)", "team"]);
    }
    assert_eq!(texts(&browser.page("/alerts?view=routes&receiver=team").await, "rcv", "<svg"), ["team"]);
}

#[tokio::test]
async fn a_long_list_opens_only_critical_groups() {
    let browser = with_alerts(&["A severity=critical", "B severity=critical", "B severity=info"]).await;
    assert_eq!(browser.page("/alerts").await.matches(" data-a=").count(), 3);
    crate::web::ui::testing::post_many(&browser.api, "C", 48).await;
    assert_eq!(browser.page("/alerts").await.matches(" data-a=").count(), 1);
}

#[tokio::test]
async fn rows_show_the_labels_that_tell_them_apart() {
    for (alerts, first_row) in [
        (
            &[
                "A dc=x instance=i job=j pod=p prometheus=k service=s severity=warning",
                "A dc=x instance=j job=j pod=q prometheus=k service=t",
            ][..],
            "pod=p instance=i service=s +2",
        ),
        (&["A job=j pod=p queue=q uid=1 severity=warning", "A job=j pod=p queue=r uid=2"], "pod=p queue=q uid=1 +1"),
        (&["A dc=x pod=p severity=warning", "A dc=x pod=p severity=info"], "severity=warning pod=p"),
    ] {
        let page = with_alerts(alerts).await.page("/alerts").await;
        let rows = page.split_once("<li class=\"a\"").unwrap().1;
        assert_eq!(texts(rows, "t", "\n")[0], first_row);
    }

    let page = with_alerts(&["KubeDeploymentReplicasMismatch"]).await.page("/alerts").await;
    assert!(page.contains("Kube<wbr>Deployment<wbr>Replicas<wbr>Mismatch"));
}

#[tokio::test]
async fn an_open_row_has_link_buttons_and_does_not_repeat_the_summary() {
    let browser = with_alerts(&[]).await;
    let annotations = json!({"summary": "Disk full", "runbook_url": "https://r.example/1", "dashboard": "ask ops"});
    browser.post_alerts(&json!([{"labels": {"alertname": "A"}, "annotations": annotations}]).to_string()).await;

    let page = browser.page("/alerts").await;
    assert_eq!(texts(&page, "a-body", "<h3"), ["AcknowledgeSilenceWhyRunbookdashboardask ops"]);
    assert!(links(&page).contains(&"https://r.example/1".to_owned()));
}

#[tokio::test]
async fn alerts_are_counted_by_labels_that_split_them_well() {
    let alerts: Vec<String> = (0..20)
        .map(|n| format!("A pod={n} job={} team={} az={}", n / 18, if n < 12 { "web" } else { "db" }, n % 2))
        .collect();
    let browser = with_alerts(&alerts.iter().map(String::as_str).collect::<Vec<_>>()).await;

    let page = browser.page("/alerts").await;
    assert_eq!(texts(&page, "facets", "</nav>"), ["team: web 12 db 8 more labels az: 0 10 1 10"]);
    let narrowed = browser.page(&resolved("/alerts", &links(parts(&page, "facets", "</nav>")[0])[0])).await;
    assert_eq!(texts(&narrowed, "facets", "</nav>"), ["az: 0 6 1 6"]);
}

#[tokio::test]
async fn a_silenced_alert_keeps_its_severity_and_offers_to_extend_or_end_the_silence() {
    let browser = with_alerts(&["A pod=1 severity=critical", "A pod=2"]).await;
    silence(&browser, "alertname", "A", "swap").await;

    let page = browser.page("/alerts?state=silenced").await;
    assert!(parts(&page, "a", "</summary>")[0].contains("aria-label=\"critical\""));
    assert_eq!(texts(&page, "a-acts", "</li>")[0], "Extend 2 hEnd silence 2 alertsWhy");
    assert!(parts(&page, "g-acts", "</div>")[0].contains("End silence <small>2 alerts</small></button>"));
    assert!(
        parts(&page, "a-acts", "</li>")[0].contains("End silence <small>2 alerts</small></a>"),
        "the other row is affected, so it asks"
    );

    let why = links(parts(&page, "a-acts", "</li>")[0]).pop().unwrap();
    assert!(browser.page(&resolved("/alerts", &why)).await.contains("End silence (2 alerts)"));
    assert!(browser.page("/alerts").await.contains("2 alerts fire (1 critical), silenced until"));
}

#[tokio::test(start_paused = true)]
async fn acknowledged_groups_count_as_firing_and_keep_their_position() {
    let browser = with_alerts(&["A", "B severity=critical", "C"]).await;
    for (name, comment) in [("A", "ACK! <disk> ordered"), ("B", "ACK! acknowledged"), ("C", "see ACK!")] {
        silence(&browser, "alertname", name, comment).await;
        tokio::time::advance(std::time::Duration::from_secs(1)).await;
    }

    let page = browser.page("/alerts").await;
    assert_eq!(
        texts(&page, "sum", "</div>"),
        ["2 firing 1 critical 1 without severity of them 2 acknowledgedand 1 silenced"]
    );

    let reasons = texts(&page, "delivery", "</summary>");
    assert!(
        reasons[1].starts_with("minh is on it since") && reasons[1].ends_with("· &lt;disk&gt; ordered"),
        "{reasons:?}"
    );
    assert!(!reasons[0].contains('·') && reasons[2].starts_with("silenced by"), "{reasons:?}");
    assert_eq!(
        texts(&page, "actions", "</span>"),
        [&["Hand backTake over"; 4][..], &["Extend 2 hEnd silence"; 2]].concat()
    );
    assert!(browser.page("/alerts?state=acknowledged").await.contains("<h1>2 acknowledged</h1>"));
}

#[tokio::test]
async fn acknowledging_a_group_never_reaches_alerts_outside_it() {
    let browser = with_alerts(&["A team=web pod=1", "A team=web pod=2", "A team=db pod=3"]).await;
    let action = async |query: &str| {
        let page = browser.page(&format!("/alerts?{query}")).await;
        attribute(parts(&page, "g-acts", "</div>")[0], "formaction")
    };

    for (query, alerts) in
        [("", 3), ("filter=team%3Dweb", 2), ("filter=web", 2), ("filter=team%3Dweb&view=custom&group=team", 2)]
    {
        let action = action(query).await.unwrap();
        assert!(action.matches("from=").count() == alerts && !action.contains("filter"), "{query}: {action}");
    }
}

#[tokio::test]
async fn an_inhibition_names_its_rule_and_the_compared_label() {
    let browser = with_alerts(&["NodeDown dc=x node=n1 pod=exporter", "PodDown dc=x node=n1"]).await;
    let reasons = texts(&browser.page("/alerts?state=inhibited").await, "delivery", "</summary>");
    assert_eq!(reasons, ["inhibited by NodeDown node=n1, rule “node-hides-pods”"]);
}

#[tokio::test]
async fn the_filter_bar_explains_what_it_cannot_do() {
    let browser = with_alerts(&["A team=web"]).await;
    assert!(browser.page("/alerts?view=custom&group=te").await.contains("No alert has the label <code>te</code>"));
    assert!(!browser.page("/alerts?view=custom&group=team").await.contains("No alert has"));
    assert!(browser.page("/ui/suggest?what=label&q=dc,te").await.contains("data-filter=\"dc,team\""));
    let page = browser.page("/alerts?filter=team%3Dweb&filter=wrong").await;
    assert!(page.contains("A silence needs matchers, not words.") && !page.contains("Silence these</a>"));
}

#[tokio::test]
async fn a_server_without_alerts_shows_its_url_in_the_setup_instructions() {
    let page = Browser::new().page("/alerts").await;
    assert!(page.contains("['am.example']\n    scheme: https\n    path_prefix: /path<"), "{page}");
    assert!(page.contains("--alertmanager.url=https://am.example/path<"));

    let (parts, ()) = http::Request::get("/am/alerts").header("host", "localhost:8").body(()).unwrap().into_parts();
    assert_eq!(
        crate::web::ui::base_url(&parts, crate::web::ui::Endpoint::Alerts.root(), "http://pod:9093"),
        "http://localhost:8/am"
    );
}

#[tokio::test]
async fn why_names_the_matcher_that_keeps_an_alert_from_the_pager() {
    let browser = with_alerts(&["A severity=Critical"]).await;
    let list = browser.page("/alerts").await;
    let why = links(parts(&list, "acts", "</p>")[0]).pop().unwrap();
    let page = browser.page(&resolved("/alerts", &why)).await;
    assert!(page.contains("Not to <bdi>pager</bdi>: its route needs") && !page.contains("Not to <bdi>team"), "{page}");
}

#[tokio::test]
async fn a_group_without_severities_counts_alerts() {
    assert_eq!(texts(&with_alerts(&["A n=1", "A n=2"]).await.page("/alerts").await, "size", "</span>"), ["2 alerts"]);
}

#[tokio::test]
async fn a_group_of_one_is_one_row() {
    let page = with_alerts(&["A dc=x job=j pod=p"]).await.page("/alerts").await;
    assert_eq!(texts(&page, "g-acts", "</div>"), ["AcknowledgeSilenceWhy"]);
    assert!(page.contains("class=\"g one\"") && !page.contains("<li class=\"a\""), "{page}");
}

#[tokio::test]
async fn a_facet_shows_fewer_values_if_they_are_long() {
    let alerts: Vec<String> = (0..12).map(|n| format!("A pod={n} node=ip-10-2-3-{}.ec2.internal", n % 6)).collect();
    let page = with_alerts(&alerts.iter().map(String::as_str).collect::<Vec<_>>()).await.page("/alerts").await;
    assert!(texts(&page, "facets", "</nav>")[0].ends_with("and 4 more"), "{page}");
}

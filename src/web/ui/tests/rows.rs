//! Tests that the heads, rows and counts of the list show only what their own alerts have.

use serde_json::json;

use super::{
    list::{parts, silence, texts, with_alerts},
    *,
};
use crate::web::{api::testing::api, ui::testing::post_many};

async fn with_sample() -> Browser {
    let config = include_str!("../../../../tests/samples/kube-prometheus-stack.yml");
    let config = config.replace("webhook_configs:", "# webhook_configs:");
    // If no route notifies, an alert is listed under its first route, which would be this one for all alerts.
    let config = config.replace("- receiver: security/alerts/null", "- matchers: [team=security]");
    let browser = Browser::of(api(&config), &WebOptions::default(), "");

    browser.post_alerts(include_str!("../../../../tests/samples/kube-prometheus-stack.json")).await;
    browser
}

#[tokio::test]
async fn a_lower_severity_keeps_its_name_and_sorts_below_the_highest() {
    for (top, lesser) in [("critical", "high"), ("critical", "major"), ("Critical", "error"), ("P0", "P1")] {
        let mut alerts = vec![format!("DatabaseDown severity={top}")];
        alerts.extend((0..8).map(|n| format!("Backlog pod={n} severity={lesser}")));
        let browser = with_alerts(&Vec::from_iter(alerts.iter().map(String::as_str))).await;

        let page = browser.page("/alerts").await;
        assert_eq!(texts(&page, "sum", "</div>"), [format!("9 firing 1 {top} 8 {lesser}")]);
        assert_eq!(texts(&page, "x", "</h2>")[0], "DatabaseDown");
        assert_eq!(texts(&page, "folded rest", "</summary>"), ["4 more Backlog ×4"]);

        for path in ["/alerts", "/alerts?view=flat"] {
            let words = texts(&browser.page(path).await, "sev", "</bdi>");
            assert_eq!(words.iter().filter(|word| *word == lesser).count(), 8, "{path}");
        }
        assert!(browser.page("/alerts?wall=1").await.contains(&format!("<b>8</b> {lesser}<")));
        assert!(browser.page("/silences/new?filter=alertname%3DBacklog").await.contains(&format!("8 {lesser}<")));

        // The lesser severity may be the highest that a site uses, so its new alerts are announced too.
        assert_eq!(page.matches(&format!("data-severity=\"{lesser}\"")).count(), 8);

        let narrowed = browser.page(&resolved("/alerts", &links(parts(&page, "sum", "</div>")[0])[1])).await;
        assert_eq!(texts(&narrowed, "sum", "</div>"), [format!("8 firing 8 {lesser}")]);

        let why = links(parts(&narrowed, "a-acts", "</li>")[0]).pop().unwrap();
        assert!(browser.page(&resolved("/alerts", &why)).await.contains(&format!("</b>, {lesser}.")));

        silence(&browser, "alertname", "Backlog", "known").await;
        assert!(browser.page("/silences").await.contains(&format!(">8 {lesser}</b>")));
    }
}

#[tokio::test]
async fn the_count_of_alerts_without_a_severity_leads_to_them() {
    let browser = with_alerts(&["A severity=odd", "B", "C"]).await;
    let page = browser.page("/alerts").await;
    assert_eq!(texts(&page, "sum", "</div>"), ["3 firing 2 without severity 1 odd"]);

    let narrowed = browser.page(&resolved("/alerts", &links(parts(&page, "sum", "</div>")[0])[0])).await;
    assert!(narrowed.contains("<h1>2 firing</h1>"));
}

#[tokio::test]
async fn the_text_of_a_row_does_not_depend_on_its_neighbours() {
    for (summary, description, expected, in_body) in [
        ("It fills up.", "2% is free.", "It fills up. 2% is free.", ""),
        ("2 days are left", "Renew db-1.", "2 days are left – Renew db-1.", ""),
        ("It fills up", "It fills up fast.", "It fills up fast.", ""),
        ("It lags.", "Look.\n LABELS = map[pod:db-1]", "It lags. Look.", "description"),
        ("db-1 fills up.", "LABELS = map[pod:db-1]", "db-1 fills up.", "description"),
        ("It fills up.", " ", "It fills up.", "description"),
    ] {
        let browser = Browser::new();
        for (pod, description) in [("db-1", description), ("db-2", "another")] {
            let annotations = json!({"summary": summary, "description": description});
            let alert = json!({"labels": {"alertname": "A", "pod": pod}, "annotations": annotations});
            browser.post_alerts(&json!([alert]).to_string()).await;

            for path in ["/", "/?view=custom", "/?view=flat"] {
                let rows = texts(&browser.page(path).await.replace("</div>", "</span>"), "gx", "</span>");
                assert!(rows.iter().any(|row| row == expected), "{path}: {rows:?}");
            }
        }

        let page = browser.page("/?filter=pod%3Ddb-1").await;
        let names: String = page.split("<dt>").skip(1).filter_map(|rest| rest.split('<').next()).collect();
        assert_eq!(names, in_body);
    }
}

#[tokio::test]
async fn a_label_is_not_repeated_beside_a_text_that_names_it() {
    let page = with_sample().await.page("/alerts?filter=namespace%3Ddb").await;
    let row = parts(&page, "a", "</summary>")[0];

    assert!(row.contains("<b>data-postgres-0</b>") && row.contains("only 1.92% free"), "{row}");
    assert!(!row.contains("persistentvolumeclaim"), "{row}");
}

#[tokio::test]
async fn a_label_that_differs_stands_beside_a_text_that_names_the_host() {
    let browser = Browser::new();
    for (node, condition) in [("node-1", "Disk"), ("node-2", "Memory")] {
        let labels = json!({"alertname": "A", "job": "kube-state-metrics", "node": node, "condition": condition});
        browser.post_alerts(&json!([{"labels": labels, "annotations": {"summary": node}}]).to_string()).await;
    }

    let labels = texts(&browser.page("/alerts").await, "t", "\n").concat();
    assert!(labels.contains("condition=Disk") && labels.contains("condition=Memory"), "{labels}");
}

#[tokio::test]
async fn a_head_leads_with_its_group_labels_and_its_count() {
    let page = with_sample().await.page("/alerts?filter=namespace%3Ddb").await;
    let head = &texts(&page, "x", "</div>")[0];
    assert!(head.starts_with("namespace=db 4 firing, 1 inhibited KubePersistentVolumeFillingUp, "), "{head}");

    let page = with_alerts(&["A dc=x pod=1", "A dc=x pod=2"]).await.page("/alerts").await;
    assert_eq!(texts(&page, "x", "</div>")[0], "A dc=x 2 alerts something is wrong");

    let page = with_alerts(&["A", "Watchdog"]).await.page("/alerts?view=custom&group=").await;
    assert_eq!(texts(&page, "size", "</span>"), ["1 firing, 1 heartbeat"]);
}

#[tokio::test]
async fn list_wall_and_tab_count_the_same_alerts() {
    let browser = with_sample().await;
    let list = browser.page("/alerts").await;
    let firing = texts(&list, "sum", "</h1>");

    assert_eq!(texts(&browser.page("/alerts?wall=1").await, "sum", "</h1>"), firing);
    assert_eq!(format!("{} firing", texts(&list, "n", "</span>")[0]), firing[0]);
    assert!(texts(&list, "sum", "</div>")[0].ends_with(" 1 heartbeat"));
    assert!(list.contains("<h2><bdi>Watchdog</bdi></h2>"), "it keeps its row");
}

#[tokio::test]
async fn an_update_has_the_counts_around_the_list() {
    let browser = with_alerts(&["A"]).await;
    post_many(&browser.api, "B", 3).await;
    silence(&browser, "alertname", "A", "known").await;

    let update = browser.page("/ui/live").await;
    for part in ["<b data-silences>1</b>", "<b id=\"size\">1 group</b>", "<nav id=\"facets\"></nav>"] {
        assert!(update.contains(part), "{part}: {update}");
    }
}

#[tokio::test]
async fn a_head_gives_a_reason_only_if_all_its_alerts_have_it() {
    for (name, value, comment, is_shared) in [("pod", "2", "disks", false), ("alertname", "A", "draining", true)] {
        let browser = with_alerts(&["A pod=1", "A pod=2", "B"]).await;
        silence(&browser, name, value, comment).await;
        if !is_shared {
            silence(&browser, "pod", "1", "draining").await;
        }

        let page = browser.page("/alerts").await;
        assert_eq!((page.contains("draining"), page.contains("disks")), (is_shared, false));
        assert!(page.contains("2 silenced"));
    }
}

async fn with_exporters() -> Browser {
    let config =
        include_str!("../../../../tests/samples/exporters.yml").replace("webhook_configs:", "# webhook_configs:");
    let browser = Browser::of(api(&config), &WebOptions::default(), "");

    browser.post_alerts(include_str!("../../../../tests/samples/exporters.json")).await;
    browser
}

#[tokio::test]
async fn the_head_of_a_group_shows_the_labels_that_its_alerts_share() {
    let browser = with_exporters().await;
    for (name, shared) in [
        ("KafkaConsumerLag", &["consumergroup=billing-writer topic=orders.v2"][..]),
        ("PostgresIndexBloat", &["relname=invoices"]),
        ("SnmpFanFailed", &["entPhysicalName=Fan 2"]),
        ("ErrorBudgetBurn", &["slo=checkout-availability"]),
    ] {
        let page = browser.page(&format!("/alerts?filter=alertname%3D{name}")).await;
        let head = &texts(&page, "t", "<span class=\"time\">")[0];
        assert!(shared.iter().all(|labels| head.contains(labels)), "{name}: {head}");
        assert!(["env=", "team=", "job=", "instance="].iter().all(|label| !head.contains(label)), "{name}: {head}");
    }

    let page = browser.page("/alerts?filter=alertname%3DKafkaConsumerStalled").await;
    assert_eq!(texts(&page, "t", "<span class=\"time\">")[0], "", "these alerts share no topic");
}

#[tokio::test]
async fn a_shared_instance_label_does_not_push_out_the_affected_object() {
    let browser = with_exporters().await;

    let page = browser.page("/alerts?filter=alertname%3DKafkaConsumerStalled").await;
    let rows = texts(&page, "t", "<span class=\"time\">").concat();
    assert!(rows.contains("consumergroup=mailer topic=signups"), "{rows}");

    let labels = texts(&browser.page("/alerts").await, "t", "<span class=\"time\">").concat();
    assert!(labels.contains("partition=7 topic=payments"), "a group of one: {labels}");

    let page = browser.page("/alerts?view=flat&filter=alertname%3DPostgresTableNotVacuumed").await;
    let rows = texts(&page, "c-lab", "</td>").concat();
    assert!(rows.contains("relname=sessions"), "{rows}");
    assert!(rows.contains("instance="), "a flat row cannot be opened, so it needs the host's filter link: {rows}");
}

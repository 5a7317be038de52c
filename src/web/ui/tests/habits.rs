//! Tests of filters, durations and severities as people write them.

use super::*;

const NAMES: [&str; 3] = ["Diskfull", "Latency", "Expiry"];

async fn with_three_alerts() -> Browser {
    let browser = Browser::new();
    browser
        .post_labels(&[
            &[("alertname", "Diskfull"), ("team", "db"), ("severity", "critical")],
            &[("alertname", "Latency"), ("team", "web"), ("severity", "warning")],
            &[("alertname", "Expiry"), ("team", "db wrong"), ("subject", "CN=a, O=b"), ("@cluster", "x")],
        ])
        .await;
    browser
}

fn listed(page: &str) -> String {
    let rows = page.split_once("id=\"results\"").unwrap().1.split("</form>").next().unwrap();
    NAMES.into_iter().filter(|name| rows.contains(name)).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn the_filter_reads_several_terms_and_links_keep_their_meaning() {
    let browser = with_three_alerts().await;

    for (text, expected) in [
        ("disk team=db", "Diskfull"),
        ("team=db disk", "Diskfull"),
        ("team=db severity=critical", "Diskfull"),
        ("team=\"db\", severity=\"critical\"", "Diskfull"),
        ("{team=db severity=critical}", "Diskfull"),
        ("{team=~'db|web', severity!=''}", "Diskfull Latency"),
        ("team=~db|web severity=warning", "Latency"),
        ("team!=db team!=web", "Expiry"),
        ("team=db severity=warning", ""),
        // Every summary has the word "wrong".
        ("team=db wrong", "Diskfull"),
        ("team=\"db wrong\"", "Expiry"),
        ("team!=db wrong", "Latency Expiry"),
        ("team!=web disk", "Diskfull"),
        ("team=~web|db disk", "Diskfull"),
        ("team!=not firing", ""),
        ("subject=CN=a, O=b", ""),
        ("subject=\"CN=a, O=b\"", "Expiry"),
        ("@cluster=\"x\"", "Expiry"),
    ] {
        let page = browser.page(&format!("/alerts?filter={}", escaped(text))).await;
        assert_eq!(listed(&page), expected, "{text}");
        assert!(!page.contains("Cannot be read"), "{text}");

        let flat = links(&page).into_iter().find(|link| link.ends_with("view=flat")).unwrap();
        assert_eq!(listed(&browser.page(&resolved("/alerts", &flat)).await), expected, "{flat}");
    }
}

#[tokio::test]
async fn the_filter_says_what_it_cannot_read() {
    let browser = with_three_alerts().await;

    for (text, said) in [
        ("@state=active team=db", "@state is a filter of karma"),
        ("@age>1h", "@age is a filter of karma"),
        ("team=db a=\"b", "unescaped double quote"),
    ] {
        for path in ["alerts", "why", "report"] {
            assert!(browser.page(&format!("/{path}?filter={}", escaped(text))).await.contains(said), "{path} {text}");
        }
    }
}

#[tokio::test]
async fn a_completion_keeps_the_terms_before_it() {
    let browser = with_three_alerts().await;

    for (typed, kept) in
        [("team=db sev", "team=db"), ("disk sev", "disk"), ("{team=\"db\", severity=\"c\"", "team=\"db\"")]
    {
        let found = browser.page(&format!("/ui/suggest?q={}", escaped(typed))).await;
        assert_eq!(attribute(&found, "data-filter"), Some(format!("{kept} severity=\"critical\"")));
        assert!(!found.contains("data-wrong") && !found.contains("warning"), "{found}");
    }
}

#[tokio::test]
async fn a_chip_goes_back_into_the_field_on_each_page() {
    let browser = with_three_alerts().await;

    for path in ["/alerts", "/silences", "/why", "/report", "/timeline"] {
        let page = browser.page(&format!("{path}?filter={}", escaped("a=\"<&>\" b=2"))).await;
        let edit = links(&page).into_iter().find(|link| link.contains("edit=")).unwrap();
        let page = browser.page(&resolved(path, &edit)).await;

        let (_, form) = fields(&page, "role=\"search\"");
        let terms: Vec<_> = form.iter().filter(|(name, _)| name == "filter").map(|(_, term)| term.as_str()).collect();
        assert_eq!(terms, ["b=2", "a=\"<&>\""], "{path}");
        assert_eq!(page.matches("class=\"chip\"").count(), 1);
    }
}

async fn editor_form(browser: &Browser, query: &str) -> Vec<(String, String)> {
    let page = browser.page(&format!("/silences/new?filter=team%3Ddb&comment=new+disks!{query}")).await;
    let (_, mut form) = fields(&page, "id=\"ed\"");
    set(&mut form, "author", "mira");
    form
}

#[tokio::test]
async fn silences_are_found_by_several_terms() {
    let browser = with_three_alerts().await;
    browser.post("/silences/new", &editor_form(&browser, "").await).await;

    let fitting = ["team=db", "mira disks", "team=db mira", "{team=~\"d.\"}", "disks!", "team=\"d"];
    for text in fitting.into_iter().chain(["team=web", "team!=db", "team=db omar", "team=db a=b"]) {
        let page = browser.page(&format!("/silences?filter={}", escaped(text))).await;
        assert_eq!(page.contains("class=\"sil\""), fitting.contains(&text), "{text}");
    }
}

#[tokio::test]
async fn a_typed_duration_applies_unless_a_button_is_chosen_later() {
    for (query, field, value, hours) in [
        ("", "for", "3d", 72),
        ("", "for", " ", 2),
        ("&for=2w", "sa", "2090-01-01T00:00", 336),
        ("&for=2w", "for", "4h", 4),
        ("&for=2w", "d", "8h", 8),
    ] {
        let browser = with_three_alerts().await;
        let mut form = editor_form(&browser, query).await;
        set(&mut form, field, value);
        assert_eq!(browser.post("/silences/new", &form).await.status, 303);

        let all = browser.api.silences.all();
        let seconds = (all[0].ends_at - all[0].starts_at).num_seconds();
        assert_eq!((seconds + 30) / 60, hours * 60, "{query} {field}={value}");
    }
}

#[tokio::test]
async fn a_wrong_duration_saves_nothing_and_stays_in_its_field() {
    let browser = with_three_alerts().await;

    for (typed, said) in [("4", "is no duration"), ("0h", "is no duration"), ("999999999y", "too long")] {
        let mut form = editor_form(&browser, "").await;
        set(&mut form, "for", typed);
        let reply = browser.post("/silences/new", &form).await;

        assert!(reply.status == 422 && reply.text.contains(said), "{typed}");
        assert!(fields(&reply.text, "id=\"ed\"").1.contains(&("for".to_owned(), typed.to_owned())));
    }
    assert!(browser.api.silences.all().is_empty());
}

#[tokio::test]
async fn serious_and_unknown_severities_stay_visible_among_many_info_alerts() {
    let config = "{route: {receiver: a, group_wait: 1h}, receivers: [{name: a, webhook_configs: [{url: 'http://127.0.0.1:1'}]}]}";
    let browser = Browser::of(crate::web::api::testing::api(config), &WebOptions::default(), "");
    let serious = [("Outage", "Critical"), ("Quake", "P1"), ("Riddle", "odd")];
    let notes = (0..40).map(|n| (format!("Note{n}"), "Info"));
    for (name, severity) in serious.map(|(name, severity)| (name.to_owned(), severity)).into_iter().chain(notes) {
        let name = name.as_str();
        browser.post_labels(&[&[("alertname", name), ("severity", severity), ("cluster", "eu"), ("site", name)]]).await;
    }

    let wall = browser.page("/alerts?wall=1").await;
    let tiles = wall.split_once("id=\"results\"").unwrap().1.split("</form>").next().unwrap();
    let report = browser.page("/report").await;
    for (name, _) in serious {
        assert!(tiles.contains(name), "{name}");
        assert!(report.contains(&format!("- {name} site={name} (")), "{report}");
    }

    let list = browser.page("/alerts").await;
    let counts: Vec<String> = links(&list).into_iter().filter(|link| link.contains("filter=severity")).collect();
    for (index, (word, n)) in [("Critical", 1), ("P1", 1), ("odd", 1), ("Info", 40)].into_iter().enumerate() {
        let page = browser.page(&resolved("/alerts", &counts[index])).await;
        assert!(page.contains(&format!("<h1>{n} firing")) && page.contains(&format!("{n}</b> {word}")), "{word}");
        assert!(list.contains(&format!("{n}</b> {word}")), "{list}");
    }
}

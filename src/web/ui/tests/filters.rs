//! Tests that a filter is parsed the same way in every view, whatever alerts fire.

use super::*;
use crate::web::ui::address::Pairs;

const VIEWS: [&str; 6] = ["/alerts?", "/alerts?wall=1&", "/silences?", "/why?", "/report?", "/timeline?"];

/// Returns the filter terms that `page` passes on to the next page.
fn terms(page: &str) -> Vec<String> {
    let filters = |link: String| {
        let pairs = Pairs::parse(link.split_once('?').unwrap_or_default().1.as_bytes());
        pairs.all("filter").map(str::to_owned).collect::<Vec<_>>()
    };
    if !page.contains("role=\"search\"") {
        return links(page).into_iter().map(filters).find(|terms| !terms.is_empty()).unwrap();
    }

    let (_, form) = fields(page, "role=\"search\"");
    form.into_iter().filter(|(name, term)| name == "filter" && !term.is_empty()).map(|(_, term)| term).collect()
}

#[tokio::test]
async fn a_filter_is_parsed_the_same_whatever_alerts_fire() {
    let browser = Browser::new();

    for firing in [None, Some("db disk"), Some("db")] {
        if let Some(team) = firing {
            browser.post_labels(&[&[("alertname", "DiskFull"), ("team", team)]]).await;
        }

        for (text, expected) in [
            ("team=db disk", "team=db¦disk"),
            ("team!=db disk", "team!=db¦disk"),
            ("team=~web|db disk", "team=~web|db¦disk"),
            ("team=\"db disk\"", "team=\"db disk\""),
        ] {
            for view in VIEWS {
                let page = browser.page(&format!("{view}filter={}", escaped(text))).await;
                assert_eq!(terms(&page).join("¦"), expected, "{view} {firing:?}");
            }
        }
    }
}

#[tokio::test]
async fn links_and_suggestions_quote_their_values() {
    let browser = Browser::new();
    let labels = |pod| [("alertname", "Disk Full"), ("team", "db disk"), ("@state", "a b=c"), ("pod", pod)];
    browser.post_labels(&[&labels("p 1"), &labels("p 2"), &[("alertname", "Other one"), ("severity", "a b")]]).await;

    let (_, mut form) = fields(&browser.page("/silences/new?filter=pod%3Dp+1").await, "id=\"ed\"");
    set(&mut form, "author", "mira");
    set(&mut form, "comment", "x");
    assert_eq!(browser.post("/silences/new", &form).await.status, 303);
    assert_eq!(browser.silences(State::Active), ["pod=\"p 1\""], "the link of a notification has one matcher");

    let silence = format!("/silences/{}", browser.api.silences.all()[0].id);
    let why = format!("/why/{}", crate::alert::Labels::from_pairs(labels("p 2")).fingerprint());
    for path in ["/alerts", "/alerts?view=flat", "/alerts?view=routes", "/silences", &silence, &why] {
        let page = browser.page(path).await;
        let queries = links(&page).into_iter().filter_map(|link| Some(link.split_once('?')?.1.to_owned()));
        let written: BTreeSet<String> = queries
            .flat_map(|query| Pairs::parse(query.as_bytes()).all("filter").map(str::to_owned).collect::<Vec<_>>())
            .collect();

        assert!(!written.is_empty(), "{path}");
        for term in written {
            let next = browser.page(&format!("/alerts?filter={}", escaped(&term))).await;
            assert!(term.ends_with('"') && !next.contains("No alert matches"), "{path}: {term}");
            assert!(!next.contains("Cannot be read"), "{path}: {term}");
            assert_eq!(terms(&next), [term], "{path}");
        }
    }

    let offered = browser.page("/ui/suggest?q=team%3Ddb").await;
    assert_eq!(attribute(&offered, "data-filter").unwrap(), "team=\"db disk\"");
}

#[tokio::test]
async fn a_value_in_braces_may_have_spaces_in_every_view() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "DiskFull"), ("team", "db disk")]]).await;

    for view in VIEWS {
        let page = browser.page(&format!("{view}filter={}", escaped("{team=db disk}"))).await;
        assert_eq!(terms(&page), ["team=\"db disk\""], "{view}");
        assert!(!page.contains("No alert matches"), "{view}");
    }

    let offered = browser.page(&format!("/ui/suggest?q={}", escaped("{team=db disk, alertname=D"))).await;
    assert_eq!(attribute(&offered, "data-filter").unwrap(), "team=\"db disk\" alertname=\"DiskFull\"");
}

#[tokio::test]
async fn an_empty_list_or_wall_says_how_to_quote_a_value() {
    let browser = Browser::new();
    let page = async |view: &str, texts: &[&str]| {
        let filters = Vec::from_iter(texts.iter().map(|text| format!("filter={}", escaped(text))));
        browser.page(&format!("{view}{}", filters.join("&"))).await
    };
    let heartbeat = [("alertname", "Watchdog"), ("dc", "eu"), ("note", "west")];
    browser.post_labels(&[&[("alertname", "Disk full"), ("team", "db")], &heartbeat]).await;

    for view in ["/alerts?", "/alerts?wall=1&"] {
        for (texts, expected) in [
            (&["alertname=Disk full"][..], r#"alertname="Disk full""#),
            (&["team=db", "alertname=Disk", "full"], r#"team=db¦alertname="Disk full""#),
            (&["x a=~<b> c, d b=1"], r#"x¦a=~"<b> c, d"¦b=1"#),
        ] {
            let empty = page(view, texts).await;
            let hint = list::parts(&empty, "verdict w", "</div>")[0];
            let next = browser.page(&resolved("/alerts", &links(hint)[0])).await;

            assert_eq!(terms(&next).join("¦"), expected, "{view}");
            assert_eq!(next.contains(" data-wall>"), view.contains("wall"));
            assert!(!hint.contains("<b>") && !next.contains("may need quotes"), "{hint}");
        }

        for text in ["team=db disk", "full team=web", "team=\"web\" full", "team=web \"full\"", "{a=b c} full"] {
            assert!(!page(view, &[text]).await.contains("may need quotes"), "{view} {text}");
        }
    }

    let wall = page("/alerts?wall=1&", &["dc=eu west"]).await;
    assert!(wall.contains("may need quotes") && !wall.contains("Nothing is firing"), "only a heartbeat matches");
}

#[tokio::test]
async fn a_corrected_typo_keeps_the_view_and_the_receiver() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A"), ("team", "web")]]).await;

    let page = browser.page("/alerts?filter=team%3Dwbe&view=flat&receiver=team-web").await;
    let link = links(page.split_once("Did you mean").unwrap().1).remove(0);
    assert!(link.contains("view=flat") && link.contains("receiver=team-web") && !link.contains("wbe"), "{link}");
}

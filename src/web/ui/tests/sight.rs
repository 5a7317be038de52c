//! Tests that one click acts only on visible rows, and never ends somebody else's acknowledgement.

use super::{
    buttons::press,
    list::{parts, silence, with_alerts},
    *,
};
use crate::web::ui::testing::post_many;

/// Returns the URLs to which the buttons in the first element of `class` post.
fn buttons(page: &str, class: &str) -> Vec<String> {
    let tags = parts(page, class, ">Why<")[0].split("<button").skip(1);
    tags.map(|tag| resolved("/", &attribute(tag, "formaction").unwrap())).collect()
}

#[tokio::test]
async fn a_closed_group_has_only_links_to_confirmation_pages() {
    for comment in [None, Some("swap"), Some("ACK!")] {
        let browser = with_alerts(&["A severity=critical", "A severity=warning"]).await;
        browser.cookies.borrow_mut().push(("carillon_author".into(), "minh".into()));
        if let Some(comment) = comment {
            silence(&browser, "alertname", "A", comment).await;
        }

        let path = "/alerts?state=active&state=silenced";
        let open = browser.page(path).await;
        assert!(parts(&open, "g-acts", "</div>")[0].contains("name=\"ask\""), "the reader may close it");
        assert!(!parts(&open, "a-acts", "</li>")[0].contains("name=\"ask\""));

        post_many(&browser.api, "B", 50).await;
        assert_eq!(buttons(&browser.page(path).await, "g-acts"), [""; 0], "{comment:?}");
    }
}

#[tokio::test]
async fn a_silence_that_has_gained_an_alert_is_extended_or_ended_only_after_a_confirmation() {
    let browser = with_alerts(&["A pod=1"]).await;
    silence(&browser, "alertname", "A", "swap").await;
    let end = || browser.api.silences.all()[0].ends_at;
    let before = end();

    let stale = buttons(&browser.page("/alerts").await, "g-acts");
    browser.post_labels(&[&[("alertname", "A"), ("pod", "2")]]).await;
    let editor = resolved(&stale[0], &press(&browser, &stale[0], &[]).await.location.unwrap());
    assert!(browser.page(&editor).await.contains("Edit silence"));
    assert!(press(&browser, &stale[1], &[]).await.text.contains("A pod=2"));

    let page = browser.page("/alerts?state=silenced").await;
    assert_eq!(buttons(&page, "a-acts"), [""; 0]);
    let of_group = buttons(&page, "g-acts");
    for path in &of_group {
        press(&browser, path, &[("ask", "")]).await;
    }
    assert_eq!(end(), before);

    press(&browser, &of_group[0], &[]).await;
    assert!(end() > before);
}

#[tokio::test]
async fn a_colleagues_acknowledgement_ends_only_after_a_confirmation() {
    let browser = with_alerts(&["A pod=1", "A pod=2"]).await;
    silence(&browser, "alertname", "A", "ACK!").await;
    let theirs = format!("/silences/expire?id={}", browser.api.silences.all()[0].id);

    let take = "/silences/acknowledge?take=1&filter=pod%3D1";
    assert!(press(&browser, take, &[("author", "kofi")]).await.text.contains("minh</bdi> is on it"));
    assert_eq!(press(&browser, take, &[("author", "kofi"), ("sure", "1")]).await.status, 303);

    let hand_back = buttons(&browser.page("/alerts?filter=pod%3D1").await, "g-acts");
    assert_eq!(press(&browser, &hand_back[0], &[]).await.status, 303);
    let confirmation = press(&browser, &theirs, &[]).await.text;
    assert!(confirmation.contains("Somebody else is on it: <bdi>minh"), "{confirmation}");
    assert_eq!(browser.silences(State::Active), ["alertname=\"A\""]);

    let (action, form) = fields(&confirmation, "method=\"post\"");
    browser.post(&resolved("/", &action), &form).await;
    assert_eq!(browser.silences(State::Active), [""; 0]);
}

#[tokio::test]
async fn silence_these_is_offered_only_if_it_keeps_the_whole_filter() {
    let browser = with_alerts(&["A dc=x", "B dc=x severity=critical"]).await;
    for (query, is_offered) in [
        ("", true),
        ("receiver=pager", false),
        ("state=silenced", false),
        ("state=active&state=silenced&state=inhibited&state=muted", true),
    ] {
        let page = browser.page(&format!("/alerts?filter=dc%3Dx&{query}")).await;
        assert_eq!(page.contains("Silence these</a>"), is_offered, "{query}");
        assert_eq!(page.contains("A silence holds for"), !is_offered, "{query}");
    }
}

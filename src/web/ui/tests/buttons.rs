//! Tests of the buttons that change a silence with one click, of their Undo, and of repeated silences.

use super::*;
use crate::web::ui::testing::Reply;

/// Posts `pairs` to `path` as a button of the form `act` does, which every page has.
pub(super) async fn press(browser: &Browser, path: &str, pairs: &[(&str, &str)]) -> Reply {
    let page = browser.page("/help").await;
    let token = attribute(page.split("id=\"act\"").nth(1).unwrap(), "value").unwrap();
    let mut form = vec![("token".to_owned(), token)];
    for (name, value) in pairs {
        set(&mut form, name, value);
    }
    browser.post(path, &form).await
}

async fn save(browser: &Browser, path: &str, changes: &[(&str, &str)]) -> Reply {
    let (action, mut form) = fields(&browser.page(path).await, "id=\"ed\"");
    for (name, value) in changes {
        set(&mut form, name, value);
    }
    browser.post(&resolved(path, &action), &form).await
}

async fn confirmation(browser: &Browser, reply: &Reply) -> String {
    assert_eq!(reply.status, 303, "{}", reply.text);
    browser.page(&resolved("/", reply.location.as_ref().unwrap())).await
}

async fn undo(browser: &Browser, reply: &Reply) {
    let (action, form) = fields(&confirmation(browser, reply).await, "method=\"post\"");
    assert_eq!(browser.post(&resolved("/", &action), &form).await.status, 303);
}

const NEW: &str = "/silences/new?filter=alertname%3DA&comment=patching";
const MIRA: (&str, &str) = ("author", "mira");

#[tokio::test]
async fn acknowledging_a_group_covers_only_what_the_list_showed() {
    let browser = Browser::new();
    let alert = |pod, node| [("alertname", "A"), ("severity", "warning"), ("pod", pod), ("node", node)];
    browser.post_labels(&[&alert("a", "1"), &alert("b", "2"), &alert("c", "3")]).await;
    let path = resolved("/", "silences/acknowledge?filter=alertname%3DA");
    assert!(press(&browser, &path, &[]).await.text.contains("Who is on it?"));

    let filtered = press(&browser, &format!("{path}&filter=pod!%3Dc"), &[MIRA]).await;
    assert!(confirmation(&browser, &filtered).await.contains("2 alerts acknowledged"));
    assert_eq!(browser.silences(State::Active).len(), 2);
    undo(&browser, &filtered).await;

    press(&browser, &path, &[("later", "1")]).await;
    let again = press(&browser, &path, &[("author", "kofi")]).await;
    assert!(confirmation(&browser, &again).await.contains("mira</bdi> is already on it"));
    assert_eq!(browser.silences(State::Active), ["alertname=\"A\",severity=\"warning\""]);

    for query in ["", "from=1", "from=g-1", "filter=a%3D~%22(%22"] {
        assert_eq!(press(&browser, &format!("/silences/acknowledge?{query}"), &[]).await.status, 409, "{query}");
    }
}

#[tokio::test]
async fn undo_restores_the_times_of_a_pending_silence() {
    let browser = Browser::new();
    save(&browser, NEW, &[MIRA, ("sa", "2096-01-01T00:00")]).await;
    let old = browser.api.silences.all().remove(0);

    for action in ["extend", "expire"] {
        undo(&browser, &press(&browser, &format!("/silences/{}/{action}", old.id), &[]).await).await;
        let (now, _) = browser.api.silences.query(&crate::state::silence::Query::default()).remove(0);
        assert_eq!((now.starts_at, now.ends_at), (old.starts_at, old.ends_at), "{action}");
    }
    assert_eq!(press(&browser, &format!("/silences/{}/extend", old.id), &[]).await.status, 409);
}

#[tokio::test]
async fn a_schedule_survives_an_edit_and_undo_ends_the_whole_series() {
    let browser = Browser::new();
    let created = save(&browser, NEW, &[MIRA, ("repeat", "daily")]).await;

    let next = || browser.api.silences.all().into_iter().find(|silence| silence.schedule().is_some()).unwrap();
    press(&browser, &format!("/silences/{}/skip", next().id), &[]).await;
    let old = next();
    assert_eq!(save(&browser, &format!("/silences/{}/edit", old.id), &[("comment", "backup")]).await.status, 303);
    assert_eq!((&*next().comment, next().starts_at), (&*old.comment.replace("patching", "backup"), old.starts_at));

    undo(&browser, &created).await;
    assert_eq!([State::Active, State::Pending].map(|state| browser.silences(state).len()), [0, 0]);

    let mistyped = save(&browser, NEW, &[("comment", "EVERY! tues 02:00-04:00 UTC")]).await;
    assert!(mistyped.status == 422 && mistyped.text.contains("It cannot repeat"));
}

#[tokio::test]
async fn editing_a_colleagues_silence_does_not_change_the_remembered_author() {
    let browser = Browser::new();
    save(&browser, NEW, &[("author", "kofi")]).await;
    let id = browser.api.silences.all()[0].id.clone();
    browser.cookies.borrow_mut().retain(|(name, _)| name != "carillon_author");
    save(&browser, NEW, &[MIRA]).await;

    assert_eq!(save(&browser, &format!("/silences/{id}/edit"), &[]).await.status, 303);
    assert!(browser.page(NEW).await.contains("name=\"author\" value=\"mira\""));
}

#[tokio::test]
async fn buttons_need_the_token_and_tests_need_a_login_or_the_flag() {
    for open in [false, true] {
        let browser = Browser::new();
        let run: crate::web::api::TestReceiver = std::sync::Arc::new(|receiver, _| {
            Box::pin(async move { Ok(crate::web::api::TestReport { receiver, attempts: Vec::new() }) })
        });
        browser.api.enable_receiver_tests(crate::web::api::ReceiverTests { open, run });

        assert_eq!(
            press(&browser, "/status/test", &[("receiver", "default")]).await.status,
            if open { 303 } else { 403 }
        );
        assert_eq!(browser.post("/silences/acknowledge", &[]).await.status, 403);
        assert_eq!(browser.post("/status/test", &[]).await.status, 403);
        for path in ["/silences/x/extend", "/silences/x/skip"] {
            assert_eq!((browser.post(path, &[]).await.status, browser.get(path).await.status), (403, 405), "{path}");
        }
    }
}

#[tokio::test]
async fn an_alert_that_was_just_acknowledged_is_the_first_row_of_its_group() {
    let browser = Browser::new();
    crate::web::ui::testing::post_many(&browser.api, "A", 60).await;
    crate::web::ui::testing::post_many(&browser.api, "B", 1).await;
    let alert = crate::alert::Labels::from_pairs([("alertname", "A"), ("n", "7")]).fingerprint().to_string();

    press(&browser, "/silences/acknowledge", &[MIRA, ("from", &alert)]).await;
    let page = browser.page(&format!("/alerts?done=created&id={}", browser.api.silences.all()[0].id)).await;
    assert_eq!(attribute(page.split_once("<li class=\"a\"").unwrap().1, "data-a"), Some(alert));
}

/// Returns the URL of the first group's Acknowledge button or link.
fn acknowledging(page: &str) -> String {
    let tag = page
        .split("class=\"g-acts\"")
        .nth(1)
        .unwrap()
        .split(">Acknowledge<")
        .next()
        .unwrap()
        .rsplit('<')
        .next()
        .unwrap();
    resolved("/", &attribute(tag, "formaction").or_else(|| attribute(tag, "href")).unwrap())
}

#[tokio::test]
async fn an_alert_that_fires_after_the_page_was_loaded_is_not_acknowledged_and_the_others_still_count() {
    for seen in [3, 11] {
        let browser = Browser::new();
        crate::web::ui::testing::post_many(&browser.api, "A", seen).await;
        let path = acknowledging(&browser.page("/").await);
        let (action, mut form) = fields(&browser.page(&path).await, "method=\"post\" action");
        assert!(browser.api.silences.all().is_empty());

        crate::web::ui::testing::post_many(&browser.api, "A", seen + 1).await;
        set(&mut form, "author", "mira");
        if seen > 10 {
            assert!(press(&browser, &path, &[MIRA]).await.text.contains("Acknowledge 11 alerts?"));
            browser.post(&resolved(&path, &action), &form).await;
        } else {
            press(&browser, &path, &[MIRA]).await;
        }

        crate::web::ui::testing::post_many(&browser.api, "A", seen + 2).await;
        let page = browser.page("/").await;
        assert!(page.contains(&format!("<h1>{} firing</h1>", seen + 2)), "{page}");
        assert!(page.contains(&format!("<b>{seen}</b> acknowledged")), "{page}");
    }
}

#[tokio::test]
async fn several_teams_and_heartbeats_are_acknowledged_only_after_a_confirmation() {
    let browser = Browser::new();
    let of = |team| [("alertname", "A"), ("team", team)];
    browser.post_labels(&[&of("a"), &of("b"), &[("alertname", "Watchdog")]]).await;

    for (name, words) in [("A", "several teams"), ("Watchdog", "is a heartbeat")] {
        let path = format!("/silences/acknowledge?filter=%7Balertname%3D%22{name}%22%7D");
        let before = browser.api.silences.all().len();
        assert!(browser.page(&path).await.contains(words));
        assert!(press(&browser, &path, &[MIRA]).await.text.contains(words));
        assert_eq!(browser.api.silences.all().len(), before);
        assert_eq!(press(&browser, &path, &[MIRA, ("sure", "1")]).await.status, 303);
    }
}

#[tokio::test]
async fn with_acknowledgements_off_no_page_offers_or_makes_one() {
    use crate::web::{api::testing::api_with, server::WebOptions, ui::testing::CONFIG};
    let browser = Browser::of(api_with(CONFIG, "--silences.disable-acknowledgements"), &WebOptions::default(), "");
    browser.post_labels(&[&[("alertname", "A")]]).await;
    let why = format!("/why/{}", crate::alert::Labels::from_pairs([("alertname", "A")]).fingerprint());

    for path in ["/", why.as_str()] {
        let page = browser.page(path).await;
        assert!(page.contains("silences/new?") && !page.contains("silences/acknowledge"), "{page}");
    }

    let path = "/silences/acknowledge?filter=alertname%3DA";
    for reply in [browser.get(path).await, press(&browser, path, &[MIRA]).await] {
        assert_eq!((reply.status, reply.text.contains("turned off")), (404, true));
    }
    assert!(browser.silences(State::Active).is_empty());
}

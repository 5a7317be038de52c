//! Tests of silences that repeat, in the editor and in the lists.

use chrono::TimeDelta;

use super::{
    forms::{button, create, editor_of, evening, field, form_of, only, undo, unexpired},
    *,
};
use crate::{
    state::silence::Silence,
    web::{api::testing::simulated_api, ui::testing::CONFIG},
};

#[tokio::test]
async fn a_series_keeps_its_duration_if_the_clocks_change_in_its_first_window() {
    for (start, length, times) in [
        ("2036-03-29T23:00", "6h", "23:00-05:00"),
        ("2036-03-29T23:00", "3h", "23:00-02:00"),
        ("2036-10-25T23:00", "6h", "23:00-05:00"),
    ] {
        let browser = Browser::new();
        create(&browser, &[("tz", "Europe/Berlin"), ("repeat", "weekly"), ("sa", start), ("for", length)]).await;
        assert!(only(&browser).comment.contains(times), "{}", only(&browser).comment);
    }
}

#[tokio::test]
async fn an_ended_series_is_listed_without_its_schedule() {
    let browser = Browser::new();
    create(&browser, &[("repeat", "weekly"), ("sa", "2096-01-03T22:00")]).await;
    browser.api.silences.expire(only(&browser).id.as_str(), &Default::default()).await.unwrap();

    let page = browser.page("/silences?state=expired").await;
    assert!(page.contains("patching") && !page.contains("EVERY!"), "{page}");
}

#[tokio::test(start_paused = true)]
async fn an_edit_just_after_a_window_has_begun_leaves_one_series() {
    let browser = Browser::of(simulated_api(CONFIG), &WebOptions::default(), "");
    let now = || browser.api.clock.now();
    create(&browser, &[("repeat", "daily"), ("sa", &field(now() + TimeDelta::minutes(5)))]).await;
    let open = editor_of(&browser, &only(&browser)).await.with(&[("v", "B")]);

    tokio::time::sleep((only(&browser).starts_at + TimeDelta::seconds(4) - now()).to_std().unwrap()).await;
    assert_eq!(open.send(&browser).await.status, 409);
    browser.api.silences.renew(now(), Vec::new);
    assert_eq!(browser.silences(State::Pending), ["alertname=\"A\""]);
}

#[tokio::test]
async fn a_series_keeps_the_typed_weekday_and_time() {
    for (repeat, typed, first) in [("weekly", -2, 5), ("weekly", 20, 20), ("daily", 3, 3)] {
        let browser = Browser::new();
        create(&browser, &[("repeat", repeat), ("sa", &field(evening(&browser, typed))), ("d", "1h")]).await;

        let start = evening(&browser, first);
        assert_eq!((only(&browser).starts_at, only(&browser).ends_at), (start, start + TimeDelta::hours(1)));
        assert!(only(&browser).comment.contains(" 22:00-23:00 UTC"));
    }
}

#[tokio::test]
async fn a_skipped_window_stays_skipped_through_end_and_undo() {
    let browser = Browser::new();
    create(&browser, &[("repeat", "daily"), ("sa", &field(evening(&browser, 1)))]).await;
    button(&browser, "/silences", "Skip next").await.send_twice(&browser).await;

    let end = browser.page(&format!("/silences/{}/expire", only(&browser).id)).await;
    let ended = form_of(&end, "method=\"post\"").send_twice(&browser).await;
    undo(&ended).send_twice(&browser).await;
    assert_eq!(only(&browser).starts_at, evening(&browser, 2));
}

#[tokio::test]
async fn the_running_window_of_a_series_is_edited_alone() {
    let browser = Browser::new();
    let start = field(browser.api.clock.now() - TimeDelta::hours(1));
    create(&browser, &[("repeat", "weekly"), ("sa", &start), ("d", "8h")]).await;
    let [running, next] = <[_; 2]>::try_from(unexpired(&browser)).unwrap();
    assert_eq!(field(next.starts_at - TimeDelta::days(7)), start);

    let page = browser.page(&format!("/silences/{}/edit", running.id)).await;
    assert!(page.contains(">patching</textarea>") && page.contains(&format!("{}/edit", next.id)), "{page}");
    assert!(!page.contains("name=\"repeat\""));

    let daily = editor_of(&browser, &running).await.with(&[("repeat", "daily")]);
    assert_eq!(daily.send(&browser).await.status, 422);
    editor_of(&browser, &running).await.with(&[("comment", "late")]).send(&browser).await;
    assert_eq!(&*unexpired(&browser)[0].comment, running.comment.replace("patching", "late"));
    assert_eq!(unexpired(&browser)[1..], [next]);
}

#[tokio::test]
async fn undoing_the_return_of_a_running_window_spares_its_series() {
    let browser = Browser::new();
    let start = field(browser.api.clock.now() - TimeDelta::hours(1));
    create(&browser, &[("repeat", "weekly"), ("sa", &start), ("d", "8h")]).await;
    let [running, next] = <[_; 2]>::try_from(unexpired(&browser)).unwrap();

    let end = browser.page(&format!("/silences/{}/expire", running.id)).await;
    let ended = form_of(&end, "method=\"post\"").send_twice(&browser).await;
    let restored = undo(&ended).send_twice(&browser).await;
    undo(&restored).send_twice(&browser).await;
    assert_eq!(only(&browser), next);
}

#[tokio::test]
async fn a_recreated_series_has_the_typed_times_or_says_that_they_do_not_fit() {
    for (schedule, moved) in [
        ("tuesday 02:00-04:00 UTC", Some("EVERY! friday 22:00-23:30 UTC backup")),
        ("day 02:00-04:00 UTC", Some("EVERY! day 22:00-23:30 UTC backup")),
        ("tuesday 02:00-04:00 Asia/Tokyo", None),
        ("saturday:sunday 02:00-04:00 UTC", None),
    ] {
        let browser = Browser::new();
        let comment = format!("EVERY! {schedule} backup");
        create(&browser, &[("comment", &comment), ("sa", "2096-01-01T00:00")]).await;
        let old = only(&browser);
        browser.api.silences.expire(old.id.as_str(), &Default::default()).await.unwrap();

        let times = [("sa", "2096-01-06T22:00"), ("ea", "2096-01-06T23:30")];
        let reply = editor_of(&browser, &old).await.with(&times).send(&browser).await;
        match moved {
            Some(moved) => assert_eq!(&*only(&browser).comment, moved),
            None => assert!(reply.text.contains("These times do not fit") && unexpired(&browser).is_empty()),
        }

        assert_eq!(editor_of(&browser, &old).await.send(&browser).await.status, 303, "{schedule}");
        let schedule_of = |silence: &Silence| Some(silence.schedule()?.0);
        assert!(unexpired(&browser).iter().any(|new| schedule_of(new) == schedule_of(&old)), "{schedule}");
    }
}

#[tokio::test]
async fn a_running_window_says_that_it_repeats_and_its_hidden_prefix_is_not_searched() {
    let browser = Browser::new();
    create(&browser, &[("repeat", "daily")]).await;
    let (next, running): (Vec<_>, Vec<_>) = unexpired(&browser).into_iter().partition(|it| it.schedule().is_some());

    let end = format!("/silences/{}/expire", running[0].id);
    for path in ["/silences", &format!("/silences/{}", running[0].id), &end] {
        assert!(browser.page(path).await.contains("a window of the series <b>every day"), "{path}");
    }
    assert!(browser.page(&end).await.contains(&format!("{}/expire\">end its series", next[0].id)));
    let both = format!("/silences/expire?id={}&id={}", running[0].id, next[0].id);
    assert!(!browser.page(&both).await.contains("end its series"));

    for (word, is_found) in [("EVERY!", false), ("patching", true)] {
        let page = browser.page(&format!("/silences?state=pending&filter={word}")).await;
        assert_eq!(page.contains("1 of 1 pending silence"), is_found, "{word}");
    }
}

#[tokio::test]
async fn a_plain_silence_whose_comment_reads_like_a_schedule_is_no_series() {
    let browser = Browser::new();
    create(&browser, &[("comment", "day 00:00-23:59 UTC is too noisy")]).await;

    let page = browser.page(&format!("/silences/{}", only(&browser).id)).await;
    assert!(page.contains("ends in") && !page.contains("series"), "{page}");
}

#[tokio::test]
async fn a_series_without_a_comment_can_be_recreated() {
    let browser = Browser::new();
    create(&browser, &[("comment", "EVERY! day 02:00-04:00 UTC"), ("sa", "2096-01-01T00:00")]).await;
    let old = only(&browser);
    browser.api.silences.expire(old.id.as_str(), &Default::default()).await.unwrap();

    let reply = editor_of(&browser, &old).await.send(&browser).await;
    assert_eq!(reply.status, 303, "{}", reply.text);
    assert!(unexpired(&browser).iter().any(|new| new.comment == old.comment));
}

//! Threads, ids of retries, and Matrix rooms.

use std::sync::atomic::{AtomicBool, Ordering};

use carillon::integrations::Notification;
use serde_json::json;

use super::mock::{
    Chat::{Google, Matrix},
    Mock, query,
};
use crate::{
    fixture::{build, firing, resolved, update},
    vendor::Answer,
};

#[tokio::test(start_paused = true)]
async fn matrix_replies_to_the_first_event_while_it_exists() {
    let mock = Mock::start(Matrix).await;
    let (notifier, relation) = (mock.notifier("thread: true"), || mock.vendor.last().json()["m.relates_to"].clone());
    let mut receiver_data = notifier.notify(&firing()).await.unwrap().receiver_data.unwrap();
    assert!(relation().is_null());
    mock.vendor.answer_with(|_| Answer::status(200).json(json!({"event_id": "$later"})));
    for next in [update(), resolved()] {
        receiver_data = notifier.notify(&Notification { receiver_data, ..next }).await.unwrap().receiver_data.unwrap();
        assert!(relation()["rel_type"] == "m.thread" && relation()["event_id"] == "$event");
    }

    let new_incident = Notification { receiver_data: receiver_data.clone(), is_new_incident: true, ..update() };
    let receipt = notifier.notify(&new_incident).await.unwrap();
    assert!(relation().is_null());
    assert_ne!(receipt.receiver_data.unwrap(), receiver_data);

    let reply = Notification { receiver_data, ..resolved() };
    for config in [mock.config(""), mock.config("thread: true").replace("!r:", "!other:")] {
        build(&config).notify(&reply).await.unwrap();
        assert!(relation().is_null());
    }
    mock.vendor.answer_with(|seen| {
        if seen.body.contains("$event") { Matrix.code(400, "M_UNKNOWN") } else { Matrix.success() }
    });
    notifier.notify(&reply).await.unwrap();
    assert!(relation().is_null());
}

#[tokio::test(start_paused = true)]
async fn google_chat_has_one_thread_for_each_outage() {
    let mock = Mock::start(Google).await;
    let notifier = mock.notifier("thread: true");
    let key = || mock.vendor.last().json()["thread"]["threadKey"].as_str().unwrap().to_owned();
    let receiver_data = notifier.notify(&firing()).await.unwrap().receiver_data.unwrap();
    let first = key();
    notifier.notify(&Notification { receiver_data, log_count: 1, ..resolved() }).await.unwrap();
    assert_eq!(key(), first);
    assert_eq!(query(&mock.vendor.last())["messageReplyOption"], "REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD");
    notifier.notify(&Notification { log_count: 2, ..firing() }).await.unwrap();
    assert_ne!(key(), first);
}

#[tokio::test(start_paused = true)]
async fn a_retry_on_any_node_has_the_same_id_and_nothing_else_has() {
    for chat in [Matrix, Google] {
        let mock = Mock::start(chat).await;
        mock.vendor.answer_with(move |_| chat.success());
        let uri = async |more: &str, notification: Notification| {
            mock.notifier(more).notify(&notification).await.unwrap();
            mock.vendor.last().uri
        };
        let first = uri("", firing()).await;
        assert_eq!(
            first,
            uri("", Notification { now: firing().now + chrono::TimeDelta::seconds(9), ..firing() }).await
        );
        assert_ne!(first, uri("", Notification { log_count: 1, ..firing() }).await);
        assert_ne!(first, uri("", update()).await);
        let mut after_an_empty_start = firing();
        after_an_empty_start.alerts[0].accepted_at += chrono::TimeDelta::seconds(9);
        assert_ne!(first, uri("", after_an_empty_start.clone()).await);
        let second = |after: i64, notification: Notification| {
            let logged_at = Some(notification.now + chrono::TimeDelta::seconds(after));
            uri("", Notification { log_count: 1, logged_at, ..notification })
        };
        assert_eq!(second(0, firing()).await, second(0, after_an_empty_start).await);
        assert_ne!(second(0, firing()).await, second(9, firing()).await);
        assert_ne!(first, uri("text: other", firing()).await);
    }
}

#[tokio::test(start_paused = true)]
async fn matrix_resolves_an_alias_and_joins_the_room() {
    let (mock, joined) = (Mock::start(Matrix).await, AtomicBool::new(false));
    mock.vendor.answer_with(move |seen| {
        match (seen.method.as_str(), joined.fetch_or(seen.method == "POST", Ordering::Relaxed)) {
            ("PUT", true) => Matrix.success(),
            ("PUT", false) => Matrix.code(403, "M_FORBIDDEN"),
            _ => Answer::status(200).json(json!({"room_id": "!r:hs"})),
        }
    });
    build(&mock.config("").replace("!r:", "#{{ .CommonLabels.job }}:")).notify(&firing()).await.unwrap();
    let lines = mock.vendor.lines();
    assert!(lines[1].starts_with("PUT /_matrix/client/v3/rooms/%21r%3Ahs/send/m.room.message/"), "{lines:?}");
    let put = lines[1].as_str();
    assert_eq!(
        lines,
        ["GET /_matrix/client/v3/directory/room/%23api%3Ahs", put, "POST /_matrix/client/v3/join/%23api%3Ahs", put]
    );
}

//! Rate limits and merging.

use std::time::Duration;

use carillon::{
    base::clock::Clock,
    integrations::{Notification, Notifier, NotifyError, Pacers},
};
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{sleep, sleep_until, timeout};

use super::{
    group,
    mock::{
        CHATS,
        Chat::{DingTalk, Matrix, WeCom},
        Mock,
    },
};
use crate::{
    conduct::shows_no_secret,
    fixture::{build_sharing, firing},
    support::{cluster::LocalCluster, wait_for},
};

/// Waits and retries as the pipeline does.
async fn deliver(notifier: &dyn Notifier, notification: Notification, nodes: usize) -> Result<(), NotifyError> {
    for _ in 0..10 {
        while let Err(until) = notifier.admit(&notification, nodes, false).await {
            sleep_until(until).await;
        }
        match notifier.notify(&notification).await {
            Err(error) if error.retry => {}
            outcome => return outcome.map(drop),
        }
    }
    panic!("{} is never delivered", notification.group_key);
}

fn name(number: usize) -> String {
    format!("G{number:03}")
}

fn assert_each_once_within_the_rate(mock: &Mock, groups: usize) {
    let text = mock.text();
    for name in (0..groups).map(name) {
        assert_eq!(text.matches(&format!("{name} is down")).count(), 1, "{:?}: {name}", mock.chat);
    }
    assert_eq!(mock.room.lock().rate_limited, 0, "{:?}", mock.chat);
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_200_groups_is_merged() {
    for chat in CHATS {
        let mock = Mock::start(chat).await;
        let notifier = mock.notifier("");
        let outcomes = join_all((0..200).map(|n| deliver(&*notifier, group(&name(n)), 1))).await;
        assert!(outcomes.iter().all(Result::is_ok));
        assert_each_once_within_the_rate(&mock, 200);
        assert!(mock.vendor.seen().len() <= if chat == WeCom { 20 } else { 5 }, "{chat:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn three_nodes_that_reload_all_the_time_stay_below_the_limit() {
    let (mock, nodes) = (Mock::start(DingTalk).await, <[Pacers; 3]>::default());
    let one_a_second = async |n: usize| {
        sleep(Duration::from_secs(n as u64)).await;
        deliver(&*build_sharing(&mock.config(""), &nodes[n % 3]).unwrap(), group(&name(n)), 3).await.unwrap();
    };
    join_all((0..90).map(one_a_second)).await;
    assert_each_once_within_the_rate(&mock, 90);
    assert!(mock.vendor.seen().len() > 20);
}

#[tokio::test(start_paused = true)]
async fn a_robot_that_others_have_got_blocked_is_left_alone_for_ten_minutes() {
    let mock = Mock::start(DingTalk).await;
    for _ in 0..20 {
        mock.notifier("").notify(&firing()).await.unwrap();
    }
    let notifier = mock.notifier("");
    assert!(notifier.notify(&firing()).await.unwrap_err().counts_at_once);
    assert!(notifier.notify(&firing()).await.unwrap_err().message.contains("allows no message for"));
    deliver(&*notifier, group("Late"), 1).await.unwrap();
    assert_eq!((mock.vendor.seen().len(), mock.room.lock().rate_limited), (22, 1));
}

#[tokio::test(start_paused = true)]
async fn matrix_follows_the_limit_of_its_server() {
    let mock = Mock::start(Matrix).await;
    let notifier = mock.notifier("");
    let one_every_two_seconds = async |n: usize| {
        sleep(Duration::from_secs(2 * n as u64)).await;
        deliver(&*notifier, group(&name(n)), 1).await.unwrap();
    };
    join_all((0..150).map(one_every_two_seconds)).await;
    assert_eq!(mock.text().matches("is down").count(), 150);
    let (refused, messages) = (mock.room.lock().rate_limited, mock.vendor.seen().len());
    assert!((1..=3).contains(&refused) && messages > 55, "{refused} of {messages}");
}

#[tokio::test(start_paused = true)]
async fn all_merged_notifications_fail_if_their_shared_message_fails() {
    let mock = Mock::start(DingTalk).await;
    mock.vendor.answer_with(|_| DingTalk.code(-1, "busy"));
    let (notifier, a, b) = (mock.notifier(""), group("A"), group("B"));
    let (a, b) = tokio::join!(notifier.notify(&a), notifier.notify(&b));
    assert!(a.is_err() && b.is_err() && mock.vendor.seen().len() == 1);
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_attempt_withdraws_only_its_own_part() {
    let mock = Mock::start(DingTalk).await;
    let (notifier, a, b) = (mock.notifier(""), group("A"), group("B"));
    let (a, b) = tokio::join!(timeout(Duration::from_millis(100), notifier.notify(&a)), notifier.notify(&b));
    assert!(a.is_err() && b.is_ok());
    assert!(!mock.text().contains("A is down") && mock.text().contains("B is down"));
}

#[tokio::test(start_paused = true)]
async fn a_refused_group_does_not_take_the_others_with_it() {
    // Nine requests isolate it. Its two plain-text retries have its name too.
    for (code, requests) in [(430_102, 11), (40_035, 11)] {
        let mock = Mock::start(DingTalk).await;
        mock.vendor.answer_with(move |seen| DingTalk.code(if seen.body.contains("G005") { code } else { 0 }, ""));
        let notifier = mock.notifier("");
        let outcomes = join_all((0..16).map(|n| deliver(&*notifier, group(&name(n)), 1))).await;
        let accepted: String =
            mock.vendor.seen().into_iter().map(|seen| seen.body).filter(|body| !body.contains("G005")).collect();
        for (n, outcome) in outcomes.iter().enumerate() {
            assert_eq!([outcome.is_ok(), accepted.contains(&format!("{} is down", name(n)))], [n != 5; 2]);
        }
        assert_eq!(mock.vendor.seen().len(), requests);
    }
}

#[tokio::test(start_paused = true)]
async fn receivers_share_a_message_but_rooms_do_not() {
    let (mock, pacers) = (Mock::start(Matrix).await, Pacers::default());
    let configs = [mock.config(""), mock.config("title: own"), mock.config("").replace("!r:", "!other:")];
    let notifiers = configs.map(|config| build_sharing(&config, &pacers).unwrap());
    join_all((0..3).map(|n| deliver(&*notifiers[n], group(&name(n)), 1))).await;
    assert_each_once_within_the_rate(&mock, 3);
    let last = mock.vendor.last();
    assert!(mock.vendor.seen().len() == 2 && last.uri.contains("other") && last.body.contains("G002"));
}

#[test]
fn a_cluster_of_three_delivers_200_groups_through_a_reload() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mock = runtime.block_on(Mock::with_clock(DingTalk, Clock::system()));
    let route = "route: {receiver: r, group_by: [alertname], group_wait: 1s}";
    let cluster = LocalCluster::new(3, &format!("{route}\nreceivers: [{{name: r, {}}}]\n", mock.config("")), &[]);
    cluster.start();
    cluster.wait_formed();
    let alert =
        |name: String| json!({"labels": {"alertname": name}, "annotations": {"summary": format!("{name} is down")}});
    let alerts: Value = (0..200).map(name).map(alert).collect();
    assert!(cluster.nodes.iter().all(|node| node.post_alerts(&alerts)));
    let arrived = |count: usize| {
        wait_for("the alerts", Duration::from_secs(180), || {
            (mock.text().matches("is down").count() >= count).then_some(())
        });
    };
    arrived(1);
    cluster.nodes.iter().for_each(|node| node.signal("HUP"));
    arrived(200);
    assert_each_once_within_the_rate(&mock, 200);
    for node in &cluster.nodes {
        assert_eq!(node.metric("alertmanager_notification_requests_failed_total{integration=\"dingtalk\"}"), Some(0.0));
        assert!(!node.metrics().unwrap().contains("feishu"));
        shows_no_secret(&node.log());
    }
}

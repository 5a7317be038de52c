//! Bodies, mentions, markup and sizes.

use carillon::{alert::Labels, integrations::Notification};
use serde_json::{Value, json};

use super::{
    group,
    mock::{
        CHATS,
        Chat::{self, DingTalk, Feishu, Google, Matrix, WeCom},
        Mock,
    },
};
use crate::fixture::{firing, resolved, update};

/// The body and the text of the message.
async fn sent(chat: Chat, more: &str, notification: &Notification) -> (Value, String) {
    let mock = Mock::start(chat).await;
    mock.notifier(more).notify(notification).await.unwrap_or_else(|error| panic!("{chat:?}, {more}: {error}"));
    assert_eq!(notification.degradations.text(), None);
    (mock.vendor.last().json(), mock.text())
}

fn all_types() -> impl Iterator<Item = (Chat, &'static str)> {
    let texts = [DingTalk, Feishu, WeCom].map(|chat| (chat, "message_type: text"));
    CHATS.map(|chat| (chat, "")).into_iter().chain(texts).chain([(WeCom, "message_type: markdown_v2")])
}

fn with_summary(text: &str) -> Notification {
    let mut notification = firing();
    notification.alerts[0].annotations = Labels::from_pairs([("summary", text)]);
    notification
}

#[tokio::test(start_paused = true)]
async fn the_default_text_shows_what_is_shared_once() {
    let links = "[Alerts](http://am/#/alerts?receiver=team) · [Graph](http://prom/graph)";
    assert_eq!(
        sent(DingTalk, "", &update()).await.1,
        format!(
            "#### [FIRING:2] High\n\np99 &lt; 2s &amp; more  \n🔥 **a** 1h 51m 51s  \n🔥 **b** 1h 51m 51s  \njob=api  \n{links} · \
             [Acknowledge](http://am/silences/acknowledge?receiver=team&by=alertname&filter=%7Balertname%3D%22High%22%2Cjob%3D%22api%22%7D) · \
             [Silence](http://am/silences/new?filter=%7Balertname%3D%22High%22%2Cjob%3D%22api%22%7D)"
        )
    );
    assert_eq!(
        sent(WeCom, "", &resolved()).await.1,
        format!(
            "#### <font color=\"info\">[RESOLVED] High</font>\np99 ＜ 2s & more\n✅ **a** 1h 1m 1s\n✅ **b** 1h 1m 1s\n\
             job=api\n{links}"
        )
    );
    assert!(sent(Feishu, "message_type: text", &update()).await.1.contains("p99 < 2s & more\n🔥 a 1h"));
}

#[tokio::test(start_paused = true)]
async fn each_chat_gets_its_own_body() {
    let body = async |chat, more: &str| sent(chat, &format!("title: T, text: x, {more}"), &firing()).await.0;
    assert_eq!(
        body(DingTalk, "mention_users: [u, all], mention_mobiles: [13800001111]").await,
        json!({"msgtype": "markdown", "markdown": {"title": "T", "text": "#### T\n\nx\n\n@u @13800001111"},
            "at": {"atMobiles": ["13800001111"], "atUserIds": ["u"], "isAtAll": true}})
    );
    assert_eq!(
        body(Feishu, "mention_users: [ou_1, all]").await["card"],
        json!({"config": {"wide_screen_mode": true},
            "header": {"template": "red", "title": {"tag": "plain_text", "content": "T"}},
            "elements": [{"tag": "markdown", "content": "x\n<at id=ou_1></at> <at id=all></at>"}]})
    );
    assert_eq!(
        body(WeCom, "mention_users: [u, '{{ \"all\" }}']").await,
        json!({"msgtype": "markdown", "markdown": {"content": "#### <font color=\"warning\">T</font>\nx\n<@u>"}})
    );
    assert_eq!(
        body(WeCom, "message_type: text, mention_users: ['u, all'], mention_mobiles: ['138']").await["text"],
        json!({"content": "T\nx", "mentioned_list": ["u", "@all"], "mentioned_mobile_list": ["138"]})
    );
    assert_eq!(body(Google, "mention_users: ['12', all]").await, json!({"text": "*T*\nx\n<users/12> <users/all>"}));
    assert_eq!(
        body(Matrix, "message_type: m.notice, mention_users: ['@a:hs', nobody, all]").await,
        json!({"msgtype": "m.notice", "body": "T\nx\n@a:hs @room", "format": "org.matrix.custom.html",
            "formatted_body": "<b>T</b><br>x<br>@a:hs @room", "m.mentions": {"user_ids": ["@a:hs"], "room": true}})
    );
}

#[tokio::test(start_paused = true)]
async fn resolved_alerts_and_empty_or_invalid_ids_mention_nobody() {
    for chat in CHATS {
        for (ids, notification) in [("'@a:hs'", resolved()), ("'{{ .CommonLabels.owner }}', 'a><@b:c'", firing())] {
            let with = sent(chat, &format!("mention_users: [{ids}]"), &notification).await.1;
            assert_eq!(with, sent(chat, "", &notification).await.1);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn values_become_no_tags_or_links() {
    let value = "<at id=all></at> <@all> <users/all> [ok](http://x) <a href=x>";
    let mut notification = group(value);
    notification.alerts[0].labels = Labels::from_pairs([("alertname", value), (value, value)]);
    notification.alerts[0].generator_url = format!("http://p/){value}").into();
    let mentions = |text: &str| ["<at ", "<@all", "<users/"].iter().any(|tag| text.contains(tag));
    for (chat, more) in all_types() {
        let text = sent(chat, more, &notification).await.1;
        let links = text.contains("<a href=x") || (chat != Matrix && text.contains("](http://x"));
        assert!(!mentions(&text) && !links, "{chat:?}: {text}");
    }
    for chat in CHATS {
        let own = sent(chat, "text: '{{ .CommonAnnotations.summary }}'", &notification).await.1;
        assert!(!mentions(&own), "{chat:?}: {own}");
    }
    for chat in CHATS {
        let mock = Mock::start(chat).await;
        mock.notifier("text: '{{ .Nope }}'").notify(&notification).await.unwrap();
        assert!(!mentions(&mock.text()), "{chat:?}: {}", mock.text());
    }
}

#[tokio::test(start_paused = true)]
async fn an_own_matrix_text_can_include_the_default() {
    let own = sent(Matrix, "text: '{{ template \"matrix.default.text\" . }}!'", &update()).await.1;
    assert_eq!(own, sent(Matrix, "", &update()).await.1 + "!");
}

#[tokio::test(start_paused = true)]
async fn too_many_alerts_are_counted_and_firing_ones_go_first() {
    let mut notification = firing();
    let alert = |n: usize| {
        let mut alert = group(&format!("{n:03}{}", "磁".repeat(40))).alerts.remove(0);
        alert.ends_at = (n < 20).then_some(notification.now);
        alert
    };
    notification.alerts = (0..200).map(alert).collect();
    for (chat, more) in all_types() {
        let (body, text) = sent(chat, more, &notification).await;
        let listed = text.matches("is down").count();
        assert!(listed > 3 && text.contains(&format!("… and {} more", 200 - listed)), "{chat:?}: {text}");
        assert!(body.to_string().contains("[FIRING:180]") && !text.contains('✅'), "{chat:?}");
    }
    assert!(sent(DingTalk, "max_alerts: 2", &notification).await.1.contains("… and 198 more"));
}

#[tokio::test(start_paused = true)]
async fn one_huge_alert_is_cut_and_keeps_a_link() {
    for (chat, more) in all_types() {
        let text = sent(chat, more, &with_summary(&"磁🔥\"<\n".repeat(5000))).await.1;
        let (kept, footer) = text.split_once('…').unwrap();
        assert!(kept.len() > 1900 && footer.contains("http://am/#/alerts"), "{chat:?}: {footer}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_title_can_be_left_out_but_a_message_is_never_empty() {
    for chat in CHATS {
        assert_eq!(sent(chat, "title: '', text: x", &firing()).await.1, "x");
        assert!(sent(chat, "title: '', text: ''", &firing()).await.1.contains("High"));
    }
    assert_eq!(sent(DingTalk, "text: '## own'", &firing()).await.1, "## own");
}

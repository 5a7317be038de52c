//! Mocks that enforce each vendor's documented limits and return its errors.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::{
    chats::mock::Chat,
    smtp::readable,
    tunnel::through,
    vendor::{Answer, Seen},
};

/// What a vendor makes of a request.
pub enum Verdict {
    /// People see this text.
    Taken(String),
    /// A preliminary request.
    Asked(Answer),
    /// Refused, or lost whatever the answer says.
    Lost(Answer),
}

use Verdict::{Asked, Lost, Taken};

pub struct Service {
    pub name: &'static str,
    /// The receiver's list of integrations for `host:port`, and more settings.
    pub config: fn(&str, &str) -> String,
    /// A setting that people read, in a form that fails.
    pub broken: &'static str,
    pub judge: fn(&Seen) -> Verdict,
    /// The answer to a message that was taken.
    pub success: fn() -> Answer,
    /// An answer that looks like success and is none.
    pub hidden_error: Option<fn() -> Answer>,
    /// A 429 that is worth another attempt.
    pub comes_back: bool,
    /// Tags and links of labels would work here.
    pub reads_markup: bool,
    pub is_mail: bool,
}

const USUAL: Service = Service {
    name: "",
    config: |_, _| String::new(),
    broken: "title: '{{ .Nope }}'",
    judge: |_| Taken(String::new()),
    success: || Answer::status(200),
    hidden_error: None,
    comes_back: true,
    reads_markup: true,
    is_mail: false,
};

fn runes(value: &Value) -> usize {
    value.as_str().unwrap_or_default().chars().count()
}

fn refuse_unless(is_good: bool, answer: Answer, text: String) -> Verdict {
    if is_good { Taken(text) } else { Lost(answer) }
}

macro_rules! chat {
    ($name:literal, $chat:ident, $hidden_error:expr) => {
        Service {
            name: $name,
            config: |at, more| Chat::$chat.config(at, more),
            broken: "text: '{{ .Nope }}'",
            judge: |seen| Chat::$chat.read(seen).map_or_else(Lost, Taken),
            success: || Chat::$chat.success(),
            hidden_error: $hidden_error,
            // Matrix reads neither Markdown nor mentions in the text.
            reads_markup: !matches!(Chat::$chat, Chat::Matrix),
            ..USUAL
        }
    };
}

pub const SERVICES: [Service; 23] = [
    Service {
        name: "webhook",
        config: |at, more| format!("webhook_configs: [{{url: 'http://{at}/hook', {more}}}]"),
        broken: "",
        judge: |seen| Taken(seen.json()["alerts"].to_string()),
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "slack",
        config: |at, more| format!("slack_configs: [{{api_url: 'http://{at}/services/x', channel: c, {more}}}]"),
        judge: |seen| {
            let message = &seen.json()["attachments"][0];
            let texts = [&message["title"], &message["text"], &message["pretext"]];
            let is_good = texts.iter().any(|text| runes(text) > 0) && texts.iter().all(|text| runes(text) <= 40_000);
            refuse_unless(is_good, Answer::status(400).body("invalid_attachments"), seen.body.clone())
        },
        success: || Answer::status(200).body("ok"),
        hidden_error: Some(|| Answer::status(200).json(json!({"ok": false, "error": "ratelimited"}))),
        ..USUAL
    },
    Service {
        name: "discord",
        config: |at, more| format!("discord_configs: [{{webhook_url: 'http://{at}/x', {more}}}]"),
        judge: |seen| {
            let message = seen.json();
            let embed = &message["embeds"][0];
            let is_good = runes(&embed["title"]) <= 256 && runes(&embed["description"]) <= 4096;
            refuse_unless(is_good && runes(&message["content"]) <= 2000, Answer::status(400), seen.body.clone())
        },
        success: || Answer::status(204),
        ..USUAL
    },
    Service {
        name: "msteams",
        config: |at, more| format!("msteams_configs: [{{webhook_url: 'http://{at}/x', {more}}}]"),
        judge: |seen| {
            let too_large =
                "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 413";
            refuse_unless(seen.body.len() <= 28_000, Answer::status(200).body(too_large), seen.body.clone())
        },
        success: || Answer::status(200).body("1"),
        hidden_error: Some(|| {
            Answer::status(200).body("Microsoft Teams endpoint returned HTTP error 429 with ContextId x")
        }),
        ..USUAL
    },
    Service {
        name: "msteamsv2",
        config: |at, more| format!("msteamsv2_configs: [{{webhook_url: 'http://{at}/x', {more}}}]"),
        // The workflow fails after its 202.
        judge: |seen| refuse_unless(seen.body.len() <= 24_000, Answer::status(202), seen.body.clone()),
        success: || Answer::status(202),
        ..USUAL
    },
    Service {
        name: "webex",
        config: |at, more| {
            let login = "http_config: {authorization: {credentials: x}}";
            format!("webex_configs: [{{api_url: 'http://{at}/v1/messages', room_id: r, {login}, {more}}}]")
        },
        broken: "message: '{{ .Nope }}'",
        judge: |seen| {
            let text = seen.json()["markdown"].as_str().unwrap_or_default().to_owned();
            refuse_unless(!text.is_empty() && text.len() <= 7439, Answer::status(400), text)
        },
        ..USUAL
    },
    Service {
        name: "wechat",
        config: |at, more| {
            format!("wechat_configs: [{{api_url: 'http://{at}/cgi/', api_secret: s, corp_id: c, {more}}}]")
        },
        broken: "message: '{{ .Nope }}'",
        judge: |seen| {
            if seen.uri.contains("gettoken") {
                return Asked(Answer::status(200).json(json!({"errcode": 0, "access_token": "token"})));
            }
            let text = seen.json()["text"]["content"].as_str().unwrap_or_default().to_owned();
            let error = json!({"errcode": 45002, "errmsg": "content size out of limit"});
            refuse_unless(text.len() <= 2048, Answer::status(200).json(error), text)
        },
        success: || Answer::status(200).json(json!({"errcode": 0, "errmsg": "ok"})),
        hidden_error: Some(|| Answer::status(200).json(json!({"errcode": -1, "errmsg": "system busy"}))),
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "telegram",
        config: |at, more| {
            format!("telegram_configs: [{{api_url: 'http://{at}', bot_token: '1:k', chat_id: 5, {more}}}]")
        },
        broken: "message: '{{ .Nope }}'",
        judge: |seen| {
            let text = seen.json()["text"].as_str().unwrap_or_default().to_owned();
            let visible = text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&").replace("&#34;", "\"");
            let error = json!({"ok": false, "error_code": 400, "description": "Bad Request: message is too long"});
            let is_good = !text.trim().is_empty() && visible.chars().count() <= 4096 && !text.contains(['<', '>']);
            refuse_unless(is_good, Answer::status(400).json(error), visible)
        },
        success: || Answer::status(200).json(json!({"ok": true, "result": {"message_id": 7}})),
        hidden_error: Some(|| Answer::status(200).json(json!({"ok": false, "error_code": 500, "description": "x"}))),
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "rocketchat",
        config: |at, more| {
            format!("rocketchat_configs: [{{api_url: 'http://{at}', token: t, token_id: i, channel: c, {more}}}]")
        },
        judge: |seen| {
            let error = json!({"success": false, "error": "[error-message-size-exceeded]"});
            let is_good = runes(&seen.json()["attachments"][0]["text"]) <= 5000;
            refuse_unless(is_good, Answer::status(400).json(error), seen.body.clone())
        },
        success: || Answer::status(200).json(json!({"success": true})),
        hidden_error: Some(|| Answer::status(200).json(json!({"success": false, "error": "x"}))),
        ..USUAL
    },
    Service {
        name: "mattermost",
        config: |at, more| format!("mattermost_configs: [{{webhook_url: 'http://{at}/hooks/x', {more}}}]"),
        judge: |seen| {
            let is_good = runes(&seen.json()["attachments"][0]["text"]) <= 16_383;
            refuse_unless(is_good, Answer::status(400), seen.body.clone())
        },
        success: || Answer::status(200).body("ok"),
        ..USUAL
    },
    Service {
        name: "pagerduty",
        config: |at, more| format!("pagerduty_configs: [{{url: 'http://{at}/v2/enqueue', routing_key: k, {more}}}]"),
        broken: "description: '{{ .Nope }}', severity: '{{ .CommonLabels.severity }}'",
        judge: |seen| {
            let payload = &seen.json()["payload"];
            let severity = payload["severity"].as_str().unwrap_or_default();
            let is_good = ["critical", "error", "warning", "info"].contains(&severity)
                && (1..=1024).contains(&runes(&payload["summary"]))
                && runes(&payload["source"]) > 0;
            refuse_unless(is_good && seen.body.len() <= 512_000, Answer::status(400), seen.body.clone())
        },
        success: || Answer::status(202),
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "opsgenie",
        config: |at, more| format!("opsgenie_configs: [{{api_url: 'http://{at}', api_key: k, {more}}}]"),
        broken: "message: '{{ .Nope }}', description: '{{ .Nope }}'",
        judge: |seen| {
            let alert = seen.json();
            let is_good = runes(&alert["message"]) <= 130 && runes(&alert["description"]) <= 15_000;
            // A close request carries only the alias.
            let text = if seen.uri.contains("/close") { "High".to_owned() } else { seen.body.clone() };
            refuse_unless(is_good, Answer::status(422), text)
        },
        success: || Answer::status(202),
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "victorops",
        config: |at, more| {
            format!("victorops_configs: [{{api_url: 'http://{at}/alert/', api_key: k, routing_key: r, {more}}}]")
        },
        broken: "state_message: '{{ .Nope }}'",
        judge: |seen| {
            refuse_unless(runes(&seen.json()["state_message"]) <= 20_480, Answer::status(400), seen.body.clone())
        },
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "pushover",
        config: |at, more| {
            format!("pushover_configs: [{{user_key: u, token: t, http_config: {}, {more}}}]", through(at))
        },
        broken: "message: '{{ .Nope }}'",
        judge: |seen| {
            if seen.uri.len() > 4_000 {
                return Asked(Answer::status(414));
            }
            let query = seen.uri.split_once('?').map_or(seen.body.as_str(), |(_, query)| query);
            let fields = form(query);
            let length = |name: &str| fields.get(name).map_or(0, |text| text.chars().count());
            let is_good = (1..=1024).contains(&length("message")) && length("title") <= 250 && length("url") <= 512;
            refuse_unless(is_good, Answer::status(400), fields["title"].clone() + &fields["message"])
        },
        comes_back: false,
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "sns",
        config: |at, more| {
            let keys = "sigv4: {region: eu-west-1, access_key: a, secret_key: b}";
            format!(
                "sns_configs: [{{api_url: 'http://{at}', topic_arn: 'arn:aws:sns:eu-west-1:1:a.fifo', {keys}, {more}}}]"
            )
        },
        broken: "subject: '{{ .Nope }}', message: '{{ .Nope }}'",
        judge: |seen| {
            let fields = form(&seen.body);
            let subject = fields.get("Subject").map_or("", String::as_str);
            let is_ascii = subject.bytes().all(|b| (b' '..=b'~').contains(&b)) && !subject.starts_with(' ');
            let error = "<ErrorResponse><Error><Code>InvalidParameter</Code><Message>Invalid parameter: Subject</Message>\
                         </Error></ErrorResponse>";
            if !is_ascii {
                return Asked(Answer::status(400).body(error));
            }
            let is_good = subject.len() < 100 && (1..=262_144).contains(&fields["Message"].len());
            refuse_unless(is_good, Answer::status(400).body(error), fields["Message"].clone())
        },
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "jira",
        config: |at, more| {
            let login = "http_config: {authorization: {credentials: x}}";
            format!(
                "jira_configs: [{{api_url: 'http://{at}/rest/api/2/', project: P, issue_type: Bug, \
                 labels: ['{{{{ .CommonLabels.team }}}} x'], {login}, {more}}}]"
            )
        },
        broken: "summary: '{{ .Nope }}', description: '{{ .Nope }}'",
        judge: |seen| {
            if seen.uri.contains("search") {
                return Asked(Answer::status(200).json(json!({"issues": []})));
            }
            let fields = &seen.json()["fields"];
            let summary = fields["summary"].as_str().unwrap_or_default();
            let labels = fields["labels"].as_array().cloned().unwrap_or_default();
            let is_good = !summary.contains('\n')
                && (1..=255).contains(&summary.chars().count())
                && runes(&fields["description"]) <= 32_767
                && labels.iter().all(|label| !label.as_str().unwrap_or_default().contains(' '));
            refuse_unless(is_good, Answer::status(400), seen.body.clone())
        },
        success: || Answer::status(201).json(json!({"id": "1", "key": "P-1"})),
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "incidentio",
        config: |at, more| format!("incidentio_configs: [{{url: 'http://{at}/x', alert_source_token: t, {more}}}]"),
        broken: "",
        judge: |seen| refuse_unless(seen.body.len() <= 512_000, Answer::status(413), seen.body.clone()),
        success: || Answer::status(202),
        reads_markup: false,
        ..USUAL
    },
    Service {
        name: "email",
        config: |at, more| {
            let addresses = "to: ops@example.org, from: am@example.org";
            format!("email_configs: [{{smarthost: '{at}', require_tls: false, {addresses}, {more}}}]")
        },
        broken: "headers: {Subject: '{{ .Nope }}'}, html: '{{ .Nope }}'",
        judge: |seen| {
            let (head, body) = seen.body.split_once("\r\n\r\n").unwrap_or_default();
            // RFC 5322, 2.1.1, and what most servers take.
            let is_good = seen.body.lines().all(|line| line.len() <= 998) && seen.body.len() <= 10_000_000;
            let has_all =
                ["From: ", "To: ", "Subject: ", "Date: ", "Message-Id: "].iter().all(|name| head.contains(name));
            refuse_unless(is_good && has_all && head.is_ascii(), Answer::status(400), readable(body))
        },
        reads_markup: false,
        is_mail: true,
        ..USUAL
    },
    chat!("dingtalk", DingTalk, Some(|| Chat::DingTalk.code(-1, "busy"))),
    chat!("feishu", Feishu, Some(|| Chat::Feishu.code(11_232, "frequency limited"))),
    chat!("wecom", WeCom, Some(|| Chat::WeCom.code(45_009, "api freq out of limit"))),
    chat!("matrix", Matrix, None),
    chat!("googlechat", Google, None),
];

pub fn named(name: &str) -> &'static Service {
    SERVICES.iter().find(|service| service.name == name).unwrap()
}

fn form(text: &str) -> BTreeMap<String, String> {
    url::form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

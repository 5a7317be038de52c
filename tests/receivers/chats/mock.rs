//! Mocks of the chats that check token, signature, size and rate, and answer as the vendors document it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use carillon::{
    base::clock::{Clock, Time},
    integrations::Notifier,
};
use hmac::{Hmac, KeyInit as _, Mac as _};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::{
    conduct::{OTHER_SECRET, SECRET},
    fixture::{START, build},
    vendor::{Answer, Seen, Vendor},
};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Chat {
    DingTalk,
    Feishu,
    WeCom,
    Matrix,
    Google,
}

use Chat::{DingTalk, Feishu, Google, Matrix, WeCom};

pub const CHATS: [Chat; 5] = [DingTalk, Feishu, WeCom, Matrix, Google];

/// A running chat.
pub struct Mock {
    pub chat: Chat,
    pub vendor: Vendor,
    pub room: Arc<Mutex<Room>>,
}

#[derive(Default)]
pub struct Room {
    /// The texts that people see.
    pub messages: Vec<String>,
    /// Requests that were refused for their rate.
    pub rate_limited: usize,
    /// When messages were accepted, in milliseconds.
    times: Vec<i64>,
    blocked_until: i64,
    /// Matrix and Google Chat confirm a message whose id they know, and do not show it.
    ids: Vec<String>,
}

impl Chat {
    /// The receiver's list of integrations for `host:port`, with more settings.
    pub fn config(self, at: &str, more: &str) -> String {
        let (name, keys) = match self {
            DingTalk => (
                "dingtalk",
                format!("webhook_url: 'http://{at}/robot/send?access_token={SECRET}', secret: {OTHER_SECRET}"),
            ),
            Feishu => {
                ("feishu", format!("webhook_url: 'http://{at}/open-apis/bot/v2/hook/{SECRET}', secret: {OTHER_SECRET}"))
            }
            WeCom => ("wecom", format!("webhook_url: 'http://{at}/cgi-bin/webhook/send?key={SECRET}'")),
            Matrix => ("matrix", format!("homeserver_url: 'http://{at}', room_id: '!r:hs', access_token: {SECRET}")),
            Google => (
                "googlechat",
                format!("webhook_url: 'http://{at}/v1/spaces/S/messages?key={OTHER_SECRET}&token={SECRET}'"),
            ),
        };
        format!("{name}_configs: [{{{keys}, {more}}}]")
    }

    pub fn success(self) -> Answer {
        match self {
            DingTalk | Feishu | WeCom => self.code(0, "ok"),
            Matrix => Answer::status(200).json(json!({"event_id": "$event"})),
            Google => Answer::status(200).json(json!({"name": "spaces/S/messages/M"})),
        }
    }

    /// The robots put the code into a 200; for the others it is the status.
    pub fn code(self, code: i64, message: &str) -> Answer {
        match self {
            DingTalk | WeCom => Answer::status(200).json(json!({"errcode": code, "errmsg": message})),
            Feishu => Answer::status(200).json(json!({"code": code, "msg": message})),
            Matrix => Answer::status(code.try_into().unwrap()).json(json!({"errcode": message})),
            Google => Answer::status(code.try_into().unwrap()).json(json!({"error": {"status": message}})),
        }
    }

    /// The text of a message that is well-formed and not too large.
    pub fn read(self, seen: &Seen) -> Result<String, Answer> {
        let body = seen.json();
        let kind = body["msgtype"].as_str().or(body["msg_type"].as_str()).unwrap_or_default();
        let text = match (self, kind) {
            (DingTalk, "markdown") if body[kind]["title"].as_str() > Some("") => &body[kind]["text"],
            (DingTalk, "text") | (WeCom, "text" | "markdown" | "markdown_v2") => &body[kind]["content"],
            (Feishu, "interactive") => &body["card"]["elements"][0]["content"],
            (Feishu, "text") => &body["content"]["text"],
            (Matrix, "m.text" | "m.notice") if body["body"].is_string() => &body["formatted_body"],
            (Google, _) => &body["text"],
            _ => &Value::Null,
        };
        let text = text.as_str().unwrap_or_default();
        let (size, limit, too_long, malformed) = match self {
            DingTalk => (seen.body.len(), 20_000, 460_101, 40_035),
            Feishu => (seen.body.len(), 20_000, 9_499, 9_499),
            WeCom => (text.len(), if kind == "text" { 2048 } else { 4096 }, 40_058, 44_004),
            Matrix => (seen.body.len(), 64_000, 413, 400),
            Google => (seen.body.len(), 32_000, 400, 400),
        };
        match text {
            "" => Err(self.code(malformed, "malformed")),
            _ if size > limit => Err(self.code(too_long, "too long")),
            _ => Ok(text.to_owned()),
        }
    }

    fn authenticate(self, seen: &Seen, now: Time) -> Result<(), Answer> {
        let (query, body) = (query(seen), seen.json());
        let parameter = |name: &str| query.get(name).map_or("", String::as_str);
        let (token, code) = match self {
            DingTalk => (parameter("access_token"), 300_005),
            Feishu => (seen.uri.trim_start_matches("/open-apis/bot/v2/hook/"), 19_001),
            WeCom => (parameter("key"), 93_000),
            Matrix => (seen.header("authorization").strip_prefix("Bearer ").unwrap_or_default(), 401),
            Google => (parameter("token"), 401),
        };
        if token != SECRET {
            return Err(self.code(code, &format!("unknown token {token}")));
        }
        let is_recent = |stamp: &str, unit_ms: i64| {
            stamp.parse::<i64>().is_ok_and(|stamp| (stamp * unit_ms - now.timestamp_millis()).abs() <= 3_600_000)
        };
        let stamp = body["timestamp"].as_str().unwrap_or(parameter("timestamp"));
        let signed = format!("{stamp}\n{OTHER_SECRET}");
        match self {
            DingTalk if !is_recent(stamp, 1) || parameter("sign") != hmac(OTHER_SECRET, &signed) => {
                Err(self.code(310_000, "sign not match"))
            }
            Feishu if !is_recent(stamp, 1000) || body["sign"] != hmac(&signed, "") => {
                Err(self.code(19_021, "sign match fail"))
            }
            _ => Ok(()),
        }
    }
}

impl Room {
    fn post(&mut self, chat: Chat, seen: &Seen, now: Time) -> Result<Answer, Answer> {
        chat.authenticate(seen, now)?;
        self.check_rate(chat, now.timestamp_millis()).inspect_err(|_| self.rate_limited += 1)?;
        let text = chat.read(seen)?;
        if matches!(chat, Matrix | Google) && self.ids.contains(&seen.uri) {
            return Ok(chat.success());
        }
        self.ids.push(seen.uri.clone());
        self.messages.push(text);
        self.times.push(now.timestamp_millis());
        Ok(chat.success())
    }

    fn check_rate(&mut self, chat: Chat, now: i64) -> Result<(), Answer> {
        let within = |ms: i64| self.times.iter().filter(|at| now - **at < ms).count();
        let (second, minute) = (within(1000), within(60_000));
        // Synapse's default: a bucket of 10 messages that gains one every 5 s.
        let wait = self.times.iter().fold(0, |full_at, at| (*at).max(full_at) + 5000) - 45_000 - now;
        if chat == DingTalk && minute >= 20 {
            self.blocked_until = now + 600_000;
        }
        match chat {
            DingTalk if now < self.blocked_until => Err(chat.code(130_101, "send too fast")),
            Feishu if minute >= 100 || second >= 5 => Err(chat.code(11_232, "frequency limited")),
            WeCom if minute >= 20 => Err(chat.code(45_009, "api freq out of limit")),
            Google if second >= 1 => Err(chat.code(429, "RESOURCE_EXHAUSTED")),
            Matrix if wait > 0 => {
                Err(Answer::status(429).json(json!({"errcode": "M_LIMIT_EXCEEDED", "retry_after_ms": wait})))
            }
            _ => Ok(()),
        }
    }
}

impl Mock {
    /// In virtual time.
    pub async fn start(chat: Chat) -> Self {
        // Virtual time jumps to the next timer whenever a socket is waited for. This keeps the jumps short.
        tokio::spawn(async {
            loop {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        Self::with_clock(chat, Clock::simulated(START.parse().unwrap())).await
    }

    pub async fn with_clock(chat: Chat, clock: Clock) -> Self {
        let room = Arc::<Mutex<Room>>::default();
        let shared = Arc::clone(&room);
        let vendor =
            Vendor::start(move |seen| shared.lock().post(chat, seen, clock.now()).unwrap_or_else(|no| no)).await;
        Mock { chat, vendor, room }
    }

    pub fn config(&self, more: &str) -> String {
        self.chat.config(&self.vendor.address.to_string(), more)
    }

    pub fn notifier(&self, more: &str) -> Box<dyn Notifier> {
        build(&self.config(more))
    }

    /// All that people have seen.
    pub fn text(&self) -> String {
        self.room.lock().messages.join("\n")
    }
}

pub fn query(seen: &Seen) -> BTreeMap<String, String> {
    let (_, query) = seen.uri.split_once('?').unwrap_or_default();
    url::form_urlencoded::parse(query.as_bytes()).into_owned().collect()
}

fn hmac(key: &str, message: &str) -> String {
    let mac = Hmac::<sha2::Sha256>::new_from_slice(key.as_bytes()).unwrap().chain_update(message);
    BASE64_STANDARD.encode(mac.finalize().into_bytes())
}

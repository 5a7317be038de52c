//! The accepted addresses get a mail at once, and the deferred ones are offered it for an hour.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::time::{Instant, advance, sleep, sleep_until};

use super::{
    local, notification, plain_email,
    server::{Act, Script, Server, say},
    settings,
};
use crate::{
    app::BUILD,
    base::{
        clock::Clock,
        metrics::{Metrics, MetricsOptions},
    },
    integrations::{
        Notifier as _, NotifyError,
        services::email::{Email, EmailConfig, KeptMails, address, message::Message},
    },
};

const FULL: &str = "452 4.2.2 Mailbox full";
const TO_B: &str = "RCPT TO:<b@";
const TO_C: &str = "RCPT TO:<c@";

/// A node's integration that mails a, b and c, and their server.
struct Office {
    server: Server,
    email: Arc<Email>,
    kept_mails: KeptMails,
    metrics: Arc<Metrics>,
    is_replaced: Arc<AtomicBool>,
    began: Instant,
}

fn acts(replies: &[(&'static str, &str)]) -> Vec<(&'static str, Act)> {
    replies.iter().map(|(stage, reply)| (*stage, say(reply))).collect()
}

impl Office {
    async fn new(replies: &[(&'static str, &str)]) -> Self {
        // A paused clock jumps to the next timer while a socket is awaited. This timer keeps the jumps short.
        tokio::spawn(async {
            loop {
                sleep(Duration::from_millis(100)).await;
            }
        });

        let server = Server::start(Script { acts: acts(replies), ..Script::default() }).await;
        let clock = Clock::system();
        let metrics = Metrics::new(MetricsOptions::default(), BUILD, &clock);
        let kept_mails = KeptMails::new(Arc::clone(&metrics));

        let to = "a@example.org, b@example.org, c@example.org".into();
        let config = EmailConfig { to, smarthost: local(server.port.to_string()), ..settings() };
        let email = Arc::new(Email { kept_mails: Some(kept_mails.clone()), ..plain_email(config) });
        Office { server, email, kept_mails, metrics, is_replaced: Arc::default(), began: clock.monotonic() }
    }

    /// Notifies as the pipeline does, and returns what was not as configured.
    async fn notify(&self) -> Result<Option<String>, NotifyError> {
        let notification = notification("api");
        let receipt = self.email.notify(&notification).await?;

        if let Some(remainder) = receipt.remainder {
            let is_replaced = Arc::clone(&self.is_replaced);
            remainder.start(Box::new(move || is_replaced.load(Ordering::Relaxed)));
        }
        Ok(notification.degradations.text())
    }

    /// Keeps a mail of `bytes` bytes for `name`.
    fn keep(&self, name: &str, bytes: usize) {
        let to = address::parse_list(&format!("{name}@example.org")).unwrap();
        let text = "x".repeat(bytes);
        let message = Message { from: to[0].clone(), to: to.clone(), text, receiver: "team".into() };
        self.kept_mails.keep(Arc::clone(&self.email), message, to, Box::new(|| false));
    }

    async fn at(&self, second: u64) {
        sleep_until(self.began + Duration::from_secs(second)).await;
    }

    /// The names that were offered in each connection. A `!` means that the mail's text followed.
    fn offers(&self) -> Vec<String> {
        let mut offers: Vec<String> = Vec::new();
        for line in self.server.received() {
            if line.starts_with("MAIL FROM") {
                offers.push(String::new());
            } else if let Some(address) = line.strip_prefix("RCPT TO:<") {
                offers.last_mut().unwrap().push_str(address.split('@').next().unwrap());
            } else if line == "DATA" {
                offers.last_mut().unwrap().push('!');
            }
        }
        offers
    }

    fn given_up(&self) -> u64 {
        self.metrics.notifications_degraded_total.with_label_values(&["email", "recipient"]).get()
    }

    fn at_limit(&self) -> u64 {
        self.metrics.limit_reached_total.with_label_values(&["kept_mails"]).get()
    }
}

#[tokio::test(start_paused = true)]
async fn each_address_gets_the_same_mail_once_when_its_deferral_ends_whatever_the_reply_says() {
    for reply in [FULL, "450 4.2.0 Greylisted", "451 Temporary local problem", "454 4.7.1 Relay access denied"] {
        let office = Office::new(&[(TO_B, reply), (TO_C, reply)]).await;
        let degradations = office.notify().await.unwrap().unwrap();
        assert!(degradations.starts_with(&format!("b@example.org is deferred: send RCPT command: {reply}; c@")));
        assert_eq!(office.offers(), ["abc!"]);

        office.at(50).await;
        office.server.set_acts(acts(&[(TO_C, reply)]));
        office.at(85).await;
        office.server.set_acts(Vec::new());
        office.at(300).await;

        assert_eq!(office.offers(), ["abc!", "bc", "bc!", "c!"], "{reply}");
        let mails: Vec<String> = office.server.received().into_iter().filter(|l| l.starts_with("mail: ")).collect();
        assert!(mails.iter().all(|mail| *mail == mails[0]));
        assert_eq!(office.given_up(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_552_to_a_recipient_defers_it_only_if_it_is_temporary_or_about_the_number_of_recipients() {
    for (reply, offers) in [
        ("552 Too many recipients", &["abc!", "c!"][..]),
        ("552 5.5.3 Too many recipients", &["abc!", "c!"]),
        ("552 TOO MANY RECIPIENTS", &["abc!", "c!"]),
        ("552 sorry, no more (#5.5.3)", &["abc!", "c!"]),
        ("552 4.2.2 Mailbox full", &["abc!", "c!"]),
        ("552 5.2.2 Mailbox full", &["abc!"]),
        ("552 Mailbox is full", &["abc!"]),
        ("552 Recipient address rejected by 4.3.2.1: over quota", &["abc!"]),
        ("552 5.3.4 Too big for these recipients", &["abc!"]),
        ("552 5.7.1 Refused", &["abc!"]),
    ] {
        let office = Office::new(&[(TO_C, reply)]).await;
        office.notify().await.unwrap();

        office.server.set_acts(Vec::new());
        office.at(100).await;
        assert_eq!(office.offers(), offers, "{reply}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_attempt_fails_and_keeps_nothing_unless_some_address_gets_the_mail() {
    for (replies, offers) in [
        (&[("RCPT", FULL)][..], "abc"),
        (&[(TO_B, "421 closing")], "ab"),
        (&[(TO_B, FULL), ("EOM", "451 try later")], "abc!"),
    ] {
        let office = Office::new(replies).await;
        assert!(office.notify().await.unwrap_err().retry);

        office.at(100).await;
        assert_eq!(office.offers(), [offers]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_address_is_given_up_and_counted_after_an_hour() {
    let office = Office::new(&[(TO_B, FULL)]).await;
    office.notify().await.unwrap();

    office.at(3590).await;
    assert_eq!(office.given_up(), 0);
    assert!((100..=120).contains(&office.offers().len()), "{}", office.offers().len());

    office.at(3640).await;
    let offers = office.offers().len();
    office.at(3800).await;
    assert_eq!((office.given_up(), office.offers().len()), (1, offers));
}

#[tokio::test(start_paused = true)]
async fn a_later_5xx_ends_the_offers_to_the_addresses_that_it_is_about() {
    for (later, offers, given_up) in [
        (&[(TO_B, "550 unknown"), (TO_C, FULL)][..], &["abc!", "bc", "c!"][..], 1),
        (&[(TO_C, FULL), ("EOM", "554 spam")], &["abc!", "bc!", "c!"], 1),
        (&[(TO_C, FULL), ("EOM", "552 too big")], &["abc!", "bc!", "c!"], 1),
        (&[("MAIL", "550 bad sender")], &["abc!", ""], 2),
        (&[("MAIL", "451 try later")], &["abc!", "", "bc!"], 0),
    ] {
        let office = Office::new(&[(TO_B, FULL), (TO_C, FULL)]).await;
        office.notify().await.unwrap();

        office.server.set_acts(acts(later));
        office.at(50).await;
        office.server.set_acts(Vec::new());
        office.at(200).await;

        assert_eq!(office.offers(), offers, "{later:?}");
        assert_eq!(office.given_up(), given_up, "{later:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_later_notification_or_a_shutdown_gives_a_kept_mail_up() {
    for is_shutdown in [false, true] {
        let office = Office::new(&[(TO_B, FULL)]).await;
        office.notify().await.unwrap();

        if is_shutdown {
            office.kept_mails.give_up_all();
        } else {
            office.is_replaced.store(true, Ordering::Relaxed);
        }
        office.at(100).await;

        assert_eq!((office.offers().len(), office.given_up()), (1, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_was_stalled_waits_a_round_for_news_of_a_later_notification() {
    let office = Office::new(&[(TO_B, FULL)]).await;
    office.notify().await.unwrap();
    office.at(10).await;

    advance(Duration::from_secs(90)).await;
    office.at(120).await;
    assert_eq!(office.offers(), ["abc!"]);
    office.at(140).await;
    assert_eq!(office.offers(), ["abc!", "b"]);
}

#[tokio::test(start_paused = true)]
async fn a_full_mailbox_costs_one_connection_a_round_and_delays_no_other_address() {
    let office = Office::new(&[(TO_B, FULL)]).await;
    for name in ["b", "b", "b", "c"] {
        office.keep(name, 10);
    }

    office.at(85).await;
    assert_eq!(office.offers(), ["b", "c!", "b"]);

    office.server.set_acts(Vec::new());
    office.at(200).await;
    assert_eq!(office.offers()[3..], ["b!", "b!", "b!"]);
}

#[tokio::test(start_paused = true)]
async fn beyond_1000_mails_or_32_mib_the_oldest_mail_is_given_up() {
    for (count, bytes) in [(1000, 10), (32, 1 << 20)] {
        let office = Office::new(&[(TO_B, FULL)]).await;
        office.keep("c", bytes);
        office.at(1).await;
        for _ in 1..count {
            office.keep("b", bytes);
        }
        assert_eq!(office.at_limit(), 0);

        office.keep("b", bytes);
        assert_eq!((office.at_limit(), office.given_up()), (1, 1));
        office.keep("c", 33 << 20);
        assert_eq!(office.at_limit(), 2, "a mail that can never fit costs no other one");

        office.at(50).await;
        assert_eq!(office.offers(), ["b"]);
    }
}

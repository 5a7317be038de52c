//! The product's mail integration and a mail server on loopback. Simulated nodes have no sockets, so both run on a
//! thread with a virtual clock of its own, one attempt at a time.

use std::{sync::mpsc, time::Duration};

use carillon::{
    base::{
        clock::Clock,
        metrics::{Metrics, MetricsOptions},
        random::Random,
    },
    config,
    integrations::{self, BuildContext, Notification, Notifier, NotifyError, Receipt},
    template::Templates,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    time::sleep,
};

/// A paused clock jumps to the next timer while a socket is awaited. This timer keeps it from reaching a time limit.
const TICK: Duration = Duration::from_millis(5);

pub struct Relay {
    orders: mpsc::Sender<(Notification, Duration)>,
    attempts: mpsc::Receiver<Attempt>,
}

pub struct Attempt {
    /// How long after the attempt's start the server had each mail, or refused a login.
    pub mails: Vec<Duration>,
    pub took: Duration,
    pub result: Result<Receipt, NotifyError>,
}

impl Relay {
    /// With `has_login`, it is the password that the server refuses in an outage.
    pub fn start(has_login: bool) -> Relay {
        let (orders, ordered) = mpsc::channel();
        let (done, attempts) = mpsc::channel();
        let work = async move {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let integration = integration(&listener);
            tokio::spawn(async {
                loop {
                    sleep(TICK).await;
                }
            });

            for (notification, refuses_for) in ordered {
                done.send(attempt(&*integration, &listener, &notification, refuses_for, has_login).await).unwrap();
            }
        };

        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
            runtime.unwrap().block_on(work);
        });
        Relay { orders, attempts }
    }

    pub fn attempt(&self, notification: &Notification, refuses_for: Duration) -> Attempt {
        self.orders.send((notification.clone(), refuses_for)).unwrap();
        self.attempts.recv().unwrap()
    }
}

fn integration(listener: &TcpListener) -> Box<dyn Notifier> {
    let server = listener.local_addr().unwrap();
    let file = format!(
        "route: {{receiver: r}}\nreceivers: [{{name: r, email_configs: \
         [{{to: a@example.org, from: b@example.org, smarthost: '{server}', require_tls: false, html: text, \
         auth_username: b, auth_password: secret}}]}}]"
    );
    let config = config::parse(&file, "/".as_ref(), &Default::default()).unwrap().config;

    let clock = Clock::system();
    let metrics = Metrics::new(MetricsOptions::default(), carillon::app::BUILD, &clock);
    let context = BuildContext::new(Templates::load(&[]).unwrap().into(), "0", clock, Random::seeded(1), &metrics);
    integrations::build(&config.receivers[0].integrations[0], &context).unwrap()
}

async fn attempt(
    integration: &dyn Notifier,
    listener: &TcpListener,
    notification: &Notification,
    refuses_for: Duration,
    has_login: bool,
) -> Attempt {
    let began = Clock::system().monotonic();
    let mut mails = Vec::new();
    let server = async {
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            stream.write_all(b"220 here\r\n").await.unwrap();
            if has_login && !log_in(&mut stream, !refuses_for.is_zero()).await {
                mails.push(Duration::ZERO);
                continue;
            }
            read_mail(&mut stream).await;

            let after = began.elapsed();
            mails.push(after);
            let reply = if after < refuses_for { "550 5.4.5 the quota is used up\r\n" } else { "250 queued\r\n" };
            stream.write_all(reply.as_bytes()).await.unwrap();
        }
    };

    let result = tokio::select! {
        biased;
        result = integration.notify(notification) => result,
        never = server => never,
    };
    Attempt { mails, took: began.elapsed(), result }
}

/// Leads the dialogue up to the answer to the password, and returns whether that was accepted.
async fn log_in(stream: &mut BufReader<TcpStream>, is_refused: bool) -> bool {
    line(stream).await;
    stream.write_all(b"250-here\r\n250 AUTH PLAIN\r\n").await.unwrap();

    assert!(line(stream).await.starts_with("AUTH PLAIN "));
    let reply = if is_refused { "535 5.7.8 wrong password\r\n" } else { "235 welcome\r\n" };
    stream.write_all(reply.as_bytes()).await.unwrap();
    !is_refused
}

/// Leads the dialogue up to the end of the mail's text.
async fn read_mail(stream: &mut BufReader<TcpStream>) {
    while line(stream).await != "DATA\r\n" {
        stream.write_all(b"250 ok\r\n").await.unwrap();
    }

    stream.write_all(b"354 go on\r\n").await.unwrap();
    while line(stream).await != ".\r\n" {}
}

async fn line(stream: &mut BufReader<TcpStream>) -> String {
    let mut line = String::new();
    let length = stream.read_line(&mut line).await.unwrap();
    assert!(length > 0, "the client has closed the connection");
    line
}

//! Address lists in `to`. The message is composed in a dry run, and never sent.

use std::collections::BTreeMap;

use carillon::{
    base::{
        clock::Clock,
        metrics::{Metrics, MetricsOptions},
        random::Random,
    },
    integrations::{BuildContext, Notification, Settings as _, services::email::EmailConfig},
    net::{http_client::DryRun, settings::values::HostPort},
    template::Templates,
};
use tokio::runtime::Runtime;

use crate::{
    corpus,
    harness::{Case, Target},
    mutate::Words,
    node::runtime,
    rng::Rng,
    templates,
};

pub struct Addresses {
    runtime: Runtime,
    context: BuildContext,
    notification: Notification,
}

const TOKENS: [&str; 26] = [
    "@",
    "<",
    ">",
    ",",
    ";",
    ":",
    "\"",
    "\\",
    "(",
    ")",
    "[",
    "]",
    "[IPv6:",
    "[127.0.0.1]",
    ".",
    "..",
    " ",
    "\r\n",
    "\n",
    "\t",
    "=?utf-8?q?",
    "?=",
    "é",
    "\u{a0}",
    "a@b",
    "group:",
];

impl Target for Addresses {
    const NAME: &'static str = "mail-addresses";

    fn new() -> Self {
        let clock = Clock::system();
        let metrics = Metrics::new(MetricsOptions::default(), carillon::app::BUILD, &clock);
        let templates = Templates::load(&[]).expect("the shipped templates").into();
        let mut context = BuildContext::new(templates, "0", clock, Random::seeded(1), &metrics);
        context.http.dry_run = Some(DryRun::default());
        Addresses { runtime: runtime(), context, notification: templates::notification() }
    }

    fn make(rng: &mut Rng) -> Case {
        let words = Words { corpus: corpus!("addresses.txt"), tokens: &TOKENS };
        Case::text(rng.pick(&["to", "from", "header"]), words.mutant_text(rng, 4))
    }

    fn run(&mut self, case: &Case) -> bool {
        let text = case.as_text().into_owned();
        let (to, from, header) = match case.kind {
            "to" => (text, "a@b".to_owned(), String::new()),
            "from" => ("a@b".to_owned(), text, String::new()),
            _ => ("a@b".to_owned(), "a@b".to_owned(), text),
        };
        let config = EmailConfig {
            to,
            from,
            smarthost: HostPort { host: "127.0.0.1".to_owned(), port: "1".to_owned() },
            hello: "localhost".to_owned(),
            headers: BTreeMap::from([("Subject".to_owned(), header)]),
            html: String::new(),
            text: "text".to_owned(),
            require_tls: Some(false),
            ..EmailConfig::default()
        };
        let notifier = config.build(&self.context).expect("it is built");
        let error = self
            .runtime
            .block_on(notifier.notify(&self.notification))
            .expect_err("a dry run returns its text as an error");
        error.message.starts_with("SMTP ")
    }
}

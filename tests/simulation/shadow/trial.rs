//! Runs the product's shadow on the recorded answers of the model.

use std::{collections::BTreeSet, sync::Arc};

use carillon::{
    app::{
        Machine, Node,
        shadow::{
            RequestError, Shadow, ShadowError,
            source::{Source, State},
        },
    },
    base::{clock::Clock, storage::MemoryDisk},
    config::server_flags::Options,
    history::{decision_log::Query, merged::report::ReportOptions, shadow::Comparison},
    integrations::{Notification, Notifier, NotifyFuture},
};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::{task::JoinSet, time::sleep};

use super::{
    life::{Kind, Life, TICK},
    original::{self, Answer, Host, Mention, Mentions, now},
};
use crate::{
    process::{wall, wall_of},
    receiver::duration,
    routing::Config,
    scenario::{Ms, SECOND},
};

const ANSWER_LIMIT: Ms = 10 * SECOND;

pub struct Outcome {
    pub theirs: Vec<Mention>,
    pub ours: Vec<Mention>,
    /// The time, group, receiver and index of each entry that a cluster's log had at some tick.
    pub logged: BTreeSet<(Ms, Arc<str>, String, usize)>,
    pub report: Comparison,
}

struct Recording {
    answers: Arc<[Answer]>,
    clock: Clock,
}

impl Source for Recording {
    fn read(&mut self) -> BoxFuture<'_, Result<State, ShadowError>> {
        Box::pin(async move {
            let began = now(&self.clock);
            loop {
                let at = now(&self.clock);
                match self.answers.get((at / TICK) as usize) {
                    Some(Answer::State(state)) => return Ok(State { took: duration(at - began), ..state.clone() }),
                    Some(Answer::Hangs) if at - began < ANSWER_LIMIT => sleep(duration(TICK)).await,
                    _ => break,
                }
            }

            let source = RequestError::NoAnswer { reason: "no answer".to_owned() };
            Err(ShadowError::Request { shown_url: "model".to_owned(), path: "status", source })
        })
    }
}

/// Notes what the pipeline hands to an integration, apart from the shadow's own record.
struct Witness {
    inner: Arc<dyn Notifier>,
    index: usize,
    mentions: Mentions,
}

impl Notifier for Witness {
    fn notify<'a>(&'a self, sent: &'a Notification) -> NotifyFuture<'a> {
        self.mentions.lock().extend(sent.alerts.iter().map(|alert| Mention {
            at: wall_of(sent.now).cast_unsigned(),
            firing: alert.annotations.get("note").unwrap().parse().unwrap(),
            fires: !alert.resolved_at(sent.now),
            group: Arc::clone(&sent.group_key),
            receiver: sent.receiver.to_string(),
            index: self.index,
        }));
        self.inner.notify(sent)
    }
}

struct Trial<'a> {
    life: &'a Life,
    flags: &'a str,
    answers: Arc<[Answer]>,
    file: Arc<Mutex<String>>,
    disk: MemoryDisk,
    mentions: Mentions,
}

struct Running {
    reader: JoinSet<()>,
    node: Node,
    host: Host,
}

impl Trial<'_> {
    fn write_file(&self, config: &Config) {
        let mut config = config.clone();
        if let Some(damage) = self.life.damage {
            damage.apply(&mut config);
        }
        *self.file.lock() = config.text();
    }

    fn start(&self, at: Ms) -> Running {
        let host = Host::new(at);
        let (reader, node) = host.runtime.block_on(async {
            let file = Arc::clone(&self.file);
            let mut machine =
                Machine::in_memory(host.clock.clone(), at, self.disk.clone(), move || file.lock().clone());
            let source = Recording { answers: Arc::clone(&self.answers), clock: host.clock.clone() };
            let shadow = Shadow::new(Box::new(source), &mut machine);

            let dropping = Arc::clone(&machine.notifiers);
            let mentions = Arc::clone(&self.mentions);
            machine.notifiers = Arc::new(move |receiver, config, context| {
                let inner = dropping(receiver, config, context)?;
                Ok(Arc::new(Witness { inner, index: config.index, mentions: Arc::clone(&mentions) }))
            });

            let options = Options::of_line(format!("--shadow.of=http://model.invalid {}", self.flags).trim()).unwrap();
            let node = Node::open(options, machine, "http://shadow").unwrap().start().await.unwrap();
            (shadow.start(&node), node)
        });
        Running { reader, node, host }
    }
}

fn logged(answers: &[Answer]) -> BTreeSet<(Ms, Arc<str>, String, usize)> {
    let mut all = BTreeSet::new();
    for answer in answers {
        let Answer::State(State { log: Ok(log), .. }) = answer else { continue };
        all.extend(log.iter().map(|(key, entry)| {
            let at = wall_of(entry.at).cast_unsigned();
            (at, Arc::clone(&key.group_key), key.receiver.to_string(), key.index as usize)
        }));
    }
    all
}

pub fn play(life: &Life, flags: &str) -> Outcome {
    let (answers, theirs) = original::play(life);
    let logged = if life.peers.is_empty() { BTreeSet::new() } else { logged(&answers) };
    let trial = Trial {
        life,
        flags,
        answers: answers.into(),
        file: Arc::default(),
        disk: MemoryDisk::new(),
        mentions: Mentions::default(),
    };
    trial.write_file(&life.config);
    let mut running = trial.start(life.shadow_from);

    for incident in &life.shadow {
        running.host.run_until(incident.span.start);
        match &incident.kind {
            Kind::Stall => running.host.stall_until(incident.span.end),
            Kind::Reload(file) => {
                if let Some(file) = file {
                    trial.write_file(file);
                }
                running.host.runtime.block_on(running.node.reload()).unwrap();
            }
            Kind::Stop | Kind::Kill => {
                if incident.kind == Kind::Stop {
                    running.reader.abort_all();
                    running.host.runtime.block_on(running.node.stop());
                }
                trial.disk.lose_power(|| true);
                drop(running);
                running = trial.start(incident.span.end);
            }
        }
    }

    running.host.run_until(life.length + SECOND);
    assert!(running.reader.try_join_next().is_none(), "the shadow's task has died");

    let log = running.node.api.shadow.as_ref().unwrap();
    let config = &running.node.api.config.load_full().config;
    let report = log.compare(&Query::default(), config, &ReportOptions::default(), wall(life.length + SECOND));
    let ours = trial.mentions.lock().clone();
    Outcome { theirs, ours, logged, report }
}

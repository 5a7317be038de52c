//! The machines of a life (generated test case), and the program that runs on each.

use std::{net::SocketAddr, sync::Arc};

use bytes::Bytes;
use carillon::{
    app::Machine,
    base::{
        clock::{Clock, Correction},
        storage::MemoryDisk,
    },
    cluster::sim::SimNet,
    go::text::format_api_time,
};
use http_body_util::{BodyExt as _, Full};
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::{
    destinations::{Client, Destinations},
    life::{Advertised, Host, Life, Problem, Sender},
    senders::Posting,
};
use crate::{
    alertmanager::{self, Differences, Luck, Post, Timers},
    chance::Rng,
    process::{Process, Wall, address_of, time_of, wall},
    routing::{Config, Matcher},
    scenario::{Ms, SECOND},
};

/// An address that no host has.
const NOWHERE: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Program {
    Carillon,
    Model(Luck),
    /// The model with these switches on.
    Specified(Differences),
}

/// What all hosts of a run share.
pub struct Around {
    pub life: Arc<Life>,
    pub program: Program,
    pub net: SimNet,
    pub destinations: Arc<Destinations>,
}

/// A silence's id, once a host has confirmed it.
pub type Confirmed = Arc<Mutex<Option<(String, Ms)>>>;

pub struct Station {
    index: usize,
    pub host: Host,
    pub disk: MemoryDisk,
    pub clock_error: Correction,
    pub peer_timeout: Ms,
    pub keeps_decisions: bool,
    pub silences_send_resolved: bool,
    /// If set, Carillon gets exactly these flags.
    pub command_line: Option<String>,
    pub model_timers: Timers,
    file: Arc<Mutex<Arc<Config>>>,
    pub process: Option<Process>,
}

impl Station {
    pub fn new(life: &Life, index: usize) -> Self {
        let host = life.hosts[index].clone();
        let file = Arc::new(Mutex::new(Arc::new(life.files[host.file].clone())));
        Station {
            index,
            host,
            disk: MemoryDisk::new(),
            clock_error: Correction::default(),
            peer_timeout: 15 * SECOND,
            keeps_decisions: false,
            silences_send_resolved: true,
            command_line: None,
            model_timers: Timers { gc_interval: life.gc_interval, ..Timers::default() },
            file,
            process: None,
        }
    }

    pub fn address(&self) -> SocketAddr {
        address_of(self.host.address)
    }

    fn advertised(&self) -> SocketAddr {
        match self.host.advertises {
            Advertised::Own => self.address(),
            Advertised::Loopback => SocketAddr::from(([127, 0, 0, 1], self.address().port())),
            Advertised::Nowhere => address_of(NOWHERE),
        }
    }

    pub fn start(&mut self, around: &Around, now: Ms, rng: &mut Rng) {
        let mut process = Process::new(now);
        // Less than the difference of clocks that Carillon corrects. The model compares no clocks.
        process.ahead_max = if around.program == Program::Carillon { 120 } else { 300 };
        let clock = process.inside(|| Clock::simulated_with_error(wall(now), self.clock_error.clone()));
        match around.program {
            Program::Carillon => {
                process.run_carillon(&self.flags(&around.life), self.machine(around, clock, rng.next()))
            }
            Program::Model(luck) => process
                .run_alertmanager(self.model(around, clock, luck, now, Rng::new(rng.next(), 0)), Differences::NONE),
            Program::Specified(differences) => {
                process.run_alertmanager(self.model(around, clock, Luck::Usual, now, rng.clone()), differences)
            }
        }
        self.process = Some(process);
    }

    fn flags(&self, life: &Life) -> String {
        if let Some(flags) = &self.command_line {
            return flags.clone();
        }

        let mut flags = format!(
            "--alerts.gc-interval={}ms --decisions.max-age={}h --cluster.listen-address=",
            life.gc_interval,
            24 * u8::from(self.keeps_decisions)
        );
        if let Some(peers) = &self.host.peers {
            flags += &format!("{} --cluster.advertise-address={}", self.address(), self.advertised());
            flags += &format!(" --cluster.peer-timeout={}ms", self.peer_timeout);
            flags.extend(peers.iter().map(|peer| format!(" --cluster.peer={}", address_of(*peer))));
            flags.extend(self.host.is_named.then(|| format!(" --cluster.peer-name=n{}", self.index)));
        }
        if !self.silences_send_resolved {
            flags += " --no-silences.send-resolved";
        }
        flags
    }

    fn machine(&self, around: &Around, clock: Clock, seed: u64) -> Machine {
        let (destinations, host) = (Arc::clone(&around.destinations), self.index);
        let (file, same_file) = (Arc::clone(&self.file), Arc::clone(&self.file));
        Machine {
            network: around.net.host(self.address().ip()),
            notifiers: Arc::new(move |receiver, integration, _| {
                let (destinations, config) = (Arc::clone(&destinations), Arc::clone(&file.lock()));
                Ok(Arc::new(Client {
                    destinations,
                    host,
                    config,
                    receiver: receiver.to_owned(),
                    index: integration.index,
                }))
            }),
            ..Machine::in_memory(clock, seed, self.disk.clone(), move || same_file.lock().text())
        }
    }

    fn model(&self, around: &Around, clock: Clock, luck: Luck, now: Ms, rng: Rng) -> alertmanager::Setup {
        let (destinations, host) = (Arc::clone(&around.destinations), self.index);
        let cluster = self.host.peers.as_ref().map(|peers| alertmanager::Cluster {
            // Without a name, each start has a new one that sorts last.
            name: if self.host.is_named { format!("n{host}") } else { format!("01{now:012}n{host}") },
            address: self.address(),
            advertised: self.advertised(),
            peers: peers.iter().filter(|peer| **peer != self.host.address).map(|peer| address_of(*peer)).collect(),
            peer_timeout: self.peer_timeout,
            network: around.net.host(self.address().ip()),
        });
        alertmanager::Setup {
            config: Arc::clone(&self.file.lock()),
            cluster,
            timers: self.model_timers,
            luck,
            rng,
            clock,
            disk: self.disk.clone(),
            send: Arc::new(move |message| Box::pin(Arc::clone(&destinations).send(host, message))),
        }
    }

    pub fn listens(&self) -> bool {
        self.process.as_ref().is_some_and(Process::listens)
    }

    /// Whether it takes a request now.
    pub fn answers(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.listens() && !process.stopped)
    }

    pub fn write_file(&self, config: &Config) {
        *self.file.lock() = Arc::new(config.clone());
    }

    /// The host must answer.
    pub fn reload(&self) {
        let process = self.process.as_ref().expect("it answers");
        match process.alertmanager() {
            Some(model) => process.inside(|| model.reload(Arc::clone(&self.file.lock()))),
            None => process.reload_carillon(),
        }
    }

    /// Makes one request with all of these. The host must answer.
    pub fn post<'p>(&self, posts: impl IntoIterator<Item = (&'p Problem, Posting)>) {
        let (process, mut alerts) = (self.process.as_ref().expect("it answers"), Vec::new());
        for (problem, Posting { firing, starts_at, ends_at, .. }) in posts {
            let link = matches!(problem.sender, Sender::Prometheus { .. }).then_some("http://prometheus/graph");
            for labels in (0..problem.instances).map(|instance| problem.labels(instance)) {
                if let Some(model) = process.alertmanager() {
                    process.inside(|| model.post(&Post { labels: Arc::new(labels), note: firing, starts_at, ends_at }));
                } else {
                    alerts.push(json!({"labels": labels, "annotations": {"firing": firing.to_string()},
                        "startsAt": starts_at.map(text), "endsAt": ends_at.map(text), "generatorURL": link}));
                }
            }
        }
        if !alerts.is_empty() {
            self.request("POST", "/alerts".to_owned(), &alerts.into(), drop);
        }
    }

    /// Silences from now until `until`, by the operator's clock, which is right. The host must answer.
    pub fn silence(&self, matcher: &Matcher, (now, until): (Ms, Ms), confirmed: &Confirmed) {
        let (process, confirmed) = (self.process.as_ref().expect("it answers"), Arc::clone(confirmed));
        let span = (now.cast_signed(), until.cast_signed());
        if let Some(model) = process.alertmanager() {
            let own = process.inside(|| model.now());
            if own < span.1 {
                let id =
                    process.inside(|| model.silence(None, std::slice::from_ref(matcher), (span.0.max(own), span.1)));
                *confirmed.lock() = Some((id, now));
            }
            return;
        }
        let matchers = json!([{"name": matcher.0, "value": matcher.2, "isRegex": false}]);
        let body = json!({"matchers": matchers, "startsAt": text(span.0), "endsAt": text(span.1), "createdBy": "x", "comment": "x"});
        let confirm =
            move |answer: Value| *confirmed.lock() = answer["silenceID"].as_str().map(|id| (id.to_owned(), now));
        self.request("POST", "/silences".to_owned(), &body, confirm);
    }

    /// Returns whether the host knows the silence. It must answer.
    pub fn expire(&self, id: &str) -> bool {
        let process = self.process.as_ref().expect("it answers");
        if let Some(model) = process.alertmanager() {
            let is_known = model.has_silence(id);
            if is_known {
                process.inside(|| model.expire(id));
            }
            return is_known;
        }
        let is_known = process.carillon().is_some_and(|node| node.api.silences.find(id).is_some());
        self.request("DELETE", format!("/silence/{id}"), &Value::Null, drop);
        is_known
    }

    fn request(&self, method: &str, path: String, body: &Value, then: impl FnOnce(Value) + Send + 'static) {
        let process = self.process.as_ref().expect("it answers");
        let api = Arc::clone(&process.carillon().expect("it answers").api);
        let body = Full::new(if body.is_null() { Bytes::new() } else { body.to_string().into() });
        let request = http::Request::builder().method(method).header("content-type", "application/json").body(body);
        process.spawn(async move {
            let answer = api.handle(&path, &path, request.expect("a request")).await.into_body().collect().await;
            then(answer.ok().and_then(|body| serde_json::from_slice(&body.to_bytes()).ok()).unwrap_or_default());
        });
    }
}

fn text(at: Wall) -> String {
    format_api_time(time_of(at))
}

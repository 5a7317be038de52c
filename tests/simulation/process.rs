//! One run of either program: a tokio runtime whose virtual time is advanced from outside. Dropping it is `kill -9`, not
//! advancing it is SIGSTOP.

use std::{
    cell::Cell,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use carillon::{
    app::{self, Machine},
    base::{
        clock::{Clock, Time},
        random::Random,
    },
    config::server_flags::Options,
    web::{
        access::Visitor,
        api::Api,
        ui::{Endpoint, Ui, UiParts},
    },
};
use chrono::TimeDelta;
use http_body_util::{BodyExt as _, Full};
use tokio::{runtime::Runtime, task::JoinHandle, time::Instant};

use crate::{
    alertmanager::{Alertmanager, Differences, Setup},
    idle::Idle,
    receiver::duration,
    scenario::Ms,
};

/// How far an idle process's clock may run ahead, because it jumps to the next timer.
pub const AHEAD_MAX: Ms = 50;
/// The true wall clock at the start of a run, in seconds: 08:00 UTC.
const START: i64 = 1_800_000_000;

/// What some wall clock shows, in milliseconds since [`START`].
pub type Wall = i64;

pub fn time_of(at: Wall) -> Time {
    Time::from_timestamp(START, 0).unwrap_or_default() + TimeDelta::milliseconds(at)
}

pub fn wall_of(time: Time) -> Wall {
    time.timestamp_millis() - START * 1000
}

/// The true wall clock.
pub fn wall(at: Ms) -> Time {
    time_of(at.cast_signed())
}

pub fn address_of(index: usize) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 0, u8::try_from(index + 1).unwrap_or(u8::MAX))), 9094)
}

/// The body of one of Carillon's web pages.
pub async fn page(api: Arc<Api>, uri: String) -> String {
    let request = http::Request::get(uri).body(Full::<Bytes>::default()).unwrap();
    let ui = Ui::new(UiParts { api, random: Random::seeded(1), external_url: String::new(), flags: Vec::new() });
    let path = request.uri().path().to_owned();
    let response = ui.handle(Endpoint::of(&path).unwrap(), request, Visitor::default()).await;
    String::from_utf8(response.into_body().collect().await.unwrap().to_bytes().into()).unwrap()
}

pub struct Process {
    runtime: Runtime,
    idle: Arc<Idle>,
    /// The runtime's time at `born`.
    pub base: Instant,
    born: Ms,
    /// The next timer.
    next: Cell<Instant>,
    pub stopped: bool,
    /// [`AHEAD_MAX`] at first. More makes an idle process cheaper.
    pub ahead_max: Ms,
    /// Set when the start is over.
    carillon: Arc<OnceLock<Result<Arc<app::Node>, String>>>,
    alertmanager: Option<Arc<Alertmanager>>,
    leaving: Option<JoinHandle<()>>,
}

impl Process {
    /// A process that runs no program yet.
    pub fn new(now: Ms) -> Self {
        let idle = Arc::new(Idle::default());
        let notified = Arc::clone(&idle);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .on_thread_unpark(move || notified.look())
            .build()
            .expect("it needs nothing");
        let base = runtime.block_on(async { Clock::system().monotonic() });
        let (carillon, next) = (Arc::default(), Cell::new(base));
        Process {
            runtime,
            idle,
            base,
            born: now,
            next,
            stopped: false,
            ahead_max: AHEAD_MAX,
            carillon,
            alertmanager: None,
            leaving: None,
        }
    }

    /// Starts Carillon as its `main` does.
    pub fn run_carillon(&self, flags: &str, machine: Machine) {
        let (options, slot) = (Options::of_line(flags).expect("valid flags"), Arc::clone(&self.carillon));
        self.runtime.spawn(async move {
            let started = async {
                let node = app::Node::open(options, machine, "http://am")?;
                node.start().await.map(Arc::new)
            };
            let started = started.await.map_err(|error| error.to_string());
            slot.get_or_init(|| started);
        });
    }

    pub fn run_alertmanager(&mut self, setup: Setup, differences: Differences) {
        self.alertmanager = Some(self.inside(|| Alertmanager::start_with(setup, differences)));
    }

    /// Why Carillon refused to start.
    pub fn start_error(&self) -> Option<&String> {
        self.carillon.get()?.as_ref().err()
    }

    fn started(&self) -> Option<&Arc<app::Node>> {
        self.carillon.get()?.as_ref().ok()
    }

    pub fn has_started(&self) -> bool {
        self.started().is_some() || self.alertmanager.is_some()
    }

    /// Whether its HTTP port is open, though it may be stopped.
    pub fn listens(&self) -> bool {
        self.leaving.is_none() && self.has_started()
    }

    /// Carillon, if it takes requests now.
    pub fn carillon(&self) -> Option<Arc<app::Node>> {
        self.started().filter(|_| !self.stopped && self.listens()).cloned()
    }

    /// The Alertmanager, if one takes requests now.
    pub fn alertmanager(&self) -> Option<&Arc<Alertmanager>> {
        self.alertmanager.as_ref().filter(|_| !self.stopped && self.listens())
    }

    /// Begins a clean stop.
    pub fn leave(&mut self) {
        if self.leaving.is_some() {
            return;
        }
        if let Some(node) = self.started().cloned() {
            self.leaving = Some(self.runtime.spawn(async move { node.stop().await }));
        } else if let Some(alertmanager) = self.alertmanager.clone() {
            self.leaving = Some(self.runtime.spawn(alertmanager.finish()));
        }
    }

    /// A clean stop has ended.
    pub fn has_left(&self) -> bool {
        self.leaving.as_ref().is_some_and(JoinHandle::is_finished)
    }

    /// Runs the program until this moment, if it has anything to do.
    pub fn run_until(&self, now: Ms) {
        let until = self.base + duration(now - self.born);
        if self.next.get() <= until || self.runtime.metrics().global_queue_depth() > 0 {
            self.next.set(self.runtime.block_on(self.idle.after(until, duration(self.ahead_max))));
        }
    }

    /// The program goes on after it was stopped: all its timers are late at once.
    pub fn go_on(&mut self, now: Ms) {
        self.stopped = false;
        let until = self.base + duration(now - self.born);
        self.runtime.block_on(async {
            tokio::time::advance(until.saturating_duration_since(Clock::system().monotonic())).await;
        });
    }

    /// Runs `work` inside the process's runtime.
    pub fn inside<T>(&self, work: impl FnOnce() -> T) -> T {
        let _inside = self.runtime.enter();
        work()
    }

    pub fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(work);
    }

    /// Makes Carillon read its configuration again.
    pub fn reload_carillon(&self) {
        if let Some(node) = self.started().cloned() {
            self.spawn(async move { node.reload().await.expect("a valid configuration") });
        }
    }
}

//! Helpers that build an [`Api`] on an in-memory node, for the tests of `api`, `server` and `ui`.

use std::sync::Arc;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};

use super::{Answer, Api, ClusterStatus, Handles};
use crate::{
    app::{Machine, Node},
    base::{
        clock::Clock,
        storage::{MemoryDisk, WriterMode},
    },
    config::server_flags::Options,
    net::trace::Tracer,
};

/// Builds an API with the configuration `config`. No notifications are sent.
pub(crate) fn api(config: &str) -> Arc<Api> {
    clustered_api(config, ClusterStatus::default())
}

/// Builds an API that records its spans with `tracer`.
pub(crate) fn traced_api(config: &str, tracer: &Tracer) -> Arc<Api> {
    api_of(Machine { tracer: tracer.clone(), ..machine(MemoryDisk::new(), config) }, ClusterStatus::default(), "")
}

/// Builds an API that stores its data on `disk`, written by a thread as in production.
pub(crate) fn api_on(disk: MemoryDisk, config: &str) -> Arc<Api> {
    api_of(Machine { writer: WriterMode::Thread, ..machine(disk, config) }, ClusterStatus::default(), "")
}

/// Builds an API that reports `cluster` as the state of its cluster.
pub(crate) fn clustered_api(config: &str, cluster: ClusterStatus) -> Arc<Api> {
    api_of(machine(MemoryDisk::new(), config), cluster, "")
}

/// Builds an API with the additional command-line flag `flag`.
pub(crate) fn api_with(config: &str, flag: &str) -> Arc<Api> {
    api_of(machine(MemoryDisk::new(), config), ClusterStatus::default(), flag)
}

/// Builds an API whose wall clock follows tokio's paused time.
pub(crate) fn simulated_api(config: &str) -> Arc<Api> {
    let clock = Clock::simulated("2030-01-01T00:00:00Z".parse().unwrap());
    let config = config.to_owned();
    api_of(Machine::in_memory(clock, 1, MemoryDisk::new(), move || config.clone()), ClusterStatus::default(), "")
}

fn machine(disk: MemoryDisk, config: &str) -> Machine {
    let config = config.to_owned();
    Machine::in_memory(Clock::system(), 1, disk, move || config.clone())
}

fn api_of(machine: Machine, cluster: ClusterStatus, flag: &str) -> Arc<Api> {
    let line =
        format!("--cluster.listen-address= --data.retention=1h --decisions.max-age=0 --alerts.max-memory=64MB {flag}");
    let options = Options::of_line(line.trim_end()).unwrap();
    let node = Node::open(options, machine, "http://am.example").unwrap();
    Api::new(Handles { cluster: Arc::new(move || cluster.clone()), ..node.api.handles.clone() })
}

/// Returns the status and the body of `answer`.
pub(crate) async fn text(answer: Answer) -> (u16, String) {
    let (parts, body) = Response::into_parts(answer);
    let bytes = body.collect().await.unwrap().to_bytes();
    (parts.status.as_u16(), String::from_utf8(bytes.to_vec()).unwrap())
}

/// Builds a request with the JSON text `body`, which may be empty.
pub(crate) fn request(method: &str, path: &str, body: &str) -> Request<Full<Bytes>> {
    let builder = Request::builder().method(method).uri(path).header("content-type", "application/json");
    builder.body(Full::from(body.to_owned())).unwrap()
}

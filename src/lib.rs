//! Carillon: a highly available Prometheus Alertmanager. docs/architecture.md describes the modules.
//! This library is internal to the two programs and their tests, and has no stable API.

#![forbid(unsafe_code)]
#![deny(clippy::unwrap_used, clippy::expect_used)]

pub mod alert;
pub mod alert_store;
pub mod api;
pub mod app;
mod blocking;
pub mod carillonctl;
pub mod clock;
pub mod cluster;
pub mod config;
pub mod coordination;
pub mod decision_log;
pub mod dispatch;
pub mod event_recorder;
pub mod go_json;
pub mod go_url;
pub mod host_port;
pub mod http_client;
pub mod inhibit;
pub mod intake;
pub mod integrations;
pub mod logging;
pub mod metrics;
pub mod nflog;
pub mod notify;
pub mod on_call;
pub mod otlp;
pub mod outbox;
pub mod pauses;
pub mod random;
pub mod replication;
pub mod server_flags;
pub mod settings;
mod shrink;
pub mod silence;
mod sockets;
pub mod storage;
pub mod template;
pub mod time_zones;
pub mod timeinterval;
pub mod tls;
pub mod trace;
pub mod ui;
pub mod web;
mod web_config;
pub mod yaml;

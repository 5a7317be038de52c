//! Carillon: a highly available Prometheus Alertmanager. docs/developing/architecture.md describes the modules.
//! This library is internal to the two programs and their tests, and has no stable API.

#![forbid(unsafe_code)]
#![deny(clippy::unwrap_used, clippy::expect_used)]

pub mod alert;
pub mod app;
pub mod base;
pub mod carillonctl;
pub mod cluster;
pub mod config;
pub mod go;
pub mod history;
pub mod integrations;
pub mod net;
pub mod pipeline;
pub mod state;
pub mod template;
pub mod web;

//! The programs as processes, in real time, and the files that are shipped with them. One test program, because each
//! links the whole library.

#![allow(clippy::disallowed_methods, reason = "the real programs run in real time")]

mod amtool;
mod calendar;
mod compatibility;
mod config_files;
mod ctl;
mod ctl_habits;
mod ctl_nodes;
mod ctl_terminal;
mod damage;
mod decisions;
mod demo;
mod deploy;
mod docs;
mod doctor;
mod drill;
mod encodings;
mod events;
mod examples;
mod exposure;
mod failing_receiver;
mod failures;
mod flags;
mod health;
mod join;
mod kill;
mod large_files;
mod limits;
mod lives;
mod manual;
mod migration;
mod newer_alertmanager;
mod on_call;
mod own_templates;
mod prometheus;
mod refusals;
mod responsive;
mod secret_files;
mod sharing;
mod soak;
mod spread;
mod stored;
#[path = "../support/mod.rs"]
mod support;
mod timeline;
mod traces;
mod upgrade;
mod why;

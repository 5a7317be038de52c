//! Each integration against a mock of its vendor, in virtual time: what is sent when alerts fire, change and
//! resolve, what refusals and silence lead to, and that secrets show nowhere. What goes out to the byte is
//! compared with Alertmanager elsewhere (the golden suite).

mod conduct;
mod edge_cases;
mod fixture;
#[path = "../support/mod.rs"]
mod support;
mod tunnel;
mod vendor;

mod chats;
mod discord;
mod incidentio;
mod jira;
mod mattermost;
mod msteams;
mod msteamsv2;
mod opsgenie;
mod optional_fields;
mod pagerduty;
mod pushover;
mod refused;
mod restart;
mod rocketchat;
mod services;
mod shortened;
mod slack;
mod smtp;
mod sns;
mod telegram;
mod victorops;
mod webex;
mod webhook;
mod wechat;

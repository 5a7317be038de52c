//! The commands that check, show and join configurations and templates, and `migrate`.

pub(super) mod check_config;
pub(super) mod config_show;
pub(super) mod explain;
pub(super) mod heartbeats;
pub(super) mod join;
pub(super) mod lint;
pub(super) mod loading;
pub(super) mod migrate;
pub(super) mod note;
mod origins;
pub(super) mod own_functions;
pub(super) mod pagers;
mod payload_quotes;
pub(super) mod routes;
pub(super) mod template;
pub(super) mod template_check;
mod unusable;

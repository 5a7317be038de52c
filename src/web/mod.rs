//! Everything that is served over HTTP. [`server`] handles sockets, TLS, logins and limits, and passes requests on to
//! [`api`] (API v2) and [`ui`] (the pages). [`access`] decides who may do what.

pub mod access;
pub mod api;
pub mod server;
pub mod ui;

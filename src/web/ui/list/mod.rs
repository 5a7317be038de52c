//! A list of alerts: its query, its groups, and its rows with their buttons. The Alerts page and the page of a silence
//! show one, and the editor finds a group in it.

pub(super) mod actions;
pub(super) mod content;
mod deliveries;
pub(super) mod folding;
pub(super) mod grouping;
pub(super) mod list_query;
pub(super) mod rows;
pub(super) mod texts;
pub(super) mod title;
pub(super) mod writer;

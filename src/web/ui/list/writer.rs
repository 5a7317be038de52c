//! The inputs that all rows of one list share.

use super::list_query::ListQuery;
use crate::{
    history::decision_log::Reader,
    pipeline::dispatch::Dispatcher,
    web::ui::{context::Context, request::PageRequest, snapshot::Snapshot},
};

/// Builds the groups and rows of one list.
pub struct RowWriter<'s> {
    pub dispatcher: &'s Dispatcher,
    pub cx: Context<'s>,
    pub request: &'s PageRequest,
    pub query: &'s ListQuery,
    pub snapshot: &'s Snapshot,
    /// The names of the cluster's nodes, so that a row can say which node sent a notification.
    pub nodes: Vec<String>,
    pub history: &'s Reader,
    /// Whether rows say how long ago their alerts began. A live update leaves that to the script, so that it stays the
    /// same while only time passes.
    pub shows_ages: bool,
}

impl<'s> RowWriter<'s> {
    pub fn new(cx: &Context<'s>, dispatcher: &'s Dispatcher, query: &'s ListQuery) -> Self {
        let Context { request, snapshot, .. } = *cx;
        RowWriter {
            dispatcher,
            cx: *cx,
            request,
            query,
            snapshot,
            nodes: cx.node_names(),
            history: cx.decisions(),
            shows_ages: true,
        }
    }
}

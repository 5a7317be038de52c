//! What all rows of one list are made from.

use super::{grouping::Member, list_query::ListQuery, texts::RowTexts};
use crate::{
    history::decision_log::Reader,
    pipeline::dispatch::Dispatcher,
    web::ui::{context::Context, request::PageRequest, snapshot::Snapshot},
};

/// Builds the groups and rows of one list.
#[derive(Clone)]
pub struct RowWriter<'s> {
    pub dispatcher: &'s Dispatcher,
    pub cx: Context<'s>,
    pub request: &'s PageRequest,
    pub query: &'s ListQuery,
    pub snapshot: &'s Snapshot,
    /// Node names, to show which node notified.
    pub nodes: Vec<String>,
    pub history: &'s Reader,
    pub texts: RowTexts,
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
            texts: RowTexts::default(),
        }
    }

    /// A writer whose texts tell these rows apart.
    pub fn among<'m>(&self, rows: impl Iterator<Item = Member<'m>>) -> Self {
        RowWriter { texts: RowTexts::among(rows), ..self.clone() }
    }
}

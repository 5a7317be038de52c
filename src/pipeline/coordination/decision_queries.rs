//! Lets a node query its peers' decision logs, which record why notifications were or were not sent. Queries and
//! answers are opaque bytes here.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;

use super::{
    membership::Membership,
    message::{self, PeerRequest, PeerResponse},
};
use crate::{
    cluster::codec::Blob,
    history::decision_log::{AskPeers, Reader, Subject},
};

pub(super) fn ask_peers(membership: Arc<Membership>) -> AskPeers {
    Arc::new(move |subject, question, limit| {
        let membership = Arc::clone(&membership);
        Box::pin(async move {
            let request = |name: &str| match subject {
                Subject::Decisions => PeerRequest::Decisions(Blob(question(name))),
                Subject::SilenceActivity => PeerRequest::SilenceActivity(Blob(question(name))),
            };

            let answers = membership.ask_all(request, limit).await.into_iter();
            answers.map(|(node, response)| (node, response.and_then(|response| about(subject, response)))).collect()
        })
    })
}

/// Unwraps a peer's `response` to a query of its decision log. Returns `None` if it answers another kind of query than
/// `subject`.
fn about(subject: Subject, response: PeerResponse) -> Option<Bytes> {
    match (subject, response) {
        (Subject::Decisions, PeerResponse::Decisions(Blob(answer)))
        | (Subject::SilenceActivity, PeerResponse::SilenceActivity(Blob(answer))) => Some(answer),
        _ => None,
    }
}

pub(super) fn answer(reader: Reader, subject: Subject, question: Bytes) -> BoxFuture<'static, Option<Bytes>> {
    Box::pin(async move {
        let answer = Blob(reader.answer(subject, question).await?);
        let response = match subject {
            Subject::Decisions => PeerResponse::Decisions(answer),
            Subject::SilenceActivity => PeerResponse::SilenceActivity(answer),
        };
        Some(message::encode(&response))
    })
}

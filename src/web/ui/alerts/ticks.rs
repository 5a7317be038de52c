//! Tells the script which of the ticked alerts and silences have not ended. A tick outlasts the page that had its row.

use http::StatusCode;

use crate::{
    state::silence::State,
    web::{
        api::Answer,
        ui::{
            context::Context,
            html::{Html, html, join},
            list::list_query::parse_id,
            response::html_answer,
        },
    },
};

/// Responds with an element for each parameter `ticked` that names a current alert or silence. That of an alert has its
/// start, because a tick does not pass to the next firing.
pub fn fragment(cx: &Context<'_>) -> Answer {
    let time = &cx.request.time;
    let current = |id: &str| {
        let start = match parse_id(id) {
            Some(fingerprint) => Html::of(time.short(cx.snapshot.find(fingerprint)?.starts_at)),
            None if cx.silence(id)?.state(time.now) != State::Expired => Html::default(),
            None => return None,
        };
        Some(html!("<data value=\"{}\">{}</data>", id, start))
    };

    let all = join(cx.request.query.all("ticked").filter_map(current), "");
    html_answer(StatusCode::OK, html!("<div id=\"current\">{}</div>", all).to_string())
}

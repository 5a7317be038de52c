//! Acknowledges an alert or a group in one click. Asks for the user's name if it is not known.
//!
//! There is no preview, so the silence never matches a firing alert that was not selected.

use askama::Template;
use http::StatusCode;

use super::{
    done::{self, Change},
    saving,
};
use crate::{
    state::silence::{Draft, Silences},
    web::{
        api::Answer,
        ui::{
            alerts::{filter::Filter, rows::alert_summary},
            context::Context,
            editor::selection,
            html::{self, Html, count},
            layout::{Layout, Tab},
            request::PageRequest,
            response::{render, see_other},
            snapshot::ShownAlert,
        },
    },
};

#[derive(Template)]
#[template(path = "acknowledge.html")]
struct NamePage {
    layout: Layout,
    subject: String,
    action: String,
    cancel: String,
}

/// The alert's fingerprint is in `from`, or the group's matchers are in `filter`.
pub async fn submit(cx: &Context<'_>, silences: &Silences) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let target = if request.form.has("from") { &request.form } else { &request.query };
    let ids = selection::fingerprints(target.all("from").take(1));
    let filter = Filter::parse(target.all("filter"), None, std::iter::empty(), cx.mode);
    let selected =
        if ids.is_empty() { members(cx, &filter) } else { ids.iter().filter_map(|id| snapshot.find(*id)).collect() };
    let lines = if ids.is_empty() {
        selection::shared_lines(&selected, &filter)
    } else {
        selection::exact_lines(snapshot, &selected)
    };
    let (Some(first), Some(lines)) = (selected.first(), lines) else {
        let text = "<b>Nothing to acknowledge:</b> the alert no longer fires.";
        return saving::refused(cx, (StatusCode::CONFLICT, Html(text.to_owned())));
    };
    if let Some(existing) = snapshot.acknowledgement(first)
        && selected.iter().all(|alert| snapshot.acknowledgement(alert).is_some())
    {
        let ids = std::slice::from_ref(&existing.id);
        return see_other(&done::address(request, Change::AlreadyAcknowledged, ids).done());
    }
    let Some(author) = author(request) else {
        let pairs = target.iter().filter(|(name, _)| matches!(*name, "from" | "filter"));
        let action = pairs.fold(request.to("silences/acknowledge"), |to, (name, value)| to.with(name, value));
        let page = NamePage {
            layout: cx.layout(Tab::Alerts, "Acknowledge"),
            subject: match selected.len() {
                1 => alert_summary(first.labels()),
                n => count(n, "alert", "alerts"),
            },
            action: action.with("back", &request.back_field()).done(),
            cancel: request.back_or("alerts"),
        };
        return render(StatusCode::OK, &page);
    };
    let note = request.form.text("note").unwrap_or_default();
    match silences.set(Draft::acknowledgement(lines.matchers(), author.to_owned(), note, request.time.now)).await {
        Ok(id) => {
            let mut answer = see_other(&done::address(request, Change::Created, &[id]).done());
            saving::remember_author(request, author, &mut answer);
            answer
        }
        Err(error) => saving::refused(cx, saving::refusal(&error)),
    }
}

fn author(request: &PageRequest) -> Option<&str> {
    let typed = request.form.text("author").map(str::trim).filter(|name| !name.is_empty());
    request.visitor.login.as_deref().or(typed).or(request.author.as_deref())
}

/// Empty unless the filter consists of valid matchers.
fn members<'s>(cx: &Context<'s>, filter: &Filter) -> Vec<&'s ShownAlert> {
    let is_valid = !filter.items.is_empty() && filter.matchers().count() == filter.items.len();
    cx.snapshot.alerts.iter().filter(|alert| is_valid && filter.matches(alert)).collect()
}

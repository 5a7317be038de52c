//! The Help page: keyboard shortcuts, the time zone setting and the legend of icons.

use askama::Template;
use http::{HeaderValue, StatusCode, header};

use super::{
    address::escaped,
    context::Context,
    cookies::CHOSEN_ZONE_COOKIE,
    html::{self, Icon},
    layout::{Layout, Tab},
    request::PageRequest,
    response::{render, see_other},
    severities::level_icon,
    times::LocalTime,
};
use crate::{alert::severity::Level, web::api::Answer};

#[derive(Template)]
#[template(path = "help.html")]
struct HelpPage {
    layout: Layout,
    /// The zone that the user entered, if it is not a known time zone.
    unknown_zone: Option<String>,
    levels: [(Icon, Level); 5],
}

pub fn page(cx: &Context<'_>) -> Answer {
    let request = cx.request;
    let wanted = request.query.last("zone").map(str::trim);
    if let Some(zone) = wanted.filter(|zone| zone.is_empty() || LocalTime::knows(zone)) {
        return chosen(request, zone);
    }

    let layout = cx.layout(Tab::None, "Help");
    let levels = Level::ALL.map(|level| (level_icon(level), level));
    render(StatusCode::OK, &HelpPage { layout, levels, unknown_zone: wanted.map(str::to_owned) })
}

/// Stores `zone` in a cookie, and redirects to the Help page. An empty `zone` restores the browser's own zone.
fn chosen(request: &PageRequest, zone: &str) -> Answer {
    let mut answer = see_other(&format!("{}#zone", request.to("help").build()));

    let age = if zone.is_empty() { 0 } else { 31_536_000 };
    let cookie = format!("{CHOSEN_ZONE_COOKIE}={}; Path=/; Max-Age={age}; SameSite=Lax", escaped(zone));
    if let Ok(value) = HeaderValue::from_bytes(cookie.as_bytes()) {
        answer.headers_mut().append(header::SET_COOKIE, value);
    }
    answer
}

//! Tells whether an alert was acknowledged by the current user or by somebody else.

use crate::{
    state::silence::Silence,
    web::ui::{
        request::PageRequest,
        snapshot::{ShownAlert, Snapshot},
    },
};

/// The maximum number of alerts that one click acknowledges. For more, a page asks for confirmation first.
pub const AT_ONCE_MAX: usize = 10;

/// Whether the newest acknowledgement of `alert` is by somebody other than the current user.
pub fn is_taken(request: &PageRequest, snapshot: &Snapshot, alert: &ShownAlert) -> bool {
    snapshot.acknowledgement(alert).is_some_and(|silence| is_of_colleague(request, silence))
}

/// Whether `silence` is an acknowledgement by somebody other than the current user.
pub fn is_of_colleague(request: &PageRequest, silence: &Silence) -> bool {
    silence.acknowledgement().is_some() && author(request) != Some(&*silence.created_by)
}

pub fn author(request: &PageRequest) -> Option<&str> {
    let typed = request.form.text("author").map(str::trim).filter(|name| !name.is_empty());
    request.user.name.as_deref().or(typed).or(request.author.as_deref())
}

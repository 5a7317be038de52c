//! Who is on an alert, and whether that is the reader.

use crate::{
    state::silence::Silence,
    web::ui::{
        request::PageRequest,
        snapshot::{ShownAlert, Snapshot},
    },
};

/// More alerts than this are acknowledged only after a question.
pub const AT_ONCE_MAX: usize = 10;

/// Whether somebody other than the reader is on the alert.
pub fn is_taken(request: &PageRequest, snapshot: &Snapshot, alert: &ShownAlert) -> bool {
    snapshot.acknowledgement(alert).is_some_and(|silence| is_of_colleague(request, silence))
}

/// Whether this is an acknowledgement by somebody other than the reader.
pub fn is_of_colleague(request: &PageRequest, silence: &Silence) -> bool {
    silence.acknowledgement().is_some() && author(request) != Some(&*silence.created_by)
}

pub fn author(request: &PageRequest) -> Option<&str> {
    let typed = request.form.text("author").map(str::trim).filter(|name| !name.is_empty());
    request.user.name.as_deref().or(typed).or(request.author.as_deref())
}

//! The code shared by all forms and buttons that change silences: choosing matchers, saving, and confirming the change.

pub(super) mod done;
pub(super) mod former;
pub(super) mod group_scopes;
pub(super) mod heartbeats;
pub(super) mod lines;
pub(super) mod reschedule;
pub(super) mod saving;
pub(super) mod selection;
pub(super) mod sight;

//! What all forms and buttons that change silences share: choosing the matchers, saving, and confirming it afterwards.

pub(super) mod done;
pub(super) mod former;
pub(super) mod group_scopes;
pub(super) mod heartbeats;
pub(super) mod lines;
pub(super) mod reschedule;
pub(super) mod saving;
pub(super) mod selection;
pub(super) mod sight;

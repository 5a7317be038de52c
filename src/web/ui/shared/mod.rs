//! Filters, computations and phrases that several pages use. Nothing here depends on a page.

pub(super) mod acknowledgements;
pub(super) mod annotation_text;
pub(super) mod cause;
pub(super) mod distinct;
pub(super) mod filter;
pub(super) mod filter_field;
pub(super) mod forecast;
pub(super) mod former;
pub(super) mod held;
pub(super) mod link_filter;
pub(super) mod naming;
pub(super) mod paging;
pub(super) mod receivers;
pub(super) mod search;
pub(super) mod silence_text;
pub(super) mod strip;
pub(super) mod terms;
pub(super) mod waits;

//! Raises the process's limit of open files.
//!
//! The default soft limit is often 1,024. With that many idle clients, the server could neither write files nor notify.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The soft limit to request if there is no hard limit. macOS has none, but may still refuse more than its `OPEN_MAX`.
const WITHOUT_HARD_LIMIT: u64 = 10_240;

/// Raises the soft limit to the hard limit. Returns the limit in effect; `None` means unlimited.
pub(super) fn raise() -> Option<u64> {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.unwrap_or(WITHOUT_HARD_LIMIT);
    if limit.current.is_none_or(|current| current >= wanted) {
        return limit.current;
    }

    match setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit }) {
        Ok(()) => Some(wanted),
        Err(error) => {
            tracing::warn!(limit = limit.current, err = %error, "The limit of open files could not be raised");
            limit.current
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_soft_limit_is_raised_to_the_hard_limit() {
        let raised = raise();
        let limit = getrlimit(Resource::Nofile);
        assert_eq!(raised, limit.current);
        assert!(raised.is_none_or(|raised| raised >= limit.maximum.unwrap_or(WITHOUT_HARD_LIMIT)));
    }
}

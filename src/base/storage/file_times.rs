//! The times at which a file was created and last modified. They distinguish a file that was replaced from one that was
//! truncated or copied.

use std::path::Path;

use crate::base::clock::Time;

/// When a file was created and last modified. The times come from the file system's clock, which may be another
/// machine's.
#[derive(Clone, Copy, Debug)]
pub struct FileTimes {
    pub created: Time,
    pub changed: Time,
}

impl FileTimes {
    /// Returns the times of the file at `path`, or `None` if they are not available. It calls `statx` directly, because
    /// with musl the standard library may not report the creation time.
    #[cfg(target_os = "linux")]
    pub(super) fn of(path: &Path) -> Option<Self> {
        use rustix::fs::{AtFlags, CWD, StatxFlags, StatxTimestamp, statx};

        let wanted = StatxFlags::BTIME | StatxFlags::MTIME;
        let about = statx(CWD, path, AtFlags::empty(), wanted).ok()?;
        if !StatxFlags::from_bits_retain(about.stx_mask).contains(wanted) {
            return None;
        }

        let time = |stamp: StatxTimestamp| Time::from_timestamp(stamp.tv_sec, stamp.tv_nsec);
        Some(FileTimes { created: time(about.stx_btime)?, changed: time(about.stx_mtime)? })
    }

    #[cfg(not(target_os = "linux"))]
    pub(super) fn of(path: &Path) -> Option<Self> {
        let about = path.metadata().ok()?;
        Some(FileTimes { created: about.created().ok()?.into(), changed: about.modified().ok()?.into() })
    }

    /// Combines the times of two files into the earlier creation and the later modification.
    pub(super) fn span(self, other: Self) -> Self {
        FileTimes { created: self.created.min(other.created), changed: self.changed.max(other.changed) }
    }
}

//! When a file was created and last changed. That tells a file that was replaced from one that was cut or copied.

use std::path::Path;

use crate::base::clock::Time;

/// By the clock of the file system, which may be another machine's.
#[derive(Clone, Copy, Debug)]
pub struct FileTimes {
    pub created: Time,
    pub changed: Time,
}

impl FileTimes {
    /// Asks the kernel directly, since the standard library may not know the time of creation with musl.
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

    /// The earlier creation and the later change.
    pub(super) fn span(self, other: Self) -> Self {
        FileTimes { created: self.created.min(other.created), changed: self.changed.max(other.changed) }
    }
}

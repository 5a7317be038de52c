//! Offsets of time zones, from the rules that are compiled in or from the system's `tzdata` if that is newer:
//! governments change the rules at short notice, and updating `tzdata` has to be enough.

use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock},
};

use chrono::{Offset as _, TimeZone as _};
use chrono_tz::{IANA_TZDB_VERSION, OffsetComponents as _, OffsetName as _, Tz};
use parking_lot::Mutex;

use crate::base::clock::Time;

/// A zone's offset at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offset {
    /// East of UTC.
    pub seconds: i32,
    /// `CEST`. Some zones have none.
    pub name: Option<String>,
    pub is_summer_time: bool,
}

/// The machine's zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Local {
    Utc,
    Zone(Tz),
    /// Its IANA name is not known; offsets come from `chrono::Local`.
    Unnamed,
}

/// The offset of this zone at this moment.
#[must_use]
pub fn offset(zone: Tz, at: Time) -> Offset {
    static SYSTEM: LazyLock<Option<Files>> = LazyLock::new(|| Files::newer_in(Path::new("/usr/share/zoneinfo")));
    SYSTEM.as_ref().and_then(|files| files.offset(zone, at)).unwrap_or_else(|| built_in(zone, at))
}

fn built_in(zone: Tz, at: Time) -> Offset {
    let offset = zone.offset_from_utc_datetime(&at.naive_utc());
    Offset {
        seconds: offset.fix().local_minus_utc(),
        name: offset.abbreviation().map(str::to_owned),
        is_summer_time: !offset.dst_offset().is_zero(),
    }
}

/// The machine's zone, looked up once.
#[must_use]
pub fn local() -> Local {
    static LOCAL: LazyLock<Local> = LazyLock::new(|| {
        let name = std::env::var("TZ").map(|name| name.trim_start_matches(':').to_owned()).ok();
        let linked = || {
            let path = fs::read_link("/etc/localtime").ok()?;
            path.to_str()?.split_once("zoneinfo/").map(|(_, name)| name.to_owned())
        };
        match name.or_else(linked).as_deref() {
            Some("" | "UTC" | "Etc/UTC") => Local::Utc,
            Some(name) => name.parse().map_or(Local::Unnamed, Local::Zone),
            None => Local::Unnamed,
        }
    });
    *LOCAL
}

/// The offset of the machine's zone at this moment, in seconds east of UTC.
#[must_use]
pub fn local_seconds(at: Time) -> i32 {
    match local() {
        Local::Utc => 0,
        Local::Zone(zone) => offset(zone, at).seconds,
        Local::Unnamed => chrono::Local.offset_from_utc_datetime(&at.naive_utc()).fix().local_minus_utc(),
    }
}

/// The system's time zone files, one per zone.
struct Files {
    folder: PathBuf,
    /// `None`: the file is missing or cannot be read.
    read: Mutex<HashMap<Tz, Option<Arc<tz::TimeZone>>>>,
}

impl Files {
    /// The files in `folder`; `None` if they are not newer than the compiled-in rules.
    fn newer_in(folder: &Path) -> Option<Self> {
        let version = version_of(&fs::read_to_string(folder.join("tzdata.zi")).ok()?)?;
        let is_newer = version.as_str() > IANA_TZDB_VERSION;
        is_newer.then(|| Files { folder: folder.to_owned(), read: Mutex::default() })
    }

    fn offset(&self, zone: Tz, at: Time) -> Option<Offset> {
        let rules = {
            let mut read = self.read.lock();
            read.entry(zone).or_insert_with(|| self.read(zone)).clone()?
        };
        let found = rules.find_local_time_type(at.timestamp()).ok()?;
        let name = found.time_zone_designation();
        Some(Offset {
            seconds: found.ut_offset(),
            // Zones without an abbreviation have a text such as `+03` here.
            name: name.starts_with(|c: char| c.is_ascii_alphabetic()).then(|| name.to_owned()),
            is_summer_time: found.is_dst(),
        })
    }

    fn read(&self, zone: Tz) -> Option<Arc<tz::TimeZone>> {
        let bytes = fs::read(self.folder.join(zone.name())).ok()?;
        tz::TimeZone::from_tz_data(&bytes).ok().map(Arc::new)
    }
}

/// `# version 2026a` is the first line of `tzdata.zi`.
fn version_of(text: &str) -> Option<String> {
    text.lines().next()?.strip_prefix("# version ").map(|version| version.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use chrono_tz::Europe::{Berlin, Chisinau};

    use super::*;
    use crate::go::text::parse_time;

    fn at(text: &str) -> Time {
        parse_time(text).unwrap()
    }

    /// A file of a zone with a fixed offset (RFC 9636).
    fn file(seconds: i32, name: &str) -> Vec<u8> {
        let mut bytes = b"TZif".to_vec();
        bytes.extend([0; 16]);
        for count in [0, 0, 0, 0, 1, name.len() + 1] {
            bytes.extend(u32::try_from(count).unwrap().to_be_bytes());
        }
        bytes.extend(seconds.to_be_bytes());
        bytes.extend([0, 0]);
        bytes.extend(name.as_bytes());
        bytes.push(0);
        bytes
    }

    fn system(version: &str) -> (tempfile::TempDir, Option<Files>) {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("tzdata.zi"), format!("# version {version}\nR A 1916 o - Jun 14 23s 1 S\n"))
            .unwrap();
        fs::create_dir(folder.path().join("Europe")).unwrap();
        fs::write(folder.path().join("Europe/Berlin"), file(5400, "NEW")).unwrap();
        fs::write(folder.path().join("Europe/Chisinau"), "damaged").unwrap();
        let files = Files::newer_in(folder.path());
        (folder, files)
    }

    #[test]
    fn newer_system_rules_are_used() {
        let (_folder, files) = system("2999a");
        let files = files.unwrap();
        let new = Offset { seconds: 5400, name: Some("NEW".into()), is_summer_time: false };
        assert_eq!(files.offset(Berlin, at("2026-07-01T00:00:00Z")), Some(new));
        assert_eq!(
            files.offset(Chisinau, at("2026-07-01T00:00:00Z")),
            None,
            "an unreadable file leaves the compiled-in rules"
        );
    }

    #[test]
    fn older_and_missing_system_rules_are_not_used() {
        assert!(system("2001a").1.is_none() && system(IANA_TZDB_VERSION).1.is_none());
        assert!(Files::newer_in(Path::new("/no/such/folder")).is_none());
    }

    #[test]
    fn compiled_in_rules_have_summer_time_and_abbreviations() {
        let summer = Offset { seconds: 7200, name: Some("CEST".into()), is_summer_time: true };
        assert_eq!(built_in(Berlin, at("2026-07-01T00:00:00Z")), summer);
        let winter = Offset { seconds: 3600, name: Some("CET".into()), is_summer_time: false };
        assert_eq!(built_in(Berlin, at("2026-01-01T00:00:00Z")), winter);
    }
}

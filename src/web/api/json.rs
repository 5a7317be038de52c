//! Writes JSON exactly as Go does, directly into a buffer.
//!
//! As in Alertmanager, `<`, `>` and `&` are escaped in alerts and silences but not elsewhere
//! (tests/alertmanager/api.md). U+2028 and U+2029 are always escaped.

use chrono::{Datelike as _, Timelike as _};

pub(super) use crate::go::json::{
    push_array, push_pairs, push_text as push_html_safe, push_text_keeping_html as push_string,
};
use crate::{alert::Labels, base::clock::Time};

/// Writes a label set as a JSON object. The function `push` quotes and escapes each string.
pub(super) fn push_labels(out: &mut Vec<u8>, labels: &Labels, push: impl Fn(&mut Vec<u8>, &str)) {
    push_pairs(out, labels.iter(), push);
}

/// Writes `time` as a JSON string in UTC, truncated to milliseconds.
pub(super) fn push_time(out: &mut Vec<u8>, time: Time) {
    out.extend_from_slice(&quoted_time(time));
}

/// Formats `time` as a quoted JSON string in UTC, truncated to milliseconds.
#[inline]
pub(super) fn quoted_time(time: Time) -> [u8; 26] {
    // `DateTime` would apply its time zone again for each field.
    let time = time.naive_utc();
    let year = time.year().clamp(0, 9999).unsigned_abs();
    let ms = time.nanosecond().min(999_999_999) / 1_000_000;
    let fields = [
        (1, year / 100),
        (3, year % 100),
        (6, time.month()),
        (9, time.day()),
        (12, time.hour()),
        (15, time.minute()),
        (18, time.second()),
        (21, ms / 10),
    ];

    // The zeros are replaced by digits, which is faster than formatting.
    let mut text = *b"\"0000-00-00T00:00:00.000Z\"";
    for (at, value) in fields {
        text[at] = digit(value / 10);
        text[at + 1] = digit(value);
    }
    text[23] = digit(ms);
    text
}

fn digit(value: u32) -> u8 {
    b'0' + (value % 10) as u8
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_time_is_cut_off_to_milliseconds() {
        let mut out = Vec::new();
        push_time(&mut out, DateTime::from_timestamp(1_715_000_049, 123_999_999).unwrap());
        assert_eq!(String::from_utf8(out).unwrap(), "\"2024-05-06T12:54:09.123Z\"");
    }

    proptest! {
        #[test]
        fn times_agree_with_the_text_module(seconds in -62_135_596_800i64..253_402_300_799, nanos in 0u32..1_000_000_000) {
            let time = DateTime::from_timestamp(seconds, nanos).unwrap();
            let mut out = Vec::new();
            push_time(&mut out, time);
            prop_assert_eq!(String::from_utf8(out).unwrap(), format!("\"{}\"", crate::go::text::format_api_time(time)));
        }
    }
}

//! Formats and parses quoted strings, times and durations as Go does. Group keys, notification log keys, API responses
//! and the configuration dump use them, and must agree with Alertmanager's byte for byte.

mod duration;
mod quote;
mod time;

pub use duration::{
    DurationError, format_go_duration, format_prometheus_duration, parse_flag_duration, parse_go_duration,
    parse_prometheus_duration,
};
pub use quote::{UnquoteError, is_printable, push_quoted, quote, unquote};
pub use time::{
    TimeError, format_api_time, is_go_zero, parse_time, parse_zoned_time, push_rfc3339_nano, push_rfc3339_nano_at,
};

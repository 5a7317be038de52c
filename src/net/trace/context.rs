//! W3C trace context (the headers `traceparent` and `tracestate`), and sampling. This module does no I/O.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};

pub const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
const TRACESTATE: HeaderName = HeaderName::from_static("tracestate");
/// The maximum length of a `tracestate` that is propagated, as the specification asks. A longer value is dropped.
const STATE_BYTES_MAX: usize = 512;
/// The length of a `traceparent` of version 0, which has the form `00-TRACE-SPAN-FLAGS`.
const HEADER_LEN: usize = 55;
const SAMPLED: u8 = 1;

/// Identifies a span, and says whether its trace is recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Context {
    pub(super) trace: [u8; 16],
    pub(super) span: [u8; 8],
    pub(super) sampled: bool,
    /// The value of the header `tracestate`, which is passed on unchanged.
    pub(super) state: Option<Arc<str>>,
}

impl Context {
    /// Reads the trace context from the `traceparent` and `tracestate` headers of an incoming request. Returns `None`
    /// if it is missing or invalid.
    #[must_use]
    pub fn of(headers: &HeaderMap) -> Option<Self> {
        let mut given = headers.get_all(TRACEPARENT).iter();
        let parent = given.next()?;
        if given.next().is_some() {
            return None;
        }
        let context = Context::parse(parent.as_bytes())?;

        let states: Vec<&str> = headers.get_all(TRACESTATE).iter().filter_map(|value| value.to_str().ok()).collect();
        let state = states.join(",");
        let is_kept = !state.is_empty() && state.len() <= STATE_BYTES_MAX;
        Some(Context { state: is_kept.then(|| state.into()), ..context })
    }

    fn parse(text: &[u8]) -> Option<Self> {
        let (fixed, rest) = text.split_at_checked(HEADER_LEN)?;
        let [version] = from_hex::<1>(fixed.get(..2)?)?;
        // Later versions may add fields at the end.
        let is_whole = if version == 0 { rest.is_empty() } else { rest.is_empty() || rest.starts_with(b"-") };
        let has_dashes = [2, 35, 52].into_iter().all(|index| fixed.get(index) == Some(&b'-'));
        if version == 0xff || !is_whole || !has_dashes {
            return None;
        }

        let trace = from_hex::<16>(fixed.get(3..35)?)?;
        let span = from_hex::<8>(fixed.get(36..52)?)?;
        let [flags] = from_hex::<1>(fixed.get(53..)?)?;
        let is_valid = trace != [0; 16] && span != [0; 8];
        is_valid.then_some(Context { trace, span, sampled: flags & SAMPLED != 0, state: None })
    }

    /// Writes this trace context to `headers` as `traceparent` and `tracestate`, unless they already have a
    /// `traceparent`.
    pub fn inject(&self, headers: &mut HeaderMap) {
        if headers.contains_key(TRACEPARENT) {
            return;
        }

        let text = format!("00-{}-{}-0{}", hex::encode(self.trace), hex::encode(self.span), u8::from(self.sampled));
        if let Ok(value) = HeaderValue::from_bytes(text.as_bytes()) {
            headers.insert(TRACEPARENT, value);
        }
        if let Some(value) = self.state.as_deref().and_then(|state| HeaderValue::from_bytes(state.as_bytes()).ok()) {
            headers.insert(TRACESTATE, value);
        }
    }
}

/// Decides which new traces are recorded. It picks a fixed fraction of them by the second half of the trace id, as
/// OpenTelemetry's ratio sampler does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sampler(u64);

impl Sampler {
    const ALL: u64 = 1 << 63;

    #[allow(clippy::cast_precision_loss, clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to 1")]
    pub fn of(fraction: f64) -> Self {
        // NaN samples nothing.
        Sampler(if fraction >= 1.0 { Self::ALL } else { (fraction.max(0.0) * Self::ALL as f64) as u64 })
    }

    pub fn is_none(self) -> bool {
        self.0 == 0
    }

    pub fn samples(self, trace: [u8; 16]) -> bool {
        let [.., a, b, c, d, e, f, g, h] = trace;
        u64::from_be_bytes([a, b, c, d, e, f, g, h]) >> 1 < self.0
    }
}

/// Decodes `text` into `N` bytes. As the specification requires, only lower-case hexadecimal digits are accepted.
fn from_hex<const N: usize>(text: &[u8]) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    hex::decode_to_slice(text, &mut bytes).ok()?;
    (!text.iter().any(u8::is_ascii_uppercase)).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
    const SPAN: &str = "b7ad6b7169203331";

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        headers
    }

    fn injected(context: &Context) -> HeaderMap {
        let mut headers = HeaderMap::new();
        context.inject(&mut headers);
        headers
    }

    #[test]
    fn a_parent_comes_back_as_it_was_given() {
        for flags in ["00", "01"] {
            let parent = format!("00-{TRACE}-{SPAN}-{flags}");
            let given = headers(&[("traceparent", &parent), ("tracestate", "a=1"), ("tracestate", "b=2")]);
            let context = Context::of(&given).unwrap();
            assert_eq!(context.sampled, flags == "01");

            let injected = injected(&context);
            assert_eq!(injected["traceparent"], parent.as_str());
            assert_eq!(injected["tracestate"], "a=1,b=2");
        }
    }

    #[test]
    fn later_versions_are_read_as_far_as_they_are_known() {
        let longer = Context::of(&headers(&[("traceparent", &format!("01-{TRACE}-{SPAN}-03-more"))]));
        assert!(longer.unwrap().sampled);
        assert!(Context::of(&headers(&[("traceparent", &format!("01-{TRACE}-{SPAN}-01"))])).is_some());
    }

    #[test]
    fn an_invalid_traceparent_is_ignored() {
        let zeros = "0".repeat(32);
        for bad in [
            String::new(),
            "00".to_owned(),
            format!("00-{TRACE}-{SPAN}-1"),
            format!("00-{TRACE}-{SPAN}-01-more"),
            format!("01-{TRACE}-{SPAN}-01more"),
            format!("ff-{TRACE}-{SPAN}-01"),
            format!("00-{}-{SPAN}-01", TRACE.to_uppercase()),
            format!("00-{zeros}-{SPAN}-01"),
            format!("00-{TRACE}-{}-01", &zeros[..16]),
            format!("00_{TRACE}_{SPAN}_01"),
        ] {
            assert_eq!(Context::of(&headers(&[("traceparent", &bad)])), None, "{bad}");
        }

        let twice = format!("00-{TRACE}-{SPAN}-01");
        assert_eq!(Context::of(&headers(&[("traceparent", &twice), ("traceparent", &twice)])), None);
    }

    #[test]
    fn a_state_that_is_too_long_is_left_out() {
        let parent = format!("00-{TRACE}-{SPAN}-01");
        let long = format!("a={}", "x".repeat(600));
        let context = Context::of(&headers(&[("traceparent", &parent), ("tracestate", &long)])).unwrap();
        assert_eq!(context.state, None);
    }

    #[test]
    fn an_existing_traceparent_is_kept() {
        let context = Context { trace: [1; 16], span: [2; 8], sampled: true, state: None };
        let mut given = headers(&[("traceparent", "own")]);
        context.inject(&mut given);
        assert_eq!(given["traceparent"], "own");
    }

    #[test]
    fn sampling_uses_the_second_half_of_the_id() {
        let trace = |second: u64| {
            let mut trace = [0xff; 16];
            trace[8..].copy_from_slice(&second.to_be_bytes());
            trace
        };

        assert!(Sampler::of(1.0).samples(trace(u64::MAX)) && Sampler::of(7.0).samples(trace(u64::MAX)));
        assert!(Sampler::of(0.5).samples(trace(u64::MAX / 2)) && !Sampler::of(0.5).samples(trace(u64::MAX / 2 + 2)));
        for nothing in [0.0, -1.0, f64::NAN] {
            assert!(Sampler::of(nothing).is_none() && !Sampler::of(nothing).samples(trace(0)), "{nothing}");
        }
    }

    proptest! {
        #[test]
        fn parsing_never_panics(bytes: Vec<u8>) {
            if let Some(context) = Context::parse(&bytes) {
                prop_assert_eq!(injected(&context)["traceparent"].as_bytes()[2..52].to_vec(), bytes[2..52].to_vec());
            }
        }
    }
}

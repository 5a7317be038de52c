//! Reads request bodies into memory within two limits: the size of one body, and the total size of all bodies that are
//! being read or processed. When the total is exceeded, requests are refused rather than kept waiting.

pub(super) mod alerts_body;
pub(super) mod gotime;
pub(super) mod json_reader;
pub(super) mod media;
pub(super) mod silence_body;

use std::{sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use hyper::body::Body;
use prometheus::IntCounter;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::answer::Fault;
use crate::base::metrics::Metrics;

/// The memory for all request bodies together is limited to the maximum size of one body plus this many bytes. So
/// Prometheus's small requests still fit while one body of the maximum size is in memory.
const HEADROOM_BYTES: usize = 16 << 20;

/// The time limit for receiving a request body. Prometheus itself gives up after 10 s.
pub const BODY_TIME: Duration = Duration::from_secs(60);
/// The memory of request bodies is limited with a semaphore. Each of its permits stands for this many bytes.
const PERMIT_BYTES: usize = 16 << 10;
/// The maximum memory that is reserved on the strength of `Content-Length` alone, before the bytes have arrived.
const RESERVED_BYTES_MAX: usize = 1 << 20;

/// Limits the size of each request body, and the memory that all bodies take together.
#[derive(Debug)]
pub(super) struct BodyBudget {
    body_bytes_max: usize,
    permits: Arc<Semaphore>,
    too_large: IntCounter,
    too_many: IntCounter,
    too_slow: IntCounter,
}

/// A request body in memory. It counts towards the [`BodyBudget`] until it is dropped.
pub(super) struct ReadBody {
    pub bytes: Bytes,
    _share: Option<OwnedSemaphorePermit>,
}

impl BodyBudget {
    pub fn new(body_bytes_max: usize, metrics: &Metrics) -> Self {
        BodyBudget {
            body_bytes_max,
            permits: Arc::new(Semaphore::new(body_bytes_max.saturating_add(HEADROOM_BYTES) / PERMIT_BYTES)),
            too_large: metrics.http_limit_reached_total.with_label_values(&["body_size"]),
            too_many: metrics.http_limit_reached_total.with_label_values(&["bodies_size"]),
            too_slow: metrics.http_limit_reached_total.with_label_values(&["body_time"]),
        }
    }

    /// Reads all of `body` into memory. Fails if it is too large, too slow or malformed, or if all request bodies
    /// together would exceed their memory limit.
    pub async fn read<B: Body<Data = Bytes>>(&self, body: B) -> Result<ReadBody, Fault> {
        tokio::time::timeout(BODY_TIME, self.read_all(body)).await.unwrap_or_else(|_| {
            self.too_slow.inc();
            Err(Fault::new(408, format!("the request body did not arrive within {} s", BODY_TIME.as_secs())))
        })
    }

    async fn read_all<B: Body<Data = Bytes>>(&self, body: B) -> Result<ReadBody, Fault> {
        let mut body = std::pin::pin!(body);
        let expected = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
        if expected > self.body_bytes_max {
            return Err(self.too_large());
        }

        let mut share = self.share(expected.min(RESERVED_BYTES_MAX))?;
        let mut bytes = BytesMut::new();
        while let Some(frame) = std::future::poll_fn(|cx| body.as_mut().poll_frame(cx)).await {
            // A client that has disconnected does not see this text, one that sent malformed chunks does.
            let frame = frame.map_err(|_| Fault::new(400, "the request body ended early or is malformed"))?;
            let Ok(data) = frame.into_data() else { continue };
            if body.is_end_stream() && bytes.is_empty() {
                return Ok(ReadBody { bytes: data, _share: share });
            }
            if bytes.len() + data.len() > self.body_bytes_max {
                return Err(self.too_large());
            }

            if bytes.is_empty() {
                bytes.reserve(expected.clamp(data.len(), RESERVED_BYTES_MAX.max(data.len())));
            }
            self.grow(&mut share, bytes.len() + data.len())?;
            // Reserve the announced length at once, because growing by doubling would take 50% more memory.
            if bytes.len() + data.len() > bytes.capacity() && expected <= 4 * bytes.len() {
                bytes.reserve(expected.saturating_sub(bytes.len()));
            }
            bytes.extend_from_slice(&data);
        }

        Ok(ReadBody { bytes: bytes.freeze(), _share: share })
    }

    fn too_large(&self) -> Fault {
        self.too_large.inc();
        Fault::new(413, format!("request body is larger than {} bytes (--web.max-request-size)", self.body_bytes_max))
    }

    /// Reserves `bytes` of the memory that all request bodies share. Returns `None` for an amount too small to be
    /// counted, and a 503 error if too little memory is left.
    fn share(&self, bytes: usize) -> Result<Option<OwnedSemaphorePermit>, Fault> {
        let mut share = None;
        self.grow(&mut share, bytes)?;
        Ok(share)
    }

    fn grow(&self, share: &mut Option<OwnedSemaphorePermit>, bytes: usize) -> Result<(), Fault> {
        let held = share.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        let missing = (bytes / PERMIT_BYTES).saturating_sub(held);
        if missing == 0 {
            return Ok(());
        }

        let more = u32::try_from(missing).ok().and_then(|n| Arc::clone(&self.permits).try_acquire_many_owned(n).ok());
        let Some(more) = more else {
            self.too_many.inc();
            return Err(Fault::new(503, "too many large request bodies at once, try again later"));
        };

        match share {
            Some(share) => share.merge(more),
            None => *share = Some(more),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::{
        convert::Infallible,
        pin::Pin,
        task::{Context, Poll},
    };

    use hyper::body::Frame;

    use super::*;
    use crate::{
        app::BUILD,
        base::{clock::Clock, metrics::MetricsOptions},
    };

    /// A body that stalls after some bytes.
    struct Stalls(Option<Bytes>);

    impl Body for Stalls {
        type Data = Bytes;
        type Error = Infallible;

        fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
            self.0.take().map_or(Poll::Pending, |bytes| Poll::Ready(Some(Ok(Frame::data(bytes)))))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_that_stalls_times_out_and_frees_its_share() {
        let metrics = Metrics::new(MetricsOptions::default(), BUILD, &Clock::system());
        let budget = BodyBudget::new(32 << 20, &metrics);

        let Err(fault) = budget.read(Stalls(Some(Bytes::from(vec![b' '; 1 << 20])))).await else {
            panic!("it was read")
        };
        assert_eq!(fault.answer().status(), 408);
        assert_eq!(budget.permits.available_permits(), (48 << 20) / PERMIT_BYTES);
        assert_eq!(metrics.http_limit_reached_total.with_label_values(&["body_time"]).get(), 1);
    }
}

//! Reads the bodies of posted forms, with limits on size, time and concurrency.

use bytes::Bytes;
use http::{Method, StatusCode};
use hyper::body::Body as HttpBody;
use tokio::sync::Semaphore;

use super::{address::Pairs, response::plain};
use crate::web::api::{Answer, BODY_TIME};

/// The maximum size of a form's body. A form has only a few matchers and a comment.
const FORM_BYTES_MAX: usize = 256 * 1024;
/// The maximum number of forms that are read concurrently. Further requests wait.
const FORMS_MAX: usize = 32;

pub struct FormReader {
    permits: Semaphore,
}

impl Default for FormReader {
    fn default() -> Self {
        FormReader { permits: Semaphore::new(FORMS_MAX) }
    }
}

impl FormReader {
    /// Reads the fields of a posted form; other methods have none. The error is the response to a body that is too
    /// large, unreadable or late.
    pub async fn read<B>(&self, method: &Method, body: B) -> Result<Pairs, Box<Answer>>
    where
        B: HttpBody<Data = Bytes>,
    {
        if method != Method::POST {
            return Ok(Pairs::default());
        }

        match tokio::time::timeout(BODY_TIME, self.read_pairs(body)).await {
            Ok(read) => read,
            Err(_) => {
                let text = format!("The form did not arrive within {} s.", BODY_TIME.as_secs());
                Err(plain(StatusCode::REQUEST_TIMEOUT, &text).into())
            }
        }
    }

    async fn read_pairs<B>(&self, body: B) -> Result<Pairs, Box<Answer>>
    where
        B: HttpBody<Data = Bytes>,
    {
        let refused = || plain(StatusCode::PAYLOAD_TOO_LARGE, "The form could not be read, or is larger than 256 kB.");
        let _permit = self.permits.acquire().await;

        let mut body = std::pin::pin!(body);
        let mut bytes = Vec::new();
        while let Some(frame) = std::future::poll_fn(|cx| body.as_mut().poll_frame(cx)).await {
            let Ok(frame) = frame else { return Err(refused().into()) };
            let Ok(data) = frame.into_data() else { continue };
            if bytes.len() + data.len() > FORM_BYTES_MAX {
                return Err(refused().into());
            }
            bytes.extend_from_slice(&data);
        }

        Ok(Pairs::parse(&bytes))
    }
}

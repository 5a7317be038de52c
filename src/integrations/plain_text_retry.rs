//! Resends a notification as plain text, and then as a single line, if the service refuses its content.
//!
//! If the content was not the cause, this costs two more requests, and the attempt fails with its original error.
//! Retries of that attempt try the plainer forms again only if the error changes.

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Degradation, Form, Notification, Notifier, NotifyError, NotifyFuture, Receipt, footprint};

/// Wraps a notifier. If the service refuses a message, possibly for its content, resends it as plain text and then as a
/// single line (see [`Form`]).
struct PlainTextRetry {
    notifier: Box<dyn Notifier>,
    integration: &'static str,
    /// The last error with which the service refused even the one-line fallback, reduced by [`error_signature`]. A
    /// retry that fails with the same error skips the fallbacks.
    refused_signature: Mutex<String>,
}

pub(super) fn wrap(notifier: Box<dyn Notifier>, integration: &'static str) -> Box<dyn Notifier> {
    if !notifier.has_forms() {
        return notifier;
    }
    Box::new(PlainTextRetry { notifier, integration, refused_signature: Mutex::default() })
}

impl PlainTextRetry {
    async fn deliver(&self, notification: &Notification) -> Result<Receipt, NotifyError> {
        let refusal = match self.notifier.notify(notification).await {
            Err(error) if error.may_be_content => error,
            outcome => return outcome,
        };
        if notification.has_tried_forms && error_signature(&refusal.message) == *self.refused_signature.lock() {
            return Err(refusal);
        }

        for form in [Form::Plain, Form::Subject] {
            // Discards the cut of the refused form, which does not apply to this form.
            let _ = notification.degradations.take_cut();

            footprint::builds().await;
            match self.notifier.notify(&Notification { form, ..notification.clone() }).await {
                Err(error) if error.may_be_content && form == Form::Subject => {
                    *self.refused_signature.lock() = error_signature(&error.message);
                }
                Err(error) if error.may_be_content => {}
                Err(error) => return Err(error),
                Ok(receipt) => {
                    let integration = self.integration;
                    let degradation = format!("{integration} refuses the text: {refusal}");
                    notification.degradations.note(Degradation::Plainer, degradation);
                    tracing::warn!(receiver = &*notification.receiver, integration, err = %refusal,
                        "Text refused, sent a plainer one");
                    return Ok(receipt);
                }
            }
        }

        Err(refusal)
    }
}

/// Reduces an error message to its stable words, so that the errors of two attempts can be compared. It keeps the first
/// four words, as in `delivery failure: 550 5.4.5`, and the ordinary words after them. Any other word may be a session
/// id.
fn error_signature(message: &str) -> String {
    let is_plain = |word: &&str| {
        let word = word.trim_end_matches([' ', '.', ',']);
        word.chars().skip(1).all(char::is_lowercase) || word.chars().all(char::is_uppercase)
    };
    let words = message.split_inclusive(' ');
    words.clone().take(4).chain(words.skip(4).filter(|word| word.len() > 3).filter(is_plain)).collect()
}

impl Notifier for PlainTextRetry {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(self.deliver(notification))
    }

    fn has_unbounded_body(&self) -> bool {
        self.notifier.has_unbounded_body()
    }

    fn is_paced(&self) -> bool {
        self.notifier.is_paced()
    }

    fn admit<'a>(
        &'a self,
        notification: &'a Notification,
        nodes: usize,
        is_retry: bool,
    ) -> BoxFuture<'a, Result<(), Instant>> {
        self.notifier.admit(notification, nodes, is_retry)
    }
}

#[cfg(test)]
mod tests {
    use super::error_signature;

    #[test]
    fn error_signatures_differ_by_words_but_not_by_session_ids() {
        let of = |reply: &str| error_signature(&format!("delivery failure: 550 5.7.1 {reply}"));

        assert_ne!(of("sender blocked"), of("spam"));
        assert_ne!(of("Rejected: RBL"), of("Rejected: SPAM"));
        assert_eq!(of("Quota exceeded for 9 s. a640c23-b7 XkQz"), of("Quota exceeded for 8 s. ffacd0b-85 pLmR"));
    }
}

//! The notifiers of a shadow node (`--shadow.of`), which only compares itself with an Alertmanager. Each builds its
//! message and records that it would have sent it, but sends nothing.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;

use super::{routing::integration_name, tracker::Tracker};
use crate::{
    app::Notifiers,
    history::shadow::Fallback,
    integrations::{
        self, BuildContext, Degradation, IntegrationConfig, Notification, Notifier, NotifyFuture, Reason, Receipt,
    },
    net::http_client::DryRun,
    state::nflog::LogKey,
};

const FAULT_CHARS_MAX: usize = 500;

/// What a shadow node would have sent. Its notifiers write this in place of sending, and the task that polls
/// Alertmanager picks it up.
#[derive(Default)]
pub struct Notes {
    pub tracker: Mutex<Tracker>,
    /// The messages in which a template failed, by receiver and integration.
    pub fallbacks: Mutex<BTreeMap<(Arc<str>, String), Fallback>>,
    /// The number of notifications that Carillon would have sent since Alertmanager was last polled, by type of
    /// integration.
    pub sent: Mutex<BTreeMap<&'static str, u64>>,
}

struct Dropping {
    config: IntegrationConfig,
    context: BuildContext,
    notes: Arc<Notes>,
}

pub fn dropping(notes: Arc<Notes>) -> Notifiers {
    Arc::new(move |receiver, config, context| {
        let dropping = Dropping { config: config.clone(), context: context.clone(), notes: Arc::clone(&notes) };
        // A failure is only logged, because the shadow can count notifications without building them.
        if let Err(error) = dropping.build(&DryRun::offline()) {
            tracing::warn!(component = "shadow", receiver, integration = config.kind, err = %error, "its notifications are counted, but their messages are not built");
        }
        Ok(Arc::new(dropping))
    })
}

impl Dropping {
    fn build(&self, dry_run: &DryRun) -> Result<Box<dyn Notifier>, integrations::BuildError> {
        let mut context = self.context.clone();
        context.http.dry_run = Some(dry_run.clone());
        integrations::build(&self.config, &context)
    }

    fn name(&self) -> String {
        integration_name(self.config.kind, self.config.index)
    }

    fn note_sent(&self, sent: &Notification) {
        let key = LogKey {
            group_key: Arc::clone(&sent.group_key),
            receiver: Arc::clone(&sent.receiver),
            integration: self.config.kind.into(),
            index: u32::try_from(self.config.index).unwrap_or(u32::MAX),
        };
        let mut tracker = self.notes.tracker.lock();
        tracker.note_own(sent, &key);

        let is_catching_up = sent.reason == Reason::FirstNotification && tracker.are_old(sent);
        if !is_catching_up {
            *self.notes.sent.lock().entry(self.config.kind).or_default() += 1;
        }
    }

    fn note_fallback(&self, sent: &Notification) {
        let mut fallbacks = self.notes.fallbacks.lock();
        let noted = fallbacks.entry((Arc::clone(&sent.receiver), self.name())).or_default();
        *noted = Fallback {
            at: sent.now,
            fault: sent.degradations.text().unwrap_or_default().chars().take(FAULT_CHARS_MAX).collect(),
            receiver: sent.receiver.to_string(),
            integration: self.name(),
            count: noted.count + 1,
        };
    }
}

impl Notifier for Dropping {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(async move {
            // A dry run always ends with an error. Only an error from before the request is a real failure.
            let dry_run = DryRun::offline();
            if let Ok(notifier) = self.build(&dry_run)
                && let Err(error) = notifier.notify(notification).await
                && !dry_run.happened()
            {
                self.notes.tracker.lock().note_unbuilt(notification, &self.name());
                return Err(error);
            }

            self.note_sent(notification);
            if notification.degradations.has(Degradation::Template) {
                self.note_fallback(notification);
            }
            Ok(Receipt::default())
        })
    }
}

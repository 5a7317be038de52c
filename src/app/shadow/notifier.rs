//! A shadow's integrations. Each builds its message in a dry run, and drops it.

use std::sync::Arc;

use parking_lot::Mutex;

use super::tracker::Tracker;
use crate::{
    app::Notifiers,
    integrations::{self, BuildContext, IntegrationConfig, Notification, Notifier, NotifyFuture, Receipt},
    net::http_client::DryRun,
};

struct Dropping {
    config: IntegrationConfig,
    context: BuildContext,
    tracker: Arc<Mutex<Tracker>>,
}

pub fn dropping(tracker: Arc<Mutex<Tracker>>) -> Notifiers {
    Arc::new(move |receiver, config, context| {
        let dropping = Dropping { config: config.clone(), context: context.clone(), tracker: Arc::clone(&tracker) };
        // Certificates may exist only on the real server.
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
}

impl Notifier for Dropping {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        Box::pin(async move {
            // A dry run ends with an error. One that comes before the request is a real one.
            let dry_run = DryRun::offline();
            if let Ok(notifier) = self.build(&dry_run)
                && let Err(error) = notifier.notify(notification).await
                && !dry_run.happened()
            {
                return Err(error);
            }

            self.tracker.lock().note_own(notification, &format!("{}[{}]", self.config.kind, self.config.index));
            Ok(Receipt::default())
        })
    }
}

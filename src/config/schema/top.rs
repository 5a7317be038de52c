//! The top level of the configuration file, and its sections `global` and `receivers`.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    http::Http,
    observe, required_as,
    route::{InhibitRule, Interval, MuteInterval, Route},
};
use crate::{
    go::{
        text::quote,
        yaml::{
            FaultKind,
            decode::{Decoder, Stop},
            structure::structure,
        },
    },
    integrations::{Globals, Lists},
    net::settings::values::PromDuration,
};

structure! {
    File "config" {
        global: Option<Box<Global>>;
        route: Option<Box<Route>>;
        inhibit_rules: Vec<InhibitRule>;
        receivers: Vec<Receiver>;
        templates: Vec<String>, always;
        mute_time_intervals: Vec<MuteInterval>;
        time_intervals: Vec<Interval>;
        tracing: Option<Box<observe::Tracing>>;
        event_recorder: observe::EventRecorder;
    }
}

structure! {
    Global "global" {
        resolve_timeout: PromDuration = PromDuration(std::time::Duration::from_secs(300)), always;
        http_config: Option<Arc<Http>> = Some(Arc::new(Http::initial()));
        ..integrations: Globals;
    }
}

structure! {
    Receiver "receivers" checked {
        name: String, always;
        labels: BTreeMap<String, String>;
        ..integrations: Lists;
    }
}

impl Receiver {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        required_as(FaultKind::UnnamedReceiver, !self.name.is_empty(), "missing name in receiver")?;

        if let Some(other) = self.labels.get("name")
            && *other != self.name
        {
            let reason =
                format!("receiver label \"name\" must match receiver name {}, got {}", quote(&self.name), quote(other));
            return Err(Stop::because(reason).at_key("labels.name"));
        }

        self.labels.insert("name".to_owned(), self.name.clone());
        Ok(())
    }
}

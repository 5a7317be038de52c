//! Reads a [`MergedHistory`] from the decision logs of all nodes: first the firings, and then the decisions about them.

use chrono::TimeDelta;

use super::{Collector, Gap, MergedHistory, silences::Records};
use crate::{
    base::{allocator, blocking, clock::Time},
    history::decision_log::{Beyond, Decision, HistoryPermit, Query, Reader},
};

/// How much a history has. Each depth includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// The notifications and the failures of the period.
    Messages,
    /// The recorded firings.
    Firings,
    /// Whether each of those firings was sent, which may have happened outside the period, and the versions of silences.
    Outcomes,
}

impl MergedHistory {
    /// Reads the history of the alerts, receivers and period that `query` selects, from all nodes that answer.
    pub async fn read(reader: &Reader, query: &Query, depth: Depth, now: Time) -> Self {
        Self::read_with(reader, reader.limiter().history_permit().await, query, depth, now, |_, _| {}).await
    }

    /// Drops this history and reads another one for `query`. It keeps the permit that allows one history in memory, so
    /// no other request can get in between.
    pub async fn replace(mut self, reader: &Reader, query: &Query, depth: Depth, now: Time) -> Self {
        let permit = self.permit.take();
        drop(self);

        match permit {
            Some(permit) => Self::read_with(reader, permit, query, depth, now, |_, _| {}).await,
            None => Self::read(reader, query, depth, now).await,
        }
    }

    /// Reads the history that `query` selects from all nodes, like [`Self::read`]. The caller already has the `permit`
    /// to hold a history in memory. Each decision that is read is also passed to the callback `also`.
    pub async fn read_with(
        reader: &Reader,
        permit: HistoryPermit,
        query: &Query,
        depth: Depth,
        now: Time,
        mut also: impl FnMut(&Decision, &Collector),
    ) -> Self {
        let has_outcomes = depth == Depth::Outcomes;
        let query = &Query { silences: query.silences || has_outcomes, fallbacks: has_outcomes, ..query.clone() };
        let mut collector = Collector::new(query, now).within(permit.bytes_max);
        if depth >= Depth::Firings {
            read_firings(reader, query, &mut collector).await;
        }
        if let Some(afterwards) = collector.afterwards().filter(|_| has_outcomes) {
            let add = |record: Decision| {
                collector.add_later_firing(&record);
                Time::UNIX_EPOCH
            };
            reader.all(&only_firings(query, afterwards, now), add).await;
        }

        let wider = Query {
            // A node may record a peer's notification only at its own next flush.
            until: query.until.map(|until| until + TimeDelta::minutes(15)),
            beyond: if has_outcomes { collector.beyond() } else { None },
            // A flush that has muted an alert may be on one node only.
            is_exhaustive: query.is_exhaustive || has_outcomes,
            ..query.clone()
        };
        let add = |decision: Decision| {
            also(&decision, &collector);
            collector.add(&decision);
            collector.begins()
        };
        let nodes = reader.all(&wider, add).await;

        let mut history = if collector.is_large() {
            blocking::run(|| {
                // Release the memory of the files that were read, which the allocator would not reuse for what follows.
                allocator::purge();
                collector.finish(&nodes)
            })
        } else {
            collector.finish(&nodes)
        };
        if history.gaps.contains(&Gap::ManySilences) {
            history.read_concerned_silences(reader, permit.bytes_max).await;
        }
        MergedHistory { permit: Some(permit), ..history }
    }

    /// Reads the versions of silences again, now that it is known which of them concern the alerts.
    async fn read_concerned_silences(&mut self, reader: &Reader, bytes_max: usize) {
        self.silences = super::SilenceHistory::default();
        let mut records = Records::within(bytes_max);
        let (since, until) = (Some(self.from), Some(Time::UNIX_EPOCH));
        let query = Query { since, until, silences: true, is_exhaustive: true, ..Query::default() };

        let add = |decision: Decision| {
            records.add(&decision, self.until, Some(self));
            self.from
        };
        reader.all(&query, add).await;

        self.gaps.retain(|gap| *gap != Gap::ManySilences || records.is_cut);
        self.silences = records.finish();
    }
}

async fn read_firings(reader: &Reader, query: &Query, collector: &mut Collector) {
    let query = Query { firings: true, is_exhaustive: true, ..query.clone() };
    let add = |collector: &mut Collector, record: Decision| {
        collector.add(&record);
        Time::UNIX_EPOCH
    };
    let nodes = reader.all(&query, |record| add(collector, record)).await;

    if let Some(beyond) = collector.doubtful_firings() {
        let since = collector.begins();
        let earlier = only_firings(&query, beyond, since);
        reader.all(&earlier, |record| if record.at < since { add(collector, record) } else { Time::UNIX_EPOCH }).await;
    }
    collector.join_firings(&nodes);
}

/// Returns the query for the firings in `beyond`, and for no others. `now` is any time after the logs' start.
fn only_firings(query: &Query, beyond: Beyond, now: Time) -> Query {
    let never = now + TimeDelta::weeks(1_000);
    Query { since: Some(never), beyond: Some(beyond), firings: true, is_exhaustive: true, ..query.clone() }
}

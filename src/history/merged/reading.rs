//! Reads a [`MergedHistory`] from the decision logs of all nodes: the firings, their outcomes, and the decisions.

use chrono::TimeDelta;

use super::{Collector, Gap, MergedHistory, silences::Records};
use crate::{
    base::{allocator, blocking, clock::Time},
    history::decision_log::{Beyond, Decision, Fact, HistoryPermit, Query, Reader, Record, Selected},
};

/// How much a history has. Each depth includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// The notifications and the failures of the period.
    Messages,
    /// The recorded firings.
    Firings,
    /// What each integration got of those firings, even outside the period, and the versions of silences.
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
        if let Some(all) = collector.firings_before(Time::MAX_UTC).filter(|_| has_outcomes) {
            let add = |record: Record| {
                collector.add_record(&record);
                Time::UNIX_EPOCH
            };
            let nodes = reader.all(&only(Selected::Outcomes, query, all, now), add).await;
            collector.note_answers(&nodes);
        }

        let wider = Query {
            // A node may record a peer's notification only at its own next flush.
            until: query.until.map(|until| until + TimeDelta::minutes(15)),
            beyond: if has_outcomes { collector.firings_before(collector.begins()) } else { None },
            // A flush that has muted an alert may be on one node only.
            is_exhaustive: query.is_exhaustive || has_outcomes,
            ..query.clone()
        };
        let add = |record: Record| {
            if let Record::Decision(decision) = &record {
                also(decision, &collector);
            }
            collector.add_record(&record);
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

        let add = |record: Record| {
            if let Record::Fact(_, Fact::Silence(silence)) = &record {
                records.add(silence, self.until, Some(self));
            }
            self.from
        };
        reader.all(&query, add).await;

        self.gaps.retain(|gap| *gap != Gap::ManySilences || records.is_cut);
        self.silences = records.finish();
    }
}

async fn read_firings(reader: &Reader, query: &Query, collector: &mut Collector) {
    let query = Query { records: Selected::Firings, is_exhaustive: true, ..query.clone() };
    let add = |collector: &mut Collector, record: Record| {
        collector.add_record(&record);
        Time::UNIX_EPOCH
    };
    let nodes = reader.all(&query, |record| add(collector, record)).await;

    if let Some(beyond) = collector.doubtful_firings() {
        let since = collector.begins();
        let earlier = only(Selected::Firings, &query, beyond, since);
        let is_earlier = |record: &Record| matches!(record, Record::Fact(stamp, _) if stamp.at < since);
        reader
            .all(&earlier, |record| if is_earlier(&record) { add(collector, record) } else { Time::UNIX_EPOCH })
            .await;
    }
    collector.join_firings(&nodes);
}

/// Returns the query for the `records` about the alerts in `beyond`, and no others. `now` is any time after the logs' start.
fn only(records: Selected, query: &Query, beyond: Beyond, now: Time) -> Query {
    let never = now + TimeDelta::weeks(1_000);
    Query { since: Some(never), beyond: Some(beyond), records, is_exhaustive: true, ..query.clone() }
}

//! The protobuf encoding of the queries for decisions between nodes, and of their answers. `pipeline::coordination`
//! sends these messages.

use prost::Message as _;

use super::{
    Findings,
    model::Outcome,
    query::{Beyond, Pattern, Query, Selected},
    reader::Reach,
    record::Record,
    wire::{Dictionary, Records},
};
use crate::{
    alert::{
        Fingerprint,
        matcher::{MatchOp, Matcher},
    },
    base::clock::Time,
};

/// The maximum total number of matchers, words and outcomes in a peer's query.
const CONDITIONS_MAX: usize = 100;

#[derive(Clone, PartialEq, prost::Message)]
struct QueryMessage {
    #[prost(message, repeated, tag = "1")]
    matchers: Vec<MatcherMessage>,
    #[prost(fixed64, optional, tag = "2")]
    fingerprint: Option<u64>,
    /// The labels of the alert that the query asks about by fingerprint, as alternating names and values. Empty if they
    /// are not known.
    #[prost(string, repeated, tag = "3")]
    labels: Vec<String>,
    #[prost(string, optional, tag = "4")]
    receiver: Option<String>,
    #[prost(string, repeated, tag = "5")]
    outcomes: Vec<String>,
    /// The start of the queried period. Like all times in these messages, it is in microseconds since 1970.
    #[prost(sint64, optional, tag = "6")]
    since: Option<i64>,
    #[prost(sint64, optional, tag = "7")]
    until: Option<i64>,
    #[prost(uint64, tag = "8")]
    limit: u64,
    #[prost(uint64, optional, tag = "9")]
    below: Option<u64>,
    #[prost(string, repeated, tag = "10")]
    words: Vec<String>,
    #[prost(bool, tag = "11")]
    silences: bool,
    /// Asks only for the firings, and takes the place of `below`. That is then 0, so that a peer of 0.10.0, which has no
    /// such records, answers at once with nothing.
    #[prost(uint64, optional, tag = "12")]
    firings_below: Option<u64>,
    #[prost(bool, tag = "13")]
    fallbacks: bool,
    #[prost(sint64, optional, tag = "14")]
    beyond_since: Option<i64>,
    #[prost(fixed64, repeated, tag = "15")]
    beyond_alerts: Vec<u64>,
    /// Like `firings_below`, for the outcomes, which a peer of 0.11.0 does not have.
    #[prost(uint64, optional, tag = "16")]
    outcomes_below: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct MatcherMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
    #[prost(bool, tag = "3")]
    is_regex: bool,
    #[prost(bool, tag = "4")]
    is_negative: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct AnswerMessage {
    #[prost(bool, tag = "1")]
    off: bool,
    #[prost(bool, tag = "2")]
    more: bool,
    #[prost(sint64, optional, tag = "3")]
    oldest: Option<i64>,
    #[prost(sint64, optional, tag = "4")]
    newest: Option<i64>,
    /// The decisions that were found, encoded in blocks. Each block is for one node name, so there are several if the
    /// answering node was renamed.
    #[prost(bytes = "vec", repeated, tag = "5")]
    blocks: Vec<Vec<u8>>,
    #[prost(sint64, optional, tag = "6")]
    firings_from: Option<i64>,
    #[prost(sint64, optional, tag = "7")]
    silences_from: Option<i64>,
    #[prost(sint64, optional, tag = "8")]
    outcomes_from: Option<i64>,
    #[prost(sint64, optional, tag = "9")]
    damaged_from: Option<i64>,
    #[prost(sint64, optional, tag = "10")]
    damaged_until: Option<i64>,
}

/// Encodes `query` as a request to the peer named `to`. If the query continues from an earlier page, the request says
/// where that peer is to continue.
pub(super) fn write_query(query: &Query, to: &str) -> Vec<u8> {
    let (below, until) = query.cursor.as_ref().map_or((None, None), |cursor| cursor.of(to));
    let until = [until, query.until].into_iter().flatten().min();

    let matcher = |matcher: &Matcher| MatcherMessage {
        name: matcher.name().to_owned(),
        value: matcher.value().to_owned(),
        is_regex: matcher.op().is_regex(),
        is_negative: !matcher.op().is_equal(),
    };
    let labels = query.labels.iter().flat_map(|labels| labels.iter().flat_map(|(name, value)| [name, value]));
    let below_if = |kind| (query.records == kind).then(|| below.unwrap_or(u64::MAX));

    QueryMessage {
        matchers: query.matchers.iter().map(matcher).collect(),
        fingerprint: query.fingerprint.map(|fingerprint| fingerprint.0),
        labels: labels.map(str::to_owned).collect(),
        receiver: query.receiver.as_ref().map(|receiver| receiver.text().to_owned()),
        outcomes: query.outcomes.iter().map(|outcome| outcome.as_str().to_owned()).collect(),
        since: query.since.map(|since| since.timestamp_micros()),
        until: until.map(|until| until.timestamp_micros()),
        limit: query.page_size() as u64,
        below: if query.records == Selected::Decisions { below } else { Some(0) },
        words: query.words.clone(),
        silences: query.silences,
        firings_below: below_if(Selected::Firings),
        fallbacks: query.fallbacks,
        outcomes_below: below_if(Selected::Outcomes),
        beyond_since: query.beyond.as_ref().map(|beyond| beyond.since.timestamp_micros()),
        beyond_alerts: query.beyond.iter().flat_map(|beyond| &beyond.alerts).map(|alert| alert.0).collect(),
    }
    .encode_to_vec()
}

/// Decodes a peer's query for decisions. Also returns the peer's paging position, if any: it wants only decisions with
/// a smaller id. Returns `None` if the query is invalid.
pub(super) fn read_query(bytes: &[u8]) -> Option<(Query, Option<u64>)> {
    let message = QueryMessage::decode(bytes).ok()?;
    if message.matchers.len() + message.words.len() + message.outcomes.len() > CONDITIONS_MAX {
        return None;
    }

    let matcher = |matcher: MatcherMessage| {
        let op = MatchOp::from_flags(matcher.is_regex, !matcher.is_negative);
        Matcher::new(op, matcher.name, matcher.value).ok()
    };
    let pairs = message.labels.as_chunks().0.iter().map(|[name, value]| (name, value));

    let query = Query {
        matchers: message.matchers.into_iter().map(matcher).collect::<Option<_>>()?,
        fingerprint: message.fingerprint.map(Fingerprint),
        labels: (!message.labels.is_empty()).then(|| pairs.collect()),
        receiver: message.receiver.map(|text| Pattern::new(&text)).transpose().ok()?,
        outcomes: message.outcomes.iter().map(|text| text.parse::<Outcome>()).collect::<Result<_, _>>().ok()?,
        since: message.since.and_then(Time::from_timestamp_micros),
        until: message.until.and_then(Time::from_timestamp_micros),
        limit: usize::try_from(message.limit).unwrap_or(usize::MAX),
        cursor: None,
        words: message.words,
        silences: message.silences,
        is_exhaustive: false,
        records: match (message.firings_below, message.outcomes_below) {
            (Some(_), _) => Selected::Firings,
            (None, Some(_)) => Selected::Outcomes,
            (None, None) => Selected::Decisions,
        },
        fallbacks: message.fallbacks,
        beyond: message
            .beyond_since
            .and_then(Time::from_timestamp_micros)
            .map(|since| Beyond { since, alerts: message.beyond_alerts.into_iter().map(Fingerprint).collect() }),
    };
    Some((query, message.firings_below.or(message.outcomes_below).or(message.below)))
}

/// Encodes the answer to a peer's query. `findings` is `None` if this node's log is off.
pub(super) fn write_answer(findings: Option<&Findings>) -> Vec<u8> {
    let Some(findings) = findings else {
        return AnswerMessage { off: true, ..AnswerMessage::default() }.encode_to_vec();
    };

    let mut dictionary = Dictionary::default();
    let of_one_name = findings.records.chunk_by(|a, b| a.node() == b.node());
    let block = |records: &[Record]| {
        let node = records.first().map_or("", |first| first.node());
        let mut bytes = Vec::new();
        dictionary.begin(&mut bytes, node);
        for record in records {
            dictionary.write_record(&mut bytes, record);
        }
        bytes
    };

    AnswerMessage {
        off: false,
        more: findings.more,
        oldest: findings.oldest.map(|at| at.timestamp_micros()),
        newest: findings.newest.map(|at| at.timestamp_micros()),
        blocks: of_one_name.map(block).collect(),
        firings_from: findings.reach.firings.map(|at| at.timestamp_micros()),
        silences_from: findings.reach.silences.map(|at| at.timestamp_micros()),
        outcomes_from: findings.reach.outcomes.map(|at| at.timestamp_micros()),
        damaged_from: findings.reach.damaged.map(|(from, _)| from.timestamp_micros()),
        damaged_until: findings.reach.damaged.map(|(_, until)| until.timestamp_micros()),
    }
    .encode_to_vec()
}

/// Decodes a peer's answer. Returns `Ok(None)` if the peer's log is off.
pub(super) fn read_answer(bytes: &[u8]) -> Result<Option<Findings>, prost::DecodeError> {
    let message = AnswerMessage::decode(bytes)?;
    if message.off {
        return Ok(None);
    }

    let mut records = Records::default();
    for block in message.blocks {
        records.read(block.into())?;
    }

    let mut found = Vec::new();
    for batch in &records.batches {
        found.extend(batch.messages()?.into_iter().filter_map(|message| records.record(&batch.node, &message)));
    }

    let time = |micros: Option<i64>| micros.and_then(Time::from_timestamp_micros);
    Ok(Some(Findings {
        records: found,
        more: message.more,
        oldest: time(message.oldest),
        newest: time(message.newest),
        reach: Reach {
            firings: time(message.firings_from),
            silences: time(message.silences_from),
            outcomes: time(message.outcomes_from),
            damaged: time(message.damaged_from).zip(time(message.damaged_until)),
        },
    }))
}

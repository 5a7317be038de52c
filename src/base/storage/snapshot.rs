//! The framing of Alertmanager's snapshot files: a sequence of records, each preceded by its length as an unsigned
//! varint. There is no header and no checksum, and an empty file has no records (tests/alertmanager/cluster.md).

use std::{
    collections::HashSet,
    io::{self, Write},
};

use prost::Message;
use xxhash_rust::xxh64::xxh64;

/// The maximum size of a record in a snapshot file. Alertmanager refuses to start on a file with a larger record.
pub const RECORD_BYTES_MAX: usize = 4 << 20;

/// Why a snapshot cannot be read. The texts are Alertmanager's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    #[error("unexpected EOF")]
    Truncated,
    #[error("invalid state")]
    InvalidState,
    #[error("{0}")]
    Decode(String),
}

/// Decodes all records in `bytes`, the content of a snapshot file.
///
/// # Errors
/// Fails if a record is truncated or cannot be decoded.
pub fn decode<M: Message + Default>(bytes: &[u8]) -> Result<Vec<M>, SnapshotError> {
    records(bytes, &Stored::default()).collect()
}

/// The hashes of the records that were loaded from the store. The snapshot file usually has the same records, which
/// then need not be decoded again.
#[derive(Debug, Default)]
pub struct Stored(HashSet<u64>);

impl Stored {
    pub fn add(&mut self, record: &[u8]) {
        self.0.insert(xxh64(record, 0));
    }
}

/// The records that could be read from a snapshot file. `is_whole` says whether all of the file was readable.
pub struct Salvaged<T> {
    pub records: Vec<T>,
    pub is_whole: bool,
}

/// Decodes the records in `bytes`, and skips those that are in `stored`. A truncated record yields an error and ends
/// the iteration.
pub(super) fn records<M: Message + Default>(
    mut bytes: &[u8],
    stored: &Stored,
) -> impl Iterator<Item = Result<M, SnapshotError>> {
    let framed = std::iter::from_fn(move || {
        let mut rest = std::mem::take(&mut bytes);
        if rest.is_empty() {
            return None;
        }

        let length = prost::encoding::decode_varint(&mut rest).ok().and_then(|length| usize::try_from(length).ok());
        let Some((record, rest)) = length.and_then(|length| rest.split_at_checked(length)) else {
            return Some(Err(SnapshotError::Truncated));
        };
        bytes = rest;
        Some(Ok(record))
    });

    let new = framed.filter(|record| !record.as_ref().is_ok_and(|record| stored.0.contains(&xxh64(record, 0))));
    new.map(|record| M::decode(record?).map_err(|error| SnapshotError::Decode(error.to_string())))
}

/// Writes `record` with its length to `out`. A record larger than [`RECORD_BYTES_MAX`] is skipped with a warning.
/// `buffer` is scratch space.
///
/// # Errors
/// Fails if writing to `out` fails.
pub fn encode(record: &impl Message, buffer: &mut Vec<u8>, out: &mut dyn Write) -> io::Result<()> {
    let bytes = record.encoded_len();
    if bytes > RECORD_BYTES_MAX {
        tracing::warn!(bytes, "a record is left out of a snapshot file, because Alertmanager would not start on it");
        return Ok(());
    }

    buffer.clear();
    // Cannot fail, since a `Vec` grows as needed.
    record.encode_length_delimited(buffer).map_err(io::Error::other)?;
    out.write_all(buffer)
}

#[cfg(test)]
mod tests {
    use prost_types::Timestamp;

    use super::*;

    fn file(records: &[Timestamp]) -> Vec<u8> {
        let mut out = Vec::new();
        for record in records {
            encode(record, &mut Vec::new(), &mut out).unwrap();
        }
        out
    }

    #[test]
    fn encoded_records_are_decoded_unchanged() {
        let records = [Timestamp { seconds: 1, nanos: 2 }, Timestamp::default(), Timestamp { seconds: -5, nanos: 0 }];
        assert_eq!(decode::<Timestamp>(&file(&records)).unwrap(), records);
    }

    #[test]
    fn an_empty_file_holds_nothing() {
        assert_eq!(decode::<Timestamp>(&[]), Ok(Vec::new()));
    }

    #[test]
    fn a_cut_off_file_is_refused() {
        let whole = file(&[Timestamp { seconds: 1, nanos: 2 }]);
        assert_eq!(decode::<Timestamp>(&whole[..whole.len() - 1]), Err(SnapshotError::Truncated));
    }

    #[test]
    fn a_length_beyond_the_file_is_refused() {
        assert_eq!(decode::<Timestamp>(&[0xFF; 9]), Err(SnapshotError::Truncated));
        assert_eq!(
            decode::<Timestamp>(&[0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F]),
            Err(SnapshotError::Truncated)
        );
    }
}

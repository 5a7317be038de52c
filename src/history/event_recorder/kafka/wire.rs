//! The part of Kafka's protocol that a producer needs: Metadata v4, Produce v7 and record batches v2. Does no I/O.
//!
//! Brokers since Kafka 2.1 accept these versions, so none are negotiated. Callers keep strings below
//! [`STRING_BYTES_MAX`] and batches far below 2 GiB, so the casts of lengths lose nothing.

use std::{
    io::{self, Write as _},
    time::Duration,
};

use bytes::{Buf as _, BufMut as _, Bytes};
use prost::encoding::encode_varint;

use super::error::Error;
use crate::base::host_port::HostPort;

pub const STRING_BYTES_MAX: usize = i16::MAX as usize;
/// How long the partition's leader may wait for its replicas to acknowledge a batch, in milliseconds.
const REPLICATION_TIMEOUT_MS: i32 = 10_000;
static CRC_32C: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI);

/// Which brokers must have a batch before the leader responds. The discriminants are the protocol's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// The leader sends no response.
    None = 0,
    Leader = 1,
    All = -1,
}

/// The compression codecs of a record batch. The discriminants are the protocol's values.
#[derive(Clone, Copy, Debug)]
pub enum Compression {
    None = 0,
    Gzip = 1,
    Snappy = 2,
    Lz4 = 3,
    Zstd = 4,
}

pub struct Request {
    api_key: i16,
    version: i16,
    body: Vec<u8>,
}

impl Request {
    pub fn metadata(topic: &str) -> Self {
        let mut body = Vec::new();
        body.put_i32(1); // topics
        put_string(&mut body, topic);
        body.put_u8(1); // The broker may create the topic, if it is configured to.
        Request { api_key: 3, version: 4, body }
    }

    pub fn produce(topic: &str, partition: i32, acks: Acks, batch: &[u8]) -> Self {
        let mut body = Vec::new();
        body.put_i16(-1); // no transactional id
        body.put_i16(acks as i16);
        body.put_i32(REPLICATION_TIMEOUT_MS);

        body.put_i32(1); // topics
        put_string(&mut body, topic);
        body.put_i32(1); // partitions
        body.put_i32(partition);
        body.put_i32(batch.len() as i32);
        body.put_slice(batch);
        Request { api_key: 0, version: 7, body }
    }

    /// Encodes the request with its length prefix and header. The broker repeats `correlation_id` in its response.
    pub fn frame(&self, correlation_id: i32, client_id: &str) -> Vec<u8> {
        let mut header = Vec::new();
        header.put_i16(self.api_key);
        header.put_i16(self.version);
        header.put_i32(correlation_id);
        put_string(&mut header, client_id);

        let length = (header.len() + self.body.len()) as i32;
        [&length.to_be_bytes()[..], &header, &self.body].concat()
    }
}

/// Returns the addresses of the cluster's brokers from the `body` of a Metadata response.
pub fn read_brokers(mut body: &[u8]) -> Result<Vec<HostPort>, Error> {
    Ok(brokers(&mut body)?.into_iter().map(|(_, address)| address).collect())
}

fn brokers(body: &mut &[u8]) -> Result<Vec<(i32, HostPort)>, Error> {
    body.try_get_i32()?; // throttle time: in this version the broker has waited already
    array(body, |body| {
        let id = body.try_get_i32()?;
        let host = string(body)?;
        let port = body.try_get_i32()?;
        let _rack = string(body)?;
        Ok((id, HostPort { host, port: u16::try_from(port).map_err(|_| Error::Malformed)? }))
    })
}

/// Returns the partition for `key` and the address of its leader, from the `body` of a Metadata response.
pub fn read_leader(mut body: &[u8], key: &[u8]) -> Result<(i32, HostPort), Error> {
    let body = &mut body;
    let brokers = brokers(body)?;
    let _cluster = string(body)?;
    let _controller = body.try_get_i32()?;

    let _topics = body.try_get_i32()?;
    Error::check(body.try_get_i16()?)?;
    let _topic = string(body)?;
    let _is_internal = body.try_get_u8()?;

    let partitions = array(body, |body| {
        // The error may be about a replica; only the leader matters.
        let _error = body.try_get_i16()?;
        let index = body.try_get_i32()?;
        let leader = body.try_get_i32()?;
        let mut ids = || array(body, |body| Ok(body.try_get_i32()?));
        let _replicas = ids()?;
        let _in_sync = ids()?;
        Ok((index, leader))
    })?;

    let partition = key_hash(key).checked_rem(partitions.len() as i32).ok_or(Error::NO_LEADER)?;
    let (_, leader) = partitions.into_iter().find(|(index, _)| *index == partition).ok_or(Error::NO_LEADER)?;
    let (_, address) = brokers.into_iter().find(|(id, _)| *id == leader).ok_or(Error::NO_LEADER)?;
    Ok((partition, address))
}

/// Returns the error code and the throttle time from the `body` of a Produce response for one partition.
pub fn read_produced(mut body: &[u8]) -> Result<(i16, Duration), Error> {
    let _topics = body.try_get_i32()?;
    let _topic = string(&mut body)?;
    let _partitions = body.try_get_i32()?;
    let _partition = body.try_get_i32()?;

    let code = body.try_get_i16()?;
    let _offset = body.try_get_i64()?;
    let _appended_at = body.try_get_i64()?;
    let _first_offset = body.try_get_i64()?;

    Ok((code, Duration::from_millis(body.try_get_i32()?.try_into().unwrap_or(0))))
}

/// Encodes a record batch with one record for each of `values`, which must not be empty. All records have the same key
/// and timestamp.
pub fn record_batch(key: &[u8], values: &[Bytes], time_ms: i64, compression: Compression) -> io::Result<Vec<u8>> {
    let mut records = Vec::new();
    let mut record = Vec::new();
    for (offset, value) in values.iter().enumerate() {
        record.put_slice(&[0, 0]); // attributes, time since the first record
        put_varint(&mut record, offset);
        for bytes in [key, value] {
            put_varint(&mut record, bytes.len());
            record.put_slice(bytes);
        }
        record.put_u8(0); // headers

        put_varint(&mut records, record.len());
        records.append(&mut record);
    }

    let mut checked = Vec::new();
    checked.put_i16(compression as i16);
    checked.put_i32(values.len() as i32 - 1); // last offset
    checked.put_i64(time_ms); // first
    checked.put_i64(time_ms); // latest
    checked.put_i64(-1); // no producer id,
    checked.put_i16(-1); // epoch
    checked.put_i32(-1); // or sequence number
    checked.put_i32(values.len() as i32);
    checked.extend(compress(records, compression)?);

    let mut batch = Vec::new();
    batch.put_i64(0); // first offset, assigned by the broker
    batch.put_i32(checked.len() as i32 + 9); // length of all that follows
    batch.put_i32(-1); // leader's epoch
    batch.put_u8(2); // version
    batch.put_u32(CRC_32C.checksum(&checked));
    batch.extend(checked);
    Ok(batch)
}

fn compress(records: Vec<u8>, compression: Compression) -> io::Result<Vec<u8>> {
    use lz4_flex::frame::{BlockSize, FrameEncoder, FrameInfo};
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    Ok(match compression {
        Compression::None => records,
        Compression::Gzip => {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            encoder.write_all(&records)?;
            encoder.finish()?
        }
        Compression::Snappy => snap::raw::Encoder::new().compress_vec(&records)?,
        Compression::Lz4 => {
            let frame = FrameInfo::new().block_size(BlockSize::Max64KB);
            let mut encoder = FrameEncoder::with_frame_info(frame, Vec::new());
            encoder.write_all(&records)?;
            encoder.finish()?
        }
        Compression::Zstd => compress_to_vec(&records[..], CompressionLevel::Fastest),
    })
}

/// Hashes `key` like Kafka's default partitioner: Murmur2 without the sign bit. This keeps a host's events in the
/// partition that Alertmanager used.
pub fn key_hash(key: &[u8]) -> i32 {
    const FACTOR: u32 = 0x5bd1_e995;

    let (words, rest) = key.as_chunks::<4>();
    let mut hash = 0x9747_b28c ^ key.len() as u32;
    for word in words {
        let word = u32::from_le_bytes(*word).wrapping_mul(FACTOR);
        hash = hash.wrapping_mul(FACTOR) ^ (word ^ (word >> 24)).wrapping_mul(FACTOR);
    }
    if !rest.is_empty() {
        let word = rest.iter().rev().fold(0, |word, byte| (word << 8) | u32::from(*byte));
        hash = (hash ^ word).wrapping_mul(FACTOR);
    }

    hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    (hash ^ (hash >> 15)).cast_signed() & i32::MAX
}

pub fn put_string(out: &mut Vec<u8>, text: &str) {
    out.put_i16(text.len() as i16);
    out.put_slice(text.as_bytes());
}

/// Appends `number` as a zigzag varint. Zigzag encoding doubles a number that is not negative.
fn put_varint(out: &mut Vec<u8>, number: usize) {
    encode_varint(number as u64 * 2, out);
}

/// Reads a length-prefixed string from `body`. A null string is read as empty.
pub fn string(body: &mut &[u8]) -> Result<String, Error> {
    let length = usize::try_from(body.try_get_i16()?).unwrap_or(0);
    Ok(String::from_utf8_lossy(body.split_off(..length).ok_or(Error::Malformed)?).into_owned())
}

/// Reads an array from `body`, calling `item` for each element. It allocates only for the elements that are present,
/// since the announced count cannot be trusted.
fn array<T>(body: &mut &[u8], item: impl Fn(&mut &[u8]) -> Result<T, Error>) -> Result<Vec<T>, Error> {
    let mut items = Vec::new();
    for _ in 0..body.try_get_i32()? {
        items.push(item(body)?);
    }
    Ok(items)
}

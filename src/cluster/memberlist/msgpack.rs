//! The subset of MessagePack that memberlist uses: flat maps with text keys.
//!
//! Text and bytes are both written in the "raw" format of the first specification, as memberlist itself writes them.
//! Serde's MessagePack crates write the later `str8` and `bin` formats, which are only read here.

use super::wire::WireError;

/// The maximum number of values in one map, nested ones included. The largest real message has eight.
const VALUES_MAX: u64 = 64;

#[derive(Clone, Copy, Debug)]
pub(super) enum Value<'a> {
    Nil,
    Bool(bool),
    Number(u64),
    Raw(&'a [u8]),
    /// A value of a type that no known field has. The number says how many nested values follow it.
    Other(u64),
}

/// A decoded map. A missing or nil field has its zero value, as in Go.
pub(super) struct Fields<'a>(Vec<(&'a [u8], Value<'a>)>);

/// Appends a MessagePack map to a buffer. The map must have fewer than 16 fields.
pub(super) struct MapWriter<'a> {
    out: &'a mut Vec<u8>,
    head: usize,
}

impl<'a> Fields<'a> {
    /// Reads one map and advances `input` past it.
    pub fn read(input: &mut &'a [u8]) -> Result<Self, WireError> {
        let count = match number(input, 1)? {
            head @ 0x80..=0x8F => head & 0x0F,
            0xDE => number(input, 2)?,
            0xDF => number(input, 4)?,
            _ => return Err(WireError::Malformed),
        };

        let mut budget = VALUES_MAX.checked_sub(count).ok_or(WireError::TooLarge)?;
        let mut fields = Vec::new();
        for _ in 0..count {
            let Value::Raw(key) = value(input)? else { return Err(WireError::Malformed) };
            let field = value(input)?;
            skip_nested(field, input, &mut budget)?;
            fields.push((key, field));
        }

        Ok(Fields(fields))
    }

    fn get(&self, key: &str) -> Value<'a> {
        self.0.iter().find(|(name, _)| *name == key.as_bytes()).map_or(Value::Nil, |(_, value)| *value)
    }

    pub fn number<T: TryFrom<u64> + Default>(&self, key: &str) -> Result<T, WireError> {
        match self.get(key) {
            Value::Nil => Ok(T::default()),
            Value::Number(number) => T::try_from(number).map_err(|_| WireError::Malformed),
            _ => Err(WireError::Malformed),
        }
    }

    pub fn bytes(&self, key: &str) -> Result<&'a [u8], WireError> {
        match self.get(key) {
            Value::Nil => Ok(&[]),
            Value::Raw(bytes) => Ok(bytes),
            _ => Err(WireError::Malformed),
        }
    }

    pub fn text(&self, key: &str) -> Result<String, WireError> {
        std::str::from_utf8(self.bytes(key)?).map(str::to_owned).map_err(|_| WireError::Malformed)
    }

    pub fn flag(&self, key: &str) -> bool {
        matches!(self.get(key), Value::Bool(true))
    }
}

impl<'a> MapWriter<'a> {
    pub fn new(out: &'a mut Vec<u8>) -> Self {
        let head = out.len();
        out.push(0x80);
        MapWriter { out, head }
    }

    pub fn bytes(&mut self, key: &str, bytes: impl AsRef<[u8]>) -> &mut Self {
        self.key(key);
        self.raw(bytes.as_ref());
        self
    }

    pub fn number(&mut self, key: &str, number: impl Into<u64>) -> &mut Self {
        self.key(key);
        match number.into() {
            number @ 0..=0x7F => self.out.push(number as u8),
            number @ 0x80..=0xFF => self.sized(0xCC, number, 1),
            number @ 0x100..=0xFFFF => self.sized(0xCD, number, 2),
            number @ 0x1_0000..=0xFFFF_FFFF => self.sized(0xCE, number, 4),
            number => self.sized(0xCF, number, 8),
        }
        self
    }

    pub fn flag(&mut self, key: &str, flag: bool) -> &mut Self {
        self.key(key);
        self.out.push(if flag { 0xC3 } else { 0xC2 });
        self
    }

    fn key(&mut self, key: &str) {
        self.out[self.head] += 1;
        self.raw(key.as_bytes());
    }

    fn raw(&mut self, bytes: &[u8]) {
        match bytes.len() as u64 {
            length @ 0..=31 => self.out.push(0xA0 | length as u8),
            length @ 32..=0xFFFF => self.sized(0xDA, length, 2),
            length => self.sized(0xDB, length, 4),
        }
        self.out.extend_from_slice(bytes);
    }

    fn sized(&mut self, head: u8, number: u64, width: usize) {
        self.out.push(head);
        self.out.extend_from_slice(&number.to_be_bytes()[8 - width..]);
    }
}

/// Removes the first `length` bytes from `input`, and returns them.
pub(super) fn take<'a>(input: &mut &'a [u8], length: u64) -> Result<&'a [u8], WireError> {
    let length = usize::try_from(length).map_err(|_| WireError::TooLarge)?;
    input.split_off(..length).ok_or(WireError::Incomplete)
}

/// Reads a big-endian number of `width` bytes.
pub(super) fn number(input: &mut &[u8], width: u64) -> Result<u64, WireError> {
    Ok(take(input, width)?.iter().fold(0, |number, byte| (number << 8) | u64::from(*byte)))
}

/// Reads a length of `width` bytes, and returns the bytes of that length that follow it.
pub(super) fn prefixed<'a>(input: &mut &'a [u8], width: u64) -> Result<&'a [u8], WireError> {
    let length = number(input, width)?;
    take(input, length)
}

fn value<'a>(input: &mut &'a [u8]) -> Result<Value<'a>, WireError> {
    let head = number(input, 1)?;
    Ok(match head {
        0x00..=0x7F => Value::Number(head),
        0x80..=0x8F => Value::Other(2 * (head & 0x0F)),
        0x90..=0x9F => Value::Other(head & 0x0F),
        0xA0..=0xBF => Value::Raw(take(input, head & 0x1F)?),
        0xC0 => Value::Nil,
        0xC2 | 0xC3 => Value::Bool(head == 0xC3),
        0xC4..=0xC6 => Value::Raw(prefixed(input, 1 << (head - 0xC4))?),
        0xCA | 0xCB => take(input, 4 << (head - 0xCA)).map(|_| Value::Other(0))?,
        0xCC..=0xCF => Value::Number(number(input, 1 << (head - 0xCC))?),
        // Go writes an `int` in a signed format even if it is positive.
        0xD0..=0xD3 => {
            let width = 1 << (head - 0xD0);
            let number = number(input, width)?;
            if number >> (8 * width - 1) == 0 { Value::Number(number) } else { Value::Other(0) }
        }
        0xD9..=0xDB => Value::Raw(prefixed(input, 1 << (head - 0xD9))?),
        0xDC | 0xDD => Value::Other(number(input, 2 << (head - 0xDC))?),
        0xDE | 0xDF => Value::Other(2 * number(input, 2 << (head - 0xDE))?),
        0xE0..=0xFF => Value::Other(0),
        _ => return Err(WireError::Malformed),
    })
}

fn skip_nested(outer: Value<'_>, input: &mut &[u8], budget: &mut u64) -> Result<(), WireError> {
    let Value::Other(count) = outer else { return Ok(()) };
    *budget = budget.checked_sub(count).ok_or(WireError::TooLarge)?;

    for _ in 0..count {
        let nested = value(input)?;
        skip_nested(nested, input, budget)?;
    }
    Ok(())
}

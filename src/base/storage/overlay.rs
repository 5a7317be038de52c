//! A copy-on-write view of a database file: the file is only read, and what redb writes stays in memory. So a damaged
//! or read-only file of any size can be opened, repaired and loaded.

use std::{collections::BTreeMap, fmt, io};

use parking_lot::Mutex;
use redb::{BackendError, StorageBackend};

const PAGE_BYTES: usize = 4096;
const PAGE: u64 = PAGE_BYTES as u64;

/// A callback that fills a buffer with the file's content at an offset.
type ReadAt = Box<dyn Fn(u64, &mut [u8]) -> io::Result<()> + Send + Sync>;

pub struct Overlay {
    read_at: ReadAt,
    state: Mutex<State>,
}

struct State {
    len: u64,
    /// How many bytes at the start of the real file are still read from it. The number shrinks when redb truncates this
    /// in-memory view of the file. Beyond it, bytes that were not written read as zeros.
    file_len: u64,
    /// The pages that were written, by their offset.
    written: BTreeMap<u64, Box<[u8; PAGE_BYTES]>>,
}

impl Overlay {
    pub fn new(len: u64, read_at: impl Fn(u64, &mut [u8]) -> io::Result<()> + Send + Sync + 'static) -> Self {
        Overlay {
            read_at: Box::new(read_at),
            state: Mutex::new(State { len, file_len: len, written: BTreeMap::new() }),
        }
    }

    #[must_use]
    pub fn of_bytes(bytes: Vec<u8>) -> Self {
        Overlay::new(bytes.len() as u64, move |offset, out| {
            let part = usize::try_from(offset).ok().and_then(|start| bytes.get(start..)?.get(..out.len()));
            out.copy_from_slice(part.ok_or(io::ErrorKind::UnexpectedEof)?);
            Ok(())
        })
    }

    fn page(&self, state: &State, start: u64) -> io::Result<[u8; PAGE_BYTES]> {
        if let Some(page) = state.written.get(&start) {
            return Ok(**page);
        }

        let mut page = [0; PAGE_BYTES];
        let stored = within_page(state.file_len.saturating_sub(start));
        if stored > 0 {
            (self.read_at)(start, &mut page[..stored])?;
        }
        Ok(page)
    }
}

fn within_page(bytes: u64) -> usize {
    usize::try_from(bytes).map_or(PAGE_BYTES, |bytes| bytes.min(PAGE_BYTES))
}

/// Splits the `length` bytes at `offset` into pages. For each page, yields its start offset, the affected range within
/// the page, and the matching range in the caller's buffer.
fn pieces(offset: u64, length: usize) -> impl Iterator<Item = (u64, std::ops::Range<usize>, std::ops::Range<usize>)> {
    let mut done = 0;
    std::iter::from_fn(move || {
        let at = offset + done as u64;
        let inside = within_page(at % PAGE);
        let count = (PAGE_BYTES - inside).min(length - done);
        if count == 0 {
            return None;
        }

        done += count;
        Some((at - at % PAGE, inside..inside + count, done - count..done))
    })
}

impl fmt::Debug for Overlay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Overlay")
    }
}

impl StorageBackend for Overlay {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.state.lock().len)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let state = self.state.lock();
        if offset.saturating_add(out.len() as u64) > state.len {
            return Err(BackendError::Io(io::ErrorKind::UnexpectedEof.into()));
        }

        for (start, in_page, in_out) in pieces(offset, out.len()) {
            out[in_out].copy_from_slice(&self.page(&state, start)?[in_page]);
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut state = self.state.lock();
        state.len = len;
        state.file_len = state.file_len.min(len);

        state.written.retain(|start, _| *start < len);
        if let Some(last) = state.written.get_mut(&(len - len % PAGE)) {
            last[within_page(len % PAGE)..].fill(0);
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut state = self.state.lock();
        if offset.saturating_add(data.len() as u64) > state.len {
            return Err(BackendError::Io(io::ErrorKind::UnexpectedEof.into()));
        }

        for (start, in_page, in_data) in pieces(offset, data.len()) {
            let mut page = self.page(&state, start)?;
            page[in_page].copy_from_slice(&data[in_data]);
            state.written.insert(start, Box::new(page));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_overlay_reads_like_a_file_with_the_same_writes(
            steps in prop::collection::vec((0..20_000usize, 0..9_000usize, any::<u8>(), any::<bool>()), 1..12),
        ) {
            let mut plain: Vec<u8> = (0..10_000u32).map(|at| at.to_le_bytes()[0] | 1).collect();
            let overlay = Overlay::of_bytes(plain.clone());
            for (offset, length, byte, resizes) in steps {
                if resizes {
                    plain.resize(offset, 0);
                    overlay.set_len(offset as u64).unwrap();
                } else {
                    let written = plain.get_mut(offset..offset + length).map(|part| part.fill(byte));
                    prop_assert_eq!(overlay.write(offset as u64, &vec![byte; length]).is_ok(), written.is_some());
                }

                let mut read = vec![0; plain.len()];
                overlay.read(0, &mut read).unwrap();
                prop_assert_eq!(&read, &plain);
            }
        }
    }
}

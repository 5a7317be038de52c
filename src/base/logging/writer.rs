//! Writes log lines to standard error from a thread of its own, because its reader may stall (a full disk of the log
//! driver, Ctrl-S in a terminal) and must not block the program. Lines that do not fit into the queue are dropped and
//! counted.

use std::{
    io::{self, Write},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{Receiver, SyncSender, TryRecvError, sync_channel},
    },
    thread,
    time::Duration,
};

use tracing_subscriber::fmt::MakeWriter;

/// The maximum number of log lines that wait to be written.
const QUEUE_LINES_MAX: usize = 8192;

/// A handle to the writer thread. All clones share its queue.
#[derive(Clone, Debug)]
pub struct LogWriter {
    queue: SyncSender<Item>,
    dropped: Arc<AtomicU64>,
}

#[derive(Debug)]
enum Item {
    Line(Vec<u8>),
    /// A flush request. The writer thread signals the channel once all earlier lines are written.
    Flush(SyncSender<()>),
}

impl LogWriter {
    /// Starts a thread that writes to `sink`.
    ///
    /// # Errors
    /// Fails if the thread cannot be started.
    pub fn to(sink: impl Write + Send + 'static) -> io::Result<Self> {
        let (queue, items) = sync_channel(QUEUE_LINES_MAX);
        let writer = LogWriter { queue, dropped: Arc::default() };

        let dropped = Arc::clone(&writer.dropped);
        thread::Builder::new().name("log".to_owned()).spawn(move || write(sink, &items, &dropped))?;
        Ok(writer)
    }

    /// Returns the number of lines that were dropped so far because the queue was full.
    #[must_use]
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Blocks until all lines logged so far are written, but for at most `limit`.
    pub fn flush(&self, limit: Duration) {
        let (done, is_done) = sync_channel(1);
        // A full queue means that the reader has stalled, so waiting would not help.
        if self.queue.try_send(Item::Flush(done)).is_ok() {
            let _ = is_done.recv_timeout(limit);
        }
    }
}

fn write(mut sink: impl Write, items: &Receiver<Item>, dropped: &AtomicU64) {
    let mut reported = 0;
    loop {
        let item = match items.try_recv() {
            Ok(item) => item,
            Err(TryRecvError::Disconnected) => return,
            Err(TryRecvError::Empty) => {
                let total = dropped.load(Ordering::Relaxed);
                if total > reported {
                    let lines = total - reported;
                    tracing::warn!(lines, "Dropped log lines because standard error was not read fast enough");
                    reported = total;
                }

                let Ok(item) = items.recv() else { return };
                item
            }
        };

        match item {
            // A failure to write the log cannot be logged.
            Item::Line(line) => drop(sink.write_all(&line)),
            Item::Flush(done) => drop(done.try_send(())),
        }
    }
}

impl Write for &LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.queue.try_send(Item::Line(line.to_vec())).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for LogWriter {
    type Writer = &'a LogWriter;

    fn make_writer(&'a self) -> Self::Writer {
        self
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};

    use super::*;

    /// A sink that passes each line on, and then stalls until `may_read` allows the next.
    struct Reader {
        may_read: Receiver<()>,
        read: Sender<Vec<u8>>,
    }

    impl Write for Reader {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            let _ = self.read.send(line.to_vec());
            let _ = self.may_read.recv();
            Ok(line.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn logging_does_not_block_while_the_reader_stalls() {
        let (allow, may_read) = channel();
        let (read, lines) = channel();
        let writer = LogWriter::to(Reader { may_read, read }).unwrap();
        (&writer).write_all(b"first\n").unwrap();
        assert_eq!(lines.recv().unwrap(), b"first\n");

        let total = QUEUE_LINES_MAX + 100;
        for number in 0..total {
            (&writer).write_all(format!("{number}\n").as_bytes()).unwrap();
        }
        writer.flush(Duration::from_millis(10));
        assert_eq!(writer.dropped(), 100);

        drop(allow);
        for number in 0..QUEUE_LINES_MAX {
            assert_eq!(lines.recv().unwrap(), format!("{number}\n").as_bytes());
        }
    }

    #[test]
    fn a_flush_waits_until_all_lines_are_written() {
        let (allow, may_read) = channel();
        let (read, lines) = channel();
        drop(allow);
        let writer = LogWriter::to(Reader { may_read, read }).unwrap();

        (&writer).write_all(b"last words\n").unwrap();
        writer.flush(Duration::from_secs(60));
        assert_eq!(lines.try_recv().unwrap(), b"last words\n");
    }
}

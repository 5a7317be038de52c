//! Passes the results of writes from the writer's thread to the tasks that await them.
//!
//! Waking a task from another thread wakes two workers of the runtime: one for the task, and one that searches for more
//! work and finds none. That was a fifth of the CPU time of a silence. Data on a socket wakes only one worker, so the
//! thread writes to a socket, and a task inside the runtime wakes the waiting ones.

use std::{
    io::{self, Write as _},
    os::unix::net::UnixStream,
    sync::Arc,
};

use parking_lot::Mutex;

use super::{WriteError, queue::Waiter};
use crate::base::tasks::vital;

type Answer = (Vec<Waiter>, Result<(), WriteError>);

/// The handle through which the writer's thread passes the results of writes to the waiting tasks.
pub(super) struct Replies {
    sender: UnixStream,
    answers: Arc<Mutex<Vec<Answer>>>,
}

impl Replies {
    /// Starts the task that wakes the waiting callers, in the current runtime. It ends when the returned handle is
    /// dropped.
    ///
    /// # Errors
    /// Fails if the process has no file descriptor left.
    pub fn start() -> io::Result<Self> {
        let (sender, receiver) = UnixStream::pair()?;
        sender.set_nonblocking(true)?;
        receiver.set_nonblocking(true)?;
        let receiver = tokio::net::UnixStream::from_std(receiver)?;

        let answers = Arc::new(Mutex::default());
        tokio::spawn(vital("store replies", run(receiver, Arc::clone(&answers))));
        Ok(Replies { sender, answers })
    }

    pub fn send(&self, waiters: Vec<Waiter>, result: Result<(), WriteError>) {
        self.answers.lock().push((waiters, result));
        // A full socket buffer means that a wake-up is already pending.
        let _ = (&self.sender).write(&[0]);
    }
}

async fn run(receiver: tokio::net::UnixStream, answers: Arc<Mutex<Vec<Answer>>>) {
    let mut bytes = [0; 64];
    while receiver.readable().await.is_ok() {
        // Read first: an answer that is pushed after the list was taken leaves a new byte to read.
        let read = receiver.try_read(&mut bytes);
        for (waiters, result) in std::mem::take(&mut *answers.lock()) {
            reply(waiters, &result);
        }
        if matches!(read, Ok(0)) {
            return;
        }
    }
}

pub(super) fn reply(waiters: Vec<Waiter>, result: &Result<(), WriteError>) {
    for waiter in waiters {
        // An error means that the caller no longer waits.
        let _ = waiter.send(result.clone());
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn every_waiter_gets_its_result_even_when_the_socket_is_full() {
        let replies = Replies::start().unwrap();
        // More bytes than the socket buffer holds.
        let (waiters, results): (Vec<_>, Vec<_>) = (0..20_000).map(|_| oneshot::channel()).unzip();
        std::thread::spawn(move || {
            for (number, waiter) in waiters.into_iter().enumerate() {
                let result = if number % 2 == 0 { Ok(()) } else { Err(WriteError::QueueFull) };
                replies.send(vec![waiter], result);
            }
        });

        for (number, results) in results.into_iter().enumerate() {
            assert_eq!(results.await.unwrap().is_ok(), number % 2 == 0);
        }
    }
}

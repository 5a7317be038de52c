//! Each run is a process of its own, so that nothing but its seed decides its course.

use std::{
    io::Read,
    process::{Command, Stdio},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
    time::Duration,
};

/// Prefix of the line with a child's result.
pub const RESULT: &str = "RESULT ";
/// A run that takes longer hangs.
const REAL_TIME_MAX: Duration = Duration::from_secs(240);

/// Runs an ignored test of this program. Returns its result, if it got that far, and all that it printed.
pub fn run(test: &str, variables: &[(&str, String)]) -> (Option<String>, String) {
    run_within(REAL_TIME_MAX, test, variables)
}

/// The same for a test that may take up to `limit`.
pub fn run_within(limit: Duration, test: &str, variables: &[(&str, String)]) -> (Option<String>, String) {
    let (mut pipe, writer) = std::io::pipe().expect("a pipe");
    let program =
        std::env::var_os("CARILLON_BUILD").map_or_else(|| std::env::current_exe().expect("it runs"), Into::into);
    let mut child = Command::new(program)
        .args(["--exact", test, "--ignored", "--nocapture", "--test-threads=1"])
        .envs(variables.iter().cloned())
        .stdin(Stdio::null())
        .stdout(writer.try_clone().expect("a pipe"))
        .stderr(writer)
        .spawn()
        .expect("a process");
    let (sender, printed) = mpsc::channel();
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        // A read error only shortens the output.
        let _ = pipe.read_to_end(&mut bytes);
        sender.send(String::from_utf8_lossy(&bytes).into_owned())
    });
    let output = printed.recv_timeout(limit).unwrap_or_else(|_| {
        child.kill().expect("our child");
        printed.recv().unwrap_or_default() + "\nit hangs"
    });
    child.wait().expect("our child");
    let output = crate::record::save(test, variables, output);
    (output.lines().find_map(|line| Some(line.split_once(RESULT)?.1.to_owned())), output)
}

/// In the child: starts the log if it is asked for. The returned function counts the panics so far, those of tasks too.
pub fn prepare() -> impl Fn() -> u64 {
    static PANICS: AtomicU64 = AtomicU64::new(0);
    if let Ok(filter) = std::env::var("CARILLON_LOG") {
        // Creating a hash map changes the thread's later hash seeds, and so the run. The logger uses another thread.
        let start = move || {
            use tracing_subscriber::{filter::Targets, prelude::*};

            let filter: Targets = filter.parse().expect("CARILLON_LOG is a level, or a list of `module=level`");
            tracing_subscriber::registry().with(filter).with(tracing_subscriber::fmt::layer().without_time()).init();
        };
        std::thread::spawn(start).join().expect("a log");
    }
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICS.fetch_add(1, Ordering::Relaxed);
        usual(panic);
    }));
    || PANICS.load(Ordering::Relaxed)
}

/// The results are in the order of the jobs.
pub fn on_all_processors<J: Send, R: Send>(jobs: Vec<J>, work: impl Fn(J) -> R + Sync) -> Vec<R> {
    let (jobs, done) = (Mutex::new(jobs.into_iter().enumerate()), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                loop {
                    let Some((index, job)) = jobs.lock().expect("no panic").next() else { return };
                    let result = work(job);
                    done.lock().expect("no panic").push((index, result));
                }
            });
        }
    });
    let mut done = done.into_inner().expect("no panic");
    done.sort_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, result)| result).collect()
}

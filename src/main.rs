//! The `carillon` binary: reads the command line, starts logging and the runtime, and runs `app`.

#![forbid(unsafe_code)]

use std::{
    ffi::OsString,
    fmt::Display,
    io::{self, Write as _},
    path::Path,
    process::ExitCode,
    sync::atomic::Ordering,
    time::Duration,
};

use carillon::{
    app::{self, demo},
    base::{
        allocator, blocking,
        clock::{self, Clock},
        logging,
    },
    config::server_flags::{self, Command, Options},
};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// How long to wait at exit for blocking system calls. With a dead name server, a DNS lookup takes half a minute.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    allocator::configure();

    let Ok(arguments) = std::env::args_os().skip(1).map(OsString::into_string).collect::<Result<Vec<_>, _>>() else {
        return fail("an argument is not valid UTF-8, try --help");
    };

    match arguments.as_slice() {
        [first] if first == "demo" => demonstrate(),
        [first, process, flags @ ..] if first == demo::NODE => match process.parse() {
            Ok(process) => demonstrate_node(process, flags),
            Err(_) => run(arguments),
        },
        _ => run(arguments),
    }
}

/// Returns the file name under which the program was started. Packages also install it as `alertmanager`.
fn name_called() -> String {
    let path = std::env::args_os().next().unwrap_or_default();
    Path::new(&path).file_name().map_or_else(|| "carillon".to_owned(), |name| name.to_string_lossy().into_owned())
}

fn run(arguments: Vec<String>) -> ExitCode {
    let options = match server_flags::parse_as(&name_called(), arguments, &app::version_text()) {
        Ok(Command::Print(text)) => return print(&text),
        Ok(Command::Run(options)) => *options,
        Err(error) => {
            let hint = error.hint().map(|hint| format!("\nHint: {hint}")).unwrap_or_default();
            return fail(format_args!("{error}, try --help{hint}"));
        }
    };

    if let Err(error) = logging::start(options.log_level, options.log_format, Clock::system()) {
        return fail(format_args!("the log cannot be started: {error}"));
    }

    let code = serve(options);
    logging::finish();
    code
}

fn print(text: &str) -> ExitCode {
    match io::stdout().write_all(text.as_bytes()) {
        // A broken pipe is no error, since `--help | grep -q FLAG` stops reading at the flag.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => fail(format_args!("cannot write: {error}")),
        _ => ExitCode::SUCCESS,
    }
}

/// Reports an error that ends the program. `eprintln!` would panic if nobody reads it any more.
fn fail(error: impl Display) -> ExitCode {
    let _ = writeln!(io::stderr(), "alertmanager: error: {error}");
    ExitCode::FAILURE
}

fn serve(options: Options) -> ExitCode {
    let runtime = match runtime() {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(err = %error, "cannot start the runtime");
            return ExitCode::FAILURE;
        }
    };

    let outcome = app::run(&runtime, options, app::Machine::system());
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);

    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(err = %error, "server failed");
            ExitCode::FAILURE
        }
    }
}

fn runtime() -> io::Result<tokio::runtime::Runtime> {
    let before_idle = || {
        blocking::note_idle();
        allocator::purge_if_asked();
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .thread_keep_alive(allocator::IDLE_THREAD_LIFE)
        .on_thread_park(before_idle)
        .build()?;
    clock::timers_begin();
    Ok(runtime)
}

/// Runs `carillon demo`.
fn demonstrate() -> ExitCode {
    let outcome = runtime().map_err(|error| error.to_string());
    match outcome.and_then(|runtime| demo::run(&runtime).map_err(|error| error.to_string())) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(error),
    }
}

/// Runs one node of `carillon demo` with `flags`. `process` is the process id of the demo.
fn demonstrate_node(process: u32, flags: &[String]) -> ExitCode {
    let is_orphan = match demo::end_with_parent() {
        Ok(is_orphan) => is_orphan,
        Err(error) => return fail(error),
    };

    let code = run(flags.to_vec());
    if is_orphan.load(Ordering::Relaxed) {
        // Every node removes the demo's directory, since any of them may be the last to stop.
        demo::remove(process);
    }
    code
}

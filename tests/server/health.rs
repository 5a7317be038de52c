//! A node that cannot notify does not look healthy. The fault is planted in the log line of a flush, in a server that
//! this test program runs as its child.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    os::unix::net::UnixDatagram,
    process::{Child, Command},
    thread::sleep,
    time::{Duration, Instant},
};

use carillon::{
    app::{self, Machine},
    config::server_flags::Options,
};

const STALL_LIMIT: Duration = Duration::from_secs(3);

struct FaultyLog;

impl std::io::Write for FaultyLog {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let line = String::from_utf8_lossy(bytes);
        if line.contains("flushing") {
            assert!(!line.contains("Panics"), "planted");
            let pause = if line.contains("Hangs") { Duration::MAX } else { STALL_LIMIT / 6 };
            tokio::task::block_in_place(|| sleep(pause));
        }
        std::io::stderr().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
#[ignore = "the server of the other tests"]
fn faulty_server() {
    let Ok(flags) = std::env::var("CARILLON_FAULTY_SERVER") else { return };
    tracing_subscriber::fmt().with_max_level(tracing::Level::DEBUG).with_writer(|| FaultyLog).init();

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let machine = Machine { stall_limit: STALL_LIMIT, ..Machine::system() };
    panic!("{}", app::run(&runtime, Options::of_line(&flags).unwrap(), machine).unwrap_err());
}

struct Faulty {
    child: Child,
    folder: tempfile::TempDir,
    manager: UnixDatagram,
}

fn until<T>(mut found: impl FnMut() -> Option<T>) -> T {
    for _ in 0..1200 {
        if let Some(value) = found() {
            return value;
        }
        sleep(Duration::from_millis(50));
    }
    panic!("not within a minute")
}

impl Faulty {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = |name| folder.path().join(name);
        fs::write(
            path("alertmanager.yml"),
            "route: {receiver: a, group_by: [alertname], group_wait: 0s}\nreceivers: [{name: a}]",
        )
        .unwrap();

        let manager = UnixDatagram::bind(path("manager")).unwrap();
        manager.set_nonblocking(true).unwrap();

        let child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "health::faulty_server", "--ignored", "--nocapture"])
            .envs([
                ("CARILLON_FAULTY_SERVER", "--web.listen-address=127.0.0.1:0 --cluster.listen-address="),
                ("WATCHDOG_USEC", "100000"),
            ])
            .env("NOTIFY_SOCKET", path("manager"))
            .current_dir(&folder)
            .stdout(std::process::Stdio::null())
            .stderr(fs::File::create(path("log")).unwrap())
            .spawn()
            .unwrap();
        Faulty { child, folder, manager }
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap()
    }

    fn request(&self, line: &str, body: &str) -> String {
        let address = until(|| Some(self.log().split_once("Listening on address=")?.1.split_once('\n')?.0.to_owned()));
        let mut stream = TcpStream::connect(address).unwrap();
        write!(
            stream,
            "{line} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
        .unwrap();

        let mut answer = String::new();
        let _ = stream.read_to_string(&mut answer);
        answer
    }

    fn post(&self, name: &str) {
        self.request("POST /api/v2/alerts", &format!(r#"[{{"labels":{{"alertname":"{name}"}}}}]"#));
    }

    fn is_healthy(&self) -> bool {
        self.request("GET /-/healthy", "").contains(" 200 ")
    }

    fn feeds_watchdog(&self) -> bool {
        while self.manager.recv(&mut [0; 256]).is_ok() {}
        sleep(Duration::from_secs(1));
        self.manager.recv(&mut [0; 256]).is_ok()
    }
}

impl Drop for Faulty {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn a_panic_in_a_flush_ends_the_process() {
    let mut server = Faulty::start();
    server.post("Panics");
    assert!(!until(|| server.child.try_wait().unwrap()).success());
    assert!(server.log().contains("the task \"flushes\" has panicked"), "{}", server.log());
}

#[test]
#[ignore = "long tier"]
fn a_backlog_of_flushes_is_healthy_and_one_that_hangs_is_not() {
    let server = Faulty::start();
    for number in 0..10 {
        server.post(&format!("Slow{number}"));
    }

    let began = Instant::now();
    while began.elapsed() < STALL_LIMIT * 3 / 2 {
        assert!(server.is_healthy() && server.feeds_watchdog());
    }

    server.post("Hangs");
    until(|| (!server.is_healthy()).then_some(()));
    assert!(!server.feeds_watchdog() && server.log().contains("flushes have stopped"));
}

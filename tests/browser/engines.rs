//! The three browser engines, and how each is started. Chromium's driver serves many browsers, and the others only one.

use std::{
    io::{BufRead as _, BufReader},
    net::TcpStream,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use serde_json::{Value, json};

use crate::{
    driver::Device,
    support::{cluster::free_ports, wait_for},
};

const LIMIT: Duration = Duration::from_secs(60);

/// Chromium's own web-based controls and a new frame for each navigation cost CPU and do not affect the pages.
const DISABLED_FEATURES: &str = "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIReloadButton,\
    InitialWebUI,SpareRendererForSitePerProcess,RenderDocument";
/// Scripts run too briefly to gain from the optimizing compiler.
const NO_OPTIMIZER: &str = "--js-flags=--max-optimized-bytecode-size=0";

/// Makes three tests of each function, which takes a `Driver`. Those of Firefox run with `--ignored`.
macro_rules! in_each_engine {
    ($($test:ident),+ $(,)?) => {$(
        mod $test {
            use crate::{driver::Driver, engines::Engine};

            #[test]
            fn chromium() {
                Driver::of(Engine::Chromium).into_iter().for_each(super::$test);
            }

            #[test]
            fn webkit() {
                Driver::of(Engine::WebKit).into_iter().for_each(super::$test);
            }

            #[test]
            #[ignore = "weekly, by .ci/firefox"]
            fn firefox() {
                Driver::of(Engine::Firefox).into_iter().for_each(super::$test);
            }
        }
    )+};
}
pub(crate) use in_each_engine;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Engine {
    Chromium,
    /// Safari's engine, as WebKitGTK builds it.
    WebKit,
    Firefox,
}

/// A running WebDriver server. Dropping it ends it with its browsers.
pub struct Service {
    pub address: String,
    _processes: Vec<Process>,
}

/// A process group with a folder of its own.
struct Process {
    leader: Child,
    cleaner: Child,
}

impl Process {
    /// A static is never dropped, so a shell ends the group and removes its folder. It waits for the end of its input,
    /// which comes however this program ends. A process group of its own protects it from Ctrl-C.
    fn start(command: &mut Command) -> Process {
        let folder = tempfile::Builder::new().prefix("browsers-").tempdir().unwrap().keep();
        command.envs(["TMPDIR", "HOME"].map(|name| (name, &folder))).env("TZ", "UTC");
        let leader = command.process_group(0).stdin(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();

        // A dying browser may still create a file.
        let script = r#"read -r _; kill -9 "-$1"; rm -rf "$2" 2>/dev/null || { sleep 1; rm -rf "$2"; }"#;
        let cleaner = Command::new("sh")
            .args(["-c", script, "cleaner", &leader.id().to_string()])
            .arg(folder)
            .process_group(0)
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        Process { leader, cleaner }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Waiting closes the cleaner's input.
        let _ = self.cleaner.wait();
        let _ = self.leader.wait();
    }
}

fn find(program: &str) -> Option<PathBuf> {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&folders).map(|folder| folder.join(program)).find(|path| path.exists())
}

impl Engine {
    /// The driver, and the other program that it needs.
    fn programs(self) -> [&'static str; 2] {
        match self {
            Engine::Chromium => ["chromedriver", "chromium"],
            Engine::WebKit => ["WebKitWebDriver", "Xvfb"],
            Engine::Firefox => ["geckodriver", "firefox-esr"],
        }
    }

    pub fn missing_program(self) -> Option<&'static str> {
        self.programs().into_iter().find(|program| find(program).is_none())
    }

    pub fn start_service(self) -> Service {
        let screen = (self == Engine::WebKit).then(start_screen);
        let (driver, address) = wait_for("the driver finds a free port", LIMIT, || {
            let port = free_ports(1)[0];
            let mut command = Command::new(self.programs()[0]);
            command.arg(format!("--port={port}")).stdout(Stdio::null());
            if let Some((_, display)) = &screen {
                command.env("DISPLAY", display).env("WEBKIT_DISABLE_COMPOSITING_MODE", "1");
            }

            let (mut driver, address) = (Process::start(&mut command), format!("127.0.0.1:{port}"));
            let is_listening = wait_for("the driver listens or ends", LIMIT, || match driver.leader.try_wait() {
                Ok(None) => TcpStream::connect(&address).ok().map(|_| true),
                _ => Some(false),
            });
            is_listening.then_some((driver, address))
        });
        Service { address, _processes: [driver].into_iter().chain(screen.map(|(process, _)| process)).collect() }
    }

    /// What a new session asks for. Only Chromium emulates a phone, or runs without script.
    pub fn capabilities(self, device: Device) -> Value {
        let program = find(self.programs()[1]).unwrap();
        let mut wanted = match self {
            Engine::Chromium => {
                json!({"goog:chromeOptions": chromium_options(&program, device), "goog:loggingPrefs": {"browser": "ALL"}})
            }
            Engine::WebKit => {
                let browser = glob::glob("/usr/lib/*/webkit2gtk-*/MiniBrowser").unwrap().next().unwrap().unwrap();
                json!({"webkitgtk:browserOptions": {"binary": browser, "args": ["--automation"]}})
            }
            Engine::Firefox => json!({"moz:firefoxOptions": firefox_options(&program)}),
        };
        wanted["unhandledPromptBehavior"] = json!("ignore");
        json!({"capabilities": {"alwaysMatch": wanted}})
    }
}

/// Starts a screen for one browser, and returns it with its name. Without a window manager, the focus is under the
/// pointer, in the screen's middle. So the screen is small enough for a narrow window to reach there.
fn start_screen() -> (Process, String) {
    let arguments = ["-displayfd", "1", "-screen", "0", "640x480x24", "-nolisten", "tcp"];
    let mut screen = Process::start(Command::new("Xvfb").args(arguments).stdout(Stdio::piped()));

    let mut number = String::new();
    BufReader::new(screen.leader.stdout.as_mut().unwrap()).read_line(&mut number).unwrap();
    (screen, format!(":{}", number.trim()))
}

fn chromium_options(program: &Path, device: Device) -> Value {
    let height = device.height();
    let mut options = json!({
        "binary": program,
        "args": ["--headless=new", "--no-sandbox", "--disable-gpu", "--hide-scrollbars", "--disable-dev-shm-usage",
                 "--lang=en", DISABLED_FEATURES, NO_OPTIMIZER, format!("--window-size={},{height}", device.width)],
        "prefs": {},
    });
    if device.is_phone() {
        // Desktop windows have a minimum width.
        options["mobileEmulation"] =
            json!({"deviceMetrics": {"width": device.width, "height": height, "pixelRatio": 1.0, "touch": true}});
    }
    if !device.script {
        options["prefs"]["profile.managed_default_content_settings.javascript"] = json!(2);
    }
    options
}

/// The driver turns off updates and telemetry. Whatever else Firefox would fetch needs a name, and it resolves none.
fn firefox_options(program: &Path) -> Value {
    json!({"binary": program, "args": ["--headless"], "prefs": {
        "network.dns.disabled": true, "network.trr.mode": 5, "network.proxy.type": 0,
        "network.connectivity-service.enabled": false, "network.captive-portal-service.enabled": false,
        "fission.autostart": false, "dom.ipc.processPrelaunch.enabled": false,
    }})
}

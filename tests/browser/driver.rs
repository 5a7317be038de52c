//! A minimal WebDriver client. Starting Chromium costs more than most tests, so a test that has passed cleans it and
//! leaves it to the next. What goes through `devtools` works only there.

use std::{
    cell::RefCell,
    collections::BTreeSet,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::{
    engines::{Engine, Service},
    support::{pass, wait_for},
};

const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";
const LIMIT: Duration = Duration::from_secs(20);
/// The accessibility checker is slow on a busy machine.
const CALL_LIMIT: Duration = Duration::from_secs(240);
/// Polling without a pause takes CPU from the page that is waited for.
const POLL_PAUSE: Duration = Duration::from_millis(40);
/// For a browser to end.
const QUIT_LIMIT: Duration = Duration::from_secs(15);

/// The checker's tags for WCAG up to 2.2 AA, and its best practices.
const ALL_RULES: &[&str] = &["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
/// Those of the rules that depend on colours.
const COLOUR_RULES: &[&str] = &["color-contrast", "link-in-text-block"];

/// Opens the windows of one engine. All tests share it.
pub struct Driver {
    engine: Engine,
    /// The server of all browsers, if they can share one.
    service: Option<Arc<Service>>,
    idle: Mutex<Vec<(Device, Browser)>>,
}

#[derive(Clone)]
struct Browser {
    service: Arc<Service>,
    session: String,
    process: Option<u64>,
}

/// The device that is emulated.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Device {
    pub width: u32,
    pub script: bool,
}

impl Device {
    pub fn is_phone(self) -> bool {
        self.width < 720
    }

    pub fn height(self) -> u32 {
        if self.is_phone() { 760 } else { 900 }
    }
}

/// A new tab, in a browser that no other test uses meanwhile.
pub struct Window<'d> {
    driver: &'d Driver,
    browser: Browser,
    /// The origins whose pages may have stored something.
    visited: RefCell<BTreeSet<String>>,
    pub device: Device,
}

/// An element of the page.
#[derive(Clone)]
pub struct Element {
    id: String,
    /// The selector and the text by which it was found, to find it again after a live update has replaced it.
    found_by: Option<(String, String)>,
}

impl Element {
    /// For scripts.
    pub fn argument(&self) -> Value {
        json!({ELEMENT: self.id})
    }
}

fn call(service: &Service, method: &str, path: &str, body: &Value) -> Result<Value, Value> {
    let body = (method == "POST").then(|| body.to_string());
    let (status, body) = exchange(&service.address, method, path, &body.unwrap_or_default(), CALL_LIMIT).unwrap();
    let value: Value = serde_json::from_slice(&body).unwrap();
    if status == 200 { Ok(value["value"].clone()) } else { Err(value["value"].clone()) }
}

impl Driver {
    /// Chromium's driver.
    pub fn shared() -> Option<&'static Driver> {
        Driver::of(Engine::Chromium)
    }

    /// `None`, and a message, where the browser or its driver is not installed.
    pub fn of(engine: Engine) -> Option<&'static Driver> {
        static DRIVERS: [OnceLock<Driver>; 3] = [const { OnceLock::new() }; 3];

        if let Some(program) = engine.missing_program() {
            crate::support::skip(&format!("{program} is not installed: see .ci/setup"));
            return None;
        }
        Some(DRIVERS[engine as usize].get_or_init(|| {
            let service = (engine == Engine::Chromium).then(|| Arc::new(engine.start_service()));
            Driver { engine, service, idle: Mutex::default() }
        }))
    }

    pub fn open(&self, device: Device) -> Window<'_> {
        let browser = self.take_idle(device).unwrap_or_else(|| self.launch(device));
        let window = Window { driver: self, browser, visited: RefCell::default(), device };

        window.call("POST", "/timeouts", &json!({"script": 200_000, "pageLoad": 60_000}));
        // The window's size includes the browser's own bars, whose height differs between builds.
        window.set_viewport(device.width);
        if window.is_chromium() {
            window.set_colour_scheme("light");
        }
        window
    }

    fn take_idle(&self, device: Device) -> Option<Browser> {
        let mut idle = self.idle.lock();
        let index = idle.iter().position(|(emulated, _)| *emulated == device)?;
        Some(idle.remove(index).1)
    }

    fn launch(&self, device: Device) -> Browser {
        let service = self.service.clone().unwrap_or_else(|| Arc::new(self.engine.start_service()));
        let made = call(&service, "POST", "/session", &self.engine.capabilities(device)).unwrap();
        Browser {
            service,
            session: made["sessionId"].as_str().unwrap().to_owned(),
            process: made["capabilities"]["goog:processID"].as_u64(),
        }
    }
}

impl Browser {
    fn quit(&self) {
        let path = format!("/session/{}", self.session);
        if exchange(&self.service.address, "DELETE", &path, "", QUIT_LIMIT).is_ok() {
            return;
        }

        // Now and then a browser does not end when it is asked to.
        if let Some(process) = self.process {
            let _ = Command::new("kill").args(["-9", &process.to_string()]).status();
        }
    }
}

impl Drop for Window<'_> {
    fn drop(&mut self) {
        // The other browsers end with their service.
        if !self.is_chromium() {
            return;
        }

        // Only one test needs browsers without script.
        let is_worth_keeping = self.device.script && !std::thread::panicking();
        if is_worth_keeping && self.clean().is_ok() {
            self.driver.idle.lock().push((self.device, self.browser.clone()));
        } else {
            self.browser.quit();
        }
    }
}

impl Window<'_> {
    pub fn is_chromium(&self) -> bool {
        self.driver.engine == Engine::Chromium
    }

    /// Leaves one empty tab, and nothing that pages have stored or logged.
    pub fn clean(&self) -> Result<(), Value> {
        // Emulation, injected scripts, history and session storage end with their tab.
        let old_tabs = self.try_call("GET", "/window/handles", &Value::Null)?;
        let new_tab = self.try_call("POST", "/window/new", &json!({"type": "tab"}))?;
        for tab in old_tabs.as_array().unwrap() {
            self.try_call("POST", "/window", &json!({"handle": tab}))?;
            self.try_call("DELETE", "/window", &Value::Null)?;
        }
        self.try_call("POST", "/window", &json!({"handle": new_tab["handle"]}))?;

        for origin in self.visited.take() {
            self.try_devtools("Storage.clearDataForOrigin", &json!({"origin": origin, "storageTypes": "all"}))?;
        }
        self.try_devtools("Network.clearBrowserCookies", &json!({}))?;
        self.try_devtools("Network.clearBrowserCache", &json!({}))?;

        // Reading the log empties it.
        self.try_call("POST", "/se/log", &json!({"type": "browser"}))?;
        Ok(())
    }

    fn try_call(&self, method: &str, path: &str, body: &Value) -> Result<Value, Value> {
        call(&self.browser.service, method, &format!("/session/{}{path}", self.browser.session), body)
    }

    fn call(&self, method: &str, path: &str, body: &Value) -> Value {
        self.try_call(method, path, body).unwrap_or_else(|error| panic!("{method} {path} {body}: {error}"))
    }

    fn try_devtools(&self, command: &str, params: &Value) -> Result<Value, Value> {
        self.try_call("POST", "/goog/cdp/execute", &json!({"cmd": command, "params": params}))
    }

    fn devtools(&self, command: &str, params: &Value) {
        self.try_devtools(command, params).unwrap_or_else(|error| panic!("{command}: {}", error["message"]));
    }

    /// Sets the browser's time zone, which is UTC at first.
    pub fn set_zone(&self, zone: &str) {
        self.devtools("Emulation.setTimezoneOverride", &json!({"timezoneId": zone}));
    }

    /// Removes the cookies of the open page's host. All servers of the tests have the same.
    pub fn clear_cookies(&self) {
        if self.url().starts_with("http") {
            self.call("DELETE", "/cookie", &Value::Null);
        }
    }

    pub fn set_colour_scheme(&self, scheme: &str) {
        self.devtools(
            "Emulation.setEmulatedMedia",
            &json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]}),
        );
    }

    fn set_viewport(&self, width: u32) {
        self.set_size(width, self.device.height());
    }

    /// Sets the size of the page. The windows of WebKit and Firefox do not get as narrow as a small phone.
    pub fn set_size(&self, width: u32, height: u32) {
        if !self.is_chromium() {
            let bars = self.run("return outerHeight - innerHeight", &[]).as_i64().unwrap().clamp(0, 150);
            self.call("POST", "/window/rect", &json!({"width": width, "height": i64::from(height) + bars}));
            return;
        }

        let mobile = self.device.is_phone();
        let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": mobile});
        self.devtools("Emulation.setDeviceMetricsOverride", &metrics);
    }

    /// Resizes the open page, which is much cheaper than loading it in another window.
    pub fn set_width(&self, width: u32) {
        self.set_viewport(width);
        wait_for("the page is resized", LIMIT, || {
            (self.run("return document.documentElement.clientWidth", &[]) == width).then_some(())
        });
    }

    /// Runs in each page before its own script.
    pub fn run_first(&self, script: &str) {
        self.devtools("Page.addScriptToEvaluateOnNewDocument", &json!({"source": script}));
    }

    pub fn go(&self, url: &str) {
        let origin = url.split('/').take(3).collect::<Vec<_>>().join("/");
        self.visited.borrow_mut().insert(origin);

        self.navigate("/url", &json!({"url": url}));
    }

    pub fn back(&self) {
        self.navigate("/back", &json!({}));
    }

    pub fn forward(&self) {
        self.navigate("/forward", &json!({}));
    }

    /// Only Chromium's driver always waits for the next page and its script. An editor from the browser's cache is
    /// hidden until it has loaded again.
    fn navigate(&self, path: &str, body: &Value) {
        let mark = (!self.is_chromium()).then(|| self.run("return window.mark = String(Math.random())", &[]));
        self.call("POST", path, body);
        if let Some(mark) = mark {
            let is_loaded = "document.readyState === 'complete' && !document.querySelector('#ed[hidden]')";
            self.wait_until(&format!("window.mark !== {mark} && {is_loaded}"));
        }
    }

    pub fn reload(&self) {
        self.navigate("/refresh", &json!({}));
    }

    pub fn url(&self) -> String {
        self.call("GET", "/url", &Value::Null).as_str().unwrap().to_owned()
    }

    pub fn source(&self) -> String {
        self.call("GET", "/source", &Value::Null).as_str().unwrap().to_owned()
    }

    pub fn all(&self, css: &str) -> Vec<Element> {
        let found = self.call("POST", "/elements", &json!({"using": "css selector", "value": css}));
        elements(&found)
    }

    /// Waits for a visible element that matches `css`.
    pub fn see(&self, css: &str) -> Element {
        self.see_text(css, "")
    }

    /// Waits for a visible element that matches `css` and contains `text`.
    pub fn see_text(&self, css: &str, text: &str) -> Element {
        let end = Instant::now() + LIMIT;
        loop {
            if let Some(element) = self.find(css, text) {
                return element;
            }
            let texts = || self.all(css).iter().take(3).map(|element| self.text(element)).collect::<Vec<_>>();
            assert!(Instant::now() < end, "no {css} with {text:?} on {}, only {:?}", self.url(), texts());
            pass(POLL_PAUSE);
        }
    }

    /// The first visible element that contains `text`, once the page has loaded. One script is much cheaper than the
    /// driver's commands for text and visibility, each of which loads a large script into the page.
    pub fn find(&self, css: &str, text: &str) -> Option<Element> {
        if !self.device.script {
            let has_text = |element: &Element| text.is_empty() || self.text(element).contains(text);
            return self.all(css).into_iter().find(|element| has_text(element) && self.is_shown(element));
        }
        let script = r"const [css, text] = arguments, flat = s => s.replace(/\s+/g, ' ');
            if (document.readyState !== 'complete') return null;
            const hasArea = box => box.width > 0 && box.height > 0;
            const isShown = el => el.checkVisibility({opacityProperty: true, visibilityProperty: true})
                && hasArea(el.getBoundingClientRect());
            return [...document.querySelectorAll(css)]
                .find(el => isShown(el) && (!text || flat(el.innerText).includes(flat(text))))";
        // A navigation may interrupt the script.
        let found = self.try_run(script, &[json!(css), json!(text)]).ok()?;
        Some(Element { id: found[ELEMENT].as_str()?.to_owned(), found_by: Some((css.to_owned(), text.to_owned())) })
    }

    pub fn is_shown(&self, element: &Element) -> bool {
        self.try_call("GET", &format!("/element/{}/displayed", element.id), &Value::Null) == Ok(Value::Bool(true))
    }

    pub fn text(&self, element: &Element) -> String {
        let text = self.try_call("GET", &format!("/element/{}/text", element.id), &Value::Null);
        match (text, &element.found_by) {
            (Ok(Value::String(text)), _) => text,
            (_, Some((css, text))) => self.find(css, text).map(|again| self.text(&again)).unwrap_or_default(),
            _ => String::new(),
        }
    }

    pub fn value(&self, element: &Element) -> String {
        let value = self.call("GET", &format!("/element/{}/property/value", element.id), &Value::Null);
        value.as_str().unwrap_or_default().to_owned()
    }

    /// As a person clicks: scrolled to the middle, where nothing that sticks covers it. Without script the driver cannot
    /// click (it waits for an answer that never comes), so there the keyboard does it.
    pub fn click(&self, element: &Element) {
        if !self.device.script {
            let name = self.call("GET", &format!("/element/{}/name", element.id), &Value::Null);
            let key = if name == "input" { " " } else { "\u{e007}" };
            self.call("POST", &format!("/element/{}/value", element.id), &json!({"text": key}));
            return;
        }
        match (self.try_click(element), &element.found_by) {
            (Ok(_), _) => {}
            (Err(error), Some((css, text))) if error["error"] == "stale element reference" => {
                self.click_found(css, || self.see_text(css, text));
            }
            (Err(error), _) => panic!("click: {}", error["message"]),
        }
    }

    /// Moves the mouse onto an element. To reveal a button, point at something on its line: the click scrolls the button
    /// to the middle, which would take a taller element away from under the mouse.
    pub fn point_at(&self, css: &str) {
        let script = "arguments[0].scrollIntoView({block: 'center'}); const {x, y} = arguments[0].getBoundingClientRect(); return [x, y]";
        let corner = self.run(script, &[self.see(css).argument()]);
        let [x, y] = [0, 1].map(|axis| corner[axis].as_f64().unwrap() + 5.0);
        self.move_mouse([x, y]);
    }

    /// Moves the mouse to a place, and performs the `actions` of its button there.
    fn use_mouse(&self, [x, y]: [f64; 2], actions: &[&str]) {
        let motion = json!({"type": "pointerMove", "x": x as i64, "y": y as i64, "duration": 0});
        let presses = actions.iter().map(|action| json!({"type": action, "button": 0}));
        let actions: Vec<Value> = [motion].into_iter().chain(presses).collect();
        self.call("POST", "/actions", &json!({"actions": [{"type": "pointer", "id": "mouse", "actions": actions}]}));
    }

    pub fn move_mouse(&self, place: [f64; 2]) {
        self.wait_for_paint();
        self.use_mouse(place, &[]);
    }

    /// Clicks where the mouse is. The click is dated `delay_ms` after the page has loaded, however busy the machine is.
    pub fn click_after_load(&self, place: [f64; 2], delay_ms: f64) {
        let script = "const [{loadEventEnd}] = performance.getEntriesByType('navigation'), value = loadEventEnd + arguments[0];
            addEventListener('click', click => Object.defineProperty(click, 'timeStamp', {value}), {capture: true, once: true})";
        self.run(script, &[json!(delay_ms)]);
        self.use_mouse(place, &["pointerDown", "pointerUp"]);
    }

    /// Presses the mouse button on an element, and releases it after `meanwhile`.
    pub fn click_slowly(&self, css: &str, meanwhile: impl FnOnce()) {
        self.point_at(css);
        let script = "const {x, y} = arguments[0].getBoundingClientRect(); return [x + 5, y + 5]";
        let place = serde_json::from_value(self.run(script, &[self.see(css).argument()])).unwrap();

        self.use_mouse(place, &["pointerDown"]);
        meanwhile();
        self.use_mouse(place, &["pointerUp"]);
    }

    /// Shows the views and the choice of a receiver, which a phone keeps behind a button.
    pub fn open_options(&self) {
        if self.device.is_phone() {
            self.click_on(".options");
        }
    }

    fn try_click(&self, element: &Element) -> Result<Value, Value> {
        self.wait_for_paint();
        // The driver's pointer jumps, and sooner than a person's. A page takes that for the rest of a double click.
        let script = "arguments[0].scrollIntoView({block: 'center'});
            for (const clientX of [0, 99]) document.dispatchEvent(new PointerEvent('pointermove', {pointerType: 'mouse', clientX}))";
        self.try_run(script, &[element.argument()])?;
        self.try_call("POST", &format!("/element/{}/click", element.id), &json!({}))
    }

    /// A live update may replace the element between finding and clicking it.
    pub fn click_found(&self, what: &str, find: impl Fn() -> Element) {
        if !self.device.script {
            return self.click(&find());
        }
        wait_for(what, LIMIT, || match self.try_click(&find()) {
            Ok(_) => Some(()),
            Err(error) if error["error"] == "stale element reference" => None,
            Err(error) => panic!("click on {what}: {}", error["message"]),
        });
    }

    pub fn click_on(&self, css: &str) {
        self.click_found(css, || self.see(css));
    }

    pub fn type_into(&self, css: &str, text: &str) {
        let element = self.see(css);
        self.call("POST", &format!("/element/{}/value", element.id), &json!({"text": text}));
    }

    pub fn clear(&self, css: &str) {
        let element = self.see(css);
        // WebKit refuses a field that is under a sticky bar, and does not scroll to it.
        self.run("document.querySelector(arguments[0]).scrollIntoView({block: 'center'})", &[json!(css)]);
        self.call("POST", &format!("/element/{}/clear", element.id), &json!({}));
    }

    /// Chromium drops input that comes before the first paint, and until then the page's script may not have run.
    fn wait_for_paint(&self) {
        self.wait_until(if self.is_chromium() {
            "performance.getEntriesByType('paint').length > 0"
        } else {
            "document.readyState === 'complete'"
        });
    }

    /// Waits until an expression is true, also across a navigation.
    pub fn wait_until(&self, expression: &str) {
        let script = format!("return !!({expression})");
        wait_for(expression, LIMIT, || (self.try_run(&script, &[]) == Ok(Value::Bool(true))).then_some(()));
    }

    /// Sends keys to the focused element.
    pub fn press(&self, keys: &str) {
        self.wait_for_paint();
        let actions: Vec<Value> = keys
            .chars()
            .flat_map(|key| {
                [
                    json!({"type": "keyDown", "value": key.to_string()}),
                    json!({"type": "keyUp", "value": key.to_string()}),
                ]
            })
            .collect();
        self.call("POST", "/actions", &json!({"actions": [{"type": "key", "id": "keys", "actions": actions}]}));
    }

    pub fn run(&self, script: &str, arguments: &[Value]) -> Value {
        self.call("POST", "/execute/sync", &json!({"script": script, "args": arguments}))
    }

    /// Like [`Self::run`], for a page that a navigation may replace meanwhile.
    pub fn try_run(&self, script: &str, arguments: &[Value]) -> Result<Value, Value> {
        self.try_call("POST", "/execute/sync", &json!({"script": script, "args": arguments}))
    }

    /// Console errors and warnings since the last call. Only Chromium's driver tells them.
    pub fn console_errors(&self) -> Vec<String> {
        if !self.is_chromium() {
            return Vec::new();
        }

        let log = self.call("POST", "/se/log", &json!({"type": "browser"}));
        let lines =
            log.as_array().unwrap().iter().filter(|line| matches!(line["level"].as_str(), Some("SEVERE" | "WARNING")));
        lines.map(|line| line["message"].as_str().unwrap_or_default().to_owned()).collect()
    }

    /// An open dialog would mean that a label ran as a script.
    pub fn has_no_dialog(&self) -> bool {
        self.try_call("GET", "/alert/text", &Value::Null).is_err()
    }

    /// Writes what is seen into the folder of `CARILLON_SHOTS`, the whole page at once.
    pub fn screenshot(&self, name: &str) {
        let Some(folder) = std::env::var_os("CARILLON_SHOTS").map(PathBuf::from) else { return };
        if !self.is_chromium() {
            return;
        }

        std::fs::create_dir_all(&folder).unwrap();
        let shot = self.call(
            "POST",
            "/goog/cdp/execute",
            &json!({"cmd": "Page.captureScreenshot", "params": {"captureBeyondViewport": false}}),
        );
        let bytes = BASE64_STANDARD.decode(shot["data"].as_str().unwrap()).unwrap();
        std::fs::write(folder.join(self.file_name(name)), bytes).unwrap();
    }

    fn file_name(&self, name: &str) -> String {
        let mut file = format!("{name}-{}", self.device.width);

        if !self.device.script {
            file.push_str("-noscript");
        }
        file + ".png"
    }

    /// How far the page can be scrolled sideways, or on a phone any part of it.
    pub fn overflow(&self) -> i64 {
        let script = "const scrolls = el => innerWidth < 720 && /auto|scroll/.test(getComputedStyle(el).overflowX);
            const parts = [document.documentElement, ...[...document.querySelectorAll('main *')].filter(scrolls)];
            return Math.max(...parts.map(el => el.scrollWidth - el.clientWidth))";
        self.run(script, &[]).as_i64().unwrap()
    }

    /// The short words, times and labels that are broken over two lines. A word may break after a hyphen or a slash.
    pub fn broken_words(&self) -> Vec<String> {
        let script = r#"const SHORT_MAX = 24, range = new Range(), broken = [];
            const isSplit = () => (([first, ...rest]) => rest.some(box => box.top > first.bottom - 3))([...range.getClientRects()]);
            const isShown = el => el.checkVisibility() && getComputedStyle(el).clipPath === 'none' && !el.closest('.sr');

            const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
            for (let text; text = texts.nextNode();) {
                // An escape cuts a long word into short texts.
                if (!isShown(text.parentElement) || text.parentElement.matches('.esc, :has(> .esc)')) continue;
                const isShort = word => word.length <= SHORT_MAX;
                for (const word of [...text.data.matchAll(/[\p{L}\d_.:]+/gu)].filter(([word]) => isShort(word))) {
                    const around = /\S*$/.exec(text.data.slice(0, word.index))[0] + /^\S*/.exec(text.data.slice(word.index))[0];
                    range.setStart(text, word.index);
                    range.setEnd(text, word.index + word[0].length);
                    if (isShort(around) && isSplit()) broken.push(`${word[0]} in ${text.parentElement.closest('[class]')?.className}`);
                }
            }
            for (const label of [...document.querySelectorAll('.l:has(> bdi)')].filter(isShown)) {
                range.selectNodeContents(label);
                if (label.textContent.length <= SHORT_MAX && isSplit()) broken.push(label.textContent);
            }
            return [...new Set(broken)]"#;
        serde_json::from_value(self.run(script, &[])).unwrap()
    }

    /// What the accessibility checker finds, in lines.
    pub fn violations(&self, checker: &str) -> Vec<String> {
        self.devtools("Runtime.evaluate", &json!({"expression": checker}));
        self.check(ALL_RULES)
    }

    /// Repeats the colour rules after [`Self::violations`] on the same page.
    pub fn colour_violations(&self) -> Vec<String> {
        self.check(COLOUR_RULES)
    }

    fn check(&self, rules: &[&str]) -> Vec<String> {
        let script = "const node = n => n.target.join(' ') + ' ' + n.html.slice(0, 120);
            return axe.run(document, {resultTypes: ['violations'], runOnly: arguments[0]})
                .then(r => r.violations.map(v => v.id + ': ' + v.nodes.slice(0, 3).map(node).join(' | ')))";
        let found = self.run(script, &[json!(rules)]);
        found.as_array().unwrap().iter().map(|line| line.as_str().unwrap().to_owned()).collect()
    }
}

fn elements(found: &Value) -> Vec<Element> {
    let element = |found: &Value| Element { id: found[ELEMENT].as_str().unwrap().to_owned(), found_by: None };
    found.as_array().unwrap().iter().map(element).collect()
}

/// One request. The driver ignores `Connection: close`, so the response is read by its length.
fn exchange(address: &str, method: &str, path: &str, body: &str, limit: Duration) -> std::io::Result<(u16, Vec<u8>)> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(limit))?;
    let length = body.len();
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n\r\n"
    );
    stream.write_all((head + body).as_bytes())?;
    let mut reader = BufReader::new(stream);
    let (mut status, mut length, mut line) = (0, 0, String::new());
    loop {
        line.clear();
        reader.read_line(&mut line)?;
        let lower = line.trim().to_ascii_lowercase();
        if lower.is_empty() {
            break;
        }
        if let Some(rest) = lower.strip_prefix("http/1.1 ") {
            status = rest.split(' ').next().and_then(|code| code.parse().ok()).unwrap_or(0);
        } else if let Some(value) = lower.strip_prefix("content-length:") {
            length = value.trim().parse().unwrap_or(0);
        }
    }
    let mut answer = vec![0; length];
    reader.read_exact(&mut answer)?;
    Ok((status, answer))
}

/// The version is pinned, because a new rule would fail a commit that has passed.
const AXE_PACKAGE: &str = "axe-core@4.14.2";

/// The accessibility checker: axe-core's script, from the file that `CARILLON_AXE` names, or by npm into a folder that
/// is thrown away. `None`, and a message, where neither works.
pub fn checker() -> Option<&'static str> {
    static CHECKER: OnceLock<Option<String>> = OnceLock::new();
    CHECKER.get_or_init(load_checker).as_deref()
}

fn load_checker() -> Option<String> {
    if let Some(path) = std::env::var_os("CARILLON_AXE") {
        return Some(std::fs::read_to_string(Path::new(&path)).unwrap());
    }
    let dir = tempfile::tempdir().unwrap();
    let installed = Command::new("npm")
        .args(["install", "--silent", "--no-save", "--prefix"])
        .arg(dir.path())
        .arg(AXE_PACKAGE)
        .status();
    let file = dir.path().join("node_modules/axe-core/axe.min.js");
    let text =
        installed.ok().filter(std::process::ExitStatus::success).and_then(|_| std::fs::read_to_string(file).ok());
    if text.is_none() {
        crate::support::skip("the accessibility check; set CARILLON_AXE to axe-core's axe.min.js, or have npm");
    }
    text
}

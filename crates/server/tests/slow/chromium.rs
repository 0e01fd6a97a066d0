//! A tab of a headless Chromium, driven over the DevTools protocol.

use std::fs::File;
use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::rc::Rc;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use conclave_testkit::await_set_up;
use rustix::process::{Pid, Signal, geteuid, kill_process_group};
use serde_json::{Value, json};
use tungstenite::{Message, WebSocket};

use crate::screen::SIGHT;

/// The timeout for the browser's start, for a command, and for a condition in the page.
const LIMIT: Duration = Duration::from_secs(90);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

const PROGRAMS: [&str; 3] = ["chromium", "chromium-browser", "google-chrome"];

const FLAGS: [&str; 8] = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--remote-debugging-port=0",
];

pub struct Chromium {
    socket: WebSocket<TcpStream>,
    /// The DevTools session of the tab.
    session: Option<String>,
    last_id: u64,
    /// The uncaught exceptions of the page.
    pub exceptions: Vec<Value>,
    browser: Rc<Browser>,
}

/// Ends with its last tab.
struct Browser {
    devtools_url: String,
    _process: ProcessGroup,
    _profile: tempfile::TempDir,
}

/// Kills the leader of a process group and its children when dropped.
pub struct ProcessGroup(pub Child);

impl Chromium {
    pub fn start() -> Chromium {
        let (program, profile) = (program(), tempfile::tempdir().unwrap());
        let log = profile.path().join("stderr");
        let mut command = Command::new(&program);
        command.args(FLAGS).arg(format!("--user-data-dir={}", profile.path().display()));
        // Chromium refuses to run its sandbox as root.
        command.args(geteuid().is_root().then_some("--no-sandbox")).arg("about:blank");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(&log).unwrap()).process_group(0);
        let mut process =
            ProcessGroup(command.spawn().unwrap_or_else(|cause| panic!("cannot run {}: {cause}", program.display())));
        let devtools_url = await_set_up(LIMIT, "Chromium's DevTools address", || {
            let exit = process.0.try_wait().unwrap();
            let said = std::fs::read_to_string(&log).unwrap();
            assert!(exit.is_none(), "{} exited: {said}", program.display());
            Some(said.split_once("DevTools listening on ")?.1.split_once('\n')?.0.to_owned())
        });

        let mut tab = Chromium::connect(Rc::new(Browser { devtools_url, _process: process, _profile: profile }));
        tab.create_target(json!({ "url": "about:blank" }));
        tab
    }

    /// Another tab, which shares no storage with the others.
    pub fn incognito(&self) -> Chromium {
        let mut tab = Chromium::connect(self.browser.clone());
        let context = tab.call("Target.createBrowserContext", json!({}));
        tab.create_target(json!({ "url": "about:blank", "browserContextId": context["browserContextId"] }));
        tab
    }

    fn connect(browser: Rc<Browser>) -> Chromium {
        let stream = TcpStream::connect(browser.devtools_url.split('/').nth(2).unwrap()).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        let socket = tungstenite::client(browser.devtools_url.as_str(), stream).unwrap().0;
        Chromium { socket, session: None, last_id: 0, exceptions: Vec::new(), browser }
    }

    fn create_target(&mut self, params: Value) {
        let target = self.call("Target.createTarget", params);
        let attached = self.call("Target.attachToTarget", json!({ "targetId": target["targetId"], "flatten": true }));
        self.session = attached["sessionId"].as_str().map(str::to_owned);
        self.call("Page.enable", json!({}));
        self.call("Runtime.enable", json!({}));
        self.call("Page.addScriptToEvaluateOnNewDocument", json!({ "source": SIGHT }));
    }

    /// Loads a page. `script` runs before the page's own.
    pub fn open(&mut self, url: &str, script: &str) {
        self.call("Page.addScriptToEvaluateOnNewDocument", json!({ "source": script }));
        self.call("Page.navigate", json!({ "url": url }));
    }

    #[track_caller]
    pub fn eval(&mut self, expression: &str) -> Value {
        let mut outcome = self.call("Runtime.evaluate", json!({ "expression": expression, "returnByValue": true }));
        assert!(outcome["exceptionDetails"].is_null(), "{expression}: {outcome}");
        outcome["result"]["value"].take()
    }

    /// Waits for the value of a promise.
    #[track_caller]
    pub fn resolve(&mut self, promise: &str) -> Value {
        let mut outcome =
            self.call("Runtime.evaluate", json!({ "expression": promise, "awaitPromise": true, "returnByValue": true }));
        assert!(
            outcome["exceptionDetails"].is_null(),
            "{promise}: {}\nexceptions: {:?}",
            outcome["exceptionDetails"],
            self.exceptions
        );
        outcome["result"]["value"].take()
    }

    /// Waits until an expression is true. An exception counts as false, because the elements may not exist yet.
    #[track_caller]
    pub fn until(&mut self, condition: &str) {
        let start = Instant::now();
        while !self.holds(condition) {
            if start.elapsed() > LIMIT {
                let text = self.eval("document.body.innerText");
                let picture = self.save_picture();
                panic!(
                    "timed out waiting for {condition}\nexceptions: {:?}\npicture: {}\n{}",
                    self.exceptions,
                    picture.display(),
                    text.as_str().unwrap()
                );
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Saves the screen under the name of the running test.
    pub fn save_picture(&mut self) -> PathBuf {
        let name = std::thread::current().name().unwrap_or_default().replace("::", "-");
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name).with_extension("png");

        let picture = self.call("Page.captureScreenshot", json!({}));
        std::fs::write(&path, STANDARD.decode(picture["data"].as_str().unwrap()).unwrap()).unwrap();
        path
    }

    /// Focuses an element, as the key Tab would, types into it and presses Enter.
    #[track_caller]
    pub fn enter(&mut self, selector: &str, text: &str) {
        self.eval(&format!("document.querySelector({selector:?}).focus()"));
        self.type_text(text);
        self.type_text("\n");
    }

    /// A call fails while the page reloads.
    fn holds(&mut self, condition: &str) -> bool {
        let expression = format!("try {{ Boolean({condition}) }} catch {{ false }}");
        let Ok(outcome) = self.try_call("Runtime.evaluate", json!({ "expression": expression })) else { return false };

        assert!(outcome["exceptionDetails"].is_null(), "{condition}: {outcome}");
        outcome["result"]["value"] == true
    }

    pub fn call(&mut self, method: &str, params: Value) -> Value {
        self.try_call(method, params).unwrap_or_else(|error| panic!("{method}: {error}"))
    }

    fn try_call(&mut self, method: &str, params: Value) -> Result<Value, Value> {
        self.last_id += 1;
        let mut command = json!({ "id": self.last_id, "method": method, "params": params });
        if let Some(session) = &self.session {
            command["sessionId"] = json!(session);
        }
        self.socket.send(Message::text(command.to_string())).unwrap();
        loop {
            let Message::Text(text) = self.socket.read().unwrap() else { continue };
            let mut message: Value = serde_json::from_str(&text).unwrap();
            if message["id"] == self.last_id {
                return if message["error"].is_null() { Ok(message["result"].take()) } else { Err(message["error"].take()) };
            }
            if message["method"] == "Runtime.exceptionThrown" {
                self.exceptions.push(message["params"].take());
            }
        }
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // The group may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        let _ = self.0.wait();
    }
}

fn program() -> PathBuf {
    let on_path = || {
        let path = std::env::var_os("PATH")?;
        std::env::split_paths(&path).flat_map(|dir| PROGRAMS.map(|name| dir.join(name))).find(|file| file.is_file())
    };
    std::env::var_os("CHROMIUM").map(PathBuf::from).or_else(on_path).unwrap_or_else(|| {
        panic!("this test needs Chromium, and PATH has none of {PROGRAMS:?}; install it, or set CHROMIUM to its path")
    })
}

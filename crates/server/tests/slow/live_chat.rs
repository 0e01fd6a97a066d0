//! The example of `docs/applications/live-chat.md`, started by its documented command and used in real browsers.

mod conversations;

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use conclave_testkit::{STEP_LIMIT, await_set_up, is_gone, net, poll, send_signal, within};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::chromium::{Chromium, ProcessGroup};
use crate::common::CONCLAVE;

const FOLDER: &str = "docs/examples/live-chat";

/// The timeout for npm and the start of three nodes.
const START_LIMIT: Duration = Duration::from_secs(180);

const MARKUP: &str = "<img src=x onerror=alert(1)> &amp; Zoë";

#[test]
fn the_forbidden_word_reaches_nobody_and_the_record_equals_the_room_through_a_kill_of_the_home() {
    let chat = LiveChat::start(&[]);
    let home = chat.settled_home("live");
    let survivor = home % 3 + 1;
    let nodes = chat.read("nodes.json");
    let mut ada = chat.viewer("Ada", home);
    let mut bruno = chat.viewer("Bruno", survivor);

    say_forbidden(&mut bruno, "a spoiler before the kill");
    say(&mut ada, MARKUP);
    say(&mut bruno, "to be retracted");
    bruno.until("text('#recorded') === '2'");
    assert_eq!(chat.settled_home("live"), home);

    // The home never gets these two, so the page has to resend them, and the next home has to ask the backend.
    ada.eval(&format!("mute({})", nodes[home - 1]["websocket"]));
    ada.enter("#text", "a SPOILER during the kill");
    ada.enter("#text", "during the kill");
    send_signal(nodes[home - 1]["pid"].as_u64().unwrap() as u32, Signal::KILL);
    ada.until("copies('ada during the kill') && received.some((frame) => frame.includes('<resumed'))");

    say_forbidden(&mut ada, "a spoiler after the kill");
    let record = chat.read("record.json");
    chat.run(survivor, &["room", "retract", "live", record["messages"][1]["id"].as_str().unwrap()]);
    say(&mut bruno, "after the kill");

    let lines = json!([format!("ada {MARKUP}"), "ada during the kill", "bruno after the kill"]);
    for page in [&mut ada, &mut bruno] {
        page.until("copies('bruno after the kill')");
        assert_eq!(page.eval("all('.log p').map((line) => line.textContent)"), lines);
        assert_eq!(page.eval("received.filter((frame) => /spoiler|type=.unavailable/i.test(frame))"), json!([]));
        assert_eq!(page.exceptions, [] as [Value; 0]);
    }

    assert_eq!(chat.await_record_of_the_room(survivor), 3);
    chat.assert_refuses_a_wrong_signature();
    chat.stop(nodes[survivor - 1]["pid"].as_u64().unwrap() as u32);
}

fn say(page: &mut Chromium, text: &str) {
    page.enter("#text", text);
    page.until(&format!("copies({})", json!(text)));
}

fn say_forbidden(page: &mut Chromium, text: &str) {
    page.enter("#text", text);
    page.until("text('#notice') === 'Please do not give the ending away.'");
}

struct LiveChat {
    process: ProcessGroup,
    /// The backend's host and port.
    address: String,
    dir: TempDir,
}

impl LiveChat {
    /// Runs a copy of the example, so that npm writes nothing into the sources.
    fn start(environment: &[(&str, &str)]) -> LiveChat {
        let project = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let manual = fs::read_to_string(project.join("docs/applications/live-chat.md")).unwrap();
        let documented = manual.lines().skip_while(|line| *line != "```sh").nth(1).unwrap();

        let dir = tempfile::tempdir().unwrap();
        let copy = dir.path().join(FOLDER);
        fs::create_dir_all(&copy).unwrap();
        for file in fs::read_dir(project.join(FOLDER)).unwrap().flatten().filter(|entry| entry.path().is_file()) {
            fs::copy(file.path(), copy.join(file.file_name())).unwrap();
        }

        let log = dir.path().join("output");
        let output = File::create(&log).unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", &format!("exec {documented} --port 0")]).env("CONCLAVE", CONCLAVE.0).current_dir(dir.path());
        command.envs(environment.iter().copied());
        command.stdout(output.try_clone().unwrap()).stderr(output).process_group(0);
        let mut process = ProcessGroup(command.spawn().unwrap());

        let address = await_set_up(START_LIMIT, "the address of the live chat", || {
            let has_exited = process.0.try_wait().unwrap().is_some();
            let printed = fs::read_to_string(&log).unwrap();
            assert!(!has_exited, "{printed}");
            Some(printed.split_once("The live chat is at http://")?.1.lines().next()?.to_owned())
        });
        LiveChat { process, address, dir }
    }

    /// Waits until the room's home is the node that balancing prefers, so that it stays there.
    fn settled_home(&self, room: &str) -> usize {
        CONCLAVE.admin(&self.path("node1")).await_balanced();
        self.ask(1, &["room", "show", room])["home"].as_u64().unwrap() as usize
    }

    fn viewer(&self, name: &str, node: usize) -> Chromium {
        let mut page = Chromium::start();
        page.open(&format!("http://{}/?node={node}", self.address), include_str!("page_probe.js"));
        page.until("!all('#login')[0].hidden");
        page.enter("#name", name);
        page.until(&format!("text('#status') === '{} on node {node}'", name.to_lowercase()));
        page
    }

    /// Waits until the stored record has exactly the archived messages with a body. Returns their number.
    fn await_record_of_the_room(&self, node: usize) -> usize {
        let archive = self.ask(node, &["room", "messages", "live"]);
        let messages = archive.as_array().unwrap();
        let expected: Vec<&Value> = messages.iter().filter(|message| message["body"].is_string()).collect();

        poll(STEP_LIMIT, Duration::from_millis(50), || {
            let record = self.read("record.json");
            if record["messages"] == json!(expected) { Ok(expected.len()) } else { Err(format!("{record:#}\n{archive:#}")) }
        })
    }

    fn assert_refuses_a_wrong_signature(&self) {
        let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
        let signature = "A".repeat(43);
        let headers = format!("webhook-id: 1\r\nwebhook-timestamp: {now}\r\nwebhook-signature: v1,{signature}=\r\n");

        let response = net::request(&self.address, &format!("POST /questions HTTP/1.0\r\n{headers}"), Some(STEP_LIMIT));
        assert!(response.starts_with("HTTP/1.1 401"), "{response}");
    }

    fn stop(mut self, node_process: u32) {
        send_signal(self.process.0.id(), Signal::INT);
        let status = within(STEP_LIMIT, "the end of the example", || self.process.0.try_wait().unwrap());
        assert!(status.success() && is_gone(node_process), "{status}");
    }

    fn run(&self, node: usize, words: &[&str]) -> String {
        CONCLAVE.run(&self.path(&format!("node{node}")), words).success()
    }

    fn ask(&self, node: usize, words: &[&str]) -> Value {
        serde_json::from_str(&self.run(node, &[words, &["--json"]].concat())).unwrap()
    }

    fn printed(&self) -> String {
        fs::read_to_string(self.dir.path().join("output")).unwrap()
    }

    fn read(&self, file: &str) -> Value {
        serde_json::from_slice(&fs::read(self.path(file)).unwrap()).unwrap()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join("conclave-live-chat").join(name)
    }
}

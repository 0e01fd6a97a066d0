//! A team's first day in Chromium: the console, the page behind an invitation and the web chat, each under its policy.

mod spam;

use std::fs;
use std::process::Command;

use conclave_testkit::{Execute, STEP_LIMIT, send_signal, within};
use conclave_xmpp::FullJid;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::chromium::Chromium;
use crate::common::{DevServer, RawClient, join};
use crate::screen::Screen;
use crate::web_chat::{PROBE, converse};

const GROUP: &str = "<b id=injected>Garden</b> & co";

const MARKUP: &str = "<img id=injected src=x onerror=alert(1)> &amp;";

const PASSWORD: &str = "a walk in the garden";

/// A person's tab. `onboarding.js` has what the person can do there.
struct Person(Chromium);

#[test]
fn an_admin_invites_two_people_who_talk_while_a_node_dies() {
    let browser = Chromium::start();
    let chat_dir = converse();
    let settings = [("CONCLAVE_WEB_CHAT_DIR", chat_dir.as_str()), ("CONCLAVE_SHARDS", "3")];
    let server = DevServer::with_limits(3, &settings);

    let mut admin = Person::opens(&browser, &server.dev.nodes()[0]["console"]);
    admin.does("logInToConsole", &["admin"]);
    let room = room_at_first_node(&server);
    admin.does("createGroup", &[GROUP, &room]);
    let links = ["ann", "bob"].map(|name| admin.does("invite", &[name]));
    admin.does("auditSections", &[]);
    admin.does("changeRetention", &[]);

    let mut ann = Person::follows(&browser, &links[0], "ann");
    let mut bob = Person::follows(&browser, &links[1], "bob");
    ann.does("findColleague", &[GROUP, "bob"]);
    bob.does("findColleague", &[GROUP, "ann"]);
    bob.does("say", &[MARKUP]);
    ann.does("read", &[MARKUP]);

    ann.does("turnOmemoOn", &[]);
    bob.does("turnOmemoOn", &[]);
    ann.tells_in_secret(&mut bob, "Welcome to the garden");

    // The ports of `conclave dev` lead to the first living node, so all three tabs lose theirs.
    admin.does("watchCluster", &[]);
    send_signal(server.pid, Signal::KILL);
    admin.does("seeNodeDown", &["1"]);
    ann.does("awaitReconnection", &[]);
    bob.does("awaitReconnection", &[]);
    bob.tells_in_secret(&mut ann, "Are you still there?");
    ann.tells_in_secret(&mut bob, "Yes, go on");

    admin.does("retract", &[&room, MARKUP]);
    ann.does("seeRetraction", &[MARKUP]);
    bob.does("seeRetraction", &[MARKUP]);

    admin.does("rename", &["bob", MARKUP]);
    ann.does("seeName", &[MARKUP]);

    admin.does("removeMember", &[GROUP, "bob"]);
    bob.does("loseRoom", &[]);
    ann.does("loseColleague", &["bob"]);
    admin.does("seeOccupants", &[&room, "ann"]);
    let phone = FullJid::parse("bob@localhost/phone").unwrap();
    let mut phone = RawClient::logging_in(server.dev.address(1, "c2s"), 4, &phone, PASSWORD);
    phone.ask(&join(&room, "bob"), "<registration-required");

    // The dead node took this request.
    admin.does("findInTrail", &["admin@", &format!("create the group \"{GROUP}")]);

    admin.does("lockOut", &["bob"]);
    admin.does("inviteFromSheet", &[GROUP, MARKUP]);

    assert!(admin.0.exceptions.is_empty(), "{:?}", admin.0.exceptions);
}

/// A name for a new room that gets its home at node 1.
fn room_at_first_node(server: &DevServer) -> String {
    let mut names = (1..).map(|number| format!("garden{number}"));
    within(STEP_LIMIT, "a shard with its home at node 1", || {
        let name = names.next()?;
        let shown: Value = serde_json::from_str(&server.dev.on(1, &["room", "show", "--json", &name])).unwrap();
        (shown["home"] == 1).then_some(name)
    })
}

impl Person {
    /// Opens a page, and loads axe-core into it.
    fn opens(browser: &Chromium, url: &Value) -> Person {
        let actions = fs::read_to_string("tests/slow/onboarding.js").unwrap();
        let axe = Command::new("../../.ci/axe").execute().success();

        let mut tab = browser.incognito();
        tab.resize(Screen::Desktop);
        tab.open(url.as_str().unwrap(), &[PROBE, &actions].concat());
        tab.until("one('h1')");
        tab.eval(&fs::read_to_string(axe.trim()).unwrap());
        Person(tab)
    }

    /// Goes from an invitation to the web chat.
    fn follows(browser: &Chromium, link: &Value, name: &str) -> Person {
        let mut person = Person::opens(browser, link);
        person.does("createAccount", &[name, PASSWORD]);

        person.0.press("Open the web chat");
        person.0.until("one('converse-muc')");
        person.does("awaitKeys", &[]);
        person
    }

    #[track_caller]
    fn tells_in_secret(&mut self, reader: &mut Person, text: &str) {
        self.does("say", &[text]);
        reader.does("decrypt", &[text]);
        assert_eq!(self.0.eval(&format!("sent.filter((frame) => frame.includes({text:?}))")), json!([]));
    }

    #[track_caller]
    fn does(&mut self, action: &str, arguments: &[&str]) -> Value {
        self.0.eval(&format!("begin({action:?}, {arguments:?})"));
        loop {
            let mut step = self.0.resolve("nextStep()");
            if step["click"] != true {
                return step["result"].take();
            }

            self.0.click("[data-clicked]", "");
            if let Some(text) = step["text"].as_str() {
                self.0.type_over(text);
            }
        }
    }
}

//! A team's server, and what a user does in a tab of its web chat.

use serde_json::json;

use super::{PROBE, converse};
use crate::chromium::Chromium;
use crate::common::{DevServer, RawClient};

const INPUT: &str = ".chat-textarea:enabled";

/// One node. `user`, `user2` and `user3` are in the group Team, which has the room `hall`.
pub struct Team(pub DevServer);

pub struct Tab {
    pub page: Chromium,
    url: String,
}

impl Team {
    pub fn start() -> Team {
        let team = Team(DevServer::with_limits(1, &[("CONCLAVE_WEB_CHAT_DIR", &converse())]));
        team.run("group create Team --room hall");
        team.run("group add Team user user2 user3");
        team
    }

    pub fn run(&self, command: &str) {
        self.0.dev.on(1, &Vec::from_iter(command.split(' ')));
    }

    /// `user2`, online and in the room.
    pub fn colleague(&self) -> RawClient {
        let mut client = self.0.bind("user2", "desk");
        client.send("<presence/>");
        client.enter("hall", "user2");
        client
    }

    /// `user`, in the room.
    pub fn tab(&self) -> Tab {
        let mut tab = Tab::open(Chromium::start(), self, "");
        tab.log_in("user", "password");
        tab
    }
}

impl Tab {
    pub fn open(mut page: Chromium, team: &Team, fragment: &str) -> Tab {
        let window = json!({ "width": 1200, "height": 800, "deviceScaleFactor": 1, "mobile": false });
        page.call("Emulation.setDeviceMetricsOverride", window);

        let url = format!("http://{}/chat/{fragment}", team.0.web(1));
        page.open(&url, PROBE);
        Tab { page, url }
    }

    #[track_caller]
    pub fn submit_login(&mut self, name: &str, password: &str) {
        self.page.until("one('input[name=jid]')");
        self.page.eval(&format!("one('input[name=jid]').value = '{name}'"));
        self.page.enter("input[name=password]", password);
    }

    /// The first login in this browser.
    #[track_caller]
    pub fn log_in(&mut self, name: &str, password: &str) {
        self.submit_login(name, password);
        self.await_frame("<publish node='urn:xmpp:omemo:2:devices'");
        self.await_frame("<publish node='urn:xmpp:omemo:2:bundles'");
        self.page.until("hasCaughtUp()");
    }

    pub fn log_out(&mut self) {
        let entry = "[...document.querySelectorAll('.modal.show :is(a, button)')].find((it) => /Log out/.test(it.textContent))";
        for control in ["one('.show-profile')", entry, "one('converse-confirm-modal button[type=submit]')"] {
            self.page.until(control);
            self.page.eval(&format!("{control}.click()"));
        }
    }

    /// Waits for a frame from the node on the present connection, even if the page then loses it.
    #[track_caller]
    pub fn await_frame(&mut self, part: &str) {
        self.page.until(&format!("socket.received.includes({part:?})"));
    }

    #[track_caller]
    pub fn click(&mut self, selector: &str) {
        self.page.until(&format!("one({selector:?})"));
        self.page.eval(&format!("one({selector:?}).click()"));
    }

    pub fn open_direct_chat(&mut self) {
        self.click(".open-chat[data-jid^=user2]");
        self.page.until("one('converse-chat .chat-textarea').checkVisibility()");
    }

    #[track_caller]
    pub fn say(&mut self, text: &str) {
        self.page.until(&format!("one('{INPUT}')"));
        self.page.enter(INPUT, text);
        self.page.until(&format!("one('{INPUT}').value === '' && isStored({text:?})"));
        self.read(text);
    }

    #[track_caller]
    pub fn read(&mut self, text: &str) {
        self.page.until(&format!("copies({text:?}) === 1"));
    }

    /// Waits until exactly these messages show as failed. They are in alphabetical order.
    #[track_caller]
    pub fn await_failed(&mut self, texts: &[&str]) {
        self.page.until(&format!("failed() === {:?}", texts.join(",")));
    }

    pub fn lose_sent(&mut self) {
        self.page.eval("socket.losesSent = true");
    }

    pub fn lose_received(&mut self) {
        self.page.eval("socket.losesReceived = true");
    }

    /// The page notices that its connection is broken, and resumes.
    #[track_caller]
    pub fn resume(&mut self) {
        self.page.eval("window.broken = socket; socket.close()");
        self.await_reconnection("<resumed");
    }

    /// The page finds the session of `user` gone, and starts a new one.
    #[track_caller]
    pub fn lose_session(&mut self, team: &Team) {
        self.page.eval("window.broken = socket; socket.losesReceived = true");
        team.run("session end user");
        self.await_reconnection("<enabled");
    }

    #[track_caller]
    pub fn await_reconnection(&mut self, frame: &str) {
        self.page.until("socket !== broken");
        self.await_frame(frame);
        self.await_frame("<subject");
        self.page.until("hasCaughtUp()");
    }

    /// Leaves the page, and loads it again after `meanwhile`.
    #[track_caller]
    pub fn reload_after(&mut self, meanwhile: impl FnOnce()) {
        self.page.open("about:blank", "");
        self.page.until("location.href === 'about:blank'");
        meanwhile();

        self.page.open(&self.url, "");
        self.page.until(&format!("one('{INPUT}')"));
    }
}

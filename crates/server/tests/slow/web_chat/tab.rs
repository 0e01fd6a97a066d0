//! A team's server, and what a user does in a tab of its web chat.

use super::{PROBE, converse};
use crate::chromium::Chromium;
use crate::common::{DevServer, RawClient};
use crate::screen::Screen;

pub const INPUT: &str = ".chatbox:not(.hidden) .chat-textarea:enabled";

pub const HISTORY: &str = ".chatbox:not(.hidden) .chat-content__messages";

/// One node. `user`, `user2` and `user3` are in the group Team, which has the room `hall`.
pub struct Team(pub DevServer);

pub struct Tab {
    pub page: Chromium,
    screen: Screen,
    url: String,
}

impl Team {
    pub fn start() -> Team {
        Team::with(1, &[])
    }

    pub fn with(nodes: u16, settings: &[(&str, &str)]) -> Team {
        let team = Team(DevServer::with_limits(nodes, &[&[("CONCLAVE_WEB_CHAT_DIR", converse().as_str())], settings].concat()));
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
        self.tab_on(Screen::Desktop)
    }

    pub fn tab_on(&self, screen: Screen) -> Tab {
        let mut tab = Tab::at(Chromium::start(), screen, format!("http://{}/chat/", self.0.web(1)));
        tab.log_in("user", "password");
        tab
    }
}

impl Tab {
    pub fn open(page: Chromium, team: &Team, fragment: &str) -> Tab {
        Tab::at(page, Screen::Desktop, format!("http://{}/chat/{fragment}", team.0.web(1)))
    }

    pub fn at(mut page: Chromium, screen: Screen, url: String) -> Tab {
        page.resize(screen);
        page.open(&url, PROBE);
        Tab { page, screen, url }
    }

    /// Another person's tab, in the same browser.
    pub fn beside(&self, name: &str) -> Tab {
        let mut tab = Tab::at(self.page.incognito(), self.screen, self.url.clone());
        tab.log_in(name, "password");
        tab
    }

    #[track_caller]
    pub fn submit_login(&mut self, name: &str, password: &str) {
        self.page.fill("Username", name);
        self.page.fill("Password", password);
        self.page.type_text("\n");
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
        self.show_lists();
        self.click(".show-profile");
        self.page.click(".modal.show :is(a, button)", "Log out");

        self.page.eval("window.hasYetToReload = true");
        self.click("converse-confirm-modal button[type=submit]");
        self.page.until("!window.hasYetToReload");
    }

    /// A phone shows either the lists or a chat.
    pub fn show_lists(&mut self) {
        if self.screen == Screen::Phone && self.page.text_of("converse-rooms-list").is_empty() {
            self.click("converse-controlbox-navback converse-icon");
        }
    }

    #[track_caller]
    pub fn open_room(&mut self, room: &str) {
        self.show_lists();
        self.click(&format!(".open-room[data-room-jid^='{room}@']"));
        self.page.hover(&format!("converse-muc[jid^='{room}@'] .chat-textarea"), "");
    }

    /// Chooses an entry in the menu of a message.
    #[track_caller]
    pub fn act_on(&mut self, text: &str, action: &str) {
        self.page.hover(".chat-msg__text", text);
        self.click(".chat-msg:hover .chat-msg__actions .dropdown-toggle");
        self.page.click(".dropdown-menu.show button", action);
    }

    /// Waits for a frame from the node on the present connection, even if the page then loses it.
    #[track_caller]
    pub fn await_frame(&mut self, part: &str) {
        self.page.until(&format!("socket.received.includes({part:?})"));
    }

    #[track_caller]
    pub fn click(&mut self, selector: &str) {
        self.page.click(selector, "");
    }

    pub fn open_direct_chat(&mut self) {
        self.show_lists();
        self.click(".open-chat[data-jid^=user2]");
        self.page.hover("converse-chat .chat-textarea", "");
    }

    #[track_caller]
    pub fn say(&mut self, text: &str) {
        self.click(INPUT);
        self.page.type_over(&format!("{text}\n"));
        self.page.until(&format!("isStored({text:?})"));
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
        self.leave_and_return(meanwhile);
        self.page.until(&format!("one('{INPUT}')"));
    }

    pub fn leave_and_return(&mut self, meanwhile: impl FnOnce()) {
        self.page.open("about:blank", "");
        self.page.until("location.href === 'about:blank'");
        meanwhile();
        self.page.open(&self.url, "");
    }
}

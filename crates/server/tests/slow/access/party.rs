//! One device of a local or remote user. It keeps all raw bytes that it has got.

use std::io::{ErrorKind, Read};
use std::net::SocketAddr;
use std::time::Instant;

use conclave_client::login;
use conclave_xmpp::FullJid;

use crate::common::peer::SECRET;
use crate::common::{LIMIT, RawClient, between};

pub const PASSWORD: &str = "password";

pub struct Party {
    pub account: String,
    pub nick: &'static str,
    /// The only password that the device knows.
    pub password: &'static str,
    /// How many sessions the device has had.
    pub sessions: u32,
    /// `None` for a remote user, whose stream is that of its component.
    c2s: Option<SocketAddr>,
    stream: Option<RawClient>,
    heard: String,
    requests: u32,
}

/// A stream that has authenticated, and has no session yet. `None` if the server refuses the password.
pub fn authenticate(c2s: SocketAddr, account: &str, password: &str) -> Option<RawClient> {
    let [open, auth, reopen, _] = login::steps(&full(account, "unbound"), password);

    let mut stream = RawClient::connect(c2s);
    stream.ask(&open.say, open.mark);
    stream.ask(&auth.say, "xmpp-sasl'").contains(auth.mark).then_some(())?;
    stream.ask(&reopen.say, reopen.mark);
    Some(stream)
}

fn full(account: &str, resource: &str) -> FullJid {
    FullJid::parse(&format!("{account}/{resource}")).unwrap()
}

impl Party {
    pub fn local(c2s: SocketAddr, name: &str, nick: &'static str) -> Party {
        let mut party = Party { c2s: Some(c2s), ..Party::offline(format!("{name}@localhost"), nick) };
        party.log_in();
        party
    }

    pub fn remote(listener: SocketAddr, account: &str, nick: &'static str) -> Party {
        let mut stream = RawClient::component(listener, account.split_once('@').unwrap().1, SECRET);
        stream.until("urn:xmpp:ping");
        Party { stream: Some(stream), ..Party::offline(account.to_owned(), nick) }
    }

    fn offline(account: String, nick: &'static str) -> Party {
        Party { account, nick, password: PASSWORD, sessions: 0, c2s: None, stream: None, heard: String::new(), requests: 0 }
    }

    /// Tries a new session, unless the device has one.
    pub fn log_in(&mut self) {
        let Some(c2s) = self.c2s.filter(|_| self.stream.is_none()) else { return };
        let Some(mut stream) = authenticate(c2s, &self.account, self.password) else { return };

        self.sessions += 1;
        let [.., bind] = login::steps(&full(&self.account, &format!("{}{}", self.nick, self.sessions)), self.password);
        stream.ask(&bind.say, bind.mark);
        self.stream = Some(stream);

        self.send("presence", "", "");
        self.catch_up();
    }

    /// Sends nothing if the device has no session.
    pub fn send(&mut self, name: &str, attributes: &str, content: &str) {
        let from = self.own_address();
        self.send_as(&from, name, attributes, content);
    }

    /// A component can send for any address of its domain.
    pub fn send_as(&mut self, from: &str, name: &str, attributes: &str, content: &str) {
        let from = if self.c2s.is_none() { format!("from='{from}'") } else { String::new() };
        if let Some(stream) = &mut self.stream {
            stream.send(&format!("<{name} {from} {attributes}>{content}</{name}>"));
        }
    }

    /// Sends a stanza with a new id. Returns whether an answer has come that is no error.
    pub fn ask(&mut self, name: &str, attributes: &str, content: &str) -> bool {
        let from = self.own_address();
        self.ask_as(&from, name, attributes, content)
    }

    pub fn ask_as(&mut self, from: &str, name: &str, attributes: &str, content: &str) -> bool {
        self.requests += 1;
        let id = format!("id='{}-{}'", self.nick, self.requests);
        self.send_as(from, name, &format!("{id} {attributes}"), content);

        self.read_until(&id, |heard| start_tag_with(heard, &id).is_some());
        start_tag_with(&self.heard, &id).is_some_and(|tag| !tag.contains("type='error'"))
    }

    /// Reads all that the shard has sent a local session so far. Returns whether the session lives.
    pub fn catch_up(&mut self) -> bool {
        self.ask("iq", "type='get'", "<query xmlns='jabber:iq:roster'/>")
    }

    /// Asks a room for an invite token (XEP-0488).
    pub fn issue_token(&mut self, room: &str) -> String {
        let before = self.heard.len();
        assert!(self.ask("iq", &format!("type='set' to='{room}'"), "<request xmlns='urn:xmpp:muc-token-invite:0'/>"));

        self.read_until("a token", |heard| heard[before..].contains("</token>"));
        let token = between(&self.heard[before..], "<token ", "</token>");
        token.split_once('>').unwrap().1.to_owned()
    }

    #[track_caller]
    pub fn hear(&mut self, marker: &str) {
        self.read_until(marker, |heard| heard.contains(marker));
        assert!(self.has_heard(marker), "{} has lost its stream before {marker}: {}", self.account, self.last_heard());
    }

    pub fn has_heard(&self, marker: &str) -> bool {
        self.heard.contains(marker)
    }

    /// For the message of a failure.
    pub fn last_heard(&self) -> String {
        let skipped = self.heard.chars().count().saturating_sub(600);
        self.heard.chars().skip(skipped).collect()
    }

    fn own_address(&self) -> String {
        format!("{}/{}", self.account, self.nick)
    }

    /// Also returns at the end of the stream.
    #[track_caller]
    fn read_until(&mut self, what: &str, has_come: impl Fn(&str) -> bool) {
        let start = Instant::now();
        let mut buffer = [0; 65536];

        while let Some(stream) = self.stream.as_mut().filter(|_| !has_come(&self.heard)) {
            match stream.tcp.read(&mut buffer) {
                Ok(length @ 1..) => self.heard.push_str(&String::from_utf8_lossy(&buffer[..length])),
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut | ErrorKind::Interrupted) => {}
                Ok(0) | Err(_) => self.stream = None,
            }
            assert!(start.elapsed() < LIMIT, "{} waits for {what}, after: {}", self.account, self.last_heard());
        }
    }
}

fn start_tag_with<'a>(text: &'a str, attribute: &str) -> Option<&'a str> {
    let at = text.find(attribute)?;
    Some(&text[text[..at].rfind('<')?..at + text[at..].find('>')?])
}

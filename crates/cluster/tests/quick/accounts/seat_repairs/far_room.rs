//! A room of another server, which answers as Prosody does unless a test changes it.

use std::collections::{BTreeMap, VecDeque};

use conclave_xmpp::{Element, Iq, Message, Presence, PresenceKind, Stanza, Timestamp, ns};

pub const ROOM: &str = "den@far";
pub const SEAT: &str = "den@far/Ann";
const TO: &str = "to='ann@o/1'";

/// What the room does with a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Reach {
    #[default]
    Answers,
    /// The gateway returns the request.
    Bounces,
    Ignores,
}

/// Changes the results of a query.
type Forgery = fn(String) -> String;

/// Where a server differs from Prosody.
#[derive(Clone, Copy, Debug, Default)]
pub struct Habits {
    /// Openfire names a result by its number in the database. The line in it has the stanza id.
    pub numbers_results: bool,
    /// Openfire and slidge give ids to chat states, which they do not archive.
    pub names_chat_states: bool,
    /// MongooseIM writes a line to its archive this much later.
    pub write_ms: u64,
    /// MongooseIM answers the join of an occupant with the own presence alone.
    pub lists_only_once: bool,
    /// Conclave gives the subject of a join the id of the last line before it was set.
    pub names_subject: bool,
    /// The most lines of a page, if that is less than a query asks for.
    pub page_max: Option<usize>,
    /// How far the server's clock is ahead, in milliseconds.
    pub clock_ms: i64,
}

/// What an occupant sees of a room, apart from its lines.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Sight {
    /// The status text of each other occupant, by nick.
    pub others: BTreeMap<String, String>,
    pub subject: String,
    pub nick: String,
}

#[derive(Default)]
pub struct FarRoom {
    pub habits: Habits,
    pub sight: Sight,
    pub now: Timestamp,
    /// The newest line when the subject was set.
    pub subject_after: usize,
    /// The status text in Ann's last presence.
    pub status: String,
    pub reach: Reach,
    pub is_seated: bool,
    pub is_destroyed: bool,
    /// Whether the room is destroyed just after its next discovery.
    pub is_doomed: bool,
    pub is_bridge: bool,
    pub bans_ann: bool,
    pub refuses_lines: bool,
    /// Such a room gives its lines no ids, and answers each query with an empty page.
    pub lacks_archive: bool,
    /// How many of the oldest lines the archive has dropped.
    pub expired: usize,
    /// Whether the room passes a self-ping on to the client.
    pub relays_pings: bool,
    pub password: Option<&'static str>,
    pub forgery: Option<Forgery>,
    /// The stanzas on their way to Ann.
    pub stream: VecDeque<String>,
    /// A word for each stanza that Ann's server has sent.
    pub requests: Vec<&'static str>,
    pub lines: Vec<Line>,
}

pub struct Line {
    nick: &'static str,
    body: String,
    /// In whole seconds.
    time: Timestamp,
    /// When the archive has it.
    written: Timestamp,
}

pub fn own_presence(attributes: &str, codes: &[u16]) -> String {
    let codes: String = [110].iter().chain(codes).map(|code| format!("<status code='{code}'/>")).collect();
    format!("<presence from='{SEAT}' {TO} {attributes}><x xmlns='{}'>{codes}</x></presence>", ns::MUC_USER)
}

/// `None` stands for a leave.
fn presence_of(nick: &str, status: Option<&str>) -> String {
    let item = format!("<x xmlns='{}'><item affiliation='member' jid='{nick}@far/1'/></x>", ns::MUC_USER);
    match status {
        Some(status) => format!("<presence from='{ROOM}/{nick}' {TO}><status>{status}</status>{item}</presence>"),
        None => format!("<presence from='{ROOM}/{nick}' {TO} type='unavailable'>{item}</presence>"),
    }
}

fn stanza_id(id: impl std::fmt::Display) -> String {
    format!("<stanza-id xmlns='{}' by='{ROOM}' id='{id}'/>", ns::STANZA_ID)
}

fn error(condition: &str) -> String {
    let kind = if condition == "remote-server-timeout" { "wait" } else { "cancel" };
    format!("<error type='{kind}'><{condition} xmlns='{}'/></error>", ns::STANZA_ERRORS)
}

fn nick_in(request: &Stanza) -> &str {
    request.head().to.as_ref().unwrap().resource().unwrap()
}

fn text_at(query: &Element, path: [(&str, &str); 2]) -> Option<String> {
    path.iter().try_fold(query, |parent, (name, namespace)| parent.child(name, namespace)).map(Element::text)
}

impl FarRoom {
    pub fn bodies(&self) -> Vec<String> {
        self.lines.iter().map(|line| line.body.clone()).collect()
    }

    pub fn say(&mut self, nick: &'static str, body: String, now: Timestamp) {
        let time = Timestamp(now.0.saturating_add_signed(self.habits.clock_ms) / 1000 * 1000);
        self.lines.push(Line { nick, body, time, written: now.plus(self.habits.write_ms) });
        self.broadcast(self.live(self.lines.len() - 1));
    }

    /// Another occupant joins, changes its presence, or with `None` leaves.
    pub fn show(&mut self, nick: &str, status: Option<&str>) {
        let former = match status {
            Some(status) => self.sight.others.insert(nick.to_owned(), status.to_owned()),
            None => self.sight.others.remove(nick),
        };
        if former.as_deref() != status {
            self.broadcast(presence_of(nick, status));
        }
    }

    pub fn set_subject(&mut self, subject: &str) {
        self.sight.subject = subject.to_owned();
        self.subject_after = self.lines.len().saturating_sub(1);
        self.broadcast(format!("<message from='{ROOM}/Puck' {TO} type='groupchat'><subject>{subject}</subject></message>"));
    }

    pub fn show_typing(&mut self) {
        let id = if self.habits.names_chat_states { stanza_id("typing") } else { String::new() };
        let state = format!("<composing xmlns='{}'/>", ns::CHAT_STATES);
        self.broadcast(format!("<message from='{ROOM}/Puck' {TO} type='groupchat'>{state}{id}</message>"));
    }

    fn broadcast(&mut self, stanza: String) {
        if self.is_seated {
            self.stream.push_back(stanza);
        }
    }

    pub fn live(&self, number: usize) -> String {
        let Line { nick, body, .. } = &self.lines[number];
        let id = stanza_id(number);
        let id = if self.lacks_archive { "" } else { &id };
        format!("<message from='{ROOM}/{nick}' {TO} type='groupchat'><body>{body}</body>{id}</message>")
    }

    pub fn take(&mut self, stanza: &Stanza) {
        let word = match stanza {
            Stanza::Presence(presence) if presence.kind == PresenceKind::Unavailable => "leave",
            Stanza::Presence(presence) if presence.payloads.iter().all(|payload| !payload.is("x", ns::MUC)) => "presence",
            Stanza::Presence(_) => "join",
            Stanza::Iq(iq) if !iq.is_request() => "pong",
            Stanza::Iq(iq) if iq.payload().unwrap().is("ping", ns::PING) => "ping",
            Stanza::Iq(iq) if iq.payload().unwrap().is("query", ns::MAM) => "page",
            Stanza::Message(_) => "line",
            _ => "discovery",
        };
        self.requests.push(word);

        match (self.reach, stanza) {
            (Reach::Ignores, _) => {}
            (Reach::Bounces, _) => self.refuse(stanza, "remote-server-timeout"),
            (Reach::Answers, Stanza::Presence(_)) if word == "leave" => self.is_seated = false,
            (Reach::Answers, Stanza::Presence(_)) if word == "presence" && !self.is_seated => {
                self.refuse(stanza, "item-not-found")
            }
            (Reach::Answers, Stanza::Presence(presence)) if word == "presence" => self.follow(stanza, presence),
            (Reach::Answers, Stanza::Presence(join)) => self.admit(stanza, join),
            (Reach::Answers, Stanza::Iq(iq)) => self.answer(stanza, iq, word),
            (Reach::Answers, Stanza::Message(_)) if !self.is_seated || self.refuses_lines => {
                self.refuse(stanza, "not-acceptable")
            }
            (Reach::Answers, Stanza::Message(line)) => self.reflect(line),
        }
    }

    fn reflect(&mut self, line: &Message) {
        let body = line.payloads.iter().find(|payload| payload.is("body", ns::CLIENT)).unwrap().text();
        let time = self.lines.last().unwrap().time;
        self.say("Ann", body, time);

        let id = format!("<message id='{}'", line.head.id.as_deref().unwrap());
        let reflection = self.stream.back_mut().unwrap();
        *reflection = reflection.replace("<message", &id);
    }

    fn admit(&mut self, stanza: &Stanza, join: &Presence) {
        let x = join.payloads.iter().find(|payload| payload.is("x", ns::MUC)).unwrap();
        if self.bans_ann {
            return self.refuse(stanza, "forbidden");
        }
        if x.child("password", ns::MUC).map(Element::text).as_deref() != self.password {
            return self.refuse(stanza, "not-authorized");
        }

        if self.sight.others.contains_key(nick_in(stanza)) {
            return self.refuse(stanza, "conflict");
        }

        let lists = !(self.is_seated && self.habits.lists_only_once);
        if lists {
            self.stream.extend(self.sight.others.iter().map(|(nick, status)| presence_of(nick, Some(status))));
        }

        if !std::mem::replace(&mut self.is_seated, true) {
            self.sight.nick = nick_in(stanza).to_owned();
        }
        self.follow(stanza, join);

        if lists {
            let id = if self.habits.names_subject { stanza_id(self.subject_after) } else { String::new() };
            let delay = format!("<delay xmlns='{}' stamp='{}'/>", ns::DELAY, self.now);
            let subject = format!("<subject>{}</subject>{delay}{id}", self.sight.subject);
            self.stream.push_back(format!("<message from='{ROOM}' {TO} type='groupchat'>{subject}</message>"));
        }
    }

    /// Takes a presence of Ann, who has a seat.
    fn follow(&mut self, stanza: &Stanza, presence: &Presence) {
        let nick = nick_in(stanza);
        if self.sight.others.contains_key(nick) {
            return self.refuse(stanza, "conflict");
        }

        let under = |nick: &str, presence: String| presence.replace(SEAT, &format!("{ROOM}/{nick}"));
        if nick != self.sight.nick {
            let item = format!("<item nick='{nick}'/></x>");
            self.stream.push_back(under(&self.sight.nick, own_presence("type='unavailable'", &[303]).replace("</x>", &item)));
            self.sight.nick = nick.to_owned();
        }

        let status = presence.payloads.iter().find(|payload| payload.is("status", ns::CLIENT));
        self.status = status.map(Element::text).unwrap_or_default();
        self.stream.push_back(under(nick, own_presence("", if self.is_destroyed { &[201] } else { &[] })));
    }

    fn answer(&mut self, stanza: &Stanza, iq: &Iq, word: &str) {
        match word {
            _ if self.is_destroyed => self.refuse(stanza, "item-not-found"),
            "ping" if !self.is_seated => {
                self.refuse(stanza, if self.is_bridge { "remote-server-not-found" } else { "not-acceptable" })
            }
            "ping" if nick_in(stanza) != self.sight.nick => self.refuse(stanza, "item-not-found"),
            "ping" if self.relays_pings => {
                self.reply(stanza, "get", &format!("<ping xmlns='{}'/>", ns::PING));
            }
            "ping" | "pong" => self.reply(stanza, "result", ""),
            "discovery" => {
                let kind = if self.is_bridge { "irc" } else { "text" };
                let archive = if self.lacks_archive && !self.is_bridge { "" } else { ns::MAM };
                let info = format!("<identity category='conference' type='{kind}'/><feature var='{archive}'/>");
                let info = format!("<query xmlns='{}'>{info}</query>", ns::DISCO_INFO);
                self.reply(stanza, "result", &info);
                self.is_destroyed = self.is_doomed;
            }
            _ if self.lacks_archive => self.reply(stanza, "result", &format!("<fin xmlns='{}' complete='true'/>", ns::MAM)),
            _ => self.give_page(stanza, iq.payload().unwrap()),
        }
    }

    fn give_page(&mut self, stanza: &Stanza, query: &Element) {
        let max: usize = text_at(query, [("set", ns::RSM), ("max", ns::RSM)]).unwrap().parse().unwrap();
        let first = match text_at(query, [("set", ns::RSM), ("after", ns::RSM)]) {
            Some(after) if !after.parse::<usize>().is_ok_and(|after| after >= self.expired) => {
                return self.refuse(stanza, "item-not-found");
            }
            Some(after) => after.parse::<usize>().unwrap() + 1,
            None => {
                let start = query.child("x", ns::DATA).unwrap().children().last().unwrap().child("value", ns::DATA).unwrap();
                let start = Timestamp::parse(&start.text()).unwrap().0 / 1000 * 1000;
                self.lines.partition_point(|line| line.time.0 < start).max(self.expired)
            }
        };

        let written = self.lines.partition_point(|line| line.written <= self.now);
        let page = first..written.min(first + self.habits.page_max.unwrap_or(max));
        for number in page.clone() {
            let result = self.result(query.attribute("queryid").unwrap(), number);
            self.stream.push_back(self.forgery.map_or(result.clone(), |forge| forge(result)));
        }

        let last = page.clone().last().map(|last| format!("<last>{last}</last>")).unwrap_or_default();
        let is_complete = page.end >= written;
        let fin = format!("<fin xmlns='{}' complete='{is_complete}'><set xmlns='{}'>{last}</set></fin>", ns::MAM, ns::RSM);
        self.reply(stanza, "result", &fin);
    }

    fn result(&self, query: &str, number: usize) -> String {
        let Line { nick, body, time, .. } = &self.lines[number];
        let (name, id) = if self.habits.numbers_results {
            (format!("row{number}"), stanza_id(number))
        } else {
            (number.to_string(), String::new())
        };
        let real_jid = format!("<x xmlns='{}'><item jid='puck@far/wood'/></x>", ns::MUC_USER);
        let message = format!("<message xmlns='{}' from='{ROOM}/{nick}' type='groupchat'>", ns::CLIENT);

        let forwarded =
            format!("<delay xmlns='{}' stamp='{time}'/>{message}<body>{body}</body>{id}{real_jid}</message>", ns::DELAY);
        let forwarded = format!("<forwarded xmlns='{}'>{forwarded}</forwarded>", ns::FORWARD);
        format!(
            "<message from='{ROOM}' {TO}><result xmlns='{}' queryid='{query}' id='{name}'>{forwarded}</result></message>",
            ns::MAM
        )
    }

    fn refuse(&mut self, request: &Stanza, condition: &str) {
        if request.may_be_answered() {
            self.reply(request, "error", &error(condition));
        }
    }

    fn reply(&mut self, request: &Stanza, kind: &str, payload: &str) {
        let name = request.name().as_str();
        let from = request.head().to.as_ref().unwrap();
        let id = request.head().id.as_deref().unwrap_or("none");
        self.stream.push_back(format!("<{name} from='{from}' {TO} id='{id}' type='{kind}'>{payload}</{name}>"));
    }
}

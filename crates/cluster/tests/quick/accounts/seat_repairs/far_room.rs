//! A room of another server, which answers as Prosody does unless a test changes it.

use std::collections::VecDeque;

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

#[derive(Default)]
pub struct FarRoom {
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
}

pub fn own_presence(attributes: &str, codes: &[u16]) -> String {
    let codes: String = [110].iter().chain(codes).map(|code| format!("<status code='{code}'/>")).collect();
    format!("<presence from='{SEAT}' {TO} {attributes}><x xmlns='{}'>{codes}</x></presence>", ns::MUC_USER)
}

fn error(condition: &str) -> String {
    let kind = if condition == "remote-server-timeout" { "wait" } else { "cancel" };
    format!("<error type='{kind}'><{condition} xmlns='{}'/></error>", ns::STANZA_ERRORS)
}

fn text_at(query: &Element, path: [(&str, &str); 2]) -> Option<String> {
    path.iter().try_fold(query, |parent, (name, namespace)| parent.child(name, namespace)).map(Element::text)
}

impl FarRoom {
    pub fn bodies(&self) -> Vec<String> {
        self.lines.iter().map(|line| line.body.clone()).collect()
    }

    pub fn say(&mut self, nick: &'static str, body: String, now: Timestamp) {
        self.lines.push(Line { nick, body, time: Timestamp(now.0 / 1000 * 1000) });
        if self.is_seated {
            self.stream.push_back(self.live(self.lines.len() - 1));
        }
    }

    pub fn live(&self, number: usize) -> String {
        let Line { nick, body, .. } = &self.lines[number];
        let id = format!("<stanza-id xmlns='{}' by='{ROOM}' id='{number}'/>", ns::STANZA_ID);
        let id = if self.lacks_archive { "" } else { &id };
        format!("<message from='{ROOM}/{nick}' {TO} type='groupchat'><body>{body}</body>{id}</message>")
    }

    pub fn take(&mut self, stanza: &Stanza) {
        let word = match stanza {
            Stanza::Presence(presence) if presence.kind == PresenceKind::Unavailable => "leave",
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

        self.is_seated = true;
        self.stream.push_back(own_presence("", if self.is_destroyed { &[201] } else { &[] }));
    }

    fn answer(&mut self, stanza: &Stanza, iq: &Iq, word: &str) {
        match word {
            _ if self.is_destroyed => self.refuse(stanza, "item-not-found"),
            "ping" if !self.is_seated => {
                self.refuse(stanza, if self.is_bridge { "remote-server-not-found" } else { "not-acceptable" })
            }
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
            Some(after) if after.parse::<usize>().unwrap() < self.expired => return self.refuse(stanza, "item-not-found"),
            Some(after) => after.parse::<usize>().unwrap() + 1,
            None => {
                let start = query.child("x", ns::DATA).unwrap().children().last().unwrap().child("value", ns::DATA).unwrap();
                let start = Timestamp::parse(&start.text()).unwrap().0 / 1000 * 1000;
                self.lines.partition_point(|line| line.time.0 < start).max(self.expired)
            }
        };

        let page = first..self.lines.len().min(first + max);
        for number in page.clone() {
            let result = self.result(query.attribute("queryid").unwrap(), number);
            self.stream.push_back(self.forgery.map_or(result.clone(), |forge| forge(result)));
        }

        let last = page.clone().last().map(|last| format!("<last>{last}</last>")).unwrap_or_default();
        let is_complete = page.end >= self.lines.len();
        let fin = format!("<fin xmlns='{}' complete='{is_complete}'><set xmlns='{}'>{last}</set></fin>", ns::MAM, ns::RSM);
        self.reply(stanza, "result", &fin);
    }

    fn result(&self, query: &str, number: usize) -> String {
        let Line { nick, body, time } = &self.lines[number];
        let real_jid = format!("<x xmlns='{}'><item jid='puck@far/wood'/></x>", ns::MUC_USER);
        let message = format!("<message xmlns='{}' from='{ROOM}/{nick}' type='groupchat'>", ns::CLIENT);

        let forwarded = format!("<delay xmlns='{}' stamp='{time}'/>{message}<body>{body}</body>{real_jid}</message>", ns::DELAY);
        let forwarded = format!("<forwarded xmlns='{}'>{forwarded}</forwarded>", ns::FORWARD);
        format!(
            "<message from='{ROOM}' {TO}><result xmlns='{}' queryid='{query}' id='{number}'>{forwarded}</result></message>",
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

//! A room of another server, which answers as Prosody does unless a test changes it.

mod archive;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use conclave_xmpp::{Element, Iq, Message, MessageKind, Presence, PresenceKind, Stanza, Timestamp, ns};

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
    /// ejabberd begins with its oldest line if it does not know the id in `after`.
    pub ignores_unknown_id: bool,
    /// ejabberd and MongooseIM remove an occupant after a bounce with a text, and without status 333.
    pub omits_333: bool,
    /// ejabberd sends the subject of a join without a delay.
    pub omits_subject_delay: bool,
    /// biboumi hears nothing while it has no occupant.
    pub archives_only_while_seated: bool,
    /// Whether a new subject gets an id, and a place in the archive.
    pub archives_subjects: bool,
    /// Whether the archive's stamps have milliseconds.
    pub has_exact_stamps: bool,
    /// Whether a member may read the lists of affiliations.
    pub shows_members: bool,
    /// Conclave gives the subject of a join the id of the last line before it was set.
    pub names_subject: bool,
    /// The most lines of a page, if that is less than a query asks for.
    pub page_max: Option<usize>,
    /// How far the server's clock is ahead, in milliseconds.
    pub clock_ms: i64,
}

/// Another occupant. Each is a member until it is banned.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Other {
    /// The bare JID.
    pub address: String,
    pub status: String,
}

#[derive(Default)]
pub struct FarRoom {
    pub habits: Habits,
    /// By nick.
    pub others: BTreeMap<String, Other>,
    /// Everybody who has ever joined, and is not banned.
    pub members: BTreeSet<String>,
    pub joins: usize,
    pub subject: String,
    /// Ann's.
    pub nick: String,
    pub lacks_voice: bool,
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
    /// All stanzas of a twin of Ann, who never loses her seat or her stream. `None` until Ann's first join.
    pub unbroken: Option<Vec<String>>,
    /// A word for each stanza that Ann's server has sent.
    pub requests: Vec<&'static str>,
    /// With the reactions, and the subjects that have an id.
    pub lines: Vec<Line>,
    pub bodies: Vec<String>,
}

pub struct Line {
    id: String,
    nick: &'static str,
    /// As XML.
    content: String,
    time: Timestamp,
    /// When the archive has it; `None` if it never will.
    written: Option<Timestamp>,
}

pub fn own_presence(attributes: &str, codes: &[u16]) -> String {
    let codes: String = [110].iter().chain(codes).map(|code| format!("<status code='{code}'/>")).collect();
    format!("<presence from='{SEAT}' {TO} {attributes}><x xmlns='{}'>{codes}</x></presence>", ns::MUC_USER)
}

fn presence_of(nick: &str, Other { address, status }: &Other) -> String {
    let item = format!("<x xmlns='{}'><item affiliation='member' jid='{address}/1'/></x>", ns::MUC_USER);
    format!("<presence from='{ROOM}/{nick}' {TO}><status>{status}</status>{item}</presence>")
}

fn leave_of(nick: &str, details: &str) -> String {
    format!("<presence from='{ROOM}/{nick}' {TO} type='unavailable'><x xmlns='{}'>{details}</x></presence>", ns::MUC_USER)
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

impl FarRoom {
    /// The line's id is its number.
    pub fn say(&mut self, nick: &'static str, body: String, now: Timestamp) {
        self.post(self.bodies.len().to_string(), nick, format!("<body>{body}</body>"), now);
        self.bodies.push(body);
    }

    pub fn react(&mut self) {
        let reactions =
            format!("<reactions xmlns='{}' id='0'><reaction>{}</reaction></reactions>", ns::REACTIONS, self.lines.len());
        self.post(format!("aside{}", self.lines.len()), "Puck", reactions, self.now);
    }

    pub fn set_subject(&mut self, subject: &str) {
        self.subject = subject.to_owned();
        self.subject_after = self.bodies.len().saturating_sub(1);

        let content = format!("<subject>{subject}</subject>");
        if self.habits.archives_subjects {
            self.post(format!("aside{}", self.lines.len()), "Puck", content, self.now);
        } else {
            self.broadcast(format!("<message from='{ROOM}/Puck' {TO} type='groupchat'>{content}</message>"));
        }
    }

    fn post(&mut self, id: String, nick: &'static str, content: String, now: Timestamp) {
        let precision_ms = if self.habits.has_exact_stamps { 1 } else { 1000 };
        let time = Timestamp(now.0.saturating_add_signed(self.habits.clock_ms) / precision_ms * precision_ms);

        let is_heard = self.is_seated || !self.habits.archives_only_while_seated;
        let written = is_heard.then(|| now.plus(self.habits.write_ms));

        self.lines.push(Line { id, nick, content, time, written });
        self.broadcast(self.live(self.lines.len() - 1));
    }

    /// Another occupant joins, or changes its presence.
    pub fn show(&mut self, nick: &str, status: &str) {
        let address = self.others.get(nick).map(|other| other.address.clone()).unwrap_or_else(|| {
            self.joins += 1;
            format!("person{}@far", self.joins)
        });
        self.members.insert(address.clone());

        let other = Other { address, status: status.to_owned() };
        if self.others.insert(nick.to_owned(), other.clone()).as_ref() != Some(&other) {
            self.broadcast(presence_of(nick, &other));
        }
    }

    pub fn leave(&mut self, nick: &str) {
        if let Some(Other { address, .. }) = self.others.remove(nick) {
            self.broadcast(leave_of(nick, &format!("<item affiliation='member' jid='{address}/1'/>")));
        }
    }

    pub fn ban(&mut self, nick: &str) {
        if let Some(Other { address, .. }) = self.others.remove(nick) {
            self.members.remove(&address);
            self.broadcast(leave_of(nick, &format!("<item affiliation='outcast' jid='{address}/1'/><status code='301'/>")));
        }
    }

    /// Nothing happens unless `old` is in use, and `new` is free.
    pub fn rename(&mut self, old: &str, new: &str) {
        let Some(other) = self.others.get(old).filter(|_| !self.others.contains_key(new)).cloned() else { return };
        self.others.remove(old);
        self.others.insert(new.to_owned(), other.clone());

        let item = format!("<item affiliation='member' jid='{}/1' nick='{new}'/>", other.address);
        self.broadcast(leave_of(old, &format!("{item}<status code='303'/>")));
        self.broadcast(presence_of(new, &other));
    }

    pub fn set_voice(&mut self, has_voice: bool) {
        self.lacks_voice = !has_voice;
        self.broadcast(self.presence_of_ann(&[]));
    }

    pub fn whisper(&mut self, body: &str) {
        self.broadcast(format!("<message from='{ROOM}/Puck' {TO} type='chat'><body>{body}</body></message>"));
    }

    /// The room takes Ann's seat, because a stanza for her has bounced.
    pub fn remove_for_bounce(&mut self) {
        let removal = if self.habits.omits_333 {
            let text = format!("<status>{} hat einen Fehler (service-unavailable) gesendet</status>", self.nick);
            leave_of(&self.nick, "<status code='110'/>").replace("</presence>", &format!("{text}</presence>"))
        } else {
            leave_of(&self.nick, "<status code='110'/><status code='333'/>")
        };

        if std::mem::take(&mut self.is_seated) {
            self.stream.push_back(removal);
        }
    }

    fn presence_of_ann(&self, codes: &[u16]) -> String {
        let item = format!("<item role='{}'/></x>", if self.lacks_voice { "visitor" } else { "participant" });
        own_presence("", codes).replace(SEAT, &format!("{ROOM}/{}", self.nick)).replace("</x>", &item)
    }

    pub fn show_typing(&mut self) {
        let id = if self.habits.names_chat_states { stanza_id("typing") } else { String::new() };
        let state = format!("<composing xmlns='{}'/>", ns::CHAT_STATES);
        self.broadcast(format!("<message from='{ROOM}/Puck' {TO} type='groupchat'>{state}{id}</message>"));
    }

    fn broadcast(&mut self, stanza: String) {
        if let Some(unbroken) = &mut self.unbroken {
            unbroken.push(stanza.clone());
        }
        if self.is_seated {
            self.stream.push_back(stanza);
        }
    }

    pub fn live(&self, place: usize) -> String {
        let Line { id, nick, content, .. } = &self.lines[place];
        let id = if self.lacks_archive { String::new() } else { stanza_id(id) };
        format!("<message from='{ROOM}/{nick}' {TO} type='groupchat'>{content}{id}</message>")
    }

    pub fn take(&mut self, stanza: &Stanza) {
        let word = match stanza {
            Stanza::Presence(presence) if presence.kind == PresenceKind::Unavailable => "leave",
            Stanza::Presence(presence) if presence.payloads.iter().all(|payload| !payload.is("x", ns::MUC)) => "presence",
            Stanza::Presence(_) => "join",
            Stanza::Iq(iq) if !iq.is_request() => "pong",
            Stanza::Iq(iq) if iq.payload().unwrap().is("ping", ns::PING) => "ping",
            Stanza::Iq(iq) if iq.payload().unwrap().is("query", ns::MAM) => "page",
            Stanza::Iq(iq) if iq.payload().unwrap().is("query", ns::MUC_ADMIN) => "members",
            Stanza::Message(message) if message.kind == MessageKind::Chat => "whisper",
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
            (Reach::Answers, Stanza::Message(_)) if word == "whisper" => {}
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

        if self.others.contains_key(nick_in(stanza)) {
            return self.refuse(stanza, "conflict");
        }

        let start = self.stream.len();
        let lists = !(self.is_seated && self.habits.lists_only_once);
        if lists {
            self.stream.extend(self.others.iter().map(|(nick, other)| presence_of(nick, other)));
        }

        // Only the twin gets status 303 for the nick of a new seat.
        if !self.is_seated {
            self.rename_ann(nick_in(stanza));
        }
        self.is_seated = true;
        self.follow(stanza, join);

        if lists {
            self.stream.push_back(self.subject_of_join());
        }
        if self.unbroken.is_none() {
            self.unbroken = Some(self.stream.range(start..).cloned().collect());
        }
    }

    fn subject_of_join(&self) -> String {
        let mut content = format!("<subject>{}</subject>", self.subject);
        if !self.habits.omits_subject_delay {
            content += &format!("<delay xmlns='{}' stamp='{}'/>", ns::DELAY, self.now);
        }
        if self.habits.names_subject {
            content += &stanza_id(self.subject_after);
        }
        format!("<message from='{ROOM}' {TO} type='groupchat'>{content}</message>")
    }

    /// Takes a presence of Ann, who has a seat.
    fn follow(&mut self, stanza: &Stanza, presence: &Presence) {
        let nick = nick_in(stanza);
        if self.others.contains_key(nick) {
            return self.refuse(stanza, "conflict");
        }
        self.rename_ann(nick);

        let status = presence.payloads.iter().find(|payload| payload.is("status", ns::CLIENT));
        self.status = status.map(Element::text).unwrap_or_default();
        self.broadcast(self.presence_of_ann(if self.is_destroyed { &[201] } else { &[] }));
    }

    fn rename_ann(&mut self, new: &str) {
        let old = std::mem::replace(&mut self.nick, new.to_owned());
        if old != new {
            self.broadcast(leave_of(&old, &format!("<item nick='{new}'/><status code='110'/><status code='303'/>")));
        }
    }

    fn answer(&mut self, stanza: &Stanza, iq: &Iq, word: &str) {
        match word {
            _ if self.is_destroyed => self.refuse(stanza, "item-not-found"),
            "ping" if !self.is_seated => {
                self.refuse(stanza, if self.is_bridge { "remote-server-not-found" } else { "not-acceptable" })
            }
            "ping" if nick_in(stanza) != self.nick => self.refuse(stanza, "item-not-found"),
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
            "members" => self.give_members(stanza, iq.payload().unwrap()),
            _ if self.lacks_archive => self.reply(stanza, "result", &format!("<fin xmlns='{}' complete='true'/>", ns::MAM)),
            _ => self.give_page(stanza, iq.payload().unwrap()),
        }
    }

    fn give_members(&mut self, stanza: &Stanza, query: &Element) {
        if !self.habits.shows_members {
            return self.refuse(stanza, "forbidden");
        }

        let is_for_members = query.child("item", ns::MUC_ADMIN).unwrap().attribute("affiliation") == Some("member");
        let holders = self.members.iter().filter(|_| is_for_members);
        let items: String = holders.map(|address| format!("<item affiliation='member' jid='{address}'/>")).collect();
        self.reply(stanza, "result", &format!("<query xmlns='{}'>{items}</query>", ns::MUC_ADMIN));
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

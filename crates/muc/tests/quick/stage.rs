//! A stage for one room: lines of `name: stanza` in, lines of `name < stanza` out, in the order of sending.

#![allow(dead_code, missing_docs, clippy::unwrap_used)] // each test file uses a part of it

mod part;

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_muc::PrivilegeUse;
use conclave_muc::archive::{self, ArchivedMessage};
use conclave_muc::consent::{Assignment, Guard, Requested, Verdict};
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{
    AbsenceSettings, Audience, Change, ClockTime, Context, Effect, Entry, Letter, Origin, Outcome, RequestBody, Room,
    RoomRequest, RoomTeams, Seats, Service, View, What,
};
use conclave_xmpp::parser::{NAMESPACES_MAX, Parser, ParserLimits, XmlEvent};
use conclave_xmpp::{Attachment, BareJid, Encoded, FullJid, Message, Session, Stanza, Timestamp};
use expect_test::Expect;
pub use part::Part;

const LIMITS: ParserLimits = ParserLimits {
    stanza_bytes_max: 4_000_000,
    depth_max: 50,
    attributes_max: 50,
    namespaces_max: NAMESPACES_MAX,
    stream_bytes_max: None,
};

/// The groups of a room that has been detached from all.
struct NoTeams;

impl RoomTeams for NoTeams {
    fn any_name(&self) -> Option<&str> {
        None
    }

    fn name_for(&self, _: &BareJid) -> Option<&str> {
        None
    }
}

pub struct Stage {
    pub room: Room,
    pub now: Timestamp,
    pub service: Service,
    pub rooms_full: bool,
    pub guard: Guard,
    /// The stream of another server on which the next stanzas come.
    pub stream: Option<u64>,
    /// What the backend answers.
    pub verdict: Verdict,
    /// What the backend was asked.
    pub questions: Vec<Requested>,
    /// What only the rights of a service admin have allowed.
    pub privilege_uses: Vec<PrivilegeUse>,
    /// Turns a decided change into the one that an older version would have logged.
    pub as_logged: fn(&mut Change),
    seats: Seats<FullJid>,
    pub index: u64,
    ids: BTreeMap<String, u64>,
    places: BTreeMap<String, u64>,
    out: String,
    wire: Vec<(FullJid, String)>,
    /// The archive of the room.
    pub kept: Vec<ArchivedMessage>,
}

impl Stage {
    pub fn new() -> Stage {
        let service = Service {
            admins: vec![BareJid::parse("admin@h").unwrap()],
            occupants_max: 100,
            history_max: 50,
            groupchat_bytes_max: 2000,
            lock_milliseconds: 300_000,
            secret: [7; 32],
            ..Service::default()
        };
        Stage {
            room: Room::absent(BareJid::parse("r@c").unwrap()),
            now: Timestamp(1_700_000_000_000),
            service,
            rooms_full: false,
            guard: Guard::default(),
            stream: None,
            verdict: Verdict::Allow(Assignment::default()),
            questions: Vec::new(),
            privilege_uses: Vec::new(),
            as_logged: |_| {},
            seats: Seats::default(),
            index: 0,
            ids: BTreeMap::new(),
            places: BTreeMap::new(),
            out: String::new(),
            wire: Vec::new(),
            kept: Vec::new(),
        }
    }

    /// A room that `owner` has entered as `Owner` and opened as it is.
    pub fn opened() -> Stage {
        let mut stage = Stage::new();
        stage.play(
            "owner: <presence to='r@c/Owner'><x xmlns='http://jabber.org/protocol/muc'/></presence>
             owner: <iq id='open' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>",
        );
        stage
    }

    /// Plays lines and returns what was sent because of them. `name/resource` names another session of the same account, and
    /// `@domain` a server.
    pub fn play(&mut self, script: &str) -> String {
        for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (who, stanza) = line.split_once(": ").expect("name: stanza");
            match stanza {
                "DETACHED" => self.happen(Change::Detach { attachment: self.attachment(who) }),
                "LOST" => self.happen(Change::Lost { attachment: self.attachment(who) }),
                "EXPIRED" => self.expire(who),
                "REATTACHED" => {
                    self.places.insert(who.to_owned(), self.index + 100);
                    self.happen(Change::Reattach { session: self.session(who), attachment: self.attachment(who) });
                }
                // From now on `who` is a new session, on another connection.
                "ELSEWHERE" => {
                    self.places.insert(who.to_owned(), self.index + 100);
                    *self.ids.entry(who.to_owned()).or_insert(1) += 1;
                }
                "GONE" => self.ask(who, RequestBody::Gone { presence: Vec::new() }),
                "BOUND ANEW" => *self.ids.entry(who.to_owned()).or_insert(1) += 1,
                // From now on `who` is the session that was bound before.
                "FORMER" => *self.ids.entry(who.to_owned()).or_insert(1) -= 1,
                stanza => self.ask(who, RequestBody::Stanza(parse(stanza).into())),
            }
        }
        std::mem::take(&mut self.out)
    }

    /// Like [`Stage::play`], with the entries of an older version.
    pub fn play_as_logged(&mut self, as_logged: fn(&mut Change), script: &str) -> String {
        let usual = std::mem::replace(&mut self.as_logged, as_logged);
        let sent = self.play(script);

        self.as_logged = usual;
        sent
    }

    /// Sends one stanza, and returns the stanzas that the sender gets, as bytes on the wire.
    pub fn answers(&mut self, who: &str, stanza: &str) -> Vec<String> {
        self.wire.clear();
        self.play(&format!("{who}: {stanza}"));
        let to = full(who);
        self.wire.iter().filter(|(receiver, _)| *receiver == to).map(|(_, stanza)| stanza.clone()).collect()
    }

    /// Lets the service itself ask, and returns what was sent because of that.
    pub fn serve(&mut self, request: &ServiceRequest) -> String {
        self.ask(SERVICE, RequestBody::Stanza(request.stanza(&self.room.jid().clone()).into()));
        std::mem::take(&mut self.out)
    }

    /// The answer to a question of the service, as bytes on the wire.
    pub fn answers_to_service(&mut self, request: &ServiceRequest) -> String {
        self.all_answers_to_service(request).pop().unwrap()
    }

    /// Like `answers_to_service`, for an answer of several stanzas.
    pub fn all_answers_to_service(&mut self, request: &ServiceRequest) -> Vec<String> {
        self.wire.clear();
        self.serve(request);
        self.wire.drain(..).map(|(_, stanza)| stanza).collect()
    }

    /// Applies a change that no session asked for.
    pub fn happen(&mut self, change: Change) {
        self.index += 1;
        self.commit(Entry {
            index: self.index,
            time: self.now,
            origin: None,
            notes_use: true,
            archives: true,
            dates_members: self.dates(&change),
            change,
        });
    }

    /// Ends the seats that the service's settings no longer allow, as a home does. Returns what was sent because of that.
    pub fn follow_settings(&mut self) -> String {
        while let Some(change) = self.room.unseating(&self.service) {
            self.happen(change);
        }
        std::mem::take(&mut self.out)
    }

    /// Ends what has expired, and tells the applicants of closed requests, as a home does. Returns what was sent because of that.
    pub fn tick(&mut self) -> String {
        let clock = ClockTime(self.now.0);
        while self.room.next_end().is_some_and(|end| end <= clock) {
            match self.room.outcome_notice() {
                Some(notice) => {
                    self.note(notice.to.as_str(), &notice.stanza);
                    self.happen(notice.told);
                }
                None => self.happen(self.room.ended(clock).unwrap()),
            }
        }
        std::mem::take(&mut self.out)
    }

    /// Ends the grace of a session. If the session is not detached, the grace counts from the last entry.
    fn expire(&mut self, who: &str) {
        let session = self.session(who);
        let since =
            self.room.detached().find(|detached| detached.session == session).map_or(self.index, |detached| detached.since);
        self.happen(Change::Expire { session, since });
    }

    fn dates(&self, change: &Change) -> bool {
        change.may_begin_membership() && self.service.has(conclave_xmpp::Feature::MembershipDates)
    }

    /// The session that this name stands for now.
    pub fn session(&self, who: &str) -> Session {
        Session { jid: full(who), id: self.ids.get(who).copied().unwrap_or(1) }
    }

    /// Where the session's connection is. Each account has an attachment of its own, until the session goes elsewhere.
    pub fn attachment(&self, who: &str) -> Attachment {
        let account = who.split('/').next().unwrap_or(who);
        let first = account.bytes().fold(0u64, |sum, byte| sum.wrapping_mul(256) + u64::from(byte));
        Attachment(self.places.get(who).copied().unwrap_or(first))
    }

    /// From now on the session's connection is at `place`.
    #[allow(dead_code)] // not every file of tests needs it
    pub fn go_to(&mut self, who: &str, place: Attachment) {
        self.places.insert(who.to_owned(), place.0);
    }

    fn ask(&mut self, who: &str, what: RequestBody) {
        let request = RoomRequest {
            session: self.session(who),
            login_version: 0,
            stream: self.stream,
            attachment: self.attachment(who),
            number: 1,
            floor: 1,
            what,
            revisions: None,
            guard: self.guard.clone(),
        };
        self.judge(request);
    }

    fn judge(&mut self, request: RoomRequest) {
        let context = Context {
            now: self.now,
            clock: ClockTime(self.now.0),
            service: Arc::new(self.service.clone()),
            rooms_full: self.rooms_full,
            disk_full: false,
        };
        let decided = self.room.decide(&request, &context);
        self.privilege_uses.extend(decided.iter().filter_map(|outcome| self.room.privilege_used(&request, &context, outcome)));

        match decided {
            Ok(Outcome::Log(mut change)) => {
                (self.as_logged)(&mut change);

                let (iq, presence) = match request.what.stanza() {
                    Some(Stanza::Iq(iq)) => (iq.head.id.clone(), None),
                    Some(Stanza::Presence(presence)) => (None, presence.head.id.clone()),
                    _ => (None, None),
                };
                self.index += 1;
                let origin = Some(Origin {
                    session: request.session.clone(),
                    attachment: request.attachment,
                    number: 1,
                    floor: 1,
                    iq,
                    presence,
                });
                self.commit(Entry {
                    index: self.index,
                    time: self.now,
                    origin,
                    notes_use: true,
                    archives: true,
                    dates_members: self.dates(&change),
                    change,
                });
            }
            Ok(Outcome::Send(effects) | Outcome::AskModerators { effects, .. }) => self.send(&effects),
            Ok(Outcome::Ask(iq)) => self.send(&[Effect::answer(&iq.asked, iq.stanza)]),
            Ok(Outcome::Answered { asker, answer, .. }) => self.send(&[Effect::answer(&asker, answer)]),
            Ok(Outcome::Archive(query)) => {
                let Ok(stanzas) = archive::answer(&query, &Part::live(&self.kept));
                stanzas.iter().for_each(|stanza| self.write(&request.session.jid, stanza));
            }
            Ok(Outcome::Letters { first, letters }) => {
                first.into_iter().for_each(|change| self.happen(change));
                letters.iter().for_each(|letter| self.deliver(letter));
            }
            Ok(Outcome::LookUp(lookup)) => {
                let Ok(revisions) = archive::look_up(&lookup, &[Part::live(&self.kept)]);
                self.judge(RoomRequest { revisions: Some(revisions), ..request });
            }
            Ok(Outcome::Consult(consultation)) => {
                let verdict = self.verdict.clone().covering_creation(consultation.question.creates_room());
                self.questions.push(consultation.question.requested);
                let guard = Guard { verdict: Some(verdict), ..self.guard.clone() };
                self.judge(RoomRequest { guard, ..request });
            }
            Ok(Outcome::LogEach { changes, reply }) => {
                changes.into_iter().for_each(|change| self.happen(change));
                self.write(&request.session.jid, &reply);
            }
            Ok(Outcome::Nothing) => {}
            Err(refusal) => {
                let RequestBody::Stanza(stanza) = &request.what else { panic!("only stanzas are refused") };
                if let Some(reply) = stanza.error_reply(&refusal.to_error(self.room.jid())) {
                    self.write(&request.session.jid, &reply);
                }
            }
        }
    }

    fn commit(&mut self, entry: Entry) {
        let mut archived = Vec::new();
        let effects = self.room.apply_and_archive(&entry, &mut archived);
        archived.into_iter().for_each(|change| change.apply_to(&mut self.kept));
        self.send(&effects);

        if let Some(Effect::Send { what: What::Message { message, .. }, .. }) = effects.first() {
            self.room
                .copies_of_retraction(&entry.change, message, self.absence_terms())
                .iter()
                .for_each(|copy| self.deliver(copy));
        }
    }

    fn send(&mut self, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::Seat(change) => self.seats.apply(change, |session| Some(session.jid.clone())),
                Effect::List { to, list } => {
                    let mut stanzas = Vec::new();
                    self.seats.each(&Audience::Session(to.clone()), None, |_, view| stanzas.extend(list.stanzas(view)));
                    stanzas.iter().for_each(|stanza| self.write(&to.jid, stanza));
                }
                Effect::Send { to, what } => {
                    let mut receivers = Vec::new();
                    match to {
                        Audience::Session(session) if self.seats.get(session).is_none() => {
                            receivers.push((session.jid.clone(), View::Plain));
                        }
                        to => self.seats.each(to, what.shown_nick(), |jid, view| receivers.push((jid.clone(), view))),
                    }
                    for (jid, view) in receivers {
                        self.write(&jid, &what.encode(view));
                    }
                    if let What::Message { message, delayed: false } = what {
                        self.room.copies_for_mentioned(message, self.absence_terms()).iter().for_each(|copy| self.deliver(copy));
                    }
                }
            }
        }
    }

    /// Does what the receiver's shard does: it delivers a letter, or the other message if the receiver is not online. Nobody whose
    /// name begins with `absent` is.
    fn absence_terms(&self) -> AbsenceSettings<'static> {
        AbsenceSettings { teams: &NoTeams, guards_joins: self.guard.joins }
    }

    fn deliver(&mut self, letter: &Letter) {
        let to = |message: &Message| message.head.to.clone().unwrap();
        let is_absent = to(&letter.message).as_str().starts_with("absent");
        let message = if is_absent { letter.undelivered.clone() } else { Some(letter.message.clone()) };
        if let Some(message) = message {
            self.note(to(&message).as_str(), &Stanza::Message(message).relayed_from(letter.room.as_str()));
        }
    }

    fn write(&mut self, to: &FullJid, stanza: &Encoded) {
        self.wire.push((to.clone(), String::from_utf8(stanza.for_receiver(to.as_str())).unwrap()));
        self.note(to.as_str(), stanza);
    }

    fn note(&mut self, to: &str, stanza: &Encoded) {
        let name = to.replace("c/administration", SERVICE).replace("@h/1", "").replace("@h", "");
        let text = format!("{stanza:?}").replace(" to='TO'", "");
        self.out.push_str(&format!("{name} < {}\n", shortened(&text)));
    }
}

/// The stanza without the parts that are the same in every stanza.
fn shortened(text: &str) -> String {
    let mut text = text
        .replace("<x xmlns='vcard-temp:x:update'/>", "")
        .replace(" xmlns='http://jabber.org/protocol/muc#", " #='")
        .replace(" xmlns='http://jabber.org/protocol/muc'", " #='muc'")
        .replace(" xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'", "");
    while let Some(start) = text.find("<occupant-id ") {
        let end = start + text[start..].find("/>").unwrap() + 2;
        text.replace_range(start..end, "");
    }
    text
}

/// Stands for the service itself in scripts.
pub const SERVICE: &str = "SERVICE";

fn full(who: &str) -> FullJid {
    if who == SERVICE {
        return FullJid::parse("c/administration").unwrap();
    }
    let jid = match who.split_once('/') {
        Some((account, resource)) => format!("{account}@h/{resource}"),
        None if who.contains('@') => format!("{}/1", who.trim_start_matches('@')),
        None => format!("{who}@h/1"),
    };
    FullJid::parse(&jid).unwrap()
}

pub fn parse(stanza: &str) -> Stanza {
    let mut parser = Parser::new(LIMITS);
    parser.push(b"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' version='1.0'>");
    parser.push(stanza.as_bytes());
    loop {
        match parser.next().expect(stanza) {
            Some(XmlEvent::Element(element)) => return Stanza::from_element(element).expect(stanza),
            Some(_) => {}
            None => panic!("incomplete: {stanza}"),
        }
    }
}

/// This element makes a presence a join.
pub const JOIN: &str = "<x xmlns='http://jabber.org/protocol/muc'/>";

pub fn join(who: &str, nick: &str) -> String {
    format!("{who}: <presence to='r@c/{nick}'>{JOIN}</presence>\n")
}

pub fn configure(fields: &[(&str, &str)]) -> String {
    let field = |(var, value): &(&str, &str)| format!("<field var='{var}'><value>{value}</value></field>");
    let fields: String = fields.iter().map(field).collect();
    format!(
        "owner: <iq id='c' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'>\
         <field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>{fields}</x></query></iq>\n"
    )
}

pub fn admin(who: &str, items: &str) -> String {
    format!("{who}: <iq id='a' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#admin'>{items}</query></iq>\n")
}

pub fn list(who: &str, item: &str) -> String {
    format!("{who}: <iq id='l' type='get' to='r@c'><query xmlns='http://jabber.org/protocol/muc#admin'>{item}</query></iq>\n")
}

/// Compares a transcript with its snapshot. Unlike `Expect::assert_eq`, it lets a test state the input before the output.
pub trait Transcript {
    fn assert_is(&self, expected: Expect);
}

impl Transcript for str {
    fn assert_is(&self, expected: Expect) {
        expected.assert_eq(self);
    }
}

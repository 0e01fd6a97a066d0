//! I29 through rooms. A blocked user and a friend send the same stanzas to one user, on every path that rooms offer.
//!
//! The id of a stanza names its sender and its path. The checks look only at what the clients have read.

use conclave_xmpp::{BareJid, Element, ns};

use super::Play;
use super::client_stream::State;
use crate::simulation::stanzas;
use crate::traffic::client::{is_error, stanza};

/// Positions among the phones. The friend owns the rooms.
const FRIEND: usize = 0;
const BLOCKED: usize = 1;
const USER: usize = 3;

/// It shows real JIDs, so the block of the account applies.
const OPEN: &str = "open@rooms.example.org";
/// It hides real JIDs. The user blocks the occupant JID.
const MASKED: &str = "masked@rooms.example.org";
/// It hides real JIDs, and the user blocks no occupant. Its private messages must arrive, or she would learn who sends them.
const SECRET: &str = "secret@rooms.example.org";
/// It hides real JIDs. The user is an absent member.
const AWAY: &str = "away@rooms.example.org";

pub struct BlockingPlay {
    play: Play,
    sent: Vec<Sent>,
}

struct Sent {
    id: String,
    sender: usize,
    path: Path,
}

/// A way to the user.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Path {
    Private(&'static str),
    Error(&'static str),
    Iq(&'static str),
    Decline,
    Invitation,
    Mention,
}

const PATHS: [Path; 10] = [
    Path::Private(OPEN),
    Path::Private(MASKED),
    Path::Private(SECRET),
    Path::Error(OPEN),
    Path::Error(MASKED),
    Path::Iq(OPEN),
    Path::Iq(MASKED),
    Path::Decline,
    Path::Invitation,
    Path::Mention,
];

impl BlockingPlay {
    pub fn start(seed: u64) -> BlockingPlay {
        let mut blocking = BlockingPlay { play: Play::start(seed), sent: Vec::new() };
        for room in [OPEN, MASKED, SECRET, AWAY] {
            let whois = if room == OPEN { "anyone" } else { "moderators" };
            blocking.open(room, &[("whois", whois), ("forwardmentions", "1")]);
        }

        for room in [OPEN, MASKED, SECRET] {
            blocking.send(USER, stanzas::join(room, "User", None));
        }
        let items = format!("<item jid='{}'/><item jid='{MASKED}/Blocked'/>", blocking.account(BLOCKED));
        blocking.send(USER, stanza(&format!("<iq type='set' id='block'><block xmlns='{}'>{items}</block></iq>", ns::BLOCKING)));
        blocking.send(USER, stanza("<presence/>"));
        blocking.play.settle();
        blocking
    }

    /// Each path works for the friend, and each blocked IQ gets one error.
    pub fn check_without_faults(&mut self) {
        // A burst could overflow a stream between nodes, which loses the stanzas that are not logged.
        for path in PATHS {
            self.send_both(path);
            self.play.settle();
        }
        self.check();

        for sent in &self.sent {
            assert!(sent.is_blocked() || self.arrivals(sent).len() == 1, "I29: {} is not blocked, but does not arrive", sent.id);
            if sent.is_blocked() && matches!(sent.path, Path::Iq(_)) {
                assert_eq!(self.errors(sent), 1, "I24: the answers to {}", sent.id);
            }
        }
    }

    /// Both go on sending during a fault, and while the user resumes her session at any node.
    pub fn endure(&mut self, fault: fn(&Play)) {
        self.play.phones[USER].stream.disconnect(true);
        fault(&self.play);

        for _ in 0..12 {
            let path = *self.play.cluster.pick(&PATHS);
            self.send_both(path);
            self.send_both(Path::Private(OPEN));
            self.play.run(30);
        }
        self.play.settle();
        self.play.recover();
    }

    pub fn check(&mut self) {
        self.play.settle();
        assert!(self.play.phones.iter().all(|phone| phone.stream.state == State::Online), "I17: a client cannot resume");

        for sent in self.sent.iter().filter(|sent| sent.is_blocked()) {
            assert!(self.arrivals(sent).is_empty(), "I29: {} arrives despite the block", sent.id);
        }
        for stanza in &self.play.phones[USER].others {
            assert!(stanza.child("inviter", ns::INVITER).is_none(), "I19: {stanza:?} names a hidden sender");
        }

        self.check_private_messages(FRIEND, OPEN);
        self.check_private_messages(FRIEND, MASKED);
        self.check_private_messages(BLOCKED, SECRET);
    }

    /// In a private group, only the friend's talk wakes the user. Each has a group, because a group pauses between pushes.
    pub fn check_pushes(&mut self) {
        let groups = ["one@rooms.example.org", "other@rooms.example.org"];
        for room in groups {
            self.open(room, &[("whois", "anyone"), ("membersonly", "1")]);
        }
        let shard = self.play.log_out_with_push(&groups);

        let before = self.play.pushes(shard);
        self.send(BLOCKED, stanzas::say(groups[0], "talk"));
        self.play.run(1000);
        assert_eq!(self.play.pushes(shard), before, "I29: the talk of the blocked user causes a push");

        self.send(FRIEND, stanzas::say(groups[1], "talk"));
        self.play.run_until("the push", |play| play.pushes(shard) > before);
    }

    /// Each arrives once and in order. It may be missing only if its sender has got an error.
    fn check_private_messages(&self, sender: usize, room: &'static str) {
        let mut places = Vec::new();
        for sent in self.sent.iter().filter(|sent| sent.sender == sender && sent.path == Path::Private(room)) {
            let arrivals = self.arrivals(sent);
            assert!(arrivals.len() <= 1, "I4: {} arrives twice", sent.id);
            assert!(arrivals.len() + self.errors(sent) > 0, "I3: {} is lost without an error", sent.id);
            places.extend(arrivals);
        }
        assert!(places.is_sorted(), "I1: the private messages in {room} are out of order");
    }

    /// The friend creates a room with both others as members, and the blocked user enters it.
    fn open(&mut self, room: &str, fields: &[(&str, &str)]) {
        self.send(FRIEND, stanzas::join(room, "Friend", None));
        self.send(FRIEND, stanzas::configure(room, "open", fields));
        for (member, nick) in [(BLOCKED, "Blocked"), (USER, "User")] {
            let item = format!("<item affiliation='member' jid='{}' nick='{nick}'/>", self.account(member));
            let query = format!("<query xmlns='{}'>{item}</query>", ns::MUC_ADMIN);
            self.send(FRIEND, stanza(&format!("<iq type='set' id='member' to='{room}'>{query}</iq>")));
        }
        self.play.settle();

        self.send(BLOCKED, stanzas::join(room, "Blocked", None));
    }

    fn send_both(&mut self, path: Path) {
        for sender in [BLOCKED, FRIEND] {
            let id = format!("{path:?}-from-{sender}-number-{}", self.sent.len()).replace('"', "");
            self.send(sender, path.stanza(&self.account(USER), &id));
            self.sent.push(Sent { id, sender, path });
        }
    }

    fn send(&mut self, phone: usize, stanza: Element) {
        self.play.phones[phone].stream.send(stanza);
    }

    fn account(&self, phone: usize) -> BareJid {
        self.play.phones[phone].session.jid.to_bare()
    }

    /// The positions at which the user has read the stanza.
    fn arrivals(&self, sent: &Sent) -> Vec<usize> {
        let read = self.play.phones[USER].others.iter().enumerate();
        read.filter(|(_, stanza)| sent.is_in(stanza)).map(|(place, _)| place).collect()
    }

    fn errors(&self, sent: &Sent) -> usize {
        self.play.phones[sent.sender].others.iter().filter(|stanza| is_error(stanza) && sent.is_in(stanza)).count()
    }
}

impl Sent {
    fn is_blocked(&self) -> bool {
        self.sender == BLOCKED && self.path != Path::Private(SECRET)
    }

    /// A room gives the id of an IQ a prefix, and wraps a mention.
    fn is_in(&self, element: &Element) -> bool {
        element.attribute("id").is_some_and(|id| id.ends_with(&self.id)) || element.children().any(|child| self.is_in(child))
    }
}

impl Path {
    fn stanza(self, user: &BareJid, id: &str) -> Element {
        let mediated = |room: &str, name: &str| {
            stanza(&format!("<message to='{room}' id='{id}'><x xmlns='{}'><{name} to='{user}'/></x></message>", ns::MUC_USER))
        };

        match self {
            Path::Private(room) => stanzas::whisper_in(room, "User", id),
            Path::Error(room) => {
                let error = format!("<error type='modify'><bad-request xmlns='{}'/></error>", ns::STANZA_ERRORS);
                stanza(&format!("<message type='error' to='{room}/User' id='{id}'>{error}</message>"))
            }
            Path::Iq(room) => stanzas::ask_version(room, "User", id),
            Path::Decline => mediated(OPEN, "decline"),
            Path::Invitation => mediated(AWAY, "invite"),
            Path::Mention => {
                let mention =
                    Element::new("reference", ns::REFERENCE).with("type", "mention").with("uri", &format!("xmpp:{user}"));
                stanzas::say(AWAY, id).with_child(mention)
            }
        }
    }
}

//! Finds the messages of an import's file that the file's own retractions (XEP-0424, XEP-0425) name, with their corrections. Many
//! servers archive the retraction, and keep the text.

use std::collections::BTreeMap;

use sha1::{Digest, Sha1};

use crate::content::retracted_id;
use crate::{BareJid, Element, Jid, Timestamp, ns};

/// The retractions of one archive. It takes each `<result/>` of the archive, and then each of the file. It numbers all from 0.
#[derive(Default)]
pub struct FileRetractions {
    /// The owner of a personal archive.
    account: Option<BareJid>,
    /// How many of the lines are the archive's.
    archived: usize,
    lines: Vec<Line>,
    /// The latest message with an id. The key has the author too, unless it is a stanza id.
    by_id: BTreeMap<Key, usize>,
    /// By the number of the original message.
    retractions: BTreeMap<usize, Retraction>,
    /// How many retractions name the message of somebody else.
    pub foreign: u64,
}

/// What has retracted a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Retraction {
    /// Whether the file has it. Otherwise only the archive has.
    pub is_of_file: bool,
    id: String,
    time: Timestamp,
    /// The room, if a moderator has retracted the message.
    moderated_by: Option<String>,
}

/// A digest, because each id can have a kilobyte and a file millions of messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key([u8; 12]);

struct Line {
    author: Author,
    time: Timestamp,
    /// The number of the message that this one corrects, or its own.
    original: usize,
}

/// What a file says of a message's sender.
#[derive(Clone, Copy)]
struct Author {
    occupant_id: Option<Key>,
    jid: Option<Key>,
    nick: Option<Key>,
}

impl FileRetractions {
    /// For the personal archive of `account`.
    pub fn of_account(account: BareJid) -> FileRetractions {
        FileRetractions { account: Some(account), ..FileRetractions::default() }
    }

    /// Takes the archive's next result. The old server may have deleted a message whose retraction it keeps.
    pub fn add_archived(&mut self, result: &Element) {
        debug_assert_eq!(self.archived, self.lines.len(), "the archive's results precede the file's");
        self.archived += 1;

        match message_of(result).filter(|message| target_of(message).is_none()) {
            Some(message) => self.add_line(result, message),
            None => self.skip(),
        }
    }

    /// Takes the file's next result.
    pub fn add(&mut self, result: &Element) {
        let Some(message) = message_of(result) else { return self.skip() };
        let Some(id) = target_of(message) else { return self.add_line(result, message) };

        // A message that was sent here later can have the same id.
        match self.target(id, message, self.author_of(message)) {
            Some(named) if named < self.archived && self.lines[named].time > time_of(result) => {}
            Some(named) => self.retract(named, Retraction::of(result, message)),
            None => self.foreign += u64::from(self.by_id.contains_key(&Key::of(&[], id))),
        }

        // Clients that were offline must still learn of a retraction, so none is wiped (XEP-0424 §5).
        self.skip();
    }

    /// Takes the next result, which will not be imported.
    pub fn skip(&mut self) {
        let author = Author { occupant_id: None, jid: None, nick: None };
        self.lines.push(Line { author, time: Timestamp::default(), original: self.lines.len() });
    }

    /// Takes a retraction that the archive has, and the file lacks. Call this after the file's last result.
    pub fn add_late(&mut self, result: &Element) {
        let Some(message) = message_of(result) else { return };

        // Here, anybody can have taken the nick.
        let author = Author { nick: None, ..self.author_of(message) };
        let named = target_of(message).and_then(|id| self.target(id, message, author));

        let is_earlier = |named: &usize| *named >= self.archived && self.lines[*named].time <= time_of(result);
        if let Some(named) = named.filter(is_earlier) {
            self.retract(named, Retraction { is_of_file: false, ..Retraction::of(result, message) });
        }
    }

    /// The messages to wipe, by their numbers.
    pub fn into_retracted(self) -> BTreeMap<usize, Retraction> {
        let retracted = |(number, line): (usize, &Line)| Some((number, self.retractions.get(&line.original)?.clone()));
        self.lines.iter().enumerate().filter_map(retracted).collect()
    }

    fn add_line(&mut self, result: &Element, message: &Element) {
        let (number, author) = (self.lines.len(), self.author_of(message));
        let stanza_id = result.attribute("id").map(|id| Key::of(&[], id));

        // The file's copy of an archived message shares its fate.
        let copied = stanza_id.and_then(|key| self.by_id.get(&key).copied());
        let earlier = copied.or_else(|| self.own_message(author, id_in(message, "replace", ns::CORRECT)?));
        let original = earlier.map_or(number, |earlier| self.lines[earlier].original);

        let mut ids = Vec::from_iter(message.attribute("id").into_iter().chain(id_in(message, "origin-id", ns::STANZA_ID)));
        ids.dedup();
        let keys = ids.into_iter().flat_map(|id| author.keys(id)).chain(stanza_id);
        self.by_id.extend(keys.map(|key| (key, number)));
        self.lines.push(Line { author, time: time_of(result), original });
    }

    fn author_of(&self, message: &Element) -> Author {
        self.account.as_ref().map_or_else(|| Author::in_room(message), |account| Author::in_chat(message, account))
    }

    /// The message with this `id`, if `author` has sent it, or if `retraction` is from the room.
    fn target(&self, id: &str, retraction: &Element, author: Author) -> Option<usize> {
        match moderating_room(retraction) {
            Some(_) => self.by_id.get(&Key::of(&[], id)).copied(),
            None => self.own_message(author, id),
        }
    }

    fn retract(&mut self, named: usize, retraction: Retraction) {
        self.retractions.entry(self.lines[named].original).or_insert(retraction);
    }

    /// The latest message of `author` with this id of any kind.
    fn own_message(&self, author: Author, id: &str) -> Option<usize> {
        let named = author.keys(id).chain([Key::of(&[], id)]).filter_map(|key| self.by_id.get(&key).copied());
        named.filter(|named| self.lines[*named].author.is_same(author)).max()
    }
}

impl Retraction {
    fn of(result: &Element, message: &Element) -> Retraction {
        Retraction {
            is_of_file: true,
            id: message.attribute("id").or(result.attribute("id")).unwrap_or_default().to_owned(),
            time: time_of(result),
            moderated_by: moderating_room(message).map(str::to_owned),
        }
    }

    /// `result` with a tombstone in place of its message (XEP-0424 §4).
    pub fn wipe(&self, result: &Element) -> Element {
        let Some(message) = message_of(result).filter(|_| !is_wiped(result)) else { return result.clone() };

        let mut tombstone = Element::new("message", ns::CLIENT);
        for name in ["from", "to", "id", "type"] {
            tombstone = tombstone.with_some(name, message.attribute(name));
        }

        let occupant_id = is_groupchat(message).then_some(("occupant-id", ns::OCCUPANT_ID));
        let kept = [("origin-id", ns::STANZA_ID), ("replace", ns::CORRECT), ("x", ns::MUC_USER)];
        for (name, namespace) in kept.into_iter().chain(occupant_id) {
            if let Some(payload) = message.child(name, namespace) {
                tombstone.push(Element::new(name, namespace).with_some("id", payload.attribute("id")));
            }
        }

        let moderated = self.moderated_by.as_deref().map(|room| Element::new("moderated", ns::MODERATE).with("by", room));
        let retracted = Element::new("retracted", ns::RETRACT).with("id", &self.id).with("stamp", &self.time.to_string());
        tombstone.push(retracted.with_children(moderated));

        let forwarded = Element::new("forwarded", ns::FORWARD).with_children(delay_of(result).cloned()).with_child(tombstone);
        Element::new("result", ns::MAM).with_some("id", result.attribute("id")).with_child(forwarded)
    }
}

/// Whether a `<result/>` has only a tombstone, or no message at all.
pub fn is_wiped(result: &Element) -> bool {
    message_of(result).is_none_or(|message| {
        message.child("retracted", ns::RETRACT).is_some() && message.children().all(|payload| payload.name() != "body")
    })
}

/// Whether a `<result/>` has a retraction, or a moderation notice.
pub fn is_retraction(result: &Element) -> bool {
    message_of(result).and_then(target_of).is_some()
}

/// When the message of a `<result/>` was archived.
pub fn time_of(result: &Element) -> Timestamp {
    delay_of(result).and_then(|delay| Timestamp::parse(delay.attribute("stamp")?)).unwrap_or_default()
}

impl Author {
    fn in_chat(message: &Element, account: &BareJid) -> Author {
        let [from, to] = ["from", "to"].map(|name| message.attribute(name).unwrap_or(account.as_str()));

        // The occupants of a room share its bare JID.
        let is_from_occupant = message.child("x", ns::MUC_USER).is_some() && bare(from) != account.as_str();
        let sender = if is_from_occupant { from.to_owned() } else { bare(from) };
        Author { occupant_id: None, jid: Some(Key::of(sender.as_bytes(), &bare(to))), nick: None }
    }

    fn in_room(message: &Element) -> Author {
        let from = message.attribute("from").unwrap_or_default();
        let item = message.child("x", ns::MUC_USER).and_then(|x| x.child("item", ns::MUC_USER));
        Author {
            occupant_id: id_in(message, "occupant-id", ns::OCCUPANT_ID).map(|id| Key::of(b"occupant", id)),
            jid: item.and_then(|item| item.attribute("jid")).map(|jid| Key::of(b"jid", &bare(jid))),
            nick: from.split_once('/').map(|(_, nick)| Key::of(b"nick", nick)),
        }
    }

    /// A nick can pass to another user, so it decides only if nothing else can.
    fn is_same(self, other: Author) -> bool {
        let proofs = [self.occupant_id.zip(other.occupant_id), self.jid.zip(other.jid)];
        match proofs {
            [None, None] => self.nick.is_some() && self.nick == other.nick,
            _ => proofs.into_iter().flatten().any(|(one, other)| one == other),
        }
    }

    fn keys(self, id: &str) -> impl Iterator<Item = Key> {
        [self.occupant_id, self.jid, self.nick].into_iter().flatten().map(move |author| Key::of(&author.0, id))
    }
}

impl Key {
    fn of(scope: &[u8], text: &str) -> Key {
        let hash = Sha1::new().chain_update(scope).chain_update([0]).chain_update(text).finalize();
        Key(std::array::from_fn(|at| hash[at]))
    }
}

/// Some exporters omit the namespace of the message.
fn message_of(result: &Element) -> Option<&Element> {
    result.child("forwarded", ns::FORWARD)?.children().find(|child| child.name() == "message")
}

fn delay_of(result: &Element) -> Option<&Element> {
    result.child("forwarded", ns::FORWARD)?.child("delay", ns::DELAY)
}

fn target_of(message: &Element) -> Option<&str> {
    message.children().find_map(retracted_id).or_else(|| moderated_id(message))
}

/// The sender, if it is the room itself.
fn moderating_room(message: &Element) -> Option<&str> {
    message.attribute("from").filter(|from| is_groupchat(message) && !from.contains('/'))
}

fn is_groupchat(message: &Element) -> bool {
    message.attribute("type") == Some("groupchat")
}

fn id_in<'a>(message: &'a Element, name: &str, namespace: &str) -> Option<&'a str> {
    message.child(name, namespace)?.attribute("id")
}

/// The message that a notice in the earlier version of XEP-0425 names.
fn moderated_id(message: &Element) -> Option<&str> {
    let notice = message.child("apply-to", ns::FASTEN)?;
    notice.child("moderated", ns::MODERATE_OLD).and(notice.attribute("id"))
}

fn bare(jid: &str) -> String {
    Jid::parse_lenient(jid).map_or_else(|_| jid.to_owned(), |jid| jid.to_bare().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stanza_text;

    /// `sender` is `NICK`, `NICK#OCCUPANT_ID` or `NICK=JID`, or empty for the room. `act` is `says`, or a verb and an id.
    fn result(number: usize, sender: &str, act: &str) -> Element {
        let (nick, proof) = match (sender.split_once('#'), sender.split_once('=')) {
            (Some((nick, id)), _) => (nick, format!("<occupant-id xmlns='{}' id='{id}'/>", ns::OCCUPANT_ID)),
            (_, Some((nick, jid))) => (nick, format!("<x xmlns='{}'><item jid='{jid}'/></x>", ns::MUC_USER)),
            _ => (sender, String::new()),
        };
        let payload = match act.split_once(' ') {
            Some(("retracts", id)) => format!("<retract xmlns='{}' id='{id}'/>", ns::RETRACT),
            Some(("corrects", id)) => format!("<replace xmlns='{}' id='{id}'/>", ns::CORRECT),
            Some((_, id)) => {
                format!("<apply-to xmlns='{}' id='{id}'><moderated xmlns='{}'/></apply-to>", ns::FASTEN, ns::MODERATE_OLD)
            }
            None => String::new(),
        };

        let from = format!("r@c/{nick}");
        let xml = format!(
            "<result xmlns='{}' id='s{number}'><forwarded xmlns='{}'><delay xmlns='{}' stamp='{}'/><message xmlns='jabber:client' \
             from='{}' id='c{number}' type='groupchat'><body>text</body>{payload}{proof}</message></forwarded></result>",
            ns::MAM,
            ns::FORWARD,
            ns::DELAY,
            Timestamp(number as u64),
            from.trim_end_matches('/'),
        );
        stanza_text::element(xml.as_bytes()).unwrap()
    }

    #[test]
    fn only_the_room_and_the_author_retract_a_message_and_its_corrections_go_too() {
        for (file, wiped, foreign) in [
            ("A:says A:retracts_s0", &[0][..], 0),
            ("A:says A:retracts_c0", &[0], 0),
            ("A:says B:retracts_s0", &[], 1),
            ("A:says :retracts_s0", &[0], 0),
            ("A:says :moderates_s0", &[0], 0),
            ("A:says B:moderates_s0", &[], 1),
            ("A#1:says B#1:retracts_s0", &[0], 0),
            ("A#1:says A#2:retracts_s0", &[], 1),
            ("A=a@h/1:says B=A@h/2:retracts_s0", &[0], 0),
            ("A=a@h:says A=b@h:retracts_s0", &[], 1),
            ("A:says A:corrects_c0 A:corrects_c1 B:corrects_c0 A:retracts_s1", &[0, 1, 2], 0),
            ("A:says A:retracts_s0 A:corrects_c0 A:retracts_s1", &[0, 2], 0),
            ("A:retracts_s1 A:says", &[], 0),
        ] {
            let mut retractions = FileRetractions::default();
            for (number, (sender, act)) in file.split(' ').filter_map(|line| line.split_once(':')).enumerate() {
                retractions.add(&result(number, sender, &act.replace('_', " ")));
            }

            assert_eq!(retractions.foreign, foreign, "{file}");
            assert_eq!(Vec::from_iter(retractions.into_retracted().into_keys()), wiped, "{file}");
        }
    }

    #[test]
    fn a_retraction_of_the_archive_wipes_only_an_earlier_message_of_its_account() {
        for (author, time, is_meant) in [("A=a@h", 4, false), ("A=a@h", 6, true), ("A", 6, false)] {
            let said = result(5, author, "says");
            let mut retractions = FileRetractions::default();
            retractions.add(&said);
            retractions.add_late(&result(time, "A=a@h", "retracts c5"));

            let tombstone = retractions.into_retracted().remove(&0).map(|retraction| retraction.wipe(&said));
            assert_eq!(tombstone.is_some(), is_meant);
            assert!(tombstone.is_none_or(|tombstone| is_wiped(&tombstone) && !tombstone.to_string().contains("a@h")));
        }
    }

    #[test]
    fn a_file_retracts_an_archived_message_that_it_lacks_unless_that_is_later() {
        for (time, is_meant) in [(4, false), (6, true)] {
            let mut retractions = FileRetractions::default();
            retractions.add_archived(&result(5, "A", "says"));
            retractions.add(&result(time, "A", "retracts c5"));
            assert_eq!(retractions.into_retracted().contains_key(&0), is_meant);
        }
    }
}

//! Folds a stream of stanzas into the room that a client shows.

use std::collections::{BTreeMap, BTreeSet};

use conclave_xmpp::{Element, ns, stanza_text};

use super::far_room::Other;

#[derive(Debug, Default)]
pub struct Sight {
    /// The texts and reactions.
    pub lines: Vec<Said>,
    /// Each subject that has come.
    pub subjects: Vec<String>,
    pub present: Present,
    /// The addresses for which the client encrypts.
    pub members: BTreeSet<String>,
    /// The addresses that the client has ever seen.
    pub acquaintances: BTreeSet<String>,
    /// The nicks that have got status 303, although the client did not know them.
    pub renamed_strangers: Vec<String>,
}

#[derive(PartialEq, Eq, Debug)]
pub struct Said {
    /// The room's.
    pub id: String,
    pub text: String,
}

/// All that a join would show.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct Present {
    /// By nick.
    pub others: BTreeMap<String, Other>,
    pub subject: String,
    pub nick: String,
    pub role: String,
}

impl Sight {
    pub fn of<'a>(stanzas: impl IntoIterator<Item = &'a str>) -> Sight {
        let mut sight = Sight::default();
        for text in stanzas {
            let stanza = stanza_text::element(text.as_bytes()).unwrap();
            match (stanza.name(), stanza.attribute("type")) {
                ("message", Some("groupchat")) => sight.take_line(&stanza),
                ("presence", None | Some("unavailable")) => sight.take_presence(&stanza),
                _ => {}
            }
        }
        sight
    }

    fn take_line(&mut self, line: &Element) {
        if let Some(subject) = line.child("subject", ns::CLIENT) {
            self.present.subject = subject.text();
            return self.subjects.push(subject.text());
        }

        // A notice has no id.
        let id = line.child("stanza-id", ns::STANZA_ID).and_then(|id| id.attribute("id"));
        let reaction = line.child("reactions", ns::REACTIONS).and_then(|reactions| reactions.children().next());
        if let (Some(id), Some(text)) = (id, line.child("body", ns::CLIENT).or(reaction)) {
            self.lines.push(Said { id: id.to_owned(), text: text.text() });
        }
    }

    fn take_presence(&mut self, presence: &Element) {
        let nick = presence.attribute("from").unwrap().split_once('/').unwrap().1.to_owned();
        let is_available = presence.attribute("type").is_none();

        let x = presence.child("x", ns::MUC_USER).unwrap();
        let has_code = |code| x.children().any(|status| status.attribute("code") == Some(code));
        let detail = |name| x.child("item", ns::MUC_USER).and_then(|item| item.attribute(name));

        if has_code("110") {
            return self.take_own_presence(nick, detail("role").filter(|_| is_available));
        }

        let address = detail("jid").map(|jid| jid.split('/').next().unwrap().to_owned());
        if let Some(address) = &address {
            self.note_affiliation(address, detail("affiliation") == Some("member"));
        }

        if is_available {
            let status = presence.child("status", ns::CLIENT).unwrap().text();
            self.present.others.insert(nick, Other { address: address.unwrap(), status });
        } else if self.present.others.remove(&nick).is_none() && has_code("303") {
            self.renamed_strangers.push(nick);
        }
    }

    /// Without a role, it is a leave.
    fn take_own_presence(&mut self, nick: String, role: Option<&str>) {
        let former = std::mem::take(&mut self.present.nick);
        let Some(role) = role else { return assert_eq!(former, nick, "the client leaves a nick that it never had") };

        assert!(former.is_empty() || former == nick, "{former} becomes {nick} without status 303");
        self.present.nick = nick;
        self.present.role = role.to_owned();
    }

    fn note_affiliation(&mut self, address: &str, is_member: bool) {
        self.acquaintances.insert(address.to_owned());
        if is_member {
            self.members.insert(address.to_owned());
        } else {
            self.members.remove(address);
        }
    }
}

//! Invariant I29: [`Blocklist::blocks`] judges all that reaches an account, by the person who caused it.
//!
//! The account's home calls it for what passes the account. A room sends straight to its occupants, so the node of each session
//! has a copy of the list, and calls it too.

use conclave_xmpp::{BareJid, Element, Jid, MessageKind, Stanza, ns};

use crate::SharedMap;

/// The addresses that an account blocks (XEP-0191).
pub type Blocklist = SharedMap<Jid, ()>;

impl Blocklist {
    /// Whether this list of `account` matches any of a sender's addresses (§6). It never matches the account itself.
    pub fn blocks<'a>(&self, account: &BareJid, sender: impl IntoIterator<Item = &'a Jid>) -> bool {
        let matches = |jid: &Jid| {
            let bare = jid.to_bare();
            let domain = BareJid::from_stored(jid.domain());
            [jid, &bare, &domain].into_iter().any(|pattern| self.get(pattern).is_some())
        };
        let is_own = |jid: &Jid| jid.local() == account.local() && jid.domain() == account.domain();
        let is_blocked = |jid: &Jid| !is_own(jid) && (matches(jid) || jid.other_spellings().iter().any(matches));
        !self.entries().is_empty() && sender.into_iter().any(is_blocked)
    }

    /// The spellings in which the list has `jid`, or else `jid` itself.
    pub(crate) fn as_listed(&self, jid: Jid) -> Vec<Jid> {
        let spellings = jid.other_spellings().into_iter().chain([jid.clone()]);
        let listed: Vec<Jid> = spellings.filter(|spelling| self.get(spelling).is_some()).collect();
        if listed.is_empty() { vec![jid] } else { listed }
    }

    /// Whether `stanza`, which the user `from` sends to a room, is a private message to a blocked occupant (§3.3).
    pub fn blocks_private_message(&self, from: &Jid, stanza: &Stanza) -> bool {
        let Stanza::Message(message) = stanza else { return false };
        let occupant = message.head.to.as_ref().filter(|to| to.resource().is_some());
        message.kind != MessageKind::Error && occupant.is_some() && self.blocks(&from.to_bare(), occupant)
    }
}

impl FromIterator<Jid> for Blocklist {
    fn from_iter<I: IntoIterator<Item = Jid>>(jids: I) -> Blocklist {
        let mut list = Blocklist::default();
        jids.into_iter().for_each(|jid| list.set(&jid, Some(())));
        list
    }
}

/// The sender addresses of a stanza: `from`, and the author of an invitation, a decline or a mention that a room relays.
pub fn sender_of(from: &Jid, stanza: &Stanza) -> Vec<Jid> {
    let Stanza::Message(message) = stanza else { return vec![from.clone()] };
    let authors = message.payloads.iter().flat_map(authors_in).filter_map(|author| Jid::parse_lenient(author).ok());
    authors.chain([from.clone()]).collect()
}

fn authors_in(payload: &Element) -> Vec<&str> {
    let relayed: Vec<&Element> = match (payload.name(), payload.namespace()) {
        ("inviter", ns::INVITER) => return Vec::from_iter(payload.attribute("jid")),
        ("x", ns::MUC_USER) => payload.children().filter(|child| matches!(child.name(), "invite" | "decline")).collect(),
        ("mentions", ns::MENTIONS) => {
            payload.children().flat_map(Element::children).filter(|child| child.name() == "message").collect()
        }
        _ => Vec::new(),
    };
    relayed.into_iter().filter_map(|element| element.attribute("from")).collect()
}

//! Limits what one session may ask of rooms. A room cannot enforce this, because a session's rooms are in many shards.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Nick, PresenceKind, Stanza, StanzaError, ns};

/// About this many changes of roles or affiliations cost a home as much as one message.
const ITEMS_PER_REQUEST: usize = 4;
/// Of a session's 64 unanswered requests, this leaves a quarter for its talk.
const WEIGHT_MAX: usize = 48;

/// The rooms in which a session has a seat.
#[derive(Debug, Default)]
pub struct RoomsOfSession(BTreeMap<BareJid, Nick>);

impl RoomsOfSession {
    /// Records the session's nick in a room; `None` if it has lost its seat.
    pub fn note(&mut self, room: &BareJid, nick: Option<&Nick>) {
        match nick {
            Some(nick) => self.0.insert(room.clone(), nick.clone()),
            None => self.0.remove(room),
        };
    }

    /// The session's nick in each of its rooms.
    pub fn nicks(&self) -> &BTreeMap<BareJid, Nick> {
        &self.0
    }

    /// The rooms in which the session has a seat.
    pub fn iter(&self) -> impl Iterator<Item = &BareJid> {
        self.0.keys()
    }

    /// Refuses a join that would put the session into more than `max` rooms; 0 means no limit. `undecided` is the number of joins
    /// in flight. They are counted as if they had succeeded.
    pub fn admit(&self, room: &BareJid, undecided: usize, max: usize) -> Result<(), StanzaError> {
        if max == 0 || self.0.len() + undecided < max || self.0.contains_key(room) {
            return Ok(());
        }
        Err(StanzaError::wait(format!("a session may be in at most {max} rooms (`rooms_per_session_max`); leave one first"))
            .by(room.domain()))
    }
}

/// Whether a stanza to a room may be a join. Any available presence counts, because only the room interprets its payload.
pub fn may_enter(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Presence(presence) if presence.kind == PresenceKind::Available)
}

/// Whether a stanza to a room can trigger a long reply, such as the occupants, the history, the avatar or a list.
pub fn may_get_long_reply(stanza: &Stanza) -> bool {
    let is_for_room = stanza.head().to.as_ref().is_some_and(|to| to.resource().is_none());
    may_enter(stanza) || (is_for_room && matches!(stanza, Stanza::Iq(iq) if iq.is_request()))
}

/// As how many unanswered requests a stanza to a room counts. Otherwise a few sessions could queue seconds of work at a home, in
/// front of everybody's talk.
pub fn weight(stanza: &Stanza) -> u32 {
    let lists = stanza.payloads().iter().filter(|payload| payload.is("query", ns::MUC_ADMIN));
    let items: usize = lists.map(|list| list.children().count()).sum();
    (items / ITEMS_PER_REQUEST).clamp(1, WEIGHT_MAX) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_list_of_changes_counts_as_several_requests() {
        for (namespace, items, expected) in
            [(ns::MUC_ADMIN, 0, 1), (ns::MUC_ADMIN, 20, 5), (ns::MUC_ADMIN, 300, 48), ("x", 300, 1)]
        {
            let text =
                format!("<iq type='set' id='1' to='r@c'><query xmlns='{namespace}'>{}</query></iq>", "<item/>".repeat(items));
            assert_eq!(weight(&Stanza::from_text(text.as_bytes()).unwrap()), expected, "{items} of {namespace}");
        }
    }
}

//! Client state indication (XEP-0352): holds back presences and drops chat states, so that they do not wake an inactive client.

use crate::encoded::{Encoded, StanzaName};
use crate::{Stanza, Timestamp, ns};

/// Limits on the number and size of held-back presences. When a limit is exceeded, all these presences are sent.
const HELD_MAX: usize = 1000;
const HELD_BYTES_MAX: usize = 512 * 1024;

/// A larger message is assumed to be more than a chat state, and is not parsed.
const CHAT_STATE_BYTES_MAX: usize = 1024;

/// A presence that is held back, and when it was sent.
pub type Held = (Encoded, Timestamp);

/// The presences held back for an inactive client: the newest one of each occupant, in order of arrival.
#[derive(Debug, Default)]
pub struct HeldBack {
    presences: Vec<Held>,
    bytes: usize,
}

impl HeldBack {
    /// Holds back a presence, or drops a chat state, if an inactive client does not need it now. Returns true in that case.
    /// Otherwise the caller must send the presences from [`HeldBack::release`], and then `stanza`.
    pub fn takes(&mut self, stanza: &Encoded, time: Timestamp) -> bool {
        match stanza.name {
            StanzaName::Presence => self.takes_presence(stanza, time),
            StanzaName::Message => may_be_chat_state(&stanza.rest) && is_chat_state(&stanza.for_receiver("a@b")),
            StanzaName::Iq => false,
        }
    }

    fn takes_presence(&mut self, presence: &Encoded, time: Timestamp) -> bool {
        let text = str::from_utf8(&presence.rest).unwrap_or_default();
        // An error or a status code reports a one-time event, such as a kick or the client's own join. Never hold back such a
        // presence, because a newer presence could replace it.
        let is_event = text.contains(" type='error'") || text.contains("<status code=");
        let Some(from) = from_occupant(text).filter(|_| !is_event) else { return false };
        if let Some(at) = self.presences.iter().position(|(held, _)| held.rest.starts_with(from.as_bytes())) {
            self.bytes -= self.presences.remove(at).0.rest.len();
        }
        let fits = self.presences.len() < HELD_MAX && self.bytes + text.len() <= HELD_BYTES_MAX;
        if fits {
            self.bytes += text.len();
            self.presences.push((presence.clone(), time));
        }
        fits
    }

    /// The presences that are held back, oldest first.
    pub fn presences(&self) -> &[Held] {
        &self.presences
    }

    /// Removes and returns all presences that are held back.
    pub fn release(&mut self) -> Vec<Held> {
        std::mem::take(self).presences
    }
}

/// If `stanza` is an occupant's presence, appends it to `presences` and removes that occupant's older presence. Ignores other
/// stanzas.
pub(crate) fn keep_newest(presences: &mut Vec<Held>, (stanza, time): Held) {
    let text = str::from_utf8(&stanza.rest).unwrap_or_default();
    let Some(from) = from_occupant(text).filter(|_| stanza.name == StanzaName::Presence) else { return };
    presences.retain(|(held, _)| !held.rest.starts_with(from.as_bytes()));
    presences.push((stanza, time));
}

/// Returns the serialized stanza's `rest` up to the end of its `from` attribute. This prefix identifies the sending occupant.
///
/// Rooms write `from` directly after `to`. Returns `None` if `from` is elsewhere or has no nick.
fn from_occupant(rest: &str) -> Option<&str> {
    let (from, after) = rest.strip_prefix("' from='")?.split_once('\'')?;
    from.contains('/').then(|| &rest[..rest.len() - after.len()])
}

/// Converts a serialized available or unavailable presence to an `Encoded`. Returns `None` for any other stanza.
///
/// An `Encoded` presence can be held back for an inactive client. It is not bounced if delivery fails.
pub(crate) fn as_availability(whole: &[u8]) -> Option<Encoded> {
    let name = StanzaName::Presence;
    let after_head = str::from_utf8(whole.strip_prefix(name.head())?).ok()?;
    let rest = &after_head[after_head.find('\'')?..];
    let tag = rest.split('>').next()?;
    let is_availability = !tag.contains(" type='") || tag.contains(" type='unavailable'");
    is_availability.then(|| Encoded { name, rest: rest.to_owned().into() })
}

fn may_be_chat_state(bytes: &[u8]) -> bool {
    bytes.len() <= CHAT_STATE_BYTES_MAX
        && str::from_utf8(bytes).is_ok_and(|text| text.contains(ns::CHAT_STATES) && !text.contains("<body"))
}

/// Whether a serialized stanza is a message with nothing but a chat state. Empty elements added by a room are ignored.
pub fn is_chat_state(stanza: &[u8]) -> bool {
    let Some(Ok(Stanza::Message(mut message))) = may_be_chat_state(stanza).then(|| Stanza::from_text(stanza)) else {
        return false;
    };
    let is_of_room =
        |payload: &crate::Element| matches!(payload.namespace(), ns::OCCUPANT_ID | ns::MUC_USER) && payload.nodes().is_empty();
    message.payloads.retain(|payload| !is_of_room(payload));
    message.is_only_chat_state()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Fragment, StanzaWriter};

    const TIME: Timestamp = Timestamp(7);

    fn stanza(name: StanzaName, from: &str, content: &str) -> Encoded {
        StanzaWriter::new(name).attribute("from", from).fragment(&Fragment::from_stored(content)).finish()
    }

    #[test]
    fn the_newest_presence_of_each_occupant_waits_up_to_a_limit() {
        let mut held = HeldBack::default();
        let presences = [("r@c/A", "<a/>"), ("r@c/AB", ""), ("r@c/A", "<b/>")]
            .map(|(from, content)| (stanza(StanzaName::Presence, from, content), TIME));
        assert!(presences.iter().all(|(presence, time)| held.takes(presence, *time)));
        assert_eq!(held.release(), presences[1..]);
        let taken = (0..2 * HELD_MAX).filter(|nick| held.takes(&stanza(StanzaName::Presence, &format!("r@c/{nick}"), ""), TIME));
        assert_eq!(taken.count(), HELD_MAX);
    }

    #[test]
    fn only_chat_states_are_dropped_and_no_event_waits() {
        let typing =
            "<composing xmlns='http://jabber.org/protocol/chatstates'/><occupant-id xmlns='urn:xmpp:occupant-id:0' id='1'/>";
        for (name, from, content, is_taken) in [
            (StanzaName::Message, "r@c/A", typing, true),
            (StanzaName::Message, "r@c/A", &format!("{typing}<encrypted xmlns='urn:xmpp:omemo:2'/>"), false),
            (StanzaName::Presence, "r@c/A", "<x><status code='307'/></x>", false),
            (StanzaName::Presence, "r@c", "", false),
            (StanzaName::Iq, "r@c/A", "", false),
        ] {
            assert_eq!(HeldBack::default().takes(&stanza(name, from, content), TIME), is_taken, "{content}");
        }
    }
}

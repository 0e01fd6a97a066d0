//! XEP-0398 §4: the presence of an occupant follows the avatar of its account. The room rewrites the presences that it has, so
//! a new avatar changes no status, and seats nobody.

use conclave_xmpp::{BareJid, Element, Fragment, Presence, PresenceKind, ns, stanza_text};

use crate::change::Change;
use crate::occupant::{Occupant, Seat};
use crate::request::RoomIq;
use crate::room::Outcome;

/// Says that the account has no avatar (XEP-0153 §4.1). A client hides its avatar with the same element, but the room stores
/// that one as `<photo/>`. So the end tag shows that the next avatar may replace it.
const NO_AVATAR: &str = "<x xmlns='vcard-temp:x:update'><photo></photo></x>";

/// A node's mark in a presence, which the room replaces with [`NO_AVATAR`].
const MARK: &str = "no-avatar";
/// Rooms relay no element of this namespace, so no occupant gets the mark.
const MARK_NS: &str = ns::MUC_ADMIN;

/// Tells the room that the sender of a presence has turned its avatar off.
pub fn mark_without_avatar(presence: &mut Presence) {
    if presence.kind == PresenceKind::Available {
        presence.payloads.push(Element::new(MARK, MARK_NS));
    }
}

/// The content to store for a presence with the mark; `None` for any other.
pub(crate) fn unmarked(content: &Fragment, stanza: &Presence) -> Option<Fragment> {
    stanza.payloads.iter().any(|payload| payload.is(MARK, MARK_NS)).then(|| with_hash(content, ""))
}

/// Decides [`crate::service_request::ServiceRequest::ShowAvatar`]. A duplicate changes nothing.
pub(crate) fn decide(iq: &RoomIq) -> Outcome {
    let account = BareJid::from_stored(iq.payload.attribute("jid").unwrap_or_default());
    let hash = iq.payload.attribute("hash").unwrap_or_default();

    let changes = iq.existing.occupants.of_account(&account).flat_map(|occupant| changes(occupant, hash)).collect();
    Outcome::LogEach { changes, reply: iq.stanza.result(None) }
}

/// Others see the seat that has changed last. So all seats after a changed one are logged too, which keeps their order.
fn changes(occupant: &Occupant, hash: &str) -> Vec<Change> {
    let rewritten = occupant.seats.iter().map(|seat| (seat, with_hash(&seat.presence, hash)));
    let changed = rewritten.skip_while(|(seat, presence)| seat.presence == *presence);
    changed.map(|(seat, presence)| Change::Presence(Seat { presence, detached: None, ..seat.clone() })).collect()
}

/// The content of a presence with another hash, unless its client hides the avatar.
fn with_hash(content: &Fragment, hash: &str) -> Fragment {
    let of_client = content.as_str().strip_suffix(NO_AVATAR).unwrap_or(content.as_str());
    let Ok(mut payloads) = stanza_text::elements(of_client.as_bytes()) else { return content.clone() };

    let is_update = |payload: &Element| payload.is("x", ns::VCARD_UPDATE);
    let photo = payloads.iter().find(|payload| is_update(payload)).and_then(|update| update.child("photo", ns::VCARD_UPDATE));
    if photo.is_some_and(|photo| photo.nodes().is_empty()) {
        return Fragment::of(&payloads);
    }

    payloads.retain(|payload| !is_update(payload));
    if hash.is_empty() {
        return Fragment::from_stored(&[Fragment::of(&payloads).as_str(), NO_AVATAR].concat());
    }

    let photo = Element::new("photo", ns::VCARD_UPDATE).with_text(hash);
    payloads.push(Element::new("x", ns::VCARD_UPDATE).with_child(photo));
    Fragment::of(&payloads)
}

//! The vCard of an account (XEP-0054). Only the account's own sessions may replace it; any user may read it.

use conclave_xmpp::{BareJid, Condition, Element, Encoded, ErrorKind, Fragment, Iq, Photo, Stanza, StanzaError, ns, stanza_text};
use rpds::RedBlackTreeMapSync;

/// The first feature level that supports account vCards.
pub const SINCE_LEVEL: u32 = 4;

/// The maximum size of a vCard as XML, because every replica of the account's shard keeps it in memory. A picture of 95 KiB fits;
/// XEP-0153 asks clients for less than 8 KiB.
pub const BYTES_MAX: usize = 128 * 1024;

/// The `<vCard/>` element of each account in a shard that has one. Clones share their data.
pub type VCards = RedBlackTreeMapSync<BareJid, Fragment>;

/// Who requests a vCard, which determines how much of it is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VCardRoute {
    /// A session of the account itself.
    Owner,
    /// Another user, who addresses the account's JID.
    Other,
    /// An occupant who addresses the account by its nick in a room.
    Occupant,
}

/// The stanza as an IQ, if it gets or sets a vCard.
pub fn request(stanza: &Stanza) -> Option<&Iq> {
    match stanza {
        Stanza::Iq(iq) if iq.is_request() && iq.payload().is_some_and(|payload| payload.is("vCard", ns::VCARD)) => Some(iq),
        _ => None,
    }
}

/// Validates a vCard set (§3.2), and returns the vCard to store. `None` if the vCard is empty, which removes the stored one.
pub fn to_keep(set: &Iq, is_own: bool) -> Result<Option<Fragment>, StanzaError> {
    if !is_own {
        return Err(StanzaError::new(Condition::Forbidden).text("only the account itself may change its vCard"));
    }
    let mut parts = Vec::new();
    for part in set.payload().into_iter().flat_map(Element::children) {
        if part.is("PHOTO", ns::VCARD) {
            let photo = Photo::read(part).map_err(|error| StanzaError::new(Condition::BadRequest).text(error.to_string()))?;
            parts.extend(photo.as_ref().map(Photo::to_element));
        } else {
            parts.push(part.clone());
        }
    }
    if parts.is_empty() {
        return Ok(None);
    }
    let vcard = Fragment::of([&empty().with_children(parts)]);
    let bytes = vcard.as_str().len();
    if bytes > BYTES_MAX {
        let text = format!("the vCard has {bytes} bytes; the maximum is {BYTES_MAX}. Send a smaller picture");
        return Err(StanzaError::new(Condition::NotAcceptable).kind(ErrorKind::Modify).text(text));
    }
    Ok(Some(vcard))
}

/// Builds the result of a vCard get. Its `from` is the address that the client queried.
pub fn show(get: &Iq, kept: Option<&Fragment>, reader: VCardRoute) -> Result<Encoded, StanzaError> {
    match (kept, reader) {
        // Clients need only the name and the picture. Fields such as JABBERID and EMAIL would reveal the JID that the room hides.
        (Some(vcard), VCardRoute::Occupant) => {
            let parts = stanza_text::element(vcard.as_str().as_bytes()).into_iter().flat_map(Element::into_children);
            Ok(get.result(Some(&empty().with_children(parts.filter(|part| matches!(part.name(), "FN" | "NICKNAME" | "PHOTO"))))))
        }
        (Some(vcard), _) => Ok(get.result_of(vcard)),
        (None, VCardRoute::Owner) => Ok(get.result(Some(&empty()))),
        // §3.3: the reply must not reveal whether the account exists.
        (None, _) => Err(StanzaError::new(Condition::ServiceUnavailable).text("there is no vCard at this address")),
    }
}

fn empty() -> Element {
    Element::new("vCard", ns::VCARD)
}

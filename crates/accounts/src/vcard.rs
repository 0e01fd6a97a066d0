//! XEP-0054, the vCard of an account: its own sessions replace it, and everybody may read it.

use conclave_xmpp::{BareJid, Condition, Element, Encoded, ErrorKind, Fragment, Iq, Photo, Stanza, StanzaError, ns, stanza_text};
use rpds::RedBlackTreeMapSync;

/// The feature level from which nodes can read vCards of accounts.
pub const SINCE_LEVEL: u32 = 4;

/// Bytes of a vCard as XML, at most. Every replica of the account's shard has them in memory. A picture of 95 KiB fits, and
/// XEP-0153 asks clients for less than 8 KiB.
pub const BYTES_MAX: usize = 128 * 1024;

/// The element `vCard` of each account of a shard that has one. A clone shares all memory.
pub type VCards = RedBlackTreeMapSync<BareJid, Fragment>;

/// The way by which a session asks for a vCard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reader {
    /// The session is one of the account.
    Owner,
    /// The session knows the account's address.
    Other,
    /// The session knows only a nick in a room.
    Occupant,
}

/// The stanza as an IQ, if it gets or sets a vCard.
pub fn request(stanza: &Stanza) -> Option<&Iq> {
    match stanza {
        Stanza::Iq(iq) if iq.is_request() && iq.payload().is_some_and(|payload| payload.is("vCard", ns::VCARD)) => Some(iq),
        _ => None,
    }
}

/// §3.2: judges a set, and returns the vCard that the account is to keep. An empty vCard takes the former one away.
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

/// The result of a get. It comes from the address that the client has asked.
pub fn show(get: &Iq, kept: Option<&Fragment>, reader: Reader) -> Result<Encoded, StanzaError> {
    match (kept, reader) {
        // Clients need the name and the picture. Other parts, such as JABBERID and EMAIL, show the address that the room hides.
        (Some(vcard), Reader::Occupant) => {
            let parts = stanza_text::element(vcard.as_str().as_bytes()).into_iter().flat_map(Element::into_children);
            Ok(get.result(Some(&empty().with_children(parts.filter(|part| matches!(part.name(), "FN" | "NICKNAME" | "PHOTO"))))))
        }
        (Some(vcard), _) => Ok(get.result_of(vcard)),
        (None, Reader::Owner) => Ok(get.result(Some(&empty()))),
        // §3.3: the answer does not tell whether the account exists.
        (None, _) => Err(StanzaError::new(Condition::ServiceUnavailable).text("there is no vCard at this address")),
    }
}

fn empty() -> Element {
    Element::new("vCard", ns::VCARD)
}

//! The vCard of an account (XEP-0054). Only the account's own sessions may replace it; any user may read it.

use conclave_xmpp::{Condition, Element, Encoded, ErrorKind, Fragment, Iq, IqKind, Photo, StanzaError, ns, stanza_text};

use super::AccountFeature;
use crate::{AccountData, AccountIq, AccountOutcome, DataChange};

/// The handler for IQ `get` and `set` requests with a `<vCard/>` payload.
pub const FEATURE: AccountFeature = AccountFeature { element: "vCard", namespace: ns::VCARD, since_level: 4, check, decide };

/// The maximum size of a vCard as XML. Every replica of the account's shard keeps the vCard in memory. A picture of 95 KiB fits;
/// XEP-0153 asks clients for less than 8 KiB.
pub const BYTES_MAX: usize = 128 * 1024;

fn check(request: &AccountIq) -> Result<(), StanzaError> {
    if request.iq.kind == IqKind::Set { decide(&AccountData::default(), request).map(drop) } else { Ok(()) }
}

fn decide(data: &AccountData, request: &AccountIq) -> Result<AccountOutcome, StanzaError> {
    match request.iq.kind {
        IqKind::Set if request.is_from_owner() => Ok(AccountOutcome::Log(DataChange::VCard(validate(&request.iq)?))),
        IqKind::Set => Err(StanzaError::new(Condition::Forbidden).text("only the account itself may change its vCard")),
        _ => show(data.vcard.as_ref(), request).map(AccountOutcome::Reply),
    }
}

/// Validates an IQ that sets a vCard (XEP-0054 §3.2), and returns the vCard to store. `None` means that the vCard is empty, and
/// the stored one must be removed.
fn validate(set: &Iq) -> Result<Option<Fragment>, StanzaError> {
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
fn show(stored: Option<&Fragment>, request: &AccountIq) -> Result<Encoded, StanzaError> {
    let get = &request.iq;
    match stored {
        // A request through a room gets only the name, the nickname and the picture. Other fields, such as JABBERID and EMAIL,
        // would reveal the real JID that the room hides.
        Some(vcard) if request.is_through_room() => {
            let parts = stanza_text::element(vcard.as_str().as_bytes()).into_iter().flat_map(Element::into_children);
            Ok(get.result(Some(&empty().with_children(parts.filter(|part| matches!(part.name(), "FN" | "NICKNAME" | "PHOTO"))))))
        }
        Some(vcard) => Ok(get.result_of(vcard)),
        None if request.is_from_owner() => Ok(get.result(Some(&empty()))),
        // XEP-0054 §3.3: the reply must not reveal whether the account exists.
        None => Err(StanzaError::new(Condition::ServiceUnavailable).text("there is no vCard at this address")),
    }
}

fn empty() -> Element {
    Element::new("vCard", ns::VCARD)
}

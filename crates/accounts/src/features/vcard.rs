//! The vCard of an account (XEP-0054). Only the account's own sessions may replace it; any user may read it.

use conclave_xmpp::{Condition, Element, Encoded, ErrorKind, Fragment, Iq, Photo, Stanza, StanzaError, ns, stanza_text};

use super::{AccountFeature, avatar, bad_request, check_name};
use crate::legacy::has_photo;
use crate::query::AccountQuery;
use crate::{AccountData, AccountIq, DataChange, Decision, Payloads, QueryOutcome};

pub(super) const FEATURE: AccountFeature = AccountFeature {
    of_domain: &[ns::VCARD],
    of_account: &["urn:xmpp:pep-vcard-conversion:0"],
    is_public: true,
    get: Some(get),
    set: Some(set),
    ..AccountFeature::new(ns::VCARD)
};

/// The maximum size of a stored vCard as XML. Every replica of the account's shard keeps it in memory. A photo that is stored in
/// PEP has the limit of an item instead.
pub const BYTES_MAX: usize = 128 * 1024;

/// Returns the stanza as an IQ if it gets or sets a vCard.
pub fn request(stanza: &Stanza) -> Option<&Iq> {
    let Stanza::Iq(iq) = stanza else { return None };
    (iq.is_request() && iq.payload()?.is("vCard", ns::VCARD)).then_some(iq)
}

fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    check_name(query.payload, "vCard")?;
    show(query.data.vcard_for(Some(query.request), query.payloads).as_ref(), query.request).map(QueryOutcome::Reply)
}

fn set(decision: &mut Decision, request: &AccountIq, vcard: &Element) -> Result<Option<Element>, StanzaError> {
    check_name(vcard, "vCard")?;
    let data = decision.data(&request.account);
    let text = without_photo(vcard);
    text.iter().try_for_each(check_size)?;

    // The account stores an empty vCard too. XEP-0054 §3.3 prescribes an error only for an account without a vCard.
    let stored = Some(text.clone().unwrap_or_else(|| Fragment::of([&empty()])));
    if stored != data.vcard {
        text.iter().try_for_each(|_| decision.check_disk())?;
        decision.change(&request.account, DataChange::VCard(stored));
    }

    let parts: Vec<&Element> = vcard.children().filter(|part| part.is("PHOTO", ns::VCARD)).collect();
    // A client sends back the picture that it has read. That one may have a format which only PEP takes.
    if let (Some(avatar), [photo]) = (data.avatar_for(Some(request)), &parts[..])
        && Photo::hash_of(photo).is_some_and(|hash| hash.eq_ignore_ascii_case(avatar.hash))
    {
        return Ok(None);
    }

    let photos = parts.into_iter().map(read_photo).collect::<Result<Vec<_>, _>>()?;
    avatar::set(decision, &request.account, photos.iter().flatten().next()).map(|()| None)
}

fn read_photo(photo: &Element) -> Result<Option<Photo>, StanzaError> {
    Photo::read(photo).map_err(|cause| bad_request(cause.to_string()))
}

pub(crate) fn without_photo(vcard: &Element) -> Option<Fragment> {
    let rest = empty().with_children(vcard.children().filter(|part| !part.is("PHOTO", ns::VCARD)).cloned());
    (!rest.nodes().is_empty()).then(|| Fragment::of([&rest]))
}

impl AccountData {
    /// The vCard, with the avatar if the sender of `request` may see it. Without a request, the reader is a stranger.
    pub fn vcard_for(&self, request: Option<&AccountIq>, payloads: &Payloads) -> Option<Fragment> {
        let avatar = self.avatar_for(request).filter(|_| !self.vcard.as_ref().is_some_and(has_photo));
        let Some(photo) = avatar.and_then(|avatar| avatar.to_photo(payloads)) else { return self.vcard.clone() };
        let Some(open) = self.vcard.as_ref().and_then(|vcard| vcard.as_str().strip_suffix("</vCard>")) else {
            return Some(Fragment::of([&empty().with_child(photo)]));
        };
        let mut vcard = open.to_owned();
        photo.write(&mut vcard, ns::VCARD);
        Some(Fragment::from_stored(&(vcard + "</vCard>")))
    }
}

/// Validates the vCard (XEP-0054 §3.2) of a session without the account features, and returns it with its photo. `None` means
/// that the vCard is empty, and the stored one must be removed.
pub fn validate(set: &AccountIq) -> Result<Option<Fragment>, StanzaError> {
    if !set.is_from_owner() {
        return Err(StanzaError::new(Condition::Forbidden).text("only the account itself may change its vCard"));
    }
    let mut parts = Vec::new();
    for part in set.iq.payload().into_iter().flat_map(Element::children) {
        if part.is("PHOTO", ns::VCARD) {
            parts.extend(read_photo(part)?.as_ref().map(Photo::to_element));
        } else {
            parts.push(part.clone());
        }
    }
    if parts.is_empty() {
        return Ok(None);
    }
    let vcard = Fragment::of([&empty().with_children(parts)]);
    check_size(&vcard)?;
    Ok(Some(vcard))
}

fn check_size(vcard: &Fragment) -> Result<(), StanzaError> {
    let bytes = vcard.as_str().len();
    if bytes > BYTES_MAX {
        let text = format!("the vCard has {bytes} bytes; the maximum is {BYTES_MAX}");
        return Err(StanzaError::new(Condition::NotAcceptable).kind(ErrorKind::Modify).text(text));
    }
    Ok(())
}

/// Builds the result of a vCard get. Its `from` is the address that the client queried.
pub fn show(stored: Option<&Fragment>, request: &AccountIq) -> Result<Encoded, StanzaError> {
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

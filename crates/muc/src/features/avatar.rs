//! XEP-0486, room avatars: owners store the picture in the room's vCard (XEP-0054), and the room broadcasts its hash.

use std::sync::Arc;

use conclave_xmpp::{
    BareJid, Element, Encoded, Field, FieldKind, Fragment, IqKind, Photo, PhotoError, Presence, StanzaName, StanzaWriter, ns,
};

use crate::affiliation::Affiliation;
use crate::change::{Change, Entry};
use crate::effect::{Audience, Effect, What};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::{Outcome, Room, RoomState, answer};
use crate::status::StatusCode;

/// The maximum total size of the pictures in one vCard. Every replica keeps them in memory while the room exists. In base64, this
/// size still fits into the default stanza size limit.
const PICTURES_BYTES_MAX: usize = 128 * 1024;

/// The maximum number of pictures in a vCard. A vCard may hold the same avatar in several formats, and every disco#info reply
/// lists the hash of each.
const PICTURES_MAX: usize = 5;

/// The maximum size of a vCard's text, such as names, descriptions and addresses. Pictures do not count.
const TEXT_BYTES_MAX: usize = 8 * 1024;

/// The vCard of a room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VCard {
    /// The serialised `<vCard/>` element.
    pub content: Fragment,
    /// The SHA-1 of each picture in the vCard, in hexadecimal digits.
    pub hashes: Vec<String>,
}

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { existing, payload: vcard, request, .. } = *iq;
    if iq.stanza.kind == IqKind::Get {
        let result = match &existing.vcard {
            Some(kept) => iq.stanza.result_of(&kept.content),
            // Return an empty vCard. XEP-0054 §3.1 also allows an error, but an owner who has emptied the vCard expects to read
            // it back.
            None => iq.stanza.result(Some(&Element::new("vCard", ns::VCARD))),
        };
        return Ok(answer(request, result));
    }
    if iq.asker().authority != Affiliation::Owner {
        return Err(Refusal::forbidden("only owners may change the room's vCard"));
    }
    let vcard = read(vcard)?.map(Arc::new);
    if vcard == existing.vcard {
        return Ok(iq.result(None));
    }
    Ok(Outcome::Log(Change::VCard(vcard)))
}

/// Validates a submitted vCard. An empty one yields `None`, which removes the avatar (XEP-0486 §3.2).
fn read(vcard: &Element) -> Result<Option<VCard>, Refusal> {
    let mut kept = Element::new("vCard", ns::VCARD);
    let (mut hashes, mut pictures, mut bytes) = (Vec::new(), 0, 0);
    for child in vcard.children() {
        if !child.is("PHOTO", ns::VCARD) {
            bytes += Fragment::of([child]).as_str().len();
            kept.push(child.clone());
        } else if let Some(photo) = Photo::read(child)? {
            if hashes.len() == PICTURES_MAX {
                return Err(Refusal::too_much(format!("a room may have at most {PICTURES_MAX} pictures; send fewer")));
            }
            pictures += photo.size();
            hashes.push(photo.hash());
            kept.push(photo.to_element());
        }
    }
    if pictures > PICTURES_BYTES_MAX {
        let text = format!("the picture has {pictures} bytes; the maximum is {PICTURES_BYTES_MAX}. Send a smaller one");
        return Err(Refusal::too_much(text));
    }
    if bytes > TEXT_BYTES_MAX {
        let text = format!("the vCard has {bytes} bytes without the picture; the maximum is {TEXT_BYTES_MAX}");
        return Err(Refusal::too_much(text));
    }
    let is_empty = kept.children().next().is_none();
    Ok((!is_empty).then(|| VCard { content: Fragment::of([&kept]), hashes }))
}

impl From<PhotoError> for Refusal {
    fn from(error: PhotoError) -> Refusal {
        Refusal::bad_request(error.to_string())
    }
}

/// Stores the vCard. The owner gets the IQ result, then all occupants get status 104 (XEP-0486 §3.2). If the avatar has changed,
/// the room also broadcasts a presence with the new hash.
pub(crate) fn apply(room: &mut Room, vcard: &Option<Arc<VCard>>, entry: &Entry) -> Vec<Effect> {
    let (jid, result) = (room.jid().clone(), room.result(entry));
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let former = existing.avatar().unwrap_or_default().to_owned();
    existing.vcard = vcard.clone();
    let to_everyone = |what| Effect::Send { to: Audience::Everyone, what };
    let codes = What::Codes { room: jid.clone(), codes: vec![StatusCode::Configured] };
    let hash = Some(existing.avatar().unwrap_or_default()).filter(|hash| *hash != former);
    let update = hash.map(|hash| to_everyone(What::Stanza(presence(&jid, hash))));
    result.into_iter().chain([to_everyone(codes)]).chain(update).collect()
}

impl RoomState {
    /// The hash of the first picture in the room's vCard. Any further pictures are the same image in other formats.
    pub(crate) fn avatar(&self) -> Option<&str> {
        self.vcard.as_ref()?.hashes.first().map(String::as_str)
    }
}

/// XEP-0486 §5.2: the presence of the room itself, with the hash of its picture. Without a picture, the hash is empty (XEP-0153
/// §4.1).
pub(crate) fn presence(room: &BareJid, hash: &str) -> Encoded {
    let photo = Element::new("photo", ns::VCARD_UPDATE).with_text(hash);
    let update = Element::new("x", ns::VCARD_UPDATE).with_child(photo);
    StanzaWriter::new(StanzaName::Presence).attribute("from", room.as_str()).element(&update).finish()
}

/// XEP-0486 §3.3: the `muc#roominfo` field with the avatar's hashes; `None` if the room has no avatar.
pub(crate) fn info(existing: &RoomState) -> Option<Field> {
    let hashes = existing.vcard.as_ref().map(|vcard| vcard.hashes.clone()).filter(|hashes| !hashes.is_empty())?;
    Some(Field::multi(FieldKind::TextMulti, "muc#roominfo_avatarhash", hashes).label("Hash of the room's picture"))
}

/// XEP-0153 §4.1: adds an empty `vcard-temp:x:update` element to a presence that lacks one.
pub(crate) fn with_update(content: Fragment, stanza: &Presence) -> Fragment {
    if stanza.payloads.iter().any(|payload| payload.is("x", ns::VCARD_UPDATE)) {
        return content;
    }
    let update = Fragment::of([&Element::new("x", ns::VCARD_UPDATE)]);
    Fragment::from_stored(&[content.as_str(), update.as_str()].concat())
}

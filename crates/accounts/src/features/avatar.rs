//! Avatars. They are stored once, as the PEP items of XEP-0084. The photo in the vCard and the hash in presences (XEP-0153)
//! derive from these items (XEP-0398).

use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Encoded, Jid, Photo, Presence, PresenceKind, Stanza, StanzaError, ns, stanza_text};

use super::pep::{Access, Item, NodeConfig, publishing};
use super::presence;
use crate::{AccountData, AccountIq, AccountStep, BoundSession, Decision, Payloads, legacy};

/// The id of an avatar is its SHA-1, in hexadecimal digits.
const HASH_DIGITS: usize = 40;

/// The items of an account's current avatar.
pub(crate) struct Avatar<'a> {
    pub hash: &'a Arc<str>,
    metadata: &'a Item,
    picture: &'a Item,
}

impl AccountData {
    /// The avatar, if the sender of `request` may read both its nodes. Without a request, the reader is a stranger.
    pub(crate) fn avatar_for(&self, request: Option<&AccountIq>) -> Option<Avatar<'_>> {
        let contact = request.and_then(|request| self.contact(&request.sender.to_bare()));
        self.avatar(|config| request.is_some_and(AccountIq::is_from_owner) || config.admits(contact))
    }

    pub(super) fn avatar_for_contacts(&self) -> Option<Avatar<'_>> {
        self.avatar(|config| matches!(config.access, Access::Open | Access::Presence))
    }

    fn avatar(&self, may_read: impl Fn(&NodeConfig) -> bool) -> Option<Avatar<'_>> {
        let ((_, hash), metadata) = self.items.under(ns::AVATAR_METADATA).iter().max_by_key(|(_, item)| item.serial)?;
        let is_readable = |node: &str| self.nodes.get(node).is_some_and(&may_read);
        // XEP-0084 §3.5: metadata without `<info/>` turns the avatar off.
        let is_on = hash.len() <= HASH_DIGITS && metadata.inline()?.as_str().contains("<info ");
        let picture = self.item(ns::AVATAR_DATA, hash)?;
        (is_on && is_readable(ns::AVATAR_METADATA) && is_readable(ns::AVATAR_DATA)).then_some(Avatar { hash, metadata, picture })
    }

    /// See [`crate::Profile::avatar`].
    pub(crate) fn hash_for_rooms(&self) -> Option<Arc<str>> {
        if let Some(avatar) = self.avatar_for(None) {
            return Some(avatar.hash.clone());
        }

        let is_open = |node: &str| self.nodes.get(node).is_some_and(|config| matches!(config.access, Access::Open));
        let ((_, hash), metadata) = self.items.under(ns::AVATAR_METADATA).iter().max_by_key(|(_, item)| item.serial)?;
        if !is_open(ns::AVATAR_METADATA) {
            return None;
        }
        if !metadata.inline()?.as_str().contains("<info ") {
            return Some(Arc::default());
        }

        // Rooms keep the old hash between a new picture, which evicts the old one, and its metadata.
        let awaits_metadata = self.items.under(ns::AVATAR_DATA).iter().any(|(_, picture)| picture.serial > metadata.serial);
        (awaits_metadata && is_open(ns::AVATAR_DATA) && hash.len() <= HASH_DIGITS).then(|| hash.clone())
    }
}

impl Avatar<'_> {
    /// The vCard's `PHOTO`.
    pub(super) fn to_photo(&self, payloads: &Payloads) -> Option<Element> {
        let metadata = stanza_text::element(self.metadata.inline()?.as_str().as_bytes()).ok()?;
        let info = metadata.children().find(|info| info.attribute("id") == Some(self.hash)).or(metadata.children().next())?;
        // The picture is cut out of its element, because parsing 200 KiB would delay the shard.
        let picture = payloads.of(self.picture);
        let base64 = picture.as_str().split_once('>')?.1.split('<').next()?.replace("&#xD;", "");
        let part = |name, text: &str| Element::new(name, ns::VCARD).with_text(text);
        Some(
            part("PHOTO", "")
                .with_children([part("TYPE", info.attribute("type").unwrap_or("image/png")), part("BINVAL", &base64)]),
        )
    }
}

/// Publishes the photo of a vCard, or turns the avatar off (XEP-0398 §3.2). New nodes are open, as vCards are.
pub(super) fn set(decision: &mut Decision, account: &BareJid, photo: Option<&Photo>) -> Result<(), StanzaError> {
    let (data, hash) = (decision.data(account), photo.map(Photo::hash));
    if data.avatar(|_| true).map(|avatar| &**avatar.hash) == hash.as_deref() {
        return Ok(());
    }
    let node = |name: &'static str| {
        let config = data.nodes.get(name).cloned().unwrap_or(NodeConfig { access: Access::Open, ..NodeConfig::of(name) });
        publishing::Node { account, name, config }
    };
    let metadata = Element::new("metadata", ns::AVATAR_METADATA);
    let Some((photo, hash)) = photo.zip(hash) else {
        decision.push(AccountStep::Trim(account.clone(), ns::AVATAR_DATA.into(), 0));
        // This frees more space than it takes.
        decision.at.disk_full = false;
        return publishing::put(decision, &node(ns::AVATAR_METADATA), "current", &metadata);
    };
    let info = Element::new("info", ns::AVATAR_METADATA)
        .with("id", &hash)
        .with("bytes", &photo.size().to_string())
        .with("type", photo.media_type());
    let picture = Element::new("data", ns::AVATAR_DATA).with_text(&photo.to_base64());
    publishing::put(decision, &node(ns::AVATAR_DATA), &hash, &picture)?;
    publishing::put(decision, &node(ns::AVATAR_METADATA), &hash, &metadata.with_child(info))?;
    publishing::check_storage(decision, account)
}

/// If `node` has the avatar's metadata, drops the photo that a vCard from before feature level 10 may have.
pub(super) fn note_change(decision: &mut Decision, account: &BareJid, node: &str) {
    if node == ns::AVATAR_METADATA {
        legacy::drop_photo(decision, account);
    }
}

/// If the avatar differs from that in `before`, sends the contacts each session's presence again. Converse.js learns of an avatar
/// only from the hash in a presence, and Gajim sends no presence after it has published one.
pub(crate) fn announce_change(decision: &mut Decision, account: &BareJid, before: &AccountData) {
    let after = decision.data(account);
    let [former, hash] = [before, &after].map(|data| data.avatar_for_contacts().map(|avatar| &**avatar.hash));
    // A new picture evicts the old one just before its metadata follows.
    let awaits_metadata =
        || before.nodes == after.nodes && before.items.under(ns::AVATAR_METADATA) == after.items.under(ns::AVATAR_METADATA);
    if former == hash || (hash.is_none() && awaits_metadata()) {
        return;
    }
    for bound in presence::visible(decision, account) {
        let Some((shown, stored)) = with_new_hash(&bound, hash) else { continue };
        decision.change_session(&bound.session, |state| state.presence = state.presence.take().map(|(_, time)| (stored, time)));
        presence::tell_subscribers(decision, &bound.session, shown);
    }
}

/// A session's presence with another hash, as it is sent and as it is stored; `None` if it stays the same.
fn with_new_hash(bound: &BoundSession, hash: Option<&str>) -> Option<(Encoded, Encoded)> {
    let (jid, (former, _)) = (&bound.session.jid, bound.state.as_ref()?.presence.as_ref()?);
    let Ok(Stanza::Presence(mut presence)) = Stanza::from_text(&former.for_receiver(jid.as_str())) else { return None };
    add_hash(&mut presence, hash.unwrap_or_default());
    let shown = Some(Stanza::Presence(presence.clone()).relayed(jid)).filter(|shown| shown != former)?;
    // An empty `<photo/>` of the server is not stored, because it would hide the next avatar.
    presence.payloads.retain(|payload| hash.is_some() || !is_update(payload));
    Some((shown, Stanza::Presence(presence).relayed(jid)))
}

/// A directed presence, with the avatar's hash if its receiver may read the avatar (XEP-0398 §4).
pub(crate) fn directed(data: &AccountData, to: &Jid, sent: &Presence) -> Presence {
    let mut shown = sent.clone();
    data.avatar(|config| config.admits(data.contact(&to.to_bare()))).inspect(|avatar| add_hash(&mut shown, avatar.hash));
    if data.hash_for_rooms().is_some_and(|hash| hash.is_empty()) {
        add_hash(&mut shown, "");
    }
    shown
}

fn is_update(payload: &Element) -> bool {
    payload.is("x", ns::VCARD_UPDATE)
}

/// Puts the avatar's hash into an available presence, unless an empty `<photo/>` hides the avatar (XEP-0398 §4).
pub fn add_hash(presence: &mut Presence, hash: &str) {
    let photo =
        presence.payloads.iter().find(|payload| is_update(payload)).and_then(|update| update.child("photo", ns::VCARD_UPDATE));
    if presence.kind == PresenceKind::Available && photo.is_none_or(|photo| !photo.nodes().is_empty()) {
        presence.payloads.retain(|payload| !is_update(payload));
        presence
            .payloads
            .push(Element::new("x", ns::VCARD_UPDATE).with_child(Element::new("photo", ns::VCARD_UPDATE).with_text(hash)));
    }
}

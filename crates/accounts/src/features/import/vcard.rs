//! The vCard of an imported account, and its photo.

use conclave_xmpp::{Element, Photo, StanzaError, ns};

use super::pep_index::PepIndex;
use super::plan::{AccountPlan, reason};
use super::{login, vcard4};
use crate::features::pep::{Access, NodeConfig};
use crate::features::{avatar, bad_request};

const VCARD4_NODE: &str = "urn:xmpp:vcard4";

impl AccountPlan {
    /// Stores the vCard without its photos, and returns those.
    pub(super) fn add_vcard(&mut self, user: &Element, index: &PepIndex) -> Vec<Element> {
        let fields = match user.child("vCard", ns::VCARD).filter(|vcard| vcard.children().next().is_some()) {
            Some(vcard) => vcard.children().cloned().collect(),
            None => self.fields_of_vcard4(user, index),
        };

        let (photos, text): (Vec<_>, Vec<_>) = fields.into_iter().partition(|field| field.is("PHOTO", ns::VCARD));
        let has_empty_vcard = user.child("vCard", ns::VCARD).is_some_and(|vcard| vcard.children().next().is_none());
        if (has_empty_vcard || !text.is_empty())
            && let Err(error) = self.attempt(|plan| plan.set(Element::new("vCard", ns::VCARD).with_children(text)))
        {
            self.losses.insert(format!("the vCard: {}", reason(&error)));
        }
        photos
    }

    /// An account has one avatar, and that of PEP comes first.
    pub(super) fn add_photo(&mut self, photo: &Element) -> Result<(), StanzaError> {
        let data = self.data();
        if Photo::hash_of(photo).is_some_and(|hash| data.item(ns::AVATAR_DATA, &hash).is_some())
            && !data.items.under(ns::AVATAR_METADATA).is_empty()
        {
            return Ok(());
        }

        let Some(photo) = Photo::read(photo).map_err(|cause| bad_request(cause.to_string()))? else { return Ok(()) };
        if !data.items.under(ns::AVATAR_METADATA).is_empty() {
            return Err(bad_request("the account has another avatar"));
        }
        avatar::set(&mut self.decision, &self.account, Some(&photo))
    }

    /// Prosody stores only a vCard4. Conclave's own files lack nothing.
    fn fields_of_vcard4(&mut self, user: &Element, index: &PepIndex) -> Vec<Element> {
        let Some(node) = index.get(VCARD4_NODE).filter(|_| !login::is_from_conclave(user)) else { return Vec::new() };
        let Some(vcard) = node.items.last().and_then(|item| item.child("vcard", vcard4::NAMESPACE)) else { return Vec::new() };

        let (config, _) = NodeConfig::imported(VCARD4_NODE, node.form, 1);
        if config.access != Access::Open || node.has_ban() {
            self.omissions.insert("the vCard, which anybody could read here; the private vCard4 stays in PEP".to_owned());
            return Vec::new();
        }

        let conversion = vcard4::convert(vcard);
        let omission = |name| format!("the field {name} of the vCard; the vCard4 in PEP keeps it");
        self.omissions.extend(conversion.unconverted.iter().map(omission));
        conversion.fields
    }
}

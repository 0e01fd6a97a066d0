//! A vCard from before feature level 10 can contain its photo. Later photos are PEP items.

use conclave_xmpp::{BareJid, Fragment, stanza_text};

use crate::features::vcard::without_photo;
use crate::{DataChange, Decision};

pub(crate) fn has_photo(vcard: &Fragment) -> bool {
    vcard.as_str().contains("<PHOTO>")
}

pub(crate) fn drop_photo(decision: &mut Decision, account: &BareJid) {
    if let Some(Ok(vcard)) =
        decision.data(account).vcard.filter(has_photo).map(|vcard| stanza_text::element(vcard.as_str().as_bytes()))
    {
        decision.change(account, DataChange::VCard(without_photo(&vcard)));
    }
}

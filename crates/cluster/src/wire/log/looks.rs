//! Encodes and decodes a room's vCard and hats (XEP-0317) for the shard's log.

use std::sync::Arc;

use conclave_muc::VCard;
use conclave_muc::change::{Execution, HatChange, HatStep};
use conclave_xmpp::{BareJid, Fragment};

use super::{Decoded, lacks, proto};

pub(super) fn encode_vcard(vcard: Option<&VCard>) -> proto::VCard {
    vcard.map_or_else(proto::VCard::default, |vcard| proto::VCard {
        content: vcard.content.as_str().to_owned(),
        hashes: vcard.hashes.clone(),
    })
}

pub(super) fn decode_vcard(vcard: proto::VCard) -> Option<Arc<VCard>> {
    let is_there = !vcard.content.is_empty();
    is_there.then(|| Arc::new(VCard { content: Fragment::from_stored(&vcard.content), hashes: vcard.hashes }))
}

pub(super) fn encode_hat_change(change: &HatChange) -> proto::HatChange {
    use proto::hat_change::Step as To;
    let wearer = |jid: &BareJid, uri: &String| proto::Wearer { jid: jid.to_string(), uri: uri.clone() };
    let step = match &change.step {
        HatStep::Create { uri, title, hue } => {
            To::Create(proto::Hat { uri: uri.clone(), title: title.clone(), hue: hue.clone() })
        }
        HatStep::Destroy { uri } => To::Destroy(uri.clone()),
        HatStep::Assign { jid, uri } => To::Assign(wearer(jid, uri)),
        HatStep::Unassign { jid, uri } => To::Unassign(wearer(jid, uri)),
        HatStep::Forget { jid } => To::Forget(jid.to_string()),
    };
    let execution =
        |execution: &Execution| proto::Execution { node: execution.node.clone(), session_id: execution.session_id.clone() };
    proto::HatChange { execution: change.execution.as_ref().map(execution), step: Some(step) }
}

pub(super) fn decode_hat_change(change: proto::HatChange) -> Decoded<HatChange> {
    use proto::hat_change::Step as From;
    let step = match change.step.ok_or_else(|| lacks("a known hat change"))? {
        From::Create(proto::Hat { uri, title, hue }) => HatStep::Create { uri, title, hue },
        From::Destroy(uri) => HatStep::Destroy { uri },
        From::Assign(proto::Wearer { jid, uri }) => HatStep::Assign { jid: BareJid::from_stored(&jid), uri },
        From::Unassign(proto::Wearer { jid, uri }) => HatStep::Unassign { jid: BareJid::from_stored(&jid), uri },
        From::Forget(jid) => HatStep::Forget { jid: BareJid::from_stored(&jid) },
    };
    let execution = |proto::Execution { node, session_id }| Execution { node, session_id };
    Ok(HatChange { execution: change.execution.map(execution), step })
}

//! The slots of FAST tokens, and the requests about them.

use conclave_accounts::fast::{TokenRequest, TokenSlot, TokenSlots};
use conclave_meta::Undecodable;
use conclave_xmpp::BareJid;
use conclave_xmpp::sasl::TokenBinding;

use super::proto;
use crate::wire::Decoded;

pub(crate) fn encode(TokenSlots { current, new, version, meta_applied }: TokenSlots) -> proto::TokenSlots {
    let slot = |TokenSlot { nonce, binding, until }| proto::TokenSlot {
        nonce: nonce.to_vec().into(),
        mechanism: binding.mechanism().to_owned(),
        until_ms: until,
    };
    proto::TokenSlots { current: current.map(slot), new: new.map(slot), version, meta_applied }
}

pub(crate) fn decode(proto::TokenSlots { current, new, version, meta_applied }: proto::TokenSlots) -> Decoded<TokenSlots> {
    let slot = |proto::TokenSlot { nonce, mechanism, until_ms }| {
        let known = nonce[..].try_into().ok().zip(TokenBinding::parse(&mechanism));
        let slot = known.map(|(nonce, binding)| TokenSlot { nonce, binding, until: until_ms });
        slot.ok_or_else(|| Undecodable::lacks("the nonce and a known mechanism of a token"))
    };
    Ok(TokenSlots { current: current.map(slot).transpose()?, new: new.map(slot).transpose()?, version, meta_applied })
}

pub(crate) fn encode_request(TokenRequest { account, generation, agent, change }: &TokenRequest) -> proto::TokenRequest {
    let (version, slots) = change.unzip();
    proto::TokenRequest {
        account: account.to_string(),
        generation: *generation,
        agent: agent.to_string(),
        version: version.unwrap_or(0),
        slots: slots.map(encode),
    }
}

pub(crate) fn decode_request(request: proto::TokenRequest) -> Decoded<Box<TokenRequest>> {
    let proto::TokenRequest { account, generation, agent, version, slots } = request;
    let change = slots.map(decode).transpose()?.map(|slots| (version, slots));
    Ok(Box::new(TokenRequest { account: BareJid::from_stored(&account), generation, agent: agent.into(), change }))
}

//! Accounts that are members only through their domain, and have registered a nick.
//!
//! The nick needs a record, and an account's record outranks that of its domain. So the record has a mark, and ends with the
//! domain's membership. Otherwise a user could register, and then outlast a ban of its domain.

use std::sync::Arc;

use conclave_xmpp::BareJid;

use crate::affiliation::{Affiliate, Affiliation};
use crate::room::RoomState;

pub(super) struct Revoked {
    pub account: BareJid,
    pub former: Option<Arc<Affiliate>>,
}

/// Whether a registration of `listed`, which has an affiliation, gets the mark.
pub(super) fn is_marked(existing: &RoomState, listed: &BareJid) -> bool {
    existing.affiliates.get(listed).is_none_or(|record| record.is_of_domain)
}

/// Removes the marked records that end when `listed` gets `affiliation`.
pub(super) fn revoke(existing: &mut RoomState, listed: &BareJid, affiliation: Affiliation) -> Vec<Revoked> {
    let mut revoked = Vec::new();
    if listed.local().is_some() || affiliation == Affiliation::Member {
        return revoked;
    }

    for domain in listed.spellings() {
        for account in existing.derived.index.members_through(&domain) {
            let former = existing.affiliates.get(&account).cloned();
            existing.set_affiliate(&account, Affiliate::plain(Affiliation::None));
            revoked.push(Revoked { account, former });
        }
    }
    revoked
}

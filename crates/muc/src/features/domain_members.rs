//! Accounts that are members only through their domain, and have registered a nick.
//!
//! The nick needs a record, and an account's record outranks that of its domain. So the record has a mark, and ends with the
//! domain's membership. Otherwise a user could register, and then outlast a ban of its domain.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Feature};

use crate::affiliation::{Affiliate, Affiliation};
use crate::request::Service;
use crate::room::Existing;

pub(super) struct Revoked {
    pub account: BareJid,
    pub former: Arc<Affiliate>,
}

/// Whether a registration of `listed`, which has an affiliation, gets the mark.
pub(super) fn is_marked(existing: &Existing, listed: &BareJid, service: &Service) -> bool {
    existing.affiliates.get(listed).map_or(service.has(Feature::DomainMembers), |record| record.is_of_domain)
}

/// Removes the marked records that end when `listed` gets `affiliation`. Call it before that is stored.
pub(super) fn revoke(existing: &mut Existing, listed: &BareJid, affiliation: Affiliation) -> Vec<Revoked> {
    let ends_membership = affiliation != Affiliation::Member && existing.affiliation(listed) == Affiliation::Member;
    if listed.local().is_some() || !ends_membership {
        return Vec::new();
    }

    let marked = existing.affiliates.iter().filter(|(_, record)| record.is_of_domain);
    let revoked: Vec<Revoked> = marked
        .filter(|(account, _)| BareJid::from_stored(account.domain()).is_same(listed))
        .map(|(account, record)| Revoked { account: account.clone(), former: record.clone() })
        .collect();

    for Revoked { account, .. } in &revoked {
        existing.set_affiliate(account, Affiliate::plain(Affiliation::None));
    }
    revoked
}

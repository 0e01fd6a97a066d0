//! An affiliation holds for both spellings of its domain, and keeps the one in which it was first given.
//!
//! Decisions and the stanzas of a room may depend on that. What a log entry stores may not, because old entries must fold
//! as they did when nodes compared texts.

use std::sync::Arc;

use conclave_xmpp::BareJid;
use rpds::RedBlackTreeMapSync;

use crate::affiliation::Affiliate;
use crate::occupant::Occupant;
use crate::state::RoomState;

type Affiliates = RedBlackTreeMapSync<BareJid, Arc<Affiliate>>;

/// The record of this very account or domain. If an older version has stored both spellings, each holds for itself.
pub(crate) fn record<'a>(affiliates: &'a Affiliates, jid: &BareJid) -> Option<&'a Arc<Affiliate>> {
    jid.spellings().find_map(|spelling| affiliates.get(&spelling))
}

impl RoomState {
    /// `jid` as the affiliation lists spell it, if they have it.
    pub(crate) fn as_listed(&self, jid: &BareJid) -> BareJid {
        jid.spellings().find(|spelling| self.affiliates.contains_key(spelling)).unwrap_or_else(|| jid.clone())
    }

    /// `account` as its sessions in the room spell it, if it has any.
    pub(crate) fn as_seated(&self, account: &BareJid) -> BareJid {
        let is_seated = |spelling: &BareJid| self.occupants.of_account(spelling).next().is_some();
        account.spellings().find(is_seated).unwrap_or_else(|| account.clone())
    }

    /// Like [`RoomState::occupants_of`], in any spelling.
    pub(crate) fn governed_by(&self, listed: &BareJid) -> Vec<Arc<Occupant>> {
        if !listed.is_internationalised() {
            return self.occupants_of(listed);
        }

        let is_of_domain = |jid: &BareJid| listed.local().is_none() && BareJid::from_stored(jid.domain()).is_same(listed);
        let is_governed = |jid: &BareJid| jid.is_same(listed) || (is_of_domain(jid) && record(&self.affiliates, jid).is_none());
        self.occupants.values().filter(|occupant| is_governed(&occupant.jid)).cloned().collect()
    }
}

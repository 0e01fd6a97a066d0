//! An index over a room's affiliations, so that changing one does not require a scan of all of them.

use conclave_xmpp::{BareJid, Nick};
use rpds::{ListSync, RedBlackTreeSetSync};

use crate::affiliation::{Affiliate, Affiliation};
use crate::clock::ClockTime;
use crate::room::Room;

/// An index computed from the room's affiliations. It is never persisted.
#[derive(Clone, Debug, Default)]
pub(crate) struct AffiliateIndex {
    pub owners: usize,
    /// An upper bound on the total size of the JIDs, nicks and reasons in the room's affiliations, in bytes of escaped XML.
    pub bytes: usize,
    /// How many of the affiliations are a group's.
    pub team_members: usize,
    /// The bytes of their JIDs. Nicks and reasons come from users, not from the group.
    pub team_bytes: usize,
    /// The accounts whose membership ends with that of their domain, ordered by domain. `None` only begins a search.
    domain_members: RedBlackTreeSetSync<(BareJid, Option<BareJid>)>,
    /// The accounts that want copies of the talk while they have no seat.
    pub wishes: RedBlackTreeSetSync<BareJid>,
    /// The timed bans, ordered by expiry.
    pub ban_ends: RedBlackTreeSetSync<(ClockTime, BareJid)>,
    /// The accounts and domains whose `Affiliate` record was changed by the last log entry.
    pub changed: ListSync<BareJid>,
}

impl AffiliateIndex {
    pub fn add(&mut self, jid: &BareJid, affiliate: &Affiliate) {
        self.bytes += bytes(jid, affiliate);
        self.owners += usize::from(affiliate.affiliation == Affiliation::Owner);
        if affiliate.is_of_team {
            self.team_members += 1;
            self.team_bytes += jid.as_str().len();
        }
        if affiliate.is_of_domain {
            self.domain_members.insert_mut(by_domain(jid));
        }
        if affiliate.wants_copies {
            self.wishes.insert_mut(jid.clone());
        }
        if let Some(until) = affiliate.until {
            self.ban_ends.insert_mut((until.clock, jid.clone()));
        }
    }

    pub fn remove(&mut self, jid: &BareJid, affiliate: &Affiliate) {
        self.bytes -= bytes(jid, affiliate);
        self.owners -= usize::from(affiliate.affiliation == Affiliation::Owner);
        if affiliate.is_of_team {
            self.team_members -= 1;
            self.team_bytes -= jid.as_str().len();
        }
        if affiliate.is_of_domain {
            self.domain_members.remove_mut(&by_domain(jid));
        }
        if affiliate.wants_copies {
            self.wishes.remove_mut(jid);
        }
        if let Some(until) = affiliate.until {
            self.ban_ends.remove_mut(&(until.clock, jid.clone()));
        }
    }

    pub fn members_through(&self, domain: &BareJid) -> Vec<BareJid> {
        let first = (domain.clone(), None);
        let members = self.domain_members.range(first..).take_while(|(of, _)| of == domain);
        members.filter_map(|(_, account)| account.clone()).collect()
    }
}

fn by_domain(account: &BareJid) -> (BareJid, Option<BareJid>) {
    (BareJid::from_stored(account.domain()), Some(account.clone()))
}

fn bytes(jid: &BareJid, affiliate: &Affiliate) -> usize {
    let texts = [Some(jid.as_str()), affiliate.nick.as_ref().map(Nick::as_str), affiliate.reason.as_deref()];
    let escaped = |byte: u8| if b"&<>'\"\t\r\n".contains(&byte) { "&quot;".len() } else { 1 };
    texts.into_iter().flatten().flat_map(str::bytes).map(escaped).sum()
}

impl Room {
    /// The JIDs that the last applied entry changed in the affiliation list. A new reason or reserved nick counts as a change.
    /// JIDs may repeat.
    pub fn reaffiliated(&self) -> impl Iterator<Item = &BareJid> {
        self.existing.iter().flat_map(|existing| &existing.derived.index.changed)
    }
}

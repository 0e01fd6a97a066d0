//! What follows from the affiliates of a room, kept beside them, so that no change of one has to read them all.

use conclave_xmpp::{BareJid, Nick};
use rpds::{ListSync, RedBlackTreeSetSync};

use crate::affiliation::{Affiliate, Affiliation};
use crate::clock::ClockTime;
use crate::room::Room;

/// Nothing of this is stored.
#[derive(Clone, Debug, Default)]
pub(crate) struct AffiliateIndex {
    pub owners: usize,
    /// Bytes of all addresses, nicks and reasons as XML, at most.
    pub bytes: usize,
    /// The bans that end by themselves, the next one first.
    pub ban_ends: RedBlackTreeSetSync<(ClockTime, BareJid)>,
    /// The accounts and domains whose records the last entry has changed.
    pub changed: ListSync<BareJid>,
}

impl AffiliateIndex {
    pub fn add(&mut self, jid: &BareJid, affiliate: &Affiliate) {
        self.bytes += bytes(jid, affiliate);
        self.owners += usize::from(affiliate.affiliation == Affiliation::Owner);
        if let Some(until) = affiliate.until {
            self.ban_ends.insert_mut((until.clock, jid.clone()));
        }
    }

    pub fn remove(&mut self, jid: &BareJid, affiliate: &Affiliate) {
        self.bytes -= bytes(jid, affiliate);
        self.owners -= usize::from(affiliate.affiliation == Affiliation::Owner);
        if let Some(until) = affiliate.until {
            self.ban_ends.remove_mut(&(until.clock, jid.clone()));
        }
    }
}

fn bytes(jid: &BareJid, affiliate: &Affiliate) -> usize {
    let texts = [Some(jid.as_str()), affiliate.nick.as_ref().map(Nick::as_str), affiliate.reason.as_deref()];
    let escaped = |byte: u8| if b"&<>'\"\t\r\n".contains(&byte) { "&quot;".len() } else { 1 };
    texts.into_iter().flatten().flat_map(str::bytes).map(escaped).sum()
}

impl Room {
    /// The accounts and domains whose affiliation, nick or reason the last entry has changed. Some may come twice.
    pub fn reaffiliated(&self) -> impl Iterator<Item = &BareJid> {
        self.existing.iter().flat_map(|existing| &existing.index.changed)
    }
}

//! Bans of remote addresses from the whole service. They are enforced as [`Sanctions`].

use std::ops::Bound;

use conclave_xmpp::access::{DomainLists, Sanctions};
use conclave_xmpp::{BareJid, Jid};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use super::decide::Decided;
use super::part::{Part, Records, Table};
use super::{Meta, MetaChange, MetaDone, MetaRefusal, NewCluster, UnixSeconds};
use crate::wire::records::BANS;

/// The maximum number of bans. Every node keeps all of them in memory.
const BANS_MAX: u32 = 10_000;

/// Who has banned an address, when and why.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Ban {
    /// For admins. The banned user never sees it.
    pub reason: Option<String>,
    /// As the audit trail names it.
    pub actor: String,
    /// When the ban began.
    pub time: UnixSeconds,
}

impl Ban {
    /// The maximum length of a reason: one line of a list.
    pub const REASON_CHARS_MAX: usize = 200;
}

/// The bans by bare JID, with A-labels. Clones share their memory, because each entry clones meta.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Bans {
    records: RedBlackTreeMapSync<BareJid, Ban>,
    /// The keys of `records`.
    addresses: RedBlackTreeSetSync<BareJid>,
}

impl Meta {
    /// The sanctions that are in force. The caller supplies `domains`, because only a node knows its components.
    pub fn sanctions(&self, domains: DomainLists) -> Sanctions {
        // A host's users do not answer for the unused accounts of the same names here.
        let is_hosted = self.service.get("accounts").is_some_and(|place| place == "host");
        let accounts = if is_hosted { Default::default() } else { self.accounts().standings() };

        Sanctions { accounts, banned: self.bans.addresses.clone(), domains }
    }
}

impl Bans {
    /// The ban of an address, with any resource and in any spelling.
    pub fn of(&self, jid: &Jid) -> Option<&Ban> {
        self.records.get(&jid.to_bare_with_a_labels())
    }

    /// The bans after this address, or all, sorted by address.
    pub fn after(&self, jid: Option<BareJid>) -> impl Iterator<Item = (&BareJid, &Ban)> {
        self.records.range((jid.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
    }

    pub(super) fn decide(&self, jid: &BareJid, ban: Option<&Ban>) -> Decided {
        let is_change = match (self.of(jid), ban) {
            (None, Some(_)) if self.records.size() >= BANS_MAX as usize => {
                return Err(MetaRefusal::TooManyBans { max: BANS_MAX });
            }
            // A repeated ban keeps its actor and its time, unless it gives a new reason.
            (Some(old), Some(new)) => new.reason.is_some() && new.reason != old.reason,
            (old, new) => old != new,
        };

        let change = is_change.then(|| MetaChange::Ban(jid.to_bare_with_a_labels(), ban.cloned()));
        Ok((Vec::from_iter(change), MetaDone::Done))
    }

    pub(super) fn set(&mut self, jid: &BareJid, ban: Option<&Ban>) {
        match ban {
            Some(ban) => {
                self.records.insert_mut(jid.clone(), ban.clone());
                self.addresses.insert_mut(jid.clone());
            }
            None => {
                self.records.remove_mut(jid);
                self.addresses.remove_mut(jid);
            }
        }
    }
}

impl Part for Bans {
    fn tables(&self) -> &'static [Table] {
        &[BANS]
    }

    fn store(&self, out: &mut Records<'_>) {
        let Bans { records: bans, addresses: _ } = self;
        for jid in out.keys(bans.keys(), |changed| &changed.addresses) {
            let Some(ban) = bans.get(jid) else { continue };
            out.put(&BANS, jid.as_str(), &MetaChange::Ban(jid.clone(), Some(ban.clone())));
        }
    }

    /// The bans stay.
    fn restore(&mut self, _new: &NewCluster) {
        let Bans { records: _, addresses: _ } = self;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{ask, cluster_of};
    use crate::{MetaRequest, StoredMeta};

    fn ban(time: u64) -> Option<Ban> {
        Some(Ban { reason: Some("spam".to_owned()), actor: "bot".to_owned(), time: UnixSeconds(time) })
    }

    fn request(jid: &str, ban: Option<Ban>) -> MetaRequest {
        MetaRequest::Ban(BareJid::from_stored(jid), ban)
    }

    #[test]
    fn both_spellings_share_one_ban_which_a_repetition_keeps() {
        let spellings = ["eve@münchen.example", "eve@xn--mnchen-3ya.example"];
        let mut meta = cluster_of(1);
        for (jid, time) in spellings.into_iter().zip(1..) {
            ask(&mut meta, request(jid, ban(time))).unwrap();
            assert_eq!(meta.bans().of(&Jid::from_stored(&format!("{jid}/phone"))), ban(1).as_ref());
        }

        for jid in spellings {
            ask(&mut meta, request(jid, None)).unwrap();
            assert_eq!(meta.bans().after(None).count(), 0);
        }
    }

    #[test]
    fn a_full_list_refuses_only_new_addresses() {
        let mut meta = cluster_of(1);
        for number in 0..BANS_MAX {
            meta.apply(&MetaChange::Ban(BareJid::from_stored(&format!("{number}@spam")), ban(1)));
        }

        assert_eq!(meta.decide(&request("new@spam", ban(2))), Err(MetaRefusal::TooManyBans { max: BANS_MAX }));
        assert!(meta.decide(&request("7@spam", ban(2))).is_ok());
        assert!(meta.decide(&request("7@spam", None)).is_ok());
    }

    #[test]
    fn a_checkpoint_writes_and_removes_one_record() {
        let jid = BareJid::from_stored("eve@spam");
        let mut stored = StoredMeta::of(cluster_of(1));

        stored.apply(&MetaChange::Ban(jid.clone(), ban(1)));
        assert_eq!(stored.changes().len(), 1);
        assert_eq!(Meta::read(&stored.meta().records()).unwrap().bans().of(&jid), ban(1).as_ref());

        stored.apply(&MetaChange::Ban(jid, None));
        assert_eq!(stored.changes(), [(b"ban/eve@spam".to_vec(), None)]);
    }
}

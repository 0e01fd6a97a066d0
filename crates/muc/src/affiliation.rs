//! Affiliations (§5.2) and who may change them (§5.2.2, table 9).

use std::sync::{Arc, LazyLock};

use conclave_xmpp::{BareJid, Timestamp};

use crate::clock::Expiry;
use crate::refusal::Refusal;

/// The affiliations, ordered from lowest to highest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
#[allow(missing_docs)]
pub enum Affiliation {
    Outcast,
    None,
    Member,
    Admin,
    Owner,
}

impl Affiliation {
    /// The value of the attribute `affiliation`.
    pub fn as_str(self) -> &'static str {
        match self {
            Affiliation::Outcast => "outcast",
            Affiliation::None => "none",
            Affiliation::Member => "member",
            Affiliation::Admin => "admin",
            Affiliation::Owner => "owner",
        }
    }

    /// Parses the value of the attribute `affiliation`.
    pub fn parse(text: &str) -> Option<Affiliation> {
        [Affiliation::Outcast, Affiliation::None, Affiliation::Member, Affiliation::Admin, Affiliation::Owner]
            .into_iter()
            .find(|affiliation| affiliation.as_str() == text)
    }

    /// Checks that a user with this affiliation may change another user's affiliation from `old` to `new` (§5.2.2). Owners may
    /// make any change. Admins may only change between outcast, none and member.
    pub fn may_change(self, old: Affiliation, new: Affiliation) -> Result<(), Refusal> {
        match self {
            Affiliation::Owner => Ok(()),
            Affiliation::Admin if old < Affiliation::Admin && new < Affiliation::Admin => Ok(()),
            Affiliation::Admin if new == Affiliation::Outcast => {
                Err(Refusal::not_allowed("§9.1: only an owner may ban admins and owners"))
            }
            Affiliation::Admin => Err(Refusal::forbidden("§10.3-10.8: only an owner may change admins and owners")),
            _ => Err(Refusal::forbidden("§9: only admins and owners may change affiliations")),
        }
    }
}

/// The room's record of an account or a domain that has an affiliation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Affiliate {
    /// The affiliation of the account or domain. It is never [`Affiliation::None`] in a stored record.
    pub affiliation: Affiliation,
    /// The nick that is reserved for the account.
    pub nick: Option<conclave_xmpp::Nick>,
    /// The reason that was given for the affiliation. Affiliation lists show it.
    pub reason: Option<String>,
    /// When the ban expires, if this affiliation is a timed ban. Since feature level 4.
    pub until: Option<Expiry>,
    /// The mark of a membership that a group has granted, and may take back. Since feature level 19.
    pub is_of_team: bool,
    /// The mark of a membership that ends with that of the account's domain. Since feature level 20.
    pub is_of_domain: bool,
    /// Whether the account wants copies of the talk while it has no seat. It needs a nick. Since feature level 21.
    pub wants_copies: bool,
    /// When the membership began. `None` if it is older than feature level 22, or than the room's first message.
    pub since: Option<Timestamp>,
}

impl Affiliate {
    /// A record that has nothing but the affiliation.
    pub fn plain(affiliation: Affiliation) -> Affiliate {
        Affiliate {
            affiliation,
            nick: None,
            reason: None,
            until: None,
            is_of_team: false,
            is_of_domain: false,
            wants_copies: false,
            since: None,
        }
    }

    /// For a loaded record. Nearly all are of members without a nick or a reason, and those share one allocation.
    pub fn into_shared(self) -> Arc<Affiliate> {
        static MEMBERS: LazyLock<[Arc<Affiliate>; 2]> = LazyLock::new(|| {
            [false, true].map(|is_of_team| Arc::new(Affiliate { is_of_team, ..Affiliate::plain(Affiliation::Member) }))
        });

        MEMBERS.iter().find(|member| ***member == self).cloned().unwrap_or_else(|| Arc::new(self))
    }
}

/// Whether `listed` is `jid` itself, or the whole domain that `jid` belongs to (§9.1).
pub fn covers(listed: &BareJid, jid: &BareJid) -> bool {
    listed == jid || (listed.local().is_none() && listed.domain() == jid.domain())
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::Condition;

    use super::Affiliation::{self, *};

    #[test]
    fn ranks_decide_who_changes_whom() {
        let allowed = |actor: Affiliation, old, new| actor.may_change(old, new).is_ok();
        let all = [Outcast, None, Member, Admin, Owner];
        for old in all {
            for new in all {
                assert!(allowed(Owner, old, new));
                assert_eq!(allowed(Admin, old, new), old < Admin && new < Admin, "{old:?} {new:?}");
                // §9.1 prescribes a different error condition for a ban.
                let condition = if new == Outcast { Condition::NotAllowed } else { Condition::Forbidden };
                assert!(Admin.may_change(old, new).err().is_none_or(|refusal| refusal.condition() == condition));
                assert!([Member, None, Outcast].into_iter().all(|actor| !allowed(actor, old, new)));
            }
        }
    }
}

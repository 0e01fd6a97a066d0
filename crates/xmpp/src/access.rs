//! What each sanction does to each grant.
//!
//! A sanction cleans nothing up. Whoever honours a grant asks [`Sanctions::allows`] at each use.

mod domain_lists;

use rpds::RedBlackTreeSetSync;

use crate::{BareJid, Jid};
pub use domain_lists::DomainLists;

/// A measure of the service's admins against an address. Rooms and blocklists judge their own measures.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sanction {
    /// A local account is suspended.
    Suspension,
    /// A remote address is banned.
    Ban,
    /// `s2s_deny` covers the domain.
    DeniedDomain,
    /// `s2s_allow` has entries, and none covers the domain.
    UnlistedDomain,
}

/// Something that an address may do, or has left behind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Grant {
    /// A session, with its seats in rooms.
    Session,
    /// A stanza that the holder sends.
    StanzaFrom,
    /// A stanza that the holder is to get.
    StanzaTo,
    /// An invitation, a decline or a mention that a room passes on for the holder.
    RelayedStanza,
    /// An invite token that the holder has issued for a room.
    RoomToken,
    /// The holder's unanswered subscription request.
    StoredRequest,
}

/// What becomes of a grant.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// It goes on working.
    Stays,
    /// It works again when the sanction is lifted.
    Rests,
    /// It never works again.
    Ends,
}

/// The table of sanctions and grants. It has no wildcard, so a new sanction or grant does not compile without its cells.
pub fn fate(sanction: Sanction, grant: Grant) -> Fate {
    use Grant::*;

    match sanction {
        Sanction::Suspension => match grant {
            Session => Fate::Ends,
            StanzaFrom | RelayedStanza | RoomToken | StoredRequest => Fate::Rests,
            // The account collects offline messages.
            StanzaTo => Fate::Stays,
        },
        Sanction::Ban | Sanction::DeniedDomain => match grant {
            Session => Fate::Ends,
            StanzaFrom | StanzaTo | RelayedStanza | RoomToken | StoredRequest => Fate::Rests,
        },
        Sanction::UnlistedDomain => match grant {
            Session => Fate::Ends,
            StanzaFrom | StanzaTo | RoomToken | StoredRequest => Fate::Rests,
            // The partner's room answers for its occupants, as it does for their lines.
            RelayedStanza => Fate::Stays,
        },
    }
}

/// The sanctions that are in force. Clones share their memory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Sanctions {
    /// The suspended accounts.
    pub suspended: RedBlackTreeSetSync<BareJid>,
    /// The banned addresses, each as [`Jid::to_bare_with_a_labels`] spells it.
    pub banned: RedBlackTreeSetSync<BareJid>,
    /// `s2s_allow` and `s2s_deny`.
    pub domains: DomainLists,
}

impl Sanctions {
    /// Whether the grant of `holder` works now.
    pub fn allows(&self, holder: &Jid, grant: Grant) -> bool {
        self.of(holder).all(|sanction| fate(sanction, grant) == Fate::Stays)
    }

    fn of(&self, holder: &Jid) -> impl Iterator<Item = Sanction> {
        let is_suspended = !self.suspended.is_empty() && self.suspended.contains(&holder.to_bare());
        let is_banned = !self.banned.is_empty() && self.banned.contains(&holder.to_bare_with_a_labels());

        let of_domain = self.domains.sanction_of(holder.domain());
        [is_suspended.then_some(Sanction::Suspension), is_banned.then_some(Sanction::Ban), of_domain].into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(text: &str) -> Vec<BareJid> {
        text.split(' ').map(BareJid::from_stored).collect()
    }

    #[test]
    fn a_sanction_finds_its_subject_in_any_spelling_and_spares_the_site() {
        let sanctions = Sanctions {
            suspended: addresses("ann@site.example").into_iter().collect(),
            banned: addresses("eve@xn--bcher-kva.example").into_iter().collect(),
            domains: DomainLists::new(
                &addresses("example"),
                &addresses("bad.example böse.example site.example"),
                &addresses("site.example bridge.test"),
            ),
        };

        for (holder, expected) in [
            ("ann@site.example/phone", Some(Sanction::Suspension)),
            ("bob@site.example", None),
            ("bob@sub.site.example", Some(Sanction::DeniedDomain)),
            ("bot@bridge.test", None),
            ("eve@bücher.example/pc", Some(Sanction::Ban)),
            ("bob@bücher.example", None),
            ("bad.example", Some(Sanction::DeniedDomain)),
            ("bob@sub.bad.example", Some(Sanction::DeniedDomain)),
            ("bob@bad.example.", Some(Sanction::DeniedDomain)),
            ("bob@xn--bse-sna.example", Some(Sanction::DeniedDomain)),
            ("bob@notbad.example", None),
            ("bob@other.test", Some(Sanction::UnlistedDomain)),
        ] {
            let holder = Jid::from_stored(holder);
            assert_eq!(Vec::from_iter(sanctions.of(&holder)), Vec::from_iter(expected), "{holder}");
        }
    }
}

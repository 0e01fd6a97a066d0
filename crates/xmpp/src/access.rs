//! What each sanction does to each grant.
//!
//! A sanction cleans nothing up. Whoever honours a grant asks [`Sanctions::allows`] at each use.

use std::sync::Arc;

use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use crate::jid::a_labels;
use crate::{BareJid, Condition, Jid, StanzaError};

/// A measure of the service's admins against an address. Rooms and blocklists judge their own measures.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sanction {
    /// A local account is suspended.
    Suspension,
    /// The account has got another password or source since the login that made the grant.
    NewPassword,
    /// The account has had a reset or a lockout since the login that made the grant.
    Reset,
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
    /// A login's right to bind a session, to change its account, and to make tokens, slots and registrations.
    Login,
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
    /// A slot for an upload.
    UploadSlot,
    /// An app's registration for pushes.
    PushRegistration,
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
            Session | PushRegistration => Fate::Ends,
            Login | StanzaFrom | RelayedStanza | RoomToken | StoredRequest | UploadSlot => Fate::Rests,
            // The account collects offline messages.
            StanzaTo => Fate::Stays,
        },
        Sanction::NewPassword => match grant {
            Login | PushRegistration => Fate::Ends,
            Session | StanzaFrom | StanzaTo | RelayedStanza | RoomToken | StoredRequest | UploadSlot => Fate::Stays,
        },
        Sanction::Reset => match grant {
            Login | Session | RoomToken | UploadSlot | PushRegistration => Fate::Ends,
            StanzaFrom | StanzaTo | RelayedStanza | StoredRequest => Fate::Stays,
        },
        Sanction::Ban | Sanction::DeniedDomain => match grant {
            Session => Fate::Ends,
            StanzaFrom | StanzaTo | RelayedStanza | RoomToken | StoredRequest => Fate::Rests,
            // A remote address has none of its own.
            Login | UploadSlot | PushRegistration => Fate::Stays,
        },
        Sanction::UnlistedDomain => match grant {
            Session => Fate::Ends,
            StanzaFrom | StanzaTo | RoomToken | StoredRequest => Fate::Rests,
            // The partner's room answers for its occupants, as it does for their lines.
            RelayedStanza => Fate::Stays,
            Login | UploadSlot | PushRegistration => Fate::Stays,
        },
    }
}

/// What decides the sanctions of a local account.
///
/// A session notes the account's `login_version` at its login, and its grants store that number. So one entry in meta outdates them
/// all. Both versions are 0 in records from before feature level 21.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Standing {
    /// Whether the account is suspended.
    pub is_suspended: bool,
    /// Rises with each new password, new source, reset or lockout.
    pub login_version: u64,
    /// What `login_version` was after the last reset or lockout.
    pub reset_version: u64,
}

impl Standing {
    /// Whether the account's grant works now, if a login of this version has made it.
    pub fn allows(self, grant: Grant, login_version: u64) -> bool {
        leave_alone(self.sanctions(login_version), grant)
    }

    /// A version above the account's is current, because this copy of meta may lag.
    fn sanctions(self, login_version: u64) -> impl Iterator<Item = Sanction> {
        debug_assert!(self.reset_version <= self.login_version, "a reset is ahead of its account: {self:?}");

        let sanctions = [
            self.is_suspended.then_some(Sanction::Suspension),
            (login_version < self.login_version).then_some(Sanction::NewPassword),
            (login_version < self.reset_version).then_some(Sanction::Reset),
        ];
        sanctions.into_iter().flatten()
    }
}

fn leave_alone(mut sanctions: impl Iterator<Item = Sanction>, grant: Grant) -> bool {
    sanctions.all(|sanction| fate(sanction, grant) == Fate::Stays)
}

/// The version of a grant that belongs to no single login.
const OF_ANY_LOGIN: u64 = u64::MAX;

/// The sanctions that are in force. Clones share their memory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Sanctions {
    /// The local accounts whose standing is not the default.
    pub accounts: RedBlackTreeMapSync<BareJid, Standing>,
    /// The banned addresses, each as [`Jid::to_bare_with_a_labels`] spells it.
    pub banned: RedBlackTreeSetSync<BareJid>,
    /// `s2s_allow` and `s2s_deny`.
    pub domains: DomainLists,
}

impl Sanctions {
    /// Whether a grant of `holder` works now, if it belongs to the address and not to one of its logins.
    pub fn allows(&self, holder: &Jid, grant: Grant) -> bool {
        self.allows_from_login(holder, grant, OF_ANY_LOGIN)
    }

    /// Whether a grant of `holder` works now, if a login of this version has made it.
    pub fn allows_from_login(&self, holder: &Jid, grant: Grant, login_version: u64) -> bool {
        leave_alone(self.of(holder, login_version), grant)
    }

    fn of(&self, holder: &Jid, login_version: u64) -> impl Iterator<Item = Sanction> {
        let standing = if self.accounts.is_empty() { None } else { self.accounts.get(&holder.to_bare()) };
        let of_account = standing.copied().unwrap_or_default().sanctions(login_version);

        let is_banned = !self.banned.is_empty() && self.banned.contains(&holder.to_bare_with_a_labels());
        of_account.chain(is_banned.then_some(Sanction::Ban)).chain(self.domains.sanction_of(holder.domain()))
    }
}

/// The error for a session whose [`Grant::Login`] has ended.
pub fn outdated_login() -> StanzaError {
    StanzaError::new(Condition::NotAllowed).text(OUTDATED_LOGIN)
}

/// The text of [`outdated_login`].
pub const OUTDATED_LOGIN: &str = "the password was changed or reset after this login; log in again";

/// Which domains the site deals with, by the settings `s2s_allow` and `s2s_deny`. It compares A-labels, so that the other
/// spelling of a name evades no rule.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DomainLists {
    allowed: Arc<[String]>,
    denied: Arc<[String]>,
    own: Arc<[String]>,
}

impl DomainLists {
    /// An entry of `allowed` or `denied` also covers its subdomains. Neither list applies to the exact domains in `own`.
    pub fn new(allowed: &[BareJid], denied: &[BareJid], own: &[BareJid]) -> DomainLists {
        let names = |domains: &[BareJid]| domains.iter().map(|domain| a_labels(domain.as_str()).into_owned()).collect();
        DomainLists { allowed: names(allowed), denied: names(denied), own: names(own) }
    }

    /// The sanction against the domain of a parsed JID, if any.
    pub fn sanction_of(&self, domain: &str) -> Option<Sanction> {
        if self.allowed.is_empty() && self.denied.is_empty() {
            return None;
        }

        let name = a_labels(domain);
        if self.own.iter().any(|own| *own == name) {
            return None;
        }

        // Preparation turns some Unicode dots into a final one, with which DNS would still find the denied domain.
        let name = name.trim_end_matches('.');
        let covers =
            |listed: &String| name.strip_suffix(listed.as_str()).is_some_and(|labels| labels.is_empty() || labels.ends_with('.'));

        if self.denied.iter().any(covers) {
            return Some(Sanction::DeniedDomain);
        }
        let is_listed = self.allowed.is_empty() || self.allowed.iter().any(covers);
        (!is_listed).then_some(Sanction::UnlistedDomain)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(text: &str) -> Vec<BareJid> {
        text.split(' ').map(BareJid::from_stored).collect()
    }

    #[test]
    fn the_manual_has_the_table() {
        const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/access.md");
        const MARKER: &str = "cargo test --workspace --lib access:: -->\n";

        let sanctions = [
            (Sanction::Suspension, "Suspension"),
            (Sanction::NewPassword, "New password or source"),
            (Sanction::Reset, "Reset"),
            (Sanction::Ban, "Ban"),
            (Sanction::DeniedDomain, "Denied domain"),
            (Sanction::UnlistedDomain, "Unlisted domain"),
        ];
        let grants = [
            (Grant::Session, "Sessions and their seats"),
            (Grant::Login, "A device's right to bind, change the account, and make tokens and slots"),
            (Grant::PushRegistration, "Pushes"),
            (Grant::UploadSlot, "Upload slots"),
            (Grant::RoomToken, "Invite tokens that it has issued"),
            (Grant::StoredRequest, "Its unanswered contact requests"),
            (Grant::StanzaFrom, "Stanzas from it"),
            (Grant::StanzaTo, "Stanzas to it"),
            (Grant::RelayedStanza, "Its invitations through a remote room"),
        ];

        let mut table =
            format!("| | {} |\n|---|{}\n", sanctions.map(|(_, name)| name).join(" | "), "---|".repeat(sanctions.len()));
        for (grant, name) in grants {
            let cells = sanctions.map(|(sanction, _)| match fate(sanction, grant) {
                Fate::Stays => "",
                Fate::Rests => "rests",
                Fate::Ends => "ends",
            });
            table += &format!("| {name} | {} |\n", cells.join(" | "));
        }

        let page = include_str!("../../../docs/reference/access.md");
        let (prose, _) = page.split_once(MARKER).expect("the page has the marker");
        expect_test::expect_file![PAGE].assert_eq(&format!("{prose}{MARKER}\n{table}"));
    }

    #[test]
    fn a_reset_ends_the_tokens_of_earlier_logins_and_a_new_password_only_their_pushes() {
        let standing = Standing { is_suspended: false, login_version: 3, reset_version: 2 };
        let works = |grant| [1, 2, 3, 4].map(|login_version| standing.allows(grant, login_version));

        assert_eq!(works(Grant::RoomToken), [false, true, true, true]);
        assert_eq!(works(Grant::PushRegistration), [false, false, true, true]);
    }

    #[test]
    fn a_sanction_finds_its_subject_in_any_spelling_and_spares_the_site() {
        let suspended = Standing { is_suspended: true, ..Standing::default() };
        let sanctions = Sanctions {
            accounts: [(BareJid::from_stored("ann@site.example"), suspended)].into_iter().collect(),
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
            assert_eq!(Vec::from_iter(sanctions.of(&holder, 0)), Vec::from_iter(expected), "{holder}");
        }
    }
}

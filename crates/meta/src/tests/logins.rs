//! The sources of accounts, and the invitations that create accounts.

mod checkpoints;
mod console;
mod first_logins;
mod lockouts;
mod names;
mod people;
mod resets;
mod teams;

use conclave_accounts::AccountRefusal::{self, *};
use conclave_accounts::AccountRequest::{Add, Admit, Delete, Import, SetPassword, SetSource};
use conclave_accounts::{Account, Source};
use conclave_xmpp::sasl::Decoy;

use super::*;

const WEEK: u64 = 7 * 24 * 3600;

type Verdict = Result<(), AccountRefusal>;

fn jid(name: &str) -> BareJid {
    BareJid::from_stored(&format!("{name}@example.org"))
}

fn keys(seed: u8) -> Credentials {
    Decoy { secret: [seed; 32], iterations: 4096 }.credentials(&jid("any"))
}

fn ldap(subject: &str) -> Source {
    Source::Ldap(subject.to_owned())
}

fn digest(token: u32) -> InvitationDigest {
    ApiToken::digest_of(&token.to_string())
}

fn invitation(inviter: Option<&str>, name: Option<&str>) -> AccountInvitation {
    AccountInvitation {
        created: UnixSeconds(0),
        inviter: inviter.map(|name| (jid(name), 0)),
        account: name.map(jid),
        subscribes: name.is_none(),
        ..AccountInvitation::default()
    }
}

/// A cluster with the accounts `user` and `admin`. The admin `root` has no account.
struct Site(Meta);

impl Site {
    fn new() -> Site {
        let mut site = Site(Meta::default());
        [begin(1, 1), register(1)].into_iter().for_each(|request| site.ask(request).unwrap());
        site.set("admins", "admin@example.org root@example.org");
        ["user", "admin"].into_iter().for_each(|name| site.account(Add(jid(name), keys(0))).unwrap());
        site
    }

    fn set(&mut self, key: &str, value: &str) {
        self.0.apply(&MetaChange::Service(settings(&[(key, value)])));
    }

    fn ask(&mut self, request: MetaRequest) -> Verdict {
        let outcome = ask(&mut self.0, request).map(drop);
        outcome.map_err(|refusal| if let MetaRefusal::Account(refusal) = refusal { refusal } else { panic!("{refusal}") })
    }

    fn finish_deletions(&mut self) {
        for (account, cleared) in self.0.deleted_accounts().clone().iter() {
            self.ask(MetaRequest::Cleared { account: account.clone(), cleared: cleared.clone() }).unwrap();
        }
    }

    /// The values of the stored records whose keys begin so.
    fn stored(&self, prefix: &str) -> Vec<Vec<u8>> {
        self.0.records().into_iter().filter(|(key, _)| key.starts_with(prefix.as_bytes())).map(|(_, value)| value).collect()
    }

    fn account(&mut self, request: AccountRequest) -> Verdict {
        self.ask(MetaRequest::Account(request))
    }

    fn invite(&mut self, token: u32, inviter: Option<&str>, name: Option<&str>) -> Verdict {
        self.ask(MetaRequest::AddInvitation(digest(token), invitation(inviter, name)))
    }

    fn check(&mut self, token: u32, now: u64) -> Verdict {
        self.ask(MetaRequest::UseInvitation(InvitationUse {
            digest: digest(token),
            now: UnixSeconds(now),
            account: None,
            full_name: None,
        }))
    }

    fn redeem(&mut self, token: u32, name: &str, now: u64) -> Verdict {
        let account = Some((jid(name), keys(1)));
        self.ask(MetaRequest::UseInvitation(InvitationUse {
            digest: digest(token),
            now: UnixSeconds(now),
            account,
            full_name: None,
        }))
    }
}

#[test]
fn only_its_source_and_subject_reach_an_account() {
    let (mut site, ann) = (Site::new(), || jid("ann"));
    // A request, and then the credentials and the source of the account.
    for (request, expected) in [
        (Admit(jid("user"), keys(1), ldap("1")), Err(OtherSource(jid("user")))),
        (Admit(jid("root"), keys(1), ldap("1")), Err(Reserved(jid("root")))),
        (SetSource(ann(), keys(1), Source::Password), Err(Absent(ann()))),
        (Admit(ann(), keys(1), ldap("1")), Ok((1, ldap("1")))),
        (Admit(ann(), keys(2), ldap("1")), Ok((1, ldap("1")))),
        (Admit(ann(), keys(2), ldap("2")), Err(OtherSource(ann()))),
        (Admit(ann(), keys(2), Source::Token("1".to_owned())), Err(OtherSource(ann()))),
        (SetPassword(ann(), keys(2)), Err(OtherSource(ann()))),
        (Add(ann(), keys(2)), Err(Exists(ann()))),
        (SetSource(ann(), keys(3), ldap("")), Ok((3, ldap("")))),
        (Admit(ann(), keys(4), ldap("2")), Ok((3, ldap("2")))),
        (SetSource(ann(), keys(5), Source::Password), Ok((5, Source::Password))),
        (SetPassword(ann(), keys(6)), Ok((6, Source::Password))),
        (SetSource(ann(), keys(7), Source::Password), Ok((6, Source::Password))),
    ] {
        let expected = expected.map(|(seed, source)| Account::new(keys(seed), 0, source));
        assert_eq!(
            site.account(request.clone()).map(|()| Account {
                login_version: 0,
                resets: 0,
                reset_version: 0,
                ..site.0.accounts().get(&ann()).unwrap().clone()
            }),
            expected,
            "{request:?}"
        );
    }
    site.account(Delete(ann())).unwrap();
    assert_eq!(site.account(Admit(ann(), keys(1), ldap("2"))), Err(BeingDeleted(ann())));
}

#[test]
fn a_refusal_keeps_an_invitation_and_a_use_ends_it() {
    let mut site = Site::new();
    site.invite(1, None, None).unwrap();
    assert_eq!(site.redeem(1, "user", 0), Err(Exists(jid("user"))));
    site.redeem(1, "ann", 0).unwrap();
    assert_eq!(site.redeem(1, "ann", 0), Ok(()), "a retry succeeds");
    assert_eq!(site.check(1, 0), Err(BadInvitation));
}

#[test]
fn a_reserved_name_needs_the_newest_invitation_for_it() {
    let mut site = Site::new();
    for (token, name) in [(1, None), (2, Some("ann")), (3, Some("ann"))] {
        site.invite(token, Some("admin"), name).unwrap();
    }
    assert_eq!(site.invite(4, None, Some("user")), Err(Exists(jid("user"))));
    assert_eq!(site.redeem(1, "root", 0), Err(Reserved(jid("root"))));
    assert_eq!(site.redeem(1, "ann", 0), Err(Reserved(jid("ann"))));
    assert_eq!(site.redeem(2, "ann", 0), Err(BadInvitation));
    assert_eq!(site.redeem(3, "bob", 0), Err(InvitedAs(jid("ann"))));
    site.redeem(3, "ann", 0).unwrap();
    site.invite(4, None, Some("root")).unwrap();
    site.redeem(4, "root", 0).unwrap();
}

/// Each request that creates an account without an invitation.
fn creations(name: &str) -> [conclave_accounts::AccountRequest; 5] {
    [
        Add(jid(name), keys(2)),
        Admit(jid(name), keys(2), ldap("1")),
        Admit(jid(name), keys(2), Source::Token("1".to_owned())),
        SetSource(jid(name), keys(2), ldap("")),
        Import(jid(name), Account::new(keys(2), 0, Source::Password), false),
    ]
}

#[test]
fn an_invitation_for_a_name_ends_however_that_account_is_created() {
    for creation in creations("ann") {
        let mut site = Site::new();
        for (token, name) in [(1, Some("ann")), (2, Some("bob")), (3, None)] {
            site.invite(token, None, name).unwrap();
        }

        site.account(creation.clone()).unwrap();
        assert_eq!([1, 2, 3].map(|token| site.check(token, 0)), [Err(BadInvitation), Ok(()), Ok(())], "{creation:?}");
    }
}

#[test]
fn a_deletion_ends_an_invitation_that_an_older_version_has_kept() {
    let mut site = Site::new();
    site.0.apply(&MetaChange::Invitation(digest(1), Some(invitation(None, Some("user")))));
    site.account(Delete(jid("user"))).unwrap();
    site.finish_deletions();
    assert_eq!(site.redeem(1, "user", 0), Err(BadInvitation));

    site.invite(2, None, Some("user")).unwrap();
    site.redeem(2, "user", 0).unwrap();
    assert_eq!(site.check(2, 0), Err(BadInvitation));
}

#[test]
fn only_an_existing_account_has_dots_for_a_name() {
    for name in [".", ".."] {
        let mut site = Site::new();
        site.invite(1, None, None).unwrap();
        assert_eq!(site.redeem(1, name, 0), Err(Reserved(jid(name))));
        assert_eq!(site.invite(2, None, Some(name)), Err(Reserved(jid(name))));
        for creation in creations(name) {
            assert_eq!(site.account(creation), Err(Reserved(jid(name))));
        }

        site.0.apply(&MetaChange::Account(conclave_accounts::AccountChange::Put(
            jid(name),
            Account::new(keys(0), 0, Source::Password),
        )));
        site.account(SetPassword(jid(name), keys(1))).unwrap();
        site.account(Delete(jid(name))).unwrap();
    }
}

#[test]
fn an_invitation_expires_and_a_later_one_removes_it() {
    let mut site = Site::new();
    (1..=2).for_each(|token| site.invite(token, None, None).unwrap());
    assert_eq!([site.check(1, WEEK - 1), site.check(1, WEEK)], [Ok(()), Err(BadInvitation)]);
    assert_eq!([site.redeem(1, "ann", WEEK + 30), site.redeem(2, "bob", WEEK + 3600)], [Ok(()), Err(BadInvitation)]);
    site.ask(MetaRequest::AddInvitation(
        digest(3),
        AccountInvitation { created: UnixSeconds(2 * WEEK), ..invitation(None, None) },
    ))
    .unwrap();
    let left = Vec::from_iter(site.stored("invitation/").iter().flat_map(|value| (wire::records::INVITATIONS.decode)(value)));
    assert!(matches!(left[..], [MetaChange::Invitation(only, _)] if only == digest(3)), "{left:?}");
}

#[test]
fn a_user_has_ten_invitations_which_end_with_the_account() {
    let mut site = Site::new();
    assert_eq!(site.invite(1, Some("user"), None), Err(MayNotInvite));
    site.set("who_invites", "users");
    assert_eq!(site.invite(1, Some("user"), Some("root")), Err(MayNotInvite));
    (1..=10).chain([10]).for_each(|token| site.invite(token, Some("user"), None).unwrap());
    assert_eq!(site.invite(11, Some("user"), None), Err(TooManyInvitations(10)));

    site.account(Delete(jid("user"))).unwrap();
    site.finish_deletions();
    site.account(Add(jid("user"), keys(2))).unwrap();
    assert_eq!(site.redeem(1, "ann", 0), Err(BadInvitation));
}

#[test]
fn users_cannot_use_up_the_invitations_of_admins() {
    let mut site = Site::new();
    site.set("who_invites", "users");
    for (tokens, inviter, max) in [(0..4000, "user", Some(4000)), (0..0, "admin", None), (4000..5000, "admin", Some(5000))] {
        tokens.for_each(|token| site.0.apply(&MetaChange::Invitation(digest(token), Some(invitation(None, None)))));
        let refusal = site.0.decide(&MetaRequest::AddInvitation(digest(9999), invitation(Some(inviter), None))).err();
        assert_eq!(refusal, max.map(|max| TooManyInvitations(max).into()));
    }
}

fn withdrawal(token: u32) -> MetaRequest {
    MetaRequest::WithdrawInvitation(InvitationId::of(&digest(token)))
}

#[test]
fn a_withdrawal_ends_one_invitation_and_frees_its_name() {
    let mut site = Site::new();
    site.invite(1, None, Some("ann")).unwrap();
    site.invite(2, None, None).unwrap();

    site.ask(withdrawal(1)).unwrap();
    assert_eq!(site.redeem(1, "ann", 0), Err(BadInvitation));
    site.redeem(2, "ann", 0).unwrap();
    assert_eq!(site.ask(withdrawal(2)), Err(BadInvitation));
}

#[test]
fn an_invitation_is_listed_while_it_may_yet_create_an_account() {
    let listed = |site: &Site, now| Vec::from_iter(site.0.pending_invitations(now).map(|pending| pending.is_open));
    let mut site = Site::new();
    (1..=2).for_each(|token| site.invite(token, Some("admin"), None).unwrap());
    assert_eq!(listed(&site, UnixSeconds(WEEK)), [false, false]);
    assert!(listed(&site, UnixSeconds(WEEK + 3600)).is_empty());

    site.account(AccountRequest::SetSuspended(jid("admin"), true)).unwrap();
    assert_eq!(site.redeem(1, "ann", 0), Err(BadInvitation));
    assert_eq!(listed(&site, UnixSeconds(0)), [false, false]);
    site.ask(withdrawal(1)).unwrap();

    site.account(AccountRequest::SetSuspended(jid("admin"), false)).unwrap();
    assert_eq!([1, 2].map(|token| site.check(token, 0)), [Err(BadInvitation), Ok(())]);

    site.account(Delete(jid("admin"))).unwrap();
    assert!(listed(&site, UnixSeconds(0)).is_empty());
}

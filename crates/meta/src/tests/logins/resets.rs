//! Resets of passwords, and the issuers of links.

use conclave_accounts::AccountChange;
use conclave_accounts::AccountRequest::SetSuspended;

use super::*;

const DAY: u64 = 24 * 3600;

pub(super) fn reset(token: u32, name: &str, issuer: Option<Issuer>) -> MetaRequest {
    let reset = AccountInvitation { kind: InvitationKind::Reset, issuer, ..invitation(None, Some(name)) };
    MetaRequest::AddInvitation(digest(token), reset)
}

pub(super) fn issued(token: u32, issuer: Issuer) -> MetaRequest {
    MetaRequest::AddInvitation(digest(token), AccountInvitation { issuer: Some(issuer), ..invitation(None, None) })
}

pub(super) fn helpdesk() -> Issuer {
    Issuer::Token("helpdesk".to_owned())
}

/// Adds the console admin `admin` and the API token `helpdesk`.
pub(super) fn grant_access(site: &mut Site) {
    let admin = Account { is_admin: true, ..Account::new(keys(0), 0, Source::Password) };
    site.0.apply(&MetaChange::Account(AccountChange::Put(jid("admin"), admin)));

    let token = ApiToken::new("secret", &["accounts".to_owned()], 1, UnixSeconds(0)).unwrap();
    site.0.apply(&MetaChange::ApiToken("helpdesk".to_owned(), Some(token)));
}

pub(super) fn user_of(site: &Site) -> &Account {
    site.0.accounts().get(&jid("user")).unwrap()
}

/// An account that has had one reset, and no other change of its keys.
pub(super) fn reset_once(credentials: Credentials, source: Source) -> Account {
    Account { resets: 1, login_version: 1, reset_version: 1, ..Account::new(credentials, 0, source) }
}

#[test]
fn a_reset_sets_one_password_of_one_account_within_a_day() {
    let mut site = Site::new();
    site.ask(reset(1, "user", None)).unwrap();
    assert_eq!([site.check(1, DAY - 1), site.check(1, DAY)], [Ok(()), Err(BadInvitation)]);
    assert_eq!(site.redeem(1, "admin", 0), Err(InvitedAs(jid("user"))));
    assert_eq!(*user_of(&site).credentials, keys(0));

    site.redeem(1, "user", 0).unwrap();
    assert_eq!(site.redeem(1, "user", 0), Ok(()), "a retry succeeds");
    let rival = InvitationUse { digest: digest(1), now: UnixSeconds(0), account: Some((jid("user"), keys(2))), full_name: None };
    assert_eq!(site.ask(MetaRequest::UseInvitation(rival)), Err(BadInvitation));
    assert_eq!(*user_of(&site), reset_once(keys(1), Source::Password));
}

#[test]
fn a_session_from_before_a_reset_cannot_undo_it() {
    for credentials in [Some(keys(2)), None] {
        let mut site = Site::new();
        site.ask(reset(1, "user", None)).unwrap();
        site.redeem(1, "user", 0).unwrap();
        let change = |resets| {
            let credentials = credentials.clone();
            MetaRequest::ChangeOwnAccount(OwnChange {
                account: jid("user"),
                resets,
                login_version: resets,
                credentials,
                trashes_at: None,
            })
        };

        assert_eq!(site.ask(change(0)), Err(ResetSinceLogin));
        site.ask(change(1)).unwrap();
        assert_eq!(site.0.accounts().credentials(&jid("user")).as_deref(), credentials.as_ref());
    }
}

#[test]
fn new_keys_outdate_each_earlier_login_whatever_request_brings_them() {
    let own_change = |login_version, password| {
        MetaRequest::ChangeOwnAccount(OwnChange {
            trashes_at: None,
            account: jid("user"),
            resets: 0,
            login_version,
            credentials: Some(keys(password)),
        })
    };

    for change in [
        own_change(0, 2),
        MetaRequest::Account(SetPassword(jid("user"), keys(2))),
        MetaRequest::Account(Import(jid("user"), Account::new(keys(2), 0, Source::Password), true)),
    ] {
        let mut site = Site::new();
        site.ask(change.clone()).unwrap();
        assert_eq!(site.ask(change.clone()), Ok(()), "a retry succeeds: {change:?}");
        site.0 = Meta::read(&site.0.records()).unwrap();

        assert_eq!(site.ask(own_change(0, 3)), Err(ResetSinceLogin), "{change:?}");
        assert_eq!(site.ask(own_change(1, 3)), Ok(()), "{change:?}");
        assert_eq!((user_of(&site).login_version, user_of(&site).reset_version), (2, 0), "{change:?}");
    }
}

#[test]
fn a_change_of_the_account_ends_its_reset_and_keeps_its_count() {
    for change in [
        reset(3, "user", None),
        MetaRequest::WithdrawInvitation(InvitationId::of(&digest(2))),
        MetaRequest::Account(SetPassword(jid("user"), keys(2))),
        MetaRequest::Account(SetSource(jid("user"), keys(2), ldap(""))),
        MetaRequest::Account(SetSuspended(jid("user"), true)),
        MetaRequest::Account(Import(jid("user"), Account::new(keys(2), 0, Source::Password), true)),
        MetaRequest::DeleteAccount { account: jid("user"), now: UnixSeconds(0) },
    ] {
        let mut site = Site::new();
        site.ask(reset(1, "user", None)).unwrap();
        site.redeem(1, "user", 0).unwrap();
        site.ask(reset(2, "user", None)).unwrap();

        site.ask(change.clone()).unwrap();
        assert_eq!(site.check(2, 0), Err(BadInvitation), "{change:?}");
        assert!(site.0.accounts().get(&jid("user")).is_none_or(|user| user.resets == 1), "{change:?}");
    }
}

#[test]
fn a_reset_needs_an_active_password_and_for_an_admin_the_socket() {
    let mut site = Site::new();
    grant_access(&mut site);
    site.account(SetSuspended(jid("user"), true)).unwrap();
    site.account(SetSource(jid("ann"), keys(2), ldap(""))).unwrap();

    for (name, issuer, expected) in [
        ("nobody", None, Err(Absent(jid("nobody")))),
        ("user", None, Err(Suspended(jid("user")))),
        ("ann", None, Err(OtherSource(jid("ann")))),
        ("admin", Some(helpdesk()), Err(ConsoleAdmin(jid("admin")))),
        ("admin", Some(Issuer::Admin(jid("admin"))), Err(ConsoleAdmin(jid("admin")))),
        ("admin", None, Ok(())),
    ] {
        assert_eq!(site.ask(reset(1, name, issuer)), expected, "{name}");
    }
    site.redeem(1, "admin", 0).unwrap();
    assert!(site.0.is_console_admin(&jid("admin")));
}

#[test]
fn links_end_for_good_with_the_access_of_their_issuer() {
    for (issuer, revocation) in [
        (helpdesk(), MetaRequest::DeleteApiToken { name: "helpdesk".to_owned() }),
        (Issuer::Admin(jid("admin")), ConsoleRequest::Change(SetSuspended(jid("admin"), true)).into()),
        (Issuer::Admin(jid("admin")), ConsoleRequest::Revoke(jid("admin")).into()),
        (Issuer::Admin(jid("admin")), ConsoleRequest::Change(Delete(jid("admin"))).into()),
    ] {
        let mut site = Site::new();
        grant_access(&mut site);
        site.ask(reset(1, "user", Some(issuer.clone()))).unwrap();
        site.ask(issued(2, issuer.clone())).unwrap();
        site.invite(3, None, None).unwrap();
        site.ask(ConsoleRequest::Change(SetPassword(jid("admin"), keys(2))).into()).unwrap();
        site.0 = Meta::read(&site.0.records()).unwrap();
        assert_eq!([site.check(1, 0), site.check(2, 0)], [Ok(()), Ok(())]);

        site.ask(revocation).unwrap();
        assert_eq!(site.ask(issued(4, issuer)), Err(MayNotInvite), "a lagging node has admitted the call");

        grant_access(&mut site);
        assert_eq!([1, 2, 3].map(|token| site.check(token, 0)), [Err(BadInvitation), Err(BadInvitation), Ok(())]);
    }
}

#[test]
fn a_restore_drops_resets_and_invitations() {
    let mut site = Site::new();
    site.ask(reset(1, "user", None)).unwrap();
    site.invite(2, None, None).unwrap();

    let new = NewCluster {
        name: "new".to_owned(),
        authority: site.0.topology().authority().unwrap().clone(),
        peer: String::new(),
        shards: Default::default(),
        last_node: 0,
        backed_up: UnixSeconds(0),
    };
    let (restored, _) = Meta::read(&site.0.records()).unwrap().restored(new).unwrap();
    assert_eq!([1, 2].map(|token| restored.open_invitation(&digest(token), UnixSeconds(0)).is_ok()), [false, false]);
}

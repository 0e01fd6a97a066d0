//! Lockouts of an account's devices.

use conclave_accounts::AccountRequest::SetSuspended;

use super::resets::{grant_access, helpdesk, issued, reset, reset_once, user_of};
use super::*;

/// The token of each lockout's link.
const LINK: u32 = 9_999;

fn lockout(name: &str) -> Lockout {
    Lockout {
        account: jid(name),
        generation: 0,
        resets: 0,
        credentials: keys(9),
        digest: digest(LINK),
        reset: AccountInvitation { kind: InvitationKind::Reset, ..invitation(None, Some(name)) },
        reinstates: false,
    }
}

impl Site {
    fn lock_out(&mut self, lockout: Lockout) -> Verdict {
        self.ask(MetaRequest::LockOut(Box::new(lockout)))
    }
}

#[test]
fn a_lockout_leaves_a_thief_no_password_session_or_link() {
    let mut site = Site::new();
    let import = |replaces| Import(jid("user"), Account::new(keys(0), 0, Source::Password), replaces);
    site.account(import(true)).unwrap();
    site.set("who_invites", "users");
    site.ask(reset(1, "user", None)).unwrap();
    site.invite(2, Some("user"), None).unwrap();
    site.invite(3, Some("admin"), None).unwrap();

    site.lock_out(lockout("user")).unwrap();

    let by_thief = OwnChange { account: jid("user"), resets: 0, login_version: 0, credentials: Some(keys(2)), trashes_at: None };
    assert_eq!(site.ask(MetaRequest::ChangeOwnAccount(by_thief)), Err(ResetSinceLogin));
    assert_eq!(site.account(import(false)), Err(Exists(jid("user"))));
    assert_eq!(*user_of(&site), Account { locked_out_keys: Some(keys(0).into()), ..reset_once(keys(9), Source::Password) });
    assert_eq!([1, 2, 3, LINK].map(|token| site.check(token, 0).is_ok()), [false, false, true, true]);
}

#[test]
fn a_retry_changes_nothing_and_a_late_duplicate_revives_no_link() {
    let mut site = Site::new();
    assert_eq!(site.lock_out(Lockout { generation: 7, ..lockout("user") }), Err(Absent(jid("user"))));
    site.lock_out(lockout("user")).unwrap();
    site.lock_out(lockout("user")).unwrap();
    assert_eq!(user_of(&site).resets, 1);

    site.redeem(LINK, "user", 0).unwrap();
    assert_eq!(site.lock_out(lockout("user")), Err(ResetSinceLogin));
    assert_eq!(site.check(LINK, 0), Err(BadInvitation));
    assert_eq!(*user_of(&site).credentials, keys(1));
}

#[test]
fn an_account_keeps_the_keys_of_its_last_chosen_password_through_lockouts() {
    let mut site = Site::new();
    site.lock_out(lockout("user")).unwrap();
    site.lock_out(Lockout { resets: 1, credentials: keys(8), digest: digest(1), ..lockout("user") }).unwrap();
    site.0 = Meta::read(&site.0.records()).unwrap();
    assert_eq!(user_of(&site).locked_out_keys.as_deref(), Some(&keys(0)));

    site.redeem(1, "user", 0).unwrap();
    assert_eq!(user_of(&site).locked_out_keys, None);
}

#[test]
fn an_account_that_ends_up_suspended_is_locked_without_a_link() {
    for (before, reinstates, is_suspended) in [
        (SetSuspended(jid("user"), true), false, true),
        (SetSuspended(jid("user"), true), true, false),
        (SetSource(jid("user"), keys(2), ldap("1")), false, true),
        (SetSource(jid("user"), keys(2), ldap("1")), true, true),
    ] {
        let mut site = Site::new();
        site.account(before.clone()).unwrap();
        let Account { source, credentials, login_version, .. } = user_of(&site).clone();

        site.lock_out(Lockout { reinstates, ..lockout("user") }).unwrap();
        let expected = Account {
            is_suspended,
            login_version: login_version + 1,
            reset_version: login_version + 1,
            locked_out_keys: Some(credentials),
            ..reset_once(keys(9), source)
        };
        assert_eq!(*user_of(&site), expected, "{before:?}");
        assert_eq!(site.check(LINK, 0).is_err(), is_suspended, "{before:?}");
    }
}

#[test]
fn only_the_socket_locks_out_an_admin_whose_links_then_end() {
    let mut site = Site::new();
    grant_access(&mut site);
    site.ask(issued(1, Issuer::Admin(jid("admin")))).unwrap();

    for (name, issuer, expected) in [
        ("user", Some(Issuer::Token("deleted".to_owned())), Err(MayNotInvite)),
        ("admin", Some(helpdesk()), Err(ConsoleAdmin(jid("admin")))),
        ("admin", Some(Issuer::Admin(jid("admin"))), Err(ConsoleAdmin(jid("admin")))),
        ("admin", None, Ok(())),
    ] {
        let mut request = lockout(name);
        request.reset.issuer = issuer;
        assert_eq!(site.lock_out(request), expected, "{name}");
    }
    assert_eq!([1, LINK].map(|token| site.check(token, 0)), [Err(BadInvitation), Ok(())]);
    assert!(site.0.is_console_admin(&jid("admin")));
}

#[test]
fn a_full_quota_does_not_keep_the_link_back() {
    let mut site = Site::new();
    for token in 1..=5_000 {
        site.0.apply(&MetaChange::Invitation(digest(token), Some(invitation(None, None))));
    }
    assert_eq!(site.ask(reset(0, "user", None)), Err(TooManyInvitations(5_000)));

    site.lock_out(lockout("user")).unwrap();
    assert_eq!(site.check(LINK, 0), Ok(()));
}

#[test]
fn a_leaver_is_reset_once_and_a_late_duplicate_spares_its_return() {
    let mut site = Site::new();
    let source = Source::Ldap("1".to_owned());
    site.account(SetSource(jid("user"), keys(1), source.clone())).unwrap();

    let Account { generation, login_version, .. } = user_of(&site).clone();
    let leaver = Leaver { account: jid("user"), source: source.clone(), generation, login_version, credentials: keys(2) };
    let request = MetaRequest::LogOutLeaver(Box::new(leaver));

    site.ask(request.clone()).unwrap();
    let left = user_of(&site).clone();
    assert_eq!((left.has_left_source, left.is_suspended, left.reset_version), (true, false, login_version + 1));

    site.account(Admit(jid("user"), keys(3), source)).unwrap();
    site.ask(request).unwrap();
    assert_eq!(user_of(&site).clone(), Account { has_left_source: false, ..left });
}

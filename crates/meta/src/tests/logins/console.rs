//! Console admins and their logins.

use conclave_accounts::AccountRequest::SetSuspended;

use super::resets::reset_once;
use super::*;
use crate::restore::tests::new_cluster;
use crate::{CheckedLogin, ConsoleRequest, InvitationKind, Issuer};

const HOUR: u64 = 3600;

fn ann() -> BareJid {
    jid("ann")
}

fn grant(name: &str, replaces: bool) -> ConsoleRequest {
    ConsoleRequest::Grant { account: jid(name), credentials: keys(7), replaces }
}

fn reset_of(token: u32, name: &str, issuer: Option<Issuer>) -> MetaRequest {
    let reset = AccountInvitation { kind: InvitationKind::Reset, issuer, ..invitation(None, Some(name)) };
    MetaRequest::AddInvitation(digest(token), reset)
}

fn changes_of_ann() -> [AccountRequest; 5] {
    [
        SetPassword(ann(), keys(1)),
        SetSource(ann(), keys(1), ldap("")),
        SetSuspended(ann(), true),
        Delete(ann()),
        Import(ann(), Account::new(keys(1), 0, Source::Password), true),
    ]
}

impl Site {
    /// `ann` is a console admin, with the login 1.
    fn with_console() -> Site {
        let mut site = Site::new();
        site.console(grant("ann", false)).unwrap();
        site.log_in_console("ann", 1).unwrap();
        site
    }

    fn console(&mut self, request: ConsoleRequest) -> Verdict {
        self.ask(request.into())
    }

    fn stored_account(&self, name: &str) -> Account {
        self.0.accounts().get(&jid(name)).unwrap().clone()
    }

    /// The token's number is also the time.
    fn checked_login(&self, name: &str, token: u32) -> CheckedLogin {
        let Account { credentials, source, .. } = self.stored_account(name);
        CheckedLogin {
            digest: digest(token),
            account: jid(name),
            credentials: (*credentials).clone(),
            source,
            now: UnixSeconds(token.into()),
        }
    }

    fn log_in_console(&mut self, name: &str, token: u32) -> Verdict {
        self.console(ConsoleRequest::LogIn(self.checked_login(name, token)))
    }

    fn logins_at(&self, now: u64) -> Vec<u32> {
        (0..20).filter(|token| self.0.console_login(&digest(*token), UnixSeconds(now)).is_some()).collect()
    }
}

#[test]
fn only_the_admin_socket_changes_an_admin() {
    let mut site = Site::with_console();
    let others =
        [MetaRequest::DeleteAccount { account: ann(), now: UnixSeconds(0) }, reset_of(5, "ann", Some(Issuer::Admin(ann())))];
    for request in changes_of_ann().map(MetaRequest::Account).into_iter().chain(others) {
        assert_eq!(site.ask(request.clone()), Err(ConsoleAdmin(ann())), "{request:?}");
    }
    assert_eq!(site.invite(5, None, Some("ann")), Err(Exists(ann())));
    assert_eq!(site.logins_at(0), [1]);
}

#[test]
fn each_change_ends_the_logins_and_a_lagging_node_adds_none() {
    for request in changes_of_ann().map(ConsoleRequest::Change).into_iter().chain([ConsoleRequest::Revoke(ann())]) {
        let mut site = Site::with_console();
        let lagging = site.checked_login("ann", 2);
        site.console(request.clone()).unwrap();

        assert_eq!(site.console(ConsoleRequest::LogIn(lagging)), Err(StaleLogin), "{request:?}");
        assert!(site.logins_at(0).is_empty(), "{request:?}");
    }
}

#[test]
fn a_reset_from_the_admin_socket_ends_the_logins_and_keeps_the_flag() {
    let mut site = Site::with_console();
    site.ask(reset_of(5, "ann", None)).unwrap();
    site.redeem(5, "ann", 0).unwrap();
    site.log_in_console("ann", 2).unwrap();
    assert_eq!(site.logins_at(0), [2]);
}

#[test]
fn the_flag_ends_earlier_links_and_sessions_once() {
    for (replaces, password) in [(false, keys(0)), (true, keys(7))] {
        let mut site = Site::new();
        site.ask(reset_of(5, "user", None)).unwrap();
        site.invite(6, None, Some("ann")).unwrap();
        for name in ["user", "user", "ann"] {
            site.console(grant(name, replaces)).unwrap();
        }

        assert_eq!([site.check(5, 0), site.check(6, 0)], [Err(BadInvitation), Err(BadInvitation)]);
        let expected = Account { is_admin: true, ..reset_once(password, Source::Password) };
        assert_eq!(site.stored_account("user"), expected);
    }
}

#[test]
fn a_session_from_before_the_flag_is_no_admins() {
    let mut site = Site::new();
    let by_resets = |site: &Site| [0, 1].map(|resets| site.0.is_admin_session(&jid("user"), resets));
    assert_eq!(by_resets(&site), [false, false]);

    site.console(grant("user", true)).unwrap();
    assert_eq!(by_resets(&site), [false, true]);
}

#[test]
fn an_admins_invitations_outlive_a_logout_but_not_the_flag() {
    let mut site = Site::with_console();
    site.ask(reset_of(5, "user", Some(Issuer::Admin(ann())))).unwrap();

    site.console(ConsoleRequest::LogOut(digest(1))).unwrap();
    assert!(site.logins_at(0).is_empty());
    assert_eq!(site.check(5, 0), Ok(()));

    site.console(ConsoleRequest::Revoke(ann())).unwrap();
    assert_eq!(site.check(5, 0), Err(BadInvitation));
}

#[test]
fn no_issuer_of_tokens_and_no_file_gains_the_console() {
    let mut site = Site::with_console();
    let token = || Source::Token("issuer 1".to_owned());
    assert_eq!(site.account(Admit(ann(), keys(1), token())), Err(OtherSource(ann())));
    assert_eq!(site.console(ConsoleRequest::Change(SetSource(ann(), keys(1), token()))), Err(AdminByToken(ann())));

    site.account(Admit(jid("web"), keys(1), token())).unwrap();
    assert_eq!(site.console(grant("web", true)), Err(AdminByToken(jid("web"))));

    site.account(Import(jid("new"), site.stored_account("ann"), false)).unwrap();
    assert_eq!(site.log_in_console("new", 2), Err(StaleLogin));
}

#[test]
fn a_login_lasts_eight_hours_or_one_with_ldap() {
    let mut site = Site::with_console();
    site.account(SetSource(jid("bob"), keys(1), ldap(""))).unwrap();
    site.console(grant("bob", true)).unwrap();
    site.account(Admit(jid("bob"), keys(2), ldap("1"))).unwrap();
    site.log_in_console("bob", 0).unwrap();

    let open = [HOUR - 1, HOUR, 8 * HOUR, 8 * HOUR + 1].map(|now| site.logins_at(now));
    assert_eq!(open, [vec![0, 1], vec![1], vec![1], vec![]]);
}

#[test]
fn an_eleventh_login_replaces_the_oldest_of_its_owner_and_a_retry_none() {
    let mut site = Site::with_console();
    site.console(grant("bob", false)).unwrap();
    for token in (2..=12).chain([12]) {
        site.log_in_console("bob", token).unwrap();
    }
    assert_eq!(site.logins_at(0), [1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
}

#[test]
fn a_new_password_keeps_only_the_login_that_set_it() {
    let mut site = Site::with_console();
    site.log_in_console("ann", 2).unwrap();
    let change = ConsoleRequest::SetPassword(site.checked_login("ann", 2), keys(2));
    site.console(change.clone()).unwrap();
    site.console(change).unwrap();
    assert_eq!(site.logins_at(0), [2]);
    assert_eq!(site.stored_account("ann").resets, 1);

    let by_ended_login = ConsoleRequest::SetPassword(site.checked_login("ann", 1), keys(3));
    assert_eq!(site.console(by_ended_login), Err(StaleLogin));
}

#[test]
fn a_restore_keeps_the_flag_and_drops_the_logins() {
    let (restored, _) = Site::with_console().0.restored(new_cluster(&[], 0)).unwrap();
    assert!(restored.is_console_admin(&ann()));
    assert_eq!(restored.console_login(&digest(1), UnixSeconds(0)), None);
}

//! One account for each person, used names, and the notes on accounts.

use conclave_accounts::AccountRequest::SetSuspended;
use conclave_xmpp::Timestamp;

use super::*;

impl Site {
    fn erase(&mut self, name: &str) {
        let action = AccountTrashAction::Delete(DeleteOptions { is_final: true, erases_files: false });
        self.ask(AccountTrashRequest { account: jid(name), action, now: Timestamp(1_234), may_change_admins: false }.into())
            .unwrap();
        self.finish_deletions();
        self.0 = Meta::read(&self.0.records()).unwrap();
    }
}

#[test]
fn a_subject_gets_no_second_account_and_older_pairs_keep_working() {
    let mut site = Site::new();
    site.account(Admit(jid("ann"), keys(1), ldap("1"))).unwrap();

    let imported = Account::new(keys(1), 0, ldap("1"));
    for request in [
        Admit(jid("bob"), keys(1), ldap("1")),
        SetSource(jid("user"), keys(1), ldap("1")),
        Import(jid("bob"), imported.clone(), true),
    ] {
        assert_eq!(site.account(request), Err(SubjectTaken(jid("ann"))));
    }
    assert_eq!(site.account(Admit(jid("bob"), keys(1), Source::Token("1".to_owned()))), Ok(()));

    site.0.apply(&MetaChange::Account(conclave_accounts::AccountChange::Put(jid("twin"), imported)));
    assert_eq!(site.account(Admit(jid("twin"), keys(1), ldap("1"))), Ok(()));
    assert_eq!(Vec::from_iter(site.0.accounts().sharing_a_subject()), [[jid("ann"), jid("twin")]]);
}

#[test]
fn only_an_admin_gives_a_used_name_or_subject_again() {
    let mut site = Site::new();
    site.account(Admit(jid("ann"), keys(1), ldap("1"))).unwrap();
    site.erase("ann");
    site.account(SetSource(jid("ann"), keys(1), ldap("2"))).unwrap();
    site.erase("ann");
    assert_eq!(site.0.used_name(&jid("ann")), Some(&UsedName { time: Timestamp(1_234), subjects: vec![ldap("1"), ldap("2")] }));

    for (name, subject) in [("ann", "3"), ("bob", "1"), ("bob", "2")] {
        assert_eq!(site.account(Admit(jid(name), keys(1), ldap(subject))), Err(Used(jid("ann"))));
    }
    site.invite(1, None, None).unwrap();
    assert_eq!(site.redeem(1, "ann", 0), Err(Exists(jid("ann"))));
    site.invite(2, None, Some("ann")).unwrap();
    assert_eq!(site.redeem(2, "ann", 0), Ok(()));
}

#[test]
fn a_binding_keeps_the_flags_and_another_subject_ends_the_sessions() {
    let mut site = Site::new();
    for name in ["ann", "bob"] {
        site.account(Import(jid(name), Account::new(keys(1), 0, ldap("")), false)).unwrap();
    }
    let unbound = site.0.accounts().get(&jid("ann")).unwrap().clone();

    let binding = |name| Binding { account: jid(name), generation: 0, subject: "1".to_owned() };
    site.ask(MetaRequest::BindAccounts(vec![binding("ann"), binding("bob"), binding("user")])).unwrap();
    assert_eq!(site.0.accounts().get(&jid("ann")), Some(&Account { source: ldap("1"), ..unbound }));
    assert_eq!(site.0.accounts().with_subject(&ldap("1")), [jid("ann")]);

    for (name, resets) in [("ann", 1), ("bob", 0)] {
        site.account(SetSource(jid(name), keys(2), ldap(name))).unwrap();
        assert_eq!(site.0.accounts().get(&jid(name)).unwrap().resets, resets);
    }
}

#[test]
fn notes_end_with_what_they_describe() {
    let (mut site, user) = (Site::new(), jid("user"));
    for (now, noted) in [(100, 100), (3_699, 100), (3_700, 3_700)] {
        site.ask(MetaRequest::NoteLogins { accounts: vec![user.clone(), jid("nobody")], now: UnixSeconds(now) }).unwrap();
        assert_eq!(site.0.notes_on(&user).last_login, Some(UnixSeconds(noted)));
    }

    let suspension = |since, reason: Option<&str>| Suspension { since: UnixSeconds(since), reason: reason.map(str::to_owned) };
    site.account(SetSuspended(user.clone(), true)).unwrap();
    for asked in [suspension(1, None), suspension(2, Some("leave")), suspension(3, None)] {
        site.ask(MetaRequest::NoteSuspension(user.clone(), asked)).unwrap();
    }
    assert_eq!(Meta::read(&site.0.records()).unwrap().notes_on(&user).suspension, Some(suspension(1, Some("leave"))));

    site.account(SetSuspended(user.clone(), false)).unwrap();
    assert_eq!(site.0.notes_on(&user), AccountNotes { last_login: Some(UnixSeconds(3_700)), suspension: None });
    site.erase("user");
    assert_eq!(site.stored("notes/").len(), 0);
}

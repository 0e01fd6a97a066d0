use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_xmpp::BareJid;

use super::{NOW, assert_verdict, load, skip};
use crate::{Claim, Directory, LoginError, Presence, Sought};

pub(super) fn directory(settings: &str) -> Directory {
    load(settings, "").unwrap().0.directory.unwrap()
}

pub(super) async fn log_in(directory: &Directory, password: &str) -> Result<String, LoginError> {
    let account = &BareJid::parse("ann@localhost").unwrap();
    directory.verify(Claim { account, subject: None, password, now: NOW }).await.map(|person| person.subject)
}

#[tokio::test]
async fn only_the_one_entry_of_the_name_gets_the_password() {
    let mock = MockDirectory::start(person("Ann", "A-1"));
    let directory = directory(&mock.settings());
    assert_eq!(log_in(&directory, "secret").await.unwrap(), "a-1");
    assert_verdict(log_in(&directory, "wrong").await, "refused: invalidCredentials");
    for (entries, expected) in [
        (vec![], "refused: no entry matches (&(uid=ann))"),
        (vec![person("ann", "1"), person("ann", "2")], "refused: several entries"),
        (vec![person("änn", "1")], "refused: is not the name of ann@localhost"),
        (vec![person("ann@localhost/", "1")], "refused: is not the name of ann@localhost"),
        (vec![person("ann", "")], "refused: neither `entryUUID` nor `objectGUID`"),
    ] {
        mock.state().entries = entries;
        assert_verdict(log_in(&directory, "secret").await, expected);
    }
    assert_eq!(mock.state().passwords, ["secret", "wrong"]);
}

#[tokio::test]
async fn a_guid_is_the_subject_whether_or_not_its_bytes_are_text() {
    for (guid, last) in [(b"0123456789abcdef", "66"), (b"0123456789abcde\xff", "ff")] {
        let mock = MockDirectory::start(vec![("UID", b"ann"), ("objectGUID", guid)]);
        let subject = log_in(&directory(&mock.settings()), "secret").await.unwrap();
        assert_eq!(subject, format!("33323130-3534-3736-3839-6162636465{last}"));
    }
}

#[tokio::test]
async fn an_empty_password_never_reaches_the_directory() {
    let mock = MockDirectory::start(person("ann", "1"));
    let directory = directory(&mock.settings());
    for password in ["", "\u{ad}", "\0secret"] {
        assert_verdict(log_in(&directory, password).await, "refused: the password is empty");
    }
    assert_eq!(mock.state().connections, 0);
}

#[cfg(debug_assertions)]
#[test]
fn an_empty_password_that_binds_is_found() {
    conclave_testkit::in_own_process(|| {
        assert!(crate::planted::plant("empty-password-binds"));
        conclave_testkit::assert_fails_with(&["but got ok"], an_empty_password_never_reaches_the_directory);
    });
}

#[tokio::test]
async fn a_fault_of_the_directory_is_no_verdict_on_the_password() {
    let mock = MockDirectory::start(person("ann", "1"));
    let (sources, dir) = load(&(mock.settings() + "ldap_bind_dn = 'cn=node'\nldap_password_file = 'file'"), "old").unwrap();
    let with_service = sources.directory.unwrap();
    assert_verdict(log_in(&with_service, "secret").await, "later: cannot bind as `ldap_bind_dn`");
    std::fs::write(dir.path().join("file"), "secret\r\n").unwrap();
    assert_verdict(log_in(&with_service, "secret").await, "ok");

    let anonymous = directory(&mock.settings());
    for (fault, expected) in
        [(Fault::Closes, "later: cannot search"), (Fault::Busy, "later: busy"), (Fault::Malformed, "later: not valid LDAP")]
    {
        mock.state().fault = Some(fault);
        assert_verdict(log_in(&anonymous, "secret").await, expected);
    }
}

#[tokio::test]
async fn a_silent_server_delays_one_login_and_only_one_server_gets_a_password() {
    let [silent, second] = [(); 2].map(|()| MockDirectory::start(person("ann", "1")));
    silent.state().fault = Some(Fault::Silent);
    let directory = directory(&format!("ldap_urls = ['{}', '{}']\nldap_base = 'dc=test'", silent.url, second.url));
    let time_passes = async {
        while silent.state().connections == 0 {
            tokio::task::yield_now().await;
        }
        skip(2).await;
    };
    assert_verdict(tokio::join!(log_in(&directory, "secret"), time_passes).0, "ok");
    assert_verdict(log_in(&directory, "wrong").await, "refused");
    assert_eq!(silent.state().connections, 1);

    (silent.state().fault, second.state().fault) = (None, Some(Fault::Busy));
    assert_verdict(log_in(&directory, "wrong").await, "later: cannot bind as the user");
    assert_verdict(log_in(&directory, "secret").await, "ok");
    assert_eq!(silent.state().passwords, ["secret"]);
}

#[tokio::test]
async fn only_the_chosen_attribute_gives_the_id() {
    let mock = MockDirectory::start(Vec::new());
    for (attribute, value, expected) in [
        ("nsUniqueId", &b"1564-AB"[..], Some("1564-ab")),
        ("GUID", b"\x01\xff", Some("01ff")),
        ("GUID", b"\x01A", Some("0141")),
        ("objectguid", b"0123456789abcdef", Some("33323130-3534-3736-3839-616263646566")),
        ("nsUniqueId", b"", None),
        ("GUID", &[0xff; 128], None),
    ] {
        mock.state().entries = vec![[person("ann", "1"), vec![(attribute, value)]].concat()];
        let directory = directory(&format!("{}ldap_id_attribute = '{attribute}'", mock.settings()));
        assert_eq!(log_in(&directory, "secret").await.ok().as_deref(), expected, "{attribute}");
    }
}

#[tokio::test]
async fn the_probe_fails_where_a_login_would_and_binds_as_no_user() {
    let mock = MockDirectory::start(Vec::new());
    let directory = directory(&mock.settings());
    for (entries, expected) in [
        (vec![person("ann", "1")], "ok"),
        (vec![person("ann", "")], "refused: set `ldap_id_attribute`"),
        (vec![person("ann@example.org", "1")], "refused: check `ldap_name_attribute`"),
        (vec![person("ann", "1"), person("ann", "2")], "refused: several entries"),
    ] {
        mock.state().entries = entries;
        assert_verdict(directory.probe().await.remove(0).map_err(LoginError::Refused), expected);
    }
    assert!(mock.state().passwords.is_empty());
}

#[tokio::test]
async fn a_partial_result_is_enough_for_the_alarm_but_not_for_a_login() {
    let mock = MockDirectory::start(person("ann", "1"));
    mock.state().fault = Some(Fault::AdminLimit);
    let directory = directory(&mock.settings());

    assert_eq!(directory.check().await, Ok(()));
    assert_verdict(log_in(&directory, "secret").await, "later: cannot search");

    mock.state().entries.clear();
    assert!(directory.check().await.is_err());
}

#[tokio::test]
async fn only_an_admins_lock_disables_an_entry() {
    let mock = MockDirectory::start(Vec::new());
    let directory = directory(&mock.settings());
    let account = &BareJid::parse("ann@localhost").unwrap();

    for (attribute, value, is_disabled) in [
        ("userAccountControl", "514", true),
        ("userAccountControl", "66048", false),
        ("accountExpires", "134444735990000000", true),
        ("accountExpires", "134444736010000000", false),
        ("accountExpires", "0", false),
        ("accountExpires", "9223372036854775807", false),
        ("nsAccountLock", "TRUE", true),
        ("nsAccountLock", "false", false),
        ("pwdAccountLockedTime", "000001010000Z", true),
        ("pwdAccountLockedTime", "20270105120000Z", false),
    ] {
        mock.state().entries = vec![[person("ann", "1"), vec![(attribute, value.as_bytes())]].concat()];
        assert_verdict(log_in(&directory, "secret").await, if is_disabled { "refused: is disabled" } else { "ok" });

        let mut round = directory.begin_round(NOW).await.unwrap();
        let expected = if is_disabled { Presence::Disabled } else { Presence::Active };
        assert_eq!(round.find(&[Sought { account, subject: None }], None).await, Ok(vec![expected("1".to_owned())]), "{value}");
    }
}

#[tokio::test]
async fn a_bound_account_follows_its_entry_through_a_rename() {
    let renamed = vec![("uid", &b"anna"[..]), ("objectGUID", b"0123456789abcde\xff")];
    let mock = MockDirectory::start(renamed);
    mock.state().entries.push(person("ann", "2"));
    mock.state().matches_names = true;
    let directory = directory(&mock.settings());

    let account = &BareJid::parse("ann@localhost").unwrap();
    for (subject, expected) in [("33323130-3534-3736-3839-6162636465ff", "ok"), ("3", "refused: has another subject")] {
        let verdict = directory.verify(Claim { account, subject: Some(subject), password: "secret", now: NOW }).await;
        assert_verdict(verdict.map(|person| assert_eq!(person.subject, subject)), expected);
    }
    assert_eq!(mock.state().passwords, ["secret"]);
}

#[tokio::test]
async fn a_round_binds_once_at_each_server_and_believes_only_what_all_working_ones_say() {
    let servers = [(); 3].map(|()| MockDirectory::start(Vec::new()));
    let entries =
        [vec![person("ann", "1"), person("bob", "2"), person("eve", "3"), person("eve", "4")], vec![person("ann", "1")], vec![]];
    for (server, entries) in servers.iter().zip(entries) {
        server.state().entries = entries;
    }

    let urls = Vec::from_iter(servers.iter().map(|server| &server.url));
    let settings = format!("ldap_urls = {urls:?}\nldap_base = 'dc=test'\nldap_bind_dn = 'cn=node'\nldap_password_file = 'file'");
    let (sources, _dir) = load(&settings, "secret").unwrap();
    let directory = sources.directory.unwrap();

    let accounts = ["ann", "bob", "eve", "joe"].map(|name| BareJid::parse(&format!("{name}@localhost")).unwrap());
    let sought = Vec::from_iter(accounts.iter().map(|account| Sought { account, subject: None }));
    let mut round = directory.begin_round(NOW).await.unwrap();
    let expected = [Presence::Active("1".to_owned()), Presence::Disputed, Presence::Unknown, Presence::Missing];
    assert_eq!(round.find(&sought, None).await.unwrap(), expected);
    assert_eq!(servers.each_ref().map(|server| server.state().passwords.len()), [1; 3]);
}

use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_xmpp::BareJid;

use super::{assert_verdict, load, skip};
use crate::{Directory, LoginError};

pub(super) fn directory(settings: &str) -> Directory {
    load(settings, "").unwrap().0.directory.unwrap()
}

pub(super) async fn log_in(directory: &Directory, password: &str) -> Result<String, LoginError> {
    directory.verify(&BareJid::parse("ann@localhost").unwrap(), password).await.map(|person| person.subject)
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

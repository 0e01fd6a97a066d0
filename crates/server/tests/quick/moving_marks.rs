//! The marks that Prosody and ejabberd put on their accounts.

use conclave_testkit::mock_directory::{MockDirectory, person};
use expect_test::expect;

use crate::common::outside::Site;
use crate::moving_accounts::{NO_MESSAGES, exported, host, put, run};

fn user(attributes: &str, content: &str) -> String {
    format!("<user {attributes}>{content}{NO_MESSAGES}</user>")
}

#[test]
fn a_ban_of_ejabberd_suspends_the_account_and_is_not_stored() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "password_iterations = 4096");
    let record = |content: &str| {
        let banned = format!("<banned xmlns='jabber:ejabberd:banned'>{content}</banned>");
        format!("<query xmlns='jabber:iq:private'>{banned}<note xmlns='urn:example'>kept</note></query>")
    };
    let users = [
        user("name='banned' password='123'", &record("<reason>spam</reason><password>parked</password>")),
        user("name='early' password='BANNED_ACCOUNT--20200101T00:00:00--123--spam'", ""),
        user("name='pardoned' password='pencil'", &record("")),
    ];
    put(dir.path(), "site.xml", host(&users.concat()));

    expect![[r#"
        warning: the account is suspended
          banned@localhost
          early@localhost
        accounts: 3 new
    "#]]
    .assert_eq(&run(&site, "import", dir.path()));
    assert_eq!([site.plain("banned", "123"), site.plain("pardoned", "pencil")], ["account-disabled", "pardoned"]);

    let stored = exported(&site, "export", &dir.path().join("out"));
    assert_eq!(["parked", "kept"].map(|text| stored.matches(text).count()), [0, 2], "{stored}");
}

#[test]
fn a_cut_file_of_ejabberd_names_the_banned_account_as_a_cause() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "");
    for name in ["20260131-140509_localhost.xml", "other.xml"] {
        put(dir.path(), name, host("").replace("</host>", ""));
    }

    let said = run(&site, "import", dir.path());
    assert!(said.contains("suspend it here afterwards\n  PATH/accounts/20260131-140509_localhost.xml\n"), "{said}");
    assert!(said.contains("is imported\n  PATH/accounts/other.xml\n"), "{said}");
}

#[test]
fn a_disabled_account_of_prosody_takes_the_chosen_source_and_keeps_its_vcard() {
    let (dir, directory) = (tempfile::tempdir().unwrap(), MockDirectory::start(person("romeo", "1")));
    let site = Site::start(dir.path(), &directory.settings());

    let properties = "xmlns:p='http://prosody.im/protocol/extended-xep0227' p:created='1' p:updated='2' p:other='3'";
    let content = "<login xmlns='urn:conclave:account:1' suspended='true'/>\
        <pubsub xmlns='http://jabber.org/protocol/pubsub#owner'><configure node='urn:xmpp:vcard4'><x xmlns='jabber:x:data'>\
        <field var='pubsub#access_model'><value>open</value></field></x></configure></pubsub>\
        <pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:vcard4'><item id='current'>\
        <vcard xmlns='urn:ietf:params:xml:ns:vcard-4.0'><fn><text>Romeo</text></fn></vcard></item></items></pubsub>";
    put(dir.path(), "site.xml", host(&user(&format!("name='romeo' password='cached' {properties}"), content)));

    assert!(run(&site, "import", dir.path()).contains("--source password|ldap"));
    expect![[r#"
        warning: the account is suspended
          romeo@localhost
        left out: the attribute other of the account
          romeo@localhost
        accounts: 1 new
    "#]]
    .assert_eq(&run(&site, "import --source ldap", dir.path()));

    let stored = exported(&site, "export", &dir.path().join("out"));
    assert!(["source='ldap'", "suspended='true'", "<FN>Romeo</FN>"].iter().all(|part| stored.contains(part)), "{stored}");
}

//! Accounts come from files of XEP-0227 and of CSV, and leave again.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use conclave_testkit::mock_directory::{MockDirectory, person};
use expect_test::{expect, expect_file};
use hmac::{Hmac, KeyInit, Mac};
use sha1::{Digest, Sha1};

use crate::common::account::{large_text, request};
use crate::common::outside::{REFUSED, Site};
use crate::common::{CONCLAVE, RawClient, between};

const SITE: &str = include_str!("moving_accounts/site.xml");
pub const NO_MESSAGES: &str = "<archive xmlns='urn:xmpp:pie:0#mam'/>";
const SHA_1: &str = "sasl_mechanisms = ['SCRAM-SHA-1', 'PLAIN']";

/// Runs a command on a folder or file, which its output calls PATH.
pub fn run(site: &Site, words: &str, path: &Path) -> String {
    let path = path.to_str().unwrap();
    let (is_success, said) = CONCLAVE.run(&site.node.dir, &words.split(' ').chain([path]).collect::<Vec<_>>()).outcome();
    assert_eq!(is_success, !said.contains("conclave: "), "{said}");
    said.replace(path, "PATH")
}

pub fn put(folder: &Path, name: &str, content: impl AsRef<[u8]>) {
    fs::create_dir_all(folder.join("accounts")).unwrap();
    fs::write(folder.join("accounts").join(name), content).unwrap();
}

pub fn host(users: &str) -> String {
    format!("<host xmlns='urn:xmpp:pie:0' xmlns:xi='http://www.w3.org/2001/XInclude' jid='localhost'>{users}</host>")
}

pub fn exported(site: &Site, words: &str, folder: &Path) -> String {
    run(site, words, folder);
    let mut files: Vec<_> = fs::read_dir(folder.join("accounts")).unwrap().map(|file| file.unwrap().path()).collect();
    files.sort();
    files.iter().map(|file| fs::read_to_string(file).unwrap()).collect()
}

/// Logs in by SCRAM-SHA-1, and checks the server's proof. An error is the condition of the failure.
fn scram(site: &Site, name: &str, password: &str) -> Result<(), String> {
    const SASL: &str = "xmlns='urn:ietf:params:xml:ns:xmpp-sasl'";
    let hmac = |key: &[u8], text: &str| Hmac::<Sha1>::new_from_slice(key).unwrap().chain_update(text).finalize().into_bytes();
    let (mut client, first) = (RawClient::after(site.c2s, 1, "any", "any"), format!("n={name},r=nonce"));
    let auth = format!("<auth {SASL} mechanism='SCRAM-SHA-1'>{}</auth>", STANDARD.encode(format!("n,,{first}")));
    let challenge = String::from_utf8(STANDARD.decode(between(&client.ask(&auth, "</challenge>"), ">", "<")).unwrap()).unwrap();
    let (parts, mut salted) = (challenge.split(',').map(|part| &part[2..]).collect::<Vec<_>>(), [0; 20]);
    pbkdf2::pbkdf2_hmac::<Sha1>(password.as_bytes(), &STANDARD.decode(parts[1]).unwrap(), parts[2].parse().unwrap(), &mut salted);
    let (key, last) = (hmac(&salted, "Client Key"), format!("c=biws,r={}", parts[0]));
    let signed = format!("{first},{challenge},{last}");
    let proof: Vec<u8> = key.iter().zip(hmac(&Sha1::digest(key), &signed)).map(|(one, other)| one ^ other).collect();
    let response = STANDARD.encode(format!("{last},p={}", STANDARD.encode(proof)));
    if client.ask(&format!("<response {SASL}>{response}</response>"), ">").contains("<failure") {
        return Err(between(&client.until("/>"), "<", "/"));
    }
    client.until(&STANDARD.encode(format!("v={}", STANDARD.encode(hmac(&hmac(&salted, "Server Key"), &signed)))));
    Ok(())
}

#[test]
fn accounts_keep_their_passwords_and_data_through_two_moves() {
    let [one, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (site, folder) = (Site::start(one.path(), ""), one.path());
    site.user("del local").success();
    put(folder, "site.xml", SITE.replace("LARGE", &large_text()));
    let refusal = run(&site, "import --accept-loss", folder);
    CONCLAVE
        .run(&site.node.dir, &["settings", "set", "sasl_mechanisms", &between(&refusal, "sasl_mechanisms \"", "\"")])
        .success();
    let dry = run(&site, "import --accept-loss --dry-run", folder);
    expect![[r#"
        dry run: nothing was changed
        warning: no file has a personal archive, so direct messages stay behind. ejabberd exports none, and no PEP nodes or shared rosters. prosody-migrator leaves out blocklists too; see `conclave import prosody-module`
          PATH/accounts
        warning: the account is suspended
          cy@localhost
        left out: privacy rules other than blocks
          bob@localhost
        left out: the bookmark of old@conference.localhost: only the outdated list of XEP-0048 has it
          ann@localhost
        left out: the value of pubsub#access_model in the PEP node diary
          ann@localhost
        loss: offline messages, because a message has no sender
          bob@localhost, line 46
        loss: the bookmark of @: the address is invalid
          bob@localhost
        loss: the contact bot@example.net/desk: a contact must be a bare JID, but bot@example.net/desk has a resource
          ann@localhost
        accounts: 3 new
        offline messages: 1 skipped
    "#]]
    .assert_eq(&dry);
    assert_eq!(site.user("list").success(), "");
    assert!(dry.ends_with(&run(&site, "import --accept-loss", folder)));
    for name in ["ann", "bob"] {
        assert_eq!([site.plain(name, "pencil"), site.plain(name, "pen")], [name, REFUSED]);
        assert_eq!(scram(&site, name, "pencil"), Ok(()));
    }
    assert!(run(&site, "import --accept-loss", folder).ends_with("accounts: 3 unchanged\noffline messages: 1 skipped\n"));
    let first = exported(&site, "export --no-personal-archives", &folder.join("first"));
    expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/tests/quick/moving_accounts/exported.txt")]
        .assert_eq(&first.replace(&large_text(), "LARGE"));
    assert!(exported(&site, "export --for ejabberd", &folder.join("twice")).contains(&STANDARD.encode("QSXCR+Q6sek8bf92")));

    // The vCard must not come back from the vCard4, and the message must not make the files differ.
    let mut ann = site.session("ann", "pencil");
    ann.send("<message type='chat' to='bob@localhost'><body>Private</body></message>");
    request(&mut ann, "set", "<vCard xmlns='vcard-temp'/>");
    assert!(exported(&site, "export", &folder.join("all")).contains("<body>Private"));
    let (second, next) =
        (exported(&site, "export --no-personal-archives", &folder.join("second")), Site::start(other.path(), SHA_1));
    next.user("del local").success();
    assert!(!run(&next, "import", &folder.join("second")).contains("left out"));
    assert_eq!(exported(&next, "export --no-personal-archives", &folder.join("third")), second);
}

#[test]
fn only_unused_imported_accounts_follow_their_files() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "password_iterations = 4096");
    let import = |words, version| {
        let roster = format!("<query xmlns='jabber:iq:roster'><item jid='{version}@example.net'/></query>");
        let users = ["idle", "busy", "local", "reset", "ldap"]
            .map(|name| format!("<user name='{name}' password='{version}'>{roster}</user>"));
        put(dir.path(), "site.xml", host(&users.concat()));
        run(&site, words, dir.path())
    };
    assert!(import("import --accept-loss", "old").contains("4 new, 1 refused"));
    let mut busy = site.session("busy", "old");
    for words in ["passwd reset", "suspend idle", "source ldap ldap"] {
        site.user(words).success();
    }
    expect![[r#"
        warning: no file has a personal archive, so direct messages stay behind. ejabberd exports none, and no PEP nodes or shared rosters. prosody-migrator leaves out blocklists too; see `conclave import prosody-module`
          PATH/accounts
        warning: the account is suspended
          idle@localhost
        refused: the account exists, differs from its file, and is in use here; --replace-accounts overwrites it, and --merge=NAME adds only its messages
          busy@localhost (PATH/accounts/site.xml)
        refused: the account exists, differs from its file, and was created or has a new login here; --replace-accounts overwrites it, and --merge=NAME adds only its messages
          ldap@localhost (PATH/accounts/site.xml)
          local@localhost (PATH/accounts/site.xml)
          reset@localhost (PATH/accounts/site.xml)
        accounts: 1 changed, 4 refused
        conclave: not everything was accepted; see the lines that begin with "refused"
    "#]].assert_eq(&import("import --accept-loss", "new"));
    assert_eq!([scram(&site, "idle", "new"), scram(&site, "idle", "old")].map(Result::unwrap_err), ["account-disabled", REFUSED]);
    assert_eq!(["busy", "local", "reset"].map(|name| site.plain(name, "new")), [REFUSED; 3]);
    assert!(import("import --accept-loss --replace-accounts --dry-run", "new").contains("the file replaces this account"));
    assert!(
        import("import --accept-loss --replace-accounts=reset,nobody", "new").contains("names \"nobody\", but no complete file")
    );
    assert!(import("import --accept-loss --replace-accounts=", "new").contains("names \"\", but no complete file"));
    assert!(
        import("import --accept-loss --replace-accounts=Reset,ldap@localhost", "new")
            .contains("2 changed, 1 unchanged, 2 refused")
    );
    assert_eq!([site.plain("reset", "new"), site.plain("local", "new")], ["reset", REFUSED]);
    assert!(import("import --accept-loss --replace-accounts", "new").ends_with("2 changed, 3 unchanged\n"));
    busy.until("<stream:error>");
    assert_eq!([site.plain("local", "new"), site.plain("ldap", "new")], ["local", REFUSED]);
    let roster = request(&mut site.session("busy", "new"), "get", "<query xmlns='jabber:iq:roster'/>");
    assert!(roster.contains("new@") && !roster.contains("old@"), "{roster}");
    assert!(import("import --accept-loss --replace-accounts", "local").contains("left out: the password of the file"));
    assert!(import("import --accept-loss", "local").ends_with("accounts: 5 unchanged\n"));
    assert_eq!(site.plain("local", "new"), "local");
}

#[test]
fn bad_input_is_named_and_costs_no_other_account() {
    let dir = tempfile::tempdir().unwrap();
    let (site, user) = (Site::start(dir.path(), SHA_1), |name: &str| format!("<user name='{name}' password='secret'/>"));
    let keys_of_the_name = "<user name='hashed'><scram-credentials xmlns='urn:xmpp:pie:0#scram' mechanism='SCRAM-SHA-1'>\
        <iter-count>4096</iter-count><salt>c2FsdA==</salt><server-key>X3npjx3DFvLNndHDbj9EGjklTfs=</server-key>\
        <stored-key>zGlwHKE1OW+VbtOx7wlh6pbN8ZQ=</stored-key></scram-credentials></user>";
    let include = |href| format!("<xi:include href='{href}'/>");
    for (name, content) in [
        ("../outside.xml", host(&user("outside"))),
        ("cut.xml", host(&user("cut")).replace("</host>", "")),
        ("domain.xml", host(&user("far")).replace("localhost", "example.net")),
        ("entity.xml", format!("<!DOCTYPE host [<!ENTITY a 'b'>]>{}", host(&user("&a;")))),
        ("hashed.xml", host(keys_of_the_name)),
        ("include.xml", host(&["../outside.xml", "missing.xml", "./names.xml"].map(include).concat())),
        ("keys.xml", SITE.replacen("4096", "1", 1).replace("<salt>U", "<salt>!").replace("'ldap'", "'pam'")),
        ("names.xml", host(&["good", "Secret", "twice", "Twice", "a b", &format!("guest-{:032}", 0)].map(user).concat())),
        ("none.xml", host("<user name='none'/>")),
        ("packed.xml.gz", "\x1f".to_owned()),
        ("root.xml", "<html/>".to_owned()),
    ] {
        put(dir.path(), name, content);
    }
    put(dir.path(), "latin.xml", host(&user("ren\u{e9}e")).chars().map(|one| one as u8).collect::<Vec<_>>());
    let mut said = run(&site, "import --accept-loss", dir.path());
    put(
        dir.path(),
        "staff.csv",
        "\u{feff}Staff\r\nName;Password\r\n\r\ngood;secret\r\nlocal;x\r\neve;Eve\r\na@b;x\r\nzoë;a,b\r\n",
    );
    said += &run(&site, "user import", &dir.path().join("accounts/staff.csv"));
    put(dir.path(), "windows.csv", b"name;password;city\r\ngood;secret;K\xf6ln\r\nmax;gr\xfcn;Bonn\r\n");
    said += &run(&site, "user import", &dir.path().join("accounts/windows.csv"));
    expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/tests/quick/moving_accounts/refused.txt")].assert_eq(&said);
    assert_eq!(site.user("list").success(), "good@localhost\nhashed@localhost\nlocal@localhost\nzoë@localhost\n");
    assert_eq!([site.plain("zoë", "a,b"), site.plain("local", "password")], ["zoë", "local"]);
}

#[test]
fn includes_are_followed_and_each_field_is_converted_or_reported() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), SHA_1);
    fs::create_dir_all(dir.path().join("accounts/users")).unwrap();
    std::os::unix::fs::symlink("../../outside.xml", dir.path().join("accounts/users/link.xml")).unwrap();

    let includes = ["host.xml", "users/zo%C3%AB.xml", "users/zoë.xml", "users/link.xml", "users/../../outside.xml"];
    let roster = "<query xmlns='jabber:iq:roster'><item jid='🦊@example.net' subscription='all'><note/></item></query>";
    put(dir.path(), "host.xml", host(&includes.map(|href| format!("<xi:include href='{href}'/>")).concat()));
    put(dir.path(), "roster.xml", roster);
    put(dir.path(), "users/zoë.xml", include_str!("moving_accounts/fields.xml"));
    for name in ["../outside.xml", "users/forgotten.xml"] {
        put(dir.path(), name, host("<user name='other' password='secret'/>"));
    }

    let mut said = run(&site, "import --accept-loss", dir.path());
    assert!(run(&site, "import --accept-loss", dir.path()).contains("accounts: 1 unchanged"));
    assert_eq!([site.plain("zoë", "sly-🦊"), site.plain("zoë", "sly-🌱")], ["zoë", REFUSED]);

    let stored = exported(&site, "export", &dir.path().join("out"));
    said.extend(stored.split_inclusive('\n').filter(|line| line.starts_with("<vCard") || line.contains("jabber:iq:roster")));
    expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/tests/quick/moving_accounts/fields.txt")].assert_eq(&said);
}

#[test]
fn a_directory_stays_in_charge_of_the_accounts_that_move_to_it() {
    let (dir, directory) = (tempfile::tempdir().unwrap(), MockDirectory::start(person("romeo", "1")));
    directory.state().matches_names = true;
    let site = Site::start(dir.path(), &directory.settings());
    let roster = "<query xmlns='jabber:iq:roster'><item jid='friend@example.net'/></query>";
    let users = ["romeo", "gone", "used", "root"].map(|name| format!("<user name='{name}' password='cached'>{roster}</user>"));
    put(dir.path(), "site.xml", host(&users.concat()));

    for (words, refusal) in
        [("import --accept-loss --dry-run", "--source password|ldap."), ("import --accept-loss --source token", "`token_issuer`")]
    {
        assert!(run(&site, words, dir.path()).contains(refusal), "{words}");
    }
    assert_eq!(site.user("list").success(), "local@localhost\n");

    // The operator makes the wrong choice first.
    assert!(run(&site, "import --accept-loss --source password", dir.path()).ends_with("accounts: 4 new\n"));
    let _used = site.session("used", "cached");
    expect![[r#"
        warning: no file has a personal archive, so direct messages stay behind. ejabberd exports none, and no PEP nodes or shared rosters. prosody-migrator leaves out blocklists too; see `conclave import prosody-module`
          PATH/accounts
        warning: the directory lacks the name, so the account is suspended. If its person returns, run `conclave user source NAME ldap --subject ID` and `conclave user unsuspend`
          gone@localhost
        refused: `admins` or `reports_to` names the account; set its source with `conclave user source`, then import with --replace-accounts=NAME
          root@localhost (PATH/accounts/site.xml)
        refused: the account exists, differs from its file, and is in use here; --replace-accounts overwrites it, `conclave user source` changes only how it logs in, and --merge=NAME adds only its messages
          used@localhost (PATH/accounts/site.xml)
        accounts: 2 changed, 2 refused
        conclave: not everything was accepted; see the lines that begin with "refused"
    "#]].assert_eq(&run(&site, "import --accept-loss --source ldap", dir.path()));

    assert_eq!(["romeo", "gone"].map(|name| site.plain(name, "cached")), [REFUSED; 2]);
    assert!(request(&mut site.session("romeo", "secret"), "get", "<query xmlns='jabber:iq:roster'/>").contains("friend@"));
}

#[test]
fn an_export_without_accounts_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "");
    ["accounts", "rooms"].into_iter().for_each(|part| fs::create_dir(dir.path().join(part)).unwrap());
    let room = "<room xmlns='urn:conclave:room:1' jid='hall@conference.localhost'><x xmlns='jabber:x:data' type='form'/></room>";
    fs::write(dir.path().join("rooms/hall.xml"), room).unwrap();

    expect![[r#"
        warning: the file does not say whether the room had an archive, and it gets one here; `conclave room set ROOM enablearchiving=0` turns it off
          hall@conference.localhost
        loss: the folder has no account. prosody-migrator writes none that logs in by LDAP; export with the module of `conclave import prosody-module`
          PATH/accounts
        rooms: 1 new
    "#]].assert_eq(&run(&site, "import --accept-loss", dir.path()));
}

#[test]
fn lost_data_stops_an_import_but_an_option_without_an_equivalent_does_not() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "password_iterations = 4096");
    let import = |content: &str| {
        put(dir.path(), "site.xml", host(&format!("<user name='ann' password='pencil'>{content}</user>")));
        run(&site, "import", dir.path())
    };

    let contact = "<query xmlns='jabber:iq:roster'><item jid='@'/></query>";
    let said = import(&format!("{contact}{NO_MESSAGES}"));
    assert!(said.starts_with("loss: ") && said.contains("nothing was imported"), "{said}");
    assert!(!site.user("list").success().contains("ann"));

    let said = import(&format!("<motto xmlns='urn:example'/>{NO_MESSAGES}"));
    assert!(said.starts_with("left out: the element <motto") && said.ends_with("accounts: 1 new\n"), "{said}");
}

#[test]
fn an_import_names_the_unused_accounts_that_its_files_no_longer_have() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "password_iterations = 4096");
    let import = |names: &[&str]| {
        let users = names.iter().map(|name| format!("<user name='{name}' password='pencil'>{NO_MESSAGES}</user>"));
        put(dir.path(), "site.xml", host(&String::from_iter(users)));
        run(&site, "import", dir.path())
    };

    import(&["stays", "left", "busy"]);
    site.session("busy", "pencil").ask("<presence/>", "<presence");
    expect![[r#"
        warning: an earlier import has created the account, but these files lack it. If the old server has deleted it, run `conclave user del`, or add --suspend-missing
          left@localhost
        accounts: 1 unchanged
    "#]]
    .assert_eq(&import(&["stays"]));
    assert_eq!(site.plain("left", "pencil"), "left");
}

#[test]
fn only_a_complete_folder_suspends_the_accounts_that_it_lacks() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "password_iterations = 4096");
    let user = |name: &str| format!("<user name='{name}' password='pencil'>{NO_MESSAGES}</user>");
    let import = |words: &str, file: String| {
        put(dir.path(), "site.xml", file);
        run(&site, words, dir.path())
    };
    import("import", host(&["stays", "left", "busy"].map(user).concat()));
    let _busy = site.session("busy", "pencil");

    for (file, fault) in [
        (host(&user("stays")).replace("</host>", ""), "a file was refused"),
        (host(&(user("stays") + "<xi:include href='../other.xml'/>")), "a file was refused"),
        (host(&user("stays")).replace("localhost", "example.net"), "no account of this cluster's domain"),
    ] {
        let said = import("import --suspend-missing", file);
        assert!(said.contains("nothing was imported") && said.contains(fault), "{said}");
    }
    let dry = import("import --suspend-missing --dry-run", host(&user("stays")));
    assert_eq!(site.plain("left", "pencil"), "left");

    let said = import("import --suspend-missing", host(&user("stays")));
    expect![[r#"
        warning: --suspend-missing suspends the account, because an earlier import has created it and these files lack it
          left@localhost
        accounts: 1 unchanged, 1 suspended
    "#]]
    .assert_eq(&said);
    assert!(dry.ends_with(&said), "{dry}");
    assert_eq!(["stays", "busy", "left"].map(|name| site.plain(name, "pencil")), ["stays", "busy", "account-disabled"]);
    assert_eq!(site.plain("local", "password"), "local");
}

#[test]
fn an_oversized_account_costs_no_other_and_the_report_stays_short() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "password_iterations = 4096");
    let unknown: String = (0..1000).map(|number| format!("<e{number}/>")).collect();
    let large = format!("<query xmlns='jabber:iq:private'><x xmlns='x'>{}</x></query>", "<a b='' c='' d=''/>".repeat(50_000));
    let user = |name: &str, content: &str| format!("<user name='{name}' password='pencil'>{content}{NO_MESSAGES}</user>");
    put(dir.path(), "site.xml", host(&[user("large", &large), user("odd", &unknown), unknown].concat()));

    let said = run(&site, "import", dir.path());
    assert!(said.contains("refused: without its messages, the account has more than 200000 elements"), "{said}");
    assert!(said.contains("left out: 800 further values\n  PATH/accounts/site.xml\n  odd@localhost\n"), "{said}");
    assert!(said.contains("accounts: 1 new, 1 refused") && said.matches("left out").count() == 201, "{said}");
}

#[test]
fn the_links_to_shared_files_are_counted_by_host() {
    let dir = tempfile::tempdir().unwrap();
    let site = Site::start(dir.path(), "password_iterations = 4096");
    let message = |kind: &str, url: &str| {
        let content = format!("<body>file</body><x xmlns='jabber:x:oob'><url>{url}</url></x>");
        format!("<message xmlns='jabber:client' from='bob@example.net/desk' type='{kind}'>{content}</message>")
    };

    let delay = "<delay xmlns='urn:xmpp:delay' stamp='2020-01-01T00:00:00Z'/>";
    let line = message("groupchat", "https://Upload.example.org/a/b.png");
    let result =
        format!("<result xmlns='urn:xmpp:mam:2' id='1'><forwarded xmlns='urn:xmpp:forward:0'>{delay}{line}</forwarded></result>");
    let room = format!(
        "<room xmlns='urn:conclave:room:1' jid='hall@conference.localhost'><x xmlns='jabber:x:data' type='form'/>{result}</room>"
    );
    fs::create_dir(dir.path().join("rooms")).unwrap();
    fs::write(dir.path().join("rooms/hall.xml"), room).unwrap();

    let mut urls = vec!["https://ann:secret@upload.example.org?key".to_owned(), "geo:1,2".to_owned()];
    urls.extend((10..21).map(|number| format!("http://{number}.example.net:5280/file")));
    let letters: String = urls.iter().map(|url| message("chat", url)).collect();
    let user = format!("<user name='ann' password='pencil'><offline-messages>{letters}</offline-messages>{NO_MESSAGES}</user>");
    put(dir.path(), "site.xml", host(&user));

    let said = run(&site, "import", dir.path());
    assert!(said.contains("keep the old upload host serving\n  10.example.net:5280: 1\n"), "{said}");
    assert!(said.contains("  18.example.net:5280: 1\n  other hosts: 2\n  upload.example.org: 2\naccounts: 1 new"), "{said}");
}

//! Personal archives and offline messages come from files of XEP-0227, and from backups.

use std::fs;
use std::ops::Range;
use std::path::Path;

use conclave_xmpp::{Timestamp, ns};
use expect_test::expect;

use crate::common::account::{large_text, request};
use crate::common::outside::Site;
use crate::common::{CONCLAVE, RawClient, between};
use crate::moving_accounts::{host, put, run};

pub const IN_2020: u64 = 1_577_836_800_000;

pub fn start_site(dir: &Path) -> Site {
    Site::start(dir, "password_iterations = 4096")
}

pub fn message(attributes: &str, content: &str) -> String {
    format!("<message xmlns='jabber:client' {attributes}>{content}</message>")
}

pub fn from_tybalt(content: &str) -> String {
    message("from='tybalt@example.net/street' to='ann@localhost' type='chat'", content)
}

fn delay(time: u64) -> String {
    format!("<delay xmlns='{}' stamp='{}'/>", ns::DELAY, Timestamp(time))
}

pub fn result(id: &str, time: u64, message: &str) -> String {
    format!(
        "\n<result xmlns='{}' id='{id}'><forwarded xmlns='{}'>{}{message}</forwarded></result>",
        ns::MAM,
        ns::FORWARD,
        delay(time)
    )
}

/// Ten messages share each second.
pub fn results(numbers: Range<u64>) -> String {
    let numbered =
        |number| result(&format!("old-{number}"), IN_2020 + number / 10 * 1000, &from_tybalt(&format!("<body>{number}</body>")));
    numbers.map(numbered).collect()
}

pub fn letter(text: &str) -> String {
    format!("\n{}", from_tybalt(&format!("<body>{text}</body>{}", delay(IN_2020))))
}

pub fn put_ann(folder: &Path, archive: &str, offline: &str) {
    let archive = format!("<archive xmlns='urn:xmpp:pie:0#mam'>{archive}</archive>");
    let offline = if offline.is_empty() { String::new() } else { format!("<offline-messages>{offline}</offline-messages>") };
    put(folder, "ann.xml", host(&format!("<user name='ann' password='secret'>{offline}{archive}</user>")));
}

pub fn bodies(text: &str) -> Vec<String> {
    text.split("<body").skip(1).map(|rest| between(rest, ">", "<")).collect()
}

pub fn page(client: &mut RawClient, limits: &str) -> String {
    request(client, "set", &format!("<query xmlns='{}'><set xmlns='{}'>{limits}</set></query>", ns::MAM, ns::RSM))
}

/// Becomes available, and returns what arrives before the client's own message, which cannot overtake an offline one.
pub fn offline_messages(client: &mut RawClient) -> String {
    let marker = format!(
        "<message to='ann@localhost' type='chat'><subject>marker</subject><no-permanent-store xmlns='{}'/></message>",
        ns::HINTS
    );
    client.ask(&format!("<presence/>{marker}"), "marker")
}

#[test]
fn an_archive_keeps_its_ids_and_times_and_a_second_run_adds_what_is_new() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    let import = |words, numbers| {
        put_ann(dir.path(), &results(numbers), "");
        run(&site, words, dir.path())
    };

    assert!(import("import --dry-run", 0..255).ends_with("accounts: 1 new\ndirect messages: 255 new\n"));
    assert_eq!(import("import", 0..255), "accounts: 1 new\ndirect messages: 255 new\n");
    // The old server has let the oldest expire.
    assert_eq!(import("import", 100..300), "accounts: 1 unchanged\ndirect messages: 45 new, 155 unchanged\n");

    let mut ann = site.session("ann", "secret");
    assert_eq!(bodies(&offline_messages(&mut ann)), [""; 0]);
    let middle = page(&mut ann, "<max>3</max><after>old-253</after>");
    assert_eq!(bodies(&middle), ["254", "255", "256"]);
    assert!(middle.contains("id='old-254'") && middle.contains("2020-01-01T00:00:25"), "{middle}");

    ann.send("<message type='chat' to='local@localhost'><body>live</body></message>");
    assert_eq!(bodies(&page(&mut ann, "<after>old-298</after>")), ["299", "live"]);
    assert_eq!(import("import", 0..300), "accounts: 1 unchanged\ndirect messages: 300 unchanged\n");
    expect![[r#"
        loss: archived messages, because the account has sent or received a later one here; --merge adds them
          ann@localhost: 2
        accounts: 1 unchanged
        direct messages: 300 unchanged, 2 skipped
    "#]]
    .assert_eq(&import("import --accept-loss", 0..302));
}

#[test]
fn offline_messages_follow_the_newest_file_and_arrive_once() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    let import = |texts: &[&str]| {
        put_ann(dir.path(), "", &texts.iter().copied().map(letter).collect::<String>());
        run(&site, "import", dir.path())
    };
    let waiting = |name: &str| {
        run(&site, "export", &dir.path().join(name));
        let files = fs::read_dir(dir.path().join(name).join("accounts")).unwrap();
        bodies(&files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect::<String>())
    };

    assert_eq!(import(&["one", "two"]), "accounts: 1 new\noffline messages: 2 written\n");
    assert_eq!(waiting("first"), ["one", "two"]);
    import(&[]);
    assert_eq!(waiting("second"), [""; 0]);
    import(&["three", "four"]);
    import(&["three", "four"]);

    let got = offline_messages(&mut site.session("ann", "secret"));
    assert_eq!(bodies(&got), ["three", "four"]);
    assert_eq!([got.matches("<delay").count(), got.matches("2020-01-01T00:00:00").count()], [2, 2], "{got}");
    expect![[r#"
        loss: offline messages, because the account has been online here, and may have got them already
          ann@localhost: 2
        accounts: 1 unchanged
        offline messages: 2 skipped
        conclave: nothing was imported, because data would be lost; see the lines that begin with "loss". To go without that data, add --accept-loss
    "#]]
    .assert_eq(&import(&["three", "four"]));
}

#[test]
fn a_bad_message_is_named_and_costs_no_other() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    site.node.admin().run("settings set archive_days 90").success();
    let (now, text) = (conclave_node::ticks::wall_clock().0, from_tybalt("<body>text</body>"));
    let of_others = message("from='tybalt@example.net' to='bob@localhost'", "");

    let archive = [
        result("expired", IN_2020, &text),
        result("good", now, &text),
        result("good", now, &text),
        result("future", 2 * now, &text),
        result("other", now, &of_others),
        result("empty", now, ""),
        result("", now, &text),
        result("sent", now, &message("to='tybalt@example.net'", "<body>sent</body>")),
    ];
    let bad = [
        of_others,
        message("to='ann@localhost'", ""),
        message("from='ann@localhost' to='tybalt@example.net'", ""),
        message("from='hall@example.net/Tybalt' type='groupchat'", ""),
        message("from='@'", ""),
    ];
    let receipts = from_tybalt("<received xmlns='urn:xmpp:receipts' id='1'/>").repeat(600);
    let offline = format!("{}\n{}\n{receipts}{}", letter("oldest"), bad.join("\n"), letter("newest"));
    put_ann(dir.path(), &archive.concat(), &offline);
    expect![[r#"
        loss: messages older than 90 days. To keep them, raise `archive_days`; 0 keeps all
          ann@localhost: 1
        loss: offline messages above the limits of offline storage: first those without a text, then the oldest of the sender with the most
          ann@localhost: 102
        loss: offline messages, because a message belongs to another account
          ann@localhost, line 3
          ann@localhost, line 5
        loss: offline messages, because a message has no sender
          ann@localhost, line 4
        loss: offline messages, because a message has the type error or groupchat
          ann@localhost, line 6
        loss: offline messages, because a stanza is no message, or has an invalid address
          ann@localhost, line 7
        refused: a message belongs to another account
          ann@localhost, line 14
        refused: a result has no message
          ann@localhost, line 15
        refused: an earlier message has the same id
          ann@localhost, line 12
        refused: an element of the archive is no <result/> with an id
          ann@localhost, line 16
        refused: the time of a message is in the future
          ann@localhost, line 13
        accounts: 1 new
        direct messages: 2 new, 1 skipped, 5 refused
        offline messages: 500 written, 107 skipped
        conclave: not everything was accepted; see the lines that begin with "refused"
    "#]].assert_eq(&run(&site, "import --accept-loss", dir.path()));

    let mut ann = site.session("ann", "secret");
    assert_eq!(bodies(&page(&mut ann, "")), ["text", "sent"]);
    assert_eq!(bodies(&ann.ask("<presence/>", "newest<")), ["oldest", "newest"]);
}

#[test]
fn an_account_of_another_person_gets_no_message() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    site.user("add ann").success();
    put_ann(dir.path(), &results(0..1), &letter("private"));
    assert!(run(&site, "import", dir.path()).contains("accounts: 1 refused\nconclave: "));

    let mut ann = site.session("ann", "password");
    assert_eq!(bodies(&(offline_messages(&mut ann) + &page(&mut ann, ""))), [""; 0]);
}

#[test]
fn a_deleted_account_gets_its_data_and_messages_back_from_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path());
    put_ann(dir.path(), &results(0..2), &letter("waiting"));
    run(&site, "import", dir.path());

    let mut ann = site.session("ann", "secret");
    let note = format!("<note xmlns='urn:example'>{}</note>", large_text());
    request(&mut ann, "set", "<query xmlns='jabber:iq:roster'><item jid='friend@example.net'/></query>");
    request(&mut ann, "set", &format!("<query xmlns='jabber:iq:private'>{note}</query>"));
    ann.send("<message type='chat' to='local@localhost'><body>live</body></message>");
    let before = page(&mut ann, "");
    assert_eq!(bodies(&before), ["0", "1", "live"]);

    let [backup, rescued] = ["backup", "rescued"].map(|name| dir.path().join(name));
    run(&site, "backup create", &backup);
    site.user("del ann --now").success();

    let extract = |name| CONCLAVE.command(&["backup", "extract"]).args([&backup, &rescued]).arg(name).output().unwrap();
    assert!(String::from_utf8_lossy(&extract("nobody@localhost").stdout).contains("the backup has no such account"));
    assert!(extract("Ann@localhost").status.success());
    expect![[r#"
        warning: the file lacks groups, affiliations with rooms, and admin rights; give them again
          ann@localhost
        warning: the file lacks the other side of each subscription, if the account was deleted; its contacts must add it again
          ann@localhost
        warning: the file lacks uploaded files
          ann@localhost
        accounts: 1 new
        direct messages: 3 new
        offline messages: 1 written
    "#]]
    .assert_eq(&run(&site, "import", &rescued));

    let mut ann = site.session("ann", "secret");
    assert_eq!(page(&mut ann, ""), before);
    assert_eq!(bodies(&offline_messages(&mut ann)), ["waiting"]);
    assert!(request(&mut ann, "get", "<query xmlns='jabber:iq:roster'/>").contains("friend@"));
    assert!(request(&mut ann, "get", "<query xmlns='jabber:iq:private'><note xmlns='urn:example'/></query>").contains(&note));
}

//! Rooms in `conclave import`, `conclave export` and `conclave backup extract`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use conclave_testkit::Execute;
use expect_test::expect;

use crate::common::{CONCLAVE, DevServer, RawClient, between, join};

const HARBOUR: &str = include_str!("harbour.xml");

fn server() -> DevServer {
    DevServer::start_with(&[("CONCLAVE_ARCHIVE_DAYS", "0"), ("CONCLAVE_SHARDS", "2")])
}

/// Imports these files. Returns the exit status and the output.
fn import(server: &DevServer, files: &[impl AsRef<[u8]>], flags: &[&str]) -> String {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("rooms")).unwrap();
    files.iter().zip('a'..).for_each(|(file, name)| fs::write(folder.path().join(format!("rooms/{name}.xml")), file).unwrap());
    let done = CONCLAVE.at(&server.dev.node_dir(1), &["import", "."]).args(flags).current_dir(&folder).execute();
    format!("{}\n{}{}", done.status, done.stdout, done.stderr)
}

fn only_room(folder: &Path) -> String {
    let file = fs::read_dir(folder.join("rooms")).unwrap().next().unwrap().unwrap();
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    fs::read_to_string(file.path()).unwrap()
}

fn export(server: &DevServer) -> String {
    let folder = tempfile::tempdir().unwrap();
    server.dev.on(1, &["export", folder.path().to_str().unwrap()]);
    only_room(folder.path())
}

fn query(client: &mut RawClient, content: &str) -> String {
    let iq =
        format!("<iq type='set' id='m' to='harbour@conference.localhost'><query xmlns='urn:xmpp:mam:2'>{content}</query></iq>");
    client.ask(&iq, "</iq>")
}

#[test]
fn a_room_arrives_in_two_runs_and_clients_page_by_the_old_ids() {
    let server = server();
    let earlier = format!("{}</room>", HARBOUR.rsplit_once("<result").unwrap().0);
    let runs: [(&str, &[&str]); 4] = [(HARBOUR, &["--dry-run"]), (&earlier, &[]), (HARBOUR, &[]), (HARBOUR, &[])];
    expect![[r#"
        exit status: 0
        dry run: nothing was changed
        warning: messages do not name the account of their sender, so a purge finds them only by `--nick`
          harbour@conference.localhost: 2
        left out: characters of the nick "Ju\u{e000}liet", which becomes "Juliet"
          harbour@conference.localhost
        left out: the option allow_subscription has no equivalent
          harbour@conference.localhost
        rooms: 1 new
        messages: 3 new

        exit status: 0
        warning: messages do not name the account of their sender, so a purge finds them only by `--nick`
          harbour@conference.localhost: 1
        left out: the option allow_subscription has no equivalent
          harbour@conference.localhost
        rooms: 1 new
        messages: 2 new

        exit status: 0
        warning: messages do not name the account of their sender, so a purge finds them only by `--nick`
          harbour@conference.localhost: 2
        left out: characters of the nick "Ju\u{e000}liet", which becomes "Juliet"
          harbour@conference.localhost
        left out: the option allow_subscription has no equivalent
          harbour@conference.localhost
        rooms: 1 changed
        messages: 1 new, 2 unchanged

        exit status: 0
        left out: characters of the nick "Ju\u{e000}liet", which becomes "Juliet"
          harbour@conference.localhost
        left out: the option allow_subscription has no equivalent
          harbour@conference.localhost
        rooms: 1 unchanged
        messages: 3 unchanged
    "#]]
    .assert_eq(&runs.map(|(file, flags)| import(&server, &[file], flags)).join("\n"));

    server.bind("user3", "r").ask(&join("harbour", "Banned"), "<forbidden");
    let mut client = server.bind("user2", "r");
    client.ask(&join("harbour", "Visitor"), "<subject>Tides</subject>");
    client.say("harbour", "live");
    let rsm = |name, id| format!("<set xmlns='http://jabber.org/protocol/rsm'><{name}>{id}</{name}></set>");
    let ids = "<x xmlns='jabber:x:data' type='submit'><field var='ids'><value>x-_Yb3</value><value>1583020800123456</value></field></x>";
    for (content, expected) in [
        (rsm("after", "1583020800123456"), "two three live"),
        (rsm("after", "00000000000000050123456789abcdef"), "three live"),
        (rsm("before", "x-_Yb3"), "one two"),
        (ids.to_owned(), "one three"),
    ] {
        let said = query(&mut client, &content);
        assert_eq!(
            Vec::from_iter(said.split("<result").skip(1).map(|result| between(result, "<body>", "<"))).join(" "),
            expected
        );
        assert!(!said.contains("user@localhost"), "the room is anonymous: {said}");
    }
    assert!(query(&mut client, &rsm("after", "unknown")).contains("item-not-found"));
    let said = query(&mut server.bind("user", "r"), "");
    assert!(["user@localhost/desk", "2020-03-01T00:00:00.123Z", "id='former'"].iter().all(|part| said.contains(part)), "{said}");
    assert_eq!((said.matches("/Juliet'").count(), said.contains("<stanza-id")), (2, false), "{said}");
    assert!(import(&server, &[HARBOUR], &[]).contains("refused: the room exists"));
}

#[test]
fn an_export_a_backup_and_the_export_of_their_import_are_equal() {
    let (old, new) = (server(), server());
    import(&old, &[HARBOUR], &[]);
    let mut owner = old.bind("user", "r");
    owner.enter("harbour", "Romeo");
    owner.say("harbour", "regretted");
    let (id, _) = owner.archive("harbour").pop().unwrap();
    owner.retract("harbour", &id);
    old.dev.on(1, &["room", "set", "harbour", "whois=anyone"]);
    (0..12).for_each(|number| owner.say("harbour", &format!("{number:030000}")));
    let exported = export(&old);
    assert!(exported.matches("<result").count() == 17 && !exported.contains("regretted"));
    assert!(["Hafen &amp; Kai", "Lärm", "nick='Romeo'", "<FN>Harbour", "Tides"].iter().all(|part| exported.contains(part)));

    old.dev.on(1, &["backup", "create", old.dir().join("backup").to_str().unwrap()]);
    let extracted =
        CONCLAVE.command(&["backup", "extract", "backup", "out", "harbour", "absent"]).current_dir(old.dir()).execute();
    assert!(extracted.stdout.contains("no such room\n  absent@") && !extracted.status.success(), "{extracted:?}");
    let extract = only_room(&old.dir().join("out"));
    assert!(extract.replacen(&format!(" time='{}'", between(&extract, " time='", "'")), "", 1) == exported);

    import(&new, &[&exported], &[]);
    assert!(export(&new) == exported);
    let said = query(&mut new.bind("user2", "r"), "");
    assert!(said.contains("user@localhost/r") && !said.contains("/desk"), "what was said anonymously stays so");
}

#[test]
fn each_bad_file_is_named_and_costs_no_other() {
    let server = server();
    let named = |name| HARBOUR.replace("harbour@", &format!("{name}@")).replace("allow_subscription", "mam");
    let files = [
        named("cut").replace("</room>\n", "").into_bytes(),
        named("foreign").replace("conference.localhost", "rooms.example.org").into_bytes(),
        named("latin").chars().map(|character| character as u8).collect(),
        named("entity").replace("two", "&secret;").into_bytes(),
        named("twice").into_bytes(),
        named("twice").into_bytes(),
        named("faulty").replace("x-_Yb3", "1583020800123456").replace("2021-03", "March").into_bytes(),
        named("formless").replace("jabber:x:data", "other").into_bytes(),
    ];
    expect![[r#"
        exit status: 1
        warning: a later run cannot put a message between others; correct the refused ones before the first import
          faulty@conference.localhost
        warning: messages do not name the account of their sender, so a purge finds them only by `--nick`
          twice@conference.localhost: 2
        left out: characters of the nick "Ju\u{e000}liet", which becomes "Juliet"
          cut@conference.localhost
          twice@conference.localhost
        refused: a message has no valid time
          faulty@conference.localhost, line 25 (byte 1686): id 00000000000000050123456789abcdef
        refused: an earlier message has the same id
          faulty@conference.localhost, line 30 (byte 1995): id 1583020800123456
        refused: line 10 (byte 629): the file is not in UTF-8; convert it, for example with iconv, and correct its XML declaration
          ./rooms/c.xml
        refused: line 19 (byte 1311): <x xmlns='other'/> is unknown, or stands twice
          ./rooms/h.xml
        refused: line 22 (byte 1589): the entity &secret; is not supported
          entity@conference.localhost (./rooms/d.xml)
        refused: line 31 (byte 1970): the file is cut short; copy or export it again
          cut@conference.localhost (./rooms/a.xml)
        refused: several files hold twice@conference.localhost; keep one
          ./rooms/e.xml
          ./rooms/f.xml
        refused: the rooms of this cluster are at conference.localhost, and domains cannot be renamed
          foreign@rooms.example.org (./rooms/b.xml)
        rooms: 1 new, 7 refused
        messages: 1 new, 2 refused
        conclave: not everything was accepted; see the lines that begin with "refused"
    "#]]
    .assert_eq(&import(&server, &files, &[]));
    assert_eq!(server.dev.on(1, &["room", "list"]).matches('@').count(), 1);
}

#[test]
fn one_wrong_time_does_not_change_the_others_in_silence() {
    let server = server();
    let said = import(&server, &[HARBOUR.replace("2020-03", "2025-03")], &["--dry-run"]);
    assert!(said.contains("correct it if it is wrong\n  harbour@conference.localhost: 2025-03-01"), "{said}");
    let said = import(&server, &[HARBOUR.replace("2020-03", "2920-03")], &[]);
    assert!(said.contains("is in the future\n  harbour@conference.localhost, line"), "{said}");
    assert!(export(&server).contains("stamp='2021-03"));
}

#[test]
fn the_limits_of_the_service_are_checked_before_anything_is_written() {
    for (setting, value, expected) in [
        ("CONCLAVE_ROOMS_MAX", "1", "exceed `rooms_max` by 1"),
        ("CONCLAVE_ARCHIVE_BYTES_MAX", "1000", "exceed `archive_bytes_max`"),
        ("CONCLAVE_ARCHIVE_DAYS", "90", "loss: messages older than 90 days"),
    ] {
        let server = DevServer::start_with(&[("CONCLAVE_ARCHIVE_DAYS", "0"), ("CONCLAVE_SHARDS", "1"), (setting, value)]);
        let said = import(&server, &[HARBOUR, &HARBOUR.replace("harbour@", "quay@")], &[]);
        assert!(said.contains(expected), "{said}");
        assert!(!server.dev.on(1, &["room", "list"]).contains('@'));
    }
}

#[test]
fn an_import_that_would_lose_old_messages_writes_nothing_unless_that_is_accepted() {
    let server = DevServer::start_with(&[("CONCLAVE_ARCHIVE_DAYS", "90"), ("CONCLAVE_SHARDS", "2")]);
    for flags in [&[][..], &["--dry-run"], &["--merge"]] {
        let said = import(&server, &[HARBOUR], flags);
        assert!(said.starts_with("exit status: 1") && said.contains("loss: messages older than 90 days"), "{said}");
        assert!(said.contains("--accept-loss") && !server.dev.on(1, &["room", "list"]).contains("harbour"), "{said}");
    }

    assert!(import(&server, &[HARBOUR], &["--accept-loss"]).starts_with("exit status: 0"));
    let said = import(&server, &[HARBOUR], &["--merge"]);
    assert!(said.starts_with("exit status: 1") && said.contains("loss: messages older than 90 days"), "{said}");
}

#[test]
fn an_export_stops_at_a_temporary_room() {
    let server = server();
    let mut owner = server.bind("user", "r");
    owner.create_room("meeting", "Romeo");

    let export = format!("export {}", server.dir().join("out").display());
    server.dev.admin(1).fails(&export, "loss: temporary rooms\n  meeting@");
    server.dev.admin(1).succeeds(&format!("{export} --accept-loss"), "loss: temporary rooms");
}

#[test]
fn a_merge_names_the_purged_messages_that_it_does_not_bring_back() {
    let server = server();
    let admin = server.dev.admin(1);
    admin.run("room create harbour").success();
    let mut author = server.bind("user", "r");
    author.enter("harbour", "Romeo");
    author.say("harbour", "regretted");

    let folder = server.dir().join("before").display().to_string();
    admin.run(&format!("export {folder}")).success();
    admin.run("room purge harbour --sender user@localhost --since 1h --yes").success();

    let said = admin.succeeds(&format!("import --merge {folder}"), "left out: messages that were retracted or purged here");
    assert!(said.contains("messages: 1 skipped") && !export(&server).contains("regretted"), "{said}");
}

/// A quiet room of `user`, with `user2` and `user3` as members.
fn inn(is_private: bool) -> String {
    let item =
        |name, rank| format!("<item xmlns='http://jabber.org/protocol/muc#admin' jid='{name}@localhost' affiliation='{rank}'/>");
    format!(
        "<room xmlns='urn:conclave:room:1' jid='inn@conference.localhost'><x xmlns='jabber:x:data' type='form'>\
         <field var='muc#roomconfig_membersonly'><value>{}</value></field><field var='muc#roomconfig_enablearchiving'>\
         <value>1</value></field></x>{}{}{}</room>",
        u8::from(is_private),
        item("user", "owner"),
        item("user2", "member"),
        item("user3", "member"),
    )
}

#[test]
fn an_import_undoes_no_later_decision_unless_it_widens_and_says_so() {
    let server = server();
    let run = |words: &str| server.dev.on(1, &Vec::from_iter(words.split(' ')));
    import(&server, &[inn(false)], &[]);
    for decision in [
        "room affiliate inn user2 outcast",
        "room set inn membersonly=1",
        "room affiliate inn user3 none",
        "user del user3 --now",
    ] {
        run(decision);
    }

    let decisions = ["the end of the ban of user2@localhost", "the file's `membersonly`", "user3@localhost as member"];
    let held = import(&server, &[inn(false)], &[]);
    assert!(held.starts_with("exit status: 1") && decisions.iter().all(|decision| held.contains(decision)), "{held}");
    assert!(held.contains("rooms: 1 unchanged"), "{held}");

    let widened = import(&server, &[inn(false)], &["--widen"]);
    assert!(widened.starts_with("exit status: 0") && widened.contains("user2@localhost (member)"), "{widened}");
    let trail = run("audit");
    assert!(decisions.iter().all(|decision| widened.contains(decision) && trail.contains(decision)), "{widened}{trail}");
    assert!(!run("room affiliations inn").contains("outcast"));
}

#[test]
fn a_group_adopts_the_imported_memberships_of_its_members() {
    let server = server();
    let run = |words: &str| server.dev.on(1, &Vec::from_iter(words.split(' ')));
    import(&server, &[inn(true)], &[]);
    run("group create Regulars --member user --member user2");
    assert!(run("group attach Regulars inn").contains("membership of their own (1)"));

    let mut member = server.bind("user2", "desk");
    member.enter("inn", "Two");
    assert!(run("group attach Regulars inn --adopt").contains("the group's now: 1"));
    member.say("inn", "still here");

    run("group remove Regulars user2");
    let listed = run("room affiliations inn");
    assert_eq!(["user@", "user2@", "user3@"].map(|name| listed.contains(name)), [true, false, true], "{listed}");
}

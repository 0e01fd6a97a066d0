//! `conclave import fetch`, from a node and from a scripted server. `.ci/peers` fetches from Prosody and ejabberd.

use conclave_testkit::Execute;
use conclave_testkit::authority::{Authority, Issued};
use conclave_xmpp::ns;

use crate::common::fetching::{ROOM, assert_fails, error, fetch, files, ids, messages, page, result, scripted, subject};
use crate::common::{CONCLAVE, DevServer, Reach, between, join};

const END: &str = "</stream:stream>";

#[test]
fn rooms_are_fetched_from_a_node_and_a_wrong_name_creates_none() {
    let server = DevServer::start();
    let run = |list: &str| fetch(server.dir(), server.c2s, list, &["--ca-file", "ca.pem"]);
    server.dev.on(1, &["room", "create", ROOM, "roomsecret=thyme"]);
    server.dev.on(1, &["room", "affiliate", ROOM, "spam.example", "outcast", "--domain"]);
    server.dev.on(1, &["room", "say", ROOM, "first words"]);
    let mut user = server.bind("user", "desk");
    user.ask(&join("brief", "User"), "<subject");

    let fetched = run(&format!("{ROOM}\ngardne@conference.localhost\nbrief@conference.localhost\ngarden"));
    assert_fails(fetched, &["no such room", "is temporary", "list, line 4: garden", "rooms: 1 written, 1 skipped, 2 refused"]);
    assert!(!server.dev.on(1, &["room", "list"]).contains("gardne"));

    server.dev.on(1, &["room", "say", ROOM, "last words"]);
    assert_eq!(run(ROOM).success(), "rooms: 1 written\nmessages: 1 new, 1 unchanged\n");
    let text = files(server.dir());
    assert_eq!(["thyme", "spam.example", "first words", "last words"].map(|word| text.matches(word).count()), [1; 4], "{text}");

    assert_fails(run("brief@conference.localhost"), &["loss: the room is temporary", "add --accept-loss"]);
    let accepted = fetch(server.dir(), server.c2s, "brief@conference.localhost", &["--ca-file", "ca.pem", "--accept-loss"]);
    assert!(accepted.success().contains("has not renewed"));
}

#[test]
fn only_a_trusted_server_gets_the_password() {
    let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::generate());
    let dir = dir.path();
    authority.issue(dir, "localhost", Issued::ForAnotherName);
    let tls = format!("certificate = \"{0}/cert.pem\"\nkey = \"{0}/key.pem\"\n", dir.display());
    let node = CONCLAVE.serve(dir, &format!("{tls}domain = \"localhost\"\nc2s = [\"127.0.0.1:0\"]\nc2s_tls = []\n"));
    let run = |flags: &[&str]| fetch(dir, node.status().addresses.c2s[0], ROOM, flags);
    assert_fails(run(&[]), &["UnknownIssuer", "--ca-file"]);
    let at = node.status().addresses.c2s[0].to_string();
    let mut bare = CONCLAVE.command(&["import", "fetch", "out", "--rooms", "list", "--as", "admin@localhost", "--at", &at]);
    bare.current_dir(dir).env_clear().envs([("SSL_CERT_FILE", "/dev/null"), ("CONCLAVE_PASSWORD", "password")]);
    assert_fails(bare.execute(), &["no root certificates", "ca-certificates", "--ca-file"]);
    assert_fails(run(&["--ca-file", "ca.pem"]), &["not valid for name"]);
    assert_fails(run(&["--ca-file", "cert.pem"]), &["wrong password"]);
    for (kind, trusted, said) in [
        (Issued::Valid, "ca.pem", "wrong password"),
        (Issued::SelfSigned, "ca.pem", "invalid peer certificate"),
        (Issued::SelfSigned, "cert.pem", "wrong password"),
    ] {
        authority.issue(dir, "localhost", kind);
        CONCLAVE.run(&node.dir, &["reload"]).success();
        assert_fails(run(&["--ca-file", trusted]), &[said]);
    }
}

#[test]
fn a_list_is_read_as_servers_print_it_and_editors_save_it() {
    let lists: [Vec<u8>; 6] = [
        format!("Welcome\nprosody> | {ROOM}\n| OK: 1 rooms\n").into(),
        format!("{ROOM}\nOK: 1 rooms\n").into(),
        format!("Welcome\nprosody> muc:list('conference.localhost')\n| {ROOM}\n| OK: 1 rooms\nprosody> ").into(),
        format!("\u{feff}# of admin@localhost\r\n\r\n \"{ROOM}\"\t\r\n{}", ROOM.to_uppercase()).into(),
        format!("{ROOM}\r{ROOM}\r").into(),
        format!("\u{feff}{ROOM}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ];
    let run = |list| fetch(tempfile::tempdir().unwrap().path(), scripted(vec![]), list, &[]);
    for list in lists {
        assert_eq!(run(list).success(), "rooms: 1 written\nmessages: 3 new\n");
    }
    assert_fails(run("OK: 0 rooms\n".into()), &["names no room"]);
    assert_fails(run(b"k\0\xfc".into()), &["UTF-16"]);

    let unknown = scripted(vec![(ns::DISCO_INFO, error("iq", "item-not-found"))]);
    let of_ejabberd = b"k\xfcche@conference.localhost\n\\x{5EAD}1@conference.localhost\na\\x{z}@conference.localhost";
    assert_fails(fetch(tempfile::tempdir().unwrap().path(), unknown, of_ejabberd, &[]), &["  küche@", "  庭1@", "  a\\x{z}@"]);
}

#[test]
fn a_room_that_fails_keeps_its_file_and_the_next_run_continues() {
    let dir = tempfile::tempdir().unwrap();
    let run = |rules| fetch(dir.path(), scripted(rules), ROOM, &[]);
    run(vec![]).success();
    let before = files(dir.path());
    let part = format!("<query xmlns='{}'><item jid='a'/><set xmlns='{}'><count>2</count></set></query>", ns::MUC_ADMIN, ns::RSM);
    let created = format!("<presence from='{ROOM}/n'><x xmlns='{}'><status code='201'/></x></presence>", ns::MUC_USER);
    for (request, answer, said) in [
        (ns::DISCO_INFO, error("iq", "item-not-found"), "no such room"),
        (ns::MUC_OWNER, error("iq", "forbidden"), "no admin"),
        ("outcast", error("iq", "service-unavailable"), "cannot read the bans"),
        ("outcast", result(""), "has no list"),
        ("outcast", result(&part), "only a part"),
        (ns::VCARD, error("iq", "internal-server-error"), "cannot read the vCard"),
        ("<history", error("presence", "not-authorized"), "cannot join"),
        ("<history", created, "destroyed during the fetch"),
        (ns::MAM, page("", false), "stop before its end"),
        (ns::MAM, page("d", false), "stop before its end"),
        (ns::MAM, error("iq", "item-not-found"), "cannot read the archive"),
        (ns::MAM, messages("d") + END, "lost the old server at 127.0.0.1"),
        (ns::MAM, "<stream:error><system-shutdown/></stream:error>".to_owned(), "system-shutdown"),
    ] {
        assert_fails(run(vec![(request, answer)]), &[said, ROOM]);
        assert_eq!(files(dir.path()), before, "{said}");
    }

    run(vec![("<after>c", page("de", true))]).success();
    assert_eq!(ids(dir.path()), "abcde");
}

#[test]
fn after_an_expired_id_the_fetch_continues_by_time() {
    let dir = tempfile::tempdir().unwrap();
    let by_time = ("2020-01-01T00:00:07", page("a", false));
    for rules in [vec![], vec![("<after>c", error("iq", "item-not-found")), by_time, ("<after>a", page("bd", true))]] {
        fetch(dir.path(), scripted(rules), ROOM, &[]).success();
    }
    assert_eq!(ids(dir.path()), "abcd");
}

#[test]
fn only_stanzas_of_the_room_are_taken() {
    let dir = tempfile::tempdir().unwrap();
    let subjects = [
        subject("of a stranger").replace(ROOM, "user@localhost"),
        subject("private").replace("groupchat", "chat"),
        subject("of one message").replace("<subject>", "<body>text</body><subject>"),
        subject("Tomatoes"),
    ];
    let pages = [
        page("x", true).replace(ROOM, "user@localhost"),
        page("y", true).replace(ROOM, &format!("{ROOM}/occupant")),
        page("z", true).replace("$ID", "other"),
        page("a", true),
    ];
    let ping = "<iq type='get' id='ping' from='localhost'><ping xmlns='urn:xmpp:ping'/></iq>".to_owned();
    let rules = vec![("<history", ping), ("id='ping'", subjects.concat()), (ns::MAM, pages.concat())];
    fetch(dir.path(), scripted(rules), ROOM, &[]).success();
    assert_eq!([ids(dir.path()), between(&files(dir.path()), "<subject>", "<")], ["a", "Tomatoes"]);
}

#[test]
fn a_room_of_a_server_without_archives_gets_none_unless_its_file_has_messages() {
    const OFF: &str = "<field var='muc#roomconfig_enablearchiving'><value>0</value></field>";
    let dir = tempfile::tempdir().unwrap();
    let run = |rules| fetch(dir.path(), scripted(rules), ROOM, &[]).success();
    let no_archive = || vec![(ns::MAM, error("iq", "service-unavailable"))];

    assert!(run(no_archive()).contains("so it gets none here"));
    assert!(files(dir.path()).contains(OFF));

    run(vec![]);
    assert!(run(no_archive()).contains("keeps the earlier messages"));
    assert!(!files(dir.path()).contains(OFF));
    assert_eq!(ids(dir.path()), "abc");
}

#[test]
fn a_database_number_gives_way_to_the_rooms_stanza_id_but_still_serves_for_paging() {
    let dir = tempfile::tempdir().unwrap();
    let stamped = |number: &str, by: &str, id: &str| {
        let message =
            format!("<message xmlns='jabber:client'><stanza-id xmlns='{}' by='{by}' id='{id}'/></message>", ns::STANZA_ID);
        messages(number).replace("</forwarded>", &format!("{message}</forwarded>"))
    };
    let first = [stamped("1", "other@localhost", "x"), stamped("a", ROOM, "y"), stamped("2", ROOM, "z")].concat();

    fetch(dir.path(), scripted(vec![(ns::MAM, first + &page("", true))]), ROOM, &[]).success();
    assert_eq!(ids(dir.path()), "1az");

    fetch(dir.path(), scripted(vec![("<after>2<", page("3", true))]), ROOM, &[]).success();
    assert_eq!(ids(dir.path()), "1az3");
}

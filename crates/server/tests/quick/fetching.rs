//! `conclave import fetch`, from a node and from a scripted server. `.ci/peers` fetches from Prosody and ejabberd.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use conclave_testkit::authority::{Authority, Issued};
use conclave_testkit::{Execute, Finished};
use conclave_xmpp::{Parser, XmlEvent, ns};

use crate::common::{CONCLAVE, DevServer, Reach, between, join};

const ROOM: &str = "garden@conference.localhost";
const END: &str = "</stream:stream>";

/// The scripted server answers an element by the first rule whose text occurs in it. `$ID` stands for the element's id.
type Rules = Vec<(&'static str, String)>;

fn fetch(dir: &Path, at: SocketAddr, list: impl AsRef<[u8]>, flags: &[&str]) -> Finished {
    fs::write(dir.join("list"), list).unwrap();
    let words = ["import", "fetch", "--at", &at.to_string(), "--as", "admin@localhost", "--rooms", "list", "."];
    CONCLAVE.command(&words).args(flags).current_dir(dir).env("CONCLAVE_PASSWORD", "password").execute()
}

/// The text of all files of rooms, temporary ones too.
fn files(dir: &Path) -> String {
    let paths = Vec::from_iter(fs::read_dir(dir.join("rooms")).unwrap().map(|entry| entry.unwrap().path()));
    assert!(paths.iter().all(|path| path.metadata().unwrap().permissions().mode() & 0o777 == 0o600));
    paths.iter().map(|path| fs::read_to_string(path).unwrap()).collect()
}

fn ids(dir: &Path) -> String {
    files(dir).split("<result ").skip(1).map(|result| between(result, "id='", "'")).collect()
}

#[track_caller]
fn assert_fails(Finished { status, stdout, stderr }: Finished, words: &[&str]) {
    let said = stdout + &stderr;
    assert!(status.code() == Some(1) && words.iter().all(|word| said.contains(word)), "{status}, expected {words:?} in: {said}");
}

fn result(payload: &str) -> String {
    format!("<iq type='result' id='$ID' from='{ROOM}'>{payload}</iq>")
}

fn error(stanza: &str, condition: &str) -> String {
    format!(
        "<{stanza} type='error' id='$ID' from='{ROOM}'><error><{condition} xmlns='{}'/></error></{stanza}>",
        ns::STANZA_ERRORS
    )
}

/// One archived message for each character, all of the same second.
fn messages(ids: &str) -> String {
    let inner =
        "<forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='2020-01-01T00:00:07.5Z'/></forwarded>";
    let message =
        |id| format!("<message from='{ROOM}'><result xmlns='{}' queryid='$ID' id='{id}'>{inner}</result></message>", ns::MAM);
    ids.chars().map(message).collect()
}

fn page(ids: &str, is_last: bool) -> String {
    messages(ids) + &result(&format!("<fin xmlns='{}' complete='{is_last}'/>", ns::MAM))
}

fn subject(text: &str) -> String {
    format!("<message type='groupchat' from='{ROOM}/Mira'><subject>{text}</subject></message>")
}

/// A server for one connection. Apart from `rules`, it has a room with the messages a, b and c.
fn scripted(mut rules: Rules) -> SocketAddr {
    rules.extend([
        ("<auth", format!("<success xmlns='{}'/>", ns::SASL)),
        (ns::DISCO_INFO, result("")),
        (ns::MUC_OWNER, result(&format!("<query xmlns='{}'><x xmlns='jabber:x:data'/></query>", ns::MUC_OWNER))),
        (ns::MUC_ADMIN, result(&format!("<query xmlns='{}'/>", ns::MUC_ADMIN))),
        (ns::VCARD, error("iq", "service-unavailable")),
        ("<history", subject("Tomatoes")),
        ("<after>b", page("c", true)),
        (ns::MAM, page("ab", false)),
        ("", String::new()),
    ]);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || serve(listener.accept().unwrap().0, &rules));
    address
}

fn serve(mut socket: TcpStream, rules: &Rules) {
    let (mut parser, mut bytes) = (Parser::new(conclave_client::LIMITS), [0; 4096]);
    let features = format!("<s:features><mechanisms xmlns='{}'><mechanism>PLAIN</mechanism></mechanisms></s:features>", ns::SASL);
    let header = format!("<stream:stream xmlns='jabber:client' xmlns:stream='{0}' xmlns:s='{0}'>{features}", ns::STREAM);
    while let Ok(count @ 1..) = socket.read(&mut bytes) {
        parser.push(&bytes[..count]);
        while let Some(event) = parser.next().unwrap() {
            let answer = match event {
                XmlEvent::StreamOpen(_) => header.clone(),
                XmlEvent::StreamClose => return,
                XmlEvent::Element(bind) if bind.child("bind", ns::BIND).is_some() => {
                    let resource = between(&bind.to_string(), "<resource>", "<");
                    result(&format!("<bind xmlns='{}'><jid>admin@localhost/{resource}</jid></bind>", ns::BIND))
                }
                XmlEvent::Element(element) => {
                    let (_, answer) = rules.iter().find(|(text, _)| element.to_string().contains(text)).unwrap();
                    answer.replace("$ID", element.attribute("id").unwrap_or_default())
                }
            };
            if answer.starts_with("<success") {
                parser.restart();
            }
            let _ = socket.write_all(answer.as_bytes());
        }
    }
}

#[test]
fn rooms_are_fetched_from_a_node_and_a_wrong_name_creates_none() {
    let server = DevServer::start();
    let run = |list: &str| fetch(server.dir(), server.c2s, list, &["--ca-file", "ca.pem"]);
    server.dev.on(1, &["room", "create", ROOM, "roomsecret=thyme", "--affiliate", "spam.example=outcast"]);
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
    assert!(run("brief@conference.localhost").success().contains("has not renewed"));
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
    assert_fails(run(b"k\xfcche@conference.localhost".into()), &["UTF-8"]);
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

    let silent = scripted(vec![(ns::MAM, messages("d"))]);
    assert_fails(fetch(dir.path(), silent, ROOM, &["--timeout", "2"]), &["no answer within 2 s", ROOM]);
    assert_eq!(files(dir.path()), before);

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

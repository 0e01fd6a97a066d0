//! The data and the backups of released versions still open, and nothing of them is missing: see `../released/README.md`.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use conclave_testkit::fixtures::{files_in, unpack_all};
use conclave_testkit::{Execute, Serving, WITHOUT_TLS, net};

use crate::common::files::web;
use crate::common::peer::last;
use crate::common::{CONCLAVE, DevServer, RawClient, Reach};

/// These releases were recorded without a vCard, pictures and an archive that never expires.
const WITHOUT_MEDIA: [&str; 4] = ["017f495", "6f18778", "1e0c760", "f96fe42"];
/// These later ones had no rosters, PEP or archives of accounts yet.
const WITHOUT_ACCOUNTS: [&str; 5] = ["835eb63", "9743c4d", "2a893e6", "6bf13b2", "24f8572"];

/// These later ones had no uploaded files or outside accounts yet.
const WITHOUT_FILES: [&str; 2] = ["c5933f7", "6d9da96"];

const PICTURE: &str = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADElEQVR42mM4Y2wMAAMBATP6P6i/AAAAAElFTkSuQmCC";

/// The directories are opened one after the other, because some of them have the same addresses.
#[test]
fn what_released_versions_have_stored_still_opens() {
    let (mut opened, mut restored) = (0, 0);
    for release in unpack_all(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")) {
        let check = |c2s: SocketAddr, web: SocketAddr, node: &Path| {
            let commit = release.commit.as_str();
            check_room(c2s);
            if WITHOUT_MEDIA.contains(&commit) {
                return;
            }
            check_media(c2s);
            if WITHOUT_ACCOUNTS.contains(&commit) {
                return;
            }
            check_accounts(c2s);
            if !WITHOUT_FILES.contains(&commit) {
                check_file_and_source(c2s, web, node);
            }
        };
        for path in files_in(release.path()) {
            let name = path.file_name().unwrap().to_str().unwrap();
            println!("{}: {name}", release.commit);
            let dir = tempfile::tempdir().unwrap();
            if path.is_dir() {
                fs::rename(&path, dir.path()).unwrap();
                let server = DevServer::start_in(dir, name.rsplit_once("nodes").unwrap().1.parse().unwrap(), &[]);
                check(server.c2s, server.web(1), &server.dev.node_dir(1));
                opened += 1;
            } else {
                let node = restore(&path, dir.path());
                check(node.status().addresses.c2s[0], web(&node), &node.dir);
                restored += 1;
            }
        }
    }
    assert!(opened >= 12 && restored >= 3, "{opened} directories, {restored} backups");
}

fn restore(backup: &Path, dir: &Path) -> Serving {
    CONCLAVE.command(&["backup", "restore"]).arg(backup).arg("--dir").arg(dir.join("data")).execute().success();
    CONCLAVE.serve(dir, &format!("websocket = ['127.0.0.1:0']\n{WITHOUT_TLS}"))
}

fn check_media(c2s: SocketAddr) {
    let mut owner = RawClient::after(c2s, 4, "user", "media");
    let mut vcard =
        |of: &str| owner.ask(&format!("<iq type='get' id='vcard' to='{of}'><vCard xmlns='vcard-temp'/></iq>"), "</iq>");
    let (of_room, of_account) = (vcard("library@conference.localhost"), vcard("user@localhost"));
    assert!(of_room.contains(PICTURE), "{of_room}");
    assert!(of_account.contains(PICTURE) && of_account.contains("<FN>Ada of the Library</FN>"), "{of_account}");
    // These clusters are at their release's feature level, and the older levels have another request for this.
    owner.ask("<iq type='set' id='set'><vCard xmlns='vcard-temp'><FN>Ada</FN></vCard></iq>", "id='set' type='result'");
    owner.ask("<iq type='get' id='get'><vCard xmlns='vcard-temp'/></iq>", "<FN>Ada</FN></vCard></iq>");
    let archived = owner.archive("library");
    assert!(archived.iter().any(|(_, body)| body == "The first book is here."), "{archived:?}");
}

fn check_accounts(c2s: SocketAddr) {
    let [mut ada, mut bruno] = ["user", "user2"].map(|name| RawClient::after(c2s, 4, name, "accounts"));
    let pubsub = |request: &str| format!("<pubsub xmlns='http://jabber.org/protocol/pubsub'>{request}</pubsub>");
    let stored = [
        ("get", "<query xmlns='jabber:iq:roster'/>", "jid='user2@localhost' subscription='from' name='Bruno' ask='subscribe'"),
        ("get", "<blocklist xmlns='urn:xmpp:blocking'/>", "user3@localhost"),
        ("get", "<query xmlns='jabber:iq:private'><shelf xmlns='urn:example:shelf'/></query>", "Poetry"),
        ("get", "<prefs xmlns='urn:xmpp:mam:2'/>", "user4@localhost"),
        ("get", &pubsub("<items node='urn:xmpp:bookmarks:1'/>"), "The Library"),
        ("get", &pubsub("<items node='urn:example:notes'/>"), "A note"),
        ("get", &pubsub("<items node='urn:example:keys'/>"), &"k".repeat(5000)),
        ("set", "<query xmlns='urn:xmpp:mam:2'/>", "Your book is due."),
    ];
    for (kind, payload, expected) in stored {
        let answer = ada.ask(&format!("<iq type='{kind}' id='stored'>{payload}</iq>"), "</iq>");
        assert!(answer.contains(expected), "{payload}: {answer}");
    }
    let waiting = bruno.ask("<presence/>", "Your book is due.");
    assert!(waiting.contains("type='subscribe'"), "{waiting}");
    let note =
        pubsub("<publish node='urn:example:notes'><item><entry xmlns='urn:example:notes'>Another</entry></item></publish>");
    ada.send(&format!("<iq type='set' id='note'>{note}</iq>"));
    bruno.until("Another");
}

fn check_file_and_source(c2s: SocketAddr, web: SocketAddr, node: &Path) {
    let query = "<iq type='get' id='file'><query xmlns='jabber:iq:private'><file xmlns='urn:example:file'/></query></iq>";
    let note = RawClient::after(c2s, 4, "user", "files").ask(query, "</iq>");
    let response = net::get(web, last(&note, "path"), None);
    assert!(response.ends_with(PICTURE), "{response}");
    assert!(CONCLAVE.run(node, &["user", "source", "clerk"]).success().contains("4711"));
}

fn check_room(c2s: SocketAddr) {
    // The accounts exist, with their passwords.
    let [mut owner, mut member, mut banned, _admin] =
        ["user", "user2", "user3", "admin"].map(|name| RawClient::after(c2s, 4, name, "desk"));
    let room = ask(&mut owner, "http://jabber.org/protocol/disco#info", "");
    for said in ["name='The Library'", "'muc_persistent'", "'muc_membersonly'", "'muc_passwordprotected'"] {
        assert!(room.contains(said), "{said}: {room}");
    }
    let listed = |client: &mut RawClient, affiliation: &str| {
        ask(client, "http://jabber.org/protocol/muc#admin", &format!("<item affiliation='{affiliation}'/>"))
    };
    let owners = listed(&mut owner, "owner");
    assert!(owners.contains("jid='user@localhost'"), "{owners}");
    let members = listed(&mut owner, "member");
    assert!(members.contains("jid='user2@localhost'") && members.contains("nick='Bruno'"), "{members}");
    let outcasts = listed(&mut owner, "outcast");
    assert!(outcasts.contains("jid='user3@localhost'") && outcasts.contains("<reason>too loud</reason>"), "{outcasts}");

    // In a members-only room, an outcast is told no more than every stranger.
    let refused = enter(&mut banned, "quiet", "</presence>");
    assert!(refused.contains("<registration-required "), "{refused}");
    let refused = enter(&mut member, "loud", "</presence>");
    assert!(refused.contains("<not-authorized "), "{refused}");
    let shown = enter(&mut member, "quiet", "</subject>");
    for said in ["affiliation='member'", "<body>The first book is here.</body>", "<subject>Silence</subject>"] {
        assert!(shown.contains(said), "{said}: {shown}");
    }
}

fn ask(client: &mut RawClient, namespace: &str, about: &str) -> String {
    client.send(&format!(
        "<iq type='get' id='ask' to='library@conference.localhost'><query xmlns='{namespace}'>{about}</query></iq>"
    ));
    client.until("</iq>")
}

fn enter(client: &mut RawClient, password: &str, until: &str) -> String {
    client.send(&format!(
        "<presence to='library@conference.localhost/Reader'><x xmlns='http://jabber.org/protocol/muc'>\
         <password>{password}</password></x></presence>"
    ));
    client.until(until)
}

//! The data and the backups of released versions still open, and nothing of them is missing: see `../released/README.md`.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use conclave_testkit::fixtures::{files_in, unpack_all};
use conclave_testkit::{Execute, Serving, WITHOUT_TLS};

use crate::common::{CONCLAVE, DevServer, RawClient, Reach};

/// These releases were recorded without a vCard, pictures and an archive that never expires.
const WITHOUT_MEDIA: [&str; 4] = ["017f495", "6f18778", "1e0c760", "f96fe42"];

const PICTURE: &str = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADElEQVR42mM4Y2wMAAMBATP6P6i/AAAAAElFTkSuQmCC";

/// The directories are opened one after the other, because some of them have the same addresses.
#[test]
fn what_released_versions_have_stored_still_opens() {
    let (mut opened, mut restored) = (0, 0);
    for release in unpack_all(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")) {
        let check = |c2s: SocketAddr| {
            check_room(c2s);
            if !WITHOUT_MEDIA.contains(&release.commit.as_str()) {
                check_media(c2s);
            }
        };
        for path in files_in(release.path()) {
            let name = path.file_name().unwrap().to_str().unwrap();
            println!("{}: {name}", release.commit);
            let dir = tempfile::tempdir().unwrap();
            if path.is_dir() {
                fs::rename(&path, dir.path()).unwrap();
                let server = DevServer::start_in(dir, name.rsplit_once("nodes").unwrap().1.parse().unwrap(), &[]);
                check(server.c2s);
                opened += 1;
            } else {
                let node = restore(&path, dir.path());
                check(node.status().addresses.c2s[0]);
                restored += 1;
            }
        }
    }
    assert!(opened >= 12 && restored >= 3, "{opened} directories, {restored} backups");
}

fn restore(backup: &Path, dir: &Path) -> Serving {
    CONCLAVE.command(&["backup", "restore"]).arg(backup).arg("--dir").arg(dir.join("data")).execute().success();
    CONCLAVE.serve(dir, WITHOUT_TLS)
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

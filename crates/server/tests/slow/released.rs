//! The data of released versions still opens, and nothing of it is missing: see `released/README.md`.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod running;

use std::fs;
use std::path::{Path, PathBuf};

use running::{Client, Running};

/// A segment of the log has this length from the beginning. The part that is not written yet is zeros.
const SEGMENT_BYTES: u64 = 16 * 1024 * 1024;

/// Each node of an archive has this directory. It is empty, so the repository cannot keep it.
const EMPTY: &str = "raft/state/blobs";

/// The archives are tested one after the other, because their nodes have the same addresses.
#[test]
fn what_released_versions_have_stored_still_opens() {
    let archives = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    let mut opened = 0;
    for archive in entries(&archives).into_iter().filter(|path| path.is_dir()) {
        let name = archive.file_name().unwrap().to_str().unwrap().to_owned();
        let nodes = name.rsplit_once("nodes").unwrap().1.parse().unwrap();
        let dir = tempfile::tempdir().unwrap();
        restore(&archive, dir.path());
        (1..=nodes).for_each(|node| fs::create_dir_all(dir.path().join(format!("node{node}")).join(EMPTY)).unwrap());
        println!("{name}");
        check(&Running::start_in(dir, nodes, &[]));
        opened += 1;
    }
    assert!(opened >= 4, "{opened} archives");
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect()
}

/// Copies an archive, so that the test does not change it.
fn restore(from: &Path, to: &Path) {
    for path in entries(from) {
        let copy = to.join(path.file_name().unwrap());
        if path.is_dir() {
            fs::create_dir_all(&copy).unwrap();
            restore(&path, &copy);
        } else {
            fs::copy(&path, &copy).unwrap();
        }
        if copy.extension().is_some_and(|extension| extension == "segment") {
            fs::File::options().write(true).open(&copy).unwrap().set_len(SEGMENT_BYTES).unwrap();
        }
    }
}

/// Checks everything that `released/README.md` lists.
fn check(server: &Running) {
    // The accounts exist, with their passwords.
    let [mut owner, mut member, mut banned, _admin] = ["user", "user2", "user3", "admin"].map(|name| server.bind(name, "desk"));
    let room = ask(&mut owner, "http://jabber.org/protocol/disco#info", "");
    for said in ["name='The Library'", "'muc_persistent'", "'muc_membersonly'", "'muc_passwordprotected'"] {
        assert!(room.contains(said), "{said}: {room}");
    }
    let listed = |client: &mut Client, affiliation: &str| {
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

fn ask(client: &mut Client, namespace: &str, about: &str) -> String {
    client.send(&format!(
        "<iq type='get' id='ask' to='library@conference.localhost'><query xmlns='{namespace}'>{about}</query></iq>"
    ));
    client.until("</iq>")
}

fn enter(client: &mut Client, password: &str, until: &str) -> String {
    client.send(&format!(
        "<presence to='library@conference.localhost/Reader'><x xmlns='http://jabber.org/protocol/muc'>\
         <password>{password}</password></x></presence>"
    ));
    client.until(until)
}

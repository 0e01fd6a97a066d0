//! Backups of clusters that run and of those that are lost, and the clusters that begin with them.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_testkit::loopback::own_address;
use conclave_testkit::{Execute, KillOnDrop, Serving, WITHOUT_TLS, send_signal, within};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};

use crate::common::{CONCLAVE, DevServer, LIMIT, RawClient, Reach};

/// Runs `conclave`. Returns whether it succeeded, and what it said.
fn conclave(words: &[&str], paths: &[&Path]) -> (bool, String) {
    CONCLAVE.command(words).args(paths).execute().outcome()
}

#[track_caller]
fn done(words: &[&str], paths: &[&Path]) -> String {
    let (done, said) = conclave(words, paths);
    assert!(done, "{words:?}: {said}");
    said
}

#[track_caller]
fn refused(words: &[&str], paths: &[&Path], part: &str) -> String {
    let (done, said) = conclave(words, paths);
    assert!(!done && said.contains(part), "{words:?}: {said}");
    said
}

fn status(node: &Path) -> ClusterStatus {
    serde_json::from_str(&done(&["cluster", "status", "--json", "--dir"], &[node])).unwrap()
}

/// A client of a node that was restored.
fn log_in(node: &Serving, user: &str) -> RawClient {
    node.bind(user, "after")
}

/// Enters the library, and returns what the newcomer is shown.
fn enter(client: &mut RawClient, nick: &str) -> String {
    client.send(&format!(
        "<presence to='library@conference.localhost/{nick}'><x xmlns='http://jabber.org/protocol/muc'>\
         <history maxstanzas='1000'/></x></presence>"
    ));
    client.until("</subject>")
}

fn ask(client: &mut RawClient, about: &str) -> String {
    client.send(&format!(
        "<iq type='get' id='ask' to='library@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#admin'>\
         <item affiliation='{about}'/></query></iq>"
    ));
    client.until("</iq>")
}

/// A room with a subject, an owner and somebody who is banned.
fn furnish(server: &DevServer) -> RawClient {
    let mut owner = server.bind("user", "before");
    owner.enter("library", "Ada");
    owner.send(
        "<iq type='set' id='o' to='library@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#owner'>\
         <x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>\
         <field var='muc#roomconfig_persistentroom'><value>1</value></field></x></query></iq>",
    );
    owner.until("type='result'/>");
    owner.ask("<message type='groupchat' to='library@conference.localhost'><subject>Silence</subject></message>", "</subject>");
    owner.send(
        "<iq type='set' id='b' to='library@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#admin'>\
         <item affiliation='outcast' jid='user3@localhost'/></query></iq>",
    );
    owner.until("type='result'/>");
    owner
}

/// Checks that accounts, the room, its affiliations and its history are there. Returns the numbers of the last messages.
fn check(node: &Serving) -> Vec<u64> {
    let mut member = log_in(node, "user2");
    let shown = enter(&mut member, "Bruno");
    assert!(shown.contains("<subject>Silence</subject>"), "{shown}");
    let mut owner = log_in(node, "user");
    enter(&mut owner, "Ada");
    let outcasts = ask(&mut owner, "outcast");
    assert!(outcasts.contains("jid='user3@localhost'"), "{outcasts}");
    let mut banned = log_in(node, "user3");
    banned.send("<presence to='library@conference.localhost/Cleo'><x xmlns='http://jabber.org/protocol/muc'/></presence>");
    banned.until("<forbidden ");
    let said = shown.split("<body>word ").skip(1).map(|rest| rest.split('<').next().unwrap().parse().unwrap());
    let said: Vec<u64> = said.collect();
    assert_eq!(archived(&mut owner).last(), said.last(), "the archive ends as the history does");
    said
}

/// The numbers of all messages in the archive of the library.
fn archived(client: &mut RawClient) -> Vec<u64> {
    let said = client.archive("library").into_iter();
    said.filter_map(|(_, text)| text.strip_prefix("word ")?.parse().ok()).collect()
}

#[test]
fn a_cluster_begins_again_with_a_backup_that_was_made_while_people_talked() {
    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("backup");
    // With the default number of shards, the drain lasts into the backup.
    let server = DevServer::of(CONCLAVE.dev(&["--nodes", "3"]));
    let mut owner = furnish(&server);
    // The node that is asked need not be that of the clients, nor the home of the room.
    let asked = server.dir().join("node2");
    let (is_made, last) = (AtomicBool::new(false), AtomicU64::new(0));
    let before = std::thread::scope(|scope| {
        let talk = scope.spawn(|| {
            while !is_made.load(Ordering::Relaxed) {
                let next = last.load(Ordering::SeqCst) + 1;
                owner.say("library", &format!("word {next}"));
                last.store(next, Ordering::SeqCst);
            }
        });
        within(LIMIT, "twenty messages", || (last.load(Ordering::SeqCst) >= 20).then_some(()));
        // Homes move while the backup is made.
        done(&["cluster", "drain", "3", "--dir"], &[&asked]);
        let before = last.load(Ordering::SeqCst);
        let made = conclave(&["backup", "create", "--dir"], &[&asked, &backup]);
        is_made.store(true, Ordering::Relaxed);
        talk.join().unwrap();
        assert!(made.0, "{}", made.1);
        assert!(made.1.contains("4 accounts of localhost, and 1 room at conference.localhost"), "{}", made.1);
        before
    });
    let made = status(&asked).last_backup;
    assert!(made.is_some(), "the cluster knows of its last backup");
    assert_eq!(fs::metadata(&backup).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "nothing else stays");
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    let said = CONCLAVE.at(&asked, &["backup", "create", "-"]).stdout(full).execute().failure();
    assert!(said.contains("cannot write standard output: No space left on device"), "{said}");
    let said = refused(&["backup", "create", "--dir"], &[&asked, &dir.path().join("absent/backup")], "cannot write ");
    assert!(said.contains("No such file or directory"), "{said}");
    drop(server);
    faults_are_named(dir.path(), &backup);

    let machine = dir.path().join("machine");
    let peer = own_address().to_string();
    let said = done(&["backup", "restore", "--peer", &peer, "--dir"], &[&machine.join("data"), &backup]);
    assert!(said.contains("is node 4 of the new cluster conclave-"), "{said}");
    refused(&["backup", "restore", "--dir"], &[&machine.join("data"), &backup], "data is not empty: it has ");
    let node = CONCLAVE.serve(&machine, WITHOUT_TLS);
    assert_eq!(status(&node.dir).last_backup, made);
    let kept = check(&node);
    let all = archived(&mut log_in(&node, "user"));
    assert!(all.first() == Some(&1) && all.windows(2).all(|pair| pair[1] == pair[0] + 1), "{all:?}");
    assert!(kept.len() >= 20 || kept.first() == Some(&1), "{kept:?}");
    assert!(kept.windows(2).all(|pair| pair[1] == pair[0] + 1), "{kept:?}");
    assert!(kept.last() >= Some(&before), "{kept:?} lacks {before}, which was acknowledged before");

    let other = dir.path().join("other");
    node.admin().invite(&other.join("data"));
    let other = CONCLAVE.serve(&other, WITHOUT_TLS);
    other.admin().await_replicas();
    assert_eq!(check(&other).last(), kept.last());
    assert_eq!(archived(&mut log_in(&other, "user")), all);
}

/// Every fault has an answer of its own, and nothing is left of what was begun.
fn faults_are_named(dir: &Path, backup: &Path) {
    let whole = fs::read(backup).unwrap();
    let said = done(&["backup", "check"], &[backup]);
    assert!(
        said.contains("backup is intact\naccounts  4 of localhost\nrooms     1 at conference.localhost\nshards    all "),
        "{said}"
    );
    let (broken, target) = (dir.join("broken"), dir.join("target"));
    let mut flipped = whole.clone();
    flipped[whole.len() - 300] ^= 4;
    for (bytes, expected) in [
        (flipped.as_slice(), "is damaged in shard "),
        (&whole[..whole.len() - 1], "is truncated: it ends in shard "),
        (b"something else", "is not a Conclave backup"),
    ] {
        fs::write(&broken, bytes).unwrap();
        refused(&["backup", "check"], &[&broken], expected);
        refused(&["backup", "restore", "--dir"], &[&target, &broken], expected);
        assert!(!target.exists(), "a failed restore leaves nothing");
    }
    fs::create_dir(&target).unwrap();
    fs::write(target.join("letter"), "of somebody").unwrap();
    refused(&["backup", "restore", "--dir"], &[&target, backup], "is not empty: it has \"letter\"");
    assert_eq!(fs::read_dir(&target).unwrap().count(), 1);
    fs::remove_file(&broken).unwrap();
}

/// Kills all nodes, and moves their directories away before they are removed with the server.
fn kill_all(server: &DevServer, to: &Path) {
    let nodes = server.dev.nodes();
    let pid = |node: &serde_json::Value| Pid::from_raw(node["pid"].as_i64().unwrap().try_into().unwrap()).unwrap();
    let pids: Vec<Pid> = nodes.as_array().unwrap().iter().map(pid).collect();
    pids.iter().for_each(|pid| kill_process(*pid, Signal::KILL).unwrap());
    within(LIMIT, "the end of the nodes", || pids.iter().all(|pid| test_kill_process(*pid).is_err()).then_some(()));
    fs::create_dir(to).unwrap();
    for node in 1..=pids.len() {
        let name = format!("node{node}");
        fs::rename(server.dir().join(&name), to.join(&name)).unwrap();
    }
}

#[test]
fn one_directory_of_three_is_enough_to_go_on() {
    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("backup");
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let mut owner = furnish(&server);
    (1..=40).for_each(|word| owner.say("library", &format!("word {word}")));
    let retracted = owner.archive("library").into_iter().find(|(_, text)| text == "word 3").unwrap().0;
    owner.retract("library", &retracted);
    let salvage = ["backup", "salvage", "--accept-loss"];
    refused(&salvage, &[&backup, &server.dir().join("node1")], "a running node is using the directory ");

    // Node 3 may be a lazy follower, and a salvage loses what only the other disks have.
    within(LIMIT, "complete logs", || {
        let groups = status(&server.dir().join("node1")).groups;
        groups.iter().all(|group| group.leader.is_some() && group.behind.is_empty()).then_some(())
    });
    let saved = dir.path().join("saved");
    kill_all(&server, &saved);
    drop(server);
    refused(&["backup", "salvage"], &[&backup, &saved.join("node3")], "--accept-loss");
    let said = refused(&salvage, &[&backup, &saved.join("node3"), &saved.join("nothing")], "nothing cannot be read: ");
    assert!(said.contains("Is its disk mounted?"), "{said}");
    let said = done(&salvage, &[&backup, &saved.join("node3")]);
    assert!(said.contains("shard 0: recovered up to entry "), "{said}");
    let machine = dir.path().join("machine");
    // A node that has waited there for its cluster leaves this.
    fs::create_dir_all(machine.join("data/archive")).unwrap();
    done(&["backup", "restore", "--dir"], &[&machine.join("data"), &backup]);
    let mut node = CONCLAVE.serve(&machine, WITHOUT_TLS);
    assert_eq!(check(&node).last(), Some(&40));
    let archived = archived(&mut log_in(&node, "user"));
    assert_eq!(archived, (1..=40).filter(|word| *word != 3).collect::<Vec<_>>());
    assert!(node.end(Signal::TERM).success());
}

#[test]
fn all_shards_of_a_young_lone_node_get_a_home_after_it_has_accepted_a_loss() {
    let machine = tempfile::tempdir().unwrap();
    let mut node = CONCLAVE.serve(machine.path(), WITHOUT_TLS);
    node.end(Signal::KILL);
    // Before the first checkpoint, only the log knows the voters of the groups that were created after the damage.
    let segment = node.dir.join("raft/log/0000000000000001.segment");
    let mut bytes = fs::read(&segment).unwrap();
    let half = bytes.iter().rposition(|byte| *byte != 0).unwrap() / 2;
    bytes[half..half + 64].iter_mut().for_each(|byte| *byte ^= 1);
    fs::write(&segment, bytes).unwrap();
    assert!(done(&["cluster", "accept-loss", "--dir"], &[&node.dir]).contains("Discarded:"));
    let node = CONCLAVE.serve(machine.path(), WITHOUT_TLS);
    let groups = || status(&node.dir).groups;
    assert!(groups().len() > 1 && groups().iter().all(|group| group.leader.is_some()), "{}", node.said());
}

#[test]
fn an_interrupted_backup_leaves_no_part() {
    let [machine, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let node = CONCLAVE.serve(machine.path(), &format!("{WITHOUT_TLS}shards = 1"));
    let files = || fs::read_dir(folder.path()).unwrap().count();

    // The command waits for the node as long as the test needs.
    node.signal(Signal::STOP);
    for signal in [Signal::INT, Signal::TERM] {
        let mut command = node.admin().command("backup create");
        let mut backup = KillOnDrop(command.arg(folder.path().join("backup")).spawn().unwrap());
        within(LIMIT, "the part", || (files() == 1).then_some(()));

        send_signal(backup.0.id(), signal);
        assert_eq!((backup.0.wait().unwrap().code(), files()), (Some(128 + signal.as_raw()), 0));
    }
}

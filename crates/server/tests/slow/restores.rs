//! What a restore, an accepted loss and a new replica must not cost.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use conclave_node::storage::backup::{BackupReader, BackupSection, Writer};
use conclave_node::storage::space::bytes_below;
use conclave_testkit::{Execute, Serving, WITHOUT_TLS, within};
use rustix::process::Signal;

use crate::account_data::{add_node, has_text, restore};
use crate::common::{CONCLAVE, LIMIT, RawClient, Reach, between};

const ROOM: &str = "annals";

/// The archive of [`fill`], which is four times the limit of [`set_limit`].
const MESSAGES: usize = 40;
const MESSAGE_BYTES: usize = 20_000;

/// A lone node with one shard, the account `user` and a persistent room.
fn site(machine: &Path) -> Serving {
    let node = CONCLAVE.serve(machine, &format!("{WITHOUT_TLS}shards = 1\n"));
    CONCLAVE.at(&node.dir, &["user", "add", "user"]).env("CONCLAVE_PASSWORD", "password").execute().success();
    run(&node, &["room", "create", ROOM, "--owner", "user@localhost"]);
    node
}

#[track_caller]
fn run(node: &Serving, words: &[&str]) -> String {
    CONCLAVE.run(&node.dir, words).success()
}

fn back_up(node: &Serving, name: &str) -> String {
    let file = node.dir.with_file_name(name).display().to_string();
    run(node, &["backup", "create", &file]);
    file
}

/// Enters the room in a new session, and sends each word as a message.
fn talk(node: &Serving, nick: &str, words: &str) -> RawClient {
    let mut client = node.bind("user", nick);
    client.enter(ROOM, nick);
    words.split_whitespace().for_each(|word| client.say(ROOM, word));
    client
}

/// Sends more messages than a start writes entries. Returns the id of the last one.
fn talk_in_vain(client: &mut RawClient) -> String {
    (0..30).for_each(|number| client.say(ROOM, &format!("undone{number}")));
    client.archive(ROOM).pop().unwrap().0
}

fn catch_up(client: &mut RawClient, after: &str) -> Vec<String> {
    let query = format!(
        "<iq type='set' id='c' to='{ROOM}@conference.localhost'><query xmlns='urn:xmpp:mam:2'>\
         <set xmlns='http://jabber.org/protocol/rsm'><after>{after}</after></set></query></iq>"
    );
    client.ask(&query, "</iq>").split("<result ").skip(1).map(|result| between(result, "<body>", "</body>")).collect()
}

#[test]
fn a_client_catches_up_from_an_undone_message_after_each_restore_of_one_backup() {
    let machines = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let node = site(machines[0].path());
    let mut client = talk(&node, "Ada", "night");
    let backup = back_up(&node, "backup");
    let mut undone = talk_in_vain(&mut client);

    for machine in &machines[1..] {
        let node = restore(&backup, machine.path());
        let mut client = talk(&node, "Bruno", "dawn noon");
        assert_eq!(catch_up(&mut client, &undone), ["dawn", "noon"]);
        undone = talk_in_vain(&mut client);
    }
}

#[test]
fn a_client_catches_up_from_a_lost_message_after_an_interrupted_accept_loss() {
    // A checkpoint before the kill saves the messages. Then the test begins again.
    within(3 * LIMIT, "the loss of a message", || {
        let machine = tempfile::tempdir().unwrap();
        let mut node = site(machine.path());
        let undone = talk_in_vain(&mut talk(&node, "Ada", "night"));
        node.end(Signal::KILL);

        let segment = node.dir.join("raft/log/0000000000000001.segment");
        let mut log = fs::read(&segment).unwrap();
        let first_undone = log.windows(7).position(|bytes| bytes == b"undone0").unwrap();
        log[first_undone] ^= 1;
        fs::write(segment, log).unwrap();

        // This is the command's first step.
        conclave_raft::accept_loss(&node.dir.join("raft")).unwrap();
        let mut early = CONCLAVE.spawn_serve(machine.path(), WITHOUT_TLS, &[]);
        assert!(!early.wait().success() && early.said().contains("has not finished; repeat it"), "{}", early.said());
        assert!(run(&node, &["cluster", "accept-loss"]).starts_with("Completing an interrupted repair."));

        let node = CONCLAVE.serve(machine.path(), WITHOUT_TLS);
        let mut client = talk(&node, "Bruno", "dawn noon");
        assert_eq!(catch_up(&mut client, &undone), ["dawn", "noon"]);

        let kept = client.archive(ROOM);
        assert_eq!(kept[0].1, "night");
        kept.iter().all(|(id, _)| *id != undone).then_some(())
    });
}

#[test]
fn a_restore_lists_who_has_access() {
    let machine = tempfile::tempdir().unwrap();
    let node = site(machine.path());
    run(&node, &["token", "add", "--may", "rooms", "ledger"]);
    run(&node, &["user", "admin", "--keep-password", "user"]);

    let said = CONCLAVE.run(&machine.path().join("new"), &["backup", "restore", &back_up(&node, "backup")]).success();
    assert!(said.contains("bans and memberships are as of 20"), "{said}");
    assert!(said.ends_with("API tokens      ledger\nconsole admins  user@localhost\n"), "{said}");
}

fn fill(node: &Serving) {
    let mut client = talk(node, "Ada", "");
    (0..MESSAGES).for_each(|number| client.say(ROOM, &format!("{number:x>MESSAGE_BYTES$}")));
}

fn set_limit(node: &Serving) {
    run(node, &["settings", "set", "archive_bytes_max", &(MESSAGES * MESSAGE_BYTES / 4).to_string()]);
}

/// Combines the settings of one backup with the shards of another. A cluster of many nodes writes such a backup by itself.
fn with_meta_of(settings: &str, shards: &str) -> PathBuf {
    let open = |file| BackupReader::open(File::open(file).unwrap()).unwrap();
    let combined = Path::new(shards).with_extension("combined");
    let mut writer = Writer::begin(File::create(&combined).unwrap(), &open(settings).0).unwrap();

    for (file, wanted) in [(settings, 0), (shards, 1)] {
        let (_, mut reader) = open(file);
        while let Some(section) = reader.next_section().unwrap() {
            match section {
                BackupSection::Archive(chunk) if chunk.group.0 == wanted => {
                    writer.archive(chunk.group, chunk.records, None).unwrap()
                }
                BackupSection::Group(header) if header.group.0 == wanted => {
                    writer.group(header.group, header.index, reader.pairs().map(|pair| Ok(pair.unwrap()))).unwrap();
                }
                BackupSection::Group(_) => reader.pairs().for_each(drop),
                _ => {}
            }
        }
    }
    writer.end().unwrap();
    combined
}

fn has_all_messages(node: &Serving) -> bool {
    bytes_below(&node.dir.join("archive/0")) >= (MESSAGES * MESSAGE_BYTES) as u64
}

/// Adds a node, which must still have all of its copy after a further message.
fn assert_copy_stays(first: &Serving) {
    let machine = tempfile::tempdir().unwrap();
    let mut second = add_node(first, machine.path());
    within(3 * LIMIT, "the archives on the second node", || has_all_messages(&second).then_some(()));

    talk(&second, "Dora", "dusk");
    second.end(Signal::TERM);
    assert!(has_all_messages(&second) && !second.said().contains("deleting the oldest"), "{}", second.said());
}

#[test]
fn a_restore_above_the_limit_evicts_nothing_and_neither_does_a_fetch() {
    let machines = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut node = site(machines[0].path());
    fill(&node);
    let full = back_up(&node, "full");
    set_limit(&node);
    let backup = with_meta_of(&back_up(&node, "limited"), &full);

    node = restore(backup.to_str().unwrap(), machines[1].path());
    talk(&node, "Bruno", "dawn");
    node.end(Signal::KILL);

    node = CONCLAVE.serve(machines[1].path(), WITHOUT_TLS);
    let archive = talk(&node, "Cleo", "noon").archive(ROOM);
    assert!(archive[0].1.ends_with("x0") && has_all_messages(&node), "{}", node.said());
    assert_copy_stays(&node);
}

#[test]
fn the_log_that_a_new_replica_replays_evicts_nothing() {
    let machine = tempfile::tempdir().unwrap();
    let node = site(machine.path());
    fill(&node);
    set_limit(&node);
    assert_copy_stays(&node);
}

/// Sends a message, and stops the node once a checkpoint has it.
fn stop_after(mut node: Serving, word: &str) {
    talk(&node, word, word);
    within(LIMIT, "a checkpoint", || has_text(&node.dir.join("raft/state"), word).then_some(()));
    node.end(Signal::TERM);
}

#[test]
fn a_salvage_refuses_two_histories_and_takes_either() {
    let machines = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let dirs = machines.each_ref().map(|machine| machine.path().join("data"));
    let start = |machine: usize| CONCLAVE.serve(machines[machine].path(), WITHOUT_TLS);
    site(machines[0].path()).end(Signal::TERM);
    Command::new("cp").arg("-a").args(&dirs).execute().success();

    // The further start gives the second history a term of its own.
    let first = start(0);
    talk_in_vain(&mut talk(&first, "Ada", ""));
    talk(&start(1), "Ada", "");
    let second = start(1);
    std::thread::scope(|scope| {
        scope.spawn(|| stop_after(first, "Montague"));
        stop_after(second, "Capulet");
    });

    let backup = machines[0].path().join("backup");
    let salvage = |dirs: &[PathBuf]| CONCLAVE.command(&["backup", "salvage", "--accept-loss"]).arg(&backup).args(dirs).execute();
    let said = salvage(&dirs).failure();
    assert!(said.contains("data have two histories of ") && !backup.exists(), "{said}");
    for dir in dirs {
        salvage(&[dir]).success();
    }
}

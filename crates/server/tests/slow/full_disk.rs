//! Disks that fill up.

use std::path::Path;
use std::process::Command;

use conclave_node::storage::space::bytes_below;
use conclave_preload::{Disk, LimitedVolume, Orders};
use conclave_testkit::{Execute, STEP_LIMIT, Serving, WITHOUT_TLS, within};
use rustix::process::Signal;

use crate::common::{CONCLAVE, RawClient, Reach};

pub const MIB: u64 = 1024 * 1024;

/// A machine whose volume has this size.
pub struct Machine {
    root: tempfile::TempDir,
    disk: Disk,
    size: u64,
}

impl Machine {
    pub fn new(size: u64) -> Machine {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("data")).unwrap();
        let disk = Disk::new(&root.path().join("data"), &root.path().join("journal")).unwrap();
        Machine { root, disk, size }
    }

    fn orders(&self, taken: u64) -> Orders {
        Orders { volume: Some(LimitedVolume { size: self.size, taken }), ..Orders::default() }
    }

    /// Other programs take all of the volume but `free` bytes.
    pub fn leave_free(&self, node: &Serving, free: u64) {
        self.disk.order(&self.orders(self.size - free - bytes_below(&node.dir))).unwrap();
    }

    /// Starts the node, while other programs have `taken` bytes of the volume.
    pub fn start(&self, taken: u64) -> Serving {
        self.spawn(taken).listening()
    }

    fn spawn(&self, taken: u64) -> Serving {
        let settings = format!(
            "{WITHOUT_TLS}api = ['127.0.0.1:0']\nshards = 2\n[limits]\nsession_stanzas_per_second = 0\nroom_messages_per_second = 0\n\
             account_bytes_per_minute = 0\n"
        );
        CONCLAVE.spawn_serve_with(self.root.path(), &settings, |command| self.disk.preload(command, &self.orders(taken)).unwrap())
    }
}

/// The environment that [`Disk::preload`] has given to a command.
pub fn variables(command: &Command) -> Vec<(&str, &str)> {
    command.get_envs().map(|(name, value)| (name.to_str().unwrap(), value.unwrap().to_str().unwrap())).collect()
}

#[track_caller]
fn done(words: &[&str], dir: &Path) {
    CONCLAVE.at(dir, words).env("CONCLAVE_PASSWORD", "password").execute().success();
}

pub fn is_full(node: &Serving) -> bool {
    let status = node.admin().status().unwrap_or_else(|why| panic!("{why} {}", node.said()));
    status.to_string().contains("\"disk_full\"")
}

fn enter(node: &Serving) -> RawClient {
    let mut client = node.bind("user", "disk");
    client.create_room("dump", "Ada");
    client
}

/// Sends 60 kB to the room. Returns whether the room took it.
fn dump(client: &mut RawClient) -> bool {
    client
        .send(&format!("<message type='groupchat' to='dump@conference.localhost'><body>{}</body></message>", "x".repeat(60_000)));
    let answer = client.until("</message>");
    assert!(!answer.contains("<error") || answer.contains("<error type='wait'"), "{answer}");
    !answer.contains("<error")
}

#[test]
fn a_node_outlives_an_account_that_fills_its_disk_and_takes_messages_again_when_there_is_room() {
    let machine = Machine::new(40 * MIB);
    let node = machine.start(0);
    done(&["user", "add", "user"], &node.dir);
    let mut client = enter(&node);
    let taken = (0..1000).take_while(|_| dump(&mut client)).count();
    assert!((100..1000).contains(&taken), "{taken}");
    within(STEP_LIMIT, "a disk that stays full", || (!dump(&mut client) && is_full(&node)).then_some(()));
    client.ask("<presence to='dump@conference.localhost/Ada'><status>waiting</status></presence>", "<status>waiting</status>");
    let (log, archives) = (bytes_below(&node.dir.join("raft/log")), bytes_below(&node.dir.join("archive")));
    assert!(log < archives, "the log keeps {log} bytes, and leaves {archives} to the archives");
    done(&["settings", "set", "archive_bytes_max", "1000000"], &node.dir);
    within(STEP_LIMIT, "the end of the alarm", || (!is_full(&node)).then_some(()));
    within(STEP_LIMIT, "a message that is taken", || dump(&mut client).then_some(()));
    assert_eq!(machine.disk.failed().unwrap(), 0, "no write may find the disk full");
}

#[test]
fn a_node_starts_on_a_disk_that_is_full_to_the_last_byte() {
    let machine = Machine::new(1024 * MIB);
    let mut node = machine.start(0);
    done(&["user", "add", "user"], &node.dir);
    // The room is temporary, so its occupant must not leave before the kill.
    let mut occupant = enter(&node);
    occupant.say("dump", "before");
    node.end(Signal::KILL);
    let node = machine.start(machine.size - bytes_below(&node.dir));
    assert!(is_full(&node));
    done(&["room", "destroy", "dump"], &node.dir);
    done(&["settings", "set", "archive_days", "7"], &node.dir);
    machine.disk.order(&machine.orders(0)).unwrap();
    within(STEP_LIMIT, "the end of the alarm", || (!is_full(&node)).then_some(()));
    within(STEP_LIMIT, "a new ballast", || node.dir.join("raft/ballast").exists().then_some(()));
}

#[test]
fn a_start_without_ballast_deletes_leftover_snapshots_or_explains_the_full_disk() {
    let machine = Machine::new(1024 * MIB);
    let mut node = machine.start(0);
    node.end(Signal::KILL);
    std::fs::remove_file(node.dir.join("raft/ballast")).unwrap();

    let mut failed = machine.spawn(machine.size);
    assert!(!failed.wait().success());
    assert!(failed.said().contains("The disk is full: enlarge the volume"), "{}", failed.said());

    let partial = node.dir.join("raft/snapshots/1-9-00000000000000aa.part");
    std::fs::create_dir_all(partial.parent().unwrap()).unwrap();
    std::fs::write(&partial, vec![1; 8 * MIB as usize]).unwrap();
    let _node = machine.start(machine.size - bytes_below(&node.dir));
    assert!(!partial.exists());
}

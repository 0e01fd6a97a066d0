//! The archive of a room (XEP-0313): it survives the death of its node, forgets what was retracted, and comes to new nodes.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use conclave_testkit::{Execute, Serving, WITHOUT_TLS, poll, within};
use rustix::process::Signal;

use crate::common::{CONCLAVE, LIMIT, RawClient, Reach};
use crate::rolling::Machines;

/// The room is persistent, so that it outlives the node.
const OPEN: &str = "<iq type='set' id='o' to='annals@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#owner'>\
     <x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_persistentroom'><value>1</value></field></x></query></iq>";

/// Returns the owner, who is in the room.
pub fn make_room(node: &Serving) -> RawClient {
    CONCLAVE.at(&node.dir, &["user", "add", "user"]).env("CONCLAVE_PASSWORD", "password").execute().success();
    let mut owner = log_in(node);
    owner.enter("annals", "Ada");
    owner.ask(OPEN, "type='result'/>");
    owner
}

pub fn log_in(node: &Serving) -> RawClient {
    node.bind("user", "annals")
}

pub fn texts(client: &mut RawClient) -> String {
    client.archive("annals").into_iter().map(|(_, text)| text).collect::<Vec<_>>().join(" ")
}

/// The files of all archives below a data directory, without those that only this node needs.
pub fn files(data: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut all = BTreeMap::new();
    for shard in std::fs::read_dir(data.join("archive")).into_iter().flatten().flatten() {
        for file in std::fs::read_dir(shard.path()).into_iter().flatten().flatten() {
            let name = format!("{}/{}", shard.file_name().to_string_lossy(), file.file_name().to_string_lossy());
            if name.ends_with(".seg") {
                all.insert(name, std::fs::read(file.path()).unwrap());
            }
        }
    }
    all
}

#[test]
fn what_was_said_outlives_the_node_and_what_was_retracted_does_not() {
    let machine = tempfile::tempdir().unwrap();
    let mut node = CONCLAVE.serve(machine.path(), WITHOUT_TLS);
    let mut owner = make_room(&node);
    ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
    assert_eq!(texts(&mut owner), "night rain door");
    node.end(Signal::KILL);

    let mut node = CONCLAVE.serve(machine.path(), WITHOUT_TLS);
    let mut owner = log_in(&node);
    assert_eq!(texts(&mut owner), "night rain door");
    owner.enter("annals", "Ada");
    let rain = owner.archive("annals")[1].0.clone();
    owner.retract("annals", &rain);
    // The message of the retraction itself has no body.
    assert_eq!(texts(&mut owner), "night  door ");
    assert_eq!(owner.archive("annals")[1].0, rain, "its id and its place stay");
    node.end(Signal::KILL);

    let node = CONCLAVE.serve(machine.path(), WITHOUT_TLS);
    let mut owner = log_in(&node);
    assert_eq!(texts(&mut owner), "night  door ");
    let has = |text: &str| files(&node.dir).values().any(|bytes| bytes.windows(text.len()).any(|part| part == text.as_bytes()));
    assert!(has("<body>night</body>") && !has("<body>rain</body>"));
    owner.enter("annals", "Ada");
    owner.send(
        "<iq type='set' id='d' to='annals@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>",
    );
    owner.until("type='result'/>");
    let began = Instant::now();
    while has("<body>night</body>") {
        assert!(began.elapsed() < LIMIT, "a destroyed room leaves what was said in it");
        std::thread::yield_now();
    }
}

/// Starts the node of one of two machines. The first one founds the cluster.
fn two_machines() -> impl Fn(usize) -> Serving {
    let machines = Machines::new(2);
    move |machine| machines.start_with(machine, 1, "shards = 2\ninitial_nodes = 1\n[limits]\nlog_entries_kept = 0\n")
}

#[test]
fn the_last_node_with_an_archive_stays_until_another_one_has_fetched_it() {
    let start = two_machines();
    let first = start(0).listening();
    let mut owner = make_room(&first);
    (0..20).for_each(|number| owner.say("annals", &format!("word {number}")));
    // The second node must get the state, and not the log. So the log has to forget, which takes a checkpoint.
    let began = Instant::now();
    while !first.said().contains("purged") && began.elapsed() < Duration::from_secs(12) {
        owner.say("annals", "more");
        std::thread::sleep(Duration::from_millis(500));
    }
    let (said, kept) = (texts(&mut owner), files(&first.dir));
    assert!(!kept.is_empty());
    let second = start(1).listening();
    // The first node is to go at once. It stays until the second one has the archive.
    CONCLAVE.at(&second.dir, &["cluster", "remove", "1", "--wait", "--timeout", "90"]).execute().success();
    assert_eq!(files(&second.dir), kept);
    let log = second.said();
    assert!(log.contains("will be fetched") && log.contains("the archive is complete again"), "{log}");
    first.signal(Signal::KILL);
    assert_eq!(texts(&mut log_in(&second)), said);
}

/// The only segment of a node, when a checkpoint has synced all of it. Before that, the log would bring its messages again.
pub fn synced_segment(node: &Serving) -> std::path::PathBuf {
    poll(3 * LIMIT, Duration::from_millis(50), || {
        for (name, bytes) in files(&node.dir) {
            let path = node.dir.join("archive").join(name);
            let mark = std::fs::read(path.with_file_name("synced")).unwrap_or_default();
            if bytes.windows(4).any(|part| part == b"door") && mark.get(24..32) == Some(&(bytes.len() as u64).to_le_bytes()) {
                return Ok(path);
            }
        }
        Err(format!("no checkpoint: {}", node.said()))
    })
}

#[test]
fn damage_on_one_node_is_healed_and_damage_on_all_is_given_up() {
    let start = two_machines();
    let first = start(0).listening();
    let mut owner = make_room(&first);
    ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
    let mut second = start(1).listening();
    let paths = [&first, &second].map(synced_segment);
    let whole = std::fs::read(&paths[0]).unwrap();
    let mut flipped = whole.clone();
    flipped[whole.windows(4).position(|part| part == b"rain").unwrap()] ^= 1;
    for damaged in [Some(&flipped[..]), Some(&whole[..100]), None] {
        drop(second);
        damaged.map_or_else(|| std::fs::remove_file(&paths[1]), |bytes| std::fs::write(&paths[1], bytes)).unwrap();
        second = start(1);
        assert!(second.await_said("an archive is damaged: ").contains(".seg, byte "));
        second.await_said("the archive is complete again");
        assert_eq!(std::fs::read(&paths[1]).unwrap(), whole);
    }

    let dirs = [first, second].map(|node| node.dir.clone());
    paths.iter().for_each(|path| std::fs::write(path, &flipped).unwrap());
    let nodes = [0, 1].map(&start).map(Serving::listening);
    let mut owner = log_in(&nodes[0]);
    owner.enter("annals", "Ada");
    owner.say("annals", "still");
    owner.send("<iq type='set' id='m' to='annals@conference.localhost'><query xmlns='urn:xmpp:mam:2'/></iq>");
    owner.until("is missing here or damaged");
    within(3 * LIMIT, "the alarm in the status", || {
        let status = CONCLAVE.run(&nodes[0].dir, &["cluster", "status"]);
        status.stdout.contains("is damaged or missing, and cannot be fetched").then_some(())
    });
    drop(nodes);
    for dir in dirs {
        let said = CONCLAVE.at(&dir, &["cluster", "accept-loss", "--archives"]).execute();
        assert!(said.stdout.starts_with("Discarded from a room archive"), "{said:?}");
    }
    let nodes = [0, 1].map(&start).map(Serving::listening);
    assert_eq!(texts(&mut log_in(&nodes[0])), "night door still");
}

#[test]
fn no_checkpoint_passes_an_archive_whose_disk_is_full() {
    let (machine, settings) = (tempfile::tempdir().unwrap(), format!("{WITHOUT_TLS}shards = 1\n"));
    let mut node = CONCLAVE.serve(machine.path(), &settings);
    let mut owner = make_room(&node);
    std::os::unix::fs::symlink("/dev/full", node.dir.join("archive/0/synced.new")).unwrap();
    owner.send("<message type='groupchat' to='annals@conference.localhost'><body>night</body></message>");
    assert!(node.await_said("could not sync an archive").contains("No space left"));
    assert_eq!(node.wait().code(), Some(74));
    assert!(node.said().contains("Exiting, because the disk is full."), "{}", node.said());
    // Only the log can bring the message back, and only if no checkpoint has passed it.
    std::fs::remove_dir_all(node.dir.join("archive")).unwrap();
    assert_eq!(texts(&mut log_in(&CONCLAVE.serve(machine.path(), &settings))), "night");
}

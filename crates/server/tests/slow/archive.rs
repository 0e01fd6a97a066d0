//! The archive of a room (XEP-0313): it survives the death of its node, forgets what was retracted, and comes to new nodes.

use std::collections::BTreeMap;
use std::path::Path;

use conclave_testkit::{CLUSTER_LIMIT, Cluster, Serving, WITHOUT_TLS, within};
use rustix::process::Signal;

use crate::common::{CONCLAVE, LIMIT, RawClient, Reach, between};

/// The room is persistent, so that it outlives the node.
const OPEN: &str = "<iq type='set' id='o' to='annals@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#owner'>\
     <x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_persistentroom'><value>1</value></field></x></query></iq>";

/// Returns the owner, who is in the room.
pub fn make_room(node: &Serving) -> RawClient {
    node.admin().run("user add user").success();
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
                // The node may have deleted the segment meanwhile.
                all.extend(std::fs::read(file.path()).map(|bytes| (name, bytes)));
            }
        }
    }
    all
}

#[test]
fn what_was_said_outlives_the_node_and_what_was_retracted_does_not() {
    let machine = tempfile::tempdir().unwrap();
    let settings = format!("{WITHOUT_TLS}shards = 2");
    let mut node = CONCLAVE.serve(machine.path(), &settings);
    let mut owner = make_room(&node);
    ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
    assert_eq!(texts(&mut owner), "night rain door");
    node.end(Signal::KILL);

    let mut node = CONCLAVE.serve(machine.path(), &settings);
    let mut owner = log_in(&node);
    assert_eq!(texts(&mut owner), "night rain door");
    owner.enter("annals", "Ada");
    let rain = owner.archive("annals")[1].0.clone();
    owner.retract("annals", &rain);
    // The message of the retraction itself has no body.
    assert_eq!(texts(&mut owner), "night  door ");
    assert_eq!(owner.archive("annals")[1].0, rain, "its id and its place stay");
    node.end(Signal::KILL);

    let node = CONCLAVE.serve(machine.path(), &settings);
    let mut owner = log_in(&node);
    assert_eq!(texts(&mut owner), "night  door ");
    let has = |text: &str| files(&node.dir).values().any(|bytes| bytes.windows(text.len()).any(|part| part == text.as_bytes()));
    assert!(has("<body>night</body>") && !has("<body>rain</body>"));
    owner.enter("annals", "Ada");
    owner.send(
        "<iq type='set' id='d' to='annals@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>",
    );
    owner.until("type='result'/>");
    assert!(has("<body>night</body>"), "it waits in the trash");
    node.admin().run("trash erase annals").success();
    within(LIMIT, "the deletion of what was said in a destroyed room", || (!has("<body>night</body>")).then_some(()));
}

/// Two machines, of which only the first runs.
fn first_of_two() -> Cluster {
    let mut cluster = Cluster::new(CONCLAVE, 2, "shards = 2\nlimits.log_entries_kept = 0");
    cluster.start([1]);
    cluster
}

#[test]
fn the_last_node_with_an_archive_stays_until_another_one_has_fetched_it() {
    let mut cluster = first_of_two();
    let mut owner = make_room(cluster.node(1));
    (0..20).for_each(|number| owner.say("annals", &format!("word {number}")));
    // The second node must get the state, and not the log.
    cluster.await_log_purged(&[1], "word 19", "more", |text| owner.say("annals", text));
    let (said, kept) = (texts(&mut owner), files(&cluster[1].data));
    assert!(!kept.is_empty());
    cluster.start_unbalanced([2]);
    // The first node is to go at once. It stays until the second one has the archive.
    cluster.run(2, "cluster remove 1 --wait --timeout 90").success();
    assert_eq!(files(&cluster[2].data), kept);
    let log = cluster.node(2).said();
    assert!(log.contains("will be fetched") && log.contains("the archive is complete again"), "{log}");
    cluster.crash([1]);
    assert_eq!(texts(&mut log_in(cluster.node(2))), said);
}

#[test]
fn damage_on_one_node_is_healed_and_damage_on_all_is_given_up() {
    let mut cluster = first_of_two();
    let mut owner = make_room(cluster.node(1));
    ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
    cluster.start_unbalanced([2]);
    let paths = [1, 2].map(|node| cluster.await_checkpoint(node, "door"));
    let whole = std::fs::read(&paths[0]).unwrap();
    let mut flipped = whole.clone();
    flipped[whole.windows(4).position(|part| part == b"rain").unwrap()] ^= 1;
    for damaged in [Some(&flipped[..]), Some(&whole[..100]), None] {
        cluster.crash([2]);
        damaged.map_or_else(|| std::fs::remove_file(&paths[1]), |bytes| std::fs::write(&paths[1], bytes)).unwrap();
        cluster.spawn([2]);
        assert!(cluster.node(2).await_said("an archive is damaged: ").contains(".seg, byte "));
        cluster.node(2).await_said("the archive is complete again");
        assert_eq!(std::fs::read(&paths[1]).unwrap(), whole);
    }

    cluster.crash([1, 2]);
    paths.iter().for_each(|path| std::fs::write(path, &flipped).unwrap());
    cluster.start_unbalanced([1, 2]);
    let mut owner = log_in(cluster.node(1));
    owner.enter("annals", "Ada");
    owner.say("annals", "still");
    owner.send("<iq type='set' id='m' to='annals@conference.localhost'><query xmlns='urn:xmpp:mam:2'/></iq>");
    owner.until("is missing here or damaged");
    within(CLUSTER_LIMIT, "the alarm in the status", || {
        let status = cluster.run(1, "cluster status");
        status.stdout.contains("is damaged or missing, and cannot be fetched").then_some(())
    });
    cluster.crash([1, 2]);
    for node in [1, 2] {
        let said = cluster.run(node, "cluster accept-loss --archives");
        assert!(said.stdout.starts_with("Discarded from a room archive"), "{said:?}");
    }
    cluster.start_unbalanced([1, 2]);
    assert_eq!(texts(&mut log_in(cluster.node(1))), "night door still");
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

/// One hit for "needle" after the message with the id `after`. Repeats the query while the room has no home.
fn next_hit(client: &mut RawClient, after: &str) -> String {
    let query = format!(
        "<iq type='set' id='s' to='annals@conference.localhost'><query xmlns='urn:xmpp:mam:2'>\
         <x xmlns='jabber:x:data' type='submit'><field var='withtext'><value>needle</value></field></x>\
         <set xmlns='http://jabber.org/protocol/rsm'><max>1</max><after>{after}</after></set></query></iq>"
    );
    within(CLUSTER_LIMIT, "a page of hits", || Some(client.ask(&query, "</iq>")).filter(|page| !page.contains("type='wait'")))
}

#[test]
fn a_search_goes_on_after_its_home_is_killed_between_two_pages() {
    let mut cluster = CONCLAVE.cluster(3, "shards = 1");
    let shown: serde_json::Value = serde_json::from_str(&cluster.run(1, "room show --json annals").success()).unwrap();
    let home = cluster.all().find(|machine| shown["home"] == cluster.node_number(*machine)).unwrap();

    let mut owner = make_room(cluster.node(home % 3 + 1));
    for text in ["first needle", "hay", "second needle", "more hay"] {
        owner.say("annals", text);
    }

    let first = next_hit(&mut owner, "");
    assert!(first.contains("first needle") && !first.contains("complete="), "{first}");

    cluster.crash([home]);
    let second = next_hit(&mut owner, &between(&first, "<last>", "<"));
    assert!(second.contains("second needle") && second.contains("complete='true'"), "{second}");
}

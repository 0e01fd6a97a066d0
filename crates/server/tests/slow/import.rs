//! An import under faults. `load import` does the same with a million messages.

#[path = "../../../load/src/import/rooms.rs"]
mod rooms;

use std::fs;
use std::process::Stdio;

use conclave_testkit::{CLUSTER_LIMIT, Cluster, KillOnDrop, STEP_LIMIT, send_signal, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::account_data::{has_text, restore};
use crate::common::{CONCLAVE, DevServer, Reach, between};

const MESSAGES: usize = 6000;

#[test]
fn each_message_arrives_once_although_the_command_and_the_home_are_killed() {
    let server =
        DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[("CONCLAVE_ARCHIVE_DAYS", "0"), ("CONCLAVE_SHARDS", "1")]);
    let [site, exported] = ["site", "exported"].map(|name| server.dir().join(name));
    rooms::write_rooms(&site, 1, MESSAGES).unwrap();
    let json = |node, words: &[&str]| serde_json::from_str::<Value>(&server.dev.on(node, words)).unwrap();
    let home = json(1, &["room", "show", "--json", "room0"])["home"].as_u64().unwrap() as usize;
    let other = home % 3 + 1;
    let import_until = |count: usize| {
        let command = CONCLAVE.at(&server.dev.node_dir(other), &["import"]).arg(&site).stdout(Stdio::null()).spawn().unwrap();
        let archived = || json(home, &["disk", "--json"])["rooms"][0]["messages"].as_u64().unwrap_or(0) as usize;
        assert!(within(STEP_LIMIT, "messages", || Some(archived()).filter(|archived| *archived >= count)) < MESSAGES);
        command
    };
    let mut first = import_until(MESSAGES / 6);
    first.kill().and_then(|()| first.wait()).unwrap();
    let mut second = import_until(MESSAGES / 2);
    send_signal(server.dev.process_of(home - 1), Signal::KILL);
    assert!(second.wait().unwrap().success());

    server.dev.on(other, &["export", exported.to_str().unwrap()]);
    let file = fs::read_to_string(fs::read_dir(exported.join("rooms")).unwrap().next().unwrap().unwrap().path()).unwrap();
    let ids = file.split("<result").skip(1).map(|result| between(result, "id='", "'"));
    assert!(ids.eq((0..MESSAGES).map(|number| format!("old-0-{number}"))) && file.contains("affiliation='owner'"));
}

#[test]
fn a_merge_outlasts_the_home_of_a_talking_room_and_a_retracted_text_stays_in_no_copy() {
    let mut cluster = Cluster::new(CONCLAVE, 4, "shards = 1\nlimits.log_entries_kept = 0\nlimits.room_messages_per_second = 0");
    cluster.grow(1..=3);
    let [site, exported, backup] = ["site", "exported", "backup"].map(|name| cluster.root().join(name));
    rooms::write_rooms(&site, 1, MESSAGES).unwrap();

    for words in ["user add user", "user add muted", "room create room0 --owner user@localhost", "room mute room0 muted --for 1h"]
    {
        cluster.run(1, words).success();
    }
    let shown: Value = serde_json::from_str(&cluster.run(1, "room show --json room0").success()).unwrap();
    let home = (1..=3).find(|machine| shown["home"] == cluster.node_number(*machine)).unwrap();
    let other = home % 3 + 1;

    let [mut owner, mut muted] = ["user", "muted"].map(|name| cluster.node(other).bind(name, "desk"));
    owner.enter("room0", "Owner");
    muted.enter("room0", "Muted");
    owner.say("room0", "live 0");

    let mut command = cluster.admin(other).command(&format!("import --merge {}", site.display()));
    let mut merge = KillOnDrop(command.stdout(Stdio::null()).spawn().unwrap());
    let first_text = format!("<body>{:0100}</body>", 0);
    within(STEP_LIMIT, "older messages", || has_text(&cluster[home].data.join("archive"), &first_text).then_some(()));
    assert!(merge.0.try_wait().unwrap().is_none(), "the merge has ended before the kill");

    cluster.crash([home]);
    (1..=5).for_each(|number| owner.say("room0", &format!("live {number}")));
    assert!(merge.0.wait().unwrap().success());

    let heard = muted.ask("<message type='groupchat' to='room0@conference.localhost'><body>noise</body></message>", "<forbidden");
    assert!(heard.contains("live 5") && !heard.contains("unavailable"), "{heard}");

    cluster.run(other, &format!("export {}", exported.display())).success();
    let file = fs::read_to_string(fs::read_dir(exported.join("rooms")).unwrap().next().unwrap().unwrap().path()).unwrap();
    let expected = (0..MESSAGES).map(|number| format!("{number:0100}")).chain((0..=5).map(|number| format!("live {number}")));
    assert!(file.split("<result").skip(1).map(|result| between(result, "<body>", "<")).eq(expected));

    // The new node refills its archive from the others.
    cluster.run(other, "room retract room0 old-0-0").success();
    cluster.start_unbalanced([4]);
    cluster.run(4, &format!("cluster remove {} --wait --timeout 90", shown["home"])).success();
    within(CLUSTER_LIMIT, "the refill", || has_text(&cluster[4].data.join("archive"), "live 5").then_some(()));
    for machine in cluster.running() {
        within(STEP_LIMIT, "the wipe", || (!has_text(&cluster[machine].data.join("archive"), &first_text)).then_some(()));
    }

    cluster.run(4, &format!("backup create {}", backup.display())).success();
    let machine = tempfile::tempdir().unwrap();
    let restored = restore(backup.to_str().unwrap(), machine.path());
    let archive = restored.bind("user", "desk").archive("room0");
    assert_eq!(archive[..2], [("old-0-0".to_owned(), String::new()), ("old-0-1".to_owned(), format!("{:0100}", 1))]);
    assert!(!has_text(machine.path(), &first_text));
}

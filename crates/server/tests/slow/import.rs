//! An import under faults. `load import` does the same with a million messages.

#[path = "../../../load/src/import/rooms.rs"]
mod rooms;

use std::fs;
use std::process::Stdio;

use conclave_testkit::{STEP_LIMIT, send_signal, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::common::{CONCLAVE, DevServer, between};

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

//! Records what nodes of a released version have stored, for `crates/server/tests/slow/released.rs`.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use conclave_testkit::fixtures::pack;
use rustix::process::{Pid, Signal, kill_process};
use tokio::runtime::Runtime;

use super::build::workspace;
use super::{admin, applications, ban_list, certificate, erasures, imports, keeping, moderation, names, teams, undoing};
use crate::arena::wait::{START_LIMIT, within};
use crate::traffic::client::{ClusterClient, SERVICE, is_subject};
use crate::traffic::phones::http::{FILES_URL, Slot, UPLOAD_SERVICE};

const ARCHIVES: &str = "crates/server/tests/released";

/// The room that the test looks for.
const ROOM: &str = "library";

/// A PNG of one pixel, in base64.
const PICTURE: &str = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAIAAACQd1PeAAAADElEQVR42mM4Y2wMAAMBATP6P6i/AAAAAElFTkSuQmCC";

/// All nodes have ended within this time.
const END_MAX: Duration = Duration::from_secs(60);

/// Packs the directories of one node and of three nodes, and a backup of each.
pub(super) fn record(commit: &str, program: &Path) -> Result<(), String> {
    let dir = tempfile::tempdir().map_err(|error| error.to_string())?;
    [1, 3].into_iter().try_for_each(|nodes| fill(program, nodes, &dir.path().join(format!("nodes{nodes}"))))?;
    pack(dir.path(), &workspace().join(ARCHIVES), commit).map_err(|error| error.to_string())
}

/// Lets `conclave dev` store what `released/README.md` lists.
fn fill(program: &Path, nodes: u32, dir: &Path) -> Result<(), String> {
    let mut command = Command::new(program);
    command.args(["dev", "--port", "0", "--nodes", &nodes.to_string(), "--dir"]).arg(dir);
    // The archived messages and the files must not expire.
    command.env("CONCLAVE_ARCHIVE_DAYS", "0").env("CONCLAVE_FILES_DAYS", "archive");
    command.env("CONCLAVE_FILES_URL", FILES_URL);
    command.env("CONCLAVE_ZONE", "rack-a").env("CONCLAVE_MACHINE", "shelf");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());

    let scratch = tempfile::tempdir().map_err(|error| error.to_string())?;
    let _ca = certificate::start_ca(scratch.path(), &mut command).map_err(|error| format!("pebble: {error}"))?;
    ban_list::admit_source(scratch.path(), &mut command)?;

    let mut dev = command.spawn().map_err(|error| format!("{}: {error}", program.display()))?;
    let door = within(START_LIMIT, "the addresses of the nodes", || {
        let text = fs::read_to_string(dir.join("nodes.json")).map_err(|error| error.to_string())?;
        let nodes: serde_json::Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        let web = nodes[0]["websocket"].as_str().and_then(|url| url.split('/').nth(2)?.parse::<SocketAddr>().ok());
        nodes[0]["c2s"].as_str().map(str::to_owned).zip(web).ok_or_else(|| "the first node has no address".to_owned())
    });
    let furnished = door.and_then(|(door, web)| {
        Runtime::new().map_err(|error| error.to_string())?.block_on(furnish(&door, web));
        administer(program, dir, &door, web)
    });
    let ended = end(&mut dev);
    furnished.and(ended)?;
    // `conclave dev` writes these at every start, with the paths of this recording.
    let mut settings = (1..=nodes).map(|node| dir.join(format!("node{node}/conclave.toml")));
    settings.try_for_each(|path| fs::remove_file(&path).map_err(|error| format!("{}: {error}", path.display())))
}

/// Runs the administrator's commands. The last one writes the backup.
fn administer(program: &Path, dir: &Path, door: &str, web: SocketAddr) -> Result<(), String> {
    let node = dir.join("node1");
    let run = |words: &[&str]| admin::run(program, &node, words).map(drop);

    erasures::furnish(program, &node)?;

    run(&["user", "source", "clerk", "ldap", "--subject", "4711"])?;
    run(&["user", "invite", "reader"])?;
    imports::COMMANDS.into_iter().try_for_each(run)?;
    applications::COMMANDS.into_iter().try_for_each(run)?;
    teams::COMMANDS.into_iter().try_for_each(run)?;
    names::COMMANDS.into_iter().try_for_each(run)?;
    teams::await_shards(program, &node)?;

    moderation::furnish(program, &node, door)?;
    undoing::furnish(program, &node, door)?;
    keeping::furnish(program, &node, door, web)?;
    run(&["user", "lockout", "binder"])?;
    certificate::save_status(program, &node)?;
    ban_list::follow(program, &node).map_err(|error| format!("the ban list: {error}"))?;

    // The node stores a command's row in the background.
    admin::await_output(program, &node, &["audit"], "ban_lists")?;
    run(&["backup", "create", "--files", &dir.with_extension("backup").to_string_lossy()])
}

fn end(dev: &mut Child) -> Result<(), String> {
    kill_process(Pid::from_child(dev), Signal::TERM).map_err(|error| error.to_string())?;
    within(END_MAX, "the end of `conclave dev`", || match dev.try_wait() {
        Ok(Some(_)) => Ok(()),
        Ok(None) => Err("it runs".to_owned()),
        Err(error) => Err(error.to_string()),
    })
}

async fn furnish(door: &str, web: SocketAddr) {
    let mut owner = ClusterClient::must_open(door, "user", "desk").await;
    owner.enter(ROOM, "Ada").await;
    let fields = [
        ("roomname", "The Library"),
        ("persistentroom", "1"),
        ("membersonly", "1"),
        ("passwordprotectedroom", "1"),
        ("roomsecret", "quiet"),
    ];
    owner.configure(ROOM, &fields).await;
    let room = format!("{ROOM}@{SERVICE}");
    let affiliate = |item: &str| format!("<query xmlns='http://jabber.org/protocol/muc#admin'>{item}</query>");
    owner.ask(&room, "set", &affiliate("<item affiliation='member' jid='user2@localhost'/>")).await;
    let banned = "<item affiliation='outcast' jid='user3@localhost'><reason>too loud</reason></item>";
    owner.ask(&room, "set", &affiliate(banned)).await;
    let mut member = ClusterClient::must_open(door, "user2", "desk").await;
    register(&mut member, &room, "Bruno").await;
    owner.send(&format!("<message type='groupchat' to='{room}' id='book'><body>The first book is here.</body></message>")).await;
    owner.hear("book").await;
    owner.send(&format!("<message type='groupchat' to='{room}'><subject>Silence</subject></message>")).await;
    owner.until("the subject", is_subject).await;
    let photo = format!("<PHOTO><TYPE>image/png</TYPE><BINVAL>{PICTURE}</BINVAL></PHOTO>");
    owner.ask(&room, "set", &format!("<vCard xmlns='vcard-temp'>{photo}</vCard>")).await;
    owner.ask("user@localhost", "set", &format!("<vCard xmlns='vcard-temp'><FN>Ada of the Library</FN>{photo}</vCard>")).await;
    super::accounts::furnish(&mut owner, &mut member).await;
    let slot = Slot::of(&owner.ask(UPLOAD_SERVICE, "get", &Slot::request("page.png", PICTURE.len())).await).expect("a slot");
    assert_eq!(slot.put(web, PICTURE.as_bytes()).await.expect("the node takes files").status, 201);
    let note = format!("<query xmlns='jabber:iq:private'><file xmlns='urn:example:file' path='{}'/></query>", slot.get_path);
    owner.ask("user@localhost", "set", &note).await;
    owner.close().await;
    member.close().await;
}

pub(super) async fn register(member: &mut ClusterClient, room: &str, nick: &str) {
    let field = |var: &str, value: &str| format!("<field var='{var}'><value>{value}</value></field>");
    let form = [field("FORM_TYPE", "http://jabber.org/protocol/muc#register"), field("muc#register_roomnick", nick)].concat();
    let register = format!("<query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>{form}</x></query>");
    member.ask(room, "set", &register).await;
}

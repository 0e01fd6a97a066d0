//! The trash, older messages and memberships that a recording has from feature level 22 on. `released/README.md` lists them.

use std::net::SocketAddr;
use std::path::Path;

use tokio::runtime::Runtime;

use super::admin::{await_output, run};
use super::archives::register;
use crate::traffic::client::{ClusterClient, SERVICE, is_unavailable};
use crate::traffic::phones::http::{ORIGIN, Slot, UPLOAD_SERVICE};

const OLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/released/older");

/// What the administrator runs first. The accounts and rooms are new, so that no older data changes.
const COMMANDS: [&[&str]; 20] = [
    &["user", "add", "courier"],
    &["user", "add", "seeker"],
    &["user", "add", "sleeper"],
    &["user", "suspend", "sleeper", "--reason", "on leave"],
    &["user", "add", "leaver"],
    &["user", "name", "leaver", "Lea Leaver"],
    &["user", "del", "leaver"],
    &["group", "create", "Choir", "--member", "seeker", "--room", "loft"],
    &["room", "destroy", "loft"],
    &["group", "del", "Choir"],
    &["room", "create", "club", "--owner", "user@localhost", "membersonly=1", "joinrequests=1", "archivesincemembership=1"],
    &["room", "say", "club", "Before your time"],
    &["room", "affiliate", "club", "courier", "member"],
    &["room", "say", "club", "Welcome"],
    &["room", "create", "diary", "--owner", "user@localhost"],
    &["room", "say", "diary", "Monday"],
    &["room", "say", "diary", "Tuesday"],
    &["room", "set", "diary", "archivemessages=1"],
    &["room", "create", "annals", "--owner", "user@localhost"],
    &["room", "say", "annals", "A harvest"],
];

const DIRECT_MESSAGES: [&str; 2] = [
    "<message type='chat' to='seeker@localhost' id='slip'><body>Wrong address</body></message>",
    "<message type='chat' to='seeker@localhost' id='undo'><retract xmlns='urn:xmpp:message-retract:1' id='slip'/></message>",
];

/// The events must be on. `web` takes the uploads.
pub(super) fn furnish(program: &Path, node: &Path, door: &str, web: SocketAddr) -> Result<(), String> {
    for words in COMMANDS {
        run(program, node, words)?;
    }

    let runtime = Runtime::new().map_err(|error| error.to_string())?;
    runtime.block_on(ask_to_join(door));
    runtime.block_on(end_temporary_room(door));
    runtime.block_on(retract_direct_message(door));

    let draft = runtime.block_on(share(door, web, "draft.png"));
    runtime.block_on(share(door, web, "map.png"));
    run(program, node, &["file", "delete", &draft])?;

    // The nodes store these in the background.
    await_output(program, node, &["user", "export", "courier"], "<retracted")?;
    await_output(program, node, &["user", "export", "seeker"], "<retracted")?;
    await_output(program, node, &["user", "list", "--long", "--prefix", "seeker"], "last login")?;
    await_output(program, node, &["trash", "list", "--temporary"], "tent@")?;

    // An archive gets an older part only if it has live messages.
    run(program, node, &["import", "--merge=courier", OLDER])?;
    run(program, node, &["room", "retract", "annals", "old-rumour"]).map(drop)
}

async fn ask_to_join(door: &str) {
    let mut seeker = ClusterClient::must_open(door, "seeker", "club").await;
    register(&mut seeker, &format!("club@{SERVICE}"), "Sid").await;
    seeker.close().await;
}

async fn end_temporary_room(door: &str) {
    let mut courier = ClusterClient::must_open(door, "courier", "tent").await;
    courier.create("tent", "Cora", &[]).await;
    courier.say_and_hear("tent", "campfire").await;

    // The trash names the sender of the stanza that ends a room.
    courier.send(&format!("<presence type='unavailable' to='tent@{SERVICE}/Cora'/>")).await;
    courier.until("the own leave", is_unavailable).await;
    courier.close().await;
}

async fn retract_direct_message(door: &str) {
    let mut courier = ClusterClient::must_open(door, "courier", "direct").await;
    for message in DIRECT_MESSAGES {
        courier.send(message).await;
    }

    // Its result shows that both messages are logged.
    courier.ask("courier@localhost", "get", "<query xmlns='jabber:iq:roster'/>").await;
    courier.close().await;
}

/// Uploads a file whose content is its name, and links it in `club`. Returns its URL.
async fn share(door: &str, web: SocketAddr, name: &str) -> String {
    let mut courier = ClusterClient::must_open(door, "courier", name).await;

    let granted = courier.ask(UPLOAD_SERVICE, "get", &Slot::request(name, name.len())).await;
    let slot = Slot::of(&granted).expect("a slot");
    let response = slot.put(web, name.as_bytes()).await.expect("the node takes files");
    assert_eq!(response.status, 201);

    let url = format!("{ORIGIN}{}", slot.get_path);
    courier.enter("club", "Cora").await;
    courier.send(&format!("<message type='groupchat' to='club@{SERVICE}' id='{name}'><body>{url}</body></message>")).await;
    courier.hear(name).await;

    courier.close().await;
    url
}

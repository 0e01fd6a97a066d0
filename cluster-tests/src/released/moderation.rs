//! The bans, the report and the room `porch` that a recording has from feature level 20 on. `released/README.md` lists them.

use std::path::Path;

use conclave_xmpp::ns;
use tokio::runtime::Runtime;

use super::admin::{await_output, run};
use super::archives::register;
use crate::traffic::client::{ClusterClient, SERVICE};

const ROOM: &str = "porch";

/// What the administrator runs first.
const COMMANDS: [&[&str]; 10] = [
    &["token", "add", "desk", "--may", "names,audit,bans,reports,files"],
    &["ban", "add", "tybalt@example.net", "--reason", "duels"],
    &["ban", "add", "paris@example.net"],
    &["ban", "del", "paris@example.net"],
    &["user", "add", "reports"],
    &["settings", "set", "reports_to", "reports@localhost"],
    &["settings", "set", "activity_notices", "true"],
    &["room", "create", ROOM, "--owner", "user@localhost"],
    // With a limit, the room stores the notices of a purge for the feed alone.
    &["room", "set", ROOM, "membersonly=1", "archivemessages=100"],
    &["room", "affiliate", ROOM, "localhost", "member"],
];

const REPORT: &str = "<block xmlns='urn:xmpp:blocking'><item jid='tybalt@example.net'>\
    <report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'><text>He sells swords.</text></report></item></block>";

/// The events must be on, and the account `editor` must exist.
pub(super) fn furnish(program: &Path, node: &Path, door: &str) -> Result<(), String> {
    for words in COMMANDS {
        run(program, node, words)?;
    }
    Runtime::new().map_err(|error| error.to_string())?.block_on(talk_and_report(door));

    await_output(program, node, &["room", "messages", ROOM], "Cheap pills")?;
    run(program, node, &["room", "purge", ROOM, "--sender", "user2@localhost", "--since", "1h", "--yes"])?;
    await_output(program, node, &["reports"], "tybalt@example.net").map(drop)
}

async fn talk_and_report(door: &str) {
    let room = format!("{ROOM}@{SERVICE}");

    let mut spammer = ClusterClient::must_open(door, "user2", "porch").await;
    spammer.enter(ROOM, "Bruno").await;
    spammer.send(&format!("<message type='groupchat' to='{room}' id='spam'><body>Cheap pills</body></message>")).await;
    spammer.hear("spam").await;
    spammer.close().await;

    let mut editor = ClusterClient::must_open(door, "editor", "porch").await;
    register(&mut editor, &room, "Ann").await;
    editor.enter(ROOM, "Ann").await;
    let content = format!("<body>Off the record.</body><no-store xmlns='{}'/>", ns::HINTS);
    editor.send(&format!("<message type='groupchat' to='{room}' id='aside'>{content}</message>")).await;
    editor.hear("aside").await;

    editor.ask("editor@localhost", "set", REPORT).await;
    editor.close().await;
}

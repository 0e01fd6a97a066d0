//! The traces of erased data that a recording has from feature level 22 on. `released/README.md` lists them.

use std::path::Path;

use super::admin::{await_output, run};

const ROOM: &str = "ticker";

const COMMANDS: [&[&str]; 8] = [
    &["user", "source", "intern", "ldap", "--subject", "0815"],
    &["user", "del", "intern", "--now"],
    // Without a trash, a room's limit erases at once.
    &["settings", "set", "undo_hours", "0", "--now"],
    &["room", "create", ROOM, "--owner", "user@localhost"],
    &["room", "affiliate", ROOM, "user2@localhost", "member", "--nick", "Bruno"],
    &["room", "say", ROOM, "Old news", "--from", "user2"],
    &["room", "say", ROOM, "Latest news", "--from", "user2"],
    &["room", "set", ROOM, "archivemessages=1"],
];

/// This empties the trash, so it must come before anything is put there.
pub(super) fn furnish(program: &Path, node: &Path) -> Result<(), String> {
    for words in COMMANDS {
        run(program, node, words)?;
    }

    // The list of a purge also has the messages that are only hidden. The first wait excludes a lagging archive.
    let list = ["room", "purge", ROOM, "--sender", "user2@localhost", "--since", "1h"];
    await_output(program, node, &list, "Latest news")?;
    await_output(program, node, &list, "found 1 message")?;

    run(program, node, &["settings", "set", "undo_hours", "72"]).map(drop)
}

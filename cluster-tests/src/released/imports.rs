//! The imports and suspensions that a recording has from feature level 13 on. `released/README.md` lists them.

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/released/imports");

/// The imported room.
pub(super) const ROOM: &str = "attic";

/// What the administrator runs. The cluster needs `archive_days = 0`, because the messages are old.
pub(super) const COMMANDS: [&[&str]; 6] = [
    &["settings", "set", "sasl_mechanisms", "SCRAM-SHA-1 PLAIN"],
    &["import", FOLDER],
    &["user", "add", "debtor"],
    &["user", "suspend", "debtor"],
    &["user", "suspend", "admin"],
    &["user", "unsuspend", "admin"],
];

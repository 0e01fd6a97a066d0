//! The data of applications that a recording has from feature level 18 on. `released/README.md` lists it.

/// What the administrator runs. Only the room `stage` is guarded, so the other rooms need no backend.
pub(super) const COMMANDS: [&[&str]; 10] = [
    &["token", "add", "backend", "--may", "archive,moderate,events"],
    &["settings", "set", "events", "*"],
    &["settings", "set", "guarded_joins", "stage"],
    &["settings", "set", "guarded_messages", "stage"],
    &["room", "create", "stage", "--owner", "user@localhost"],
    &["room", "affiliate", "stage", "user2@localhost", "member", "--nick", "Bruno"],
    &["room", "say", "stage", "Curtain up.", "--id", "curtain", "--from", "user2", "--payload", r#"{"act":1}"#],
    &["room", "say", "stage", "--subject", "Hamlet"],
    &["room", "mute", "stage", "user3", "--for", "7d"],
    &["room", "set", "stage", "roomname=The Stage"],
];

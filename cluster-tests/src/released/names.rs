//! The full names that a recording has from feature level 20 on. `released/README.md` lists them.

/// What the administrator runs, once the group exists.
pub(super) const COMMANDS: [&[&str]; 5] = [
    &["user", "name", "editor", "Ann Lee"],
    &["user", "name", "printer", "Ann Lee"],
    &["user", "name", "binder", "Ben Binder"],
    &["user", "name", "binder", "--remove"],
    &["user", "invite", "scribe", "--full-name", "Sam Scribe"],
];

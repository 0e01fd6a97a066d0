//! Tells the present colleagues of a staff list from the others. A value that is not known to mean active does not.

/// A spreadsheet saves a truth value in its own language.
const TRUE: &[&str] =
    &["true", "yes", "1", "wahr", "ja", "vrai", "oui", "verdadero", "verdadeiro", "vero", "waar", "sant", "prawda", "истина"];

const FALSE: &[&str] =
    &["false", "no", "0", "falsch", "nein", "faux", "non", "falso", "onwaar", "nee", "falskt", "fałsz", "ложь"];

/// The words of Google Workspace, Okta and Slack, and translations of "active".
const ACTIVE: &[&str] = &[
    "active",
    "enabled",
    "recovery",
    "password_expired",
    "member",
    "admin",
    "owner",
    "primary owner",
    "aktiv",
    "actif",
    "actief",
    "activo",
    "ativo",
    "attivo",
];

const INACTIVE: &[&str] = &[
    "deactivated",
    "deprovisioned",
    "suspended",
    "archived",
    "inactive",
    "disabled",
    "deleted",
    "bot",
    "guest",
    "single-channel guest",
    "multi-channel guest",
];

/// The headings of columns that say yes for a present colleague. So does each one that ends with "status".
const AFFIRMING: [&str; 6] = ["accountenabled", "enabled", "isenabled", "active", "isactive", "aktiv"];

/// The headings of columns that say no for one.
const DENYING: [&str; 9] = [
    "blockcredential",
    "disabled",
    "isdisabled",
    "accountdisabled",
    "suspended",
    "deactivated",
    "terminated",
    "gesperrt",
    "deaktiviert",
];

/// In Entra ID it marks guests. It may be empty for the others, and Okta takes any text.
const USER_TYPE: &str = "usertype";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Status {
    Active,
    Inactive,
    Unknown,
}

pub(super) fn is_status_heading(heading: &str) -> bool {
    is_affirming(heading) || DENYING.contains(&heading) || heading == USER_TYPE
}

fn is_affirming(heading: &str) -> bool {
    AFFIRMING.contains(&heading) || heading.ends_with("status")
}

/// What a cell says in the column of `heading`.
pub(super) fn status_of(heading: &str, cell: &str) -> Status {
    let cell = cell.to_lowercase();
    let is_among = |words: &[&str]| words.contains(&cell.as_str());

    let (active, inactive) = if is_affirming(heading) {
        (is_among(TRUE) || is_among(ACTIVE), is_among(FALSE) || is_among(INACTIVE))
    } else if DENYING.contains(&heading) {
        (is_among(FALSE), is_among(TRUE))
    } else if heading == USER_TYPE {
        (!is_among(INACTIVE), is_among(INACTIVE))
    } else {
        // Nothing tells whether "true" in this column is about those who stay, or those who have left.
        (is_among(ACTIVE), is_among(INACTIVE))
    };

    match (active, inactive) {
        (true, _) => Status::Active,
        (_, true) => Status::Inactive,
        _ => Status::Unknown,
    }
}

/// Whether a cell shows that its column has statuses. "Admin" or "guest" may as well be a group.
pub(super) fn is_plain_status(cell: &str) -> bool {
    ["active", "inactive", "aktiv", "inaktiv", "actif", "actief", "activo", "ativo", "attivo"]
        .contains(&cell.to_lowercase().as_str())
}

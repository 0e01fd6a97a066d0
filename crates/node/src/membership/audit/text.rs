//! What a row of the audit trail says.

use conclave_meta::{ActorKind, AuditRow};

use crate::telemetry::logging::escaped;

/// A call's row stores the operation id and the sentence in its action, with this between them. No id contains it.
const SEPARATOR: &str = ": ";

const ELLIPSIS: &str = "…";

/// The texts must have no secret.
#[derive(Clone, Copy)]
pub struct AuditText<'a> {
    /// The operation id of the HTTP API, also for the same action from a client. `None` for a command.
    pub call: Option<&'a str>,
    pub sentence: &'a str,
    pub arguments: &'a str,
}

impl<'a> AuditText<'a> {
    pub fn of_command(sentence: &'a str) -> AuditText<'a> {
        AuditText { call: None, sentence, arguments: "" }
    }

    /// Reads a stored row. A call's row from before feature level 21 has an empty sentence.
    pub fn of_row(row: &'a AuditRow) -> AuditText<'a> {
        let arguments = &row.arguments;
        if matches!(row.kind, ActorKind::Command | ActorKind::Batch) {
            return AuditText { call: None, sentence: &row.action, arguments };
        }

        let (id, sentence) = row.action.split_once(SEPARATOR).unwrap_or((&row.action, ""));
        AuditText { call: Some(id), sentence, arguments }
    }

    /// The field `action` of the row.
    pub(super) fn action(self) -> String {
        let Some(id) = self.call else { return self.sentence.to_owned() };

        // Programs search the arguments, so the sentence gets only the space that they leave.
        let action = escaped(&format!("{id}{SEPARATOR}{}", self.sentence));
        let space = AuditRow::TEXT_BYTES_MAX.saturating_sub(escaped(self.arguments).len() + ELLIPSIS.len());
        if action.len() <= space {
            return action;
        }

        match (id.len() + SEPARATOR.len()..=space).rfind(|end| action.is_char_boundary(*end)) {
            Some(end) => format!("{}{ELLIPSIS}", &action[..end]),
            None => id.to_owned(),
        }
    }
}

#[test]
fn a_call_s_action_has_its_id_and_its_sentence() {
    let text = AuditText { call: Some("log_out"), sentence: "log out", arguments: "" };
    assert_eq!(text.action(), "log_out: log out");
}

#[test]
fn a_sentence_displaces_no_argument() {
    for (bytes_left, expected) in [(13, "id: äöü"), (12, "id: äö…"), (6, "id")] {
        let arguments = "a".repeat(AuditRow::TEXT_BYTES_MAX - bytes_left);
        assert_eq!(AuditText { call: Some("id"), sentence: "äöü", arguments: &arguments }.action(), expected);
    }
}

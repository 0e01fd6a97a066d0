//! While a replica's disk is full, the home refuses requests that add user data. Users can still join, read, moderate and delete.

use conclave_muc::change::TokenChange;
use conclave_muc::{Change, Outcome};
use conclave_xmpp::{BareJid, MessageKind, Session, Stanza, StanzaError};

use super::context::HomeContext;

impl HomeContext<'_> {
    /// Counts a refusal, and returns its error.
    pub fn refuse_for_disk(&mut self) -> StanzaError {
        self.shared.refused.disk += 1;
        conclave_accounts::disk_full()
    }
}

/// Whether the outcome adds a user's data to a room. The operator's commands never count. They are recognised by their `sender`,
/// which is the domain of the `room`.
pub(super) fn adds_data(outcome: &Outcome, sender: &Session, room: &BareJid) -> bool {
    let adds = match outcome {
        Outcome::Log(Change::Message(said)) => said.retracts.is_none(),
        Outcome::Log(Change::Join(join)) => join.creation.is_some(),
        Outcome::Log(Change::VCard(vcard)) => vcard.is_some(),
        Outcome::Log(Change::Subject { .. } | Change::Private(_) | Change::Register { .. }) => true,
        Outcome::Log(Change::Token(token)) => matches!(token, TokenChange::Issued(_)),
        Outcome::Letters { first, .. } => first.is_some(),
        _ => outcome.applicant().is_some(),
    };
    adds && (sender.jid.local().is_some() || sender.jid.domain() != room.domain())
}

/// Whether the home may refuse this stanza between users while a disk is full. True for all messages, except errors and those
/// that hold only a chat state.
pub(super) fn is_message(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Message(message) if message.kind != MessageKind::Error && !message.is_only_chat_state())
}

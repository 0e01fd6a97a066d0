//! What an owner does to a whole room from a client. The node logs it.

use conclave_xmpp::{BareJid, Session};

use crate::change::Change;
use crate::room::{Outcome, Room};
use crate::sentences;

/// An owner has changed the options of a room, or has destroyed it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OwnerAction {
    /// The owner.
    pub owner: BareJid,
    /// The room.
    pub room: BareJid,
    /// What the owner has done, with the former values.
    pub sentence: String,
}

impl Room {
    /// Describes the request if it is such an action. The first configuration only ends the creation of the room.
    pub fn owner_action(&self, sender: &Session, outcome: &Outcome) -> Option<OwnerAction> {
        let Outcome::Log(change) = outcome else { return None };
        let existing = self.existing.as_deref().filter(|existing| existing.locked.is_none())?;

        let room = self.jid();
        let sentence = match change {
            Change::Configure(new) if *new.config != *existing.config => {
                sentences::configuration(room, &existing.config, &new.config)
            }
            Change::Destroy(_) => format!("destroy the room {room}"),
            _ => return None,
        };

        let is_by_user = sender.jid.local().is_some();
        is_by_user.then(|| OwnerAction { owner: sender.jid.to_bare(), room: room.clone(), sentence })
    }
}

//! The long parts of a join. They share their memory with the room, so a replica can keep thousands of joins.

use std::sync::Arc;

use conclave_xmpp::Encoded;

use crate::effect::{GroupchatMessage, View, What};
use crate::occupant_list::OccupantList;

/// Several stanzas for one seated session.
#[derive(Clone, PartialEq, Debug)]
pub enum StanzaList {
    /// §7.2.2: the presences of the other occupants.
    Occupants(Box<OccupantList>),
    /// §7.2.13: the discussion history, oldest first.
    History(Box<[Arc<GroupchatMessage>]>),
}

impl StanzaList {
    /// The stanzas for a receiver with this view, in order.
    pub fn stanzas(&self, view: View) -> Box<dyn Iterator<Item = Encoded> + '_> {
        match self {
            StanzaList::Occupants(list) => Box::new(list.presences(view)),
            StanzaList::History(messages) => {
                Box::new(messages.iter().cloned().map(move |message| What::Message { message, delayed: true }.encode(view)))
            }
        }
    }
}

//! Tells which messages with links a change adds or retracts. The shard of an uploaded file counts them, and takes the file with
//! the last one.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::upload::LINK_MARK;
use conclave_xmpp::{BareJid, Fragment};

use super::retraction::shown;
use crate::archive::LookedUp;
use crate::change::{Change, Retracted, Said};
use crate::room::{Room, RoomState};

/// A message that may link files.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LinkingMessage {
    /// The occupant id of its sender.
    pub occupant_id: Arc<str>,
    /// The id that its sender gave it.
    pub id: Option<CompactString>,
    /// Its child elements.
    pub content: Fragment,
    /// What the change does with it.
    pub fate: MessageFate,
}

/// What a change does with a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MessageFate {
    /// The requester sends it.
    Sent,
    /// The service sends it in the name of this account.
    SentFor(BareJid),
    /// Its author retracts it.
    Retracted,
    /// A moderator or the service retracts it.
    Moderated,
}

pub(crate) fn may_link(content: &Fragment) -> bool {
    content.as_str().contains(LINK_MARK)
}

impl Room {
    /// `self` is the room before the change. `looked_up` is the search of the archive that has preceded a retraction.
    pub fn linking_messages(&self, change: &Change, looked_up: Option<&LookedUp>) -> Vec<LinkingMessage> {
        let Some(existing) = self.existing.as_deref() else { return Vec::new() };
        let wiped = |revisions: &[Retracted], fate: MessageFate| {
            revisions.iter().filter_map(|revision| retracted(existing, revision, looked_up, fate.clone())).collect()
        };

        match change {
            Change::Message(said) if said.retracts.is_some() => wiped(&said.revisions, MessageFate::Retracted),
            Change::Retract(retraction) => wiped(&retraction.revisions, MessageFate::Moderated),
            Change::Message(said) | Change::Subject { said, .. } => Vec::from_iter(sent(existing, said)),
            Change::Announce(post) => {
                let author = post.from.as_ref().filter(|_| may_link(&post.content));
                Vec::from_iter(author.map(|author| LinkingMessage {
                    occupant_id: existing.occupant_id(author),
                    id: post.id.clone(),
                    content: post.content.clone(),
                    fate: MessageFate::SentFor(author.clone()),
                }))
            }
            _ => Vec::new(),
        }
    }
}

fn sent(existing: &RoomState, said: &Said) -> Option<LinkingMessage> {
    if !may_link(&said.content) {
        return None;
    }

    let occupant_id = existing.occupants.get(&said.nick)?.id.clone();
    Some(LinkingMessage { occupant_id, id: said.id.clone(), content: said.content.clone(), fate: MessageFate::Sent })
}

fn retracted(
    existing: &RoomState,
    revision: &Retracted,
    looked_up: Option<&LookedUp>,
    fate: MessageFate,
) -> Option<LinkingMessage> {
    let archived = || {
        let Some(LookedUp::Found(found)) = looked_up else { return None };
        found.iter().find(|found| found.message.stanza_id == revision.stanza_id)?.content.clone()
    };
    let content =
        shown(existing, &revision.stanza_id).map(|message| message.content.clone()).or_else(archived).filter(may_link)?;

    Some(LinkingMessage { occupant_id: revision.occupant_id.clone()?, id: revision.id.clone(), content, fate })
}

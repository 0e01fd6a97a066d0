//! What a new gateway learns from the shards, and what it must do for each remote address.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::remote::{RemoteStanza, has_status};
use conclave_muc::{OwnDomains, removed_untold};
use conclave_xmpp::backlog::{Excerpt, Outgoing};
use conclave_xmpp::{BareJid, Encoded, FullJid, Nick, Session};

use crate::Shard;
use crate::delivery::answer::BoundAt;

/// A page is full at about this size, so that it delays the shard's other frames only briefly.
const PAGE_BYTES: usize = 256 * 1024;

/// A page of the remote sessions that one shard knows.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RemotePage {
    /// The sessions that are bound at this shard.
    pub bound: Vec<BoundAt>,
    /// The seats in this shard's rooms.
    pub seats: Vec<RemoteSeat>,
    /// The last JID of this page, if another page may follow.
    pub next: Option<FullJid>,
}

/// The seat of a remote session.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct RemoteSeat {
    pub session: Session,
    pub room: BareJid,
    pub nick: Nick,
}

/// What former gateways have left of one remote address.
#[derive(Debug, Default)]
pub struct Inherited {
    /// The session to move here.
    pub bound: Option<BoundAt>,
    seats: Vec<RemoteSeat>,
}

/// Which of a new gateway's listings of the remote sessions is meant.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Round {
    /// The listing before the streams open.
    First,
    /// A listing that looks only for sessions that a former gateway has bound late.
    Later,
}

impl Inherited {
    /// Joins the pages of all shards.
    pub fn by_address(pages: impl IntoIterator<Item = RemotePage>) -> BTreeMap<FullJid, Inherited> {
        let mut all = BTreeMap::<FullJid, Inherited>::new();
        for RemotePage { bound, seats, .. } in pages {
            bound.into_iter().for_each(|at| _ = all.entry(at.session.jid.clone()).or_default().bound.insert(at));
            seats.into_iter().for_each(|seat| all.entry(seat.session.jid.clone()).or_default().seats.push(seat));
        }
        all
    }

    /// Whether the gateway at the node `me` must take this address over, if it has no task for it yet.
    pub fn needs_takeover(&self, round: Round, me: u32) -> bool {
        round == Round::First || self.bound.as_ref().is_some_and(|at| at.node != me)
    }

    /// The presences with status 333 for all seats but those of the session that has `arrived`.
    pub fn removals(&self, arrived: Option<&Session>) -> Vec<Encoded> {
        self.seats
            .iter()
            .filter(|seat| Some(&seat.session) != arrived)
            .map(|seat| removed_untold(&seat.room, &seat.nick))
            .collect()
    }
}

/// The last presence from each room that tells a session of its leave, kick or ban. The remote may not have them, and the rooms
/// no longer list those seats.
pub fn unconfirmed_removals(queue: Excerpt) -> impl Iterator<Item = Encoded> {
    let by_room = queue.stanzas.into_iter().filter_map(|outgoing| {
        let Outgoing::Stanza(encoded) = outgoing else { return None };
        encoded.kind().filter(|kind| *kind == "unavailable")?;
        let RemoteStanza { from, stanza, .. } = RemoteStanza::from_text(&encoded.for_receiver("any"))?;
        (has_status(&stanza, "110") && !has_status(&stanza, "303")).then(|| (from.to_bare(), encoded))
    });
    BTreeMap::from_iter(by_room).into_values()
}

impl Shard {
    /// The remote sessions whose JIDs sort after `after`.
    pub fn remote_page(&self, domains: &OwnDomains, after: Option<&FullJid>) -> RemotePage {
        let known = self.sessions.iter().map(|bound| &bound.session.jid).chain(self.rooms_by_session.keys());
        let jids: BTreeSet<&FullJid> = known.filter(|jid| domains.is_remote(jid) && Some(*jid) > after).collect();
        let (mut page, mut bytes) = (RemotePage::default(), 0);
        for jid in jids {
            page.bound.extend(self.sessions.holder(jid).map(BoundAt::from));
            bytes += jid.as_str().len();
            for room in self.rooms_by_session.get(jid).into_iter().flatten() {
                let Some((nick, session)) = self.room(room).and_then(|room| room.seat_with(jid)) else { continue };
                bytes += jid.as_str().len() + room.as_str().len() + nick.as_str().len();
                page.seats.push(RemoteSeat { session: session.clone(), room: room.clone(), nick: nick.clone() });
            }
            if bytes >= PAGE_BYTES {
                return RemotePage { next: Some(jid.clone()), ..page };
            }
        }
        page
    }
}

//! Asks the nodes which of their sessions are parked. No log has that, so only a session's own node knows.

use std::collections::{BTreeMap, HashMap};

use conclave_muc::service_request::ListedSeat;
use conclave_node::Node;
use conclave_node::peer_calls::call;
use conclave_raft::NodeId;
use conclave_xmpp::BareJid;
use futures_util::future::join_all;
use serde::{Deserialize, Deserializer};

use super::{ANSWER_MAX, StandingClient, wire};

/// The sessions behind one row of a list.
pub(crate) struct RowSessions {
    pub account: BareJid,
    pub seats: Vec<ListedSeat>,
}

/// For each row, whether all its sessions are parked or detached; `None` if that is unknown.
pub(crate) async fn gather(node: &Node, rows: &[RowSessions]) -> Vec<Option<bool>> {
    let mut requests: BTreeMap<u32, wire::ParkedRequest> = BTreeMap::new();
    for row in rows {
        for seat in &row.seats {
            let Some(holder) = seat.node else { continue };
            requests.entry(holder).or_default().accounts.insert(seat.session, row.account.to_string());
        }
    }

    let replies = join_all(requests.into_iter().map(|(holder, request)| ask(node, holder, request))).await;
    let known: HashMap<u64, bool> = replies.into_iter().flatten().flat_map(|reply| reply.is_parked).collect();

    // The gateway cannot see whether another server's user has a connection.
    let service = node.hub.service();
    rows.iter().map(|row| are_all_parked(&row.seats, &known).filter(|_| !service.domains.is_remote(&row.account))).collect()
}

fn are_all_parked(seats: &[ListedSeat], known: &HashMap<u64, bool>) -> Option<bool> {
    let is_parked = |seat: &ListedSeat| if seat.node.is_none() { Some(true) } else { known.get(&seat.session).copied() };
    let states: Vec<Option<bool>> = seats.iter().map(is_parked).collect();

    if states.contains(&Some(false)) {
        Some(false)
    } else if states.is_empty() || states.contains(&None) {
        None
    } else {
        Some(true)
    }
}

async fn ask(node: &Node, holder: u32, request: wire::ParkedRequest) -> Option<wire::ParkedReply> {
    let holder = NodeId(holder.into());
    let raft = node.cluster.raft();
    if holder == raft.id() {
        return Some(answer(node, &request));
    }

    call(raft, holder, ANSWER_MAX, async move |channel| StandingClient::new(channel).parked(request).await).await.ok()
}

pub(super) fn answer(node: &Node, request: &wire::ParkedRequest) -> wire::ParkedReply {
    let mut reply = wire::ParkedReply::default();
    for (&session, account) in &request.accounts {
        let handles = node.sessions.of(&BareJid::from_stored(account));
        if handles.iter().any(|handle| handle.session.id == session && !handle.is_ended() && !handle.is_of_gateway()) {
            reply.is_parked.insert(session, node.hub.peers.standby.is_parked_here(session));
        }
    }
    reply
}

/// Reads a row's field `parked`. Serde would take a null, which means unknown, for a field that nobody asked for.
pub(crate) fn read_field<'de, D: Deserializer<'de>>(field: D) -> Result<Option<Option<bool>>, D::Error> {
    Option::deserialize(field).map(Some)
}

/// What a command appends to a row.
pub fn remark(field: Option<Option<bool>>) -> &'static str {
    match field {
        None => "",
        Some(Some(true)) => "; parked",
        Some(Some(false)) => "; connected",
        Some(None) => "; connection unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_connected_seat_gives_false_and_only_full_knowledge_gives_true() {
        let [parked, connected, silent] = [1, 2, 3].map(|session| ListedSeat { session, node: Some(1) });
        let detached = ListedSeat { session: 4, node: None };
        let known = [(1, true), (2, false)].into();

        assert_eq!(are_all_parked(&[parked, detached], &known), Some(true));
        assert_eq!(are_all_parked(&[parked, silent, connected], &known), Some(false));
        assert_eq!(are_all_parked(&[parked, silent], &known), None);
        assert_eq!(are_all_parked(&[], &known), None);
    }
}

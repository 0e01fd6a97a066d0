//! The sessions of clients, on all nodes.

use std::time::Duration;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::delivery::request::WhichSessions;
use conclave_node::Node;
use conclave_xmpp::{FullJid, Jid};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::addresses::Domains;
use super::cluster::ranges;
use super::listener::later;
use super::{Answer, Ask, LIST_MAX, Reason};

/// The timeout for closing sessions. A client that does not read keeps its stream open for a few seconds.
const END_MAX: Duration = Duration::from_secs(10);

/// The interval for polling whether they are closed.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// A session.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SessionLine {
    /// Full JID.
    pub jid: String,
    /// The node that has its connection.
    pub node: u32,
}

pub(super) async fn answer(ask: Ask, node: &Node) -> Answer {
    let domains = Domains { accounts: node.settings.domain.clone(), rooms: node.settings.service_domain.clone() };
    match ask {
        Ask::SessionEnd { jid } => match domains.sessions(&jid) {
            Ok(jid) => {
                let answer = |count| match count {
                    0 => Answer::Refused { reason: Reason::Absent, text: format!("{jid} is not online") },
                    sessions => Answer::SessionsEnded { sessions },
                };
                later(Box::pin(end(node, jid.clone())), answer).await
            }
            Err(text) => Answer::Refused { reason: Reason::Invalid, text },
        },
        Ask::SessionList { behind } => match behind.as_deref().map(FullJid::parse).transpose() {
            Ok(behind) => {
                let which = WhichSessions { of: None, behind, max: LIST_MAX as u32 + 1 };
                later(Box::pin(bound(node, which)), page).await
            }
            Err(cause) => Answer::Refused { reason: Reason::Invalid, text: format!("invalid session JID: {cause}") },
        },
        _ => super::listener::unavailable("not a session request".to_owned()),
    }
}

/// Builds one page of sessions. The caller passes one extra session to signal that more follow.
fn page(sessions: Vec<BoundAt>) -> Answer {
    let more = sessions.len() > LIST_MAX;
    let line = |bound: BoundAt| SessionLine { jid: bound.session.jid.to_string(), node: bound.node };
    Answer::Sessions { sessions: sessions.into_iter().take(LIST_MAX).map(line).collect(), more }
}

async fn bound(node: &Node, which: WhichSessions) -> Result<Vec<BoundAt>, String> {
    node.hub.bound_sessions(&which).await.map_err(|shards| {
        let shards = ranges(&shards);
        format!("cannot list all sessions: the homes of shards {shards} are not responding or run an older version; retry")
    })
}

/// Closes the sessions that exist now, and returns their number. Sessions opened meanwhile are not affected.
async fn end(node: &Node, jid: Jid) -> Result<u64, String> {
    let which = || WhichSessions { of: Some(jid.clone()), behind: None, max: u32::MAX };
    let first = bound(node, which()).await?;
    let until = Instant::now() + END_MAX;
    let mut left = first.clone();
    while !left.is_empty() {
        if Instant::now() > until {
            let nodes: Vec<String> = left.iter().map(|bound| format!("{} on node {}", bound.session.jid, bound.node)).collect();
            return Err(format!("timed out waiting for these sessions to close: {}", nodes.join(", ")));
        }
        // The request can be lost with the connection to a node, so retry until the session is gone.
        node.hub.end_sessions(left.into_iter().map(|bound| bound.session).collect()).await;
        sleep(LOOK_AGAIN).await;
        left = bound(node, which()).await?;
        left.retain(|bound| first.iter().any(|first| first.session == bound.session));
    }
    Ok(first.len() as u64)
}

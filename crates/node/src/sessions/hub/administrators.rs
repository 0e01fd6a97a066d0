//! Administrators' queries across all rooms and sessions.

use conclave_cluster::delivery::answer::{BoundAt, FoundRoom, Verdict};
use conclave_cluster::delivery::request::{RequestKind, Search, WhichSessions};
use conclave_xmpp::Session;
use tokio::time::timeout;

use super::{Hub, LIST_MAX};

impl Hub {
    /// The rooms that match, sorted by JID. The error lists the shards that are unreachable or too old to search.
    pub async fn search_rooms(&self, search: &Search) -> Result<Vec<FoundRoom>, Vec<u16>> {
        let found = |verdict| match verdict {
            Verdict::Found(rooms) => Some(rooms),
            _ => None,
        };
        let mut all = self.ask_all(|| RequestKind::Search(search.clone()), found).await?;
        all.sort_by(|one, other| one.jid.cmp(&other.jid));
        Ok(all)
    }

    /// Bound sessions, sorted by account and resource. The error is as in [`Hub::search_rooms`].
    pub async fn bound_sessions(&self, which: &WhichSessions) -> Result<Vec<BoundAt>, Vec<u16>> {
        let sessions = |verdict| match verdict {
            Verdict::Sessions(sessions) => Some(sessions),
            _ => None,
        };
        let mut all = match &which.of {
            Some(of) => {
                let shard = self.shard_of(&of.to_bare());
                let answer = timeout(LIST_MAX, self.ask_own(shard, RequestKind::Sessions(which.clone()))).await;
                answer.ok().and_then(Result::ok).flatten().and_then(sessions).ok_or_else(|| vec![shard])?
            }
            None => self.ask_all(|| RequestKind::Sessions(which.clone()), sessions).await?,
        };
        all.sort_by_cached_key(|bound| (bound.session.jid.to_bare(), bound.session.jid.clone()));
        all.truncate(which.max as usize);
        Ok(all)
    }

    /// Asks the nodes that hold these sessions to end them, and may return before they have. The sessions must all belong to one
    /// account.
    pub async fn end_sessions(&self, sessions: Vec<Session>) {
        if let Some(first) = sessions.first() {
            let shard = self.shard_of(&first.jid.to_bare());
            // A caller that needs certainty checks whether the sessions are still bound.
            let _ = timeout(LIST_MAX, self.ask_own(shard, RequestKind::EndSessions(sessions))).await;
        }
    }
}

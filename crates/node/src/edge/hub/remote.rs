//! The requests of the node itself that concern the gateway and remote addresses.

use std::sync::Arc;

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::pairs::RemoteSessionsAfter;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::Bounce;
use conclave_cluster::gateway::gaps::Report;
use conclave_cluster::gateway::takeover::RemotePage;
use conclave_cluster::routing::bounce;
use conclave_xmpp::{Jid, Stanza};
use futures_util::future::join_all;

use super::Hub;
use crate::sessions::resumption::migration;
use crate::sessions::session::ack_counter::Turn;
use crate::sessions::session::handle::SessionHandle;
use crate::ticks;

impl Hub {
    /// The request that carries a letter or a bounce. It goes to the shard of `to`.
    pub fn request_to_user(&self, from: &Jid, to: Jid, stanza: Stanza) -> RequestKind {
        bounce::request_to_user(&self.service(), from, to, stanza)
    }

    /// The remote sessions of all shards; `None` if a shard does not answer.
    pub async fn remote_sessions(&self) -> Option<Vec<RemotePage>> {
        let of_shard = |shard| async move {
            let (mut pages, mut after) = (Vec::new(), None);
            while let Some(page) = self.ask_home(shard, RemoteSessionsAfter(after)).await {
                after = page.next.clone();
                pages.push(page);
                if after.is_none() {
                    return Some(pages);
                }
            }
            None
        };
        Some(join_all(self.shards().map(of_shard)).await.into_iter().collect::<Option<Vec<_>>>()?.concat())
    }

    /// `None` if the home does not answer.
    pub async fn report_gap(&self, report: &Report) -> Option<HomeReply> {
        self.ask_own(report.shard, report.request(ticks::now())).await.ok()?
    }

    /// Asks the home of the gateway's session, which ignores a node that has lost it. Returns whether the request is done.
    pub async fn ask_as_gateway(&self, own: &SessionHandle, request: RequestKind) -> bool {
        self.ask(own, self.shard_of(&own.session.jid.to_bare()), request, Turn::default()).await == Ok(Some(HomeReply::Done))
    }

    /// Asks one of `targets` to take the gateway's session. Returns false if none answers.
    pub async fn offer_gateway(&self, own: &Arc<SessionHandle>, targets: &[u32]) -> bool {
        for target in targets {
            if migration::offer(&self.peers, *target, std::slice::from_ref(own)).await.is_some() {
                return true;
            }
        }
        false
    }

    /// Returns a stanza to its sender. Waits while many bounces are under way.
    pub async fn bounce(&self, bounce: Bounce) {
        // The send fails only if the bounce task has ended, which happens only when the process exits.
        let _ = self.bounces.send(bounce).await;
    }
}

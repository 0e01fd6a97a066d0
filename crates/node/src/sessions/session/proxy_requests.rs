//! Requests on behalf of an address that has no client: a room, or the service itself.

use std::sync::Arc;

use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::web_socket::Framing;
use conclave_xmpp::{BareJid, Session};
use tokio_util::sync::CancellationToken;

use super::OpenSession;
use crate::edge::hub::Hub;

#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    #[error(transparent)]
    Address(#[from] conclave_xmpp::JidError),
    #[error("the node is shutting down; the outcome of the request is not known")]
    NodeEnds,
    #[error(transparent)]
    Unread(#[from] std::io::Error),
}

/// Sends a request to a shard on behalf of `sender`, from a temporary session. Returns the serialized stanzas of the reply.
pub async fn ask_as(hub: &Arc<Hub>, sender: &BareJid, shard: u16, kind: RequestKind) -> Result<Vec<u8>, Unanswered> {
    ask_once_as(hub, sender, hub.sessions.next_id(), shard, kind).await
}

/// Like `ask_as`, but the temporary session gets the given `id`. The shard ignores the request as a duplicate if it has already
/// logged one with that session id. This holds even if the two requests come from different nodes.
pub(crate) async fn ask_once_as(
    hub: &Arc<Hub>,
    sender: &BareJid,
    id: u64,
    shard: u16,
    kind: RequestKind,
) -> Result<Vec<u8>, Unanswered> {
    let handle = hub.sessions.make(Session { jid: sender.with_resource("administration")?, id }, hub.generation_of(sender));
    hub.sessions.put(&handle);
    let mut session = OpenSession::of(hub, handle.clone(), &CancellationToken::new());
    let answered = session.requests.ask(shard, kind).await.await;
    answered.map_err(|_| Unanswered::NodeEnds)?;
    // The session's queue now holds the whole reply: the home sends a request's stanzas before it reports the request as done.
    let mut sent = Vec::new();
    while session.outflow.is_ready(handle.outbound()) {
        session.outflow.batch(handle.outbound(), &handle.to, Framing::Stream).write(&mut sent).await?;
    }
    Ok(sent)
}

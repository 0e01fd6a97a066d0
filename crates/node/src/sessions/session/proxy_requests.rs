//! Requests in the name of an address without a client: a room, or the service itself.

use std::sync::Arc;

use conclave_cluster::delivery::request::Ask;
use conclave_xmpp::web_socket::Framing;
use conclave_xmpp::{BareJid, Session};
use tokio_util::sync::CancellationToken;

use super::OpenSession;
use crate::hub::Hub;

/// Why it is not known whether a request was carried out.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// The address takes no resource.
    #[error(transparent)]
    Address(#[from] conclave_xmpp::JidError),
    /// The node is shutting down.
    #[error("the node is shutting down; the outcome of the request is not known")]
    NodeEnds,
    /// The answer cannot be read.
    #[error(transparent)]
    Unread(#[from] std::io::Error),
}

/// Asks a shard in the name of `sender`, from a session that lives as long as the request. Returns the stanzas that come back, as
/// bytes.
pub async fn ask_as(hub: &Arc<Hub>, sender: &BareJid, shard: u16, ask: Ask) -> Result<Vec<u8>, Unanswered> {
    ask_once_as(hub, sender, hub.sessions.next_id(), shard, ask).await
}

/// The same from a session with this id. If the shard has logged a request with the same id, by any node, it does nothing.
pub(crate) async fn ask_once_as(hub: &Arc<Hub>, sender: &BareJid, id: u64, shard: u16, ask: Ask) -> Result<Vec<u8>, Unanswered> {
    let handle = hub.sessions.make(Session { jid: sender.with_resource("administration")?, id }, hub.generation_of(sender));
    hub.sessions.put(&handle);
    let mut session = OpenSession::of(hub, handle.clone(), &CancellationToken::new());
    let answered = session.requests.ask(shard, ask).await.await;
    answered.map_err(|_| Unanswered::NodeEnds)?;
    // The home has answered after everything that the request led to.
    let mut sent = Vec::new();
    session.outflow.batch(handle.outbound(), &handle.to, Framing::Stream).write(&mut sent).await?;
    Ok(sent)
}

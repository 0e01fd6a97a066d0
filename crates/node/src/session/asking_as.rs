//! Requests in the name of an address without a client: a room, or the service itself.

use std::sync::Arc;

use conclave_cluster::delivery::request::Ask;
use conclave_xmpp::BareJid;
use conclave_xmpp::web_socket::Framing;
use tokio_util::sync::CancellationToken;

use super::OpenSession;
use crate::hub::Hub;

/// Why it is not known whether a request was carried out.
#[derive(Debug, thiserror::Error)]
pub enum Unanswered {
    /// The address takes no resource.
    #[error(transparent)]
    Address(#[from] conclave_xmpp::JidError),
    /// The node ends.
    #[error("the node ends; whether it was done is not known")]
    NodeEnds,
    /// The answer cannot be read.
    #[error(transparent)]
    Unread(#[from] std::io::Error),
}

/// Asks a shard in the name of `sender`, from a session that lives as long as the request. Returns the stanzas that come back, as
/// bytes.
pub async fn ask_as(hub: &Arc<Hub>, sender: &BareJid, shard: u16, ask: Ask) -> Result<Vec<u8>, Unanswered> {
    let mut session = OpenSession::begin(hub, sender, "administration", &CancellationToken::new())?;
    let answered = session.requests.ask(shard, ask).await.await;
    answered.map_err(|_| Unanswered::NodeEnds)?;
    // The home has answered after everything that the request led to.
    let mut sent = Vec::new();
    let handle = session.handle().clone();
    session.outflow.batch(handle.outbound(), &handle.to, Framing::Stream).write(&mut sent).await?;
    Ok(sent)
}

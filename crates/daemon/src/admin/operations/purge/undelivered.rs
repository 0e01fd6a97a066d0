//! Wipes the direct messages of a purged sender that still wait for their recipients.

use conclave_accounts::features::wipes::Undelivered;
use conclave_node::Node;
use conclave_xmpp::{Feature, Timestamp};

use super::SenderMessages;
use super::scan::parse_sender;
use crate::admin::AdminError;

/// Does nothing, and returns false, unless this is the first step of a purge of all rooms.
pub(super) async fn wipe(asked: &SenderMessages, node: &Node) -> Result<bool, AdminError> {
    if asked.cursor.is_some() || asked.room.is_some() || !node.hub.service().has(Feature::DirectWipes) {
        return Ok(false);
    }

    let invalid = |name: &str| AdminError::invalid(format!("`{name}` must be a time such as 2036-01-31T14:05:09Z"));
    let since = Timestamp::parse_lower_bound(&asked.since).ok_or_else(|| invalid("since"))?;
    let until = asked.until.as_deref().map_or(Some(Timestamp(u64::MAX)), Timestamp::parse).ok_or_else(|| invalid("until"))?;
    let purged = Undelivered { sender: parse_sender(&asked.account, node)?, since, until };

    match node.hub.purge_undelivered(&purged).await.first() {
        Some(shard) => Err(AdminError::unavailable(format!("the home of shard {shard} is not responding; retry"))),
        None => Ok(true),
    }
}

//! Meta's leader erases the accounts and groups whose time in the trash is over. Rooms and files are their homes' to erase.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{Actor, TeamRequest};
use conclave_node::{Node, ticks};
use conclave_raft::Leader;
use conclave_xmpp::Timestamp;
use tracing::{debug, info};

/// How often the leader checks the deadlines.
const LOOK: Duration = Duration::from_secs(2);

/// How many accounts and groups one look erases. Each account starts work in every shard.
const ERASED_MAX: usize = 100;

/// Never returns.
pub(crate) async fn follow(node: Arc<Node>) {
    let mut leader = node.cluster.meta_group().leader();
    let mut looks = ticks::every(LOOK);

    loop {
        looks.tick().await;
        if matches!(leader.seen(), Leader::Us(_))
            && let Err(cause) = erase_due(&node).await
        {
            debug!("meta has not confirmed an erasure from the trash: {cause}; will retry");
        }
    }
}

async fn erase_due(node: &Node) -> Result<(), String> {
    let meta = node.cluster.meta().borrow().clone();
    let calendar = node.erasure.trash_calendar();

    let accounts = meta.accounts().trashed_from(Timestamp(0)).take_while(|(_, trashed)| calendar.is_due(trashed.since));
    for (account, trashed) in accounts.take(ERASED_MAX) {
        node.accounts.erase(account, trashed.since, &Actor::Socket).await.map_err(|error| error.to_string())?;
    }

    for deleted in meta.teams().trashed().filter(|deleted| calendar.is_due(deleted.since)).take(ERASED_MAX) {
        let request = TeamRequest::Erase { id: deleted.team.id, since: deleted.since };
        node.cluster.ask(request.into()).await.map_err(|error| error.to_string())?;
        info!(name: "group_erased", group = deleted.team.id, "group erased from the trash");
    }
    Ok(())
}

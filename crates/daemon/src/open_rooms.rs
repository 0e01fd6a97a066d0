//! Tells the operator how many rooms the users of every server can enter and read.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::answer::ShardRoomRow;
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_meta::SITE_ONLY_ROOMS;
use conclave_node::Node;
use tokio::time::sleep;
use tracing::warn;

/// How many rooms one request gets from each shard.
const PAGE_ROOMS: u32 = 1000;

/// The pause after a count for which a shard had no home.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Warns once after the start of a node that federates, because the line `s2s` also opens the rooms from before it.
pub(crate) async fn warn_at_start(node: Arc<Node>) {
    while federates(&node) && !node.hub.service().site_only_rooms {
        match count(&node).await {
            Some(0) => return,
            Some(rooms) => return warn!("{}", warning(rooms)),
            None => sleep(RETRY_PAUSE).await,
        }
    }
}

fn federates(node: &Node) -> bool {
    node.settings.has_s2s() && node.settings.s2s_push_only.is_empty()
}

/// Whether this node lets users of other domains reach the rooms: by federation, a host or a component.
pub(crate) fn admits_strangers(node: &Node) -> bool {
    federates(node) || !node.settings.host.is_empty() || !node.settings.component_listen.is_empty()
}

/// The warning for a change of [`SITE_ONLY_ROOMS`] to `value`.
pub(crate) async fn warning_for(node: &Node, value: &str) -> Option<String> {
    if value != "false" {
        return None;
    }
    count(node).await.filter(|rooms| *rooms > 0).map(warning)
}

fn warning(rooms: usize) -> String {
    let rooms = if rooms == 1 { "1 room".to_owned() } else { format!("{rooms} rooms") };
    format!(
        "federation opens {rooms}, with all that is archived there, to the users of other servers; \
         `conclave settings set {SITE_ONLY_ROOMS} true` closes them"
    )
}

/// The rooms that would admit any stranger while the setting is off. `None` if a shard does not answer.
async fn count(node: &Node) -> Option<usize> {
    let mut which = WhichRooms::new(String::new(), PAGE_ROOMS);
    let mut open = 0;
    loop {
        let (mut rooms, has_more) = node.hub.rooms(&which).await.ok()?;
        open += rooms.iter().filter(|room| is_open(room)).count();

        match rooms.pop().filter(|_| has_more) {
            Some(last) => which.after = last.jid,
            None => return Some(open),
        }
    }
}

fn is_open(room: &ShardRoomRow) -> bool {
    !room.traits.iter().any(|name| matches!(name.as_str(), "members-only" | "password" | "site-only"))
}

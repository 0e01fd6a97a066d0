//! The data that a lowered limit or a wrong clock hides.

use conclave_cluster::erasure::{AS_ARCHIVE, HoldCause, Limit};
use conclave_node::Node;
use conclave_node::storage::erasure::{LISTED_LIMITS, Overdue};
use conclave_xmpp::Feature;

use super::{TrashLine, silent};
use crate::admin::AdminError;
use crate::admin::operations::settings::SetSetting;

pub(super) fn named(item: &str) -> Option<Limit> {
    Limit::named(item).filter(|limit| LISTED_LIMITS.contains(limit))
}

/// `None` if there is nothing to undo or to erase.
pub(super) fn line(node: &Node, Overdue { limit, hold, bytes }: &Overdue) -> Option<TrashLine> {
    let cause = match hold.cause {
        HoldCause::Lowered(0) => format!("lowered from no limit to {}", node.erasure.value_of(*limit)),
        HoldCause::Lowered(former) => format!("lowered from {former} to {}", node.erasure.value_of(*limit)),
        _ if *bytes == 0 => return None,
        HoldCause::Clock => "expired by a jump of the time".to_owned(),
        HoldCause::NewReplica => "expired, but new on a node".to_owned(),
    };

    let name = limit.key().to_owned();
    Some(TrashLine { id: name.clone(), kind: "limit".to_owned(), name, cause, bytes: *bytes, seconds_left: hold.left_ms / 1000 })
}

/// Sets a lowered limit back. A node that is down must not prevent that, so this node's samples decide then.
pub(super) async fn undo(node: &Node, limit: Limit) -> Result<String, AdminError> {
    let (key, value) = (limit.key(), node.erasure.value_of(limit));
    let hold = match node.erasure.describe(true, &[]).await {
        Ok(described) => {
            described.overdue.get(&limit).filter(|overdue| line(node, overdue).is_some()).map(|overdue| overdue.hold)
        }
        Err(nodes) => {
            let own = node.erasure.hold(limit).filter(|hold| matches!(hold.cause, HoldCause::Lowered(_)));
            Some(own.ok_or_else(|| silent(&nodes))?)
        }
    };

    match hold.map(|hold| hold.cause) {
        None => Ok(format!("`{key}` is {value}, and hides nothing that can be brought back")),
        Some(HoldCause::Lowered(former)) => {
            let setting = SetSetting { key: key.to_owned(), value: former.to_string(), now: false };
            let stored = if follows_archive(node, limit) { AS_ARCHIVE.to_owned() } else { value.to_string() };
            setting.replace(node, Some(stored)).await?;
            Ok(format!("`{key}` is {former} again; it was {value}"))
        }
        Some(HoldCause::Clock | HoldCause::NewReplica) => Err(AdminError::conflict(format!(
            "the nodes know no earlier value of `{key}`; raise it with `conclave settings set`. If the clocks are wrong, correct \
             them and run `conclave cluster repair-time`"
        ))),
    }
}

/// Makes all nodes erase by the present `value` of a limit.
pub(in crate::admin::operations) async fn erase_now(node: &Node, limit: Limit, value: u64) -> Result<(), AdminError> {
    // At a lower level, nothing waits.
    if !node.cluster.meta().borrow().has(Feature::Trash) {
        return Ok(());
    }

    let mut released = node.erasure.release_everywhere(limit, value).await;
    if limit == Limit::ArchiveDays && follows_archive(node, Limit::FilesDays) {
        released = released.and(node.erasure.release_everywhere(Limit::FilesDays, value).await);
    }

    released.map_err(|nodes| {
        let AdminError { reason, text } = silent(&nodes);
        let key = limit.key();
        AdminError {
            reason,
            text: format!("`{key}` is {value}, and the other nodes erase what is beyond it now, but there is {text}"),
        }
    })
}

fn follows_archive(node: &Node, limit: Limit) -> bool {
    limit.follows_archive_in(node.cluster.meta().borrow().service())
}

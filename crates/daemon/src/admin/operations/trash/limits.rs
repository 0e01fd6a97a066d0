//! The data that a lowered limit or a wrong clock hides.

use conclave_cluster::erasure::HoldCause;
use conclave_meta::{AS_ARCHIVE, ApiRight, Limit};
use conclave_node::Node;
use conclave_node::storage::erasure::{LISTED_LIMITS, Overdue};

use super::{Kind, Selection, TrashRow, check_person, missing, silent};
use crate::admin::operations::settings::SetSetting;
use crate::admin::{AdminContext, AdminError, AdminResult};

/// The id of such an item is the name of its setting.
pub(super) struct Limits;

#[tonic::async_trait]
impl Kind for Limits {
    fn name(&self) -> &'static str {
        "limit"
    }

    fn right(&self) -> ApiRight {
        ApiRight::Rooms
    }

    fn is_id(&self, text: &str) -> bool {
        named(text).is_some()
    }

    async fn list(&self, node: &Node, selection: &Selection<'_>) -> AdminResult<Vec<TrashRow>> {
        let after = selection.after.and_then(named);
        let is_wanted = |limit: &Limit| Some(*limit) > after && selection.name.is_none_or(|name| name == limit.key());
        if !LISTED_LIMITS.iter().any(is_wanted) {
            return Ok(Vec::new());
        }

        let described = node.erasure.describe(true, &[]).await;
        let lines = described.overdue.values().filter(|overdue| is_wanted(&overdue.limit)).filter_map(|one| line(node, one));
        Ok(lines.map(|line| TrashRow { silent_nodes: described.silent.clone(), ..line }).collect())
    }

    /// Finds a limit that hides nothing too, so that a repeated undo or erasure is harmless.
    async fn with_id(&self, _: &Node, id: &str) -> AdminResult<Option<TrashRow>> {
        Ok(named(id).map(bare_line))
    }

    async fn undo(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        undo(context.node(), named(id).ok_or_else(|| missing(id))?).await
    }

    async fn erase(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        check_person(context.actor, "erase what a limit hides, except with `now` when it sets the limit")?;
        let limit = named(id).ok_or_else(|| missing(id))?;

        let node = context.node();
        erase_now(node, limit, node.erasure.value_of(limit)).await?;
        Ok(format!("the nodes erase what is beyond `{}` now", limit.key()))
    }
}

fn named(item: &str) -> Option<Limit> {
    Limit::named(item).filter(|limit| LISTED_LIMITS.contains(limit))
}

fn bare_line(limit: Limit) -> TrashRow {
    let name = limit.key().to_owned();
    TrashRow { id: name.clone(), kind: Limits.name().to_owned(), name, ..TrashRow::default() }
}

/// `None` if there is nothing to undo or to erase.
fn line(node: &Node, Overdue { limit, hold, bytes }: &Overdue) -> Option<TrashRow> {
    let cause = match hold.cause {
        HoldCause::Lowered(0) => format!("lowered from no limit to {}", node.erasure.value_of(*limit)),
        HoldCause::Lowered(former) => format!("lowered from {former} to {}", node.erasure.value_of(*limit)),
        _ if *bytes == 0 => return None,
        HoldCause::Clock => "expired by a jump of the time".to_owned(),
        HoldCause::NewReplica => "expired, but new on a node".to_owned(),
    };

    Some(TrashRow { cause, bytes: *bytes, seconds_left: hold.left_ms / 1000, ..bare_line(*limit) })
}

/// Sets a lowered limit back. A node that is down must not prevent that, so the samples of the others decide then.
async fn undo(node: &Node, limit: Limit) -> Result<String, AdminError> {
    let described = node.erasure.describe(true, &[]).await;

    // A number would end the tie between the two settings.
    let of_messages = described.overdue.get(&Limit::ArchiveDays).map(|overdue| overdue.hold.cause);
    let has_followed = follows_archive(node, limit) && matches!(of_messages, Some(HoldCause::Lowered(_)));
    let limit = if has_followed { Limit::ArchiveDays } else { limit };

    let (key, value) = (limit.key(), node.erasure.value_of(limit));
    let hold = described.overdue.get(&limit).filter(|overdue| line(node, overdue).is_some()).map(|overdue| overdue.hold);

    let is_lowered = hold.is_some_and(|hold| matches!(hold.cause, HoldCause::Lowered(_)));
    if !is_lowered && !described.silent.is_empty() {
        return Err(silent(&described.silent));
    }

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

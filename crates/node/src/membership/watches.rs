//! Watch channels that fire only for some changes of meta. A node has a task for each shard, and most changes do not concern
//! those tasks.

use crate::tasks;
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::Meta;
use tokio::sync::watch;
use tokio::time::sleep;

/// How long changes of nodes or shard placements are batched after the first one. Such changes come in bursts: a new cluster
/// makes one per shard.
const PLACES_PAUSE: Duration = Duration::from_millis(100);

/// A watch of meta that fires only when the live incarnations, the deleted accounts or the groups change.
pub fn lives(meta: watch::Receiver<Arc<Meta>>) -> watch::Receiver<Arc<Meta>> {
    narrowed(meta, Meta::has_lives_of, None)
}

/// A watch of meta that fires only when a node or a placement changes.
pub(crate) fn places(meta: watch::Receiver<Arc<Meta>>) -> watch::Receiver<Arc<Meta>> {
    narrowed(meta, |one, other| one.topology().has_places_of(other.topology()), Some(PLACES_PAUSE))
}

fn narrowed(
    mut meta: watch::Receiver<Arc<Meta>>,
    is_same: fn(&Meta, &Meta) -> bool,
    pause: Option<Duration>,
) -> watch::Receiver<Arc<Meta>> {
    let (narrowed, receiver) = watch::channel(meta.borrow_and_update().clone());
    tasks::spawn(async move {
        while meta.changed().await.is_ok() {
            let now = meta.borrow_and_update().clone();
            let has_changed = narrowed.send_if_modified(|last| {
                let former = std::mem::replace(last, now);
                !is_same(&former, last)
            });
            if let Some(pause) = pause.filter(|_| has_changed) {
                sleep(pause).await;
            }
        }
    });
    receiver
}

/// Wakes the receivers only if `value` differs from the last one.
pub(super) fn send_if_new<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|last| std::mem::replace(last, value) != *last);
}

//! Watches of a part of meta. A node has a task for each shard, and most changes of meta mean nothing to them.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::meta::Meta;
use tokio::sync::watch;
use tokio::time::sleep;

/// After a change of the places, later ones are gathered for so long. A new cluster has one for each shard.
const PLACES_PAUSE: Duration = Duration::from_millis(100);

/// Meta as it was at the last change of the living incarnations or of the deleted accounts.
pub fn lives(meta: watch::Receiver<Arc<Meta>>) -> watch::Receiver<Arc<Meta>> {
    narrowed(meta, Meta::has_lives_of, None)
}

/// Meta as it was at the last change of a node or of a placement.
pub(super) fn places(meta: watch::Receiver<Arc<Meta>>) -> watch::Receiver<Arc<Meta>> {
    narrowed(meta, Meta::has_places_of, Some(PLACES_PAUSE))
}

fn narrowed(
    mut meta: watch::Receiver<Arc<Meta>>,
    is_same: fn(&Meta, &Meta) -> bool,
    pause: Option<Duration>,
) -> watch::Receiver<Arc<Meta>> {
    let (narrowed, receiver) = watch::channel(meta.borrow_and_update().clone());
    tokio::spawn(async move {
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

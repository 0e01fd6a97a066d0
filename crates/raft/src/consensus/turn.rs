//! Serialises starting, stopping and deleting a group. Two openraft instances on one log could vote for different candidates.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::OwnedMutexGuard;
use tokio_util::sync::CancellationToken;

use crate::GroupId;
use crate::node::held;

/// One lock for each Raft group, so that only one task at a time starts or stops the group.
#[derive(Default)]
pub(crate) struct Turns(Mutex<BTreeMap<GroupId, Arc<Turn>>>);

#[derive(Default)]
struct Turn {
    lock: Arc<tokio::sync::Mutex<()>>,
    /// Cancelling this token interrupts the task that is starting the group.
    starting: Mutex<CancellationToken>,
}

/// A guard that gives exclusive control of a group until it is dropped.
pub(crate) struct GroupGuard {
    /// Cancelled when another task wants to stop the group. A task that is still starting the group then gives up.
    pub interrupted: CancellationToken,
    _lock: OwnedMutexGuard<()>,
}

impl Turns {
    /// Takes the group's lock, so that the caller can start the group.
    pub async fn lock_for_start(&self, group: GroupId) -> GroupGuard {
        let turn = self.of(group);
        let lock = turn.lock.clone().lock_owned().await;
        let interrupted = CancellationToken::new();
        *held(&turn.starting) = interrupted.clone();
        GroupGuard { interrupted, _lock: lock }
    }

    /// Takes the group's lock, so that the caller can stop the group. Interrupts any task that is still starting the group.
    pub async fn lock_for_stop(&self, group: GroupId) -> GroupGuard {
        let turn = self.of(group);
        held(&turn.starting).cancel();
        let lock = turn.lock.clone().lock_owned().await;
        GroupGuard { interrupted: CancellationToken::new(), _lock: lock }
    }

    fn of(&self, group: GroupId) -> Arc<Turn> {
        held(&self.0).entry(group).or_default().clone()
    }
}

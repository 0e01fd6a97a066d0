//! Serialises starting, stopping and deleting a group. Two openraft instances on one log could vote for different candidates.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::OwnedMutexGuard;
use tokio_util::sync::CancellationToken;

use crate::GroupId;
use crate::node::held;

/// One lock for each group.
#[derive(Default)]
pub(crate) struct Turns(Mutex<BTreeMap<GroupId, Arc<Turn>>>);

#[derive(Default)]
struct Turn {
    lock: Arc<tokio::sync::Mutex<()>>,
    /// Interrupts the start that is in progress.
    starting: Mutex<CancellationToken>,
}

/// A guard that gives exclusive control of a group until it is dropped.
pub(crate) struct Mine {
    /// Cancelled when another task wants to stop the group. A task that is still starting the group then gives up.
    pub interrupted: CancellationToken,
    _lock: OwnedMutexGuard<()>,
}

impl Turns {
    /// Locks the group in order to start it.
    pub async fn start(&self, group: GroupId) -> Mine {
        let turn = self.of(group);
        let lock = turn.lock.clone().lock_owned().await;
        let interrupted = CancellationToken::new();
        *held(&turn.starting) = interrupted.clone();
        Mine { interrupted, _lock: lock }
    }

    /// Locks the group in order to stop it, and interrupts a start that is in progress.
    pub async fn stop(&self, group: GroupId) -> Mine {
        let turn = self.of(group);
        held(&turn.starting).cancel();
        let lock = turn.lock.clone().lock_owned().await;
        Mine { interrupted: CancellationToken::new(), _lock: lock }
    }

    fn of(&self, group: GroupId) -> Arc<Turn> {
        held(&self.0).entry(group).or_default().clone()
    }
}

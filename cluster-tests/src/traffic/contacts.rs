//! Accounts with a phone and a desk, which write to each other and keep contacts. Phones resume their sessions. Desks have no stream
//! management. They play beside the people in the rooms, with accounts of their own.
//!
//! | phase | what the devices do |
//! |---|---|
//! | setting | log in, and subscribe to most of the others |
//! | safety, heal | what their dice say; after each login they catch up from their last stanza id |
//! | liveness | send a few more messages, and fall silent; some go or stay offline |
//! | looking | log in if they must, and read their lists and their whole archive |

pub(crate) mod client_state;
mod conversation;
mod device;
mod reading;
pub(crate) mod wishes;
pub(crate) mod writing;

use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Duration, timeout};

use self::device::Device;
use super::cast::bare;
use super::recorder::Recorder;
use crate::arena::doors::Doors;
use crate::judge::{AccountEvent, Event, Phase};

/// The accounts that the cluster must have. Each of the simulation's two shards has one that is never deleted.
pub const NAMES: [&str; 5] = ["ada", "ben", "cleo", "dora", DELETED];

/// A run may delete this account and create it again.
pub(crate) const DELETED: &str = "eve";

pub(crate) const PHONE: &str = "phone";
pub(crate) const RESOURCES: [&str; 2] = [PHONE, "desk"];

/// What all devices share.
pub struct Surroundings {
    pub seed: u64,
    /// Whether the devices do little and keep their sessions, so that these outlive an upgrade.
    pub is_steady: bool,
    pub doors: Doors,
    pub recorder: Recorder,
    pub phase: watch::Receiver<Phase>,
    pub progress: watch::Sender<Progress>,
}

/// How far the play is.
#[derive(Clone, Copy, Default, Debug)]
pub struct Progress {
    /// The number of devices that have completed a login.
    arrived: usize,
    /// The number of devices that have read everything at the end.
    audited: usize,
    deletion: Deletion,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
enum Deletion {
    #[default]
    NotBegun,
    UnderWay,
    Recreated,
}

/// The devices, at work. Dropping this ends them.
pub struct Contacts {
    pub around: Arc<Surroundings>,
    devices: JoinSet<()>,
}

impl Contacts {
    pub fn begin(around: Surroundings) -> Contacts {
        let around = Arc::new(around);
        let all = NAMES.into_iter().flat_map(|name| RESOURCES.map(|resource| (name, resource))).zip(0..);
        let devices = all.map(|((name, resource), at)| Device::new(around.clone(), name, resource, at).play()).collect();
        Contacts { around, devices }
    }

    pub async fn arrived(&self, limit: Duration) -> Result<(), String> {
        self.all("logged in", limit, |progress| progress.arrived).await
    }

    /// The phase must be looking.
    pub async fn audited(&self, limit: Duration) -> Result<(), String> {
        self.all("read their lists and archives", limit, |progress| progress.audited).await
    }

    async fn all(&self, what: &str, limit: Duration, count: fn(&Progress) -> usize) -> Result<(), String> {
        let (mut progress, all) = (self.around.progress.subscribe(), self.devices.len());
        let waited = timeout(limit, progress.wait_for(|progress| count(progress) == all)).await.map(drop);
        waited.map_err(|_| format!("only {} of {all} devices have {what} after {limit:?}", count(&progress.borrow())))
    }
}

impl Surroundings {
    /// Lets `recreate` delete an account and add it again. Its devices begin no session meanwhile, so the judge knows to which of the
    /// two accounts each session belongs.
    pub fn replace_account(&self, recreate: impl FnOnce(&str) -> Result<(), String>) -> Result<(), String> {
        let announce = |event, deletion| {
            self.recorder.record(&bare(DELETED), 0, "", Event::Account(event));
            self.progress.send_modify(|progress| progress.deletion = deletion);
        };
        announce(AccountEvent::Deleting, Deletion::UnderWay);
        recreate(DELETED).map(|()| announce(AccountEvent::Recreated, Deletion::Recreated))
    }

    fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    fn deletion_of(&self, name: &str) -> Deletion {
        if name == DELETED { self.progress.borrow().deletion } else { Deletion::NotBegun }
    }
}

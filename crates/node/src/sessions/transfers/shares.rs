//! Keeps the files of one account from taking all transfers of a node.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use conclave_xmpp::BareJid;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::TransferError;
use crate::locks::Locked;

pub(super) struct Shares {
    max: usize,
    by_account: Mutex<BTreeMap<BareJid, Arc<Semaphore>>>,
}

impl Shares {
    pub fn new(max: usize) -> Shares {
        Shares { max, by_account: Mutex::default() }
    }

    pub fn take(&self, account: &BareJid) -> Result<OwnedSemaphorePermit, TransferError> {
        let mut shares = self.by_account.locked();
        shares.retain(|_, share| share.available_permits() < self.max);
        let share = shares.entry(account.clone()).or_insert_with(|| Arc::new(Semaphore::new(self.max))).clone();
        share
            .try_acquire_owned()
            .map_err(|_| TransferError::Unavailable("too many transfers of this uploader's files are under way"))
    }
}

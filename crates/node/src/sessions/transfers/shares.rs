//! The transfers under way at this node. The rules of their limits are in `conclave_accounts::files`.

use std::sync::Mutex;

use conclave_accounts::files::{Admission, Transfer};
use tokio_util::sync::CancellationToken;

use super::TransferError;
use crate::listeners::descriptors::{Descriptor, Purpose};
use crate::locks::Locked;

pub(super) const NODE_FULL: TransferError = TransferError::Unavailable("the server has too many transfers under way");
const ACCOUNT_FULL: TransferError = TransferError::Unavailable("too many transfers of this uploader's files are under way");

/// The oldest transfer comes first.
#[derive(Default)]
pub(super) struct Shares(Mutex<Vec<Running>>);

struct Running {
    transfer: Transfer,
    ended: CancellationToken,
}

/// The right to one transfer.
pub(super) struct Permit {
    /// Cancelled when the transfer is evicted, or the permit is dropped.
    pub ended: CancellationToken,
    /// For the temporary file, and for the connection to the bucket.
    _descriptors: [Descriptor; 2],
}

impl Shares {
    pub fn take(&self, transfer: Transfer) -> Result<Permit, TransferError> {
        let descriptor = || Descriptor::take(Purpose::Client).ok_or(NODE_FULL);
        let permit = Permit { ended: CancellationToken::new(), _descriptors: [descriptor()?, descriptor()?] };

        let mut running = self.0.locked();
        running.retain(|other| !other.ended.is_cancelled());
        let others: Vec<&Transfer> = running.iter().map(|other| &other.transfer).collect();

        match transfer.admission(&others) {
            Admission::Free => {}
            Admission::Evicting(file) => {
                // The newest download loses the least.
                let newest = running.iter().rfind(|other| other.transfer.is_download && other.transfer.file == file);
                newest.ok_or(NODE_FULL)?.ended.cancel();
            }
            Admission::AccountFull => return Err(ACCOUNT_FULL),
            Admission::NodeFull => return Err(NODE_FULL),
        }

        running.push(Running { transfer, ended: permit.ended.clone() });
        Ok(permit)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.ended.cancel();
    }
}

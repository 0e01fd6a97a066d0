//! Whether the settings let a node start with its data directory. Nothing is written.

use crate::membership::{ClusterError, identity};
use crate::settings::{Member, Settings};

impl Settings {
    /// The node that the data directory belongs to. `None`: it is empty, and may become a new node.
    ///
    /// # Errors
    /// The identity cannot be read, or the directory is empty and the settings forbid a new node.
    pub fn member(&self) -> Result<Option<Member>, ClusterError> {
        if let Some(identity::StoredIdentity { record, .. }) = identity::load(&self.dir)? {
            return Ok(Some(Member { cluster: record.cluster, node: record.node, address: record.address }));
        }
        identity::check_free(&self.dir)?;
        let has_seeds = self.entering.as_ref().is_some_and(|entering| !entering.seeds.is_empty());
        let setting = match (&self.cluster, self.never_enters, has_seeds) {
            (_, true, true) => return Err(ClusterError::NeverEnters(self.dir.clone())),
            (_, true, false) => "`enter` is \"never\"".to_owned(),
            (Some(cluster), false, false) => format!("`cluster` is {cluster:?}"),
            (_, false, _) => return Ok(None),
        };
        Err(ClusterError::Failed(format!(
            "{} is empty, and {setting}: is its disk mounted? To join a cluster as a new node, use `conclave cluster join`. To \
             create a new, empty cluster, remove that setting",
            self.dir.display()
        )))
    }
}

//! What a node keeps on disk beside its Raft logs: archives, uploaded files and backups, and the space that they take.

pub mod archives;
pub mod backup;
pub mod files;
pub mod restore;
pub mod space;

use crate::membership::Cluster;

/// Delays the removal of a shard's replica until the remaining ones have its archive and its files.
pub fn guard_removals(cluster: &Cluster, archives: archives::Archives, files: files::FilesService) {
    cluster.guard_removals(Box::new(move |raft, shard, old, staying| {
        let (archives, files) = (archives.clone(), files.clone());
        Box::pin(
            async move { archives.may_go(raft, shard, old, staying).await && files.allows_removal(shard, old, staying).await },
        )
    }));
}

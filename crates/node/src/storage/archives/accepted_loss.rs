//! Makes archives usable again after they have lost files that no other node has.

use std::io;
use std::path::Path;

use conclave_archive::Damage;
use conclave_raft::Stopped;

use super::wipe::repeat_wipes;
use super::{DIR, archive_dir, open_archive};
use crate::membership::group_of;

/// Drops the unreadable parts of a stopped node's archives, and keeps every intact message. Returns what was lost. After its next
/// start, the node gets back what other replicas have.
///
/// In a single-node cluster, pass the node's Raft log as `log`. New entries will reuse the indexes beyond the log's end, so
/// messages with those indexes are dropped too.
pub fn accept_loss(node: &Path, log: Option<&Stopped>) -> io::Result<Vec<Damage>> {
    let mut lost = Vec::new();
    let all = match std::fs::read_dir(node.join(DIR)) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(lost),
        all => all?,
    };
    for entry in all {
        let Some(shard) = entry?.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        let mut archive = open_archive(&archive_dir(node, shard))?;
        for segment in archive.segments() {
            // The result can be ignored, because the archive remembers any damage that `verify` finds.
            let _ = archive.verify(&segment.name);
        }
        lost.extend(archive.accept_loss()?);
        // Wipe the retracted and deleted messages again. The original wipes skipped any that were unreadable at the time.
        repeat_wipes(&mut archive)?;
        if let Some(log) = log {
            let last = log.replicas().get(&group_of(shard)).map_or(0, |replica| replica.index);
            archive.truncate_from(last + 1)?;
        }
    }
    Ok(lost)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use conclave_archive::Record;
    use conclave_raft::{NodeId, OpenError, Restoring};

    use super::*;

    #[test]
    fn what_the_log_lost_goes_and_what_is_whole_stays() {
        let root = tempfile::tempdir().unwrap();
        let node = root.path().join("node");
        let mut made = Restoring::begin(&node, "raft").unwrap();
        // The log of the shard ends here.
        made.put(group_of(2), 5, std::iter::empty::<Result<_, OpenError>>()).unwrap();
        made.finish("c", NodeId(1)).unwrap();
        let dir = archive_dir(&node, 2);
        let mut archive = open_archive(&dir).unwrap();
        let record = |index| Record { index, owner: 1, body: vec![b'a'; 30], ..Record::default() };
        (1..=8).for_each(|index| archive.append(&record(index)).unwrap());
        archive.sync().unwrap();
        let path = dir.join(&archive.segments()[0].name);
        drop(archive);
        let mut bytes = fs::read(&path).unwrap();
        // Within the body of the first record.
        bytes[80] ^= 1;
        fs::write(path, bytes).unwrap();
        let lost = accept_loss(&node, Some(&Stopped::open(&node.join("raft")).unwrap())).unwrap();
        assert_eq!(lost.len(), 1, "{lost:?}");
        let mut archive = open_archive(&dir).unwrap();
        assert_eq!((archive.damaged(), archive.last()), (vec![], Some((5, 0))));
        let found: Vec<u64> = (1..=8).filter(|index| archive.reader().get(1, *index, 0).unwrap().is_some()).collect();
        assert_eq!(found, [2, 3, 4, 5]);
        archive.append(&record(6)).unwrap();
        assert_eq!(archive.last(), Some((6, 0)), "its place is used again");
    }
}

//! Divides the transfers of a node among accounts and files.
//!
//! Anybody who has a URL can fill a limit with slow downloads. So at a limit, the busiest file gives up a download for the others.

use std::collections::BTreeMap;

use conclave_xmpp::BareJid;

use super::FileId;

/// The maximum number of transfers at a node. Each holds one piece in memory, so all hold 256 MiB.
const TRANSFERS_MAX: usize = 1024;

/// The part of `TRANSFERS_MAX` for the files of one account. A client sends an album at once, and a room fetches a picture at once.
const ACCOUNT_UPLOADS_MAX: usize = 64;
const ACCOUNT_DOWNLOADS_MAX: usize = 512;

/// An upload or a download.
#[derive(Clone, Debug)]
pub struct Transfer {
    /// The uploader of the file.
    pub owner: BareJid,
    /// The file.
    pub file: FileId,
    /// Only downloads give way, because a client can resume them.
    pub is_download: bool,
}

/// Whether a transfer may begin.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Admission {
    /// No limit is reached.
    Free,
    /// It takes the place of the newest download of this file.
    Evicting(FileId),
    /// The files of its account have too many transfers.
    AccountFull,
    /// The node has too many transfers.
    NodeFull,
}

impl Transfer {
    /// Judges this transfer by those that are under way.
    pub fn admission(&self, running: &[&Transfer]) -> Admission {
        debug_assert!(running.len() <= TRANSFERS_MAX, "a transfer has begun without admission");

        let own = running.iter().filter(|other| other.is_download == self.is_download && other.owner == self.owner).count();
        let own_max = if self.is_download { ACCOUNT_DOWNLOADS_MAX } else { ACCOUNT_UPLOADS_MAX };
        if own >= own_max {
            let busier = self.busier_file(running).filter(|_| self.is_download);
            return busier.map_or(Admission::AccountFull, Admission::Evicting);
        }
        if running.len() < TRANSFERS_MAX {
            return Admission::Free;
        }

        // With a lead of only one, two accounts would evict each other in turn.
        let owners = running.iter().filter(|other| other.is_download).map(|other| &other.owner);
        let busier = match most_frequent(owners, own + 2) {
            Some(owner) => most_frequent(downloads_of(owner, running), 1),
            None => self.busier_file(running),
        };
        busier.map_or(Admission::NodeFull, Admission::Evicting)
    }

    /// The busiest file of the same account, if it has at least two more downloads than this file.
    fn busier_file(&self, running: &[&Transfer]) -> Option<FileId> {
        let own = downloads_of(&self.owner, running).filter(|file| *file == self.file).count();
        most_frequent(downloads_of(&self.owner, running), own + 2)
    }
}

fn downloads_of(owner: &BareJid, running: &[&Transfer]) -> impl Iterator<Item = FileId> {
    running.iter().filter(move |transfer| transfer.is_download && transfer.owner == *owner).map(|transfer| transfer.file)
}

/// The most frequent item, if it occurs at least `times_min` times.
fn most_frequent<T: Ord>(items: impl Iterator<Item = T>, times_min: usize) -> Option<T> {
    let mut counts = BTreeMap::<T, usize>::new();
    for item in items {
        *counts.entry(item).or_default() += 1;
    }

    let (item, times) = counts.into_iter().max_by_key(|(_, times)| *times)?;
    (times >= times_min).then_some(item)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(number: u8) -> FileId {
        let mut id = FileId::default();
        id.0[0] = number;
        id
    }

    fn get(owner: &str, number: u8) -> Transfer {
        Transfer { owner: BareJid::from_stored(&format!("{owner}@h")), file: file(number), is_download: true }
    }

    fn put(owner: &str) -> Transfer {
        Transfer { is_download: false, ..get(owner, 0) }
    }

    #[test]
    fn at_a_limit_the_busiest_file_gives_way_to_others() {
        let account_full = [(get("ann", 1), 256), (get("ann", 2), 255), (get("ann", 3), 1), (put("ann"), 64)];
        let node_full = [(get("ann", 1), 300), (get("ann", 2), 200), (get("bob", 3), 499), (put("cy"), 25)];

        for (groups, new, expected) in [
            (&account_full, get("ann", 1), Admission::AccountFull),
            (&account_full, get("ann", 2), Admission::AccountFull),
            (&account_full, get("ann", 3), Admission::Evicting(file(1))),
            (&account_full, put("ann"), Admission::AccountFull),
            (&account_full, get("bob", 4), Admission::Free),
            (&node_full, get("cy", 4), Admission::Evicting(file(1))),
            (&node_full, put("cy"), Admission::Evicting(file(1))),
            (&node_full, get("bob", 4), Admission::Evicting(file(3))),
            (&node_full, get("bob", 3), Admission::NodeFull),
        ] {
            let running: Vec<&Transfer> = groups.iter().flat_map(|(transfer, times)| vec![transfer; *times]).collect();
            assert_eq!(new.admission(&running), expected, "{new:?}");
        }
    }
}

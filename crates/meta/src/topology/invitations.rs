//! Invitations for new nodes to join the cluster. An invitation expires if it stays open for too long.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::decide::Decided;
use crate::{MetaChange, MetaDone, MetaRefusal, NodeEntry, NodeState, Topology};

/// The maximum number of nodes that are invited to the cluster and have not joined. Each costs a certificate, and an entry in
/// every replica of meta.
pub(super) const INVITED_MAX: usize = 64;

impl Topology {
    /// The nodes that are invited to the cluster and have not joined. Their invitations are eventually
    /// [withdrawn](crate::MetaRequest::Withdraw). Omits the cluster's initial nodes, whose invitations never expire.
    pub fn open_invitations(&self) -> BTreeSet<u32> {
        let open = |entry: &NodeEntry| entry.state == NodeState::Invited && entry.runs_out;
        self.nodes.iter().filter(|(_, entry)| open(entry)).map(|(node, _)| *node).collect()
    }

    pub(crate) fn invite(&self, peer: &str) -> Decided {
        let open = self.nodes.values().filter(|entry| entry.state == NodeState::Invited).count();
        if open >= INVITED_MAX {
            return Err(MetaRefusal::TooManyInvited { max: INVITED_MAX as u32 });
        }
        let node = self.head.last_node.checked_add(1).ok_or(MetaRefusal::NoNumberLeft)?;
        let succeeds = self.down_at(peer);
        let invited = MetaChange::Node(node, NodeEntry { runs_out: true, succeeds, ..NodeEntry::invited(peer.to_owned()) });
        Ok((vec![invited], MetaDone::Invited(node)))
    }

    /// Withdraws a node's invitation to the cluster, unless the node has joined meanwhile.
    pub(crate) fn withdraw(&self, node: u32) -> Vec<MetaChange> {
        self.open_invitations().take(&node).map(MetaChange::Forget).into_iter().collect()
    }
}

/// The unused invitations to join the cluster, each with the time when meta's leader first saw it. A new leader restarts these
/// timers. They use its monotonic clock, because the nodes' wall clocks may be hours apart.
#[derive(Debug, Default)]
pub struct OpenInvitations {
    term: Option<u64>,
    since: BTreeMap<u32, Duration>,
}

impl OpenInvitations {
    /// Returns the nodes whose invitations have expired. `open` lists the nodes that are invited but have not joined. An
    /// invitation expires after the duration `max`. A new Raft `term` restarts all timers.
    pub fn look(&mut self, term: u64, now: Duration, open: &BTreeSet<u32>, max: Duration) -> Vec<u32> {
        if self.term != Some(term) {
            *self = OpenInvitations { term: Some(term), since: BTreeMap::new() };
        }
        self.since.retain(|node, _| open.contains(node));
        let over = |node: &u32| now.saturating_sub(*self.since.entry(*node).or_insert(now)) >= max;
        open.iter().copied().filter(over).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks for expired invitations at this minute, with a limit of one hour.
    fn look(seen: &mut OpenInvitations, term: u64, minutes: u64, open: &[u32]) -> Vec<u32> {
        let open = open.iter().copied().collect();
        seen.look(term, Duration::from_secs(60 * minutes), &open, Duration::from_secs(3600))
    }

    #[test]
    fn an_invitation_runs_out_an_hour_after_the_leader_saw_it_first() {
        let mut seen = OpenInvitations::default();
        assert_eq!(look(&mut seen, 1, 0, &[4]), []);
        assert_eq!(look(&mut seen, 1, 30, &[4, 5]), []);
        assert_eq!(look(&mut seen, 1, 60, &[4, 5]), [4]);
        // The invitation is reported until it is withdrawn.
        assert_eq!(look(&mut seen, 1, 60, &[4, 5]), [4]);
        assert_eq!(look(&mut seen, 1, 60, &[5]), []);
        assert_eq!(look(&mut seen, 1, 90, &[4, 5]), [5], "node 4 is another invitation");
    }

    #[test]
    fn a_new_leader_begins_to_count() {
        let mut seen = OpenInvitations::default();
        assert_eq!(look(&mut seen, 1, 0, &[4]), []);
        assert_eq!(look(&mut seen, 2, 60, &[4]), []);
        assert_eq!(look(&mut seen, 2, 120, &[4]), [4]);
    }
}

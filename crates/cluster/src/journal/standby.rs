//! The standby's side of the journal: which batches it accepts, which snapshots it hands out, and what bounces in the end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_meta::{Incarnation, Lives};
use conclave_xmpp::Session;
use conclave_xmpp::backlog::Outgoing;

use super::adoption::{HolderEnd, Orphan, PeerProcess};
use super::fetch::{Given, Wanted};
use super::{Batch, Journal};
use crate::planted::{self, Bug};

/// After a holder disconnects, the standby keeps the journal for the grace period plus this margin. The grace period begins only
/// when meta notices the holder's failure. The margin covers that delay.
pub const KEPT_BEYOND_GRACE: Duration = Duration::from_secs(60);

/// The standby keeps a journal still longer, until no node has fetched a session from it for this long.
pub const FETCHES_STALL_AFTER: Duration = Duration::from_secs(10);

/// The journals of the nodes for which this node is the standby. The key identifies the holder's process.
#[derive(Debug, Default)]
pub struct Journals(BTreeMap<u64, Held>);

/// The journal of one holder.
#[derive(Debug)]
pub struct Held {
    journal: Journal,
    of: Incarnation,
    /// See [`HolderId::start`].
    start: u64,
    /// This node's incarnation when it began to store the journal. A different incarnation now means that this node was declared
    /// dead meanwhile. The holder may then have chosen another standby, so the journal may be stale.
    by: Incarnation,
    /// The sessions that another node has fetched from this journal for resumption. Their stanzas must not bounce when the
    /// journal expires.
    given: BTreeSet<u64>,
    /// Like `given`, for fetches without a client. The standby knows if its own adoption fails, and then takes the session out.
    adopted: BTreeSet<u64>,
}

/// The sender of a journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HolderId {
    /// The holder's current incarnation.
    pub incarnation: Incarnation,
    /// The holder's process, which can outlast an incarnation.
    pub process: u64,
    /// How many times the holder's node has started, including the start of that process.
    pub start: u64,
}

/// Identifies a batch in the whole cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BatchId {
    /// The holder's process.
    pub process: u64,
    /// The batch's sequence number.
    pub number: u64,
}

/// Why the standby refuses a batch, and ends its stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// A newer stream has taken over the journal.
    Overtaken,
    /// The standby has been declared dead since the stream began.
    DeclaredDead,
}

impl Journals {
    /// Stores a batch from `holder`. `last` is the previous batch of the same stream, if there is one.
    pub fn apply(&mut self, holder: HolderId, last: Option<BatchId>, batch: Batch, me: Incarnation) -> Result<BatchId, Refusal> {
        let HolderId { incarnation: of, process, start } = holder;
        let held = self.0.get(&process).map(|held| held.journal.number());
        let number = batch.number;

        match last {
            None if held.is_none_or(|held| held < number) => {
                let empty =
                    Held { journal: Journal::default(), of, start, by: me, given: BTreeSet::new(), adopted: BTreeSet::new() };
                self.0.insert(process, empty);
            }
            Some(last) if held == Some(last.number) => {}
            _ => return Err(Refusal::Overtaken),
        }

        let held = self.0.get_mut(&process).filter(|held| held.by == me).ok_or(Refusal::DeclaredDead)?;
        for (session, _) in batch.pages.iter().filter(|(_, page)| page.is_none()) {
            held.given.remove(session);
            held.adopted.remove(session);
        }

        held.of = of;
        held.journal.apply(batch);
        Ok(BatchId { process, number })
    }

    /// Answers a node that wants a session of another holder.
    pub fn give(&mut self, wanted: &Wanted, me: Incarnation) -> Given {
        let mut held = self.0.values_mut().filter(|held| held.of.node == wanted.holder && held.by == me);
        let found = held.find_map(|held| {
            let snapshot = held.journal.snapshot(wanted.session.id).filter(|snapshot| snapshot.header.moves == wanted.moves)?;
            if wanted.has.is_none() {
                held.adopted.insert(wanted.session.id);
            } else if wanted.has.is_some_and(|has| snapshot.backlog.fits(has)) {
                held.given.insert(wanted.session.id);
            }
            Some(Given::Snapshot(held.journal.number(), Box::new(snapshot)))
        });
        found.unwrap_or(Given::Nothing)
    }

    /// The ids of all sessions that `give` can return for the node `holder`.
    pub fn sessions_of(&self, holder: u32, me: Incarnation) -> Vec<u64> {
        let held = self.0.values().filter(|held| held.of.node == holder && held.by == me);
        held.flat_map(|held| held.journal.snapshots.keys().copied()).collect()
    }

    /// The clients' sessions whose holders are dead. `processes` has the newest process of each peer, by node.
    pub fn orphans(&self, lives: &Lives, processes: &BTreeMap<u32, PeerProcess>, me: Incarnation) -> Vec<Orphan<'_>> {
        let mut orphans = Vec::new();
        for held in self.0.values().filter(|held| held.by == me && !planted::is(Bug::PhonesDieWithTheirNode)) {
            let has_exited = processes.get(&held.of.node).is_some_and(|newest| newest.proves_exit_of(held.start));
            let Some(end) = HolderEnd::of(lives.has_ended(held.of), has_exited) else { continue };

            let of_clients = held.journal.snapshots.iter().filter(|(_, snapshot)| snapshot.header.has_client());
            orphans.extend(of_clients.map(|(id, snapshot)| Orphan { holder: held.of, end, id: *id, header: &snapshot.header }));
        }
        orphans
    }

    /// Notes that this node has dropped the snapshot of `orphan`, so that its stanzas still bounce when the journal expires.
    pub fn adoption_failed(&mut self, orphan: &Wanted) {
        for held in self.0.values_mut().filter(|held| held.of.node == orphan.holder) {
            held.adopted.remove(&orphan.session.id);
        }
    }

    /// How many sessions the nodes have fetched from the journal that has the batch `last`.
    pub fn fetched(&self, last: BatchId) -> usize {
        self.0.get(&last.process).map_or(0, |held| held.given.len() + held.adopted.len())
    }

    /// Removes and returns the journal of a holder's process, unless it has a later batch than `last`.
    pub fn take(&mut self, last: BatchId) -> Option<Held> {
        self.0.get(&last.process).filter(|held| held.journal.number() <= last.number)?;
        self.0.remove(&last.process)
    }
}

impl Held {
    /// The stanzas that bounce when this journal expires. There are none if the holder lives, or if the journal may be stale.
    pub fn into_unread(self, lives: &Lives, me: Incarnation) -> Vec<(Session, Vec<Outgoing>)> {
        if !lives.has_ended(self.of) || self.by != me {
            return Vec::new();
        }
        let left = self.journal.into_snapshots().filter(|(id, _)| !self.given.contains(id) && !self.adopted.contains(id));
        left.map(|(id, snapshot)| (Session { jid: snapshot.header.jid, id }, snapshot.backlog.stanzas.into())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::tests::snapshot;

    const HOLDER: Incarnation = Incarnation { node: 1, number: 1 };
    const ME: Incarnation = Incarnation { node: 2, number: 1 };
    const MY_NEXT_LIFE: Incarnation = Incarnation { node: 2, number: 2 };

    /// Applies a batch with the sessions 5 and 6.
    fn apply(journals: &mut Journals, last: Option<BatchId>, number: u64, me: Incarnation) -> Result<BatchId, Refusal> {
        let pages = [5, 6].map(|id| (id, Some(snapshot(0).into()))).into();
        let holder = HolderId { incarnation: HOLDER, process: 9, start: 3 };
        journals.apply(holder, last, Batch { number, pages, ..Batch::default() }, me)
    }

    #[test]
    fn only_the_newest_stream_of_a_holder_changes_its_journal() {
        let mut journals = Journals::default();
        let [old, new] = [1, 3].map(|number| apply(&mut journals, None, number, ME).unwrap());
        assert_eq!([Some(old), None].map(|last| apply(&mut journals, last, 2, ME)), [Err(Refusal::Overtaken); 2]);
        assert_eq!(apply(&mut journals, Some(new), 4, MY_NEXT_LIFE), Err(Refusal::DeclaredDead));
        assert_eq!([old, new].map(|last| journals.take(last).is_some()), [false, true]);
    }

    #[test]
    fn a_standby_lists_the_sessions_that_it_would_give() {
        let mut journals = Journals::default();
        apply(&mut journals, None, 1, ME).unwrap();

        let listed = [(HOLDER.node, ME), (3, ME), (HOLDER.node, MY_NEXT_LIFE)].map(|(node, me)| journals.sessions_of(node, me));
        assert_eq!(listed, [vec![5, 6], vec![], vec![]]);
    }

    #[test]
    fn only_a_dead_holder_leaves_orphans() {
        let mut journals = Journals::default();
        apply(&mut journals, None, 1, ME).unwrap();

        for (does_holder_live, newest_start, me, expected) in [
            (true, 3, ME, &[][..]),
            (false, 3, ME, &[HolderEnd::Suspected; 2]),
            (true, 4, ME, &[HolderEnd::Unrecorded; 2]),
            (false, 4, ME, &[HolderEnd::Certain; 2]),
            (false, 4, MY_NEXT_LIFE, &[]),
        ] {
            let lives = Lives::new([(HOLDER, does_holder_live)], 2);
            let processes = [(HOLDER.node, PeerProcess { start: newest_start, is_proven_dead: false })].into();
            let ends: Vec<_> = journals.orphans(&lives, &processes, me).iter().map(|orphan| orphan.end).collect();
            assert_eq!(ends, expected);
        }
    }

    #[test]
    fn only_the_sessions_of_a_dead_holder_that_no_node_has_taken_bounce() {
        for (does_holder_live, me, expected) in [(false, ME, &[6][..]), (true, ME, &[]), (false, MY_NEXT_LIFE, &[])] {
            let mut journals = Journals::default();
            let header = snapshot(0).header;
            let last = apply(&mut journals, None, 1, ME).unwrap();
            let wanted =
                |id| Wanted { session: Session { jid: header.jid.clone(), id }, holder: 1, moves: header.moves, has: None };
            journals.give(&wanted(5), ME);
            journals.give(&wanted(6), ME);
            journals.adoption_failed(&wanted(6));
            assert_eq!(journals.fetched(last), 1);

            let unread = journals.take(last).unwrap().into_unread(&Lives::new([(HOLDER, does_holder_live)], 2), me);
            assert_eq!(unread.iter().map(|(session, _)| session.id).collect::<Vec<_>>(), expected);
        }
    }
}

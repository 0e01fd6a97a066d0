mod slow_line;

use std::time::Duration;

use conclave_cluster::journal::{self, SessionSnapshot, SnapshotHeader, numbers};
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, StanzaName, StanzaWriter, Timestamp};

use super::*;
use crate::locks::Locked;
use crate::sessions::outbound::Outflow;
use crate::sessions::session::ack_counter::AckCounter;
use crate::telemetry::metrics::Metrics;
use crate::ticks;

const LIMITS: Amount = Amount { stanzas: 100, bytes: 100_000 };

/// A node with one session in its journal, and the node's standby.
struct Bench {
    journal: Arc<JournalWriter>,
    table: SessionTable,
    handle: Arc<SessionHandle>,
    acks: Arc<AckCounter>,
    kept: journal::Journal,
}

impl Bench {
    fn new() -> Bench {
        Bench::with(LIMITS)
    }

    fn with(limits: Amount) -> Bench {
        let (journal, table) = (JournalWriter::new(1), SessionTable::new(limits, 1, Arc::new(Metrics::new())));
        let (handle, acks) = (table.begin(&BareJid::parse("a@h").unwrap(), 0, "r").unwrap(), Arc::<AckCounter>::default());
        let (jid, shards) = (handle.session.jid.clone(), [(0, None)].into());
        journal.set_mode(Mode::Withholding, &table);
        handle.outbound().with(|backlog| backlog.begin_counting());
        handle.start_mirroring(
            &journal,
            SnapshotHeader {
                jid,
                generation: 0,
                resets: 0,
                login_version: 0,
                moves: 0,
                revocations: 0,
                seconds: 1,
                priority: None,
                shards,
                moves_level: Timestamp(0),
                has_account_features: true,
                has_push: false,
            },
            acks.clone(),
        );
        Bench { journal, table, handle, acks, kept: journal::Journal::default() }
    }

    /// The standby gets a batch, and confirms it. Returns the session as the standby has it.
    fn tell(&mut self) -> Option<SessionSnapshot> {
        let (batch, marks) = self.journal.batch(&NextBatch::default(), &self.table);
        self.kept.apply(batch);
        self.journal.release(self.kept.number(), marks);
        self.kept.snapshot(self.handle.session.id)
    }

    /// Returns how many stanzas the client receives now, and how many of the client's own stanzas are acknowledged.
    fn told(&self) -> (usize, u64) {
        let written = std::iter::from_fn(|| {
            self.handle.outbound().with(|backlog| backlog.write_next(LIMITS).map(|next| next.into_owned()))
        });
        (written.count(), self.acks.acknowledged())
    }

    /// Simulates one request of the client and its answer.
    fn exchange(&self) {
        let _unhandled = self.acks.begin(None);
        self.handle.push(Some(0), Outgoing::Whole("<iq/>".into()));
    }
}

#[test]
fn a_client_is_told_only_what_the_standby_has() {
    let mut bench = Bench::new();
    bench.exchange();
    let (written, acknowledged) = bench.told();
    assert_eq!(written, 0, "a stanza is written too early");
    assert_eq!(acknowledged, 0, "a stanza is acknowledged too early");
    let snapshot = bench.tell().unwrap();
    assert_eq!((snapshot.backlog.end, snapshot.handled.count), (1, 1));
    bench.exchange();
    assert_eq!(bench.told(), (1, 1));
    bench.handle.stop_mirroring();
    assert_eq!(bench.tell(), None);
}

#[test]
fn a_late_standby_holds_up_acknowledgements_only_and_a_node_alone_nothing() {
    let bench = Bench::new();
    bench.exchange();
    bench.journal.set_mode(Mode::Late, &bench.table);
    assert_eq!(bench.told(), (1, 0));
    bench.journal.set_mode(Mode::Alone, &bench.table);
    bench.exchange();
    assert_eq!(bench.told(), (1, 2));
    bench.journal.set_mode(Mode::Withholding, &bench.table);
    bench.exchange();
    assert_eq!(bench.told(), (0, 2));
}

#[test]
fn a_shard_forgets_only_what_the_standby_knows_to_be_handled() {
    let mut bench = Bench::new();
    let floor = |bench: &Bench| bench.acks.begin(None).unwrap().numbered().unwrap().floor;
    bench.exchange();
    assert_eq!(floor(&bench), numbers::floor(0), "the floor is ahead of the standby");
    bench.tell();
    assert_eq!(floor(&bench), numbers::floor(2));
}

#[test]
fn the_standby_has_the_presences_that_are_held_back() {
    let mut bench = Bench::new();
    let presence: Encoded = StanzaWriter::new(StanzaName::Presence).attribute("from", "r@c/A").finish();
    bench.handle.outbound().with(|backlog| backlog.set_active(false));
    bench.handle.push_at(Some(0), Outgoing::Stanza(presence.clone()), Timestamp(5));
    bench.journal.set_position(0, 7);
    let snapshot = bench.tell().unwrap();
    assert_eq!(snapshot.backlog.held, vec![(presence, Timestamp(5))], "the standby lacks a held presence");
    assert_eq!(snapshot.header.shards, [(0, Some(7))].into());
}

#[test]
#[cfg(debug_assertions)]
fn bugs_of_the_journal_are_found() {
    use crate::planted::{Proof, assert_found};

    assert_found(&[
        Proof { bug: "acknowledged-unkept", test: a_client_is_told_only_what_the_standby_has, message: "acknowledged too early" },
        Proof { bug: "written-unkept", test: a_client_is_told_only_what_the_standby_has, message: "written too early" },
        Proof {
            bug: "floor-ahead",
            test: a_shard_forgets_only_what_the_standby_knows_to_be_handled,
            message: "the floor is ahead",
        },
        Proof { bug: "held-unkept", test: the_standby_has_the_presences_that_are_held_back, message: "lacks a held presence" },
    ]);
}

#[tokio::test(start_paused = true)]
async fn a_late_standby_releases_the_withheld_stanzas_but_a_thaw_does_not() {
    // Another test may have started the process's clock in this runtime's future.
    ticks::reaches(Some(Duration::ZERO)).await;

    for (waited_ms, is_written) in [(500, true), (20_000, false)] {
        let bench = Bench::new();
        bench.journal.note_contact(&bench.table);
        bench.exchange();
        *bench.journal.waits_since.locked() = Some(Instant::now());

        tokio::time::advance(Duration::from_millis(waited_ms)).await;
        bench.journal.set_mode(Mode::Late, &bench.table);
        assert_eq!(Outflow::default().is_ready(bench.handle.outbound()), is_written, "after {waited_ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_paused_session_hears_of_missed_frames_after_it_has_left_the_table() {
    ticks::reaches(Some(Duration::ZERO)).await;
    let bench = Bench::new();
    bench.journal.note_contact(&bench.table);
    tokio::time::advance(Duration::from_secs(20)).await;
    bench.journal.note_contact(&bench.table);

    let empty = SessionTable::new(LIMITS, 1, Arc::new(Metrics::new()));
    for (shard, is_used) in [(1, false), (0, true)] {
        bench.journal.note_missed_frames(shard, &empty);
        assert_eq!(bench.handle.has_missed_frames(), is_used, "shard {shard}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_alarm_needs_a_long_wait_and_a_session() {
    let bench = Bench::new();
    let is_raised_after = async |seconds| {
        *bench.journal.waits_since.locked() = Some(Instant::now());
        tokio::time::advance(Duration::from_secs(seconds)).await;
        standby::alarm_text(&bench.journal).is_some()
    };
    assert_eq!([is_raised_after(2).await, is_raised_after(3).await], [false, true]);
    bench.handle.stop_mirroring();
    assert!(!is_raised_after(3).await);
}

//! The homes, with their logs, state stores and archives.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_accounts::features::messages::FiledMessage;
use conclave_accounts::{AccountStep, SessionState, remote};
use conclave_cluster::Replica;
use conclave_cluster::home::{AccountRead, HomeOutput, HomeSettings, Job, JobResult, Notice, ReadJob, ReadResult};
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_cluster::shard::values;
use conclave_cluster::wire::log;
use conclave_meta::{FEATURE_LEVEL, Incarnation};
use conclave_muc::archive::Archived;
use conclave_xmpp::archive::{AccountMessage, InMemory, Retention};
use conclave_xmpp::{Fragment, Stanza};

use super::{GRACE_MS, Lane, World, account, shard_of};
use crate::accounts::stanzas::chat;
use crate::bench::{HERE, checkpoint};

const SETTINGS: HomeSettings = HomeSettings { grace_ms: GRACE_MS, sessions_per_account_max: 10, feature_level: FEATURE_LEVEL };

/// A shard's home, and what survives its crash.
pub struct Group {
    pub replica: Replica,
    /// The node of the next activation.
    pub leader: Incarnation,
    /// The committed entries, from index 1. An empty one is Raft's own.
    pub log: Vec<Vec<u8>>,
    pub store: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The index of the last checkpoint.
    stored: usize,
    /// The messages of all archives, by index.
    pub archives: BTreeMap<u64, AccountMessage>,
    pub is_disk_full: bool,
    feature_level: u32,
}

impl Group {
    pub(super) fn new() -> Group {
        let (log, store, archives) = Default::default();
        Group {
            replica: Replica::new(SETTINGS),
            leader: HERE,
            log,
            store,
            stored: 0,
            archives,
            is_disk_full: false,
            feature_level: FEATURE_LEVEL,
        }
    }

    fn apply(&mut self, index: usize, now: u64) -> Vec<HomeOutput> {
        let mut out = Vec::new();
        match &self.log[index - 1][..] {
            [] => self.replica.pass(index as u64),
            entry => self.replica.committed(index as u64, entry, now, &mut out).unwrap(),
        }
        for change in self.replica.take_archived() {
            match change {
                Archived::OfAccount(message) | Archived::ImportedOfAccount(message) => {
                    drop(self.archives.insert(message.index, *message))
                }
                Archived::WipedOfAccount { tombstone, .. } => drop(self.archives.insert(tombstone.index, *tombstone)),
                Archived::Ended { archive, .. } => self.archives.retain(|_, message| message.archive != archive),
                other => panic!("there are no rooms: {other:?}"),
            }
        }
        out
    }

    fn read(&self, read: &AccountRead, retention: Retention) -> ReadResult {
        match &read.job {
            ReadJob::Archive(job) => {
                let messages: Vec<_> = self.archives.values().filter(|message| message.archive == job.archive).cloned().collect();
                job.run(&InMemory(&messages), retention).unwrap()
            }
            ReadJob::Values(serials) => {
                let value = |serial| Some(Fragment::from_stored(str::from_utf8(self.store.get(&values::key(serial))?).unwrap()));
                ReadResult::Values(serials.iter().map(|serial| (*serial, value(*serial))).collect())
            }
        }
    }
}

impl World {
    pub(super) fn at_home<T>(&mut self, shard: usize, call: impl FnOnce(&mut Replica, &mut Vec<HomeOutput>) -> T) -> T {
        let mut out = Vec::new();
        let result = call(&mut self.homes[shard].replica, &mut out);
        out.into_iter().for_each(|output| self.carry_out(shard, output));
        result
    }

    pub(super) fn finish_job(&mut self, shard: usize, result: JobResult) {
        let context = self.context.clone();
        self.at_home(shard, |replica, out| replica.job_finished(result, &context, out));
    }

    fn carry_out(&mut self, shard: usize, output: HomeOutput) {
        match output {
            HomeOutput::Propose(entry) => self.later(shard, Lane::Log, move |world| world.commit(shard, entry.clone())),
            HomeOutput::Barrier => self
                .later(shard, Lane::Barrier, move |world| world.at_home(shard, |replica, out| replica.barrier_ended(true, out))),
            HomeOutput::AwaitBeat => self.later(shard, Lane::Beat, move |world| world.at_home(shard, Replica::beat)),
            HomeOutput::Frame(frame) => frame.nodes.iter().for_each(|node| self.send_frame(shard, *node, &frame)),
            HomeOutput::Job(Job::ReadAccount(read)) => self.later(shard, Lane::Disk, move |world| {
                let retention = Retention { since: world.context.service.archives_since(world.context.now), messages_max: None };
                let result = world.homes[shard].read(&read, retention);
                world.finish_job(shard, JobResult::ReadAccount(read.clone(), Ok(result)));
            }),
            // There is no gateway, so these stay in the outbox.
            HomeOutput::Job(Job::Envelopes(remote::LANE, _)) => {}
            HomeOutput::Job(Job::Envelopes(to, batch)) => self.later(shard, Lane::Batches, move |world| {
                let number = world.ask_own(to.into(), (*batch).clone());
                world.batches.insert(number, shard);
            }),
            // A team keeps its rooms, although none exists here.
            HomeOutput::Notice(
                Notice::AskMeta(_) | Notice::AbuseReported(_) | Notice::PrivilegeUsed(_) | Notice::OwnerActed(_),
            ) => {}
            HomeOutput::Notice(Notice::Bounce(bounce)) => self.bounce(&bounce),
            HomeOutput::Notice(Notice::Cleared(account, _)) => self.note_cleared(shard, &account),
            other => panic!("there are no rooms: {other:?}"),
        }
    }

    /// Appends an entry to the log, and applies it.
    pub fn commit(&mut self, shard: usize, entry: Vec<u8>) {
        let home = &mut self.homes[shard];
        home.log.push(entry);
        home.apply(home.log.len(), self.context.now.0).into_iter().for_each(|output| self.carry_out(shard, output));
        self.connect(shard);
    }

    /// Writes the changed records, and checks that the store then equals a snapshot. Does nothing while an edge lacks frames: a
    /// crash would lose them, because there is no other replica.
    pub fn checkpoint(&mut self, shard: usize) {
        if self.advance_edges(shard) {
            let home = &mut self.homes[shard];
            checkpoint(&mut home.store, home.replica.changes());
            home.stored = home.log.len();
            assert!(home.store == home.replica.shard().freeze().collect(), "the checkpoints differ from a snapshot");
        }
    }

    /// The home dies with its uncommitted entries. The next one must reach the same state from the checkpoint and the log.
    pub fn crash(&mut self, shard: usize) {
        let state = |home: &Group| (home.replica.shard().accounts().clone(), home.archives.clone());
        let before = state(&self.homes[shard]);
        self.restart(shard);
        assert_eq!(state(&self.homes[shard]), before);
    }

    /// Starts a new replica as the home. The batches of the former one are still under way.
    pub fn restart(&mut self, shard: usize) {
        self.tasks.retain(|((of, lane), _)| *of != shard || *lane == Lane::Batches);
        self.disconnect(shard);
        let (home, now) = (&mut self.homes[shard], self.context.now);
        home.replica = Replica::new(HomeSettings { feature_level: home.feature_level, ..SETTINGS });
        home.replica.restore(Some(home.stored as u64), &Vec::from_iter(&home.store)).unwrap();
        (home.stored..home.log.len()).for_each(|before| drop(home.apply(before + 1, now.0)));
        let leader = home.leader;
        self.tell_meta(shard);
        self.at_home(shard, |replica, out| replica.begin(leader, now, out));
    }

    /// Restarts both homes at this feature level.
    pub fn set_level(&mut self, level: u32) {
        for shard in 0..2 {
            self.homes[shard].feature_level = level;
            self.restart(shard);
        }
        self.settle();
    }

    /// Logs steps past the rules, for a state that would take thousands of requests.
    pub fn preload(&mut self, shard: usize, steps: impl IntoIterator<Item = AccountStep>) {
        self.settle();
        let home = &mut self.homes[shard];
        let last = log::decode(home.log.last().unwrap()).unwrap();
        let change = ShardChange::Account { origin: None, steps: steps.into_iter().collect() };
        let entry = ShardEntry { epoch: home.replica.shard().epoch(), number: last.number + 1, change, ..last };
        home.log.push(log::encode(&entry, FEATURE_LEVEL));
        self.restart(shard);
        self.settle();
    }

    /// Logs a change of a session's state past the rules.
    pub fn preload_state(&mut self, who: &str, change: impl FnOnce(&mut SessionState)) {
        self.settle();
        let session = self.client(who).session.clone();
        let shard = shard_of(&session.jid.to_bare());
        let bound = self.homes[shard].replica.shard().accounts().get(&session).unwrap().clone();

        let mut state = bound.state.unwrap();
        change(Arc::make_mut(&mut state));
        self.preload(shard, [AccountStep::State(session, bound.priority, state)]);
    }

    /// Logs a message from `ann/1` to Bob as before feature level 15: it is archived, and not pending. Without a receiver, it
    /// enters the offline list.
    pub fn preload_untracked(&mut self, body: &str, receiver: Option<&str>) {
        let from = self.client("ann/1").session.jid.clone();
        let sent = FiledMessage {
            account: account("ann"),
            stanza: Stanza::from_text(chat("bob", body).as_bytes()).unwrap().relayed(&from),
            from: from.into(),
            to: account("bob").into(),
            salt: Some(1),
            waits: false,
            receivers: Vec::new(),
            carbons: Vec::new(),
            tracking: None,
        };

        let receivers = Vec::from_iter(receiver.map(|who| self.client(who).session.clone()));
        let received = FiledMessage { account: account("bob"), waits: receivers.is_empty(), receivers, ..sent.clone() };

        for filed in [sent, received] {
            self.preload(shard_of(&filed.account), [AccountStep::Message(Box::new(filed))]);
        }
    }
}

//! The reads that a home asks for. They run in other tasks, so that neither the disk nor a peer delays the shard.

use std::time::Duration;

use conclave_accounts::Serial;
use conclave_cluster::home::{
    AccountRead, Consulting, Counting, FeedRead, LookingUp, ReadJob, ReadResult, Reading, VERDICT_MS_MAX,
};
use conclave_cluster::room_quota::ReplicaCount;
use conclave_cluster::shard::values;
use conclave_raft::{Group, LARGE_PREFIX};
use conclave_xmpp::archive::Retention;
use conclave_xmpp::{Fragment, StanzaError};
use tokio::sync::Mutex;

use super::{ShardTask, ToShard};
use crate::shards::backend::NoVerdict;
use crate::shards::home_terms::backend_settings_of;
use crate::storage::archives::Requester;
use crate::tasks;
use crate::ticks;

const _: () = assert!(matches!(values::PREFIX, LARGE_PREFIX), "the shard and the store must agree on what stays on disk");

impl ShardTask {
    pub(super) fn read_account(&self, read: Box<AccountRead>) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        let (group, turn) = (self.group.clone(), self.reading_values.clone());
        let retention =
            Retention { since: self.shared.terms.borrow().service.archives_since(ticks::wall_clock()), messages_max: None };
        self.when_done(async move {
            let result = match read.job.clone() {
                ReadJob::Archive(job) => archives.read_account(shard, job, retention).await,
                ReadJob::Values(serials) => read_values(group, &turn, serials).await,
            };
            ToShard::AccountWasRead { read, result }
        });
    }

    pub(super) fn read(&self, reading: Reading) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        let query = (*reading.query).clone();
        let account = query.iq.head.from.as_ref().map_or_else(|| query.room.clone(), |from| from.to_bare());
        let requester = Requester::of(account, &self.shared.terms.borrow().service);
        self.when_done(async move { ToShard::WasRead { stanzas: archives.answer(shard, query, &requester).await, reading } });
    }

    pub(super) fn read_feed(&self, read: Box<FeedRead>) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        self.when_done(
            async move { ToShard::FeedWasRead { page: archives.read_feed(shard, read.query, read.newest).await, read } },
        );
    }

    pub(super) fn confirm_settings(&self, epoch: u64) {
        let cluster = self.shared.cluster.clone();
        self.when_done(async move {
            let settings = cluster.confirmed_meta().await.map(|meta| backend_settings_of(meta.service()));
            ToShard::SettingsConfirmed { epoch, settings }
        });
    }

    pub(super) fn look_up(&self, asked: LookingUp) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        self.when_done(
            async move { ToShard::LookedUp { revisions: archives.look_up(shard, (*asked.lookup).clone()).await, asked } },
        );
    }

    pub(super) fn consult(&self, Consulting { id, question }: Consulting) {
        let asker = self.shared.asker.clone();
        self.when_done(async move {
            let answer = match asker {
                Some(asker) => asker.ask(question, Duration::from_millis(VERDICT_MS_MAX)).await,
                None => Err(NoVerdict::NotAsked),
            };
            ToShard::Consulted { id, answer }
        });
    }

    pub(super) fn count_rooms(&mut self, asked: Counting) {
        if let Err(full) = self.shared.counts.try_send((self.shard, asked)) {
            self.counted(&full.into_inner().1, Vec::new());
        }
    }

    pub(super) fn counted(&mut self, asked: &Counting, answers: Vec<ReplicaCount>) {
        let rooms_max = self.shared.terms.borrow().rooms_max as u64;
        self.driver.counted(asked, answers, rooms_max, self.moment());
    }

    /// Spawns `read`, and sends the result to this shard's task. If the replica stops first, the result is
    /// dropped. The edge then retries its request at the next home.
    fn when_done(&self, read: impl Future<Output = ToShard> + Send + 'static) {
        let (replicas, shard) = (self.shared.replicas.clone(), self.shard);
        tasks::spawn(async move {
            let read = read.await;
            if let Some(inbox) = replicas.get(shard) {
                let _ = inbox.send(read);
            }
        });
    }
}

async fn read_values(group: Group, turn: &Mutex<()>, serials: Vec<Serial>) -> Result<ReadResult, StanzaError> {
    let _turn = turn.lock().await;
    let read = move |serial| Some(Fragment::from_stored(str::from_utf8(&group.read(&values::key(serial))?).ok()?));
    let read_all = move || ReadResult::Values(serials.into_iter().map(|serial| (serial, read(serial))).collect());
    tokio::task::spawn_blocking(read_all).await.map_err(|_| StanzaError::wait("this node is shutting down"))
}

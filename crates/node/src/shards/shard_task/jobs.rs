//! The jobs of a home. They run in other tasks, so that neither the disk nor a peer delays the shard.

use std::time::Duration;

use conclave_accounts::Serial;
use conclave_cluster::home::{
    AccountRead, Consulting, Counting, FeedRead, FindingHidden, Job, JobResult, LookingUp, ReadJob, ReadResult, Reading,
    VERDICT_MS_MAX,
};
use conclave_cluster::shard::values;
use conclave_raft::{Group, LARGE_PREFIX};
use conclave_xmpp::archive::Retention;
use conclave_xmpp::{Fragment, StanzaError};
use tokio::sync::Mutex;

use super::{PendingCount, ShardTask};
use crate::shards::backend::NoVerdict;
use crate::shards::home_settings::backend_settings_of;
use crate::storage::archives::Requester;
use crate::tasks;
use crate::ticks;

const _: () = assert!(matches!(values::PREFIX, LARGE_PREFIX), "the shard and the store must agree on what stays on disk");

impl ShardTask {
    pub(super) fn start_job(&mut self, job: Job) {
        match job {
            Job::Read(reading) => self.read(reading),
            Job::ReadFeed(read) => self.read_feed(read),
            Job::ReadAccount(read) => self.read_account(read),
            Job::LookUp(asked) => self.look_up(asked),
            Job::FindHidden(asked) => self.find_hidden(asked),
            Job::Count(asked) => self.count_rooms(asked),
            Job::Consult(asked) => self.consult(*asked),
            Job::ConfirmSettings { epoch } => self.confirm_settings(epoch),
            Job::Envelopes(to, batch) => self.send_to_shard(to, batch),
        }
    }

    fn read_account(&self, read: Box<AccountRead>) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        let (group, turn) = (self.group.clone(), self.reading_values.clone());
        let retention =
            Retention { since: self.shared.terms.borrow().service.archives_since(ticks::wall_clock()), messages_max: None };
        self.spawn_job(async move {
            let result = match read.job.clone() {
                ReadJob::Archive(job) => archives.read_account(shard, job, retention).await,
                ReadJob::Values(serials) => read_values(group, &turn, serials).await,
            };
            JobResult::ReadAccount(read, result)
        });
    }

    fn read(&self, reading: Reading) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        let query = (*reading.query).clone();
        let account = query.iq.head.from.as_ref().map_or_else(|| query.room.clone(), |from| from.to_bare());
        let requester = Requester::of(account, &self.shared.terms.borrow().service);
        self.spawn_job(async move {
            let stanzas = archives.answer(shard, query, &requester).await;
            JobResult::Read(reading, stanzas)
        });
    }

    fn read_feed(&self, read: Box<FeedRead>) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        self.spawn_job(async move {
            let page = archives.read_feed(shard, read.query, read.newest).await;
            JobResult::ReadFeed(read, page)
        });
    }

    fn confirm_settings(&self, epoch: u64) {
        let cluster = self.shared.cluster.clone();
        let terms = self.shared.terms.clone();
        self.spawn_job(async move {
            let confirmed = cluster.confirmed_meta().await;
            let settings = confirmed.as_ref().map(|meta| backend_settings_of(meta.service()));
            let entry_rules = confirmed.and_then(|meta| terms.borrow().entry_rules_under(meta.service()));
            JobResult::ConfirmSettings { epoch, settings, entry_rules }
        });
    }

    fn look_up(&self, asked: LookingUp) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        self.spawn_job(async move {
            let revisions = archives.look_up(shard, (*asked.lookup).clone()).await;
            JobResult::LookUp(asked, revisions)
        });
    }

    fn find_hidden(&self, asked: Box<FindingHidden>) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        self.spawn_job(async move {
            let last = archives.find_hidden(shard, (*asked).clone()).await;
            JobResult::FindHidden(asked, last)
        });
    }

    fn consult(&self, Consulting { id, question }: Consulting) {
        let asker = self.shared.asker.clone();
        self.spawn_job(async move {
            let answer = match asker {
                Some(asker) => asker.ask(question, Duration::from_millis(VERDICT_MS_MAX)).await,
                None => Err(NoVerdict::NotAsked),
            };
            JobResult::Consult(id, answer)
        });
    }

    fn count_rooms(&mut self, asked: Counting) {
        let rooms_max = self.shared.terms.borrow().rooms_max as u64;
        if let Err(full) = self.shared.counts.try_send(PendingCount { shard: self.shard, asked, rooms_max }) {
            let unanswered = JobResult::Count { asked: full.into_inner().asked, answers: Vec::new(), rooms_max };
            self.driver.job_finished(unanswered, self.moment());
        }
    }

    /// Spawns `job`, and sends its result to this shard's task.
    fn spawn_job(&self, job: impl Future<Output = JobResult> + Send + 'static) {
        let (replicas, shard) = (self.shared.replicas.clone(), self.shard);
        tasks::spawn(async move { replicas.job_finished(shard, job.await) });
    }
}

async fn read_values(group: Group, turn: &Mutex<()>, serials: Vec<Serial>) -> Result<ReadResult, StanzaError> {
    let _turn = turn.lock().await;
    let read = move |serial| Some(Fragment::from_stored(str::from_utf8(&group.read(&values::key(serial))?).ok()?));
    let read_all = move || ReadResult::Values(serials.into_iter().map(|serial| (serial, read(serial))).collect());
    tokio::task::spawn_blocking(read_all).await.map_err(|_| StanzaError::wait("this node is shutting down"))
}

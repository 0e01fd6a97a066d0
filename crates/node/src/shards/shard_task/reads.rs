//! The reads that a home asks for. They run in other tasks, so that the disk does not delay the shard.

use conclave_cluster::home::{AccountRead, LookingUp, ReadJob, ReadResult, Reading};
use conclave_xmpp::archive::Retention;

use super::{ShardTask, ToShard};
use crate::ticks;

impl ShardTask {
    pub(super) fn read_account(&self, read: Box<AccountRead>) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        let retention =
            Retention { since: self.shared.terms.borrow().service.archives_since(ticks::wall_clock()), messages_max: None };
        self.when_done(async move {
            let result = match read.job.clone() {
                ReadJob::Archive(job) => archives.read_account(shard, job, retention).await,
                // The shard has all its values in memory, so these do not exist.
                ReadJob::Values(serials) => Ok(ReadResult::Values(serials.into_iter().map(|serial| (serial, None)).collect())),
            };
            ToShard::AccountWasRead { read, result }
        });
    }

    pub(super) fn read(&self, reading: Reading) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        self.when_done(
            async move { ToShard::WasRead { stanzas: archives.answer(shard, (*reading.query).clone()).await, reading } },
        );
    }

    pub(super) fn look_up(&self, asked: LookingUp) {
        let (archives, shard) = (self.shared.archives.clone(), self.shard);
        self.when_done(
            async move { ToShard::LookedUp { revisions: archives.look_up(shard, (*asked.lookup).clone()).await, asked } },
        );
    }

    /// Spawns `read`, an archive query, and sends the result to this shard's task. If the replica stops first, the result is
    /// dropped. The edge then retries its request at the next home.
    fn when_done(&self, read: impl Future<Output = ToShard> + Send + 'static) {
        let (replicas, shard) = (self.shared.replicas.clone(), self.shard);
        tokio::spawn(async move {
            let read = read.await;
            if let Some(inbox) = replicas.get(shard) {
                let _ = inbox.send(read);
            }
        });
    }
}

//! Asks the homes how far they have followed the groups.

use std::time::Duration;

use conclave_cluster::delivery::teams::{RemainingAffiliation, TeamProgress, TeamQuery, Unfit};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::Hub;

/// The first pause between two questions to a home that has not finished. It doubles, because each question costs a barrier.
const PROGRESS_PAUSE_MIN: Duration = Duration::from_millis(50);

/// The longest such pause, and so the longest needless wait of a call or a login.
const PROGRESS_PAUSE_MAX: Duration = Duration::from_millis(400);

/// The answers of all shards to a [`TeamQuery`]. The details lack those of the pending shards.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TeamReport {
    /// The shards that have not finished the revision, or gave no answer.
    pub pending: Vec<u16>,
    pub unfit: Unfit,
    /// Sorted by room and account.
    pub remaining: Vec<RemainingAffiliation>,
}

impl Hub {
    /// Waits up to `limit` until all shards have finished `revision` of the groups.
    pub async fn wait_for_teams(&self, revision: u64, query: &TeamQuery, limit: Duration) -> TeamReport {
        let waits = self.shards().map(|shard| timeout(limit, self.wait_for_teams_in(shard, revision, query)));
        let answers = join_all(waits).await;

        let mut report = TeamReport::default();
        for (shard, answer) in self.shards().zip(answers) {
            match answer {
                Ok(progress) => {
                    report.unfit += progress.unfit;
                    report.remaining.extend(progress.remaining);
                }
                Err(_) => report.pending.push(shard),
            }
        }

        report.remaining.sort_by(|one, other| (&one.room, &one.jid).cmp(&(&other.room, &other.jid)));
        report
    }

    async fn wait_for_teams_in(&self, shard: u16, revision: u64, query: &TeamQuery) -> TeamProgress {
        let rooms: Vec<_> = query.rooms.iter().filter(|room| self.shard_of(room) == shard).cloned().collect();
        let brief = TeamQuery { team: query.team, ..TeamQuery::default() };
        let progress = self.poll_teams(shard, revision, &brief).await;
        if rooms.is_empty() {
            return progress;
        }

        // The list of accounts can be long, so it goes only to a home that has finished.
        self.poll_teams(shard, revision, &TeamQuery { rooms, accounts: query.accounts.clone(), ..brief }).await
    }

    async fn poll_teams(&self, shard: u16, revision: u64, query: &TeamQuery) -> TeamProgress {
        let mut pause = PROGRESS_PAUSE_MIN;
        loop {
            match self.ask_home(shard, query.clone()).await {
                Some(progress) if progress.finished >= revision => return progress,
                _ => sleep(pause).await,
            }
            pause = PROGRESS_PAUSE_MAX.min(pause * 2);
        }
    }
}

//! The readers for searches and for unread counts. Each kind has its own, so neither delays catch-ups and offline messages.
//!
//! A read first waits for the earlier reads of its account. So an account has one place in the queue of all, however much it asks.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_muc::Service;
use conclave_xmpp::{BareJid, StanzaError};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

use crate::locks::Locked;

/// The number of readers of each kind. One is left when an account, or all strangers, keep one busy.
const READERS: usize = 2;

/// The maximum number of reads in a queue. An account may ask for the counts of all its rooms at once.
const QUEUED_MAX: usize = 1024;

/// How long a read may wait for its reader. The edge gives up after 4.5 s, and a search on a cold disk needs most of that.
const SEARCH_WAIT_MAX: Duration = Duration::from_secs(1);
const COUNT_WAIT_MAX: Duration = Duration::from_secs(3);

/// Who asks for a read.
pub struct Requester {
    account: BareJid,
    /// Guests and foreign users can have any number of addresses, so together they get the share of one account.
    is_stranger: bool,
}

pub(super) struct Readers {
    /// What they do, for the refusal.
    work: &'static str,
    wait_max: Duration,
    /// Each read removes the queues that nobody uses.
    of_accounts: Mutex<HashMap<BareJid, Arc<Queue>>>,
    of_strangers: Queue,
    of_all: Queue,
}

struct Queue {
    places: Semaphore,
    turns: Semaphore,
}

impl Requester {
    pub fn of(account: BareJid, service: &Service) -> Requester {
        Requester { is_stranger: service.is_guest(&account) || service.is_stranger(&account), account }
    }

    pub(super) fn local(account: BareJid) -> Requester {
        Requester { account, is_stranger: false }
    }
}

impl Readers {
    pub fn for_searches() -> Readers {
        Readers::new("searches", SEARCH_WAIT_MAX)
    }

    pub fn for_counts() -> Readers {
        Readers::new("unread counts", COUNT_WAIT_MAX)
    }

    fn new(work: &'static str, wait_max: Duration) -> Readers {
        Readers { work, wait_max, of_accounts: Mutex::default(), of_strangers: Queue::new(1), of_all: Queue::new(READERS) }
    }

    /// Runs `read` in its turn. If that does not come in time, `read` never runs.
    pub async fn run<T>(
        &self,
        requester: &Requester,
        read: impl Future<Output = Result<T, StanzaError>>,
    ) -> Result<T, StanzaError> {
        let deadline = Instant::now() + self.wait_max;
        let busy = |whose: &str| StanzaError::wait(format!("too many {} of {whose} are under way; try again", self.work));

        let own = self.queue_of(&requester.account);
        let _own_turn = own.turn(deadline).await.ok_or_else(|| busy("your account"))?;
        let _strangers_turn = match requester.is_stranger {
            true => Some(self.of_strangers.turn(deadline).await.ok_or_else(|| busy("guests and other servers"))?),
            false => None,
        };
        let _reader = self.of_all.turn(deadline).await.ok_or_else(|| busy("other users"))?;

        read.await
    }

    fn queue_of(&self, account: &BareJid) -> Arc<Queue> {
        let mut queues = self.of_accounts.locked();
        queues.retain(|_, queue| Arc::strong_count(queue) > 1);
        queues.entry(account.clone()).or_insert_with(|| Arc::new(Queue::new(1))).clone()
    }
}

impl Queue {
    fn new(turns: usize) -> Queue {
        Queue { places: Semaphore::new(QUEUED_MAX), turns: Semaphore::new(turns) }
    }

    /// `None` if the queue is full, or the deadline passes.
    async fn turn(&self, deadline: Instant) -> Option<SemaphorePermit<'_>> {
        let _place = self.places.try_acquire().ok()?;
        timeout_at(deadline, self.turns.acquire()).await.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::ErrorKind;
    use futures_util::future::join_all;
    use tokio::time::sleep;

    use super::*;

    const READ: Duration = Duration::from_millis(400);

    /// When each read begins, in milliseconds, if all are requested at once. `None` if it is refused.
    async fn starts(readers: &Readers, names: &[&str]) -> Vec<Option<u128>> {
        let began = Instant::now();
        let reads = names.iter().map(|name| async move {
            let requester = Requester { account: BareJid::from_stored(name), is_stranger: name.starts_with("guest") };
            let mut start = None;
            let read = async {
                start = Some(began.elapsed().as_millis());
                sleep(READ).await;
                Ok(())
            };

            let refusal = readers.run(&requester, read).await.err();
            assert_eq!(refusal.map(|error| error.kind), start.is_none().then_some(ErrorKind::Wait));
            start
        });
        join_all(reads).await
    }

    #[tokio::test(start_paused = true)]
    async fn one_account_or_all_strangers_leave_a_reader_to_the_others() {
        for names in [["ann", "ann", "ann", "ann", "bob"], ["guest1", "guest2", "guest3", "guest4", "bob"]] {
            assert_eq!(starts(&Readers::for_searches(), &names).await, [Some(0), Some(400), Some(800), None, Some(0)]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn accounts_take_turns_and_leave_no_queues_behind() {
        let readers = Readers::for_counts();
        let started = starts(&readers, &["ann", "ann", "ann", "bob", "bob", "bob", "cy"]).await;
        assert_eq!(started[6], Some(400));

        starts(&readers, &["dee"]).await;
        assert_eq!(readers.of_accounts.locked().len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_queue_refuses_at_once() {
        let queue = Queue::new(0);
        let deadline = Instant::now() + READ;
        let waits = (0..QUEUED_MAX + 3).map(|_| async { queue.turn(deadline).await.is_none() && Instant::now() < deadline });
        assert_eq!(join_all(waits).await.into_iter().filter(|is_early| *is_early).count(), 3);
    }
}

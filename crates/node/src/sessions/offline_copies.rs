//! Sends the copies that rooms make for absent members at other servers, at the pace of [`conclave_cluster::copy_queue`].

use std::sync::{Arc, Weak};
use std::time::Duration;

use conclave_accounts::RemoteStanza;
use conclave_cluster::copy_queue::{COPIES_PER_SECOND, CopyQueue};
use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::OfflineCopies;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep_until};

use crate::edge::hub::Hub;
use crate::sessions::session::proxy_requests::ask_once_as;
use crate::{tasks, ticks};

const PAUSE: Duration = Duration::from_micros(1_000_000 / COPIES_PER_SECOND);

/// A late timer may make up for this much time. Otherwise a busy node would fall short of its rate.
const CATCH_UP_MAX: Duration = Duration::from_millis(100);

/// The copies of five seconds. More are under way only while a shard has no home.
const UNDER_WAY_MAX: usize = 5 * COPIES_PER_SECOND as usize;

pub async fn deliver(hub: Weak<Hub>, mut posted: mpsc::Receiver<OfflineCopies>) {
    let under_way = Arc::new(Semaphore::new(UNDER_WAY_MAX));
    let mut queue = CopyQueue::default();
    let mut due = Instant::now();

    loop {
        let copy = tokio::select! {
            copies = posted.recv() => {
                let Some(copies) = copies else { return };
                queue.push(copies, ticks::now());
                None
            }
            () = sleep_until(due), if !queue.is_empty() => {
                due = due.max(Instant::now().checked_sub(CATCH_UP_MAX).unwrap_or(due)) + PAUSE;
                queue.pop(ticks::now())
            }
        };

        let Some(hub) = hub.upgrade() else { return };
        hub.metrics.offline_copies_dropped.inc_by(queue.take_dropped());
        let Some(copy) = copy else { continue };
        let Ok(permit) = under_way.clone().try_acquire_owned() else {
            hub.metrics.offline_copies_dropped.inc();
            continue;
        };

        tasks::spawn(async move {
            let counter =
                if is_sent(&hub, copy).await { &hub.metrics.offline_copies } else { &hub.metrics.offline_copies_dropped };
            counter.inc();
            drop(permit);
        });
    }
}

/// Whether the outbox of the receiver's shard has taken the copy.
async fn is_sent(hub: &Arc<Hub>, copy: RemoteStanza) -> bool {
    let room = copy.from.to_bare();
    let shard = hub.shard_of(&copy.to.to_bare());
    let errors = ask_once_as(hub, &room, hub.sessions.next_id(), shard, RequestKind::Remote(Box::new(copy))).await;
    errors.is_ok_and(|errors| errors.is_empty())
}

//! Finds the home of the room that the web page shows.
//!
//! A node has few admin connections, and each lookup occupies one. That can last seconds if the room has no home. So all browser
//! tabs share one lookup, and lookups run only while a tab is open.

use std::sync::Arc;
use std::time::Duration;

use conclave_node::tasks;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::dev::supervisor::{NodeView, State};
use crate::dev::{ROOM, probe};

/// How long an HTTP request waits for the lookup of the home. After that, it takes the last result, if that node is up.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// The timeout for asking a node where the home is. The node's own timeout is shorter, so only a frozen node hits this one.
const LOOKUP_MAX: Duration = Duration::from_secs(6);

/// The minimum time between two lookups of the room's home.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Home {
    wanted: Arc<Notify>,
    found: watch::Receiver<Option<usize>>,
    views: watch::Receiver<Vec<NodeView>>,
}

impl Home {
    /// Spawns the task that looks up the home of the room that the web page shows.
    pub(super) fn watch(views: watch::Receiver<Vec<NodeView>>, shutdown: CancellationToken) -> Home {
        let (wanted, (results, found)) = (Arc::new(Notify::new()), watch::channel(None));
        tasks::spawn(shutdown.run_until_cancelled_owned(look_up(views.clone(), wanted.clone(), results)));
        Home { wanted, found, views }
    }

    /// Looks up which node is the room's home. Returns the node's number, or `None` if the lookup fails.
    pub(super) async fn latest(&self) -> Option<usize> {
        let mut found = self.found.clone();
        found.mark_unchanged();
        self.wanted.notify_one();
        let is_slow = timeout(WAIT_MAX, found.changed()).await.is_err();

        let home = (*found.borrow())?;
        let is_up = self.views.borrow().get(home - 1).is_some_and(|view| view.state == State::Up);
        (!is_slow || is_up).then_some(home)
    }
}

async fn look_up(views: watch::Receiver<Vec<NodeView>>, wanted: Arc<Notify>, results: watch::Sender<Option<usize>>) {
    let mut failures = 0;
    loop {
        wanted.notified().await;
        // Keep querying the same node until a lookup fails, then try the next node.
        let dir = views.borrow().iter().filter(|view| view.state == State::Up).cycle().nth(failures).map(|view| view.dir.clone());
        let home = match dir {
            Some(dir) => timeout(LOOKUP_MAX, probe::home(&dir, ROOM)).await.ok().flatten(),
            None => None,
        };
        if home.is_none() {
            failures = (failures + 1) % views.borrow().len();
        }
        results.send_replace(home);
        sleep(LOOKUP_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_lookup_leaves_the_last_home_unless_that_is_down() {
        let (views, viewed) = watch::channel(vec![NodeView::in_state(1, State::Up)]);
        let (_results, found) = watch::channel(Some(1));
        let home = Home { wanted: Arc::default(), found, views: viewed };
        assert_eq!(home.latest().await, Some(1));

        views.send_replace(vec![NodeView::in_state(1, State::Down)]);
        assert_eq!(home.latest().await, None);
    }
}

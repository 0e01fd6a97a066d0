//! A cache of the cluster status. All viewers share it, so the nodes are queried at most once a second.

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::Mutex;

/// How long a cached status is served.
const FRESH_MAX: Duration = Duration::from_secs(1);

/// The cached HTTP responses that describe the cluster's status.
pub struct BoardSnapshot {
    /// The response body for `/status.json`.
    pub json: Bytes,
    /// The response text for `/can-stop`. `Err` says why this node cannot be stopped.
    pub can_stop: Result<String, String>,
}

/// A pending refresh of the status, which queries all nodes. It takes a second if a node does not respond.
pub type Looking<T = BoardSnapshot> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The cached cluster status, and the function that refreshes it.
pub struct Board<T = BoardSnapshot> {
    look: Box<dyn Fn() -> Looking<T> + Send + Sync>,
    last: Mutex<Option<(Instant, Arc<T>)>>,
}

impl<T> Board<T> {
    pub fn new(look: Box<dyn Fn() -> Looking<T> + Send + Sync>) -> Board<T> {
        Board { look, last: Mutex::default() }
    }

    /// The cluster's status, at most a second old. Concurrent callers wait for the same refresh.
    pub(crate) async fn now(&self) -> Arc<T> {
        let mut last = self.last.lock().await;
        if let Some((at, view)) = &*last
            && at.elapsed() < FRESH_MAX
        {
            return view.clone();
        }
        let view = Arc::new((self.look)().await);
        *last = Some((Instant::now(), view.clone()));
        view
    }
}

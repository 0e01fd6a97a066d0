//! Spawns tokio tasks behind a box.

use tokio::task::JoinHandle;

use crate::Later;

/// Like [`tokio::spawn`], which compiles about 200 functions for each place that calls it. This compiles them once for each type
/// of result, at the price of one allocation for each task.
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    let boxed: Later<'static, T> = Box::pin(task);
    tokio::spawn(boxed)
}

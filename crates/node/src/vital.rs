//! Vital tasks: if one of them died, the node would appear to run but would not work. A panic in one aborts the process.

use std::future::Future;
use std::sync::LazyLock;
use std::thread::available_parallelism;

use tokio::sync::Semaphore;
use tokio::task::JoinError;
use tracing::error;

use crate::tasks;

/// Runs a task. If it panics, the process aborts: other nodes take over its work, and the log has the reason.
pub fn spawn(what: &'static str, task: impl Future<Output = ()> + Send + 'static) {
    let running = tasks::spawn(task);
    tasks::spawn(async move {
        if running.await.is_err_and(|ended| ended.is_panic()) {
            error!(name: "task_panicked", "{what} panicked; aborting the process");
            std::process::abort();
        }
    });
}

/// Runs long work of a vital task on a blocking thread, so that the node goes on answering peers and health checks. At most one
/// such job runs for each core. A panic passes to the caller.
pub(crate) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    static CORES: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(available_parallelism().map_or(1, usize::from)));

    let _core = CORES.acquire().await;
    match tokio::task::spawn_blocking(work).await.map_err(JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The runtime is shutting down, and is about to drop the caller.
        Err(Err(_)) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// An environment variable that marks the child process, which is expected to abort.
    const CHILD: &str = "CONCLAVE_TEST_OF_A_VITAL_TASK";

    #[tokio::test]
    async fn long_work_leaves_the_only_worker_to_other_tasks() {
        let (sender, receiver) = std::sync::mpsc::channel();
        tokio::spawn(async move { sender.send(()) });
        compute(move || receiver.recv_timeout(std::time::Duration::from_secs(30))).await.unwrap();
    }

    #[test]
    fn a_vital_task_that_panics_ends_the_process() {
        if std::env::var_os(CHILD).is_some() {
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            return runtime.block_on(async {
                spawn("this task", async { panic!("on purpose") });
                std::future::pending().await
            });
        }
        let name = "vital::tests::a_vital_task_that_panics_ends_the_process";
        let mut child = Command::new(std::env::current_exe().unwrap());
        let ended = child.args(["--exact", name, "--nocapture"]).env(CHILD, "1").output().unwrap();
        assert!(!ended.status.success());
        assert!(String::from_utf8_lossy(&ended.stderr).contains("on purpose"));
    }
}

//! A clock for async tests that have both real sockets and short timeouts.

use std::sync::mpsc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{advance, pause};

/// Far below the timeouts under test, so that the runtime polls its sockets many times before one expires.
const STEP: Duration = Duration::from_millis(2);

/// From now on, tokio's clock advances in small steps, and a stall of any length counts as one step. Call it once, in a
/// single-threaded runtime.
///
/// A clock that is only paused would jump to the next timeout whenever the test waits for a socket.
pub fn ignore_stalls() {
    pause();

    // Tokio does not advance a paused clock while a blocking task runs. This one ends when the runtime drops the sender.
    let (running, ended) = mpsc::channel::<()>();
    spawn_blocking(move || ended.recv());

    tokio::spawn(async move {
        let _running = running;
        while spawn_blocking(|| std::thread::sleep(STEP)).await.is_ok() {
            advance(STEP).await;
        }
    });
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test]
    async fn a_timeout_expires_during_a_wait_but_not_during_a_stall() {
        ignore_stalls();
        let limit = 20 * STEP;
        let stalled = async {
            std::thread::sleep(2 * limit);
            sleep(2 * STEP).await;
        };

        assert!(timeout(limit, stalled).await.is_ok());
        assert!(timeout(limit, pending::<()>()).await.is_err());
    }
}

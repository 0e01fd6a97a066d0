//! Bounds the number and the duration of the logins at one source.

use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::LoginError;

/// The maximum number of concurrent logins. Each may need a connection to the source.
const LOGINS_MAX: usize = 32;

/// The timeout for a login, including the wait for its turn. Clients wait longer than that.
const LOGIN_MAX: Duration = Duration::from_secs(5);

/// The timeout for the calls of one login. It is below `LOGIN_MAX`, so that the error can name the server.
pub(crate) const CALLS_MAX: Duration = Duration::from_secs(4);

/// Replaces `LOGIN_MAX` where the node itself verifies each login. A queue then means a crowd, whose retries would only add work.
const LOCAL_LOGIN_MAX: Duration = Duration::from_secs(15);

pub(crate) struct Gate {
    turns: Semaphore,
    login_max: Duration,
}

impl Gate {
    pub fn new() -> Gate {
        Gate { turns: Semaphore::new(LOGINS_MAX), login_max: LOGIN_MAX }
    }

    pub fn for_local_checks() -> Gate {
        Gate { login_max: LOCAL_LOGIN_MAX, ..Gate::new() }
    }

    pub async fn pass<T>(&self, login: impl Future<Output = Result<T, LoginError>>) -> Result<T, LoginError> {
        let in_turn = async {
            let _turn = self.turns.acquire().await;
            login.await
        };

        let login_max = self.login_max;
        let late = |_| format!("timed out after {login_max:?}: the source is slow, or more than {LOGINS_MAX} logins wait for it");
        timeout(login_max, in_turn).await.map_err(late).map_err(LoginError::TryLater)?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn logins_take_turns_and_those_without_time_are_told_to_try_later() {
        let gate = Gate::new();
        let login = async || {
            tokio::time::sleep(Duration::from_secs(2)).await;
            Ok(())
        };
        let outcomes = futures_util::future::join_all((0..100).map(|_| gate.pass(login()))).await;
        assert_eq!(outcomes.iter().filter(|outcome| outcome.is_ok()).count(), 64);
        assert!(matches!(outcomes[99], Err(LoginError::TryLater(_))));

        let gate = Gate::for_local_checks();
        assert!(futures_util::future::try_join_all((0..100).map(|_| gate.pass(login()))).await.is_ok());
    }
}

//! Login attempts of all listeners: the brake on guessing, the counter, and the log lines that fail2ban reads.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use conclave_node::accounts::ACCOUNT_BYTES_MAX;
use conclave_node::logging::Seldom;
use conclave_node::metrics::Metrics;
use conclave_xmpp::sasl::{Attempt, Brake, Buckets, Source};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::client::Client;

const MINUTE: Duration = Duration::from_secs(60);

/// Lines a minute about one address. That is more than a jail needs, and few enough that one guesser does not hide the others.
const LINES_PER_ADDRESS_MAX: u32 = 30;

/// Lines a minute about all addresses, so that a botnet does not fill the disk.
const LINES_MAX: u32 = 1200;

/// The login attempts at one node.
pub struct Logins {
    metrics: Arc<Metrics>,
    began: Instant,
    brake: Mutex<Brake>,
    lines: Mutex<Lines>,
    delayed: Seldom<(IpAddr, String)>,
    not_logged: Seldom<()>,
}

impl Logins {
    /// No login has failed yet.
    pub fn new(failures_per_minute: u32, metrics: Arc<Metrics>) -> Logins {
        let brake = Mutex::new(Brake::new(failures_per_minute));
        let (delayed, not_logged) = (Seldom::default(), Seldom::default());
        Logins { metrics, began: Instant::now(), brake, lines: Mutex::default(), delayed, not_logged }
    }

    /// Waits as long as the brake demands. Returns whether the client may learn the result of its attempt.
    pub(crate) async fn admit(&self, client: Client, attempt: &Attempt) -> bool {
        let source = client.address().map(Source::of);
        let at_once = held(&self.brake).admit(source, attempt, self.began.elapsed());
        if let Err(delay) = at_once {
            self.delayed.note((client.peer(), account(attempt).to_owned()), log_delayed);
            sleep(delay).await;
            if !held(&self.brake).admit_delayed(source, attempt, self.began.elapsed()) {
                return false;
            }
        }
        if !attempt.is_right {
            self.note_failure(client, account(attempt));
        }
        true
    }

    /// The filter in `deploy/fail2ban` depends on this line. The address comes before the text that the client chose. It is no
    /// warning, because the log suppresses repeated warnings.
    fn note_failure(&self, client: Client, account: &str) {
        self.metrics.login_failures.inc();
        if !held(&self.lines).take(Source::of(client.peer()), self.began.elapsed()) {
            return self.not_logged.note((), log_not_logged);
        }
        match client.address() {
            Some(address) => info!(name: "login_failed", %address, account, "login failed"),
            // A ban of the proxy would lock out all its clients.
            None => info!(name: "login_failed", proxy = %client.peer(), account, "login failed"),
        }
    }
}

/// The recent lines about failures.
#[derive(Default)]
struct Lines {
    by_source: Buckets,
    all: Buckets,
}

impl Lines {
    /// Whether one more may be written.
    fn take(&mut self, source: Source, now: Duration) -> bool {
        let (of_source, of_all) = (MINUTE / LINES_PER_ADDRESS_MAX, MINUTE / LINES_MAX);
        let has_room = self.by_source.level(source, now) + of_source <= MINUTE && self.all.level((), now) + of_all <= MINUTE;
        if has_room {
            self.by_source.add(source, of_source, MINUTE, now);
            self.all.add((), of_all, MINUTE, now);
        }
        has_room
    }
}

/// The account for the log; empty if no account can have the name. A JID has no blanks, quotes or control characters.
fn account(attempt: &Attempt) -> &str {
    attempt.account.as_ref().map(|account| account.as_str()).filter(|text| text.len() <= ACCOUNT_BYTES_MAX).unwrap_or_default()
}

fn held<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn log_delayed((address, account): &(IpAddr, String), number: u64) {
    warn!(
        name: "logins_delayed",
        %address,
        account = account.as_str(),
        number,
        "login delayed: this address or this account has exceeded `login_failures_per_minute`"
    );
}

fn log_not_logged(_: &(), number: u64) {
    warn!(name: "login_failures_suppressed", number, "too many logins fail to log each; `conclave_login_failures_total` counts all");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_are_bounded_and_one_address_does_not_use_them_up() {
        let mut lines = Lines::default();
        let mut written = |host: u8, now| (0..100).filter(|_| lines.take(Source::of([192, 0, 2, host].into()), now)).count();
        assert_eq!([1, 2].map(|host| written(host, Duration::ZERO)), [30, 30]);
        assert_eq!((3..=255).map(|host| written(host, Duration::ZERO)).sum::<usize>(), 1200 - 60);
        assert_eq!(written(255, MINUTE), 30);
    }
}

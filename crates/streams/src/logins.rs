//! Login attempts of all listeners: the delay against password guessing, the metric, and the log lines that fail2ban reads.

use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_config::Limits;
use conclave_node::accounts::ACCOUNT_BYTES_MAX;
use conclave_node::locks::Locked;
use conclave_node::telemetry::logging::Seldom;
use conclave_node::telemetry::metrics::Metrics;
use conclave_xmpp::BareJid;
use conclave_xmpp::sasl::{Attempt, Brake, Buckets, Denial, LoginSource};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::client::RemoteEnd;
use crate::log_budget::LogBudget;

const MINUTE: Duration = Duration::from_secs(60);

/// The maximum number of failed logins logged per minute for one address. This is enough to trigger fail2ban, but too few to
/// exhaust the overall limit `LINES_MAX`.
const LINES_PER_ADDRESS_MAX: u32 = 30;

/// The maximum number of log lines per minute about failed logins, over all addresses. It keeps a botnet from filling the disk.
const LINES_MAX: u32 = 1200;

/// How often a delayed login asks again for its turn. The logins ahead of it may succeed, as when a whole office reconnects.
const TURN_EVERY: Duration = Duration::from_millis(250);

pub struct Logins {
    metrics: Arc<Metrics>,
    began: Instant,
    brake: Mutex<Brake>,
    lines: Mutex<LogBudget>,
    guests: Mutex<Buckets>,
    /// How long one guest login takes to drain from the bucket of its address; zero means no limit.
    guest_interval: Duration,
    delayed: Seldom<(IpAddr, String)>,
    not_logged: Seldom<()>,
}

impl Logins {
    pub fn new(limits: &Limits, metrics: Arc<Metrics>) -> Logins {
        let brake = Mutex::new(Brake::new(limits.login_failures_per_minute));
        let (guests, guest_interval) = (Mutex::default(), MINUTE.checked_div(limits.guest_logins_per_minute).unwrap_or_default());
        let (delayed, not_logged) = (Seldom::default(), Seldom::default());
        let lines = Mutex::new(LogBudget::new(LINES_PER_ADDRESS_MAX, LINES_MAX));
        Logins { metrics, began: Instant::now(), brake, lines, guests, guest_interval, delayed, not_logged }
    }

    /// Delays a login attempt if needed, to slow password guessing. Returns false if the attempt still exceeds the rate limit.
    /// The client must then not learn whether its password was right.
    pub(crate) async fn admit(&self, client: RemoteEnd, attempt: &Attempt) -> bool {
        let source = client.address().map(LoginSource::of);
        let at_once = self.brake.locked().admit(source, attempt, self.began.elapsed());
        if let Err(delay) = at_once {
            self.delayed.note((client.peer(), shown(attempt.account.as_ref()).to_owned()), log_delayed);
            sleep(delay).await;
            if !self.brake.locked().admit_delayed(source, attempt, self.began.elapsed()) {
                return false;
            }
        }
        if !attempt.is_right {
            self.note_failure(client, shown(attempt.account.as_ref()));
        }
        true
    }

    /// Runs `check` only after the rate limiter, so a directory or an issuer gets no guess that the limiter refuses.
    pub async fn check_in_turn<T>(
        &self,
        client: RemoteEnd,
        account: Option<&BareJid>,
        check: impl Future<Output = Result<T, Denial>>,
    ) -> Result<T, Denial> {
        let _turn = self.turn(client, account).await.ok_or(Denial::Throttled)?;
        let result = check.await;
        if matches!(result, Ok(_) | Err(Denial::Refused)) {
            self.count(client, &Attempt { account: account.cloned(), is_right: result.is_ok() });
        }
        result
    }

    /// Records an attempt without delaying it.
    pub(crate) fn count(&self, client: RemoteEnd, attempt: &Attempt) {
        self.brake.locked().count(client.address().map(LoginSource::of), attempt, self.began.elapsed());
        if !attempt.is_right {
            self.note_failure(client, shown(attempt.account.as_ref()));
        }
    }

    /// Whether the address may begin another guest session. Guests that a proxy hides share its limit: nothing else bounds them.
    pub(crate) fn admit_guest(&self, client: RemoteEnd) -> bool {
        let (mut guests, source, now) = (self.guests.locked(), LoginSource::of(client.peer()), self.began.elapsed());
        let is_admitted = guests.level(source, now) + self.guest_interval <= MINUTE;
        if is_admitted {
            guests.add(source, self.guest_interval, MINUTE, now);
        }
        is_admitted
    }

    /// Waits for the rate limiter; `None` if it refuses.
    pub(crate) async fn turn<'a>(&'a self, client: RemoteEnd, account: Option<&'a BareJid>) -> Option<Turn<'a>> {
        let (source, since) = (client.address().map(LoginSource::of), Instant::now());
        let turn = || Turn { brake: &self.brake, source, account };
        loop {
            let Err(delay) = self.brake.locked().reserve(source, account, self.began.elapsed()) else { return Some(turn()) };
            if since.elapsed() >= delay {
                self.delayed.note((client.peer(), shown(account).to_owned()), log_delayed);
                return self.brake.locked().reserve_delayed(source, account, self.began.elapsed()).then(turn);
            }
            sleep(TURN_EVERY).await;
        }
    }

    /// Counts and logs a failed login. The filter in `deploy/fail2ban` depends on the format of the line. The address comes
    /// first, so that a crafted account name cannot pose as the address.
    ///
    /// fail2ban must see every repeat, but the logger suppresses repeated warnings. The level is therefore `info`.
    fn note_failure(&self, client: RemoteEnd, account: &str) {
        self.metrics.login_failures.inc();
        if !self.lines.locked().take(LoginSource::of(client.peer()), self.began.elapsed()) {
            return self.not_logged.note((), log_not_logged);
        }
        match client.address() {
            Some(address) => info!(name: "login_failed", %address, account, "login failed"),
            // Log the proxy's IP in the field `proxy`, not `address`. Otherwise fail2ban would ban the proxy, and with it all its
            // clients.
            None => info!(name: "login_failed", proxy = %client.peer(), account, "login failed"),
        }
    }
}

/// A reservation at the rate limiter, for a login that is being checked.
pub(crate) struct Turn<'a> {
    brake: &'a Mutex<Brake>,
    source: Option<LoginSource>,
    account: Option<&'a BareJid>,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.brake.locked().release(self.source, self.account);
    }
}

/// The account name for the log; empty if it is invalid or too long. It is safe to log, because a bare JID has no spaces, quotes
/// or control characters.
fn shown(account: Option<&BareJid>) -> &str {
    account.map(|account| account.as_str()).filter(|text| text.len() <= ACCOUNT_BYTES_MAX).unwrap_or_default()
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

    /// How many of 50 parallel logins from one public address reach a directory that gives this answer, and how long all take.
    async fn checked(answer: Result<(), Denial>) -> (usize, u64) {
        let logins = Logins::new(&Limits::default(), Arc::new(Metrics::new()));
        let (client, account) = (RemoteEnd::At(([192, 0, 2, 1], 1).into()), BareJid::parse("ann@h").ok());
        let asked = std::cell::Cell::new(0);
        let directory = async || {
            asked.set(asked.get() + 1);
            sleep(Duration::from_millis(20)).await;
            answer
        };
        futures_util::future::join_all((0..50).map(|_| logins.check_in_turn(client, account.as_ref(), directory()))).await;
        (asked.get(), logins.began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn guesses_reach_a_directory_at_the_allowed_rate_and_other_logins_hardly_wait() {
        assert_eq!(checked(Err(Denial::Refused)).await, (12, 15));
        assert_eq!(checked(Err(Denial::TryLater)).await, (50, 1));
        assert_eq!(checked(Ok(())).await, (50, 1));
    }

    #[test]
    fn the_lines_are_bounded_and_one_address_does_not_use_them_up() {
        let mut lines = LogBudget::new(LINES_PER_ADDRESS_MAX, LINES_MAX);
        let mut written = |host: u8, now| (0..100).filter(|_| lines.take(LoginSource::of([192, 0, 2, host].into()), now)).count();
        assert_eq!([1, 2].map(|host| written(host, Duration::ZERO)), [30, 30]);
        assert_eq!((3..=255).map(|host| written(host, Duration::ZERO)).sum::<usize>(), 1200 - 60);
        assert_eq!(written(255, MINUTE), 30);
    }
}

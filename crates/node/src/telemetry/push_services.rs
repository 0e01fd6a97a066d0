//! Judges push services by the pushes of this node's homes. A push would wake a phone, so the node cannot send one as a probe.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_accounts::features::push::PushOutcome;
use conclave_xmpp::{BareJid, Condition, Jid};
use tokio::time::Instant;
use tracing::info;

/// How long a failure counts. This is above the longest pause between two retries of a push.
const REMEMBERED_FOR: Duration = Duration::from_secs(10 * 60);

/// The most services whose failures are remembered. One account can name about 400 in that time, with their retries.
const SERVICES_MAX: usize = 4096;

/// The services that have taken no push since their last failure.
#[derive(Default, Debug)]
pub struct PushServices(BTreeMap<Jid, Outage>);

#[derive(Debug)]
struct Outage {
    /// The account of the last failure.
    account: BareJid,
    failed_at: Instant,
    /// The last failure for any other account. One account alone proves nothing: it may have made the service up.
    other_failed_at: Option<Instant>,
}

impl PushServices {
    pub fn note(&mut self, PushOutcome { account, service, has_failed, error, .. }: PushOutcome) {
        let before = self.0.remove(&service);
        if !has_failed || self.0.len() >= SERVICES_MAX {
            return;
        }

        if before.is_none() {
            let cause = error.map_or("no answer", Condition::as_str);
            info!(name: "push_failed", "a push to the service at {} failed: {cause}", service.domain());
        }

        let other_failed_at =
            before.and_then(|before| if before.account == account { before.other_failed_at } else { Some(before.failed_at) });
        self.0.insert(service, Outage { account, failed_at: Instant::now(), other_failed_at });
    }

    /// Forgets old failures. Fails if a service has recently failed for more than one account.
    pub fn check(&mut self) -> Result<(), String> {
        let is_recent = |time: Instant| time.elapsed() < REMEMBERED_FOR;
        self.0.retain(|_, outage| is_recent(outage.failed_at));

        match self.0.iter().find(|(_, outage)| outage.other_failed_at.is_some_and(is_recent)) {
            None => Ok(()),
            Some((service, _)) => Err(format!(
                "the push service at {} takes no pushes, so the phones of several accounts are not woken; look for \
                 `stream_failed` in the gateway's log, or ask the service's operator",
                service.domain()
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_service_fails_while_two_accounts_have_recent_failures_and_no_push_succeeds() {
        let mut services = PushServices::default();

        for (minutes_later, account, service, has_failed, is_raised) in [
            (0, "ann@x", "push.example", true, false),
            (0, "ann@x", "push.example", true, false),
            (0, "bob@x", "other.example", true, false),
            (0, "bob@x", "push.example", true, true),
            (0, "eve@x", "other.example", false, true),
            (0, "eve@x", "push.example", false, false),
            (0, "ann@x", "push.example", true, false),
            (9, "bob@x", "push.example", true, true),
            (1, "bob@x", "push.example", true, false),
        ] {
            tokio::time::advance(Duration::from_secs(60 * minutes_later)).await;
            services.note(PushOutcome {
                account: BareJid::from_stored(account),
                service: Jid::parse(service).unwrap(),
                has_failed,
                id: Default::default(),
                error: None,
            });
            assert_eq!(services.check().is_err(), is_raised, "{account} at {service}: {services:?}");
        }
    }
}

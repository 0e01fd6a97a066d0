//! Once a second, the gateway ends the sessions that are idle, banned or above a limit, and updates its status.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::gateway::bans::keeps_seats;
use conclave_cluster::gateway::limits::{Payer, take_longest};
use conclave_node::locks::Locked;
use conclave_node::sessions::gateway_state::GatewayStatus;
use conclave_node::sessions::session::handle::EndCause;
use conclave_node::telemetry::alarms::Alarm;
use conclave_node::ticks;
use conclave_xmpp::FullJid;

use super::Gateway;
use super::addresses::Address;

const EVERY: Duration = Duration::from_secs(1);

/// An address without a seat, an open request or an unconfirmed stanza ends after this time.
const IDLE_MS: u64 = 60_000;

/// The queues of all remote sessions together: half of what a journal batch can carry to a new standby.
const QUEUE_BYTES_MAX: usize = 512 * 1024 * 1024;

impl Gateway {
    /// Returns when the setting `accounts` or `more_service_domains` changes.
    pub(super) async fn upkeep(&self) {
        let mut ticks = ticks::every(EVERY);
        let mut excess = HashMap::new();
        while self.hub.service().domains == self.domains {
            ticks.tick().await;
            self.leftovers.sweep(&self.hub);

            let all = {
                let mut addresses = self.addresses.locked();
                addresses.remove_idle(IDLE_MS);
                addresses.rates.forget_rested(ticks::now());
                addresses.all()
            };
            self.hub.metrics.remote_sessions.set(all.len() as i64);

            self.end_denied_sessions(&all);
            excess = self.limit_queues(&all, &excess);
            self.report(!self.moves.is_empty());
        }
    }

    fn end_denied_sessions(&self, all: &[Arc<Address>]) {
        let sanctions = self.sanctions();
        let is_denied = |jid: &FullJid| self.transport.kind_of(jid.domain()).is_none() || !keeps_seats(&sanctions, jid);

        let denied = all.iter().filter(|address| is_denied(&address.jid));
        for handle in denied.filter_map(|address| address.handle()).filter(|handle| handle.has_seats()) {
            handle.end(EndCause::ByAdministrator);
        }
    }

    /// Returns the sums that are above their limits. `before` has those of the last call.
    fn limit_queues(&self, all: &[Arc<Address>], before: &HashMap<Payer, usize>) -> HashMap<Payer, usize> {
        let mut by_payer = HashMap::<_, Vec<_>>::new();
        for (bytes, address) in all.iter().map(|address| (address.queued_bytes(), address)).filter(|(bytes, _)| *bytes > 0) {
            for payer in address.payers() {
                by_payer.entry(payer).or_default().push((bytes, address));
            }
        }

        let mut crowded = HashSet::new();
        let mut excess = HashMap::new();
        for (payer, mut queues) in by_payer {
            let max = if payer == Payer::All { QUEUE_BYTES_MAX } else { self.node.settings.limits.remote_queue_bytes_max };
            let sum: usize = queues.iter().map(|(bytes, _)| bytes).sum();

            // One long message to a large room can exceed the limit. That ends nobody while the remote catches up.
            if before.get(&payer).is_some_and(|before| sum >= *before) {
                for handle in take_longest(&mut queues, max).iter().filter_map(|address| address.handle()) {
                    handle.end(EndCause::SlowReader);
                }
            }

            if sum > max / 2 {
                crowded.insert(payer.clone());
            }
            if sum > max {
                excess.insert(payer, sum);
            }
        }

        self.addresses.locked().crowded = crowded;
        excess
    }

    pub(super) fn report(&self, is_taking_over: bool) {
        let links = self.links.locked();
        let metrics = &self.hub.metrics;
        metrics.peer_streams.set(links.values().filter(|link| link.is_connected()).count() as i64);

        let oldest = links.values().filter_map(|link| link.oldest_unconfirmed()).min();
        metrics.unconfirmed_age_seconds.set(oldest.map_or(0, |oldest| ticks::now().saturating_sub(oldest) / 1000) as i64);

        let role = &self.hub.gateway;
        let mut warnings: Vec<_> = links.values().filter_map(|link| link.warning()).collect();
        warnings.extend(self.streams.borrow().iter().flat_map(|streams| streams.further_failures()));
        *role.status.locked() = Some(GatewayStatus { is_taking_over, warnings });
        *role.components.locked() = self.transport.components();
    }

    pub(super) fn clear_report(&self) {
        let metrics = &self.hub.metrics;
        metrics.peer_streams.set(0);
        metrics.remote_sessions.set(0);
        metrics.unconfirmed_age_seconds.set(0);
        metrics.alarms.set(Alarm::BanListStale, None);

        *self.hub.gateway.status.locked() = None;
    }
}

//! Limits on the number of connections, across all listeners.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use conclave_node::listeners::descriptors::{self, Descriptor, Purpose};
use conclave_node::locks::Locked;
use conclave_node::telemetry::metrics::TurnedAway;
use conclave_xmpp::sasl::LoginSource;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

#[derive(Clone)]
pub struct ConnectionSlots {
    purpose: Purpose,
    all: Arc<Semaphore>,
    pub(crate) max: usize,
    by_source: Arc<Mutex<HashMap<LoginSource, usize>>>,
    pub(crate) per_address_max: usize,
}

/// Counts one connection against the connection limits, until this value is dropped.
pub struct ConnectionSlot {
    _of_all: OfAll,
    by_source: Arc<Mutex<HashMap<LoginSource, usize>>>,
    source: Option<LoginSource>,
    pub(crate) per_address_max: usize,
}

/// A permit that counts one connection against the total limit. The per-address limit is checked later, when the client's address
/// is known.
pub struct OfAll {
    _permit: OwnedSemaphorePermit,
    _descriptor: Descriptor,
}

impl ConnectionSlots {
    /// Slots for `max` XMPP clients, of which `per_address_max` may come from one address. A `per_address_max` of 0 means no
    /// limit.
    pub fn for_clients(max: usize, per_address_max: usize) -> ConnectionSlots {
        ConnectionSlots::with(Purpose::Client, max.min(Semaphore::MAX_PERMITS), per_address_max)
    }

    /// Creates the connection limits for a listener of the HTTP API.
    pub fn new(max: usize, per_address_max: usize) -> ConnectionSlots {
        ConnectionSlots::for_http(Purpose::Api, max, per_address_max)
    }

    /// Creates the connection limits for a listener that serves metrics and health checks.
    pub fn for_monitoring(max: usize, per_address_max: usize) -> ConnectionSlots {
        ConnectionSlots::for_http(Purpose::Monitoring, max, per_address_max)
    }

    /// Creates the slots of an HTTP listener, with lower limits if file descriptors are scarce. The listener gets at most a
    /// quarter of the descriptors, so that most remain for clients. One address gets at most half of the listener's slots.
    fn for_http(purpose: Purpose, max: usize, per_address_max: usize) -> ConnectionSlots {
        let max = max.min(descriptors::connections_max(purpose).div_ceil(4));
        ConnectionSlots::with(purpose, max, per_address_max.min(max.div_ceil(2)))
    }

    fn with(purpose: Purpose, max: usize, per_address_max: usize) -> ConnectionSlots {
        ConnectionSlots { purpose, all: Arc::new(Semaphore::new(max)), max, by_source: Arc::default(), per_address_max }
    }

    /// Counts a new connection against the limit on all connections. Fails at that limit, or if file descriptors run short.
    pub fn take(&self) -> Result<OfAll, TurnedAway> {
        let _permit = self.all.clone().try_acquire_owned().map_err(|_| TurnedAway::ConnectionsMax)?;
        Ok(OfAll { _permit, _descriptor: Descriptor::take(self.purpose).ok_or(TurnedAway::OpenFiles)? })
    }

    /// Counts a connection against the limit per address; `of_all` already counts it against the total limit. `address` is `None`
    /// if a proxy hides the client.
    pub fn take_for(&self, of_all: OfAll, address: impl Into<Option<IpAddr>>) -> Result<ConnectionSlot, TurnedAway> {
        let by_source = self.by_source.clone();
        let mut slot = ConnectionSlot { _of_all: of_all, by_source, source: None, per_address_max: self.per_address_max };
        slot.count_for(address.into())?;
        Ok(slot)
    }
}

impl ConnectionSlot {
    /// Counts the connection against the limit of its address, unless that is unknown or has been done.
    pub fn count_for(&mut self, address: Option<IpAddr>) -> Result<(), TurnedAway> {
        let Some(source) = address.filter(|_| self.source.is_none()).map(LoginSource::of) else { return Ok(()) };

        let mut by_source = self.by_source.locked();
        let here = by_source.entry(source).or_default();
        if self.per_address_max > 0 && *here >= self.per_address_max {
            return Err(TurnedAway::AddressMax);
        }

        *here += 1;
        self.source = Some(source);
        Ok(())
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let Some(source) = &self.source else { return };
        let mut by_source = self.by_source.locked();
        if let Some(here) = by_source.get_mut(source) {
            *here -= 1;
            if *here == 0 {
                by_source.remove(source);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_bounded_and_come_back() {
        let [one, same, other]: [IpAddr; 3] = ["127.0.0.1", "::ffff:127.0.0.1", "127.0.0.2"].map(|text| text.parse().unwrap());
        let places = ConnectionSlots::for_clients(3, 2);
        let take = |address: IpAddr| places.take().and_then(|of_all| places.take_for(of_all, address));
        let (first, second) = (take(one), take(same));
        assert!(first.is_ok() && second.is_ok());
        assert_eq!(take(one).err(), Some(TurnedAway::AddressMax), "an address has its own bound");
        let third = take(other);
        assert!(third.is_ok());
        assert_eq!(take(other).err(), Some(TurnedAway::ConnectionsMax), "all together have one, too");
        drop(first);
        assert!(take(one).is_ok());
    }
}

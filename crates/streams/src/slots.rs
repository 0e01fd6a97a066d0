//! The places for connections, over all listeners.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use conclave_node::listening::descriptors::{self, Descriptor, Purpose};
use conclave_node::metrics::TurnedAway;
use conclave_xmpp::sasl::Source;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How many connections there may be, and how many from each address.
#[derive(Clone)]
pub struct Places {
    purpose: Purpose,
    all: Arc<Semaphore>,
    pub(crate) max: usize,
    by_source: Arc<Mutex<HashMap<Source, usize>>>,
    pub(crate) per_address_max: usize,
}

/// The place of one connection. It is free again when this is dropped.
pub struct Place {
    _of_all: OfAll,
    by_source: Arc<Mutex<HashMap<Source, usize>>>,
    source: Option<Source>,
}

/// A place among all connections, for a client whose address is not known yet.
pub struct OfAll {
    _permit: OwnedSemaphorePermit,
    _descriptor: Descriptor,
}

impl Places {
    /// Places for `max` XMPP clients, and for `per_address_max` from one address. 0 means that one address may have all.
    pub fn for_clients(max: usize, per_address_max: usize) -> Places {
        Places::with(Purpose::Client, max.min(Semaphore::MAX_PERMITS), per_address_max)
    }

    /// Places at a listener of the HTTP API.
    pub fn new(max: usize, per_address_max: usize) -> Places {
        Places::for_http(Purpose::Api, max, per_address_max)
    }

    /// Places at a listener for metrics and health.
    pub fn for_monitoring(max: usize, per_address_max: usize) -> Places {
        Places::for_http(Purpose::Monitoring, max, per_address_max)
    }

    /// Under a low open file limit, such a listener leaves most descriptors to clients, and one address still cannot fill it.
    fn for_http(purpose: Purpose, max: usize, per_address_max: usize) -> Places {
        let max = max.min(descriptors::connections_max(purpose).div_ceil(4));
        Places::with(purpose, max, per_address_max.min(max.div_ceil(2)))
    }

    fn with(purpose: Purpose, max: usize, per_address_max: usize) -> Places {
        Places { purpose, all: Arc::new(Semaphore::new(max)), max, by_source: Arc::default(), per_address_max }
    }

    /// Takes a place among all connections.
    pub fn take(&self) -> Result<OfAll, TurnedAway> {
        let _permit = self.all.clone().try_acquire_owned().map_err(|_| TurnedAway::ConnectionsMax)?;
        Ok(OfAll { _permit, _descriptor: Descriptor::take(self.purpose).ok_or(TurnedAway::OpenFiles)? })
    }

    /// Counts the connection for the address of its client, if that is known.
    pub fn take_for(&self, of_all: OfAll, address: impl Into<Option<IpAddr>>) -> Result<Place, TurnedAway> {
        let source = address.into().map(Source::of);
        if let Some(source) = source {
            let mut by_source = self.by_source.lock().unwrap_or_else(PoisonError::into_inner);
            let here = by_source.entry(source).or_default();
            if self.per_address_max > 0 && *here >= self.per_address_max {
                return Err(TurnedAway::AddressMax);
            }
            *here += 1;
        }
        Ok(Place { _of_all: of_all, by_source: self.by_source.clone(), source })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let Some(source) = &self.source else { return };
        let mut by_source = self.by_source.lock().unwrap_or_else(PoisonError::into_inner);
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
        let places = Places::for_clients(3, 2);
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

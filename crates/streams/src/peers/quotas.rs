//! The gateway's limits on other servers: their streams, their dialbacks and their pace.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use conclave_cluster::gateway::limits::registered_domain;
use conclave_node::listeners::descriptors::{Descriptor, Purpose};
use conclave_node::locks::Locked;
use conclave_xmpp::sasl::LoginSource;
use conclave_xmpp::{BareJid, LeakyBucket};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

use super::connection::Permits;

/// How many dialbacks of one IP address may be open, or have failed within `FAILURE_COUNTS_FOR`. Each makes us connect to a
/// server of a stranger's choice.
const DIALBACKS_MAX: usize = 10;
const FAILURE_COUNTS_FOR: Duration = Duration::from_secs(60);

/// A domain's streams are read at 1,000 stanzas a second, a tenth of what one shard carries.
const STANZA_INTERVAL: Duration = Duration::from_millis(1);

/// How far a domain may be ahead of its pace. It is short, because a domain that reconnects starts afresh.
const BURST: Duration = Duration::from_millis(100);

/// The incoming streams of one IP address that have proven nothing yet, and the streams of one registered domain in each
/// direction. Without these limits, a few strangers could take all slots.
const UNPROVEN_MAX: usize = 32;
const PER_DOMAIN_MAX: usize = 128;

pub(super) struct Quotas {
    unproven: Shared<LoginSource, Semaphore>,
    proven: Shared<String, Semaphore>,
    called: Shared<String, Semaphore>,
    incoming: Arc<Semaphore>,
    outgoing: Arc<Semaphore>,
    /// The streams that verify keys. Strangers cause them, so they do not count among the outgoing ones.
    verifying: Arc<Semaphore>,
    dialbacks: Shared<LoginSource, Semaphore>,
    paces: Shared<String, Pace>,
}

impl Quotas {
    pub fn new(streams_max: usize) -> Quotas {
        let [incoming, outgoing, verifying] = [streams_max; 3].map(|max| Arc::new(Semaphore::new(max)));
        Quotas {
            incoming,
            outgoing,
            verifying,
            unproven: Shared(Mutex::default()),
            proven: Shared(Mutex::default()),
            called: Shared(Mutex::default()),
            dialbacks: Shared(Mutex::default()),
            paces: Shared(Mutex::default()),
        }
    }

    pub fn incoming(&self) -> Result<OwnedSemaphorePermit, &'static str> {
        slot(&self.incoming)
    }

    pub fn unproven(&self, address: IpAddr) -> Result<OwnedSemaphorePermit, &'static str> {
        let streams = self.unproven.get(LoginSource::of(address), || Semaphore::new(UNPROVEN_MAX));
        streams.try_acquire_owned().map_err(|_| "its address has too many unauthenticated streams")
    }

    pub fn proven(&self, domain: &BareJid) -> Option<OwnedSemaphorePermit> {
        self.proven.get(registered_domain(domain).to_owned(), || Semaphore::new(PER_DOMAIN_MAX)).try_acquire_owned().ok()
    }

    pub fn outgoing(&self, domain: &BareJid) -> Result<Permits, &'static str> {
        let streams = self.called.get(registered_domain(domain).to_owned(), || Semaphore::new(PER_DOMAIN_MAX));
        let of_domain =
            streams.try_acquire_owned().map_err(|_| "the gateway has too many streams to this domain and its subdomains")?;
        Ok(Box::new((of_domain, with_descriptor(&self.outgoing)?)))
    }

    pub fn dialback(&self, address: IpAddr) -> Result<Dialback, &'static str> {
        let _stream = with_descriptor(&self.verifying)?;
        let of_address = self.dialbacks.get(LoginSource::of(address), || Semaphore::new(DIALBACKS_MAX)).try_acquire_owned();
        Ok(Dialback { of_address: Some(of_address.map_err(|_| "its address has too many open or failed dialbacks")?), _stream })
    }

    pub fn pace(&self, domain: BareJid) -> Arc<Pace> {
        self.paces.get(registered_domain(&domain).to_owned(), || Pace(Mutex::new(LeakyBucket::new(Instant::now()))))
    }
}

fn slot(streams: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, &'static str> {
    streams.clone().try_acquire_owned().map_err(|_| "the gateway has reached `s2s_streams_max`")
}

fn with_descriptor(streams: &Arc<Semaphore>) -> Result<Permits, &'static str> {
    Ok(Box::new((slot(streams)?, Descriptor::take(Purpose::Client).ok_or("the gateway has reached its open file limit")?)))
}

/// Counts one dialback. Dropping it counts as a failure, so a remote gains nothing by disconnecting.
pub(super) struct Dialback {
    of_address: Option<OwnedSemaphorePermit>,
    _stream: Permits,
}

impl Dialback {
    pub fn succeeded(mut self) {
        self.of_address = None;
    }
}

impl Drop for Dialback {
    fn drop(&mut self) {
        if let (Some(permit), Ok(runtime)) = (self.of_address.take(), tokio::runtime::Handle::try_current()) {
            runtime.spawn(async move {
                sleep(FAILURE_COUNTS_FOR).await;
                drop(permit);
            });
        }
    }
}

/// The rate limit of one domain's stanzas.
pub(super) struct Pace(Mutex<LeakyBucket<Instant>>);

impl Pace {
    /// Counts a stanza. If the domain is too fast, returns when its next one may be read.
    pub fn count(&self, now: Instant) -> Option<Instant> {
        let mut bucket = self.0.locked();
        bucket.add(STANZA_INTERVAL, now);
        bucket.overfull_until(BURST, now)
    }
}

/// One value for each key, for as long as somebody holds it.
struct Shared<K, V>(Mutex<HashMap<K, Weak<V>>>);

impl<K: Hash + Eq, V> Shared<K, V> {
    fn get(&self, key: K, new: impl FnOnce() -> V) -> Arc<V> {
        let mut values = self.0.locked();
        if values.len() == values.capacity() {
            values.retain(|_, value| value.strong_count() > 0);
        }
        let value = values.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| Arc::new(new()));
        values.insert(key, Arc::downgrade(&value));
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_or_domain_cannot_take_all_streams() {
        let (quotas, address) = (Quotas::new(2000), |last| IpAddr::from([192, 0, 2, last]));
        let unproven: Vec<_> = (0..200).filter_map(|_| quotas.unproven(address(1)).ok()).collect();
        let subdomain = |name| BareJid::from_stored(&format!("{name}.many.example"));
        let proven: Vec<_> = (0..200).filter_map(|name| quotas.proven(&subdomain(name))).collect();
        let called: Vec<_> = (0..200).filter_map(|name| quotas.outgoing(&subdomain(name)).ok()).collect();
        assert_eq!((unproven.len(), proven.len(), called.len()), (UNPROVEN_MAX, PER_DOMAIN_MAX, PER_DOMAIN_MAX));
        assert!(Arc::ptr_eq(&quotas.pace(subdomain(1)), &quotas.pace(subdomain(2))));
        assert!(quotas.unproven(address(2)).is_ok() && quotas.proven(&BareJid::from_stored("other.example")).is_some());
    }
}

//! The gateway's limits on other servers: their streams, their dialbacks and their pace.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use conclave_node::listeners::descriptors::{Descriptor, Purpose};
use conclave_node::locks::Locked;
use conclave_xmpp::BareJid;
use conclave_xmpp::sasl::LoginSource;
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

pub(super) struct Quotas {
    incoming: Arc<Semaphore>,
    outgoing: Arc<Semaphore>,
    /// The streams that verify keys. Strangers cause them, so they do not count among the outgoing ones.
    verifying: Arc<Semaphore>,
    dialbacks: Shared<LoginSource, Semaphore>,
    paces: Shared<BareJid, Pace>,
}

impl Quotas {
    pub fn new(streams_max: usize) -> Quotas {
        let [incoming, outgoing, verifying] = [streams_max; 3].map(|max| Arc::new(Semaphore::new(max)));
        Quotas { incoming, outgoing, verifying, dialbacks: Shared(Mutex::default()), paces: Shared(Mutex::default()) }
    }

    pub fn incoming(&self) -> Result<OwnedSemaphorePermit, &'static str> {
        slot(&self.incoming)
    }

    pub fn outgoing(&self) -> Result<Permits, &'static str> {
        with_descriptor(&self.outgoing)
    }

    pub fn dialback(&self, address: IpAddr) -> Result<Dialback, &'static str> {
        let _stream = with_descriptor(&self.verifying)?;
        let of_address = self.dialbacks.get(LoginSource::of(address), || Semaphore::new(DIALBACKS_MAX)).try_acquire_owned();
        Ok(Dialback { of_address: Some(of_address.map_err(|_| "its address has too many open or failed dialbacks")?), _stream })
    }

    pub fn pace(&self, domain: BareJid) -> Arc<Pace> {
        self.paces.get(domain, || Pace(Mutex::new(Instant::now())))
    }
}

fn slot(streams: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, &'static str> {
    streams.clone().try_acquire_owned().map_err(|_| "the gateway has reached `s2s_streams_max`")
}

fn with_descriptor(streams: &Arc<Semaphore>) -> Result<Permits, &'static str> {
    Ok(Box::new((slot(streams)?, Descriptor::take(Purpose::Client).ok_or("the gateway has reached its open file limit")?)))
}

/// Counts one dialback. Dropping it counts as a failure, so a peer gains nothing by disconnecting.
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

/// The time by which a domain's stanzas so far would have come at the allowed rate.
pub(super) struct Pace(Mutex<Instant>);

impl Pace {
    /// Counts a stanza. If the domain is too fast, returns when its next one may be read.
    pub fn count(&self, now: Instant) -> Option<Instant> {
        let mut due = self.0.locked();
        *due = now.max(*due) + STANZA_INTERVAL;
        (*due > now + BURST).then(|| *due - BURST)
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

//! The remote addresses that have a task at the gateway, and their inboxes.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::ops::Bound;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use conclave_accounts::{RemoteStanza, byte_rate};
use conclave_cluster::gateway::limits::{ByteRates, Payer, registered_domain};
use conclave_cluster::gateway::takeover::Inherited;
use conclave_cluster::gateway::{address_of, local_domain_of};
use conclave_node::locks::Locked;
use conclave_node::sessions::outbound::Outbound;
use conclave_node::sessions::session::handle::{EndCause, SessionHandle};
use conclave_node::ticks;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, FullJid, Jid, PresenceKind, Stanza, StanzaError};
use futures_util::FutureExt;
use tokio::sync::{Notify, oneshot};

use super::Gateway;
use super::link::Link;
use super::remote_session::{self, Takeover};
use crate::peers::{AckGuard, RemoteKind};

/// The inbox of a user. A shared stream cannot make one sender wait, and after a join a client asks for all vCards at once.
const INBOX: Amount = Amount { stanzas: 1024, bytes: 1024 * 1024 };

/// The inbox of a domain session, which takes the occupants and the history of remote rooms.
const DOMAIN_INBOX: Amount = Amount { stanzas: 32 * 1024, bytes: 8 * 1024 * 1024 };

/// A domain at its limit of sessions may still have this many domain sessions, which carry its direct messages.
const DOMAIN_SESSIONS_RESERVED: usize = 16;

/// While the table is full, the gateway searches it for idle sessions at most this often.
const EVICT_EVERY_MS: u64 = 100;

#[derive(Default)]
pub(super) struct Addresses {
    by_jid: BTreeMap<FullJid, Arc<Address>>,
    domain_sessions: usize,
    /// The number of addresses by `Address::payer`.
    by_payer: HashMap<String, usize>,
    next_eviction: u64,
    /// The payers whose queues are half full.
    pub crowded: HashSet<Payer>,
    pub rates: ByteRates,
}

/// A remote address. It outlives its sessions: if one ends, the same task begins the next.
pub(super) struct Address {
    /// The JID of its sessions.
    pub jid: FullJid,
    /// The registered domain against whose limits it counts; `None` at the host's domain and at components.
    pub payer: Option<String>,
    pub link: Arc<Link>,
    is_domain: bool,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Default)]
struct State {
    inbox: VecDeque<Inbound>,
    inbox_bytes: usize,
    /// How many stanzas have entered the inbox, and after which of them some may be lost.
    posted: u64,
    gaps: VecDeque<u64>,
    /// Set while the relay waits for the session to be bound.
    binding: Option<oneshot::Sender<()>>,
    handle: Option<Arc<SessionHandle>>,
    /// Whether the task waits for work.
    is_waiting: bool,
    is_removed: bool,
    has_task_ended: bool,
    used_at: u64,
}

/// A stanza on its way through an inbox.
#[derive(Clone)]
pub(super) struct Inbound {
    pub remote: Box<RemoteStanza>,
    /// In bytes.
    pub size: usize,
    pub guard: AckGuard,
    /// The number of the stream on which it has come.
    pub stream: Option<u64>,
}

pub(super) enum Work {
    Route(Inbound),
    /// Bind the session, and then drop this.
    Bind(oneshot::Sender<()>),
    ReportGap,
    End,
}

impl Addresses {
    pub fn get(&self, jid: &FullJid) -> Option<&Arc<Address>> {
        self.by_jid.get(jid)
    }

    pub fn all(&self) -> Vec<Arc<Address>> {
        self.by_jid.values().cloned().collect()
    }

    pub fn of_account(&self, account: &BareJid) -> impl Iterator<Item = &Arc<Address>> {
        let prefix = Jid::from_stored(&format!("{account}/"));
        let following = self.by_jid.range::<Jid, _>((Bound::Included(&prefix), Bound::Unbounded));
        following.take_while(move |(jid, _)| jid.as_str().starts_with(prefix.as_str())).map(|(_, address)| address)
    }

    /// Finds an address, or adds it if the limits allow that.
    pub fn admit(&mut self, gateway: &Arc<Gateway>, jid: FullJid) -> Result<Arc<Address>, StanzaError> {
        if let Some(address) = self.get(&jid) {
            address.state.locked().used_at = ticks::now();
            return Ok(address.clone());
        }

        if self.check_space(gateway, &jid).is_err() && ticks::now() >= self.next_eviction {
            self.next_eviction = ticks::now() + EVICT_EVERY_MS;
            self.remove_idle(EVICT_EVERY_MS);
        }

        self.check_space(gateway, &jid)?;
        Ok(self.add(gateway, jid, None))
    }

    fn check_space(&self, gateway: &Gateway, jid: &FullJid) -> Result<(), StanzaError> {
        let limits = &gateway.node.settings.limits;
        let is_domain = gateway.is_domain_session(jid);

        let of_payer = gateway.payer(jid).and_then(|payer| self.by_payer.get(payer)).copied().unwrap_or(0);
        let reserved = if is_domain { DOMAIN_SESSIONS_RESERVED } else { 0 };
        if of_payer >= limits.remote_sessions_per_domain_max + reserved {
            return Err(StanzaError::wait(
                "your domain has too many sessions here (`remote_sessions_per_domain_max`); try again later",
            ));
        }

        let is_full = if is_domain {
            self.domain_sessions >= 2 * limits.s2s_streams_max
        } else {
            self.by_jid.len() - self.domain_sessions >= limits.remote_sessions_max
        };
        if is_full {
            let limit = if is_domain { "s2s_streams_max" } else { "remote_sessions_max" };
            return Err(StanzaError::wait(format!("this service has too many remote sessions (`{limit}`); try again later")));
        }
        Ok(())
    }

    pub fn add(&mut self, gateway: &Arc<Gateway>, jid: FullJid, inherited: Option<Inherited>) -> Arc<Address> {
        let address = Arc::new(Address {
            payer: gateway.payer(&jid).map(str::to_owned),
            link: gateway.link(local_domain_of(&jid, &gateway.domains), &jid),
            is_domain: gateway.is_domain_session(&jid),
            state: Mutex::new(State { used_at: ticks::now(), ..State::default() }),
            changed: Notify::new(),
            jid: jid.clone(),
        });

        self.domain_sessions += usize::from(address.is_domain);
        if let Some(payer) = &address.payer {
            *self.by_payer.entry(payer.clone()).or_default() += 1;
        }
        self.by_jid.insert(jid, address.clone());

        let takeover = inherited.map(|inherited| Takeover { inherited, open: gateway.moves.token() });
        let task = remote_session::run(gateway.clone(), address.clone(), takeover);
        let ending = address.clone();
        gateway.session_tasks.spawn(task.map(move |()| ending.state.locked().has_task_ended = true));
        address
    }

    /// Ends the addresses that have nothing to keep, and were not used for `ms`.
    pub fn remove_idle(&mut self, ms: u64) {
        let now = ticks::now();
        self.by_jid.retain(|_, address| {
            let mut state = address.state.locked();
            let is_idle = state.is_waiting && !state.has_work() && state.used_at + ms <= now;
            if state.handle.take_if(|handle| is_idle && handle.is_idle()).is_none() {
                return true;
            }

            state.is_removed = true;
            address.changed.notify_one();

            self.domain_sessions -= usize::from(address.is_domain);
            if let Some(count) = address.payer.as_ref().and_then(|payer| self.by_payer.get_mut(payer)) {
                *count -= 1;
            }
            false
        });

        self.by_payer.retain(|_, count| *count > 0);
    }
}

impl Gateway {
    /// See [`Address::payer`].
    pub(super) fn payer<'a>(&self, jid: &'a Jid) -> Option<&'a str> {
        let is_limited =
            self.hub.service().is_stranger(jid) && self.transport.kind_of(jid.domain()) != Some(RemoteKind::Component);
        is_limited.then(|| registered_domain(jid))
    }

    fn is_domain_session(&self, jid: &FullJid) -> bool {
        address_of(jid, &self.domains).as_str() == jid.domain()
    }
}

impl Inbound {
    /// Replaces a long reply with an error.
    fn shorten(&mut self) {
        if self.size as u64 > byte_rate::SHORT_BYTES_MAX
            && let Some(substitute) = self.remote.stanza.substitute("too many stanzas of its sender are waiting")
        {
            self.size = byte_rate::size(&substitute) as usize;
            self.remote.stanza = substitute;
        }
    }
}

impl State {
    fn has_work(&self) -> bool {
        !self.inbox.is_empty() || !self.gaps.is_empty() || self.binding.is_some() || self.is_removed
    }
}

impl Address {
    /// The payers against whose limits its queue counts.
    pub fn payers(&self) -> impl Iterator<Item = Payer> {
        self.payer.iter().cloned().map(Payer::Domain).chain([Payer::All])
    }

    /// Puts a stanza into the inbox. Gives it back if the inbox is full.
    pub fn post(&self, mut inbound: Inbound) -> Result<(), Box<RemoteStanza>> {
        let stanza = &inbound.remote.stanza;
        let is_leave = matches!(stanza, Stanza::Presence(presence) if presence.kind == PresenceKind::Unavailable);
        // Nobody repeats a leave or an error, and without it a ghost would keep its seat.
        let is_owed = is_leave || !stanza.may_be_answered();
        let usual_max = if self.is_domain { DOMAIN_INBOX } else { INBOX };
        let max = if is_owed { usual_max.plus(usual_max) } else { usual_max };

        let mut state = self.state.locked();
        let waiting = Amount { stanzas: state.inbox.len() + 1, bytes: state.inbox_bytes };
        let is_answer = matches!(stanza, Stanza::Iq(iq) if !iq.is_request());
        if is_answer && !waiting.is_within(max) && waiting.is_within(max.plus(usual_max)) {
            // Somebody waits for an answer, so short ones have a further reserve.
            inbound.shorten();
        } else if !waiting.is_within(max) {
            let must_end = is_owed && !self.is_domain && !matches!(stanza, Stanza::Iq(_));
            if must_end && let Some(handle) = &state.handle {
                handle.end(EndCause::MissedStanzas);
            }
            return Err(inbound.remote);
        }

        state.inbox_bytes += inbound.size;
        state.inbox.push_back(inbound);
        state.posted += 1;
        state.used_at = ticks::now();
        self.changed.notify_one();
        Ok(())
    }

    /// Notes that stanzas may be lost after those in the inbox.
    pub fn post_gap(&self) {
        let mut state = self.state.locked();
        let place = state.posted;
        if state.gaps.back() != Some(&place) {
            state.gaps.push_back(place);
        }
        self.changed.notify_one();
    }

    /// Whether the task has ended, and has left no stanza and no gap.
    pub fn is_drained(&self) -> bool {
        let state = self.state.locked();
        state.has_task_ended && state.inbox.is_empty() && state.gaps.is_empty()
    }

    /// Waits until `take_work` has something. Only the address's task may call this. Cancel-safe.
    pub async fn wait_for_work(&self) {
        while !self.state.locked().has_work() {
            self.changed.notified().await;
        }
    }

    pub fn take_work(&self) -> Option<Work> {
        let mut state = self.state.locked();
        state.is_waiting = !state.has_work();

        if state.is_removed {
            return Some(Work::End);
        }
        if let Some(done) = state.binding.take() {
            return Some(Work::Bind(done));
        }

        let taken = state.posted - state.inbox.len() as u64;
        if state.gaps.front() == Some(&taken) {
            state.gaps.pop_front();
            return Some(Work::ReportGap);
        }

        let inbound = state.inbox.pop_front()?;
        state.inbox_bytes -= inbound.size;
        Some(Work::Route(inbound))
    }

    pub fn set_handle(&self, handle: Option<&Arc<SessionHandle>>) {
        self.state.locked().handle = handle.cloned();
    }

    pub fn handle(&self) -> Option<Arc<SessionHandle>> {
        self.state.locked().handle.clone()
    }

    /// The bytes that wait in either direction.
    pub fn queued_bytes(&self) -> usize {
        let state = self.state.locked();
        state.inbox_bytes + state.handle.as_ref().map_or(0, |handle| handle.unconfirmed().bytes)
    }

    /// Asks the task to bind the session, unless it is bound. The channel closes when the task has tried.
    pub fn ask_to_bind(&self) -> Option<oneshot::Receiver<()>> {
        let mut state = self.state.locked();
        if state.is_removed || state.handle.as_ref().is_some_and(|handle| handle.is_mirrored() && !handle.is_ended()) {
            return None;
        }

        let (done, tried) = oneshot::channel();
        state.binding = Some(done);
        self.changed.notify_one();
        Some(tried)
    }

    /// Queues a stanza for the remote. Returns false if the session is not bound, or has no space.
    pub fn send(&self, stanza: &Bytes, can_bounce: bool) -> bool {
        // The task takes this lock before it closes the queue, so the stanza is written or goes back.
        let state = self.state.locked();
        let has_space = |queue: &Outbound| if can_bounce { !queue.is_crowded() } else { queue.has_reserve_for(stanza.len()) };
        let handle = state.handle.as_ref().filter(|handle| handle.is_mirrored() && has_space(handle.outbound()));
        let Some(handle) = handle else { return false };

        handle.push(None, Outgoing::Whole(stanza.clone()));
        true
    }
}

//! Takes the stanzas of remotes. Nothing here waits: the answer to a ping must get through while a session waits for the writer.

use std::sync::Arc;

use conclave_accounts::RemoteStanza;
use conclave_accounts::byte_rate::{self, Excess};
use conclave_accounts::features::push::PushId;
use conclave_accounts::remote::is_of_room;
use conclave_cluster::gateway::limits::{ALL_DOMAINS_FACTOR, Payer};
use conclave_cluster::gateway::{needs_seat, session_for};
use conclave_node::locks::Locked;
use conclave_node::telemetry::metrics::Refused;
use conclave_node::ticks;
use conclave_xmpp::{BareJid, Encoded, Jid, Stanza, StanzaError, ns};

use super::Gateway;
use super::addresses::Address;
use crate::peers::{Receiver, RemoteStream};

/// The highest value of `account_bytes_per_minute`. A domain gets no more, so that its arithmetic cannot overflow.
const BYTES_PER_MINUTE_MAX: u64 = 1 << 40;

pub(super) struct Reader(pub Arc<Gateway>);

impl Receiver for Reader {
    fn stanza(&self, stanza: Stanza) {
        let Some(remote) =
            RemoteStanza::of(stanza).filter(|remote| PushId::answered_by(remote).is_some() || !self.0.handles_ping(remote))
        else {
            return;
        };
        let (from, to) = (remote.from.clone(), remote.to.clone());
        self.0.hub.metrics.stanzas_in.inc();
        if let Err(Some(reply)) = self.0.within_rates(remote).and_then(|(remote, size)| self.0.post(remote, size)) {
            self.refused(&from, &to, reply);
        }
    }

    fn may_be_replaced(&self) -> bool {
        self.0.may_be_replaced()
    }

    fn refused(&self, from: &Jid, to: &Jid, reply: Encoded) {
        self.0.link(to, from).reply(&reply.for_receiver(from.as_str()));
    }

    fn component(&self, domain: BareJid, stream: RemoteStream) {
        self.0.link(&self.0.domains.accounts, &domain).offer(stream);
    }
}

impl Gateway {
    /// Handles the pings between domains. They pass no session, or two gateways would confirm each other's answers for ever.
    fn handles_ping(self: &Arc<Self>, RemoteStanza { from, to, stanza }: &RemoteStanza) -> bool {
        let Stanza::Iq(iq) = stanza else { return false };
        if [from, to].iter().any(|jid| jid.as_str() != jid.domain()) {
            return false;
        }
        match iq.is_request() {
            true if !iq.payload().is_some_and(|payload| payload.is("ping", ns::PING)) => return false,
            true => self.link(to, from).reply(&iq.result(None).for_receiver(from.as_str())),
            false => self.link(to, from).answered(from, iq.head.id.as_deref().unwrap_or_default()),
        }
        true
    }

    fn is_for_rooms(&self, remote: &RemoteStanza) -> bool {
        remote.to.domain() == self.domains.rooms.as_str()
    }

    /// An address pays for what goes to rooms or into an archive, and its domain for everything.
    /// Returns the stanza with its size, or the error for its sender.
    fn within_rates(&self, remote: RemoteStanza) -> Result<(Box<RemoteStanza>, usize), Option<Encoded>> {
        let (service, account, size) = (self.hub.service(), remote.from.to_bare(), byte_rate::size(&remote.stanza));
        let mut payers = Vec::new();
        if self.is_for_rooms(&remote) || matches!(&remote.stanza, Stanza::Message(message) if !is_of_room(message)) {
            payers.push((Payer::Address(account.clone().into()), service.budgets_of(&account).bytes_per_minute));
        }
        if let Some(payer) = self.payer(&account) {
            let of_domain =
                service.budgets.bytes_per_minute.saturating_mul(service.remote_domain_factor).min(BYTES_PER_MINUTE_MAX);
            payers.extend([(Payer::Domain(payer.to_owned()), of_domain), (Payer::All, ALL_DOMAINS_FACTOR * of_domain)]);
        }
        let counted = self.addresses.locked().rates.count(payers, &remote.stanza, size, ticks::now());
        let Err((per_minute, wait_ms)) = counted else { return Ok((Box::new(remote), size as usize)) };
        self.hub.metrics.refused.count(Refused::Budget);
        match Excess::of(remote.stanza, per_minute, wait_ms) {
            Excess::Refused(error) => Err(error),
            Excess::Shortened(stanza) => {
                let size = byte_rate::size(&stanza) as usize;
                Ok((Box::new(RemoteStanza { stanza: *stanza, from: remote.from, to: remote.to }), size))
            }
        }
    }

    /// Puts a stanza into the inbox of its session.
    fn post(self: &Arc<Self>, remote: Box<RemoteStanza>, size: usize) -> Result<(), Option<Encoded>> {
        let refuse = |stanza: &Stanza, why, error: StanzaError| {
            self.hub.metrics.refused.count(why);
            stanza.error_reply(&error)
        };
        let jid = session_for(&remote, &self.domains).map_err(|error| remote.stanza.error_reply(&error))?;
        let mut addresses = self.addresses.locked();
        if self.is_for_rooms(&remote) && needs_seat(&remote.stanza) {
            // A reply needs no new session. One from a bare JID answers a relayed vCard or PubSub query, and only the room knows
            // which session was asked.
            let is_for_all = remote.from.resource().is_none() && matches!(remote.stanza, Stanza::Iq(_));
            let is_asked = |address: &&Arc<Address>| {
                address.jid == jid || (is_for_all && address.handle().is_some_and(|handle| handle.has_seats()))
            };
            addresses.of_account(&jid.to_bare()).filter(is_asked).for_each(|address| drop(address.post(remote.clone(), size)));
            return Ok(());
        }
        let address = addresses.admit(self, jid).map_err(|error| refuse(&remote.stanza, Refused::Full, error))?;
        let has_long_reply =
            || remote.stanza.payloads().iter().any(|payload| payload.is("x", ns::MUC) || payload.is("query", ns::MAM));
        let mut payers = address.payer.iter().cloned().map(Payer::Domain).chain([Payer::All]);
        if self.is_for_rooms(&remote) && has_long_reply() && payers.any(|payer| addresses.crowded.contains(&payer)) {
            return Err(refuse(
                &remote.stanza,
                Refused::Crowded,
                StanzaError::wait("your server reads too slowly; try again later"),
            ));
        }
        let full = || StanzaError::wait("too many of your stanzas are waiting; send more slowly");
        address.post(remote, size).map_err(|remote| refuse(&remote.stanza, Refused::Pace, full()))
    }
}

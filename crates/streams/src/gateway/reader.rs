//! Takes the stanzas of remotes. Nothing here waits: the answer to a ping must get through while a session waits for the writer.

use std::sync::Arc;

use conclave_accounts::RemoteStanza;
use conclave_accounts::byte_rate::{self, Excess};
use conclave_accounts::features::push::PushId;
use conclave_accounts::remote::{answers_offline_copy, is_for_occupant};
use conclave_cluster::gateway::bans::{self, Stopped};
use conclave_cluster::gateway::limits::{ALL_DOMAINS_FACTOR, Payer};
use conclave_cluster::gateway::{needs_seat, session_for};
use conclave_cluster::routing::addresses::check_recipient;
use conclave_node::locks::Locked;
use conclave_node::telemetry::metrics::Refused;
use conclave_node::ticks;
use conclave_xmpp::access::Sanctions;
use conclave_xmpp::peer::End;
use conclave_xmpp::{BareJid, Condition, Encoded, Jid, Stanza, StanzaError, ns};
use futures_util::future::BoxFuture;

use super::addresses::{Address, Inbound};
use super::{Gateway, until};
use crate::peers::{AckGuard, Direction, Receiver, RemoteStream};

/// The highest value of `account_bytes_per_minute`. A domain gets no more, so that its arithmetic cannot overflow.
const BYTES_PER_MINUTE_MAX: u64 = 1 << 40;

pub(super) struct Reader(pub Arc<Gateway>);

impl Reader {
    fn refuse(&self, remote: &RemoteStanza, error: &StanzaError, guard: AckGuard) {
        if let Some(reply) = remote.stanza.error_reply(error) {
            self.refused(&remote.from, &remote.to, reply, guard);
        }
    }
}

impl Receiver for Reader {
    fn stanza(&self, stanza: Stanza, guard: AckGuard, stream: Option<u64>) {
        let Some(mut remote) = RemoteStanza::of(stanza) else { return };
        if let Err(error) = check_recipient(&remote.stanza, &|| self.0.hub.service()) {
            return self.refuse(&remote, &error, guard);
        }

        // This comes first, because `intercept_ping` takes every reply between domains.
        if self.0.intercept_ban_list(&remote) {
            return;
        }
        if PushId::answered_by(&remote).is_none() && self.0.intercept_ping(&remote) {
            return;
        }

        let is_answer = matches!(&remote.stanza, Stanza::Iq(iq) if !iq.is_request());
        if !is_answer && self.0.transport.is_push_only(remote.from.domain()) {
            let error = StanzaError::new(Condition::Forbidden).text("this server federates only for push (`s2s_push_only`)");
            return self.refuse(&remote, &error, guard);
        }

        if self.0.is_for_rooms(&remote) && (answers_offline_copy(&remote) || self.0.intercept_probe(&remote)) {
            return;
        }

        // A banned address must not spend the budget of its domain.
        if let Err(stopped) = self.0.enforce_bans(&mut remote) {
            if let Some(error) = stopped.error() {
                self.refuse(&remote, &error, guard);
            }
            return;
        }

        let from = remote.from.clone();
        let to = remote.to.clone();
        let line = self.0.line_of(&remote);
        self.0.hub.metrics.stanzas_in.inc();

        let Err(reply) = self.0.charge_rates(remote, guard.clone(), stream).and_then(|inbound| self.0.post(inbound)) else {
            return;
        };
        if let Some(line) = line {
            self.0.note_refusal(&line);
        }
        if let Some(reply) = reply {
            self.refused(&from, &to, reply, guard);
        }
    }

    fn opened(&self, remote: &BareJid, direction: Direction) {
        if direction == Direction::Incoming {
            self.0.note_stream_opened(remote);
        }
    }

    fn ended(&self, remote: &BareJid, direction: Direction, end: &End) {
        if !self.0.closing.is_cancelled() {
            self.0.link(&self.0.domains.rooms, remote).suspect_ghosts(end);
            self.0.suspect_lost_events(remote);
        }
        if direction == Direction::Outgoing {
            return;
        }

        self.0.gaps.locked().stream_ended(remote);
        if end.is_abrupt() {
            self.0.note_gap(remote);
        }
    }

    fn may_be_replaced(&self) -> bool {
        self.0.may_be_replaced()
    }

    fn refused(&self, from: &Jid, to: &Jid, reply: Encoded, guard: AckGuard) {
        self.0.link(to, from).refuse(&reply.for_receiver(from.as_str()), guard);
    }

    fn mirrored(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.0.hub.journal.flush().await;
            until(|| self.0.has_lease()).await;
        })
    }

    fn component(&self, domain: BareJid, stream: RemoteStream) {
        self.0.link(&self.0.domains.accounts, &domain).offer(stream);
    }
}

impl Gateway {
    /// Handles the pings between domains. They pass no session, or two gateways would confirm each other's answers for ever.
    /// Returns false for any other stanza.
    fn intercept_ping(self: &Arc<Self>, RemoteStanza { from, to, stanza }: &RemoteStanza) -> bool {
        let Stanza::Iq(iq) = stanza else { return false };
        if [from, to].iter().any(|jid| jid.as_str() != jid.domain()) || self.domains.is_foreign(to) {
            return false;
        }

        match iq.is_request() {
            true if !iq.payload().is_some_and(|payload| payload.is("ping", ns::PING)) => return false,
            true => self.link(to, from).reply(&iq.result(None).for_receiver(from.as_str())),
            false => self.note_answer(to, from, iq.head.id.as_deref().unwrap_or_default()),
        }
        true
    }

    pub(super) fn sanctions(&self) -> Sanctions {
        let domains = self.transport.domain_lists();
        self.hub.peers.meta.borrow().sanctions(domains)
    }

    pub(super) fn enforce_bans(&self, remote: &mut RemoteStanza) -> Result<(), Stopped> {
        bans::inwards(&self.sanctions(), remote).inspect_err(|_| self.hub.metrics.refused.count(Refused::Banned))
    }

    fn is_for_rooms(&self, remote: &RemoteStanza) -> bool {
        self.domains.is_rooms(&remote.to)
    }

    /// An address pays for what goes to rooms or into an archive, and its domain for everything.
    /// Returns the stanza with its size, or the error for its sender.
    fn charge_rates(&self, remote: RemoteStanza, guard: AckGuard, stream: Option<u64>) -> Result<Inbound, Option<Encoded>> {
        let service = self.hub.service();
        let account = remote.from.to_bare();
        let size = byte_rate::size(&remote.stanza);

        let mut payers = Vec::new();
        if self.is_for_rooms(&remote) || matches!(&remote.stanza, Stanza::Message(message) if !is_for_occupant(message)) {
            payers.push((Payer::Address(account.clone().into()), service.budgets_of(&account).bytes_per_minute));
        }
        if let Some(payer) = self.payer(&account) {
            let of_domain =
                service.budgets.bytes_per_minute.saturating_mul(service.remote_domain_factor).min(BYTES_PER_MINUTE_MAX);
            payers.extend([(Payer::Domain(payer.to_owned()), of_domain), (Payer::All, ALL_DOMAINS_FACTOR * of_domain)]);
        }

        let counted = self.addresses.locked().rates.count(payers, &remote.stanza, size, ticks::now());
        let Err((per_minute, wait_ms)) = counted else {
            return Ok(Inbound { remote: Box::new(remote), size: size as usize, guard, stream });
        };

        self.hub.metrics.refused.count(Refused::Budget);
        match Excess::of(remote.stanza, per_minute, wait_ms) {
            Excess::Refused(error) => Err(error),
            Excess::Shortened(stanza) => {
                let size = byte_rate::size(&stanza) as usize;
                let shortened = RemoteStanza { stanza: *stanza, from: remote.from, to: remote.to };
                Ok(Inbound { remote: Box::new(shortened), size, guard, stream })
            }
        }
    }

    /// Puts a stanza into the inbox of its session.
    fn post(self: &Arc<Self>, inbound: Inbound) -> Result<(), Option<Encoded>> {
        let refuse = |stanza: &Stanza, why, error: StanzaError| {
            self.hub.metrics.refused.count(why);
            stanza.error_reply(&error)
        };

        let remote = &inbound.remote;
        let jid = session_for(remote, &self.domains).map_err(|error| remote.stanza.error_reply(&error))?;
        let mut addresses = self.addresses.locked();
        if self.is_for_rooms(remote) && needs_seat(&remote.stanza) {
            // A reply needs no new session. One from a bare JID answers a relayed vCard or PubSub query, and only the room knows
            // which session was asked.
            let is_for_all = remote.from.resource().is_none() && matches!(remote.stanza, Stanza::Iq(_));
            let is_asked = |address: &&Arc<Address>| {
                address.jid == jid || (is_for_all && address.handle().is_some_and(|handle| handle.has_seats()))
            };
            for address in addresses.of_account(&jid.to_bare()).filter(is_asked) {
                // A reply must not be answered, not even if the inbox is full.
                let _ = address.post(inbound.clone());
            }
            return Ok(());
        }

        let address = addresses.admit(self, jid).map_err(|error| refuse(&remote.stanza, Refused::Full, error))?;
        let has_long_reply =
            || remote.stanza.payloads().iter().any(|payload| payload.is("x", ns::MUC) || payload.is("query", ns::MAM));
        let is_crowded = || address.payers().any(|payer| addresses.crowded.contains(&payer));
        if self.is_for_rooms(remote) && has_long_reply() && is_crowded() {
            let error = StanzaError::wait("your server reads too slowly (`remote_queue_bytes_max`); try again later");
            return Err(refuse(&remote.stanza, Refused::Crowded, error));
        }

        let full = || StanzaError::wait("too many of your stanzas are waiting; send more slowly");
        address.post(inbound).map_err(|remote| refuse(&remote.stanza, Refused::Pace, full()))
    }
}

//! Stream management (XEP-0198) on one connection: acknowledging, parking and resuming.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::sessions::outbound::Outflow;
use conclave_node::sessions::resumption::parking::{Parked, Ticket, Unclaimed};
use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::ack_counter::AckCounter;
use conclave_node::sessions::session::requests::Requests;
use conclave_node::ticks;
use conclave_xmpp::management::{self, Miscount};
use conclave_xmpp::stream::{Action, Managing, count_too_high};
use conclave_xmpp::stream_error::StreamError;
use futures_util::future::OptionFuture;
use tokio::time::{Instant, timeout, timeout_at};

use super::backpressure::Ahead;
use super::refusals::session_ended;
use super::transfer::read;
use super::{Connection, Woken};

/// How long the answer to `<r/>` waits for stanzas that are still being committed. XEP-0198 §4 allows a delay, but requires an
/// answer.
const ACKNOWLEDGING_MAX: Duration = Duration::from_millis(25);

/// The same for held signals, from their beat on. It is longer, because the signals of all clients commit at that moment.
const ACKNOWLEDGING_SIGNALS_MAX: Duration = Duration::from_millis(100);

/// The timeout for three steps of a resumption: answering the client's earlier stanzas, getting their count confirmed by the
/// standby, and revoking the snapshots that other nodes have fetched. It expires only if a standby or a home is out of reach.
const CONFIRMING_MAX: Duration = Duration::from_secs(6);

pub(super) struct Managed {
    pub acks: Arc<AckCounter>,
    /// Keeps the session resumable while it exists; `None` if the session cannot be resumed.
    pub ticket: Option<Ticket>,
    pub ahead: Ahead,
    /// How many stanzas the client had sent before its last `<r/>`; `None` once all of them are acknowledged.
    owed: Option<u64>,
    /// The last count of handled stanzas that the client was sent.
    told: u64,
    /// How many `<r/>` requests are unanswered, and the deadline for answering them.
    requests: Option<(usize, Instant)>,
    /// Whether the session has moved here from another node, and its client has sent nothing since.
    is_unproven: bool,
}

impl Managed {
    fn new(acks: Arc<AckCounter>, ticket: Option<Ticket>) -> Box<Managed> {
        let told = acks.begun();
        Box::new(Managed { acks, ticket, ahead: Ahead::default(), owed: None, told, requests: None, is_unproven: false })
    }

    /// Records an `<r/>` from the client. `held` is the number of earlier stanzas that still wait to be routed; `acks` has not
    /// counted those yet.
    pub fn request(&mut self, held: u64) {
        self.owe(self.acks.begun() + held, Instant::now() + ACKNOWLEDGING_MAX);
    }

    /// Records an `<r/>` whose earlier stanzas are all routed. If it asks only about held signals, the answer waits for their beat.
    /// Otherwise they must not delay it.
    fn request_after_routing(&mut self, requests: &mut Requests) {
        let begun = self.acks.begun();

        match requests.held_signals().filter(|held| self.told + held.count >= begun) {
            Some(held) => self.owe(begun, ticks::at(held.beat) + ACKNOWLEDGING_SIGNALS_MAX),
            None => {
                requests.release_signals();
                self.request(0);
            }
        }
    }

    fn owe(&mut self, count: u64, deadline: Instant) {
        self.owed = Some(count);

        let (requests, earliest) = self.requests.get_or_insert((0, deadline));
        *requests += 1;
        *earliest = deadline.min(*earliest);
    }
}

/// Waits until the client is due an `<a/>`, or until another connection tries to resume the session. Cancel-safe.
pub(super) async fn woken(managed: Option<&mut Managed>) -> Woken {
    let Some(Managed { acks, ticket, owed, requests, .. }) = managed else { return pending().await };
    let is_due = async {
        match (*owed, *requests) {
            (Some(owed), Some((_, until))) => drop(timeout_at(until, acks.reaches(owed)).await),
            (Some(owed), None) => acks.reaches(owed).await,
            (None, _) => pending().await,
        }
    };
    tokio::select! {
        Some(()) = OptionFuture::from(ticket.as_mut().map(Ticket::is_claimed)) => Woken::Claimed,
        () = is_due => Woken::Acknowledgement,
    }
}

impl Connection {
    pub(super) async fn manage(&mut self, step: Managing) -> Result<(), StreamError> {
        match (step, &mut self.session, &mut self.managed) {
            (Managing::Enable { seconds }, Some(session), _) => {
                // First wait for the answers to the client's stanzas from before `<enable/>`. Stream management does not count
                // those stanzas, so the client would not resend them after a resumption.
                session.requests.release_signals();
                session.requests.all_answered().await;
                let acks = Arc::<AckCounter>::default();
                session.outflow.begin_counting(session.requests.handle().outbound());
                let (token, ticket) = Box::pin(self.terms.parking.issue(session, seconds, acks.clone())).await.unzip();
                let enabled = management::enabled(token.as_deref().zip(ticket.as_ref().map(|ticket| ticket.seconds)));
                self.managed = Some(Managed::new(acks, ticket));
                self.answer(|stream, out| stream.enabled(enabled, out));
            }
            (Managing::Request, Some(session), Some(managed)) => managed.request_after_routing(&mut session.requests),
            // Acknowledging more stanzas than were sent is an error. A count below the previous one is tolerated: it does no
            // harm, and xmpp.js sends such counts.
            (Managing::Acknowledged(has), Some(session), Some(managed)) => {
                if let Err(Miscount::High(sent)) = session.handle().outbound().with(|backlog| backlog.acknowledge(has)) {
                    return Err(count_too_high(has, sent));
                }
                session.outflow.answered();
                managed.ahead.note_acknowledgement();
                session.handle().touch_lightly();
            }
            (Managing::Resume { token, has }, ..) => return Box::pin(self.resume(&token, has)).await,
            // Unreachable: the stream machine emits these steps only after binding, and acknowledgements only after `<enable/>`.
            _ => {}
        }
        Ok(())
    }

    /// Queues an `<a/>` behind the outgoing stanzas, so that the client gets the answer to a stanza before that stanza's
    /// acknowledgement.
    pub(super) fn acknowledge(&mut self) {
        let (Some(session), Some(managed)) = (&mut self.session, &mut self.managed) else { return };
        let handled = managed.acks.acknowledged();
        managed.told = handled;
        managed.owed.take_if(|owed| *owed <= handled);
        let answer = self.stream.framing().element(management::acknowledgement(handled).to_string().into_bytes());
        let requests = managed.requests.take().map_or(1, |(requests, _)| requests);
        session.outflow.push(session.requests.handle().outbound(), answer.repeat(requests).into());
    }

    /// Ends stream management with a final `<a/>`, so that the client does not resend handled stanzas in its next session.
    pub(super) fn acknowledge_last(&mut self) {
        let last = self.managed.take().map(|managed| management::acknowledgement(managed.acks.handled()));
        if let Some(last) = last {
            self.actions.push_front(Action::Send(last.to_string().into_bytes()));
        }
    }

    /// Parks the session if its client can resume it. Returns whether it did.
    pub(super) fn park(&mut self) -> bool {
        // A stopping node still parks a mirrored session, because the session will migrate to a target node.
        let can_wait =
            |session: &mut OpenSession| session.is_heard() || (session.handle().is_mirrored() && !session.handle().is_ended());
        if !self.actions.contains(&Action::Closing)
            && let Some(ticket) = self.managed.take().and_then(|managed| managed.ticket)
            && let Some(mut session) = self.session.take_if(can_wait)
        {
            // A resumption waits for the answers to all stanzas, here or at another node.
            session.requests.release_signals();
            session.outflow = Outflow::default();
            Box::new(Parked { ticket, session, meter: self.meter.clone() }).park();
            return true;
        }
        false
    }

    async fn resume(&mut self, token: &str, has: u32) -> Result<(), StreamError> {
        let Some(account) = &self.resuming_account(token) else { return Ok(()) };
        let (io, stream, actions) = (&mut self.io, &mut self.stream, &mut self.actions);
        // Keeps reading, to notice a disconnect. The stream machine buffers whatever the client sends meanwhile.
        let is_gone = async { while read(io, stream, actions).await.is_ok_and(|read| read > 0) && actions.is_empty() {} };
        let claimed = tokio::select! {
            biased;
            claimed = self.terms.parking.claim(account, token, has) => claimed,
            () = is_gone => Err(Unclaimed::NotNow),
        };
        let parked = match claimed {
            Ok(parked) => parked,
            Err(Unclaimed::Gone(handled)) => {
                self.answer(|stream, out| stream.resumed(token, Err(handled), out));
                return Ok(());
            }
            Err(Unclaimed::NotNow) => return self.cut(),
            Err(Unclaimed::TooHigh(sent)) => return Err(count_too_high(has, sent)),
        };
        // The code below waits until all stanzas from the previous connection are handled. Otherwise the count in `<resumed/>`
        // would miss some. The client would resend those, and they would be delivered twice.
        let (acks, handle) = (parked.ticket.acks.clone(), parked.session.handle().clone());
        if let Some(cause) = self.why_locked_out(account, &handle) {
            // The account was deleted, suspended or reset while no node had the session.
            handle.end(cause);
            drop(parked.end());
            return Err(session_ended(handle).await);
        }
        let begun = acks.begun();
        let settled = async {
            acks.reaches(begun).await;
            parked.session.outlast_moves().await
        };
        let is_settled = tokio::select! {
            settled = timeout(CONFIRMING_MAX, settled) => settled == Ok(true),
            _ = handle.ended() => false,
        };
        if !is_settled || !parked.session.is_heard() {
            parked.park();
            return self.cut();
        }
        // True if the session has just moved here from another node. This node may not know all the stanzas that the other node
        // sent. So the client's count (`has`) can be correct even if it seems too high.
        let has_come = !handle.outbound().with(|backlog| backlog.is_proven());
        let result = match handle.outbound().resume(has, account.domain()) {
            Ok(()) => {
                let Parked { ticket, mut session, meter } = *parked;
                let mut managed = Managed::new(acks, Some(ticket));
                managed.is_unproven = has_come;
                if has_come {
                    session.outflow.push(handle.outbound(), self.stream.framing().element(management::REQUEST.to_vec()).into());
                }
                (self.session, self.meter, self.managed) = (Some(session), meter, Some(managed));
                self.note_session();
                handle.touch();
                Ok((handle.session.jid.clone(), begun))
            }
            Err(miscount) => {
                // If the client has already acknowledged more than `has` stanzas, it did so on a newer connection. This
                // `<resume/>` is then stale and must not end the session.
                match handle.outbound().with(|backlog| backlog.is_acknowledged_beyond(has)) {
                    true => parked.park(),
                    false => drop(parked.end()),
                }
                match miscount {
                    Miscount::High(_) if has_come => Err(None),
                    Miscount::High(sent) => return Err(count_too_high(has, sent)),
                    Miscount::Low => Err(Some(begun)),
                }
            }
        };
        self.answer(|stream, out| stream.resumed(token, result, out));
        Ok(())
    }

    /// Records that the client has sent bytes. For a session that has just moved to this node, this proves that the client
    /// completed the resumption.
    pub(super) fn note_life(&mut self) {
        if let (Some(session), Some(managed)) = (&self.session, self.managed.as_mut().filter(|managed| managed.is_unproven)) {
            managed.is_unproven = false;
            session.handle().outbound().with(|backlog| backlog.prove());
            session.handle().touch();
        }
    }

    /// Drops the connection without a stream error, so that the client reconnects and tries again to resume its session.
    fn cut(&mut self) -> Result<(), StreamError> {
        self.actions = [Action::Close].into();
        Ok(())
    }
}

//! Stream management (XEP-0198) on one connection: acknowledging, parking and resuming.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::outbound::Outflow;
use conclave_node::session::OpenSession;
use conclave_node::session::handle::End;
use conclave_node::session::tally::Tally;
use conclave_xmpp::management::{self, Miscount};
use conclave_xmpp::stream::{Action, Managing, count_too_high};
use conclave_xmpp::stream_error::StreamError;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::holding::Ahead;
use super::refusals::session_ended;
use super::transfer::read;
use super::{Connection, Woken};
use crate::parking::{Parked, Ticket, Unclaimed};

/// How long an acknowledgement waits for stanzas that are on their way to disk. §4 allows to delay it, not to withhold it.
const ACKNOWLEDGING_MAX: Duration = Duration::from_millis(25);

/// How long a resuming client waits for the answers to its earlier stanzas. Edges give up sooner, so after this time no keeper
/// hears this node.
const CONFIRMING_MAX: Duration = Duration::from_secs(6);

/// Another node that has got the parcel of a session has this time to move it, before a client resumes it here.
const MOVING_MAX: Duration = Duration::from_secs(1);

/// The stream management of a session.
pub(super) struct Managed {
    pub tally: Arc<Tally>,
    /// Only if the session can be resumed.
    pub ticket: Option<Ticket>,
    pub ahead: Ahead,
    /// The number of stanzas before the client's last request, until it is told that they are handled.
    owed: Option<u64>,
    /// How many requests have no answer yet, and until when they may wait.
    requests: Option<(usize, Instant)>,
    /// Whether the session has come from another node, and its client has said nothing since.
    is_unproven: bool,
}

impl Managed {
    fn new(tally: Arc<Tally>, ticket: Option<Ticket>) -> Box<Managed> {
        Box::new(Managed { tally, ticket, ahead: Ahead::default(), owed: None, requests: None, is_unproven: false })
    }

    /// The client asks how many of its stanzas are handled. So many of them are `held`, and have not begun.
    pub fn request(&mut self, held: u64) {
        self.owed = Some(self.tally.begun() + held);
        self.requests.get_or_insert_with(|| (0, Instant::now() + ACKNOWLEDGING_MAX)).0 += 1;
    }
}

/// Waits until an acknowledgement is due, or another connection wants the session. Cancel-safe.
pub(super) async fn woken(managed: Option<&mut Managed>) -> Woken {
    let Some(Managed { tally, ticket, owed, requests, .. }) = managed else { return pending().await };
    let is_due = async {
        match (*owed, *requests) {
            (Some(owed), Some((_, until))) => drop(timeout_at(until, tally.reaches(owed)).await),
            (Some(owed), None) => tally.reaches(owed).await,
            (None, _) => pending().await,
        }
    };
    tokio::select! {
        () = is_claimed(ticket.as_mut()) => Woken::Claimed,
        () = is_due => Woken::Acknowledgement,
    }
}

pub(super) async fn is_claimed(ticket: Option<&mut Ticket>) {
    match ticket {
        Some(ticket) => ticket.is_claimed().await,
        None => pending().await,
    }
}

impl Connection {
    pub(super) async fn manage(&mut self, step: Managing) -> Result<(), StreamError> {
        match (step, &mut self.session, &mut self.managed) {
            (Managing::Enable { seconds }, Some(session), _) => {
                // The client does not count its earlier stanzas, so it would not send them again at another node.
                session.requests.all_answered().await;
                let tally = Arc::<Tally>::default();
                session.outflow.begin_counting(session.requests.handle().outbound());
                let (token, ticket) = Box::pin(self.terms.parking.issue(session, seconds, tally.clone())).await.unzip();
                let enabled = management::enabled(token.as_deref().zip(ticket.as_ref().map(|ticket| ticket.seconds)));
                self.managed = Some(Managed::new(tally, ticket));
                self.answer(|stream, out| stream.enabled(enabled, out));
            }
            (Managing::Request, _, Some(managed)) => managed.request(0),
            // A count that goes back does no harm, and xmpp.js sends such counts.
            (Managing::Acknowledged(has), Some(session), Some(managed)) => {
                if let Err(Miscount::High(sent)) = session.handle().outbound().with(|backlog| backlog.acknowledge(has)) {
                    return Err(count_too_high(has, sent));
                }
                session.outflow.answered();
                managed.ahead.note_acknowledgement();
                session.handle().touch_lightly();
            }
            (Managing::Resume { token, has }, ..) => return Box::pin(self.resume(&token, has)).await,
            // The stream machine takes the other steps only on a bound and managed stream.
            _ => {}
        }
        Ok(())
    }

    /// The acknowledgement goes through the queue. So a client that has it also has the answers to all stanzas that it covers.
    pub(super) fn acknowledge(&mut self) {
        let (Some(session), Some(managed)) = (&mut self.session, &mut self.managed) else { return };
        let handled = managed.tally.acknowledged();
        managed.owed.take_if(|owed| *owed <= handled);
        let answer = self.stream.framing().element(management::acknowledgement(handled).to_string().into_bytes());
        let requests = managed.requests.take().map_or(1, |(requests, _)| requests);
        session.outflow.push(session.requests.handle().outbound(), answer.repeat(requests).into());
    }

    /// Ends the counting. By the last acknowledgement, the client repeats nothing in its next session.
    pub(super) fn acknowledge_last(&mut self) {
        let last = self.managed.take().map(|managed| management::acknowledgement(managed.tally.handled()));
        if let Some(last) = last {
            self.actions.push_front(Action::Send(last.to_string().into_bytes()));
        }
    }

    /// Lets go of the session, if its client can resume it. Says whether it has.
    pub(super) fn park(&mut self) -> bool {
        // A node that stops leaves its parked sessions to an heir.
        let can_wait =
            |session: &mut OpenSession| session.is_heard() || (session.handle().is_kept() && !session.handle().is_ended());
        if !self.actions.contains(&Action::Closing)
            && let Some(ticket) = self.managed.take().and_then(|managed| managed.ticket)
            && let Some(mut session) = self.session.take_if(can_wait)
        {
            session.outflow = Outflow::default();
            Box::new(Parked { ticket, session, meter: self.meter.clone() }).park();
            return true;
        }
        false
    }

    async fn resume(&mut self, token: &str, has: u32) -> Result<(), StreamError> {
        let Some(account) = &self.account else { return Ok(()) };
        let (io, stream, actions) = (&mut self.io, &mut self.stream, &mut self.actions);
        // The stream machine keeps what the client sends meanwhile.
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
        // The client sends again all that the count does not cover, so it has to cover all that was begun.
        let (tally, handle) = (parked.ticket.tally.clone(), parked.session.handle().clone());
        if self.is_deleted(account, &handle) {
            // The account was deleted while no node had the session.
            handle.end(End::AccountDeleted);
            drop(parked.end());
            return Err(session_ended(handle).await);
        }
        let begun = tally.begun();
        let settled = async {
            tally.reaches(begun).await;
            while let Some(until) = handle.outbound().given().map(|at| at + MOVING_MAX).filter(|until| *until > Instant::now()) {
                sleep_until(until).await;
            }
        };
        let is_settled = tokio::select! {
            settled = timeout(CONFIRMING_MAX, settled) => settled.is_ok(),
            _ = handle.ended() => false,
        };
        if !is_settled || !parked.session.is_heard() {
            parked.park();
            return self.cut();
        }
        // The former node of such a session may have written more.
        let has_come = !handle.outbound().with(|backlog| backlog.is_proven());
        let result = match handle.outbound().resume(has, account.domain()) {
            Ok(()) => {
                let Parked { ticket, mut session, meter } = *parked;
                let mut managed = Managed::new(tally, Some(ticket));
                managed.is_unproven = has_come;
                if has_come {
                    session.outflow.push(handle.outbound(), self.stream.framing().element(management::REQUEST.to_vec()).into());
                }
                (self.session, self.meter, self.managed) = (Some(session), meter, Some(managed));
                handle.touch();
                Ok((handle.session.jid.clone(), begun))
            }
            Err(miscount) => {
                // The client of a newer connection may resume it.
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

    /// The client has said something.
    pub(super) fn note_life(&mut self) {
        if let (Some(session), Some(managed)) = (&self.session, self.managed.as_mut().filter(|managed| managed.is_unproven)) {
            managed.is_unproven = false;
            session.handle().outbound().with(|backlog| backlog.prove());
        }
    }

    /// Ends the connection without a word, so that the client tries again.
    fn cut(&mut self) -> Result<(), StreamError> {
        self.actions = [Action::Close].into();
        Ok(())
    }
}

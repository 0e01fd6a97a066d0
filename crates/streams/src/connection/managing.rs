//! Stream management (XEP-0198) on one connection: acknowledging, parking and resuming.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::outbound::Outgoing;
use conclave_node::session::tally::Tally;
use conclave_xmpp::management::{self, Miscount};
use conclave_xmpp::stream::{Action, Managing, count_too_high};
use conclave_xmpp::stream_error::StreamError;
use tokio::time::{Instant, timeout, timeout_at};

use super::{Connection, Woken};
use crate::parking::{Parked, Ticket};

/// How long an acknowledgement waits for stanzas that are on their way to disk. §4 allows to delay it, not to withhold it.
const ACKNOWLEDGING_MAX: Duration = Duration::from_millis(25);

/// How long a resuming client waits for the answers to its earlier stanzas. Edges give up sooner, but for the leaving of all
/// rooms, which they repeat until it is done.
const SETTLING_MAX: Duration = Duration::from_secs(10);

/// The stream management of a session.
pub(super) struct Managed {
    pub tally: Arc<Tally>,
    /// Only if the session can be resumed.
    pub ticket: Option<Ticket>,
    /// The number of stanzas before the client's last request, until it is told that they are handled.
    owed: Option<u64>,
    /// How many requests have no answer yet, and until when they may wait.
    requests: Option<(usize, Instant)>,
}

impl Managed {
    fn new(tally: Arc<Tally>, ticket: Option<Ticket>) -> Box<Managed> {
        Box::new(Managed { tally, ticket, owed: None, requests: None })
    }
}

/// Waits until an acknowledgement is due, or another connection wants the session. Cancel-safe.
pub(super) async fn woken(managed: Option<&mut Managed>) -> Woken {
    let Some(Managed { tally, ticket, owed, requests }) = managed else { return pending().await };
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
                let tally = Arc::<Tally>::default();
                let issued = self.terms.parking.issue(session, seconds, tally.clone());
                let enabled = management::enabled(issued.as_ref().map(|(token, ticket)| (token.as_str(), ticket.seconds)));
                self.actions.push_front(Action::Send(enabled.to_string().into_bytes()));
                session.outflow.set_counted(true);
                self.managed = Some(Managed::new(tally, issued.map(|(_, ticket)| ticket)));
            }
            (Managing::Request, _, Some(managed)) => {
                managed.owed = Some(managed.tally.begun());
                managed.requests.get_or_insert_with(|| (0, Instant::now() + ACKNOWLEDGING_MAX)).0 += 1;
            }
            // A count that goes back does no harm, and xmpp.js sends such counts.
            (Managing::Acknowledged(has), Some(session), _) => {
                if let Err(Miscount::High(sent)) = session.outflow.acknowledge(has) {
                    return Err(count_too_high(has, sent));
                }
            }
            (Managing::Resume { token, has }, ..) => return Box::pin(self.resume(&token, has)).await,
            // The stream machine takes the other steps only on a bound and managed stream.
            _ => {}
        }
        Ok(())
    }

    /// The acknowledgement goes through the queue. So a client that has it also has the answers to all stanzas that it covers.
    pub(super) fn acknowledge(&mut self) {
        let (Some(session), Some(managed)) = (&self.session, &mut self.managed) else { return };
        let handled = managed.tally.handled();
        managed.owed.take_if(|owed| *owed <= handled);
        let answer = self.stream.framing().element(management::acknowledgement(handled).to_string().into_bytes());
        let requests = managed.requests.take().map_or(1, |(requests, _)| requests);
        session.handle().push(Outgoing::Framed(answer.repeat(requests).into()));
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
        if !self.actions.contains(&Action::Closing)
            && let Some(ticket) = self.managed.take().and_then(|managed| managed.ticket)
            && let Some(session) = self.session.take_if(|session| session.is_heard())
        {
            Parked { ticket, session, meter: self.meter.clone() }.park();
            return true;
        }
        false
    }

    async fn resume(&mut self, token: &str, has: u32) -> Result<(), StreamError> {
        let Some(account) = &self.account else { return Ok(()) };
        let result = match self.terms.parking.claim(account, token).await {
            Ok(mut parked) => {
                // The client sends again all that the count does not cover, so it has to cover all that was begun.
                let (tally, begun) = (parked.ticket.tally.clone(), parked.ticket.tally.begun());
                let _ = timeout(SETTLING_MAX, tally.reaches(begun)).await;
                tally.write_off();
                match parked.session.outflow.resume(has) {
                    Ok(()) if parked.session.is_heard() => {
                        let Parked { ticket, session, meter } = *parked;
                        let jid = session.handle().session.jid.clone();
                        (self.session, self.meter, self.managed) =
                            (Some(session), meter, Some(Managed::new(tally, Some(ticket))));
                        Ok((jid, begun))
                    }
                    refused => {
                        drop(parked.end());
                        if let Err(Miscount::High(sent)) = refused {
                            return Err(count_too_high(has, sent));
                        }
                        Err(Some(begun))
                    }
                }
            }
            Err(handled) => Err(handled),
        };
        self.answer(|stream, out| stream.resumed(token, result, out));
        Ok(())
    }
}

//! A session arrives from another node (XEP-0198). [`arrive`] fetches its snapshot, and executes the outputs of a [`MoveDriver`].

use std::sync::Arc;
use std::sync::atomic::Ordering;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_cluster::delivery::request::{RequestKind, WhichSessions};
use conclave_cluster::gateway;
use conclave_cluster::journal::adoption::Adopted;
use conclave_cluster::journal::arrival::{ARRIVING_MAX, MoveDriver, MoveOutput};
pub use conclave_cluster::journal::fetch::NotResumed;
use conclave_cluster::journal::fetch::{Given, Wanted};
use conclave_cluster::journal::questions::Questions;
use conclave_cluster::journal::{SessionSnapshot, SnapshotHeader, numbers};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Jid, Session};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::ack_counter::{AckCounter, Turn};
use super::handle::{BindingState, EndCause, SessionHandle};
use super::requests::Requests;
use super::{OpenSession, departure};
use crate::edge::hub::Hub;
use crate::ticks;

pub struct Arrived {
    pub session: OpenSession,
    pub acks: Arc<AckCounter>,
    /// How long the session may stay parked.
    pub seconds: u32,
}

/// A client's request to resume a session.
pub struct Claim {
    /// The number of stanzas that the client has received.
    pub has: u32,
    /// Cancelled when the client stops waiting for the answer to its `<resume/>`.
    pub given_up: CancellationToken,
}

/// Asks the account's home which node holds a session; `None` if the session is not bound.
pub async fn locate(hub: &Hub, account: &BareJid, session: u64) -> Result<Option<BoundAt>, NotResumed> {
    locate_among(hub, Jid::from(account.clone()), session).await
}

/// Like [`locate`]. If `jid` is the session's full JID, the home need not list the account's other sessions.
pub(crate) async fn locate_among(hub: &Hub, jid: Jid, session: u64) -> Result<Option<BoundAt>, NotResumed> {
    let shard = hub.shard_of(&jid.to_bare());
    let which = WhichSessions { of: Some(jid), after: None, max: u32::MAX };
    let all = hub.ask_home(shard, which).await.ok_or(NotResumed::NotNow)?;
    Ok(all.into_iter().find(|bound| bound.session.id == session))
}

/// Moves a session from `at.node` to this node. `client` is the client's request to resume. It is `None` if the session moves
/// because its node is stopping or dead.
pub async fn arrive(
    hub: &Arc<Hub>,
    at: BoundAt,
    client: Option<&Claim>,
    shutdown: &CancellationToken,
) -> Result<Arrived, NotResumed> {
    let_go_of_former(hub, &at.session)?;
    let wanted = Wanted::of(at, client.map(|client| client.has))?;
    let account = wanted.session.jid.to_bare();
    let Some(snapshot) = hub.peers.fetch(&wanted).await? else {
        return Err(wanted.why_missing(locate(hub, &account, wanted.session.id).await?));
    };
    arrive_from(hub, wanted, snapshot, client, shutdown).await
}

/// Like [`arrive`], without a fetch. This node must be the standby that has the only copy of the session.
pub(crate) async fn arrive_from_own_copy(
    hub: &Arc<Hub>,
    orphan: &Wanted,
    shutdown: &CancellationToken,
) -> Result<Arrived, NotResumed> {
    let_go_of_former(hub, &orphan.session)?;

    let me = *hub.peers.me.borrow();
    let Given::Snapshot(_, snapshot) = hub.peers.standby.give_copy(orphan, me) else { return Err(NotResumed::NotNow) };

    let _permit = hub.moves.admit_own_copy_bytes(queued_bytes(&snapshot)).await;
    arrive_from(hub, orphan.clone(), snapshot, None, shutdown).await
}

fn queued_bytes(snapshot: &SessionSnapshot) -> usize {
    snapshot.backlog.stanzas.iter().map(|stanza| stanza.len_with(0)).sum()
}

fn let_go_of_former(hub: &Arc<Hub>, session: &Session) -> Result<(), NotResumed> {
    let Some(former) = hub.sessions.find(session) else { return Ok(()) };
    if former.why_ended() != Some(EndCause::Moved) {
        // This node still has the session, but is about to end it.
        return Err(NotResumed::Lost);
    }

    departure::let_go(hub, &former);
    Ok(())
}

/// The part of [`arrive`] after the fetch. This node must have let go of its former copy of the session.
pub(crate) async fn arrive_from(
    hub: &Arc<Hub>,
    wanted: Wanted,
    snapshot: Box<SessionSnapshot>,
    client: Option<&Claim>,
    shutdown: &CancellationToken,
) -> Result<Arrived, NotResumed> {
    if lacks_account_features(&snapshot.header) {
        return Err(NotResumed::Lost);
    }

    let account = wanted.session.jid.to_bare();
    let (driver, pause) = MoveDriver::new(&snapshot, wanted.has, hub.shard_of(&account), ticks::wall_clock())?;
    if !pause.is_zero() {
        sleep(pause).await;
    }

    let _permit = hub.moves.admit_bytes(queued_bytes(&snapshot)).await;

    let (SessionSnapshot { handled, backlog, questions, .. }, header) = (*snapshot, driver.header());
    let adopted = Adopted::of(&wanted, header, ticks::elapsed());
    let handle = hub.sessions.make(wanted.session, header.generation);
    handle.outbound().begin_arrival(backlog);
    handle.set_resets(header.resets);
    handle.advance_login(header.login_version);
    handle.set_account_features(header.has_account_features);
    *handle.questions() = questions;
    handle.next_number.store(numbers::of_node(header.moves), Ordering::Relaxed);
    let requests = Requests::new(hub.clone(), handle.clone(), header.shards.keys().copied().collect());
    let session = OpenSession { requests, outflow: Default::default(), shutdown: shutdown.clone(), adopted };
    let arrived = Arrived { session, acks: Arc::new(AckCounter::of(handled)), seconds: header.seconds };
    move_here(hub, driver, &handle, &arrived.acks, client).await?;
    Ok(arrived)
}

/// Whether the previous release has bound an account's session below feature level 10. This version has no routes for such a
/// session, so its client must log in again.
fn lacks_account_features(header: &SnapshotHeader) -> bool {
    let has_account = header.generation != gateway::GENERATION && !header.jid.has_guest_name();
    has_account && !header.has_account_features
}

async fn move_here(
    hub: &Hub,
    mut driver: MoveDriver,
    handle: &Arc<SessionHandle>,
    acks: &Arc<AckCounter>,
    client: Option<&Claim>,
) -> Result<(), NotResumed> {
    let ask = |(shard, resume)| hub.ask(handle, shard, RequestKind::Resume(resume), Turn::default());
    loop {
        // There is always an output, because each wait below ends with an event for the driver.
        match driver.next_output().ok_or(NotResumed::NotNow)? {
            MoveOutput::List => hub.sessions.put(handle),
            MoveOutput::StartMirroring => handle.start_mirroring(&hub.journal, driver.header().clone(), acks.clone()),
            MoveOutput::Flush => match unless_ended(handle, timeout(ARRIVING_MAX, hub.journal.flush())).await {
                Some(Ok(())) => driver.flushed(client.is_some_and(|client| client.given_up.is_cancelled())),
                _ => driver.abort(),
            },
            MoveOutput::Ask(requests) => match unless_ended(handle, join_all(requests.into_iter().map(ask))).await {
                Some(verdicts) => driver.answered(verdicts.into_iter().map(|verdict| verdict.ok().flatten())),
                None => driver.abort(),
            },
            MoveOutput::Bound => {
                *handle.standing() = BindingState { asked: true, bound: true, priority: driver.header().priority }
            }
            MoveOutput::StopMirroring => drop(handle.stop_mirroring()),
            MoveOutput::OpenQueue => handle.outbound().end_arrival(),
            MoveOutput::Complete => complete(hub, handle),
            MoveOutput::Abandon => handle.end(EndCause::Moved),
            MoveOutput::Done(outcome) => return outcome,
        }
    }
}

async fn unless_ended<T>(handle: &SessionHandle, step: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        outcome = step => Some(outcome),
        _ = handle.ended() => None,
    }
}

fn complete(hub: &Hub, handle: &Arc<SessionHandle>) {
    let _moment = hub.journal.moment();
    let errors = handle.change_questions(Questions::give_up);
    errors.into_iter().for_each(|error| handle.push(None, Outgoing::Stanza(error)));
    handle.outbound().end_arrival();
    handle.change_header(SnapshotHeader::follow_edges);
    handle.mirror_push();
}

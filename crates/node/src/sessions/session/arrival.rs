//! A session arrives from another node (XEP-0198), whether that node is alive or not.
//!
//! 1. The shard of the account says which node has the session ([`locate`]).
//! 2. That node or its standby sends the session snapshot.
//! 3. This node puts the session into its own journal. From here on, the session survives a crash of this node.
//! 4. The shard of the account makes this node the holder. If two nodes ask at once, it refuses one. It also refuses a snapshot
//!    that does not list every shard that the session uses.
//! 5. The shards of the session's rooms move its seats to this node. Each shard replays what it has sent since the snapshot.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_cluster::delivery::answer::{BoundAt, Verdict};
use conclave_cluster::delivery::request::{RequestKind, Resume, WhichSessions};
use conclave_cluster::journal::questions::Questions;
use conclave_cluster::journal::{SessionSnapshot, SnapshotHeader, numbers};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Jid};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::ack_counter::{AckCounter, Turn};
use super::handle::{BindingState, EndCause, SessionHandle};
use super::requests::Requests;
use super::{OpenSession, departure};
use crate::planted::{self, Bug};
use crate::sessions::hub::Hub;
use crate::sessions::resumption::fetch::Unreachable;
use crate::ticks;

/// The timeout for this node's standby to confirm an arriving session. Without a confirmation, this node may be cut off from the
/// cluster. It must not take the session then, so the resumption fails.
const ARRIVING_MAX: Duration = Duration::from_secs(5);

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

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NotResumed {
    /// The session has ended, or resuming it would lose stanzas. The client must bind a new session.
    Lost,
    /// A node or a home does not answer, or another node has claimed the session first. The client may retry.
    NotNow,
    /// The client acknowledges more stanzas than were sent, so the session has ended. The value is the number sent.
    TooHigh(u64),
}

impl From<Unreachable> for NotResumed {
    fn from(_: Unreachable) -> NotResumed {
        NotResumed::NotNow
    }
}

/// Asks the account's home which node holds a session; `None` if the session is not bound.
pub async fn locate(hub: &Hub, account: &BareJid, session: u64) -> Result<Option<BoundAt>, NotResumed> {
    let which = WhichSessions { of: Some(Jid::from(account.clone())), after: None, max: u32::MAX };
    match hub.ask_own(hub.shard_of(account), RequestKind::Sessions(which)).await {
        Ok(Some(Verdict::Sessions(all))) => Ok(all.into_iter().find(|bound| bound.session.id == session)),
        _ => Err(NotResumed::NotNow),
    }
}

/// Moves a session from `at.node` to this node. `client` is the client's request to resume. It is `None` if the session moves
/// because its node is stopping.
pub async fn arrive(
    hub: &Arc<Hub>,
    at: BoundAt,
    client: Option<&Claim>,
    shutdown: &CancellationToken,
) -> Result<Arrived, NotResumed> {
    let BoundAt { session, node, moves } = at;
    if let Some(former) = hub.sessions.find(&session) {
        if former.why_ended() != Some(EndCause::Moved) {
            // This node still has the session, but is about to end it.
            return Err(NotResumed::Lost);
        }
        departure::let_go(hub, &former);
    }
    let snapshot = hub.peers.fetch(&session, (node, moves.ok_or(NotResumed::Lost)?), client.map(|client| client.has)).await?;
    let Some(SessionSnapshot { mut header, handled, backlog, questions }) = snapshot else {
        // If the session has just moved to a third node, the holder that we asked has no snapshot any more. In that case the
        // client can retry, and will find the session at its new holder.
        let has_moved = locate(hub, &session.jid.to_bare(), session.id).await?.is_some_and(|now| now.moves != moves);
        return Err(if has_moved { NotResumed::NotNow } else { NotResumed::Lost });
    };
    if client.is_some_and(|client| !backlog.fits(client.has)) {
        return Err(NotResumed::Lost);
    }
    let pause = header.count_move(ticks::wall_clock());
    if pause > 0 && client.is_some() {
        sleep(Duration::from_millis(pause)).await;
    }
    let (handle, acks) = (hub.sessions.make(session, header.generation), Arc::new(AckCounter::of(handled)));
    handle.outbound().begin_arrival(backlog);
    handle.set_account_features(header.has_account_features);
    *handle.questions() = questions;
    handle.next_number.store(numbers::of_node(header.moves), Ordering::Relaxed);
    if !planted::is(Bug::DeafAfterMove) {
        hub.sessions.put(&handle);
    }
    handle.start_mirroring(&hub.journal, header.clone(), acks.clone());
    let requests = Requests::new(hub.clone(), handle.clone(), header.shards.keys().copied().collect());
    let session = OpenSession { requests, outflow: Default::default(), shutdown: shutdown.clone() };
    let moved = tokio::select! {
        moved = move_here(hub, &handle, &header, client) => moved,
        _ = handle.ended() => Err(NotResumed::NotNow),
    };
    if planted::is(Bug::DeafAfterMove) {
        hub.sessions.put(&handle);
    }
    if planted::is(Bug::TargetWithoutStandby) && client.is_none() {
        handle.stop_mirroring();
    }
    if moved == Err(NotResumed::NotNow) {
        handle.end(EndCause::Moved);
    }
    moved.map(|()| Arrived { session, acks, seconds: header.seconds })
}

async fn move_here(
    hub: &Hub,
    handle: &Arc<SessionHandle>,
    header: &SnapshotHeader,
    client: Option<&Claim>,
) -> Result<(), NotResumed> {
    timeout(ARRIVING_MAX, hub.journal.flush()).await.map_err(|_| NotResumed::NotNow)?;
    // The client has stopped waiting, and may have resumed the session at another node meanwhile.
    if client.is_some_and(|client| client.given_up.is_cancelled()) {
        return Err(NotResumed::NotNow);
    }
    let account = hub.shard_of(&header.jid.to_bare());
    let resume = |shard: u16| {
        let after = header.shards.get(&shard).copied().flatten().unwrap_or(0);
        let resume = Resume { moves: header.moves, after, of_account: shard == account, shards: header.shards.len() as u32 };
        hub.ask(handle, shard, RequestKind::Resume(resume), Turn::default())
    };
    let is_whole = |verdict| match verdict {
        Ok(Some(Verdict::CaughtUp { .. })) => Ok(true),
        Ok(Some(Verdict::Missed)) => Ok(false),
        _ => Err(NotResumed::NotNow),
    };
    let mut is_complete = is_whole(resume(account).await)?;
    *handle.standing() = BindingState { asked: true, bound: true, priority: header.priority };
    for verdict in join_all(header.shards.keys().copied().filter(|shard| *shard != account).map(resume)).await {
        is_complete &= is_whole(verdict)?;
    }
    if !is_complete {
        // A shard cannot replay all stanzas that the session missed, so the resumption fails and the session ends. Unread stanzas
        // from other users then bounce.
        handle.stop_mirroring();
        handle.outbound().end_arrival();
        return Err(NotResumed::Lost);
    }
    let _moment = hub.journal.moment();
    let errors = handle.change_questions(Questions::give_up);
    errors.into_iter().for_each(|error| handle.push(None, Outgoing::Stanza(error)));
    handle.outbound().end_arrival();
    handle.change_header(|header| header.shards.values_mut().for_each(|after| *after = None));
    Ok(())
}

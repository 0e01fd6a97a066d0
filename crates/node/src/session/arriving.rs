//! A session comes from another node (XEP-0198), whether that node lives or not.
//!
//! 1. The shard of the account says which node has the session ([`locate`]).
//! 2. That node or its keeper gives the parcel.
//! 3. This node puts the session into its own journal. If it dies from here on, the next node goes on from there.
//! 4. The shard of the account moves the session. Of two nodes that try at once, it refuses one. It also refuses a parcel
//!    that lacks a shard of the session.
//! 5. The shards of its rooms move its seats. Each shard says what it has sent the session since the parcel.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_cluster::delivery::answer::{BoundAt, Verdict};
use conclave_cluster::delivery::request::{Ask, Resume, WhichSessions};
use conclave_cluster::journal::questions::Questions;
use conclave_cluster::journal::{Cover, Parcel, numbers};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Jid};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::handle::{End, SessionHandle, Standing};
use super::requests::Requests;
use super::tally::{Tally, Turn};
use super::{OpenSession, departing};
use crate::hub::Hub;
use crate::journal::fetching::Unreachable;
use crate::planted::{self, Bug};
use crate::ticks;

/// How long this node's keeper may take for a session that arrives. A node that no other one hears is no place for it.
const ARRIVING_MAX: Duration = Duration::from_secs(5);

/// A session that this node has taken over.
pub struct Arrived {
    pub session: OpenSession,
    pub tally: Arc<Tally>,
    /// For how long it waits for its client.
    pub seconds: u32,
}

/// The wish of a client to resume a session.
pub struct Claim {
    /// The client has so many stanzas.
    pub has: u32,
    /// Cancelled when the client waits no longer.
    pub given_up: CancellationToken,
}

/// Why a session is not resumed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NotResumed {
    /// It cannot go on without a gap. The client has to bind a resource.
    Lost,
    /// A node or a home does not answer, or another node was quicker. The client may try again.
    NotNow,
    /// The client has counted more than the stanzas that it was sent, which are so many. The session has ended.
    TooHigh(u64),
}

impl From<Unreachable> for NotResumed {
    fn from(_: Unreachable) -> NotResumed {
        NotResumed::NotNow
    }
}

/// The node that has a session of an account; `None` if the session is not bound.
pub async fn locate(hub: &Hub, account: &BareJid, session: u64) -> Result<Option<BoundAt>, NotResumed> {
    let which = WhichSessions { of: Some(Jid::from(account.clone())), behind: None, max: u32::MAX };
    match hub.ask_own(hub.shard_of(account), Ask::Sessions(which)).await {
        Ok(Some(Verdict::Sessions(all))) => Ok(all.into_iter().find(|bound| bound.session.id == session)),
        _ => Err(NotResumed::NotNow),
    }
}

/// Takes over a session, for a client or as an heir.
pub async fn arrive(
    hub: &Arc<Hub>,
    at: BoundAt,
    client: Option<&Claim>,
    shutdown: &CancellationToken,
) -> Result<Arrived, NotResumed> {
    let BoundAt { session, node, moves } = at;
    if let Some(former) = hub.sessions.find(&session) {
        if former.why_ended() != Some(End::Moved) {
            // The session is about to end here.
            return Err(NotResumed::Lost);
        }
        departing::let_go(hub, &former);
    }
    let parcel = hub.peers.fetch(&session, (node, moves.ok_or(NotResumed::Lost)?), client.map(|client| client.has)).await?;
    let Some(Parcel { mut cover, handled, backlog, questions }) = parcel else {
        // The holder has nothing of a session that has just gone on to a third node.
        let has_moved = locate(hub, &session.jid.to_bare(), session.id).await?.is_some_and(|now| now.moves != moves);
        return Err(if has_moved { NotResumed::NotNow } else { NotResumed::Lost });
    };
    if client.is_some_and(|client| !backlog.fits(client.has)) {
        return Err(NotResumed::Lost);
    }
    let pause = cover.count_move(ticks::wall_clock());
    if pause > 0 && client.is_some() {
        sleep(Duration::from_millis(pause)).await;
    }
    let (handle, tally) = (hub.sessions.make(session, cover.generation), Arc::new(Tally::of(handled)));
    handle.outbound().begin_arrival(backlog);
    *handle.questions() = questions;
    handle.next_number.store(numbers::of_node(cover.moves), Ordering::Relaxed);
    if !planted::is(Bug::DeafAfterMove) {
        hub.sessions.put(&handle);
    }
    handle.keep(&hub.journal, cover.clone(), tally.clone());
    let requests = Requests::new(hub.clone(), handle.clone(), cover.shards.keys().copied().collect());
    let session = OpenSession { requests, outflow: Default::default(), shutdown: shutdown.clone() };
    let moved = tokio::select! {
        moved = move_here(hub, &handle, &cover, client) => moved,
        _ = handle.ended() => Err(NotResumed::NotNow),
    };
    if planted::is(Bug::DeafAfterMove) {
        hub.sessions.put(&handle);
    }
    if planted::is(Bug::HeirUnkept) && client.is_none() {
        handle.unkeep();
    }
    if moved == Err(NotResumed::NotNow) {
        handle.end(End::Moved);
    }
    moved.map(|()| Arrived { session, tally, seconds: cover.seconds })
}

async fn move_here(hub: &Hub, handle: &Arc<SessionHandle>, cover: &Cover, client: Option<&Claim>) -> Result<(), NotResumed> {
    timeout(ARRIVING_MAX, hub.journal.flush()).await.map_err(|_| NotResumed::NotNow)?;
    // The client may have got its session at another node meanwhile.
    if client.is_some_and(|client| client.given_up.is_cancelled()) {
        return Err(NotResumed::NotNow);
    }
    let account = hub.shard_of(&cover.jid.to_bare());
    let resume = |shard: u16| {
        let after = cover.shards.get(&shard).copied().flatten().unwrap_or(0);
        let resume = Resume { moves: cover.moves, after, of_account: shard == account, shards: cover.shards.len() as u32 };
        hub.ask(handle, shard, Ask::Resume(resume), Turn::default())
    };
    let is_whole = |verdict| match verdict {
        Ok(Some(Verdict::CaughtUp { .. })) => Ok(true),
        Ok(Some(Verdict::Missed)) => Ok(false),
        _ => Err(NotResumed::NotNow),
    };
    let mut is_complete = is_whole(resume(account).await)?;
    *handle.standing() = Standing { asked: true, bound: true, priority: cover.priority };
    for verdict in join_all(cover.shards.keys().copied().filter(|shard| *shard != account).map(resume)).await {
        is_complete &= is_whole(verdict)?;
    }
    if !is_complete {
        // The session ends here, and gives back the stanzas of other users that have come.
        handle.unkeep();
        handle.outbound().end_arrival();
        return Err(NotResumed::Lost);
    }
    let _moment = hub.journal.moment();
    let errors = handle.change_questions(Questions::give_up);
    errors.into_iter().for_each(|error| handle.push(None, Outgoing::Stanza(error)));
    handle.outbound().end_arrival();
    handle.change_cover(|cover| cover.shards.values_mut().for_each(|after| *after = None));
    Ok(())
}

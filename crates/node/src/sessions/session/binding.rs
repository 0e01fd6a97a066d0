//! Who holds a full JID: the home of its account decides, and this node asks. [`Standing`](super::handle::Standing) keeps the questions about one session in order.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use conclave_accounts::SessionRequest;
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::{Ask, WhichSessions};
use conclave_xmpp::stream::Installation;
use conclave_xmpp::{BareJid, Jid};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::handle::{End, SessionHandle};
use super::tally::Turn;
use super::{LEAVE_MAX, NotBound, OpenSession};
use crate::hub::Hub;

/// How often this node had to bind its sessions again.
#[derive(Debug, Default)]
pub struct Rebindings(AtomicU64);

/// Has a session hold its full JID.
pub(super) async fn bind(hub: &Hub, handle: &Arc<SessionHandle>) -> Result<(), NotBound> {
    let session = handle.session.clone();
    let shard = hub.shard_of(&session.jid.to_bare());
    if hub.has_long_been_without_home(shard) {
        // Each try would leave an unbinding that waits for a home, so nobody tries while there is none.
        return Err(NotBound::Unreachable);
    }
    let before = hub.rebindings.0.load(Ordering::SeqCst);
    handle.standing().asked = true;
    // The home fills in the attachment.
    let ask = Ask::Session(SessionRequest::Bind { session, attachment: Default::default() });
    // The semaphore is never closed.
    let permit = handle.unanswered.clone().acquire_owned().await.ok();
    match hub.ask(handle, shard, ask, Turn { permit, ..Turn::default() }).await {
        Ok(Some(Verdict::Done)) => {}
        Ok(Some(Verdict::Behind(id))) => return Err(NotBound::Behind(id)),
        Ok(Some(Verdict::TooManySessions)) => return Err(NotBound::TooMany),
        _ => return Err(NotBound::Unreachable),
    }
    handle.standing().bound = true;
    if before != hub.rebindings.0.load(Ordering::SeqCst) {
        // The home may have bound the session to an incarnation that is over, and all others were bound again before this one was known.
        rebind(hub, handle);
    }
    Ok(())
}

/// Ends the sessions of an installation that is about to bind `resource` (XEP-0386 §3.2). That binding replaces the holder of the
/// same resource; those with another tag lose theirs here, to a session that gives it up at once. So their end is logged, and
/// reaches them at any node, with or without a connection.
pub async fn end_earlier(
    hub: &Arc<Hub>,
    (account, generation): (&BareJid, u64),
    installation: &Installation,
    resource: &str,
    shutdown: &CancellationToken,
) {
    if hub.has_long_been_without_home(hub.shard_of(account)) {
        return;
    }
    let which = WhichSessions { of: Some(Jid::from(account.clone())), behind: None, max: u32::MAX };
    // If the home does not answer, the binding that follows tells the client.
    let bound = hub.bound_sessions(&which).await.unwrap_or_default();
    let held = bound.iter().filter_map(|bound| bound.session.jid.resource());
    for earlier in held.filter(|held| *held != resource && installation.owns(held)) {
        if let Ok(successor) = OpenSession::bind(hub, account, generation, earlier, shutdown).await {
            successor.give_way().await;
        }
    }
}

/// Binds all sessions again, because this node has become another incarnation. A session whose full JID has a newer holder ends.
pub fn rebind_all(hub: &Hub) {
    hub.rebindings.0.fetch_add(1, Ordering::SeqCst);
    for handle in hub.sessions.all() {
        rebind(hub, &handle);
    }
}

/// The same for the accounts of one shard, of which this node has missed frames for good: they may have said that a session was replaced.
pub fn rebind_of(hub: &Hub, shard: u16) {
    hub.rebindings.0.fetch_add(1, Ordering::SeqCst);
    let all = hub.sessions.all().into_iter();
    all.filter(|handle| hub.shard_of(&handle.session.jid.to_bare()) == shard).for_each(|handle| rebind(hub, &handle));
}

/// The edge repeats the request until it is answered. It never follows the session's own end, after which it would make a ghost of the session.
fn rebind(hub: &Hub, handle: &Arc<SessionHandle>) {
    let standing = handle.standing();
    if !standing.bound || handle.is_ended() {
        return;
    }
    let (session, priority) = (handle.session.clone(), standing.priority);
    let shard = hub.shard_of(&session.jid.to_bare());
    let ask = Ask::Session(SessionRequest::Rebind { session, attachment: Default::default(), priority });
    let answer = hub.ask(handle, shard, ask, Turn::default());
    drop(standing);
    let handle = handle.clone();
    tokio::spawn(async move {
        match answer.await {
            Ok(Some(Verdict::Replaced)) => handle.end(End::Replaced),
            Ok(Some(Verdict::Moved)) => handle.end(End::Moved),
            _ => {}
        }
    });
}

/// Has the home forget a session. Returns when that is committed, or after [`LEAVE_MAX`].
pub(super) async fn unbind(hub: &Hub, handle: &SessionHandle) {
    let session = handle.session.clone();
    let shard = hub.shard_of(&session.jid.to_bare());
    let answer = {
        let mut standing = handle.standing();
        standing.bound = false;
        standing.asked.then(|| hub.ask(handle, shard, Ask::Session(SessionRequest::Unbind { session }), Turn::default()))
    };
    if let Some(answer) = answer {
        let _ = timeout(LEAVE_MAX, answer).await;
    }
}

//! Binds full JIDs to sessions. This node sends the request, and the account's home decides it. The lock on `BindingState` keeps
//! the requests about one session in order.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use conclave_accounts::{BindOptions, SessionRequest};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::BareJid;
use conclave_xmpp::stream::Installation;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::ack_counter::Turn;
use super::handle::{EndCause, SessionHandle};
use super::{LEAVE_MAX, NotBound, OpenSession};
use crate::edge::hub::Hub;
use crate::tasks;

/// Counts how often this node has rebound its sessions, so that `bind` can detect a concurrent rebinding.
#[derive(Debug, Default)]
pub struct Rebindings(AtomicU64);

pub(super) async fn bind(hub: &Hub, handle: &Arc<SessionHandle>, options: BindOptions) -> Result<(), NotBound> {
    let session = handle.session.clone();
    let shard = hub.shard_of(&session.jid.to_bare());
    if hub.has_long_been_without_home(shard) {
        // Fail at once. Without a home, each bind would time out and queue an unbind request. Those requests would pile up.
        return Err(NotBound::Unreachable);
    }
    let before = hub.rebindings.0.load(Ordering::SeqCst);
    handle.standing().asked = true;
    let has_account = !handle.is_of_gateway() && !hub.service().is_guest(&session.jid);
    let options = has_account.then_some(options);
    handle.set_account_features(has_account);
    // The attachment is a placeholder, which the home fills in.
    let ask = RequestKind::Session(SessionRequest::Bind { session, attachment: Default::default(), options });
    // Acquiring cannot fail, because the semaphore is never closed.
    let permit = handle.unanswered.clone().acquire_owned().await.ok();
    match hub.ask(handle, shard, ask, Turn { permit, ..Turn::default() }).await {
        Ok(Some(HomeReply::Done)) => {}
        Ok(Some(HomeReply::Behind(id))) => return Err(NotBound::Behind(id)),
        Ok(Some(HomeReply::TooManySessions)) => return Err(NotBound::TooMany),
        _ => return Err(NotBound::Unreachable),
    }
    handle.standing().bound = true;
    if before != hub.rebindings.0.load(Ordering::SeqCst) {
        // The node rebound its sessions while this bind was in flight. It skipped this session, which was not bound yet. So the
        // home may still have the node's old incarnation for this session.
        rebind(hub, handle);
    }
    Ok(())
}

/// Ends a client installation's earlier sessions before the client binds `resource` (XEP-0386 §3.2).
///
/// To end a session, this function binds its resource and unbinds it at once. That works on any node, even for parked sessions.
/// An earlier session with the same `resource` is skipped, because the client's own bind will replace it.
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

    // An error is ignored: if the home does not answer, the bind that follows fails and reports that to the client.
    let bound = hub.sessions_of(account.clone().into()).await.unwrap_or_default();
    let held = bound.iter().filter_map(|bound| bound.session.jid.resource());
    for earlier in held.filter(|held| *held != resource && installation.owns(held)) {
        if let Ok(successor) = OpenSession::bind(hub, account, generation, (earlier, BindOptions::default()), shutdown).await {
            successor.give_way().await;
        }
    }
}

/// Rebinds all sessions after this node gets a new incarnation. Ends any session that has lost its full JID to a newer session.
pub fn rebind_all(hub: &Hub) {
    hub.rebindings.0.fetch_add(1, Ordering::SeqCst);
    for handle in hub.sessions.all() {
        rebind(hub, &handle);
    }
}

/// Rebinds the sessions whose accounts are in `shard`. Call it when this node has missed frames of that shard.
///
/// A missed frame may have said that a newer session replaced one of ours. The rebind then ends the replaced session.
pub fn rebind_of(hub: &Hub, shard: u16) {
    hub.rebindings.0.fetch_add(1, Ordering::SeqCst);
    let all = hub.sessions.all().into_iter();
    all.filter(|handle| hub.shard_of(&handle.session.jid.to_bare()) == shard).for_each(|handle| rebind(hub, &handle));
}

/// Rebinds one session. The edge retries the request until the home answers.
///
/// Skips a session that has already sent its unbind request. Otherwise the home would bind a session that no longer exists.
fn rebind(hub: &Hub, handle: &Arc<SessionHandle>) {
    let standing = handle.standing();
    if !standing.bound || handle.is_ended() {
        return;
    }
    let (session, priority) = (handle.session.clone(), standing.priority);
    let shard = hub.shard_of(&session.jid.to_bare());
    let ask = RequestKind::Session(SessionRequest::Rebind {
        session,
        attachment: Default::default(),
        priority,
        has_state: handle.has_account_features() || handle.is_of_gateway(),
    });
    let answer = hub.ask(handle, shard, ask, Turn::default());
    drop(standing);
    let handle = handle.clone();
    tasks::spawn(async move {
        match answer.await {
            Ok(Some(HomeReply::Replaced)) => handle.end(EndCause::Replaced),
            Ok(Some(HomeReply::Missed)) => handle.end(EndCause::MissedStanzas),
            Ok(Some(HomeReply::Moved)) => handle.end(EndCause::Moved),
            _ => {}
        }
    });
}

/// Asks the account's home to unbind a session. Returns when that is committed, or after [`LEAVE_MAX`].
pub(super) async fn unbind(hub: &Hub, handle: &SessionHandle) {
    let session = handle.session.clone();
    let shard = hub.shard_of(&session.jid.to_bare());
    let answer = {
        let mut standing = handle.standing();
        standing.bound = false;
        standing.asked.then(|| hub.ask(handle, shard, RequestKind::Session(SessionRequest::Unbind { session }), Turn::default()))
    };
    if let Some(answer) = answer {
        let _ = timeout(LEAVE_MAX, answer).await;
    }
}

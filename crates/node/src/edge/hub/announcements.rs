//! Sends an announcement to the homes of its recipients. Only the messages are stored, so a crash stops it until the sender retries.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::features::announcement::{Announcement, RECIPIENTS_MAX};
use conclave_cluster::delivery::request::{RequestKind, WhichSessions};
use conclave_meta::Meta;
use conclave_xmpp::BareJid;
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, timeout_at};
use tracing::info;

use super::Hub;
use crate::sessions::session::proxy_requests::ask_once_as;

/// The messages in flight. They leave most of a home's capacity to the users.
const IN_FLIGHT_MAX: usize = 64;

/// No message is sent after this time, so that the report arrives within a command's timeout of 30 s.
const SENDING_MAX: Duration = Duration::from_secs(20);

/// The sessions that a home lists at a time. It decides nothing else meanwhile.
const SESSIONS_PER_PAGE: u32 = 2_000;

pub struct Announced {
    pub recipients: usize,
    /// The recipients whose homes have committed the message, now or at an earlier attempt.
    pub taken: usize,
}

/// Why nothing was sent.
#[derive(Debug, thiserror::Error)]
pub enum AnnounceError {
    #[error("an announcement can go to {} accounts at most, and this one has more recipients", RECIPIENTS_MAX)]
    TooManyRecipients,
    #[error("this node is still sending an announcement; retry")]
    Busy,
    #[error("this node is drained; send the announcement through another node")]
    Drained,
    #[error("cannot tell who is online, because the homes of some shards are not responding; retry, or send to all accounts")]
    OnlineUnknown,
}

impl Hub {
    pub async fn announce(self: &Arc<Self>, announcement: &Announcement) -> Result<Announced, AnnounceError> {
        let meta = self.peers.meta.borrow().clone();

        // The homes ignore a drained node, so every message would time out.
        let me = self.peers.me.borrow().node;
        if meta.topology().nodes().get(&me).is_some_and(|entry| entry.draining) {
            return Err(AnnounceError::Drained);
        }

        let _turn = self.announcing.try_lock().map_err(|_| AnnounceError::Busy)?;
        let deadline = Instant::now() + SENDING_MAX;

        let accounts = if announcement.is_for_all {
            all_recipients(&meta)
        } else {
            timeout_at(deadline, self.online_recipients(&meta)).await.map_err(|_| AnnounceError::OnlineUnknown)??
        };
        let recipients = accounts.len();
        if recipients > RECIPIENTS_MAX {
            return Err(AnnounceError::TooManyRecipients);
        }

        let sends = stream::iter(accounts).map(|account| self.announce_to(account, announcement, deadline));
        let outcomes: Vec<bool> = sends.buffer_unordered(IN_FLIGHT_MAX).collect().await;
        let taken = outcomes.into_iter().filter(|is_taken| *is_taken).count();

        info!(id = announcement.id(), recipients, taken, "announcement sent");
        Ok(Announced { recipients, taken })
    }

    /// The accounts with a session, also a parked one. The search ends once there are too many.
    async fn online_recipients(&self, meta: &Meta) -> Result<BTreeSet<BareJid>, AnnounceError> {
        let mut online = BTreeSet::new();
        let mut which = WhichSessions { of: None, after: None, max: SESSIONS_PER_PAGE };
        loop {
            let page = self.bound_sessions(&which).await.map_err(|_| AnnounceError::OnlineUnknown)?;
            online.extend(page.iter().map(|bound| bound.session.jid.to_bare()).filter(|jid| is_recipient(meta, jid)));
            if page.len() < SESSIONS_PER_PAGE as usize || online.len() > RECIPIENTS_MAX {
                return Ok(online);
            }

            which.after = page.last().map(|bound| bound.session.jid.clone());
        }
    }

    /// Returns whether the message is known to be committed.
    pub async fn announce_to(self: &Arc<Self>, account: BareJid, announcement: &Announcement, deadline: Instant) -> bool {
        let shard = self.shard_of(&account);
        // Requests to a shard without a home would fill the window until they time out.
        if Instant::now() > deadline || self.has_long_been_without_home(shard) {
            return false;
        }

        let request = RequestKind::DirectStanza(account.clone().into(), announcement.message(&account));
        let reply = ask_once_as(self, &self.domain, announcement.session_id(&account), shard, request).await;
        reply.is_ok_and(|errors| errors.is_empty())
    }
}

fn all_recipients(meta: &Meta) -> BTreeSet<BareJid> {
    meta.accounts().after(None).filter(|jid| is_recipient(meta, jid)).take(RECIPIENTS_MAX + 1).cloned().collect()
}

/// Guests and remote users have sessions too, but no account.
fn is_recipient(meta: &Meta, jid: &BareJid) -> bool {
    meta.accounts().get(jid).is_some_and(|account| !account.is_suspended)
}

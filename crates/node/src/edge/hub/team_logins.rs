//! Holds a member's login while the homes follow a change of the groups. A client tries an autojoin only once, so a room that
//! does not know its new member yet would stay closed until the next login.
//!
//! One task asks the homes, however many members log in. Between changes a login waits for nothing, even if a shard is down.

use std::sync::{Arc, Weak};
use std::time::Duration;

use conclave_cluster::delivery::teams::TeamQuery;
use conclave_meta::Meta;
use conclave_xmpp::BareJid;
use tokio::sync::watch;
use tokio::time::timeout;

use super::Hub;

/// How long a call or a login waits for the homes. This outlasts a failover, and is well below the timeouts of clients.
pub const HOMES_WAIT_MAX: Duration = Duration::from_secs(5);

/// The revision of the groups that all homes have finished, or for which this node has waited long enough.
pub(super) struct AwaitedRevision(watch::Sender<u64>);

impl AwaitedRevision {
    pub(super) fn new(meta: &Meta) -> AwaitedRevision {
        AwaitedRevision(watch::Sender::new(meta.teams().revision()))
    }

    async fn hold(&self, account: &BareJid, meta: &Meta) {
        if meta.teams().of_account(account).next().is_none() {
            return;
        }

        let mut awaited = self.0.subscribe();
        let _ = timeout(HOMES_WAIT_MAX, awaited.wait_for(|awaited| *awaited >= meta.teams().revision())).await;
    }
}

impl Hub {
    /// Returns at once, unless the account is in a group and the homes are still following a change.
    pub async fn wait_for_teams_of(&self, account: &BareJid) {
        let meta = self.peers.meta.borrow().clone();
        self.awaited_revision.hold(account, &meta).await;
    }
}

pub(super) async fn follow_revisions(hub: Weak<Hub>, mut meta: watch::Receiver<Arc<Meta>>) {
    meta.mark_changed();
    while meta.changed().await.is_ok() {
        let Some(hub) = hub.upgrade() else { return };
        let revision = meta.borrow_and_update().teams().revision();
        let awaited = *hub.awaited_revision.0.borrow();

        if revision != awaited {
            hub.wait_for_teams(revision, &TeamQuery::default(), HOMES_WAIT_MAX).await;
            hub.awaited_revision.0.send_replace(revision);
        }
    }
}

#[cfg(test)]
mod tests {
    use conclave_meta::{MetaChange, Team, TeamChange};
    use futures_util::FutureExt;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_member_waits_and_only_until_the_homes_have_followed_or_the_time_is_up() {
        let [member, other] = ["ann@localhost", "bob@localhost"].map(BareJid::from_stored);
        let mut meta = Meta::default();
        let awaited = AwaitedRevision::new(&meta);
        meta.apply(&MetaChange::Team(TeamChange::Create(Team { id: 1, members: [member.clone()].into(), ..Team::default() })));
        meta.apply(&MetaChange::Team(TeamChange::Revision(1)));

        assert!(awaited.hold(&other, &meta).now_or_never().is_some());

        let began = Instant::now();
        awaited.hold(&member, &meta).await;
        assert_eq!(began.elapsed(), HOMES_WAIT_MAX);

        let mut login = Box::pin(awaited.hold(&member, &meta));
        assert!(login.as_mut().now_or_never().is_none());
        awaited.0.send_replace(1);
        assert!(login.now_or_never().is_some());
    }
}

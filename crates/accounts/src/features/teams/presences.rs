//! What an account sends when a team gives or takes contacts.
//!
//! Two rosters change at different times, and the later side has dropped what the earlier one sent. So each side both tells and
//! asks. It addresses all contacts at once, which takes few envelopes.

use conclave_xmpp::{BareJid, Jid};

use crate::features::subscription::{self, Subscription};
use crate::features::{caps, pep, presence};
use crate::{AccountData, BoundSession, Content, Decision};

/// Whether a new contact may cause envelopes.
pub(super) fn has_greeting(decision: &Decision, account: &BareJid) -> bool {
    let is_shared = |config: &pep::NodeConfig| config.access != pep::Access::Whitelist;
    decision.state.of(account).any(BoundSession::is_available)
        || decision.data(account).nodes.entries().iter().any(|(_, config)| is_shared(config))
}

/// Sends what follows from the marks that have changed since `before`.
pub(super) fn follow(decision: &mut Decision, account: &BareJid, before: &AccountData) {
    let after = decision.data(account);

    let former_subscribers = only_in(before, &after, account, |subscription| subscription.from);
    presence::hide_from_all(decision, account, &former_subscribers);

    let subscribers = only_in(&after, before, account, |subscription| subscription.from);
    presence::show_to_all(decision, account, &subscribers);
    pep::events::send_due_items(decision, account, &subscribers, |_, _| true);

    let publishers = only_in(&after, before, account, |subscription| subscription.to);
    let available = decision.sessions(account, BoundSession::is_available);
    for session in &available {
        decision.post(&session.jid, publishers.iter().cloned(), &Content::TeamProbe);
        caps::probe_items(decision, session, publishers.iter().cloned());
    }

    subscription::show_requests(decision, account, &available, |contact| before.shares_team(contact));
}

/// The unblocked contacts that have such a subscription in `one`, but not in `other`.
fn only_in(one: &AccountData, other: &AccountData, account: &BareJid, has: fn(Subscription) -> bool) -> Vec<Jid> {
    one.contacts_with(account, has).filter(|contact| !has(other.subscription(contact))).cloned().map(Jid::from).collect()
}

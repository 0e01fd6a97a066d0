//! A removed member still has the link that admitted it. So while a room has invite tokens, it notes who is removed, and its older
//! tokens do not admit them.

use std::sync::Arc;

use conclave_xmpp::BareJid;
use rpds::RedBlackTreeMapSync;

use crate::affiliation::Affiliation;
use crate::change::InviteToken;
use crate::room::RoomState;

/// The most removals that a room notes, because it keeps them in memory. One more revokes its tokens.
const REMOVALS_MAX: usize = 1000;

/// Maps the occupant id of an account or domain to the serial of the newest token at its removal. The id spares the next holder of a
/// deleted account's name.
pub type Removals = RedBlackTreeMapSync<Arc<str>, u64>;

/// The serial of a new token.
pub(super) fn next_serial(existing: &RoomState) -> u64 {
    // The newest token may be gone, while an older one keeps the removals that name its serial.
    let serials = existing.invite_tokens.iter().map(|token| token.serial).chain(existing.removals.values().copied());
    serials.max().unwrap_or(0) + 1
}

/// Notes `jid` if the change of its affiliation is a removal or a ban.
pub(crate) fn note(existing: &mut RoomState, jid: &BareJid, former: Affiliation, new: Affiliation) {
    // Tokens from before feature level 21 have no serial, so the entries of that time note nothing.
    let newest = existing.invite_tokens.last().map_or(0, |token| token.serial);
    if newest == 0 || new >= former.min(Affiliation::Member) {
        return;
    }

    let id = existing.occupant_id(jid);
    existing.removals.insert_mut(id, newest);

    if existing.removals.size() > REMOVALS_MAX {
        existing.invite_tokens = Arc::default();
        existing.removals = Removals::default();
    }
}

/// Whether `account` or its domain was removed after `token` was issued.
pub(super) fn is_removed_since(existing: &RoomState, account: &BareJid, token: &InviteToken) -> bool {
    if existing.removals.is_empty() {
        return false;
    }

    let domain = BareJid::from_stored(account.domain());
    let mut ids = account.spellings().chain(domain.spellings()).map(|jid| existing.occupant_id(&jid));
    ids.any(|id| existing.removals.get(&id).is_some_and(|serial| token.serial <= *serial))
}

/// Forgets the removals that are older than all tokens.
pub(super) fn prune(existing: &mut RoomState) {
    let oldest = existing.invite_tokens.first().map_or(u64::MAX, |token| token.serial);

    for (id, serial) in existing.removals.clone().iter() {
        if *serial < oldest {
            existing.removals.remove_mut(id);
        }
    }
}

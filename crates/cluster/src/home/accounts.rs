//! The vCards of accounts. The account's home logs its vCard. For a request to an occupant, the room's home names the account.

use conclave_accounts::{SessionChange, vcard};
use conclave_muc::{Context, Origin};
use conclave_xmpp::{BareJid, Fragment, Session, Stanza};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::Verdict;
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

impl Home {
    /// The vCard of an account, with all entries in flight applied.
    pub(super) fn vcard_of(&self, shard: &Shard, account: &BareJid) -> Option<Fragment> {
        self.ahead.sessions(shard).vcards().get(account).cloned()
    }

    /// If a stanza asks for an occupant's vCard, that occupant's account; `None` if the room handles the stanza itself.
    pub(super) fn account_asked(
        &self,
        shard: &Shard,
        (room, stanza): (&BareJid, &Stanza),
        asker: &Session,
        context: &Context,
    ) -> Option<BareJid> {
        let iq = vcard::request(stanza).filter(|_| self.settings.feature_level >= vcard::SINCE_LEVEL)?;
        self.speculative_room(shard, room).account_asked(iq, asker, context)
    }

    pub(super) fn set_vcard(&mut self, shard: &Shard, vcard: Option<Fragment>, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        let Asking { request, at: attachment } = asking;
        let account = request.session.jid.to_bare();
        // Many clients send the same vCard after each login.
        if self.vcard_of(shard, &account) == vcard {
            return self.done(asking, out);
        }
        let (session, number, floor) = (request.session.clone(), request.number, request.floor);
        let origin = Origin { session, attachment, number, floor, iq: None, presence: None };
        let may_log = self.settings.feature_level >= vcard::SINCE_LEVEL && !self.is_overtaken(shard, request);
        if !(may_log && self.change_vcard(shard, account, vcard, Some(origin), out)) {
            self.tell(asking, Verdict::Declined, out);
        }
    }

    /// Proposes a new vCard, or its deletion. Returns false if the entry is too long and was not proposed.
    pub(super) fn change_vcard(
        &mut self,
        shard: &Shard,
        account: BareJid,
        vcard: Option<Fragment>,
        origin: Option<Origin>,
        out: &mut Vec<HomeOutput>,
    ) -> bool {
        let request = origin.as_ref().map(|origin| (origin.session.id, origin.number));
        let change = SessionChange::VCard { account, vcard };
        let proposed = self.propose(ShardChange::Session { origin, change: change.clone() }, request, out);
        if proposed {
            self.ahead.change_sessions(shard, &change);
        }
        proposed
    }
}

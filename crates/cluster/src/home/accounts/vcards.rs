//! The vCard requests of sessions from before feature level 10, and those to occupants. The room's home first resolves an occupant
//! to its account.

use conclave_accounts::{AccountIq, SessionChange, vcard};
use conclave_muc::Context;
use conclave_xmpp::{BareJid, Feature, Fragment, Session, Stanza};

use super::account_queries::Query;
use super::requests::{Asking, origin};
use super::{Home, HomeOutput};
use crate::delivery::answer::Verdict;
use crate::shard::Shard;

impl Home {
    pub(super) fn ask_account(
        &mut self,
        shard: &Shard,
        request: &AccountIq,
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        if request.is_query() {
            self.query(Query::OfNode(request.clone()), asking);
            return self.begin_barrier(out);
        }
        let reply = match vcard::validate(request) {
            Ok(vcard) => return self.set_vcard(shard, (&request.account, vcard), asking, context, out),
            Err(error) => Stanza::Iq(request.iq.clone()).error_reply(&error),
        };
        self.tell(asking, reply.map_or(Verdict::Unreadable, Verdict::AccountReply), out);
    }

    pub(super) fn set_vcard(
        &mut self,
        shard: &Shard,
        (account, vcard): (&BareJid, Option<Fragment>),
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        if context.disk_full && vcard.is_some() {
            return self.tell(asking, Verdict::Declined, out);
        }
        let data = self.ahead.sessions(shard).data(account);
        // Log nothing if the data is unchanged. Many clients send the same data after each login.
        if data.vcard == vcard {
            return self.done(asking, out);
        }
        let may_log = self.has_vcards() && !self.is_overtaken(shard, asking.request);
        if !(may_log && self.change_sessions(shard, Some(origin(asking)), SessionChange::VCard(account.clone(), vcard), out)) {
            self.tell(asking, Verdict::Declined, out);
        }
    }

    /// If `stanza` asks for an occupant's vCard, returns that occupant's account. `None` means that the room handles the stanza.
    pub(super) fn account_asked(
        &self,
        shard: &Shard,
        (room, stanza): (&BareJid, &Stanza),
        asker: &Session,
        context: &Context,
    ) -> Option<BareJid> {
        let iq = vcard::request(stanza).filter(|_| self.has_vcards())?;
        self.speculative_room(shard, room).account_asked(iq, asker, context)
    }

    fn has_vcards(&self) -> bool {
        self.settings.has(Feature::AccountVCards)
    }
}

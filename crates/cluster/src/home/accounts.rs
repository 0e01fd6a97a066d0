//! IQs to accounts, which the account's home decides. If an IQ is addressed to an occupant, the room's home first resolves the
//! occupant to its account.

use conclave_accounts::{AccountIq, AccountOutcome, DataChange, SessionChange, vcard};
use conclave_muc::Context;
use conclave_xmpp::{BareJid, Session, Stanza};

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
        let reply = match self.ahead.sessions(shard).data(&request.account).decide(request) {
            Ok(AccountOutcome::Log(change)) => return self.log_data(shard, (&request.account, change), asking, context, out),
            Ok(AccountOutcome::Reply(result)) => Some(result),
            Err(error) => Stanza::Iq(request.iq.clone()).error_reply(&error),
        };
        self.tell(asking, reply.map_or(Verdict::Unreadable, Verdict::AccountReply), out);
    }

    pub(super) fn log_data(
        &mut self,
        shard: &Shard,
        (account, change): (&BareJid, DataChange),
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        if context.disk_full && !change.is_removal() {
            return self.tell(asking, Verdict::Declined, out);
        }
        let data = self.ahead.sessions(shard).data(account);
        // Log nothing if the data is unchanged. Many clients send the same data after each login.
        if data.clone().apply(&change) == data {
            return self.done(asking, out);
        }
        let may_log = self.has_account_data() && !self.is_overtaken(shard, asking.request);
        if !(may_log && self.change_sessions(shard, Some(origin(asking)), SessionChange::Data(account.clone(), change), out)) {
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
        let iq = vcard::FEATURE.request(stanza).filter(|_| self.has_account_data())?;
        self.speculative_room(shard, room).account_asked(iq, asker, context)
    }

    /// Whether the feature level allows accounts to store any data. This checks the level of vCards, the oldest kind of account
    /// data. The router checks the levels of newer kinds.
    fn has_account_data(&self) -> bool {
        self.settings.feature_level >= vcard::FEATURE.since_level
    }
}

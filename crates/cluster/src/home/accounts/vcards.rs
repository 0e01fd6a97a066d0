//! The IQs whose replies go to the requester's node. Only the previous release sends a `set`: the vCard of a session that was bound
//! before feature level 10.

use conclave_accounts::{AccountIq, SessionChange, vcard};
use conclave_muc::Context;
use conclave_xmpp::{BareJid, Fragment, Stanza, ns};

use super::Accounts;
use super::queries::Query;
use crate::delivery::answer::HomeReply;
use crate::home::answers::{Asking, origin};
use crate::home::context::HomeContext;
use crate::unsaved::RECORD_BYTES;

impl Accounts {
    pub fn ask_account(&mut self, home: &mut HomeContext, request: &AccountIq, asking: Asking<'_>, context: &Context) {
        if request.iq.payload().is_some_and(|payload| payload.namespace() == ns::UNREAD) {
            self.pushes.notices.note_list(&asking.request.session);
        }

        if request.is_query() {
            return self.query(home, Query::OfNode(request.clone()), asking);
        }

        let reply = match vcard::validate(request) {
            Ok(vcard) => return self.set_vcard(home, &request.account, vcard, asking, context),
            Err(error) => Stanza::Iq(request.iq.clone()).error_reply(&error),
        };
        home.tell(asking, reply.map_or(HomeReply::Unreadable, HomeReply::AccountReply));
    }

    fn set_vcard(
        &mut self,
        home: &mut HomeContext,
        account: &BareJid,
        vcard: Option<Fragment>,
        asking: Asking<'_>,
        context: &Context,
    ) {
        if context.disk_full && vcard.is_some() {
            return home.tell(asking, HomeReply::Declined);
        }

        let data = home.speculative_accounts().data(account);
        // Log nothing if the data is unchanged. Many clients send the same data after each login.
        if data.vcard == vcard {
            return home.done(asking);
        }

        if home.is_overtaken(asking.request) {
            return home.tell(asking, HomeReply::Declined);
        }

        let bytes = vcard.as_ref().map_or(0, |vcard| RECORD_BYTES + vcard.as_str().len());
        let change = SessionChange::VCard(account.clone(), vcard);
        let logged = home.admit_write(asking, bytes, |home| self.change_sessions(home, Some(origin(asking)), change));
        if logged != Ok(true) {
            home.tell(asking, HomeReply::Declined);
        }
    }
}

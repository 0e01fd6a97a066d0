//! Authors and admins retract messages, and admins purge senders.

use conclave_xmpp::ns;

use super::clients::{self, account_jid, room_jid};
use super::model::{Fate, ItemCopy, Message, Role, Source};
use super::steps::{HolderKind, Retracted, picked};
use crate::arena::operator::Finding;
use crate::arena::operator::console::COMMAND_MAX;
use crate::arena::operator::site::Site;
use crate::traffic::client::is_error;

/// Earlier than any message of a run.
const LONG_AGO: &str = "2020-01-01T00:00:00Z";

impl Site {
    pub(super) fn retract_picked(&mut self, wanted: Retracted, pick: u8) -> Result<(), Finding> {
        let Some(message) = picked(self.retractable(wanted), pick) else { return self.skip("no such message is left") };
        let Message { author, to, reference, .. } = &message;
        let [author, to] = [author, to].map(|holder| self.fates.model.name(*holder));
        self.note(&format!("retracting {reference} of {author} to {to}"));

        let id = format!("retraction{}", self.turn);
        let payload = format!("<retract xmlns='{}' id='{reference}'/><body>retracted</body>", ns::RETRACT);
        let is_accepted = match wanted {
            Retracted::InRoom { by_admin: true, .. } => self.decide("room retract", &[&to, reference])?,
            Retracted::InRoom { by_admin: false, .. } => self.act_as(&author, async |session| {
                clients::join(session, &room_jid(&to), &author).await?;
                Ok(!is_error(&clients::say(session, &room_jid(&to), &id, &payload).await?))
            })?,
            Retracted::Direct { .. } => {
                self.act_as(&author, async |session| clients::send_direct(session, &account_jid(&to), &id, &payload).await)?;
                true
            }
        };

        if is_accepted {
            self.fates.model.retract(reference);
        }
        Ok(())
    }

    /// The messages that their recipients can read, and whose authors can log in.
    fn retractable(&self, wanted: Retracted) -> Vec<Message> {
        let model = &self.fates.model;
        let (kind, has_link) = match wanted {
            Retracted::InRoom { has_link, .. } => (HolderKind::Room, has_link),
            Retracted::Direct { has_link } => (HolderKind::Account, has_link),
        };

        let fitting = |copy: &ItemCopy| {
            let Role::Archived(message) = &copy.role else { return None };
            let is_wanted = model.holders[message.to].kind() == kind && message.link.is_some() == has_link;
            let is_read = copy.holder == message.to && model.fate_in(Source::Reader, copy) == Fate::Kept;
            (is_wanted && is_read && model.holders[message.author].is_kept()).then(|| message.clone())
        };
        model.copies.iter().filter_map(fitting).collect()
    }

    /// The sender may be deleted already.
    pub(super) fn purge(&mut self, pick: u8) -> Result<(), Finding> {
        let accounts = self.fates.model.holders_where(|holder| holder.kind() == HolderKind::Account);
        let Some(account) = picked(accounts, pick) else { return self.skip("there is no account") };
        let name = self.fates.model.name(account);

        // A purge that fails may have retracted some messages, so it cannot count as no decision.
        self.run_for(COMMAND_MAX, "room purge", &["--sender", &account_jid(&name), "--since", LONG_AGO, "--yes"])?.demand()?;
        self.fates.model.purge(&name);
        Ok(())
    }
}

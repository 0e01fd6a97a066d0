//! Sends the certificate's alarm to the admins as a chat message. A small site has no monitoring, and the CA sends no mail.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_accounts::features::announcement::Announcement;
use conclave_meta::Meta;
use conclave_node::{Node, ticks};
use conclave_xmpp::BareJid;
use conclave_xmpp::parser::is_char;
use tokio::time::{Instant, sleep_until};

/// How often the leader checks the alarm, and retries a message. The admin's home drops duplicates.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// The pause between two messages to an admin. A failing renewal leaves weeks to act.
const REPEAT_AFTER: Duration = Duration::from_secs(24 * 3600);

/// Even at four bytes each, the characters fit into an announcement.
const TEXT_CHARS_MAX: usize = 1024;

#[derive(Default)]
pub(super) struct Notices {
    /// A new leader starts without these, and so repeats the message early.
    sent_at: BTreeMap<BareJid, Instant>,
}

impl Notices {
    pub async fn follow(&mut self, node: &Node) {
        loop {
            sleep_until(ticks::next(CHECK_EVERY)).await;
            self.send(node).await;
        }
    }

    async fn send(&mut self, node: &Node) {
        let meta = node.cluster.meta().borrow().clone();
        let Some(notice) = meta.acme().alarm(ticks::unix_seconds()).and_then(|alarm| notice(&alarm)) else { return };
        self.sent_at.retain(|_, time| time.elapsed() < REPEAT_AFTER);

        for admin in admins(&meta) {
            let deadline = Instant::now() + CHECK_EVERY;
            if !self.sent_at.contains_key(&admin) && node.hub.announce_to(admin.clone(), &notice, deadline).await {
                self.sent_at.insert(admin, Instant::now());
            }
        }
    }
}

/// The CA chooses a part of the alarm's text.
fn notice(alarm: &str) -> Option<Announcement> {
    let text = format!("This server needs its admin (see `conclave certificate status`): {alarm}");
    let text: String = text.chars().filter(|c| is_char(*c)).take(TEXT_CHARS_MAX).collect();
    Announcement::new(&format!("certificate-{}", ticks::unix_seconds().0 / REPEAT_AFTER.as_secs()), &text, true).ok()
}

/// The console admins, and the accounts in `admins`.
fn admins(meta: &Meta) -> BTreeSet<BareJid> {
    let listed = meta.service().get("admins").into_iter().flat_map(|list| list.split_whitespace());
    let all = listed.filter_map(|jid| BareJid::parse(jid).ok()).chain(meta.accounts().admins().cloned());
    all.filter(|jid| meta.accounts().get(jid).is_some_and(|account| !account.is_suspended)).collect()
}

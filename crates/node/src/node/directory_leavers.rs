//! Ends the logins of people who have left the LDAP directory, and all that those logins have made.
//!
//! A directory reports no removal. So each node asks about its sessions, and meta's leader asks about the other accounts.

use std::collections::BTreeSet;
use std::time::Duration;

use conclave_accounts::{Account, Source};
use conclave_logins::{Directory, LoginError};
use conclave_xmpp::{BareJid, Feature};
use futures_util::{StreamExt, stream};
use tokio::time::{MissedTickBehavior, interval};
use tracing::{debug, info, warn};

use crate::Node;
use crate::telemetry::dependencies::Dependency;

/// How many searches run at once. They share the directory's turns with the logins, and must leave most to those.
const SEARCHES_MAX: usize = 4;

/// How many accounts without a session the leader searches in one round. Each search opens a connection to the directory.
const OTHERS_MAX: usize = 5_000;

/// A round accepts this many missing accounts. It accepts more only if they are at most half of those that it has searched.
const PLAUSIBLE_LEAVERS: usize = 2;

/// An LDAP account, as it was before the search.
struct Member {
    jid: BareJid,
    account: Account,
}

struct Watcher<'a, R> {
    node: &'a Node,
    record: R,
    /// The last account of the previous round, if that round has stopped at its limit.
    cursor: Option<BareJid>,
}

/// Never returns. `record` writes the audit row of a leaver.
pub async fn watch<F: Future<Output = ()>>(node: &Node, record: impl Fn(BareJid) -> F) {
    let period = Duration::from_secs(node.settings.ldap_recheck_seconds);
    if period.is_zero() || node.settings.ldap_urls.is_empty() {
        return std::future::pending().await;
    }

    let mut watcher = Watcher { node, record, cursor: None };
    let mut rounds = interval(period);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        rounds.tick().await;

        let has_level = node.cluster.meta().borrow().has(Feature::Leavers);
        if let Some(directory) = node.outside.directory().filter(|_| has_level) {
            let doubt = watcher.recheck(directory).await.err();
            node.outside.set_doubt(doubt);
        }
    }
}

impl<F: Future<Output = ()>, R: Fn(BareJid) -> F> Watcher<'_, R> {
    /// Judges the sessions by themselves first, so that years of former staff cannot keep a new leaver's session open.
    async fn recheck(&mut self, directory: &Directory) -> Result<(), String> {
        let online = BTreeSet::from_iter(self.node.sessions.accounts());
        let members = online.iter().filter_map(|jid| Member::of(jid, &self.node.accounts.get(jid)?)).collect();
        let staying = self.log_out_missing(directory, members, 0).await;
        if !self.node.cluster.meta_group().leads() {
            return staying.map(drop);
        }

        // Those who seem too many among the sessions may be few among all accounts.
        let judged = if staying.is_ok() { online } else { BTreeSet::new() };
        let others = self.next_others(&judged);
        self.log_out_missing(directory, others, staying.unwrap_or(0)).await.map(drop)
    }

    fn next_others(&mut self, judged: &BTreeSet<BareJid>) -> Vec<Member> {
        let meta = self.node.cluster.meta().borrow().clone();
        let accounts = meta.accounts();

        let others = accounts.after(self.cursor.as_ref()).filter(|jid| !judged.contains(*jid));
        let members: Vec<Member> = others.filter_map(|jid| Member::of(jid, accounts.get(jid)?)).take(OTHERS_MAX).collect();

        self.cursor = members.get(OTHERS_MAX - 1).map(|last| last.jid.clone());
        members
    }

    /// Returns how many members stay. `found_before` counts the accounts that this round has found already.
    ///
    /// A directory that is down or empty fails its probe, which raises the alarm. The error is the text for one that lacks too many.
    async fn log_out_missing(&self, directory: &Directory, members: Vec<Member>, found_before: usize) -> Result<usize, String> {
        let node = self.node;
        let searched = members.len();
        if searched == 0 || !self.is_working(directory).await {
            return Ok(0);
        }

        let searches = stream::iter(members).map(|member| async { has_left(node, directory, &member).await.then_some(member) });
        let leavers: Vec<Member> = searches.buffer_unordered(SEARCHES_MAX).filter_map(std::future::ready).collect().await;

        let total = found_before + searched;
        if leavers.len() > PLAUSIBLE_LEAVERS.max(total / 2) {
            node.metrics.dependency_failures.note(Dependency::Ldap);
            return Err(doubt(&leavers, total));
        }

        // The directory may also have lost its entries during the searches.
        let staying = searched - leavers.len();
        if !leavers.is_empty() && self.is_working(directory).await {
            for leaver in leavers {
                self.log_out(leaver).await;
            }
        }
        Ok(staying)
    }

    async fn is_working(&self, directory: &Directory) -> bool {
        directory.check().await.inspect_err(|_| self.node.metrics.dependency_failures.note(Dependency::Ldap)).is_ok()
    }

    /// Unlike a suspension, this lets the person log in again as soon as the entry is back.
    async fn log_out(&self, Member { jid, account }: Member) {
        if let Err(cause) = self.node.accounts.log_out_leaver(&jid, &account).await {
            return warn!("{jid} has left the directory, but its logins did not end: {cause}; will retry");
        }

        info!(name: "directory_account_left", account = %jid, "the account has left the directory; its logins have ended");
        (self.record)(jid).await;
    }
}

impl Member {
    /// `None` if the account has no grants that a removal from the directory could end.
    fn of(jid: &BareJid, account: &Account) -> Option<Member> {
        let has_grants = matches!(account.source, Source::Ldap(_)) && !account.is_suspended && !account.has_left_source;
        has_grants.then(|| Member { jid: jid.clone(), account: account.clone() })
    }
}

/// An entry with another subject belongs to the next holder of the name.
async fn has_left(node: &Node, directory: &Directory, member: &Member) -> bool {
    match directory.subject_of(&member.jid).await {
        Ok(subject) => subject.is_none_or(|subject| !member.account.source.admits(&Source::Ldap(subject))),
        Err(error) => {
            debug!("cannot check whether {} is still in the directory: {error}", member.jid);
            if let LoginError::TryLater(_) = error {
                node.metrics.dependency_failures.note(Dependency::Ldap);
            }
            false
        }
    }
}

fn doubt(leavers: &[Member], total: usize) -> String {
    let examples = Vec::from_iter(leavers.iter().take(3).map(|leaver| leaver.jid.as_str())).join(", ");
    format!(
        "the directory no longer knows {} of {total} LDAP accounts, such as {examples}, so their logins stay; check the directory \
         and the `ldap_` settings, or end the logins with `conclave user suspend`",
        leavers.len()
    )
}

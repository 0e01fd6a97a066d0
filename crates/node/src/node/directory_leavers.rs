//! Ends the sessions of people who have left the LDAP directory. A directory reports no removal, so each node asks about its sessions.

use std::time::Duration;

use conclave_accounts::Source;
use conclave_accounts::features::push::PushRequest;
use conclave_cluster::meta::Actor;
use conclave_logins::{Directory, LoginError};
use conclave_xmpp::BareJid;
use futures_util::{StreamExt, stream};
use tokio::time::{MissedTickBehavior, interval};
use tracing::{debug, info, warn};

use crate::Node;
use crate::telemetry::dependencies::Dependency;

/// How many searches run at once. They share the directory's turns with the logins, and must leave most to those.
const SEARCHES_MAX: usize = 4;

/// A round accepts this many missing accounts. It accepts more only if they are at most half of the accounts with a session.
const PLAUSIBLE_LEAVERS: usize = 2;

/// An LDAP account with a session at this node.
struct Member {
    jid: BareJid,
    source: Source,
}

/// Never returns.
pub async fn watch(node: &Node) {
    let period = Duration::from_secs(node.settings.ldap_recheck_seconds);
    if period.is_zero() || node.settings.ldap_urls.is_empty() {
        return std::future::pending().await;
    }

    let mut rounds = interval(period);
    rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        rounds.tick().await;
        if let Some(directory) = node.outside.directory() {
            recheck(node, directory).await;
        }
    }
}

/// A directory that is down or empty fails its probe, which raises the alarm.
async fn recheck(node: &Node, directory: &Directory) {
    let members = members(node);
    let total = members.len();
    if total > 0 && directory.check().await.is_err() {
        return node.metrics.dependency_failures.note(Dependency::Ldap);
    }

    let searches = stream::iter(members).map(|member| async { has_left(node, directory, &member).await.then_some(member) });
    let leavers: Vec<Member> = searches.buffer_unordered(SEARCHES_MAX).filter_map(std::future::ready).collect().await;

    // The directory may also have lost its entries during the searches.
    let is_plausible = leavers.len() <= PLAUSIBLE_LEAVERS.max(total / 2);
    node.outside.set_doubt((!is_plausible).then(|| doubt(leavers.len(), total)));
    if !is_plausible || (!leavers.is_empty() && directory.check().await.is_err()) {
        return node.metrics.dependency_failures.note(Dependency::Ldap);
    }

    for leaver in leavers {
        if let Err(cause) = log_out(node, &leaver).await {
            warn!("{} has left the directory, but its sessions did not end: {cause}; will retry", leaver.jid);
        }
    }
}

fn members(node: &Node) -> Vec<Member> {
    let member = |jid: BareJid| {
        let source = node.accounts.get(&jid)?.source;
        matches!(source, Source::Ldap(_)).then_some(Member { jid, source })
    };
    node.sessions.accounts().into_iter().filter_map(member).collect()
}

/// An entry with another subject belongs to the next holder of the name.
async fn has_left(node: &Node, directory: &Directory, member: &Member) -> bool {
    match directory.subject_of(&member.jid).await {
        Ok(subject) => subject.is_none_or(|subject| !member.source.admits(&Source::Ldap(subject))),
        Err(error) => {
            debug!("cannot check whether {} is still in the directory: {error}", member.jid);
            if let LoginError::TryLater(_) = error {
                node.metrics.dependency_failures.note(Dependency::Ldap);
            }
            false
        }
    }
}

fn doubt(leavers: usize, total: usize) -> String {
    format!(
        "the directory no longer knows {leavers} of the {total} LDAP accounts with a session here, so their sessions stay; check the \
         directory and the `ldap_` settings, or end them with `conclave user suspend`"
    )
}

/// New keys end the FAST tokens. Unlike a suspension, that lets the person log in again as soon as the entry is back.
async fn log_out(node: &Node, Member { jid, source }: &Member) -> Result<(), String> {
    if node.accounts.get(jid).is_none_or(|account| account.source != *source) {
        return Ok(());
    }

    node.accounts.set_source(jid.as_str(), source.clone(), &Actor::Socket).await.map_err(|error| error.to_string())?;
    node.hub.tell_push(jid, PushRequest::Revoke(jid.clone(), None)).await;
    let sessions = node.hub.close_sessions(jid).await?;

    info!(name: "directory_account_left", account = %jid, sessions, "the account has left the directory; its sessions have ended");
    Ok(())
}

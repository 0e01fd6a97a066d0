//! `conclave backup restore`: an empty directory becomes the first node of a new cluster.

use std::io::Write;
use std::path::Path;

use conclave_daemon::admin::call::CliError;
use conclave_daemon::restored::mark;
use conclave_daemon::run::data_directory;
use conclave_daemon::terminal;
use conclave_meta::{Acme, FEATURE_LEVEL, FEATURE_LEVEL_MIN, Reconciled};
use conclave_node::storage::backup::meta_in;
use conclave_node::storage::restore::{self, Extras, Restored};
use conclave_xmpp::Timestamp;

use super::check::{complain_of, summary};
use super::{name_of, open, refused};

pub(super) fn restore(
    file: &Path,
    peer: Option<String>,
    old_dir: Option<&Path>,
    dir: &Path,
    out: &mut impl Write,
) -> Result<(), CliError> {
    if let Some(peer) = peer.as_ref().filter(|peer| !conclave_config::is_host_and_port(peer)) {
        return Err(refused(format!("{peer:?} is not a valid peer address: expected HOST:PORT, such as 10.0.0.1:7400")));
    }
    let backup = open(file)?;
    data_directory::check(dir).map_err(refused)?;
    let acme = old_dir.map(certificate_in).transpose()?;
    let restored = restore::restore(dir, Extras { peer, acme }, backup);
    let restored = restored.map_err(|error| refused(format!("{} was not restored: {error}", name_of(file))))?;
    mark(dir).map_err(|error| refused(format!("{} is restored, but cannot be marked as such: {error}", dir.display())))?;

    complain_of(&restored.contents);
    let head = &restored.head;
    let missing = restored.contents.missing(head);
    let lost = if missing.is_empty() { String::new() } else { format!("\nThe rooms of these shards are lost: {missing:?}.") };
    writeln!(
        out,
        "{dir} is node {node} of the new cluster {cluster}, with {what}.{lost}\n\
         Start its service, or `conclave serve` as the directory's owner, with the domains {domain} and {service_domain}.\n\
         Other nodes join with empty directories.\n\
         Do not restore the backup on them, and do not run any node of the old cluster again.\n\
         If the nodes have the setting `cluster`, change it to the new id on each.{upgrade}\n\n\
         {access}{names}",
        names = reconciled_names(&restored.reconciled),
        access = access(&restored),
        upgrade = upgrade_advice(head.feature_level.max(FEATURE_LEVEL_MIN)),
        dir = dir.display(),
        node = restored.node,
        cluster = restored.cluster,
        what = summary(head, &restored.contents),
        domain = head.domain,
        service_domain = head.service_domain,
    )
    .map_err(CliError::Output)
}

/// A restore raises the level no further than it must, so that the previous release can still run the cluster.
fn upgrade_advice(level: u32) -> String {
    if level >= FEATURE_LEVEL {
        return String::new();
    }
    format!(
        "\nThe cluster has feature level {level}. Once it runs, raise that to {FEATURE_LEVEL} with `conclave cluster \
         upgrade`; until then, some deletions skip the trash."
    )
}

/// An open order and the record of failures belong to the old cluster.
fn certificate_in(old_dir: &Path) -> Result<Acme, CliError> {
    let meta = meta_in(old_dir).map_err(|error| refused(format!("nothing was restored: {error}")))?;
    let Acme { revision, account, certificate, .. } = Acme::clone(meta.acme());

    if certificate.is_none() {
        return Err(refused(format!("nothing was restored: {} has no certificate from ACME", old_dir.display())));
    }
    Ok(Acme { revision, account, certificate, ..Acme::default() })
}

/// A backup cannot know what was revoked after it, so the operator must check.
fn access(restored: &Restored) -> String {
    let listed = |names: &[String]| if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let made = Timestamp(restored.head.time.saturating_mul(1000));
    let date = if restored.head.salvaged { "the salvaged directories".to_owned() } else { made.to_string() };
    format!(
        "Passwords, login tokens, room invitations, suspensions, bans and memberships are as of {date}.\n\
         Repeat any later revocation, purge or deletion. `conclave audit --backup FILE` lists them from a later backup or a salvage.\n\
         All links that create an account or reset a password have ended. These have access:\n\
         API tokens      {}\n\
         console admins  {}",
        listed(&restored.api_tokens),
        listed(&restored.console_admins),
    )
}

/// Says nothing if meta and the shards agree, as they nearly always do.
fn reconciled_names(Reconciled { deleted, locked, suspended, free_with_rights }: &Reconciled) -> String {
    let lists = [
        (deleted, "These accounts were deleted while the backup ran. The cluster finishes that:"),
        (
            locked,
            "These names have data, but the backup lacks their accounts. They are suspended and have no password.\n\
             Give each back with `conclave user unsuspend` and `user passwd` or `user source`, or erase it with `user del`:",
        ),
        (
            suspended,
            "These accounts may have data or rights of an earlier holder of their names. They are suspended.\n\
             Check each, and run `conclave user unsuspend` or `user del`:",
        ),
        (free_with_rights, "These names have room affiliations but no account. A new account of that name gets them:"),
    ];

    let mut text = String::new();
    for (names, heading) in lists.into_iter().filter(|(names, _)| !names.is_empty()) {
        text += &format!("\n\n{heading}");
        text.extend(names.iter().map(|name| format!("\n  {}", terminal::escaped(name.as_str()))));
    }
    text
}

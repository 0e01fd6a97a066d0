//! Imports and exports accounts.

use std::time::Duration;

use clap::ValueEnum;
use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::features::import::login::Extraction;
use conclave_accounts::features::import::{AccountPlan, ImportRequest, budget, login};
use conclave_accounts::features::push::PushRequest;
use conclave_accounts::{Account, AccountRefusal, FullName, Source};
use conclave_cluster::delivery::pairs::ImportReply;
use conclave_cluster::unsaved::BUSY_TEXT;
use conclave_node::accounts::AccountError;
use conclave_node::{Node, ticks};
use conclave_xmpp::BareJid;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::rooms::shortened;
use crate::admin::operations::accounts::UserExport;
use crate::admin::operations::in_time;
use crate::admin::room_actions::RETRY_PAUSE;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Exported, Operation, Query};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportAccount {
    pub name: String,
    /// The `<user/>` element of XEP-0227.
    pub user: String,
    pub replaces: bool,
    /// Whether the operator has named this account, so that it may return after a deletion.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_named: bool,
    /// Whether an account that is in use stays as it is, and takes only messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merge: Option<Merge>,
    pub dry_run: bool,
}

/// How the operator has asked for the merge of an account.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum Merge {
    /// With all others. The account must be known to be the file's.
    Unnamed,
    /// By its name, which says that the account is the file's.
    Named,
}

/// How an account compared with its file before the request.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug, Default)]
pub struct AccountImport {
    pub is_new: bool,
    pub differs: bool,
    /// The mechanisms of `sasl_mechanisms`, each with whether the account has the keys that it needs.
    pub mechanisms: Vec<(String, bool)>,
    /// The user's data that the account lacks of its file.
    pub losses: Vec<String>,
    /// What else it lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<String>,
    pub warnings: Vec<String>,
    /// The account's generation after the request. Null: it does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<u64>,
    /// Whether the account comes from the trash, and so needs nothing of the file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_from_trash: bool,
    /// Whether a merge leaves the account as it is, although it differs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_kept: bool,
}

/// What verifies the logins of an account.
#[derive(ValueEnum, Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum LoginSource {
    Password,
    Ldap,
    Token,
}

/// Finds those of some accounts that an import has created, and that nobody has used here.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindUnusedImports {
    pub names: Vec<String>,
}

#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct UnusedImports {
    pub names: Vec<String>,
}

/// Reads the first page of [`UserExport`], with the account's keys. The HTTP API does not have this request.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExportAccount {
    pub name: String,
    pub for_ejabberd: bool,
}

/// What a file makes of an account.
struct Planned {
    account: Account,
    full_name: Option<FullName>,
    plan: AccountPlan,
    extraction: Option<Extraction>,
}

/// The timeout for reading one account's file. The fullest account needs about a second, and a command waits for 30.
const PLAN_TIME_MAX: Duration = Duration::from_secs(20);

const KEPT: &str =
    "the account differs from its file, and takes only its messages: no login, contacts, blocks, bookmarks or groups";

const KEPT_UNSUSPENDED: &str = "the file suspends the account, but a merge does not; run `conclave user suspend`";

const NOT_IN_DIRECTORY: &str = "the directory lacks the name, so the account is suspended. If its person returns, run \
    `conclave user source NAME ldap --subject ID` and `conclave user unsuspend`";

impl LoginSource {
    /// As in the attribute `source` of `<login/>`, and in `conclave user source`.
    pub fn as_str(self) -> &'static str {
        match self {
            LoginSource::Password => "password",
            LoginSource::Ldap => "ldap",
            LoginSource::Token => "token",
        }
    }

    pub(super) fn all_of(node: &Node) -> Vec<LoginSource> {
        let mut sources = vec![LoginSource::Password];
        sources.extend(node.outside.has_ldap().then_some(LoginSource::Ldap));
        sources.extend(node.outside.has_tokens().then_some(LoginSource::Token));
        sources
    }
}

impl Query for FindUnusedImports {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<UnusedImports> {
        let node = context.node();
        let mut unused = Vec::new();
        for name in self.names {
            let jid = node.accounts.account(&name)?;
            let Some(present) = node.accounts.get(&jid) else { continue };
            if is_unused(node, &jid, &present).await? {
                unused.push(name);
            }
        }
        Ok(UnusedImports { names: unused })
    }
}

impl Operation for ImportAccount {
    fn audit(&self) -> Audit {
        Audit::once_in_batch(!self.dry_run, format!("import the account {:?}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<AccountImport> {
        let node = context.node();
        let (jid, replaces, dry_run) = (node.accounts.account(&self.name)?, self.replaces, self.dry_run);
        let present = node.accounts.holder(&jid);
        if present.is_none() && (jid.has_guest_name() || jid.local().is_some_and(conclave_xmpp::is_dot_segment)) {
            return Err(AccountError::Refused(AccountRefusal::Reserved(jid)).into());
        }

        let (is_named, merge) = (self.is_named, self.merge);
        let Planned { mut account, full_name, plan, extraction } = self.plan(context, jid.clone(), present.clone()).await?;
        if let Some(present) = present.as_ref().filter(|present| present.trashed.is_some()) {
            return take_from_trash(context, &jid, present, extraction, dry_run).await;
        }

        let is_new_source = present.as_ref().is_none_or(|present| present.source != account.source);
        if is_new_source {
            check_unbound_name(node, &jid, &account.source)?;
        }

        let was_suspended = account.is_suspended;
        node.outside.bind_imported(&jid, &mut account).await?;
        node.accounts.meta().check_subject(&jid, &account.source).map_err(AccountError::Refused)?;
        if present.is_none() && !is_named {
            check_not_deleted(node, &jid, &account.source, extraction)?;
        }
        let is_unknown = account.source.is_unbound_ldap() && (account.has_left_source || account.is_suspended != was_suspended);

        let is_renamed = full_name.is_some() && full_name != node.accounts.full_name(&jid);
        let differs = is_renamed || present.as_ref() != Some(&account) || pages(node, &jid).await? != plan.pages();
        if let Some(present) = present.as_ref().filter(|_| differs && !replaces) {
            let is_imported = present.is_imported && present.source == account.source;
            let is_known = extraction.map_or(is_imported, |extraction| extraction.generation == present.generation);
            let merges = merge.is_some_and(|merge| is_known || merge == Merge::Named);

            if merges && (present.is_admin || !is_unused(node, &jid, present).await?) {
                let suspension = (account.is_suspended && !present.is_suspended).then_some(KEPT_UNSUSPENDED);
                let warnings = [KEPT].into_iter().chain(suspension).map(str::to_owned).collect();
                return Ok(AccountImport {
                    generation: Some(present.generation),
                    warnings,
                    is_kept: true,
                    ..AccountImport::default()
                });
            }
        }

        // The file's password may be that of another person with the same name.
        if differs && account.is_admin {
            let text = "the account is a console admin, which no file replaces; run `conclave user admin --revoke` first";
            return Err(AdminError::conflict(text));
        }

        let mut overwrites = false;
        if let Some(present) = present.as_ref().filter(|_| differs) {
            overwrites = !is_unused(node, &jid, present).await?;
            if overwrites && !replaces {
                return Err(refusal_of_used(present, is_new_source));
            }
        }

        let mut generation = present.as_ref().map(|present| present.generation);
        if differs && !dry_run {
            check_not_busy(node, &jid).await?;
            generation = Some(store(node, &jid, &account, &plan, replaces).await?);
            if present.is_some() && replaces {
                // The clients have the old roster, and may belong to another person.
                node.hub.tell_push(&jid, PushRequest::Revoke(jid.clone(), None)).await;
                in_time(node.hub.close_sessions(&jid)).await?;
            }
            if !present.as_ref().is_some_and(|present| present.is_suspended) {
                let reason = if is_unknown { "the directory lacked the name at the import" } else { "imported as suspended" };
                node.accounts.note_suspension(&jid, Some(reason.to_owned())).await;
            }
            if is_renamed {
                node.accounts.rename(&jid, full_name).await?;
            }
        }
        // The user has chosen such a password and keeps it, unlike one that an exporter has written in the clear.
        let is_guessable = dry_run && differs && !account.source.is_outside() && has_name_as_password(&jid, &account).await;
        let service = node.hub.service();
        // A node with LDAP offers no SCRAM.
        let works = |mechanism| node.outside.has_ldap() || account.credentials.has_keys_for(mechanism);
        let warnings = [
            (!service.domains.has_accounts, "nobody can log in here while `accounts` is \"host\""),
            (account.is_suspended && !is_unknown, "the account is suspended"),
            (is_unknown, NOT_IN_DIRECTORY),
            (is_guessable, "the password equals the name; change it with `conclave user passwd`, or suspend the account"),
            (overwrites, "the file replaces this account, whose messages and rooms stay; delete it first if it is another's"),
        ];
        Ok(AccountImport {
            is_new: present.is_none(),
            differs,
            mechanisms: service.sasl_mechanisms.iter().map(|one| (one.as_str().to_owned(), works(*one))).collect(),
            losses: shortened(plan.losses),
            omissions: shortened(plan.omissions),
            warnings: warnings.iter().filter(|(applies, _)| *applies).map(|(_, text)| (*text).to_owned()).collect(),
            generation,
            is_from_trash: false,
            is_kept: false,
        })
    }
}

impl ImportAccount {
    /// Uses a blocking thread, because PBKDF2 and a long roster take milliseconds of CPU time.
    async fn plan(self, context: &AdminContext<'_>, jid: BareJid, present: Option<Account>) -> Result<Planned, AdminError> {
        let node = context.node();
        let fresh = node.accounts.fresh_decoy();
        let feature_level = node.hub.service().feature_level;

        while_awaited(&context.target.hang_up(), move |stop| {
            let user = budget::parse_user(&self.user)?;
            let (account, omission) = login::read(&jid, &user, present.as_ref(), fresh)?;
            let plan = AccountPlan::unless_cancelled(jid, &user, ticks::wall_clock(), feature_level, move || stop.is_cancelled());
            let mut plan = plan.ok_or("the command has ended")?;
            plan.omissions.extend(omission);

            let full_name = login::full_name(&user).unwrap_or_else(|cause| {
                plan.omissions.insert(format!("the full name: {cause}"));
                None
            });
            Ok(Planned { account, full_name, plan, extraction: Extraction::of(&user) })
        })
        .await
    }
}

/// Runs `work` on a blocking thread. Its token is cancelled when the command hangs up, or after [`PLAN_TIME_MAX`].
async fn while_awaited<T: Send + 'static>(
    hang_up: &CancellationToken,
    work: impl FnOnce(CancellationToken) -> Result<T, String> + Send + 'static,
) -> Result<T, AdminError> {
    let stop = hang_up.child_token();
    let _stops_work = stop.clone().drop_guard();

    let Ok(joined) = timeout(PLAN_TIME_MAX, spawn_blocking(move || work(stop))).await else {
        return Err(AdminError::invalid(format!(
            "the node could not read the account within {} s; import again, or delete its longest list from the file",
            PLAN_TIME_MAX.as_secs()
        )));
    };
    joined.map_err(|cause| AdminError::unavailable(cause.to_string()))?.map_err(AdminError::invalid)
}

impl Operation for ExportAccount {
    fn audit(&self) -> Audit {
        Audit::Batch(format!("export the keys of the account {:?}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Exported> {
        let node = context.node();
        let jid = node.accounts.account(&self.name)?;
        let mut page = UserExport { name: self.name, page: None }.run(context).await?;
        let full_name = node.accounts.full_name(&jid);
        let account = node.accounts.get(&jid).ok_or(AccountError::Refused(AccountRefusal::Absent(jid)))?;
        page.xml.push_str(&login::write(&account, full_name.as_ref(), self.for_ejabberd));
        Ok(page)
    }
}

/// The trash has all that a backup has of the account, and more. But only a rescue after the deletion may undo it.
async fn take_from_trash(
    context: &AdminContext<'_>,
    jid: &BareJid,
    present: &Account,
    extraction: Option<Extraction>,
    dry_run: bool,
) -> AdminResult<AccountImport> {
    let is_rescue = extraction
        .zip(present.trashed)
        .is_some_and(|(extraction, trashed)| extraction.generation == present.generation && extraction.time >= trashed.since);
    if !is_rescue {
        return Err(AccountError::Refused(AccountRefusal::InTrash(jid.clone())).into());
    }

    if !dry_run {
        context.node().accounts.restore(jid, context.actor).await?;
    }
    let warnings =
        vec!["the account returns from the trash, which has its later data and password; the file is not used".to_owned()];
    Ok(AccountImport { differs: true, warnings, is_from_trash: true, ..AccountImport::default() })
}

/// A file that is older than a deletion must not undo it.
fn check_not_deleted(node: &Node, jid: &BareJid, source: &Source, extraction: Option<Extraction>) -> Result<(), AdminError> {
    let meta = node.accounts.meta();
    let Some(deleted) = meta.predecessor(jid, source) else { return Ok(()) };
    if extraction.zip(meta.used_name(deleted)).is_some_and(|(extraction, used)| extraction.time >= used.time) {
        return Ok(());
    }
    Err(AdminError::conflict(
        "the account was deleted here; to bring it back without its bans, name it in --replace-accounts=NAME",
    ))
}

async fn has_name_as_password(jid: &BareJid, account: &Account) -> bool {
    let (name, credentials) = (jid.local().unwrap_or_default().to_owned(), account.credentials.clone());
    spawn_blocking(move || credentials.verify_plain(&name)).await.unwrap_or(false)
}

/// The first login claims an outside account without a subject. So whoever can choose a name at the source could become an admin.
fn check_unbound_name(node: &Node, jid: &BareJid, source: &Source) -> Result<(), AdminError> {
    let is_unbound = matches!(source, Source::Ldap(subject) | Source::Token(subject) if subject.is_empty());
    if is_unbound && node.cluster.meta().borrow().gives_rights_to(jid) {
        return Err(AdminError::invalid(
            "`admins` or `reports_to` names the account; set its source with `conclave user source`, then import with \
             --replace-accounts=NAME",
        ));
    }
    Ok(())
}

async fn is_unused(node: &Node, jid: &BareJid, present: &Account) -> Result<bool, AdminError> {
    let probe =
        ImportRequest { account: jid.clone(), generation: present.generation, replaces: false, can_wait: false, steps: None };
    Ok(present.is_imported && with_retries(|| node.hub.import(&probe)).await? == ImportReply::Accepted(()))
}

fn refusal_of_used(present: &Account, is_new_source: bool) -> AdminError {
    let why = if present.is_imported { "is in use here" } else { "was created or has a new login here" };
    let source = if is_new_source { ", `conclave user source` changes only how it logs in" } else { "" };
    AdminError::conflict(format!(
        "the account exists, differs from its file, and {why}; --replace-accounts overwrites it{source}, and --merge=NAME adds \
         only its messages"
    ))
}

/// An import can wait only before it stores the login. Afterwards a client could log in, and find the account without its data.
async fn check_not_busy(node: &Node, jid: &BareJid) -> Result<(), AdminError> {
    let probe = ImportRequest { account: jid.clone(), generation: 0, replaces: false, can_wait: true, steps: None };
    match with_retries(|| node.hub.import(&probe)).await? {
        ImportReply::Busy => Err(AdminError::unavailable(BUSY_TEXT)),
        // `Declined` means nothing here, because the probe lacks the account's generation.
        ImportReply::Accepted(()) | ImportReply::Declined => Ok(()),
    }
}

/// Returns the account's generation.
async fn store(node: &Node, jid: &BareJid, account: &Account, plan: &AccountPlan, replaces: bool) -> Result<u64, AdminError> {
    let generation = node.accounts.import(jid, account, replaces).await?;
    let request = ImportRequest { account: jid.clone(), generation, replaces, can_wait: false, steps: Some(plan.steps()) };
    if with_retries(|| node.hub.import(&request)).await? == ImportReply::Accepted(()) {
        return Ok(generation);
    }
    Err(AdminError::invalid("the data was not stored: a disk is full, or the account was used or deleted during the import"))
}

async fn pages(node: &Node, jid: &BareJid) -> Result<[ExportPage; 2], AdminError> {
    let page = |cursor| with_retries(move || node.hub.export(jid, cursor));
    tokio::try_join!(page(ExportCursor::Contacts), page(ExportCursor::Storage)).map(Into::into)
}

/// Repeats a request to a home during a failover.
pub(in crate::admin::operations) async fn with_retries<T, F: Future<Output = Option<T>>>(
    ask: impl Fn() -> F,
) -> Result<T, AdminError> {
    in_time(async move {
        loop {
            if let Some(answer) = ask().await {
                return Ok(answer);
            }
            sleep(RETRY_PAUSE).await;
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use tokio::runtime::Handle;
    use tokio::sync::oneshot;

    use super::*;

    /// Runs work that ends only when it is cancelled, and waits for that end. Returns the request's error.
    async fn cancel_work(hang_up: &CancellationToken, meanwhile: impl Future<Output = ()>) -> String {
        let (ends, has_ended) = oneshot::channel();
        let work = move |stop: CancellationToken| {
            Handle::current().block_on(stop.cancelled());
            ends.send(()).unwrap();
            Err::<(), _>("cancelled".to_owned())
        };

        let (result, ()) = tokio::join!(biased; while_awaited(hang_up, work), meanwhile);
        has_ended.await.unwrap();
        result.unwrap_err().text
    }

    #[tokio::test(start_paused = true)]
    async fn the_reading_of_an_account_ends_with_its_command_or_its_timeout() {
        let hang_up = CancellationToken::new();
        assert!(cancel_work(&hang_up, tokio::time::advance(2 * PLAN_TIME_MAX)).await.contains("within 20 s"));
        assert!(!hang_up.is_cancelled());

        assert_eq!(cancel_work(&hang_up, async { hang_up.cancel() }).await, "cancelled");
    }
}

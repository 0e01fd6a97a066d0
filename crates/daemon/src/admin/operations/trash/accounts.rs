//! The accounts in the trash.

use conclave_accounts::{AccountRefusal, Trashed};
use conclave_meta::ApiRight;
use conclave_node::Node;
use conclave_node::accounts::AccountError;
use conclave_xmpp::{BareJid, Timestamp};

use super::{Kind, Selection, TrashRow, missing, shown_time};
use crate::admin::{AdminContext, AdminError, AdminResult};

/// An id is this and the time of the deletion. So it never names a later deletion of the same name.
const PREFIX: &str = "account-";

/// The list has them in the order of their deletions.
pub(super) struct Accounts;

struct Deleted {
    account: BareJid,
    trashed: Trashed,
}

#[tonic::async_trait]
impl Kind for Accounts {
    fn name(&self) -> &'static str {
        "account"
    }

    fn right(&self) -> ApiRight {
        ApiRight::Accounts
    }

    fn is_id(&self, text: &str) -> bool {
        parse_id(text).is_some()
    }

    async fn list(&self, node: &Node, selection: &Selection<'_>) -> AdminResult<Vec<TrashRow>> {
        let meta = node.cluster.meta().borrow().clone();
        let first = selection.after.and_then(parse_id).map_or(Timestamp(0), |after| after.plus(1));

        let Some(name) = selection.name else {
            let page = meta.accounts().trashed_from(first).take(selection.wanted);
            return Ok(page.map(|(account, trashed)| line(node, account, trashed)).collect());
        };

        let Ok(account) = node.accounts.account(name) else { return Ok(Vec::new()) };
        let trashed = meta.accounts().trashed(&account).filter(|trashed| trashed.since >= first);
        Ok(Vec::from_iter(trashed.map(|trashed| line(node, &account, trashed))))
    }

    async fn with_id(&self, node: &Node, id: &str) -> AdminResult<Option<TrashRow>> {
        Ok(with_id(node, id).map(|Deleted { account, trashed }| line(node, &account, trashed)))
    }

    async fn undo(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        let node = context.node();
        let Deleted { account, .. } = with_id(node, id).ok_or_else(|| missing(id))?;
        node.accounts.restore(&account, context.actor).await?;

        let is_suspended = node.accounts.get(&account).is_some_and(|found| found.is_suspended);
        Ok(format!("{account} is back{}", if is_suspended { ", and is still suspended" } else { "" }))
    }

    async fn erase(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        let node = context.node();
        let Deleted { account, trashed } = with_id(node, id).ok_or_else(|| missing(id))?;

        match node.accounts.erase(&account, trashed.since, context.actor).await {
            Ok(()) => Ok(format!("{account} is erased")),
            Err(AccountError::Refused(AccountRefusal::Exists(_))) => {
                Err(AdminError::conflict(format!("{account} has just left the trash; nothing was erased")))
            }
            Err(error) => Err(error.into()),
        }
    }
}

fn parse_id(text: &str) -> Option<Timestamp> {
    text.strip_prefix(PREFIX)?.parse().ok().map(Timestamp)
}

fn with_id(node: &Node, id: &str) -> Option<Deleted> {
    let since = parse_id(id)?;
    let meta = node.cluster.meta().borrow().clone();

    let (account, trashed) = meta.accounts().trashed_from(since).next()?;
    (trashed.since == since).then(|| Deleted { account: account.clone(), trashed })
}

fn line(node: &Node, account: &BareJid, Trashed { since, erases_files, is_by_user }: Trashed) -> TrashRow {
    let by = if is_by_user { " by its user" } else { "" };
    let files = if erases_files { " with its files" } else { "" };

    TrashRow {
        id: format!("{PREFIX}{}", since.0),
        kind: Accounts.name().to_owned(),
        name: account.to_string(),
        cause: format!("deleted{by}{files} at {}", shown_time(since)),
        actor: is_by_user.then(|| account.to_string()),
        seconds_left: node.erasure.trash_calendar().left_ms(since) / 1000,
        ..TrashRow::default()
    }
}

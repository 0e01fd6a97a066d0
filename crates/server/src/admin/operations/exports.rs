//! Reads the first pages of many accounts or rooms for one request. Most have no further page, and a request costs far more than a
//! small page: a connection, and two entries of the audit trail.

use std::time::Duration;

use conclave_accounts::features::export::ExportCursor;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};

use super::account_moves::ExportAccount;
use super::accounts::UserExport;
use super::join_requests::RoomRequests;
use super::room_moves::ExportRoom;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, Exported, Operation, Query};

/// The maximum number of names in a request. So many of the longest addresses fit into one.
pub const EXPORT_NAMES_MAX: usize = 40;

/// How many accounts or rooms are read at once. The pages of a full account have some megabytes.
const ABREAST: usize = 4;

/// The maximum size of the pages in one response. JSON can double it.
const PAGES_BYTES_MAX: usize = 6 * 1024 * 1024;

/// A response has what was read within this time. A command waits for 30 s.
const READ_MAX: Duration = Duration::from_secs(10);

/// How many pages of an account follow the `next` of its contacts: the storage, and the start of the archive.
const FURTHER_PAGES: usize = 2;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExportMany {
    pub kind: ExportKind,
    pub names: Vec<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy)]
#[serde(rename_all = "snake_case")]
pub enum ExportKind {
    Accounts { for_ejabberd: bool, with_offline: bool },
    Rooms,
}

#[derive(Serialize, Deserialize)]
pub struct FirstPages {
    /// For each name, the pages in the order in which a command would ask for them. The list ends before a name whose read has
    /// failed or is late, or whose pages do not fit.
    /// The command then asks for those one by one, and gets any error.
    pub pages: Vec<Vec<Exported>>,
}

impl Operation for ExportMany {
    fn audit(&self) -> Audit {
        let [one, many] = match self.kind {
            ExportKind::Accounts { .. } => ["the keys of the account", "the keys of the accounts"],
            ExportKind::Rooms => ["the room", "the rooms"],
        };
        Audit::Batch(match self.names.as_slice() {
            [first, .., last] => format!("export {many} from {first:?} to {last:?}"),
            names => format!("export {one} {:?}", names.concat()),
        })
    }

    fn effect(read: &FirstPages) -> Effect {
        Effect { detail: Some(format!("{} read", read.pages.len())), ..Effect::default() }
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<FirstPages> {
        check_count(&self.names)?;
        let kind = self.kind;
        let mut read = stream::iter(self.names).map(|name| first_pages(kind, name, context)).buffered(ABREAST);

        let (mut all, mut bytes) = (Vec::new(), 0);
        let deadline = Instant::now() + READ_MAX;
        while let Ok(Some(pages)) = timeout_at(deadline, read.next()).await {
            bytes += pages.iter().map(|page| page.xml.len()).sum::<usize>();
            if bytes > PAGES_BYTES_MAX || pages.is_empty() {
                break;
            }
            all.push(pages);
        }
        Ok(FirstPages { pages: all })
    }
}

/// Empty if any read fails.
async fn first_pages(kind: ExportKind, name: String, context: &AdminContext<'_>) -> Vec<Exported> {
    let pages = match kind {
        ExportKind::Accounts { for_ejabberd, with_offline } => {
            of_account(ExportAccount { name, for_ejabberd }, with_offline, context).await
        }
        ExportKind::Rooms => of_room(name, context).await,
    };
    pages.unwrap_or_default()
}

async fn of_account(first: ExportAccount, with_offline: bool, context: &AdminContext<'_>) -> AdminResult<Vec<Exported>> {
    let name = first.name.clone();
    let page = |page| UserExport { name: name.clone(), page: Some(page) }.run(context);

    let contacts = first.run(context).await?;
    let mut next = contacts.next.clone();
    let mut pages = vec![contacts];
    if with_offline {
        pages.push(page(ExportCursor::Offline.to_string()).await?);
    }

    for _ in 0..FURTHER_PAGES {
        let Some(cursor) = next else { break };
        let further = page(cursor).await?;
        next = further.next.clone();
        pages.push(further);
    }
    Ok(pages)
}

async fn of_room(room: String, context: &AdminContext<'_>) -> AdminResult<Vec<Exported>> {
    let head = ExportRoom { room: room.clone(), page: None }.run(context).await?;
    let archive = ExportRoom { room, page: Some(String::new()) }.run(context).await?;
    Ok(vec![head, archive])
}

/// Finds those of these rooms in which requests to join wait. An export omits the requests.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindJoinRequests {
    pub rooms: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub struct RoomsWithRequests {
    pub rooms: Vec<String>,
}

impl Query for FindJoinRequests {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<RoomsWithRequests> {
        check_count(&self.rooms)?;
        let asked = stream::iter(self.rooms).map(|room| if_requested(room, context)).buffered(EXPORT_NAMES_MAX);
        let found: Vec<Option<String>> = asked.try_collect().await?;
        Ok(RoomsWithRequests { rooms: found.into_iter().flatten().collect() })
    }
}

async fn if_requested(room: String, context: &AdminContext<'_>) -> AdminResult<Option<String>> {
    let waiting = RoomRequests { room: room.clone(), after: None }.run(context).await?;
    Ok((!waiting.rows.is_empty()).then_some(room))
}

fn check_count(names: &[String]) -> AdminResult<()> {
    if names.len() > EXPORT_NAMES_MAX {
        return Err(AdminError::invalid(format!("a request takes at most {EXPORT_NAMES_MAX} names")));
    }
    Ok(())
}

//! Reads the first pages of many accounts or rooms for one request. Most have no further page, and a request costs far more than a
//! small page: a connection, and two entries of the audit trail.

use std::time::Duration;

use conclave_accounts::features::export::ExportCursor;
use conclave_cluster::delivery::request::Search;
use conclave_muc::import_export::says_no_archive;
use conclave_xmpp::Feature;
use futures_util::StreamExt;
use futures_util::future::{try_join, try_join_all};
use futures_util::stream::FuturesOrdered;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};

use super::accounts::UserExport;
use super::import_export::{ExportAccount, ExportRoom};
use super::in_time;
use crate::admin::pages::{page, row};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, Exported, Operation, Page, Query};

/// The maximum number of names in a request. The first pages of 200 typical accounts or rooms fit into one response.
pub const EXPORT_NAMES_MAX: usize = 200;

/// How many accounts or rooms are read at once while their size is unknown. The pages of a full account have some megabytes.
const FIRST_WAVE_NAMES: usize = 4;

/// The same once they have turned out small. Reads that begin together share wake-ups, and those of one shard a read barrier.
/// Larger waves would keep the queries of clients waiting for an archive reader.
const WAVE_NAMES_MAX: usize = 8;

/// The maximum size of the pages in one response. JSON can double it.
const PAGES_BYTES_MAX: usize = 6 * 1024 * 1024;

/// A response has what was read within this time. A command waits for 30 s.
const READ_MAX: Duration = Duration::from_secs(10);

/// The pages that follow the contacts of every account, by their `next`.
const AFTER_CONTACTS: [ExportCursor; 2] = [ExportCursor::Storage, ExportCursor::Archive(0)];

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExportMany {
    pub kind: ExportKind,
    pub names: Vec<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy)]
#[serde(rename_all = "snake_case")]
pub enum ExportKind {
    Accounts { for_ejabberd: bool },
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
        if self.names.len() > EXPORT_NAMES_MAX {
            return Err(AdminError::invalid(format!("a request takes at most {EXPORT_NAMES_MAX} names")));
        }

        let kind = self.kind;
        let mut names = self.names.into_iter();
        let deadline = Instant::now() + READ_MAX;

        let mut wave = FuturesOrdered::new();
        let mut size = ResponseSize::default();
        let mut all = Vec::new();
        loop {
            if wave.is_empty() {
                for name in names.by_ref().take(size.next_wave()) {
                    wave.push_back(first_pages(kind, name, context));
                }
            }

            let Ok(Some(pages)) = timeout_at(deadline, wave.next()).await else { break };
            size.add(pages.iter().map(|page| page.xml.len()).sum());
            if size.bytes > PAGES_BYTES_MAX || pages.is_empty() {
                break;
            }
            all.push(pages);
        }
        Ok(FirstPages { pages: all })
    }
}

#[derive(Default)]
struct ResponseSize {
    bytes: usize,
    /// The most bytes of one account or room.
    largest_bytes: usize,
}

impl ResponseSize {
    fn add(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.largest_bytes = self.largest_bytes.max(bytes);
    }

    /// How many names to read next. Those that do not fit into the response are read in vain.
    fn next_wave(&self) -> usize {
        let fitting = PAGES_BYTES_MAX.saturating_sub(self.bytes).checked_div(self.largest_bytes);
        fitting.map_or(FIRST_WAVE_NAMES, |fitting| fitting.clamp(1, WAVE_NAMES_MAX))
    }
}

/// Empty if any read fails.
async fn first_pages(kind: ExportKind, name: String, context: &AdminContext<'_>) -> Vec<Exported> {
    let pages = match kind {
        ExportKind::Accounts { for_ejabberd } => of_account(ExportAccount { name, for_ejabberd }, context).await,
        ExportKind::Rooms => of_room(name, context).await,
    };
    pages.unwrap_or_default()
}

/// Asks for all pages at once, so that they share the home's read barrier.
async fn of_account(first: ExportAccount, context: &AdminContext<'_>) -> AdminResult<Vec<Exported>> {
    let name = first.name.clone();
    let page = |cursor: ExportCursor| UserExport { name: name.clone(), page: Some(cursor.to_string()) }.run(context);
    let cursors = [ExportCursor::Offline].into_iter().chain(AFTER_CONTACTS);
    let further = try_join_all(cursors.map(page));

    let (contacts, mut pages) = try_join(first.run(context), further).await?;
    pages.insert(0, contacts);
    Ok(pages)
}

async fn of_room(room: String, context: &AdminContext<'_>) -> AdminResult<Vec<Exported>> {
    let head = ExportRoom { room: room.clone(), page: None }.run(context).await?;
    if says_no_archive(&head.xml) {
        return Ok(vec![head, Exported { xml: String::new(), next: None }]);
    }

    let messages = ExportRoom { room, page: Some(String::new()) }.run(context).await?;
    Ok(vec![head, messages])
}

/// Lists the rooms in which requests to join wait. An export omits the requests.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindJoinRequests {
    pub after: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct RoomWithRequests {
    pub room: String,
}

row!(RoomWithRequests.room in "rooms");

impl Query for FindJoinRequests {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<RoomWithRequests>> {
        // No request can wait yet, and an older home would refuse the search.
        if !context.node().hub.service().has(Feature::JoinRequests) {
            return Ok(Page { rows: Vec::new(), more: false });
        }

        let found = in_time(context.rooms().search(Search::WithJoinRequests)).await?;
        Ok(page(found.into_iter().map(|found| RoomWithRequests { room: found.jid }), self.after.as_deref()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wave_has_no_more_names_than_probably_fit_but_at_least_one() {
        let mut size = ResponseSize::default();
        assert_eq!(size.next_wave(), FIRST_WAVE_NAMES);

        for (bytes, names) in [(1000, WAVE_NAMES_MAX), (PAGES_BYTES_MAX / 4, 2), (1000, 2), (PAGES_BYTES_MAX / 2, 1)] {
            size.add(bytes);
            assert_eq!(size.next_wave(), names, "{bytes}");
        }
    }
}

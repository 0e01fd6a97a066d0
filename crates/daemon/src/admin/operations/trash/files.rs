//! The uploaded files in the trash.

use conclave_accounts::files::{FileAction, FileRecord, TrashCause};
use conclave_cluster::delivery::trash::{TrashedFileRow, WantedFiles};
use conclave_meta::ApiRight;
use conclave_node::Node;
use conclave_node::sessions::transfers::TrashPlace;
use conclave_xmpp::Feature;
use futures_util::future::try_join_all;

use super::{Kind, Selection, TrashRow, missing, shown_time, silent_home};
use crate::admin::{AdminContext, AdminError, AdminResult};

const PREFIX: &str = "file-";

/// The list has the files of each shard in the order of their slots.
pub(super) struct Files;

struct Trashed {
    shard: u16,
    file: TrashedFileRow,
}

#[tonic::async_trait]
impl Kind for Files {
    fn name(&self) -> &'static str {
        "file"
    }

    fn right(&self) -> ApiRight {
        ApiRight::Files
    }

    fn is_id(&self, text: &str) -> bool {
        parse_id(text).is_some()
    }

    fn has_names_of_users(&self) -> bool {
        true
    }

    async fn list(&self, node: &Node, selection: &Selection<'_>) -> AdminResult<Vec<TrashRow>> {
        let after = selection.after.and_then(parse_id);
        let first_of = |shard| match after {
            Some(TrashPlace { shard: reached, slot: (epoch, entry) }) if reached == shard => (epoch, entry.saturating_add(1)),
            _ => (0, 0),
        };

        let shards = node.hub.shards().filter(|shard| after.is_none_or(|after| *shard >= after.shard));
        let name = selection.name.map(str::to_owned);
        let lists = shards.map(|shard| of_shard(node, shard, WantedFiles { first: first_of(shard), name: name.clone() }));

        let lists = try_join_all(lists).await?;
        Ok(lists.iter().flatten().filter_map(Trashed::line).take(selection.wanted).collect())
    }

    async fn with_id(&self, node: &Node, id: &str) -> AdminResult<Option<TrashRow>> {
        Ok(with_id(node, id).await?.as_ref().and_then(Trashed::line))
    }

    /// The list takes any part of a name.
    async fn named(&self, node: &Node, name: &str) -> AdminResult<Vec<TrashRow>> {
        let selection = Selection { after: None, name: Some(name), wanted: usize::MAX, with_temporary: false };
        let mut lines = self.list(node, &selection).await?;
        lines.retain(|line| line.name == name);
        Ok(lines)
    }

    async fn undo(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        match change(context.node(), id, FileAction::Restore).await? {
            Some(record) if record.is_in_use() => {
                Ok(format!("{:?} of {} is back, and its link works again", record.name, record.owner))
            }
            Some(_) => Err(missing(id)),
            None => Err(AdminError::conflict(format!("{id} has left the trash, but is older than `files_days`"))),
        }
    }

    async fn erase(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        change(context.node(), id, FileAction::End).await?;
        Ok(format!("{id} is erased"))
    }
}

/// As in `file-3-2-17`.
pub(in crate::admin::operations) fn id_of(TrashPlace { shard, slot: (epoch, entry) }: TrashPlace) -> String {
    format!("{PREFIX}{shard}-{epoch}-{entry}")
}

fn parse_id(text: &str) -> Option<TrashPlace> {
    let (shard, slot) = text.strip_prefix(PREFIX)?.split_once('-')?;
    let (epoch, entry) = slot.split_once('-')?;
    Some(TrashPlace { shard: shard.parse().ok()?, slot: (epoch.parse().ok()?, entry.parse().ok()?) })
}

async fn of_shard(node: &Node, shard: u16, wanted: WantedFiles) -> AdminResult<Vec<Trashed>> {
    // An older node could not read the request.
    if !node.cluster.meta().borrow().has(Feature::FileTrash) {
        return Ok(Vec::new());
    }

    let files = node.transfers.trashed(shard, wanted).await.map_err(|_| silent_home(shard))?;
    Ok(files.into_iter().map(|file| Trashed { shard, file }).collect())
}

async fn with_id(node: &Node, id: &str) -> AdminResult<Option<Trashed>> {
    let Some(place) = parse_id(id).filter(|place| node.hub.shards().contains(&place.shard)) else { return Ok(None) };
    let from_there = of_shard(node, place.shard, WantedFiles { first: place.slot, name: None }).await?;
    Ok(from_there.into_iter().find(|trashed| trashed.file.record.slot == place.slot))
}

async fn change(node: &Node, id: &str, action: FileAction) -> AdminResult<Option<FileRecord>> {
    let Trashed { shard, file } = with_id(node, id).await?.ok_or_else(|| missing(id))?;
    node.transfers.ask(file.id, shard, action).await.map_err(|_| silent_home(shard))
}

impl Trashed {
    fn line(&self) -> Option<TrashRow> {
        let record = &self.file.record;
        let trashed = record.trashed?;
        let end = match trashed.cause {
            TrashCause::Retracted => "its message was retracted",
            TrashCause::Moderated => "its message was moderated or purged",
            TrashCause::Deleted => "deleted",
        };

        Some(TrashRow {
            id: id_of(TrashPlace { shard: self.shard, slot: record.slot }),
            kind: Files.name().to_owned(),
            name: record.name.to_string(),
            cause: format!("uploaded by {}; {end} at {}", record.owner, shown_time(trashed.time)),
            actor: (trashed.cause == TrashCause::Retracted).then(|| record.owner.to_string()),
            bytes: record.size,
            seconds_left: self.file.left_ms / 1000,
            ..TrashRow::default()
        })
    }
}

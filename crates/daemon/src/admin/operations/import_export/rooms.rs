//! Imports and exports rooms.

use std::fmt::Display;

use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_config::{ErrorList, ParsedServiceSettings};
use conclave_muc::Context;
use conclave_muc::archive::Retention;
use conclave_muc::import_export::{ArchivePage, ImportMark, ImportPlan, LIVE_MARK, LaterDecisions, OLDER_MARK, RoomHead};
use conclave_muc::service_request::ServiceRequest;
use conclave_node::{Node, ticks};
use conclave_xmpp::{BareJid, Condition, Element, Feature, Timestamp, stanza_text};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::accounts::LoginSource;
use crate::admin::operations::in_time;
use crate::admin::room_actions::{NotDone, ask_unparsed, ask_with_retries};
use crate::admin::rooms::Rooms;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Exported, Operation, Query, Reason, RoomChanged, changes};

/// The most remarks of one kind about one room, and the most characters of each. Together they fit into a response.
const REMARKS_MAX: usize = 200;
const REMARK_CHARS_MAX: usize = 400;

const ROOM_IN_USE: &str = "the room exists and is in use here. To add the file's messages, use `--merge`. To replace the room, \
    turn its `keeparchive` off and run `conclave room destroy`";

const UNFINISHED: &str = "the room got a message before its import had ended, so it lacks the file's options and affiliations; give \
    them with `conclave room set` and `conclave room affiliate`";

/// What the cluster can take.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct ImportSettings {
    pub domain: String,
    pub service_domain: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub more_service_domains: Vec<String>,
    pub rooms_left: u64,
    /// How many bytes of messages fit below `archive_bytes_max`, judged by this node. Null: there is no limit.
    pub archive_bytes_left: Option<u64>,
    pub archive_days: u32,
    /// Messages before this time have expired, in milliseconds since 1970.
    pub archives_since: u64,
    /// When the command asked for these terms.
    #[serde(skip)]
    pub asked_at: Timestamp,
    /// Whether archives take older messages, and imported ones can be retracted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_older_parts: bool,
    /// Always true. Without it, the commands of 0.22.0 leave personal archives and offline messages out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub takes_direct_messages: bool,
    /// What can verify logins at this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sources: Option<Vec<LoginSource>>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportRoom {
    pub room: String,
    /// The XML of `RoomHead::to_element`.
    pub head: String,
    pub step: ImportStep,
    /// `RoomHead::time`, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    /// Whether the file may undo later decisions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub widens: bool,
    /// Whether a room that exists stays as it is, and takes only messages.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub merges: bool,
}

/// The last imported message of a part of an archive.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug, Default)]
pub struct PartEnd {
    /// Its stanza id; empty before the first.
    pub last: String,
    /// In milliseconds since 1970.
    pub time: u64,
}

/// What a room's own limits show.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct RoomLimits {
    /// In milliseconds since 1970.
    pub since: u64,
    pub messages_max: Option<u64>,
}

/// A room as an import finds it.
struct PresentRoom {
    head: RoomHead,
    /// `None` if the room is in use.
    live: Option<ImportMark>,
    older: Option<ImportMark>,
}

#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
pub enum ImportStep {
    /// Changes nothing.
    Check,
    /// Makes the room ready for the messages.
    Begin,
    /// Makes the room equal to the head.
    Finish,
}

/// How a room compared with its file before the step.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug, Default)]
pub struct RoomImport {
    pub is_new: bool,
    pub differs: bool,
    pub shows_jids: bool,
    /// The stanza id of the last imported message; empty before the first.
    pub last: String,
    pub last_time: u64,
    /// Whether the room is in use, so that only the older part of its archive takes messages.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_closed: bool,
    /// The end of that part; null if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub older: Option<PartEnd>,
    /// Null unless the room here limits the age or the number of its messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<RoomLimits>,
    /// Whether a merge leaves the room as it is.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_kept: bool,
    pub losses: Vec<String>,
    /// Why the room stays closed.
    pub dangers: Vec<String>,
    /// What the file has, but a later decision contradicts. With `widens`, it is imported all the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held_back: Vec<String>,
    /// Who gets rights in a room that has been here before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gains: Vec<String>,
}

/// The fields of `ServiceRequest::Import`, with the results as XML.
#[derive(Clone, Serialize, Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub struct ImportMessages {
    pub room: String,
    pub after: String,
    pub shows_jids: bool,
    pub results: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_older: bool,
    /// The stanza ids of messages that the room has already, and that the file retracts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retracted: Vec<String>,
}

/// Reads the head of a room, or a page of its archive.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExportRoom {
    pub room: String,
    /// Null for the head. Otherwise the stanza id after which the page begins; empty for the first page.
    pub page: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub struct GetImportSettings {}

impl ImportSettings {
    pub fn room_domains(&self) -> impl Iterator<Item = &str> {
        [&self.service_domain].into_iter().chain(&self.more_service_domains).map(String::as_str)
    }
}

impl Query for GetImportSettings {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<ImportSettings> {
        let node = context.node();
        let (service, meta) = (node.hub.service(), node.cluster.meta().borrow().clone());
        let (rooms, _) = in_time(node.list(WhichRooms::new(String::new(), u32::MAX))).await?;
        let limits = ParsedServiceSettings::read(meta.service(), &node.settings.of_the_service()).0.limits;
        let left_here = limits.archive_bytes_max.saturating_sub(node.archives.disk_bytes());
        let replicas = meta.topology().shard_replicas();
        let nodes = meta.topology().nodes().len().max(replicas) as u64;
        Ok(ImportSettings {
            domain: node.settings.domain.to_string(),
            service_domain: node.settings.service_domain.to_string(),
            more_service_domains: service.domains.more_rooms.iter().map(BareJid::to_string).collect(),
            rooms_left: limits.rooms_max.saturating_sub(rooms.len()) as u64,
            archive_bytes_left: (limits.archive_bytes_max > 0).then_some(left_here * nodes / replicas as u64),
            archive_days: service.archive_days,
            archives_since: service.archives_since(ticks::wall_clock()).unwrap_or_default().0,
            asked_at: Timestamp::default(),
            has_older_parts: service.has(Feature::OlderParts),
            takes_direct_messages: true,
            sources: Some(LoginSource::all_of(node)),
        })
    }
}

impl Operation for ImportRoom {
    fn audit(&self) -> Audit {
        let merged = if self.merges { ", or merge its messages" } else { "" };
        Audit::once_in_batch(self.step == ImportStep::Finish, format!("import the room {}{merged}", self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomImport> {
        let node = context.node();
        let room = node.domains().room(&self.room)?;
        let file = parse(&self.head)?.into_iter().flat_map(Element::into_children);
        let file = RoomHead::of(room.clone(), file).map_err(AdminError::invalid)?;
        let file = RoomHead { time: self.time.map(Timestamp), ..file };
        let context = Context::outside_a_cluster(node.hub.service(), ticks::wall_clock());

        let present = read_room(node, &room).await?;
        let finished =
            present.as_ref().map(|present| present.head.clone()).filter(|head| ImportPlan::is_finished(head, &context));
        match &present {
            Some(present) if self.merges && (finished.is_some() || present.live.is_none()) => {
                let dangers = Vec::from_iter(finished.is_none().then(|| UNFINISHED.to_owned()));
                return Ok(RoomImport { is_kept: true, shows_jids: file.shows_jids(), dangers, ..present.progress(&context) });
            }
            Some(PresentRoom { live: None, .. }) => return Err(AdminError::conflict(ROOM_IN_USE)),
            _ => {}
        }

        let (plan, context) = self.plan(node, file, finished.clone(), context).await?;
        let requests = present.as_ref().map(|present| plan.requests(&present.head)).unwrap_or_default();
        match (self.step, &present) {
            (ImportStep::Check, _) => {}
            (ImportStep::Begin, None) => create(node, &room, &plan).await?,
            (ImportStep::Finish, None) => return Err(NotDone::NoRoom.refusal(&room)),
            (ImportStep::Begin, Some(present)) if ImportPlan::is_closed(&present.head, &context) => {}
            // An earlier run has opened the room. The new messages may be meant for fewer readers, so its rules change first.
            (ImportStep::Begin | ImportStep::Finish, Some(_)) => {
                for request in &requests {
                    ask(node, &room, request).await?;
                }
            }
        }
        // The last step may find none, because the first has applied them.
        if self.widens && self.step == ImportStep::Begin {
            shortened(&plan.held_back)
                .iter()
                .for_each(|what| changes::record(node, &format!("import into the room {room} {what}")));
        }

        let has_been_here = finished.is_some() || self.time.is_some();
        let gains = if has_been_here { plan.gains(finished.as_ref()) } else { Vec::new() };
        Ok(RoomImport {
            is_new: present.is_none(),
            differs: !requests.is_empty(),
            shows_jids: plan.shows_jids(),
            losses: shortened(&plan.losses),
            dangers: shortened(&plan.dangers),
            held_back: shortened(&plan.held_back),
            gains: shortened(&gains),
            ..present.as_ref().map(|present| present.progress(&context)).unwrap_or_default()
        })
    }
}

impl PresentRoom {
    /// The fields about the archive.
    fn progress(&self, context: &Context) -> RoomImport {
        let Retention { since, messages_max } = self.head.limits(context);
        let live = self.live.clone().unwrap_or_default();
        RoomImport {
            last: live.last.into(),
            last_time: live.time.0,
            is_closed: self.live.is_none(),
            older: self.older.as_ref().map(|older| PartEnd { last: older.last.to_string(), time: older.time.0 }),
            limits: self.head.has_limits().then_some(RoomLimits { since: since.unwrap_or_default().0, messages_max }),
            ..RoomImport::default()
        }
    }
}

impl ImportRoom {
    /// Uses a blocking thread, because a room with thousands of affiliations takes a second.
    async fn plan(
        &self,
        node: &Node,
        file: RoomHead,
        finished: Option<RoomHead>,
        context: Context,
    ) -> AdminResult<(ImportPlan, Context)> {
        let (meta, widens) = (node.accounts.meta(), self.widens);
        let planned = spawn_blocking(move || {
            let erasure_of = |jid: &BareJid| jid.spellings().find_map(|jid| Some(meta.used_name(&jid)?.time));
            let later = LaterDecisions { present: finished.as_ref(), erasure_of: &erasure_of };
            let mut plan = ImportPlan::of(&file, later, &context)?;
            if widens && !plan.held_back.is_empty() {
                let held_back = plan.held_back;
                plan = ImportPlan::of(&file, LaterDecisions::NONE, &context)?;
                plan.held_back = held_back;
            }
            Ok::<_, String>((plan, context))
        });
        planned.await.map_err(|cause| AdminError::unavailable(cause.to_string()))?.map_err(AdminError::invalid)
    }
}

impl Operation for ImportMessages {
    fn audit(&self) -> Audit {
        // The last step of `ImportRoom` makes the row.
        Audit::Never
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let ImportMessages { room, after, shows_jids, results, is_older, retracted } = self;
        let room = context.node().domains().room(&room)?;

        let results = parse(&results)?;
        if !results.is_empty() {
            ask(context.node(), &room, &ServiceRequest::Import { after, shows_jids, results, is_older }).await?;
        }
        for id in retracted {
            ask(context.node(), &room, &ServiceRequest::ImportRetraction(id)).await?;
        }
        Ok(RoomChanged::of(&room))
    }
}

impl Operation for ExportRoom {
    fn audit(&self) -> Audit {
        Audit::once_in_batch(self.page.is_none(), format!("export the room {}", self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Exported> {
        let node = context.node();
        let room = node.domains().room(&self.room)?;
        let Some(after) = self.page else {
            let head = ask_unparsed(&node.hub, &room, &ServiceRequest::ReadHead).await.map_err(|why| why.refusal(&room))?;
            return Ok(Exported { xml: head.of_result, next: None });
        };

        let request = ServiceRequest::ReadArchive(Some(after).filter(|after| !after.is_empty()));
        let page = match ask_unparsed(&node.hub, &room, &request).await {
            // The room has never archived a message.
            Err(NotDone::Refused { condition: Condition::ServiceUnavailable, .. }) => {
                return Ok(Exported { xml: String::new(), next: None });
            }
            answer => answer.map_err(|why| why.refusal(&room))?,
        };

        let end = stanza_text::element(page.of_result.as_bytes()).ok().and_then(|fin| ArchivePage::read(std::iter::once(fin)));
        let end = end.ok_or_else(|| AdminError::unavailable(format!("{room}: the home sent an incomplete page")))?;
        Ok(Exported { xml: page.of_messages, next: end.next })
    }
}

async fn ask(node: &Node, room: &BareJid, request: &ServiceRequest) -> Result<Vec<Element>, AdminError> {
    ask_with_retries(&node.hub, room, request).await.map_err(|why| why.refusal(room))
}

async fn create(node: &Node, room: &BareJid, plan: &ImportPlan) -> Result<(), AdminError> {
    match ask(node, room, &plan.creation()).await {
        // A retry finds the room that the first attempt has created.
        Err(AdminError { reason: Reason::Exists, .. }) => match read_room(node, room).await? {
            Some(PresentRoom { live: None, .. }) => Err(AdminError::conflict(ROOM_IN_USE)),
            _ => Ok(()),
        },
        created => created.map(drop),
    }
}

/// `None` if there is no such room.
async fn read_room(node: &Node, room: &BareJid) -> Result<Option<PresentRoom>, AdminError> {
    let answer = match ask(node, room, &ServiceRequest::ReadHead).await {
        Err(AdminError { reason: Reason::Absent, .. }) => return Ok(None),
        answer => answer?,
    };

    let [live, older] = [LIVE_MARK, OLDER_MARK].map(|names| ImportMark::read(answer.first()?, names));
    let head =
        RoomHead::of(room.clone(), answer.into_iter().flat_map(Element::into_children)).map_err(AdminError::unavailable)?;
    Ok(Some(PresentRoom { head, live, older }))
}

pub(super) fn parse(xml: &str) -> Result<Vec<Element>, AdminError> {
    stanza_text::elements(xml.as_bytes()).map_err(|fault| AdminError::invalid(format!("invalid XML: {}", fault.0)))
}

/// The last entry counts the omitted remarks. A report sorts its lines, so that entry must make sense alone.
pub fn shortened(remarks: impl IntoIterator<Item = impl Display>) -> Vec<String> {
    let mut list = ErrorList::new(REMARKS_MAX);
    for remark in remarks {
        list.push_with(|| format!("{remark:.REMARK_CHARS_MAX$}"));
    }

    let further = (list.omitted() > 0).then(|| format!("{} further values", list.omitted()));
    list.into_first().into_iter().chain(further).collect()
}

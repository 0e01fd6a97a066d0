//! Operations that list, create, configure and destroy rooms.

mod combined;

use std::collections::BTreeMap;

use clap::Args;
use conclave_cluster::delivery::request::Search;
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_meta::ApiRight;
use conclave_muc::change::Destruction;
use conclave_muc::config::{check_not_empty, short_name};
use conclave_muc::sentences;
use conclave_muc::service_request::{Preview, ServiceRequest, ShownOption};
use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::trash;
use super::{in_time, listed, unix_seconds};
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{Address, Affiliations, FormOptions, ReasonText, RoomName};
use crate::admin::pages::page;
use crate::admin::prefix::Prefix;
use crate::admin::rooms::{IdleRoomRow, OptionRow, RoomRow, RoomShown};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, LIST_MAX, Operation, Page, Query, RoomChanged};
use combined::{DestroyIdle, ListRooms, ShowRoom};

/// The options whose change can destroy a room or its messages, or open it. Their change is never routine.
const GRAVE_OPTIONS: [&str; 9] = [
    "persistentroom",
    "archivedays",
    "archivemessages",
    "archivesincemembership",
    "membersonly",
    "passwordprotectedroom",
    "roomsecret",
    "siteonly",
    "guests",
];

/// The values of a room's configuration form (XEP-0045 §10.2), by field name. A name may omit the prefix `muc#roomconfig_`.
pub type OptionValues = BTreeMap<String, Vec<String>>;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoomList {
    #[serde(rename = "behind")]
    pub after: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
}

impl Query for RoomList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<RoomRow>> {
        let prefix = Prefix::new(self.prefix.as_deref());
        let cursor = prefix.cursor(self.after.as_deref());
        let rooms = context.rooms();

        // One shard alone must be able to fill the largest page of the HTTP API. That keeps no more, so it tries less first.
        let whole = WhichRooms::new(cursor.to_owned(), LIST_MAX as u32 + 1);
        let first = if context.call.is_some() {
            WhichRooms::share_of(cursor.to_owned(), LIST_MAX, rooms.shards())
        } else {
            whole.clone()
        };
        let (mut fetched, homes_have_more) = match in_time(rooms.list(first)).await? {
            (few, true) if few.len() < LIST_MAX => in_time(rooms.list(whole)).await?,
            enough => enough,
        };

        let all_match = fetched.iter().all(|row| prefix.matches(&row.room));
        fetched.retain(|row| prefix.matches(&row.room));

        let Page { rows, more: is_cut } = page(fetched, self.after.as_deref());
        Ok(Page { rows, more: is_cut || (homes_have_more && all_match) })
    }
}

/// Lists the rooms that have no occupants and no recent activity.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoomIdle {
    /// The number of days without activity
    #[arg(value_parser = clap::value_parser!(u32).range(1..=36_500))]
    pub days: u32,
    #[arg(skip)]
    #[serde(rename = "behind")]
    pub after: Option<String>,
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefix: Option<String>,
}

impl Query for RoomIdle {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<IdleRoomRow>> {
        if self.days == 0 {
            return Err(AdminError::invalid("the number of days must be at least 1"));
        }

        let prefix = Prefix::new(self.prefix.as_deref());
        let found = in_time(context.rooms().search(Search::IdleFor(self.days)))
            .await?
            .into_iter()
            .filter(|found| prefix.matches(&found.jid));
        let rows = found.map(|found| IdleRoomRow { room: found.jid, used: unix_seconds(found.used.unwrap_or_default()) });
        Ok(page(rows, self.after.as_deref()))
    }
}

/// Shows a room and its home.
#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomShow {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
}

impl Query for RoomShow {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<RoomShown> {
        let room = context.rooms().domains().room(&self.room)?;
        in_time(context.rooms().show(room)).await
    }
}

#[derive(Serialize, Deserialize)]
pub struct RoomOptions(pub RoomShow);

impl Query for RoomOptions {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<OptionRows> {
        let options = context.rooms().read(&self.0.room, ServiceRequest::ReadOptions, ShownOption::read).await?;
        let row = |ShownOption { name, label, values, choices }| OptionRow { name, label, values, choices };
        Ok(OptionRows { options: options.into_iter().map(row).collect() })
    }
}

/// A room's options, in the order of its configuration form.
#[derive(Serialize, Deserialize, Debug)]
pub struct OptionRows {
    pub options: Vec<OptionRow>,
}

/// Creates an unlocked room with its options and affiliations, atomically.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomCreate {
    /// `garden`, or `garden@conference.example.org`
    #[schemars(with = "RoomName")]
    pub room: String,
    /// `romeo`, or a bare JID. Without an owner, only service admins can manage the room.
    #[schemars(with = "Option<Address>", extend("example" = "romeo@example.org"))]
    pub owner: Option<String>,
    #[serde(default)]
    #[schemars(with = "FormOptions")]
    pub options: OptionValues,
    /// Affiliations by bare JID.
    #[serde(default)]
    #[schemars(with = "Affiliations")]
    pub affiliations: BTreeMap<String, String>,
}

impl Operation for RoomCreate {
    fn audit(&self) -> Audit {
        let options =
            if self.options.is_empty() { String::new() } else { format!(" with {}", sentences::options(&self.options)) };
        Audit::Routine(format!("create the room {}{options}", self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        check_not_empty(&self.options).map_err(AdminError::invalid)?;

        let rooms = context.rooms();
        let domains = rooms.domains();
        // The last affiliation for a JID wins. `owner` comes last, so that no entry of `affiliations` overrides it.
        let all = self.affiliations.into_iter().chain(self.owner.map(|owner| (owner, "owner".to_owned())));
        let exists = |account: &BareJid| rooms.has_account(account);
        let affiliations: Vec<_> =
            all.map(|(jid, given)| Ok((domains.affiliate(&jid, exists)?, given))).collect::<Result<_, AdminError>>()?;
        let notes = Vec::from_iter(affiliations.iter().filter_map(|(jid, _)| rooms.note_on(jid)).take(LIST_MAX));

        let mut created = rooms.change(&self.room, ServiceRequest::Create { options: self.options, affiliations }).await?;
        created.effect.notes = notes;
        Ok(created)
    }
}

/// Changes some options of a room. The others keep their values.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomSet {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    #[schemars(with = "FormOptions")]
    pub options: OptionValues,
}

impl Operation for RoomSet {
    fn audit(&self) -> Audit {
        let text = format!("set {} of the room {}", sentences::options(&self.options), self.room);
        let is_grave = self.options.keys().any(|name| GRAVE_OPTIONS.contains(&short_name(name)));
        if is_grave { Audit::Always(text) } else { Audit::Routine(text) }
    }

    fn effect(changed: &RoomChanged) -> Effect {
        changed.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        check_not_empty(&self.options).map_err(AdminError::invalid)?;

        let has_row = self.audit().for_actor(context.actor).is_some();
        let request = ServiceRequest::Configure(self.options);
        if !has_row {
            return context.rooms().change(&self.room, request).await;
        }

        let describe = |Preview { options, .. }| {
            let former = sentences::options(options.iter().map(|option| (&option.name, &option.values)));
            if former.is_empty() { Effect::default() } else { Effect::replaced(former) }
        };
        context.rooms().change_with_effect(&self.room, request, describe).await
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomDestroy {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// The reason shown to the occupants
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<ReasonText>")]
    pub reason: Option<String>,
    /// The room that the occupants should join instead, on this or another service
    #[arg(long, value_name = "ROOM")]
    #[schemars(with = "Option<Address>", extend("example" = "meadow"))]
    pub alternate: Option<String>,
    /// The home destroys the room only if it has been idle for this number of days. `None`: unconditionally.
    #[arg(skip)]
    #[schemars(skip)]
    pub idle_days: Option<u32>,
    /// Erase the room at once, also an archive that `keeparchive` would keep. By default, it waits in the trash for `undo_hours`
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false))]
    pub now: bool,
}

impl Operation for RoomDestroy {
    fn audit(&self) -> Audit {
        let verb = if self.now { "destroy and erase" } else { "destroy" };
        Audit::Always(format!("{verb} the room {}", self.room))
    }

    fn effect(changed: &RoomChanged) -> Effect {
        changed.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let alternate = self.alternate.map(|alternate| context.rooms().domains().any_room(&alternate)).transpose()?;
        let end = Destruction { alternate, reason: self.reason, ..Destruction::default() };
        let request = ServiceRequest::Destroy { end, idle_days: self.idle_days };
        let room = context.rooms().domains().room(&self.room)?;
        let effect = Effect { detail: lost_by_groups(&context.rooms().groups_of(&room)), ..Effect::default() };
        if !self.now {
            return Ok(RoomChanged { effect, ..context.rooms().change(&self.room, request).await? });
        }

        // Earlier rooms of that name are not this command's to erase, unless they have the same archive.
        let node = context.node();
        let last_earlier = trash::rooms::at(node, &room).await?.last().map_or(0, |earlier| earlier.line.id);
        let destroyed = context.rooms().change(&self.room, request).await?;

        trash::rooms::erase_after(node, &room, last_earlier).await?;
        Ok(RoomChanged { effect, ..destroyed })
    }
}

fn lost_by_groups(names: &[String]) -> Option<String> {
    let quoted = listed(names.iter().map(|name| format!("{name:?}")));
    match names.len() {
        0 => None,
        1 => Some(format!("the group {quoted} loses it")),
        _ => Some(format!("the groups {quoted} lose it")),
    }
}

pub(crate) fn calls() -> Vec<Call> {
    const ROOM: &str = "garden@conference.example.org";
    vec![
        Call::of::<ListRooms>(Verb::Get, "/rooms", ApiRight::Rooms)
            .named("list_rooms", "room list", "List all rooms or only idle ones, sorted by JID")
            .lists(json!({"room": ROOM, "occupants": 3, "detached": 0, "persistent": true, "traits": []}))
            .fails(&[422]),
        Call::of::<RoomCreate>(Verb::Post, "/rooms", ApiRight::Rooms)
            .named(
                "create_room",
                "room create",
                "Create a room with its options and affiliations atomically; users can join it immediately",
            )
            .creates(json!({"room": ROOM}), |created| &created.room)
            .rename("room", "name"),
        Call::of::<DestroyIdle>(Verb::Delete, "/rooms", ApiRight::Rooms)
            .named("destroy_idle_rooms", "room idle", "Destroy idle rooms")
            .gives(json!({"destroyed": [ROOM], "next": null}))
            .passes_limit()
            .fails(&[422]),
        Call::of::<ShowRoom>(Verb::Get, "/rooms/{room}", ApiRight::Rooms)
            .named("show_room", "room show", "Show a room, its options and its home")
            .gives(json!({
                "room": ROOM, "occupants": 3, "detached": 0, "persistent": true, "traits": ["members-only"],
                "shard": 3, "home": 1, "epoch": 7, "options": {"roomname": ["The garden"], "persistentroom": ["1"]},
            })),
        Call::of::<RoomSet>(Verb::Patch, "/rooms/{room}", ApiRight::Rooms)
            .named("set_room_options", "room set", "Change options of a room; other options keep their values")
            .gives_nothing(),
        Call::of::<RoomDestroy>(Verb::Delete, "/rooms/{room}", ApiRight::Rooms)
            .named(
                "destroy_room",
                "room destroy",
                "Destroy a room with all its data, which waits in the trash; its occupants are notified",
            )
            .gives_nothing(),
    ]
}

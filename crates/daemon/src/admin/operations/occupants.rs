//! Operations on the occupants of a room.

use clap::Args;
use conclave_meta::ApiRight;
use conclave_muc::service_request::{Listed, ListedSeat, ServiceRequest};
use conclave_node::Node;
use conclave_xmpp::{BareJid, Element, Jid};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::unix_seconds;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{After, Nick, ReasonText, Role, RoomName, Seconds};
use crate::admin::node_states::parked::{self, RowSessions};
use crate::admin::pages::{HOME_ROWS_ASKED, page_from_home};
use crate::admin::rooms::OccupantRow;
use crate::admin::{AdminContext, AdminResult, Audit, Operation, Page, Query, RoomChanged};
use crate::args::positive_seconds;

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomOccupants {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    #[arg(skip)]
    #[serde(rename = "behind")]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
    /// Also say whether each occupant is parked: all its sessions have lost their connections
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = true))]
    pub parked: bool,
}

impl Query for RoomOccupants {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<OccupantRow>> {
        let request = ServiceRequest::ListOccupants { after: self.after.clone(), max: HOME_ROWS_ASKED, seats: self.parked };
        let (_, answer) = context.rooms().send(&self.room, request).await?;

        let listed = answer.as_ref().map(Listed::read).unwrap_or_default();
        let row = |Listed { jid, affiliation, nick, role, until, .. }| OccupantRow {
            nick: nick.unwrap_or_default(),
            jid: Jid::parse_lenient(&jid).map_or(jid, |jid| jid.to_bare().to_string()),
            role: role.unwrap_or_default(),
            affiliation,
            until: until.map(unix_seconds),
            parked: None,
        };
        let mut page = page_from_home(listed.into_iter().map(row), self.after.as_deref());

        if let Some(answer) = answer.filter(|_| self.parked) {
            mark_parked(context.node(), &mut page.rows, &answer).await;
        }
        Ok(page)
    }
}

async fn mark_parked(node: &Node, lines: &mut [OccupantRow], answer: &Element) {
    let mut seats = ListedSeat::by_nick(answer);
    let sessions = |line: &OccupantRow| RowSessions {
        account: BareJid::from_stored(&line.jid),
        seats: seats.remove(&line.nick).unwrap_or_default(),
    };
    let rows: Vec<RowSessions> = lines.iter().map(sessions).collect();

    for (line, is_parked) in lines.iter_mut().zip(parked::gather(node, &rows).await) {
        line.parked = Some(is_parked);
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomRole {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// The nick of the occupant
    #[schemars(with = "Nick")]
    pub nick: String,
    /// moderator, participant, visitor (who has no voice), or none (a kick)
    #[schemars(with = "Role", description = "The new role")]
    pub role: String,
    /// The reason shown to all occupants
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<ReasonText>")]
    pub reason: Option<String>,
    /// Give a visitor voice again after this duration, such as 30m, 2h or 7d; rejoining does not restore it earlier
    #[arg(long = "for", value_name = "TIME", value_parser = positive_seconds)]
    #[schemars(with = "Option<Seconds>", extend("example" = 600))]
    #[schemars(description = "The number of seconds after which a visitor regains voice")]
    pub seconds: Option<u32>,
}

impl Operation for RoomRole {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("set the role of {:?} to {} in the room {}", self.nick, self.role, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let RoomRole { room, nick, role, reason, seconds } = self;
        context.rooms().change(&room, ServiceRequest::GiveRole { nick, role, reason, seconds }).await
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomKick {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// The nick of the occupant
    #[schemars(with = "Nick")]
    pub nick: String,
    /// The reason shown to all occupants
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<ReasonText>")]
    pub reason: Option<String>,
}

impl Operation for RoomKick {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("kick {:?} from the room {}", self.nick, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let kick = ServiceRequest::GiveRole { nick: self.nick, role: "none".to_owned(), reason: self.reason, seconds: None };
        context.rooms().change(&self.room, kick).await
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<RoomOccupants>(Verb::Get, "/rooms/{room}/occupants", ApiRight::Rooms)
            .named("list_occupants", "room occupants", "List the occupants of a room, sorted by nick")
            .lists(
                json!({"nick": "Romeo", "jid": "romeo@example.org", "role": "moderator", "affiliation": "owner", "until": null}),
            ),
        Call::of::<RoomRole>(Verb::Put, "/rooms/{room}/occupants/{nick}", ApiRight::Rooms)
            .named("set_role", "room role", "Set the role of an occupant; a `visitor` has no voice")
            .gives_nothing(),
        Call::of::<RoomKick>(Verb::Delete, "/rooms/{room}/occupants/{nick}", ApiRight::Rooms)
            .named("kick_occupant", "room kick", "Kick an occupant, who can rejoin")
            .gives_nothing(),
    ]
}

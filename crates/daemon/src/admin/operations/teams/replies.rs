//! Groups as the HTTP API and the commands show them.

use conclave_cluster::delivery::teams::{REMAINING_MAX, RemainingAffiliation};
use conclave_meta::Team;
use conclave_node::edge::hub::teams::TeamReport;
use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::admin::Effect;
use crate::admin::api::schema::Affiliation;
use crate::admin::pages::row;

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct TeamRow {
    /// Names the group in paths and invitations. A later group gets another, unless a backup is restored
    pub id: u64,
    /// The name that contact lists show
    pub name: String,
    /// Whether the members are contacts of each other
    pub contacts: bool,
    /// Whether each new LDAP account becomes a member
    pub ldap: bool,
    /// The filter that decides which LDAP accounts are members. Absent if admins choose them
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ldap_filter: Option<String>,
    /// The number of members
    pub member_count: u64,
    /// The addresses of its rooms
    pub rooms: Vec<String>,
}

row!(TeamRow.name in "groups");

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "AccountGroup")]
pub struct GroupShown {
    #[serde(flatten)]
    pub line: TeamRow,
    /// The bare JIDs of the members
    pub members: Vec<String>,
    /// The shards that have not followed the last change of the groups yet. `unfit` and `remaining` lack their part
    pub pending: Vec<u16>,
    /// What the members lack, because a list is full
    pub unfit: UnfitItems,
    /// After a removal: up to 1,000 affiliations that the accounts still have in the rooms
    pub remaining: Vec<RemainingRow>,
    #[serde(default, skip_serializing_if = "Effect::is_empty")]
    pub effect: Effect,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
pub struct UnfitItems {
    /// The number of contacts that full rosters lack
    pub contacts: u64,
    /// The number of bookmarks that full lists lack
    pub bookmarks: u64,
    /// The number of members that full rooms lack
    pub affiliations: u64,
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct RemainingRow {
    /// The address of the room
    pub room: String,
    /// The bare JID of the account
    pub jid: String,
    /// Its own, that of its domain, or that from another group
    #[schemars(with = "Affiliation")]
    pub affiliation: String,
}

impl From<&Team> for TeamRow {
    fn from(team: &Team) -> TeamRow {
        TeamRow {
            id: team.id,
            name: team.name.clone(),
            contacts: team.has_contacts,
            ldap: team.takes_ldap,
            ldap_filter: team.ldap_filter.clone(),
            member_count: team.members.len() as u64,
            rooms: team.rooms.keys().map(BareJid::to_string).collect(),
        }
    }
}

impl GroupShown {
    pub(crate) fn is_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(crate) fn new(team: &Team, TeamReport { pending, unfit, remaining }: TeamReport) -> GroupShown {
        GroupShown {
            line: team.into(),
            members: team.members.iter().map(BareJid::to_string).collect(),
            pending,
            unfit: UnfitItems { contacts: unfit.contacts, bookmarks: unfit.bookmarks, affiliations: unfit.affiliations },
            remaining: remaining.into_iter().take(REMAINING_MAX).map(RemainingRow::from).collect(),
            effect: Effect::default(),
        }
    }
}

impl From<RemainingAffiliation> for RemainingRow {
    fn from(RemainingAffiliation { room, jid, affiliation }: RemainingAffiliation) -> RemainingRow {
        RemainingRow { room: room.to_string(), jid: jid.to_string(), affiliation: affiliation.as_str().to_owned() }
    }
}

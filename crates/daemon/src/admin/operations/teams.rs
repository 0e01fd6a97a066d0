//! Operations on groups of accounts. Operators say "group"; meta says "team".

mod calls;
mod change;
mod filters;
pub mod replies;
mod rooms;

use std::collections::BTreeSet;
use std::fmt::Display;

use clap::Args;
use conclave_cluster::delivery::teams::TeamQuery;
use conclave_meta::{Actor, ApiRight, Team, TeamEdit, TeamId, TeamRequest};
use conclave_node::{Node, seed, ticks};
use conclave_xmpp::{BareJid, Feature};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::listed;
use crate::admin::api::schema::{AccountName, After, GroupId, GroupName, LdapFilter, RoomName};
use crate::admin::pages::page;
use crate::admin::rooms::Rooms;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, Operation, Page, Query, Reason};
use change::{edit, local_meta, options, report};
use replies::{GroupShown, TeamRow};

pub(crate) use calls::calls;
pub use change::WhichGroup;
pub(super) use change::confirmed_meta;
pub(super) use rooms::check as check_room;

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupList {
    /// List only the groups of this account
    #[arg(long, value_name = "NAME")]
    #[schemars(with = "Option<AccountName>")]
    pub account: Option<String>,
    #[arg(skip)]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for GroupList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<TeamRow>> {
        let account = self.account.map(|name| context.node().accounts.find(&name)).transpose()?;
        let meta = local_meta(context.node());

        let listed = meta.teams().iter().filter(|team| account.as_ref().is_none_or(|account| team.members.contains(account)));
        Ok(page(listed.map(TeamRow::from), self.after.as_deref()))
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupCreate {
    /// The name that contact lists show, of up to 64 characters
    #[schemars(with = "GroupName")]
    pub name: String,
    /// Whether the members are contacts of each other; true by default
    #[arg(long, value_name = "BOOL")]
    #[schemars(extend("example" = true))]
    pub contacts: Option<bool>,
    /// Whether each new LDAP account becomes a member; false by default
    #[arg(long, value_name = "BOOL")]
    #[schemars(extend("example" = false))]
    pub ldap: Option<bool>,
    /// Make the LDAP accounts whose entries match this filter the members, and keep it so
    #[arg(long, value_name = "FILTER")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<LdapFilter>")]
    pub ldap_filter: Option<String>,
    /// An existing account to add; can be repeated
    #[arg(long = "member", value_name = "NAME")]
    #[serde(default)]
    #[schemars(with = "Vec<AccountName>", description = "Existing accounts to add", extend("example" = ["romeo"]))]
    pub members: Vec<String>,
    /// A room to create for the members; can be repeated
    #[arg(long = "room", value_name = "ROOM")]
    #[serde(default)]
    #[schemars(with = "Vec<RoomName>", extend("example" = ["garden"]))]
    #[schemars(description = "Rooms to create for the members. Requires the permission `rooms` too")]
    pub rooms: Vec<String>,
}

impl Operation for GroupCreate {
    fn audit(&self) -> Audit {
        let mut text = format!("create the group {:?}", self.name);
        for (what, names) in [("members", &self.members), ("rooms", &self.rooms)] {
            if !names.is_empty() {
                text = format!("{text}; {what}: {}", listed(names));
            }
        }
        if let Some(filter) = &self.ldap_filter {
            text = format!("{text}; LDAP filter: {filter}");
        }
        Audit::Always(text)
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let node = context.node();
        if !node.hub.service().domains.has_accounts {
            return Err(AdminError::invalid("there can be no groups while `accounts` is \"host\"; use those of the host"));
        }

        let random = seed::fresh();
        let mut team = Team {
            name: self.name.clone(),
            has_contacts: self.contacts.unwrap_or(true),
            takes_ldap: self.ldap.unwrap_or(false),
            members: parse_accounts(node, &self.members)?,
            nonce: u64::from_be_bytes(std::array::from_fn(|index| random[index])),
            ..Team::default()
        };
        for room in &self.rooms {
            team.rooms.insert(node.domains().room(room)?, None);
        }

        if let Some(filter) = self.ldap_filter.as_deref().map(str::trim).filter(|filter| !filter.is_empty()) {
            let difference = filters::compare(node, &team, filter).await?;
            if let Some(stranger) = difference.remove.first() {
                return Err(AdminError::invalid(format!("{stranger} is an LDAP account that does not match the filter")));
            }
            team.members.extend(difference.add);
            team.ldap_filter = Some(filter.to_owned());
        }

        // A group that meta will refuse must leave no rooms behind.
        let before = confirmed_meta(node).await?;
        before.decide(&TeamRequest::Create(team.clone()).into())?;
        team.rooms = rooms::provide(node, before.teams(), team.rooms.keys().cloned().collect()).await?;

        let nonce = team.nonce;
        let meta = node.accounts.change_teams(TeamRequest::Create(team)).await?;
        let created = meta.teams().iter().find(|team| team.nonce == nonce);
        let created =
            created.ok_or_else(|| AdminError::absent(format!("another admin has deleted the new group {:?}", self.name)))?;
        Ok(report(node, &meta, created, TeamQuery::default()).await)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupShow {
    #[arg(help = GROUP_HELP)]
    #[schemars(with = "GroupId")]
    pub group: WhichGroup,
}

/// It is no doc comment, because the HTTP API takes only the id.
const GROUP_HELP: &str = "The name or the id of the group";

impl Query for GroupShow {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let meta = local_meta(context.node());
        let team = self.group.find(&meta)?;
        Ok(report(context.node(), &meta, team, TeamQuery::default()).await)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupDelete {
    #[arg(help = GROUP_HELP)]
    #[schemars(with = "GroupId")]
    pub group: WhichGroup,
    /// Erase the group at once. By default, it waits in the trash for `undo_hours`
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub now: bool,
}

impl GroupDelete {
    fn text(&self, group: &dyn Display) -> String {
        let verb = if self.now { "delete and erase" } else { "delete" };
        format!("{verb} the group {group}")
    }
}

impl Operation for GroupDelete {
    fn audit(&self) -> Audit {
        Audit::Always(self.text(&self.group))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        Some(self.text(&self.group.name(node)))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let node = context.node();
        let mut team = self.group.confirmed(node).await?;

        let waits = !self.now && local_meta(node).has(Feature::AccountTrash) && !node.erasure.period().is_zero();
        let request =
            if waits { TeamRequest::Trash { id: team.id, now: ticks::wall_clock() } } else { TeamRequest::Delete(team.id) };
        let meta = node.accounts.change_teams(request).await?;

        let query = remaining(team.rooms.keys(), &team.members);
        team.members.clear();
        team.rooms.clear();
        Ok(report(node, &meta, &team, query).await)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupSet {
    #[arg(help = GROUP_HELP)]
    #[schemars(with = "GroupId")]
    pub group: WhichGroup,
    /// The new name
    #[arg(long, required_unless_present_any = ["contacts", "ldap", "ldap_filter"])]
    #[schemars(with = "Option<GroupName>")]
    pub name: Option<String>,
    /// Whether the members are contacts of each other
    #[arg(long, value_name = "BOOL")]
    #[schemars(extend("example" = true))]
    pub contacts: Option<bool>,
    /// Whether each new LDAP account becomes a member
    #[arg(long, value_name = "BOOL")]
    #[schemars(extend("example" = false))]
    pub ldap: Option<bool>,
    /// Make the LDAP accounts whose entries match this filter the members, and keep it so; an empty one ends that
    #[arg(long, value_name = "FILTER")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<LdapFilter>")]
    pub ldap_filter: Option<String>,
}

impl GroupSet {
    fn text(&self, group: &dyn Display) -> String {
        format!("set {} of the group {group}", options(&self.edit()))
    }

    fn edit(&self) -> TeamEdit {
        let ldap_filter = self.ldap_filter.as_ref().map(|filter| filter.trim().to_owned());
        TeamEdit {
            name: self.name.clone(),
            has_contacts: self.contacts,
            takes_ldap: self.ldap,
            ldap_filter,
            ..TeamEdit::default()
        }
    }
}

impl Operation for GroupSet {
    fn audit(&self) -> Audit {
        Audit::Always(self.text(&self.group))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        Some(self.text(&self.group.name(node)))
    }

    fn effect(shown: &GroupShown) -> Effect {
        shown.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let node = context.node();
        let team = self.group.confirmed(node).await?;

        let mut change = self.edit();
        if let Some(filter) = change.ldap_filter.as_deref().filter(|filter| !filter.is_empty()) {
            let difference = filters::compare(node, &team, filter).await?;
            (change.add, change.remove) = (difference.add, difference.remove);
        }

        let notes = filters::notes_on(&change);
        let mut shown = edit(node, &team, change, TeamQuery::default()).await?;
        shown.effect.notes.extend(notes);
        Ok(shown)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupAdd {
    #[arg(help = GROUP_HELP)]
    #[schemars(with = "GroupId")]
    pub group: WhichGroup,
    /// Existing accounts, such as romeo or romeo@example.org
    #[arg(required = true)]
    #[schemars(with = "Vec<AccountName>", extend("example" = ["romeo"]))]
    pub accounts: Vec<String>,
}

impl GroupAdd {
    fn text(&self, group: &dyn Display) -> String {
        format!("add {} to the group {group}", listed(&self.accounts))
    }
}

impl Operation for GroupAdd {
    fn audit(&self) -> Audit {
        Audit::Always(self.text(&self.group))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        Some(self.text(&self.group.name(node)))
    }

    fn effect(shown: &GroupShown) -> Effect {
        shown.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let node = context.node();
        let add = parse_accounts(node, &self.accounts)?;
        let team = self.group.confirmed(node).await?;

        let note = filters::note_on_manual_change(node, &team, &add);
        let mut shown = edit(node, &team, TeamEdit { add, ..TeamEdit::default() }, TeamQuery::default()).await?;
        shown.effect.notes.extend(note);
        Ok(shown)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupRemove {
    #[arg(help = GROUP_HELP)]
    #[schemars(with = "GroupId")]
    pub group: WhichGroup,
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub account: String,
}

impl GroupRemove {
    fn text(&self, group: &dyn Display) -> String {
        format!("remove {} from the group {group}", self.account)
    }
}

impl Operation for GroupRemove {
    fn audit(&self) -> Audit {
        Audit::Always(self.text(&self.group))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        Some(self.text(&self.group.name(node)))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let node = context.node();
        let account = node.accounts.account(&self.account)?;
        let team = self.group.confirmed(node).await?;
        if !team.members.contains(&account) {
            return Err(AdminError::absent(format!("{account} is not a member of group {:?}", team.name)));
        }

        let query = remaining(team.rooms.keys(), [&account]);
        let remove = [account].into();
        let note = filters::note_on_manual_change(node, &team, &remove);
        let mut shown = edit(node, &team, TeamEdit { remove, ..TeamEdit::default() }, query).await?;
        shown.effect.notes.extend(note);
        Ok(shown)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupAttach {
    #[arg(help = GROUP_HELP)]
    #[schemars(with = "GroupId")]
    pub group: WhichGroup,
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// Turn the members' own memberships into the group's, so that a removal from the group ends them
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub adopt: bool,
}

impl GroupAttach {
    fn text(&self, group: &dyn Display) -> String {
        let adopt = if self.adopt { ", with the memberships of its members" } else { "" };
        format!("attach the room {} to the group {group}{adopt}", self.room)
    }
}

impl Operation for GroupAttach {
    fn audit(&self) -> Audit {
        Audit::Always(self.text(&self.group))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        Some(self.text(&self.group.name(node)))
    }

    fn effect(shown: &GroupShown) -> Effect {
        shown.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let node = context.node();
        let room = node.domains().room(&self.room)?;
        let team = self.group.confirmed(node).await?;

        let created = rooms::check(node, &room).await?;
        if self.adopt {
            local_meta(node).check_level(Feature::Identities)?;
        }

        let attach = [(room.clone(), created)].into();
        let mut shown = edit(node, &team, TeamEdit { attach, ..TeamEdit::default() }, TeamQuery::default()).await?;

        // A home that has yet to learn of the attachment would take the adopted memberships back.
        let adopts = self.adopt && !shown.is_pending();
        let own = rooms::own_members(node, &room, &team.members).await?;
        if adopts && !own.is_empty() {
            rooms::adopt(node, &room, &own).await?;
            shown.effect.unchanged = false;
            shown.effect.detail = Some(format!("memberships that are the group's now: {}", own.len()));
        } else if !own.is_empty() {
            shown.effect.notes.push(format!(
                "a removal from the group leaves those in the room who have a membership of their own ({}); to change that, \
                 repeat the command with --adopt",
                own.len()
            ));
        }
        Ok(shown)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupDetach {
    #[arg(help = GROUP_HELP)]
    #[schemars(with = "GroupId")]
    pub group: WhichGroup,
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
}

impl GroupDetach {
    fn text(&self, group: &dyn Display) -> String {
        format!("detach the room {} from the group {group}", self.room)
    }
}

impl Operation for GroupDetach {
    fn audit(&self) -> Audit {
        Audit::Always(self.text(&self.group))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        Some(self.text(&self.group.name(node)))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<GroupShown> {
        let node = context.node();
        let room = node.domains().room(&self.room)?;
        let team = self.group.confirmed(node).await?;
        if !team.rooms.contains_key(&room) {
            return Err(AdminError::absent(format!("{room} is not a room of group {:?}", team.name)));
        }

        let query = remaining([&room], &team.members);
        edit(node, &team, TeamEdit { detach: [room].into(), ..TeamEdit::default() }, query).await
    }
}

/// The ids of the groups that an invitation names, each once.
pub(super) async fn for_invitation(node: &Node, groups: &[WhichGroup]) -> Result<Vec<TeamId>, AdminError> {
    if groups.is_empty() {
        return Ok(Vec::new());
    }

    let meta = confirmed_meta(node).await?;
    let ids: BTreeSet<TeamId> = groups.iter().map(|group| group.find(&meta).map(|team| team.id)).collect::<Result<_, _>>()?;
    let ids = Vec::from_iter(ids);
    meta.teams().check_invitation(&ids)?;
    Ok(ids)
}

/// Refuses a token without `groups` that would create a member. It could then give that account a password, and log in.
pub(super) fn check_new_ldap_account(node: &Node, name: &str, actor: &Actor) -> Result<(), AdminError> {
    let Actor::Token(token) = actor else { return Ok(()) };
    let account = node.accounts.account(name)?;
    let meta = local_meta(node);

    let would_join = meta.accounts().get(&account).is_none() && !meta.teams().for_ldap().is_empty();
    let may = meta.api_tokens().get(token).is_some_and(|token| token.may.contains(&ApiRight::Groups));
    if would_join && !may {
        let text = format!("{account} would join the groups for new LDAP accounts, so the token needs the permission groups");
        return Err(AdminError { reason: Reason::Forbidden, text });
    }
    Ok(())
}

fn parse_accounts(node: &Node, names: &[String]) -> Result<BTreeSet<BareJid>, AdminError> {
    names.iter().map(|name| node.accounts.account(name).map_err(AdminError::from)).collect()
}

/// Asks which affiliations these accounts still have in these rooms.
fn remaining<'a>(rooms: impl IntoIterator<Item = &'a BareJid>, accounts: impl IntoIterator<Item = &'a BareJid>) -> TeamQuery {
    TeamQuery { team: None, rooms: rooms.into_iter().cloned().collect(), accounts: accounts.into_iter().cloned().collect() }
}

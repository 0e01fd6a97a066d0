//! The groups in the trash, and the return of a room to its groups.

use std::collections::BTreeSet;

use conclave_cluster::delivery::teams::TeamQuery;
use conclave_meta::{ApiRight, Meta, MetaRefusal, Team, TeamId, TeamRefusal, TeamRequest, TrashedTeam};
use conclave_node::Node;
use conclave_node::edge::hub::team_logins::HOMES_WAIT_MAX;
use conclave_node::membership::MetaError;
use conclave_xmpp::{BareJid, Feature};

use super::{Kind, Selection, TrashRow, missing, shown_time};
use crate::admin::operations::listed;
use crate::admin::operations::teams::{check_room, confirmed_meta};
use crate::admin::{AdminContext, AdminError, AdminResult};

/// The id of an item is this and the group's own id.
const PREFIX: &str = "group-";

/// The list has them in the order of their ids.
pub(super) struct Groups;

#[tonic::async_trait]
impl Kind for Groups {
    fn name(&self) -> &'static str {
        "group"
    }

    fn right(&self) -> ApiRight {
        ApiRight::Groups
    }

    fn is_id(&self, text: &str) -> bool {
        parse_id(text).is_some()
    }

    async fn list(&self, node: &Node, selection: &Selection<'_>) -> AdminResult<Vec<TrashRow>> {
        let meta = node.cluster.meta().borrow().clone();
        let after = selection.after.and_then(parse_id);
        let name = selection.name.map(str::to_lowercase);

        let is_wanted = |team: &Team| Some(team.id) > after && name.as_ref().is_none_or(|name| *name == team.name.to_lowercase());
        let wanted = meta.teams().trashed().filter(|trashed| is_wanted(&trashed.team));
        Ok(wanted.take(selection.wanted).map(|trashed| line(node, trashed)).collect())
    }

    async fn with_id(&self, node: &Node, id: &str) -> AdminResult<Option<TrashRow>> {
        Ok(with_id(node, id).map(|trashed| line(node, &trashed)))
    }

    async fn undo(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        let node = context.node();
        let TrashedTeam { team, .. } = with_id(node, id).ok_or_else(|| missing(id))?;

        let meta = node.accounts.change_teams(TeamRequest::Restore(team.id)).await.map_err(|error| match error {
            MetaError::Refused(MetaRefusal::Team(TeamRefusal::Exists(name))) => {
                AdminError::conflict(format!("another group has the name {name:?} now; rename that one first, and undo {id}"))
            }
            error => error.into(),
        })?;

        await_homes(node, &meta).await;
        Ok(format!("the group {:?} is back", team.name))
    }

    async fn erase(&self, context: &AdminContext<'_>, id: &str) -> AdminResult<String> {
        let node = context.node();
        let TrashedTeam { team, since } = with_id(node, id).ok_or_else(|| missing(id))?;

        let meta = node.accounts.change_teams(TeamRequest::Erase { id: team.id, since }).await?;
        if meta.teams().get(team.id).is_some() || meta.teams().get_trashed(team.id).is_some() {
            return Err(AdminError::conflict(format!("the group {:?} has just left the trash; nothing was erased", team.name)));
        }
        Ok(format!("the group {:?} is erased", team.name))
    }
}

fn parse_id(text: &str) -> Option<TeamId> {
    text.strip_prefix(PREFIX)?.parse().ok()
}

fn with_id(node: &Node, id: &str) -> Option<TrashedTeam> {
    node.cluster.meta().borrow().teams().get_trashed(parse_id(id)?).cloned()
}

fn line(node: &Node, TrashedTeam { team, since }: &TrashedTeam) -> TrashRow {
    TrashRow {
        id: format!("{PREFIX}{}", team.id),
        kind: Groups.name().to_owned(),
        name: team.name.clone(),
        cause: format!("deleted at {}", shown_time(*since)),
        seconds_left: node.erasure.trash_calendar().left_ms(*since) / 1000,
        ..TrashRow::default()
    }
}

async fn await_homes(node: &Node, meta: &Meta) {
    node.hub.wait_for_teams(meta.teams().revision(), &TeamQuery::default(), HOMES_WAIT_MAX).await;
}

/// Attaches a room that has returned to its groups, and says what has come of that. `before` is meta before the return.
///
/// The room's home does the same within seconds, so a failure here loses nothing.
pub(super) async fn attach_again(node: &Node, room: &BareJid, before: &Meta) -> AdminResult<Option<String>> {
    let is_known = !before.teams().lost_at(room).is_empty() || before.teams().of_room(room).next().is_some();
    if !is_known || !before.has(Feature::AccountTrash) {
        return Ok(None);
    }

    let created = check_room(node, room).await?;
    node.accounts.change_teams(TeamRequest::SettleRoom { room: room.clone(), created, is_back: true }).await?;
    let meta = confirmed_meta(node).await?;
    await_homes(node, &meta).await;

    let lost = before.teams().lost_at(room).iter().filter(|lost| lost.created == created);
    let former: BTreeSet<TeamId> = lost.flat_map(|lost| lost.teams.iter().copied()).collect();
    let has_room = |team: &&Team| team.rooms.get(room) == Some(&created);
    let attached = names(meta.teams().of_room(room).filter(has_room));
    let full = names(former.iter().filter_map(|id| meta.teams().get(*id)).filter(|team| !has_room(team)));

    let attached = attached.map(|names| format!(" It belongs to {names} again."));
    let full = full.map(|names| format!(" It no longer fits into {names}; `conclave group attach` names the limit."));
    Ok(attached.into_iter().chain(full).reduce(|first, second| first + second.as_str()))
}

fn names<'a>(teams: impl Iterator<Item = &'a Team>) -> Option<String> {
    let names = Vec::from_iter(teams.map(|team| format!("{:?}", team.name)));
    let noun = if names.len() == 1 { "group" } else { "groups" };
    (!names.is_empty()).then(|| format!("the {noun} {}", listed(&names)))
}

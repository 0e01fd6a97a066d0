//! The steps of each operation on a group: find it, have meta change it, and wait for the homes.

use std::fmt;
use std::sync::Arc;

use conclave_cluster::delivery::teams::TeamQuery;
use conclave_meta::{Meta, MetaRefusal, Team, TeamEdit, TeamId, TeamRefusal, TeamRequest};
use conclave_node::Node;
use conclave_node::accounts::AccountError;
use conclave_node::edge::hub::team_logins::HOMES_WAIT_MAX;
use conclave_node::membership::MetaError;
use serde::{Deserialize, Serialize};

use super::replies::GroupShown;
use crate::admin::operations::listed;
use crate::admin::{AdminError, AdminResult, Effect, Reason};

/// A group, as a caller names it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum WhichGroup {
    /// From the HTTP API.
    Id(TeamId),
    /// From a command: a name or an id.
    Typed(String),
}

impl WhichGroup {
    pub(crate) fn find<'a>(&self, meta: &'a Meta) -> Result<&'a Team, AdminError> {
        let teams = meta.teams();
        let (by_name, by_id) = match self {
            WhichGroup::Id(id) => (None, teams.get(*id)),
            WhichGroup::Typed(text) => (teams.named(text), text.parse().ok().and_then(|id| teams.get(id))),
        };

        match (by_name, by_id) {
            (Some(named), Some(other)) if named.id != other.id => Err(AdminError::invalid(format!(
                "{self} is both a name and an id; write {} for the group of that name, or {:?} for the other",
                named.id, other.name
            ))),
            (Some(team), _) | (_, Some(team)) => Ok(team),
            (None, None) => Err(AdminError::absent(format!("there is no group {self}; `conclave group list` shows all groups"))),
        }
    }

    /// For the audit trail. An id says nothing once its group is deleted.
    pub(crate) fn name(&self, node: &Node) -> String {
        self.find(&local_meta(node)).map_or_else(|_| self.to_string(), |team| format!("{:?}", team.name))
    }

    pub(super) async fn confirmed(&self, node: &Node) -> Result<Team, AdminError> {
        let meta = confirmed_meta(node).await?;
        self.find(&meta).cloned()
    }
}

impl From<String> for WhichGroup {
    fn from(text: String) -> WhichGroup {
        WhichGroup::Typed(text)
    }
}

impl fmt::Display for WhichGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WhichGroup::Id(id) => write!(f, "{id}"),
            WhichGroup::Typed(text) => write!(f, "{text:?}"),
        }
    }
}

pub(super) fn local_meta(node: &Node) -> Arc<Meta> {
    node.cluster.meta().borrow().clone()
}

/// A change starts from this state. A lagging node could take a name for the wrong group, or deny that an account is a member.
pub(crate) async fn confirmed_meta(node: &Node) -> Result<Arc<Meta>, AdminError> {
    // Callers wait for each other, so without a leader the last would outlast its client.
    let confirmed = tokio::time::timeout(HOMES_WAIT_MAX, node.cluster.confirmed_meta()).await;
    let silent = "the cluster does not respond, and nothing was changed; make sure that a majority of the nodes is running";
    confirmed.ok().flatten().ok_or_else(|| AdminError::unavailable(silent))
}

/// `former` is the group as meta's leader has just confirmed it.
pub(super) async fn edit(node: &Node, former: &Team, edit: TeamEdit, query: TeamQuery) -> AdminResult<GroupShown> {
    let id = former.id;
    let meta = node.accounts.change_teams(TeamRequest::Edit(id, edit)).await?;
    let team = meta.teams().get(id).ok_or(TeamRefusal::Absent(id))?;
    Ok(GroupShown { effect: effect(former, team), ..report(node, &meta, team, query).await })
}

fn effect(former: &Team, now: &Team) -> Effect {
    let replaced = TeamEdit {
        name: (former.name != now.name).then(|| former.name.clone()),
        has_contacts: (former.has_contacts != now.has_contacts).then_some(former.has_contacts),
        takes_ldap: (former.takes_ldap != now.takes_ldap).then_some(former.takes_ldap),
        ldap_filter: (former.ldap_filter != now.ldap_filter).then(|| former.ldap_filter.clone().unwrap_or_default()),
        ..TeamEdit::default()
    };
    if replaced == TeamEdit::default() { Effect::unless(former == now) } else { Effect::replaced(options(&replaced)) }
}

/// The options that an edit sets, as in `name="Sales", contacts=true`.
pub(super) fn options(edit: &TeamEdit) -> String {
    let options = [
        edit.name.as_ref().map(|name| format!("name={name:?}")),
        edit.has_contacts.map(|value| format!("contacts={value}")),
        edit.takes_ldap.map(|value| format!("ldap={value}")),
        edit.ldap_filter.as_ref().map(|filter| format!("ldap_filter={filter:?}")),
    ];
    listed(options.into_iter().flatten())
}

/// Describes a group once all homes have followed `meta`, or the time is up.
pub(super) async fn report(node: &Node, meta: &Meta, team: &Team, query: TeamQuery) -> GroupShown {
    let query = TeamQuery { team: Some(team.id), ..query };
    let report = node.hub.wait_for_teams(meta.teams().revision(), &query, HOMES_WAIT_MAX).await;
    GroupShown::new(team, report)
}

impl From<TeamRefusal> for AdminError {
    fn from(refusal: TeamRefusal) -> AdminError {
        let reason = match refusal {
            TeamRefusal::Absent(_) => Reason::Absent,
            TeamRefusal::Exists(_) => Reason::Exists,
            TeamRefusal::Invalid(_) => Reason::Invalid,
        };
        AdminError { reason, text: refusal.to_string() }
    }
}

impl From<MetaRefusal> for AdminError {
    fn from(refusal: MetaRefusal) -> AdminError {
        match refusal {
            MetaRefusal::Team(refusal) => refusal.into(),
            MetaRefusal::Account(refusal) => AccountError::Refused(refusal).into(),
            other => AdminError::invalid(other.to_string()),
        }
    }
}

impl From<MetaError> for AdminError {
    fn from(error: MetaError) -> AdminError {
        match error {
            MetaError::Refused(refusal) => refusal.into(),
            other => AdminError::unavailable(other.to_string()),
        }
    }
}

//! Raises the feature level, with the defaults that come with it.

use conclave_config::ErrorList;
use conclave_meta::{Meta, MetaRequest, SITE_ONLY_ROOMS};
use conclave_node::Node;
use conclave_xmpp::{BareJid, Feature};

use super::cluster::Upgraded;
use super::cluster_of_node::{ask, own_view};

/// How many people of each kind an upgrade names. They fit into its response.
const NAMED_MAX: usize = 100;

pub(super) async fn raise_level(node: &Node) -> Result<Upgraded, String> {
    let before = node.cluster.meta().borrow().clone();
    let from = before.topology().feature_level();
    let to = before.topology().feature_level_to_ask_for();

    let brings_defaults = Feature::ClosedDefaults.exists_at(to) && !before.has(Feature::ClosedDefaults);
    let may_close = brings_defaults && !has_closed_rooms(&before);
    let closes_rooms = may_close && may_close_rooms(node).await;
    ask(node, MetaRequest::RaiseFeatureLevel { to, undo_hours: node.settings.limits.undo_hours, closes_rooms }).await?;

    let mut notes = Vec::from_iter(may_close.then(|| note_on_rooms(closes_rooms)));
    if brings_defaults {
        notes.extend(notes_on_subjects(&before));
        notes.extend(note_on_unclaimed(&before));
    }
    Ok(Upgraded { from, to, notes })
}

fn has_closed_rooms(meta: &Meta) -> bool {
    meta.service().get(SITE_ONLY_ROOMS).is_some_and(|value| value == "true")
}

/// Nobody who is in a room must go out. A node that does not answer may have such users.
async fn may_close_rooms(node: &Node) -> bool {
    if !node.settings.site_only_rooms {
        return false;
    }

    let status = own_view(node).await;
    let mut members = status.nodes.iter().filter(|line| line.is_member());
    members.all(|line| line.figures.as_ref().is_some_and(|figures| figures.has_only_own_users))
}

/// The directory has lacked these names at some time, so their present holders may be other people.
fn note_on_unclaimed(meta: &Meta) -> Option<String> {
    let is_closed =
        |jid: &&BareJid| meta.accounts().get(jid).is_some_and(|found| found.has_left_source && found.source.is_unbound_ldap());
    let closed = Vec::from_iter(meta.accounts().after(None).filter(is_closed).map(|jid| jid.as_str()));
    let named = ErrorList::of(NAMED_MAX, &closed).join(", ");

    (!closed.is_empty()).then(|| {
        format!(
            "{} LDAP accounts have never logged in, and the directory has lacked their names. They admit nobody until \
             `conclave user source NAME ldap --subject ID`: {named}",
            closed.len()
        )
    })
}

fn notes_on_subjects(meta: &Meta) -> Vec<String> {
    let people = ErrorList::of(NAMED_MAX, meta.accounts().sharing_a_subject());
    let further = people.remainder().map(|remainder| format!("{remainder} people have several accounts"));
    people.into_first().into_iter().map(note_on_subject).chain(further).collect()
}

fn note_on_subject(accounts: &[BareJid]) -> String {
    let accounts = Vec::from_iter(accounts.iter().map(|account| account.as_str())).join(" and ");
    format!("{accounts} belong to one person, who can log in to each; a suspension or a ban holds only for the one that it names")
}

fn note_on_rooms(are_closed: bool) -> String {
    if are_closed {
        return format!(
            "`{SITE_ONLY_ROOMS}` is on now: if the site federates later, users of other servers enter only as members"
        );
    }
    format!(
        "`{SITE_ONLY_ROOMS}` stays off, because a node has federation, a host or components, does not answer, or asks for that. \
         Users of other servers can enter and read open rooms; `conclave settings set {SITE_ONLY_ROOMS} true` closes them"
    )
}

//! §10.1.3, §10.2: the lists of owners and admins in the configuration form. Each list is complete, unlike the admin requests of
//! §10.5 and §10.8, which contain only changes.

use std::collections::BTreeSet;

use conclave_xmpp::{BareJid, DataForm, Element, Field, FieldKind, FormError, Jid};

use crate::affiliation::Affiliation;
use crate::change::Moderation;
use crate::features::admin;
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::RoomState;
use crate::service_request::affiliation_item;

const ADMINS_VAR: &str = "muc#roomconfig_roomadmins";
const OWNERS_VAR: &str = "muc#roomconfig_roomowners";

/// The form fields with the current admins and owners.
pub(crate) fn fields(existing: &RoomState) -> Vec<Field> {
    let field = |var, label, affiliation| {
        let jids = bearers(existing, affiliation).into_iter().map(|jid| jid.to_string());
        Field::multi(FieldKind::JidMulti, var, jids).label(label)
    };
    vec![field(ADMINS_VAR, "Admins of the room", Affiliation::Admin), field(OWNERS_VAR, "Owners of the room", Affiliation::Owner)]
}

/// Computes the affiliation changes for the owner and admin lists in `form`. Returns `None` if the lists change nothing. The
/// changes must pass the same checks as a `muc#admin` request.
pub(crate) fn decide(iq: &RoomIq, form: &DataForm) -> Result<Option<Moderation>, Refusal> {
    let items = items(iq.existing, submitted(iq.existing, form, OWNERS_VAR)?, submitted(iq.existing, form, ADMINS_VAR)?);
    if items.is_empty() {
        return Ok(None);
    }
    admin::decide_items(iq.room, &iq.asker(), &items.iter().collect::<Vec<_>>()).map(Some)
}

fn bearers(existing: &RoomState, affiliation: Affiliation) -> BTreeSet<BareJid> {
    let has_it = existing.affiliates.iter().filter(|(_, affiliate)| affiliate.affiliation == affiliation);
    has_it.map(|(jid, _)| jid.clone()).collect()
}

/// The list that the owner submitted; `None` if the form omits it. §10.3: a full JID is reduced to its bare JID.
fn submitted(existing: &RoomState, form: &DataForm, var: &str) -> Result<Option<BTreeSet<BareJid>>, FormError> {
    let Some(field) = form.get(var)? else { return Ok(None) };
    let read = |value: &str| match Jid::parse_lenient(value) {
        Ok(jid) => Ok(existing.as_listed(&jid.to_bare())),
        Err(error) => Err(FormError::new(var, format!("must contain JIDs, but \"{value}\" is invalid: {error}"))),
    };
    // Clients send an empty line for an empty list.
    let values = field.values.iter().map(|value| value.trim()).filter(|value| !value.is_empty());
    values.map(read).collect::<Result<_, _>>().map(Some)
}

/// Builds an admin item for each affiliation that the submitted lists change. An account in both lists becomes an owner. A former
/// owner or admin in neither list becomes a member. It thus keeps its nick and can still join a members-only room.
fn items(existing: &RoomState, owners: Option<BTreeSet<BareJid>>, admins: Option<BTreeSet<BareJid>>) -> Vec<Element> {
    let (present_owners, present_admins) = (bearers(existing, Affiliation::Owner), bearers(existing, Affiliation::Admin));
    let owners = owners.as_ref().unwrap_or(&present_owners);
    let admins = admins.as_ref().unwrap_or(&present_admins);
    let all: BTreeSet<&BareJid> = [&present_owners, &present_admins, owners, admins].into_iter().flatten().collect();
    let after = |jid: &BareJid| match (owners.contains(jid), admins.contains(jid)) {
        (true, _) => Affiliation::Owner,
        (false, true) => Affiliation::Admin,
        (false, false) => Affiliation::Member,
    };
    let changed = all.into_iter().filter(|jid| existing.affiliates.get(*jid).map(|of| of.affiliation) != Some(after(jid)));
    changed.map(|jid| affiliation_item(jid.as_str(), after(jid).as_str())).collect()
}

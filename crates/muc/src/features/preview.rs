//! Tells an operator what a change of affiliations or options would replace. The room decides the request, and logs nothing.

use conclave_xmpp::{DataForm, Element, FormKind, ns};

use crate::change::{Change, Item};
use crate::features::{admin, affiliation_change, configure};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::{Outcome, RoomState};
use crate::sentences;
use crate::service_request::NS;

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let payload = iq.payload.children().next().ok_or_else(|| Refusal::bad_request("a preview needs a request"))?;
    let inner = RoomIq { payload, ..*iq };
    let outcome = if payload.namespace() == ns::MUC_ADMIN { admin::decide(&inner) } else { configure::decide(&inner) }?;

    let existing = iq.existing;
    let (changes, former) = match &outcome {
        Outcome::Log(Change::Reaffirm(_)) => (false, Vec::new()),
        Outcome::Log(Change::Moderate(moderation)) => {
            let changes = moderation.items.iter().any(|item| is_change(existing, item));
            (changes, moderation.items.iter().filter_map(|item| former_record(existing, item)).collect())
        }
        Outcome::Log(Change::Configure(new)) => {
            let fields = sentences::differing_fields(&existing.config, &new.config);
            let form = DataForm { fields, ..DataForm::new(FormKind::Submit, ns::MUC_ROOMCONFIG) };
            (*new.config != *existing.config || existing.locked.is_some(), vec![form.to_element()])
        }
        _ => (true, Vec::new()),
    };

    let answer = Element::new("preview", NS).with_some("changes", changes.then_some("true"));
    Ok(iq.result(Some(&answer.with_children(former))))
}

/// A repeated affiliation can still remove an occupant or change a role.
fn is_change(existing: &RoomState, item: &Item) -> bool {
    let Item::Affiliation { evicted, roles, .. } = item else { return true };
    let keeps_roles =
        roles.iter().all(|(nick, role)| existing.occupants.get(nick).is_some_and(|occupant| occupant.role == *role));
    !affiliation_change::is_stored(existing, item) || evicted.is_some() || !keeps_roles
}

fn former_record(existing: &RoomState, item: &Item) -> Option<Element> {
    let Item::Affiliation { jid, .. } = item else { return None };
    Some(affiliation_change::listed(jid, existing.affiliates.get(jid)?))
}

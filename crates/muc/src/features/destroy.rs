//! §10.9, destroying a room.

use std::sync::Arc;

use conclave_xmpp::{Condition, Element, Limit, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Destruction};
use crate::effect::{Audience, Effect, SeatChange, Shown, What};
use crate::features::room_tombstone;
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::Context;
use crate::room::{Outcome, Room, RoomState};

/// The length limit for the reason and the alternate room's password in a `<destroy/>`. Both are copied to every occupant.
const TEXT: Limit = Limit::chars("a reason or a password", 1000);

/// Decides a request to destroy the room. The caller must have checked that the sender is an owner.
pub(crate) fn decide(room: &Room, existing: &RoomState, element: &Element, context: &Context) -> Result<Outcome, Refusal> {
    let text = |name| element.child(name, ns::MUC_OWNER).map(Element::text).filter(|text| !text.is_empty());
    // Clients send an empty `jid` if the user names no alternate room, and some clients append a nick.
    let alternate = element.attribute("jid").filter(|jid| !jid.is_empty()).map(|jid| context.service.address(jid)).transpose();
    let alternate = alternate.map_err(|e| Refusal::new(Condition::JidMalformed, e.to_string()))?.map(|jid| jid.to_bare());
    let (password, reason) = (text("password"), text("reason"));
    password.iter().chain(&reason).try_for_each(|text| TEXT.check(text))?;
    let tombstone_until = room_tombstone::until(room.jid(), existing, context);
    Ok(Outcome::Log(Change::Destroy(Destruction { alternate, password, reason, tombstone_until })))
}

impl Destruction {
    /// The `<destroy/>` element of an owner's request (`MUC_OWNER`) or of the occupants' last presence (`MUC_USER`).
    pub(crate) fn to_element(&self, namespace: &str) -> Element {
        let text = |name, text: &Option<String>| text.as_ref().map(|text| Element::new(name, namespace).with_text(text));
        Element::new("destroy", namespace)
            .with_some("jid", self.alternate.as_ref().map(|jid| jid.as_str()))
            .with_children(text("password", &self.password))
            .with_children(text("reason", &self.reason))
    }
}

/// Turns an occupant's unavailable presence into the one that announces the room's destruction.
pub(crate) fn shown(leaving: Shown, destruction: &Destruction) -> Shown {
    Shown { destroyed: Some(Box::new(destruction.clone())), affiliation: Affiliation::None, ..leaving }
}

/// Destroys the room. Each occupant gets only its own unavailable presence, not those of the other occupants.
pub(crate) fn apply(room: &mut Room, destruction: &Destruction) -> Vec<Effect> {
    let jid = room.jid().clone();
    let Some(existing) = room.existing.take() else { return Vec::new() };
    room.tombstone = room_tombstone::of(&existing, destruction);
    let farewell = |occupant: &Arc<Occupant>| {
        let shown = shown(Shown::leaving(&jid, &existing, occupant), destruction);
        let to = Audience::Occupant(occupant.nick.clone());
        let left = occupant.jids().map(|jid| Effect::Seat(SeatChange::Left(jid.clone())));
        std::iter::once(Effect::Send { to, what: What::Presence(Box::new(shown)) }).chain(left).collect::<Vec<_>>()
    };
    existing.occupants.values().flat_map(farewell).collect()
}

//! XEP-0317, hats: room-specific titles such as "Speaker", which admins assign to users. Presences show them to everybody. The
//! commands are in `hat_commands`.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Field, FieldKind, Fragment, keyed_hash, ns};
use rpds::RedBlackTreeMapSync;

use crate::change::{Change, Entry, HatChange, HatStep};
use crate::effect::{Audience, Effect, Shown, What};
use crate::features::{commands, presence};
use crate::occupant::Occupant;
use crate::room::{Room, RoomState};
use crate::status::StatusCode;

/// The length in bytes of the hash over a room's list of hats. The examples in XEP-0317 use the same length.
const HASH_BYTES: usize = 20;

/// A hat (XEP-0317), and the accounts that wear it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hat {
    /// The name that clients display.
    pub title: String,
    /// The hat's colour as a hue angle in degrees (XEP-0392), exactly as the admin submitted it.
    pub hue: Option<String>,
    /// The accounts that wear the hat, whether they are in the room or not.
    pub wearers: BTreeSet<BareJid>,
}

/// All hats of a room, by URI.
pub type Hats = RedBlackTreeMapSync<String, Arc<Hat>>;

/// Applies a change of hats. Rebroadcasts the presence of each occupant whose hats changed, then sends the admin the command's
/// result. If a hat was created, edited or destroyed, all occupants get status 104 (§3.2).
pub(crate) fn apply(room: &mut Room, change: &HatChange, entry: &Entry) -> Vec<Effect> {
    let result = change.execution.as_ref().and_then(|execution| commands::completed(room, execution, entry));
    let jid = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let former = existing.hats.clone();
    take_step(&mut existing.hats, &change.step);
    let is_concerned = |occupant: &&Arc<Occupant>| worn(&former, &occupant.jid) != worn(&existing.hats, &occupant.jid);
    let announced = |occupant: &Arc<Occupant>| presence::announce(existing, Shown::of(&jid, existing, occupant), occupant.role);
    let mut effects: Vec<Effect> = existing.occupants.values().filter(is_concerned).flat_map(announced).collect();
    effects.extend(result);
    if matches!(change.step, HatStep::Create { .. } | HatStep::Destroy { .. }) {
        let codes = What::Codes { room: jid, codes: vec![StatusCode::Configured] };
        effects.push(Effect::Send { to: Audience::Everyone, what: codes });
    }
    effects
}

fn take_step(hats: &mut Hats, step: &HatStep) {
    match step {
        HatStep::Create { uri, title, hue } => {
            let wearers = hats.get(uri).map(|hat| hat.wearers.clone()).unwrap_or_default();
            hats.insert_mut(uri.clone(), Arc::new(Hat { title: title.clone(), hue: hue.clone(), wearers }));
        }
        HatStep::Destroy { uri } => drop(hats.remove_mut(uri)),
        HatStep::Assign { jid, uri } => change_wearers(hats, uri, |wearers| wearers.insert(jid.clone())),
        HatStep::Unassign { jid, uri } => change_wearers(hats, uri, |wearers| wearers.remove(jid)),
        HatStep::Forget { jid } => {
            let worn = hats.iter().filter(|(_, hat)| hat.wearers.contains(jid)).map(|(uri, _)| uri.clone());
            let worn: Vec<String> = worn.collect();
            worn.iter().for_each(|uri| change_wearers(hats, uri, |wearers| wearers.remove(jid)));
        }
    }
}

fn change_wearers(hats: &mut Hats, uri: &str, change: impl FnOnce(&mut BTreeSet<BareJid>) -> bool) {
    let Some(hat) = hats.get(uri) else { return };
    let mut hat = Hat::clone(hat);
    if change(&mut hat.wearers) {
        hats.insert_mut(uri.to_owned(), Arc::new(hat));
    }
}

/// §3.1: the hats of an account, as its presence shows them; `None` if it wears none.
pub(crate) fn worn(hats: &Hats, jid: &BareJid) -> Option<Fragment> {
    if hats.is_empty() {
        return None;
    }
    let worn: Vec<Element> = hats.iter().filter(|(_, hat)| hat.wearers.contains(jid)).map(element).collect();
    (!worn.is_empty()).then(|| Fragment::of([&Element::new("hats", ns::HATS).with_children(worn)]))
}

fn element((uri, hat): (&String, &Arc<Hat>)) -> Element {
    Element::new("hat", ns::HATS).with("title", &hat.title).with("uri", uri).with_some("hue", hat.hue.as_deref())
}

/// §2: the `muc#roominfo` field with a hash of the room's list of hats; `None` if the room has no hats.
pub(crate) fn info(existing: &RoomState) -> Option<Field> {
    let listed: Vec<Element> = existing.hats.iter().map(element).collect();
    if listed.is_empty() {
        return None;
    }
    let hash = keyed_hash(&existing.occupant_key, Fragment::of(&listed).as_str());
    let digits = hex::encode(&hash[..HASH_BYTES]);
    Some(Field::new(FieldKind::TextSingle, "hats#hash", &digits).label("Hash of the room's hats"))
}

/// The change that removes all hats from a deleted account; `None` if it wears no hat.
pub(crate) fn forgetting(existing: &RoomState, account: &BareJid) -> Option<Change> {
    worn(&existing.hats, account)?;
    Some(Change::Hat(HatChange { execution: None, step: HatStep::Forget { jid: account.clone() } }))
}

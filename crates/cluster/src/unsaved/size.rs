//! Estimates the bytes that a request adds to the next checkpoint. A request of size 0 always passes: a slow store must not keep
//! users from talking, logging in, deleting data, or defending themselves.

use conclave_accounts::{AccountStep, DataChange};
use conclave_muc::change::{HatStep, Item, Moderation};
use conclave_muc::{Affiliation, Change, Outcome, RequestChange};
use conclave_xmpp::{PresenceKind, Stanza};

/// What a record counts besides its long texts. The work of the store depends more on the number of records than on their size.
pub(crate) const RECORD_BYTES: usize = 1024;

/// The size of a stanza to a room.
pub(crate) fn of_outcome(outcome: &Outcome) -> usize {
    let (Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) = outcome else { return 0 };
    let of_moderation = |moderation: &Moderation| of_items(&moderation.items);

    match change {
        Change::Moderate(moderation) if is_single_ban(moderation) => 0,
        Change::Moderate(moderation) => of_moderation(moderation),
        Change::Configure(configuration) => configuration.ranks.as_ref().map_or(0, of_moderation),
        Change::Invite(invited) => {
            RECORD_BYTES * invited.remembered.len() + invited.memberships.as_ref().map_or(0, of_moderation)
        }
        Change::Create(room) => RECORD_BYTES + of_items(&room.items),
        Change::VCard(Some(vcard)) => RECORD_BYTES + vcard.content.as_str().len(),
        Change::Hat(hat) if matches!(hat.step, HatStep::Create { .. } | HatStep::Assign { .. }) => RECORD_BYTES,
        Change::Register { .. } => RECORD_BYTES,
        Change::Request(RequestChange::Made(request)) => RECORD_BYTES + request.text.len(),
        _ => 0,
    }
}

/// A list of bans counts, because it takes as long to store as a list of members.
fn is_single_ban(moderation: &Moderation) -> bool {
    matches!(moderation.items[..], [Item::Affiliation { affiliation: Affiliation::Outcast, .. }])
}

/// The size of changes of roles and affiliations.
pub(crate) fn of_items(items: &[Item]) -> usize {
    let of_item = |item: &Item| match item {
        Item::Role { .. } | Item::Mute { .. } | Item::Affiliation { affiliation: Affiliation::None, .. } => 0,
        Item::Affiliation { reason, .. } => RECORD_BYTES + reason.as_ref().map_or(0, String::len),
    };
    items.iter().map(of_item).sum()
}

/// The size of a stanza from or to an account, which has led to `steps`.
pub(crate) fn of_stanza(stanza: &Stanza, steps: &[AccountStep]) -> usize {
    let may_add = match stanza {
        Stanza::Iq(_) => !is_removal_or_single_block(steps),
        Stanza::Presence(presence) => presence.kind == PresenceKind::Subscribe,
        Stanza::Message(_) => false,
    };
    if may_add { of_steps(steps) } else { 0 }
}

/// The removal of a contact may change its record first, to cancel its subscriptions.
fn is_removal_or_single_block(steps: &[AccountStep]) -> bool {
    let blocks = steps.iter().filter(|step| matches!(step, AccountStep::Data(_, DataChange::Blocked(_, Some(())))));
    blocks.count() == 1 || steps.iter().any(|step| matches!(step, AccountStep::Data(_, DataChange::Contact(_, None))))
}

/// The size of the users' data that `steps` store.
pub(crate) fn of_steps(steps: &[AccountStep]) -> usize {
    let of_step = |step: &AccountStep| match step {
        AccountStep::Data(_, change) => of_data(change),
        AccountStep::File(_, Some(_)) => RECORD_BYTES,
        _ => 0,
    };
    steps.iter().map(of_step).sum()
}

fn of_data(change: &DataChange) -> usize {
    let texts: usize = match change {
        DataChange::VCard(Some(vcard)) => vcard.as_str().len(),
        DataChange::Item((_, id), Some(item)) => item.bytes(id),
        DataChange::Contact(_, Some(contact)) => {
            let groups: usize = contact.groups.iter().map(|group| group.len()).sum();
            groups + contact.full_name.as_ref().map_or(0, |name| name.as_str().len())
        }
        DataChange::Request(_, Some(request)) => request.rest.len(),
        DataChange::Blocked(_, Some(())) | DataChange::Node(_, Some(_)) | DataChange::Subscriber(_, Some(_)) => 0,
        _ => return 0,
    };
    RECORD_BYTES + texts
}

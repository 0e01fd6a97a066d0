//! When each membership began. Unread counts begin there, and so do the archive and the history if the room says so.
//! Since feature level 22.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Feature, Timestamp};
use rpds::RedBlackTreeMapSync;

use crate::affiliation::{Affiliate, Affiliation};
use crate::change::{Change, MembershipDate};
use crate::config::{ConfigField, show_boolean};
use crate::effect::Effect;
use crate::import_export;
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq};
use crate::room::{Outcome, Room, RoomState};
use crate::state::affiliate_in;

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_archivesincemembership",
    needs: Some(Feature::MembershipDates),
    show: |var, config| {
        show_boolean(var, "Members read no messages from before their membership", config.archive_since_membership)
    },
    set: |config, field, _| {
        config.archive_since_membership = field.boolean()?;
        Ok(())
    },
};

impl Change {
    /// Whether this change sends the room a message.
    pub fn is_message(&self) -> bool {
        matches!(self, Change::Message(_) | Change::Subject { .. } | Change::Announce(_) | Change::Retract(_))
    }

    /// Whether this change can make somebody a member.
    pub fn may_begin_membership(&self) -> bool {
        match self {
            Change::Admit(_)
            | Change::Invite(_)
            | Change::Moderate(_)
            | Change::Register { .. }
            | Change::Create(_)
            | Change::Configure(_) => true,

            Change::Join(_)
            | Change::Token(_)
            | Change::Leave(_)
            | Change::Presence(_)
            | Change::Rename(_)
            | Change::Message(_)
            | Change::Retract(_)
            | Change::TrimHistory(_)
            | Change::Trim(_)
            | Change::Import(_)
            | Change::ImportSubject(_)
            | Change::ImportDates(_)
            | Change::Announce(_)
            | Change::Subject { .. }
            | Change::Private(_)
            | Change::Reaffirm(_)
            | Change::Unmute(_)
            | Change::Unregister { .. }
            | Change::Request(_)
            | Change::Destroy(_)
            | Change::VCard(_)
            | Change::Hat(_)
            | Change::Detach { .. }
            | Change::Reattach { .. }
            | Change::Expire { .. }
            | Change::Lost { .. } => false,
        }
    }
}

/// Dates the records that an entry has changed. `before` has the records before it.
///
/// A promotion, a demotion to member, and a member's own record in place of its domain's all continue a membership.
pub(crate) fn note(existing: &mut RoomState, before: &RedBlackTreeMapSync<BareJid, Arc<Affiliate>>, now: Timestamp) {
    // Without a date, most records of a large room share their memory. With the option, an import may add a past later.
    let has_past = existing.archive.is_some() || !existing.history.is_empty();
    let needs_date = has_past || existing.config.archive_since_membership;

    for jid in &existing.derived.index.changed.clone() {
        let former = affiliate_in(before, &existing.config, jid).filter(|former| former.affiliation >= Affiliation::Member);
        set(existing, jid, former.map_or(needs_date.then_some(now), |former| former.since));
    }
}

fn set(existing: &mut RoomState, jid: &BareJid, since: Option<Timestamp>) {
    let member = existing.affiliates.get(jid).filter(|record| record.affiliation >= Affiliation::Member);
    if let Some(member) = member.filter(|member| member.since != since) {
        existing.set_affiliate(jid, Affiliate { since, ..Affiliate::clone(member) });
    }
}

/// The time of the oldest message that can be unread for `jid`.
pub(crate) fn unread_since(existing: &RoomState, jid: &BareJid, now: Timestamp) -> Option<Timestamp> {
    // A date in the future is from a clock that has since been set back. It would make every new message read.
    existing.affiliate_of(jid)?.since.filter(|since| *since <= now)
}

/// The time of the oldest message that the room's option lets `jid` read.
pub(crate) fn readable_since(existing: &RoomState, jid: &BareJid, context: &Context) -> Option<Timestamp> {
    if !existing.config.archive_since_membership {
        return None;
    }

    match existing.authority(jid, &context.service) {
        // They must find what they are to moderate.
        Affiliation::Owner | Affiliation::Admin => None,
        Affiliation::Member => existing.affiliate_of(jid)?.since,
        // Otherwise a member of an open room would read more by giving up the membership.
        Affiliation::None | Affiliation::Outcast => Some(context.now.plus(1)),
    }
}

/// The child of an `<item/>` in a room's file that dates the membership.
pub(crate) fn mark(since: Timestamp) -> Element {
    Element::new("member-since", import_export::NS).with("stamp", &since.to_string())
}

pub(crate) fn is_mark(child: &Element) -> bool {
    child.is("member-since", import_export::NS)
}

/// Dates memberships as the `<item/>` elements of a room's file do. One without a mark has no beginning.
pub(super) fn decide_import(iq: &RoomIq) -> Result<Outcome, Refusal> {
    iq.context.check_level(Feature::MembershipDates)?;

    let mut dates = Vec::new();
    for item in iq.payload.children() {
        // The import has reported an item without a valid JID, and has made no member of it.
        let Ok(jid) = iq.context.service.address(item.attribute("jid").unwrap_or_default()) else { continue };
        let jid = iq.existing.as_listed(&jid.to_bare());

        let stamp = item.children().find(|child| is_mark(child)).map(|mark| mark.attribute("stamp").unwrap_or_default());
        let invalid = || Refusal::bad_request(format!("the membership of {jid} has no valid date"));
        let since = stamp.map(|stamp| Timestamp::parse(stamp).ok_or_else(invalid)).transpose()?;

        if iq.existing.affiliates.get(&jid).is_some_and(|member| member.since != since) {
            dates.push(MembershipDate { jid, since });
        }
    }
    Ok(if dates.is_empty() { iq.result(None) } else { Outcome::Log(Change::ImportDates(dates)) })
}

pub(crate) fn apply_import(room: &mut Room, dates: &[MembershipDate]) -> Vec<Effect> {
    if let Some(existing) = room.existing.as_deref_mut() {
        dates.iter().for_each(|date| set(existing, &date.jid, date.since));
    }
    Vec::new()
}

//! Rooms that are attached to groups of accounts ("teams"). A group's members get marked memberships, and the group takes back only
//! those. The room stores nothing else: its home knows the groups.

use std::ops::Bound;

use conclave_xmpp::{BareJid, Condition, Timestamp};

use crate::affiliation::Affiliation;
use crate::change::{Change, Item, Moderation};
use crate::config::RoomConfig;
use crate::features::{admin, affiliation_change, nickname};
use crate::planted::{self, Bug};
use crate::refusal::Refusal;
use crate::request::{RoomIq, Service};
use crate::room::{Outcome, Room, RoomState};
use crate::spellings;

/// The groups to which one room is attached.
pub trait RoomTeams {
    /// The name of one of them.
    fn any_name(&self) -> Option<&str>;
    /// The name of one that has `account`.
    fn name_for(&self, account: &BareJid) -> Option<&str>;
}

/// What makes some affiliations of a room agree with its groups.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct MemberUpdate {
    /// The memberships to grant and to take back.
    pub items: Vec<Item>,
    /// How many accounts found no space in the room's lists.
    pub unfit: u64,
    /// Whether a grant was left out, because additions had to wait.
    pub is_deferred: bool,
}

impl MemberUpdate {
    /// The changes to log, of up to `items_max` items each. They stay out of the moderation log, where a large group would displace
    /// all else.
    pub fn changes(&self, items_max: usize) -> impl Iterator<Item = Change> {
        self.items
            .chunks(items_max)
            .map(|items| Change::Moderate(Moderation { actor: None, items: items.to_vec(), is_noted: false }))
    }
}

impl Moderation {
    /// Whether a group may have to grant or take back memberships afterwards: a record goes, or that of a domain changes.
    pub fn matters_to_teams(&self) -> bool {
        self.items.iter().any(|item| match item {
            Item::Affiliation { jid, affiliation, .. } => *affiliation == Affiliation::None || jid.local().is_none(),
            Item::Role { .. } | Item::Mute { .. } => false,
        })
    }
}

impl Room {
    /// Whether this is the room that was created at `created`, and has the options that a group needs.
    pub fn suits_team(&self, created: Option<Timestamp>) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.created == created && unmet_need(&existing.config).is_none())
    }

    /// Whether any membership is a group's.
    pub fn has_team_members(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.derived.index.team_members > 0)
    }

    /// The accounts and domains that have an affiliation, ascending from `start`.
    pub fn affiliated_from(&self, start: Bound<BareJid>) -> impl Iterator<Item = &BareJid> {
        let range = self.existing.as_deref().map(|existing| existing.affiliates.range::<BareJid, _>((start, Bound::Unbounded)));
        range.into_iter().flatten().map(|(jid, _)| jid)
    }

    /// The affiliation of an account: its own, a group's, or that of its domain.
    pub fn affiliation_of(&self, account: &BareJid) -> Affiliation {
        self.existing.as_deref().map_or(Affiliation::None, |existing| existing.affiliation(account))
    }

    /// Compares the affiliations of `accounts` with the room's groups. Without `may_add`, it only takes memberships back.
    pub fn follow_teams(&self, teams: &dyn RoomTeams, accounts: &[&BareJid], may_add: bool, service: &Service) -> MemberUpdate {
        let mut update = MemberUpdate::default();
        let Some(mut existing) = self.existing.as_deref().cloned() else { return update };

        for &account in accounts {
            let is_due = teams.name_for(account).is_some() && !is_domain_banned(&existing, account);
            let record = spellings::record(&existing.affiliates, account).filter(|record| !record.is_of_domain);
            let is_marked = record.map(|record| record.is_of_team);

            match (is_due, is_marked) {
                (true, None) if admin::check_places(&existing, 1).is_err() => update.unfit += 1,
                (true, None) if !may_add => update.is_deferred = true,
                (true, None) | (false, Some(true)) => {
                    let item = membership(&existing, account, is_due, service);
                    admin::apply_item(self.jid(), &mut existing, &item, None);
                    update.items.push(item);
                }
                (true, Some(_)) | (false, None | Some(false)) => {}
            }
        }
        update
    }

    /// Refuses a requested change that would undo the work of the room's groups.
    ///
    /// The marks count as well as `teams`, because a home with old meta may not know the group yet.
    pub fn check_teams(&self, teams: &dyn RoomTeams, change: &Change) -> Result<(), Refusal> {
        let Some(existing) = self.existing.as_deref() else { return Ok(()) };
        match change {
            Change::Moderate(moderation) => check_removals(existing, teams, moderation),
            Change::Configure(configuration) => match unmet_need(&configuration.config) {
                Some(need) if teams.any_name().is_some() || self.has_team_members() => {
                    let group = described(teams.any_name());
                    Err(Refusal::not_acceptable(format!("this room belongs to {group}, so it must stay {need}; detach it first")))
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }
}

/// Tells an operator whether a group can have this room, and what tells it from a later room of its name.
pub(crate) fn decide_check(iq: &RoomIq) -> Result<Outcome, Refusal> {
    if let Some(need) = unmet_need(&iq.existing.config) {
        return Err(Refusal::not_acceptable(format!("the room of a group must be {need}; change its options first")));
    }

    let created = iq.existing.created.map(|created| created.to_string());
    let unused = is_unused(iq.existing).then_some("true");
    Ok(iq.result(Some(&iq.payload.clone().with_some("created", created.as_deref()).with_some("unused", unused))))
}

/// Marks plain memberships as a group's. The asking node has checked that the group has the room and the accounts.
pub(crate) fn decide_adoption(iq: &RoomIq) -> Outcome {
    let accounts = iq.payload.children().filter_map(|item| item.attribute("jid")).map(BareJid::from_stored);
    let is_own = |account: &BareJid| {
        let record = spellings::record(&iq.existing.affiliates, account);
        record.is_some_and(|record| record.affiliation == Affiliation::Member && !record.is_of_team)
    };

    let adopted = accounts.filter(is_own).take(admin::ITEMS_MAX);
    let items = Vec::from_iter(adopted.map(|account| membership(iq.existing, &account, true, &iq.context.service)));
    if items.is_empty() {
        return iq.result(None);
    }
    Outcome::Log(Change::Moderate(Moderation { actor: None, items, is_noted: false }))
}

/// Whether the room has no users, and nothing that earlier users have written.
fn is_unused(existing: &RoomState) -> bool {
    let has_users = existing.affiliates.values().any(|affiliate| affiliate.affiliation != Affiliation::None);
    if planted::is(Bug::TeamTakesUsedRoom) {
        return !has_users;
    }

    let has_messages = existing.archive.is_some() || !existing.history.is_empty() || existing.subject.is_some();
    !has_users && !has_messages && existing.invite_tokens.is_empty()
}

/// A temporary room would lose the members, an open one would keep a removed member, and no bookmark has the password.
fn unmet_need(config: &RoomConfig) -> Option<&'static str> {
    let needs = [
        (config.persistent, "persistent"),
        (config.members_only, "members-only"),
        (config.secret.is_none(), "without a password"),
    ];
    needs.into_iter().find(|(is_met, _)| !is_met).map(|(_, need)| need)
}

/// An account's record outranks that of its domain, so a group's membership would get around this ban.
fn is_domain_banned(existing: &RoomState, account: &BareJid) -> bool {
    let record = spellings::record(&existing.affiliates, &BareJid::from_stored(account.domain()));
    record.is_some_and(|record| record.affiliation == Affiliation::Outcast)
}

/// The item that grants a marked membership, or takes it back.
fn membership(existing: &RoomState, account: &BareJid, is_granted: bool, service: &Service) -> Item {
    let affiliation = if is_granted { Affiliation::Member } else { Affiliation::None };
    let listed = existing.as_listed(account);
    let nick = nickname::own_reserved(existing, &listed).filter(|_| is_granted).cloned();

    let mut item = affiliation_change::with_consequences(existing, service, listed, affiliation, nick, None);
    if let Item::Affiliation { is_of_team, .. } = &mut item {
        *is_of_team = is_granted;
    }
    item
}

fn check_removals(existing: &RoomState, teams: &dyn RoomTeams, moderation: &Moderation) -> Result<(), Refusal> {
    for item in &moderation.items {
        if let Item::Affiliation { jid, affiliation: Affiliation::None, .. } = item
            && existing.is_team_member(jid)
        {
            let group = described(teams.name_for(jid));
            let text = format!("{jid} is a member through {group}; only a removal from the group or a ban ends that");
            return Err(Refusal::new(Condition::NotAllowed, text));
        }
    }
    Ok(())
}

fn described(name: Option<&str>) -> String {
    name.map_or_else(|| "a group".to_owned(), |name| format!("the group \"{name}\""))
}

impl RoomState {
    /// Whether the record of `listed` has the mark of a group.
    pub(crate) fn is_team_member(&self, listed: &BareJid) -> bool {
        self.affiliates.get(listed).is_some_and(|record| record.is_of_team)
    }
}

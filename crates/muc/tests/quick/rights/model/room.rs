//! The model of a room that exists.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::{Affiliation, Role};

use super::Tombstone;
use crate::rights::steps::{RoomOption, Step, USERS, User};

#[derive(Default)]
pub(super) struct Room {
    pub messages: usize,
    pub applicants: BTreeSet<User>,
    options: Options,
    is_attached: bool,
    own_affiliations: BTreeMap<User, Affiliation>,
    domain_affiliation: Option<Affiliation>,
    members_by_group: BTreeSet<User>,
    /// How many messages the room had when the membership of a listed user began.
    missed: BTreeMap<User, usize>,
    missed_by_domain: usize,
    seats: BTreeMap<User, Seat>,
    /// Each muted user, and whether the end of the mute owes it voice.
    mutes: BTreeMap<User, bool>,
}

#[derive(Clone, Copy, Default)]
struct Options {
    moderated: bool,
    members_only: bool,
    persistent: bool,
    password: bool,
    keep_archive: bool,
    archive_since_membership: bool,
    takes_requests: bool,
    guests: Option<Role>,
}

struct Seat {
    role: Role,
    assigned: Option<Role>,
    has_first_role: bool,
}

impl Options {
    fn suit_a_group(self) -> bool {
        self.persistent && self.members_only && !self.password
    }
}

impl Room {
    pub fn owned_by(user: User) -> Room {
        let mut room = Room::default();
        room.affiliate(user, Affiliation::Owner);
        room.enter(user, None);
        room
    }

    pub fn of_service(kept_messages: usize) -> Room {
        let inherits = kept_messages > 0;
        let options = Options { persistent: true, members_only: inherits, keep_archive: inherits, ..Options::default() };
        Room { options, messages: kept_messages, ..Room::default() }
    }

    pub fn of_group() -> Room {
        Room { options: Options { persistent: true, members_only: true, ..Options::default() }, ..Room::default() }
    }

    pub fn has_ended(&self) -> bool {
        !self.options.persistent && self.seats.is_empty()
    }

    pub fn tombstone(&self) -> Option<Tombstone> {
        let kept_messages = if self.options.keep_archive { self.messages } else { 0 };
        self.options.persistent.then_some(Tombstone { kept_messages })
    }

    pub fn affiliation(&self, user: User) -> Affiliation {
        // A room without guests refuses them, whatever their affiliation.
        let is_admitted_guest = user == User::Guest && self.options.guests.is_some();
        let by_domain = self.domain_affiliation.filter(|domain| !is_admitted_guest || *domain == Affiliation::Outcast);
        self.listed_affiliation(user).or(by_domain).unwrap_or(Affiliation::None)
    }

    fn listed_affiliation(&self, user: User) -> Option<Affiliation> {
        let by_group = self.members_by_group.contains(&user).then_some(Affiliation::Member);
        self.own_affiliations.get(&user).copied().or(by_group)
    }

    pub fn role(&self, user: User) -> Role {
        self.seats.get(&user).map_or(Role::None, |seat| seat.role)
    }

    pub fn admits(&self, user: User) -> bool {
        self.due_role(user) != Role::None && !self.options.password
    }

    pub fn shows_archive_to(&self, user: User) -> bool {
        self.admits(user) || self.affiliation(user) == Affiliation::Owner
    }

    pub fn readable(&self, user: User) -> usize {
        if !self.options.archive_since_membership || self.is_admin(user) {
            return self.messages;
        }
        self.missed_by(user).map_or(0, |missed| self.messages - missed)
    }

    /// `None` unless the user is a member, or more.
    fn missed_by(&self, user: User) -> Option<usize> {
        let missed = self.missed.get(&user).copied().unwrap_or(self.missed_by_domain);
        (self.affiliation(user) >= Affiliation::Member).then_some(missed)
    }

    /// Makes a change, and notes the memberships that it begins.
    pub fn dating_members(&mut self, change: impl FnOnce(&mut Room)) {
        let before = USERS.map(|user| self.missed_by(user));
        let had_domain = self.domain_affiliation == Some(Affiliation::Member);
        change(self);

        if !had_domain {
            self.missed_by_domain = self.messages;
        }
        let listed = USERS.into_iter().zip(before).filter(|(user, _)| self.listed_affiliation(*user).is_some());
        self.missed = listed.map(|(user, before)| (user, before.unwrap_or(self.messages))).collect();
    }

    fn is_admin(&self, user: User) -> bool {
        self.affiliation(user) >= Affiliation::Admin
    }

    /// The role that a user has without a grant of its own: the lowest that any rule allows.
    fn due_role(&self, user: User) -> Role {
        if self.is_admin(user) {
            return Role::Moderator;
        }

        let is_stranger = self.affiliation(user) == Affiliation::None;
        let limits = [
            (self.affiliation(user) == Affiliation::Outcast).then_some(Role::None),
            (is_stranger && self.options.members_only).then_some(Role::None),
            (is_stranger && self.options.moderated).then_some(Role::Visitor),
            (user == User::Guest).then_some(self.options.guests.unwrap_or(Role::None)),
            self.mutes.contains_key(&user).then_some(Role::Visitor),
            self.seats.get(&user).and_then(|seat| seat.assigned),
        ];
        limits.into_iter().flatten().fold(Role::Participant, Role::min)
    }

    pub fn enter(&mut self, user: User, assigned: Option<Role>) {
        let follows_backend = !self.is_admin(user) && !self.mutes.contains_key(&user);
        let role = assigned.filter(|_| follows_backend).unwrap_or(self.due_role(user));
        self.seats.entry(user).or_insert(Seat { role, assigned, has_first_role: true });
    }

    pub fn set_role(&mut self, user: User, role: Role) {
        if role == Role::None {
            self.seats.remove(&user);
        } else if let Some(seat) = self.seats.get_mut(&user) {
            seat.has_first_role &= seat.role == role;
            seat.role = role;
        }
    }

    fn raise(&mut self, user: User) {
        self.set_role(user, self.role(user).max(self.due_role(user)));
    }

    fn lower(&mut self, user: User) {
        self.set_role(user, self.role(user).min(self.due_role(user)));
    }

    pub fn run(&mut self, step: Step) {
        match step {
            Step::Post => self.messages += 1,
            Step::Configure(option) => self.configure(option),
            Step::Affiliate(user, affiliation) => self.affiliate(user, affiliation),
            Step::AffiliateDomain(affiliation) => self.affiliate_domain(affiliation),
            Step::GiveRole(user, Role::None) => self.set_role(user, Role::None),
            Step::GiveRole(user, role) if !self.is_admin(user) && ![Role::None, role].contains(&self.role(user)) => {
                self.mutes.remove(&user);
                self.set_role(user, role);
            }
            Step::Mute(user) if !self.is_admin(user) => self.mute(user),
            Step::Register(user) if self.options.takes_requests && user != User::Guest => _ = self.applicants.insert(user),
            Step::Approve(user) if self.applicants.contains(&user) => self.affiliate(user, Affiliation::Member),
            Step::Decline(user) => _ = self.applicants.remove(&user),
            Step::Expire => {
                self.applicants.clear();
                self.expire_mutes();
            }
            Step::DeleteAccount(user) => {
                self.applicants.remove(&user);
                self.own_affiliations.remove(&user);
                self.seats.remove(&user);
                self.mutes.remove(&user);
            }
            Step::CreateGroup if self.messages > 0 || !self.own_affiliations.is_empty() || self.domain_affiliation.is_some() => {}
            Step::CreateGroup | Step::AttachGroup => self.is_attached = self.options.suit_a_group(),
            Step::DeleteGroup => self.is_attached = false,
            _ => {}
        }
    }

    /// Updates the group's memberships, and removes all who may no longer be in the room. Only the unaffiliated wait.
    pub fn follow(&mut self, group: &BTreeSet<User>) {
        let grants = self.is_attached && self.domain_affiliation != Some(Affiliation::Outcast);
        let members = group.iter().filter(|user| grants && !self.own_affiliations.contains_key(user));
        self.members_by_group = members.copied().collect();

        for user in USERS {
            if self.due_role(user) == Role::None {
                self.seats.remove(&user);
            }
            if self.affiliation(user) != Affiliation::None {
                self.applicants.remove(&user);
            }
        }
    }

    fn configure(&mut self, option: RoomOption) {
        let old = self.options;
        let new = match option {
            RoomOption::Moderated(moderated) => Options { moderated, ..old },
            RoomOption::MembersOnly(members_only) => Options { members_only, ..old },
            RoomOption::Persistent(persistent) => Options { persistent, ..old },
            RoomOption::Password(password) => Options { password, ..old },
            RoomOption::KeepArchive(keep_archive) => Options { keep_archive, ..old },
            RoomOption::ArchiveSinceMembership(is_on) => Options { archive_since_membership: is_on, ..old },
            RoomOption::JoinRequests(takes_requests) => Options { takes_requests, ..old },
            RoomOption::Guests(guests) => Options { guests, ..old },
        };
        let needs_persistence = new.takes_requests || !self.applicants.is_empty();
        if (self.is_attached && !new.suit_a_group()) || (needs_persistence && !new.persistent) {
            return;
        }
        self.options = new;

        if old.moderated && !new.moderated {
            USERS.into_iter().for_each(|user| self.raise(user));
        }
        if new.guests > old.guests {
            self.raise(User::Guest);
        }
        if new.guests < old.guests && self.role(User::Guest) != Role::Moderator {
            self.lower(User::Guest);
        }
    }

    fn affiliate(&mut self, user: User, new: Affiliation) {
        let old = self.affiliation(user);
        let is_last_owner = USERS.into_iter().filter(|other| self.affiliation(*other) == Affiliation::Owner).eq([user]);
        let undoes_group = new == Affiliation::None && self.members_by_group.contains(&user);
        if Some(new) == self.listed_affiliation(user) || is_last_owner || undoes_group {
            return;
        }

        match new {
            Affiliation::None => self.own_affiliations.remove(&user),
            _ => self.own_affiliations.insert(user, new),
        };
        self.follow_affiliation(user, old);
    }

    fn affiliate_domain(&mut self, new: Affiliation) {
        let old = USERS.map(|user| self.affiliation(user));
        self.domain_affiliation = Some(new).filter(|new| *new != Affiliation::None);

        for (user, old) in USERS.into_iter().zip(old) {
            self.follow_affiliation(user, old);
        }
    }

    fn follow_affiliation(&mut self, user: User, old: Affiliation) {
        match self.affiliation(user).cmp(&old) {
            Ordering::Greater => self.raise(user),
            Ordering::Equal => {}
            Ordering::Less => self.lower(user),
        }
    }

    fn mute(&mut self, user: User) {
        let can_lose_voice = user == User::Guest || self.affiliation(user) == Affiliation::Member;
        let has_borrowed_voice = can_lose_voice && self.due_role(user) == Role::Participant;
        let is_owed_voice = self.role(user) >= Role::Participant && !has_borrowed_voice;

        self.mutes.entry(user).or_insert(is_owed_voice);
        self.lower(user);
    }

    fn expire_mutes(&mut self) {
        for (user, is_owed_voice) in std::mem::take(&mut self.mutes) {
            let Some(seat) = self.seats.get(&user).filter(|seat| seat.role == Role::Visitor) else { continue };
            match seat.assigned {
                Some(assigned) if seat.has_first_role => self.set_role(user, assigned.min(Role::Participant)),
                _ if is_owed_voice => self.set_role(user, Role::Participant),
                _ => self.raise(user),
            }
        }
    }
}

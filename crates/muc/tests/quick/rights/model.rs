//! Who may enter, speak and read, by the manual. The model shares only the names of roles and affiliations with the product.

mod room;

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::{Affiliation, Role};

use super::steps::{Action, Answer, Step, User};
use super::{Access, Rights};
use room::Room;

#[derive(Default)]
pub struct Model {
    room: Option<Room>,
    tombstone: Option<Tombstone>,
    guards_joins: bool,
    guards_messages: bool,
    questions: BTreeMap<User, Question>,
    group: BTreeSet<User>,
}

#[derive(Clone, Copy)]
struct Tombstone {
    kept_messages: usize,
}

#[derive(Clone, Copy)]
struct Question {
    action: Action,
    is_room_absent: bool,
}

impl Model {
    pub fn rights(&self, user: User) -> Rights {
        let room = self.room.as_ref();
        let role = room.map_or(Role::None, |room| room.role(user));
        let is_inside = role != Role::None;

        let may_create = user != User::Guest && self.tombstone.is_none();
        let may_enter = room.map_or(may_create, |room| room.admits(user));
        let reads_from_outside = !self.guards_joins && room.is_some_and(|room| room.shows_archive_to(user));

        Rights {
            enter: access(is_inside || may_enter, self.guards_joins && !is_inside),
            speak: access(role >= Role::Participant, self.guards_messages),
            read: access(is_inside || reads_from_outside, false),
            readable: room.filter(|_| is_inside || reads_from_outside).map_or(0, |room| room.readable(user)),
            role,
            affiliation: room.map_or(Affiliation::None, |room| room.affiliation(user)),
            is_waiting: room.is_some_and(|room| room.applicants.contains(&user)),
        }
    }

    pub fn messages(&self) -> usize {
        self.room.as_ref().map_or(0, |room| room.messages)
    }

    pub fn run(&mut self, step: Step) {
        match step {
            Step::Send(user, action) if !self.questions.contains_key(&user) => self.send(user, action),
            Step::Answer(user, answer) => {
                if let (Some(question), Answer::Yes(role)) = (self.questions.remove(&user), answer) {
                    self.carry_out(user, question, role);
                }
            }
            Step::GuardJoins(is_on) => self.guards_joins = is_on,
            Step::GuardMessages(is_on) => self.guards_messages = is_on,
            Step::CreateRoom if self.room.is_none() => self.room = Some(Room::of_service(self.kept_messages())),
            Step::CreateGroup if self.room.is_none() && self.kept_messages() == 0 => self.room = Some(Room::of_group()),
            Step::DestroyRoom => {
                if let Some(room) = self.room.take() {
                    self.tombstone = room.tombstone();
                }
            }
            Step::AddToGroup(user) => _ = self.group.insert(user),
            Step::RemoveFromGroup(user) => _ = self.group.remove(&user),
            Step::DeleteAccount(user) => {
                self.group.remove(&user);
                self.questions.remove(&user);
            }
            _ => {}
        }

        if let Some(room) = &mut self.room {
            self.tombstone = None;
            room.dating_members(|room| room.run(step));
            room.dating_members(|room| room.follow(&self.group));
        }
        self.room.take_if(|room| room.has_ended());
    }

    fn kept_messages(&self) -> usize {
        self.tombstone.map_or(0, |tombstone| tombstone.kept_messages)
    }

    fn access_to(&self, user: User, action: Action) -> Access {
        match action {
            Action::Join => self.rights(user).enter,
            Action::Say => self.rights(user).speak,
            Action::Leave => Access::Granted,
        }
    }

    fn send(&mut self, user: User, action: Action) {
        let question = Question { action, is_room_absent: self.room.is_none() };
        if self.access_to(user, action) == Access::AsksBackend {
            self.questions.insert(user, question);
        } else {
            self.carry_out(user, question, None);
        }
    }

    /// A yes adds nothing to what the room allows by now.
    fn carry_out(&mut self, user: User, question: Question, assigned: Option<Role>) {
        if self.access_to(user, question.action) == Access::Refused {
            return;
        }

        match (&mut self.room, question.action) {
            (Some(room), Action::Join) => room.enter(user, assigned),
            (Some(room), Action::Say) => room.messages += 1,
            (Some(room), Action::Leave) => room.set_role(user, Role::None),
            (None, Action::Join) if question.is_room_absent && assigned.is_none() => self.room = Some(Room::owned_by(user)),
            (None, _) => {}
        }
    }
}

fn access(is_allowed: bool, is_guarded: bool) -> Access {
    match (is_allowed, is_guarded) {
        (false, _) => Access::Refused,
        (true, true) => Access::AsksBackend,
        (true, false) => Access::Granted,
    }
}

//! The join of a repair. The client gets only what differs from its [view](super::views) of the room.

use conclave_xmpp::{Element, Jid, Presence, PresenceKind, Stanza, ns};

use super::views::{self, OwnPresence, RoomView, ViewChange};
use super::{RepairStep, Repairing, Sign, sign_of};
use crate::remote::has_status;

impl Repairing<'_> {
    pub(super) fn view(&self) -> Option<&RoomView> {
        self.decision.view(self.session, &self.seat.occupant)
    }

    /// Whether the room's answer to a join can be compared with what the client knows.
    pub(super) fn has_list(&self) -> bool {
        self.view().is_some_and(|view| view.occupants.is_some())
    }

    /// The client's last wish, because the gap may have swallowed a change of nick, or its answer.
    pub(super) fn wanted_address(&self) -> &Jid {
        self.view().and_then(|view| view.own.asked.as_ref()).unwrap_or(&self.seat.occupant)
    }

    pub(super) fn join_room(mut self) {
        self.repair.awaits_subject = false;
        self.repair.has_whole_list = false;
        if self.has_list() {
            self.change_view(ViewChange::Doubt);
        }
        self.ask(RepairStep::Join);
    }

    /// Takes the refusal of the join for good, or the room's silence.
    pub(super) fn take_failed_join(mut self) {
        if let Some(view) = self.view().filter(|view| view.own.asked.is_some()) {
            self.change_view(ViewChange::Own(OwnPresence { asked: None, ..view.own.clone() }));
            return self.join_room();
        }
        if !self.repair.has_seat {
            return self.give_up();
        }

        // The user is still in the room, although its password may have changed.
        if self.has_list() {
            self.change_view(ViewChange::Unlist);
        }
        self.pause();
    }

    /// Takes a presence that is no error. Returns true if the client must not get it.
    pub(super) fn takes_presence(mut self, from: &Jid, stanza: &Stanza, presence: &Presence) -> bool {
        // The room's own presence has its avatar, and can precede the subject.
        if from.resource().is_none() {
            return false;
        }

        let is_available = presence.kind == PresenceKind::Available;
        let is_own = is_available && (sign_of(stanza) == Some(Sign::OwnPresence) || from.is_same(&self.seat.occupant));
        let is_joining = self.repair.step == RepairStep::Join;

        // The room was destroyed after its discovery, and our join has made a new one.
        if is_own && is_joining && has_status(stanza, "201") {
            self.give_up();
            return true;
        }

        let is_renamed = is_own && !from.is_same(&self.seat.occupant);
        if is_renamed && self.view().is_some() {
            self.tell_of_new_nick(from);
        }

        let is_known = !is_renamed && self.view().is_some_and(|view| view.has(from, stanza));
        if is_known {
            views::note_shown(self.decision, self.session, from, stanza);
        }

        self.repair.awaits_subject = is_own && self.has_list() && (is_joining || self.repair.step == RepairStep::Pause);
        match (is_own && is_joining, self.repair.epoch == self.decision.at.serial.epoch) {
            // A part of the list can have timed out while the shard had no home.
            (true, false) if self.has_list() => self.join_room(),
            (true, _) => self.pause(),
            (false, _) => self.save(),
        }
        is_known
    }

    /// Takes a line, and returns whether it is the subject of a join. That ends the list of occupants (XEP-0045 §7.1).
    pub(super) fn ends_join(&mut self, from: &Jid, line: &Stanza) -> bool {
        let is_awaited = std::mem::take(&mut self.repair.awaits_subject);
        if views::subject_digest(line).is_none() {
            return false;
        }

        let is_delayed = line.payloads().iter().any(|payload| payload.is("delay", ns::DELAY));
        let Some(view) = self.view().filter(|_| is_awaited) else { return is_delayed };

        // MongooseIM answers an occupant with its own presence alone, and somebody may change the subject just then.
        let has_others = view.listed().iter().filter(|occupant| !occupant.is_doubted).count() > 1;
        self.repair.has_whole_list = is_delayed || view.has(from, line) || has_others;
        self.repair.has_whole_list
    }

    /// Sends a leave for each occupant that the room has not listed.
    pub(super) fn tell_of_leaves(&mut self) {
        let Some(view) = self.view().filter(|_| self.repair.has_whole_list).cloned() else { return };

        for gone in view.listed().iter().filter(|occupant| occupant.is_doubted) {
            // A client would stop encrypting for a member whose leave has no affiliation.
            let item = Element::new("item", ns::MUC_USER).with("affiliation", &gone.affiliation).with("role", "none");
            self.send_to_client(&Jid::from_stored(&format!("{}/{}", view.room, gone.nick)), &leave([item]));
        }

        if view.listed().iter().any(|occupant| occupant.is_doubted) {
            self.change_view(ViewChange::RemoveDoubted);
        }
    }

    /// Stands in for the room's status 303 (XEP-0045 §7.6), unless the client has got that.
    fn tell_of_new_nick(&mut self, new: &Jid) {
        let old = self.seat.occupant.clone();
        let has_old = |directed: &[Jid]| directed.iter().any(|to| to.is_same(&old));
        if !self.decision.state.get(self.session).is_some_and(|bound| bound.is(|state| has_old(&state.directed))) {
            return;
        }

        let known = self.view().zip(old.resource()).and_then(|(view, nick)| view.occupant(nick));
        let item = Element::new("item", ns::MUC_USER)
            .with("affiliation", known.map_or("none", |known| &known.affiliation))
            .with_some("nick", new.resource())
            .with("role", "participant");
        let codes = ["303", "110"].map(|code| Element::new("status", ns::MUC_USER).with("code", code));

        self.deliver(&old, &leave([item].into_iter().chain(codes)));
    }

    fn change_view(&mut self, change: ViewChange) {
        self.decision.change_view(self.session, &self.seat.occupant, change);
    }
}

fn leave(details: impl IntoIterator<Item = Element>) -> Stanza {
    let payloads = vec![Element::new("x", ns::MUC_USER).with_children(details)];
    Stanza::Presence(Presence { head: Default::default(), kind: PresenceKind::Unavailable, payloads })
}

//! The join of a repair. The client gets only what differs from its [view](super::views) of the room.

use conclave_xmpp::{Element, Jid, Presence, PresenceKind, Stanza, ns};

use super::views::{self, KnownOccupant, NO_AFFILIATION, OwnPresence, RoomView, ViewChange};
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

    pub(super) fn knows_who_is_gone(&self) -> bool {
        self.repair.has_whole_list && self.has_list()
    }

    /// Those that the client has, and the room has not listed.
    pub(super) fn gone_occupants(&self) -> Vec<KnownOccupant> {
        let Some(view) = self.view().filter(|_| self.knows_who_is_gone()) else { return Vec::new() };
        view.listed().iter().filter(|occupant| occupant.is_doubted).cloned().collect()
    }

    /// The client's last wish, because the gap may have swallowed a change of nick, or its answer.
    pub(super) fn wanted_address(&self) -> &Jid {
        self.view().and_then(|view| view.own.asked.as_ref()).unwrap_or(&self.seat.occupant)
    }

    pub(super) fn join_room(mut self) {
        self.repair.awaits_subject = false;
        self.repair.has_whole_list = false;
        self.repair.has_relisted = false;
        self.repair.lists = 0;
        if self.has_list() {
            self.change_view(ViewChange::Doubt);
        }
        self.ask(RepairStep::Join);
    }

    /// Takes the refusal of the join for good.
    pub(super) fn take_refused_join(mut self) {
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

    /// Takes the timeout of the join at a room that has the seat. Its answer may still come, so the wanted nick stays. A room that
    /// has failed to list its occupants before is joined no more.
    pub(super) fn take_unanswered_join(mut self) {
        if self.seat.has_stale_list && self.has_list() {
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

        // Gajim fails on the new nick of somebody whose join it has missed. The presence under that nick follows.
        let is_stranger = self.is_stranger(from);
        if is_stranger && !is_available && has_status(stanza, "303") {
            return true;
        }

        let is_renamed = is_own && !from.is_same(&self.seat.occupant);
        if is_renamed && self.view().is_some() {
            self.tell_of_own_nick(from, presence);
        } else if is_stranger && is_available && !is_own {
            self.tell_of_new_nick(from, presence);
        }

        let is_known = !is_renamed && self.view().is_some_and(|view| view.has(from, stanza));
        if is_known {
            views::note_shown(self.decision, self.session, from, stanza);
            self.repair.has_relisted |= !is_own;
        }

        self.repair.awaits_subject = is_own && self.has_list() && (is_joining || self.repair.is_past_join());
        match (is_own && is_joining, self.repair.epoch == self.decision.at.serial.epoch) {
            // A part of the list can have timed out while the shard had no home.
            (true, false) if self.has_list() => self.join_room(),
            (true, _) => self.pause(),
            (false, _) => self.save(),
        }
        is_known
    }

    /// Takes a line. The subject of a join ends the list of occupants (XEP-0045 §7.1).
    pub(super) fn note_end_of_list(&mut self, from: &Jid, line: &Stanza) {
        let is_awaited = std::mem::take(&mut self.repair.awaits_subject) && views::subject_digest(line).is_some();
        let Some(view) = self.view().filter(|_| is_awaited) else { return };

        // MongooseIM answers an occupant with its own presence alone, and somebody may change the subject just then. It also echoes
        // the joins of our other seats, so a few known presences prove no list.
        let doubted = view.listed().iter().filter(|occupant| occupant.is_doubted).count();
        let has_most = self.repair.has_relisted && 2 * doubted <= view.listed().len();
        let ends_list = is_delayed(line) || view.has(from, line) || has_most;
        if !ends_list || self.repair.has_whole_list {
            return;
        }
        self.repair.has_whole_list = true;

        // An earlier presence, such as that of the nick's other device, has passed for the join's answer, and the list is late.
        if self.repair.step == RepairStep::Archive {
            self.repair.begin_pause(self.decision.at.clock);
        }
    }

    /// Whether a line may be the subject of a join. That can have an old id, and does not stand where the archive has it.
    pub(super) fn may_be_subject_of_join(&self, line: &Stanza) -> bool {
        let is_before_query = self.view().is_some() && self.repair.step != RepairStep::Archive;
        views::subject_digest(line).is_some() && (is_before_query || is_delayed(line))
    }

    /// Sends a leave for each occupant that the room has not listed.
    pub(super) fn tell_of_leaves(&mut self) {
        let gone_occupants = self.gone_occupants();
        if gone_occupants.is_empty() {
            return;
        }

        for gone in gone_occupants {
            // A client stops encrypting for the address in a leave without an affiliation. Other leaves need no address.
            let former_member = gone.address.as_ref().filter(|_| *gone.affiliation == *NO_AFFILIATION);
            let item = Element::new("item", ns::MUC_USER)
                .with("affiliation", &gone.affiliation)
                .with_some("jid", former_member.map(|address| address.as_str()))
                .with("role", "none");

            self.send_to_client(&self.address_of(&gone), &leave([item], None));
        }
        self.change_view(ViewChange::RemoveDoubted);
    }

    /// Stands in for the room's status 303, unless the client has got that.
    fn tell_of_own_nick(&mut self, new: &Jid, presence: &Presence) {
        let old = self.seat.occupant.clone();
        let has_old = |directed: &[Jid]| directed.iter().any(|to| to.is_same(&old));

        if self.decision.state.get(self.session).is_some_and(|bound| bound.is(|state| has_old(&state.directed))) {
            self.deliver(&old, &change_of_nick(new, presence, &["303", "110"]));
        }
    }

    /// The same for another occupant. Converse follows the address to the new nick, and would take a later leave for a further
    /// occupant. If the old nick still has another device, the room's list brings it back. So a room without lists gets no guess.
    fn tell_of_new_nick(&mut self, new: &Jid, presence: &Presence) {
        if self.seat.has_stale_list {
            return;
        }

        let Some((view, identity)) = self.view().zip(views::identity_of(presence)) else { return };
        let has_joined = self.repair.step == RepairStep::Join || self.repair.is_past_join();

        let may_be_gone = |known: &&KnownOccupant| known.is_doubted || !has_joined;
        let former = view.listed().iter().filter(may_be_gone).find(|known| known.identity == Some(identity));

        if let Some(old) = former.map(|former| self.address_of(former)).filter(|old| !old.is_same(&self.seat.occupant)) {
            self.deliver(&old, &change_of_nick(new, presence, &["303"]));
        }
    }

    /// Whether the client's list lacks this occupant.
    fn is_stranger(&self, occupant: &Jid) -> bool {
        let known = self.view().zip(occupant.resource()).and_then(|(view, nick)| view.occupant(nick));
        self.has_list() && known.is_none()
    }

    fn address_of(&self, occupant: &KnownOccupant) -> Jid {
        Jid::from_stored(&format!("{}/{}", self.seat.occupant.to_bare(), occupant.nick))
    }

    pub(super) fn change_view(&mut self, change: ViewChange) {
        self.decision.change_view(self.session, &self.seat.occupant, change);
    }
}

fn is_delayed(line: &Stanza) -> bool {
    line.payloads().iter().any(|payload| payload.is("delay", ns::DELAY))
}

/// The leave of the old nick (XEP-0045 §7.6), with the details of the presence under the `new` one.
fn change_of_nick(new: &Jid, presence: &Presence, codes: &[&str]) -> Stanza {
    let detail = |name| views::items(presence).find_map(|item| item.attribute(name));
    let item = Element::new("item", ns::MUC_USER)
        .with("affiliation", detail("affiliation").unwrap_or(NO_AFFILIATION))
        .with_some("jid", detail("jid"))
        .with_some("nick", new.resource())
        .with("role", detail("role").unwrap_or("participant"));

    let statuses = codes.iter().map(|code| Element::new("status", ns::MUC_USER).with("code", code));
    leave([item].into_iter().chain(statuses), views::occupant_id(presence))
}

fn leave(details: impl IntoIterator<Item = Element>, occupant_id: Option<&Element>) -> Stanza {
    let x = Element::new("x", ns::MUC_USER).with_children(details);
    let payloads = [x].into_iter().chain(occupant_id.cloned()).collect();
    Stanza::Presence(Presence { head: Default::default(), kind: PresenceKind::Unavailable, payloads })
}

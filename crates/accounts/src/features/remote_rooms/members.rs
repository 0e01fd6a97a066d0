//! The affiliations of the occupants who have gone during a gap. A client encrypts for absent members too, so it must learn
//! whether such an occupant has left or was banned. A room for encrypted talk shows its lists to all members (XEP-0045 §9.5).

use conclave_xmpp::jid::is_same_domain;
use conclave_xmpp::{BareJid, Element, Iq, IqKind, Jid, ns};

use super::views::{KnownOccupant, NO_AFFILIATION, ViewChange};
use super::{RepairStep, Repairing};

const MEMBER: &str = "member";

/// The highest first. A room that hides any list hides that one, and so nobody is demoted for a list that is unread.
const LISTS: [&str; 3] = ["owner", "admin", MEMBER];

impl Repairing<'_> {
    /// Reads the next list if it can tell anything, and else the archive.
    pub(super) fn ask_members(self) {
        let lacks_answer = self.gone_occupants().iter().any(|gone| gone.address.is_some());
        if lacks_answer && self.wanted_list().is_some() { self.ask(RepairStep::Members) } else { self.ask_archive() }
    }

    pub(super) fn next_list(&self) -> Element {
        debug_assert!(self.wanted_list().is_some(), "a repair reads each list once");

        let item = Element::new("item", ns::MUC_ADMIN).with_some("affiliation", self.wanted_list());
        Element::new("query", ns::MUC_ADMIN).with_child(item)
    }

    /// Takes the room's answer. After a refusal, the occupants keep their affiliations.
    pub(super) fn take_list(mut self, answer: &Iq) {
        let (Some(name), Some(holders)) = (self.wanted_list(), holders_in(answer)) else { return self.ask_archive() };

        for gone in self.gone_occupants() {
            let Some(address) = &gone.address else { continue };
            let is_listed = holders.iter().any(|holder| stands_for(holder, address));

            if is_listed != (*gone.affiliation == *name) {
                // A former admin may still be a member. Only that list can tell.
                let lower = if name == MEMBER { NO_AFFILIATION } else { MEMBER };
                let affiliation = if is_listed { name } else { lower };
                self.change_view(ViewChange::Put(KnownOccupant { affiliation: affiliation.into(), ..gone }));
            }
        }

        self.repair.lists += 1;
        self.ask_members();
    }

    fn wanted_list(&self) -> Option<&'static str> {
        LISTS.get(self.repair.lists as usize).copied()
    }
}

/// `None` unless the answer has a whole list.
fn holders_in(answer: &Iq) -> Option<Vec<Jid>> {
    let list = answer.payload().filter(|list| answer.kind == IqKind::Result && list.is("query", ns::MUC_ADMIN))?;
    if list.child("set", ns::RSM).is_some() {
        return None;
    }

    Some(list.children().filter_map(|item| Jid::parse_lenient(item.attribute("jid")?).ok()).collect())
}

/// ejabberd can give an affiliation to a whole domain.
fn stands_for(holder: &Jid, address: &BareJid) -> bool {
    is_same_domain(holder.domain(), address.domain()) && (holder.local().is_none() || holder.local() == address.local())
}

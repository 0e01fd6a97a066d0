//! The stanzas that a repair sends in the session's name.

use conclave_xmpp::{
    DataForm, Element, Encoded, Field, FieldKind, FormKind, IqKind, Jid, Presence, PresenceKind, Stanza, StanzaName,
    StanzaWriter, ns,
};

use super::{RepairStep, Repairing};
use crate::Content;

const ID_PREFIX: &str = "seat-repair-";

/// The pages of all running repairs must fit into the gateway's queue for their domain.
const PAGE_LINES: u32 = 25;

/// The id of a request, and the `queryid` of its results.
pub(super) fn id(request: u64) -> String {
    format!("{ID_PREFIX}{request:016x}")
}

pub(super) fn is_of_repair(id: &str) -> bool {
    id.starts_with(ID_PREFIX)
}

/// Whether this answers a request of a repair. No repair waits for it any more, and the client has not asked for it.
pub(super) fn is_late_answer(stanza: &Stanza) -> bool {
    match stanza {
        Stanza::Message(_) => super::archive::is_result_for_repair(stanza),
        _ => !stanza.may_be_answered() && stanza.head().id.as_deref().is_some_and(is_of_repair),
    }
}

impl Repairing<'_> {
    /// Sends the request of the current step.
    pub(super) fn send_request(&mut self) {
        let room = Jid::from(self.seat.occupant.to_bare());
        let occupant = self.seat.occupant.clone();

        let (to, request) = match self.repair.step {
            RepairStep::Waiting | RepairStep::Pause => return,
            RepairStep::Ping => (occupant, self.iq(IqKind::Get, &Element::new("ping", ns::PING))),
            RepairStep::Discovery | RepairStep::Features => (room, self.iq(IqKind::Get, &Element::new("query", ns::DISCO_INFO))),
            RepairStep::Join => (self.wanted_address().clone(), self.join()),
            RepairStep::Members => (room, self.iq(IqKind::Get, &self.next_list())),
            RepairStep::Archive => (room, self.iq(IqKind::Set, &self.next_page())),
        };
        self.decision.post(&self.session.jid, [to], &Content::Stanza(request.finish()));
    }

    fn request(&self, name: StanzaName) -> StanzaWriter {
        StanzaWriter::new(name).attribute("from", self.session.jid.as_str()).attribute("id", &id(self.repair.request))
    }

    fn iq(&self, kind: IqKind, payload: &Element) -> StanzaWriter {
        self.request(StanzaName::Iq).attribute("type", kind.as_str()).element(payload)
    }

    /// The join asks for no history: that is short, and clients show it twice.
    fn join(&self) -> StanzaWriter {
        let password = self.seat.password.as_ref().map(|password| Element::new("password", ns::MUC).with_text(&password.0));
        let history = Element::new("history", ns::MUC).with("maxstanzas", "0");
        let x = Element::new("x", ns::MUC).with_child(history).with_children(password);

        let payloads = self.presence_in_room().unwrap_or_else(|| self.public_presence());
        let mut shown = Presence { head: Default::default(), kind: PresenceKind::Available, payloads };
        shown.payloads.push(x);

        let data = self.decision.data(&self.session.jid.to_bare());
        let shown = crate::features::avatar::directed(&data, &self.seat.occupant, &shown);
        shown.payloads.iter().fold(self.request(StanzaName::Presence), |join, payload| join.element(payload))
    }

    /// What the client has last sent to this room.
    fn presence_in_room(&self) -> Option<Vec<Element>> {
        self.payloads_of(self.view()?.own.stanza.as_ref()?)
    }

    /// The parts of the session's presence that clients show to every room. Its status text may be for contacts only.
    fn public_presence(&self) -> Vec<Element> {
        let state = self.decision.state.get(self.session).and_then(|bound| bound.state.as_deref());
        let sent = state.and_then(|state| self.payloads_of(&state.presence.as_ref()?.0)).unwrap_or_default();

        sent.into_iter().filter(|payload| payload.is("show", ns::CLIENT) || payload.is("c", ns::CAPS)).collect()
    }

    fn payloads_of(&self, presence: &Encoded) -> Option<Vec<Element>> {
        Some(Stanza::from_text(&presence.for_receiver(self.session.jid.as_str())).ok()?.payloads().to_vec())
    }

    /// XEP-0313 §4.1.1 and §4.3.
    fn next_page(&self) -> Element {
        let max = Element::new("max", ns::RSM).with_text(&PAGE_LINES.to_string());
        let after = self.cursor_id().map(|id| Element::new("after", ns::RSM).with_text(id));

        let since_join = self.seat.cursor.as_ref().filter(|cursor| cursor.id.is_none()).map(|cursor| {
            let start = Field::new(FieldKind::TextSingle, "start", &cursor.time.to_string());
            DataForm::new(FormKind::Submit, ns::MAM).field(start).to_element()
        });

        Element::new("query", ns::MAM)
            .with("queryid", &id(self.repair.request))
            .with_children(since_join)
            .with_child(Element::new("set", ns::RSM).with_child(max).with_children(after))
    }
}

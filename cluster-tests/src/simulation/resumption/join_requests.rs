//! Users ask to join a room, and its owner answers, while homes and nodes fail.

use std::collections::BTreeSet;

use conclave_xmpp::{Element, ns};

use super::Play;
use crate::simulation::stanzas;
use crate::traffic::client::stanza;

const ROOM: &str = "asked@rooms.example.org";

/// The first phone owns the room, and is its only occupant. The others ask.
pub struct AskedRoom {
    play: Play,
    /// The ids of the requests that are closed.
    closed: BTreeSet<String>,
}

impl AskedRoom {
    pub fn start(seed: u64) -> AskedRoom {
        let mut play = Play::start(seed);
        play.phones.iter_mut().for_each(|phone| phone.stream.send(stanza("<presence/>")));

        let owner = &mut play.phones[0].stream;
        owner.send(stanzas::join(ROOM, "Owner", None));
        owner.send(stanzas::configure(ROOM, "open", &[("membersonly", "1"), ("persistentroom", "1"), ("joinrequests", "1")]));
        play.settle();
        AskedRoom { play, closed: BTreeSet::new() }
    }

    /// Each applicant asks during the fault, and again after it, as after a timeout. The owner gets one form for each.
    pub fn ask_all(&mut self, fault: fn(&Play)) {
        self.send_requests();
        self.play.run(20);
        fault(&self.play);
        self.play.settle();

        self.send_requests();
        self.play.settle();
        assert_eq!(self.open_forms().len(), self.play.phones.len() - 1, "the forms of the waiting requests");
    }

    /// The owner answers in the same way. Each applicant is told once.
    pub fn answer_all(&mut self, allows: bool, fault: fn(&Play)) {
        let ids = self.open_forms();
        self.send_answers(&ids, allows);

        // The fault may strike before the answers, between the entries that follow them, or after those.
        let delay_ms = self.play.cluster.up_to(300);
        self.play.run(delay_ms);
        fault(&self.play);
        self.play.settle();

        self.send_answers(&ids, allows);
        self.play.settle();

        let word = if allows { "approved" } else { "declined" };
        for phone in &self.play.phones[1..] {
            let is_outcome = |stanza: &&Element| stanza.attribute("id").is_some_and(|id| ids.iter().any(|open| open == id));
            let bodies = phone.others.iter().filter(is_outcome).filter_map(|message| message.child("body", ns::CLIENT));
            let told = Vec::from_iter(bodies.map(Element::text));
            assert_eq!(told, [format!("Your request to join {ROOM} was {word}.")], "what {} is told", phone.session.jid);
        }
        self.closed.extend(ids);
    }

    fn send_requests(&mut self) {
        for (place, phone) in self.play.phones.iter_mut().enumerate().skip(1) {
            let form = submitted(&[("muc#register_roomnick", &format!("Applicant{place}"))]);
            phone.stream.send(stanza(&format!(
                "<iq type='set' id='ask' to='{ROOM}'><query xmlns='{}'>{form}</query></iq>",
                ns::REGISTER
            )));
        }
    }

    fn send_answers(&mut self, ids: &[String], allows: bool) {
        for id in ids {
            let form = submitted(&[("{urn:conclave:moderation:1}request", id), ("muc#register_allow", &allows.to_string())]);
            self.play.phones[0].stream.send(stanza(&format!("<message to='{ROOM}' id='answer'>{form}</message>")));
        }
    }

    /// The ids of the owner's forms since its last answers.
    fn open_forms(&self) -> Vec<String> {
        let forms = self.play.phones[0].others.iter().filter(|stanza| stanza.child("x", ns::DATA).is_some());
        forms.filter_map(|form| form.attribute("id")).filter(|id| !self.closed.contains(*id)).map(str::to_owned).collect()
    }
}

fn submitted(fields: &[(&str, &str)]) -> String {
    let field = |(var, value): &(&str, &str)| format!("<field var='{var}'><value>{value}</value></field>");
    let fields: String = [("FORM_TYPE", ns::MUC_REGISTER)].iter().chain(fields).map(field).collect();
    format!("<x xmlns='{}' type='submit'>{fields}</x>", ns::DATA)
}

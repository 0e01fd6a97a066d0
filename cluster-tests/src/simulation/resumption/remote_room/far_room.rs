//! A room of another server, with an archive. It says numbered lines, and answers what a repair asks.

use std::collections::VecDeque;

use conclave_accounts::RemoteStanza;
use conclave_xmpp::{Element, Jid, PresenceKind, Stanza, Timestamp, ns};

pub const DOMAIN: &str = "far.example";
pub const ROOM: &str = "den@far.example";

#[derive(Default)]
pub struct FarRoom {
    /// `None` during a gap, in which all that the room sends is lost.
    pub stream: Option<Stream>,
    pub seats: Vec<Seat>,
    /// The time of each line. Its position is its text and its id.
    pub lines: Vec<Timestamp>,
    /// Of devices that had no seat.
    pub joins: usize,
}

/// The stanzas that are under way between the gateway and the room.
#[derive(Default)]
pub struct Stream {
    pub to_room: VecDeque<RemoteStanza>,
    pub from_room: VecDeque<RemoteStanza>,
}

/// Each device has its own, also if it shares a nick.
#[derive(Clone)]
pub struct Seat {
    device: Jid,
    occupant: Jid,
}

impl FarRoom {
    pub fn say(&mut self, now: Timestamp) {
        let number = self.lines.len();
        self.lines.push(now);

        let content = format!("<body>{number}</body><stanza-id xmlns='{}' by='{ROOM}' id='{number}'/>", ns::STANZA_ID);
        for Seat { device, .. } in self.seats.clone() {
            self.send(&format!("<message from='{ROOM}/Puck' to='{device}' type='groupchat'>{content}</message>"));
        }
    }

    /// Handles the next stanza of the stream, if there is one.
    pub fn read(&mut self) {
        let Some(request) = self.stream.as_mut().and_then(|stream| stream.to_room.pop_front()) else { return };

        match &request.stanza {
            Stanza::Presence(presence) if presence.kind == PresenceKind::Available => self.admit(&request),
            Stanza::Iq(iq) if iq.is_request() => self.answer(&request, iq.payload().expect("a request has a payload")),
            other => panic!("nobody has a reason to leave the remote room, or to send it {other:?}"),
        }
    }

    fn admit(&mut self, RemoteStanza { from, to, .. }: &RemoteStanza) {
        self.joins += usize::from(self.seats.iter().all(|seat| seat.device != *from));
        self.seats.retain(|seat| seat.device != *from);
        self.seats.push(Seat { device: from.clone(), occupant: to.clone() });

        // As at Prosody, the nick's other device takes the presence for its own too.
        for Seat { device, occupant } in self.seats.clone() {
            let status = if occupant == *to { "<status code='110'/>" } else { "" };
            self.send(&format!("<presence from='{to}' to='{device}'><x xmlns='{}'>{status}</x></presence>", ns::MUC_USER));
        }
    }

    fn answer(&mut self, request: &RemoteStanza, query: &Element) {
        let is_seated = self.seats.iter().any(|seat| seat.device == request.from);

        match query.namespace() {
            ns::PING if is_seated => self.reply(request, "result", ""),
            ns::PING => {
                let error = format!("<error type='cancel'><not-acceptable xmlns='{}'/></error>", ns::STANZA_ERRORS);
                self.reply(request, "error", &error);
            }
            ns::DISCO_INFO => {
                let info = format!("<identity category='conference' type='text'/><feature var='{}'/>", ns::MAM);
                self.reply(request, "result", &format!("<query xmlns='{}'>{info}</query>", ns::DISCO_INFO));
            }
            ns::MAM => self.give_page(request, query),
            other => panic!("a repair asks the remote room for {other}"),
        }
    }

    fn give_page(&mut self, request: &RemoteStanza, query: &Element) {
        let paging = |name| query.child("set", ns::RSM)?.child(name, ns::RSM)?.text().parse::<usize>().ok();
        let first = paging("after").expect("each client has got a line, so its cursor has an id") + 1;
        let end = self.lines.len().min(first + paging("max").expect("a repair limits its pages"));

        let query_id = query.attribute("queryid").expect("a repair names its query");
        for number in first..end {
            let result = format!("<result xmlns='{}' queryid='{query_id}' id='{number}'>", ns::MAM);
            self.send(&format!(
                "<message from='{ROOM}' to='{}'>{result}{}</result></message>",
                request.from,
                self.archived(number)
            ));
        }

        let last = if first < end { format!("<last>{}</last>", end - 1) } else { String::new() };
        let is_complete = end == self.lines.len();
        let fin = format!("<fin xmlns='{}' complete='{is_complete}'><set xmlns='{}'>{last}</set></fin>", ns::MAM, ns::RSM);
        self.reply(request, "result", &fin);
    }

    fn archived(&self, number: usize) -> String {
        let delay = format!("<delay xmlns='{}' stamp='{}'/>", ns::DELAY, self.lines[number]);
        let line = format!("<message xmlns='{}' from='{ROOM}/Puck' type='groupchat'><body>{number}</body></message>", ns::CLIENT);
        format!("<forwarded xmlns='{}'>{delay}{line}</forwarded>", ns::FORWARD)
    }

    fn reply(&mut self, RemoteStanza { from, to, stanza }: &RemoteStanza, kind: &str, payload: &str) {
        let id = stanza.head().id.as_deref().expect("a request has an id");
        self.send(&format!("<iq from='{to}' to='{from}' id='{id}' type='{kind}'>{payload}</iq>"));
    }

    fn send(&mut self, text: &str) {
        if let Some(stream) = &mut self.stream {
            stream.from_room.push_back(RemoteStanza::from_text(text.as_bytes()).expect("the room writes stanzas"));
        }
    }
}

//! The seats in the service's list of occupants.

use std::collections::BTreeMap;

use conclave_xmpp::Element;

use super::NS;
use crate::Seat;

/// One session of an occupant.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListedSeat {
    /// The id of the session.
    pub session: u64,
    /// The node that holds the session; `None` if the seat is detached.
    pub node: Option<u32>,
}

impl ListedSeat {
    pub(crate) fn write(seat: &Seat) -> Element {
        let node = seat.detached.is_none().then(|| seat.attachment.node().to_string());
        Element::new("seat", NS).with("session", &seat.session.id.to_string()).with_some("node", node.as_deref())
    }

    /// Reads the seats of each nick from a list of occupants.
    pub fn by_nick(answer: &Element) -> BTreeMap<String, Vec<ListedSeat>> {
        let of_occupant = |item: &Element| {
            let seats = item.children().filter(|child| child.is("seat", NS)).map(ListedSeat::read);
            Some((item.attribute("nick")?.to_owned(), seats.collect::<Option<Vec<_>>>()?))
        };
        answer.children().filter_map(of_occupant).collect()
    }

    fn read(seat: &Element) -> Option<ListedSeat> {
        let session = seat.attribute("session")?.parse().ok()?;
        let node = seat.attribute("node").map(str::parse).transpose().ok()?;
        Some(ListedSeat { session, node })
    }
}

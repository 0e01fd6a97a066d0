//! Acknowledgements between servers (XEP-0198). The caller keeps the counts. No such stream is resumed.
//!
//! The standard lets a sender return or repeat its unacknowledged stanzas. Conclave tells another Conclave that it repeats them.

use crate::peer::{End, Event, Wire};
use crate::stream::management::{count, failed};
use crate::{Condition, Element, management, ns};

/// The stream feature.
pub(super) fn offer() -> Element {
    Element::new("sm", ns::SM).with_child(Element::new("repeats", ns::REPEATS))
}

/// The `<enable/>` for a peer with these features; `None` if it lacks XEP-0198.
pub(super) fn request(features: &Element) -> Option<Element> {
    let offer = features.child("sm", ns::SM)?;
    let promise = offer.child("repeats", ns::REPEATS).map(|_| Element::new("repeats", ns::REPEATS));
    Some(Element::new("enable", ns::SM).with_children(promise))
}

/// Answers an `<enable/>`. One that is out of order fails, but the stream stays open (§3).
pub(super) fn enable(request: &Element, wire: &mut Wire) {
    if !wire.is_proven || wire.counted.is_some() {
        return wire.send(failed(Condition::UnexpectedRequest));
    }

    wire.counted = Some(0);
    wire.peer_repeats = request.child("repeats", ns::REPEATS).is_some();
    wire.send(management::enabled(None));
}

/// Handles the elements that either side may send.
pub(super) fn handle(element: &Element, wire: &mut Wire) -> Result<(), End> {
    match (element.name(), wire.counted) {
        ("r", Some(_)) => wire.emit(Event::AckRequested),
        ("a", Some(_)) => wire.emit(Event::Acknowledged(count(element).map_err(End::Ours)?)),
        ("resume", _) => wire.send(failed(Condition::FeatureNotImplemented)),
        _ => return wire.unexpected("authentication before stream management"),
    }
    Ok(())
}

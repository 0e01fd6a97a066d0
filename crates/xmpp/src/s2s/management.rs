//! Acknowledgements between servers (XEP-0198). The caller keeps the counts. No such stream is resumed.

use crate::peer::{End, Event, Wire};
use crate::stream::management::{count, failed};
use crate::{Condition, Element, management};

/// Answers an `<enable/>`. One that is out of order fails, but the stream stays open (§3).
pub(super) fn enable(wire: &mut Wire) {
    if !wire.is_proven || wire.counted.is_some() {
        return wire.send(failed(Condition::UnexpectedRequest));
    }

    wire.counted = Some(0);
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

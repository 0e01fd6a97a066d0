//! Incarnations of nodes, which meta numbers. Every seat in a room belongs to one.

use std::fmt;

use conclave_xmpp::Attachment;

/// One run of a node. It ends when the process ends, or when meta declares the node dead. A node that was wrongly declared dead
/// continues with the next number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Incarnation {
    /// The node's id. Ids start at 1 and are never reused.
    pub node: u32,
    /// Counts the node's incarnations from 1, in the order in which meta registered them.
    pub number: u32,
}

impl Incarnation {
    /// The incarnation packed into 64 bits, as rooms and accounts store it.
    pub fn attachment(self) -> Attachment {
        Attachment(u64::from(self.node) << 32 | u64::from(self.number))
    }

    /// The incarnation that an attachment names.
    pub fn of(attachment: Attachment) -> Incarnation {
        // The high 32 bits are the node id, and the low 32 bits are the incarnation number.
        Incarnation { node: (attachment.0 >> 32) as u32, number: attachment.0 as u32 }
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_room_gives_back_what_it_was_given() {
        for incarnation in
            [Incarnation::default(), Incarnation { node: 3, number: 7 }, Incarnation { node: u32::MAX, number: u32::MAX }]
        {
            assert_eq!(Incarnation::of(incarnation.attachment()), incarnation);
        }
        assert_ne!(Incarnation { node: 1, number: 2 }.attachment(), Incarnation { node: 2, number: 1 }.attachment());
    }
}

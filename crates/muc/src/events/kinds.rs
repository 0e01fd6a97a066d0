//! The kinds of event, among which the setting `events` chooses.

use conclave_xmpp::Feature;

use crate::backend_settings::ALL;

/// A kind of event. The numbers are stored, as the bits of [`EventKinds`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "`EventData` describes each kind")]
pub enum EventKind {
    MessageSent = 0,
    MessageRetracted = 1,
    OccupantJoined = 2,
    OccupantLeft = 3,
    OccupantChanged = 4,
    AffiliationChanged = 5,
    RoomCreated = 6,
    RoomChanged = 7,
    RoomDestroyed = 8,
    RequestCreated = 9,
    RequestClosed = 10,
}

impl EventKind {
    /// All kinds.
    pub const ALL: [EventKind; 11] = [
        EventKind::MessageSent,
        EventKind::MessageRetracted,
        EventKind::OccupantJoined,
        EventKind::OccupantLeft,
        EventKind::OccupantChanged,
        EventKind::AffiliationChanged,
        EventKind::RoomCreated,
        EventKind::RoomChanged,
        EventKind::RoomDestroyed,
        EventKind::RequestCreated,
        EventKind::RequestClosed,
    ];

    /// The kind's name in the setting and in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            EventKind::MessageSent => "message.sent",
            EventKind::MessageRetracted => "message.retracted",
            EventKind::OccupantJoined => "occupant.joined",
            EventKind::OccupantLeft => "occupant.left",
            EventKind::OccupantChanged => "occupant.changed",
            EventKind::AffiliationChanged => "affiliation.changed",
            EventKind::RoomCreated => "room.created",
            EventKind::RoomChanged => "room.changed",
            EventKind::RoomDestroyed => "room.destroyed",
            EventKind::RequestCreated => "request.created",
            EventKind::RequestClosed => "request.closed",
        }
    }

    /// What a cluster needs for a setting that has the kind, because an older node cannot parse it.
    pub fn needs(self) -> Option<Feature> {
        match self {
            EventKind::RequestCreated | EventKind::RequestClosed => Some(Feature::JoinRequests),
            _ => None,
        }
    }

    fn bit(self) -> u32 {
        1 << self as u32
    }
}

/// A set of kinds, with one bit for each.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct EventKinds(pub u32);

impl EventKinds {
    /// The set of all kinds.
    pub const ALL: EventKinds = EventKinds((1 << EventKind::ALL.len()) - 1);

    /// Parses the items of the setting. `*` becomes the kinds of this version, so an upgrade sends a backend no unknown kind.
    pub fn parse(items: &[String]) -> Result<EventKinds, String> {
        let mut bits = 0;
        for item in items {
            bits |= match EventKind::ALL.into_iter().find(|kind| kind.as_str() == item) {
                Some(kind) => kind.bit(),
                None if item == ALL => EventKinds::ALL.0,
                None if item.contains(',') => return Err(format!("{item:?} contains ','; separate the kinds by spaces")),
                None => {
                    return Err(format!("{item:?} is not a kind of event; the kinds are {}", EventKinds::ALL.texts().join(", ")));
                }
            };
        }
        Ok(EventKinds(bits))
    }

    /// The names of the kinds in the set.
    pub fn texts(&self) -> Vec<String> {
        EventKind::ALL.into_iter().filter(|kind| self.has(*kind)).map(|kind| kind.as_str().to_owned()).collect()
    }

    /// Whether the set has `kind`.
    pub fn has(self, kind: EventKind) -> bool {
        self.0 & kind.bit() != 0
    }

    /// Whether the set has no kind.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }
}

//! Requests to a room, and the context in which the room judges them.

use conclave_xmpp::{Attachment, Condition, Element, Session, Stanza, Timestamp};

use crate::archive::Revision;
use crate::budgets::Budgets;
use crate::clock::ClockTime;
use crate::config::RoomDefaults;
use crate::refusal::Refusal;

/// One request of a session to a room.
#[derive(Clone, Debug)]
pub struct Request {
    /// The session that asks.
    pub session: Session,
    /// The life of a node that has its connection.
    pub attachment: Attachment,
    /// The number of this request among all requests of the session. Together with the session's id it identifies repeats.
    pub number: u64,
    /// The lowest number of a request of the session that is not answered yet.
    pub floor: u64,
    /// The request itself.
    pub what: Asked,
    /// What the archive has answered to [`crate::Outcome::LookUp`]; `None` before that.
    pub revisions: Option<Vec<Revision>>,
}

/// The two kinds of requests.
#[derive(Clone, Debug)]
pub enum Asked {
    /// A stanza to the room or to one of its occupants.
    Stanza(Stanza),
    /// The session leaves every room: it ended, or it sent an unavailable presence without an address.
    Gone {
        /// The content of the unavailable presence.
        presence: Vec<Element>,
    },
}

/// Everything that a room needs to know from outside to decide. The decision goes into the change, so `apply` does not need the
/// context.
#[derive(Clone, Debug)]
pub struct Context {
    /// The current time by the calendar.
    pub now: Timestamp,
    /// The same moment by the clock that tells how long something lasts.
    pub clock: ClockTime,
    /// The settings of the service.
    pub service: std::sync::Arc<Service>,
    /// Whether the service has as many rooms as it may have.
    pub rooms_full: bool,
    /// Whether the disk of a replica is full.
    pub disk_full: bool,
}

impl Context {
    /// Refuses what nodes of an earlier feature level could not read in the log.
    pub(crate) fn check_level(&self, since: u32) -> Result<(), Refusal> {
        if self.service.feature_level < since {
            let text = "the cluster's feature level is too low for this; `conclave cluster upgrade` raises it once all nodes run \
                        this version";
            return Err(Refusal::new(Condition::FeatureNotImplemented, text));
        }
        Ok(())
    }
}

/// The settings of the service that concern rooms.
#[derive(Clone, Debug)]
pub struct Service {
    /// Bare JIDs of the admins of the service.
    pub admins: Vec<conclave_xmpp::BareJid>,
    /// Whether these admins may do in every room what its owners may do.
    pub admins_own_rooms: bool,
    /// Whether only these admins may create rooms.
    pub creation_restricted: bool,
    /// Whether only these admins may make rooms persistent.
    pub persistence_restricted: bool,
    /// Whether only these admins may put rooms into the public list.
    pub publicity_restricted: bool,
    /// Occupants of a room, at most. A room can only set a lower limit for itself.
    pub occupants_max: u32,
    /// Messages of history that a room may keep, at most.
    pub history_max: u32,
    /// Days for which archives keep messages; 0 means for ever.
    pub archive_days: u32,
    /// Bytes of a groupchat stanza, at most.
    pub groupchat_bytes_max: usize,
    /// Messages that a room accepts in a second; 0 means any number.
    pub room_messages_per_second: u32,
    /// What one account may take. See [`Service::budgets_of`].
    pub budgets: Budgets,
    /// Milliseconds after which a room opens with the configuration that it has, if its creator has not configured it. With 0,
    /// it is open at once.
    pub lock_milliseconds: u64,
    /// The configuration that new rooms start with.
    pub room_defaults: RoomDefaults,
    /// The secret that the keys of occupant ids are made with.
    pub secret: [u8; 32],
    /// The feature level of the cluster: all nodes can read everything up to this level.
    pub feature_level: u32,
    /// The addresses of the people who run the service.
    pub contacts: conclave_xmpp::Contacts,
    /// The address of a web client, with `{room}` in the place of a room's address; empty if there is none.
    pub web_chat: String,
}

/// A service without administrators that limits nothing.
impl Default for Service {
    fn default() -> Service {
        Service {
            admins: Vec::new(),
            admins_own_rooms: true,
            creation_restricted: false,
            persistence_restricted: false,
            publicity_restricted: false,
            occupants_max: u32::MAX,
            history_max: u32::MAX,
            archive_days: 0,
            groupchat_bytes_max: usize::MAX,
            room_messages_per_second: 0,
            budgets: Budgets::default(),
            lock_milliseconds: 0,
            room_defaults: RoomDefaults::default(),
            secret: [0; 32],
            feature_level: u32::MAX,
            contacts: Default::default(),
            web_chat: String::new(),
        }
    }
}

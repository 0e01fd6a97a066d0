//! Requests to a room, and the context in which the room decides them.

use std::sync::Arc;

use conclave_xmpp::access::Sanctions;
use conclave_xmpp::{Attachment, Condition, Element, Feature, Iq, Message, Session, Stanza, Timestamp};

use crate::archive::LookedUp;
use crate::budgets::Budgets;
use crate::clock::ClockTime;
use crate::config::RoomDefaults;
use crate::consent::Guard;
use crate::features::admin::{self, Asker};
use crate::refusal::Refusal;
use crate::room::{Outcome, Room, RoomState, answer};

/// One request of a session to a room.
#[derive(Clone, Debug)]
pub struct RoomRequest {
    /// The session that asks.
    pub session: Session,
    /// The version of the session's login. See [`conclave_xmpp::access::Standing`].
    pub login_version: u64,
    /// For a stanza of another server: a number that tells the stream on which it came from that server's other streams.
    pub stream: Option<u64>,
    /// The node incarnation that holds the session's connection.
    pub attachment: Attachment,
    /// The sequence number of this request within the session. Together with the session's id, it identifies retries.
    pub number: u64,
    /// The session's lowest request number that is still unanswered.
    pub floor: u64,
    /// What the session asks of the room.
    pub what: RequestBody,
    /// The result of the archive lookup that [`crate::Outcome::LookUp`] asked for; `None` before the lookup.
    pub revisions: Option<LookedUp>,
    /// Whether the room needs the backend's consent, and has it.
    pub guard: Guard,
}

/// The content of a request to a room: a stanza, or the notice that the session leaves all rooms.
#[derive(Clone, Debug)]
pub enum RequestBody {
    /// A stanza to the room or to one of its occupants.
    Stanza(Arc<Stanza>),
    /// The session leaves every room: it ended, or it sent an unavailable presence without a `to`.
    Gone {
        /// The child elements of the session's unavailable presence.
        presence: Vec<Element>,
    },
}

impl RequestBody {
    /// The stanza, if the request is one.
    pub fn stanza(&self) -> Option<&Stanza> {
        if let RequestBody::Stanza(stanza) = self { Some(stanza) } else { None }
    }
}

/// An IQ get or set to a room's bare JID, with everything that is needed to decide it. The caller has already checked that the
/// sender may see the room.
#[derive(Clone, Copy)]
pub(crate) struct RoomIq<'a> {
    pub room: &'a Room,
    pub existing: &'a RoomState,
    pub stanza: &'a Iq,
    /// The only child of `stanza`.
    pub payload: &'a Element,
    pub request: &'a RoomRequest,
    pub context: &'a Context,
}

impl RoomIq<'_> {
    /// The sender of the IQ, with its rights in the room.
    pub fn asker(&self) -> Asker<'_> {
        admin::asker(self.room, self.existing, self.request, &self.context.service)
    }

    /// Returns an `Outcome` that answers the IQ with a result containing `payload`, and logs nothing.
    pub fn result(&self, payload: Option<&Element>) -> Outcome {
        answer(self.request, self.stanza.result(payload))
    }
}

/// A message to a room's bare JID, with everything that is needed to decide it.
pub(crate) struct RoomMessage<'a> {
    pub room: &'a Room,
    pub stanza: &'a Message,
    pub request: &'a RoomRequest,
    pub context: &'a Context,
}

/// The inputs of `decide` that come from outside the room. `apply` does not need them, because the logged `Change` holds the
/// whole decision.
#[derive(Clone, Debug)]
pub struct Context {
    /// The current wall-clock time.
    pub now: Timestamp,
    /// The current time on the shard clock, which measures durations.
    pub clock: ClockTime,
    /// The settings of the service.
    pub service: Arc<Service>,
    /// Whether the service has reached its maximum number of rooms.
    pub rooms_full: bool,
    /// Whether the disk of a replica is full.
    pub disk_full: bool,
}

impl Context {
    /// The context of a room that no home holds, such as one in a dry run.
    pub fn outside_a_cluster(service: Arc<Service>, now: Timestamp) -> Context {
        Context { now, clock: ClockTime::default(), service, rooms_full: false, disk_full: false }
    }

    /// Refuses the request if the cluster lacks `feature`, because older nodes could not read the resulting log entry.
    pub(crate) fn check_level(&self, feature: Feature) -> Result<(), Refusal> {
        if !self.service.has(feature) {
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
    /// The domains of the cluster.
    pub domains: crate::OwnDomains,
    /// How many times the budgets of an account a foreign domain has; 0 means no limit.
    pub remote_domain_factor: u64,
    /// Whether users of foreign domains may create rooms.
    pub foreigners_create: bool,
    /// The other domains whose users count as the site's. See [`Service::is_stranger`].
    pub site_domains: Vec<conclave_xmpp::BareJid>,
    /// Whether a room is site-only unless its own option says otherwise.
    pub site_only_rooms: bool,
    /// Bare JIDs of the admins of the service.
    pub admins: Vec<conclave_xmpp::BareJid>,
    /// Whether the service admins have owner rights in every room.
    pub admins_own_rooms: bool,
    /// The service's sanctions. Their subjects keep their affiliations.
    pub sanctions: Sanctions,
    /// The shared block lists.
    pub ban_lists: crate::ban_lists::BanLists,
    /// The setting `guests`. See [`Service::has_guests`].
    pub guests: bool,
    /// The SASL mechanisms that the operator allows.
    pub sasl_mechanisms: Vec<conclave_xmpp::Mechanism>,
    /// Whether only service admins may create rooms.
    pub creation_restricted: bool,
    /// Whether only service admins may make rooms persistent.
    pub persistence_restricted: bool,
    /// Whether only service admins may put rooms into the public list.
    pub publicity_restricted: bool,
    /// Whether a guarded message passes if the backend fails to answer its question.
    pub waives_verdicts: bool,
    /// Whether users may delete their own accounts.
    pub users_delete_accounts: bool,
    /// Whether users may reach each other outside rooms.
    pub direct_messages: bool,
    /// The maximum number of occupants per room. A room may set a lower limit.
    pub occupants_max: u32,
    /// The maximum number of history messages that a room may keep.
    pub history_max: u32,
    /// Days for which archives keep messages; 0 means for ever.
    pub archive_days: u32,
    /// The periods that do not count towards the age of a message.
    pub clock_gaps: crate::ClockGaps,
    /// The maximum size of a groupchat stanza in bytes.
    pub groupchat_bytes_max: usize,
    /// The messages per second that a room accepts; 0 means no limit.
    pub room_messages_per_second: u32,
    /// The resource limits of each account. See [`Service::budgets_of`].
    pub budgets: Budgets,
    /// How long a new room stays locked while waiting for its first configuration, in milliseconds. 0 unlocks it immediately.
    pub lock_milliseconds: u64,
    /// The configuration that new rooms start with.
    pub room_defaults: RoomDefaults,
    /// The secret from which each room's key for occupant ids is derived.
    pub secret: [u8; 32],
    /// The cluster's feature level. Every node can read the data formats of this level and of all lower ones.
    pub feature_level: u32,
    /// The STUN and TURN servers for calls.
    pub turn_urls: Vec<conclave_xmpp::external_services::IceServer>,
    /// The contact addresses of the service's operators.
    pub contacts: conclave_xmpp::Contacts,
    /// The URL of a web client, with `{room}` as the placeholder for a room's JID; empty if there is no web client.
    pub web_chat: String,
    /// The settings for uploaded files.
    pub uploads: conclave_xmpp::upload::UploadSettings,
}

/// The default service has no admins and no limits.
impl Service {
    /// Whether the cluster's feature level has `feature`.
    pub fn has(&self, feature: Feature) -> bool {
        feature.exists_at(self.feature_level)
    }
}

impl Default for Service {
    fn default() -> Service {
        Service {
            domains: Default::default(),
            remote_domain_factor: 0,
            foreigners_create: false,
            site_domains: Vec::new(),
            site_only_rooms: false,
            admins: Vec::new(),
            admins_own_rooms: true,
            sanctions: Sanctions::default(),
            ban_lists: Default::default(),
            guests: false,
            sasl_mechanisms: conclave_xmpp::Mechanism::selectable().collect(),
            creation_restricted: false,
            persistence_restricted: false,
            publicity_restricted: false,
            waives_verdicts: false,
            users_delete_accounts: false,
            direct_messages: true,
            occupants_max: u32::MAX,
            history_max: u32::MAX,
            archive_days: 0,
            clock_gaps: Default::default(),
            groupchat_bytes_max: usize::MAX,
            room_messages_per_second: 0,
            budgets: Budgets::default(),
            lock_milliseconds: 0,
            room_defaults: RoomDefaults::default(),
            secret: [0; 32],
            feature_level: u32::MAX,
            turn_urls: Vec::new(),
            contacts: Default::default(),
            web_chat: String::new(),
            uploads: Default::default(),
        }
    }
}

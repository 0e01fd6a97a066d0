//! An account's authority in a room: its affiliation, except that service admins count as owners.

use conclave_xmpp::BareJid;

use crate::affiliation::Affiliation;
use crate::request::{Context, RoomRequest, Service};
use crate::room::{Room, RoomState};

impl RoomState {
    /// The affiliation that permission checks use. It is `Owner` for a service admin if `admins_own_rooms` is set. The room still
    /// stores and shows the account's real affiliation.
    pub(crate) fn authority(&self, jid: &BareJid, service: &Service) -> Affiliation {
        if service.is_run_by(jid) { Affiliation::Owner } else { self.affiliation(jid) }
    }
}

impl Service {
    /// Whether the account is a service admin with owner rights in every room.
    pub fn is_run_by(&self, jid: &BareJid) -> bool {
        self.admins_own_rooms && self.admins.contains(jid)
    }
}

impl Room {
    /// Whether the service itself sent this request, on behalf of an operator. Such a request has the service's domain as its
    /// sender. Neither clients nor other servers can send from that address.
    pub(crate) fn is_asked_by_its_service(&self, request: &RoomRequest) -> bool {
        let asker = &request.session.jid;
        asker.local().is_none() && asker.domain() == self.jid().domain()
    }
}

impl Context {
    /// The context for an operator's request, which has the service itself as its sender. This context gives the sender owner
    /// rights in every room, even if `admins_own_rooms` is off.
    pub(crate) fn of_the_service(&self, request: &RoomRequest) -> Context {
        let mut service = Service::clone(&self.service);
        if !service.admins_own_rooms {
            service.admins.clear();
        }
        service.admins.push(request.session.jid.to_bare());
        service.admins_own_rooms = true;
        Context { service: service.into(), ..self.clone() }
    }
}

//! The rules of the gateway: the one node that has all streams to the host, to components and to other servers.
//!
//! Each remote address has a resumable session there, for which the gateway acknowledges. The gateway itself is the node that
//! holds one more such session, [`own_jid`]. That session gets the stanzas from accounts to remote addresses.

pub mod ban_lists;
pub mod bans;
pub mod confirmations;
pub mod election;
pub mod gaps;
pub mod ghosts;
pub mod lease;
pub mod leftovers;
pub mod limits;
mod portable;
mod size_limit;
pub mod step_down;
pub mod takeover;
pub mod writing;

use conclave_accounts::{RemoteStanza, rooms};
use conclave_muc::OwnDomains;
use conclave_xmpp::{BareJid, Condition, FullJid, Jid, Nick, Stanza, StanzaError, ns};

/// The generation of all sessions of the gateway. No account has it, and no deletion of an account ends it.
pub const GENERATION: u64 = u64::MAX;

const RESOURCE: &str = "gateway";

/// The JID of the gateway's own session. `rooms` is the service domain.
pub fn own_jid(rooms: &BareJid) -> FullJid {
    joined(rooms, RESOURCE)
}

/// Whether a session with this JID is the gateway's own. No remote session has such a JID.
pub fn is_own(jid: &Jid) -> bool {
    jid.local().is_none() && jid.resource() == Some(RESOURCE)
}

/// The JID of the *domain session* for the stanzas between the domains of two addresses.
pub fn domain_session(remote: &Jid, local: &Jid) -> FullJid {
    joined(&BareJid::from_stored(remote.domain()), local.domain())
}

/// The JID of the session that carries a remote's stanza. All stanzas of a domain to accounts share one, because a remote room
/// sends from many addresses, and they must keep their order.
pub fn session_for(RemoteStanza { from, to, stanza }: &RemoteStanza, domains: &OwnDomains) -> Result<FullJid, StanzaError> {
    let refusal = |text: &str| Err(StanzaError::new(Condition::NotAcceptable).text(text));
    match from.to_full() {
        _ if !domains.is_rooms(to) => Ok(domain_session(from, &domains.accounts)),
        Some(full) if is_own(&full) || full != address_of(&full, domains) => {
            refusal("your resource is reserved here; bind another one")
        }
        Some(full) => Ok(full),
        None if rooms::may_enter(stanza) && to.resource().is_some() => refusal("only an address with a resource can join a room"),
        None => Ok(joined(&from.to_bare(), to.domain())),
    }
}

/// Whether a room drops this reply unless its sender has a seat. The exception is a returned invitation.
pub fn needs_seat(stanza: &Stanza) -> bool {
    let is_for_room = stanza.head().to.as_ref().is_some_and(|to| to.resource().is_none());
    !(stanza.may_be_answered() || (is_for_room && matches!(stanza, Stanza::Message(_))))
}

/// Whether a server returns a presence for its content or its amount. A room would take that for a client that has gone, so one
/// odd presence would remove all users of that server.
pub fn objects_to_presence(stanza: &Stanza) -> bool {
    let error = stanza.payloads().iter().find(|payload| payload.is("error", ns::CLIENT)).map(StanzaError::condition_of);
    matches!(stanza, Stanza::Presence(_))
        && !stanza.may_be_answered()
        && matches!(error, Some(Condition::BadRequest | Condition::PolicyViolation | Condition::ResourceConstraint))
}

/// The remote address for which a session stands. An address without a resource has one of our domains in its place.
pub fn address_of(session: &FullJid, domains: &OwnDomains) -> Jid {
    let is_bare = session.resource() == Some(local_domain_of(session, domains).as_str());
    if is_bare { session.to_bare().into() } else { session.clone().into() }
}

/// The domain of ours with which a remote session exchanges stanzas.
pub fn local_domain_of<'a>(session: &FullJid, domains: &'a OwnDomains) -> &'a BareJid {
    let is_for_accounts = session.local().is_none() && session.resource() == Some(domains.accounts.as_str());
    if is_for_accounts {
        return &domains.accounts;
    }
    session.resource().and_then(|resource| domains.room_domain(resource)).unwrap_or(&domains.rooms)
}

/// A prepared domain is a prepared resource too.
fn joined(bare: &BareJid, resource: &str) -> FullJid {
    bare.with_nick(&Nick::from_stored(resource))
}

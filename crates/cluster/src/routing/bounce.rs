//! Bounces: a stanza that a session did not receive returns to its sender as an error. An archived message becomes an offline
//! message instead.

mod invitations;
mod remote;

use conclave_accounts::RemoteStanza;
use conclave_accounts::features::offline::Untaken;
use conclave_muc::{OwnDomains, Service};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{
    BareJid, Condition, Encoded, FullJid, Iq, IqKind, Jid, Message, MessageKind, Session, Stanza, StanzaError, StanzaName,
};

use crate::delivery::request::RequestKind;
use crate::edge::Undelivered;
use crate::shard::repeats::UNANSWERED_MAX;

/// What a bounce needs to know about the server.
pub struct BounceContext<'a> {
    /// The JID under which the node sends its own requests.
    pub node: &'a FullJid,
    /// The XMPP domain of the local accounts.
    pub domain: &'a BareJid,
    /// The domain of the MUC service.
    pub service_domain: &'a BareJid,
    /// The current settings of the service.
    pub service: &'a Service,
}

/// The request that carries a letter or a bounce. It goes to the shard of `to`.
pub fn request_to_user(service: &Service, from: &Jid, to: Jid, stanza: Stanza) -> RequestKind {
    match service.has_gateway() && [from, &to].iter().any(|jid| service.domains.is_remote(jid)) {
        true => RequestKind::Remote(Box::new(RemoteStanza::new(from.clone(), to, stanza))),
        false => RequestKind::DirectStanza(to, stanza),
    }
}

/// Builds bounce errors for the unread private messages from occupants. Each error is paired with the room that must relay it.
///
/// Each error becomes a request that bypasses the session's limit on unanswered requests. To bound their number, only the newest
/// `UNANSWERED_MAX` messages bounce.
pub fn whispers(session: &Session, domains: &OwnDomains, unread: Vec<Outgoing>) -> Vec<(BareJid, Stanza)> {
    let error = |outgoing| {
        let Outgoing::Stanza(stanza @ Encoded { name: StanzaName::Message, .. }) = outgoing else { return None };
        // Recognise groupchat messages by their opening tag, and skip them. They make up nearly all unread messages, and parsing
        // thousands would be slow.
        let head = stanza.rest.split(|byte| *byte == b'>').next()?;
        str::from_utf8(head).ok().filter(|head| !head.contains(" type='groupchat'"))?;
        let stanza = Stanza::from_text(&stanza.for_receiver(session.jid.as_str())).ok()?;
        matches!(&stanza, Stanza::Message(message) if message.is_talk()).then_some(())?;
        let (sender, Stanza::Message(mut error)) = bounced(stanza, Undelivered::Gone)? else { return None };
        (error.head.from, error.head.to) = (Some(session.jid.clone().into()), Some(sender.clone().into()));
        domains.is_rooms(&sender).then(|| (sender.to_bare(), Stanza::Message(error)))
    };
    let mut errors: Vec<_> = unread.into_iter().rev().filter_map(error).take(UNANSWERED_MAX).collect();
    errors.reverse();
    errors
}

/// Routes the stanza `text`, which `session` did not receive; `None` if the stanza needs no bounce.
pub fn way_back(context: &BounceContext, session: Session, text: &[u8], why: Undelivered) -> Option<WayBack> {
    let (stanza, account) = (Stanza::from_text(text).ok()?, session.jid.to_bare());
    if let Some(untaken) = Untaken::of(&account, &stanza, text.len(), why == Undelivered::CopyGone) {
        return Some(WayBack { from: context.node.clone(), at: account.clone(), kind: RequestKind::Untaken(account, untaken) });
    }
    if matches!(&stanza, Stanza::Message(message) if message.is_only_chat_state()) {
        return None;
    }

    // A room's bounce goes back in the name of its own domain.
    let domains = &context.service.domains;
    let room_domain = stanza.head().from.as_ref().and_then(|from| domains.room_domain(from.domain()));
    let context = &BounceContext { service_domain: room_domain.unwrap_or(context.service_domain), ..*context };

    let remote_receiver = stanza.head().to.as_ref().filter(|to| domains.is_remote(to));
    let receiver = remote_receiver.unwrap_or(&session.jid);
    if let Some(WayBack { from, at, kind }) = invitations::to_inviter(&stanza, receiver, context.service_domain, why) {
        let kind = match kind {
            RequestKind::DirectStanza(to, error) => request_to_user(context.service, &from.to_bare(), to, error),
            kind => kind,
        };
        return Some(WayBack { from, at, kind });
    }
    if remote_receiver.is_some() || stanza.head().from.as_ref().is_some_and(|from| domains.is_remote(from)) {
        return remote::way_back(context, &stanza, remote_receiver.is_some(), why);
    }
    // A headline to an offline user gets no error (RFC 6121 §8.5.2.2.1), so this one would tell a stranger who was online.
    let is_headline = matches!(&stanza, Stanza::Message(message) if message.kind == MessageKind::Headline);
    if is_headline && why == Undelivered::Gone {
        return None;
    }

    let (sender, error) = bounced(stanza, why)?;
    if matches!(error, Stanza::Iq(_)) && sender.domain() == context.service_domain.domain() {
        // Only the room's home knows which session has sent an occupant's IQ.
        let from = context.service_domain.with_resource("node").ok()?;
        return Some(WayBack { from, at: sender.to_bare(), kind: RequestKind::Room(sender.to_bare(), error.into()) });
    }
    Some(WayBack { from: session.jid, at: sender.to_bare(), kind: RequestKind::DirectStanza(Jid::from(sender), error) })
}

/// The request that delivers a bounce error to the original sender.
pub struct WayBack {
    /// The JID under which the node sends the request.
    pub from: FullJid,
    /// The account or room whose shard gets the request.
    pub at: BareJid,
    /// The request.
    pub kind: RequestKind,
}

fn error(why: Undelivered) -> Option<StanzaError> {
    Some(match why {
        Undelivered::CopyGone => return None,
        Undelivered::Crowded => StanzaError::wait("the recipient's queue is full (`outbound_queue_*_max`); try again later"),
        // RFC 6121 §8.5.3.2 prescribes this error for a stanza to a full JID that has no session.
        Undelivered::Gone => StanzaError::new(Condition::ServiceUnavailable)
            .text("the recipient has just disconnected; whether the stanza was delivered is not known"),
        // The reason stays in the log. It would tell a user which addresses and ports the gateway can reach.
        Undelivered::NoServer => {
            StanzaError::new(Condition::RemoteServerNotFound).text("the recipient's server cannot be reached")
        }
        Undelivered::PushOnly => StanzaError::new(Condition::RemoteServerNotFound)
            .text("this site does not federate, so you cannot reach users or rooms of other servers (`s2s_push_only`)"),
        Undelivered::Banned => {
            StanzaError::new(Condition::NotAllowed).text("the admins of this server have shut out the recipient or its server")
        }
        Undelivered::TooLong => {
            StanzaError::new(Condition::PolicyViolation).text("the stanza is too long for the recipient's server")
        }
    })
}

fn bounced(stanza: Stanza, why: Undelivered) -> Option<(FullJid, Stanza)> {
    let sender = stanza.head().from.clone()?.to_full()?;
    if !stanza.may_be_answered() {
        return None;
    }
    let error = error(why)?.to_element();
    let stanza = match stanza {
        Stanza::Message(message) => {
            let payloads = message.payloads.into_iter().chain([error]).collect();
            Stanza::Message(Message { kind: MessageKind::Error, payloads, ..message })
        }
        Stanza::Iq(iq) => {
            let payloads = iq.payloads.into_iter().chain([error]).collect();
            Stanza::Iq(Iq { kind: IqKind::Error, payloads, ..iq })
        }
        Stanza::Presence(_) => return None,
    };
    Some((sender, stanza))
}

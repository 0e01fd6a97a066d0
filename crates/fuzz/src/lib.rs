//! What the fuzz targets share: small limits, and a server that answers the questions of a client's stream.

use std::sync::Arc;

use conclave_xmpp::sasl::{Decoy, Denial};
use conclave_xmpp::stream::{Managing, Offer};
use conclave_xmpp::{Action, ChannelBinding, Element, FullJid, ParserLimits, Stanza, Stream, StreamSettings, TlsPolicy};

/// Low enough for short inputs to reach each limit.
pub const LIMITS: ParserLimits =
    ParserLimits { stanza_bytes_max: 1024, depth_max: 8, attributes_max: 8, namespaces_max: 8, stream_bytes_max: None };

/// With one iteration, because PBKDF2 would otherwise take all the time.
pub const DECOY: Decoy = Decoy { secret: [1; 32], iterations: 1 };

pub fn settings() -> Arc<StreamSettings> {
    Arc::new(StreamSettings {
        domain: "localhost".to_owned(),
        tls: TlsPolicy::Optional,
        plain_without_tls: true,
        offers_management: true,
        before_authentication: LIMITS,
        authenticated: LIMITS,
        decoy_secret: DECOY.secret,
        iterations: DECOY.iterations,
    })
}

/// The size of the pieces in which `input` arrives. It varies with the input, so that the cuts fall everywhere.
pub fn piece_bytes(input: &[u8]) -> usize {
    1 + input.len() % 23
}

/// Feeds `input` to a stream on which only guests can log in.
pub fn serve(stream: Stream, input: &[u8]) {
    let offer = Offer { has_issuer: true, has_guests: true, has_fast: true, has_invitations: true, ..Offer::default() };
    let mut stream = stream.offering(offer);
    let mut actions = Vec::new();

    for piece in input.chunks(piece_bytes(input)) {
        stream.received(piece, &mut actions);
        while !actions.is_empty() {
            for action in std::mem::take(&mut actions) {
                answer(&mut stream, action, &mut actions);
            }
        }
    }
}

fn answer(stream: &mut Stream, action: Action, out: &mut Vec<Action>) {
    let session = || FullJid::parse("guest@localhost/phone").unwrap();

    match action {
        Action::StartTls => stream.tls_established(ChannelBinding::default(), out),
        Action::LookUp { .. } => stream.credentials(None, out),
        Action::Verify(_) => stream.verified(Err(Denial::Refused), out),
        Action::IssueToken(_) => stream.issued(None, out),
        Action::Enrol(_) => stream.enrolled(Ok(None), out),
        Action::Bind { .. } => stream.bound(Ok(session()), out),
        Action::Manage(Managing::Enable { .. }) => stream.enabled(Element::new("enabled", "urn:xmpp:sm:3"), out),
        Action::Manage(Managing::Resume { token, .. }) => stream.resumed(&token, Err(None), out),
        Action::Authenticated { account } => assert!(account.has_guest_name(), "{account} logged in without credentials"),
        Action::Stanza(stanza) => check_relayed(&stanza, &session()),
        _ => {}
    }
}

/// Other nodes must be able to read every stanza that this node has accepted.
pub fn check_relayed(stanza: &Stanza, from: &FullJid) {
    let to = conclave_xmpp::Jid::parse("room@conference.localhost").unwrap();
    let to = stanza.head().to.as_ref().unwrap_or(&to);
    Stanza::from_text(&stanza.to_text(from, to)).unwrap();
}

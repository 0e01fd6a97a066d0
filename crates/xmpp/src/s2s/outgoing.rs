//! A stream that we open to another server. The caller checks that server's certificate.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::{dialback, dialback_key, management};
use crate::peer::{self, End, Event, Machine, PeerLimits, Role, Verdict, Wire};
use crate::stream::header::check_version;
use crate::{BareJid, Element, StreamCondition, StreamHeader, ns};

/// Every server must take stanzas of this size (RFC 6120 §13.12), whatever it announces.
const STANZA_BYTES_MIN: usize = 10_000;

/// What an outgoing stream is for. [`Event::Proven`] reports that it has succeeded.
#[derive(Clone)]
pub enum Errand {
    /// Prove our domain, in order to send stanzas. Holds the secret for dialback keys.
    Prove([u8; 32]),
    /// Ask whether a dialback key is the server's own.
    Verify {
        /// The id of the stream on which the key came.
        id: String,
        /// The key.
        key: String,
    },
}

#[derive(Clone, Copy)]
enum Awaited {
    PlainFeatures,
    Proceed,
    Features,
    SaslOutcome,
    FeaturesAfterSasl,
    DialbackAnswer,
    Enabled,
    Nothing,
}

/// We have connected to another server.
pub struct ToServer {
    local: BareJid,
    remote: BareJid,
    errand: Errand,
    tries_external: bool,
    awaited: Awaited,
    /// The request for XEP-0198, if the last features had it.
    enable: Option<Element>,
    id: String,
    /// Why the peer refused EXTERNAL.
    sasl_failure: Option<String>,
}

impl ToServer {
    /// Begins a stream from our domain `local`. With `is_direct_tls` (XEP-0368), the first event is [`Event::StartTls`].
    pub fn begin(local: BareJid, remote: BareJid, errand: Errand, is_direct_tls: bool, limits: PeerLimits) -> Machine<ToServer> {
        let tries_external = matches!(errand, Errand::Prove(_));
        let role = ToServer {
            local,
            remote,
            errand,
            tries_external,
            awaited: Awaited::PlainFeatures,
            enable: None,
            id: String::new(),
            sasl_failure: None,
        };
        let mut wire = Wire::new(ns::SERVER, limits);
        if is_direct_tls {
            wire.start_tls()
        } else {
            role.send_header(&mut wire)
        }
        Machine { role, wire }
    }

    fn send_header(&self, wire: &mut Wire) {
        wire.send_header(&[("from", self.local.as_str()), ("to", self.remote.as_str())]);
    }

    fn ask_for_tls(features: &Element, wire: &mut Wire) -> Result<Awaited, End> {
        if features.child("starttls", ns::TLS).is_none() {
            return Err(End::ours(StreamCondition::PolicyViolation, "TLS is required, but STARTTLS was not offered"));
        }
        wire.send(Element::new("starttls", ns::TLS));
        Ok(Awaited::Proceed)
    }

    fn begin_errand(&self, features: &Element, wire: &mut Wire) -> Awaited {
        wire.peer_bytes_max = bytes_max(features);
        let mut mechanisms = features.child("mechanisms", ns::SASL).into_iter().flat_map(Element::children);
        if !self.tries_external || !mechanisms.any(|name| name.text().trim() == "EXTERNAL") {
            return self.send_key(wire);
        }
        wire.send(Element::new("auth", ns::SASL).with("mechanism", "EXTERNAL").with_text(&STANDARD.encode(self.local.as_str())));
        Awaited::SaslOutcome
    }

    /// Does not look for the feature, because older servers announce dialback only by a prefix in their header.
    fn send_key(&self, wire: &mut Wire) -> Awaited {
        let ToServer { local, remote, .. } = self;
        wire.send(match &self.errand {
            Errand::Prove(secret) => dialback("result", local, remote).with_text(&dialback_key(secret, remote, local, &self.id)),
            Errand::Verify { id, key } => dialback("verify", local, remote).with("id", id).with_text(key),
        });
        Awaited::DialbackAnswer
    }

    /// Enables XEP-0198 before the first stanza, if the peer has it.
    fn authenticated(&self, wire: &mut Wire) -> Awaited {
        if let Some(enable) = &self.enable
            && !matches!(self.errand, Errand::Verify { .. })
        {
            wire.send(enable.clone());
            return Awaited::Enabled;
        }

        wire.prove(&self.local);
        Awaited::Nothing
    }

    fn is_answer(&self, element: &Element) -> bool {
        let has = |name, domain: &BareJid| peer::domain(element.attribute(name)).is_some_and(|named| named.is_same(domain));
        let is_of_errand = match &self.errand {
            Errand::Prove(_) => element.name() == "result",
            Errand::Verify { id, .. } => element.name() == "verify" && element.attribute("id") == Some(id),
        };
        is_of_errand && has("from", &self.remote) && has("to", &self.local) && element.attribute("type").is_some()
    }

    fn take_answer(&self, answer: &Element, wire: &mut Wire) -> Result<Awaited, End> {
        if answer.attribute("type") == Some("valid") {
            return Ok(self.authenticated(wire));
        }
        let external = self.sasl_failure.as_ref().map(|why| format!("EXTERNAL with {why}, and ")).unwrap_or_default();
        let why = answer.child("error", ns::CLIENT).map_or_else(|| "\"invalid\"".to_owned(), peer::reason);
        Err(End::Rejected(format!("the peer answered {external}dialback with {why}")))
    }
}

impl Machine<ToServer> {
    /// Reports that TLS is established, with a certificate that is valid for the remote domain.
    pub fn secured(&mut self) {
        self.role.awaited = Awaited::Features;
        self.role.send_header(&mut self.wire);
    }
}

impl Role for ToServer {
    fn header(&mut self, header: &StreamHeader, _: &mut Wire) -> Result<(), End> {
        self.id = header.id.clone().unwrap_or_default();
        // A header without a version may precede a stream error, which says more than we could.
        header.version.as_deref().map_or(Ok(()), |version| check_version(Some(version)).map_err(End::Ours))
    }

    fn element(&mut self, element: &Element, wire: &mut Wire) -> Result<(), End> {
        if element.is("features", ns::STREAM) {
            self.enable = management::request(element);
        }

        self.awaited = match (self.awaited, element.namespace(), element.name()) {
            (Awaited::PlainFeatures, ns::STREAM, "features") => ToServer::ask_for_tls(element, wire)?,
            (Awaited::Proceed, ns::TLS, "proceed") => {
                wire.start_tls();
                Awaited::Nothing
            }
            (Awaited::Features, ns::STREAM, "features") => self.begin_errand(element, wire),
            (Awaited::SaslOutcome, ns::SASL, "success") => {
                wire.restart();
                self.send_header(wire);
                Awaited::FeaturesAfterSasl
            }
            (Awaited::SaslOutcome, ns::SASL, "failure") => {
                self.sasl_failure = Some(peer::reason(element));
                self.send_key(wire)
            }
            (Awaited::FeaturesAfterSasl, ns::STREAM, "features") => {
                wire.peer_bytes_max = bytes_max(element);
                self.authenticated(wire)
            }
            (Awaited::Enabled, ns::SM, outcome @ ("enabled" | "failed")) => {
                wire.counted = (outcome == "enabled").then_some(0);
                wire.prove(&self.local);
                Awaited::Nothing
            }
            (Awaited::Nothing, ns::SM, _) => return management::handle(element, wire),
            (Awaited::DialbackAnswer, ns::DIALBACK, _) if self.is_answer(element) => self.take_answer(element, wire)?,
            (Awaited::DialbackAnswer, ns::DIALBACK, _) => {
                wire.emit(Event::Dropped("it does not answer our dialback"));
                Awaited::DialbackAnswer
            }
            _ => return wire.unexpected("the next step of STARTTLS, SASL or dialback"),
        };
        Ok(())
    }

    fn judge(&self, _: &str, _: &str) -> Result<Verdict, End> {
        Ok(Verdict::Drop("a server must send stanzas on a stream of its own"))
    }
}

fn bytes_max(features: &Element) -> Option<usize> {
    let text = features.child("limits", ns::STREAM_LIMITS)?.child("max-bytes", ns::STREAM_LIMITS)?.text();
    text.trim().parse().ok().map(|max: usize| max.max(STANZA_BYTES_MIN))
}

/// How the second connection differs from the first. It never tries EXTERNAL.
///
/// A peer that refuses our certificate may end the connection (XEP-0178 §3). Dialback then needs a new one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fallback {
    /// It shows our certificate again. The peer took that in the TLS handshake, and may demand one.
    WithoutExternal,
    /// It shows no certificate.
    WithoutCertificate,
}

impl Machine<ToServer> {
    /// Makes the stream use dialback, even if the peer offers EXTERNAL.
    pub fn skip_external(&mut self) {
        self.role.tries_external = false;
    }

    /// What to try after the negotiation has come to this `end`; `None` if our certificate cannot be the cause.
    pub fn fallback(&self, end: &End) -> Option<Fallback> {
        let may_be_refusal = match end {
            End::Ours(_) | End::Rejected(_) => return None,
            End::Theirs(condition, _) => matches!(condition, StreamCondition::NotAuthorized | StreamCondition::PolicyViolation),
            End::Closed | End::Broken(_) => true,
        };

        match self.role.awaited {
            // A client of TLS 1.3 finishes its handshake before the server has judged its certificate.
            Awaited::Features if may_be_refusal => Some(Fallback::WithoutCertificate),
            Awaited::SaslOutcome if may_be_refusal => Some(Fallback::WithoutExternal),
            Awaited::DialbackAnswer if self.role.sasl_failure.is_some() => Some(Fallback::WithoutExternal),
            _ => None,
        }
    }

    /// Why the peer has refused EXTERNAL, if it has.
    pub fn sasl_failure(&self) -> Option<&str> {
        self.role.sasl_failure.as_deref()
    }
}

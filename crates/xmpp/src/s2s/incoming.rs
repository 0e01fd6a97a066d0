//! A stream that another server has opened.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use subtle::ConstantTimeEq;

use super::{Claim, dialback, dialback_key, management};
use crate::jid::is_same_domain;
use crate::peer::{self, End, Event, Machine, PeerLimits, Role, Verdict, Wire};
use crate::stream::{features, header::check_version};
use crate::{BareJid, Condition, Element, StanzaError, StreamCondition, StreamHeader, keyed_hash, ns};

/// The most domains that one stream may prove. It bounds the stream's memory; a server with more opens another stream.
const DOMAINS_MAX: usize = 256;

/// The maximum length of a dialback key, which we pass on to a third server. A key of XEP-0185 has 64 bytes.
const KEY_BYTES_MAX: usize = 1024;

/// A question about a domain that only the caller can answer.
pub type DomainCheck = Box<dyn Fn(&str) -> bool + Send + Sync>;

/// Another server has connected to us.
pub struct FromServer {
    ours: [BareJid; 2],
    secret: [u8; 32],
    seed: [u8; 32],
    is_allowed: DomainCheck,
    /// Whether the peer's certificate is valid for a domain; `None` before TLS.
    is_certified: Option<DomainCheck>,
    id: String,
    /// The domain for which EXTERNAL was offered.
    offered: Option<BareJid>,
    proven: BTreeSet<String>,
}

impl FromServer {
    /// Awaits a server's header. `is_allowed` says whether we federate with a domain. `secret` is for dialback keys, and `seed`
    /// must be random.
    pub fn begin(
        ours: [BareJid; 2],
        is_allowed: DomainCheck,
        secret: [u8; 32],
        seed: [u8; 32],
        limits: PeerLimits,
    ) -> Machine<Self> {
        let (id, proven) = (String::new(), BTreeSet::new());
        let role = FromServer { ours, secret, seed, is_allowed, is_certified: None, id, offered: None, proven };
        Machine { role, wire: Wire::new(ns::SERVER, limits) }
    }

    fn is_ours(&self, domain: &str) -> bool {
        self.ours.iter().any(|ours| is_same_domain(ours.as_str(), domain))
    }

    fn check_allowed(&self, domain: &str) -> Result<(), End> {
        if self.is_ours(domain) || !(self.is_allowed)(domain) {
            return Err(End::ours(StreamCondition::PolicyViolation, format!("this server does not federate with {domain}")));
        }
        Ok(())
    }

    fn features(&self, wire: &Wire) -> String {
        if self.is_certified.is_none() {
            return features::written([Element::new("starttls", ns::TLS).with_child(Element::new("required", ns::TLS))]);
        }
        let external = Element::new("mechanisms", ns::SASL).with_child(Element::new("mechanism", ns::SASL).with_text("EXTERNAL"));
        let dialback = Element::new("dialback", ns::DIALBACK_FEATURE).with_child(Element::new("errors", ns::DIALBACK_FEATURE));
        // No features follow a dialback, so these must already have the limit for stanzas, and stream management.
        let limits = features::limits(wire.limits.proven.stanza_bytes_max, None);
        match self.offered {
            Some(_) => features::written([external, dialback, limits]),
            None => features::written([dialback, limits, management::offer()]),
        }
    }

    fn external(&mut self, auth: &Element, wire: &mut Wire) {
        let failure = |condition| Element::new("failure", ns::SASL).with_child(Element::new(condition, ns::SASL));
        let Some(domain) = self.offered.clone().filter(|_| auth.attribute("mechanism") == Some("EXTERNAL")) else {
            return wire.send(failure("invalid-mechanism"));
        };
        let wanted = match auth.text().trim() {
            "" | "=" => Some(domain.clone()),
            encoded => STANDARD.decode(encoded).ok().and_then(|name| peer::domain(str::from_utf8(&name).ok())),
        };
        if !wanted.is_some_and(|wanted| wanted.is_same(&domain)) {
            return wire.send(failure("invalid-authzid"));
        }
        wire.send(Element::new("success", ns::SASL));
        wire.restart();
        self.prove(&domain, wire);
    }

    fn prove(&mut self, domain: &BareJid, wire: &mut Wire) {
        self.offered = None;
        self.proven.insert(domain.to_string());
        wire.prove(domain);
    }

    /// The peer claims a domain (XEP-0220 §2.1.1).
    fn result(&self, claim: Claim, wire: &mut Wire) {
        let condition = if !self.is_ours(claim.local.as_str()) {
            Condition::ItemNotFound
        } else if self.check_allowed(claim.remote.as_str()).is_err() {
            Condition::NotAllowed
        } else if claim.key.len() > KEY_BYTES_MAX {
            Condition::PolicyViolation
        } else {
            return wire.emit(Event::Verify(claim));
        };
        wire.send(refusal(&claim, condition));
    }

    /// The peer asks whether a key is ours (XEP-0220 §2.2.2). It need not have proven itself, or two servers would wait for
    /// each other.
    fn verify(&self, Claim { local, remote, id, key }: &Claim, wire: &mut Wire) {
        let fits =
            |remote: &BareJid, local: &BareJid| key.as_bytes().ct_eq(dialback_key(&self.secret, remote, local, id).as_bytes());
        // The peer may have converted the domains for which we made the key.
        let is_equal = remote.spellings().any(|remote| local.spellings().any(|local| fits(&remote, &local).into()));
        let kind = if self.is_ours(local.as_str()) && is_equal { "valid" } else { "invalid" };
        wire.send(dialback("verify", local, remote).with("id", id).with("type", kind));
    }
}

impl Machine<FromServer> {
    /// Reports that TLS is established. `is_certified` says whether the peer's certificate is valid for a domain.
    pub fn secured(&mut self, is_certified: DomainCheck) {
        self.role.is_certified = Some(is_certified);
    }

    /// Reports the outcome of [`Event::Verify`]. A failure does not end the stream, which may carry other domains.
    pub fn verified(&mut self, claim: &Claim, outcome: Result<(), Condition>) {
        let Machine { role, wire } = self;
        match outcome {
            Err(condition) => wire.send(refusal(claim, condition)),
            Ok(()) if role.proven.len() >= DOMAINS_MAX => wire.send(refusal(claim, Condition::ResourceConstraint)),
            Ok(()) => {
                wire.send(dialback("result", &claim.local, &claim.remote).with("type", "valid"));
                role.prove(&claim.remote, wire);
            }
        }
    }
}

impl Role for FromServer {
    fn header(&mut self, header: &StreamHeader, wire: &mut Wire) -> Result<(), End> {
        let local = peer::domain(header.to.as_deref()).filter(|to| self.is_ours(to.as_str())).ok_or_else(host_unknown)?;
        let remote = peer::domain(header.from.as_deref());
        self.id = hex::encode(&keyed_hash(&self.seed, &self.id)[..16]);
        let mut attributes = vec![("id", self.id.as_str()), ("from", local.as_str())];
        attributes.extend(remote.as_ref().map(|remote| ("to", remote.as_str())));
        wire.send_header(&attributes);
        check_version(header.version.as_deref()).map_err(End::Ours)?;
        remote.iter().try_for_each(|remote| self.check_allowed(remote.as_str()))?;
        self.offered =
            remote.filter(|remote| !wire.is_proven && self.is_certified.as_ref().is_some_and(|is| is(remote.as_str())));
        wire.send(self.features(wire));
        Ok(())
    }

    fn element(&mut self, element: &Element, wire: &mut Wire) -> Result<(), End> {
        match (self.is_certified.is_some(), element.namespace(), element.name()) {
            (false, ns::TLS, "starttls") => {
                wire.send(Element::new("proceed", ns::TLS));
                wire.start_tls();
            }
            (false, ..) => return Err(End::ours(StreamCondition::PolicyViolation, "this server requires TLS")),
            (_, ns::SASL, "auth") => self.external(element, wire),
            (_, ns::DIALBACK, _) if element.attribute("type").is_some() => {
                wire.emit(Event::Dropped("an answer of dialback counts only on the stream that asked"));
            }
            (_, ns::DIALBACK, "result") => self.result(claim(element, &self.id)?, wire),
            (_, ns::DIALBACK, "verify") => self.verify(&claim(element, element.attribute("id").unwrap_or_default())?, wire),
            (_, ns::SM, "enable") => management::enable(element, wire),
            (_, ns::SM, _) => management::handle(element, wire)?,
            _ => return wire.unexpected("SASL EXTERNAL or dialback"),
        }
        Ok(())
    }

    fn judge(&self, from: &str, to: &str) -> Result<Verdict, End> {
        if !self.proven.contains(from) {
            return Err(End::ours(StreamCondition::InvalidFrom, format!("from: {from} is not authenticated on this stream")));
        }
        // The operator may have denied the domain since its proof.
        self.check_allowed(from)?;
        if self.is_ours(to) { Ok(Verdict::Take) } else { Err(host_unknown()) }
    }

    fn domains(&self) -> Vec<&str> {
        self.ours.iter().map(|ours| ours.as_str()).chain(self.proven.iter().map(String::as_str)).collect()
    }
}

fn host_unknown() -> End {
    End::ours(StreamCondition::HostUnknown, "to: this server does not serve that domain")
}

fn claim(element: &Element, id: &str) -> Result<Claim, End> {
    let [Some(remote), Some(local)] = ["from", "to"].map(|name| peer::domain(element.attribute(name))) else {
        return Err(End::ours(StreamCondition::ImproperAddressing, "dialback needs domains in `from` and `to`"));
    };
    Ok(Claim { local, remote, id: id.to_owned(), key: element.text().trim().to_owned() })
}

fn refusal(claim: &Claim, condition: Condition) -> Element {
    dialback("result", &claim.local, &claim.remote).with("type", "error").with_child(StanzaError::new(condition).to_element())
}

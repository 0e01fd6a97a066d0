//! The component protocol (XEP-0114), in both roles.

use std::collections::BTreeMap;
use std::sync::Arc;

use sha1::{Digest, Sha1};
use subtle::ConstantTimeEq;

use crate::peer::{self, End, Machine, PeerLimits, Role, Verdict, Wire};
use crate::{BareJid, Element, StreamCondition, StreamHeader, ns, upload};

/// The secret of each component, by its domain.
pub type Secrets = Arc<BTreeMap<BareJid, String>>;

/// The content of `<handshake/>` (XEP-0114 §3).
pub fn handshake(stream_id: &str, secret: &str) -> String {
    hex::encode(Sha1::digest([stream_id, secret].concat()))
}

/// We are a component of the host.
pub struct ToHost {
    domain: BareJid,
    /// All domains of our rooms. Prosody returns an error on the stream that has written, whichever domain it is for.
    ours: Vec<BareJid>,
    secret: String,
}

impl ToHost {
    /// Begins a stream on which we serve `domain`, which is one of `ours`.
    pub fn begin(domain: BareJid, ours: Vec<BareJid>, secret: String, limits: PeerLimits) -> Machine<ToHost> {
        let mut wire = Wire::new(ns::COMPONENT, limits);
        wire.send_header(&[("to", domain.as_str())]);
        Machine { role: ToHost { domain, ours, secret }, wire }
    }
}

impl Role for ToHost {
    fn header(&mut self, header: &StreamHeader, wire: &mut Wire) -> Result<(), End> {
        // A header without an id precedes a stream error, which says more than we could.
        if let Some(id) = header.id.as_deref().filter(|id| !id.is_empty()) {
            wire.send(format!("<handshake>{}</handshake>", handshake(id, &self.secret)));
        }
        Ok(())
    }

    fn element(&mut self, element: &Element, wire: &mut Wire) -> Result<(), End> {
        if wire.is_proven || !element.is("handshake", ns::CLIENT) {
            return wire.unexpected("a handshake");
        }
        wire.prove(&self.domain);
        Ok(())
    }

    fn domains(&self) -> Vec<&str> {
        self.ours.iter().map(|domain| domain.as_str()).collect()
    }

    /// Never ends the stream, because all users of the host share it.
    fn judge(&self, from: &str, to: &str) -> Result<Verdict, End> {
        Ok(match [from, to].map(|domain| self.ours.iter().any(|ours| ours.as_str() == domain)) {
            [true, _] => Verdict::Drop("its sender is at the domain of the rooms"),
            [_, false] => Verdict::Drop("its recipient is not at the domain of the rooms"),
            [false, true] => Verdict::Take,
        })
    }
}

/// A component has connected to us.
pub struct FromComponent {
    ours: [BareJid; 2],
    uploads: BareJid,
    secrets: Secrets,
    id: String,
    /// The domain in the component's header.
    domain: Option<BareJid>,
}

impl FromComponent {
    /// Awaits a component's header. `ours` has the domains of the accounts and of the rooms. `seed` must be random.
    pub fn begin(ours: [BareJid; 2], secrets: Secrets, seed: [u8; 32], limits: PeerLimits) -> Machine<FromComponent> {
        let uploads = BareJid::from_stored(&format!("{}{}", upload::PREFIX, ours[0]));
        let role = FromComponent { ours, uploads, secrets, id: hex::encode(&seed[..16]), domain: None };
        Machine { role, wire: Wire::new(ns::COMPONENT, limits) }
    }
}

impl Role for FromComponent {
    fn header(&mut self, header: &StreamHeader, wire: &mut Wire) -> Result<(), End> {
        let domain = peer::domain(header.to.as_deref())
            .ok_or_else(|| End::ours(StreamCondition::HostUnknown, "to: must be the domain of the component"))?;
        let domain = domain.spelt_like(self.secrets.keys().map(|listed| listed.as_str())).to_bare();
        if !self.secrets.contains_key(&domain) || self.ours.contains(&domain) {
            return Err(End::ours(StreamCondition::HostUnknown, format!("{domain} is not in the server's `components_file`")));
        }
        wire.send_header(&[("id", &self.id), ("from", domain.as_str())]);
        self.domain = Some(domain);
        Ok(())
    }

    fn element(&mut self, element: &Element, wire: &mut Wire) -> Result<(), End> {
        let listed = self.domain.as_ref().and_then(|domain| self.secrets.get_key_value(domain));
        let Some((domain, secret)) = listed.filter(|_| !wire.is_proven && element.is("handshake", ns::CLIENT)) else {
            return wire.unexpected("a handshake");
        };
        let given = element.text().trim().to_ascii_lowercase();
        if !bool::from(given.as_bytes().ct_eq(handshake(&self.id, secret).as_bytes())) {
            return Err(End::ours(StreamCondition::NotAuthorized, format!("wrong secret for {domain}")));
        }
        wire.send("<handshake/>");
        wire.prove(domain);
        Ok(())
    }

    fn judge(&self, from: &str, to: &str) -> Result<Verdict, End> {
        if self.domain.as_ref().is_none_or(|domain| domain.as_str() != from) {
            return Err(End::ours(StreamCondition::InvalidFrom, format!("from: {from} is not the domain of this component")));
        }

        let is_ours = self.ours.iter().chain([&self.uploads]).any(|ours| ours.as_str() == to);
        Ok(if is_ours { Verdict::Take } else { Verdict::NoRoute(self.ours[0].clone()) })
    }

    fn domains(&self) -> Vec<&str> {
        self.ours.iter().chain([&self.uploads]).chain(&self.domain).map(|domain| domain.as_str()).collect()
    }

    /// XEP-0114 requires both addresses, but bots that were written against lenient servers omit them.
    fn default_addresses(&self) -> Option<[&BareJid; 2]> {
        Some([self.domain.as_ref()?, &self.ours[0]])
    }
}

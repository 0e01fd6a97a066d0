//! A peer that refuses our certificate may end the connection (XEP-0178 §3). Dialback then needs a new one.

use super::{Awaited, ToServer};
use crate::StreamCondition;
use crate::peer::{End, Machine};

/// How the second connection differs from the first. It never tries EXTERNAL.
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

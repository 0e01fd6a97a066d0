//! Builds `<stream:features/>`, which offers exactly the steps that the client may take next (RFC 6120 §4.3.2).

use super::{Negotiation, StreamSettings, TlsPolicy, fast, inline, registration};
use crate::element::Element;
use crate::ns;
use crate::sasl::Mechanism;

/// The features after login. A SASL2 login (XEP-0388) may already have bound a resource and enabled stream management.
pub(super) fn after_login(
    settings: &StreamSettings,
    is_bound: bool,
    is_managed: bool,
    caps: Option<&Element>,
    limits: Element,
) -> String {
    let bind = (!is_bound).then(|| Element::new("bind", ns::BIND));
    let management = (settings.offers_management && !is_managed).then(|| Element::new("sm", ns::SM));
    let of_accounts = caps.map(|caps| {
        [Element::new("ver", "urn:xmpp:features:rosterver"), Element::new("sub", "urn:xmpp:features:pre-approval"), caps.clone()]
    });
    written(
        bind.into_iter()
            .chain([Element::new("csi", ns::CSI)])
            .chain(management)
            .chain(of_accounts.into_iter().flatten())
            .chain([limits]),
    )
}

/// The limits feature (XEP-0478): the maximum size of the client's next element, and the idle time after which the server pings
/// the client.
pub(crate) fn limits(bytes_max: usize, idle_seconds: Option<u32>) -> Element {
    let limit = |name, value: String| Element::new(name, ns::STREAM_LIMITS).with_text(&value);
    Element::new("limits", ns::STREAM_LIMITS)
        .with_child(limit("max-bytes", bytes_max.to_string()))
        .with_children(idle_seconds.map(|seconds| limit("idle-seconds", seconds.to_string())))
}

pub(crate) fn written(features: impl IntoIterator<Item = Element>) -> String {
    let mut out = String::from("<stream:features>");
    features.into_iter().for_each(|feature| feature.write(&mut out, ns::CLIENT));
    out + "</stream:features>"
}

/// The features before login.
pub(super) fn before_login(settings: &StreamSettings, negotiation: &Negotiation, limits: Element) -> String {
    let tls = negotiation.tls.as_ref();
    let mut features = Vec::new();
    if tls.is_none() && settings.tls != TlsPolicy::Unavailable {
        let starttls = Element::new("starttls", ns::TLS);
        features.push(match settings.tls {
            TlsPolicy::Required => starttls.with_child(Element::new("required", ns::TLS)),
            _ => starttls,
        });
    }
    let all = Mechanism::selectable().chain([Mechanism::Anonymous]);
    let mechanisms: Vec<_> = all.filter(|mechanism| negotiation.allows(*mechanism, settings)).collect();
    if !mechanisms.is_empty() {
        let named = |mechanism: Mechanism| Element::new("mechanism", ns::SASL).with_text(mechanism.as_str());
        features.push(Element::new("mechanisms", ns::SASL).with_children(mechanisms.iter().copied().map(named)));
    }
    // XEP-0388 §5: SASL2 is offered only over TLS.
    if tls.is_some() {
        features.push(inline::feature(
            mechanisms.iter().map(|mechanism| mechanism.as_str()),
            settings.offers_management,
            negotiation.caps.is_some(),
            fast::feature(settings, negotiation),
        ));
    }
    if let Some(tls) = negotiation.scram_binding(settings) {
        let types = tls.types().map(|(name, _)| Element::new("channel-binding", ns::SASL_CHANNEL_BINDING).with("type", name));
        features.push(Element::new("sasl-channel-binding", ns::SASL_CHANNEL_BINDING).with_children(types));
    }
    if negotiation.takes_invitations(settings) {
        features.extend(registration::features());
    }
    features.push(limits);
    written(features)
}

//! Meta's record of ACME.

use std::sync::Arc;

use super::proto;
use crate::{Acme, AcmeAccount, AcmeCertificate, AcmeFailure, AcmeKey, AcmeOrder, AcmeRateLimit, AcmeTarget, UnixSeconds};

pub(super) fn encode(acme: &Acme) -> proto::Acme {
    let acme = acme.clone();
    proto::Acme {
        revision: acme.revision,
        account: acme.account.map(|AcmeAccount { directory, url, key }| proto::AcmeAccount { directory, url, key: key.0 }),
        certificate: acme.certificate.map(encode_certificate),
        order: acme.order.map(encode_order),
        attempted: Some(encode_target(acme.attempted)),
        starts: acme.starts,
        next_attempt: acme.next_attempt.0,
        failure: acme.failure.map(encode_failure),
        is_renewal_requested: acme.is_renewal_requested,
        is_new_account_requested: acme.is_new_account_requested,
    }
}

pub(super) fn decode(acme: proto::Acme) -> Arc<Acme> {
    Arc::new(Acme {
        revision: acme.revision,
        account: acme.account.map(|proto::AcmeAccount { directory, url, key }| AcmeAccount { directory, url, key: AcmeKey(key) }),
        certificate: acme.certificate.map(decode_certificate),
        order: acme.order.map(decode_order),
        attempted: decode_target(acme.attempted),
        starts: acme.starts,
        next_attempt: UnixSeconds(acme.next_attempt),
        failure: acme.failure.map(decode_failure),
        is_renewal_requested: acme.is_renewal_requested,
        is_new_account_requested: acme.is_new_account_requested,
    })
}

fn encode_target(target: AcmeTarget) -> proto::AcmeTarget {
    proto::AcmeTarget { directory: target.directory, names: target.names.into_iter().collect() }
}

fn decode_target(target: Option<proto::AcmeTarget>) -> AcmeTarget {
    let target = target.unwrap_or_default();
    AcmeTarget { directory: target.directory, names: target.names.into_iter().collect() }
}

fn encode_certificate(certificate: AcmeCertificate) -> proto::AcmeCertificate {
    proto::AcmeCertificate {
        target: Some(encode_target(certificate.target)),
        chain: certificate.chain,
        key: certificate.key.0,
        not_before: certificate.validity.start.0,
        not_after: certificate.validity.end.0,
        suggested_renewal: certificate.suggested_renewal.map(|time| time.0),
    }
}

fn decode_certificate(certificate: proto::AcmeCertificate) -> AcmeCertificate {
    AcmeCertificate {
        target: decode_target(certificate.target),
        chain: certificate.chain,
        key: AcmeKey(certificate.key),
        validity: UnixSeconds(certificate.not_before)..UnixSeconds(certificate.not_after),
        suggested_renewal: certificate.suggested_renewal.map(UnixSeconds),
    }
}

fn encode_order(order: AcmeOrder) -> proto::AcmeOrder {
    let challenge = |(token, key_authorization)| proto::AcmeChallenge { token, key_authorization };
    proto::AcmeOrder {
        target: Some(encode_target(order.target)),
        url: order.url,
        challenges: order.challenges.into_iter().map(challenge).collect(),
        key: order.key.map(|key| key.0),
    }
}

fn decode_order(order: proto::AcmeOrder) -> AcmeOrder {
    AcmeOrder {
        target: decode_target(order.target),
        url: order.url,
        challenges: order.challenges.into_iter().map(|challenge| (challenge.token, challenge.key_authorization)).collect(),
        key: order.key.map(AcmeKey),
    }
}

fn encode_failure(AcmeFailure { since, error, retry_after, rate_limits }: AcmeFailure) -> proto::AcmeFailure {
    let limit = |AcmeRateLimit { target, until }| proto::AcmeRateLimit { target: Some(encode_target(target)), until: until.0 };
    proto::AcmeFailure {
        since: since.0,
        error,
        retry_after: retry_after.0,
        rate_limits: rate_limits.into_iter().map(limit).collect(),
    }
}

fn decode_failure(proto::AcmeFailure { since, error, retry_after, rate_limits }: proto::AcmeFailure) -> AcmeFailure {
    let limit =
        |proto::AcmeRateLimit { target, until }| AcmeRateLimit { target: decode_target(target), until: UnixSeconds(until) };
    AcmeFailure {
        since: UnixSeconds(since),
        error,
        retry_after: UnixSeconds(retry_after),
        rate_limits: rate_limits.into_iter().map(limit).collect(),
    }
}

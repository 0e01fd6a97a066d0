//! Which names the certificate must or may have, and which to order if the CA does not certify them all.

use std::collections::BTreeSet;

use super::{Acme, AcmeTarget};
use crate::{Meta, MetaChange, UnixSeconds};

const SETTING: &str = "acme_names";

/// The maximum number of names in `acme_names`. Some profiles of Let's Encrypt allow 25, and other settings add four.
pub const ACME_NAMES_MAX: usize = 20;

/// The names that the settings call for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcmeNames {
    /// The CA, and all names.
    pub wanted: AcmeTarget,
    /// The names that clients check. The others are optional.
    pub required: BTreeSet<String>,
    /// The required name without which no client can log in.
    pub domain: String,
}

impl Meta {
    /// The setting `acme_names`.
    pub fn extra_acme_names(&self) -> Vec<String> {
        self.service().get(SETTING).iter().flat_map(|names| names.split_whitespace()).map(str::to_owned).collect()
    }

    /// Adds the former host of `files_url` to `acme_names`, because the links in old messages name it.
    pub(crate) fn keep_files_host(&self, key: &str, value: &str) -> Option<MetaChange> {
        if key != "files_url" {
            return None;
        }

        let former = https_host(self.service().get(key)?)?;
        let mut names = self.extra_acme_names();
        let is_certified = self.acme.certificate.as_ref()?.target.names.contains(&former);
        let stays = names.iter().chain(self.service().get("domain")).chain(&https_host(value)).any(|name| *name == former);
        if !is_certified || stays || names.len() >= ACME_NAMES_MAX {
            return None;
        }

        names.push(former);
        Some(MetaChange::Service([(SETTING.to_owned(), names.join(" "))].into()))
    }
}

fn https_host(url: &str) -> Option<String> {
    let host = url.strip_prefix("https://")?.split([':', '/']).next()?;
    Some(host.trim_end_matches('.').to_ascii_lowercase())
}

impl Acme {
    /// What an attempt begins with; `None` if rate limits forbid every useful order.
    pub(super) fn first_order(&self, names: &AcmeNames, now: UnixSeconds) -> Option<AcmeTarget> {
        if let Some(open) = self.order.as_ref().filter(|order| names.wanted.covers(&order.target)) {
            return Some(open.target.clone());
        }
        if self.is_rate_limited(&names.wanted, now) {
            return self.fallback(names, &names.wanted, &BTreeSet::new(), now);
        }
        Some(names.wanted.clone())
    }

    /// What to order after `failed`. It has fewer names, so an attempt ends. `rejected` are those that the CA has blamed.
    pub(super) fn fallback(
        &self,
        names: &AcmeNames,
        failed: &AcmeTarget,
        rejected: &BTreeSet<String>,
        now: UnixSeconds,
    ) -> Option<AcmeTarget> {
        let rest = &failed.names - rejected;
        let present = self.certificate.as_ref().map(|certificate| certificate.target.names.clone()).unwrap_or_default();
        let is_rejection_lasting = !rejected.is_empty() && self.lasting_failure(now).is_some();

        // If the CA blames no name, the new ones are the likeliest cause.
        let choices = [&rest, &(&present | &names.required), &present, &names.required, &[names.domain.clone()].into()];
        choices
            .into_iter()
            .map(|choice| failed.with(choice & &rest))
            .filter(|target| target != failed && !self.is_rate_limited(target, now))
            .find(|target| self.is_improvement(names, target, is_rejection_lasting, now))
    }

    /// Whether a certificate for `target` is better than the present one. A short outage of a name must not cost that name.
    fn is_improvement(&self, names: &AcmeNames, target: &AcmeTarget, is_rejection_lasting: bool, now: UnixSeconds) -> bool {
        let Some(present) = &self.certificate else { return target.names.is_superset(&names.required) };
        if !target.names.contains(&names.domain) {
            return false;
        }

        let lost = &(&present.target.names & &names.wanted.names) - &target.names;
        if !lost.is_disjoint(&names.required) {
            return now >= present.required_deadline();
        }

        let gains_required = !(&target.names - &present.target.names).is_disjoint(&names.required);
        let may_drop = gains_required || is_rejection_lasting || now >= present.optional_deadline();
        self.needs_order(target, now) && (lost.is_empty() || may_drop)
    }
}

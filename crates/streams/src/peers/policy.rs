//! Which kind of remote serves a domain, by the current settings.

use conclave_config::{AccountsAt, ParsedServiceSettings, Settings};
use conclave_meta::ServiceSettings;
use conclave_xmpp::BareJid;
use conclave_xmpp::access::DomainLists;
use conclave_xmpp::component::Secrets;
use conclave_xmpp::jid::a_labels;

use super::RemoteKind;

/// Compares domains by their A-labels, so that the other spelling of an internationalised name evades no rule.
pub(super) struct Policy {
    terms: ParsedServiceSettings,
    pub lists: DomainLists,
    pub more_rooms: Vec<BareJid>,
    ours: [BareJid; 2],
    has_s2s: bool,
    push_only: Vec<BareJid>,
    /// The content of `components_file`.
    pub secrets: Secrets,
}

impl Policy {
    pub fn new(settings: &Settings, service: &ServiceSettings, secrets: Secrets) -> Policy {
        let (terms, _) = ParsedServiceSettings::read(service, &settings.of_the_service());
        let lists = terms.domain_lists(settings, &Vec::from_iter(secrets.keys().cloned()));

        let ours = [&settings.domain, &settings.service_domain].map(|domain| domain.to_bare_with_a_labels());
        let push_only = settings.s2s_push_only.iter().map(|domain| domain.to_bare_with_a_labels()).collect();
        let more_rooms = terms.more_room_domains(settings);
        Policy { terms, lists, more_rooms, ours, has_s2s: settings.has_s2s(), push_only, secrets }
    }

    /// Takes the new content of `components_file`.
    pub fn set_secrets(&mut self, settings: &Settings, secrets: Secrets) {
        self.lists = self.terms.domain_lists(settings, &Vec::from_iter(secrets.keys().cloned()));
        self.secrets = secrets;
    }

    pub fn kind_of(&self, domain: &str) -> Option<RemoteKind> {
        if self.terms.accounts == AccountsAt::Host {
            return Some(RemoteKind::Host);
        }
        let name = a_labels(domain);
        if let Some(component) = self.secrets.keys().find(|component| a_labels(component.as_str()) == name) {
            return (component.as_str() == domain).then_some(RemoteKind::Component);
        }
        let is_ours = self.ours.iter().any(|ours| ours.as_str() == name);
        // Preparation turns some Unicode dots into a final one, with which DNS would still find the denied domain.
        (self.has_s2s && !is_ours && !name.ends_with('.') && self.allows_server(&name)).then_some(RemoteKind::Server)
    }

    fn allows_server(&self, name: &str) -> bool {
        (self.push_only.is_empty() || self.is_push_service(name)) && self.lists.sanction_of(name).is_none()
    }

    fn is_push_service(&self, name: &str) -> bool {
        self.push_only.iter().any(|service| service.as_str() == name)
    }

    pub fn push_only_excludes(&self, domain: &str) -> bool {
        self.is_push_only(domain) && !self.is_push_service(&a_labels(domain))
    }

    pub fn is_push_only(&self, domain: &str) -> bool {
        // A server that was denied a moment ago has no kind, but its last stanza may still be under way.
        !self.push_only.is_empty() && matches!(self.kind_of(domain), Some(RemoteKind::Server) | None)
    }

    /// The components that may connect now.
    pub fn components(&self) -> Secrets {
        if self.terms.accounts == AccountsAt::Host { Secrets::default() } else { self.secrets.clone() }
    }
}

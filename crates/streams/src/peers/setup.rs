//! Reads all that the settings for remotes refer to. A node does so first, so that a wrong file stops its start.

use conclave_config::Settings;
use conclave_xmpp::BareJid;
use conclave_xmpp::component::Secrets;
use tokio::sync::watch;

use super::files;
use super::names::Names;
use super::trust::Trust;
use crate::tls::Tls;

pub struct Setup {
    pub(super) components: Secrets,
    pub(super) component_domains: watch::Sender<Vec<BareJid>>,
    pub(super) federation: Option<Federation>,
    /// What will not work as the operator probably expects.
    pub warnings: Vec<String>,
}

/// What streams with other servers need.
pub(super) struct Federation {
    pub trust: Trust,
    pub names: Names,
}

impl Setup {
    /// Connects nowhere. The error names the setting, and says what is wrong.
    pub fn load(settings: &Settings, tls: Option<&watch::Receiver<Tls>>) -> Result<Setup, String> {
        if !settings.host.is_empty() {
            files::host_secret(settings)?;
        }
        files::turn_secret(&settings.turn_urls, settings.turn_secret_file.as_deref())?;

        let components = files::components(settings)?;
        let component_domains = watch::Sender::new(components.keys().cloned().collect());
        let mut setup = Setup { components, component_domains, federation: None, warnings: Vec::new() };

        let Some(tls) = tls.filter(|_| settings.has_s2s()) else { return Ok(setup) };
        let trust = Trust::new(tls.clone(), files::authorities(settings)?);
        let rooms = &settings.service_domain;
        // With ACME, the cluster orders a certificate that has this name.
        if settings.acme_directory.is_none() && !tls.borrow().is_for(rooms.as_str()) {
            setup
                .warnings
                .push(format!("`certificate` is not valid for {rooms}; add that name, or other servers will reject the rooms"));
        }
        setup.warnings.extend(trust.purpose_warning().map(str::to_owned));
        setup.federation = Some(Federation { trust, names: Names::new(&settings.s2s_name_servers)? });
        Ok(setup)
    }

    /// Follows the domains in `components_file`.
    pub fn component_domains(&self) -> watch::Receiver<Vec<BareJid>> {
        self.component_domains.subscribe()
    }
}

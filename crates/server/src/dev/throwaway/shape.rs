//! The size, the addresses and the settings of a throwaway cluster.

use toml::{Table, Value};

use crate::dev::members::NodeLayout;
use crate::dev::node::UNLIMITED;
use crate::dev::{ADMIN, DevError, create_directory, write_file};

#[derive(Clone)]
pub(crate) struct Shape {
    pub nodes: u16,
    pub domain: String,
    pub service_domain: String,
    /// The name and the password of each account.
    pub accounts: Vec<(String, String)>,
    /// See [`conclave_config::Behaviour::taken`].
    pub behaviour: Table,
}

impl Shape {
    pub(super) fn write_settings(&self, place: &NodeLayout) -> Result<(), DevError> {
        create_directory(&place.dir)?;
        write_file(&place.settings(), &self.settings(place).to_string(), 0o600)
    }

    fn settings(&self, place: &NodeLayout) -> Table {
        let mut settings = self.behaviour.clone();
        let any_port = || Value::from(vec!["127.0.0.1:0"]);
        let fixed = [
            ("domain", self.domain.as_str().into()),
            ("service_domain", self.service_domain.as_str().into()),
            ("dir", place.dir.to_string_lossy().as_ref().into()),
            ("c2s", any_port()),
            ("http", any_port()),
            ("plain_without_tls", "loopback".into()),
        ];
        settings.extend(fixed.map(|(key, value)| (key.to_owned(), value)));

        // Scansion scripts expect this admin.
        let admin = Value::from(format!("{ADMIN}@{}", self.domain));
        if let Value::Array(admins) = settings.entry("admins").or_insert(Value::Array(Vec::new()))
            && !admins.contains(&admin)
        {
            admins.push(admin);
        }

        if let Value::Table(limits) = settings.entry("limits").or_insert(Table::new().into()) {
            for rate in UNLIMITED {
                limits.entry(rate).or_insert(0.into());
            }
        }
        settings
    }
}

//! The service settings. They are the same on all nodes, and an administrator changes them.

use std::collections::BTreeMap;

use conclave_xmpp::Feature;

use super::decide::Decided;
use super::part::{MetaHead, Part, Records, Table};
use super::{Meta, MetaChange, MetaDone, MetaRefusal, NewCluster};
use crate::Limit;
use crate::planted::{self, Bug};

/// The settings as strings, by key. Meta does not validate the values: the caller does, and so does each node that uses them.
pub type ServiceSettings = BTreeMap<String, String>;

/// The setting that closes the rooms to the users of other servers.
pub const SITE_ONLY_ROOMS: &str = "site_only_rooms";

/// The immutable settings. These domains are part of the JIDs of accounts and rooms, so they can never change.
const LASTING: [&str; 2] = ["domain", "service_domain"];

impl Meta {
    /// The settings of the service; empty before the cluster is created.
    pub fn service(&self) -> &ServiceSettings {
        &self.service
    }

    /// Refuses a node whose `domain` or `service_domain` differs from the cluster's. `said` holds that node's settings.
    pub(super) fn check_service(&self, node: u32, said: &ServiceSettings) -> Result<(), MetaRefusal> {
        let differs = |key: &&str| said.get(*key).zip(self.service.get(*key)).filter(|(theirs, ours)| theirs != ours);
        match LASTING.iter().find_map(|key| Some((key, differs(key)?))) {
            Some((key, (theirs, ours))) => {
                Err(MetaRefusal::Differs { node, key: (*key).to_owned(), theirs: theirs.clone(), ours: ours.clone() })
            }
            None => Ok(()),
        }
    }

    /// Returns a change that copies into meta the settings that it lacks, or `None` if it lacks none. `said` holds the settings
    /// that a node has reported.
    pub(super) fn learn_service(&self, said: &ServiceSettings) -> Option<MetaChange> {
        let unknown = said.iter().filter(|(key, _)| !self.service.contains_key(*key));
        let new: ServiceSettings = unknown.map(|(key, value)| (key.clone(), value.clone())).collect();
        (!new.is_empty()).then_some(MetaChange::Service(new))
    }

    /// Turns the trash on if the level `to` brings that. Older programs stored `undo_hours = 0` in every upgraded cluster, and meta
    /// cannot tell that from an operator's choice.
    pub(super) fn open_trash(&self, to: u32, undo_hours: u32) -> Option<MetaChange> {
        let is_brought = Feature::KeepingDefaults.exists_at(to) && !self.has(Feature::KeepingDefaults);
        let is_off = Limit::UndoHours.value_in(&self.service).is_none_or(|hours| hours == 0);

        let setting = ServiceSettings::from([(Limit::UndoHours.key().to_owned(), undo_hours.to_string())]);
        (is_brought && is_off && !planted::is(Bug::UpgradeWithoutTrash)).then_some(MetaChange::Service(setting))
    }

    /// Closes the rooms to other servers if the level `to` brings that default, so that a later federation opens nothing.
    pub(super) fn close_rooms(&self, to: u32) -> Option<MetaChange> {
        let is_brought = Feature::ClosedDefaults.exists_at(to) && !self.has(Feature::ClosedDefaults);
        is_brought.then(|| MetaChange::Service([(SITE_ONLY_ROOMS.to_owned(), "true".to_owned())].into()))
    }

    /// A setting that has the new value already is no conflict, because the request may be a retry.
    pub(super) fn compare_and_set(&self, key: &str, old: &str, value: &str) -> Decided {
        match self.service.get(key) {
            Some(is) if is != old && is != value => Err(MetaRefusal::SettingChanged { key: key.to_owned(), value: is.clone() }),
            _ => self.set(key, value),
        }
    }

    pub(super) fn set(&self, key: &str, value: &str) -> Decided {
        let is = self.service.get(key).ok_or_else(|| MetaRefusal::NoSuchSetting(key.to_owned()))?;
        if is == value {
            return Ok((Vec::new(), MetaDone::Set(is.clone())));
        }
        if LASTING.contains(&key) {
            return Err(MetaRefusal::Lasting(key.to_owned()));
        }
        self.check_reports_to(key, value)?;
        let changed = ServiceSettings::from([(key.to_owned(), value.to_owned())]);
        let mut changes = vec![MetaChange::Service(changed)];
        changes.extend(self.keep_files_host(key, value));
        changes.extend(self.drop_ban_lists(key, value));
        Ok((changes, MetaDone::Set(is.clone())))
    }
}

impl Part for ServiceSettings {
    fn tables(&self) -> &'static [Table] {
        &[]
    }

    fn store(&self, out: &mut Records<'_>) {
        out.head.service.clone_from(self);
    }

    fn load(&mut self, head: &MetaHead) {
        self.clone_from(&head.service);
    }

    /// All settings stay.
    fn restore(&mut self, _new: &NewCluster) {}
}

//! The operator's default configuration for new rooms. Some clients never submit the form, so their rooms keep these defaults.

use conclave_xmpp::{BareJid, DataForm, Feature, Field, FieldKind, FormError, FormKind, ns};

use super::{RoomConfig, fully_named, short_name};
use crate::request::Service;

/// The room options for which the operator cannot set a default. Each entry lists some options and gives the reason.
const WITHOUT_DEFAULT: [(&[&str], &str); 3] = [
    (&["roomname", "roomdesc", "contactjid"], "it describes a single room"),
    (&["roomsecret", "passwordprotectedroom"], "a creator would not know the password of its own room"),
    (&["siteonly"], "the setting `site_only_rooms` is the default"),
];

/// The operator's overrides of the built-in configuration for new rooms.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RoomDefaults {
    /// Each option as `OPTION=VALUE`, without the prefix `muc#roomconfig_`.
    words: Vec<String>,
    config: RoomConfig,
}

impl RoomDefaults {
    /// Parses strings of the form `OPTION=VALUE`, and validates them like a room's configuration form. Repeating an option gives
    /// it several values.
    pub fn parse(words: &[String], service: &Service) -> Result<RoomDefaults, FormError> {
        let pairs = words.iter().map(String::as_str).map(pair).collect::<Result<Vec<_>, _>>()?;
        let mut form = DataForm::new(FormKind::Submit, ns::MUC_ROOMCONFIG);
        for (name, value) in &pairs {
            match form.fields.iter_mut().find(|field| field.var == *name) {
                Some(field) => field.values.push((*value).to_owned()),
                None => form.fields.push(Field::new(FieldKind::TextMulti, name, value)),
            }
        }
        let config = RoomConfig::default().with(&fully_named(form, service)?, service)?;
        Ok(RoomDefaults { words: pairs.iter().map(|(name, value)| format!("{name}={value}")).collect(), config })
    }

    /// The options as `OPTION=VALUE` strings, which [`RoomDefaults::parse`] accepts. They contain no spaces.
    pub fn words(&self) -> &[String] {
        &self.words
    }
}

fn pair(word: &str) -> Result<(&str, &str), FormError> {
    let (name, value) = word.split_once('=').ok_or_else(|| FormError::new(word, "is not of the form OPTION=VALUE"))?;
    let name = short_name(name);
    if let Some((_, why)) = WITHOUT_DEFAULT.iter().find(|(names, _)| names.contains(&name)) {
        return Err(FormError::forbidden(name, format!("can have no default: {why}")));
    }
    if !value.chars().all(|char| char.is_ascii_graphic()) {
        return Err(FormError::new(name, "must have a value of ASCII characters without spaces"));
    }
    Ok((name, value))
}

impl RoomConfig {
    /// The configuration of a new room. It uses the operator's defaults, except for values that `creator` is not allowed to set.
    pub(crate) fn at_creation(service: &Service, creator: &BareJid) -> RoomConfig {
        let mut config = service.room_defaults.config.clone();
        let is_admin = service.admins.contains(creator);
        config.persistent &= is_admin || !service.persistence_restricted;
        config.public &= is_admin || !service.publicity_restricted;
        config.within_limits(service)
    }

    /// Clamps the configuration to the service's limits, which may have been lowered since the defaults were set.
    pub(crate) fn within_limits(self, service: &Service) -> RoomConfig {
        let days_max = if service.archive_days == 0 { u32::MAX } else { service.archive_days };
        RoomConfig {
            history_length: self.history_length.min(service.history_max),
            default_history: self.default_history.min(service.history_max),
            max_users: self.max_users.min(service.occupants_max),
            archive_days: self.archive_days.min(days_max),
            limits_erase: self.has_limits() && service.has(Feature::RoomTrimming),
            takes_requests: self.takes_requests && self.persistent && service.has(Feature::JoinRequests),
            ..self
        }
    }
}

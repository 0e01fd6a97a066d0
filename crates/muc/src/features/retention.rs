//! Archive retention: limits on the age and number of a room's messages. A message beyond a limit is hidden from queries at once.
//! Until [it is erased](super::trimming), raising the limit makes the message visible again.

use conclave_xmpp::timestamp::DAY_MS;
use conclave_xmpp::{BareJid, Feature, Field, FieldKind, Timestamp};

use crate::archive::Retention;
use crate::clock_gaps::ClockGaps;
use crate::config::{ConfigField, RoomConfig, number_of, show_boolean};
use crate::features::membership_dates;
use crate::request::{Context, Service};
use crate::room::RoomState;

pub(crate) const DAYS: ConfigField = ConfigField {
    var: "muc#roomconfig_archivedays",
    needs: None,
    show: |var, config| {
        let label = "Days to keep messages in the archive; 0 for the service limit";
        Field::new(FieldKind::TextSingle, var, &config.archive_days.to_string()).label(label)
    },
    set: |config, field, service| {
        config.archive_days = number_of(field, if service.archive_days == 0 { u32::MAX } else { service.archive_days })?;
        Ok(())
    },
};

pub(crate) const MESSAGES: ConfigField = ConfigField {
    var: "muc#roomconfig_archivemessages",
    needs: None,
    show: |var, config| {
        let label = "Maximum number of messages in the archive; 0 for no limit";
        Field::new(FieldKind::TextSingle, var, &config.archive_messages.to_string()).label(label)
    },
    set: |config, field, _| {
        config.archive_messages = number_of(field, u32::MAX)?;
        Ok(())
    },
};

pub(crate) const KEEP: ConfigField = ConfigField {
    var: "muc#roomconfig_keeparchive",
    needs: None,
    show: |var, config| {
        let label = "If this persistent room is destroyed, service admins can recover its archive for a month";
        show_boolean(var, label, config.keeps_archive)
    },
    set: |config, field, _| {
        config.keeps_archive = field.boolean()?;
        Ok(())
    },
};

/// Limits erase from the first change on that is made at feature level 22. Whoever set them earlier only meant to hide.
pub(crate) fn settle(old: &RoomConfig, new: &mut RoomConfig, service: &Service) {
    let is_decided = new.limits() != old.limits() && service.has(Feature::RoomTrimming);
    new.limits_erase = new.has_limits() && (old.limits_erase || is_decided);
}

/// The effective archive retention limits: the stricter of the room's and the service's.
pub(crate) fn in_force(config: &RoomConfig, context: &Context) -> Retention {
    let own = of_room(config, context.now, &context.service.clock_gaps);
    Retention { since: own.since.max(of_service(context).since), ..own }
}

/// The limits in force, and the beginning of the reader's membership if the room hides what came before.
pub(crate) fn for_reader(existing: &RoomState, reader: &BareJid, context: &Context) -> Retention {
    let kept = in_force(&existing.config, context);
    Retention { since: kept.since.max(membership_dates::readable_since(existing, reader, context)), ..kept }
}

pub(crate) fn of_room(config: &RoomConfig, now: Timestamp, gaps: &ClockGaps) -> Retention {
    let messages_max = (config.archive_messages > 0).then_some(u64::from(config.archive_messages));
    Retention { since: days_before(now, config.archive_days, gaps), messages_max }
}

pub(crate) fn of_service(context: &Context) -> Retention {
    Retention { since: context.service.archives_since(context.now), messages_max: None }
}

fn days_before(now: Timestamp, days: u32, gaps: &ClockGaps) -> Option<Timestamp> {
    (days > 0).then(|| gaps.before(now, u64::from(days) * DAY_MS))
}

impl RoomConfig {
    pub(crate) fn limits(&self) -> [u32; 2] {
        [self.archive_days, self.archive_messages]
    }

    pub(crate) fn has_limits(&self) -> bool {
        self.limits() != [0, 0]
    }
}

impl Service {
    /// The cutoff for archives: older messages have expired. `None` if messages never expire.
    pub fn archives_since(&self, now: Timestamp) -> Option<Timestamp> {
        days_before(now, self.archive_days, &self.clock_gaps)
    }
}

//! A room's configuration (§10.2, §16.5.3), and the fields of the configuration form.

mod defaults;

use conclave_xmpp::{BareJid, DataForm, Feature, Field, FieldKind, FormError, FormKind, ns};

use crate::features::{
    capacity, configure, disco, guests, history, join_requests, members_only, membership_dates, mention, password, presence,
    private_message, register, retention, room_info, site_only, slow_mode, subject,
};
use crate::request::Service;
use crate::role::Role;
use crate::service_request::RoomOptions;
pub use defaults::RoomDefaults;

/// A room's configuration: all options that its owners can set.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomConfig {
    /// The room's display name.
    pub name: String,
    /// The room's description, as shown to users.
    pub description: String,
    /// The language that people use in the room.
    pub lang: String,
    /// Whether service discovery lists the room (§6.3).
    pub public: bool,
    /// Whether the room stays when its last occupant has left.
    pub persistent: bool,
    /// Whether only accounts with an affiliation may enter.
    pub members_only: bool,
    /// Whether the room is moderated: users without an affiliation join without voice.
    pub moderated: bool,
    /// The password, if the room has one.
    pub secret: Option<String>,
    /// Whether everybody sees real JIDs, not only moderators.
    pub non_anonymous: bool,
    /// Whether participants may change the subject.
    pub change_subject: bool,
    /// Whether members may invite into a members-only room.
    pub allow_invites: bool,
    /// Whether accounts without an affiliation may ask to join. Since feature level 22.
    pub takes_requests: bool,
    /// The occupants who may send private messages.
    pub allow_pm: AllowPm,
    /// The roles whose presence is shown to others.
    pub presence_broadcast: PresenceBroadcast,
    /// The roles that may read the list of members.
    pub member_list: Vec<Role>,
    /// The maximum number of occupants; 0 means the service's limit.
    pub max_users: u32,
    /// The maximum number of messages in the history.
    pub history_length: u32,
    /// The number of history messages that a joining user gets if the join specifies no limit.
    pub default_history: u32,
    /// Whether messages may be archived.
    pub archiving: bool,
    /// How many days a message stays visible in the archive; 0 means until the service deletes it. Since feature level 4.
    pub archive_days: u32,
    /// The maximum number of messages that the archive shows; 0 means no limit. Since feature level 4.
    pub archive_messages: u32,
    /// Whether those two limits erase what they hide. Limits from before feature level 22 only hide.
    pub limits_erase: bool,
    /// Whether members read no messages from before their membership. Since feature level 22.
    pub archive_since_membership: bool,
    /// Whether the archive survives the room's destruction, for as long as the room tombstone exists. Since feature level 4.
    pub keeps_archive: bool,
    /// Whether an account with a reserved nick must use it.
    pub enforce_nick: bool,
    /// Whether members who are not in the room get messages that mention them (XEP-0452). Since feature level 4.
    pub forward_mentions: bool,
    /// The room's contact JIDs. Service discovery shows a contact only if it is an owner of the room.
    pub contacts: Vec<BareJid>,
    /// The URL of the room's public logs; empty if it has none.
    pub logs: String,
    /// Whether non-occupants may list the occupants.
    pub shows_occupants: bool,
    /// The seconds that a user must wait between two messages (XEP-0500); 0 disables slow mode. Since feature level 4.
    pub slow_mode_seconds: u32,
    /// The highest role with which guests enter; `None` if they may not. Since feature level 12.
    pub guests: Option<Role>,
    /// Whether strangers need an affiliation; `None` follows the setting `site_only_rooms`. Since feature level 21.
    pub site_only: Option<bool>,
}

/// Who may send private messages in a room (§16.5.3, `muc#roomconfig_allowpm`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AllowPm {
    /// Every occupant may send private messages.
    Anyone,
    /// Only occupants with voice may send private messages.
    Participants,
    /// Only moderators may send private messages.
    Moderators,
    /// Only owners, admins, members and moderators may send private messages.
    Affiliated,
    /// No occupant may send private messages.
    Nobody,
}

/// The roles whose presence a room broadcasts (§16.5.3, `muc#roomconfig_presencebroadcast`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PresenceBroadcast {
    /// Whether the room broadcasts the presence of moderators.
    pub moderator: bool,
    /// Whether the room broadcasts the presence of participants.
    pub participant: bool,
    /// Whether the room broadcasts the presence of visitors.
    pub visitor: bool,
    /// Whether the room sends an unavailable presence for each affiliated user who is not in the room.
    pub none: bool,
}

impl PresenceBroadcast {
    /// Whether the room broadcasts the presence of occupants with this role.
    pub fn shows(&self, role: Role) -> bool {
        match role {
            Role::Moderator => self.moderator,
            Role::Participant => self.participant,
            Role::Visitor => self.visitor,
            Role::None => self.none,
        }
    }
}

/// The default number of messages in a room's history.
const HISTORY_DEFAULT: u32 = 20;

impl Default for RoomConfig {
    fn default() -> RoomConfig {
        RoomConfig {
            name: String::new(),
            description: String::new(),
            lang: String::new(),
            public: false,
            persistent: false,
            members_only: false,
            moderated: false,
            secret: None,
            non_anonymous: false,
            change_subject: false,
            allow_invites: false,
            takes_requests: false,
            allow_pm: AllowPm::Anyone,
            presence_broadcast: PresenceBroadcast { moderator: true, participant: true, visitor: true, none: false },
            member_list: vec![Role::Moderator],
            max_users: 0,
            history_length: HISTORY_DEFAULT,
            default_history: HISTORY_DEFAULT,
            archiving: true,
            archive_days: 0,
            archive_messages: 0,
            limits_erase: false,
            archive_since_membership: false,
            keeps_archive: false,
            enforce_nick: false,
            forward_mentions: false,
            contacts: Vec::new(),
            logs: String::new(),
            shows_occupants: false,
            slow_mode_seconds: 0,
            guests: None,
            site_only: None,
        }
    }
}

/// One field of the room configuration form: how to show it, and how to apply a submitted value.
pub struct ConfigField {
    /// The field's name in the data form.
    pub var: &'static str,
    /// In a cluster without this feature, the form omits the field, as some nodes cannot read it.
    pub needs: Option<Feature>,
    /// Given `var`, returns the field with its current value.
    pub show: fn(&'static str, &RoomConfig) -> Field,
    /// Applies a submitted value, or returns an error that says which values are allowed.
    pub set: fn(&mut RoomConfig, &Field, &Service) -> Result<(), FormError>,
}

impl ConfigField {
    /// Whether a cluster at feature level `level` has this field.
    pub(crate) fn exists_at(&self, level: u32) -> bool {
        self.needs.is_none_or(|feature| feature.exists_at(level))
    }
}

/// All fields of the room configuration form, in display order.
pub const FIELDS: &[ConfigField] = &[
    configure::NAME,
    configure::DESCRIPTION,
    configure::LANG,
    configure::PERSISTENT,
    configure::PUBLIC,
    members_only::FIELD,
    members_only::ALLOW_INVITES,
    members_only::MEMBER_LIST,
    password::PROTECTED,
    password::SECRET,
    capacity::FIELD,
    configure::MODERATED,
    presence::WHOIS,
    presence::BROADCAST,
    private_message::FIELD,
    mention::FIELD,
    subject::FIELD,
    slow_mode::FIELD,
    history::LENGTH,
    history::DEFAULT,
    configure::ARCHIVING,
    retention::DAYS,
    retention::MESSAGES,
    retention::KEEP,
    membership_dates::FIELD,
    register::ENFORCE,
    disco::OCCUPANTS,
    room_info::CONTACTS,
    room_info::LOGS,
    guests::FIELD,
    site_only::FIELD,
    join_requests::FIELD,
];

/// Fields that the room accepts but omits from its form. `ALLOW_MEMBER_INVITES` is an alias of another field, so showing both
/// would invite conflicting values. `LOGGING` allows only one value.
const NOT_SHOWN: &[ConfigField] = &[members_only::ALLOW_MEMBER_INVITES, configure::LOGGING];

/// Those of `fields` that the cluster's feature level supports.
fn known(fields: &'static [ConfigField], service: &Service) -> impl Iterator<Item = &'static ConfigField> {
    let level = service.feature_level;
    fields.iter().filter(move |field| field.exists_at(level))
}

/// The name of a field without `muc#roomconfig_`, as operators type it.
pub fn short_name(var: &str) -> &str {
    var.strip_prefix("muc#roomconfig_").unwrap_or(var)
}

/// Refuses an operator's empty values that would open a room. A form means "off" by them, but a script means an unset variable.
pub fn check_not_empty(options: &RoomOptions) -> Result<(), String> {
    let values_of = |wanted: &str| options.iter().find(|(name, _)| short_name(name) == wanted).map(|(_, values)| values.concat());
    let is_empty = |name: &str| values_of(name).is_some_and(|value| value.is_empty());

    let default = RoomConfig::default();
    let fields = FIELDS.iter().chain(NOT_SHOWN);
    let switches = fields.filter(|field| (field.show)(field.var, &default).kind == Some(FieldKind::Boolean));
    if let Some(name) = switches.map(|field| short_name(field.var)).find(|name| is_empty(name)) {
        return Err(format!("{name} has no value; write {name}=1 or {name}=0"));
    }

    if is_empty("roomsecret") && !matches!(values_of("passwordprotectedroom").as_deref(), Some("0" | "false")) {
        return Err("roomsecret has no value; to remove the password, write passwordprotectedroom=0".to_owned());
    }
    Ok(())
}

/// Expands short field names, such as `roomname`, in an operator's form. An operator expects every field to take effect, so an
/// unknown field is an error. Only clients' forms may have unknown fields.
pub(crate) fn fully_named(mut form: DataForm, service: &Service) -> Result<DataForm, FormError> {
    for field in &mut form.fields {
        let mut all = known(FIELDS, service).chain(known(NOT_SHOWN, service)).map(|known| known.var);
        let Some(var) = all.find(|var| *var == field.var || short_name(var) == field.var) else {
            let names: Vec<&str> = known(FIELDS, service).map(|known| short_name(known.var)).collect();
            return Err(FormError::new(
                &field.var,
                format!("is not a room configuration field; valid fields are {}", names.join(", ")),
            ));
        };
        field.var = var.to_owned();
        // Treat an empty string as "no value". It is never a valid item of a list field.
        field.values.retain(|value| !value.is_empty());
    }
    Ok(form)
}

impl RoomConfig {
    /// Whether everybody may enter, without a password.
    pub(crate) fn is_open_to_all(&self) -> bool {
        !self.members_only && self.secret.is_none()
    }

    /// The configuration form that the room sends to an owner (§10.2).
    pub fn form(&self, service: &Service) -> DataForm {
        let mut form = DataForm::new(FormKind::Form, ns::MUC_ROOMCONFIG);
        form.title = Some("Configuration of this room".to_owned());
        form.instructions = Some("Fields that you omit keep their current value.".to_owned());
        form.fields = known(FIELDS, service).map(|field| self.offered(field, service)).collect();
        form
    }

    /// All fields with their current values, including values that the service no longer allows.
    pub fn fields(&self) -> impl Iterator<Item = Field> {
        FIELDS.iter().map(|field| (field.show)(field.var, self))
    }

    /// Builds `field` for the configuration form. Its only choices are the current value and values that the service accepts.
    fn offered(&self, field: &ConfigField, service: &Service) -> Field {
        let mut shown = (field.show)(field.var, self);
        let is_accepted = |value: &String| {
            let chosen = Field { values: vec![value.clone()], ..Field::new(FieldKind::ListSingle, field.var, "") };
            (field.set)(&mut self.clone(), &chosen, service).is_ok()
        };
        let present = &shown.values;
        shown.options.retain(|(_, value)| present.contains(value) || is_accepted(value));
        shown
    }

    /// This configuration with the changes of a submitted form. Fields that are not in the form keep their value. Unknown fields
    /// are ignored (XEP-0004 §3.1).
    pub fn with(&self, form: &DataForm, service: &Service) -> Result<RoomConfig, FormError> {
        let mut config = self.clone();
        for field in known(FIELDS, service).chain(known(NOT_SHOWN, service)) {
            let Some(submitted) = form.get(field.var)? else { continue };
            // Skip unchanged values. The service may have lowered a limit, and an old value above it must not fail the whole
            // form.
            if (field.show)(field.var, self).values != submitted.values {
                (field.set)(&mut config, submitted, service)?;
            }
        }
        password::settle(self, &mut config, form)?;
        join_requests::check(&config)?;
        retention::settle(self, &mut config, service);
        Ok(config)
    }
}

/// Builds a boolean field.
pub(crate) fn show_boolean(var: &'static str, label: &str, value: bool) -> Field {
    Field::new(FieldKind::Boolean, var, if value { "1" } else { "0" }).label(label)
}

/// Reads a string of at most `chars_max` characters.
pub(crate) fn text_of(field: &Field, chars_max: usize) -> Result<String, FormError> {
    let text = field.value()?;
    if text.chars().count() > chars_max {
        return Err(FormError::forbidden(&field.var, format!("must have at most {chars_max} characters")));
    }
    Ok(text.to_owned())
}

/// Reads a number from 0 to `max`.
pub(crate) fn number_of(field: &Field, max: u32) -> Result<u32, FormError> {
    let allowed = format!("must be an integer from 0 to {max}");
    let text = field.value()?;
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(FormError::new(&field.var, allowed));
    }
    // `text` has only digits, so parsing fails only on overflow. That gets the same error as any other number above `max`.
    text.parse().ok().filter(|number| *number <= max).ok_or_else(|| FormError::forbidden(&field.var, allowed))
}

/// The error for a value that is not among the choices of a list.
pub(crate) fn unknown_choice(field: &Field, allowed: &str) -> FormError {
    FormError::new(&field.var, format!("must be one of: {allowed}"))
}

//! Translates the configuration form of another server.

use conclave_xmpp::{DataForm, Element, Field, FormError, FormKind, ns};

use super::RoomHead;
use crate::config::{AllowPm, RoomConfig, fully_named, short_name};
use crate::features::retention::{DAYS, MESSAGES};
use crate::request::Service;

/// The names of ejabberd, and ours.
const RENAMED: [(&str, &str); 3] = [("mam", ARCHIVING), ("public_list", "showoccupants"), ("allow_user_invites", "allowinvites")];

const ARCHIVING: &str = "enablearchiving";

/// ejabberd's field for those whom a visitor may send private messages.
const WHISPERS_OF_VISITORS: &str = "allow_private_messages_from_visitors";

/// Fields of other servers or of a higher feature level, each with a value that loses nothing, because Conclave behaves like that anyway.
const NEUTRAL: [(&str, &str); 12] = [
    ("allow_query_users", "1"),
    ("allow_subscription", "0"),
    ("allow_visitor_nickchange", "1"),
    ("allow_visitor_status", "1"),
    ("allow_voice_requests", "1"),
    ("archivesincemembership", "0"),
    ("captcha_protected", "0"),
    ("enable_hats", "0"),
    ("joinrequests", "0"),
    ("siteonly", "default"),
    ("voice_request_min_interval", "1800"),
    ("{xmpp:prosody.im}muc#allow_modpm", "0"),
];

/// The fields that keep strangers out, silent, or ignorant of addresses.
const PROTECTIVE: [&str; 9] = [
    "archivesincemembership",
    "membersonly",
    "siteonly",
    "passwordprotectedroom",
    "roomsecret",
    "whois",
    "moderatedroom",
    "members_by_default",
    "captcha_protected",
];

/// A form in the terms of Conclave.
pub(super) struct Translation {
    pub config: RoomConfig,
    /// What was left out, and why.
    pub losses: Vec<String>,
    /// The same for the fields that protect the room.
    pub dangers: Vec<String>,
}

/// A field that the form lacks gets the built-in default. The operator's defaults could open the room, for example to guests.
pub(super) fn translate(form: &Element, service: &Service) -> Result<Translation, FormError> {
    let mut fields = DataForm::parse(form)?.fields;
    for field in &mut fields {
        field.var = our_name(&field.var).to_owned();
        field.values.retain(|value| !value.is_empty());
    }

    let restricts_visitors = |field: &Field| field.var == WHISPERS_OF_VISITORS && field.values.iter().any(|to| to != "anyone");
    let may_visitors_whisper = !fields.iter().any(restricts_visitors);
    fields.retain(|field| field.var != WHISPERS_OF_VISITORS);

    let mut take = |name| {
        let at = fields.iter().position(|field| field.var == name && field.boolean().is_ok())?;
        fields.remove(at).boolean().ok()
    };
    let [all_have_voice, allows_pm, has_password] =
        ["members_by_default", "allow_private_messages", "passwordprotectedroom"].map(&mut take);
    fields.retain(|field| field.var != "roomsecret" || has_password != Some(false));
    let mut translation =
        Translation { config: RoomConfig::default().within_limits(service), losses: Vec::new(), dangers: Vec::new() };
    fields.into_iter().for_each(|field| translation.set(field, service));
    let config = &mut translation.config;
    config.moderated &= all_have_voice != Some(true);
    config.persistent = true;
    if allows_pm == Some(false) {
        config.allow_pm = AllowPm::Nobody;
    }
    if !may_visitors_whisper && config.allow_pm == AllowPm::Anyone {
        config.allow_pm = AllowPm::Participants;
    }
    if has_password == Some(true) && config.secret.is_none() {
        translation.dangers.push("the room needs a password, but the form has no usable one".to_owned());
    }
    Ok(translation)
}

fn our_name(var: &str) -> &str {
    let name = short_name(var);
    RENAMED.iter().find(|(theirs, _)| *theirs == name).map_or(name, |(_, ours)| ours)
}

fn is_about_archiving(field: &Element) -> bool {
    field.attribute("var").is_some_and(|var| our_name(var) == ARCHIVING)
}

impl RoomHead {
    /// Whether the form says if the room has an archive. A server without archives has no such field.
    pub fn has_archiving_field(&self) -> bool {
        self.form.children().any(is_about_archiving)
    }

    /// Whether the form limits the age or the number of the room's messages.
    pub fn has_limits(&self) -> bool {
        let is_limit = |field: &&Element| field.attribute("var").is_some_and(|var| [DAYS.var, MESSAGES.var].contains(&var));
        let mut values = self.form.children().filter(is_limit).filter_map(|field| field.child("value", ns::DATA));
        values.any(|value| value.text().parse::<u32>().is_ok_and(|limit| limit > 0))
    }

    /// The same head, with a form that turns the archive off.
    #[must_use]
    pub fn without_archive(&self) -> RoomHead {
        let others = self.form.children().filter(|field| !is_about_archiving(field)).cloned();
        let off = Element::new("field", ns::DATA)
            .with("var", &format!("muc#roomconfig_{ARCHIVING}"))
            .with_child(Element::new("value", ns::DATA).with_text("0"));

        let form = Element::new("x", ns::DATA).with_some("type", self.form.attribute("type"));
        RoomHead { form: form.with_children(others).with_child(off), ..self.clone() }
    }
}

impl Translation {
    fn set(&mut self, field: Field, service: &Service) {
        let name = field.var.clone();
        let is_neutral = field.value().is_ok_and(|value| value.is_empty() || NEUTRAL.contains(&(&name, value)));
        let why = match fully_named(DataForm::new(FormKind::Submit, ns::MUC_ROOMCONFIG).field(field), service) {
            Ok(form) => match self.config.with(&form, service) {
                Ok(config) => return self.config = config,
                Err(error) => format!("the option {}", short_name(&error.to_string())),
            },
            Err(_) if is_neutral => return,
            Err(_) => format!("the option {name} has no equivalent"),
        };
        if PROTECTIVE.contains(&name.as_str()) { self.dangers.push(why) } else { self.losses.push(why) }
    }
}

/// A form with nothing but names and values.
pub(super) fn without_labels(config: &RoomConfig) -> Element {
    let fields = config.fields().map(|Field { var, values, .. }| Field { var, values, ..Field::default() }).collect();
    DataForm { fields, ..DataForm::new(FormKind::Submit, ns::MUC_ROOMCONFIG) }.to_element()
}

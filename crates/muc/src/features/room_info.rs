//! §16.5.4, the form `muc#roominfo`: the information that a room gives to anyone who knows its address.

use conclave_xmpp::{BareJid, DataForm, Field, FieldKind, FormError, FormKind, ns};

use crate::affiliation::Affiliation;
use crate::config::{ConfigField, show_boolean, text_of};
use crate::features::access::{self, Viewer};
use crate::features::{activity, avatar, hats, private_message};
use crate::percent;
use crate::request::{Context, RoomRequest};
use crate::room::{Room, RoomState};

/// The maximum number of contact JIDs that a room publishes. More than a few would not be useful.
const CONTACTS_MAX: usize = 10;
/// The maximum length of a URL. Browsers accept somewhat longer ones.
const URL_CHARS_MAX: usize = 1000;

/// The configuration field for the room's contact JIDs. An owner's JID is published only if it is listed in this field.
pub(crate) const CONTACTS: ConfigField = ConfigField {
    var: "muc#roomconfig_contactjid",
    needs: None,
    show: |var, config| {
        let contacts = config.contacts.iter().map(BareJid::to_string);
        Field::multi(FieldKind::JidMulti, var, contacts).label("Owners to list as public contacts")
    },
    set: |config, field, _| {
        let jid = |text: &String| BareJid::parse_lenient(text).map_err(|cause| FormError::new(&field.var, cause.to_string()));
        let contacts: Vec<BareJid> = field.values.iter().filter(|text| !text.is_empty()).map(jid).collect::<Result<_, _>>()?;
        if contacts.len() > CONTACTS_MAX {
            return Err(FormError::forbidden(&field.var, format!("must have at most {CONTACTS_MAX} addresses")));
        }
        config.contacts = contacts;
        Ok(())
    },
};

pub(crate) const LOGS: ConfigField = ConfigField {
    var: "muc#roomconfig_logs",
    needs: None,
    show: |var, config| Field::new(FieldKind::TextSingle, var, &config.logs).label("URL of public logs"),
    set: |config, field, _| {
        let logs = text_of(field, URL_CHARS_MAX)?;
        let is_address = ["http://", "https://"].iter().any(|scheme| logs.starts_with(scheme));
        let is_whole = logs.chars().all(|char| char.is_ascii_graphic());
        let fits = logs.is_empty() || (is_address && is_whole);
        if !fits {
            return Err(FormError::forbidden(&field.var, "must be a URL that starts with https:// or http://"));
        }
        config.logs = logs;
        Ok(())
    },
};

/// Builds the `muc#roominfo` form. Only a public room includes its subject, and only for viewers who may read its messages.
pub(crate) fn form(room: &Room, existing: &RoomState, request: &RoomRequest, context: &Context) -> DataForm {
    let viewer = Viewer::of(room, existing, request, context);
    let config = &existing.config;
    let history = config.history_length.min(context.service.history_max);
    let always = [
        text("muc#roominfo_description", &config.description).label("Description"),
        text("muc#roominfo_occupants", &existing.occupants.size().to_string()).label("Number of occupants"),
        text("muc#roomconfig_roomname", &config.name).label("Name"),
        show_boolean("muc#roomconfig_changesubject", "Participants may change the subject", config.change_subject),
        show_boolean("muc#roomconfig_allowinvites", "Members may invite others", config.allow_invites),
        text("muc#roomconfig_allowpm", private_message::form_value(config.allow_pm)).label("Who may send private messages"),
        text("muc#maxhistoryfetch", &history.to_string()).label("Maximum number of history messages"),
    ];
    let subject = existing.subject.as_ref().filter(|_| config.public && access::check(existing, viewer).is_ok());
    let slow = Some(config.slow_mode_seconds).filter(|seconds| *seconds > 0);
    let sometimes = [
        slow.map(|seconds| text("muc#roominfo_slow_mode_duration", &seconds.to_string()).label("Seconds between two messages")),
        (!config.lang.is_empty()).then(|| text("muc#roominfo_lang", &config.lang).label("Language")),
        subject.map(|subject| text("muc#roominfo_subject", &subject.text).label("Subject")),
        contacts(existing),
        (!config.logs.is_empty()).then(|| text("muc#roominfo_logs", &config.logs).label("Public logs")),
        web_chat(room, existing, context).filter(|_| !request.guard.joins),
        // This field is not standardized, but other servers and clients use it.
        existing.created.map(|created| text("x-muc#roominfo_creationdate", &created.to_string()).label("Creation date")),
        activity::field(existing, context.now).filter(|_| !request.guard.joins),
    ];
    let mut form = DataForm::new(FormKind::Result, ns::MUC_ROOMINFO);
    let looks = avatar::info(existing).into_iter().chain(hats::info(existing));
    form.fields = always.into_iter().chain(sometimes.into_iter().flatten()).chain(looks).collect();
    form
}

fn text(var: &str, value: &str) -> Field {
    Field::new(FieldKind::TextSingle, var, value)
}

/// The form field with the room's configured contacts. It lists only current owners, because a former owner or a deleted account
/// is no longer responsible for the room.
fn contacts(existing: &RoomState) -> Option<Field> {
    let owns = |jid: &&BareJid| existing.affiliation(jid) == Affiliation::Owner;
    let owners: Vec<String> = existing.config.contacts.iter().filter(owns).map(BareJid::to_string).collect();
    let field = |owners| Field::multi(FieldKind::JidMulti, "muc#roominfo_contactjid", owners).label("Contacts");
    (!owners.is_empty()).then(|| field(owners))
}

/// The room's URL in the service's web client. Members-only and password-protected rooms have no URL, because the web client's
/// anonymous users cannot join them.
fn web_chat(room: &Room, existing: &RoomState, context: &Context) -> Option<Field> {
    let template = Some(&context.service.web_chat).filter(|template| !template.is_empty() && existing.config.is_open_to_all())?;
    // `@` needs no percent-encoding: RFC 3986 §3 allows it in paths, queries and fragments.
    let url = template.replace("{room}", &percent::encoded(room.jid().as_str(), b"@"));
    Some(text("muc#roominfo_webchat_url", &url).label("This room in a browser"))
}

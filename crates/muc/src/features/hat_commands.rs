//! XEP-0317 §3.2-3.7: the ad-hoc commands for hats. Admins create and assign hats; anyone may list them.

use conclave_xmpp::element::escaped_len;
use conclave_xmpp::{BareJid, Condition, DataForm, DataTable, Field, FieldKind, FormError, FormKind, Jid, Limit, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, HatChange, HatStep};
use crate::config::text_of;
use crate::features::commands::{Call, Command, Run, Step};
use crate::features::hats::Hat;
use crate::refusal::Refusal;

/// The maximum number of hats in a room. The list of hats must fit in one stanza, and building a presence checks every hat.
const HATS_MAX: usize = 32;
/// The maximum number of wearers per hat. It bounds the size of the record that stores a hat with all its wearers.
const WEARERS_MAX: usize = 500;
/// The maximum number of hats per account. Every presence of the account carries all of them.
const WORN_MAX: usize = 8;
/// The maximum length of a hat's title. It is short because clients show the title beside the nick.
const TITLE_CHARS_MAX: usize = 50;
const URI_CHARS_MAX: usize = 200;
/// The maximum length of a hue. Some clients send a computed double with all 17 significant digits, plus leading zeros.
const HUE_CHARS_MAX: usize = 32;
/// The size limit of the reply that lists who wears which hat. That reply is one stanza, with one row per hat and wearer. About
/// 6,000 typical rows fit.
const ASSIGNED: Limit = Limit::xml_bytes("the list of who wears which hat", 2 * 1024 * 1024);
/// The bytes of XML markup in each row of the list of hat wearers.
const ROW_TAGS_BYTES: usize = 200;

const TITLE: &str = "hats#title";
const URI: &str = "hats#uri";
const HUE: &str = "hats#hue";
const JID: &str = "hats#jid";

pub(crate) const CREATE: Command = for_admins("urn:xmpp:hats:commands:create", "Create or change a hat", create);

pub(crate) const DESTROY: Command = for_admins("urn:xmpp:hats:commands:destroy", "Destroy a hat", destroy);

pub(crate) const LIST: Command =
    Command { for_whom: Affiliation::None, ..for_admins("urn:xmpp:hats:commands:list", "List the hats", list) };

pub(crate) const ASSIGN: Command = for_admins("urn:xmpp:hats:commands:assign", "Give somebody a hat", assign);

pub(crate) const UNASSIGN: Command = for_admins("urn:xmpp:hats:commands:unassign", "Take somebody's hat", unassign);

/// The command that lists who wears which hat. Only admins may run it, because it shows real JIDs, even of non-occupants.
pub(crate) const LIST_ASSIGNED: Command =
    for_admins("urn:xmpp:hats:commands:list-assigned", "List who wears which hat", list_assigned);

const fn for_admins(node: &'static str, name: &'static str, run: Run) -> Command {
    Command { node, name, for_whom: Affiliation::Admin, form_type: ns::HATS_COMMANDS, run }
}

fn create(call: &Call, form: Option<&DataForm>) -> Result<Step, Refusal> {
    let Some(form) = form else {
        let text = |var, label| Field::multi(FieldKind::TextSingle, var, []).label(label);
        let fields = vec![
            text(TITLE, "Title").required(),
            text(URI, "URI that identifies the hat").required(),
            text(HUE, "Colour: an angle from 0 to 360 degrees"),
        ];
        return Ok(asked("Create or change a hat", "If a hat with this URI exists, its title and colour are updated.", fields));
    };
    let (uri, title, hue) = (uri(form)?, title(form)?, hue(form)?);
    let hats = &call.existing.hats;
    match hats.get(&uri) {
        Some(hat) if hat.title == title && hat.hue == hue => return Ok(Step::Nothing),
        None if hats.size() >= HATS_MAX => {
            return Err(Refusal::too_much(format!("a room may have at most {HATS_MAX} hats; destroy one first")));
        }
        _ => {}
    }
    Ok(logged(call, HatStep::Create { uri, title, hue }))
}

fn destroy(call: &Call, form: Option<&DataForm>) -> Result<Step, Refusal> {
    let Some(form) = form else {
        return Ok(asked("Destroy a hat", "The hat is removed from all users.", vec![choice(call)?]));
    };
    let (uri, _) = known(call, form)?;
    Ok(logged(call, HatStep::Destroy { uri: uri.clone() }))
}

fn list(call: &Call, _: Option<&DataForm>) -> Result<Step, Refusal> {
    let rows = call.existing.hats.iter().map(|(uri, hat)| vec![hat.title.clone(), uri.clone(), hue_of(hat)]);
    Ok(Step::Show(DataTable { title: "Hats", columns: &[TITLE, URI, HUE], rows: rows.collect() }.to_element()))
}

fn assign(call: &Call, form: Option<&DataForm>) -> Result<Step, Refusal> {
    let Some(form) = form else {
        return Ok(asked("Give somebody a hat", "Everybody in the room sees who wears it.", vec![person(), choice(call)?]));
    };
    let (jid, (uri, hat)) = (jid(form)?, known(call, form)?);
    if hat.wearers.contains(&jid) {
        return Ok(Step::Nothing);
    }
    if hat.wearers.len() >= WEARERS_MAX {
        return Err(Refusal::too_much(format!("at most {WEARERS_MAX} users may wear the same hat")));
    }
    if call.existing.hats.values().filter(|hat| hat.wearers.contains(&jid)).count() >= WORN_MAX {
        return Err(Refusal::too_much(format!("{jid} already wears the maximum of {WORN_MAX} hats; remove one first")));
    }
    let rows = call.existing.hats.iter().map(|(uri, hat)| rows_bytes(uri, hat, hat.wearers.iter()));
    ASSIGNED.check_len(rows.sum::<usize>() + rows_bytes(uri, hat, std::iter::once(&jid)))?;
    Ok(logged(call, HatStep::Assign { jid, uri: uri.clone() }))
}

/// The bytes that these wearers of `hat` add to the reply of [`list_assigned`].
fn rows_bytes<'a>(uri: &str, hat: &Hat, wearers: impl Iterator<Item = &'a BareJid>) -> usize {
    let repeated = ROW_TAGS_BYTES + escaped_len(uri) + escaped_len(&hat.title) + hue_of(hat).len();
    wearers.map(|jid| repeated + jid.as_str().len()).sum()
}

fn unassign(call: &Call, form: Option<&DataForm>) -> Result<Step, Refusal> {
    let Some(form) = form else {
        return Ok(asked("Take somebody's hat", "Everybody in the room sees that it is gone.", vec![person(), choice(call)?]));
    };
    let (jid, (uri, hat)) = (jid(form)?, known(call, form)?);
    if !hat.wearers.contains(&jid) {
        return Ok(Step::Nothing);
    }
    Ok(logged(call, HatStep::Unassign { jid, uri: uri.clone() }))
}

fn list_assigned(call: &Call, _: Option<&DataForm>) -> Result<Step, Refusal> {
    let row = |uri: &str, hat: &Hat, jid: &BareJid| vec![jid.to_string(), uri.to_owned(), hat.title.clone(), hue_of(hat)];
    let rows = call.existing.hats.iter().flat_map(|(uri, hat)| hat.wearers.iter().map(move |jid| row(uri, hat, jid)));
    Ok(Step::Show(
        DataTable { title: "Who wears which hat", columns: &[JID, URI, TITLE, HUE], rows: rows.collect() }.to_element(),
    ))
}

fn logged(call: &Call, step: HatStep) -> Step {
    Step::Log(Change::Hat(HatChange { execution: Some(call.execution.clone()), step }))
}

fn asked(title: &str, instructions: &str, fields: Vec<Field>) -> Step {
    let (title, instructions) = (Some(title.to_owned()), Some(instructions.to_owned()));
    Step::Form(DataForm { title, instructions, fields, ..DataForm::new(FormKind::Form, ns::HATS_COMMANDS) })
}

/// The field in which an admin chooses one of the room's hats.
fn choice(call: &Call) -> Result<Field, Refusal> {
    if call.existing.hats.is_empty() {
        return Err(Refusal::item_not_found("the room has no hats; create one first"));
    }
    let field = Field::multi(FieldKind::ListSingle, URI, []).label("Hat").required();
    Ok(call.existing.hats.iter().fold(field, |field, (uri, hat)| field.option(&hat.title, uri)))
}

fn person() -> Field {
    Field::multi(FieldKind::JidSingle, JID, []).label("Address (JID)").required()
}

fn hue_of(hat: &Hat) -> String {
    hat.hue.clone().unwrap_or_default()
}

/// Returns a required field, or an error if it is missing or blank.
fn needed<'a>(form: &'a DataForm, var: &str) -> Result<&'a Field, FormError> {
    let field = form.get(var)?.filter(|field| field.values.iter().any(|value| !value.trim().is_empty()));
    field.ok_or_else(|| FormError::new(var, "is missing"))
}

/// Looks up the hat whose URI is in the submitted form. Returns the URI and the hat.
fn known<'a>(call: &Call<'a>, form: &DataForm) -> Result<(&'a String, &'a Hat), Refusal> {
    let uri = needed(form, URI)?.value()?;
    let hat = call.existing.hats.get_key_value(uri).map(|(uri, hat)| (uri, hat.as_ref()));
    hat.ok_or_else(|| Refusal::new(Condition::ItemNotFound, format!("the room has no hat \"{uri}\"")))
}

/// The account that a submitted form names. A full JID is reduced to its bare JID, because admins see full JIDs in presences.
fn jid(form: &DataForm) -> Result<BareJid, Refusal> {
    let jid = Jid::parse_lenient(needed(form, JID)?.value()?.trim()).map(|jid| jid.to_bare());
    let jid = jid.map_err(|cause| Refusal::new(Condition::JidMalformed, format!("{JID}: {cause}")))?;
    if jid.local().is_none() {
        return Err(Refusal::new(Condition::JidMalformed, format!("{JID}: a hat cannot be assigned to a domain; name a user")));
    }
    Ok(jid)
}

fn title(form: &DataForm) -> Result<String, FormError> {
    let title = text_of(needed(form, TITLE)?, TITLE_CHARS_MAX)?;
    if title.chars().any(char::is_control) {
        return Err(FormError::forbidden(TITLE, "must be a single line"));
    }
    Ok(title)
}

fn uri(form: &DataForm) -> Result<String, FormError> {
    let uri = text_of(needed(form, URI)?, URI_CHARS_MAX)?;
    let has_scheme = uri.split_once(':').is_some_and(|(scheme, rest)| !scheme.is_empty() && !rest.is_empty());
    if !has_scheme || uri.chars().any(|char| char.is_whitespace() || char.is_control()) {
        return Err(FormError::new(URI, "must be a URI, such as https://example.org/hats#speaker"));
    }
    Ok(uri)
}

/// Reads a hat's optional hue from the form. It must be an angle from 0 to 360 degrees (XEP-0392 §3.2).
fn hue(form: &DataForm) -> Result<Option<String>, FormError> {
    let Some(field) = form.get(HUE)? else { return Ok(None) };
    let hue = text_of(field, HUE_CHARS_MAX)?;
    if hue.is_empty() {
        return Ok(None);
    }
    let is_plain = hue.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let is_angle = hue.parse::<f64>().is_ok_and(|angle| (0.0..=360.0).contains(&angle));
    if is_plain && is_angle { Ok(Some(hue)) } else { Err(FormError::new(HUE, "must be an angle from 0 to 360, such as 327.25")) }
}

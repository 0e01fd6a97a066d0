//! The JSON Schemas of requests and responses, derived from their structs.
//!
//! The types below restrict the values that a field accepts. A field selects such a type with `#[schemars(with = "…")]`. The
//! field's doc comment then replaces the type's description.

use std::borrow::Cow;

use conclave_muc::service_request::{REASON, SAY_ID, SUBJECT};
use conclave_xmpp::content::ContentKind;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

/// The maximum length of a JID, in characters. RFC 7622 allows longer ones, but they do not occur in practice.
const JID_CHARS_MAX: usize = 1_023;

/// The maximum length of a message, in characters. It is ample for chat, and fits the size limit of a request.
const BODY_CHARS_MAX: usize = 20_000;

/// The maximum length of the text to search for, in characters. Even percent-encoded, it fits the request line.
const SEARCH_CHARS_MAX: usize = 1_000;

/// The maximum length of a cursor of events, in characters. It suffices for 1,024 shards, and fits the request line.
pub const CURSOR_CHARS_MAX: usize = 30_000;

/// The maximum length of a setting's value, in characters. It is ample for the defaults of all room options.
const SETTING_CHARS_MAX: usize = 8_000;

/// The longest wait for events, in seconds. It is below the time that a closing connection has for its last response.
const WAIT_SECONDS_MAX: u64 = 25;

/// A regular expression for the characters that XML allows (XML 1.0 §2.2), because every string ends up in a stanza.
const PATTERN: &str = r"^[^\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]*$";

/// The schema keyword that marks a string, or the keys of a map, as safe to log. The OpenAPI document does not show it.
const LOGGED: &str = "x-logged";

/// Defines marker types that only provide a JSON Schema. Each schema is a base schema plus additional keywords.
macro_rules! schemas {
    ($($(#[$doc:meta])* $name:ident = $base:expr, $keywords:tt;)*) => {$(
        $(#[$doc])*
        pub enum $name {}

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                let mut schema: Schema = $base;
                schema.ensure_object().append(json_schema!($keywords).ensure_object());
                schema
            }
        }
    )*};
}

schemas! {
    /// A JID or a part of a JID, such as a room name.
    Address = address(), {};
    RoomName = address(), {"example": "garden"};
    /// The head of a request bounds it.
    RoomNames = text(super::HEAD_BYTES_MAX), {"example": "garden"};
    AccountName = address(), {"example": "romeo"};
    RemoteAddress = address(), {"example": "tybalt@example.net"};
    BanReason = text(conclave_meta::Ban::REASON_CHARS_MAX), {"minLength": 0, "example": "spam"};
    GroupId = json_schema!({"type": "integer"}), {"minimum": 1, "maximum": u64::MAX, "description": "The id of the group", "example": 1};
    /// Meta has the stricter rules, and explains them.
    GroupName = address(), {"example": "Gardeners"};
    /// A full name, whose parser has the stricter rules. It is not logged, because reading it needs its own permission.
    PersonName = text(JID_CHARS_MAX), {"example": "Romeo Montague"};
    Nick = address(), {"example": "Romeo"};
    ReservedNick = address(), {"minLength": 0, "example": "Juliet"};
    After = address(), {"description": "The `next` value of the previous page; omit it for the first page"};
    NamePart = address(), {"example": "montague"};
    JidPrefix = address(), {"minLength": 0, "description": "Only the JIDs that begin with this text, ignoring case"};
    Password = text(JID_CHARS_MAX), {"format": "password", "example": "correct horse battery"};
    SourceName = one_of(&["password", "ldap", "token"]), {"example": "ldap"};
    Subject = text(conclave_logins::SUBJECT_BYTES_MAX), {};
    /// The id of an invitation. It is not logged, because a caller could pass the token by mistake.
    Invitation = text(JID_CHARS_MAX), {"example": "5f1c0a7be2d94e63"};
    /// It may have any character, so that its reader can name the line of a wrong one.
    CsvText = json_schema!({"type": "string"}), {"contentMediaType": "text/csv", "example": "login,full name\nromeo,Romeo Montague"};
    /// A heading or a cell of a spreadsheet.
    SheetText = text(JID_CHARS_MAX), {"minLength": 0, "example": "login"};
    RowStateName = one_of(&["new", "invited", "exists", "skipped", "wrong"]), {};
    ReasonText = text(REASON.max()), {"description": "The reason shown to the affected users", "example": "spring cleaning"};
    SuspensionReason = text(crate::admin::operations::suspensions::REASON_CHARS_MAX), {"example": "on leave until May"};
    LdapFilter = text(conclave_meta::FILTER_BYTES_MAX), {"minLength": 0, "example": "(memberOf=cn=sales,dc=example,dc=org)"};
    MessageText = text(BODY_CHARS_MAX), {"example": "The garden closes at ten."};
    RoomSubject = text(SUBJECT.max()), {"minLength": 0};
    JsonPayload = json_payload(), {"example": {"closes": "22:00"}};
    MessageId = text(SAY_ID.max()), {"example": "closing-2026-12-24"};
    /// A duration in seconds, of at most a year.
    Seconds = json_schema!({"type": "integer"}), {"minimum": 1, "maximum": 366 * 86_400};
    StanzaId = address(), {"example": "000000000000002a5f1c0a7be2d94e63"};
    SearchText = text(SEARCH_CHARS_MAX), {"example": "garden"};
    Time = json_schema!({"type": "string"}), {"format": "date-time", "example": "2026-01-31T14:05:09Z"};
    ContentKindName = one_of(&ContentKind::ALL.map(ContentKind::as_str)), {"example": "text"};
    DirectionName = one_of(&["forward", "backward"]), {"example": "backward"};
    IdleDays = json_schema!({"type": "integer"}), {"minimum": 1, "maximum": 36_500};
    Role = one_of(&["moderator", "participant", "visitor"]), {"example": "visitor"};
    EventCursor = text(CURSOR_CHARS_MAX), {};
    PurgeCursor = text(CURSOR_CHARS_MAX), {};
    /// It is not logged, because it opens the file.
    FileUrl = text(BODY_CHARS_MAX), {"example": "https://chat.example.org/files/ID/rose.png"};
    WaitSeconds = json_schema!({"type": "integer"}), {"minimum": 0, "maximum": WAIT_SECONDS_MAX};
    SettingKey = address(), {"example": "rooms_max"};
    /// It is logged, because no service setting is secret.
    SettingValue = address(), {"minLength": 0, "maxLength": SETTING_CHARS_MAX};
    TrashItemName = address(), {"example": "3-17"};
    TrashKind = one_of(&["room", "limit", "account", "group", "file"]), {};
    Health = one_of(&["healthy", "degraded", "unavailable"]), {};
    ActorKindName = one_of(&["admin", "command", "token", "batch"]), {};
    OutcomeName = one_of(&["done", "unchanged", "refused", "unknown"]), {};
    Affiliation = affiliation(), {};
    Affiliations = map_of(affiliation()), {"example": {"juliet@example.org": "member"}};
    FormOptions = map_of(option_value()), {
        "description": "Fields of the room configuration form (XEP-0045 §10.2), with or without the prefix `muc#roomconfig_`",
        "example": {"roomname": "The garden", "persistentroom": true, "maxusers": 50},
    };
}

fn text(max: usize) -> Schema {
    json_schema!({"type": "string", "minLength": 1, "maxLength": max, "pattern": PATTERN})
}

/// For an object of a lower layer, whose fields are strings or arrays of them. Allows only the characters that XMPP does.
pub fn restrict_texts(object: &mut Schema) {
    let Some(Value::Object(fields)) = object.get_mut("properties") else { return };

    for field in fields.values_mut() {
        let text = if type_of(field) == "array" { &mut field["items"] } else { field };
        text["pattern"] = PATTERN.into();
    }
}

fn address() -> Schema {
    let mut schema = text(JID_CHARS_MAX);
    schema.insert(LOGGED.to_owned(), true.into());
    schema
}

fn one_of(words: &[&str]) -> Schema {
    json_schema!({"type": "string", "enum": words})
}

fn affiliation() -> Schema {
    one_of(&["owner", "admin", "member", "outcast", "none"])
}

fn map_of(value: Schema) -> Schema {
    json_schema!({"type": "object", "propertyNames": text(JID_CHARS_MAX), "additionalProperties": value, LOGGED: true})
}

/// Any JSON value whose strings XML allows. Each keyword applies only to values of its own type.
fn json_payload() -> Schema {
    let nested = json!({"$ref": "#/components/schemas/JsonPayload"});
    json_schema!({
        "title": "JsonPayload",
        "pattern": PATTERN,
        "items": nested,
        "propertyNames": {"pattern": PATTERN},
        "additionalProperties": nested,
    })
}

fn option_value() -> Schema {
    let text = json!({"type": "string", "pattern": PATTERN});
    json_schema!({"anyOf": [{"type": "boolean"}, {"type": "number"}, text, {"type": "array", "items": text}]})
}

/// A field of a request.
pub struct CallField {
    /// The field's name in the HTTP API.
    pub name: String,
    /// The field's name in requests on the admin socket.
    pub key: String,
    pub schema: Value,
    pub is_required: bool,
    /// Whether the value may be logged: true for JIDs, nicks, enums, flags and numbers; false for passwords, messages and reasons.
    pub is_logged: bool,
    pub example: Option<Value>,
}

/// The fields of the request type `T`, in declaration order. The API lists its errors and parameters in the same order.
pub fn fields_of<T: JsonSchema>() -> Vec<CallField> {
    let object = schema_of::<T>();
    let field = |(key, schema): (&String, &Value)| {
        let mut schema = schema.clone();
        let (example, logged) = (remove(&mut schema, "example"), remove(&mut schema, LOGGED));
        let logged = logged.or(schema.get_mut("items").and_then(|items| remove(items, LOGGED)));
        let has_no_text = matches!(type_of(schema.get("items").unwrap_or(&schema)), "integer" | "boolean");
        let is_logged = logged.is_some() || schema.get("enum").is_some() || has_no_text;
        let name = if key == "behind" { "after" } else { key }.to_owned();
        CallField { name, key: key.clone(), schema, is_required: position(&object, key).is_some(), is_logged, example }
    };
    let mut fields: Vec<CallField> = object["properties"].as_object().into_iter().flatten().map(field).collect();
    // `properties` is sorted by name, so restore the struct's field order. Take that order from the `required` list of the
    // serialization schema, which includes even optional fields.
    let written = inlining().for_serialize().into_generator().into_root_schema_for::<T>().to_value();
    fields.sort_by_key(|field| position(&written, &field.key).unwrap_or(usize::MAX));
    fields
}

/// The JSON Schema of `T`, with all subschemas inlined instead of referenced by `$ref`.
pub fn schema_of<T: JsonSchema>() -> Value {
    let mut schema = inlining().into_generator().subschema_for::<T>().to_value();
    remove(&mut schema, "description");
    adapt(&mut schema);
    schema
}

fn inlining() -> SchemaSettings {
    SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true)
}

/// Adapts a derived schema to the API: an optional field may be null, and an integer field has a maximum instead of a format.
fn adapt(schema: &mut Value) {
    if let Some(items) = schema.get_mut("items") {
        remove(items, "format");
        remove(items, "description");
        remove(items, "example");
        adapt(items);
    }
    for keyword in ["anyOf", "oneOf"] {
        schema.get_mut(keyword).and_then(Value::as_array_mut).into_iter().flatten().for_each(adapt);
    }
    let required = schema["required"].as_array().cloned().unwrap_or_default();
    let Some(Value::Object(properties)) = schema.get_mut("properties") else { return };
    for (name, field) in properties {
        remove(field, "default");
        // A field without a type takes any value, also null.
        if !required.contains(&json!(name)) && field.get("type").is_some() {
            field["type"] = json!([type_of(field), "null"]);
        }
        if type_of(field) == "integer" {
            let max = if remove(field, "format") == Some(json!("uint32")) { u32::MAX.into() } else { u64::MAX };
            field["maximum"] = field["maximum"].as_u64().unwrap_or(max).into();
        }
        if let Some(Value::String(description)) = field.get_mut("description") {
            *description = description.replace('\n', " ");
        }
        adapt(field);
    }
}

/// The `type` of a schema. For a nullable schema, this is the non-null type.
pub fn type_of(schema: &Value) -> &str {
    schema["type"].as_str().or(schema["type"][0].as_str()).unwrap_or_default()
}

pub fn remove(schema: &mut Value, keyword: &str) -> Option<Value> {
    schema.as_object_mut()?.remove(keyword)
}

/// The position of the field `key` in the `required` list of the schema `object`; `None` if the field is optional.
fn position(object: &Value, key: &str) -> Option<usize> {
    object["required"].as_array()?.iter().position(|name| name == key)
}

//! Fields of requests and responses, with their types: for request validation and for the OpenAPI document.

use serde_json::{Map, Value, json};

use super::problem::Wrong;

/// The maximum length of a JID, in characters. RFC 7622 allows longer ones, but they do not occur in practice.
const JID_CHARS_MAX: usize = 1_023;

/// The maximum number of field errors in one response.
const WRONG_MAX: usize = 10;

/// A regular expression for the characters that XML allows (XML 1.0 §2.2), because every string ends up in a stanza.
const PATTERN: &str = r"^[^\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]*$";

/// A field.
pub struct Field {
    pub name: &'static str,
    pub kind: Kind,
    /// Otherwise it may be absent or null.
    pub is_needed: bool,
    pub about: &'static str,
    /// JSON. Empty: examples do not have this field.
    pub example: &'static str,
}

/// The type of a field.
pub enum Kind {
    /// A non-empty string of at most this many characters.
    Text(usize),
    /// A string that must never be logged.
    Password,
    /// An address, or a part of one.
    Jid,
    /// A string in a response.
    Said,
    /// One of these words.
    Word(&'static [&'static str]),
    /// An integer in this inclusive range.
    Number(u64, u64),
    Flag,
    /// An array of strings in a response.
    Texts,
    Numbers,
    /// Fields of a room's form by name, as people would write them in JSON.
    Options,
    /// Fields of a room's form by name, each as an array of strings.
    OptionsShown,
    /// Affiliations by JID.
    Affiliations,
    /// Objects with these fields.
    Lines(&'static [Field]),
}

/// The affiliations that a person can be given.
pub const AFFILIATIONS: &[&str] = &["owner", "admin", "member", "outcast", "none"];

/// A field that has to be there.
pub const fn must(name: &'static str, kind: Kind, about: &'static str, example: &'static str) -> Field {
    Field { name, kind, is_needed: true, about, example }
}

/// A field that may be absent or null.
pub const fn may(name: &'static str, kind: Kind, about: &'static str, example: &'static str) -> Field {
    Field { name, kind, is_needed: false, about, example }
}

impl Field {
    /// The value of the example.
    pub fn example(&self) -> Value {
        serde_json::from_str(self.example).unwrap_or_default()
    }
}

/// Validates an object. `is_open` allows unknown fields, as in responses, to which newer versions add fields.
pub fn check_object(fields: &[Field], value: &Value, at: &str, is_open: bool) -> Vec<Wrong> {
    let Value::Object(object) = value else { return vec![Wrong::body(at, "must be a JSON object, as in {\"name\": …}")] };
    let mut wrong = Vec::new();
    for field in fields {
        let at = format!("{at}/{}", field.name);
        match object.get(field.name) {
            None if field.is_needed => wrong.push(Wrong::body(&at, "is missing")),
            None => {}
            Some(Value::Null) if !field.is_needed => {}
            Some(value) => field.kind.check(value, &at, &mut wrong),
        }
    }
    let known = |name: &String| fields.iter().any(|field| field.name == name);
    for name in object.keys().filter(|name| !is_open && !known(name)).take(WRONG_MAX) {
        let names = fields.iter().map(|field| field.name).collect::<Vec<_>>().join(", ");
        wrong.push(Wrong::body(&format!("{at}/{}", escaped(name)), &format!("is an unknown field; valid fields are {names}")));
    }
    wrong.truncate(WRONG_MAX);
    wrong
}

impl Kind {
    /// Validates a value. Each error message is phrased to follow the name of the field.
    fn check(&self, value: &Value, at: &str, wrong: &mut Vec<Wrong>) {
        let complaint = match (self, value) {
            (Kind::Options, Value::Object(options)) => {
                return check_each(options, at, wrong, |value| match value {
                    Value::Bool(_) | Value::Number(_) => Ok(()),
                    Value::String(text) => check_text(text, usize::MAX),
                    Value::Array(texts) => texts.iter().try_for_each(|text| match text {
                        Value::String(text) => check_text(text, usize::MAX),
                        _ => Err("must contain only strings".to_owned()),
                    }),
                    _ => Err("must be a boolean, a number, a string or an array of strings".to_owned()),
                });
            }
            (Kind::Affiliations, Value::Object(affiliations)) => {
                return check_each(affiliations, at, wrong, |value| Kind::Word(AFFILIATIONS).check_one(value));
            }
            (Kind::Lines(fields), Value::Array(lines)) => {
                for (index, line) in lines.iter().enumerate() {
                    wrong.extend(check_object(fields, line, &format!("{at}/{index}"), true));
                }
                return;
            }
            _ => self.check_one(value),
        };
        wrong.extend(complaint.err().map(|detail| Wrong::body(at, &detail)));
    }

    fn check_one(&self, value: &Value) -> Result<(), String> {
        match (self, value) {
            (_, Value::String(text)) => self.check_text(text),
            (Kind::Number(min, max), _) => match whole(value) {
                Some(number) if (*min..=*max).contains(&number) => Ok(()),
                _ => Err(format!("must be an integer from {min} to {max}")),
            },
            (Kind::Flag, Value::Bool(_)) => Ok(()),
            (Kind::Texts, Value::Array(items)) if items.iter().all(Value::is_string) => Ok(()),
            (Kind::Numbers, Value::Array(items)) if items.iter().all(Value::is_u64) => Ok(()),
            (Kind::OptionsShown, Value::Object(options)) if options.values().all(Value::is_array) => Ok(()),
            _ => Err(format!("must be {}", self.expected())),
        }
    }

    /// Validates a string, which may come from a path or a query.
    pub fn check_text(&self, text: &str) -> Result<(), String> {
        match self {
            Kind::Text(max) => check_text(text, *max),
            Kind::Password | Kind::Jid => check_text(text, JID_CHARS_MAX),
            Kind::Said => Ok(()),
            Kind::Word(words) if words.contains(&text) => Ok(()),
            Kind::Word(words) => Err(format!("must be one of {}", words.join(", "))),
            _ => Err(format!("must be {}", self.expected())),
        }
    }

    fn expected(&self) -> &'static str {
        match self {
            Kind::Text(_) | Kind::Password | Kind::Jid | Kind::Said | Kind::Word(_) => "a string",
            Kind::Number(..) => "a number",
            Kind::Flag => "true or false",
            Kind::Texts | Kind::Numbers | Kind::Lines(_) => "an array",
            Kind::Options | Kind::OptionsShown | Kind::Affiliations => "a JSON object",
        }
    }

    /// The JSON Schema of the values.
    pub fn schema(&self) -> Value {
        let text = |max: usize| json!({"type": "string", "minLength": 1, "maxLength": max, "pattern": PATTERN});
        let any = json!({"type": "string", "pattern": PATTERN});
        match self {
            Kind::Text(max) => text(*max),
            Kind::Jid => text(JID_CHARS_MAX),
            Kind::Password => {
                json!({"type": "string", "minLength": 1, "maxLength": JID_CHARS_MAX, "pattern": PATTERN, "format": "password"})
            }
            Kind::Said => json!({"type": "string"}),
            Kind::Word(words) => json!({"type": "string", "enum": words}),
            Kind::Number(min, max) => json!({"type": "integer", "minimum": min, "maximum": max}),
            Kind::Flag => json!({"type": "boolean"}),
            Kind::Texts => json!({"type": "array", "items": {"type": "string"}}),
            Kind::Numbers => json!({"type": "array", "items": {"type": "integer", "minimum": 0}}),
            Kind::Options => json!({
                "type": "object",
                "propertyNames": text(JID_CHARS_MAX),
                "additionalProperties": {"anyOf": [{"type": "boolean"}, {"type": "number"}, any, {"type": "array", "items": any}]},
            }),
            Kind::OptionsShown => {
                json!({"type": "object", "additionalProperties": {"type": "array", "items": {"type": "string"}}})
            }
            Kind::Affiliations => json!({
                "type": "object",
                "propertyNames": text(JID_CHARS_MAX),
                "additionalProperties": {"type": "string", "enum": AFFILIATIONS},
            }),
            Kind::Lines(fields) => json!({"type": "array", "items": object_schema(fields, true)}),
        }
    }
}

/// The JSON Schema of an object.
pub fn object_schema(fields: &[Field], is_open: bool) -> Value {
    let mut properties = Map::new();
    for field in fields {
        let mut schema = field.kind.schema();
        if !field.is_needed {
            schema["type"] = json!([schema["type"], "null"]);
            if let Some(Value::Array(words)) = schema.get_mut("enum") {
                words.push(Value::Null);
            }
        }
        schema["description"] = field.about.into();
        properties.insert(field.name.to_owned(), schema);
    }
    let needed: Vec<&str> = fields.iter().filter(|field| field.is_needed).map(|field| field.name).collect();
    let mut schema = json!({"type": "object", "properties": properties, "required": needed});
    if !is_open {
        schema["additionalProperties"] = false.into();
    }
    schema
}

/// An object that has the example of each field.
pub fn example_of(fields: &[Field]) -> Value {
    let shown = fields.iter().filter(|field| !field.example.is_empty());
    shown.map(|field| (field.name.to_owned(), field.example())).collect::<Map<_, _>>().into()
}

fn check_each(map: &Map<String, Value>, at: &str, wrong: &mut Vec<Wrong>, check: impl Fn(&Value) -> Result<(), String>) {
    let complaints = map.iter().filter_map(|(name, value)| {
        let complaint = check_text(name, JID_CHARS_MAX).and_then(|()| check(value)).err()?;
        Some(Wrong::body(&format!("{at}/{}", escaped(name)), &complaint))
    });
    wrong.extend(complaints.take(WRONG_MAX));
}

fn check_text(text: &str, max: usize) -> Result<(), String> {
    let is_foreign = |c: &char| matches!(c, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}');
    if text.is_empty() && max != usize::MAX {
        return Err("is empty".to_owned());
    }
    if text.chars().count() > max {
        return Err(format!("is longer than {max} characters"));
    }
    match text.chars().find(is_foreign) {
        Some(c) => Err(format!("contains the character U+{:04X}, which XMPP does not allow", u32::from(c))),
        None => Ok(()),
    }
}

/// A name as a part of a JSON pointer (RFC 6901 §3).
fn escaped(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

/// An integer. JSON Schema counts 2.0 as one, too.
pub fn whole(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_f64()?.to_string().parse().ok())
}

#[test]
fn whole_numbers_may_have_a_point() {
    let read = |text: &str| whole(&serde_json::from_str(text).unwrap());
    assert_eq!(["2", "2.0", "6e2"].map(read), [Some(2), Some(2), Some(600)]);
    assert_eq!(["2.5", "-1.0", "1e300", "true"].map(read), [None; 4]);
}

//! Validates the arguments of an HTTP API call against their JSON schemas. Unlike serde, it does not stop at the first error.
//!
//! An error message has no subject, as in "must be a JSON object": it is shown after the argument's name.

use conclave_config::ErrorList;
use conclave_xmpp::Timestamp;
use serde_json::{Map, Value};

use super::calls::{Call, CallPart};
use super::percent::Texts;
use super::problem::{Problem, Wrong};
use super::schema::type_of;
use crate::admin::message_json::JSON_DEPTH_MAX;

/// The maximum number of validation errors that one response lists.
const WRONG_MAX: usize = 10;

/// The validated arguments of an HTTP API request, by name. An argument whose value is JSON `null` counts as absent.
pub type CallArgs = Map<String, Value>;

pub fn arguments(call: &Call, path: Texts, query: Vec<(String, String)>, body: Option<Value>) -> Result<CallArgs, Problem> {
    let (mut values, mut wrong) = (Map::new(), ErrorList::new(WRONG_MAX));
    let path = path.into_iter().map(|(name, text)| (CallPart::Path, name.to_owned(), text));
    for (place, name, text) in path.chain(query.into_iter().map(|(name, text)| (CallPart::Query, name, text))) {
        let value = match call.fields(place).find(|field| field.name == name) {
            Some(_) if values.contains_key(&name) => Err("is given more than once".to_owned()),
            Some(field) if type_of(&field.schema) == "integer" => check(&field.schema, &text.parse::<u64>().ok().into()),
            Some(field) if type_of(&field.schema) == "boolean" => check(&field.schema, &text.parse::<bool>().ok().into()),
            Some(field) => check(&field.schema, &text.into()),
            None => Err(match names(call, place).as_str() {
                "" => "is an unknown parameter; this request takes no query parameters".to_owned(),
                names => format!("is an unknown parameter; valid parameters are {names}"),
            }),
        };
        match value {
            Ok(value) => drop(values.insert(name, value)),
            Err(detail) => wrong.push(Wrong::parameter(&name, &detail)),
        }
    }
    let missing = call.fields(CallPart::Query).filter(|field| field.is_required && !values.contains_key(&field.name));
    wrong.extend(missing.map(|field| Wrong::parameter(&field.name, "is missing")));
    if let Some(body) = body {
        check_body(call, &body, &mut values, &mut wrong);
    }
    if wrong.is_empty() {
        return Ok(values);
    }

    let remainder = wrong.remainder();
    let mut problem = Problem::of_fields(wrong.into_first());
    problem.detail.extend(remainder.map(|remainder| format!("; {remainder}")));
    Err(problem)
}

/// Validates a request's JSON `body`. Adds its valid fields to `values`, and its errors to `wrong`.
fn check_body(call: &Call, body: &Value, values: &mut CallArgs, wrong: &mut ErrorList<Wrong>) {
    let Value::Object(body) = body else { return wrong.push(Wrong::body("", "must be a JSON object, as in {\"name\": …}")) };
    for field in call.fields(CallPart::Body) {
        let (at, schema) = (format!("/{}", field.name), &field.schema);
        let mut valid = |at: &str, checked: Result<Value, String>| checked.map_err(|why| wrong.push(Wrong::body(at, &why))).ok();
        let value = match body.get(&field.name) {
            None | Some(Value::Null) if !field.is_required => None,
            None => valid(&at, Err("is missing".to_owned())),
            Some(Value::Object(entries)) if type_of(schema) == "object" => {
                let entry = |(name, value): (&String, &Value)| {
                    let checked = check_entry(schema, name, value);
                    Some((name.clone(), valid(&format!("{at}/{}", escaped(name)), checked)?))
                };
                Some(entries.iter().filter_map(entry).collect())
            }
            Some(value) => valid(&at, check(schema, value)),
        };
        values.extend(value.map(|value| (field.name.clone(), value)));
    }

    if let [usual, others @ ..] = call.alternatives
        && call.alternatives.iter().all(|name| body.get(*name).is_none_or(Value::is_null))
    {
        wrong.push(Wrong::body(&format!("/{usual}"), &format!("is missing, and there is no {} either", others.join(" or "))));
    }

    let unknown = body.keys().filter(|name| call.fields(CallPart::Body).all(|field| field.name != **name));
    let detail = format!("is an unknown field; valid fields are {}", names(call, CallPart::Body));
    for name in unknown {
        wrong.push_with(|| Wrong::body(&format!("/{}", escaped(name)), &detail));
    }
}

/// Validates one entry of an object that has this `schema`. Its names are either fixed, or free like those of a room's options.
fn check_entry(schema: &Value, name: &str, value: &Value) -> Result<Value, String> {
    let Some(properties) = schema["properties"].as_object() else {
        return check_text(&schema["propertyNames"], name).and(check(&schema["additionalProperties"], value));
    };

    match properties.get(name) {
        Some(_) if value.is_null() => Ok(Value::Null),
        Some(property) => check(property, value),
        None => Err(format!("is an unknown field; valid fields are {}", Vec::from_iter(properties.keys().cloned()).join(", "))),
    }
}

/// Validates a JSON value other than an object against `schema`. Returns the value in the form that admin requests use.
pub fn check(schema: &Value, value: &Value) -> Result<Value, String> {
    match (type_of(schema), value) {
        ("string", Value::String(text)) => check_text(schema, text).map(|()| value.clone()),
        ("string", _) => Err("must be a string".to_owned()),
        ("integer", Value::String(_)) => Err("must be a number".to_owned()),
        ("integer", _) => {
            let (min, max) = (schema["minimum"].as_u64().unwrap_or(0), schema["maximum"].as_u64().unwrap_or(u64::MAX));
            let number = whole(value).filter(|number| (min..=max).contains(number));
            number.map(Value::from).ok_or_else(|| format!("must be an integer from {min} to {max}"))
        }
        ("boolean", Value::Bool(_)) => Ok(value.clone()),
        ("boolean", _) => Err("must be true or false".to_owned()),
        ("array", Value::Array(items)) => check_items(&schema["items"], items),
        ("array", _) => Err("must be an array".to_owned()),
        ("object", _) => Err("must be a JSON object".to_owned()),
        // Only the values of room options have a choice of types.
        _ if schema.get("anyOf").is_some() => form_values(value),
        _ => check_json(value).map(|()| value.clone()),
    }
}

fn check_items(schema: &Value, items: &[Value]) -> Result<Value, String> {
    let checked = |(index, item)| check(schema, item).map_err(|why| format!("has an item at index {index} that {why}"));
    items.iter().enumerate().map(checked).collect()
}

/// Checks the strings and the nesting of a message's JSON payload.
pub fn check_json(value: &Value) -> Result<(), String> {
    check_nested(value, 0)
}

fn check_nested(value: &Value, depth: usize) -> Result<(), String> {
    match value {
        Value::Array(_) | Value::Object(_) if depth == JSON_DEPTH_MAX => {
            Err(format!("is nested deeper than {JSON_DEPTH_MAX} levels"))
        }
        Value::Array(items) => items.iter().try_for_each(|item| check_nested(item, depth + 1)),
        Value::Object(fields) => fields.iter().try_for_each(|(name, field)| {
            check_characters(name)?;
            check_nested(field, depth + 1)
        }),
        Value::String(text) => check_characters(text),
        Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
    }
}

/// Converts the value of a room's option to an array of strings (XEP-0004 §3.2).
fn form_values(value: &Value) -> Result<Value, String> {
    let text = |value: &Value| match value {
        Value::String(text) => check_characters(text).map(|()| value.clone()),
        _ => Err("must contain only strings".to_owned()),
    };
    match value {
        Value::Bool(is_set) => Ok(vec![if *is_set { "1" } else { "0" }].into()),
        Value::Number(number) => Ok(vec![number.to_string()].into()),
        Value::String(_) => Ok(vec![text(value)?].into()),
        Value::Array(values) => values.iter().map(text).collect(),
        _ => Err("must be a boolean, a number, a string or an array of strings".to_owned()),
    }
}

fn check_text(schema: &Value, text: &str) -> Result<(), String> {
    if let Some(words) = schema["enum"].as_array().filter(|words| words.iter().all(|word| word != text)) {
        return Err(format!("must be one of {}", words.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", ")));
    }
    if schema["format"] == "date-time" && Timestamp::parse(text).is_none() {
        return Err("must be a time such as 2026-01-31T14:05:09Z; write a + as %2B".to_owned());
    }
    if text.is_empty() && schema["minLength"] == 1 {
        return Err("is empty".to_owned());
    }
    match schema["maxLength"].as_u64() {
        Some(max) if text.chars().count() as u64 > max => Err(format!("is longer than {max} characters")),
        _ if schema.get("contentMediaType").is_some() => Ok(()),
        _ => check_characters(text),
    }
}

/// Rejects characters that XML forbids. This implements the `pattern` keyword of the string schemas.
fn check_characters(text: &str) -> Result<(), String> {
    let is_foreign = |c: &char| matches!(c, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}');
    match text.chars().find(is_foreign) {
        Some(c) => Err(format!("contains the character U+{:04X}, which XMPP does not allow", u32::from(c))),
        None => Ok(()),
    }
}

fn names(call: &Call, place: CallPart) -> String {
    call.fields(place).map(|field| field.name.as_str()).collect::<Vec<_>>().join(", ")
}

/// Escapes a field name for use in a JSON pointer (RFC 6901 §3).
fn escaped(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

/// The value as an unsigned integer. As in JSON Schema, 2.0 counts as an integer.
fn whole(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_f64()?.to_string().parse().ok())
}

#[test]
fn whole_numbers_may_have_a_point() {
    let read = |text: &str| whole(&serde_json::from_str(text).unwrap());
    assert_eq!(["2", "2.0", "6e2"].map(read), [Some(2), Some(2), Some(600)]);
    assert_eq!(["2.5", "-1.0", "1e300", "true"].map(read), [None; 4]);
}

#[test]
fn a_refusal_counts_the_wrong_parameters_that_it_does_not_list() {
    let calls = crate::admin::operations::calls();
    let query = vec![("a".to_owned(), "1".to_owned()); 7000];

    let problem = arguments(&calls[0], Texts::default(), query, None).unwrap_err();
    assert!(problem.detail.ends_with("; and 6990 more") && problem.detail.len() < 2000, "{}", problem.detail);
}

//! The validated arguments of a call, from its path, query and body.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::calls::Call;
use super::fields::{Field, Kind, check_object, whole};
use super::path::Texts;
use super::problem::{Problem, Wrong};

/// The values of a call, by name.
pub struct Given {
    values: Map<String, Value>,
    /// The values that are safe to log, as in `room="garden"`.
    pub told: String,
}

impl Given {
    /// Validates all arguments, and reports every error.
    pub fn check(call: &Call, path: Texts, query: Vec<(String, String)>, body: Option<Value>) -> Result<Given, Problem> {
        let (mut values, mut wrong) = (Map::new(), Vec::new());
        for field in call.in_path() {
            let text = path.iter().find(|(name, _)| *name == field.name).map(|(_, text)| text.clone());
            take(field, text.unwrap_or_default(), &mut values, &mut wrong);
        }
        for (name, text) in query {
            match call.query.iter().find(|field| field.name == name) {
                Some(_) if values.contains_key(&name) => wrong.push(Wrong::parameter(&name, "is given more than once")),
                Some(field) => take(field, text, &mut values, &mut wrong),
                None => wrong.push(Wrong::parameter(&name, &not_known(call))),
            }
        }
        let is_missing = |field: &&Field| field.is_needed && !values.contains_key(field.name);
        wrong.extend(call.query.iter().filter(is_missing).map(|field| Wrong::parameter(field.name, "is missing")));
        if let Some(body) = body {
            wrong.extend(check_object(call.body, &body, "", false));
            if let Value::Object(fields) = body {
                values.extend(fields);
            }
        }
        if !wrong.is_empty() {
            return Err(Problem::of_fields(wrong));
        }
        let told = told(call, &values);
        Ok(Given { values, told })
    }

    /// A required string.
    pub fn text(&self, name: &str) -> String {
        self.find(name).unwrap_or_default()
    }

    /// An optional string.
    pub fn find(&self, name: &str) -> Option<String> {
        self.values.get(name)?.as_str().map(str::to_owned)
    }

    pub fn number(&self, name: &str) -> Option<u32> {
        whole(self.values.get(name)?)?.try_into().ok()
    }

    /// A map of strings.
    pub fn texts(&self, name: &str) -> BTreeMap<String, String> {
        let texts = self.values.get(name).and_then(Value::as_object).into_iter().flatten();
        texts.filter_map(|(name, text)| Some((name.clone(), text.as_str()?.to_owned()))).collect()
    }

    /// Fields of a room's form. Form values are always strings (XEP-0004 §3.2).
    pub fn options(&self, name: &str) -> BTreeMap<String, Vec<String>> {
        let text = |value: &Value| match value {
            Value::Bool(is_so) => if *is_so { "1" } else { "0" }.to_owned(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let texts = |value: &Value| match value {
            Value::Array(values) => values.iter().map(text).collect(),
            one => vec![text(one)],
        };
        let options = self.values.get(name).and_then(Value::as_object).into_iter().flatten();
        options.map(|(name, value)| (name.clone(), texts(value))).collect()
    }
}

fn take(field: &Field, text: String, values: &mut Map<String, Value>, wrong: &mut Vec<Wrong>) {
    let value = match field.kind {
        Kind::Number(min, max) => match text.parse::<u64>() {
            Ok(number) if (min..=max).contains(&number) => Ok(Value::from(number)),
            _ => Err(format!("must be an integer from {min} to {max}")),
        },
        _ => field.kind.check_text(&text).map(|()| Value::from(text)),
    };
    match value {
        Ok(value) => drop(values.insert(field.name.to_owned(), value)),
        Err(detail) => wrong.push(Wrong::parameter(field.name, &detail)),
    }
}

fn not_known(call: &Call) -> String {
    let names = call.query.iter().map(|field| field.name).collect::<Vec<_>>().join(", ");
    if names.is_empty() {
        "is an unknown parameter; this request takes no query parameters".to_owned()
    } else {
        format!("is an unknown parameter; valid parameters are {names}")
    }
}

/// The addresses, nicks and choices. Passwords, messages and reasons are not for logs.
fn told(call: &Call, values: &Map<String, Value>) -> String {
    let fields = call.in_path().chain(call.query).chain(call.body);
    let told = fields.filter(|field| matches!(field.kind, Kind::Jid | Kind::Word(_) | Kind::Number(..)));
    let told =
        told.filter_map(|field| Some(format!("{}={}", field.name, values.get(field.name).filter(|value| !value.is_null())?)));
    told.collect::<Vec<_>>().join(" ")
}

//! Decides whether a sender's JSON may become a value in our own. If not, it travels as text, which every reader takes unchanged.

use serde_json::Value;

/// How many levels of arrays and objects `json` may have. Common parsers stop at 64.
pub const JSON_DEPTH_MAX: usize = 32;

/// The size limit of a key. Jackson refuses a document with a longer one.
const KEY_BYTES_MAX: usize = 50_000;

/// This many significant digits identify any 64-bit float. A sender that writes more may mean a more precise number.
const FLOAT_DIGITS_MAX: usize = 17;

/// `None` if the JSON is invalid or null, if parsing loses a part of it, or if it could make a reader refuse a whole page.
pub(super) fn parse_whole(text: &str) -> Option<Value> {
    let value: Value = serde_json::from_str(text).ok()?;
    let repeats_a_key = between_strings(text).count() != between_strings(&value.to_string()).count();
    let is_whole = !repeats_a_key && !has_rounded_number(text);
    (is_whole && !value.is_null() && is_portable(&value, 0)).then_some(value)
}

/// Whether valid JSON has a number that parsing would round.
fn has_rounded_number(json: &str) -> bool {
    let mut words = between_strings(json).flat_map(|part| part.split(|c: char| c.is_whitespace() || "[]{}:,".contains(c)));
    words.any(is_rounded)
}

fn is_rounded(word: &str) -> bool {
    if word.parse::<i64>().is_ok() || word.parse::<u64>().is_ok() {
        return false;
    }
    let Ok(float) = word.parse::<f64>() else { return false };

    let mantissa = word.split(['e', 'E']).next().unwrap_or(word);
    let digits = mantissa.trim_matches(['-', '0', '.']).bytes().filter(u8::is_ascii_digit).count();
    let underflows = float == 0.0 && digits > 0;
    digits > FLOAT_DIGITS_MAX || underflows
}

/// The parts of valid JSON that are outside its strings.
fn between_strings(json: &str) -> impl Iterator<Item = &str> {
    let mut is_escaped = false;
    let is_delimiter = move |character: char| {
        let delimits = character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        delimits
    };
    json.split(is_delimiter).step_by(2)
}

/// Whether common parsers and databases take the value. PostgreSQL stores no NUL.
fn is_portable(value: &Value, depth: usize) -> bool {
    match value {
        Value::Array(_) | Value::Object(_) if depth == JSON_DEPTH_MAX => false,
        Value::Array(items) => items.iter().all(|item| is_portable(item, depth + 1)),
        Value::Object(fields) => fields.iter().all(|(key, field)| is_portable_key(key, field) && is_portable(field, depth + 1)),
        Value::String(text) => !text.contains('\0'),
        Value::Null | Value::Bool(_) | Value::Number(_) => true,
    }
}

fn is_portable_key(key: &str, field: &Value) -> bool {
    // Fastify refuses a request with these keys, as prototype poisoning.
    let names_a_prototype = key == "__proto__" || (key == "constructor" && field.get("prototype").is_some());
    !names_a_prototype && !key.contains('\0') && key.len() <= KEY_BYTES_MAX
}

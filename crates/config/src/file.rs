//! Reads the TOML settings file.

use std::ops::Range;
use std::path::Path;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::complaint::{Complaint, Complaints, ValueSource};
use super::encoding::decode_text;
use super::key::Key;
use super::parser::Kind;
use super::value::{Given, Value};
use crate::Need;

/// The TOML tables that a settings file may contain.
const TABLES: &[&str] = &["limits"];

/// Reads the settings in the file. Unknown keys and invalid TOML add errors to `complaints`. Returns `Err` if the file cannot be
/// read.
pub(super) fn read(path: &Path, given: &mut Vec<Given>, complaints: &mut Complaints) -> Result<(), Complaint> {
    let complaint = |text: String| Complaint::new(ValueSource::WholeFile(path.to_owned()), text);
    let bytes = std::fs::read(path)
        .map_err(|cause| complaint(format!("this file cannot be read: {}", Need::Read.explain(path, &cause))))?;
    let text = decode_text(&bytes).map_err(|cause| complaint(format!("this file {cause}")))?;
    File { path, text: &text, given, complaints }.read();
    Ok(())
}

struct File<'a> {
    path: &'a Path,
    text: &'a str,
    given: &'a mut Vec<Given>,
    complaints: &'a mut Complaints,
}

impl File<'_> {
    fn read(mut self) {
        let (table, errors) = DeTable::parse_recoverable(self.text);
        for error in errors {
            self.complain(error.span().unwrap_or(0..0), || format!("invalid TOML: {}", error.message()));
        }
        self.table(None, table.get_ref());
    }

    fn table(&mut self, table: Option<&str>, entries: &DeTable<'_>) {
        for (name, value) in entries {
            match value.get_ref() {
                DeValue::Table(entries) if table.is_none() && TABLES.contains(&name.get_ref().as_ref()) => {
                    self.table(Some(name.get_ref()), entries);
                }
                _ => self.entry(table, name, value),
            }
        }
    }

    fn entry(&mut self, table: Option<&str>, name: &Spanned<std::borrow::Cow<'_, str>>, value: &Spanned<DeValue<'_>>) {
        let Some(key) = Key::named(name.get_ref()).filter(|key| key.table == table) else {
            return self.complain(name.span(), || unknown(table, name.get_ref()));
        };
        let place = place(self.path, self.text, value.span());
        self.given.push(Given { key, value: self.beside_the_file(key, to_value(value.get_ref())), place });
    }

    /// Resolves a relative path in the settings file against that file's directory, not against the working directory.
    fn beside_the_file(&self, key: &Key, value: Value) -> Value {
        match (key.parser.kind, self.path.parent(), value) {
            (Kind::Path, Some(directory), Value::Text(text)) if !text.is_empty() => {
                match directory.join(&text).into_os_string().into_string() {
                    Ok(joined) => Value::Text(joined),
                    Err(_) => Value::Text(text),
                }
            }
            (_, _, value) => value,
        }
    }

    fn complain(&mut self, span: Range<usize>, describe: impl FnOnce() -> String) {
        self.complaints.push_with(|| Complaint::new(place(self.path, self.text, span), describe()));
    }
}

/// This reads the text up to `span`, so a caller must bound its calls.
fn place(path: &Path, text: &str, span: Range<usize>) -> ValueSource {
    let before = text.get(..span.start).unwrap_or(text);
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let line = before.matches('\n').count() + 1;
    ValueSource::File { path: path.to_owned(), line, column: before[line_start..].chars().count() + 1 }
}

fn unknown(table: Option<&str>, name: &str) -> String {
    if let Some(elsewhere) = Key::named(name) {
        return match elsewhere.table {
            Some(table) => format!("`{name}` belongs in the table [{table}]"),
            None => format!("`{name}` belongs at the top of the file, before any table header"),
        };
    }
    if let Some(similar) = Key::similar_to(name) {
        let table = similar.table.map(|table| format!(" in [{table}]")).unwrap_or_default();
        return format!("unknown key `{name}`; did you mean `{}`{table}?", similar.name);
    }
    match table {
        None if TABLES.contains(&name) => format!("`{name}` is a table; put its keys below a [{name}] header"),
        Some(table) => format!("unknown key `{name}` in [{table}]; valid keys: {}", Key::names(Some(table))),
        None => format!("unknown key `{name}`; valid keys: {}, and the table [limits]", Key::names(None)),
    }
}

fn to_value(value: &DeValue<'_>) -> Value {
    match value {
        DeValue::String(text) => Value::Text(text.to_string()),
        DeValue::Integer(number) => Value::Number(decimal(number.as_str(), number.radix())),
        DeValue::Boolean(on) => Value::Boolean(*on),
        DeValue::Array(values) => Value::List(values.iter().map(|value| to_value(value.get_ref())).collect()),
        other => Value::Other(other.type_str()),
    }
}

/// Converts a TOML integer to decimal; TOML also allows hexadecimal, octal and binary. If the integer overflows `i128`, its
/// digits are returned unchanged, and are later refused as too large.
fn decimal(digits: &str, radix: u32) -> String {
    i128::from_str_radix(digits, radix).map_or_else(|_| digits.to_owned(), |number| number.to_string())
}

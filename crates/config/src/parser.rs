//! The kinds of values that a setting can take. Each has a parser, a description for errors, and a text form.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use conclave_xmpp::BareJid;

use crate::value::Value;
use crate::{Settings, syntax};

/// A parsed value, or the reason why it is invalid. If the reason is empty, the error message just lists the allowed values.
pub(super) type Parsed<T> = Result<T, String>;

type Show<T> = Box<dyn Fn(&T) -> String + Send + Sync>;
type Parse<T> = Box<dyn Fn(&Value) -> Parsed<T> + Send + Sync>;
type Set = Box<dyn Fn(&Value, &mut Settings) -> Parsed<()> + Send + Sync>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    List,
    Path,
    Number { unit: &'static str },
    Switch,
}

pub(super) struct Parser<T> {
    kind: Kind,
    allowed: String,
    parse: Parse<T>,
    show: Show<T>,
}

/// A parser that stores its result in one particular field of `Settings`.
pub(super) struct FieldParser {
    pub kind: Kind,
    /// A description of the setting's allowed values, for error messages.
    pub allowed: String,
    /// Parses a value and stores it in the setting's field. Leaves the field unchanged if the value is invalid.
    pub set: Set,
    /// Formats the field's value, for storage in the cluster and for `serve --check`. Spaces separate the items of a list.
    pub show: Show<Settings>,
}

impl<T: 'static> Parser<T> {
    /// Builds a parser of two steps. `read` extracts the TOML value, and returns `None` if its type is wrong. `parse` then
    /// validates and converts it.
    fn new<V: 'static>(
        kind: Kind,
        allowed: &str,
        read: fn(&Value) -> Option<V>,
        parse: impl Fn(V) -> Parsed<T> + Send + Sync + 'static,
        show: impl Fn(&T) -> String + Send + Sync + 'static,
    ) -> Parser<T> {
        let parse = Box::new(move |value: &Value| parse(read(value).ok_or_else(String::new)?));
        Parser { kind, allowed: allowed.to_owned(), parse, show: Box::new(show) }
    }

    pub(super) fn into_field(self, get: fn(&Settings) -> &T, get_mut: fn(&mut Settings) -> &mut T) -> FieldParser {
        let Parser { kind, allowed, parse, show } = self;
        let set: Set = Box::new(move |value, settings| parse(value).map(|parsed| *get_mut(settings) = parsed));
        FieldParser { kind, allowed, set, show: Box::new(move |settings| show(get(settings))) }
    }
}

pub(super) fn text<T: Display + 'static>(parse: fn(&str) -> Parsed<T>, allowed: &str) -> Parser<T> {
    Parser::new(Kind::Text, allowed, Value::text, move |text| parse(&text), T::to_string)
}

/// A parser that accepts any string, and turns a blank string into `None`.
pub(super) fn text_or_blank(allowed: &str) -> Parser<Option<String>> {
    let parse = |text: String| Ok(Some(text).filter(|text| !text.trim().is_empty()));
    Parser::new(Kind::Text, allowed, Value::text, parse, |text| text.clone().unwrap_or_default())
}

/// A parser for the name of a zone or a machine. A template that has no name for it leaves a blank string, which becomes `None`.
pub(super) fn label_or_blank() -> Parser<Option<String>> {
    /// The length of a DNS name, by which Kubernetes calls its machines.
    const BYTES_MAX: usize = 253;

    let parse = |text: String| {
        let name = text.trim();
        let is_valid = name.len() <= BYTES_MAX && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        is_valid.then(|| (!name.is_empty()).then(|| name.to_owned())).ok_or_else(String::new)
    };
    let allowed = format!("a name of up to {BYTES_MAX} ASCII letters, digits, dots, hyphens and underscores");
    Parser::new(Kind::Text, &allowed, Value::text, parse, |text| text.clone().unwrap_or_default())
}

pub(super) fn choice<T: Copy + PartialEq + Sync>(choices: &'static [(&'static str, T)]) -> Parser<T> {
    let words: Vec<String> = choices.iter().map(|(word, _)| format!("\"{word}\"")).collect();
    let parse = move |text: String| choices.iter().find(|(word, _)| *word == text).map(|found| found.1).ok_or_else(String::new);
    let show = move |value: &T| choices.iter().find(|(_, choice)| choice == value).map_or("", |found| found.0).to_owned();
    Parser::new(Kind::Text, &words.join(" or "), Value::text, parse, show)
}

pub(super) fn path(allowed: &str) -> Parser<PathBuf> {
    let parse = |text: String| if text.is_empty() { Err(String::new()) } else { Ok(PathBuf::from(text)) };
    Parser::new(Kind::Path, allowed, Value::text, parse, |path| path.display().to_string())
}

pub(super) fn number<T: TryFrom<u64> + Display + 'static>(range: RangeInclusive<u64>, unit: &'static str) -> Parser<T> {
    let allowed = format!("a number from {} to {} ({unit})", range.start(), range.end());
    let parse = move |number: u64| T::try_from(number).ok().filter(|_| range.contains(&number)).ok_or_else(String::new);
    Parser::new(Kind::Number { unit }, &allowed, Value::number, parse, T::to_string)
}

/// A parser for a number, or for `word`, which becomes `None`.
pub(super) fn number_or(word: &'static str, range: RangeInclusive<u64>, unit: &'static str) -> Parser<Option<u32>> {
    let Parser { kind, allowed, parse, .. } = number::<u32>(range, unit);
    let is_word = move |value: &Value| value.text().is_some_and(|text| text == word);

    Parser {
        kind,
        allowed: format!("{allowed}, or \"{word}\""),
        parse: Box::new(move |value| if is_word(value) { Ok(None) } else { parse(value).map(Some) }),
        show: Box::new(move |number| number.map_or_else(|| word.to_owned(), |number| number.to_string())),
    }
}

pub(super) fn either_number(one: u64, other: u64, unit: &'static str) -> Parser<u64> {
    let parse = move |number: u64| [one, other].contains(&number).then_some(number).ok_or_else(String::new);
    Parser::new(Kind::Number { unit }, &format!("{one} or {other} ({unit})"), Value::number, parse, u64::to_string)
}

pub(super) fn switch() -> Parser<bool> {
    Parser::new(Kind::Switch, "true or false", Value::switch, Ok, bool::to_string)
}

pub(super) fn list<T: Display + 'static>(item: fn(&str) -> Parsed<T>, allowed: &str) -> Parser<Vec<T>> {
    let parse = move |list: Vec<String>| list.iter().map(|text| item(text)).collect::<Parsed<Vec<T>>>();
    Parser::new(Kind::List, allowed, Value::list, parse, |list| list.iter().map(T::to_string).collect::<Vec<_>>().join(" "))
}

/// A parser that converts a whole list into one value, instead of item by item.
pub(super) fn whole_list<T: 'static>(
    parse: fn(&[String]) -> Parsed<T>,
    items: fn(&T) -> Vec<String>,
    allowed: &str,
) -> Parser<T> {
    Parser::new(Kind::List, allowed, Value::list, move |list| parse(&list), move |value| items(value).join(" "))
}

/// A parser for a list of accounts. It formats the list sorted and without duplicates, so that equal sets give equal strings.
pub(super) fn accounts(allowed: &str) -> Parser<Vec<BareJid>> {
    let show: Show<Vec<BareJid>> = Box::new(|accounts| {
        let mut texts: Vec<String> = accounts.iter().map(ToString::to_string).collect();
        texts.sort_unstable();
        texts.dedup();
        texts.join(" ")
    });
    Parser { show, ..list(syntax::account, allowed) }
}

/// Wraps the results of `parser` in `Some`, for a setting whose default is `None`.
pub(super) fn optional<T: 'static>(parser: Parser<T>) -> Parser<Option<T>> {
    let Parser { kind, allowed, parse, show } = parser;
    let show: Show<Option<T>> = Box::new(move |value| value.as_ref().map(&show).unwrap_or_default());
    Parser { kind, allowed, parse: Box::new(move |value| parse(value).map(Some)), show }
}

//! Generates the reference in `docs/reference/configuration.md` from the table of settings, and checks that the page is up to
//! date. `UPDATE_EXPECT=1` rewrites everything below the marker.

use std::path::Path;

use expect_test::expect_file;

use super::Settings;
use super::key::{Key, Scope};
use super::parser::Kind;
use super::topic::TOPICS;

/// The hand-written introduction ends with this line.
const MARKER: &str = "<!-- Generated below this line. Update: UPDATE_EXPECT=1 cargo test -p conclave-config reference -->\n";

const COLUMNS_MAX: usize = 100;

#[test]
fn the_page_describes_every_setting_as_the_program_has_it() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/configuration.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("docs/reference/configuration.md has the marker");
    expect_file![path].assert_eq(&format!("{introduction}{MARKER}{}", reference()));
}

fn reference() -> String {
    let mut text = "\n## All settings\n\n".to_owned();
    for (_, topic) in TOPICS {
        let anchor = topic.to_lowercase().replace(',', "").replace(' ', "-");
        text += &format!("- [{topic}](#{anchor})\n");
    }
    for (topic, title) in TOPICS {
        text += &format!("\n### {title}\n");
        let mut keys: Vec<&Key> = Key::all().filter(|key| key.topic == *topic).collect();
        keys.sort_by_key(|key| key.rank);
        text.extend(keys.into_iter().map(entry));
    }
    text
}

fn entry(key: &Key) -> String {
    let (help, default) = help_and_default(key);
    let place = key.table.map(|table| format!("; under `[{table}]`")).unwrap_or_default();
    let mut text = format!("\n#### `{}`\n\n{}\n", key.name, wrapped(&format!("{}.", help.trim_end_matches('.')), ""));
    for fact in [
        format!("- Default: {default}"),
        format!("- Allowed: {}", key.parser.allowed),
        format!("- Scope: {}{place}", scope(key.scope)),
    ] {
        text += &wrapped(&fact, "  ");
    }
    text
}

/// Returns a key's help text and its default. The defaults of numbers and booleans come from `table.rs`. Other defaults are taken
/// from the end of the help text.
fn help_and_default(key: &Key) -> (&'static str, String) {
    match key.parser.kind {
        Kind::Number { .. } | Kind::Switch => (key.help, key.show(&Settings::defaults())),
        _ if key.name == "domain" => (key.help, "none; this setting is required".to_owned()),
        _ => {
            let parts = key.help.strip_suffix(']').and_then(|help| help.split_once(" [default: "));
            let (help, default) = parts.unwrap_or_else(|| panic!("the help of `{}` must end with [default: ...]", key.name));
            (help, default.to_owned())
        }
    }
}

fn scope(scope: Scope) -> &'static str {
    match scope {
        Scope::Domain => "service; never changes, and must be the same on every node",
        Scope::Creation => "cluster creation only",
        Scope::Service => "service",
        Scope::Node => "node",
    }
}

/// Wraps a paragraph, with `indent` before all lines but the first. Quoted examples become code spans, so that Markdown does not
/// render them as links.
fn wrapped(paragraph: &str, indent: &str) -> String {
    let is_quoted = [false, true].into_iter().cycle();
    let code = |(part, is_quoted): (&str, bool)| if is_quoted { format!("`\"{part}\"`") } else { part.to_owned() };
    let paragraph: String = paragraph.split('"').zip(is_quoted).map(code).collect();
    let mut lines: Vec<String> = Vec::new();
    for word in paragraph.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < COLUMNS_MAX => *line += &format!(" {word}"),
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines.join("\n") + "\n"
}

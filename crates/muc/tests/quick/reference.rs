//! Generates the table of options in `docs/reference/rooms.md` from the configuration form, and checks that the page is up to
//! date. `UPDATE_EXPECT=1` rewrites everything below the marker.

use conclave_muc::config::{RoomConfig, short_name};
use conclave_xmpp::{Field, FieldKind};
use expect_test::expect_file;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/rooms.md");

const MARKER: &str =
    "<!-- Generated below this line. Update: UPDATE_EXPECT=1 cargo test --workspace --test quick reference:: -->\n";

const HEADER: &str = "| Option | Meaning | Values | Default |\n|---|---|---|---|\n";

#[test]
fn the_manual_lists_every_room_option() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("docs/reference/rooms.md has the marker");

    let rows: String = RoomConfig::default().fields().map(|field| row(&field)).collect();
    expect_file![PAGE].assert_eq(&format!("{introduction}{MARKER}\n{HEADER}{rows}"));
}

fn row(field: &Field) -> String {
    let name = short_name(&field.var);
    let meaning = field.label.as_deref().unwrap();
    let default = code_list(field.values.iter().filter(|value| !value.is_empty()));

    format!("| `{name}` | {meaning} | {} | {default} |\n", allowed_values(field))
}

fn allowed_values(field: &Field) -> String {
    if let Some((lowest, highest)) = field.range {
        return format!("{lowest} to {highest}");
    }

    let choices = code_list(field.options.iter().map(|(_, value)| value));
    // Data forms have no type for numbers, so only the default tells a number from a string.
    let is_number = field.values.first().is_some_and(|value| value.parse::<u32>().is_ok());

    match field.kind {
        Some(FieldKind::Boolean) => "`0` or `1`".to_owned(),
        Some(FieldKind::ListSingle) => format!("One of {choices}"),
        Some(FieldKind::ListMulti) => format!("Any of {choices}"),
        Some(FieldKind::JidMulti) => "JIDs".to_owned(),
        _ if is_number => "A number".to_owned(),
        _ => "A string".to_owned(),
    }
}

fn code_list<'a>(values: impl Iterator<Item = &'a String>) -> String {
    let spans: Vec<String> = values.map(|value| format!("`{value}`")).collect();
    spans.join(", ")
}

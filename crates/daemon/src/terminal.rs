//! Makes text from users or other machines safe to print. Unescaped text could forge lines, move the cursor or reverse the text
//! direction.

pub use conclave_node::telemetry::logging::escaped;
use conclave_node::telemetry::logging::is_control;

/// Escapes `text` and appends a line feed, so that it prints as exactly one line.
pub fn line(text: &str) -> String {
    escaped(text) + "\n"
}

/// Escapes the control characters that JSON permits unescaped, such as U+009B. They occur only inside strings, so the JSON value
/// does not change.
pub fn json(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        if is_control(character) && character != '\n' {
            safe += &format!("\\u{:04x}", u32::from(character));
        } else {
            safe.push(character);
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONTROLS: &str = "a\r\n\tb\0\u{1b}[2J\u{7f}\u{85}\u{9b}\u{2028}\u{202e}\u{2066}\u{200f}";

    #[test]
    fn controls_become_visible_and_all_scripts_stay() {
        let safe = escaped(CONTROLS);
        assert_eq!(safe, r"a\r\n\tb\u{0}\u{1b}[2J\u{7f}\u{85}\u{9b}\u{2028}\u{202e}\u{2066}\u{200f}");
        assert_eq!(escaped(&safe), safe);
        let plain = "Zoë's \"שלום\" d\\27artagnan 👩\u{200d}🌾 می\u{200c}روم";
        assert_eq!(escaped(plain), plain);
    }

    #[test]
    fn json_keeps_its_value_and_has_no_controls() {
        let value = serde_json::json!({ CONTROLS: [CONTROLS, "\\\u{9b}"] });
        let safe = json(&serde_json::to_string_pretty(&value).unwrap());
        assert!(safe.lines().all(|line| escaped(line) == line), "{safe:?}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&safe).unwrap(), value);
    }
}

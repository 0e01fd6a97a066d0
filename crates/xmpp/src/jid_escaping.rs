//! JID escaping (XEP-0106), which encodes characters that a localpart must not contain.

/// Each escape sequence, and the character that it stands for (XEP-0106 §3).
const ESCAPES: [(&str, char); 10] = [
    ("\\20", ' '),
    ("\\22", '"'),
    ("\\26", '&'),
    ("\\27", '\''),
    ("\\2f", '/'),
    ("\\3a", ':'),
    ("\\3c", '<'),
    ("\\3e", '>'),
    ("\\40", '@'),
    ("\\5c", '\\'),
];

/// Unescapes a localpart for display. The result must not be used in a JID.
pub fn unescaped(local: &str) -> String {
    let mut text = String::with_capacity(local.len());
    let mut rest = local;
    while let Some(next) = rest.chars().next() {
        let escape = ESCAPES.iter().find(|(escape, _)| rest.starts_with(escape));
        let (length, meant) = escape.map_or((next.len_utf8(), next), |(escape, meant)| (escape.len(), *meant));
        text.push(meant);
        rest = &rest[length..];
    }
    text
}

#[cfg(test)]
mod tests {
    use super::unescaped;

    #[test]
    fn each_escape_is_read_once() {
        for (local, text) in [
            ("tea\\26biscuits", "tea&biscuits"),
            ("d\\27artagnan\\20at\\40home", "d'artagnan at@home"),
            ("c\\3a\\5cnet", "c:\\net"),
            // §4.2: an escaped backslash does not begin another escape.
            ("c\\5c20", "c\\20"),
            // Other backslashes stay, and upper-case hexadecimal digits form no escape.
            ("\\2plus\\2\\2F\\", "\\2plus\\2\\2F\\"),
            ("straße\\", "straße\\"),
        ] {
            assert_eq!(unescaped(local), text, "{local}");
        }
    }
}

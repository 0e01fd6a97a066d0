//! The names of the temporary accounts and rooms of `conclave drill --live`. The name is the mark by which a later drill finds them.

use crate::jid::{BareJid, Jid};

/// How each of these names begins.
pub const DRILL_PREFIX: &str = "conclave-drill-";

/// The random digits of a name. With 128 bits, no name comes twice.
const DIGITS: usize = 32;

impl Jid {
    /// Whether the localpart is `conclave-drill-` and 32 hex digits, whatever the domain.
    pub fn has_drill_name(&self) -> bool {
        let digits = self.local().and_then(|name| name.strip_prefix(DRILL_PREFIX)).unwrap_or_default();
        digits.len() == DIGITS && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
    }
}

impl BareJid {
    /// The address of a new account or room of a drill. `domain` must be normalised.
    pub fn of_drill(random: &[u8; 32], domain: &str) -> BareJid {
        let digits = hex::encode(&random[..DIGITS / 2]);
        BareJid::from_stored(&format!("{DRILL_PREFIX}{digits}@{domain}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_name_is_the_mark() {
        let made = BareJid::of_drill(&[0xab; 32], "example.org");
        assert!(made.has_drill_name());

        let name = made.local().unwrap();
        for other in ["conclave-drill-", "conclave-drill-team", &name[1..], &name[..name.len() - 1], &format!("{name}0")] {
            assert!(!BareJid::parse(&format!("{other}@example.org")).unwrap().has_drill_name(), "{other}");
        }
    }
}

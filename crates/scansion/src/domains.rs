//! `--domain OLD=NEW`: plays a script against servers with other domains than those that it names.

use std::str::FromStr;

/// A domain of a script, and the one that takes its place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rename {
    pub old: String,
    pub new: String,
}

impl FromStr for Rename {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Rename, Self::Err> {
        let is_domain = |name: &str| !name.is_empty() && name.chars().all(is_of_domain);
        match text.split_once('=') {
            Some((old, new)) if is_domain(old) && is_domain(new) => Ok(Rename { old: old.to_owned(), new: new.to_owned() }),
            _ => Err("write two domains, such as localhost=example.org"),
        }
    }
}

/// Replaces whole domains only, so that a subdomain can go to another server than its parent.
pub(crate) fn renamed(text: &str, renames: &[Rename]) -> String {
    let pieces = text.split_inclusive(|c| !is_of_domain(c)).flat_map(|piece| {
        let (name, rest) = piece.split_at(piece.trim_end_matches(|c: char| !c.is_alphanumeric()).len());
        let rename = renames.iter().find(|rename| rename.old.eq_ignore_ascii_case(name));
        [rename.map_or(name, |rename| &rename.new), rest]
    });
    pieces.collect()
}

fn is_of_domain(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '.' | '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_domains_are_replaced_once() {
        let renames = ["one=two", "two=three", "rooms.one=far"].map(|text| text.parse().expect(text));
        let table = [
            ("to='a@one/b' by='A@One'", "to='a@two/b' by='A@two'"),
            ("hall@rooms.one", "hall@far"),
            ("Go to one.", "Go to two."),
            ("other.one one.other phone é-one", "other.one one.other phone é-one"),
        ];
        for (text, expected) in table {
            assert_eq!(renamed(text, &renames), expected);
        }
    }

    #[test]
    fn a_rename_has_two_domains() {
        for wrong in ["", "one", "one=", "=two", "a@one=two", "one=two=three"] {
            assert!(wrong.parse::<Rename>().is_err(), "{wrong}");
        }
    }
}

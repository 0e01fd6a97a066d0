//! Reads the people to invite from a spreadsheet.

use std::cmp::Reverse;

use super::{FULL_NAME, Header, NAME, Record, Row, Sheet, check_intact};

const LOGIN_NAME: &str = "loginname";

const FIRST_NAME: [&str; 3] = ["firstname", "givenname", "forename"];

const LAST_NAME: [&str; 3] = ["lastname", "surname", "familyname"];

const MAIL: [&str; 4] = ["mailaddress", "emailaddress", "mail", "email"];

/// A sheet may have several such columns, also numbered ones.
const GROUPS: [&str; 2] = ["groups", "group"];

pub struct Invitees {
    pub rows: Vec<Row<Invitee>>,
    /// The headings of the columns that were not read.
    pub ignored: Vec<String>,
}

/// The cells of a row.
pub struct Invitee {
    pub name: String,
    pub full_name: Option<String>,
    pub mail: Option<String>,
    /// Each cell may name several groups.
    pub groups: Vec<String>,
}

struct Columns {
    header: Header,
    name: usize,
    /// One column, or those of the first and the last name.
    full_name: Vec<usize>,
    mail: Option<usize>,
    groups: Vec<usize>,
}

pub fn parse(text: &str) -> Result<Invitees, String> {
    let sheet = Sheet::new(text);

    // One heading makes a header, so a title such as "Login" or a wrong delimiter can match too.
    let rank = |one: &Columns| (Reverse(one.used().count()), one.header.line, Reverse(one.header.cells.len()));
    let columns = sheet.possible_headers().filter_map(Columns::of).min_by_key(rank).ok_or_else(|| {
        format!("no line is a header with one column of login names; head that column with login name, {}", NAME.join(", "))
    })?;

    let rows = sheet.rows(&columns.header, columns.name, &[], |record| columns.invitee(record));
    Ok(Invitees { rows, ignored: columns.ignored() })
}

impl Columns {
    fn of(header: Header) -> Option<Columns> {
        let name = header.column(&[&[LOGIN_NAME][..], &NAME].concat())?;
        let full_name = full_name_columns(&header, name);
        let mail = header.column(&MAIL);

        let has_groups = |column: &usize| GROUPS.contains(&header.headings[*column].trim_end_matches(char::is_numeric));
        let groups = (0..header.headings.len()).filter(has_groups).collect();
        Some(Columns { header, name, full_name, mail, groups })
    }

    fn used(&self) -> impl Iterator<Item = usize> {
        [self.name].into_iter().chain(self.full_name.iter().copied()).chain(self.mail).chain(self.groups.iter().copied())
    }

    fn ignored(&self) -> Vec<String> {
        let headed = self.header.cells.iter().map(str::trim).enumerate().filter(|(_, cell)| !cell.is_empty());
        headed.filter(|(column, _)| self.used().all(|used| used != *column)).map(|(_, cell)| cell.to_owned()).collect()
    }

    fn invitee(&self, record: &Record<'_>) -> Result<Invitee, String> {
        if record.cells.iter().skip(self.header.cells.len()).any(|cell| !cell.trim().is_empty()) {
            return Err(
                "the row has more cells than the header; put a cell that contains the delimiter in quotation marks".to_owned()
            );
        }

        let cell = |what: &str, column: Option<usize>| {
            let text = column.and_then(|column| record.text(column));
            text.map(|text| check_intact(what, text).map(|()| text.to_owned())).transpose()
        };
        let cells = |what: &str, columns: &[usize]| -> Result<Vec<String>, String> {
            columns.iter().filter_map(|column| cell(what, Some(*column)).transpose()).collect()
        };

        Ok(Invitee {
            name: cell("the login name", Some(self.name))?.ok_or("the login name is missing")?,
            full_name: Some(cells("the full name", &self.full_name)?.join(" ")).filter(|name| !name.is_empty()),
            mail: cell("the mail address", self.mail)?,
            groups: cells("a group", &self.groups)?,
        })
    }
}

fn full_name_columns(header: &Header, login_name: usize) -> Vec<usize> {
    match (header.column(&FULL_NAME), header.column(&FIRST_NAME), header.column(&LAST_NAME)) {
        (Some(full), _, _) => vec![full],
        (None, Some(first), Some(last)) => vec![first, last],
        _ => Vec::from_iter(header.column(&["name"]).filter(|column| *column != login_name)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(Row { line, content }: Row<Invitee>) -> String {
        match content {
            Ok(Invitee { name, full_name, mail, groups }) => {
                format!("{line} {name}/{}/{}/{}", full_name.unwrap_or_default(), mail.unwrap_or_default(), groups.join("+"))
            }
            Err(why) => format!("{line} {why:.24}"),
        }
    }

    #[test]
    fn a_sheet_is_read_as_people_save_it() {
        for (text, expected) in [
            ("\u{feff}Login name\nann", "2 ann///"),
            ("login;;\nann;;", "2 ann///"),
            ("Login;;\r\n\r\nName;E-Mail;User\r\n;;\r\nLee, Ann;a@b; ann ;\r\n", "5 ann/Lee, Ann/a@b/"),
            ("uid\tGroup 1\tGroup 2\n#bob\tx\nann\t\"x\ny\"\tz\nuser", "3 ann///x\ny+z|5 user///"),
            ("login,full name\n#REF!,Ann\n,Bob", "2 the spreadsheet has read|3 the login name is missin"),
            ("login,full name\nann,Lee, Ann\nzoe,Zo\u{fffd}", "2 the row has more cells t|3 the full name is not in "),
            ("login,display name\nann,\"Ann\nbob,Bob", "2 a quotation mark is not |3 bob/Bob//"),
            ("full name,login\n\"Ann\nLee\",ann", "2 ann/Ann\nLee//"),
            ("Surname,First name,login\nLee,Ann,ann\n,Bob,bob", "2 ann/Ann Lee//|3 bob/Bob//"),
        ] {
            let rows: Vec<String> = parse(text).unwrap().rows.into_iter().map(shown).collect();
            assert_eq!(rows.join("|"), expected, "{text:?}");
        }

        assert_eq!(parse("login,Surname,,mail").unwrap().ignored, ["Surname"]);
        assert!(["", "ann,Ann Lee", "full name,mail", "login,login"].into_iter().all(|text| parse(text).is_err()));
    }
}

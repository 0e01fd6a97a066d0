//! Finds the columns of a staff list: those that the admin has chosen, and otherwise those with known headings.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use clap::Args;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::statuses::{is_plain_status, is_status_heading};
use super::{FULL_NAME, Header, NAME, Record, Sheet, heading};

const LOGIN_NAME: [&str; 2] = ["loginname", "samaccountname"];

const FIRST_NAME: [&str; 6] = ["firstname", "givenname", "forename", "vorname", "prénom", "voornaam"];

/// Beside a column of first names, "Name" has the surnames.
const LAST_NAME: [&str; 8] = ["lastname", "surname", "familyname", "nachname", "familienname", "achternaam", "nom", "name"];

const MAIL: [&str; 5] = ["mailaddress", "emailaddress", "emailadresse", "mail", "email"];

/// Entra ID's login has the form of a mail address. Each person has one, even without a mailbox.
const PRINCIPAL: [&str; 1] = ["userprincipalname"];

/// A sheet may have several such columns, also numbered ones.
const GROUPS: [&str; 2] = ["groups", "group"];

/// How many lines decide what a column has. Each possible header reads them.
const SAMPLE_LINES: usize = 50;

/// The headings of the columns to read. A missing field takes the known headings, and an empty heading means no column
#[derive(Args, Serialize, Deserialize, JsonSchema, Clone, PartialEq, Eq, Debug, Default)]
#[serde(deny_unknown_fields)]
#[command(about = None, long_about = None)]
pub struct ChosenColumns {
    /// The column of login names. Of an address, the part before the @ counts
    #[arg(id = "login_column", long = "login-column", value_name = "HEADING", requires = "from")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("example" = "login"))]
    pub login: Option<String>,
    /// The column of full names. Several are joined, such as first and last name
    #[arg(id = "full_name_column", long = "full-name-column", value_name = "HEADING", requires = "from")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("example" = []))]
    pub full_name: Option<Vec<String>>,
    /// The column of mail addresses
    #[arg(id = "mail_column", long = "mail-column", value_name = "HEADING", requires = "from")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("example" = "login"))]
    pub mail: Option<String>,
    /// A column of groups
    #[arg(id = "groups_column", long = "groups-column", value_name = "HEADING", requires = "from")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("example" = []))]
    pub groups: Option<Vec<String>>,
    /// A column that says who is active
    #[arg(id = "status_column", long = "status-column", value_name = "HEADING", requires = "from")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("example" = []))]
    pub status: Option<Vec<String>>,
}

pub(super) struct Columns {
    pub header: Header,
    pub login: usize,
    /// Whether `login` has addresses, of which the part before the @ counts.
    pub is_derived: bool,
    /// Whether its heading is one of addresses, so that any other cell is wrong.
    pub has_only_addresses: bool,
    pub full_name: Vec<usize>,
    pub mail: Option<usize>,
    pub groups: Vec<usize>,
    pub status: Vec<usize>,
}

impl ChosenColumns {
    pub fn is_empty(&self) -> bool {
        *self == ChosenColumns::default()
    }

    fn headings(&self) -> impl Iterator<Item = &String> {
        let several = [&self.full_name, &self.groups, &self.status].into_iter().flatten().flatten();
        self.login.iter().chain(&self.mail).chain(several).filter(|heading| !heading.is_empty())
    }
}

impl Columns {
    pub fn find(sheet: &Sheet, chosen: &ChosenColumns) -> Result<Columns, String> {
        // One heading makes a header, so a title such as "Login" or a wrong delimiter can match too.
        let rank = |one: &Columns| (Reverse(one.used().count()), one.header.line, Reverse(one.header.cells.len()));
        let mut best = sheet.possible_headers().filter_map(|header| Columns::of(header, sheet, chosen)).min_by_key(rank);

        if let Some(columns) = best.as_mut().filter(|_| chosen.status.is_none()) {
            columns.add_statuses_by_cells(sheet);
        }

        best.ok_or_else(|| {
            let is_absent = |wanted: &&String| sheet.possible_headers().all(|header| named(&header, wanted).is_none());
            match chosen.headings().find(is_absent) {
                Some(wanted) => format!("no line is a header with one column {wanted:?}"),
                None => format!(
                    "no line is a header with one column of login names or mail addresses; choose that column, or head it with \
                     login name, {} or mail",
                    NAME.join(", ")
                ),
            }
        })
    }

    fn of(header: Header, sheet: &Sheet, chosen: &ChosenColumns) -> Option<Columns> {
        if chosen.headings().any(|wanted| named(&header, wanted).is_none()) {
            return None;
        }

        let several = |wanted: &Vec<String>| wanted.iter().filter_map(|wanted| named(&header, wanted)).collect();
        let headed =
            |is_wanted: fn(&str) -> bool| (0..header.headings.len()).filter(|at| is_wanted(&header.headings[*at])).collect();

        let mail = chosen.mail.as_ref().map_or_else(|| header.column(&MAIL), |wanted| named(&header, wanted));
        let address = header.column(&PRINCIPAL).or(mail);
        let login = match &chosen.login {
            Some(wanted) => named(&header, wanted)?,
            None => login_column(sheet, &header, address.is_some()).or(address)?,
        };

        let has_addresses = header.headings[login] != "jid" && has_mostly(sheet, &header, login, |text| text.contains('@'));
        Some(Columns {
            login,
            is_derived: Some(login) == address || has_addresses,
            has_only_addresses: Some(login) == address,
            full_name: chosen.full_name.as_ref().map_or_else(|| full_name_columns(&header, login), several),
            mail,
            groups: chosen.groups.as_ref().map_or_else(|| headed(is_groups_heading), several),
            status: chosen.status.as_ref().map_or_else(|| headed(is_status_heading), several),
            header,
        })
    }

    /// No list has every heading. A column that nothing else reads, and that says "active" of somebody, has statuses.
    fn add_statuses_by_cells(&mut self, sheet: &Sheet) {
        let with_status = |record: &Record<'_>| {
            Ok(Vec::from_iter((0..self.header.cells.len()).filter(|column| record.text(*column).is_some_and(is_plain_status))))
        };
        let rows = sheet.rows(&self.header, self.login, &[], with_status);
        let mut found: BTreeSet<usize> = rows.into_iter().filter_map(|row| row.content.ok()).flatten().collect();

        for read in self.used().chain(self.status.iter().copied()) {
            found.remove(&read);
        }
        self.status.extend(found);
    }

    /// The heading as the sheet has it.
    pub fn heading(&self, column: usize) -> &str {
        self.header.cells.get(column).unwrap_or_default().trim()
    }

    pub fn headings(&self, columns: impl IntoIterator<Item = usize>) -> Vec<String> {
        let headings = columns.into_iter().map(|column| self.heading(column));
        headings.filter(|heading| !heading.is_empty()).map(str::to_owned).collect()
    }

    /// The choice that gives these columns.
    pub fn as_chosen(&self) -> ChosenColumns {
        ChosenColumns {
            login: Some(self.heading(self.login).to_owned()),
            full_name: Some(self.headings(self.full_name.clone())),
            mail: Some(self.mail.map(|mail| self.heading(mail).to_owned()).unwrap_or_default()),
            groups: Some(self.headings(self.groups.clone())),
            status: Some(self.headings(self.status.clone())),
        }
    }

    /// The headings of the columns that are not read.
    pub fn ignored(&self) -> Vec<String> {
        let read = Vec::from_iter(self.used().chain(self.status.iter().copied()));
        self.headings((0..self.header.cells.len()).filter(|column| !read.contains(column)))
    }

    fn used(&self) -> impl Iterator<Item = usize> {
        let mail = self.mail.filter(|mail| *mail != self.login);
        [self.login].into_iter().chain(self.full_name.iter().copied()).chain(mail).chain(self.groups.iter().copied())
    }
}

/// The exact heading wins, because two may differ only in their signs.
fn named(header: &Header, wanted: &str) -> Option<usize> {
    let exact = header.cells.iter().position(|cell| cell.trim() == wanted);
    let similar = || Some(heading(wanted)).filter(|letters| !letters.is_empty()).and_then(|letters| header.column(&[&letters]));
    exact.or_else(similar).filter(|_| !wanted.is_empty())
}

/// Under the heading "Name", some lists have login names, and others the names of people.
fn login_column(sheet: &Sheet, header: &Header, has_addresses: bool) -> Option<usize> {
    let column = header.column(&[&LOGIN_NAME[..], &NAME].concat())?;
    if header.headings[column] != "name" {
        return Some(column);
    }

    let has_surnames = header.column(&FIRST_NAME).is_some() && header.column(&LAST_NAME) == Some(column);
    let has_full_names = || has_addresses && has_mostly(sheet, header, column, |text| text.chars().any(is_sign_of_full_name));
    (!has_surnames && !has_full_names()).then_some(column)
}

/// Whether at least half of a column's first cells are such.
fn has_mostly(sheet: &Sheet, header: &Header, column: usize, is_such: fn(&str) -> bool) -> bool {
    let sample = Sheet(sheet.0.split_inclusive('\n').take(header.line + SAMPLE_LINES).collect());
    let rows = sample.rows(header, column, &[], |record: &Record<'_>| Ok(record.text(column).is_some_and(is_such)));
    2 * rows.iter().filter(|row| row.content == Ok(true)).count() >= rows.len()
}

/// Chinese, Japanese and Korean names have no space. The ranges are the scripts from kana to Han, and Hangul.
fn is_sign_of_full_name(one: char) -> bool {
    matches!(one, ' ' | '\u{3000}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}')
}

fn is_groups_heading(heading: &str) -> bool {
    GROUPS.contains(&heading.trim_end_matches(char::is_numeric))
}

fn full_name_columns(header: &Header, login: usize) -> Vec<usize> {
    let other = |wanted: &[&str]| header.column(wanted).filter(|column| *column != login);
    match (other(&FULL_NAME), other(&FIRST_NAME), other(&LAST_NAME)) {
        (Some(full), _, _) => vec![full],
        (None, Some(first), Some(last)) => vec![first, last],
        _ => Vec::from_iter(other(&["name"])),
    }
}

//! Reads the people to invite from a spreadsheet.

use std::cmp::Reverse;

use super::{FULL_NAME, Header, NAME, Record, Row, Sheet, check_intact};

const LOGIN_NAME: &str = "loginname";

const FIRST_NAME: [&str; 3] = ["firstname", "givenname", "forename"];

const LAST_NAME: [&str; 3] = ["lastname", "surname", "familyname"];

const MAIL: [&str; 4] = ["mailaddress", "emailaddress", "mail", "email"];

/// Entra ID's login has the form of a mail address. Each person has one, even without a mailbox.
const PRINCIPAL: [&str; 1] = ["userprincipalname"];

/// Entra ID and Microsoft 365 put this into the login of a guest.
const GUEST_MARK: &str = "#EXT#@";

/// For each heading of Slack, Google Workspace, Entra ID or Microsoft 365, the cells of those who are no present colleagues.
const NOT_STAFF: [(&str, &[&str]); 5] = [
    ("status", &["deactivated", "bot", "suspended", "archived", "inactive", "disabled", "deleted"]),
    ("status", &["guest", "single-channel guest", "multi-channel guest"]),
    ("accountenabled", &["false"]),
    ("blockcredential", &["true"]),
    ("usertype", &["guest"]),
];

/// How many lines decide what the column "Name" has. Each possible header reads them.
const SAMPLE_LINES: usize = 50;

/// A sheet may have several such columns, also numbered ones.
const GROUPS: [&str; 2] = ["groups", "group"];

pub struct Invitees {
    pub rows: Vec<Row<Invitee>>,
    /// The headings of the columns that were not read.
    pub ignored: Vec<String>,
    /// The heading of the column of addresses from which the login names come, if the sheet has none.
    pub derived_from: Option<String>,
}

/// The cells of a row.
pub struct Invitee {
    pub name: String,
    pub full_name: Option<String>,
    pub mail: Option<String>,
    /// Each cell may name several groups.
    pub groups: Vec<String>,
    /// Why the person gets no invitation.
    pub skipped: Option<String>,
}

struct Columns {
    header: Header,
    name: usize,
    /// Whether `name` has addresses, of which the part before the @ counts.
    is_derived: bool,
    /// One column, or those of the first and the last name.
    full_name: Vec<usize>,
    mail: Option<usize>,
    groups: Vec<usize>,
}

pub fn parse(text: &str) -> Result<Invitees, String> {
    let sheet = Sheet::new(text);

    // One heading makes a header, so a title such as "Login" or a wrong delimiter can match too.
    let rank = |one: &Columns| (Reverse(one.used().count()), one.header.line, Reverse(one.header.cells.len()));
    let columns = sheet.possible_headers().filter_map(|header| Columns::of(header, &sheet)).min_by_key(rank).ok_or_else(|| {
        format!(
            "no line is a header with one column of login names or mail addresses; head that column with login name, {} or mail",
            NAME.join(", ")
        )
    })?;

    let rows = sheet.rows(&columns.header, columns.name, &[], |record| columns.invitee(record));
    let derived_from = columns.is_derived.then(|| columns.heading(columns.name).to_owned());
    Ok(Invitees { rows, ignored: columns.ignored(), derived_from })
}

impl Columns {
    fn of(header: Header, sheet: &Sheet) -> Option<Columns> {
        let mail = header.column(&MAIL);
        let address = header.column(&PRINCIPAL).or(mail);

        let given = header.column(&[&[LOGIN_NAME][..], &NAME].concat());
        let given = given.filter(|column| address.is_none() || !has_full_names(sheet, &header, *column));
        let name = given.or(address)?;
        let full_name = full_name_columns(&header, name);

        let has_groups = |column: &usize| GROUPS.contains(&header.headings[*column].trim_end_matches(char::is_numeric));
        let groups = (0..header.headings.len()).filter(has_groups).collect();
        Some(Columns { header, name, is_derived: given.is_none(), full_name, mail, groups })
    }

    fn heading(&self, column: usize) -> &str {
        self.header.cells.get(column).unwrap_or_default().trim()
    }

    /// The columns of `NOT_STAFF`, with their cells.
    fn statuses(&self) -> impl Iterator<Item = (usize, &'static [&'static str])> {
        NOT_STAFF.into_iter().filter_map(|(heading, cells)| Some((self.header.column(&[heading])?, cells)))
    }

    fn why_skipped(&self, record: &Record<'_>) -> Option<String> {
        if is_sum(record) {
            return Some("the row is a total".to_owned());
        }

        let by_status = self.statuses().find_map(|(column, cells)| {
            let text = record.text(column).filter(|text| cells.contains(&text.to_lowercase().as_str()))?;
            Some(format!("the column {:?} says {text}", self.heading(column)))
        });

        let is_guest = record.text(self.name).is_some_and(|login| login.to_uppercase().contains(GUEST_MARK));
        by_status.or_else(|| is_guest.then(|| "the login is that of a guest".to_owned()))
    }

    fn used(&self) -> impl Iterator<Item = usize> {
        let mail = self.mail.filter(|mail| *mail != self.name);
        [self.name].into_iter().chain(self.full_name.iter().copied()).chain(mail).chain(self.groups.iter().copied())
    }

    fn ignored(&self) -> Vec<String> {
        let headed = self.header.cells.iter().map(str::trim).enumerate().filter(|(_, cell)| !cell.is_empty());
        let read = Vec::from_iter(self.used().chain(self.statuses().map(|(column, _)| column)));
        headed.filter(|(column, _)| !read.contains(column)).map(|(_, cell)| cell.to_owned()).collect()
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

        let skipped = self.why_skipped(record);
        let what = if self.is_derived { "the address" } else { "the login name" };
        let name = cell(what, Some(self.name))?.or(skipped.is_some().then(String::new));
        let name = name.ok_or_else(|| format!("{what} is missing"))?;

        Ok(Invitee {
            name: if self.is_derived && skipped.is_none() { local_part(&name)? } else { name },
            skipped,
            full_name: Some(cells("the full name", &self.full_name)?.join(" ")).filter(|name| !name.is_empty()),
            mail: cell("the mail address", self.mail)?,
            groups: cells("a group", &self.groups)?,
        })
    }
}

/// Under the heading "Name", some lists have login names, and others the names of people.
fn has_full_names(sheet: &Sheet, header: &Header, column: usize) -> bool {
    if header.headings[column] != "name" {
        return false;
    }

    let is_full_name = |record: &Record<'_>| Ok(record.text(column).is_some_and(|text| text.chars().any(is_sign_of_full_name)));
    let sample = Sheet(sheet.0.split_inclusive('\n').take(header.line + SAMPLE_LINES).collect());
    let rows = sample.rows(header, column, &[], is_full_name);
    2 * rows.iter().filter(|row| row.content == Ok(true)).count() >= rows.len()
}

/// Chinese, Japanese and Korean names have no space. The ranges are the scripts from kana to Han, and Hangul.
fn is_sign_of_full_name(one: char) -> bool {
    matches!(one, ' ' | '\u{3000}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}')
}

/// A spreadsheet's last row often counts the others.
fn is_sum(record: &Record<'_>) -> bool {
    let cells = Vec::from_iter((0..record.cells.len()).filter_map(|column| record.text(column)));
    matches!(cells[..], [label, count] if label.trim_end_matches(':').eq_ignore_ascii_case("total") && count.parse::<u32>().is_ok())
}

fn local_part(address: &str) -> Result<String, String> {
    let (local, _) = address.split_once('@').ok_or_else(|| format!("{address:?} is no mail address"))?;
    Ok(local.to_owned())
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
            Ok(Invitee { skipped: Some(why), .. }) => format!("{line} {why}"),
            Ok(Invitee { name, full_name, mail, groups, skipped: None }) => {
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
            (
                "Name,Email\nAnn Lee,a.lee@b\nCher,c@b\nBob Ray,\nDan Ray,dan",
                "2 a.lee/Ann Lee/a.lee@b/|3 c/Cher/c@b/|4 the address is missing|5 \"dan\" is no mail address",
            ),
            ("```csv\nlogin,full name\ntotal,Tom Tal\nTotal,1\n```", "3 total/Tom Tal//|4 the row is a total"),
            ("Name,Email\n山田太郎,yamada@b\n김민수,kim@b", "2 yamada/山田太郎/yamada@b/|3 kim/김민수/kim@b/"),
            ("username,status\nann,Multi-Channel Guest", "2 the column \"status\" says Multi-Channel Guest"),
            (
                "User principal name,Block credential\nal@c,False\nb@c,True\ng_x.org#EXT#@c,False",
                "2 al///|3 the column \"Block credential\" says True|4 the login is that of a guest",
            ),
            ("name,mail\nann,a.lee@b", "2 ann//a.lee@b/"),
            (
                "First Name [Required],Last Name [Required],Email Address [Required],Status [READ ONLY]\nAnn,Lee,a@b,Active\nB,R,b@b,Suspended",
                "2 a/Ann Lee/a@b/|3 the column \"Status [READ ONLY]\" says Suspended",
            ),
            (
                "userPrincipalName,displayName,mail,userType,accountEnabled\nal@c,Ann Lee,,Member,True\nb@c,B,,Member,False\nx#EXT#@c,X,x@y,Guest,True",
                "2 al/Ann Lee//|3 the column \"accountEnabled\" says False|4 the column \"userType\" says Guest",
            ),
            (
                "username,email,status,fullname\nann,a@b,Owner,Ann\n,,Bot,Builds",
                "2 ann/Ann/a@b/|3 the column \"status\" says Bot",
            ),
        ] {
            let rows: Vec<String> = parse(text).unwrap().rows.into_iter().map(shown).collect();
            assert_eq!(rows.join("|"), expected, "{text:?}");
        }

        assert_eq!(parse("login,Surname,,mail").unwrap().ignored, ["Surname"]);
        assert!(["", "ann,Ann Lee", "full name,phone", "login,login"].into_iter().all(|text| parse(text).is_err()));
    }
}

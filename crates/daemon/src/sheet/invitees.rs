//! Reads the people to invite from a spreadsheet.

use std::collections::BTreeSet;

use super::columns::{ChosenColumns, Columns};
use super::statuses::{Status, status_of};
use super::{Record, Row, Sheet, check_intact};

/// Entra ID and Microsoft 365 put this into the login of a guest.
const GUEST_MARK: &str = "#EXT#@";

pub struct Invitees {
    pub rows: Vec<Row<Invitee>>,
    pub headings: Vec<String>,
    pub columns: ChosenColumns,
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
    pub skipped: Option<Skipped>,
}

/// Why a person gets no invitation.
pub struct Skipped {
    pub why: String,
    /// `HEADING=CELL`, if that may mean active.
    pub unknown_status: Option<String>,
}

/// A cell with a mail address, as mail programs copy it.
struct Mailbox<'a> {
    address: &'a str,
    name: Option<&'a str>,
}

/// `active` are further statuses that mean active, each as `HEADING=CELL`.
pub fn parse(text: &str, chosen: &ChosenColumns, active: &[String]) -> Result<Invitees, String> {
    let sheet = Sheet::new(text);
    let columns = Columns::find(&sheet, chosen)?;

    Ok(Invitees {
        rows: sheet.rows(&columns.header, columns.login, &[], |record| invitee(&columns, record, active)),
        headings: columns.headings(0..columns.header.cells.len()),
        columns: columns.as_chosen(),
        ignored: columns.ignored(),
        derived_from: columns.is_derived.then(|| columns.heading(columns.login).to_owned()),
    })
}

impl Invitees {
    pub fn unknown_statuses(&self) -> BTreeSet<String> {
        let skipped = self.rows.iter().filter_map(|row| row.content.as_ref().ok()?.skipped.as_ref());
        skipped.filter_map(|skipped| skipped.unknown_status.clone()).collect()
    }
}

fn invitee(columns: &Columns, record: &Record<'_>, active: &[String]) -> Result<Invitee, String> {
    if record.cells.iter().skip(columns.header.cells.len()).any(|cell| !cell.trim().is_empty()) {
        return Err(
            "the row has more cells than the header; put a cell that contains the delimiter in quotation marks".to_owned()
        );
    }

    let cell = |what: &str, column: Option<usize>| {
        let text = column.and_then(|column| record.text(column));
        text.map(|text| check_intact(what, text).map(|()| text)).transpose()
    };
    let cells = |what: &str, columns: &[usize]| -> Result<Vec<&str>, String> {
        columns.iter().filter_map(|column| cell(what, Some(*column)).transpose()).collect()
    };

    let skipped = why_skipped(columns, record, active);
    let what = if columns.has_only_addresses { "the address" } else { "the login name" };
    let login = cell(what, Some(columns.login))?.or(skipped.is_some().then_some(""));
    let login = Mailbox::of(login.ok_or_else(|| format!("{what} is missing"))?);
    let is_address = columns.has_only_addresses || (columns.is_derived && login.address.contains('@'));
    let name = if is_address && skipped.is_none() { local_part(login.address)? } else { login.address };

    let full_name = Some(cells("the full name", &columns.full_name)?.join(" ")).filter(|name| !name.is_empty());
    let mail = cell("the mail address", columns.mail)?.map(Mailbox::of);
    let name_of_mailbox = mail.as_ref().and_then(|mail| mail.name).or(login.name);

    Ok(Invitee {
        name: name.to_owned(),
        skipped,
        full_name: full_name.or(name_of_mailbox.map(str::to_owned)),
        mail: mail.map(|mail| mail.address.to_owned()),
        groups: cells("a group", &columns.groups)?.into_iter().map(str::to_owned).collect(),
    })
}

fn why_skipped(columns: &Columns, record: &Record<'_>, active: &[String]) -> Option<Skipped> {
    let known = |why: String| Some(Skipped { why, unknown_status: None });
    if is_sum(record) {
        return known("the row is a total".to_owned());
    }

    let cell = |column: usize| record.text(column).unwrap_or_default();
    let named = |column: usize| format!("{}={}", columns.heading(column), cell(column));
    let is_accepted = |column: usize| active.iter().any(|status| status.to_lowercase() == named(column).to_lowercase());
    let has = |column: usize, status: Status| status_of(&columns.header.headings[column], cell(column)) == status;
    let with_status =
        |status: Status| columns.status.iter().copied().find(|column| has(*column, status) && !is_accepted(*column));

    if let Some(column) = with_status(Status::Inactive) {
        return known(format!("the column {:?} says {}", columns.heading(column), cell(column)));
    }
    if cell(columns.login).to_uppercase().contains(GUEST_MARK) {
        return known("the login is that of a guest".to_owned());
    }

    let column = with_status(Status::Unknown)?;
    let why = format!("the column {:?} says {:?}, which is not known to mean active", columns.heading(column), cell(column));
    Some(Skipped { why, unknown_status: Some(named(column)) })
}

impl Mailbox<'_> {
    /// Reads `Romeo <romeo@example.org>`, `mailto:romeo@example.org`, or a plain cell.
    fn of(cell: &str) -> Mailbox<'_> {
        let (name, address) = cell.strip_suffix('>').and_then(|rest| rest.split_once('<')).unwrap_or(("", cell));
        let name = Some(name.trim().trim_matches('"')).filter(|name| !name.is_empty());

        let link = address.split_once(':').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("mailto"));
        Mailbox { name, address: link.map_or(address, |(_, address)| address).trim() }
    }
}

/// A spreadsheet's last row often counts the others.
fn is_sum(record: &Record<'_>) -> bool {
    let cells = Vec::from_iter((0..record.cells.len()).filter_map(|column| record.text(column)));
    matches!(cells[..], [label, count] if label.trim_end_matches(':').eq_ignore_ascii_case("total") && count.parse::<u32>().is_ok())
}

fn local_part(address: &str) -> Result<&str, String> {
    let (local, _) = address.split_once('@').ok_or_else(|| format!("{address:?} is no mail address"))?;
    Ok(local)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(Row { line, content }: Row<Invitee>) -> String {
        match content {
            Ok(Invitee { skipped: Some(Skipped { why, .. }), .. }) => format!("{line} {why}"),
            Ok(Invitee { name, full_name, mail, groups, skipped: None }) => {
                format!("{line} {name}/{}/{}/{}", full_name.unwrap_or_default(), mail.unwrap_or_default(), groups.join("+"))
            }
            Err(why) => format!("{line} {why:.24}"),
        }
    }

    fn read(text: &str) -> Result<Invitees, String> {
        parse(text, &ChosenColumns::default(), &[])
    }

    #[test]
    fn the_admin_chooses_columns_and_statuses() {
        let text = "Kürzel;Name;Rufname;Stand;status\nann;Lee;Ann;im Dienst;x\nbob;Ray;Bob;Elternzeit;x\ncy;Fox;Cy;;x";
        let owned = |headings: &[&str]| Some(headings.iter().map(|heading| heading.to_string()).collect());
        let chosen = ChosenColumns {
            login: Some("kürzel".to_owned()),
            full_name: owned(&["Rufname", "Name"]),
            status: owned(&["Stand"]),
            ..ChosenColumns::default()
        };

        let invitees = parse(text, &chosen, &["stand=Im Dienst".to_owned()]).unwrap();
        assert_eq!(Vec::from_iter(invitees.unknown_statuses()), ["Stand=", "Stand=Elternzeit"]);
        assert_eq!(invitees.rows.into_iter().map(shown).next().unwrap(), "2 ann/Ann Lee//");

        let absent = ChosenColumns { groups: owned(&["Team"]), ..chosen };
        assert_eq!(parse(text, &absent, &[]).err().unwrap(), "no line is a header with one column \"Team\"");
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
            (
                "mail;accountEnabled\na@b;WAHR\nb@b;FALSCH\nc@b;EPÄTOSI",
                "2 a//a@b/|3 the column \"accountEnabled\" says FALSCH|4 the column \"accountEnabled\" says \"EPÄTOSI\", which is not known to mean active",
            ),
            (
                "login,status,userType\nann@b,ACTIVE,Employee\nbob@b,DEPROVISIONED,",
                "2 ann///|3 the column \"status\" says DEPROVISIONED",
            ),
            (
                "#TYPE ADUser\nName,SamAccountName,Enabled\nAnn Lee,alee,True\nBob Ray,bray,False",
                "3 alee/Ann Lee//|4 the column \"Enabled\" says False",
            ),
            ("Name;Vorname;E-Mail\nLee;Ann;ann.lee@b", "2 ann.lee/Ann Lee/ann.lee@b/"),
            ("EMAIL ADDRESS [REQUIRED]\nAnn Lee <ann@b>\nmailto:bob@b", "2 ann/Ann Lee/ann@b/|3 bob//bob@b/"),
            ("jid\nann@b", "2 ann@b///"),
            (
                "login;Zustand\nann;aktiv\nbob;weg",
                "2 ann///|3 the column \"Zustand\" says \"weg\", which is not known to mean active",
            ),
            ("login\nann\nbob@b", "2 ann///|3 bob///"),
            ("login,Employment Status\nann,Active\nbob,Inactive", "2 ann///|3 the column \"Employment Status\" says Inactive"),
        ] {
            let rows: Vec<String> = read(text).unwrap().rows.into_iter().map(shown).collect();
            assert_eq!(rows.join("|"), expected, "{text:?}");
        }

        assert_eq!(read("login,Surname,,mail").unwrap().ignored, ["Surname"]);
        assert!(
            ["", "ann,Ann Lee", "full name,phone", "login,login", "Name,Vorname"].into_iter().all(|text| read(text).is_err())
        );
    }
}

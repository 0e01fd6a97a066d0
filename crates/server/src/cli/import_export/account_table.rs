//! Reads names and passwords from a spreadsheet.

use conclave_daemon::sheet::{FULL_NAME, Header, NAME, Record, Row, Sheet, check_intact};

const PASSWORD: [&str; 3] = ["password", "passwd", "pass"];

/// The maximum size of a name or a password, so that both fit into one admin request.
const CELL_BYTES_MAX: usize = 1024;

/// It has no `Debug`, because it holds a password.
pub struct NewAccount {
    pub name: String,
    pub password: String,
    /// Not checked yet.
    pub full_name: Option<String>,
}

struct Columns {
    header: Header,
    name: usize,
    password: usize,
    full_name: Option<usize>,
}

/// The rows below the header, without empty ones and comments.
pub fn rows(text: &str) -> Result<Vec<Row<NewAccount>>, String> {
    let sheet = Sheet::new(text);
    let columns = sheet.possible_headers().find_map(Columns::of).ok_or_else(|| {
        format!(
            "no line is a header, with one column of names ({}) and one of passwords ({})",
            NAME.join(", "),
            PASSWORD.join(", ")
        )
    })?;
    Ok(sheet.rows(&columns.header, columns.name, &[columns.password], |record| columns.account(record)))
}

impl Columns {
    fn of(header: Header) -> Option<Columns> {
        let name = header.column(&NAME)?;
        let password = header.column(&PASSWORD)?;
        let full_name = header.column(&FULL_NAME);
        Some(Columns { header, name, password, full_name })
    }

    /// Nobody would notice a misread password, so every doubt refuses the row.
    fn account(&self, record: &Record<'_>) -> Result<NewAccount, String> {
        let name = record.text(self.name).unwrap_or_default();
        let password = record.cells.get(self.password).unwrap_or_default();
        let is_quoted = record.has_quoted(password);
        let heading = &self.header.cells[self.password];
        let is_padded = heading.trim() != heading;
        let password = if is_padded && !is_quoted { password.trim() } else { password };

        let why = if record.cells.len() > self.header.cells.len() {
            "the row has more cells than the header; put a password that contains the delimiter in quotation marks"
        } else if name.is_empty() || password.is_empty() {
            "the name or the password is missing"
        } else if name.len().max(password.len()) > CELL_BYTES_MAX {
            &format!("the name or the password has more than {CELL_BYTES_MAX} bytes")
        } else if !is_quoted && password.trim() != password {
            "the password begins or ends with a space; remove it, or put the password in quotation marks"
        } else if !is_quoted && (password.starts_with('"') || !record.raw.contains(password)) {
            "quotation marks must enclose the whole cell of the password; double those inside it"
        } else {
            [name, password].into_iter().try_for_each(|cell| check_intact("the name or the password", cell))?;
            let full_name = self.full_name.and_then(|column| record.text(column)).map(str::to_owned);
            return Ok(NewAccount { name: name.to_owned(), password: password.to_owned(), full_name });
        };
        Err(why.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_row_is_named_by_its_line_and_costs_no_other() {
        for (text, expected) in [
            ("name,password\nann,a;b", "2 ann=a;b"),
            ("Staff, 2026\r\n\r\nPASSWORD;Name;User name\r\n;;\r\n\r\na,b;Ann Lee;ann\r\n", "6 ann=a,b"),
            ("jid\tpass\r#bob\tx\rjid\tpass\rann\t\" a\"\"b\"", "4 ann= a\"b"),
            ("name;password\nann;#NAME?\nbob;1,23457E+11\ncy;E+1", "2 the spreadsheet has |3 the spreadsheet has |4 cy=E+1"),
            ("password,name\n#a,ann", "2 ann=#a"),
            ("name, password\nann, a b\nbob, \"x\"", "2 ann=a b|3 quotation marks must"),
            ("name,password\nann, a\nbob,\"b\"c", "2 the password begins |3 quotation marks must"),
            ("name,password\nann,a,b\nbob\ncy,c", "2 the row has more cel|3 the name or the pass|4 cy=c"),
            ("name,password\nann,\"a\nbob,b\"\ncy,\"c", "2 a quotation mark is |3 bob=b\"|4 a quotation mark is "),
            ("name,password,note\nann,a,\"x\n\ny\"\nbob,b,\"x\ncy,c,\"z\"", "2 ann=a|5 a quotation mark is |6 cy=c"),
        ] {
            let shown = rows(text).unwrap().into_iter().map(|Row { line, content }| match content {
                Ok(NewAccount { name, password, .. }) => format!("{line} {name}={password}"),
                Err(why) => format!("{line} {why:.20}"),
            });
            assert_eq!(shown.collect::<Vec<_>>().join("|"), expected, "{text:?}");
        }
        assert!(["", "ann,secret", "name,password,password\nann,a,b"].into_iter().all(|text| rows(text).is_err()));
    }
}

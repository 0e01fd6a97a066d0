//! Reads names and passwords from a CSV file, as spreadsheets save it.

use csv::{ReaderBuilder, StringRecord};

const DELIMITERS: [u8; 4] = *b",;\t|";
/// The headings of the two columns. An earlier one wins, because "name" beside "username" is the person's.
const NAME: [&str; 7] = ["jid", "username", "login", "account", "user", "uid", "name"];
const PASSWORD: [&str; 3] = ["password", "passwd", "pass"];
/// What spreadsheets save for a wrong formula. The first is the usual one, and the last four are its translations.
const FORMULA_ERRORS: [&str; 11] =
    ["#NAME?", "#VALUE!", "#REF!", "#DIV/0!", "#NUM!", "#N/A", "#ERROR!", "#NOM?", "#NOME?", "#NAAM?", "#¿NOMBRE?"];
/// How many lines are searched for the header. A title takes a few.
const TITLE_LINES_MAX: usize = 100;
/// The maximum size of a name or a password, so that both fit into one admin request.
const CELL_BYTES_MAX: usize = 1024;

/// The number of a line, and its name and password or what is wrong with it.
pub type Row = (usize, Result<(String, String), String>);

struct Header {
    delimiter: u8,
    cells: StringRecord,
    name: usize,
    password: usize,
}

/// The rows below the header, without empty ones and comments.
pub fn rows(text: &str) -> Result<Vec<Row>, String> {
    let text = text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace('\r', "\n") + "\n";
    let starts = text.match_indices('\n').map(|(at, _)| at + 1);
    let mut lines = (1..).zip([0].into_iter().chain(starts).map(|at| &text[at..])).filter(|(_, rest)| !rest.is_empty());
    let header = lines
        .by_ref()
        .take(TITLE_LINES_MAX)
        .find_map(|(_, rest)| DELIMITERS.into_iter().find_map(|delimiter| Header::read(rest.lines().next()?, delimiter)));
    let header = header.ok_or_else(|| {
        format!(
            "no line is a header, with one column of names ({}) and one of passwords ({})",
            NAME.join(", "),
            PASSWORD.join(", ")
        )
    })?;
    let mut rows = Vec::new();
    while let Some((line, rest)) = lines.next() {
        // Spreadsheets do not quote a password or a number that begins with `#`.
        if rest.starts_with('\n') || (rest.starts_with('#') && header.name == 0) {
            continue;
        }
        let (cells, raw) = record(rest, header.delimiter);
        let breaks = cells.as_slice().matches('\n').count();
        // A note may have several lines. But a stray quotation mark must not swallow the rows below it.
        let is_whole = |(at, cell): (usize, &str)| {
            !cell.contains('\n') || (at != header.name && at != header.password && raw.contains(&quoted(cell)))
        };
        if !cells.iter().enumerate().all(is_whole) {
            rows.push((line, Err("a quotation mark is not closed in its line".to_owned())));
            continue;
        }
        lines.by_ref().take(breaks).for_each(drop);
        if cells != header.cells && !cells.as_slice().trim().is_empty() {
            rows.push((line, header.account(&cells, raw)));
        }
    }
    Ok(rows)
}

/// The first record of `text`, and its own text.
fn record(text: &str, delimiter: u8) -> (StringRecord, &str) {
    let mut reader = ReaderBuilder::new().has_headers(false).delimiter(delimiter).from_reader(text.as_bytes());
    let cells = reader.records().next().and_then(Result::ok).unwrap_or_default();
    (cells, text.get(..reader.position().byte() as usize).unwrap_or(text))
}

fn quoted(cell: &str) -> String {
    format!("\"{}\"", cell.replace('"', "\"\""))
}

/// A spreadsheet reads `-abc` as a formula, and saves its error. It also rounds a long number, as in `1,23457E+11`.
fn is_converted(cell: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte));
    FORMULA_ERRORS.contains(&cell)
        || cell.strip_prefix("Err:").is_some_and(is_number)
        || cell.split_once("E+").is_some_and(|(digits, exponent)| is_number(digits) && is_number(exponent))
}

impl Header {
    fn read(line: &str, delimiter: u8) -> Option<Header> {
        let (cells, _) = record(line, delimiter);
        let plain: Vec<String> =
            cells.iter().map(|cell| cell.replace(|one: char| !one.is_alphanumeric(), "").to_lowercase()).collect();
        let column = |headings: &[&str]| {
            let at = headings.iter().find_map(|heading| plain.iter().position(|cell| cell == heading))?;
            (!plain[at + 1..].contains(&plain[at])).then_some(at)
        };
        Some(Header { delimiter, name: column(&NAME)?, password: column(&PASSWORD)?, cells })
    }

    /// Nobody would notice a misread password, so every doubt refuses the row.
    fn account(&self, cells: &StringRecord, raw: &str) -> Result<(String, String), String> {
        let [name, password] = [self.name, self.password].map(|at| cells.get(at).unwrap_or_default());
        let is_quoted = raw.contains(&quoted(password));
        let is_padded = self.cells[self.password].trim() != &self.cells[self.password];
        let (name, password) = (name.trim(), if is_padded && !is_quoted { password.trim() } else { password });
        let why = if cells.len() > self.cells.len() {
            "the row has more cells than the header; put a password that contains the delimiter in quotation marks"
        } else if name.is_empty() || password.is_empty() {
            "the name or the password is missing"
        } else if name.len().max(password.len()) > CELL_BYTES_MAX {
            &format!("the name or the password has more than {CELL_BYTES_MAX} bytes")
        } else if [name, password].iter().any(|cell| cell.contains(char::REPLACEMENT_CHARACTER)) {
            "the name or the password is not in UTF-8; save the sheet as \"CSV UTF-8\""
        } else if is_converted(password) {
            "the spreadsheet has read the password as a formula or a number; format the column as text, and enter it again"
        } else if !is_quoted && password.trim() != password {
            "the password begins or ends with a space; remove it, or put the password in quotation marks"
        } else if !is_quoted && (password.starts_with('"') || !raw.contains(password)) {
            "quotation marks must enclose the whole cell of the password; double those inside it"
        } else {
            return Ok((name.to_owned(), password.to_owned()));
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
            let shown = rows(text).unwrap().into_iter().map(|(line, row)| match row {
                Ok((name, password)) => format!("{line} {name}={password}"),
                Err(why) => format!("{line} {why:.20}"),
            });
            assert_eq!(shown.collect::<Vec<_>>().join("|"), expected, "{text:?}");
        }
        assert!(["", "ann,secret", "name,password,password\nann,a,b"].into_iter().all(|text| rows(text).is_err()));
    }
}

//! Reads the small text files that settings name, as editors and shells save them. An error names the setting `key` and the path.
//! It quotes no line, which may hold a secret.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::{Need, decode_text};

/// The maximum size of such a file. Hundreds of secrets fit; a longer file is the wrong one.
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// Gives `parse` the lines that are not blank, trimmed and with their numbers.
pub fn read_lines<T>(key: &str, path: &Path, parse: impl Fn(&[(usize, &str)]) -> Result<T, String>) -> Result<T, String> {
    let named = |what: String| format!("`{key}`: {} {what}", path.display());
    let mut bytes = Vec::new();
    let length = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if length.map_err(|cause| named(format!("cannot be read: {}", Need::Read.explain(path, &cause))))? as u64 > FILE_BYTES_MAX {
        return Err(named(format!("has more than {FILE_BYTES_MAX} bytes; check the path")));
    }
    let text = decode_text(&bytes).map_err(|cause| named(cause.to_string()))?.replace("\r\n", "\n").replace('\u{feff}', "");
    let lines = (1..).zip(text.split(['\n', '\r']).map(str::trim));
    parse(&lines.filter(|(_, line)| !line.is_empty()).collect::<Vec<_>>()).map_err(named)
}

/// Reads a file whose only line is a secret.
pub fn read_secret(key: &str, path: &Path) -> Result<String, String> {
    read_lines(key, path, |lines| match lines {
        [(_, secret)] => Ok((*secret).to_owned()),
        [] => Err("is empty; write the secret into it".to_owned()),
        [_, (number, _), ..] => Err(format!("has more text in line {number}; keep only the line with the secret")),
    })
}

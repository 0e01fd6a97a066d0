//! The checks of the settings for uploaded files.

use crate::parser::Parsed;
use crate::syntax::after_scheme;
use crate::{ParsedServiceSettings, Settings};

/// The empty string turns uploads off.
pub(super) fn files_url(text: &str) -> Parsed<String> {
    let url = text.trim_end_matches('/');
    let is_base = |rest: &str| rest.ends_with("/files") && !rest.starts_with('/') && !rest.contains(['?', '#']);
    (text.is_empty() || is_base(after_scheme(url, "http")?)).then(|| url.to_owned()).ok_or_else(String::new)
}

/// The name of a bucket or a region. Both become a part of URLs.
pub(super) fn bucket_word(text: &str) -> Parsed<String> {
    let is_plain = text.chars().all(|char| char.is_ascii_alphanumeric() || "-._".contains(char));
    (is_plain && text.starts_with(char::is_alphanumeric)).then(|| text.to_owned()).ok_or_else(String::new)
}

impl Settings {
    /// The keys that a bucket needs, if only some of them are set.
    pub(super) fn missing_for_bucket(&self) -> impl Iterator<Item = &'static str> {
        let has_any = self.given.iter().any(|key| key.starts_with("files_s3"));
        ["files_s3", "files_s3_bucket", "files_s3_keys_file"].into_iter().filter(move |key| has_any && !self.given.contains(key))
    }

    pub(super) fn file_contradictions(&self, terms: &ParsedServiceSettings) -> impl Iterator<Item = String> {
        let (is_on, limits) = (!terms.files_url.is_empty(), &terms.limits);
        let checks = [
            (self.websocket.addresses.is_empty(), "`files_url` is set, but `websocket` is empty: this node serves no files"),
            (
                (1..limits.file_bytes_max).contains(&limits.account_files_bytes_max),
                "`account_files_bytes_max` is less than `file_bytes_max`; raise the first or lower the second",
            ),
        ];
        checks.into_iter().filter(move |(applies, _)| is_on && *applies).map(|(_, text)| text.to_owned())
    }
}

//! The service `upload.<domain>` (XEP-0363): its terms, and what it tells about itself.

use crate::{DataForm, Element, Field, FieldKind, FormKind, Jid, ns};

/// The namespace of slots and their requests.
pub const NAMESPACE: &str = "urn:xmpp:http:upload:0";

/// What precedes the domain of the accounts in the service's address.
pub const PREFIX: &str = "upload.";

/// What precedes the id in the link of a file.
pub const LINK_MARK: &str = "/files/";

/// The settings for uploads.
#[derive(Clone, Debug, Default)]
pub struct UploadSettings {
    /// The URL below which files are served. `None` means that nobody gets a slot.
    pub url: Option<String>,
    /// The key for the ids of files, and for the authorization of uploads.
    pub key: [u8; 32],
    /// The maximum size of a file.
    pub file_bytes_max: u64,
    /// The maximum size of an account's files and slots together; 0 means no limit.
    pub account_bytes_max: u64,
    /// The maximum number of an account's files and slots; 0 means no limit.
    pub account_files_max: u64,
    /// Days for which files are kept; 0 means for ever.
    pub days: u32,
}

impl UploadSettings {
    /// These terms, with `factor` times the quotas.
    pub fn scaled(&self, factor: u64) -> UploadSettings {
        UploadSettings {
            account_bytes_max: self.account_bytes_max.saturating_mul(factor),
            account_files_max: self.account_files_max.saturating_mul(factor),
            ..self.clone()
        }
    }

    /// The service's disco#info (§3).
    pub fn info(&self) -> Element {
        let identity = Element::new("identity", ns::DISCO_INFO).with("category", "store").with("type", "file");
        let features =
            [ns::DISCO_INFO, ns::DISCO_ITEMS, NAMESPACE].map(|var| Element::new("feature", ns::DISCO_INFO).with("var", var));
        let size = Field::new(FieldKind::TextSingle, "max-file-size", &self.file_bytes_max.to_string());
        Element::new("query", ns::DISCO_INFO)
            .with_child(identity.with("name", "Files"))
            .with_children(features)
            .with_child(DataForm::new(FormKind::Result, NAMESPACE).field(size).to_element())
    }
}

/// Whether `to` is at the upload service for the domain of `user`.
pub fn is_service_of(user: &Jid, to: &Jid) -> bool {
    to.domain().strip_prefix(PREFIX) == Some(user.domain())
}

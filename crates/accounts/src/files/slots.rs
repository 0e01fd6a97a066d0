//! The request for a slot (XEP-0363 §4), and its errors (§6).

use std::num::IntErrorKind;
use std::sync::Arc;

use conclave_xmpp::upload::{NAMESPACE, UploadSettings};
use conclave_xmpp::{BareJid, Condition, Element, Encoded, Feature, Iq, Limit, Session, StanzaError};

use super::records::Usage;
use super::{FileId, FileRecord, FileStage};
use crate::features::bad_request;
use crate::{AccountStep, Decision, Delivery};

/// The longest name that common file systems can store.
const NAME_BYTES_MAX: usize = 255;
/// The longest ending that a shortened name keeps, from a dot on. It allows for two extensions, as in `.tar.gz`.
const EXTENSION_BYTES_MAX: usize = 16;
/// RFC 6838 §4.2 allows 127 characters on each side of the slash.
const MEDIA_TYPE: Limit = Limit::bytes("the content-type of a file", 255);

impl Decision {
    /// Decides a request for a slot. `room` is how many more bytes of files the home's disk can take.
    pub fn give_slot(&mut self, session: &Session, iq: &Iq, terms: &UploadSettings, room: u64) -> Result<(), StanzaError> {
        let owner = session.jid.to_bare();
        self.check_login(&owner)?;

        let shard = self.at.directory.shard_of(&owner);
        let result = self.make_slot(owner, shard, iq, terms, room)?;

        self.push(AccountStep::Send(vec![session.clone()], Delivery::Reply, result));
        Ok(())
    }

    /// Makes a slot for `owner` in this `shard`. Returns the result, which must not go out before the decision is committed.
    pub fn make_slot(
        &mut self,
        owner: BareJid,
        shard: u16,
        iq: &Iq,
        terms: &UploadSettings,
        room: u64,
    ) -> Result<Encoded, StanzaError> {
        let url = terms.url.as_ref().ok_or_else(|| StanzaError::wait("uploads are turned off at the moment"))?;
        let request = iq.payload().ok_or_else(|| bad_request("the IQ must have a <request/>"))?;
        // The direct messages of a component do not pass this shard, so its links are unknown.
        let links = (owner.local().is_some() && self.has(Feature::FileTrash)).then(Arc::default);
        let record = FileRecord {
            owner,
            login_version: self.login_version,
            slot: (self.at.serial.epoch, self.at.serial.entry),
            name: name(request)?.into(),
            size: size(request, terms.file_bytes_max)?,
            media_type: media_type(request)?.into(),
            stage: FileStage::Slot,
            since: self.at.clock,
            links,
            trashed: None,
        };
        check_quotas(self.state.files.usage(&record.owner), record.size, terms)?;
        self.check_disk()?;
        if record.size > room {
            return Err(StanzaError::wait("the server has no space for this file; try again when its operator has freed some"));
        }
        let random = u128::from(self.random()) << 64 | u128::from(self.random());
        let id = FileId::new(&terms.key, random.to_be_bytes(), shard);
        let slot = slot(&format!("{url}/{id}/{}", record.escaped_name()), &id.authorization(&terms.key));
        self.push(AccountStep::File(id, Some(record)));
        Ok(iq.result(Some(&slot)))
    }
}

fn slot(url: &str, authorization: &str) -> Element {
    let header = Element::new("header", NAMESPACE).with("name", "Authorization").with_text(authorization);
    Element::new("slot", NAMESPACE)
        .with_child(Element::new("put", NAMESPACE).with("url", url).with_child(header))
        .with_child(Element::new("get", NAMESPACE).with("url", url))
}

fn name(request: &Element) -> Result<String, StanzaError> {
    let mut name = request.attribute("filename").unwrap_or_default().to_owned();
    // The range has Unicode's line breaks, and the marks that can make `exe.png` of `gnp.exe`. Honest names in Arabic or Hebrew
    // have such marks too, and their users cannot see them.
    name.retain(|char| !matches!(char, '\u{2028}'..='\u{202e}'));

    if matches!(name.as_str(), "" | "." | "..") {
        return Err(bad_request("the request must have a filename, other than . and .."));
    }
    if name.chars().any(|char| char.is_control() || matches!(char, '/' | '\\')) {
        return Err(bad_request("the filename must have no slash, backslash or control character"));
    }
    Ok(shortened(name))
}

/// Windows and macOS count characters, and so allow longer names. The extension stays, because clients tell the type by it.
fn shortened(mut name: String) -> String {
    if name.len() <= NAME_BYTES_MAX {
        return name;
    }

    let mut dots = name.match_indices('.').map(|(at, _)| at);
    let stem_end = dots.find(|at| name.len() - at <= EXTENSION_BYTES_MAX).unwrap_or(name.len());
    let extension = name.split_off(stem_end);
    while name.len() + extension.len() > NAME_BYTES_MAX {
        name.pop();
    }
    name + extension.as_str()
}

fn size(request: &Element, max: u64) -> Result<u64, StanzaError> {
    match request.attribute("size").unwrap_or_default().parse::<u64>().map_err(|cause| cause.kind() == &IntErrorKind::PosOverflow)
    {
        Ok(0) | Err(false) => Err(bad_request("the size must be a positive number of bytes")),
        Ok(size) if size <= max => Ok(size),
        Ok(_) | Err(true) => {
            let limit = Element::new("max-file-size", NAMESPACE).with_text(&max.to_string());
            let error = StanzaError::new(Condition::NotAcceptable)
                .text(format!("a file may have at most {max} bytes (`file_bytes_max`)"));
            Err(error.detail(Element::new("file-too-large", NAMESPACE).with_child(limit)))
        }
    }
}

/// The type goes into a header, so it may have only the characters of RFC 6838 §4.2. Android also sends `image/*`.
fn media_type(request: &Element) -> Result<String, StanzaError> {
    let given = request.attribute("content-type").unwrap_or_default();
    MEDIA_TYPE.check(given)?;
    let essence = given.split(';').next().unwrap_or_default().trim();
    if !essence.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/!#$&-^_.+*".contains(&byte)) {
        return Err(bad_request("the content-type must be a media type, such as image/png"));
    }
    Ok(essence.to_ascii_lowercase())
}

fn check_quotas(used: Usage, size: u64, terms: &UploadSettings) -> Result<(), StanzaError> {
    let quotas = [
        (used.files, 1, terms.account_files_max, "files (`account_files_max`)"),
        (used.bytes, size, terms.account_bytes_max, "bytes of files (`account_files_bytes_max`)"),
    ];
    match quotas.into_iter().find(|(used, more, max, _)| *max > 0 && used + more > *max) {
        Some((used, _, max, unit)) => Err(StanzaError::wait(format!(
            "your account may keep at most {max} {unit}, and has {used}; retract messages with old files, or ask the operator for \
             a higher limit"
        ))),
        None => Ok(()),
    }
}

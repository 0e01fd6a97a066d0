//! Reads a file of XEP-0227, one account at a time.

use std::path::Path;

use conclave_accounts::features::import::AccountPlan;
use conclave_xmpp::parser::DocumentError;
use conclave_xmpp::{Element, ns};

use super::folder::{self, XmlFile};
use crate::admin::IMPORT_BYTES_MAX;

const XINCLUDE: &str = "http://www.w3.org/2001/XInclude";

/// An account must fit into one request, and JSON can double its size.
pub(super) const USER_BYTES_MAX: usize = IMPORT_BYTES_MAX / 2 - 8 * 1024;

pub enum Entry {
    User(User),
    /// The `href` of an `xi:include`.
    Include(String),
    /// Describes an element outside all accounts.
    Unknown(String),
}

pub struct User {
    /// The JID, as the file spells it.
    pub name: String,
    /// The `<user/>` element with the children that an import reads. It is incomplete if it exceeds `USER_BYTES_MAX`.
    pub xml: String,
    /// Describes the other children.
    pub losses: Vec<String>,
}

struct AccountReader {
    file: XmlFile,
    /// How many of `<server-data/>` and `<host/>` are open.
    depth: usize,
    host: Option<String>,
}

/// The entries of a file. An error ends them.
pub fn entries(path: &Path) -> impl Iterator<Item = Result<Entry, String>> + use<> {
    let mut state = Some(folder::open(path).map(|file| AccountReader { file, depth: 0, host: None }));
    std::iter::from_fn(move || {
        let read = state.take()?.and_then(|mut reader| {
            let entry = reader.next_entry().map_err(|error| error.to_string())?;
            state = entry.is_some().then_some(Ok(reader));
            Ok(entry)
        });
        read.transpose()
    })
}

fn described(element: &Element) -> String {
    format!("the element <{:.64} xmlns='{:.128}'/>", element.name(), element.namespace())
}

impl AccountReader {
    fn next_entry(&mut self) -> Result<Option<Entry>, DocumentError> {
        loop {
            let Some(element) = self.file.enter()? else {
                (self.depth, self.host) = (self.depth.saturating_sub(1), None);
                if self.depth == 0 {
                    return Ok(None);
                }
                continue;
            };
            let attribute = |name| element.attribute(name).unwrap_or_default().to_owned();
            match (element.name(), element.namespace(), &self.host) {
                ("server-data", ns::PIE, _) if self.depth == 0 => {}
                ("host", ns::PIE, None) => self.host = Some(attribute("jid")),
                ("user", ns::PIE, Some(host)) => return self.user(format!("{}@{host}", attribute("name")), &element).map(Some),
                ("user", ..) => return Err(self.file.error(format!("<user/> must be inside a <host/> of {}", ns::PIE))),
                _ if self.depth == 0 => {
                    return Err(self.file.error(format!("the root must be <server-data/> or <host/> of {}", ns::PIE)));
                }
                ("include", XINCLUDE, _) => return self.file.skip().map(|_| Some(Entry::Include(attribute("href")))),
                _ => return self.file.skip().map(|_| Some(Entry::Unknown(described(&element)))),
            }
            self.depth += 1;
        }
    }

    fn user(&mut self, name: String, start: &Element) -> Result<Entry, DocumentError> {
        let (mut xml, mut losses) = (String::new(), Vec::new());
        Element::new("user", ns::PIE).with_some("password", start.attribute("password")).write_start(&mut xml, ns::CLIENT);
        while let Some(child) = self.file.enter()? {
            if AccountPlan::reads(&child) && xml.len() <= USER_BYTES_MAX {
                self.file.complete(child)?.write(&mut xml, ns::PIE);
                continue;
            }
            match (child.name(), self.file.skip()?) {
                ("include", _) if child.namespace() == XINCLUDE => {
                    return Err(self.file.error("an include inside <user/> is not followed; replace it with its content"));
                }
                ("archive" | "offline-messages", 0) => {}
                ("archive", _) => losses.push("personal archives".to_owned()),
                ("offline-messages", _) => losses.push("offline messages".to_owned()),
                _ => losses.push(described(&child)),
            }
        }
        Ok(Entry::User(User { name, xml: xml + "</user>", losses }))
    }
}

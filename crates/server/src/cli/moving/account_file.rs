//! Reads a file of XEP-0227, one account at a time.

use std::path::PathBuf;

use conclave_accounts::features::import::AccountPlan;
use conclave_xmpp::parser::DocumentError;
use conclave_xmpp::{Element, ns};

use super::folder::{self, XmlFile};
use super::include;
use crate::admin::IMPORT_BYTES_MAX;

/// An account must fit into one request, and JSON can double its size.
pub(super) const USER_BYTES_MAX: usize = IMPORT_BYTES_MAX / 2 - 8 * 1024;

/// A file, with the context in which it is read.
#[derive(Clone)]
pub struct AccountFile {
    pub path: PathBuf,
    /// The folder that includes must not leave.
    pub root: PathBuf,
    /// The domain of the `<host/>` that includes the file.
    pub host: Option<String>,
}

pub enum Entry {
    User(User),
    /// The target of an `xi:include` outside all accounts, or why it is not followed.
    Include(Result<AccountFile, String>),
    /// Describes an element outside all accounts.
    Unknown(String),
}

pub struct User {
    /// The JID, as the file spells it.
    pub name: String,
    /// The `<user/>` element with the children that an import reads. It is incomplete if it exceeds `USER_BYTES_MAX`.
    pub xml: String,
    /// Describes the other children and attributes.
    pub losses: Vec<String>,
    /// The files from which children were included.
    pub included: Vec<PathBuf>,
}

struct AccountReader {
    file: XmlFile,
    source: AccountFile,
    /// How many of `<server-data/>` and `<host/>` are open.
    depth: usize,
    host: Option<String>,
}

/// The entries of a file. An error ends them.
pub fn entries(source: &AccountFile) -> impl Iterator<Item = Result<Entry, String>> + use<> {
    let mut state =
        Some(folder::open(&source.path).map(|file| AccountReader { file, source: source.clone(), depth: 0, host: None }));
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
            let host = if self.depth == 0 { self.source.host.clone() } else { self.host.clone() };
            match (element.name(), element.namespace(), host) {
                ("server-data", ns::PIE, _) if self.depth == 0 => {}
                ("host", ns::PIE, _) if self.host.is_none() => self.host = Some(attribute("jid")),
                ("user", ns::PIE, Some(host)) => return self.user(format!("{}@{host}", attribute("name")), &element).map(Some),
                ("user", ..) => {
                    return Err(self.file.error(format!("<user/> must be inside a <host/> of {}, or included by one", ns::PIE)));
                }
                _ if self.depth == 0 => {
                    return Err(self.file.error(format!("the root must be <server-data/> or <host/> of {}", ns::PIE)));
                }
                (_, _, host) if include::is_one(&element) => {
                    self.file.skip()?;
                    let target = self.target(&element).map(|path| AccountFile { path, root: self.source.root.clone(), host });
                    return Ok(Some(Entry::Include(target)));
                }
                _ => return self.file.skip().map(|_| Some(Entry::Unknown(described(&element)))),
            }
            self.depth += 1;
        }
    }

    fn target(&self, include: &Element) -> Result<PathBuf, String> {
        include::target(include, &self.source.path, &self.source.root)
    }

    fn user(&mut self, name: String, start: &Element) -> Result<Entry, DocumentError> {
        let unread = start.attributes().iter().filter(|attribute| !matches!(attribute.name.as_str(), "name" | "password"));
        let losses = unread.map(|attribute| format!("the attribute {:.64} of the account", attribute.name.as_str())).collect();
        let mut user = User { name, xml: String::new(), losses, included: Vec::new() };
        Element::new("user", ns::PIE).with_some("password", start.attribute("password")).write_start(&mut user.xml, ns::CLIENT);

        // XEP-0227 §5: only a child of `<user/>` counts as an include. A deeper one is the user's own data.
        while let Some(child) = self.file.enter()? {
            if include::is_one(&child) {
                self.target(&child).and_then(|path| user.include(path)).map_err(|why| self.file.error(why))?;
                self.file.skip()?;
            } else {
                user.add(child, &mut self.file)?;
            }
        }

        user.xml.push_str("</user>");
        Ok(Entry::User(user))
    }
}

impl User {
    /// Adds the root element of a file.
    fn include(&mut self, path: PathBuf) -> Result<(), String> {
        let located = |why: String| format!("{}: {why}", path.display());
        let mut file = folder::open(&path).map_err(located)?;
        let added = file.enter().and_then(|root| root.map_or(Ok(()), |root| self.add(root, &mut file)));
        added.map_err(|error| located(error.to_string()))?;

        self.included.push(path);
        Ok(())
    }

    /// Adds the child that `file` has just entered.
    fn add(&mut self, child: Element, file: &mut XmlFile) -> Result<(), DocumentError> {
        if AccountPlan::reads(&child) && self.xml.len() <= USER_BYTES_MAX {
            file.complete(child)?.write(&mut self.xml, ns::PIE);
            return Ok(());
        }

        match (child.name(), file.skip()?) {
            ("archive" | "offline-messages", 0) => {}
            ("archive", _) => self.losses.push("personal archives".to_owned()),
            ("offline-messages", _) => self.losses.push("offline messages".to_owned()),
            _ => self.losses.push(described(&child)),
        }
        Ok(())
    }
}

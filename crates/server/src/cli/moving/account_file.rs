//! Reads a file of XEP-0227, one account at a time.

use std::ops::ControlFlow;
use std::path::PathBuf;

use conclave_accounts::features::import::{AccountPlan, login};
use conclave_xmpp::parser::DocumentError;
use conclave_xmpp::{Element, ns};

use super::folder::{self, XmlFile};
use super::include;
use crate::admin::IMPORT_BYTES_MAX;
use crate::admin::operations::account_moves::LoginSource;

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

#[derive(Default)]
pub struct User {
    /// The JID, as the file spells it.
    pub name: String,
    password: Option<String>,
    /// The `<scram-credentials/>` elements.
    keys: String,
    /// The other children that the import of an account reads. They are incomplete if they exceed `USER_BYTES_MAX`.
    data: String,
    /// Whether the file says how the account logs in, as Conclave's own files do.
    pub has_source: bool,
    /// How many messages its `<archive/>` has; `None` without that element.
    pub archived: Option<u64>,
    /// The same for its `<offline-messages/>`.
    pub offline: Option<u64>,
    /// Describes the other children and attributes.
    pub omissions: Vec<String>,
    /// What the file says that it lacks.
    pub warnings: Vec<String>,
    /// The files from which children were included.
    pub included: Vec<PathBuf>,
}

/// A child of `<archive/>` or `<offline-messages/>`.
pub struct FileMessage<'a> {
    /// The JID of its account, as the file spells it.
    pub name: &'a str,
    pub list: MessageList,
    pub element: Element,
    file: &'a XmlFile,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum MessageList {
    Archive,
    Offline,
}

/// Takes the messages of a file. Without one, the reader only counts them.
type Visitor<'a, 'v> = &'a mut Option<&'v mut dyn FnMut(FileMessage) -> ControlFlow<()>>;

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
            let entry = reader.next_entry(&mut None).map_err(|error| error.to_string())?;
            state = entry.is_some().then_some(Ok(reader));
            Ok(entry)
        });
        read.transpose()
    })
}

/// Passes the messages of a file to `visit`, one at a time. A break ends the reading with an error.
pub fn read_messages(source: &AccountFile, mut visit: impl FnMut(FileMessage) -> ControlFlow<()>) -> Result<(), String> {
    let mut reader = AccountReader { file: folder::open(&source.path)?, source: source.clone(), depth: 0, host: None };
    let visitor: Visitor = &mut Some(&mut visit);
    while reader.next_entry(visitor).map_err(|error| error.to_string())?.is_some() {}
    Ok(())
}

impl FileMessage<'_> {
    /// The account, and the line at which the message ends.
    pub fn place(&self) -> String {
        format!("{}, line {}", self.name, self.file.line())
    }
}

fn described(element: &Element) -> String {
    format!("the element <{:.64} xmlns='{:.128}'/>", element.name(), element.namespace())
}

impl AccountReader {
    fn next_entry(&mut self, visitor: Visitor) -> Result<Option<Entry>, DocumentError> {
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
                ("user", ns::PIE, Some(host)) => {
                    return self.user(format!("{}@{host}", attribute("name")), &element, visitor).map(Some);
                }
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

    fn user(&mut self, name: String, start: &Element, visitor: Visitor) -> Result<Entry, DocumentError> {
        let unread = start.attributes().iter().filter(|attribute| !matches!(attribute.name.as_str(), "name" | "password"));
        let omissions = unread.map(|attribute| format!("the attribute {:.64} of the account", attribute.name.as_str())).collect();
        let mut user = User { name, password: start.attribute("password").map(str::to_owned), omissions, ..User::default() };

        // XEP-0227 §5: only a child of `<user/>` counts as an include. A deeper one is the user's own data.
        while let Some(child) = self.file.enter()? {
            if include::is_one(&child) {
                self.target(&child).and_then(|path| user.include(path, visitor)).map_err(|why| self.file.error(why))?;
                self.file.skip()?;
            } else {
                user.add(child, &mut self.file, visitor)?;
            }
        }
        Ok(Entry::User(user))
    }
}

impl User {
    /// The `<user/>` element for the node. `source` applies unless the file names one. An outside source drops password and keys.
    pub fn xml(&self, source: Option<LoginSource>) -> String {
        let mut xml = String::new();
        let start = Element::new("user", ns::PIE);
        let chosen = source.filter(|_| !self.has_source);
        let keeps_password = chosen.is_none_or(|source| source == LoginSource::Password);

        start.with_some("password", self.password.as_deref().filter(|_| keeps_password)).write_start(&mut xml, ns::CLIENT);
        if keeps_password {
            xml.push_str(&self.keys);
        }
        if let Some(source) = chosen {
            let login = Element::new("login", login::NAMESPACE).with("source", source.as_str());
            login.with_some("chosen", keeps_password.then_some("true")).write(&mut xml, ns::PIE);
        }
        xml + &self.data + "</user>"
    }

    /// Adds the root element of a file.
    fn include(&mut self, path: PathBuf, visitor: Visitor) -> Result<(), String> {
        let located = |why: String| format!("{}: {why}", path.display());
        let mut file = folder::open(&path).map_err(located)?;
        let added = file.enter().and_then(|root| root.map_or(Ok(()), |root| self.add(root, &mut file, visitor)));
        added.map_err(|error| located(error.to_string()))?;

        self.included.push(path);
        Ok(())
    }

    /// Adds the child that `file` has just entered.
    fn add(&mut self, child: Element, file: &mut XmlFile, visitor: Visitor) -> Result<(), DocumentError> {
        match child.name() {
            "archive" => *self.archived.get_or_insert(0) += self.pass_messages(MessageList::Archive, file, visitor)?,
            "offline-messages" => *self.offline.get_or_insert(0) += self.pass_messages(MessageList::Offline, file, visitor)?,
            // `conclave backup extract` names what it cannot write.
            "left-out" if child.namespace() == login::NAMESPACE => {
                self.warnings.push(format!("the file lacks {:.400}", file.complete(child)?.text()))
            }
            _ if AccountPlan::reads(&child) && self.keys.len() + self.data.len() <= USER_BYTES_MAX => {
                self.has_source |= child.is("login", login::NAMESPACE);
                let xml = if child.is("scram-credentials", ns::PIE_SCRAM) { &mut self.keys } else { &mut self.data };
                file.complete(child)?.write(xml, ns::PIE);
            }
            _ => {
                file.skip()?;
                self.omissions.push(described(&child));
            }
        }
        Ok(())
    }

    /// Reads the list that `file` has just entered. Returns the number of its messages.
    fn pass_messages(&self, list: MessageList, file: &mut XmlFile, visitor: Visitor) -> Result<u64, DocumentError> {
        let Some(visit) = visitor else { return file.skip() };

        let mut count = 0;
        while let Some(start) = file.enter()? {
            let element = file.complete(start)?;
            if visit(FileMessage { name: &self.name, list, element, file }).is_break() {
                return Err(file.error("the import has stopped"));
            }
            count += 1;
        }
        Ok(count)
    }
}

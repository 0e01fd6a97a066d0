//! Reads a file of XEP-0227, one account at a time.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::PathBuf;

use conclave_accounts::features::import::{AccountPlan, budget, login};
use conclave_daemon::admin::IMPORT_BYTES_MAX;
use conclave_daemon::admin::operations::import_export::LoginSource;
use conclave_xmpp::element::Attribute;
use conclave_xmpp::parser::{Budget, DocumentError};
use conclave_xmpp::{Element, ns};

use super::folder::{self, XmlFile};
use super::include;

/// An account must fit into one request, and JSON can double its size.
const USER_BYTES_MAX: usize = IMPORT_BYTES_MAX / 2 - 8 * 1024;

/// The namespace of the further properties of a Prosody account.
const PROSODY_PROPERTIES: &str = "http://prosody.im/protocol/extended-xep0227";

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
    User(Box<User>),
    Group(Group),
    /// The target of an `xi:include` outside all accounts, or why it is not followed.
    Include(Result<AccountFile, String>),
    /// Describes an element outside all accounts.
    Unknown(String),
}

/// A `<group/>` beside the accounts of a host, as Prosody's export module writes it.
pub struct Group {
    pub name: String,
    /// Whether all accounts have the members as contacts.
    pub is_public: bool,
    /// Their JIDs, as the file spells them.
    pub members: Vec<String>,
}

pub struct User {
    /// The JID, as the file spells it.
    pub name: String,
    password: Option<String>,
    /// The `<scram-credentials/>` elements.
    keys: String,
    /// The first `<login/>`.
    login: Option<Element>,
    /// The other children that the import of an account reads. They are incomplete if they exceed `USER_BYTES_MAX` or `budget`.
    data: String,
    budget: Budget,
    /// Whether the file says how the account logs in, as Conclave's own files do.
    pub has_source: bool,
    /// How many messages its `<archive/>` has; `None` without that element.
    pub archived: Option<u64>,
    /// The same for its `<offline-messages/>`.
    pub offline: Option<u64>,
    /// Describes the other children and attributes.
    pub omissions: BTreeSet<String>,
    /// What the file says that it lacks.
    pub warnings: BTreeSet<String>,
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

/// Prosody 13 notes in each account when it was created and updated. No user sees these times.
fn is_omitted(attribute: &Attribute) -> bool {
    let name = (attribute.namespace.as_deref(), attribute.name.as_str());
    !matches!(name, (None, "name" | "password") | (Some(PROSODY_PROPERTIES), "created" | "updated"))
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
                ("group", login::NAMESPACE, Some(_)) if self.depth > 0 => return self.group(&element).map(Some),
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

    fn group(&mut self, start: &Element) -> Result<Entry, DocumentError> {
        let mut members = Vec::new();
        while let Some(member) = self.file.enter()? {
            let jid = member.attribute("jid").filter(|_| member.is("member", login::NAMESPACE));
            members.push(jid.ok_or_else(|| self.file.error("a <group/> may hold only <member jid='…'/>"))?.to_owned());
            self.file.skip()?;
        }

        let name = start.attribute("name").unwrap_or_default().to_owned();
        let is_public = matches!(start.attribute("public"), Some("true" | "1"));
        Ok(Entry::Group(Group { name, is_public, members }))
    }

    fn user(&mut self, name: String, start: &Element, visitor: Visitor) -> Result<Entry, DocumentError> {
        let mut user = User::new(name, start);

        // XEP-0227 §5: only a child of `<user/>` counts as an include. A deeper one is the user's own data.
        while let Some(child) = self.file.enter()? {
            if include::is_one(&child) {
                self.target(&child).and_then(|path| user.include(path, visitor)).map_err(|why| self.file.error(why))?;
                self.file.skip()?;
            } else {
                user.add(child, &mut self.file, visitor)?;
            }
        }
        Ok(Entry::User(Box::new(user)))
    }
}

impl User {
    fn new(name: String, start: &Element) -> User {
        let omitted = start.attributes().iter().filter(|attribute| is_omitted(attribute));
        User {
            name,
            password: start.attribute("password").map(str::to_owned),
            keys: String::new(),
            login: None,
            data: String::new(),
            budget: budget::FULL,
            has_source: false,
            archived: None,
            offline: None,
            omissions: omitted.map(|attribute| format!("the attribute {:.64} of the account", attribute.name.as_str())).collect(),
            warnings: BTreeSet::new(),
            included: Vec::new(),
        }
    }

    /// The `<user/>` element for the node, unless it is too large. `source` applies unless the file names one. An outside source
    /// drops password and keys.
    pub fn xml(&self, source: Option<LoginSource>) -> Result<String, String> {
        budget::check(self.budget)?;

        let chosen = source.filter(|_| !self.has_source);
        let keeps_password = chosen.is_none_or(|source| source == LoginSource::Password);
        let password = self.password.as_deref().filter(|_| keeps_password);

        let mut xml = String::new();
        Element::new("user", ns::PIE).with_some("password", password).write_start(&mut xml, ns::CLIENT);
        if keeps_password {
            xml.push_str(&self.keys);
        }
        if let Some(login) = self.login_with(chosen) {
            login.write(&mut xml, ns::PIE);
        }
        xml.extend([&self.data, "</user>"]);

        if xml.len() > USER_BYTES_MAX {
            return Err(format!("the account has more than {USER_BYTES_MAX} bytes without its messages"));
        }
        Ok(xml)
    }

    /// The node reads only one `<login/>`, so the chosen source joins the file's suspension and full name.
    fn login_with(&self, chosen: Option<LoginSource>) -> Option<Element> {
        let Some(source) = chosen else { return self.login.clone() };

        let login = self.login.clone().unwrap_or_else(|| Element::new("login", login::NAMESPACE));
        let is_password = source == LoginSource::Password;
        Some(login.with("source", source.as_str()).with_some("chosen", is_password.then_some("true")))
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
            // The account will be refused, so nothing more is kept of it.
            _ if self.budget.is_exceeded() || self.keys.len() + self.data.len() > USER_BYTES_MAX => _ = file.skip()?,
            // `conclave backup extract` names what it cannot write.
            "left-out" if child.namespace() == login::NAMESPACE => {
                let what = file.complete_within(child, &mut self.budget)?.text();
                self.warnings.insert(format!("the file lacks {what:.400}"));
            }
            _ if AccountPlan::reads(&child) => {
                let child = file.complete_within(child, &mut self.budget)?;
                self.keep(child);
            }
            _ => {
                file.skip()?;
                self.budget.charge(&child);
                self.omissions.insert(described(&child));
            }
        }
        Ok(())
    }

    fn keep(&mut self, child: Element) {
        if child.is("login", login::NAMESPACE) {
            self.has_source = self.login.get_or_insert(child).attribute("source").is_some();
        } else if child.is("scram-credentials", ns::PIE_SCRAM) {
            child.write(&mut self.keys, ns::PIE);
        } else {
            child.write(&mut self.data, ns::PIE);
        }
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

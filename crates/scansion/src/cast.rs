//! The head of a script: its title, its tags, and the clients that take part.

use conclave_xmpp::{FullJid, Jid};

use crate::block::is_comment;
use crate::stanza_text::LineError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptClient {
    /// The line of its `[Client]`, from 1.
    pub line: usize,
    /// The client's name in the script.
    pub name: String,
    /// The client's full address. If the script gives no resource, one is made from the name, so that the address is known before
    /// the client connects.
    pub jid: FullJid,
    pub password: String,
    /// The host to connect to if no target is given. The default is the domain of the address.
    pub connect_host: Option<String>,
    /// The port to connect to if no target is given.
    pub connect_port: Option<u16>,
}

/// Everything above the line of dashes.
#[derive(Debug, Default)]
pub(crate) struct Cast {
    pub title: Option<String>,
    pub tags: Vec<String>,
    pub clients: Vec<ScriptClient>,
}

/// A client whose lines are still being read.
struct Draft {
    line: usize,
    name: String,
    values: [Option<String>; KEYS.len()],
}

const KEYS: [&str; 5] = ["jid", "password", "resource", "connect_host", "connect_port"];

impl Cast {
    /// Reads the lines up to the line of dashes, and that line.
    pub fn parse<'a>(lines: &mut impl Iterator<Item = (usize, &'a str)>) -> Result<Cast, LineError> {
        let mut cast = Cast::default();
        let mut draft: Option<Draft> = None;
        let mut last = 1;
        for (line, text) in lines {
            last = line;
            let text = text.trim();
            if text.len() >= 2 && text.bytes().all(|b| b == b'-') {
                cast.admit(draft)?;
                return Ok(cast);
            } else if let Some(name) = text.strip_prefix("[Client]") {
                cast.admit(draft.take())?;
                draft = Some(cast.draft(line, name.trim())?);
            } else if text.is_empty() || is_comment(text) {
                cast.note(text);
            } else {
                let what = || format!("`{text}`: expected `[Client] NAME`, `key: value` or a line of dashes");
                let draft = draft.as_mut().ok_or_else(|| LineError { line, what: what() })?;
                draft.set(line, text.split_once(':').ok_or_else(|| LineError { line, what: what() })?)?;
            }
        }
        Err(LineError { line: last, what: "the line of dashes after the clients is missing".to_owned() })
    }

    /// The first comment is the title. Comments with two marks are tags.
    fn note(&mut self, text: &str) {
        if let Some(tag) = text.strip_prefix("##") {
            self.tags.push(tag.trim().to_owned());
        } else if let Some(title) = text.strip_prefix('#') {
            self.title.get_or_insert_with(|| title.trim().to_owned());
        }
    }

    fn draft(&self, line: usize, name: &str) -> Result<Draft, LineError> {
        if name.is_empty() {
            return Err(LineError { line, what: "the client has no name: write `[Client] NAME`".to_owned() });
        }
        if self.clients.iter().any(|client| client.name == name) {
            return Err(LineError { line, what: format!("duplicate client `{name}`") });
        }
        Ok(Draft { line, name: name.to_owned(), values: Default::default() })
    }

    fn admit(&mut self, draft: Option<Draft>) -> Result<(), LineError> {
        let Some(draft) = draft else { return Ok(()) };
        let line = draft.line;
        self.clients.push(draft.finish().map_err(|what| LineError { line, what })?);
        Ok(())
    }
}

impl Draft {
    fn set(&mut self, line: usize, (key, value): (&str, &str)) -> Result<(), LineError> {
        let key = key.trim();
        let known = KEYS.iter().position(|known| *known == key);
        let known =
            known.ok_or_else(|| LineError { line, what: format!("unknown key `{key}`; valid keys are {}", KEYS.join(", ")) })?;
        match self.values[known].replace(value.trim().to_owned()) {
            None => Ok(()),
            Some(_) => Err(LineError { line, what: format!("duplicate key `{key}`") }),
        }
    }

    fn finish(self) -> Result<ScriptClient, String> {
        let (line, name) = (self.line, self.name);
        let [jid, password, resource, connect_host, connect_port] = self.values;
        let missing = |key: &str| format!("client `{name}` has no `{key}`");
        let jid = Jid::parse(&jid.ok_or_else(|| missing("jid"))?).map_err(|e| format!("client `{name}`: {e}"))?;
        if jid.local().is_none() {
            return Err(format!("client `{name}`: `{}` is not an account JID; write user@domain", jid.as_str()));
        }
        let resource = jid.resource().map(str::to_owned).or(resource).unwrap_or_else(|| resource_of(&name));
        let jid = jid.to_bare().with_resource(&resource).map_err(|e| format!("client `{name}`: {e}"))?;
        let not_a_port = |port: &str| format!("client `{name}`: connect_port `{port}` is not a port number (1-65535)");
        let connect_port = connect_port.map(|port| port.parse().map_err(|_| not_a_port(&port))).transpose()?;
        Ok(ScriptClient { line, password: password.ok_or_else(|| missing("password"))?, jid, connect_host, connect_port, name })
    }
}

/// A resource for a client without one: the name in small letters, with a `-` for each other character. Two clients of a script
/// never share a name, but `A b` and `a-B` get the same resource. They are the same session only if they also share the account.
fn resource_of(name: &str) -> String {
    let plain: String = name.chars().map(|c| if c.is_alphanumeric() { c.to_ascii_lowercase() } else { '-' }).collect();
    format!("scansion-{plain}")
}

//! Finds the end of a stanza that the parser does not take. It only counts tags, so its memory is bounded whatever the stanza's
//! size and depth. Of the stanza's start tag it keeps what an error reply needs.

use super::fault::Fault;

const KEPT: [&[u8]; 5] = [b"from", b"to", b"id", b"type", b"xmlns"];

/// A longer attribute is not kept. The longest JID fits, with every byte of its resource escaped.
const ATTRIBUTE_BYTES_MAX: usize = 10 * 1024;

#[derive(Default)]
pub(super) struct Skipper {
    state: State,
    /// The number of open elements. It is 0 within the stanza's own start tag.
    depth: usize,
    /// The stanza's name, followed by the kept attributes.
    tag: Vec<u8>,
    /// The name or attribute that is being read.
    word: Vec<u8>,
}

#[derive(Clone, Copy, Default)]
enum State {
    #[default]
    Text,
    /// After `<`.
    Markup,
    StartTag,
    /// In an attribute value that began with this quote.
    Value(u8),
    /// After the `/` of an empty element.
    Slash,
    EndTag,
    /// After `<!`.
    Bang,
    /// In a CDATA section, after this many `]`.
    CData(u8),
}

impl Skipper {
    /// Takes the stanza's next bytes. If it ends among them, returns how many belong to it.
    pub fn skip(&mut self, bytes: &[u8]) -> Result<Option<usize>, Fault> {
        for (at, byte) in bytes.iter().enumerate() {
            if self.depth == 0 {
                self.keep(*byte);
            }
            self.state = self.after(*byte)?;
            if self.depth == 0 && matches!(self.state, State::Text) {
                return Ok(Some(at + 1));
            }
        }
        Ok(None)
    }

    /// What is kept of the start tag, as an empty element. It is not checked yet.
    pub fn start_tag(&self) -> Option<String> {
        str::from_utf8(&self.tag).ok().filter(|tag| !tag.is_empty()).map(|tag| format!("<{tag}/>"))
    }

    fn after(&mut self, byte: u8) -> Result<State, Fault> {
        let broken = || Fault::limit("a stanza exceeds a limit, and its end cannot be found".to_owned());
        Ok(match (self.state, byte) {
            (State::Text, b'<') => State::Markup,
            (State::CData(2..), b'>') | (State::Slash, b'>') => State::Text,
            (State::CData(count), b']') => State::CData(count.saturating_add(1)),
            (State::CData(_), _) | (State::Bang, b'[') => State::CData(0),
            (_, b'<') | (State::Bang | State::Slash, _) | (State::Markup, b'?' | b'>') => return Err(broken()),
            (State::Markup, b'/' | b'!') if self.depth == 0 => return Err(broken()),
            (State::Markup, b'/') => State::EndTag,
            (State::Markup, b'!') => State::Bang,
            (State::Markup, _) => State::StartTag,
            (State::StartTag, b'\'' | b'"') => State::Value(byte),
            (State::StartTag, b'/') => State::Slash,
            (State::Value(quote), _) if quote == byte => State::StartTag,
            (State::StartTag, b'>') => {
                self.depth += 1;
                State::Text
            }
            (State::EndTag, b'>') => {
                self.depth -= 1;
                State::Text
            }
            (state, _) => state,
        })
    }

    fn keep(&mut self, byte: u8) {
        let is_separator = byte.is_ascii_whitespace() || b"/>".contains(&byte);
        match self.state {
            State::Text => {}
            State::StartTag if is_separator && self.tag.is_empty() => self.tag.append(&mut self.word),
            State::StartTag if is_separator => {}
            State::Value(quote) if quote == byte => {
                let name = self.word.split(|byte| *byte == b'=').next().unwrap_or_default();
                let fits = self.word.len() < ATTRIBUTE_BYTES_MAX && self.tag.len() < KEPT.len() * ATTRIBUTE_BYTES_MAX;
                if fits && KEPT.contains(&name) {
                    self.tag.extend([b" ", &self.word[..], &[quote]].concat());
                }
                self.word.clear();
            }
            _ if self.word.len() < ATTRIBUTE_BYTES_MAX => self.word.push(byte),
            _ => {}
        }
    }
}

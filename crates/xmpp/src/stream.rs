//! A client's stream (RFC 6120) as a state machine, from the first header to the closing tag. Bytes go in, and actions come out.
//!
//! ```text
//!  client bytes ──► received ─┐                    ┌─► Send        bytes for the client
//!  TLS is up ─────► tls_established                ├─► StartTls    answered by tls_established
//!  account store ─► credentials ──► Stream ────────┼─► LookUp      answered by credentials
//!  directory ─────► verified  ─┤                   ├─► Verify      answered by verified
//!  FAST tokens ───► issued    ─┤                   ├─► IssueToken  answered by issued
//!  invitations ───► enrolled  ─┤                   ├─► Enrol       answered by enrolled
//!  rate limiter ──► admitted  ─┤                   ├─► Admit       answered by admitted
//!  the session ───► bound     ─┘                   ├─► Bind        answered by bound
//!  server ends it ► fail, close                    ├─► Authenticated, Stanza
//!                                                  └─► Closing     answered by close
//!                                                      Close       the last one
//! ```
//!
//! The order of steps is fixed: header, STARTTLS, header, SASL, header, bind or resume, stanzas. `inline` has the shorter order
//! of SASL2. An action that needs an answer is a *question*. The stream parses nothing while a question is open, so replies keep
//! their order.

mod action;
mod authentication;
mod bind;
mod fast;
pub(crate) mod features;
pub(crate) mod header;
mod inline;
pub(crate) mod management;
mod nonces;
mod offer;
mod oversized;
mod refusal;
mod registration;
mod session;
#[cfg(test)]
mod tests;
mod web;

use std::sync::Arc;

use compact_str::CompactString;

use crate::element::Element;
use crate::jid::{BareJid, FullJid};
use crate::ns;
use crate::parser::{Parsed, Parser, ParserLimits, StreamHeader, XmlEvent, is_blank};
use crate::sasl::{ChannelBinding, Credentials, Exchange, Failure, Hidden, SaslStep};
use crate::stanza_error::StanzaError;
use crate::stream_error::{StreamCondition, StreamError};
use crate::web_socket::{Frames, Framing};
pub use action::Action;
pub use authentication::Accepted;
use bind::PendingIq;
pub use fast::{IssuedToken, TokenWish};
use inline::Inline;
pub use inline::Installation;
pub use management::{Managing, count_too_high};
use nonces::Nonces;
pub use offer::Offer;
pub use refusal::StreamRefusal;
pub use registration::Enrolment;

/// The most input bytes that the stream buffers while it waits for the answer to an `Action`. This keeps an unauthenticated
/// client from exhausting memory. It matters only if the caller keeps reading the socket during the wait.
pub const WAITING_BYTES_MAX: usize = 64 * 1024;

/// The login attempts allowed on one stream. RFC 6120 §6.4.5 allows 2 to 5, and clients may try five password mechanisms.
pub const SASL_TRIES_MAX: u8 = 5;

/// The bind attempts allowed on one stream. RFC 6120 §7.7.3 allows 5 to 10.
pub const BIND_TRIES_MAX: u8 = 10;

/// The settings that all streams of a listener share. They contain a secret, so they must not be logged.
#[derive(Clone)]
pub struct StreamSettings {
    /// The server's domain, normalised.
    pub domain: String,
    /// Whether a plaintext stream offers or requires STARTTLS.
    pub tls: TlsPolicy,
    /// Whether PLAIN is allowed without TLS, for experiments on loopback. Has no effect with [`TlsPolicy::Required`].
    pub plain_without_tls: bool,
    /// Whether the stream features offer stream management. It is not offered if resumption is disabled, because some client
    /// libraries would then miscount stanzas.
    pub offers_management: bool,
    /// The parser's limits before login.
    pub before_authentication: ParserLimits,
    /// The parser's limits after login.
    pub authenticated: ParserLimits,
    /// The secret for the fake credentials of unknown accounts. It must be the same on all nodes and across restarts.
    pub decoy_secret: [u8; 32],
    /// The PBKDF2 iteration count of new accounts. The fake credentials of unknown accounts report the same count.
    pub iterations: u32,
}

/// Whether a plaintext stream offers or requires STARTTLS (RFC 6120 §5).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TlsPolicy {
    /// The client must use STARTTLS before it logs in.
    Required,
    /// STARTTLS is offered, but the client may log in without it.
    Optional,
    /// STARTTLS is not offered, because there is no certificate.
    Unavailable,
}

/// The result of one step. `Err` ends the stream; a failure that the client may retry, such as a wrong password, is `Ok`.
type Done = Result<(), StreamError>;

/// One client's stream.
pub struct Stream {
    settings: Arc<StreamSettings>,
    parser: Parser,
    /// `Some` if the stream runs over WebSocket.
    frames: Option<Box<Frames>>,
    stage: Stage,
    /// The state of login and binding. It is dropped once a resource is bound.
    negotiation: Option<Box<Negotiation>>,
    session: Option<FullJid>,
    /// The `xml:lang` of the client's stream header. It is the default language of the client's stanzas.
    lang: Option<CompactString>,
    header_sent: bool,
    /// Whether stream management (XEP-0198) is enabled.
    is_managed: bool,
    /// The idle time after which the server pings a session.
    idle_seconds: Option<u32>,
    /// The latest refusal. A successful login, bind or resumption clears it.
    refusal: Option<Box<StreamRefusal>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The server waits for the client's stream header.
    Header,
    /// The stream is open, and the server waits for the client's next top-level element.
    Elements,
    /// Waits for the caller to answer an `Action`, and parses nothing meanwhile.
    Waiting(Question),
    /// The client has sent its closing tag, but the server has not.
    Closing,
    Closed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Question {
    Tls,
    Credentials,
    Verify,
    Token,
    Enrol,
    Admit,
    Bind,
    Resume,
    Enable,
}

struct Negotiation {
    nonces: Nonces,
    /// The connection's channel bindings; `None` until TLS is established.
    tls: Option<ChannelBinding>,
    /// The authentication exchange in progress.
    exchange: Option<Exchange>,
    /// The state of a SASL2 login (XEP-0388); `None` unless one is in progress.
    inline: Option<Box<Inline>>,
    has_brake: bool,
    offer: Offer,
    /// The `<c/>` of the server (XEP-0115 §6.3); `None` if the server has no rosters and no carbons.
    caps: Option<Element>,
    /// The result of the password check, withheld from the client until [`Stream::admitted`] is called.
    withheld: Option<Result<SaslStep, Failure>>,
    failed_logins: u8,
    /// The `from` attribute of the client's stream header. It is only the client's claim, and is not authenticated.
    from: Option<BareJid>,
    /// The authenticated account.
    account: Option<BareJid>,
    /// Whether `account` is the name that the server gave a guest.
    is_guest: bool,
    /// The token of the invitation that the server has accepted on this stream.
    invitation: Option<Hidden>,
    /// The request of [`Action::Enrol`], and the value of `invitation` if it succeeds.
    enrolling: Option<(PendingIq, Option<Hidden>)>,
    bind: Option<PendingIq>,
    failed_binds: u8,
}

impl Stream {
    /// A stream on a new connection. Stream ids, nonces and resources derive from `seed`, which must be secret and unique.
    /// `direct_tls` is `Some` if the connection began with TLS (XEP-0368).
    pub fn new(settings: Arc<StreamSettings>, seed: [u8; 32], direct_tls: Option<ChannelBinding>) -> Stream {
        let negotiation = Negotiation {
            nonces: Nonces::new(seed),
            tls: direct_tls,
            exchange: None,
            inline: None,
            has_brake: false,
            offer: Offer::default(),
            caps: None,
            withheld: None,
            failed_logins: 0,
            from: None,
            account: None,
            is_guest: false,
            invitation: None,
            enrolling: None,
            bind: None,
            failed_binds: 0,
        };
        Stream {
            parser: Parser::new(settings.before_authentication),
            frames: None,
            settings,
            stage: Stage::Header,
            negotiation: Some(Box::new(negotiation)),
            session: None,
            lang: None,
            header_sent: false,
            is_managed: false,
            idle_seconds: None,
            refusal: None,
        }
    }

    /// Announces roster versions, pre-approval, carbons in Bind2, and the server's `caps`.
    #[must_use]
    pub fn with_account_features(mut self, caps: Element) -> Stream {
        if let Some(negotiation) = &mut self.negotiation {
            negotiation.caps = Some(caps);
        }
        self
    }

    fn caps(&self) -> Option<&Element> {
        self.negotiation.as_ref()?.caps.as_ref().filter(|_| !self.is_guest())
    }

    /// Announces that the server pings a session after `seconds` of silence (XEP-0478).
    #[must_use]
    pub fn idle_after(self, seconds: Option<u32>) -> Stream {
        Stream { idle_seconds: seconds, ..self }
    }

    /// Handles bytes from the client, in chunks of any size. Parsing stops at the first action that needs an answer. Later bytes
    /// are buffered, up to [`WAITING_BYTES_MAX`].
    pub fn received(&mut self, bytes: &[u8], out: &mut Vec<Action>) {
        if bytes.is_empty() {
            return;
        }
        let unread = self.frames.as_ref().map_or(self.parser.unread(), |frames| frames.unread());
        match self.stage {
            // RFC 6120 §4.4: nothing may follow a closing tag, so ignore these bytes.
            Stage::Closing | Stage::Closed => return,
            Stage::Waiting(Question::Tls) if bytes.iter().copied().all(is_blank) => return,
            // The client sent plaintext between `<proceed/>` and the end of the TLS handshake.
            Stage::Waiting(Question::Tls) => return self.reject(data_after_starttls(), out),
            Stage::Waiting(_) if unread + bytes.len() > WAITING_BYTES_MAX => {
                let text = format!("more than {WAITING_BYTES_MAX} bytes were sent before the previous step was answered");
                return self.reject(error(StreamCondition::PolicyViolation, text), out);
            }
            Stage::Waiting(_) | Stage::Header | Stage::Elements => match &mut self.frames {
                Some(frames) => frames.push(bytes),
                None => self.parser.push(bytes),
            },
        }
        self.proceed(out);
    }

    /// Answers [`Action::StartTls`]: the handshake is done.
    pub fn tls_established(&mut self, binding: ChannelBinding, _out: &mut Vec<Action>) {
        let (Stage::Waiting(Question::Tls), Some(negotiation)) = (self.stage, &mut self.negotiation) else {
            return;
        };
        (negotiation.tls, negotiation.invitation) = (Some(binding), None);
        // RFC 6120 §5.4.3.3: discard all state from before TLS, including the parser.
        self.parser = Parser::new(self.settings.before_authentication);
        self.expect_header();
    }

    /// Answers [`Action::LookUp`]; `found` is `None` if the account does not exist. With PLAIN, this runs a slow key derivation.
    pub fn credentials(&mut self, found: Option<&Credentials>, out: &mut Vec<Action>) {
        if self.stage == Stage::Waiting(Question::Credentials) {
            self.stage = Stage::Elements;
            let looked_up = self.looked_up(found, out);
            self.go_on(looked_up, out);
        }
    }

    /// Answers [`Action::Bind`] with the session's JID. The JID's resource may differ from the one that the client requested.
    pub fn bound(&mut self, result: Result<FullJid, StanzaError>, out: &mut Vec<Action>) {
        if self.stage == Stage::Waiting(Question::Bind) {
            self.stage = Stage::Elements;
            let answered = if self.is_inline() { self.bound_inline(result.ok(), out) } else { self.answer_bind(result, out) };
            self.go_on(answered, out);
        }
    }

    /// Ends the stream with an error. Sends the server's stream header unless already sent, then the error, then the closing tag.
    pub fn fail(&mut self, error: StreamError, out: &mut Vec<Action>) {
        // A client that waits after a failed step also times out. That step is the better reason.
        if error.condition == StreamCondition::ConnectionTimeout && self.session.is_none() && self.refusal.is_none() {
            self.note_refusal(error.condition.as_str(), error.text.as_deref());
        }

        self.frames.iter_mut().for_each(|frames| frames.note_error(&error));
        self.end_with(&error.to_string(), out);
    }

    /// Sends the server's closing tag, either in reply to the client's or to end the stream first.
    pub fn close(&mut self, out: &mut Vec<Action>) {
        self.end_with("", out);
    }

    /// The session's JID; `None` until a resource is bound.
    pub fn session(&self) -> Option<&FullJid> {
        self.session.as_ref()
    }

    /// Whether the client has logged in.
    pub fn is_authenticated(&self) -> bool {
        self.session.is_some() || self.account().is_some()
    }

    /// Whether the client has logged in as a guest, and has no session yet.
    pub fn is_guest(&self) -> bool {
        self.negotiation.as_ref().is_some_and(|negotiation| negotiation.is_guest && negotiation.account.is_some())
    }

    fn account(&self) -> Option<&BareJid> {
        self.negotiation.as_ref()?.account.as_ref()
    }

    fn proceed(&mut self, out: &mut Vec<Action>) {
        while matches!(self.stage, Stage::Header | Stage::Elements) {
            let done = match self.next_event(out) {
                Ok(None) => return,
                Ok(Some(Parsed::Read(event))) => self.event(event, out),
                Ok(Some(Parsed::Skipped(skipped))) => self.refuse_oversized(skipped, out),
                Err(error) => Err(error),
            };
            if let Err(error) = done {
                self.reject(error, out);
            }
        }
    }

    /// Emits `action`, and parses nothing until the caller has answered it.
    fn ask(&mut self, question: Question, action: Action, out: &mut Vec<Action>) -> Done {
        self.stage = Stage::Waiting(question);
        out.push(action);
        Ok(())
    }

    fn go_on(&mut self, done: Done, out: &mut Vec<Action>) {
        match done {
            Ok(()) => self.proceed(out),
            Err(error) => self.reject(error, out),
        }
    }

    fn event(&mut self, event: XmlEvent, out: &mut Vec<Action>) -> Done {
        match (event, self.stage) {
            (XmlEvent::StreamOpen(header), Stage::Header) => self.open(header, out),
            (XmlEvent::Element(element), Stage::Elements) => self.element(element, out),
            (XmlEvent::StreamClose, _) => {
                self.stage = Stage::Closing;
                out.push(Action::Closing);
                Ok(())
            }
            (XmlEvent::StreamOpen(_) | XmlEvent::Element(_), _) => {
                Err(error(StreamCondition::BadFormat, "the stream header must come first, and only once"))
            }
        }
    }

    fn open(&mut self, header: StreamHeader, out: &mut Vec<Action>) -> Done {
        // A guest learns its name only when it binds.
        let greeting = header::check(&header, &self.settings.domain, self.account().filter(|_| !self.is_guest()))?;
        self.lang = greeting.lang;
        let header = self.header(greeting.from.as_ref());
        let limits = self.limits_feature();
        let offered = match self.negotiation.as_deref_mut() {
            Some(negotiation @ Negotiation { account: None, .. }) => {
                negotiation.from = greeting.from;
                features::before_login(&self.settings, negotiation, limits)
            }
            _ => features::after_login(&self.settings, false, false, self.caps(), limits),
        };
        self.stage = Stage::Elements;
        self.say(&[&header, &offered], out);
        Ok(())
    }

    fn limits_feature(&self) -> Element {
        // Announce the idle time only after login. Before login, the server does not ping idle clients; it enforces a fixed login
        // deadline.
        features::limits(self.parser.next_bytes_max(), self.idle_seconds.filter(|_| self.is_authenticated()))
    }

    fn element(&mut self, element: Element, out: &mut Vec<Action>) -> Done {
        if self.is_inline() && element.namespace() != ns::SASL2 {
            // XEP-0388 §2.4 forbids other traffic during authentication.
            return Err(error(StreamCondition::PolicyViolation, "no other element is allowed during authentication"));
        }
        if element.is("starttls", ns::TLS) {
            return self.start_tls(out);
        }
        match (element.name(), element.namespace()) {
            (_, ns::SM) => return self.manage(&element, out),
            (state @ ("active" | "inactive"), ns::CSI) if self.is_authenticated() => {
                out.push(Action::Active(state == "active"));
                return Ok(());
            }
            _ => {}
        }
        if let Some(session) = self.session.clone() {
            return self.of_session(&session, element, out);
        }
        match self.account().cloned() {
            Some(account) => self.of_account(&account, element, out),
            None => self.of_stranger(element, out),
        }
    }

    /// Handles `<starttls/>` (RFC 6120 §5.4.2).
    fn start_tls(&mut self, out: &mut Vec<Action>) -> Done {
        let offered = self.settings.tls != TlsPolicy::Unavailable
            && self.negotiation.as_ref().is_some_and(|n| n.tls.is_none() && n.exchange.is_none() && n.account.is_none());
        if !offered {
            self.note_refusal("tls", Some("STARTTLS is not offered in the stream features"));
            self.end_with(&Element::new("failure", ns::TLS).to_string(), out);
            return Ok(());
        }

        // go-xmpp ends each element with a newline, against RFC 6120 §5.3.3. `tls_established` discards it with the parser.
        if self.parser.has_unread_content() {
            return Err(data_after_starttls());
        }

        out.push(send(&Element::new("proceed", ns::TLS)));
        self.ask(Question::Tls, Action::StartTls, out)
    }

    /// RFC 6120 §4.3.3: the stream restarts after TLS and after SASL.
    fn expect_header(&mut self) {
        self.stage = Stage::Header;
        self.header_sent = false;
    }

    /// The server's stream header; empty if it was already sent.
    fn header(&mut self, to: Option<&BareJid>) -> String {
        let framing = self.framing();
        match &mut self.negotiation {
            Some(negotiation) if !self.header_sent => {
                self.header_sent = true;
                header::write(framing, &negotiation.nonces.make("stream"), &self.settings.domain, to, self.lang.as_deref())
            }
            _ => String::new(),
        }
    }

    /// Sends the XML strings in `parts` to the client. Over WebSocket, each string is a separate message.
    fn say(&self, parts: &[&str], out: &mut Vec<Action>) {
        match self.framing() {
            Framing::Stream => out.push(Action::Send(parts.concat().into_bytes())),
            Framing::Web => {
                out.extend(parts.iter().filter(|part| !part.is_empty()).map(|part| Action::Send(part.as_bytes().to_vec())))
            }
        }
    }

    fn end_with(&mut self, last: &str, out: &mut Vec<Action>) {
        // Between `<proceed/>` and the end of the TLS handshake, the server must not send XML.
        if !matches!(self.stage, Stage::Closed | Stage::Waiting(Question::Tls)) {
            let first = self.header(None);
            self.say(&[&first, last, header::closing(self.framing())], out);
        }
        self.end(out);
    }

    fn end(&mut self, out: &mut Vec<Action>) {
        if self.stage != Stage::Closed {
            self.stage = Stage::Closed;
            self.negotiation = None;
            out.extend(self.frames.as_ref().map(|frames| Action::Frame(frames.close())));
            out.push(Action::Close);
        }
    }
}

fn error(condition: StreamCondition, text: impl Into<String>) -> StreamError {
    StreamError::new(condition).text(text)
}

fn data_after_starttls() -> StreamError {
    error(StreamCondition::PolicyViolation, "no data may follow <starttls/> until TLS is established")
}

fn send(element: &Element) -> Action {
    Action::Send(element.to_string().into_bytes())
}

//! WebSocket (RFC 6455) framing for a client's stream (RFC 7395). Each element is sent as one text message.
//!
//! This module uses no WebSocket library, because a library would copy every stanza. Here all receivers share one encoded stanza,
//! and each connection adds only a small header.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha1::{Digest, Sha1};

use crate::stream_error::{StreamCondition, StreamError};

const FINAL: u8 = 0x80;
const MASKED: u8 = 0x80;
const CONTINUATION: u8 = 0;
const TEXT: u8 = 1;
const BINARY: u8 = 2;
const CLOSE: u8 = 8;
const PING: u8 = 9;
const PONG: u8 = 10;

/// The maximum payload of a WebSocket control frame (RFC 6455 §5.5). Longer data frames need an extended length field.
const SHORT_BYTES_MAX: u8 = 125;

/// The status code of a WebSocket close frame (RFC 6455 §7.4.1; 1013 is from the IANA registry).
#[derive(Clone, Copy)]
enum Status {
    Normal = 1000,
    GoingAway = 1001,
    ProtocolError = 1002,
    UnsupportedData = 1003,
    InvalidPayload = 1007,
    PolicyViolation = 1008,
    TooBig = 1009,
    InternalError = 1011,
    TryAgainLater = 1013,
}

/// How the elements of a stream are delimited.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Framing {
    /// XMPP over TCP: all elements are children of one `<stream:stream>` element (RFC 6120).
    Stream,
    /// Each element is a WebSocket message (RFC 7395).
    Web,
}

impl Framing {
    /// Wraps a serialized element in a WebSocket frame if the connection uses WebSocket. Otherwise returns it unchanged.
    pub fn element(self, element: Vec<u8>) -> Vec<u8> {
        match self {
            Framing::Stream => element,
            Framing::Web => message_head(&element, element.len()),
        }
    }
}

/// Builds the first bytes of the WebSocket message for an element of `length` bytes: the frame header, then `start`.
///
/// `start` is the beginning of the element, and must include its whole name. A namespace declaration is inserted after the name
/// if needed, because over WebSocket no stream header provides one (RFC 7395 §3.3.3).
pub fn message_head(start: &[u8], length: usize) -> Vec<u8> {
    let (name, rest) = start.split_at(start.iter().position(|byte| b" />".contains(byte)).unwrap_or(start.len()));
    let declaration: &[u8] = match name {
        b"<message" | b"<presence" | b"<iq" => b" xmlns='jabber:client'",
        b"<stream:features" | b"<stream:error" => b" xmlns:stream='http://etherx.jabber.org/streams'",
        _ => b"",
    };
    frame(TEXT, length + declaration.len(), &[name, declaration, rest])
}

/// Builds the start of a WebSocket frame: its header, followed by the slices in `first`. `length` is the size of the whole
/// payload.
fn frame(opcode: u8, length: usize, first: &[&[u8]]) -> Vec<u8> {
    let mut frame = Vec::with_capacity(10 + first.iter().map(|part| part.len()).sum::<usize>());
    frame.push(FINAL | opcode);
    match u16::try_from(length) {
        Ok(short) if short <= SHORT_BYTES_MAX.into() => frame.push(short as u8),
        Ok(middle) => frame.extend([126].into_iter().chain(middle.to_be_bytes())),
        Err(_) => frame.extend([127].into_iter().chain((length as u64).to_be_bytes())),
    }
    first.iter().for_each(|part| frame.extend_from_slice(part));
    frame
}

/// Builds a WebSocket ping frame. On WebSocket, pings replace white space keepalives (RFC 7395 §3.8).
pub fn ping() -> Vec<u8> {
    frame(PING, 0, &[])
}

pub(crate) fn pong(payload: &[u8]) -> Vec<u8> {
    frame(PONG, payload.len(), &[payload])
}

/// The `Sec-WebSocket-Accept` value for a client's `key`. `None` if `key` is not 16 bytes in base64 (RFC 6455 §4.2).
pub fn accept(key: &str) -> Option<String> {
    STANDARD.decode(key).ok().filter(|nonce| nonce.len() == 16)?;
    Some(STANDARD.encode(Sha1::digest(format!("{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))))
}

/// A complete WebSocket message or control frame from the client.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Received {
    Text(Vec<u8>),
    /// A message of `bytes` bytes, of which only the `beginning` was kept.
    Oversized {
        beginning: Vec<u8>,
        bytes: usize,
    },
    Ping(Vec<u8>),
    Close,
}

#[derive(Clone, Copy)]
pub(crate) struct MessageLimits {
    /// The most bytes of a message that are kept.
    pub bytes_max: usize,
    /// The size up to which a longer message is [`Received::Oversized`], and no error.
    pub skipped_bytes_max: Option<usize>,
}

/// A frame whose header has been read.
struct Frame {
    opcode: u8,
    is_final: bool,
    /// The bytes of its payload that are still unread.
    left: usize,
    /// The mask, rotated so that it begins at the next byte.
    mask: [u8; 4],
}

impl Frame {
    fn unmasked(&self, masked: &[u8]) -> impl Iterator<Item = u8> {
        masked.iter().zip(self.mask.iter().cycle()).map(|(byte, mask)| byte ^ mask)
    }
}

/// What has come of a message so far.
#[derive(Default)]
struct Message {
    kept: Vec<u8>,
    bytes: usize,
}

impl Message {
    fn finish(self) -> Received {
        let Message { kept, bytes } = self;
        if kept.len() == bytes { Received::Text(kept) } else { Received::Oversized { beginning: kept, bytes } }
    }
}

/// Parses a client's WebSocket frames from input that arrives in chunks of any size.
#[derive(Default)]
pub(crate) struct Frames {
    buffer: Vec<u8>,
    /// Where the unread bytes begin in the buffer.
    at: usize,
    /// `None` between frames.
    frame: Option<Frame>,
    /// `None` between messages.
    message: Option<Message>,
    /// How many received bytes were WebSocket overhead rather than XML. The XML parser's limits do not count them.
    pub overhead: usize,
    /// The status code for the WebSocket close frame. The first error sets it.
    status: Option<Status>,
}

impl Frames {
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.drain(..std::mem::take(&mut self.at));
        self.buffer.extend_from_slice(bytes);
    }

    pub fn unread(&self) -> usize {
        self.buffer.len() - self.at
    }

    /// Chooses the WebSocket close status for this stream error, unless an earlier error has set one.
    pub fn note_error(&mut self, error: &StreamError) {
        self.status.get_or_insert(match error.condition {
            // These errors are not the client's fault, so the WebSocket closes with the normal status.
            StreamCondition::Conflict | StreamCondition::ConnectionTimeout => Status::Normal,
            StreamCondition::SystemShutdown => Status::GoingAway,
            StreamCondition::UnsupportedEncoding => Status::InvalidPayload,
            StreamCondition::InternalServerError => Status::InternalError,
            StreamCondition::ResourceConstraint => Status::TryAgainLater,
            _ if error.specific.as_ref().is_some_and(|specific| specific.name() == "stanza-too-big") => Status::TooBig,
            _ => Status::PolicyViolation,
        });
    }

    /// Builds the WebSocket close frame. The server sends nothing after it.
    pub fn close(&self) -> Vec<u8> {
        frame(CLOSE, 2, &[&(self.status.unwrap_or(Status::Normal) as u16).to_be_bytes()])
    }

    /// Returns the next WebSocket message or control frame; `None` if more bytes are needed. A message above both limits is
    /// rejected as soon as a header announces that length.
    pub fn next(&mut self, limits: MessageLimits) -> Result<Option<Received>, StreamError> {
        while let Some(mut frame) = self.current_frame(limits)? {
            if frame.opcode < CLOSE {
                self.read_data(&mut frame, limits.bytes_max);
            }
            if frame.left > self.unread() {
                self.frame = Some(frame);
                break;
            }
            if let Some(received) = self.finish(&frame) {
                return Ok(Some(received));
            }
        }

        if self.unread() == 0 {
            // Free the buffer, so that an idle connection uses no memory for it.
            (self.buffer, self.at) = (Vec::new(), 0);
        }
        Ok(None)
    }

    /// Moves the buffered part of a data frame to the message, and drops what exceeds `bytes_max`.
    fn read_data(&mut self, frame: &mut Frame, bytes_max: usize) {
        let count = frame.left.min(self.unread());
        let message = self.message.get_or_insert_default();
        let kept = count.min(bytes_max.saturating_sub(message.bytes));

        message.kept.extend(frame.unmasked(&self.buffer[self.at..][..kept]));
        message.bytes += count;

        frame.mask.rotate_left(count % 4);
        frame.left -= count;
        self.at += count;
    }

    /// Consumes the rest of a frame that has come completely. Only a control frame has such a rest.
    fn finish(&mut self, frame: &Frame) -> Option<Received> {
        let rest = &self.buffer[self.at..][..frame.left];
        self.at += rest.len();
        self.overhead = self.overhead.saturating_add(rest.len());

        match frame.opcode {
            PING => Some(Received::Ping(frame.unmasked(rest).collect())),
            PONG => None,
            CLOSE => Some(Received::Close),
            _ => self.message.take_if(|_| frame.is_final).map(Message::finish),
        }
    }

    /// Takes the incomplete frame, or reads the next header. `None` if more bytes are needed.
    fn current_frame(&mut self, limits: MessageLimits) -> Result<Option<Frame>, StreamError> {
        if let Some(frame) = self.frame.take() {
            return Ok(Some(frame));
        }

        let [first, second, ref rest @ ..] = self.buffer[self.at..] else { return Ok(None) };
        if let Err(text) = self.check(first, second) {
            let is_binary = first & !FINAL == BINARY && second & MASKED != 0;
            self.status = Some(if is_binary { Status::UnsupportedData } else { Status::ProtocolError });
            return Err(StreamError::new(StreamCondition::BadFormat).text(format!("WebSocket: {text}")));
        }
        let length = match second & !MASKED {
            126 => rest.split_first_chunk().map(|(length, rest)| (u16::from_be_bytes(*length).into(), rest)),
            127 => rest.split_first_chunk().map(|(length, rest)| (u64::from_be_bytes(*length), rest)),
            short => Some((short.into(), rest)),
        };
        let Some((length, rest)) = length else { return Ok(None) };

        let MessageLimits { bytes_max, skipped_bytes_max } = limits;
        let opcode = first & !FINAL;
        let so_far = self.message.as_ref().map_or(0, |message| message.bytes);
        let allowed = skipped_bytes_max.unwrap_or(bytes_max).saturating_sub(so_far);
        if opcode < CLOSE && length > allowed as u64 {
            let text = format!("WebSocket: the message exceeds the maximum of {bytes_max} bytes");
            return Err(StreamError::new(StreamCondition::PolicyViolation).text(text));
        }

        let Some((mask, rest)) = rest.split_first_chunk::<4>() else { return Ok(None) };
        let end = self.buffer.len() - rest.len();
        self.overhead = self.overhead.saturating_add(end - self.at);
        self.at = end;
        Ok(Some(Frame { opcode, is_final: first & FINAL != 0, left: length as usize, mask: *mask }))
    }

    /// Validates the first two bytes of a WebSocket frame (RFC 6455 §5.1, §5.2, §5.4, §5.5; RFC 7395 §3.2).
    fn check(&self, first: u8, second: u8) -> Result<(), &'static str> {
        match (first & !FINAL, self.message.is_some()) {
            _ if second & MASKED == 0 => Err("client frames must be masked"),
            (TEXT, false) | (CONTINUATION, true) => Ok(()),
            (TEXT, true) => Err("a new message started before the previous one was complete"),
            (CONTINUATION, false) => Err("unexpected continuation frame"),
            (CLOSE | PING | PONG, _) if first & FINAL != 0 && second & !MASKED <= SHORT_BYTES_MAX => Ok(()),
            (CLOSE | PING | PONG, _) => Err("a control frame must not be fragmented or exceed 125 bytes"),
            _ => Err("only text frames without extensions are supported"),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// A masked WebSocket frame, as a client sends it. `first` holds the flags and the opcode.
    pub fn masked(first: u8, payload: &[u8]) -> Vec<u8> {
        let (mut frame, mask) = (frame(0, payload.len(), &[]), [0x37, 0xfa, 0x21, 0x3d]);
        (frame[0], frame[1]) = (first, frame[1] | MASKED);
        frame.extend(mask.into_iter().chain(payload.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask)));
        frame
    }

    /// The bytes of the client that `frames` holds.
    pub(crate) fn held(frames: &Frames) -> usize {
        frames.unread() + frames.message.as_ref().map_or(0, |message| message.kept.len())
    }

    fn read(bytes: &[u8], piece: usize) -> Result<Vec<Received>, StreamError> {
        let (mut frames, mut all) = (Frames::default(), Vec::new());
        for piece in bytes.chunks(piece) {
            frames.push(piece);
            while let Some(received) = frames.next(MessageLimits { bytes_max: 70_000, skipped_bytes_max: None })? {
                all.push(received);
            }
        }
        Ok(all)
    }

    /// The examples come from RFC 6455 §1.3 and §5.7.
    #[test]
    fn the_examples_of_the_standard_hold() {
        assert_eq!(accept("dGhlIHNhbXBsZSBub25jZQ==").as_deref(), Some("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="));
        assert_eq!(masked(0x81, b"Hello"), [0x81, 0x85, 0x37, 0xfa, 0x21, 0x3d, 0x7f, 0x9f, 0x4d, 0x51, 0x58]);
        assert_eq!(frame(2, 256, &[]), [0x82, 0x7e, 1, 0]);
        assert_eq!(frame(2, 65_536, &[]), [0x82, 0x7f, 0, 0, 0, 0, 0, 1, 0, 0]);
    }

    #[test]
    fn each_bad_frame_is_named() {
        let long = masked(TEXT, &[b'a'; 70_000]);
        for (bytes, named) in [
            (frame(TEXT, 1, &[b"a"]), "must be masked"),
            ([masked(TEXT, b"a"), masked(0x81, b"b")].concat(), "before the previous one"),
            (masked(0x80, b"a"), "unexpected continuation"),
            (masked(PING, b""), "must not be fragmented"),
            (masked(0x89, &[0; 126]), "exceed 125"),
            (masked(0x82, b"a"), "only text"),
            (masked(0xc1, b"a"), "without extensions"),
            ([&[0x81][..], &[0xff; 9]].concat(), "maximum of 70000"),
            ([long, masked(0x80, b"a")].concat(), "maximum of 70000"),
        ] {
            assert!(read(&bytes, 1000).unwrap_err().to_string().contains(named), "{named}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(6455), ..ProptestConfig::default() })]

        #[test]
        fn fragments_with_pings_between_them_make_one_message(fragments in vec(vec(any::<u8>(), 0..300), 1..5), piece in 1..400_usize) {
            let (mut bytes, mut expected) = (Vec::new(), Vec::new());
            for (number, fragment) in fragments.iter().enumerate() {
                let first = u8::from(number == 0) | if number + 1 == fragments.len() { FINAL } else { 0 };
                bytes.extend([masked(0x89, b"?"), masked(0x8a, b"!"), masked(first, fragment)].concat());
                expected.push(Received::Ping(b"?".to_vec()));
            }
            expected.push(Received::Text(fragments.concat()));
            prop_assert_eq!(read(&bytes, piece), Ok(expected));
        }

        #[test]
        fn any_bytes_read_the_same_in_any_pieces(bytes in vec(prop_oneof![0x80..0x8b_u8, 0..2_u8, any::<u8>()], 0..60)) {
            prop_assert_eq!(read(&bytes, 1), read(&bytes, 60));
        }
    }
}

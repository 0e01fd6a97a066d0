//! Finds the body of a request in the input of a connection (RFC 9112 §6 and §7.1).
//!
//! The syntax is strict. If a proxy and the node saw different ends of a body, its rest would become a request (§11.2).

use bytes::{Buf, BufMut, BytesMut};
use httparse::Status;

use super::Failure;

/// The maximum length of a trailer field, or of a chunk's size with its extensions. The node buffers a whole line.
const LINE_BYTES_MAX: usize = 4096;

/// What comes next in a body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Body {
    /// This many bytes, which end the body.
    Rest(u64),
    ChunkSize,
    /// This many bytes, and a line break.
    ChunkData(u64),
    Trailers,
}

impl Body {
    pub const ENDED: Body = Body::Rest(0);

    /// How many bytes are to come, if the request has told.
    pub fn length(self) -> Option<u64> {
        match self {
            Body::Rest(length) => Some(length),
            _ => None,
        }
    }

    /// Moves content from `input` to `piece`, until the body has ended, the piece is full, or more input is needed.
    pub fn decode(&mut self, input: &mut BytesMut, piece: &mut impl BufMut) -> Result<(), Failure> {
        while *self != Body::ENDED && !input.is_empty() && piece.has_remaining_mut() {
            match self {
                Body::Rest(left) | Body::ChunkData(left) if *left > 0 => {
                    let at_hand = input.len().min(piece.remaining_mut());
                    let length = (*left).min(at_hand as u64) as usize;
                    piece.put_slice(&input[..length]);
                    input.advance(length);
                    *left -= length as u64;
                }
                _ => {
                    let Some(line) = take_line(input)? else { break };
                    *self = self.after_line(&line).ok_or_else(invalid_chunk)?;
                }
            }
        }
        Ok(())
    }

    fn after_line(self, line: &[u8]) -> Option<Body> {
        let text = line.strip_suffix(b"\r\n").filter(|text| !text.contains(&b'\r'))?;
        match (self, text) {
            (Body::ChunkSize, [first, ..]) if first.is_ascii_hexdigit() => match httparse::parse_chunk_size(line) {
                Ok(Status::Complete((_, 0))) => Some(Body::Trailers),
                Ok(Status::Complete((_, size))) => Some(Body::ChunkData(size)),
                _ => None,
            },
            (Body::ChunkData(_), []) => Some(Body::ChunkSize),
            (Body::Trailers, []) => Some(Body::ENDED),
            (Body::Trailers, _) if text.contains(&b':') => Some(Body::Trailers),
            _ => None,
        }
    }
}

/// The next line with its line break; `None` if it is incomplete.
fn take_line(input: &mut BytesMut) -> Result<Option<BytesMut>, Failure> {
    match input.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\n') {
        Some(last) => Ok(Some(input.split_to(last + 1))),
        None if input.len() < LINE_BYTES_MAX => Ok(None),
        None => Err(invalid_chunk()),
    }
}

fn invalid_chunk() -> Failure {
    Failure::bad_request("the body has an invalid chunk (RFC 9112, section 7.1); nothing was stored")
}

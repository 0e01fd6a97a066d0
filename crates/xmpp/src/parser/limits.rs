//! Limits on the resources that a stream can make the parser use.

/// The limits of a parser. Exceeding one ends the stream with `policy-violation` and a message that names the limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ParserLimits {
    /// The maximum size of one child of the stream, or of the header including its prolog. This bounds the parser's memory.
    pub stanza_bytes_max: usize,
    /// The maximum nesting depth; the stanza itself counts as 1. This bounds the recursion over the tree.
    pub depth_max: usize,
    /// The most attributes of one element, including namespace declarations. The check for duplicates is quadratic.
    pub attributes_max: usize,
    /// The most namespace declarations in scope at once, including the header's. Prefix lookup is linear in their number.
    /// [`NAMESPACES_MAX`] is enough for clients.
    pub namespaces_max: usize,
    /// The most bytes that the parser consumes in total; `None` for no limit. This bounds what a client can send before login.
    pub stream_bytes_max: Option<usize>,
}

/// The most namespace declarations that a client may have in scope at once. Real stanzas need fewer than ten.
pub const NAMESPACES_MAX: usize = 128;

/// A stanza's expanded namespaces, summed over its elements and attributes, may take this many times `stanza_bytes_max`. A
/// one-byte prefix can stand for a namespace of thousands of bytes, which the server stores and writes in full. Real stanzas stay
/// below a factor of 1.
pub(super) const NAMESPACE_BYTES_FACTOR: usize = 4;

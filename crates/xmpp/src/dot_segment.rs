//! The names that the path of a URL cannot hold.

/// Whether HTTP clients remove this segment from a path (RFC 3986 §5.2.4). A call about a nick, room or account of that name would
/// reach another resource: the kick of `..` becomes the destruction of its room.
pub fn is_dot_segment(name: &str) -> bool {
    matches!(name, "." | "..")
}

//! Durations and sizes for people.

const MINUTE: u64 = 60;
pub(super) const HOUR: u64 = 60 * MINUTE;
pub(in crate::admin) const DAY: u64 = 24 * HOUR;

/// Formats a duration in at most two units.
pub fn span(seconds: u64) -> String {
    match seconds {
        0..MINUTE => format!("{seconds} s"),
        MINUTE..HOUR => format!("{} min", seconds / MINUTE),
        HOUR..DAY => format!("{} h {} min", seconds / HOUR, seconds % HOUR / MINUTE),
        _ => format!("{} d {} h", seconds / DAY, seconds % DAY / HOUR),
    }
}

/// Formats a byte count in decimal units: 1 GB is 1000 MB.
pub fn bytes(bytes: u64) -> String {
    let units = [("TB", 1_000_000_000_000), ("GB", 1_000_000_000), ("MB", 1_000_000)];
    match units.into_iter().find(|(_, size)| bytes >= *size) {
        Some((unit, size)) if bytes < 10 * size => format!("{}.{} {unit}", bytes / size, bytes % size * 10 / size),
        Some((unit, size)) => format!("{} {unit}", bytes / size),
        None => format!("{} kB", bytes / 1000),
    }
}

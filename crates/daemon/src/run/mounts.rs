//! Finds a data directory that is empty only because its disk is not mounted.

use std::fs;
use std::path::{Path, PathBuf};

use super::data_directory::nearest;

/// Fails if `/etc/fstab` puts `dir` on a file system that is not mounted. A new node there would hide the real one, and a lone
/// node would found an empty cluster.
pub fn check(dir: &Path) -> Result<(), String> {
    let (Ok(planned), Ok(mounted)) = (fs::read_to_string("/etc/fstab"), fs::read_to_string("/proc/self/mounts")) else {
        return Ok(());
    };
    let Ok(place) = fs::canonicalize(nearest(dir)) else { return Ok(()) };

    match unmounted_above(&place, &planned, &mounted) {
        Some(point) => Err(format!(
            "{} has no data, and {} is in /etc/fstab, but not mounted. Mount it; to create a new node without that disk, remove \
             its line",
            dir.display(),
            point.display()
        )),
        None => Ok(()),
    }
}

/// Both tables have the format of fstab(5). A mount further down, such as a container's volume, hides the missing one.
fn unmounted_above(place: &Path, planned: &str, mounted: &str) -> Option<PathBuf> {
    let point = mount_point_of(place, planned).filter(|point| point.parent().is_some())?;
    let is_mounted = mount_point_of(place, mounted).is_some_and(|present| present.starts_with(&point));
    (!is_mounted).then_some(point)
}

fn mount_point_of(place: &Path, table: &str) -> Option<PathBuf> {
    let entries = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    let points =
        entries.filter_map(|line| line.split_whitespace().nth(1)).map(|point| PathBuf::from(point.replace("\\040", " ")));

    points.filter(|point| place.starts_with(point)).max_by_key(|point| point.components().count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_mount_above_the_directory_counts() {
        let planned =
            "UUID=1 / ext4 defaults 0 1\n # /dev/old /opt ext4\n/dev/b none swap sw\n\nLABEL=d /srv/our\\040chat/ xfs nofail";

        for (place, mounted, expected) in [
            ("/srv/our chat/data", "/dev/a / ext4", Some("/srv/our chat")),
            ("/srv/our chat", "/dev/a / ext4\n/dev/c /srv ext4", Some("/srv/our chat")),
            ("/srv/our chat/data", "/dev/a / ext4\n/dev/d /srv/our\\040chat xfs", None),
            ("/srv/our chat/data", "/dev/e /srv/our\\040chat/data xfs", None),
            ("/srv/our chats", "/dev/a / ext4", None),
            ("/opt/data", "", None),
        ] {
            assert_eq!(unmounted_above(Path::new(place), planned, mounted), expected.map(PathBuf::from), "{place}, {mounted}");
        }
    }
}

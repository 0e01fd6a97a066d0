//! How much memory a node may take, and how much of that is in use. The kernel kills a node at the limit, without a warning.

use std::fs;
use std::path::{Path, PathBuf};

use super::alarms::{Alarm, Alarms};
use super::metrics::Metrics;

/// The share of the limit, in percent, from which the node raises `memory_high`.
const ALARM_PERCENT: u64 = 85;

/// The alarm ends below this share. Checkpoints make the use swing by less than the difference.
const CALM_PERCENT: u64 = 80;

/// Where one version of cgroups keeps its figures.
struct Layout {
    /// The controller in `/proc/self/cgroup`, and the folder below `/sys/fs/cgroup`.
    controller: &'static str,
    limits: &'static [&'static str],
    /// The lines of `memory.stat` that the kernel cannot reclaim. The page cache always grows to the limit, and does no harm.
    used: &'static [&'static str],
}

const LAYOUTS: [Layout; 2] = [
    Layout {
        controller: "",
        limits: &["memory.max", "memory.high"],
        used: &["anon", "shmem", "sock", "kernel_stack", "pagetables", "slab_unreclaimable"],
    },
    Layout { controller: "memory", limits: &["memory.limit_in_bytes"], used: &["total_rss", "total_shmem"] },
];

/// The lowest limit among the machine's memory and the cgroups of this process.
pub struct MemoryLimit {
    pub bytes: u64,
    /// `None` for the machine's memory.
    cgroup: Option<Cgroup>,
}

struct Cgroup {
    dir: PathBuf,
    layout: &'static Layout,
}

impl MemoryLimit {
    /// An operator can change the limit while the node runs.
    pub fn read() -> MemoryLimit {
        let machine = rustix::system::sysinfo();
        #[allow(clippy::useless_conversion, reason = "the type depends on the architecture")]
        let machine_bytes = u64::from(machine.totalram).saturating_mul(machine.mem_unit.into());

        let memberships = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        MemoryLimit::lowest(machine_bytes, Path::new("/sys/fs/cgroup"), &memberships)
    }

    fn lowest(machine_bytes: u64, root: &Path, memberships: &str) -> MemoryLimit {
        let mut lowest = MemoryLimit { bytes: machine_bytes, cgroup: None };

        for layout in &LAYOUTS {
            // A container may see only its own cgroup, at the root, so a missing folder is no error. Of equal limits,
            // the outer one counts, because more processes share it.
            for path in layout.own_path(memberships).into_iter().flat_map(Path::ancestors) {
                let dir = root.join(layout.controller).join(path);
                if let Some(bytes) = layout.limit_in(&dir).filter(|bytes| *bytes <= lowest.bytes && *bytes < machine_bytes) {
                    lowest = MemoryLimit { bytes, cgroup: Some(Cgroup { dir, layout }) };
                }
            }
        }
        lowest
    }

    /// What counts towards the limit: the memory of all processes in the cgroup, or else that of this process.
    pub fn used_bytes(&self) -> Option<u64> {
        let Some(Cgroup { dir, layout }) = &self.cgroup else { return anonymous_bytes() };

        let stat = fs::read_to_string(dir.join("memory.stat")).ok()?;
        let counted = stat.lines().filter_map(|line| line.split_once(' ')).filter(|(name, _)| layout.used.contains(name));
        counted.map(|(_, bytes)| bytes.parse::<u64>().ok()).sum()
    }

    /// Raises or clears `memory_high`.
    pub fn check(&self, alarms: &Alarms) {
        let Some(used_bytes) = self.used_bytes() else { return };
        let percent = if alarms.is_raised(Alarm::MemoryHigh) { CALM_PERCENT } else { ALARM_PERCENT };
        let is_high = used_bytes >= self.bytes / 100 * percent;

        alarms.set(Alarm::MemoryHigh, is_high.then(|| self.alarm_text(used_bytes)));
    }

    fn alarm_text(&self, used_bytes: u64) -> String {
        let [used, limit] = [used_bytes, self.bytes].map(|bytes| bytes / 1_000_000);
        let (owner, remedy) = match &self.cgroup {
            Some(_) => ("its cgroup", "raise the limit"),
            None => ("its machine", "add memory"),
        };
        format!("{used} of the {limit} MB of {owner} are in use, and the kernel may soon kill the node; {remedy}, or add nodes")
    }
}

impl Layout {
    /// A line of `memberships` has a number, the controllers and the path, divided by colons.
    fn own_path<'a>(&self, memberships: &'a str) -> Option<&'a Path> {
        memberships.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            let is_own = controllers.split(',').any(|controller| controller == self.controller);
            is_own.then(|| Path::new(path.trim_start_matches('/')))
        })
    }

    /// A file without a limit says `max`, or has a huge number.
    fn limit_in(&self, dir: &Path) -> Option<u64> {
        let own = self.limits.iter().filter_map(|name| fs::read_to_string(dir.join(name)).ok()?.trim().parse().ok());

        // In version 1, only this line shows a container the limits of the cgroups above it.
        let stat = fs::read_to_string(dir.join("memory.stat")).unwrap_or_default();
        let inherited = stat.lines().find_map(|line| line.strip_prefix("hierarchical_memory_limit ")?.parse().ok());
        own.chain(inherited).min()
    }
}

/// The resident memory of this process, without the program's file.
pub fn anonymous_bytes() -> Option<u64> {
    super::metrics::process::status_bytes("RssAnon:")
}

pub fn register_gauges(metrics: &Metrics) {
    let help = "The lowest limit on the memory of this node: that of a cgroup, or the memory of the machine";
    metrics.register_bytes("memory_limit", help, || Some(MemoryLimit::read().bytes));

    let help = "The memory that counts towards that limit, without the page cache";
    metrics.register_bytes("memory_used", help, || MemoryLimit::read().used_bytes());
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    const MACHINE_BYTES: u64 = 9000;

    /// Each line has the path of a file and its content.
    fn cgroups(files: &str) -> TempDir {
        let root = tempfile::tempdir().unwrap();
        for (path, content) in files.lines().filter_map(|line| line.split_once(' ')) {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{content}\n")).unwrap();
        }
        root
    }

    #[test]
    fn the_lowest_limit_above_the_process_counts() {
        for (case, memberships, files, bytes) in [
            ("a unit", "0::/slice/unit", "slice/unit/memory.max 100\nslice/memory.max max", 100),
            ("its slice", "0::/slice/unit", "slice/unit/memory.max 500\nslice/memory.max 200", 200),
            ("throttling", "0::/unit", "unit/memory.max 500\nunit/memory.high 300", 300),
            ("another unit", "0::/unit", "other/memory.max 100", MACHINE_BYTES),
            ("a container", "0::/", "memory.max 400", 400),
            ("version 1", "5:cpu:/other\n4:blkio,memory:/unit\n0::/", "memory/unit/memory.limit_in_bytes 600", 600),
            ("a container of version 1", "4:memory:/docker/1f", "memory/memory.limit_in_bytes 700", 700),
            ("a task above a container", "4:memory:/task/1f", "memory/memory.stat hierarchical_memory_limit 800", 800),
            ("no limit in version 1", "4:memory:/", "memory/memory.limit_in_bytes 9223372036854771712", MACHINE_BYTES),
            ("no cgroups", "", "", MACHINE_BYTES),
        ] {
            assert_eq!(MemoryLimit::lowest(MACHINE_BYTES, cgroups(files).path(), memberships).bytes, bytes, "{case}");
        }
    }

    #[test]
    fn the_alarm_ignores_the_page_cache_and_does_not_flap() {
        let root = cgroups("unit/memory.max 1000");
        let alarms = Alarms::default();

        for (anonymous, is_raised) in [(839, false), (840, true), (790, true), (789, false), (839, false)] {
            fs::write(root.path().join("unit/memory.stat"), format!("anon {anonymous}\nfile 150\nsock 10\nanon_thp 200\n"))
                .unwrap();
            MemoryLimit::lowest(MACHINE_BYTES, root.path(), "0::/unit").check(&alarms);
            assert_eq!(alarms.is_raised(Alarm::MemoryHigh), is_raised, "{anonymous}");
        }
    }

    #[test]
    fn this_process_uses_a_part_of_its_limit() {
        let limit = MemoryLimit::read();
        assert!((1..limit.bytes).contains(&limit.used_bytes().unwrap()));
    }
}

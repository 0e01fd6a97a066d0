//! Process metrics, under the names that the Prometheus client libraries use. They come from `/proc`, so only Linux has them.

use std::fmt;
use std::fs;
use std::sync::LazyLock;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use rustix::process::{Resource, getrlimit};

/// `/proc` reports CPU time in hundredths of a second, whatever the kernel's tick rate.
const TICKS_A_SECOND: f64 = 100.0;

/// The boot time, in seconds since the Unix epoch: the current time minus the uptime.
///
/// Systemd's `ProcSubset=pid` hides `/proc/stat` and `/proc/uptime`. The kernel counts a thread's start time from boot, so a new
/// thread's start time serves as the uptime.
static BOOTED: LazyLock<Option<f64>> = LazyLock::new(|| {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
    let stat = thread::Builder::new().spawn(|| fs::read_to_string("/proc/thread-self/stat")).ok()?.join().ok()?.ok()?;
    Some(now.as_secs_f64() - Stat::parse(&stat)?.started)
});

/// Collects the metrics of this process at each scrape.
#[derive(Debug)]
pub(super) struct Process;

/// The fields of `/proc/self/stat` that the metrics use (proc_pid_stat(5)).
#[derive(PartialEq, Debug)]
struct Stat {
    cpu_seconds: f64,
    threads: u64,
    /// The start time, in seconds since boot.
    started: f64,
    virtual_bytes: u64,
}

impl Stat {
    /// Parses `/proc/self/stat`. Skips to the last `)`, because the second field is the program's name in parentheses, and that
    /// name may contain spaces and parentheses.
    fn parse(text: &str) -> Option<Stat> {
        let fields: Vec<&str> = text.rsplit_once(") ")?.1.split_whitespace().collect();
        // `number` is a field's number in proc_pid_stat(5). `fields` begins with field 3, which follows the program's name.
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        Some(Stat {
            cpu_seconds: (field(14)? + field(15)?) as f64 / TICKS_A_SECOND,
            threads: field(20)?,
            started: field(22)? as f64 / TICKS_A_SECOND,
            virtual_bytes: field(23)?,
        })
    }
}

/// The CPU time of all threads of this process.
pub(crate) fn cpu_time() -> Option<Duration> {
    let stat = Stat::parse(&fs::read_to_string("/proc/self/stat").ok()?)?;
    Duration::try_from_secs_f64(stat.cpu_seconds).ok()
}

/// Finds the line that starts with `name`, and parses the number after the name.
fn line(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
}

/// A size in `/proc/self/status`, in bytes.
pub fn status_bytes(name: &str) -> Option<u64> {
    Some(line(&fs::read_to_string("/proc/self/status").ok()?, name)? * 1024)
}

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
        let Some(stat) = Stat::parse(&read("/proc/self/stat")) else { return Ok(()) };
        let mut one = |name: &str, help: &str, unit: Option<Unit>, metric: &dyn EncodeMetric| {
            metric.encode(encoder.encode_descriptor(name, help, unit.as_ref(), metric.metric_type())?)
        };
        let cpu = ConstCounter::new(stat.cpu_seconds);
        one("process_cpu", "Total user and system CPU time spent in seconds.", Some(Unit::Seconds), &cpu)?;
        if let Some(booted) = *BOOTED {
            let started = ConstGauge::new(booted + stat.started);
            one("process_start_time", "Start time of the process since unix epoch in seconds.", Some(Unit::Seconds), &started)?;
        }
        let resident = status_bytes("VmRSS:").unwrap_or(0);
        // Do not count the descriptor that `read_dir` itself holds.
        let open = fs::read_dir("/proc/self/fd").map_or(0, |files| files.count().saturating_sub(1)) as u64;
        for (name, help, unit, value) in [
            ("process_resident_memory", "Resident memory size in bytes.", Some(Unit::Bytes), Some(resident)),
            ("process_virtual_memory", "Virtual memory size in bytes.", Some(Unit::Bytes), Some(stat.virtual_bytes)),
            ("process_open_fds", "Number of open file descriptors.", None, Some(open)),
            ("process_max_fds", "Maximum number of open file descriptors.", None, getrlimit(Resource::Nofile).current),
            ("process_threads", "Number of OS threads in the process.", None, Some(stat.threads)),
        ] {
            if let Some(value) = value {
                one(name, help, unit, &ConstGauge::new(value as i64))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn the_start_of_the_system_is_known_without_the_files_that_systemd_hides() {
        let booted = line(&fs::read_to_string("/proc/stat").unwrap(), "btime ").unwrap() as f64;
        assert!((BOOTED.unwrap() - booted).abs() < 10.0, "{:?}, and not {booted}", *BOOTED);
    }

    #[test]
    fn the_name_of_the_program_does_not_move_the_fields() {
        let rest = "S 1 7 7 0 -1 4194560 100 0 0 0 250 50 0 0 20 0 12 0 4200 1048576 300 18446744073709551615";
        let stat = Stat { cpu_seconds: 3.0, threads: 12, started: 42.0, virtual_bytes: 1_048_576 };
        for name in ["conclave", "a) b (c", ") "] {
            assert_eq!(Stat::parse(&format!("7 ({name}) {rest}")).as_ref(), Some(&stat), "{name}");
        }
        assert_eq!(Stat::parse("7 (conclave) S 1"), None);
        assert_eq!(line("VmPeak:\t 7 kB\nVmRSS:\t   1234 kB\n", "VmRSS:"), Some(1234));
    }
}

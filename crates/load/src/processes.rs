//! What processes cost, from `/proc`.

use std::collections::BTreeMap;
use std::fmt;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::Result;

/// Ticks of `/proc/PID/stat` per second on Linux.
const TICKS_PER_SECOND: f64 = 100.0;

/// The open files that a process needs besides its client connections.
const SPARE_FILES: u64 = 500;

/// The processes of one server, by their ids.
#[derive(Clone)]
pub struct Processes(pub Vec<u32>);

impl Processes {
    /// Processor time that all have used so far, user and system, in seconds: fields 14 and 15 of `/proc/PID/stat`.
    pub fn seconds(&self) -> Result<f64> {
        self.0.iter().map(|pid| seconds_in_stat(*pid, 14)).sum()
    }

    /// The processor time that all use while something is done, in microseconds for each unit that it returns.
    pub async fn spent_on(&self, work: impl Future<Output = Result<usize>>) -> Result<f64> {
        let before = self.seconds()?;
        let units = work.await?;
        Ok((self.seconds()? - before) * 1e6 / units as f64)
    }

    /// The bytes that all have passed to write calls so far.
    pub fn written(&self) -> Result<u64> {
        self.sum("io", "wchar:")
    }

    /// The bytes that all have got from read calls so far.
    pub fn read_bytes(&self) -> Result<u64> {
        self.sum("io", "rchar:")
    }

    /// The bytes that all have written to disks so far, in whole pages. Sockets and tmpfs do not count.
    pub fn written_to_disk(&self) -> Result<u64> {
        self.sum("io", "write_bytes:")
    }

    /// Resident memory of all, in KiB.
    pub fn resident(&self) -> Result<u64> {
        self.sum("status", "VmRSS:")
    }

    /// The part of the resident memory that no file backs, in MB. It lacks the program's code.
    pub fn anonymous_megabytes(&self) -> Result<f64> {
        Ok(megabytes(self.sum("status", "RssAnon:")?))
    }

    pub fn threads(&self) -> Result<u64> {
        self.sum("status", "Threads:")
    }

    /// How often each thread has gone to sleep so far, by its id. That is its number of voluntary context switches.
    pub fn wake_ups(&self) -> Result<BTreeMap<u32, f64>> {
        let mut counts = BTreeMap::new();
        for pid in &self.0 {
            for entry in std::fs::read_dir(format!("/proc/{pid}/task"))? {
                let thread: u32 = entry?.file_name().to_string_lossy().parse()?;

                // The thread may have ended since the listing.
                if let Ok(count) = Processes(vec![thread]).sum("status", "voluntary_ctxt_switches:") {
                    counts.insert(thread, count as f64);
                }
            }
        }
        Ok(counts)
    }

    pub fn open_files(&self) -> Result<usize> {
        self.0.iter().map(|pid| Ok(std::fs::read_dir(format!("/proc/{pid}/fd"))?.count())).sum()
    }

    /// The sum of the peaks of resident memory, in KiB.
    pub fn peak(&self) -> Result<u64> {
        self.sum("status", "VmHWM:")
    }

    fn sum(&self, file: &str, field: &str) -> Result<u64> {
        let mut all = 0;
        for pid in &self.0 {
            let text = read(*pid, file)?;
            let value = text.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
            all += value.ok_or_else(|| format!("no {field} in /proc/{pid}/{file}"))?.parse::<u64>()?;
        }
        Ok(all)
    }
}

/// The ids as `perf record -p` takes them.
impl fmt::Display for Processes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(u32::to_string).collect::<Vec<_>>().join(","))
    }
}

/// The time of all cores so far, from `/proc/stat`. Time that a hypervisor steals counts as busy.
pub struct MachineTicks {
    busy: f64,
    idle: f64,
}

impl MachineTicks {
    pub fn now() -> Result<MachineTicks> {
        let stat = std::fs::read_to_string("/proc/stat")?;
        let ticks: Vec<f64> = stat.split_whitespace().skip(1).map_while(|field| field.parse().ok()).collect();
        let [user, nice, system, idle, iowait, irq, softirq, steal] =
            *ticks.first_chunk().ok_or("too few times in /proc/stat")?;
        Ok(MachineTicks { busy: user + nice + system + irq + softirq + steal, idle: idle + iowait })
    }

    pub fn busy_percent_since(&self) -> Result<f64> {
        let now = MachineTicks::now()?;
        let (busy, idle) = (now.busy - self.busy, now.idle - self.idle);
        Ok(100.0 * busy / (busy + idle))
    }
}

/// Processor time of the child processes that have exited so far, in seconds: fields 16 and 17 of `/proc/PID/stat`.
pub fn children_seconds() -> Result<f64> {
    seconds_in_stat(std::process::id(), 16)
}

/// The user time in the field with this number, plus the system time in the next.
fn seconds_in_stat(pid: u32, field: usize) -> Result<f64> {
    let stat = read(pid, "stat")?;
    // The name in field 2 may have spaces.
    let (_, from_third) = stat.rsplit_once(')').ok_or("no name in /proc/PID/stat")?;

    let mut ticks = 0;
    for time in from_third.split_whitespace().skip(field - 3).take(2) {
        ticks += time.parse::<u64>()?;
    }
    Ok(ticks as f64 / TICKS_PER_SECOND)
}

pub fn megabytes(kibibytes: u64) -> f64 {
    (kibibytes * 1024) as f64 / 1e6
}

fn read(pid: u32, file: &str) -> Result<String> {
    Ok(std::fs::read_to_string(format!("/proc/{pid}/{file}"))
        .map_err(|error| format!("the server with pid {pid} has exited: {error}"))?)
}

/// Raises the limit of open files as far as it goes, also for the servers. If that fails, a connection says so later.
pub fn allow_all_files() {
    let limit = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}

/// Fails at once if the limit of open files would end a measurement halfway.
pub fn require_connections(connections: usize) -> Result<()> {
    let needed = connections as u64 + SPARE_FILES;
    match getrlimit(Resource::Nofile).current.filter(|limit| *limit < needed) {
        Some(limit) => Err(format!("{connections} clients need {needed} open files, but `ulimit -Hn` is {limit}").into()),
        None => Ok(()),
    }
}

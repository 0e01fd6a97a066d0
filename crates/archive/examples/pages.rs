//! How long pages take in a room with a million messages, in a shard where a thousand other rooms say as much again.
//!
//! ```text
//! cargo run --release -p conclave-archive --example pages              in a directory of its own, which it removes
//! cargo run --release -p conclave-archive --example pages -- 100000    a room with as many messages
//! ```
//! The files take 700 MB. The system has them in memory afterwards, as it has in a running service what was read lately.

use std::time::{Duration, Instant};

use conclave_archive::{Archive, ArchiveReader, Record, RecordQuery};
use conclave_preload::Dice;

const ROOM: u64 = 1;
const QUIET_ROOM: u64 = 2;
const PAGE: usize = 50;
const ROUNDS: usize = 200;

fn main() -> std::io::Result<()> {
    let messages = std::env::args().nth(1).map_or(1_000_000, |count| count.parse().expect("a number of messages"));
    let dir = tempfile::tempdir()?;
    let mut archive = Archive::open(dir.path())?;
    fill(&mut archive, messages)?;
    drop(archive);
    let start = Instant::now();
    let archive = Archive::open(dir.path())?;
    println!("opening {} segments: {:.1?}, {}", archive.segments().len(), start.elapsed(), memory());
    let (reader, mut dice) = (archive.reader(), Dice::new(1));
    assert_eq!(reader.count(ROOM), messages);
    let newest = RecordQuery { owner: ROOM, backwards: true, max: PAGE, ..RecordQuery::default() };
    measure("the newest page", || turn(&reader, &newest));
    measure("the oldest page", || turn(&reader, &RecordQuery { backwards: false, ..newest.clone() }));
    measure("a page from the middle", || {
        turn(&reader, &RecordQuery { before: Some((dice.below(messages) * 2 + 200, 0)), ..newest.clone() });
    });
    measure("a page since some time", || {
        turn(&reader, &RecordQuery { start_ms: Some(dice.below(messages) * 1000), backwards: false, ..newest.clone() });
    });
    measure("the newest page of a quiet room", || turn(&reader, &RecordQuery { owner: QUIET_ROOM, ..newest.clone() }));
    println!("afterwards: {}", memory());
    Ok(())
}

fn fill(archive: &mut Archive, messages: u64) -> std::io::Result<()> {
    let (start, mut dice) = (Instant::now(), Dice::new(0));
    for number in 0..messages * 2 {
        let owner = match number {
            4 => QUIET_ROOM,
            number if number % 2 == 1 => ROOM,
            _ => 10 + dice.below(1000_u64),
        };
        let body = vec![b'x'; 200 + dice.below(100)];
        let record = Record { index: number + 1, time_ms: number * 500, owner, id_hash: number, body, ..Record::default() };
        archive.append(&record)?;
    }
    let took = start.elapsed();
    archive.sync()?;
    println!("appending: {:.1?} a record; {}", took / (messages as u32 * 2), memory());
    Ok(())
}

fn turn(reader: &ArchiveReader, query: &RecordQuery) {
    let page = reader.page(query).expect("the archive is whole");
    assert!(!page.records.is_empty() || query.start_ms.is_some());
}

fn measure(what: &str, mut run: impl FnMut()) {
    let mut times: Vec<Duration> = (0..ROUNDS)
        .map(|_| {
            let start = Instant::now();
            run();
            start.elapsed()
        })
        .collect();
    times.sort();
    println!("{what}: median {:.2?}, longest {:.2?}", times[ROUNDS / 2], times[ROUNDS - 1]);
}

/// What the process has in memory, as the system sees it.
fn memory() -> String {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    format!("{} in memory", resident.map_or("?", str::trim))
}

//! Starts one run after the other, for a given time.

use std::fs::{self, File};
use std::io::{self, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::row::{Row, never_tested, table};
use super::{Order, Programs, Series, judged, run};
use crate::traffic::Profile;

/// The file in the directory of the soak that has a line for each run.
const ROWS: &str = "soak.jsonl";

/// Runs the orders of the seeds, `abreast` of them at a time, until the time is over. Runs that are under way
/// then come to their end. Each run's line is printed, and added to `dir/soak.jsonl`. At the end the table of all runs is
/// printed, and written to `dir/soak.html`. Returns whether all runs passed, and together put every invariant to the test.
/// With a `traffic`, all runs have that one, and need to test only its invariants. The same holds for all series but the ordinary one.
pub fn soak(
    long: Duration,
    seeds: Range<u64>,
    traffic: Option<Profile>,
    series: Series,
    abreast: usize,
    programs: &Programs,
    dir: &Path,
) -> bool {
    let (start, next) = (Instant::now(), AtomicU64::new(seeds.start));
    let rows = Mutex::new(Vec::new());
    let line = || {
        while start.elapsed() < long {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            let chosen = series.order(seed, programs.released.is_some());
            if !seeds.contains(&chosen.seed) {
                return;
            }
            let order = Order { traffic: traffic.unwrap_or(chosen.traffic), ..chosen };
            let row = one(&order, programs, dir);
            let mut rows = rows.lock().unwrap_or_else(PoisonError::into_inner);
            println!("{order}: {} ({} of {:?})", row.outcome, rows.len() + 1, start.elapsed());
            row.red.iter().for_each(|red| println!("    {red}"));
            let kept = keep(&row, &dir.join(ROWS));
            rows.push(row);
            if let Err(error) = kept {
                rows.push(Row::without_a_run(&order, format!("{}: {error}", dir.join(ROWS).display())));
                return;
            }
        }
    };
    if let Err(error) = fs::create_dir_all(dir) {
        eprintln!("{}: {error}", dir.display());
        return false;
    }
    std::thread::scope(|scope| (0..abreast.max(1)).for_each(|_| drop(scope.spawn(line))));
    let rows = rows.into_inner().unwrap_or_else(PoisonError::into_inner);
    println!("{}", table(&rows));
    let untested = if traffic.is_some() || series != Series::Ordinary { Vec::new() } else { never_tested(&rows) };
    if !untested.is_empty() {
        println!("inconclusive: {} runs, and none put to the test: {}", rows.len(), untested.join(", "));
    }
    let page = dir.join("soak.html");
    if let Err(error) = fs::write(&page, crate::judge::report::summary(&rows)) {
        eprintln!("{}: {error}", page.display());
    }
    !rows.is_empty() && untested.is_empty() && rows.iter().all(Row::passed)
}

/// Appends a row. The file keeps the rows of earlier soaks in the same directory.
fn keep(row: &Row, path: &Path) -> io::Result<()> {
    let text = serde_json::to_string(row)?;
    let mut kept = File::options().create(true).append(true).open(path)?;
    writeln!(kept, "{text}")
}

fn one(order: &Order, programs: &Programs, dir: &Path) -> Row {
    match run(order, programs, dir, |_| Ok(())).and_then(|dir| judged(&dir)) {
        Ok((row, _)) => row,
        Err(why) => Row::without_a_run(order, why),
    }
}

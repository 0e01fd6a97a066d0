//! The highest rate at which a server delivers in time. The rate rises in steps, so one set-up serves the whole search.

use std::iter::successors;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::clock::Clock;
use super::device::{log_in_all, play_all};
use super::schedule::{Period, Schedule};
use super::server::{Candidate, Server};
use super::tally::{Tally, Window};
use super::{Day, RATE_MAX, table};
use crate::Result;
use crate::processes::MachineTicks;

/// The limit for the 99th percentile of the deliveries.
const LATENCY_MAX_MS: f64 = 250.0;

const STEP: Duration = Duration::from_secs(5);

/// The search ends after this many slow steps in a row. One alone may be due to a stall of the machine.
const SLOW_STEPS_MAX: usize = 2;

struct Step {
    number: usize,
    rate: u16,
    machine_busy_percent: f64,
}

pub async fn measure(day: &Day, candidates: &[Candidate<'_>], rounds: usize) -> Result<()> {
    let schedule = Schedule::new(day, &rising_periods(day));
    let mut results = Vec::new();
    for _ in 0..rounds {
        let mut rates = Vec::new();
        for candidate in candidates {
            println!("{}, {} people:", candidate.name, day.people);
            let server = candidate.start(&schedule).await?;
            let rate = search(&server, &schedule).await;
            server.kill();

            rates.push(candidate.name_error(rate)?.map_or(f64::NAN, f64::from));
        }
        results.push(rates);
    }

    table::print_names(candidates);
    table::print_with_ratios(candidates, &format!("highest rate with 99% within {LATENCY_MAX_MS} ms: messages/s"), &results);
    Ok(())
}

fn rising_periods(day: &Day) -> Vec<Period> {
    let mut first = day.period(0);
    first.end = first.window_start + STEP;

    let next = |last: &Period| {
        let rate = last.rate + last.rate.div_ceil(10);
        (rate <= RATE_MAX).then_some(Period { rate, start: last.end, window_start: last.end, end: last.end + STEP })
    };
    successors(Some(first), next).collect()
}

/// Returns `None` if no step was fast enough.
async fn search(server: &Server, schedule: &Schedule) -> Result<Option<u16>> {
    let tally = Tally::default();
    let mut devices = log_in_all(schedule, server, &tally).await?;
    let clock = Clock { periods: &schedule.periods, start: Instant::now(), pause: Duration::ZERO };

    let mut steps = Vec::new();
    let failure = tokio::select! {
        Err(error) = play_all(&mut devices, clock) => Some(error),
        climbed = climb(clock, &tally, &mut steps) => climbed.map(|()| None)?,
    };

    for Step { number, rate, machine_busy_percent } in &steps {
        let window = tally.window(*number);
        let latencies = window.latencies();
        let lag = window.lags().percentile(99.0);
        println!("{rate:8}/s: {latencies}; clients {lag:.0} ms behind; machine {machine_busy_percent:.0}% busy");
    }
    // An overloaded server may refuse a stanza or close a stream before it has been slow for long.
    if let Some(error) = failure {
        println!("    the next step failed: {error}");
    }

    // The slowest deliveries of the last step may not have arrived yet.
    steps.pop();
    Ok(steps.iter().rfind(|step| is_in_time(&tally.window(step.number))).map(|step| step.rate))
}

async fn climb(clock: Clock<'_>, tally: &Tally, steps: &mut Vec<Step>) -> Result<()> {
    for (number, period) in clock.periods.iter().enumerate() {
        sleep_until(clock.instant(period.window_start)).await;
        let machine = MachineTicks::now()?;
        tally.measure_until(clock.instant(period.end)).await;
        steps.push(Step { number, rate: period.rate, machine_busy_percent: machine.busy_percent_since()? });

        let slow_steps = steps.iter().rev().take_while(|step| !is_in_time(&tally.window(step.number))).count();
        if slow_steps >= SLOW_STEPS_MAX {
            break;
        }
    }
    Ok(())
}

/// Clients that fall behind their schedule do not offer the step's rate, so such a step proves nothing.
fn is_in_time(window: &Window) -> bool {
    window.latencies().percentile(99.0) <= LATENCY_MAX_MS && window.lags().percentile(99.0) <= LATENCY_MAX_MS
}

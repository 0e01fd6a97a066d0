//! The memory of a session in use: it has contacts and rooms, has read the archives, and has taken part in the talk.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, value_parser};
use tokio::time::{Instant, sleep};

use super::clock::Clock;
use super::device::{log_in_all, play_all};
use super::schedule::{Period, Schedule};
use super::server::Server;
use super::tally::Tally;
use super::{Day, ServerKind, table};
use crate::Result;
use crate::cluster::{Clusters, QUIET};
use crate::columns::print_figures;
use crate::processes::require_connections;

const ROOMS_PER_PERSON: u16 = 5;
/// The mean in a schedule.
const MEMBERS_PER_ROOM: u16 = 6;

#[derive(Args)]
pub struct SessionCost {
    /// The number of people. Each has two sessions, 20 contacts and five rooms
    #[arg(long, value_name = "NUMBER", default_value_t = 750, value_parser = value_parser!(u16).range(10..=10_000))]
    people: u16,
    /// Only these servers, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "SERVERS")]
    servers: Vec<ServerKind>,
    /// Also measure this other build of Conclave. Can be given several times
    #[arg(long, value_name = "FILE")]
    against: Vec<PathBuf>,
}

/// The anonymous memory of all nodes, in MB.
struct Memory {
    without_sessions: f64,
    with_sessions: f64,
}

impl SessionCost {
    pub async fn measure(self, clusters: &Clusters) -> Result<()> {
        let SessionCost { people, servers, against } = self;
        let rooms = Some(people * ROOMS_PER_PERSON / MEMBERS_PER_ROOM);
        let day = Day { people, rooms, servers, against, ..Day::default() };

        let talk = day.period(0);
        let silence = Period { rate: 0, start: talk.end, window_start: talk.end, end: talk.end + QUIET };
        let schedule = Schedule::new(&day, &[talk, silence]);
        let sessions = schedule.devices.len();
        require_connections(sessions)?;

        let others = day.other_builds(clusters)?;
        let candidates = day.candidates(clusters, &others);
        let mut results = Vec::new();
        for candidate in &candidates {
            let server = candidate.start(&schedule).await?;
            let memory = fill_with_sessions(&server, &schedule).await;
            server.kill();
            results.push(candidate.name_error(memory)?);
        }

        let row = |figure: &dyn Fn(&Memory) -> f64| [results.iter().map(figure).collect()];
        let session_kilobytes = |memory: &Memory| (memory.with_sessions - memory.without_sessions) * 1e3 / sessions as f64;
        table::print_names(&candidates);
        print_figures("anonymous memory of all nodes, before the logins: MB", &row(&|memory| memory.without_sessions));
        print_figures(&format!("    with {sessions} sessions, after talk"), &row(&|memory| memory.with_sessions));
        table::print_with_ratios(&candidates, "a session, over all nodes: KB", &row(&session_kilobytes));
        Ok(())
    }
}

async fn fill_with_sessions(server: &Server, schedule: &Schedule) -> Result<Memory> {
    sleep(QUIET).await;
    let without_sessions = server.processes().anonymous_megabytes()?;

    let tally = Tally::default();
    let mut devices = log_in_all(schedule, server, &tally).await?;
    play_all(&mut devices, Clock { periods: &schedule.periods, start: Instant::now(), pause: Duration::ZERO }).await?;

    Ok(Memory { without_sessions, with_sessions: server.processes().anonymous_megabytes()? })
}

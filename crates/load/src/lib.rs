//! Measures Conclave from outside, alone and beside other servers: memory, processor time, latency, and the pause when a home ends.
//!
//! Every measurement starts its own clusters, most with `conclave dev`, and its own peers, in temporary directories (`TMPDIR` sets the place), and ends
//! them. Processor time is that of the nodes, user and system, of all threads, from `/proc`. It does not include the clients. All
//! clients run in one thread. Most look for marks in the bytes and parse nothing, because they use the same machine as the nodes.

mod account_memory;
mod accounts;
mod backend;
mod client;
mod cluster;
mod columns;
mod compare;
mod conversations;
mod crowd;
mod day;
mod directory;
mod etcd;
mod features;
mod figures;
mod first_logins;
mod gap;
mod growth;
mod headline;
mod heard;
mod hidden;
mod import;
mod late;
mod login_cost;
mod login_storm;
mod logins;
mod node;
mod peers;
mod processes;
mod report;
mod resumed;
mod resumption;
mod room;
mod sasl;
mod search;
mod sessions;
mod site;
mod slot;
mod spam;
mod spectator;
mod teams;
mod temporary_rooms;
mod web;

use std::error::Error;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

use cluster::Clusters;
use gap::Ending;

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// Benchmarks `conclave dev` clusters, which it starts and stops.
#[derive(Parser)]
#[command(name = "load")]
struct Arguments {
    #[command(subcommand)]
    what: What,
    /// The program to measure [default: conclave beside this program]
    #[arg(long, global = true, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Append the nodes' logs to this file; CONCLAVE_LOG sets the log level
    #[arg(long, global = true, value_name = "FILE")]
    log: Option<PathBuf>,
    /// The number of rounds [default: 5; compare, features, logins and web 3, kills and freezes 30, drains 10, day, scale-out and site 1]
    #[arg(long, global = true, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..=1000))]
    rounds: Option<u16>,
}

#[derive(Subcommand)]
enum What {
    /// The figures and charts of docs/reference/performance.md: runs kills, freezes, day, compare, hidden and site with one
    /// program
    Headline(headline::Headline),
    /// All loads on Conclave, ejabberd, Prosody and etcd, which run side by side and take turns. Needs Debian's packages ejabberd,
    /// prosody and etcd-server
    Compare(compare::Compare),
    /// A room of thousands that shows only moderators, on three nodes: joins, a killed node at one message a second, and leaves,
    /// once. Fails unless all resume, and each has every message once and in order
    Hidden(hidden::Hidden),
    /// A node with thousands of sessions loses power, and its clients notice only after minutes. Fails unless all sessions are
    /// adopted within 20 s, and resume with every message although the rings have turned over. Takes about 1 GB in TMPDIR
    Late(late::Late),
    /// One of three distant nodes crashes or stops with thousands of sessions, once for each case. Fails unless all resume, see
    /// nobody leave, and hear their room again
    Sessions(sessions::Sessions),
    /// The cost of operations at a typical and at a large scale
    Growth {
        /// Only these benchmarks, separated by commas [default: all]
        #[arg(long, value_delimiter = ',', value_name = "THINGS")]
        only: Vec<growth::Thing>,
    },
    /// The CPU time of searches, lists, an export, the trash and other single calls, on a small and a large site with one node.
    /// Fails if a result is wrong
    Features(features::Features),
    /// Accounts with contacts: a node with thousands of sessions is killed; and the CPU time of a login and of a direct message,
    /// beside ejabberd and Prosody with their archives on. Also thousands of first logins at once
    Logins(logins::Logins),
    /// Memory per account with 50 contacts, OMEMO keys and an avatar, on one node. Each account stores 50 KB in TMPDIR
    Accounts {
        /// Measure at these numbers of accounts, separated by commas
        #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "10000,100000")]
        sizes: Vec<NonZeroUsize>,
    },
    /// The speed and the peak memory of `conclave import` on three nodes. The last size runs again, while the command and a home are
    /// killed, and must give the same export
    Import {
        /// The numbers of messages in the 1,000 rooms, and in the archives of 1,000 accounts, separated by commas
        #[arg(long, value_delimiter = ',', value_name = "NUMBERS", default_value = "100000,1000000")]
        sizes: Vec<usize>,
    },
    /// `conclave import --merge` into a room that talks, beside an import into an empty room, and the pages of both archives. Fails
    /// if an occupant leaves or misses a message
    Merge(import::merge::Merge),
    /// Sites with thousands of accounts and rooms on three nodes: restarts, returns, a lost disk, backups, fast writers and an
    /// upgrade. Each account takes about 300 KB of disk
    Site(site::Site),
    /// A working day on Conclave, ejabberd and Prosody: TLS, two devices a person, small rooms, direct messages, markers, logins
    /// and resumptions. Fails if a message is lost, duplicated or refused
    Day(day::Day),
    /// Memory and disk of three nodes during hours of logins, resumptions, guests, temporary rooms, searches and uploads
    Churn(day::Churn),
    /// Memory and CPU time while clients create 100,000 temporary rooms, say one message in each, and leave. Fails if they displace
    /// a persistent room from the trash
    TemporaryRooms(temporary_rooms::TemporaryRooms),
    /// Memory per session with contacts and rooms, after talk, on Conclave, ejabberd and Prosody
    SessionCost(day::SessionCost),
    /// The working day on 3, 6 and 9 nodes, with the same load for each node
    ScaleOut(day::ScaleOut),
    /// An application's backend on three nodes: the speed, delay and disk space of events, and the delay of guarded messages.
    /// Fails if an event is missing, duplicated or out of order.
    Backend(backend::Backend),
    /// Groups on three nodes, up to their limits, while a room of each shard talks. Fails if a member lacks a contact, its bookmark
    /// or its room, or if a message is lost or duplicated
    Teams(teams::Teams),
    /// The import of 10,000 LDAP accounts, and a round at two servers of OpenLDAP that finds a leaver. Needs slapd
    Directory(directory::Directory),
    /// What 20 clients that search 100,000 messages cost the others, on one node
    Search,
    /// The list of 200 conversations on three nodes with the default limits, with short and long archives. Fails if a count is wrong
    Conversations,
    /// The cost of a ban list of 20,000 hashes, a ban in 100 rooms, and a purge of 1,000 messages, on three nodes behind a host
    Spam,
    /// CPU time and memory of uploads, downloads and idle WebSockets, with TLS, on one node. Takes 700 MB in TMPDIR for each program
    Web {
        /// Also measure this program, built with the same profile
        #[arg(long, value_name = "FILE")]
        against: Option<PathBuf>,
    },
    /// The failover pause when a room's home node is killed: 60 occupants on three nodes, 200 messages a second
    Kills,
    /// Like `kills`, but the node is frozen by SIGSTOP
    Freezes,
    /// Like `kills`, but the node is drained with `conclave cluster drain`
    Drains,
    /// Like `kills`, but the node gets SIGTERM
    Stops,
    /// The pause for 12 clients that resume when their node, which is also the room's home, goes down: 50 messages a second
    Resumes {
        /// How the node goes down
        ending: Ending,
    },
}

/// Runs the measurement that the command line names.
pub fn run() -> ExitCode {
    let Err(error) = measure(Arguments::parse()) else { return ExitCode::SUCCESS };
    eprintln!("load: {error}");
    ExitCode::FAILURE
}

// One thread: the clients take one core at most, and need no locks.
#[tokio::main(flavor = "current_thread")]
async fn measure(arguments: Arguments) -> Result<()> {
    if let What::Headline(headline) = &arguments.what
        && headline.redraw
    {
        return headline.publish_saved();
    }

    processes::allow_all_files();
    let clusters = Clusters::new(arguments.program, arguments.log)?;
    let rounds = |default: usize| arguments.rounds.map_or(default, usize::from);
    let measured = async {
        match arguments.what {
            What::Headline(headline) => headline.measure(&clusters, arguments.rounds).await,
            What::Compare(compare) => compare.measure(&clusters, rounds(3)).await.map(drop),
            What::Hidden(hidden) => hidden.measure(&clusters).await.map(drop),
            What::Late(late) => late.measure(&clusters).await,
            What::Sessions(sessions) => sessions.measure(&clusters).await,
            What::Growth { only } => growth::measure(&clusters, &only).await,
            What::Features(features) => features.measure(&clusters, rounds(3)).await,
            What::Freezes => gap::measure(&clusters, Ending::Frozen, rounds(30)).await.map(drop),
            What::Logins(logins) => logins.measure(&clusters, rounds(3)).await,
            What::Accounts { sizes } => account_memory::measure(&clusters, &sizes).await,
            What::Import { sizes } => import::measure(&clusters, &sizes).await,
            What::Merge(merge) => merge.measure(&clusters, rounds(5)).await,
            What::Site(site) => site.measure(&clusters, rounds(1)).await.map(drop),
            What::Day(day) => day.measure(&clusters, rounds(1)).await.map(drop),
            What::Churn(churn) => churn.measure(&clusters).await,
            What::TemporaryRooms(rooms) => rooms.measure(&clusters).await,
            What::SessionCost(cost) => cost.measure(&clusters).await,
            What::ScaleOut(scale_out) => scale_out.measure(&clusters, rounds(1)).await,
            What::Backend(backend) => backend.measure(&clusters).await,
            What::Directory(directory) => directory.measure(&clusters).await,
            What::Teams(teams) => teams.measure(&clusters).await,
            What::Search => search::measure(&clusters, rounds(5)).await,
            What::Conversations => conversations::measure(&clusters, rounds(5)).await,
            What::Spam => spam::measure(&clusters, rounds(5)).await,
            What::Web { against } => web::measure(&clusters, clusters.of_other(against)?, rounds(3)).await,
            What::Kills => gap::measure(&clusters, Ending::Killed, rounds(30)).await.map(drop),
            What::Drains => gap::measure(&clusters, Ending::Drained, rounds(10)).await.map(drop),
            What::Resumes { ending } => resumed::measure(&clusters, ending, rounds(10)).await,
            What::Stops => gap::measure(&clusters, Ending::Stopped, rounds(10)).await.map(drop),
        }
    };
    // Returning from here also stops the servers.
    let mut term = signal(SignalKind::terminate())?;
    let clients = tokio::task::LocalSet::new();
    tokio::select! {
        measured = clients.run_until(measured) => measured,
        _ = tokio::signal::ctrl_c() => Err("interrupted".into()),
        _ = term.recv() => Err("terminated by SIGTERM".into()),
    }
}

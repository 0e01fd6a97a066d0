//! Whether a cluster stays level while sessions and rooms come and go. What is online at once does not grow, so a node that grows
//! keeps something that has ended.

use std::cell::Cell;
use std::time::Duration;

use clap::{Args, value_parser};
use conclave_xmpp::archive::SEARCH_FIELDS;
use conclave_xmpp::ns;
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::{Instant, interval, sleep_until};

use super::schedule::{DevicePlan, Schedule};
use super::server::{Candidate, Server, SetUp};
use super::visitor::Visitor;
use super::{Day, stanzas};
use crate::accounts::CLIENTS_AT_ONCE;
use crate::cluster::{Clusters, MeasuredCluster};
use crate::figures::Distribution;
use crate::slot::Slot;
use crate::web::{Port, RECORD_BYTES};
use crate::{Result, room, search};

const SETTINGS: [(&str, &str); 1] = [("CONCLAVE_GUESTS", "true")];

/// One visit in this many does each of these things.
const VISITS_PER_ROOM: usize = 2;
const VISITS_PER_SEARCH: usize = 2;
const VISITS_PER_UPLOAD: usize = 5;

/// Enough that the rooms' histories are full within the first hour.
const MESSAGES_PER_ROOM_AND_VISIT: usize = 2;

/// The table has at most this many rows after the first.
const ROWS: usize = 24;

/// Growth compares the medians of two windows, because memory also rises and falls with each checkpoint. A window is the run's
/// length divided by this.
const WINDOWS: usize = 12;

#[derive(Args)]
pub struct Churn {
    /// How long the churn lasts
    #[arg(long, value_name = "NUMBER", default_value_t = 120, value_parser = value_parser!(u16).range(2..))]
    minutes: u16,
    /// The logins of accounts in a minute. Each resumes once, and brings a guest; some also create a room, search or upload
    #[arg(long, value_name = "NUMBER", default_value_t = 60, value_parser = value_parser!(u16).range(1..=6000))]
    visits: u16,
}

struct Site<'a> {
    server: &'a Server,
    schedule: &'a Schedule,
    files: Port,
    /// The room of the guests.
    lobby: String,
}

impl Churn {
    pub async fn measure(&self, clusters: &Clusters) -> Result<()> {
        let schedule = Schedule::new(&Day::default(), &[]);
        let candidate = Candidate::conclave(clusters, SetUp { nodes: 3, settings: &SETTINGS, ..SetUp::default() });
        let server = candidate.start(&schedule).await?;

        let outcome = self.run(&server, &schedule).await;
        server.kill();
        outcome
    }

    async fn run(&self, server: &Server, schedule: &Schedule) -> Result<()> {
        let site = Site { server, schedule, files: Port::of(server.cluster()?)?, lobby: room::address("lobby") };
        let logins = stream::iter(0..schedule.people.accounts).map(|person| site.log_in(site.desktop(person), person));
        let mut residents: Vec<Visitor> = logins.buffered(CLIENTS_AT_ONCE).try_collect().await?;

        let [host, ..] = &mut residents[..] else { return Err("the schedule has no people".into()) };
        create_room(host, &site.lobby, &[("muc#roomconfig_guests", "participants")]).await?;

        let finished = Cell::new(0);
        let start = Instant::now();
        let pause = Duration::from_secs(60) / u32::from(self.visits);
        let visit = async |number: u32| {
            sleep_until(start + pause * number).await;
            site.visit(number as usize).await.map(|()| finished.set(finished.get() + 1))
        };
        let visits = stream::iter(0..).map(visit).buffer_unordered(CLIENTS_AT_ONCE).try_collect::<()>();

        tokio::select! {
            ended = try_join_all(residents.iter_mut().map(Visitor::listen)) => ended.map(drop),
            ended = visits => ended,
            watched = watch_samples(server.cluster()?, self.minutes, &finished) => watched,
        }
    }
}

impl<'a> Site<'a> {
    fn desktop(&self, person: usize) -> &'a DevicePlan {
        &self.schedule.devices[2 * person]
    }

    /// Returns a device that has joined its rooms. `number` must be unique.
    async fn log_in(&self, plan: &DevicePlan, number: usize) -> Result<Visitor<'a>> {
        let jid = format!("{}/app.{number}", stanzas::account(plan.person));
        let mut device = Visitor::log_in(self.server, &jid, number).await?;

        device.go_online().await?;
        for room in &plan.rooms {
            device.join(&stanzas::room(*room)).await?;
        }
        Ok(device)
    }

    async fn visit(&self, count: usize) -> Result<()> {
        let people = self.schedule.people.accounts;
        let plan = self.desktop(count % people);
        let number = people + count;
        let mut device = self.log_in(plan, number).await?;

        for room in plan.rooms.repeat(MESSAGES_PER_ROOM_AND_VISIT) {
            device.say(&stanzas::room(room)).await?;
        }
        device.reconnect().await?;

        if count.is_multiple_of(VISITS_PER_ROOM) {
            let room = room::address(&format!("meeting{count}"));
            create_room(&mut device, &room, &[]).await?;
            device.say(&room).await?;
            device.leave(&room).await?;
        }
        if let Some(room) = plan.rooms.first().filter(|_| count % VISITS_PER_SEARCH == 1) {
            device.request("set", &stanzas::room(*room), &search::filter(SEARCH_FIELDS[0], "fox")).await?;
        }
        if count.is_multiple_of(VISITS_PER_UPLOAD) {
            self.upload(&mut device).await?;
        }

        device.log_out().await?;
        self.visit_as_guest(number).await
    }

    async fn upload(&self, device: &mut Visitor<'_>) -> Result<()> {
        let answer = device.request("get", Slot::SERVICE, &Slot::payload(RECORD_BYTES)).await?;
        let slot = Slot::of(&answer.to_string(), RECORD_BYTES)?;
        self.files.begin_upload(&slot).await?.finish_upload(RECORD_BYTES, None).await
    }

    async fn visit_as_guest(&self, number: usize) -> Result<()> {
        let mut guest = Visitor::log_in(self.server, "localhost/guest", number).await?;
        guest.join(&self.lobby).await?;
        guest.say(&self.lobby).await?;
        guest.log_out().await
    }
}

/// The room is temporary.
async fn create_room(owner: &mut Visitor<'_>, room: &str, options: &[(&str, &str)]) -> Result<()> {
    owner.join(room).await?;
    let query = format!("<query xmlns='{}'>{}</query>", ns::MUC_OWNER, stanzas::configuration(options));
    owner.request("set", room, &query).await.map(drop)
}

/// The means over the nodes.
struct Sample {
    anonymous_megabytes: f64,
    state_megabytes: f64,
    open_files: f64,
    threads: f64,
}

impl Sample {
    fn take(cluster: &MeasuredCluster) -> Result<Sample> {
        let processes = cluster.processes();
        let nodes = cluster.nodes.len() as f64;
        Ok(Sample {
            anonymous_megabytes: processes.anonymous_megabytes()? / nodes,
            state_megabytes: cluster.state_bytes()? as f64 / 1e6 / nodes,
            open_files: processes.open_files()? as f64 / nodes,
            threads: processes.threads()? as f64 / nodes,
        })
    }
}

/// Prints the samples as they come, and then the growth in the second half. A cluster that falls behind finishes fewer `visits`.
async fn watch_samples(cluster: &MeasuredCluster, minutes: u16, visits: &Cell<usize>) -> Result<()> {
    let minutes = usize::from(minutes);
    println!("The mean of the nodes, pids {}:", cluster.processes());
    println!("  minute    visits  anonymous MB    state MB  open files     threads");

    let mut ticks = interval(Duration::from_secs(60));
    let mut samples = Vec::new();
    for minute in 0..=minutes {
        ticks.tick().await;
        let sample = Sample::take(cluster)?;
        if minute.is_multiple_of(minutes.div_ceil(ROWS)) {
            let Sample { anonymous_megabytes, state_megabytes, open_files, threads } = sample;
            let visits = visits.get();
            println!("{minute:8}{visits:10}{anonymous_megabytes:14.1}{state_megabytes:12.1}{open_files:12.0}{threads:12.0}");
        }
        samples.push(sample);
    }

    print_growth("anonymous memory", &samples, |sample| sample.anonymous_megabytes);
    print_growth("state on disk", &samples, |sample| sample.state_megabytes);
    Ok(())
}

fn print_growth(what: &str, samples: &[Sample], megabytes: fn(&Sample) -> f64) {
    let last = samples.len() - 1;
    let window = last.div_ceil(WINDOWS);
    let [middle, end] = [last / 2, last].map(|end| {
        let values = samples[end + 1 - window..=end].iter().map(megabytes);
        Distribution::new(values, "").median()
    });

    println!("{what} in the second half: from {middle:.1} to {end:.1} MB, {:+.1}%", 100.0 * (end / middle - 1.0));
}

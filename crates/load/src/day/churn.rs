//! Whether a cluster stays level while sessions and rooms come and go. What is online at once does not grow, so a node that grows
//! keeps something that has ended.

mod samples;

use std::cell::Cell;
use std::time::Duration;

use clap::{Args, value_parser};
use conclave_xmpp::archive::SEARCH_FIELDS;
use conclave_xmpp::ns;
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::{Instant, sleep_until};

use super::schedule::{DevicePlan, Schedule};
use super::server::{Candidate, Server, SetUp};
use super::visitor::Visitor;
use super::{Day, stanzas};
use crate::accounts::CLIENTS_AT_ONCE;
use crate::cluster::Clusters;
use crate::slot::Slot;
use crate::web::client::{Port, RECORD_BYTES};
use crate::{Result, room, search};

const SETTINGS: [(&str, &str); 1] = [("CONCLAVE_GUESTS", "true")];

/// One visit in this many does each of these things.
const VISITS_PER_ROOM: usize = 2;
const VISITS_PER_SEARCH: usize = 2;
const VISITS_PER_UPLOAD: usize = 5;

/// Enough that the rooms' histories are full within the first hour.
const MESSAGES_PER_ROOM_AND_VISIT: usize = 2;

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
            watched = samples::watch(server.cluster()?, self.minutes, &finished) => watched,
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

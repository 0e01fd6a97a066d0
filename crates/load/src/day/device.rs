//! One device: it follows its plan, and reacts to what it receives.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_xmpp::{Element, FullJid, ns};
use futures_util::stream::{FuturesUnordered, iter};
use futures_util::{StreamExt as _, TryStreamExt as _};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::clock::Clock;
use super::inbox::{Arrival, Inbox};
use super::schedule::{Action, Chat, DevicePlan, Schedule, Step};
use super::server::Server;
use super::session::Session;
use super::stanzas;
use super::tally::{Event, Tally};
use crate::Result;
use crate::accounts::CLIENTS_AT_ONCE;
use crate::client::entering;

/// A message or an answer that takes longer counts as lost.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// How long a device listens for duplicates and errors after the end of the schedule.
const LINGER: Duration = Duration::from_secs(1);

pub struct Device<'a> {
    plan: &'a DevicePlan,
    schedule: &'a Schedule,
    tally: &'a Tally,
    session: Session<'a>,
    inbox: Inbox<'a>,
    /// Messages whose marker was due before they arrived.
    overdue_markers: BTreeSet<usize>,
    /// By the JID of an archive: the id up to which the device has all messages.
    last_ids: BTreeMap<String, String>,
    /// While false, a live message may follow a gap, and must not advance `last_ids`.
    is_caught_up: bool,
    is_away: bool,
    roster_version: String,
    /// The number of IQs and joins that await their answer.
    unanswered: usize,
    ids_used: usize,
}

pub async fn log_in_all<'a>(schedule: &'a Schedule, server: &'a Server, tally: &'a Tally) -> Result<Vec<Device<'a>>> {
    let logins = iter(&schedule.devices).map(|plan| Device::new(plan, schedule, server, tally));
    logins.buffer_unordered(CLIENTS_AT_ONCE).try_collect().await
}

pub async fn play_all(devices: &mut [Device<'_>], clock: Clock<'_>) -> Result<()> {
    let playing: FuturesUnordered<_> = devices.iter_mut().map(|device| device.play(clock)).collect();
    playing.try_collect().await
}

impl<'a> Device<'a> {
    /// Returns a device that is logged in and has joined its rooms.
    async fn new(plan: &'a DevicePlan, schedule: &'a Schedule, server: &'a Server, tally: &'a Tally) -> Result<Device<'a>> {
        let jid = FullJid::parse(&format!("{}/{}", stanzas::account(plan.person), plan.resource))?;
        let mut device = Device {
            plan,
            schedule,
            tally,
            session: Session::open(server, plan.door, jid).await?,
            inbox: Inbox::new(&plan.expected),
            overdue_markers: BTreeSet::new(),
            last_ids: BTreeMap::new(),
            is_caught_up: false,
            is_away: false,
            roster_version: String::new(),
            unanswered: 0,
            ids_used: 0,
        };
        device.catch_up().await?;
        Ok(device)
    }

    async fn play(&mut self, clock: Clock<'_>) -> Result<()> {
        self.follow_plan(clock).await.map_err(|error| format!("{}: {error}", self.session.jid).into())
    }

    async fn follow_plan(&mut self, clock: Clock<'_>) -> Result<()> {
        for step in &self.plan.steps {
            while self.receive(clock.instant(step.at)).await? {}
            self.act(step, clock).await?;
        }
        while self.receive(clock.instant(self.schedule.end()) + LINGER).await? {}

        let deadline = Instant::now() + WAIT_MAX;
        while let Some(number) = self.inbox.first_missing() {
            if !self.receive(deadline).await? {
                return Err(format!("a message was lost: {}", stanzas::text(number, &self.schedule.messages[number])).into());
            }
        }
        Ok(())
    }

    async fn act(&mut self, step: &Step, clock: Clock<'_>) -> Result<()> {
        match step.action {
            Action::Type(number) => {
                let state = stanzas::composing(self.schedule.messages[number].to, &self.next_id());
                self.send(Event::ChatState, state).await
            }
            Action::Send(number) => {
                let message = &self.schedule.messages[number];
                let event = if matches!(message.to, Chat::Room(_)) { Event::RoomMessage } else { Event::DirectMessage };
                self.tally.record_send(number, clock.instant(step.at));
                self.send(event, stanzas::text(number, message)).await
            }
            Action::Read(number) => self.mark_displayed(number).await,
            Action::ChangeStatus => {
                self.is_away = !self.is_away;
                self.send(Event::Status, self.presence()).await
            }
            Action::LogOut { until } => {
                self.log_out().await?;
                sleep_until(clock.instant(until)).await;

                self.tally.count(Event::Login);
                self.session.reopen().await?;
                self.catch_up().await
            }
            Action::Disconnect { until } => {
                self.session.disconnect().await?;
                // The phone returns even during a pause, which could outlast its session.
                sleep_until(clock.instant(step.at) + (until - step.at)).await;

                self.tally.count(Event::Resumption);
                self.session.resume().await
            }
        }
    }

    /// Everything that follows the binding of a resource.
    async fn catch_up(&mut self) -> Result<()> {
        let account = stanzas::account(self.plan.person);
        let rooms: Vec<String> = self.plan.rooms.iter().copied().map(stanzas::room).collect();
        let disco = format!("<query xmlns='{}'/>", ns::DISCO_INFO);

        self.request("get", "localhost", &disco).await?;
        self.request("set", &account, "<enable xmlns='urn:xmpp:carbons:2'/>").await?;
        self.request("get", &account, &format!("<query xmlns='{}' ver='{}'/>", ns::ROSTER, self.roster_version)).await?;
        self.await_answers().await?;

        self.session.send(self.presence()).await?;
        for room in &rooms {
            self.request("get", room, &disco).await?;
            self.session.send(entering(room, self.plan.person, 0)).await?;
            self.unanswered += 1;
        }
        self.await_answers().await?;

        for archive in rooms.iter().chain([&account]) {
            self.query_archive(archive).await?;
        }
        self.await_answers().await?;
        self.is_caught_up = true;
        Ok(())
    }

    /// Reads what is in flight first, because a server may bounce or redirect what a closed session has not acknowledged.
    async fn log_out(&mut self) -> Result<()> {
        self.is_caught_up = false;
        self.session.send("<presence type='unavailable'/>".to_owned()).await?;
        self.request("get", "localhost", "<ping xmlns='urn:xmpp:ping'/>").await?;
        self.await_answers().await?;
        self.session.close().await
    }

    async fn await_answers(&mut self) -> Result<()> {
        let deadline = Instant::now() + WAIT_MAX;
        while self.unanswered > 0 {
            if !self.receive(deadline).await? {
                return Err(format!("{} requests have no answer after {} s", self.unanswered, WAIT_MAX.as_secs()).into());
            }
        }
        Ok(())
    }

    /// Handles one element. Returns false if the deadline passes first.
    async fn receive(&mut self, deadline: Instant) -> Result<bool> {
        let Ok(element) = timeout_at(deadline, self.session.next()).await else { return Ok(false) };
        if element.is_err() && self.session.is_cut_off() {
            self.session.resume().await?;
            return Ok(true);
        }
        let element = element?;

        match (element.name(), element.attribute("type")) {
            (_, Some("error")) => return Err(format!("the server refused a stanza: {element}").into()),
            ("r", _) => {
                self.tally.count(Event::AckRequest);
                self.session.acknowledge().await?;
            }
            ("a", _) => {
                self.tally.count(Event::Ack);
                self.session.forget_acknowledged(&element)?;
            }
            ("presence", _) => self.tally.count(Event::Presence),
            // The subject completes a join.
            ("message", _) if element.child("subject", ns::CLIENT).is_some() => self.count_answer(&element)?,
            ("message", _) => self.handle_message(&Arrival::of(&element)).await?,
            ("iq", Some("result")) => self.handle_result(&element).await?,
            _ => return Err(format!("unexpected element: {element}").into()),
        }
        Ok(true)
    }

    async fn handle_result(&mut self, result: &Element) -> Result<()> {
        if let Some(version) = result.child("query", ns::ROSTER).and_then(|roster| roster.attribute("ver")) {
            self.roster_version = version.to_owned();
        }
        if result.child("fin", ns::MAM).is_some_and(|fin| fin.attribute("complete") != Some("true")) {
            let account = stanzas::account(self.plan.person);
            self.query_archive(result.attribute("from").unwrap_or(&account)).await?;
        }
        self.count_answer(result)
    }

    fn count_answer(&mut self, answer: &Element) -> Result<()> {
        self.unanswered = self.unanswered.checked_sub(1).ok_or_else(|| format!("an answer without a request: {answer}"))?;
        Ok(())
    }

    async fn handle_message(&mut self, arrival: &Arrival<'_>) -> Result<()> {
        if let Some((archive, id)) = arrival.archive.zip(arrival.archive_id)
            && (self.is_caught_up || !arrival.is_live)
        {
            self.last_ids.insert(archive.to_owned(), id.to_owned());
        }

        let number = arrival.number();
        self.tally.count(match number {
            _ if !arrival.is_live => Event::ArchiveResult,
            Some(_) => Event::Delivery,
            None => Event::Notification,
        });
        let Some(number) = number else { return Ok(()) };
        if !self.inbox.insert(number, arrival)? {
            return Ok(());
        }

        let message = &self.schedule.messages[number];
        if arrival.is_live && message.author != self.plan.person {
            self.tally.record_delivery(number, self.session.connected);
        }
        if arrival.is_live && message.to == Chat::Person(self.plan.person) {
            let receipt = stanzas::receipt(Chat::Person(message.author), &self.next_id(), &stanzas::message_id(number));
            self.send(Event::Marker, receipt).await?;
        }
        if self.is_caught_up && self.overdue_markers.remove(&number) {
            self.mark_displayed(number).await?;
        }
        Ok(())
    }

    async fn mark_displayed(&mut self, number: usize) -> Result<()> {
        let id = self.next_id();
        let Some(archive_id) = self.inbox.archive_id(number) else {
            self.overdue_markers.insert(number);
            return Ok(());
        };

        let message = &self.schedule.messages[number];
        let marker = match message.to {
            Chat::Room(_) => stanzas::marker(message.to, &id, archive_id),
            Chat::Person(_) => stanzas::marker(Chat::Person(message.author), &id, &stanzas::message_id(number)),
        };
        self.send(Event::Marker, marker).await
    }

    async fn query_archive(&mut self, archive: &str) -> Result<()> {
        self.request("set", archive, &stanzas::archive_query(archive, self.last_ids.get(archive))).await
    }

    async fn request(&mut self, kind: &str, to: &str, payload: &str) -> Result<()> {
        let id = self.next_id();
        self.unanswered += 1;
        self.session.send(format!("<iq type='{kind}' to='{to}' id='{id}'>{payload}</iq>")).await
    }

    async fn send(&mut self, event: Event, stanza: String) -> Result<()> {
        self.tally.count(event);
        self.session.send(stanza).await
    }

    fn presence(&self) -> String {
        format!("<presence>{}</presence>", if self.is_away { "<show>away</show>" } else { "" })
    }

    fn next_id(&mut self) -> String {
        self.ids_used += 1;
        format!("{}-{:05}-{:022}", self.plan.resource, self.plan.person, self.ids_used)
    }
}

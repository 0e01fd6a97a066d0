//! What the clients of any XMPP server do in a comparison. Each step returns the number of its units, when all have arrived.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::Result;
use crate::client::{Ear, LoadClient, Mark, entering, leaving, message, of_owner};
use crate::peers;
use crate::room::address;

/// Messages of history for a client that comes and goes.
const HISTORY: usize = 20;

/// How long a server may take for what was said in one turn.
const TALK_MAX: Duration = Duration::from_secs(300);

/// A message's number is this times the number of its sender, plus a count.
const OF_SENDER: usize = 10_000;

/// Clients that are logged in, spread over the nodes.
#[derive(Default)]
pub struct Crowd {
    clients: Vec<LoadClient>,
    /// The number of clients that have their own account. The others share the accounts of `conclave dev`.
    accounts: usize,
    /// The rooms that the first clients have joined, the same number in each.
    rooms: Vec<String>,
    occupants: usize,
    /// Whether the clients enable resumption. Only [`Crowd::talk`] sends acknowledgements.
    is_resumable: bool,
}

impl Crowd {
    pub fn new(is_resumable: bool) -> Crowd {
        Crowd { is_resumable, ..Crowd::default() }
    }

    /// Registers an account for each of `clients` clients. Other servers are slow if one account has hundreds of sessions.
    pub async fn register(&mut self, door: SocketAddr, clients: usize) -> Result<()> {
        while self.accounts < clients {
            peers::register(door, &format!("u{}", self.accounts)).await?;
            self.accounts += 1;
        }
        Ok(())
    }

    /// Logs in clients, one at a time, until there are `clients`. The units are logins.
    pub async fn grow_to(&mut self, doors: &[SocketAddr], clients: usize) -> Result<usize> {
        let numbers = self.clients.len()..clients;
        for number in numbers.clone() {
            let door = doors[number % doors.len()];
            let mut client = match number < self.accounts {
                true => LoadClient::bind_as(door, &format!("u{number}"), number).await?,
                false => LoadClient::bind(door, number).await?,
            };

            if self.is_resumable {
                client.enable().await?;
            }
            self.clients.push(client);
        }
        Ok(numbers.len())
    }

    /// Fills new rooms; all but the owners enter at once. The units are presences.
    pub async fn enter(&mut self, name: &str, rooms: usize, occupants: usize) -> Result<usize> {
        (self.rooms, self.occupants) = ((0..rooms).map(|number| address(&format!("{name}-{number}"))).collect(), occupants);
        for (room, clients) in self.rooms.iter().zip(self.clients.chunks_mut(occupants)) {
            clients[0].enter(room, 0).await?;
            let enters = clients.iter_mut().enumerate().map(|(number, client)| async move {
                if number > 0 {
                    client.mouth.write_all(entering(room, number, 0).as_bytes()).await?;
                }
                for _ in usize::from(number == 0)..occupants {
                    client.ear.until("</presence>").await?;
                }
                Result::Ok(())
            });
            try_join_all(enters).await?;
        }
        Ok(rooms * occupants * occupants)
    }

    /// The owners destroy the rooms.
    pub async fn leave(&mut self) -> Result<()> {
        for (room, clients) in std::mem::take(&mut self.rooms).iter().zip(self.clients.chunks_mut(self.occupants.max(1))) {
            clients[0].mouth.write_all(of_owner(room, "<destroy/>").as_bytes()).await?;
            try_join_all(clients.iter_mut().map(|client| client.ear.until("</presence>"))).await?;
            clients[0].ping("localhost").await?;
        }
        Ok(())
    }

    /// `senders` occupants of each room send for a time, each with `window` messages in flight. The units are deliveries.
    pub async fn talk(&mut self, senders: usize, window: usize, lasts: Duration) -> Result<usize> {
        let (until, said, heard) = (Instant::now() + lasts, &Cell::new(0), &Cell::new(0));
        let (rooms, occupants) = (&self.rooms, self.occupants);
        let talks = self.clients.iter_mut().take(rooms.len() * occupants).enumerate().map(|(own, client)| async move {
            let (mut may_say, mut count) = (if own % occupants < senders { window } else { 0 }, 0);
            loop {
                if may_say > 0 && Instant::now() < until {
                    let numbers = (count..count + may_say).map(|count| (own * OF_SENDER + count % OF_SENDER) as u32);
                    let lines: String = numbers.map(|number| message(&rooms[own / occupants], number)).collect();
                    said.set(said.get() + may_say);
                    client.mouth.write_all(lines.as_bytes()).await?;
                }
                (count, may_say) = (count + may_say, 0);
                let is_asked = hear(&mut client.ear, |number| {
                    heard.set(heard.get() + 1);
                    may_say += usize::from(number as usize / OF_SENDER == own);
                })
                .await?;

                if is_asked {
                    client.acknowledge().await;
                }
            }
        });
        let is_over = async {
            sleep_until(until).await;
            all_heard(heard, || said.get() * occupants).await
        };
        first_of(try_join_all(talks), is_over).await
    }

    /// Sends `messages` messages at a constant rate, round-robin over the rooms. The units are messages.
    pub async fn say(&mut self, messages: usize, every: Duration) -> Result<usize> {
        let (rooms, occupants, heard) = (&self.rooms, self.occupants, &Cell::new(0));
        let seated = self.clients.iter_mut().take(rooms.len() * occupants);
        let (ears, mut mouths): (Vec<_>, Vec<_>) = seated.map(|client| (&mut client.ear, &mut client.mouth)).unzip();
        let listens = ears.into_iter().map(|ear| async move {
            loop {
                hear(ear, |_| heard.set(heard.get() + 1)).await?;
            }
        });
        let speaks = async {
            let began = Instant::now();
            for number in 0..messages {
                sleep_until(began + every * number as u32).await;
                let (room, occupant) = (number % rooms.len(), number / rooms.len() % occupants);
                mouths[room * occupants + occupant].write_all(message(&rooms[room], number as u32).as_bytes()).await?;
            }
            all_heard(heard, || messages * occupants).await.map(|_| messages)
        };
        first_of(try_join_all(listens), speaks).await
    }

    /// One more client enters the first room, reads its history and leaves, again and again for a time. The units are these visits.
    pub async fn come_and_go(&mut self, lasts: Duration) -> Result<usize> {
        let (until, room, number) = (Instant::now() + lasts, &self.rooms[0], self.occupants);
        let (seated, others) = self.clients.split_at_mut(number);
        let (left, visitor) = (&Cell::new(0), &mut others[0]);
        let listens = seated.iter_mut().map(|client| async move {
            loop {
                client.ear.until("type='unavailable'").await?;
                left.set(left.get() + 1);
            }
        });
        let visits = async {
            let mut visits = 0;
            while Instant::now() < until {
                visitor.exchange(&entering(room, number, HISTORY), "<subject").await?;
                visitor.exchange(&leaving(room, number), "</presence>").await?;
                visits += 1;
            }
            all_heard(left, || visits * number).await.map(|_| visits)
        };
        let visits = first_of(try_join_all(listens), visits).await?;
        try_join_all(seated.iter_mut().map(|client| client.ear.until("</presence>"))).await?;
        Ok(visits)
    }
}

/// Reads once, and calls `each` with the number of each message. Returns whether the server has asked for an acknowledgement.
async fn hear(ear: &mut Ear, mut each: impl FnMut(u32)) -> Result<bool> {
    let (is_open, mut is_refused) = (ear.read().await?, false);
    let mut is_asked = false;
    ear.marks(|mark| match mark {
        Mark::Message(number) => each(number),
        Mark::Refused(_) => is_refused = true,
        Mark::Request => is_asked = true,
        Mark::Left(_) => {}
    });
    if is_open && !is_refused { Ok(is_asked) } else { Err("the server rejected a message or closed a stream".into()) }
}

async fn all_heard(heard: &Cell<usize>, wanted: impl Fn() -> usize) -> Result<usize> {
    let waits = async {
        while heard.get() < wanted() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(TALK_MAX, waits).await.map_err(|_| format!("only {} of {} stanzas have arrived", heard.get(), wanted()))?;
    Ok(heard.get())
}

/// The listeners end only with an error.
async fn first_of(listeners: impl Future<Output = Result<Vec<()>>>, work: impl Future<Output = Result<usize>>) -> Result<usize> {
    tokio::select! {
        ended = listeners => ended.and(Err("the clients have stopped receiving".into())),
        units = work => units,
    }
}

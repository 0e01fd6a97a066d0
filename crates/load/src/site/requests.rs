//! A client with many IQs in flight, and the count of their answers.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, timeout_at};

use super::data::{log_in, skip_received};
use super::nodes::{NODES, SiteCluster};
use super::table::{Figure, Table};
use crate::Result;
use crate::client::{ANSWER_MAX, LoadClient, between};

/// A node stops reading from a session with this many unanswered requests.
const IN_FLIGHT_MAX: usize = 64;

pub struct Requester {
    pub client: LoadClient,
    /// When each unanswered request was sent, by its id.
    in_flight: BTreeMap<usize, Instant>,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Result,
    Wait,
    OtherError,
}

pub struct Answer {
    pub id: usize,
    pub kind: Kind,
    pub took: Duration,
    pub stanza: String,
}

impl Requester {
    /// The accounts take the nodes in turn.
    pub async fn log_in(cluster: &SiteCluster, account: usize) -> Result<Requester> {
        let mut client = log_in(cluster, NODES[account % NODES.len()], account).await?;
        skip_received(&mut client).await?;
        Ok(Requester { client, in_flight: BTreeMap::new() })
    }

    pub fn has_capacity(&self) -> bool {
        self.in_flight.len() < IN_FLIGHT_MAX
    }

    pub fn is_waiting(&self) -> bool {
        !self.in_flight.is_empty()
    }

    pub async fn send(&mut self, id: usize, iq_type: &str, to: &str, payload: &str) -> Result<()> {
        let iq = format!("<iq type='{iq_type}' id='{id}' to='{to}'>{payload}</iq>");
        self.in_flight.insert(id, Instant::now());

        let written = timeout_at(self.deadline(), self.client.mouth.write_all(iq.as_bytes())).await;
        Ok(written.map_err(|_| "the node has stopped reading requests")??)
    }

    /// Skips all other stanzas. Cancelling it loses no answer.
    pub async fn answer(&mut self) -> Result<Answer> {
        loop {
            while let Some(stanza) = self.client.ear.take_element()? {
                if stanza.starts_with("<stream:error") {
                    return Err(format!("the node ended the stream: {stanza}").into());
                }
                if let Some(kind) = kind_of(&stanza) {
                    let id = between(&stanza, " id='", "'")?.parse()?;
                    let sent = self.in_flight.remove(&id).ok_or_else(|| format!("a request got a second answer: {stanza}"))?;
                    return Ok(Answer { id, kind, took: sent.elapsed(), stanza });
                }
            }

            let read = timeout_at(self.deadline(), self.client.ear.read()).await;
            if !read.map_err(|_| format!("a request got no answer in {} s", ANSWER_MAX.as_secs()))?? {
                return Err("the node closed a connection with requests in flight".into());
            }
        }
    }

    fn deadline(&self) -> Instant {
        self.in_flight.values().min().copied().unwrap_or_else(Instant::now) + ANSWER_MAX
    }
}

/// `None` unless the stanza answers an IQ.
fn kind_of(stanza: &str) -> Option<Kind> {
    let (attributes, content) = stanza.strip_prefix("<iq")?.split_once('>')?;
    match between(attributes, " type='", "'").ok()? {
        "result" => Some(Kind::Result),
        "error" if content.contains(" type='wait'") => Some(Kind::Wait),
        "error" => Some(Kind::OtherError),
        _ => None,
    }
}

#[derive(Default)]
pub struct Answers {
    results: usize,
    waits: usize,
    other_errors: usize,
}

impl Answers {
    /// Prints the first error of each kind, because only its text tells the cause.
    pub fn count(&mut self, answer: &Answer) {
        let count = match answer.kind {
            Kind::Result => &mut self.results,
            Kind::Wait => &mut self.waits,
            Kind::OtherError => &mut self.other_errors,
        };
        *count += 1;
        if *count == 1 && answer.kind != Kind::Result {
            println!("  the first such error: {:.500}", answer.stanza);
        }
    }

    pub fn report(&self, what: &str, table: &mut Table) {
        table.add(&format!("{what}, results"), Figure::count(self.results));
        table.add(&format!("{what}, `wait` errors"), Figure::count(self.waits));
        table.add_faults(&format!("{what}, other errors"), self.other_errors);
    }
}

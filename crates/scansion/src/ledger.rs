//! Everything that the clients received, in order, and how the script took it.

use conclave_xmpp::Element;

use crate::expect::satisfies;

/// How many stanzas one play keeps. A script expects a few dozen, and a server that sends without end must not fill the memory.
const ARRIVALS_MAX: usize = 100_000;

/// How the script took a stanza.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// No step has looked at it yet, or a later step may still take it.
    Waiting,
    /// A step looked at it while it waited for another stanza.
    PassedOver,
    /// The script expects it on this line.
    Expected(usize),
    /// The `.extra` file lets it pass on this line.
    Allowed(usize),
    /// It is a copy of an earlier stanza, and the play allows that.
    Repeated,
}

/// A stanza that a client received.
#[derive(Clone, Debug)]
pub struct Arrival {
    /// The client that received it, as an index into the script's clients.
    pub client: usize,
    pub stanza: Element,
    pub fate: Fate,
}

/// All arrivals of one play. Those of each client are in the order in which it received them.
#[derive(Clone, Debug, Default)]
pub struct Arrivals(Vec<Arrival>);

impl Arrivals {
    /// The arrivals of `client`, in order.
    pub fn of(&self, client: usize) -> impl Iterator<Item = &Arrival> {
        self.0.iter().filter(move |arrival| arrival.client == client)
    }

    /// The stanzas that `client` received after the last one that a step took.
    pub fn since_last_match(&self, client: usize) -> Vec<&Element> {
        let all: Vec<&Arrival> = self.of(client).collect();
        let last = all.iter().rposition(|arrival| matches!(arrival.fate, Fate::Expected(_)));
        all[last.map_or(0, |last| last + 1)..].iter().map(|arrival| &arrival.stanza).collect()
    }

    /// Adds a stanza, unless it is a probe for ghosts. Fails if there are too many, and the error is the limit.
    pub(crate) fn enter(&mut self, client: usize, stanza: Element, fate: Fate) -> Result<(), usize> {
        if self.0.len() >= ARRIVALS_MAX {
            return Err(ARRIVALS_MAX);
        }

        if matches!(fate, Fate::Expected(_)) || !is_ghost_probe(&stanza) {
            self.0.push(Arrival { client, stanza, fate });
        }
        Ok(())
    }

    /// The numbers of the client's stanzas that a step may still take.
    pub(crate) fn waiting(&self, client: usize) -> impl Iterator<Item = usize> + use<> {
        self.numbers(client, |fate| fate == Fate::Waiting).into_iter()
    }

    /// The numbers of the client's stanzas that no line of the script expects.
    pub(crate) fn unexpected(&self, client: usize) -> Vec<usize> {
        self.numbers(client, |fate| !matches!(fate, Fate::Expected(_) | Fate::Repeated))
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Whether the client had received the same stanza before. Prosody writes attributes in any order, so `==` would not do.
    pub(crate) fn is_repeat(&self, number: usize) -> bool {
        let Arrival { client, stanza, .. } = &self.0[number];
        let mut earlier = self.0[..number].iter().filter(|earlier| earlier.client == *client);
        earlier.any(|earlier| satisfies(&earlier.stanza, stanza) && satisfies(stanza, &earlier.stanza))
    }

    pub(crate) fn stanza(&self, number: usize) -> &Element {
        &self.0[number].stanza
    }

    pub(crate) fn settle(&mut self, number: usize, fate: Fate) {
        self.0[number].fate = fate;
    }

    fn numbers(&self, client: usize, wanted: impl Fn(Fate) -> bool) -> Vec<usize> {
        (0..self.0.len()).filter(|number| self.0[*number].client == client && wanted(self.0[*number].fate)).collect()
    }
}

/// Conclave sends this to the clients of another server at times that no script can know.
fn is_ghost_probe(stanza: &Element) -> bool {
    stanza.attribute("type") == Some("groupchat")
        && stanza.attribute("id").is_some_and(|id| id.starts_with("ghost-probe-"))
        && stanza.children().all(|child| child.name() == "no-store")
}

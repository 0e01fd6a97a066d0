//! Judges the stanzas that a script does not mention. In the scansion language they never fail a script, but a double is one.

use std::collections::{BTreeMap, BTreeSet};

use conclave_scansion::ledger::Fate;
use conclave_scansion::report::pretty;
use conclave_scansion::{PlayOutcome, StepAction};
use conclave_xmpp::{Element, ns};

/// What each client of a play has received, by the client's name and the gist of the stanza.
pub(super) struct Receipts(BTreeMap<(String, Gist), Vec<Element>>);

/// The parts of a stanza that are the same in each play. Ids of the server and times are not.
#[derive(PartialEq, Eq, PartialOrd, Ord, Clone)]
struct Gist {
    name: String,
    from: Option<String>,
    kind: Option<String>,
    /// Only an id that the script has sent.
    id: Option<String>,
    status_codes: Vec<String>,
}

impl Receipts {
    pub fn of(outcome: &PlayOutcome) -> Receipts {
        let sent = outcome.script.steps.iter().flat_map(|step| step.sent());
        let ids: BTreeSet<&str> = sent.filter_map(|stanza| stanza.attribute("id")).collect();

        let mut receipts: BTreeMap<_, Vec<Element>> = BTreeMap::new();
        for (index, client) in outcome.script.clients.iter().enumerate() {
            for arrival in outcome.ledger.of(index) {
                receipts.entry((client.name.clone(), Gist::of(&arrival.stanza, &ids))).or_default().push(arrival.stanza.clone());
            }
        }
        Receipts(receipts)
    }

    /// Describes a stanza that this play has more or less often than `plain`, the play without a fault.
    pub fn difference_from(&self, plain: &Receipts) -> Option<String> {
        self.0.keys().chain(plain.0.keys()).find_map(|key| {
            let [came, expected] = [self, plain].map(|receipts| receipts.0.get(key).map_or(&[][..], Vec::as_slice));
            let example = came.last().or(expected.last()).filter(|_| came.len() != expected.len())?;

            let (client, came, expected) = (&key.0, came.len(), expected.len());
            Some(format!("{client} received {came} stanzas like this, and {expected} without the kill:\n{}", indented(example)))
        })
    }
}

impl Gist {
    fn of(stanza: &Element, sent_ids: &BTreeSet<&str>) -> Gist {
        let attribute = |name| stanza.attribute(name).map(str::to_owned);
        let statuses = stanza.child("x", ns::MUC_USER).into_iter().flat_map(Element::children);
        Gist {
            name: stanza.name().to_owned(),
            from: attribute("from"),
            kind: attribute("type"),
            id: attribute("id").filter(|id| sent_ids.contains(id.as_str())),
            status_codes: statuses.filter_map(|status| status.attribute("code")).map(str::to_owned).collect(),
        }
    }
}

/// Describes a text that a client has received more often than the script has sent it.
pub(super) fn double(outcome: &PlayOutcome) -> Option<String> {
    let mut sent: BTreeMap<String, usize> = BTreeMap::new();
    for text in outcome.script.steps.iter().flat_map(|step| step.sent()).filter_map(text_of) {
        *sent.entry(text).or_default() += 1;
    }

    for (index, client) in outcome.script.clients.iter().enumerate() {
        let mut left = sent.clone();
        let live = outcome.ledger.of(index).map(|arrival| &arrival.stanza).filter(|stanza| !is_echo(stanza));
        for stanza in live {
            match text_of(stanza).and_then(|text| left.get_mut(&text)) {
                Some(0) => return Some(format!("{} received this message twice:\n{}", client.name, indented(stanza))),
                Some(copies) => *copies -= 1,
                None => {}
            }
        }
    }
    None
}

/// Describes a step that has taken an error although it names none. In the scansion language, a refused join satisfies the step
/// that waits for the own presence.
pub(super) fn unnamed_error(outcome: &PlayOutcome) -> Option<String> {
    for (index, step) in outcome.script.steps.iter().enumerate() {
        let (StepAction::Receive(patterns), Some(client)) = (&step.act, step.client) else { continue };
        for (line, pattern) in patterns.iter().filter(|(_, pattern)| !allows_error(pattern)) {
            let mut taken = outcome.ledger.of(client).filter(|arrival| arrival.fate == Fate::Expected(*line));
            if let Some(error) = taken.find(|arrival| is_error(&arrival.stanza)) {
                let step = format!("{}:{line}: step {}: `{}`", outcome.script.path.display(), index + 1, step.text);
                return Some(format!(
                    "{step}\n  expected:\n{}  but an error came:\n{}",
                    indented(pattern),
                    indented(&error.stanza)
                ));
            }
        }
    }
    None
}

fn allows_error(pattern: &Element) -> bool {
    pattern.attribute("type").is_some() || pattern.child("error", ns::CLIENT).is_some()
}

fn is_error(stanza: &Element) -> bool {
    stanza.attribute("type") == Some("error")
}

fn text_of(stanza: &Element) -> Option<String> {
    stanza.child("body", ns::CLIENT).map(Element::text)
}

/// Whether it is a bounce or a room's history, which each join repeats. The delay of a resumption is from a domain.
fn is_echo(stanza: &Element) -> bool {
    let mut delays = stanza.children().filter(|child| child.is("delay", ns::DELAY));
    is_error(stanza) || delays.any(|delay| delay.attribute("from").is_some_and(|from| from.contains('@')))
}

fn indented(stanza: &Element) -> String {
    pretty(stanza).lines().map(|line| format!("    {line}\n")).collect()
}

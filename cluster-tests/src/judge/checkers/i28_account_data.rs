//! I28: rosters, blocklists and PEP nodes are linearizable, item by item. A client that applies results and pushes in order has the
//! server's state: each result equals the one before it, with the pushes between them.

use std::collections::BTreeMap;

use crate::judge::evidence::{Accounts, DeviceSession, Evidence, Life};
use crate::judge::linearizability::search::{Found, Object, STEPS_MAX, Span, search};
use crate::judge::{AccountEvent, Breach, Findings, HistoryLine, InvariantVerdict, List, Request};

/// One item of a list.
struct Register<'a>(Vec<Span<Access<'a>>>);

struct Access<'a> {
    line: &'a HistoryLine,
    is_write: bool,
    value: Option<&'a String>,
}

impl<'a> Object for Register<'a> {
    type State = Option<&'a String>;
    type Op = Access<'a>;

    fn after(&self, state: &Self::State, access: &Access<'a>) -> Vec<Self::State> {
        if access.is_write || access.value == *state { vec![access.value] } else { Vec::new() }
    }

    fn is_question(&self, access: &Access<'a>) -> bool {
        !access.is_write
    }
}

impl<'a> Register<'a> {
    fn add(&mut self, op: Access<'a>, asked: u64, answered: Option<u64>) {
        // Calls that meet in one microsecond overlap.
        self.0.push(Span { op, invoked: 2 * asked as usize, returned: answered.map(|at| 2 * at as usize + 1) });
    }
}

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let accounts = &evidence.accounts;
    let mut findings: Findings = accounts.sessions.values().map(|session| of_copies(accounts, session)).collect();
    findings.breaches.extend(refused_writes(accounts));
    let mut gave_up = None;
    for (((account, _), list, key), register) in registers(accounts) {
        let item = format!("{key} in the {list:?} of {account}");
        match search(&register, None, &register.0, STEPS_MAX) {
            Found::Order(order) => findings.checked += order.len(),
            Found::GaveUp => gave_up = Some(format!("the search gave up on {item}")),
            Found::Stuck(stuck) => {
                let written = stuck.order.iter().rfind(|call| register.0[**call].op.is_write);
                let proof: Vec<_> = written.into_iter().chain(&stuck.call).map(|call| register.0[*call].op.line).collect();
                findings.breaches.push(Breach::new(format!("no order explains {item}"), &proof));
            }
        }
    }
    match gave_up {
        Some(why) if findings.breaches.is_empty() => InvariantVerdict::Inconclusive(why),
        _ => findings.verdict("nobody used the data of an account"),
    }
}

/// All writes of the traffic are valid. A server that refused them would be linearizable for nothing.
fn refused_writes(accounts: &Accounts<'_>) -> Vec<Breach> {
    let writes = accounts.calls.values().filter(|call| matches!(call.request, Request::Write { .. }));
    let refused = writes.filter(|call| !accounts.is_deleted(call.life, u64::MAX)).filter_map(|call| {
        let error = call.error.filter(|error| !error.starts_with("wait"))?;
        Some(Breach::new(format!("{} is refused with {error}", call.send), &[call.line]))
    });
    refused.collect()
}

fn registers<'a>(accounts: &Accounts<'a>) -> BTreeMap<(Life<'a>, List, &'a str), Register<'a>> {
    let mut registers = BTreeMap::new();
    for call in accounts.calls.values() {
        if let Request::Write { list, key, value } = call.request {
            let register = registers.entry((call.life, *list, key.as_str())).or_insert(Register(Vec::new()));
            register.add(Access { line: call.line, is_write: true, value: value.as_ref() }, call.line.at, call.done);
        }
    }
    let mut reads = Vec::new();
    for (line, event) in accounts.sessions.values().flat_map(|session| own_events(accounts, session)) {
        if let AccountEvent::Listed { send, list, items } = event
            && *list != List::Subscriptions
        {
            let call = &accounts.calls[send.as_str()];
            items.keys().for_each(|key| _ = registers.entry((call.life, *list, key.as_str())).or_insert(Register(Vec::new())));
            reads.push((call, *list, line, items));
        }
    }
    for ((life, list, key), register) in &mut registers {
        for (call, _, line, items) in reads.iter().filter(|(call, read, ..)| call.life == *life && read == list) {
            register.add(Access { line, is_write: false, value: items.get(*key) }, call.line.at, Some(line.at));
        }
    }
    registers
}

/// The results and pushes of the session's own account, until its deletion begins.
fn own_events<'a>(accounts: &Accounts<'a>, session: &DeviceSession<'a>) -> Vec<(&'a HistoryLine, &'a AccountEvent)> {
    let events = session.events.iter().copied().take_while(|(line, _)| !accounts.is_deleted(session.life, line.at));
    let own = events.filter(|(_, event)| match event {
        AccountEvent::Listed { send, .. } => accounts.is_own_read(send),
        AccountEvent::Pushed { owner, .. } => owner == session.life.0,
        _ => false,
    });
    own.collect()
}

fn of_copies<'a>(accounts: &Accounts<'a>, session: &DeviceSession<'a>) -> Findings {
    let (mut findings, mut copies) = (Findings::default(), BTreeMap::<List, BTreeMap<String, String>>::new());
    for (line, event) in own_events(accounts, session) {
        match event {
            AccountEvent::Pushed { list, key, value, .. } => match (copies.get_mut(list), value) {
                (Some(copy), Some(value)) => _ = copy.insert(key.clone(), value.clone()),
                (Some(copy), None) => _ = copy.remove(key),
                (None, _) => {}
            },
            AccountEvent::Listed { list, items, .. } if *list != List::Keys => {
                let Some(copy) = copies.insert(*list, items.clone()) else { continue };
                findings.checked += 1;
                if copy != *items {
                    let what = format!("the pushes leave {} with the {list:?} {copy:?}", session.name);
                    findings.breaches.push(Breach::new(what, &[line]));
                }
            }
            _ => {}
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    fn read_after(outcome: &str, items: &str) -> String {
        format!("a/1 . write w roster k v\n{outcome}\na/2 . read r a roster\na/2 . listed r roster {items}")
    }

    #[test]
    fn an_acknowledged_write_is_read_and_a_timed_out_one_may_be() {
        let (done, waits) = ("a/1 . done w", "a/1 . failed w wait");
        for (outcome, items) in [(done, "k:v"), (waits, "k:v"), (waits, "")] {
            assert!(judged(&read_after(outcome, items)).passed(), "{outcome}, {items}");
        }
        assert_eq!(breach(&read_after(done, "")), "no order explains k in the Roster of a");
        assert_eq!(breach(&read_after(done, "k:v x:y")), "no order explains x in the Roster of a");
        assert_eq!(breach(&read_after("a/1 . failed w cancel", "")), "w is refused with cancel");
    }

    #[test]
    fn a_push_is_neither_lost_nor_ahead_of_an_older_result() {
        let again = |push, items| format!("a/2 . read r0 a roster\na/2 . listed r0 roster\n{}", read_after(push, items));
        let push = "a/2 . pushed a roster k v";
        assert!(judged(&again(push, "k:v")).passed());
        assert_eq!(breach(&again("", "k:v")), "the pushes leave a/2 with the Roster {}");
        assert_eq!(breach(&again(push, "")), r#"the pushes leave a/2 with the Roster {"k": "v"}"#);
    }
}

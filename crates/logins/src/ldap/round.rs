//! Asks all servers about many accounts, with one bind at each. A server that fails its probe has no vote.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use conclave_xmpp::BareJid;
use futures_util::future::join_all;
use ldap3::SearchEntry;
use tokio::time::{Interval, MissedTickBehavior, interval};

use super::Directory;
use super::connection::{Connection, Search};
use super::disabled::is_disabled;
use super::entry::Query;
use crate::planted::{self, Bug};

/// How many accounts one search names. That stays far below the usual limits of 500 or 1,000 entries.
const ACCOUNTS_PER_SEARCH: usize = 50;

/// The pause between two searches at one server. It leaves a rationed directory most of its capacity for logins.
const SEARCH_PAUSE: Duration = Duration::from_millis(500);

/// After this many failed searches, a round asks that server no more.
const FAILURES_MAX: usize = 3;

/// How many entries of a group one search reads. A larger group is searched by names.
const GROUP_ENTRIES_MAX: i32 = 5_000;

/// An account whose entry a round looks for.
pub struct Sought<'a> {
    pub account: &'a BareJid,
    /// `None` if the account is unbound. Then its name counts.
    pub subject: Option<&'a str>,
}

/// What the servers say about an account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Presence {
    /// The entry with this subject can log in.
    Active(String),
    /// An admin has disabled the entry with this subject. For an unbound account, it may also be outside `ldap_filter`.
    Disabled(String),
    Missing,
    /// A search has failed, the name is ambiguous, or an id is unreadable.
    Unknown,
    /// The servers disagree.
    Disputed,
}

pub struct Round<'a> {
    directory: &'a Directory,
    voters: Vec<Voter>,
    /// In seconds since 1970.
    now: u64,
    /// Why the other servers have no vote.
    pub exclusions: Vec<String>,
}

struct Voter {
    connection: Connection,
    pace: Interval,
    failures: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    ByName,
    ById,
    /// An unbound account belongs to the holder of its name, even if that may not log in today.
    OutsideFilter,
}

/// What one server has shown.
#[derive(Default)]
struct Sightings {
    /// Whether each entry is disabled, by its subject.
    by_subject: HashMap<String, bool>,
    /// The subjects of the entries of each name; `None` for an unreadable one.
    by_name: HashMap<BareJid, BTreeSet<Option<String>>>,
    /// Whether an entry has shown no usable name.
    has_nameless: bool,
    /// The accounts whose search has failed.
    unsearched: BTreeSet<BareJid>,
}

impl Directory {
    /// Fails unless a server passes its probe. `now` is in seconds since 1970.
    pub async fn begin_round(&self, now: u64) -> Result<Round<'_>, String> {
        let servers = self.working_servers().await?;
        let voters = servers.connections.into_iter().map(Voter::new).collect();
        Ok(Round { directory: self, voters, now, exclusions: servers.failures })
    }
}

impl Round<'_> {
    /// The presence of each account among the entries that match `group`, or among all. Fails if no server has kept its vote.
    pub async fn find(&mut self, sought: &[Sought<'_>], group: Option<&str>) -> Result<Vec<Presence>, String> {
        let (directory, now) = (self.directory, self.now);
        let answers = join_all(self.voters.iter_mut().map(|voter| voter.look(directory, sought, group, now))).await;

        let mut all_sightings = Vec::new();
        for (voter, answer) in std::mem::take(&mut self.voters).into_iter().zip(answers) {
            match answer {
                Ok(sightings) => {
                    all_sightings.push(sightings);
                    self.voters.push(voter);
                }
                Err(cause) => self.exclusions.push(cause),
            }
        }

        if all_sightings.is_empty() {
            return Err(self.exclusions.join("; "));
        }
        let verdict = |one| all_sightings.iter().map(|sightings| sightings.presence(one)).reduce(agreed);
        Ok(sought.iter().filter_map(verdict).collect())
    }

    /// Whether any server has an entry that matches `group`.
    pub async fn has_entry_in(&self, group: &str) -> Result<bool, String> {
        let query = &self.directory.query;
        for voter in &self.voters {
            let search = Search::sample(query.restricted(&(query.with_any_name() + group)), 1);
            if !self.directory.search_again(&voter.connection, &search).await?.entries.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The first search that has failed at a server with a vote.
    pub fn failure(&self) -> Option<&str> {
        self.voters.iter().find_map(|voter| voter.failures.first()).map(String::as_str)
    }
}

/// A person is gone only if no server can log it in.
fn agreed(one: Presence, other: Presence) -> Presence {
    match (one, other) {
        (one, other) if one == other => one,
        (Presence::Unknown, _) | (_, Presence::Unknown) => Presence::Unknown,
        (Presence::Missing, disabled @ Presence::Disabled(_)) | (disabled @ Presence::Disabled(_), Presence::Missing) => disabled,
        _ => Presence::Disputed,
    }
}

impl Voter {
    fn new(connection: Connection) -> Voter {
        let mut pace = interval(SEARCH_PAUSE);
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Voter { connection, pace, failures: Vec::new() }
    }

    async fn look(
        &mut self,
        directory: &Directory,
        sought: &[Sought<'_>],
        group: Option<&str>,
        now: u64,
    ) -> Result<Sightings, String> {
        let query = &directory.query;
        let mut sightings = Sightings::default();

        if let Some(group) = group
            && let Ok(entries) = self.search(directory, query.restricted(&(query.with_any_name() + group))).await
        {
            sightings.add(query, &entries, |entry| is_disabled(entry, now));
            return directory.probe_again(&self.connection).await.map(|()| sightings);
        }

        // Directories have an index of names, but seldom one of ids. So only those who seem to be gone are searched again.
        for pass in [Pass::ByName, Pass::ById, Pass::OutsideFilter] {
            let missing = sought.iter().filter(|one| sightings.presence(one) == Presence::Missing);
            let open: Vec<_> = missing.filter_map(|one| Some((one.account, pass.filter(query, one, group)?))).collect();

            for some in open.chunks(ACCOUNTS_PER_SEARCH) {
                let any = format!(
                    "(|{}){}",
                    String::from_iter(some.iter().map(|(_, filter)| filter.as_str())),
                    group.unwrap_or_default()
                );
                let is_excluded = pass == Pass::OutsideFilter;
                let filter = if is_excluded { any } else { query.restricted(&any) };

                match self.search_or_note(directory, filter).await? {
                    Some(entries) => sightings.add(query, &entries, |entry| is_excluded || is_disabled(entry, now)),
                    None => sightings.unsearched.extend(some.iter().map(|(account, _)| BareJid::clone(account))),
                }
            }
        }

        if planted::is(Bug::FirstServerDecides) {
            return Ok(sightings);
        }

        // The server may also have lost its entries during the searches.
        directory.probe_again(&self.connection).await.map(|()| sightings)
    }

    /// `None` if only this search has failed. Fails if the server does.
    async fn search_or_note(&mut self, directory: &Directory, filter: String) -> Result<Option<Vec<SearchEntry>>, String> {
        if self.failures.len() >= FAILURES_MAX {
            return Ok(None);
        }

        match self.search(directory, filter).await {
            Ok(entries) => Ok(Some(entries)),
            Err(cause) => {
                directory.probe_again(&self.connection).await?;
                self.failures.push(cause);
                Ok(None)
            }
        }
    }

    /// Returns all entries that match, or fails.
    async fn search(&mut self, directory: &Directory, filter: String) -> Result<Vec<SearchEntry>, String> {
        self.pace.tick().await;
        let search = Search::bulk(filter, GROUP_ENTRIES_MAX);
        let found = directory.search_again(&self.connection, &search).await?;

        let url = &directory.servers[self.connection.server].url;
        if found.has_more { Err(format!("{url}: a search has met the server's size limit")) } else { Ok(found.entries) }
    }
}

impl Pass {
    /// `None` if this pass skips the account.
    fn filter(self, query: &Query, sought: &Sought, group: Option<&str>) -> Option<String> {
        match (self, sought.subject) {
            (Pass::ById, subject) => subject.map(|subject| query.with_id(subject)),
            (Pass::OutsideFilter, subject) if subject.is_some() || group.is_some() => None,
            (Pass::ByName | Pass::OutsideFilter, _) => sought.account.local().map(|name| query.named(name)),
        }
    }
}

impl Sightings {
    fn add(&mut self, query: &Query, entries: &[SearchEntry], is_out: impl Fn(&SearchEntry) -> bool) {
        for entry in entries {
            let subject = query.id(entry).ok();
            if let Some(subject) = &subject {
                self.by_subject.entry(subject.clone()).or_insert(is_out(entry));
            }

            let names = query.accounts(entry);
            self.has_nameless |= names.is_empty();
            for name in names {
                self.by_name.entry(name).or_default().insert(subject.clone());
            }
        }
    }

    fn presence(&self, sought: &Sought) -> Presence {
        let of_name = Vec::from_iter(self.by_name.get(sought.account).into_iter().flatten());
        let subject = match (sought.subject, &of_name[..]) {
            (Some(subject), _) => Some(subject),
            (None, [Some(subject)]) => Some(subject.as_str()),
            (None, []) if !self.has_nameless => None,
            (None, _) => return Presence::Unknown,
        };

        match subject.and_then(|subject| self.by_subject.get_key_value(subject)) {
            Some((subject, false)) => Presence::Active(subject.clone()),
            Some((subject, true)) => Presence::Disabled(subject.clone()),
            None if of_name.contains(&&None) || self.unsearched.contains(sought.account) => Presence::Unknown,
            None => Presence::Missing,
        }
    }
}

//! When stanzas of remotes may be lost. The gateway reports each such gap to all homes, which repair the seats in remote rooms.
//!
//! A gateway that dies can report nothing. So a gateway that has closed its streams and reported all gaps *marks* its session in
//! the log. The next gateway reports a gap for all domains unless it finds the mark, and clears the mark before it opens a stream.
//! The mark is a presence priority, for which the gateway's session has no other use.

use std::collections::BTreeMap;
use std::ops::Range;

use conclave_accounts::features::remote_rooms::Gap;
use conclave_accounts::{BoundSession, SessionRequest};
use conclave_xmpp::{BareJid, Session};

use crate::delivery::answer::{BoundAt, HomeReply};
use crate::delivery::request::RequestKind;

const MARK: Option<i8> = Some(0);

/// The reports that may wait for shards without a home. A further one stands for all domains.
const REPORTS_MAX: usize = 65_536;

/// The gaps that the homes have yet to hear of, in one period in which a node is the gateway. Times are monotonic milliseconds.
#[derive(Debug, Default)]
pub struct Gaps {
    stage: Stage,
    /// The report of the last gap, by domain and shard.
    unreported: BTreeMap<(Option<BareJid>, u16), Report>,
    last_number: u64,
    /// How many incoming streams each remote has open.
    streams: BTreeMap<BareJid, usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stage {
    #[default]
    ReadingMark,
    ClearingMark,
    Cleared,
}

/// What a new gateway must do next, before it opens its streams.
#[derive(Clone, PartialEq, Debug)]
pub enum Preparation {
    /// Send the [`holder_query`](super::election::holder_query), and call `located`.
    Locate,
    /// Send this from the gateway's session. Call `cleared` if it is done.
    Clear(Box<RequestKind>),
    /// Send these, and call `answered`.
    Report(Vec<Report>),
}

/// A gap for one shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The shard whose home must get the request.
    pub shard: u16,
    domain: Option<BareJid>,
    number: u64,
    noted_at: u64,
    is_refusal: bool,
}

impl Report {
    /// The request for the home.
    pub fn request(&self, now: u64) -> RequestKind {
        let age_ms = now.saturating_sub(self.noted_at);
        RequestKind::Gap(Gap { domain: self.domain.clone(), age_ms, is_refusal: self.is_refusal })
    }
}

impl Gaps {
    /// `None` if the streams may open. `own` is the gateway's session.
    pub fn preparation(&self, own: &Session) -> Option<Preparation> {
        match self.stage {
            Stage::ReadingMark => Some(Preparation::Locate),
            // A mark that the query did not show may be in flight.
            Stage::ClearingMark => Some(Preparation::Clear(Box::new(set_priority(own, None)))),
            Stage::Cleared if self.unreported.is_empty() => None,
            Stage::Cleared => Some(Preparation::Report(self.reports().collect())),
        }
    }

    /// Takes the binding of the gateway's session.
    pub fn located(&mut self, holder: Option<&BoundAt>, shards: Range<u16>, now: u64) {
        debug_assert_eq!(self.stage, Stage::ReadingMark);
        self.stage = Stage::ClearingMark;

        if holder.is_none_or(|at| !at.is_marked) {
            self.note(None, shards, now);
        }
    }

    /// Notes that the log has no mark.
    pub fn cleared(&mut self) {
        debug_assert_eq!(self.stage, Stage::ClearingMark);
        self.stage = Stage::Cleared;
    }

    /// Notes a gap in the stanzas of `domain`, or of all domains. Returns its reports.
    pub fn note(&mut self, domain: Option<&BareJid>, shards: Range<u16>, now: u64) -> Vec<Report> {
        shards.map(|shard| self.add(domain, shard, false, now)).collect()
    }

    /// Notes that the gateway has refused a line of `domain` for `shard`.
    ///
    /// The report of an earlier refusal covers this one, because its repairs query the archives only after its answer. A new
    /// report for each line would never be the last.
    pub fn note_refusal(&mut self, domain: &BareJid, shard: u16, now: u64) {
        let is_covered = self.unreported.get(&(self.within_limit(Some(domain)), shard)).is_some_and(|report| report.is_refusal);
        if !is_covered {
            self.add(Some(domain), shard, true, now);
        }
    }

    fn add(&mut self, domain: Option<&BareJid>, shard: u16, is_refusal: bool, now: u64) -> Report {
        let key = (self.within_limit(domain), shard);
        let is_refusal = is_refusal || self.unreported.get(&key).is_some_and(|former| former.is_refusal);
        self.last_number += 1;

        let report = Report { shard, domain: key.0.clone(), number: self.last_number, noted_at: now, is_refusal };
        self.unreported.insert(key, report.clone());
        report
    }

    fn within_limit(&self, domain: Option<&BareJid>) -> Option<BareJid> {
        domain.filter(|_| self.unreported.len() < REPORTS_MAX).cloned()
    }

    /// Counts an incoming stream. Returns whether the remote has another.
    pub fn stream_opened(&mut self, remote: &BareJid) -> bool {
        let open = self.streams.entry(remote.clone()).or_default();
        *open += 1;
        *open > 1
    }

    /// The reverse of [`Gaps::stream_opened`].
    pub fn stream_ended(&mut self, remote: &BareJid) {
        if let Some(others) = self.streams.remove(remote).map(|open| open - 1).filter(|others| *others > 0) {
            self.streams.insert(remote.clone(), others);
        }
    }

    /// The reports that no home has completed.
    pub fn reports(&self) -> impl Iterator<Item = Report> {
        self.unreported.values().cloned()
    }

    /// Whether the home of `shard` has yet to hear of a gap in the stanzas of `domain`. A later line would hide that gap.
    pub fn is_unreported(&self, domain: &BareJid, shard: u16) -> bool {
        let has_report = |domain: Option<BareJid>| self.unreported.contains_key(&(domain, shard));
        !self.unreported.is_empty() && (has_report(None) || has_report(Some(domain.clone())))
    }

    /// Takes the home's answer.
    pub fn answered(&mut self, report: &Report, verdict: Option<&HomeReply>) {
        let Some(&HomeReply::Notified { is_complete, .. }) = verdict else { return };

        let key = (report.domain.clone(), report.shard);
        if is_complete && self.unreported.get(&key) == Some(report) {
            self.unreported.remove(&key);
        }
    }

    /// The request by which a gateway with closed streams marks its session; `None` if the next gateway must report a gap.
    pub fn mark(&self, own: &Session) -> Option<RequestKind> {
        self.preparation(own).is_none().then(|| set_priority(own, MARK))
    }
}

pub(crate) fn is_marked(bound: &BoundSession) -> bool {
    super::is_own(&bound.session.jid) && bound.priority == MARK
}

fn set_priority(own: &Session, priority: Option<i8>) -> RequestKind {
    debug_assert!(super::is_own(&own.jid), "{} is not the gateway's session", own.jid);
    RequestKind::Session(SessionRequest::Presence { session: own.clone(), priority })
}

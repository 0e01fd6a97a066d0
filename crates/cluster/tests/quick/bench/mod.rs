//! A replica that is the home, and a log that commits when the test tells it to.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

pub mod table;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use conclave_cluster::delivery::EncodedFrame;
use conclave_cluster::delivery::answer::{Answer, HomeReply};
use conclave_cluster::delivery::request::{Request, RequestKind};
use conclave_cluster::feed::{self, EventsInMemory};
use conclave_cluster::home::{Consulting, Counting, HomeOutput, HomeSettings, Job, JobResult, Notice};
use conclave_cluster::shard::entry::ShardEntry;
use conclave_cluster::wire::log::{decode, encode};
use conclave_cluster::{Frame, Replica};
use conclave_meta::{Deletion, FEATURE_LEVEL, Incarnation, Lives, OpenDeletions};
use conclave_muc::archive::{self, ArchivedMessage, InMemory};
use conclave_muc::{ClockTime, Context, Effect, Letter, Service, View};
use conclave_xmpp::{BareJid, Element, FullJid, Session, Stanza, Timestamp, ns};

pub const GRACE_MS: u64 = 1000;

pub const HERE: Incarnation = Incarnation { node: 1, number: 1 };

/// A replica that is the home, and its log.
pub struct Bench {
    pub replica: Replica,
    pub room: BareJid,
    pub context: Context,
    pub log: VecDeque<Vec<u8>>,
    pub index: u64,
    pub number: u64,
    /// The frames of all entries, as edges get them.
    pub frames: Vec<EncodedFrame>,
    /// The last frame, logged or not.
    pub last_frame: EncodedFrame,
    /// The counts of rooms that the test has yet to answer.
    pub counts: VecDeque<Counting>,
    /// The questions to the backend that the test has yet to answer.
    pub questions: VecDeque<Consulting>,
    kept: Vec<ArchivedMessage>,
    /// The archive as the feed reads it. `kept` brings it up to date.
    pub feed: EventsInMemory,
    /// Turns each proposal into the entry that an earlier release would have logged.
    pub rewrite: Option<fn(&mut ShardEntry)>,
}

impl Bench {
    pub fn new() -> Bench {
        Bench::at_level(FEATURE_LEVEL)
    }

    /// The replica is in a cluster of this feature level.
    pub fn at_level(feature_level: u32) -> Bench {
        Bench::start(feature_level, None)
    }

    /// Sets [`Bench::rewrite`] before the first activation.
    pub fn rewriting(rewrite: fn(&mut ShardEntry)) -> Bench {
        Bench::start(FEATURE_LEVEL, Some(rewrite))
    }

    fn start(feature_level: u32, rewrite: Option<fn(&mut ShardEntry)>) -> Bench {
        let service = Service {
            occupants_max: 10,
            history_max: 10,
            groupchat_bytes_max: 1000,
            room_messages_per_second: 2,
            lock_milliseconds: 1000,
            ..Service::default()
        };
        let context = Context {
            now: Timestamp(1_000_000),
            clock: ClockTime::default(),
            service: Arc::new(service),
            rooms_full: false,
            disk_full: false,
        };
        let replica = Replica::new(HomeSettings { grace_ms: GRACE_MS, sessions_per_account_max: 10, feature_level });
        let room = BareJid::parse("r@c").unwrap();
        let mut bench = Bench {
            replica,
            room,
            context,
            log: VecDeque::new(),
            index: 0,
            number: 0,
            frames: Vec::new(),
            last_frame: EncodedFrame::default(),
            counts: VecDeque::new(),
            questions: VecDeque::new(),
            kept: Vec::new(),
            feed: EventsInMemory::default(),
            rewrite,
        };
        bench.run(|replica, out| replica.living(Lives::new([(HERE, true)], 1), out));
        bench.run(|replica, out| replica.begin(HERE, Timestamp(1_000_000), out));
        bench.commit();
        bench
    }

    /// Sends a request to the room. Keeps the proposals, and returns what is delivered at once.
    pub fn ask(&mut self, who: &str, stanza: Element) -> Vec<String> {
        let kind = RequestKind::Room(self.room.clone(), Stanza::from_element(stanza).unwrap().into());
        self.put(who, kind)
    }

    /// Sends the stanzas to the room, and commits after each one.
    pub fn ask_each(&mut self, who: &str, stanzas: impl IntoIterator<Item = Element>) {
        for stanza in stanzas {
            self.ask(who, stanza);
            self.commit_all();
        }
    }

    /// Sends the stanzas to the room, and commits after the last one.
    pub fn ask_together<'a>(&mut self, stanzas: impl IntoIterator<Item = (&'a str, Element)>) -> Vec<String> {
        stanzas.into_iter().for_each(|(who, stanza)| drop(self.ask(who, stanza)));
        self.commit_all()
    }

    /// The session leaves all rooms.
    pub fn leave(&mut self, who: &str) -> Vec<String> {
        self.put(who, RequestKind::LeaveRooms(Vec::new()))
    }

    pub fn put(&mut self, who: &str, kind: RequestKind) -> Vec<String> {
        self.put_by(HERE, session(who), kind)
    }

    /// Like `ask`, for any room, and from a session on another edge.
    pub fn ask_by(&mut self, edge: Incarnation, who: &str, room: &str, stanza: Element) -> Vec<String> {
        let kind = RequestKind::Room(BareJid::parse(room).unwrap(), Stanza::from_element(stanza).unwrap().into());
        self.put_by(edge, session(who), kind)
    }

    /// Sends any request, from a session on another edge.
    pub fn put_by(&mut self, edge: Incarnation, session: Session, kind: RequestKind) -> Vec<String> {
        self.number += 1;
        let request =
            Request { session, generation: 0, login_version: 0, stream: None, number: self.number, floor: self.number, kind };
        let mut out = Vec::new();
        self.replica.request(edge, &request, &self.context, &mut out);
        self.sort(out)
    }

    /// Meta tells the replica which incarnations live.
    pub fn living(&mut self, lives: &[(u32, u32)]) {
        let newest = lives.iter().map(|(node, number)| (Incarnation { node: *node, number: *number }, true));
        self.run(|replica, out| replica.living(Lives::new(newest, 9), out));
    }

    /// Meta tells the replica that only the deletion with this number is open.
    pub fn delete(&mut self, account: BareJid, number: u64) {
        let mut open = OpenDeletions::default();
        open.set(account, Deletion { number, shards: vec![0], keeps_files: false });
        self.replica.note_deleted_accounts(open);
    }

    /// The home's clock moves on until every grace that has begun so far is over.
    pub fn after_grace(&mut self) {
        self.run(|replica, out| replica.tick(5000, Timestamp(1_005_000), out));
    }

    /// The activation ends, and another one begins `later` milliseconds later.
    pub fn begin_again(&mut self, later: u64) {
        self.context.now = self.context.now.plus(later);
        self.replica.end();
        let mut out = Vec::new();
        self.replica.begin(HERE, self.context.now, &mut out);
        self.sort(out);
        self.commit_all();
    }

    /// Commits all proposals, also those that follow from them.
    pub fn commit_all(&mut self) -> Vec<String> {
        let mut delivered = Vec::new();
        while !self.log.is_empty() {
            delivered.extend(self.commit());
        }
        delivered
    }

    pub fn repeat(&mut self, request: &Request) -> Vec<String> {
        let mut out = Vec::new();
        self.replica.request(HERE, request, &self.context, &mut out);
        self.sort(out)
    }

    /// The messages of all archives.
    pub fn kept(&mut self) -> &[ArchivedMessage] {
        for change in self.replica.take_archived() {
            self.feed.apply(&change);
            change.apply_to(&mut self.kept);
        }
        &self.kept
    }

    /// Commits the oldest proposal.
    pub fn commit(&mut self) -> Vec<String> {
        let entry = self.log.pop_front().expect("something is proposed");
        self.index += 1;
        let mut out = Vec::new();
        self.replica.committed(self.index, &entry, 0, &mut out).unwrap();
        self.sort(out)
    }

    /// Calls the replica, and sorts its outputs.
    pub fn run(&mut self, call: impl FnOnce(&mut Replica, &mut Vec<HomeOutput>)) -> Vec<String> {
        let mut out = Vec::new();
        call(&mut self.replica, &mut out);
        self.sort(out)
    }

    /// Ends a job, and sorts the replica's outputs.
    pub fn finish(&mut self, result: JobResult) -> Vec<String> {
        let context = self.context.clone();
        self.run(|replica, out| replica.job_finished(result, &context, out))
    }

    /// Reads the replica's state back from its records, which drops its frames, and proposes an activation.
    pub fn restart(&mut self) {
        let records: Vec<_> = self.replica.shard().freeze().collect();
        self.replica.restore(Some(self.index), &records).unwrap();
        self.run(|replica, out| replica.begin(HERE, Timestamp(0), out));
    }

    fn propose(&mut self, mut bytes: Vec<u8>) {
        if let Some(rewrite) = self.rewrite {
            let mut entry = decode(&bytes).unwrap();
            rewrite(&mut entry);
            bytes = encode(&entry, FEATURE_LEVEL);
        }
        self.log.push_back(bytes);
    }

    /// Sorts the outputs of the replica: keeps proposals, passes every barrier at once, and returns the rest as text.
    pub fn sort(&mut self, out: Vec<HomeOutput>) -> Vec<String> {
        let mut delivered = Vec::new();
        for output in out {
            match output {
                HomeOutput::Propose(entry) => self.propose(entry),
                HomeOutput::Frame(frame) => {
                    delivered.extend(sent(&frame));
                    self.last_frame = EncodedFrame::of(&frame);
                    self.frames.extend(frame.index.map(|_| self.last_frame.clone()));
                }
                HomeOutput::Notice(Notice::Cleared(account, _)) => delivered.push(format!("cleared: {account}")),
                HomeOutput::Notice(Notice::PrivilegeUsed(used)) => {
                    delivered.push(format!("audit {} {:?}", used.action, used.details))
                }
                HomeOutput::Notice(Notice::OwnerActed(_)) => {}
                HomeOutput::Notice(Notice::AbuseReported(report)) => delivered.push(format!("{report:?}")),
                HomeOutput::Notice(Notice::AskMeta(request)) => delivered.push(format!("meta: {request:?}")),
                HomeOutput::Job(Job::Read(reading)) => {
                    let mut messages = self.kept().to_vec();
                    messages.retain(|kept| kept.archive == reading.query.archive);

                    let Ok(answer) = archive::answer(&reading.query, &InMemory(&messages));
                    delivered.extend(answer.iter().map(|stanza| format!("read: {stanza:?}")));
                    delivered.extend(self.finish(JobResult::Read(reading, Ok(answer))));
                }
                HomeOutput::Job(Job::ReadFeed(read)) => {
                    self.kept();
                    let Ok(page) = feed::read(&read.query, read.newest, &self.feed);
                    delivered.push("read: the feed".to_owned());
                    delivered.extend(self.finish(JobResult::ReadFeed(read, Some(page))));
                }
                HomeOutput::Job(Job::ConfirmSettings { .. }) => delivered.push("confirm the settings".to_owned()),
                HomeOutput::Job(Job::LookUp(asked)) => {
                    let Ok(revisions) = archive::look_up(&asked.lookup, &[InMemory(self.kept())]);
                    delivered.extend(self.finish(JobResult::LookUp(asked, revisions)));
                }
                HomeOutput::Job(Job::FindHidden(asked)) => {
                    let archives = archive::both_archives(asked.query.archive.unwrap());
                    let messages =
                        archives.map(|id| Vec::from_iter(self.kept().iter().filter(|kept| kept.archive == id).cloned()));

                    let Ok(last) = asked.query.answer(&messages.each_ref().map(|messages| InMemory(messages)));
                    delivered.extend(self.finish(JobResult::FindHidden(asked, last)));
                }
                HomeOutput::Job(Job::Consult(asked)) => self.questions.push_back(*asked),
                HomeOutput::Job(Job::Count(asked)) => self.counts.push_back(asked),
                HomeOutput::Notice(Notice::Letter(letter)) => delivered.push(format!("letter: {}", told(&letter))),
                HomeOutput::Notice(Notice::Copies(copies)) => {
                    let text = copies
                        .message
                        .payloads
                        .iter()
                        .find(|payload| payload.name() == "body")
                        .map(Element::text)
                        .unwrap_or_default();
                    delivered.extend(copies.to.iter().map(|to| format!("copy to {to} from {}: {text}", copies.from)));
                }
                HomeOutput::Notice(Notice::Push(_, request)) => {
                    delivered.extend(request.accounts().iter().map(|member| format!("woken: {member}")))
                }
                HomeOutput::Notice(Notice::Bounce(bounce)) => {
                    delivered.push(format!("returned: {}", String::from_utf8_lossy(&bounce.stanza)))
                }
                // Nobody takes them, so they stay in the outbox.
                HomeOutput::Job(Job::Envelopes(..)) => {}
                HomeOutput::Job(Job::ReadAccount(_)) | HomeOutput::AwaitBeat => {
                    panic!("this bench has one shard, and no archives of accounts")
                }
                HomeOutput::Barrier => delivered.extend(self.run(|replica, out| replica.barrier_ended(true, out))),
            }
        }
        delivered
    }
}

/// Checks that a story passes, and that it fails with the planted bug that it is there to find. `_symptom` is a part of
/// the message of that failure.
pub fn finds(_bug: &str, _symptom: &str, story: fn()) {
    // A planted bug is process-wide.
    conclave_testkit::in_own_process(|| {
        story();
        #[cfg(debug_assertions)]
        {
            let crates = [
                conclave_cluster::planted::plant,
                conclave_meta::planted::plant,
                conclave_accounts::planted::plant,
                conclave_muc::planted::plant,
            ];
            assert!(crates.into_iter().any(|plant| plant(_bug)), "there is no bug {_bug}");
            conclave_testkit::assert_fails_with(&[_symptom], story);
        }
    });
}

pub fn open() -> Element {
    submit(Element::new("x", ns::DATA))
}

/// Opens the room with one field other than by default.
pub fn configure(var: &str, value: &str) -> Element {
    let value = Element::new("value", ns::DATA).with_text(value);
    submit(Element::new("x", ns::DATA).with_child(Element::new("field", ns::DATA).with("var", var).with_child(value)))
}

fn submit(x: Element) -> Element {
    iq("set", "o", Element::new("query", ns::MUC_OWNER).with_child(x.with("type", "submit")))
}

pub fn iq(kind: &str, id: &str, payload: Element) -> Element {
    Element::new("iq", ns::CLIENT).with("to", "r@c").with("type", kind).with("id", id).with_child(payload)
}

pub fn admin(items: impl IntoIterator<Item = Element>) -> Element {
    iq("set", "a", Element::new("query", ns::MUC_ADMIN).with_children(items))
}

pub fn item(jid: &str, affiliation: &str) -> Element {
    Element::new("item", ns::MUC_ADMIN).with("jid", jid).with("affiliation", affiliation)
}

pub fn to_room(stanza: Element) -> RequestKind {
    RequestKind::Room(BareJid::parse("r@c").unwrap(), Stanza::from_element(stanza).unwrap().into())
}

/// A request of a session whose earlier requests are all answered.
pub fn request(who: &str, number: u64, kind: RequestKind) -> Request {
    Request { session: session(who), generation: 0, login_version: 0, stream: None, number, floor: number, kind }
}

/// Applies the changes of a checkpoint to a store.
pub fn checkpoint(store: &mut BTreeMap<Vec<u8>, Vec<u8>>, changes: Vec<(Vec<u8>, Option<Vec<u8>>)>) {
    for (key, value) in changes {
        match value {
            Some(value) => store.insert(key, value),
            None => store.remove(&key),
        };
    }
}

pub fn session(who: &str) -> Session {
    let id = who.bytes().map(u64::from).sum();
    Session { jid: FullJid::parse(&format!("{who}@h/1")).unwrap(), id }
}

fn told(letter: &Letter) -> String {
    format!("{:?}", Stanza::Message(letter.message.clone()).relayed_from(letter.room.as_str()))
}

/// The kinds of the stanzas of a frame.
pub fn sent(frame: &Frame) -> Vec<String> {
    let stanza = |effect: &Effect| match effect {
        Effect::Send { what, .. } => vec![format!("{:?}", what.encode(View::Plain))],
        Effect::List { list, .. } => list.stanzas(View::Plain).map(|stanza| format!("{stanza:?}")).collect(),
        Effect::Seat(_) => Vec::new(),
    };
    let reply = |answer: &Answer| match &answer.verdict {
        HomeReply::Reply(reply) => vec![format!("{reply:?}")],
        HomeReply::Letters(letters) => letters.iter().map(|letter| format!("letter: {}", told(letter))).collect(),
        _ => Vec::new(),
    };
    let effects = frame.sections.iter().flat_map(|section| &section.effects).flat_map(|routed| stanza(&routed.effect));
    effects.chain(frame.answers.iter().flat_map(reply)).collect()
}

pub fn join(nick: &str) -> Element {
    Element::new("presence", ns::CLIENT).with("to", &format!("r@c/{nick}")).with_child(Element::new("x", ns::MUC))
}

pub fn say(text: &str) -> Element {
    let body = Element::new("body", ns::CLIENT).with_text(text);
    Element::new("message", ns::CLIENT).with("to", "r@c").with("type", "groupchat").with_child(body)
}

pub fn ping() -> Element {
    iq("get", "p", Element::new("ping", ns::PING))
}

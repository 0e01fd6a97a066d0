//! Runs the steps on the real rules. It calls them as a home and the commands of groups do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use conclave_muc::consent::{Guard, Question, Verdict};
use conclave_muc::service_request::{RoomOptions, ServiceRequest};
use conclave_muc::{Affiliation, Change, ClockTime, Context, Outcome, RequestBody, Role, RoomRequest, RoomTeams};
use conclave_xmpp::{Attachment, BareJid, Session, Stanza, Timestamp};

use super::steps::{Action, Answer, RoomOption, Step, USERS, User};
use super::{Access, Rights};
use crate::stage::{JOIN, Stage, parse};

/// A user's session and stanzas. They are parsed once, because each step tries them all.
struct Client {
    session: Session,
    join: Arc<Stanza>,
    say: Arc<Stanza>,
    read: Arc<Stanza>,
    leave: Arc<Stanza>,
}

impl User {
    fn nick(self) -> &'static str {
        match self {
            User::Ann => "ann",
            User::Bob => "bob",
            User::Guest => "guest-0123456789abcdef0123456789abcdef",
        }
    }

    fn jid(self) -> BareJid {
        self.client().session.jid.to_bare()
    }

    fn client(self) -> &'static Client {
        static CLIENTS: LazyLock<[Client; 3]> = LazyLock::new(|| {
            USERS.map(User::nick).map(|nick| Client {
                session: Stage::new().session(nick),
                join: parse(&format!("<presence to='r@c/{nick}'>{JOIN}</presence>")).into(),
                say: parse("<message to='r@c' type='groupchat'><body>hi</body></message>").into(),
                read: parse("<iq id='q' to='r@c' type='set'><query xmlns='urn:xmpp:mam:2'/></iq>").into(),
                leave: parse(&format!("<presence to='r@c/{nick}' type='unavailable'/>")).into(),
            })
        });
        &CLIENTS[self as usize]
    }
}

struct Held {
    stanza: Arc<Stanza>,
    question: Question,
}

pub struct Product {
    stage: Stage,
    context: Context,
    held: BTreeMap<User, Held>,
    group: BTreeSet<BareJid>,
    /// When the group's room was created.
    attached: Option<Timestamp>,
}

impl RoomTeams for Product {
    fn any_name(&self) -> Option<&str> {
        self.stage.room.suits_team(self.attached).then_some("Sales")
    }

    fn name_for(&self, account: &BareJid) -> Option<&str> {
        self.any_name().filter(|_| self.group.contains(account))
    }
}

impl Product {
    pub fn new() -> Product {
        let mut stage = Stage::new();
        stage.service.lock_milliseconds = 0;

        let context = Context::outside_a_cluster(Arc::new(stage.service.clone()), stage.now);
        Product { stage, context, held: BTreeMap::new(), group: BTreeSet::new(), attached: None }
    }

    pub fn rights(&self, user: User) -> Rights {
        let access = |stanza| match self.decide(user, stanza, None) {
            None => Access::Refused,
            Some(Outcome::Consult(_)) => Access::AsksBackend,
            Some(_) => Access::Granted,
        };
        let occupant = self.stage.room.occupants().find(|occupant| occupant.nick.as_str() == user.nick());

        Rights {
            enter: access(&user.client().join),
            speak: access(&user.client().say),
            read: access(&user.client().read),
            readable: self.readable(user),
            role: occupant.map_or(Role::None, |occupant| occupant.role),
            affiliation: self.stage.room.affiliation_of(&user.jid()),
            is_waiting: self.stage.room.state().is_some_and(|state| state.join_requests.contains_key(&user.jid())),
        }
    }

    fn readable(&self, user: User) -> usize {
        let Some(Outcome::Archive(query)) = self.decide(user, &user.client().read, None) else { return 0 };
        let archived = self.stage.kept.iter().filter(|kept| kept.archive == query.archive);
        archived.filter(|kept| Some(kept.message.time) >= query.retention.since).count()
    }

    /// How many messages a reader of the archive gets.
    pub fn messages(&self) -> usize {
        let archive = self.stage.room.state().and_then(|state| state.archive);
        self.stage.kept.iter().filter(|message| Some(message.archive) == archive).count()
    }

    pub fn run(&mut self, step: Step) {
        self.stage.now = self.stage.now.plus(1000);
        self.context.now = self.stage.now;

        match step {
            Step::Send(user, _) if self.held.contains_key(&user) => {}
            Step::Send(user, Action::Join) => self.send(user, &user.client().join, None),
            Step::Send(user, Action::Say) => self.send(user, &user.client().say, None),
            Step::Send(user, Action::Leave) => self.send(user, &user.client().leave, None),
            Step::Answer(user, answer) => self.answer(user, answer),
            Step::GuardJoins(is_on) => self.stage.guard.joins = is_on,
            Step::GuardMessages(is_on) => self.stage.guard.messages = is_on,
            Step::CreateRoom => self.create_room(RoomOptions::new()),
            Step::DestroyRoom => self.serve(ServiceRequest::Destroy { end: Default::default(), idle_days: None }),
            Step::Configure(option) => self.serve(ServiceRequest::Configure(form(option))),
            Step::Post => self.serve(ServiceRequest::Say { body: "news".into(), id: None, nick: None }),
            Step::Affiliate(user, affiliation) => self.affiliate(user.jid(), affiliation),
            Step::AffiliateDomain(affiliation) => self.affiliate(BareJid::from_stored(User::Ann.jid().domain()), affiliation),
            Step::Register(user) => self.register(user),
            Step::Approve(user) => self.serve(ServiceRequest::Approve(user.jid().into())),
            Step::Decline(user) => self.serve(ServiceRequest::Decline(user.jid().into())),
            Step::GiveRole(user, role) => {
                let role = role.as_str().into();
                self.serve(ServiceRequest::GiveRole { nick: user.nick().into(), role, reason: None, seconds: None });
            }
            Step::Mute(user) => self.serve(ServiceRequest::Mute { jid: user.jid(), seconds: 3600, reason: None }),
            Step::Expire => self.commit_all(|stage| stage.room.ended(ClockTime(u64::MAX))),
            Step::DeleteAccount(user) => {
                self.held.remove(&user);
                self.group.remove(&user.jid());
                self.commit_all(|stage| stage.room.forgetting(&user.jid()));
            }
            Step::CreateGroup => self.create_group(),
            Step::AttachGroup => self.attach_if("type='result'"),
            Step::DeleteGroup => self.attached = None,
            Step::AddToGroup(user) => _ = self.group.insert(user.jid()),
            Step::RemoveFromGroup(user) => _ = self.group.remove(&user.jid()),
        }

        let update = self.stage.room.follow_teams(self, &USERS.map(User::jid).each_ref(), true, &self.context.service);
        update.changes(USERS.len()).for_each(|change| self.stage.happen(change));
        self.commit_all(|stage| stage.room.outcome_notice().map(|notice| notice.told));
    }

    fn decide(&self, user: User, stanza: &Arc<Stanza>, verdict: Option<Verdict>) -> Option<Outcome> {
        let request = RoomRequest {
            session: user.client().session.clone(),
            login_version: 0,
            stream: None,
            attachment: Attachment(1),
            number: 1,
            floor: 1,
            what: RequestBody::Stanza(stanza.clone()),
            revisions: None,
            guard: Guard { verdict, ..self.stage.guard.clone() },
        };
        self.stage.room.decide(&request, &self.context).ok()
    }

    fn send(&mut self, user: User, stanza: &Arc<Stanza>, verdict: Option<Verdict>) {
        match self.decide(user, stanza, verdict) {
            Some(Outcome::Log(change)) => self.stage.happen(change),
            Some(Outcome::Consult(consultation)) => {
                self.held.insert(user, Held { stanza: stanza.clone(), question: consultation.question });
            }
            _ => {}
        }
    }

    fn answer(&mut self, user: User, answer: Answer) {
        let Some(Held { stanza, question }) = self.held.remove(&user) else { return };
        let verdict = match answer {
            Answer::No => Verdict::deny(None),
            Answer::Yes(role) => Verdict::allow(None, role.map(Role::as_str)).unwrap(),
        };
        self.send(user, &stanza, Some(verdict.covering_creation(question.creates_room())));
    }

    fn serve(&mut self, request: ServiceRequest) {
        if let Ok(Outcome::Log(change)) = request.decided_by(&self.stage.room, &self.context)
            && self.stage.room.check_teams(self, &change).is_ok()
        {
            self.stage.happen(change);
        }
    }

    fn commit_all(&mut self, next: impl Fn(&Stage) -> Option<Change>) {
        while let Some(change) = next(&self.stage) {
            self.stage.happen(change);
        }
    }

    fn affiliate(&mut self, jid: BareJid, affiliation: Affiliation) {
        let affiliation = affiliation.as_str().into();
        self.serve(ServiceRequest::Affiliate { jid, affiliation, reason: None, seconds: None, nick: None });
    }

    fn register(&mut self, user: User) {
        let stanza = parse(&format!(
            "<iq id='r' type='set' to='r@c'><query xmlns='jabber:iq:register'><x xmlns='jabber:x:data' type='submit'>\
             <field var='muc#register_roomnick'><value>{}</value></field></x></query></iq>",
            user.nick()
        ));
        self.send(user, &stanza.into(), Some(Verdict::allow(None, None).unwrap()));
    }

    fn create_room(&mut self, options: RoomOptions) {
        self.serve(ServiceRequest::Create { options, affiliations: Vec::new() });
    }

    fn create_group(&mut self) {
        if self.stage.answers_to_service(&ServiceRequest::ReadHead).contains("<item-not-found") {
            self.create_room(form(RoomOption::MembersOnly(true)));
        }
        self.attach_if("unused='true'");
    }

    fn attach_if(&mut self, part_of_answer: &str) {
        if self.stage.answers_to_service(&ServiceRequest::CheckForTeam).contains(part_of_answer) {
            self.attached = self.stage.room.state().unwrap().created;
        }
    }
}

fn form(option: RoomOption) -> RoomOptions {
    let (name, value) = match option {
        RoomOption::Moderated(is_on) => ("moderatedroom", is_on.to_string()),
        RoomOption::MembersOnly(is_on) => ("membersonly", is_on.to_string()),
        RoomOption::Persistent(is_on) => ("persistentroom", is_on.to_string()),
        RoomOption::KeepArchive(is_on) => ("keeparchive", is_on.to_string()),
        RoomOption::ArchiveSinceMembership(is_on) => ("archivesincemembership", is_on.to_string()),
        RoomOption::JoinRequests(is_on) => ("joinrequests", is_on.to_string()),
        RoomOption::Password(true) => ("roomsecret", "secret".to_owned()),
        RoomOption::Password(false) => ("roomsecret", String::new()),
        RoomOption::Guests(None) => ("guests", "none".to_owned()),
        RoomOption::Guests(Some(role)) => ("guests", format!("{}s", role.as_str())),
    };
    RoomOptions::from([(name.to_owned(), vec![value])])
}

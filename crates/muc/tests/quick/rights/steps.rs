//! The random steps of the property. The generator ignores the room's state, so the room refuses some steps.

use conclave_muc::{Affiliation, Role};
use proptest::prelude::*;
use proptest::sample::select;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum User {
    Ann,
    Bob,
    Guest,
}

pub const USERS: [User; 3] = [User::Ann, User::Bob, User::Guest];

/// The service takes all steps but `Send`, `Answer` and `Register`.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    /// A user who waits for a verdict sends nothing.
    Send(User, Action),
    Answer(User, Answer),
    GuardJoins(bool),
    GuardMessages(bool),
    CreateRoom,
    DestroyRoom,
    Configure(RoomOption),
    Post,
    Affiliate(User, Affiliation),
    /// All users have the same domain.
    AffiliateDomain(Affiliation),
    /// Registering a nick gives no right. Without an affiliation, it asks to join.
    Register(User),
    Approve(User),
    Decline(User),
    GiveRole(User, Role),
    Mute(User),
    /// All mutes and requests expire.
    Expire,
    DeleteAccount(User),
    /// `group create --room`. There is one group at a time, and it begins with the members of the last.
    CreateGroup,
    AttachGroup,
    DeleteGroup,
    AddToGroup(User),
    RemoveFromGroup(User),
}

#[derive(Clone, Copy, Debug)]
pub enum Action {
    Join,
    Say,
    Leave,
}

#[derive(Clone, Copy, Debug)]
pub enum Answer {
    No,
    Yes(Option<Role>),
}

#[derive(Clone, Copy, Debug)]
pub enum RoomOption {
    Moderated(bool),
    MembersOnly(bool),
    Persistent(bool),
    /// No user knows it.
    Password(bool),
    KeepArchive(bool),
    ArchiveSinceMembership(bool),
    JoinRequests(bool),
    Guests(Option<Role>),
}

/// Each sequence favours voice, groups, the domain, requests or nothing. An even mix would seldom get deep into one of them.
pub fn sequence() -> impl Strategy<Value = Vec<Step>> {
    let live = vec![Step::GuardJoins(true), Step::CreateRoom, Step::Configure(RoomOption::Guests(Some(Role::Participant)))];
    let team = vec![Step::AddToGroup(User::Ann), Step::CreateGroup];
    let asked = vec![Step::CreateGroup, Step::Configure(RoomOption::JoinRequests(true))];

    prop_oneof![
        after(live, prop_oneof![8 => of_voice(), 1 => of_room()]),
        after(team.clone(), prop_oneof![2 => of_voice(), 1 => of_groups(), 1 => of_room(), 4 => of_domain()]),
        after(team, prop_oneof![1 => of_voice(), 4 => of_groups(), 2 => of_room()]),
        after(asked, prop_oneof![2 => of_voice(), 1 => of_groups(), 1 => of_room(), 1 => of_domain(), 6 => of_requests()]),
        after(Vec::new(), prop_oneof![2 => of_voice(), 1 => of_groups(), 3 => of_room()]),
    ]
}

fn after(start: Vec<Step>, step: impl Strategy<Value = Step> + 'static) -> BoxedStrategy<Vec<Step>> {
    let part = prop_oneof![2 => step.prop_map(|step| vec![step]), 1 => request()];
    prop::collection::vec(part, 0..60).prop_map(move |parts| [start.clone(), parts.concat()].concat()).boxed()
}

/// Most answers come at once. The others come after further steps.
fn request() -> impl Strategy<Value = Vec<Step>> {
    let action = select(&[Action::Join, Action::Join, Action::Say, Action::Leave]);
    let role = select(&[None, None, Some(Role::Visitor), Some(Role::Visitor), Some(Role::Participant), Some(Role::Moderator)]);
    let answer = prop_oneof![6 => role.prop_map(Answer::Yes), 1 => Just(Answer::No)];

    (select(&USERS), action, prop::option::weighted(0.8, answer)).prop_map(|(user, action, answer)| {
        let mut steps = vec![Step::Send(user, action)];
        steps.extend(answer.map(|answer| Step::Answer(user, answer)));
        steps
    })
}

fn account() -> impl Strategy<Value = User> {
    select(&[User::Ann, User::Bob])
}

fn of_voice() -> impl Strategy<Value = Step> {
    let affiliation = prop_oneof![
        2 => select(&[Affiliation::None, Affiliation::Member]),
        1 => select(&[Affiliation::Outcast, Affiliation::Admin, Affiliation::Owner]),
    ];
    let role = select(&[Role::None, Role::Visitor, Role::Participant, Role::Moderator]);
    let guests = prop::option::weighted(0.9, select(&[Role::Visitor, Role::Participant]));

    prop_oneof![
        2 => (account(), affiliation).prop_map(|(user, affiliation)| Step::Affiliate(user, affiliation)),
        2 => (select(&USERS), role).prop_map(|(user, role)| Step::GiveRole(user, role)),
        2 => any::<bool>().prop_map(RoomOption::Moderated).prop_map(Step::Configure),
        1 => guests.prop_map(RoomOption::Guests).prop_map(Step::Configure),
        1 => select(&USERS).prop_map(Step::Mute),
        1 => Just(Step::Expire),
    ]
}

fn of_groups() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => select(&[Step::CreateGroup, Step::AttachGroup, Step::DeleteGroup, Step::Post]),
        1 => account().prop_map(Step::AddToGroup),
        1 => account().prop_map(Step::RemoveFromGroup),
    ]
}

fn of_domain() -> impl Strategy<Value = Step> {
    let affiliation = select(&[Affiliation::Member, Affiliation::Member, Affiliation::None, Affiliation::Outcast]);

    prop_oneof![affiliation.prop_map(Step::AffiliateDomain), select(&USERS).prop_map(Step::Register)]
}

fn of_requests() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => select(&USERS).prop_map(Step::Register),
        2 => select(&USERS).prop_map(Step::Approve),
        1 => account().prop_map(Step::Decline),
        2 => account().prop_map(|user| Step::Affiliate(user, Affiliation::None)),
        1 => account().prop_map(Step::DeleteAccount),
        1 => prop::bool::weighted(0.7).prop_map(RoomOption::JoinRequests).prop_map(Step::Configure),
    ]
}

fn of_room() -> impl Strategy<Value = Step> {
    let option = prop_oneof![
        any::<bool>().prop_map(RoomOption::MembersOnly),
        any::<bool>().prop_map(RoomOption::Persistent),
        prop::bool::weighted(0.3).prop_map(RoomOption::Password),
        prop::bool::weighted(0.8).prop_map(RoomOption::KeepArchive),
        prop::bool::weighted(0.8).prop_map(RoomOption::ArchiveSinceMembership),
    ];

    prop_oneof![
        4 => option.prop_map(Step::Configure),
        3 => select(&[Step::CreateRoom, Step::DestroyRoom]),
        2 => prop::bool::weighted(0.8).prop_map(Step::GuardJoins),
        1 => any::<bool>().prop_map(Step::GuardMessages),
        1 => account().prop_map(Step::DeleteAccount),
    ]
}

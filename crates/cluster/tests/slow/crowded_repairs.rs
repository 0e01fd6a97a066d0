//! What one gap costs when 100 sessions of a shard sit in the same large remote room.

use conclave_accounts::features::remote_rooms::Gap;
use conclave_accounts::{Content, RemoteStanza, remote};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{Stanza, ns};

use crate::accounts::world::{World, account, federating, shard_of};

const ROOM: &str = "den@far";
const SEATS: usize = 100;

/// Each round lasts this long, and has a round trip to the room.
const ROUND_MS: u64 = 100;
const ROUNDS_MAX: usize = 500;

struct Crowd {
    world: World,
    /// Their nicks are their names.
    users: Vec<String>,
    /// The nicks of all occupants.
    nicks: Vec<String>,
    /// The last envelope that the room has got.
    taken: u64,
}

#[derive(PartialEq, Eq, Debug, Default)]
struct Cost {
    requests: usize,
    answers: usize,
    /// The most answers of one round. They wait together in the gateway's queue for the domain.
    peak: usize,
    /// What the clients get, apart from the presence that each join shows to all occupants.
    shown: usize,
}

fn presence(nick: &str, user: &str) -> String {
    let own = if nick == user { "<status code='110'/>" } else { "" };
    format!("<presence from='{ROOM}/{nick}' to='{user}@o/1'><x xmlns='{}'>{own}</x></presence>", ns::MUC_USER)
}

impl Crowd {
    fn of(occupants: usize) -> Crowd {
        let names = (0..).map(|number| format!("user{number}"));
        let users: Vec<String> = names.filter(|name| shard_of(&account(name)) == 0).take(SEATS).collect();
        let nicks = (SEATS..occupants).map(|number| format!("Elf{number}")).chain(users.clone()).collect();

        let mut crowd = Crowd { world: federating(), users: users.clone(), nicks, taken: 0 };
        for user in users {
            let client = format!("{user}/1");
            crowd.world.create(&user);
            crowd.world.settle();
            crowd.world.log_in(&client);
            crowd.world.ask(&client, &format!("<presence to='{ROOM}/{user}'><x xmlns='{}'/></presence>", ns::MUC));

            crowd.take_requests();
            crowd.deliver(crowd.welcome(&user));
        }
        crowd.world.read_all();
        crowd
    }

    fn welcome(&self, user: &str) -> Vec<String> {
        let others = self.nicks.iter().filter(|nick| *nick != user).map(|nick| presence(nick, user));
        let subject = format!("<message from='{ROOM}' to='{user}@o/1' type='groupchat'><subject/></message>");
        others.chain([presence(user, user), subject]).collect()
    }

    fn take_requests(&mut self) -> Vec<Stanza> {
        let mut requests = Vec::new();
        for envelope in self.world.homes[0].replica.shard().accounts().outbox().after(remote::LANE, self.taken) {
            let Content::Stanza(stanza) = &envelope.content else { panic!("{envelope:?}") };
            requests.push(Stanza::from_text(&stanza.for_receiver(envelope.to[0].as_str())).unwrap());
            self.taken = envelope.number;
        }
        requests
    }

    fn answer(&self, request: &Stanza) -> Vec<String> {
        let head = request.head();
        let user = head.from.as_ref().unwrap().local().unwrap();

        // The room shows a join to all occupants.
        let Stanza::Iq(iq) = request else {
            let echoes = self.users.iter().filter(|other| *other != user).map(|other| presence(user, other));
            return echoes.chain(self.welcome(user)).collect();
        };

        let payload = match iq.payload().unwrap().namespace() {
            ns::DISCO_INFO => format!("<query xmlns='{}'><feature var='{}'/></query>", ns::DISCO_INFO, ns::MAM),
            ns::MAM => format!("<fin xmlns='{}' complete='true'/>", ns::MAM),
            _ => String::new(),
        };
        let (from, id) = (head.to.as_ref().unwrap(), head.id.as_deref().unwrap());
        vec![format!("<iq from='{from}' to='{user}@o/1' id='{id}' type='result'>{payload}</iq>")]
    }

    fn deliver(&mut self, stanzas: Vec<String>) {
        for stanza in stanzas {
            self.world.ask_own(0, RequestKind::Remote(RemoteStanza::from_text(stanza.as_bytes()).unwrap().into()));
            self.world.settle();
        }
    }

    fn count_shown(&mut self) -> usize {
        let is_echo = |stanza: &str| stanza.contains("from='den@far/user") && !stanza.contains("unavailable");

        let inboxes = self.users.iter().map(|user| self.world.read(&format!("{user}/1")));
        inboxes.map(|inbox| inbox.lines().filter(|stanza| !is_echo(stanza)).count()).sum()
    }

    fn repair(mut self) -> Cost {
        self.world.ask_own(0, RequestKind::Gap(Gap::default()));
        self.world.settle();

        let mut cost = Cost::default();
        for _ in 0..ROUNDS_MAX {
            if !self.world.homes[0].replica.shard().accounts().iter().any(|bound| bound.is(|state| state.has_repairs())) {
                cost.shown = self.count_shown();
                return cost;
            }
            self.world.tick(ROUND_MS);
            self.world.settle();

            let requests = self.take_requests();
            let answers: Vec<String> = requests.iter().flat_map(|request| self.answer(request)).collect();
            cost.requests += requests.len();
            cost.answers += answers.len();
            cost.peak = cost.peak.max(answers.len());
            self.deliver(answers);
        }
        panic!("the repairs do not end: {cost:?}");
    }
}

#[test]
fn among_250_the_seats_join_two_at_a_time_and_no_client_gets_the_list() {
    // Each seat gets three results, the list and the subject, and the other seats get its presence.
    let join = 250 + 1 + (SEATS - 1);
    assert_eq!(Crowd::of(250).repair(), Cost { requests: 4 * SEATS, answers: (3 + join) * SEATS, peak: 2 * join, shown: 0 });
}

#[test]
fn among_1000_each_seat_costs_three_round_trips_and_a_notice() {
    assert_eq!(Crowd::of(1000).repair(), Cost { requests: 3 * SEATS, answers: 3 * SEATS, peak: 16, shown: SEATS });
}
